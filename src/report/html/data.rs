//! Encodes the timeline as JSON, with one column per field and delta-encoded times and indices.
//!
//! The format needs no version because every page embeds the scripts that decode it.

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;
use serde::Serialize;

use super::logs::PaneData;
use super::picture::{Band, Bar, Clock, Failure, Fault, Outcome, Picture};
use super::texts::{TextId, clipped};
use super::tracks::Tracks;
use super::window::Window;
use crate::report::outage;

const STATE_CHARS_MAX: usize = 100;

#[derive(Serialize)]
struct Document<'a> {
    /// Whether the run is still in progress.
    is_live: bool,
    timed: bool,
    /// Times are relative to this origin, because JavaScript numbers are exact only up to 2⁵³.
    origin: i64,
    /// The time at the right edge of the timeline, relative to `origin`.
    end: i64,
    texts: Vec<&'a str>,
    /// The node of each timeline row, as an index into `texts`. Index -1 always means "absent".
    lanes: Vec<i64>,
    ops: Columns,
    faults: Vec<FaultData<'a>>,
    phases: Vec<Stretch<'a>>,
    /// Intervals with omitted calls.
    gaps: Vec<Gap>,
    failures: Vec<FailureData<'a>>,
    points: Vec<Point>,
    /// `None` if the history has no times.
    tracks: Option<&'a Tracks>,
    leaders: Vec<Stretch<'a>>,
    /// Clock offsets by node.
    clocks: BTreeMap<&'a str, Readings>,
    logs: PaneData<'a>,
}

/// The calls on the timeline. Each column has one entry per call, which is drawn as a bar.
#[derive(Default, Serialize)]
struct Columns {
    /// Delta from the previous bar's start.
    begin: Vec<i64>,
    /// The call's duration, or -1 if the call never completed.
    length: Vec<i64>,
    /// Delta from the previous bar's invocation index.
    invoke: Vec<i64>,
    /// The completion index minus the invocation index, or 0 if the call never completed.
    complete: Vec<u64>,
    process: Vec<i64>,
    lane: Vec<u32>,
    outcome: Vec<u8>,
    f: Vec<i64>,
    key: Vec<i64>,
    node: Vec<i64>,
    value: Vec<i64>,
    result: Vec<i64>,
    error: Vec<i64>,
}

#[derive(Serialize)]
struct Stretch<'a> {
    family: &'a str,
    what: &'a str,
    begin: i64,
    /// The end time. An unfinished interval extends to the right edge of the timeline.
    end: i64,
}

#[derive(Serialize)]
struct FaultData<'a> {
    #[serde(flatten)]
    stretch: Stretch<'a>,
    number: u64,
    evidence: &'a str,
    /// A description of the longest outage. `away` holds the outage's start and end.
    outage: String,
    away: Option<(i64, i64)>,
}

/// Readings of one clock over time, in nanoseconds.
#[derive(Default, Serialize)]
struct Readings {
    at: Vec<i64>,
    ahead: Vec<i64>,
}

#[derive(Serialize)]
struct Gap {
    begin: i64,
    end: i64,
    count: u64,
}

#[derive(Serialize)]
struct FailureData<'a> {
    anomaly: &'a str,
    story: &'a str,
    /// The finding's operations, as indices into the columns.
    ops: Vec<u32>,
    about: Option<u32>,
    alike: Vec<u32>,
    states: &'a [String],
}

/// A linearization point.
#[derive(Serialize)]
struct Point {
    /// Identifies the point's linearization. The points of one linearization are stored together.
    object: u32,
    op: u32,
    at: i64,
    state: String,
}

/// Encodes the calls in `window` as JSON that is safe inside a `script` element.
pub fn encode(picture: &Picture, window: &Window, is_live: bool) -> String {
    let document = Document {
        is_live,
        ..Encoder::new(picture, window).document()
    };
    serde_json::to_string(&document).expect("columns of numbers and texts are JSON")
}

