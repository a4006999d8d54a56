//! Recognizes a response that shows some members of a set, such as the first two in hash order.
//!
//! Its written values vary without faults. A store that mixes up its data looks the same, so
//! neither verdict is safe.

use std::collections::BTreeSet;

use serde_json::Value as Json;

use super::ignored::{Kind, Scope, with_ancestors};
use super::learned::Ignored;
use super::mismatch::Mismatch;
use super::names::PARTIAL;
use super::recorded::{Group, Recorded};
use super::responses::{Reads, response_to};
use super::samples::values_at;
use super::texts;
use super::written::text_of;

/// The written values at a path, in their order.
pub(super) fn members(group: &Group, response: &Json, path: &str, kind: Kind) -> Vec<String> {
    let mut members = Vec::new();
    for (_, value) in values_at(response, path) {
        let texts = match value {
            Json::Object(fields) if kind == Kind::Names => fields.keys().cloned().collect(),
            scalar => Vec::from_iter(text_of(scalar)),
        };
        for text in texts {
            if group.has_sent(&text) {
                members.push(text);
            } else {
                let tokens = texts::tokens(&text).filter(|token| group.has_sent(token));
                members.extend(tokens.map(str::to_owned));
            }
        }
    }
    members
}

/// The dumps of the store, and those of its reference instances, at the position of a mismatch.
fn dumps_at<'a>(mismatch: &Mismatch<'a>) -> [Vec<&'a Reads>; 2] {
    let Mismatch {
        group, position, ..
    } = *mismatch;
    let own = group.dumps.iter().filter(|dump| dump.position == position);
    let others = group.instances.iter().flat_map(|instance| &instance.dumps);
    let others = others.filter(|(at, _)| *at == position);
    [
        own.map(|dump| &dump.reads).collect(),
        others.map(|(_, reads)| reads).collect(),
    ]
}

/// What the store and the reference instances have shown in the place of a mismatch.
struct Selection {
    of_instances: BTreeSet<Vec<String>>,
    /// Each member is somewhere in every dump.
    is_shown_elsewhere: bool,
}

impl Selection {
    /// `None` unless all have equally many different members, and as many as they can have.
    fn of(mismatch: &Mismatch<'_>, recorded: &Recorded) -> Option<Selection> {
        let (group, (_, name, path, kind)) = (mismatch.group, mismatch.signature());
        if kind == Kind::Order {
            return None;
        }
        let dumps = dumps_at(mismatch);
        let [own, of_instances] = if let Some(operation) = mismatch.operation {
            let (at, instances) = (mismatch.position.operations - 1, group.instances.iter());
            let others = instances.filter_map(|instance| Some(&**instance.responses.get(at)?));
            [
                Vec::from_iter(operation.responses.as_deref()),
                others.collect(),
            ]
        } else {
            dumps.each_ref().map(|all| {
                all.iter()
                    .filter_map(|reads| response_to(reads, name))
                    .collect()
            })
        };
        let lists = |responses: Vec<&Json>| {
            BTreeSet::from_iter(
                responses
                    .iter()
                    .map(|response| members(group, response, &path, kind)),
            )
        };
        let (own, of_instances) = (lists(own), lists(of_instances));
        let all = Vec::from_iter(own.union(&of_instances));
        let length = all.first()?.len();
        let is_alike = |list: &&Vec<String>| {
            list.len() == length && BTreeSet::from_iter(*list).len() == length
        };
        if all.len() < 2 || !all.iter().all(is_alike) {
            return None;
        }
        let is_shown_elsewhere = mismatch.operation.is_none()
            && dumps.iter().flatten().all(|reads| {
                let text =
                    String::from_iter(reads.iter().map(|(_, response)| response.to_string()));
                all.iter()
                    .copied()
                    .flatten()
                    .all(|member| texts::positions(&text, member).next().is_some())
            });
        let is_longest = || {
            let mut samples = recorded.samples(name).into_iter();
            samples.all(|sample| members(sample.group, sample.own, &path, kind).len() <= length)
        };
        (is_shown_elsewhere || length > 1 && is_longest()).then_some(Selection {
            of_instances,
            is_shown_elsewhere,
        })
    }

    /// Whether a member has had two positions.
    fn has_moved_member(&self) -> bool {
        let placed = BTreeSet::from_iter(
            self.of_instances
                .iter()
                .flat_map(|list| list.iter().enumerate()),
        );
        BTreeSet::from_iter(placed.iter().map(|(_, member)| member)).len() < placed.len()
    }
}

/// Takes out the mismatches that a choice among the members of a set explains.
pub(super) fn extract<'a>(
    found: &mut Vec<Mismatch<'a>>,
    recorded: &Recorded,
    ignored: &Ignored<'_>,
) -> Vec<Mismatch<'a>> {
    let is_chance = |mismatch: &&Mismatch<'a>| {
        let (_, name, path, kind) = mismatch.signature();
        let mut above = with_ancestors(&path);
        Selection::of(mismatch, recorded).is_some_and(|selection| {
            selection.of_instances.len() > 1
                && (selection.is_shown_elsewhere
                    || selection.has_moved_member()
                    || kind == Kind::Names
                    || above.any(|path| ignored.varies(name, path, Kind::Order, Scope::Instances)))
        })
    };
    let repeated = found
        .iter()
        .filter(|mismatch| mismatch.group.instances.len() > 1);
    let names = BTreeSet::from_iter(
        repeated
            .filter(is_chance)
            .map(|mismatch| mismatch.signature().1),
    );
    let is_explained = |mismatch: &mut Mismatch<'a>| {
        let (_, name, ..) = mismatch.signature();
        // After an interrupted operation, the set itself has two possible states.
        let is_open = mismatch.anomaly == PARTIAL;
        names.contains(name) && (is_open || Selection::of(mismatch, recorded).is_some())
    };
    found.extract_if(.., is_explained).collect()
}
