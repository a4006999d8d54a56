//! Turns a streamed history into timeline bars, one per call, up to a memory limit.

use faultbench_checkers::check::report::Report;
use faultbench_checkers::history::events::{FaultWindow, Phase, Timeline};
use faultbench_checkers::history::{CallId, Paired};
use faultbench_checkers::{Op, OpType, Value};
use rustc_hash::FxHashMap;

use super::harness_events::{BAND_CHARS_MAX, BANDS_MAX};
use super::logs::LogPane;
use super::picture::{Band, Bar, Clock, Fault, Outcome, Picture};
use super::survey::{Kind, Survey};
use super::texts::{Texts, clipped};
use super::totals::TotalsReader;
use super::tracks::Tracks;
use super::{failures, lanes, linearizations};

/// The maximum number of calls to collect. Each call takes about 100 bytes of memory.
pub const COLLECTED_CALLS_MAX: usize = 1 << 20;
/// The maximum total size of the collected strings. Duplicates are stored only once.
pub const COLLECTED_TEXT_BYTES_MAX: usize = 64 << 20;

#[derive(Default)]
pub struct Collector {
    /// A summary of every call, including the calls that get no bar.
    survey: Survey,
    bars: Vec<Bar>,
    texts: Texts,
    /// Maps a pending call's number to its bar.
    open: FxHashMap<usize, usize>,
    logs: LogPane,
    pub(super) totals: Option<TotalsReader>,
}

impl Collector {
    /// Creates a collector for a history that has been checked.
    pub fn for_report(report: &Report) -> Collector {
        Collector {
            totals: TotalsReader::of(report),
            ..Collector::default()
        }
    }

    /// Creates a collector from the [`Survey`] of an earlier pass over the history.
    pub(super) fn of_survey(survey: Survey) -> Collector {
        Collector {
            survey,
            ..Collector::default()
        }
    }

    pub fn with_logs(self, logs: LogPane) -> Collector {
        Collector { logs, ..self }
    }

    pub(super) fn survey(&self) -> &Survey {
        &self.survey
    }

    pub fn push(&mut self, op: &Op, paired: Paired) {
        self.survey.push(op, paired);
        self.detail(op, paired);
        if let Some(totals) = &mut self.totals {
            totals.push(op, paired);
        }
    }

    /// Creates or completes a call's bar. The call must already be in the survey.
    pub(super) fn detail(&mut self, op: &Op, paired: Paired) {
        match paired {
            Paired::Event => {}
            Paired::Invoked(call) => self.invoke(op, call),
            Paired::Completed(call) => self.complete(op, call),
            Paired::Alone(call) => {
                self.invoke(op, call);
                self.complete(op, call);
            }
        }
    }

    fn invoke(&mut self, op: &Op, call: CallId) {
        let full = self.bars.len() >= COLLECTED_CALLS_MAX
            || self.texts.bytes() >= COLLECTED_TEXT_BYTES_MAX;
        if full {
            return;
        }
        let texts = &mut self.texts;
        let bar = Bar {
            number: call.number as u32,
            lane: 0,
            process: call.process,
            outcome: Outcome::Open,
            begin: op.time.unwrap_or(0),
            end: None,
            invoke: op.index,
            complete: None,
            f: texts.id(&op.f),
            key: op.key.as_ref().map(|key| texts.id(key)),
            node: op.node.as_ref().map(|node| texts.id(node)),
            value: shown(&op.value).map(|value| texts.id(value)),
            result: None,
            error: None,
        };
        self.open.insert(call.number, self.bars.len());
        self.bars.push(bar);
    }

    fn complete(&mut self, op: &Op, call: CallId) {
        let Some(at) = self.open.remove(&call.number) else {
            return;
        };
        let bar = &mut self.bars[at];
        bar.outcome = match op.kind {
            OpType::Ok => Outcome::Ok,
            OpType::Fail => Outcome::Fail,
            OpType::Info | OpType::Invoke => Outcome::Info,
        };
        bar.end = Some(op.time.unwrap_or(0).max(bar.begin));
        bar.complete = Some(op.index);
        let result = shown(&op.value).map(|value| self.texts.id(value));
        bar.result = result.filter(|result| Some(*result) != bar.value);
        bar.error = op.error.as_ref().map(|error| self.texts.id(error));
    }

