//! Chooses which bars to show when they do not all fit on the page.

use std::ops::Range;

use super::picture::Picture;

/// The bars that the page shows, as sorted, disjoint ranges of positions in [`Picture::ops`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Window {
    pub rows: Vec<Range<u32>>,
    /// The number of bars outside these ranges.
    pub left_out: u64,
}

impl Window {
    /// Selects the bars in findings and the notable bars ([`Picture::telling`]), then adds their
    /// neighbours, up to `bars_max` bars in total. If there are no such bars, selects the start of
    /// the history.
    pub fn around_notable(picture: &Picture, bars_max: usize) -> Window {
        let count = picture.ops.len() as u32;
        let notable = notable(picture, bars_max);
        if picture.ops.len() <= bars_max || notable.is_empty() {
            let end = count.min(u32::try_from(bars_max).unwrap_or(u32::MAX));
            return Window::new(std::iter::once(0..end).collect(), count);
        }
        Window::new(widest(&notable, count, bars_max), count)
    }

    fn new(rows: Vec<Range<u32>>, count: u32) -> Window {
        let kept: u32 = rows.iter().map(range_len).sum();
        Window {
            rows,
            left_out: u64::from(count - kept),
        }
    }
}

fn range_len(range: &Range<u32>) -> u32 {
    range.end - range.start
}

/// Returns a sorted list of all failing bars and at most `bars_max / 2` notable bars.
fn notable(picture: &Picture, bars_max: usize) -> Vec<u32> {
    let ops = picture.failures.iter().flat_map(|failure| &failure.ops);
    let others = picture.telling.iter().take(bars_max / 2);
    let mut rows: Vec<u32> = ops.chain(others).copied().collect();
    rows.sort_unstable();
    rows.dedup();
    rows
}

/// Adds a margin around each position in `rows`. Uses the largest margin that selects at most
/// `rows_max` rows in total. The positions in `rows` are always included.
pub fn widest(rows: &[u32], count: u32, rows_max: usize) -> Vec<Range<u32>> {
    // A wider margin never selects fewer rows, so we can binary-search for the margin.
    let (mut fits, mut fails) = (0, count);
    while fails - fits > 1 {
        let margin = fits + (fails - fits) / 2;
        let total: u32 = around(rows, margin, count).iter().map(range_len).sum();
        if total as usize <= rows_max {
            fits = margin;
        } else {
            fails = margin;
        }
    }
    around(rows, fits, count)
}

/// Adds a margin on both sides of each row, and merges ranges that touch.
fn around(rows: &[u32], margin: u32, count: u32) -> Vec<Range<u32>> {
    let mut ranges: Vec<Range<u32>> = Vec::new();
    for &row in rows {
        let start = row.saturating_sub(margin);
        let end = row.saturating_add(margin).saturating_add(1).min(count);
        match ranges.last_mut() {
            Some(last) if start <= last.end => last.end = end,
            _ => ranges.push(start..end),
        }
    }
    ranges
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::html::picture::{Bar, Failure, Outcome};

    fn picture(count: usize, failing: &[u32]) -> Picture {
        let bar = Bar {
            number: 0,
            lane: 0,
            process: 0,
            outcome: Outcome::Ok,
            begin: 0,
            end: Some(0),
            invoke: 0,
            complete: Some(1),
            f: 0,
            key: None,
            node: None,
            value: None,
            result: None,
            error: None,
        };
        Picture {
            ops: vec![bar; count],
            failures: vec![Failure {
                ops: failing.to_vec(),
                ..Failure::default()
            }],
            ..Picture::default()
        }
    }

    fn rows(count: usize, failing: &[u32], bars_max: usize) -> Vec<(u32, u32)> {
        let window = Window::around_notable(&picture(count, failing), bars_max);
        let ranges = window.rows.iter().map(|range| (range.start, range.end));
        ranges.collect()
    }

    #[test]
    fn all_bars_are_kept_if_they_fit() {
        assert_eq!(rows(100, &[5], 100), [(0, 100)]);
        assert_eq!(rows(100, &[], 10), [(0, 10)]);
    }

    #[test]
    fn the_widest_margin_that_fits_is_found() {
        assert_eq!(rows(100, &[50], 11), [(45, 56)]);
        assert_eq!(rows(100, &[10, 80], 12), [(8, 13), (78, 83)]);
        assert_eq!(rows(100, &[10, 12], 9), [(7, 16)]);
        assert_eq!(rows(100, &[99], 5), [(95, 100)]);
    }

    #[test]
    fn failing_bars_are_kept_beyond_the_limit() {
        let window = Window::around_notable(&picture(100, &[10, 50, 90]), 1);
        assert_eq!(window.rows, [10..11, 50..51, 90..91]);
        assert_eq!(window.left_out, 97);
    }
}
