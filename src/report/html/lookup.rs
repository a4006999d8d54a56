//! Rereads the calls that the report page shows: calls in findings, calls around faults, and the
//! slowest calls. Binary search avoids reading most of a long history.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom};
use std::ops::Range;
use std::path::Path;

use faultbench_checkers::check::report::Report;
use faultbench_checkers::formats::{self, Format, ReadOptions};
use faultbench_checkers::history::{CallId, Paired, Pairing};
use faultbench_checkers::{Op, OpType};
use rustc_hash::FxHashMap;
use serde::Deserialize;

use super::collect::Collector;
use super::survey::Survey;
use super::totals::TotalsReader;
use super::{failures, window};

/// Runs with at most this many calls are shown in full.
const WHOLE_MAX: usize = 20_000;
/// The number of calls to show for a run above `WHOLE_MAX`, unless its findings cite more.
const CHOSEN_MAX: usize = 10_000;
/// How many events to read past a range of invocations in search of their completions.
const TAIL_OPS: u64 = 100;
/// The binary search switches to a linear scan once it has narrowed the range to this size.
const BLOCK_BYTES: u64 = 1 << 15;

/// Surveys the saved history of a run, and reads the [`details`].
pub fn of_run(history: &Path, report: Option<&Report>) -> io::Result<Collector> {
    let (input, mut survey) = (BufReader::new(File::open(history)?), Survey::default());
    let (mut totals, pairing) = (report.and_then(TotalsReader::of), &mut Pairing::default());
    let also = &mut |op: &Op, paired| totals.iter_mut().for_each(|it| it.push(op, paired));
    if let Err(error) = survey.read_and(Box::new(input), "", options(), pairing, also) {
        // The verdict already reports a damaged history. The page shows the readable part.
        tracing::info!("cannot read the whole history for the report page: {error}");
    }
    let mut collector = details(survey, history, report)?;
    collector.totals = totals;
    Ok(collector)
}

fn options() -> ReadOptions {
    ReadOptions {
        format: Format::from_name("json-lines"),
        drop_torn_tail: true,
        ..ReadOptions::default()
    }
}

/// Chooses the calls to show and reads their details from `history`.
pub fn details(survey: Survey, history: &Path, report: Option<&Report>) -> io::Result<Collector> {
    let failing = report.map(|report| survey.calls_of(&failures::named(report)));
    let mut rows = failing.clone().unwrap_or_default();
    rows.extend(survey.telling());
    rows.sort_unstable();
    rows.dedup();
    let count = survey.calls.len() as u32;
    let room = if survey.calls.len() <= WHOLE_MAX { WHOLE_MAX } else { CHOSEN_MAX };
    let chosen = window::widest(&rows, count, room);
    let stretches = stretches(&survey, &chosen, &failing.unwrap_or_default());
    let mut lookup = Lookup {
        collector: Collector::of_survey(survey),
        chosen,
        open: FxHashMap::default(),
    };
    let mut file = File::open(history)?;
    for stretch in stretches {
        lookup.read(&mut file, &stretch)?;
    }
    lookup.collector.end_open();
    Ok(lookup.collector)
}

/// Returns the index ranges to read, sorted and disjoint. The ranges cover the chosen invocations
/// and the `TAIL_OPS` events that follow. They also cover the completions of calls in findings.
fn stretches(survey: &Survey, chosen: &[Range<u32>], failing: &[u32]) -> Vec<Range<u64>> {
    let calls = &survey.calls;
    let invocations = chosen
        .iter()
        .filter(|range| !range.is_empty())
        .map(|range| {
            let last = &calls[range.end as usize - 1];
            calls[range.start as usize].invoke..last.invoke + 1 + TAIL_OPS
        });
    let completions = failing.iter().map(|row| {
        let completed = calls[*row as usize].completed();
        completed..completed + 1
    });
    let mut all: Vec<Range<u64>> = invocations.chain(completions).collect();
    all.sort_unstable_by_key(|range| range.start);
    let mut apart: Vec<Range<u64>> = Vec::new();
    for range in all {
        match apart.last_mut() {
            Some(last) if range.start <= last.end => last.end = last.end.max(range.end),
            _ => apart.push(range),
        }
    }
    apart
}

struct Lookup {
    collector: Collector,
    /// The ranges of call numbers to show.
    chosen: Vec<Range<u32>>,
    /// Maps each process to the number of its pending call. Only chosen calls are tracked.
    open: FxHashMap<i64, usize>,
}

impl Lookup {
    fn read(&mut self, file: &mut File, stretch: &Range<u64>) -> io::Result<()> {
        let start = line_before(file, stretch.start)?;
        file.seek(SeekFrom::Start(start))?;
        let input = Box::new(BufReader::new(file.try_clone()?));
        let mut reader = formats::open(input, "", options()).map_err(io::Error::other)?;
        let mut op = Op::default();
        while reader.next_into(&mut op).map_err(io::Error::other)? && op.index < stretch.end {
            if op.index >= stretch.start {
                self.take(&op);
            }
        }
        Ok(())
    }

    fn take(&mut self, op: &Op) {
        let Some(process) = op.process.client() else {
            return;
        };
        if op.kind == OpType::Invoke {
            let number = self.collector.survey().invoked_at(op.index);
            let is_chosen = |number: &usize| {
                let after = self
                    .chosen
                    .partition_point(|range| range.end as usize <= *number);
                let range = self.chosen.get(after);
                range.is_some_and(|range| range.start as usize <= *number)
            };
            if let Some(number) = number.filter(is_chosen) {
                self.open.insert(process, number);
                let call = CallId { number, process };
                self.collector.detail(op, Paired::Invoked(call));
            }
            return;
        }
        // If events were skipped, this completion may belong to a later call than the open one.
        let calls = &self.collector.survey().calls;
        let is_its = |number: &usize| calls[*number].completed() == op.index;
        if let Some(number) = self.open.get(&process).copied().filter(is_its) {
            let call = CallId { number, process };
            self.collector.detail(op, Paired::Completed(call));
        }
    }
}

/// Finds the byte offset of a line at or shortly before event `index`. The file must be sorted by
/// index.
fn line_before(file: &mut File, index: u64) -> io::Result<u64> {
    #[derive(Deserialize)]
    struct Numbered {
        index: u64,
    }
    let (mut low, mut high) = (0, file.metadata()?.len());
    while high - low > BLOCK_BYTES {
        let middle = low + (high - low) / 2;
        file.seek(SeekFrom::Start(middle))?;
        let mut lines = BufReader::new(Read::by_ref(file).take(high - middle));
        let torn = lines.read_until(b'\n', &mut Vec::new())? as u64;
        let mut line = Vec::new();
        lines.read_until(b'\n', &mut line)?;
        match serde_json::from_slice::<Numbered>(&line) {
            Ok(found) if found.index <= index => low = middle + torn,
            // The line comes after event `index`, or was cut off at `high`. Search the first half.
            _ => high = middle,
        }
    }
    Ok(low)
}
