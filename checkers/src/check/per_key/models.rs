//! Joins what the reports on two keys say about transactions and their consistency models.

use serde_json::{Map, Value};

use crate::consistency::{Model, ModelSet, weaker_or_equal};

type Figures = Map<String, Value>;

/// Adds counts, and joins lists of names.
fn add(sum: &mut Value, other: &Value) {
    match (sum, other) {
        (Value::Object(sum), Value::Object(other)) => {
            for (name, figure) in other {
                add(sum.entry(name).or_insert(Value::Null), figure);
            }
        }
        (Value::Array(names), Value::Array(others)) => {
            let added = others.iter().filter(|name| !names.contains(name));
            names.extend(Vec::from_iter(added.cloned()));
        }
        (sum, _) => {
            let counts = sum.as_u64().zip(other.as_u64());
            *sum = counts.map_or_else(|| other.clone(), |(one, other)| (one + other).into());
        }
    }
}

fn models(figures: &Figures, name: &str) -> ModelSet {
    let names = figures.get(name).and_then(Value::as_array);
    let names = names.into_iter().flatten().filter_map(Value::as_str);
    names.filter_map(Model::from_name).collect()
}

fn standing(figures: &Figures) -> ModelSet {
    let strongest = models(figures, "strongest_standing").iter();
    (strongest.flat_map(|model| weaker_or_equal(model).iter())).collect()
}

/// A model stands only if it does for both keys, and either key can rule it out.
pub(super) fn join(one: &mut Figures, other: &Figures) {
    if !one.contains_key("ruled_out") {
        return;
    }
    for name in [
        "transactions",
        "allowed_by_the_claim",
        "anomalies",
        "ruled_out",
    ] {
        if let Some((sum, figure)) = one.get_mut(name).zip(other.get(name)) {
            add(sum, figure);
        }
    }
    let names = one["ruled_out"].as_object().into_iter().flat_map(Map::keys);
    let out = ModelSet::from_iter(names.filter_map(|name| Model::from_name(name)));
    let undecided = models(one, "not_decided").or(models(other, "not_decided"));
    for (name, models) in [
        (
            "strongest_standing",
            standing(one).and(standing(other)).strongest(),
        ),
        ("weakest_ruled_out", out.weakest()),
        ("not_decided", undecided.without(out).iter().collect()),
    ] {
        one.insert(
            name.to_owned(),
            models.into_iter().map(Model::name).collect(),
        );
    }
}
