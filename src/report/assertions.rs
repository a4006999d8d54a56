//! The assertions of a run or a campaign, for the terminal and for pages.

use std::cmp::Reverse;

use faultbench_checkers::check::assertions::{Listed, Status};
use faultbench_checkers::history::sorting::sort_few;
use maud::{Markup, html};

use super::markup::{row, table};
use crate::text::clip::escaped;

/// The most assertions that a run's summary names.
pub const NAMED_MAX: usize = 5;

/// The failed ones come first, and then those that were missed.
fn in_order<'a>(all: impl IntoIterator<Item = &'a Listed>) -> Vec<&'a Listed> {
    let mut all = Vec::from_iter(all);
    sort_few(&mut all, |it| {
        Reverse((it.status == Status::Failed, it.is_missed()))
    });
    all
}

fn named(it: &Listed) -> String {
    let place = if it.location.is_empty() { "" } else { ", " };
    let (status, kind) = (it.status.name(), it.kind.name());
    escaped(&format!(
        "{status}: \"{}\" ({kind}{place}{})",
        it.message, it.location
    ))
}

/// The counts by status, and then up to `most` of those that failed or were missed. Without a
/// limit, all are named.
pub fn lines(all: &[Listed], most: Option<usize>) -> Vec<String> {
    let statuses = [
        Status::Passed,
        Status::Failed,
        Status::NeverTrue,
        Status::NeverReached,
    ];
    let counts = statuses.into_iter().filter_map(|status| {
        let count = all.iter().filter(|it| it.status == status).count();
        (count > 0).then(|| format!("{count} {}", status.name()))
    });
    let counts = (!all.is_empty()).then(|| Vec::from_iter(counts).join(", "));
    let is_shown = |it: &&Listed| most.is_none() || it.status == Status::Failed || it.is_missed();
    let shown = in_order(all.iter().filter(is_shown)).into_iter();
    let shown = shown.take(most.unwrap_or(usize::MAX)).map(named);
    counts.into_iter().chain(shown).collect()
}

/// Empty if there are no assertions.
pub fn section(all: &[Listed]) -> Markup {
    let cells = |it: &Listed| {
        let (message, location) = (escaped(&it.message), escaped(&it.location));
        row(message, [it.status.name(), it.kind.name(), &location])
    };
    let head = ["Message", "Result", "Kind", "Location"];
    html! {
        @if !all.is_empty() {
            section {
                h2 { "Assertions" }
                (table(Some("assertions"), &head, in_order(all).into_iter().map(cells)))
            }
        }
    }
}
