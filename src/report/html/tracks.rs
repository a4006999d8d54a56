//! A histogram of all calls, so that the latency and rate charts need only a few hundred kilobytes.
//!
//! The time axis is divided into bins. The latency axis is divided into buckets, eight for each
//! power of two. A cell counts the calls with the same function, outcome, bin and bucket.

use serde::Serialize;

use super::survey::{FUNCTIONS_MAX, Kind, Survey};

/// Roughly one bin per pixel.
const BINS: usize = 1500;
/// Each power of two on the latency axis is split into `1 << BUCKETS_LOG2` buckets.
const BUCKETS_LOG2: u32 = 3;
/// Enough buckets for any `u64` latency.
const BUCKETS: usize = 64 << BUCKETS_LOG2;
const KINDS: usize = 4;

#[derive(Debug, Default, Serialize)]
pub struct Tracks {
    /// The width of a bin in nanoseconds. The first bin starts at the first call.
    pub step: u64,
    pub functions: Vec<String>,
    pub series: Vec<Series>,
}

/// The cells of one function and outcome, ordered by bin and bucket.
#[derive(Debug, Default, Serialize)]
pub struct Series {
    /// Index into [`Tracks::functions`], or one past the end for any other function.
    pub function: usize,
    /// The outcome, as the numeric code of a [`Kind`].
    pub kind: usize,
    /// Delta from the previous cell's bin.
    pub bin: Vec<usize>,
    /// See [`bucket`]; 0 if the latency is unknown.
    pub bucket: Vec<usize>,
    pub count: Vec<u32>,
}

/// The counts of one function and outcome, by bin and then by bucket.
#[derive(Clone, Default)]
struct Table {
    counts: Vec<u32>,
    /// The cells that are not 0, which are few.
    used: Vec<usize>,
}

impl Table {
    fn add(&mut self, cell: usize) {
        if self.counts.is_empty() {
            self.counts = vec![0; BINS * BUCKETS];
        }
        if self.counts[cell] == 0 {
            self.used.push(cell);
        }
        self.counts[cell] += 1;
    }
}

impl Tracks {
    /// Returns `None` if the history has no calls or no times.
    pub fn of(survey: &Survey) -> Option<Tracks> {
        if survey.is_untimed() || survey.calls.is_empty() {
            return None;
        }
        let step = survey.end.abs_diff(survey.begin) / BINS as u64 + 1;
        // Use one dense table of counts per function and outcome. Sorting the calls is slower.
        let mut tables = vec![Table::default(); (FUNCTIONS_MAX + 1) * KINDS];
        for seen in &survey.calls {
            let bin = (seen.begin.abs_diff(survey.begin) / step) as usize;
            let bucket = match seen.kind {
                Kind::Open => 0,
                _ => bucket(seen.took),
            };
            tables[seen.function as usize * KINDS + code(seen.kind)].add(bin * BUCKETS + bucket);
        }
        let used = tables
            .into_iter()
            .enumerate()
            .filter(|(_, table)| !table.used.is_empty());
        let series = used.map(|(n, table)| Series::of(n / KINDS, n % KINDS, table));
        Some(Tracks {
            step,
            functions: survey.functions.clone(),
            series: series.collect(),
        })
    }
}

impl Series {
    fn of(function: usize, kind: usize, mut table: Table) -> Series {
        let mut series = Series {
            function,
            kind,
            ..Series::default()
        };
        let mut last = 0;
        table.used.sort_unstable();
        for cell in table.used {
            let bin = cell / BUCKETS;
            series.bin.push(bin - last);
            series.bucket.push(cell % BUCKETS);
            series.count.push(table.counts[cell]);
            last = bin;
        }
        series
    }
}

fn code(kind: Kind) -> usize {
    match kind {
        Kind::Ok => 0,
        Kind::Declined => 1,
        Kind::Failed => 2,
        Kind::Unknown | Kind::Open => 3,
    }
}

/// Returns `8 * floor(log2(ns))` plus the value of the three bits below the highest set bit.
fn bucket(ns: u64) -> usize {
    let ns = ns.max(1 << BUCKETS_LOG2);
    let power = ns.ilog2();
    let eighths = (ns >> (power - BUCKETS_LOG2)) & ((1 << BUCKETS_LOG2) - 1);
    ((power as usize) << BUCKETS_LOG2) + eighths as usize
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::html::survey::Seen;

    #[test]
    fn calls_are_counted_by_time_function_outcome_and_latency() {
        let call = |begin, took, kind| Seen {
            begin,
            invoke: 0,
            took,
            complete: 1,
            function: 0,
            kind,
        };
        let end = BINS as i64 * 10 - 1;
        let survey = Survey {
            calls: vec![
                call(0, 8, Kind::Ok),
                call(9, 8, Kind::Ok),
                call(end, 9, Kind::Ok),
                call(end, u64::MAX, Kind::Open),
            ],
            begin: 0,
            end,
            functions: vec!["read".to_owned()],
            ..Survey::default()
        };
        let series = Tracks::of(&survey).unwrap().series;
        assert_eq!((series[0].kind, series[1].kind), (0, 3));
        assert_eq!(series[0].bin, [0, BINS - 1]);
        assert_eq!(
            (&series[0].bucket[..], &series[0].count[..]),
            (&[24, 25][..], &[2, 1][..])
        );
        assert_eq!(series[1].bucket, [0]);
    }

    #[test]
    fn buckets_are_an_eighth_of_a_doubling() {
        assert_eq!(
            [0, 8, 9, 15, 16, 17, 18].map(bucket),
            [24, 24, 25, 31, 32, 32, 33]
        );
        assert_eq!(bucket(1 << 20), 160);
        assert_eq!(bucket((1 << 20) + (1 << 17)), 161);
        assert_eq!(bucket(u64::MAX), 63 * 8 + 7);
    }
}
