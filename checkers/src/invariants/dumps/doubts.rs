//! What can keep the comparisons from giving a verdict.

use std::collections::BTreeSet;

use super::expiry;
use super::findings::excerpt;
use super::ids;
use super::ignored::{Ignore, Kind, Only};
use super::learned::Ignored;
use super::mismatch::Mismatch;
use super::names::{last_name, names_field};
use super::noise::Noise;
use super::recorded::{Group, Recorded};

const ABOUT_LIFETIMES: &str = "Give lifetimes that outlast the run, or set `clock-steps-ms` and \
                               list the rules with short ones under `needs-clock`";

/// Why a correct store may differ from itself, so that no difference counts.
pub(super) fn why_incomparable(recorded: &Recorded, ignored: &Ignored<'_>) -> Option<String> {
    let by_time = expiry::changed_by_time(recorded, ignored);
    if let Some((read, _)) = by_time.iter().find(|(_, own)| own.kind == Kind::Structure) {
        let why = "data expired on a reference instance although its wall clock stood still, so the \
                   store measures lifetimes with another clock; remove `clock-steps-ms` from the grammar";
        if recorded.has_running_clocks {
            return Some(about_time(read));
        }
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
        .or_else(|| ids::shared_before_faults(recorded))?;
    Some(format!("without any fault, {}", ids::about_shared(read)))
}

pub(super) fn about_time(read: &str) -> String {
    format!(
        "the response to `{}` also changed on a reference instance that only waited as long. Look \
         for a bug there, unless the data has a lifetime. {ABOUT_LIFETIMES}",
        excerpt(read, 0)
    )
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

pub(super) fn about_expiry(request: &str) -> String {
    format!(
        "the lifetime from `{}` may have run out, so its group cannot be compared. \
         {ABOUT_LIFETIMES}",
        excerpt(request, 0)
    )
}

pub(super) fn about_instances(mismatch: &Mismatch<'_>) -> String {
    format!(
        "two reference instances got the same operations on group {} and no faults, but showed \
         different written data in the response to `{}`. Look for a bug there; a longer run is \
         likely to show it",
        mismatch.group.name,
        excerpt(&mismatch.sent(), 0)
    )
}

/// Why a field that varies on reference instances is not simply ignored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Doubt {
    FollowsOperations,
    OrderFollowsOperations,
    IsEncoded,
    IsSelection,
    IsRenewed,
    IsWholeRead,
}

fn in_all(field: &str) -> Ignore {
    Ignore {
        request: "*".to_owned(),
        field: Some(field.to_owned()),
        only: None,
    }
}

/// Names all such fields at once. Other requests will have them too.
pub(super) fn about_unwritten(ignored: &Ignored<'_>) -> Option<String> {
    let paths = ignored.unwritten.iter();
    let paths = BTreeSet::from_iter(paths.map(|(_, path)| path.trim_start_matches('/')));
    let fields = Vec::from_iter(paths.iter().map(|path| format!("`{path}`")));
    let entries = Vec::from_iter(paths.iter().map(|path| in_all(path).to_string()));
    (!entries.is_empty()).then(|| {
        format!(
            "the store has changed {}, which no client has written. If \
             it must keep that, look for a bug there; otherwise add {} to `ignore`",
            fields.join(" and "),
            entries.join(" and ")
        )
    })
}

pub(super) fn about_field(
    (request, path): (&str, &str),
    doubt: Doubt,
    recorded: &Recorded,
    noise: &Noise<'_>,
) -> String {
    let is_order = doubt == Doubt::OrderFollowsOperations;
    let is_read = recorded.is_read(request);
    let ignore = match path.rsplit_once('/') {
        // Each read of the data has its lifetime.
        Some((_, name)) if doubt == Doubt::IsRenewed => in_all(name),
        Some(_) if doubt == Doubt::FollowsOperations && names_field(path) => in_all(&path[1..]),
        _ => Ignore {
            request: if is_read { request.to_owned() } else { request.replace(' ', "*") + "*" },
            field: path.strip_prefix('/').map(str::to_owned),
            only: is_order.then_some(Only::Order),
        },
    };
    // A list of documents has their fields under another path.
    let mut entries = BTreeSet::from([ignore.to_string()]);
    for other in noise.varying_fields() {
        if doubt == Doubt::FollowsOperations
            && names_field(path)
            && names_field(&other)
            && last_name(&other) == last_name(path)
        {
            entries.insert(in_all(&other[1..]).to_string());
        }
    }
    let entries = Vec::from_iter(entries).join(" and ");
    let field = ignore.field.as_ref().map(|field| format!("`{field}` in "));
    let order = if is_order { "the order of " } else { "" };
    let (problem, remedy) = match doubt {
        Doubt::FollowsOperations | Doubt::OrderFollowsOperations => (
            "mostly follows the operations, but has varied on reference instances without faults",
            "Look for a bug there; if it does no harm",
        ),
        Doubt::IsEncoded => (
            "varies by itself, but seems to hold encoded data, which then cannot be compared",
            "Return that data in a field of its own; if another field has it too",
        ),
        Doubt::IsRenewed => (
            "is a lifetime that a fault has made longer",
            "Look for a bug there; if the store does that on purpose",
        ),
        Doubt::IsWholeRead => (
            "has changed on reference instances without operations or faults, and that read shows nothing else to compare",
            "Look for a bug there; if it does no harm",
        ),
        Doubt::IsSelection => (
            "has shown different written values on reference instances without faults",
            "If it shows a part of a set, sort the set first, and otherwise look for a bug; to leave it out",
        ),
    };
    format!(
        "{order}{}the response to `{request}` {problem}. {remedy}, add {entries} to `ignore`",
        field.unwrap_or_default()
    )
}