struct Encoder<'a> {
    picture: &'a Picture,
    window: &'a Window,
    origin: i64,
    end: i64,
    /// Maps the picture's text ids to the page's text ids. The page holds only the calls in
    /// `window`, so texts, lanes and bars are all renumbered.
    texts: FxHashMap<TextId, i64>,
    used: Vec<&'a str>,
    /// The lanes that the page shows, in ascending order.
    lanes: Vec<u32>,
}

impl<'a> Encoder<'a> {
    fn new(picture: &'a Picture, window: &'a Window) -> Encoder<'a> {
        let bars = window.rows.iter().flat_map(|range| bars(picture, range));
        let mut lanes: Vec<u32> = bars.map(|bar| bar.lane).collect();
        lanes.sort_unstable();
        lanes.dedup();
        Encoder {
            picture,
            window,
            origin: picture.begin,
            end: picture.end,
            texts: FxHashMap::default(),
            used: Vec::new(),
            lanes,
        }
    }

    fn document(mut self) -> Document<'a> {
        let ops = self.columns();
        let node = |lane: &u32| self.picture.lanes[*lane as usize].node;
        let nodes: Vec<Option<TextId>> = self.lanes.iter().map(node).collect();
        let lanes = nodes.into_iter().map(|node| self.text(node)).collect();
        Document {
            is_live: false,
            timed: self.picture.clock == Clock::Nanoseconds,
            origin: self.origin,
            end: self.since_origin(self.end),
            lanes,
            ops,
            faults: self.picture.faults.iter().map(|f| self.fault(f)).collect(),
            phases: self
                .picture
                .phases
                .iter()
                .map(|p| self.stretch(p))
                .collect(),
            gaps: self.gaps(),
            failures: self.failures(),
            points: self.points(),
            tracks: self.picture.tracks.as_ref(),
            leaders: self.leaders(),
            clocks: self.clocks(),
            logs: self.picture.logs.data(self.origin),
            texts: self.used,
        }
    }

    fn columns(&mut self) -> Columns {
        let mut to = Columns::default();
        let (mut begin, mut invoke) = (self.origin, 0);
        let (picture, window) = (self.picture, self.window);
        for bar in window.rows.iter().flat_map(|range| bars(picture, range)) {
            to.begin.push(bar.begin.saturating_sub(begin));
            to.length
                .push(bar.end.map_or(-1, |end| end.saturating_sub(bar.begin)));
            to.invoke.push((bar.invoke as i64).wrapping_sub(invoke));
            to.complete.push(
                bar.complete
                    .map_or(0, |index| index.saturating_sub(bar.invoke)),
            );
            to.process.push(bar.process);
            let lane = self.lanes.partition_point(|lane| *lane < bar.lane);
            to.lane.push(lane as u32);
            to.outcome.push(code(bar.outcome));
            to.f.push(self.text(Some(bar.f)));
            to.key.push(self.text(bar.key));
            to.node.push(self.text(bar.node));
            to.value.push(self.text(bar.value));
            to.result.push(self.text(bar.result));
            to.error.push(self.text(bar.error));
            (begin, invoke) = (bar.begin, bar.invoke as i64);
        }
        to
    }

    /// Uses saturating subtraction, because a history may contain extreme timestamps.
    fn since_origin(&self, time: i64) -> i64 {
        time.saturating_sub(self.origin)
    }

    fn text(&mut self, id: Option<TextId>) -> i64 {
        let Some(id) = id else {
            return -1;
        };
        *self.texts.entry(id).or_insert_with(|| {
            self.used.push(self.picture.texts.text(id));
            self.used.len() as i64 - 1
        })
    }

    fn stretch(&self, band: &'a Band) -> Stretch<'a> {
        Stretch {
            family: &band.family,
            what: &band.what,
            begin: self.since_origin(band.begin),
            end: self.since_origin(band.end.unwrap_or(self.end).max(band.begin)),
        }
    }

    fn fault(&self, fault: &'a Fault) -> FaultData<'a> {
        let outages = fault.outages.as_ref();
        let away = outages.and_then(|outages| outages.all);
        FaultData {
            stretch: self.stretch(&fault.band),
            number: fault.number,
            evidence: &fault.evidence,
            outage: outages.map_or_else(String::new, outage::longest),
            away: away.map(|away| (self.since_origin(away.begin), self.since_origin(away.end))),
        }
    }

    fn leaders(&self) -> Vec<Stretch<'a>> {
        let reigns = self.picture.leaders.iter();
        let reigns = reigns.map(|reign| Stretch {
            family: "leader",
            what: &reign.node,
            begin: self.since_origin(reign.begin),
            end: self.since_origin(reign.end.unwrap_or(self.end).max(reign.begin)),
        });
        reigns.collect()
    }

    fn clocks(&self) -> BTreeMap<&'a str, Readings> {
        let mut clocks: BTreeMap<&str, Readings> = BTreeMap::new();
        for reading in &self.picture.clocks {
            let readings = clocks.entry(&reading.node).or_default();
            readings.at.push(self.since_origin(reading.at));
            readings.ahead.push(reading.ahead);
        }
        clocks
    }

    /// The time intervals whose calls are omitted from the page.
    fn gaps(&self) -> Vec<Gap> {
        let (picture, window) = (self.picture, self.window);
        let shown = window.rows.iter().flat_map(|range| bars(picture, range));
        let places = shown.map(|bar| (u64::from(bar.number), bar.begin));
        let (mut gaps, mut next, mut begin) = (Vec::new(), 0, self.origin);
        for (number, at) in places.chain([(picture.calls, self.end)]) {
            if number > next {
                gaps.push(Gap {
                    begin: self.since_origin(begin),
                    end: self.since_origin(at),
                    count: number - next,
                });
            }
            (next, begin) = (number + 1, at);
        }
        gaps
    }

    /// Converts a position in `Picture::ops` to a position in the columns. `None` if not shown.
    fn row(&self, row: u32) -> Option<u32> {
        let mut before = 0;
        for range in &self.window.rows {
            if range.contains(&row) {
                return Some(before + row - range.start);
            }
            before += range.end - range.start;
        }
        None
    }

    fn failures(&self) -> Vec<FailureData<'a>> {
        let failure = |failure: &'a Failure| FailureData {
            anomaly: &failure.anomaly,
            story: &failure.story,
            ops: failure
                .ops
                .iter()
                .filter_map(|row| self.row(*row))
                .collect(),
            about: failure.about.and_then(|row| self.row(row)),
            alike: Vec::from_iter(failure.alike.iter().filter_map(|row| self.row(*row))),
            states: &failure.states,
        };
        self.picture.failures.iter().map(failure).collect()
    }

    /// Computes the linearization points. Each point is at its call's invocation or at the previous
    /// point, whichever is later. The point always falls at or before the call's completion.
    fn points(&self) -> Vec<Point> {
        let mut points = Vec::new();
        for (object, order) in (0..).zip(&self.picture.linearizations) {
            let mut at = i64::MIN;
            for step in order {
                at = at.max(self.picture.ops[step.op as usize].begin);
                points.extend(self.row(step.op).map(|op| Point {
                    object,
                    op,
                    at: self.since_origin(at),
                    state: clipped(&step.state, STATE_CHARS_MAX),
                }));
            }
        }
        points
    }
}

fn bars<'a>(picture: &'a Picture, range: &std::ops::Range<u32>) -> std::slice::Iter<'a, Bar> {
    picture.ops[range.start as usize..range.end as usize].iter()
}

fn code(outcome: Outcome) -> u8 {
    match outcome {
        Outcome::Ok => 0,
        Outcome::Fail => 1,
        Outcome::Info => 2,
        Outcome::Open => 3,
    }
}