    /// Ends the bars whose completion events were not read, using the outcomes in `self.survey`.
    pub(super) fn end_open(&mut self) {
        for (number, at) in self.open.drain() {
            let (seen, bar) = (&self.survey.calls[number], &mut self.bars[at]);
            if seen.kind != Kind::Open {
                bar.end = Some(seen.end());
                bar.complete = Some(seen.completed());
                bar.outcome = match seen.kind {
                    Kind::Ok => Outcome::Ok,
                    Kind::Declined | Kind::Failed => Outcome::Fail,
                    Kind::Unknown | Kind::Open => Outcome::Info,
                };
            }
        }
    }

    /// Builds the timeline and marks the findings of `report`.
    pub fn finish(mut self, report: Option<&Report>) -> Picture {
        let is_untimed = self.survey.is_untimed();
        let timeline = &self.survey.timeline;
        let calls = &self.survey.calls;
        let (begin, end) = match (is_untimed, calls.as_slice()) {
            (_, []) => (0, 0),
            (false, _) => (self.survey.begin, self.survey.end),
            (true, [first, ..]) => {
                for bar in &mut self.bars {
                    bar.begin = bar.invoke as i64;
                    bar.end = bar.complete.map(|index| index as i64);
                }
                let last = calls.iter().map(|seen| seen.completed() as i64).max();
                (first.invoke as i64, last.unwrap_or_default())
            }
        };
        // Faults and phases are positioned by time, so omit them if the axis shows indices.
        let (clock, faults, phases) = if is_untimed {
            (Clock::Indices, Vec::new(), Vec::new())
        } else {
            (Clock::Nanoseconds, faults(timeline), phases(timeline))
        };
        let lanes = lanes::assign(&mut self.bars, &self.texts);
        let failures = report.map(|report| failures::of(report, &self.bars));
        let (mut failures, totals) = (
            failures.unwrap_or_default(),
            self.totals.map(|it| it.totals),
        );
        if let Some(totals) = &totals {
            failures::add_wrong_reads(&mut failures, totals, &self.bars);
        }
        let linearizations = report.map(|report| linearizations::of(report, &self.bars));
        // `telling` picks notable calls by number. The numbers match bar positions only if every
        // call has a bar.
        let telling = if self.bars.len() == calls.len() && !is_untimed {
            self.survey.telling()
        } else {
            Vec::new()
        };
        Picture {
            clock,
            telling,
            begin,
            end,
            lanes,
            faults,
            phases,
            tracks: Tracks::of(&self.survey),
            calls: calls.len() as u64,
            ops: self.bars,
            logs: self.logs,
            texts: self.texts,
            leaders: self.survey.sightings.leaders,
            clocks: self.survey.sightings.clocks,
            failures,
            totals,
            linearizations: linearizations.unwrap_or_default(),
        }
    }
}

fn shown(value: &Value) -> Option<&Value> {
    (!value.is_nil()).then_some(value)
}

fn faults(timeline: &Timeline) -> Vec<Fault> {
    let fault = |window: &FaultWindow| Fault {
        number: window.fault,
        band: Band {
            family: clipped(&window.family, BAND_CHARS_MAX),
            what: clipped(&window.what, BAND_CHARS_MAX),
            begin: window.begin,
            end: window.end,
        },
        evidence: String::new(),
        outages: None,
    };
    let windows = timeline.windows().iter();
    windows.take(BANDS_MAX).map(fault).collect()
}

fn phases(timeline: &Timeline) -> Vec<Band> {
    let begins = timeline.phases();
    let nexts = begins.iter().skip(1).map(|(_, begin)| Some(*begin));
    let bands = begins.iter().zip(nexts.chain([None]));
    let band = |((phase, begin), end): (&(Phase, i64), Option<i64>)| Band {
        family: phase.name().to_owned(),
        what: phase.name().to_owned(),
        begin: *begin,
        end,
    };
    bands.take(BANDS_MAX).map(band).collect()
}
