//! Plots the total of a bank over time, and marks every wrong read.

use std::collections::BTreeSet;
use std::fmt::Write;

use maud::{Markup, html};

use super::axis::{Axis, LINE_PIXELS};
use super::picture::{Clock, Picture};
use super::texts::clipped;
use super::totals::{Read, Totals};
use crate::report::diagram::ink;
use crate::text::names::counted;

const WIDTH_PIXELS: f64 = 1160.0;
/// The heights of the highest total, the lowest total and the axis.
const HIGHEST_PIXELS: f64 = 28.0;
const LOWEST_PIXELS: f64 = 128.0;
const AXIS_PIXELS: f64 = 138.0;
/// The time axis has at most this many intervals, and one more on each side to reach a round time.
const INTERVALS_MAX: i128 = 12;

impl Totals {
    pub fn section(&self, picture: &Picture) -> Markup {
        let expected = i128::from(self.expected);
        let totals = || self.reads.iter().map(|it| it.total);
        let (low, high) = (
            totals().fold(expected, i128::min),
            totals().fold(expected, i128::max),
        );
        let y = |total: i128| {
            let share = if low == high { 0.5 } else { (total - low) as f64 / (high - low) as f64 };
            (LOWEST_PIXELS - share * (LOWEST_PIXELS - HIGHEST_PIXELS)).round()
        };
        let mut levels = vec![(y(expected), format!("expected {expected}"))];
        let extremes = [low, high].map(|it| (y(it), it.to_string())).into_iter();
        levels.extend(extremes.filter(|it| (it.0 - y(expected)).abs() >= LINE_PIXELS));
        let gutter = levels
            .iter()
            .map(|it| ink::width(&it.1).ceil())
            .fold(0.0, f64::max);
        let ticks = round_times(picture.begin, picture.end);
        let axis = Axis::new(picture.clock, ticks, gutter + 8.0..WIDTH_PIXELS);
        // Reads on the same pixel share a mark, which bounds the size of the plot.
        let marks = |is_wrong: bool, shape: &str| {
            let reads = self
                .reads
                .iter()
                .filter(|it| it.finding.is_some() == is_wrong);
            let places = reads.map(|it| (axis.x(it.at(picture.clock)) as u32, y(it.total) as u32));
            let mut path = String::new();
            for (x, y) in BTreeSet::from_iter(places) {
                let _ = write!(path, "M{x} {y}{shape}");
            }
            path
        };
        let content = html! {
            (faults(picture, &axis))
            @for (y, label) in &levels {
                line.grid x1=(axis.pixels.start) x2=(axis.pixels.end) y1=(y) y2=(y) {}
                text.soft x=(gutter) y=(y + 4.0) text-anchor="end" { (label) }
            }
            path.dots d=(marks(false, "h0")) {}
            path.crosses d=(marks(true, "m-3-3l6 6m0-6l-6 6")) {}
        };
        html! {
            section id="totals" {
                h2 { "Total of all accounts" }
                (axis.figure(AXIS_PIXELS, &self.caption(), &content))
            }
        }
    }

    fn caption(&self) -> String {
        let reads = counted(self.reads.len(), "read");
        match self.reads.iter().filter(|it| it.finding.is_some()).count() {
            0 => format!("The plot shows the total of {reads}. None is part of a finding."),
            wrong => format!("Red crosses mark the wrong responses: {wrong} of {reads}."),
        }
    }
}

impl Read {
    fn at(&self, clock: Clock) -> i64 {
        match clock {
            Clock::Nanoseconds => self.time,
            Clock::Indices => i64::try_from(self.index).unwrap_or(i64::MAX),
        }
    }
}

/// Shades each fault, and names it if there is room before the next one.
fn faults(picture: &Picture, axis: &Axis) -> Markup {
    html! {
        @for (n, fault) in picture.faults.iter().enumerate() {
            @let left = axis.x(fault.band.begin) + 4.0;
            @let next = picture.faults.get(n + 1).map(|it| axis.x(it.band.begin));
            @let chars = ((next.unwrap_or(axis.pixels.end) - left) / ink::width("x")) as usize;
            (axis.shade(&fault.band, 0.0, AXIS_PIXELS))
            @if chars > fault.band.family.len() {
                text x=(left) y=(LINE_PIXELS - 2.0) { (clipped(&fault.band.name(), chars - 1)) }
            }
        }
    }
}

/// Evenly spaced times around an interval, in steps of 1, 2 or 5 times a power of ten.
fn round_times(begin: i64, end: i64) -> Vec<i64> {
    let (begin, end) = (i128::from(begin), i128::from(end));
    let least = (end - begin).max(0) / INTERVALS_MAX + 1;
    let power = 10_i128.pow(least.ilog10());
    let mut steps = [power, 2 * power, 5 * power].into_iter();
    let step = steps.find(|it| *it >= least).unwrap_or(10 * power);
    let multiples = begin.div_euclid(step)..=(end + step - 1).div_euclid(step);
    multiples
        .filter_map(|n| i64::try_from(n * step).ok())
        .collect()
}
