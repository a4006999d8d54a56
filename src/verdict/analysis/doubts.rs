//! Finds out whether a verdict rests on a guess about the file.

use std::time::Instant;

use faultbench_checkers::check::report::Validity;
use faultbench_checkers::registry::Alternative;

use super::{Analysis, Request, Source, finish, reading};

/// The reason to withhold a decided verdict, if there is one.
pub(super) fn find(
    analysis: &Analysis,
    source: &Source,
    request: &Request,
    start: Instant,
) -> Option<String> {
    let understood = &analysis.reading.understood;
    let is_valid = analysis.report.validity == Validity::Valid;
    // An error means that the other reading does not fit the file.
    let doubt = |rival: &Alternative| {
        let choices = analysis.reading.choices.with(&rival.other);
        let (reading, fed) = reading::settle(source, request, choices).ok()?;
        let tried = finish(reading, fed.ok()?, (source, request), (start, false));
        let tried = tried.ok()?.report;
        let may_be_open = is_valid || rival.other.may_leave_open();
        let result = match tried.validity {
            Validity::Unknown if may_be_open && !tried.shows_nothing => "undecided",
            Validity::Invalid if is_valid => "a violation",
            Validity::Valid if !is_valid => "valid",
            _ => return None,
        };
        let Alternative { this, other, .. } = rival;
        let both = match is_valid {
            true => format!("valid with {this}, and {result} with {other}"),
            false => format!("{result} with {other}, and a violation with {this}"),
        };
        Some(format!(
            "the file does not say {}. It is {both}; pass the one that is right",
            rival.question
        ))
    };
    let alternatives = understood.alternatives.iter();
    let reversed = alternatives
        .filter(|it| it.is_stricter == is_valid)
        .find_map(doubt);
    reversed.or_else(|| analysis.reading.doubt.clone().filter(|_| is_valid))
}
