//! Puts a mismatch into words.

use serde_json::{Value as Json, json};

use super::ignored::{Ignore, Kind, Only, matches};
use super::mismatch::Mismatch;
use super::names::{CHANGED, NO_RESPONSE, PARTIAL};
use super::recorded::{Operation, Recorded};
use crate::check::report::{Finding, Report};

const SHOWN_CHARS_MAX: usize = 120;
/// So much of two long values is shown before the place where they differ.
const CONTEXT_CHARS: usize = 40;
const CITED_OPERATIONS_MAX: usize = 8;
const WARNED_ITEMS_MAX: usize = 20;

pub(super) fn excerpt(text: &str, start: usize) -> String {
    let cut = |is_cut| if is_cut { "…" } else { "" };
    let shown = String::from_iter(text.chars().skip(start).take(SHOWN_CHARS_MAX));
    let has_more = text.chars().count() > start + SHOWN_CHARS_MAX;
    format!(
        "{}{}{}",
        cut(start > 0),
        shown.replace('\n', "; "),
        cut(has_more)
    )
}

fn shown(sides: [Option<&Json>; 2]) -> [String; 2] {
    let texts = sides.map(|it| it.map_or("missing".to_owned(), Json::to_string));
    let same = texts[0]
        .chars()
        .zip(texts[1].chars())
        .take_while(|(a, b)| a == b)
        .count();
    let start = if same + CONTEXT_CHARS < SHOWN_CHARS_MAX { 0 } else { same - CONTEXT_CHARS };
    texts.map(|it| excerpt(&it, start))
}

fn field(mismatch: &Mismatch<'_>) -> Option<String> {
    let difference = &mismatch.difference;
    let names = difference
        .path
        .strip_prefix('/')
        .into_iter()
        .chain(difference.missing);
    Some(Vec::from_iter(names).join("/")).filter(|it| !it.is_empty())
}

fn title_and_summary(mismatch: &Mismatch<'_>, request: &str) -> (&'static str, String) {
    let [expected, found] = shown(mismatch.difference.sides);
    let request = excerpt(request, 0);
    let what = match field(mismatch) {
        Some(field) => format!("`{}` in the response to `{request}`", excerpt(&field, 0)),
        None => format!("the response to `{request}`"),
    };
    match (mismatch.anomaly, mismatch.dumps) {
        (CHANGED, _) => (
            "Changed data",
            format!(
                "{what} was {expected}, and later {found}, although no operation on its keys came in between"
            ),
        ),
        (_, Some([one, other])) => (
            "Replicas differ",
            format!(
                "{what} was {expected} on {}, but {found} on {}",
                one.node, other.node
            ),
        ),
        (NO_RESPONSE, _) => {
            let why = mismatch.group.instances[0]
                .unanswered
                .as_deref()
                .unwrap_or_default();
            let why = excerpt(why, 0);
            (
                "No response",
                format!(
                    "neither the store nor a reference instance without faults answered `{request}`: {why}"
                ),
            )
        }
        (PARTIAL, _) => {
            let unknown = excerpt(mismatch.group.unknown().map_or("", |it| &it.text), 0);
            (
                "Wrong data after an interrupted operation",
                format!(
                    "the outcome of `{unknown}` is unknown, but the data is neither as before nor as \
                 after it. With that operation, {what} would be {expected}, but it was {found}"
                ),
            )
        }
        _ => (
            "Different response",
            format!(
                "{what} was {found}, but {expected} on a reference instance with the same operations and no faults"
            ),
        ),
    }
}

fn ignore(mismatch: &Mismatch<'_>) -> Ignore {
    let request = match mismatch.operation {
        None => mismatch.request.to_owned(),
        // What follows the key differs from one operation to the next.
        Some(operation) => {
            let by_name = operation.name.replace(' ', "*") + "*";
            let before_key = mismatch
                .request
                .split(&mismatch.group.name)
                .next()
                .unwrap_or_default();
            if matches(&by_name, mismatch.request) && operation.name.contains(' ') {
                by_name
            } else {
                format!("{before_key}*")
            }
        }
    };
    let only = match mismatch.dumps {
        _ if mismatch.difference.kind == Kind::Order => Some(Only::Order),
        Some([one, other]) => (one.node != other.node).then_some(Only::Replicas),
        None => Some(Only::Reference),
    };
    Ignore {
        request,
        field: field(mismatch).map(|it| it.replace(&mismatch.group.name, "*")),
        only,
    }
}

/// The group's requests up to the wrong response, with the faults and steps of the clock.
fn steps(mismatch: &Mismatch<'_>, recorded: &Recorded, request: &str) -> Vec<Json> {
    let operations = &mismatch.group.operations[..mismatch.position.operations];
    // An operation comes before the fault that has interrupted it.
    let index = |it: &Operation| if it.responses.is_some() { it.end.index } else { it.begin };
    let span = operations.first().map_or(0, index)..mismatch.end.index;
    let mut steps = std::collections::BTreeMap::new();
    steps.extend(
        operations
            .iter()
            .map(|it| (index(it), json!({ "request": it.text, "name": it.name }))),
    );
    let events = recorded.events.iter().filter(|it| span.contains(&it.0));
    steps.extend(events.map(|(index, event)| (*index, json!({ "event": event }))));
    for read in mismatch
        .dumps
        .iter()
        .map(|it| it[0].end)
        .chain(mismatch.operation.is_none().then_some(mismatch.end))
    {
        steps
            .entry(read.index)
            .or_insert_with(|| json!({ "request": request }));
    }
    steps.into_values().collect()
}

pub(super) fn of(mismatch: &Mismatch<'_>, recorded: &Recorded) -> Finding {
    let request = mismatch.sent();
    let (title, summary) = title_and_summary(mismatch, &request);
    let count = mismatch.position.operations;
    let last = &mismatch.group.operations[count.saturating_sub(CITED_OPERATIONS_MAX)..count];
    let mut events = Vec::from_iter(last.iter().map(|it| it.end));
    events.extend(mismatch.dumps.map(|it| it[0].end));
    events.extend(mismatch.operation.is_none().then_some(mismatch.end));
    let [expected, found] = mismatch.difference.sides;
    let details = json!({
        "group": mismatch.group.name,
        "subject": mismatch.subject(),
        "request": request,
        "field": field(mismatch),
        "expected": expected,
        "found": found,
        "steps": steps(mismatch, recorded, &request),
        "ignore": (mismatch.anomaly != NO_RESPONSE).then(|| ignore(mismatch).to_string()),
    });
    Finding::new(mismatch.anomaly, summary, &events, details).with_title(title)
}

/// Adds a figure, and a warning with its first items.
pub(super) fn add_list(report: &mut Report, figure: &str, lead: &str, items: Vec<String>) {
    if !items.is_empty() {
        let (first, others) = items.split_at(items.len().min(WARNED_ITEMS_MAX));
        let mut first = Vec::from_iter(first.iter().map(|it| excerpt(it, 0)));
        first.extend((!others.is_empty()).then(|| {
            format!(
                "and {} more under `{figure}` in the JSON results",
                others.len()
            )
        }));
        report
            .warnings
            .push(format!("{lead}: {}", first.join(", ")));
    }
    report.figure(figure, items);
}
