//! Recognizes an id that a store has given twice. Two items that share one change each other.

use std::collections::BTreeMap;

use serde_json::Value as Json;

use super::mismatch::Mismatch;
use super::recorded::{Group, Recorded};
use super::responses::{is_refusal, response_to};
use super::texts::positions;
use super::written::{is_word, text_of};

pub(super) fn about_shared(read: &str) -> String {
    format!(
        "the store gave the id in `{read}` to two items, whose operations then change each other's \
         data; list the operations that free an id under `without`"
    )
}

/// Takes out the mismatches that a freed id explains, and returns the read of one such id. A store
/// may give it away again, if only after a restart.
pub(super) fn extract_freed(found: &mut Vec<Mismatch<'_>>, recorded: &Recorded) -> Option<String> {
    let (sharing, mut first) = (sharing_freed(recorded), None);
    found.retain(|mismatch| {
        let read = sharing.get(&*mismatch.group.name).copied();
        let read = read
            .or_else(|| reused_within(mismatch.group))
            .map(str::to_owned);
        let read = read.or_else(|| taken_by_unknown(mismatch, recorded).then(|| mismatch.sent()));
        let is_kept = read.is_none();
        first = first.take().or(read);
        is_kept
    });
    first
}

/// Each scalar within a value, with its JSON pointer.
fn scalars(value: &Json) -> Vec<(String, &Json)> {
    let within: Vec<(String, &Json)> = match value {
        Json::Array(items) => (0..).map(|at: usize| at.to_string()).zip(items).collect(),
        Json::Object(fields) => {
            let names = fields
                .keys()
                .map(|name| name.replace('~', "~0").replace('/', "~1"));
            names.zip(fields.values()).collect()
        }
        scalar => return vec![(String::new(), scalar)],
    };
    let below = within.into_iter().flat_map(|(name, value)| {
        let found = scalars(value).into_iter();
        found.map(move |(rest, scalar)| (format!("/{name}{rest}"), scalar))
    });
    below.collect()
}

/// The read of a freed id that the group has got again, unlike on the reference instance.
fn reused_within(group: &Group) -> Option<&str> {
    let instance = group.instances.first()?;
    let is_new_on_instance = |sent: &str| {
        let mut seen = BTreeMap::new();
        group
            .operations
            .iter()
            .zip(&instance.responses)
            .any(|(operation, expected)| {
                let own = operation
                    .responses
                    .as_deref()
                    .map(scalars)
                    .unwrap_or_default();
                own.into_iter().any(|(pointer, id)| {
                    let (id, other) = (text_of(id).unwrap_or_default(), expected.pointer(&pointer));
                    !id.is_empty()
                        && positions(sent, &id).next().is_some()
                        && *seen.entry((pointer, id)).or_insert(other) != other
                })
            })
    };
    group.dumps.iter().find_map(|dump| {
        let is_twice = |sent: &str| dump.sent.iter().filter(|(_, other)| other == sent).count() > 1;
        let mut reads = dump.sent.iter();
        let reused = reads.find(|(read, sent)| {
            is_twice(sent) && has_freed(group, read, dump.end.index) && is_new_on_instance(sent)
        });
        reused.map(|(_, sent)| &**sent)
    })
}

/// Whether the read of a freed id shows what an operation of unknown outcome has sent, and nothing
/// else that the group has written. Nobody has seen which id that operation got.
fn taken_by_unknown(mismatch: &Mismatch<'_>, recorded: &Recorded) -> bool {
    let Mismatch {
        group,
        request,
        end,
        ..
    } = *mismatch;
    let Some(dump) = group.dumps.iter().find(|dump| dump.end.index == end.index) else {
        return false;
    };
    if dump.sent.iter().all(|(read, _)| read != request) || !has_freed(group, request, end.index) {
        return false;
    }
    let shown = response_to(&dump.reads, request).map(scalars);
    let shown = Vec::from_iter(
        shown
            .into_iter()
            .flatten()
            .filter_map(|(_, scalar)| text_of(scalar)),
    );
    let has_words = shown.iter().any(|text| is_word(text));
    let mut unknown = recorded.groups.values().filter_map(Group::unknown);
    unknown.any(|operation| {
        let is_sent = |text: &&String| positions(&operation.text, text).next().is_some();
        let mut data = shown.iter().filter(|text| is_word(text) || !has_words);
        operation.begin < end.index
            && data.clone().any(|text| is_sent(&text))
            && data.all(|text| is_sent(&text) || !group.has_sent(text))
    })
}

/// The groups that share an id which its first owner has freed, each with the read of that id.
fn sharing_freed(recorded: &Recorded) -> BTreeMap<&str, &str> {
    let mut senders = BTreeMap::<&str, Vec<(u64, &Group, &str)>>::new();
    for group in recorded.groups.values() {
        for dump in &group.dumps {
            for (read, sent) in &dump.sent {
                senders
                    .entry(sent)
                    .or_default()
                    .push((dump.end.index, group, read));
            }
        }
    }
    let mut sharing = BTreeMap::new();
    for (sent, all) in senders {
        let Some((_, owner, read)) = all.iter().min_by_key(|(index, ..)| *index) else {
            continue;
        };
        let others = all.iter().filter(|(_, group, _)| group.name != owner.name);
        let reused = others.map(|(index, ..)| *index).min();
        if reused.is_some_and(|index| has_freed(owner, read, index)) {
            sharing.extend(all.iter().map(|(_, group, _)| (&*group.name, sent)));
        }
    }
    sharing
}

/// Whether the read finds nothing on a reference instance, or else in the last dump before `index`.
fn has_freed(group: &Group, read: &str, index: u64) -> bool {
    let expected = group
        .instances
        .first()
        .and_then(|instance| instance.dumps.last());
    let own = group.dumps.iter().rfind(|dump| dump.end.index < index);
    let last = expected
        .map(|(_, reads)| reads)
        .or(own.map(|dump| &dump.reads));
    let mut reads = last.into_iter().flatten();
    reads.any(|(name, response)| **name == *read && shows_nothing(response))
}

fn shows_nothing(response: &Json) -> bool {
    match response {
        Json::Array(items) => items.is_empty(),
        Json::Object(fields) => {
            is_refusal(response)
                || fields.get("body").is_some_and(shows_nothing)
                || fields.is_empty()
        }
        scalar => scalar.is_null() || scalar == "",
    }
}

/// A read with a remembered value that two groups have sent.
pub(super) fn shared_before_faults(recorded: &Recorded) -> Option<&str> {
    let mut senders = BTreeMap::new();
    for group in recorded.groups.values() {
        let early = group
            .dumps
            .iter()
            .filter(|dump| recorded.faults_before(dump.end) == 0);
        for (_, read) in early.flat_map(|dump| &dump.sent) {
            if *senders.entry(read).or_insert(&group.name) != &group.name {
                return Some(read);
            }
        }
    }
    None
}
