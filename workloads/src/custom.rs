//! User-defined workloads: the `[workload.NAME]` tables of a target file.

use std::collections::BTreeSet;

use faultbench_checkers::registry::CUSTOM;
use proptest::prelude::*;
use proptest::strategy::{Union, ValueTree};
use proptest::test_runner::TestRunner;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use crate::call::{Call, CustomCall};
use crate::grammar::{Generator, Grammar};
use crate::name::Name;
use crate::workload::{Claim, Workload};

/// The maximum number of keys that one entry of `setup` or `final-reads` may expand to.
pub const KEYS_MAX: usize = 10_000;
const DEFAULT_RATE_PER_S: u32 = 100;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct CustomWorkload {
    /// A built-in model, or the path of a model program. If `None`, only `[[check]]` entries apply.
    pub model: Option<String>,
    pub rate: Option<u32>,
    #[serde(default)]
    pub setup: Vec<Pattern>,
    #[serde(default)]
    pub ops: Vec<Pattern>,
    /// A program that prints the calls for the load phase, as an alternative to `ops`.
    pub generator: Option<String>,
    /// Rules for operations in the store's own syntax, in place of all other fields but `rate`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grammar: Option<Grammar>,
    #[serde(default)]
    pub final_reads: Vec<Pattern>,
}

/// A template for calls. Its key and value may contain rules, such as `{ range = [0, 9] }`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Pattern {
    #[serde(deserialize_with = "crate::name::deserialize")]
    pub f: Name,
    pub key: Option<Json>,
    #[serde(default)]
    pub value: Json,
    pub weight: Option<u16>,
}

/// A rule for generating values, written as a table with one field. Any other value is a literal.
#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Rule {
    /// Both ends are included.
    Range([i64; 2]),
    OneOf(Vec<Json>),
    Unique(bool),
}

impl Rule {
    fn of(value: &Json) -> Result<Option<Rule>, String> {
        let is_rule = value.as_object().is_some_and(|table| table.len() == 1)
            && ["range", "one-of", "one_of", "unique"]
                .iter()
                .any(|name| value.get(name).is_some());
        match Rule::deserialize(value) {
            _ if !is_rule => Ok(None),
            Ok(rule) if rule.is_valid() => Ok(Some(rule)),
            _ => Err(format!(
                "{value} is not a valid rule; expected {{ range = [LOW, HIGH] }}, {{ one-of = [A, \
                 B] }} or {{ unique = true }}"
            )),
        }
    }

    fn is_valid(&self) -> bool {
        match self {
            Rule::Range([low, high]) => low <= high,
            Rule::OneOf(choices) => !choices.is_empty(),
            Rule::Unique(is_on) => *is_on,
        }
    }
}

/// Builds the generator for a value. Each `unique` rule uses the next number after `last_unique`.
fn values(value: &Json, last_unique: &mut i64) -> Result<BoxedStrategy<Json>, String> {
    let mut each = |items: Vec<&Json>| -> Result<Vec<_>, String> {
        items
            .into_iter()
            .map(|item| values(item, last_unique))
            .collect()
    };
    Ok(match (Rule::of(value)?, value) {
        (Some(Rule::Range([low, high])), _) => (low..=high).prop_map(Json::from).boxed(),
        (Some(Rule::OneOf(choices)), _) => Union::new(each(choices.iter().collect())?).boxed(),
        (Some(Rule::Unique(_)), _) => {
            *last_unique += 1;
            Just(Json::from(*last_unique)).boxed()
        }
        (None, Json::Array(items)) => each(items.iter().collect())?.prop_map(Json::Array).boxed(),
        (None, Json::Object(table)) => {
            let names: Vec<String> = table.keys().cloned().collect();
            let named = move |fields: Vec<Json>| names.iter().cloned().zip(fields).collect();
            each(table.values().collect())?.prop_map(named).boxed()
        }
        (None, constant) => Just(constant.clone()).boxed(),
    })
}

