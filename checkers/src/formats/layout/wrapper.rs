//! Finds a history inside a larger object, such as `{"version": 1, "operations": […]}`.

use super::guesses::Guesses;
use super::refusal::{Refusal, Settled, advice};
use super::shapes::{self, Members};
use super::table::is_same;
use crate::formats::lexicon::{Role, plain};
use crate::formats::map::Map;
use crate::history::Value;

/// How deeply the history may be nested in the object.
const LEVELS_MAX: usize = 4;

/// The records in the file's only object, or that object itself if it holds none.
pub(super) fn records(
    mut object: Members,
    map: &Map,
    guesses: &mut Guesses,
) -> Settled<Vec<Members>> {
    let mut arrays = Vec::new();
    find_arrays(&mut object, "", LEVELS_MAX, &mut arrays);
    let paths: Vec<String> = arrays.iter().map(|(path, _)| path.clone()).collect();
    if arrays.is_empty() && map.records.is_empty() {
        return Ok(vec![object]);
    }
    if !map.records.is_empty() {
        arrays.retain(|(path, _)| map.records.iter().any(|asked| is_same(asked, path)));
    } else if arrays.len() > 1 {
        arrays.retain(|(_, records)| records.iter().any(has_function));
    }
    if arrays.len() != map.records.len().max(1) {
        let naming = |paths: &[String]| Map {
            records: paths.to_vec(),
            ..Map::default()
        };
        let all = (paths.len() > 1).then(|| naming(&paths));
        return Err(Refusal {
            part: None,
            line: 1,
            found: format!("an object with arrays of objects at [{}]", paths.join(", ")),
            expected: "to know which of them hold the operations".to_owned(),
            advice: advice(paths.chunks(1).map(naming).chain(all)),
        });
    }
    let unread = paths
        .iter()
        .filter(|path| arrays.iter().all(|(read, _)| read != *path));
    let unread = Vec::from_iter(unread.map(String::as_str)).join(", ");
    if !unread.is_empty() && map.records.is_empty() {
        guesses.notes.push(format!(
            "an object with other arrays, which are ignored ({:.200}); use --map records=FIELD \
             for each one that holds operations",
            unread.escape_debug().to_string()
        ));
    }
    let mut records = Vec::new();
    for (path, items) in arrays {
        if !guesses.map.records.contains(&path) {
            guesses.map.records.push(path);
        }
        records.extend(
            std::mem::take(items)
                .into_iter()
                .filter_map(|item| match item {
                    Value::Map(members) => Some(members),
                    _ => None,
                }),
        );
    }
    let is_initial = |name: &str| ["init", "initial", "initialvalue"].contains(&&*plain(name));
    let mut members = object.into_iter();
    let initial = members.find_map(|(name, value)| is_initial(name.as_name()?).then_some(value));
    guesses.initial = initial.or(guesses.initial.take());
    Ok(records)
}

fn find_arrays<'v>(
    members: &'v mut Members,
    above: &str,
    levels: usize,
    found: &mut Vec<(String, &'v mut Vec<Value>)>,
) {
    for (name, value) in members {
        let path = format!("{above}{}", name.as_name().unwrap_or_default());
        let holds_objects = matches!(value, Value::List(items) if are_objects(items))
            && shapes::steps(value).is_none();
        match value {
            Value::Map(inside) if levels > 0 => {
                find_arrays(inside, &(path + "."), levels - 1, found)
            }
            Value::List(items) if holds_objects => found.push((path, items)),
            _ => {}
        }
    }
}

fn are_objects(items: &[Value]) -> bool {
    !items.is_empty() && items.iter().all(|item| matches!(item, Value::Map(_)))
}

fn has_function(record: &Value) -> bool {
    let Value::Map(members) = record else {
        return false;
    };
    let names_one = |name: &Value| name.as_name().is_some_and(|name| Role::F.fits(name));
    members
        .iter()
        .any(|(name, value)| names_one(name) || has_function(value))
}
