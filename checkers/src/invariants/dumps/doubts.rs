//! What can keep the comparisons from giving a verdict.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value as Json;

use super::findings::excerpt;
use super::ignored::{Ignore, Ignored, Kind, Only, Scope};
use super::recorded::{Group, Recorded};
use super::responses::is_refusal;

/// Why a correct store may differ from itself, so that no difference counts.
pub(super) fn why_incomparable(recorded: &Recorded, ignored: &Ignored<'_>) -> Option<String> {
    if expires_in_real_time(recorded, ignored) {
        let why = "data expired on a reference instance although its wall clock stood still, so the \
                   store measures lifetimes with another clock; remove `clock-steps-ms` from the grammar";
        return Some(why.to_owned());
    }
    if let Some(error) = recorded.starts.temporary_error() {
        return Some(format!(
            "the store gave this error only until it began to serve, but it was taken for a response: \
             {}. List its status under `unavailable` in the client's `ops.requests`",
            excerpt(&error, 0)
        ));
    }
    let instances = recorded.groups.values().flat_map(|group| &group.instances);
    let mut on_instances = instances.filter_map(|instance| instance.shared_read.as_deref());
    let read = on_instances
        .next()
        .or_else(|| shared_before_faults(recorded))?;
    Some(format!("without any fault, {}", about_shared_id(read)))
}

pub(super) fn about_shared_id(read: &str) -> String {
    format!(
        "the store gave the id in `{read}` to two groups, which then change each other's data; list \
         the operations that free an id under `without`"
    )
}

/// The groups that share an id which its first owner has freed, each with the read of that id. A
/// store may give such an id away again, if only after a restart.
pub(super) fn sharing_freed_ids(recorded: &Recorded) -> BTreeMap<&str, &str> {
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

fn expires_in_real_time(recorded: &Recorded, ignored: &Ignored<'_>) -> bool {
    recorded.groups.values().any(|group| {
        let paused = group
            .instances
            .iter()
            .filter(|instance| instance.has_lifetime);
        paused
            .flat_map(|instance| instance.repeated_dumps())
            .any(|(one, other)| {
                let differences = ignored.in_dumps(group, [one, other], Scope::OneNode);
                differences
                    .iter()
                    .any(|(_, difference)| difference.kind == Kind::Structure)
            })
    })
}

/// A read with a remembered value that two groups have sent.
fn shared_before_faults(recorded: &Recorded) -> Option<&str> {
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

/// The words of an error that are the same for any key and value.
fn wording<'a>(group: &Group, error: &'a str) -> Vec<&'a str> {
    let words = error.split(|c: char| !c.is_alphanumeric());
    words
        .filter(|word| !word.is_empty() && !word.contains(char::is_numeric))
        .filter(|word| !group.has_written_word(word))
        .collect()
}

/// An error that a reference instance gives too is a response. The store should then not have given
/// it for an operation that the instance has served.
pub(super) fn about_refusals(recorded: &Recorded) -> Option<String> {
    let (mut lasting, mut served) = (BTreeSet::new(), Vec::new());
    for group in recorded.groups.values() {
        for (index, error) in group
            .instances
            .iter()
            .flat_map(|instance| &instance.refusals)
        {
            match error {
                Some(error) => drop(lasting.insert(wording(group, error))),
                None => served.extend(recorded.refusals.get(index).map(|own| (group, own))),
            }
        }
    }
    let mut served = served.into_iter();
    let (_, refusal) = served.find(|(group, own)| lasting.contains(&wording(group, &own.error)))?;
    Some(format!(
        "the store refused `{}`, which a reference instance served. The error was taken for a \
         temporary one, but also comes without faults: {}. If it is a response, list its status \
         under `declined` in the client's `ops.requests`, and otherwise under `unavailable`",
        excerpt(&refusal.text, 0),
        excerpt(&refusal.error, 0),
    ))
}

pub(super) fn about_field(request: &str, path: &str, kind: Kind, recorded: &Recorded) -> String {
    let is_read = recorded.is_read(request);
    let ignore = Ignore {
        request: if is_read { request.to_owned() } else { request.replace(' ', "*") + "*" },
        field: path.strip_prefix('/').map(str::to_owned),
        only: match kind {
            Kind::Order => Some(Only::Order),
            _ => None,
        },
    };
    let field = ignore.field.as_ref().map(|field| format!("`{field}` in "));
    let order = if kind == Kind::Order { "the order of " } else { "" };
    format!(
        "{order}{}the response to `{request}` mostly follows the operations, but has varied on \
         reference instances without faults. Look for a bug there; if it does no harm, add \
         {ignore} to `ignore`",
        field.unwrap_or_default()
    )
}