impl Pattern {
    fn calls(&self, last_unique: &mut i64) -> Result<BoxedStrategy<Call>, String> {
        let key = values(self.key.as_ref().unwrap_or(&Json::Null), last_unique)?;
        let f = self.f;
        let call = move |(key, value): (Json, Json)| {
            let key = Some(key).filter(|key| !key.is_null());
            CustomCall { f, key, value }.into()
        };
        Ok((key, values(&self.value, last_unique)?)
            .prop_map(call)
            .boxed())
    }

    /// Expands the key's rule into one pattern per possible key.
    fn for_each_key(&self) -> Result<Vec<Pattern>, String> {
        let keys: Vec<Json> = match Rule::of(self.key.as_ref().unwrap_or(&Json::Null))? {
            Some(Rule::Range([low, high])) => {
                (low..=high).take(KEYS_MAX + 1).map(Json::from).collect()
            }
            Some(Rule::OneOf(keys)) => keys,
            _ => return Ok(vec![self.clone()]),
        };
        if keys.len() > KEYS_MAX {
            return Err(format!("`{}` covers more than {KEYS_MAX} keys", self.f));
        }
        Ok(keys
            .into_iter()
            .map(|key| Pattern {
                key: Some(key),
                ..self.clone()
            })
            .collect())
    }
}

/// Picks the first of `calls` for each function that is not among the final reads. A queue is then
/// drained again, or its new elements would count as lost.
pub fn as_final_updates(calls: Vec<Call>, final_reads: &[Call]) -> Vec<Call> {
    let mut seen: BTreeSet<&str> = final_reads.iter().map(Call::f).collect();
    let updates = calls.into_iter().filter(|call| !call.is_read());
    let mut updates: Vec<Call> = updates.filter(|call| seen.insert(call.f())).collect();
    updates.extend(
        final_reads
            .iter()
            .filter(|call| call.f() == "drain")
            .cloned(),
    );
    updates
}

/// Generates one call from each pattern. Successive rounds give different calls.
fn draw(patterns: &[Pattern], last_unique: &mut i64, round: u64) -> Result<Vec<Call>, String> {
    const DISTINCT_ROUNDS: u64 = 64;
    let mut runner = TestRunner::deterministic();
    for _ in 0..round % DISTINCT_ROUNDS {
        runner.new_rng();
    }
    let call = |pattern: &Pattern| {
        let tree = pattern.calls(last_unique)?.new_tree(&mut runner);
        Ok(tree.map_err(|reason| reason.to_string())?.current())
    };
    patterns.iter().map(call).collect()
}

impl CustomWorkload {
    /// `None` if it has no grammar.
    pub fn grammar_generator(&self) -> Result<Option<Generator>, String> {
        let Some(grammar) = &self.grammar else {
            return Ok(None);
        };
        let has_patterns = [&self.setup, &self.ops, &self.final_reads]
            .iter()
            .any(|it| !it.is_empty());
        if has_patterns || self.model.is_some() || self.generator.is_some() {
            return Err("beside `grammar`, a workload can have only `rate`".to_owned());
        }
        Generator::of(grammar, self.rate)
            .map(Some)
            .map_err(|error| error.to_string())
    }

    /// Validates the definition.
    pub fn build(&self) -> Result<Box<dyn Workload>, String> {
        if let Some(generator) = self.grammar_generator()? {
            return Ok(Box::new(generator));
        }
        let ops: Vec<Pattern> = self
            .ops
            .iter()
            .filter(|op| op.weight != Some(0))
            .cloned()
            .collect();
        if ops.is_empty() == self.generator.is_none() {
            return Err("set exactly one of `ops` and `generator`, or a `grammar`".to_owned());
        }
        if self.final_reads.is_empty() {
            return Err(
                "`final-reads` must not be empty; its first call is the health check".to_owned(),
            );
        }
        let mut last_unique = 0;
        let mut for_each_key = |patterns: &[Pattern]| {
            let patterns: Result<Vec<_>, _> = patterns.iter().map(Pattern::for_each_key).collect();
            draw(&patterns?.concat(), &mut last_unique, 0)
        };
        let (setup, final_reads) = (for_each_key(&self.setup)?, for_each_key(&self.final_reads)?);
        let uniques_before = last_unique;
        let examples = draw(&ops, &mut last_unique, 0)?;
        Ok(Box::new(Validated {
            ops,
            setup,
            examples,
            final_reads,
            uniques_before,
            uniques_per_call: last_unique - uniques_before,
            rate_per_s: self.rate.unwrap_or(DEFAULT_RATE_PER_S),
        }))
    }
}

