//! Notices that reads may return an object around their result.

use super::calls::{Call, Calls};
use super::data::Data;
use crate::formats::lexicon::{Meaning, Role, Usage};
use crate::formats::map::{Map, Rival};
use crate::history::Value;

/// The most members of such objects that are tried as the result.
const MEMBERS_MAX: usize = 8;

/// The readings in which one member is the result, if no client has written an object.
pub(super) fn rivals(data: &Data, calls: &Calls) -> Vec<Rival> {
    let writes_object = |call: &Call| {
        matches!(data.usage(call), Usage::Writes | Usage::Updates)
            && matches!(data.argument(call), Ok(Value::Map(_)))
    };
    let is_read = |call: &&Call| data.usage(call) == Usage::Reads && call.outcome == Meaning::Ok;
    let mut rivals: Vec<Rival> = Vec::new();
    for row in calls.all.iter().filter(is_read).filter_map(Call::answered) {
        for role in [Role::Result, Role::Value] {
            for column in data.roles.all(role) {
                let whole = data.table.whole(row, *column);
                let Some(Value::Map(members)) = whole.as_deref() else {
                    continue;
                };
                let path = &data.table.columns[*column].path;
                let this = Map::of_field(role, path);
                let names = members.iter().filter_map(|(name, _)| name.as_name());
                let names = names.filter(|name| name.starts_with(char::is_alphabetic));
                for name in names.filter(|_| !data.table.map.fields.contains(&this.fields[0])) {
                    let other = Map::of_field(role, &format!("{path}.{name}"));
                    if rivals.len() < MEMBERS_MAX && rivals.iter().all(|rival| rival.other != other)
                    {
                        rivals.push(Rival {
                            question: format!(
                                "whether a read returns all of `{path}`, or only its `{name}`"
                            ),
                            this: this.clone(),
                            other,
                            is_stricter: false,
                        });
                    }
                }
            }
        }
    }
    if !rivals.is_empty() && calls.all.iter().any(writes_object) {
        rivals.clear();
    }
    rivals
}
