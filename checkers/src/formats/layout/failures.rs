//! Finds the errors that leave open whether a call took effect.
//!
//! Many clients write `failed` for every error, also for one that only lost the response. Others
//! write nothing but the error, also if the store refused the call. Jepsen's events tell them
//! apart.

use std::collections::BTreeSet;

use super::calls::{Call, Calls};
use super::omitted::{Said, changes_store};
use super::roles::Roles;
use super::table::{Col, Row, Table};
use crate::formats::hints::{ErrorText, Unclear, is_vague, meaning_of};
use crate::formats::lexicon::{self, Meaning, Role, Usage, plain};
use crate::formats::map::{ANY, Map, Rival, word_of};
use crate::history::Value;

/// The error of a record, or else the message beside its status, with its field.
pub(super) fn error_of<'t>(
    (table, roles): (&'t Table, &Roles),
    row: Row,
) -> Option<(Col, &'t Value)> {
    // A message has no role until the leftovers are settled.
    let is_message = |(at, _): &(Col, &Value)| {
        roles.of(*at).is_none_or(|role| role == Role::Ignore)
            && lexicon::is_message(&table.columns[*at].name)
    };
    let errors = roles.all(Role::Error).iter().copied();
    let fields = errors.chain(table.cells(row).filter(is_message).map(|(at, _)| at));
    let mut errors = fields.filter_map(|at| Some((at, table.cell(row, at)?)));
    errors.find(|(_, error)| !lexicon::is_no_error(error))
}

/// The statuses with which plain writes have failed, as far as they name a cause.
pub(super) fn of_writes((table, roles): (&Table, &Roles), calls: &Calls) -> Vec<(Col, Value)> {
    let has_failed = |call: &&Call| {
        call.outcome == Meaning::Fail && calls.functions.all[call.f as usize].usage == Usage::Writes
    };
    let mut causes = Vec::new();
    for at in roles.all(Role::Status) {
        let column = &table.columns[*at];
        let is_cause = |status: &&Value| {
            let mut rows = calls
                .all
                .iter()
                .filter(has_failed)
                .filter_map(Call::answered);
            table.map.meaning(&column.path, &word_of(status)) == Some(Meaning::Fail.name())
                && lexicon::flag(&column.name).is_none()
                && meaning_of(&word_of(status)).is_none()
                && rows.any(|row| table.cell(row, *at) == Some(status))
        };
        causes.extend((column.words.iter().filter(is_cause)).map(|status| (*at, status.clone())));
    }
    causes
}

/// A status or a result such as `NOT_LEADER` or 307, or one that writes get too, which says that no
/// value was compared.
pub(super) fn other_cause<'t>((table, roles): (&'t Table, &Roles), row: Row) -> Option<&'t Value> {
    let cells = |role| (roles.all(role).iter()).filter_map(move |at| table.cell(row, *at));
    let is_about_server =
        |code: &&Value| matches!(code, Value::Int(300..=399 | 408 | 421 | 429..=599));
    let mut words = cells(Role::Status).chain(cells(Role::Result));
    let word = words.find(|word| ErrorText::of(word).names_surroundings());
    let shared = |(at, cause): &(Col, Value)| table.cell(row, *at).filter(|own| *own == cause);
    word.or_else(|| cells(Role::Status).find(is_about_server))
        .or_else(|| roles.causes.iter().find_map(shared))
}

/// The readings in which a failure took effect, and in which an error had none.
pub(super) fn rivals((table, roles): (&Table, &Roles), calls: &Calls, said: &[Said]) -> Vec<Rival> {
    let (mut failures, mut refusals) = (Unclear::default(), Unclear::default());
    let mut answers = BTreeSet::new();
    for (call, said) in calls.all.iter().zip(said) {
        let is_open = matches!(call.outcome, Meaning::Fail | Meaning::Info)
            && *said != Said::Omission
            && changes_store(&calls.functions.all[call.f as usize]);
        let row = call.answered();
        let row = row.filter(|row| is_open && !roles.type_decides(table, *row));
        let Some((row, (at, error))) = row.zip(row.and_then(|it| error_of((table, roles), it)))
        else {
            continue;
        };
        if table.map.explains(error) || is_stated((table, roles), row, call.outcome) {
            continue;
        }
        match call.outcome {
            Meaning::Fail if meaning_of(&word_of(error)) == Some(Meaning::Fail) => {}
            Meaning::Fail => failures.see(error, unknown_cause),
            _ if is_answer(table, at) || lexicon::truth(error) == Some(true) => {
                answers.insert(&table.columns[at].path);
            }
            _ => refusals.see(error, ErrorText::possible_refusal),
        }
    }
    let of_errors = |errors: &Unclear, question: &str, [this, other]: [Meaning; 2]| {
        Some(Rival {
            question: question.to_owned(),
            this: errors.entries(&table.map, this)?,
            other: errors.entries(&table.map, other)?,
            is_stricter: other == Meaning::Fail,
        })
    };
    let of_field = |path: &String| Rival {
        question: format!("whether `{path}` means that the store refused the operation"),
        this: Map::of_word(path, ANY, "info"),
        other: Map::of_word(path, ANY, "fail"),
        is_stricter: true,
    };
    let failed = "whether an operation that failed with such an error may have taken effect";
    let refused = "whether an error means that the store refused the operation";
    let failed = of_errors(&failures, failed, [Meaning::Fail, Meaning::Info]);
    let refused = of_errors(&refusals, refused, [Meaning::Info, Meaning::Fail]);
    let of_fields = answers.into_iter().map(of_field);
    failed.into_iter().chain(refused).chain(of_fields).collect()
}

