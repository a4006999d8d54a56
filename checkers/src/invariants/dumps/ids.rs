//! Recognizes an id that a store has given twice. Two items that share one change each other.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value as Json;

use super::mismatch::Mismatch;
use super::recorded::{Dump, Group, Recorded};
use super::responses::{response_to, shows_nothing};
use super::texts::positions;
use super::written::{is_word, text_of};

/// A response with a value that may be an id.
struct Given<'a> {
    index: u64,
    group: &'a Group,
    /// The value of the first reference instance.
    expected: Option<&'a Json>,
}

/// The name of an operation, and a JSON pointer into its responses.
type Source<'a> = (&'a str, String);

pub(super) fn about_shared(read: &str) -> String {
    format!(
        "the store gave the id in `{read}` to two items, whose operations then change each other's \
         data; list the operations that free an id under `without`"
    )
}

/// Takes out the mismatches that a freed id explains, and returns the read of one such id. A store
/// may give it away again, if only after a restart.
pub(super) fn extract_freed(found: &mut Vec<Mismatch<'_>>, recorded: &Recorded) -> Option<String> {
    let mut dumps = recorded.groups.values().flat_map(|group| &group.dumps);
    if found.is_empty() || dumps.all(|dump| dump.sent.is_empty()) {
        return None;
    }
    let (sharing, mut first) = (sharing_freed(recorded), None);
    found.retain(|mismatch| {
        let read = sharing
            .get(&*mismatch.group.name)
            .copied()
            .map(str::to_owned);
        let read =
            read.or_else(|| is_taken_by_unknown(mismatch, recorded).then(|| mismatch.sent()));
        let is_kept = read.is_none();
        first = first.take().or(read);
        is_kept
    });
    first
}

/// Each text and number within a value, with its JSON pointer.
fn scalars(value: &Json) -> Vec<(String, String)> {
    let within: Vec<(String, &Json)> = match value {
        Json::Array(items) => (0..).map(|at: usize| at.to_string()).zip(items).collect(),
        Json::Object(fields) => {
            let names = fields
                .keys()
                .map(|name| name.replace('~', "~0").replace('/', "~1"));
            names.zip(fields.values()).collect()
        }
        scalar => return Vec::from_iter(text_of(scalar).map(|text| (String::new(), text))),
    };
    let below = within.into_iter().flat_map(|(name, value)| {
        let found = scalars(value).into_iter();
        found.map(move |(rest, text)| (format!("/{name}{rest}"), text))
    });
    below.collect()
}

/// The values in all responses to operations, by their sources.
fn given(recorded: &Recorded) -> BTreeMap<Source<'_>, BTreeMap<String, Vec<Given<'_>>>> {
    let mut sources = BTreeMap::<_, BTreeMap<_, Vec<_>>>::new();
    for group in recorded.groups.values() {
        for (at, operation) in group.operations.iter().enumerate() {
            let expected = group
                .instances
                .first()
                .and_then(|first| first.responses.get(at));
            for (pointer, id) in operation.responses.iter().flat_map(|own| scalars(own)) {
                let given = Given {
                    index: operation.end.index,
                    group,
                    expected: expected.and_then(|expected| expected.pointer(&pointer)),
                };
                let ids = sources.entry((&*operation.name, pointer)).or_default();
                ids.entry(id).or_default().push(given);
            }
        }
    }
    sources
}

/// The groups that share an id which its first owner has freed, each with the read of that id.
fn sharing_freed(recorded: &Recorded) -> BTreeMap<&str, &str> {
    let mut sharing = BTreeMap::new();
    for ids in given(recorded).into_values() {
        let is_in_one_group = |all: &&Vec<Given<'_>>| {
            all.iter()
                .all(|given| given.group.name == all[0].group.name)
        };
        let are_global = 4 * ids.values().filter(is_in_one_group).count() > 3 * ids.len();
        for (id, mut all) in ids.into_iter().filter(|(_, all)| all.len() > 1) {
            all.sort_by_key(|given| given.index);
            let mut firsts = BTreeSet::new();
            for owner in all.iter().filter(|given| firsts.insert(&given.group.name)) {
                let Some(sent) = read_of_freed(owner.group, &id) else {
                    continue;
                };
                let is_taker = |other: &&Given<'_>| {
                    if other.group.name == owner.group.name {
                        other.expected.is_some() && other.expected != owner.expected
                    } else {
                        other.index > owner.index
                            && (are_global || !sent.contains(&owner.group.name))
                            && (other.expected.is_none() || other.expected != owner.expected)
                    }
                };
                for taker in all.iter().filter(is_taker) {
                    sharing.extend([owner, taker].map(|given| (&*given.group.name, sent)));
                }
            }
        }
    }
    sharing
}

/// A read of the group that has this id in place of a remembered value, and should find nothing.
fn read_of_freed<'a>(group: &'a Group, id: &str) -> Option<&'a str> {
    group.dumps.iter().find_map(|dump| {
        let found = dump.sent.iter().find(|(read, sent)| {
            // A placeholder ends with a number too.
            let in_read = positions(read, id).filter(|at| !read[..*at].ends_with('#'));
            positions(sent, id).count() > in_read.count() && is_freed(group, dump, read)
        });
        found.map(|(_, sent)| &**sent)
    })
}

/// Whether the read finds nothing on a reference instance, or without one in the group's first dump
/// at this position.
fn is_freed(group: &Group, dump: &Dump, read: &str) -> bool {
    let expected = group
        .instances
        .first()
        .and_then(|first| first.dump_at(dump.position));
    let own = group.dumps.iter().find(|own| own.position == dump.position);
    let reads = expected.or(own.map(|own| &own.reads));
    reads
        .and_then(|reads| response_to(reads, read))
        .is_some_and(shows_nothing)
}

/// Whether the read of a freed id shows what an operation of unknown outcome has sent, and nothing
/// else that the group has written. Nobody has seen which id that operation got.
fn is_taken_by_unknown(mismatch: &Mismatch<'_>, recorded: &Recorded) -> bool {
    let Mismatch {
        group,
        request,
        end,
        ..
    } = *mismatch;
    let Some(dump) = group.dumps.iter().find(|dump| dump.end.index == end.index) else {
        return false;
    };
    if dump.sent.iter().all(|(read, _)| read != request) || !is_freed(group, dump, request) {
        return false;
    }
    let shown = response_to(&dump.reads, request)
        .map(scalars)
        .unwrap_or_default();
    let has_words = shown.iter().any(|(_, text)| is_word(text));
    let mut unknown = recorded.groups.values().filter_map(Group::unknown);
    unknown.any(|operation| {
        let is_sent = |text: &str| positions(&operation.text, text).next().is_some();
        let texts = shown.iter().map(|(_, text)| text.as_str());
        let mut data = texts.filter(|text| is_word(text) || !has_words);
        operation.begin < end.index
            && data.clone().any(is_sent)
            && data.all(|text| is_sent(text) || !group.has_sent(text))
    })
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
