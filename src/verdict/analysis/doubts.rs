//! Keeps a guess about a file from deciding its verdict.
//!
//! Whatever guesses something offers the other reading as an [`Alternative`]. Each that could
//! reverse the verdict is checked, first alone and then with others, and so is each that such a
//! reading offers in turn. A file without alternatives is not read again.

use std::collections::{BTreeSet, VecDeque};
use std::time::Instant;

use faultbench_checkers::check::report::Validity;
use faultbench_checkers::formats::Map;
use faultbench_checkers::registry::{Alternative, Choice};

use super::{Analysis, AnalysisError, Reading, Request, Source, finish, reading};

/// The most readings of one file that are checked besides the first.
const READINGS_MAX: usize = 64;
/// The most readings that are tried for a file whose results do not fit the model.
const ADVICE_MAX: usize = 8;

/// The alternatives that together make another reading.
type Path = Vec<Alternative>;

/// The readings that have yet to be checked, those with the fewest alternatives first.
struct Readings {
    is_valid: bool,
    open: VecDeque<Path>,
    seen: BTreeSet<BTreeSet<String>>,
}

impl Readings {
    /// Adds the readings that differ from `path` in one more guess. `checked` is its result.
    fn extend(&mut self, path: &[Alternative], checked: &Analysis) {
        for next in &checked.reading.understood.alternatives {
            let is_settled = path.iter().any(|it| it.this == next.this);
            let longer = [path, std::slice::from_ref(next)].concat();
            let options = longer.iter().map(|it| it.other.to_string()).collect();
            if next.is_stricter == self.is_valid && !is_settled && self.seen.insert(options) {
                self.open.push_back(longer);
            }
        }
    }
}

/// The reason to withhold a decided verdict, if there is one.
pub(super) fn find(
    analysis: &Analysis,
    source: &Source,
    request: &Request,
    start: Instant,
) -> Option<String> {
    let is_valid = analysis.report.validity == Validity::Valid;
    let check = |path: &Path| {
        let mut first = analysis.reading.choices.clone();
        first.map.add(&Map::as_rival());
        let choices = path.iter().fold(first, |all, it| all.with(&it.other));
        let (reading, fed) = reading::settle(source, request, choices).ok()?;
        // A reading that only makes results impossible does not fit a valid file.
        if is_valid && reading.choices.judges_every_result {
            return None;
        }
        finish(reading, fed.ok()?, (source, request), (start, false)).ok()
    };
    let is_doubted = |checked: &Analysis| checked.reading.doubts.of_violation.is_some();
    let mut readings = Readings {
        is_valid,
        open: VecDeque::new(),
        seen: BTreeSet::new(),
    };
    readings.extend(&[], analysis);
    for _ in 0..READINGS_MAX {
        let Some(path) = readings.open.pop_front() else {
            break;
        };
        // An error means that this reading does not fit the file.
        let Some(tried) = check(&path) else {
            continue;
        };
        let may_be_open = is_valid || path.iter().all(|it| it.other.may_leave_open());
        let names_outcomes = path.iter().any(|other| other.other.names_outcomes());
        let result = match tried.report.validity {
            Validity::Invalid if is_valid => "a violation",
            Validity::Valid if !is_valid => "valid",
            Validity::Invalid if is_doubted(&tried) && !is_doubted(analysis) => "undecided",
            Validity::Unknown if tried.report.shows_nothing && (is_valid || !names_outcomes) => {
                continue;
            }
            Validity::Unknown if tried.report.shows_nothing => "not covered",
            Validity::Unknown if start.elapsed() >= request.budget.wall => "out of time",
            Validity::Unknown if may_be_open => "undecided",
            _ => {
                readings.extend(&path, &tried);
                continue;
            }
        };
        return Some(reason(&path, is_valid, result));
    }
    let unchecked = format!("not checked, beyond the limit of {READINGS_MAX} other readings,");
    let unchecked = (readings.open.front()).map(|path| reason(path, is_valid, &unchecked));
    let doubts = &analysis.reading.doubts;
    unchecked.or_else(|| if is_valid { &doubts.of_valid } else { &doubts.of_violation }.clone())
}

/// Adds to an error about a result the option of a reading that has no such error, if there is one.
pub(super) fn with_advice(
    mut failure: AnalysisError,
    first: &Reading,
    source: &Source,
    request: &Request,
) -> AnalysisError {
    let fits = |other: &&Alternative| {
        let choices = first.choices.clone().with(&other.other);
        reading::settle(source, request, choices)
            .is_ok_and(|(reading, fed)| fed.is_ok() && !reading.choices.judges_every_result)
    };
    let others = first.understood.alternatives.iter();
    let mut maps = others
        .filter(|other| matches!(other.other, Choice::Map(_)))
        .take(ADVICE_MAX);
    if let AnalysisError::Op { error, .. } = &mut failure
        && let Some(other) = maps.find(fits)
    {
        error.expected += &format!("; the results fit with {}", other.other);
    }
    failure
}

/// Names the open questions, and the options for both readings. `result` is that of the other one.
fn reason(path: &[Alternative], is_valid: bool, result: &str) -> String {
    let options = |of: fn(&Alternative) -> &Choice| {
        Vec::from_iter(path.iter().map(|it| of(it).to_string())).join(" ")
    };
    let (this, other) = (options(|it| &it.this), options(|it| &it.other));
    let both = match is_valid {
        true => format!("valid with {this}, and {result} with {other}"),
        false => format!("{result} with {other}, and a violation with {this}"),
    };
    let questions = Vec::from_iter(path.iter().map(|it| &*it.question)).join(", nor ");
    let each = if path.len() > 1 { "for each question, " } else { "" };
    format!("the file does not say {questions}. It is {both}; {each}pass the one that is right")
}