/// The reading in which a code such as HTTP's 503 is a refusal, if its text names the leader.
pub(super) fn of_followers((table, roles): (&Table, &Roles), calls: &Calls) -> Option<Rival> {
    let is_of_follower = |text: &Value| {
        let words = ErrorText::of(text);
        words.has("leader") && words.possible_refusal().is_some() && !table.map.explains(text)
    };
    let is_open = |call: &&Call| {
        call.outcome == Meaning::Info && changes_store(&calls.functions.all[call.f as usize])
    };
    let mut rows = calls.all.iter().filter(is_open).filter_map(Call::answered);
    rows.find_map(|row| {
        let error = error_of((table, roles), row).map(|(_, error)| error);
        let text = error.or_else(|| roles.cell(table, row, Role::Result))?;
        let is_code = |(at, code): &(Col, &Value)| {
            roles.of(*at) == Some(Role::Status)
                && code.as_int().and_then(Meaning::of_code) == Some(Meaning::Info)
        };
        let (at, code) = table.cells(row).find(is_code)?;
        let (path, code) = (&table.columns[at].path, word_of(code));
        let is_settled = table.map.meaning(path, &code).is_some() || roles.type_decides(table, row);
        (!is_settled && is_of_follower(text)).then(|| Rival {
            question: format!("whether the status {code} means that a follower refused the call"),
            this: Map::of_word(path, &code, Meaning::Info.name()),
            other: Map::of_word(path, &code, Meaning::Fail.name()),
            is_stricter: true,
        })
    })
}

/// The reading in which a flag such as `success`, which only removals and other updates have, says
/// whether they have changed anything.
pub(super) fn of_removals((table, roles): (&Table, &Roles), calls: &Calls) -> Option<Rival> {
    let is_of_removals = |at: &&Col| {
        let column = &table.columns[**at];
        let has_flag = |call: &&Call| {
            call.answered()
                .is_some_and(|row| table.cell(row, **at).is_some())
        };
        let having = calls.all.iter().filter(has_flag);
        let mut functions = having.map(|call| &calls.functions.all[call.f as usize]);
        lexicon::flag(&column.name).is_some_and(|[yes, _]| yes == Meaning::Ok)
            && functions.clone().any(|function| function.removes())
            && functions.all(|function| function.usage == Usage::Updates)
    };
    let mut flags = roles
        .all(Role::Status)
        .iter()
        .filter(|_| !table.map.names(Role::Status));
    let path = &table.columns[*flags.find(is_of_removals)?].path;
    Some(Rival {
        question: format!("whether `{path}` says that a removal found its key"),
        this: Map::of_field(Role::Status, path),
        other: Map::of_field(Role::Applied, path),
        is_stricter: true,
    })
}

/// The reading in which a compare-and-set that has not found its key counts as a read of nil.
pub(super) fn of_absent_keys((table, roles): (&Table, &Roles), calls: &Calls) -> Option<Rival> {
    let absent = calls
        .all
        .iter()
        .filter(|call| call.outcome == Meaning::Absent);
    let mut functions = absent.map(|call| &calls.functions.all[call.f as usize]);
    let f = &functions
        .find(|function| function.usage == Usage::Swaps)?
        .name;
    let is_settled = roles.are_standard || table.map.is_void(f) || table.map.answers_current(f);
    (!is_settled).then(|| Rival {
        question: format!("whether a `{f}` that finds no key proves that the key was absent"),
        this: Map::of_void(f),
        other: Map::of_current(f),
        is_stricter: true,
    })
}

/// The words of an error that is no known refusal. The registry asks about known lost responses,
/// because it does so in every format.
fn unknown_cause(error: &ErrorText) -> Option<String> {
    let is_known = error.refusal().or_else(|| error.lost_answer()).is_some();
    error.gist().filter(|_| !is_known)
}

/// Whether an error is inside a response, as in Rust's `Ok(Err(current))`.
fn is_answer(table: &Table, error: Col) -> bool {
    let mut around = table.lineage(error).skip(1);
    around.any(|at| plain(&table.columns[at].name) == "ok")
}

/// Whether the map or a status gives the record this outcome, by a word that says more than that
/// something went wrong.
fn is_stated((table, roles): (&Table, &Roles), row: Row, outcome: Meaning) -> bool {
    let states = |at: Col, value: &Value| {
        let (column, word) = (&table.columns[at], word_of(value));
        if let Some(said) = table.map.meaning(&column.path, &word) {
            return said == outcome.name();
        }
        match (lexicon::flag(&column.name), lexicon::truth(value)) {
            (Some([yes, _]), Some(true)) => yes == outcome && !is_vague(&column.name),
            (Some([yes, _]), Some(false)) => yes == Meaning::Info && outcome == Meaning::Fail,
            _ if roles.of(at) == Some(Role::Type) && word == outcome.name() => true,
            _ if outcome == Meaning::Fail && ErrorText::of(value).refusal().is_some() => true,
            _ => meaning_of(&word) == Some(outcome) && !is_vague(&word),
        }
    };
    let fields = [Role::Type, Role::Status, Role::Result].into_iter();
    let mut fields = fields.flat_map(|role| roles.all(role));
    fields.any(|at| table.cell(row, *at).is_some_and(|it| states(*at, it)))
}