struct Validated {
    ops: Vec<Pattern>,
    setup: Vec<Call>,
    examples: Vec<Call>,
    final_reads: Vec<Call>,
    uniques_before: i64,
    uniques_per_call: i64,
    rate_per_s: u32,
}

impl Workload for Validated {
    fn setup(&self) -> Vec<Call> {
        self.setup.clone()
    }

    /// Not used if the workload has a `generator`, because that program supplies the calls.
    fn call(&self, n: u64) -> BoxedStrategy<Call> {
        let mut last_unique = self.uniques_before + n as i64 * self.uniques_per_call;
        let weighted = |op: &Pattern| {
            let calls = op
                .calls(&mut last_unique)
                .expect("`build` checked the rules");
            (u32::from(op.weight.unwrap_or(1)), calls)
        };
        Union::new_weighted(self.ops.iter().map(weighted).collect()).boxed()
    }

    fn examples(&self) -> Vec<Call> {
        self.examples.clone()
    }

    fn final_reads(&self, _issued: u64) -> Vec<Call> {
        self.final_reads.clone()
    }

    fn final_updates(&self, n: u64) -> Vec<Call> {
        let mut last_unique = self.uniques_before + n as i64 * self.uniques_per_call;
        let calls = draw(&self.ops, &mut last_unique, n).expect("`build` checked the rules");
        as_final_updates(calls, &self.final_reads)
    }

    fn probe(&self) -> Call {
        self.final_reads[0].clone()
    }

    fn claim(&self) -> Claim {
        Claim::of(CUSTOM.name)
    }

    fn rate_per_s(&self) -> u32 {
        self.rate_per_s
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn build(value: Json) -> Result<Box<dyn Workload>, String> {
        let key = json!({ "range": [1, 3] });
        let definition = json!({
            "ops": [{ "f": "put", "key": key, "value": value, "weight": 9 }, { "f": "read" }],
            "final-reads": [{ "f": "read", "key": key }],
        });
        CustomWorkload::deserialize(definition).unwrap().build()
    }

    #[test]
    fn calls_follow_their_weights_and_unique_values_never_repeat() {
        let unique = json!({ "unique": true });
        let workload = build(json!({ "ids": [unique, { "one-of": [unique] }] })).unwrap();
        let mut runner = TestRunner::deterministic();
        let calls = (0..1000).map(|n| workload.call(n).new_tree(&mut runner).unwrap().current());
        let puts: Vec<Call> = calls.filter(|call| call.f() == "put").collect();
        assert!((850..950).contains(&puts.len()), "{}", puts.len());
        let ids = puts
            .iter()
            .flat_map(|put| put.value().get("ids").unwrap().as_items().unwrap().to_vec());
        assert_eq!(
            ids.filter_map(|id| id.as_int())
                .collect::<BTreeSet<_>>()
                .len(),
            2 * puts.len()
        );
        let keys = |calls: &[Call]| -> BTreeSet<i64> {
            calls
                .iter()
                .filter_map(|call| call.key()?.as_int())
                .collect()
        };
        assert_eq!(keys(&puts), [1, 2, 3].into());
        assert_eq!(keys(&workload.final_reads(0)), [1, 2, 3].into());
    }

    #[test]
    fn invalid_rules_are_rejected() {
        for rule in [
            json!({ "range": [2, 1] }),
            json!({ "range": 5 }),
            json!([{ "one-of": [] }]),
        ] {
            assert!(build(rule).err().unwrap().contains("not a valid rule"));
        }
    }
}
