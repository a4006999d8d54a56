//! The horizontal axis of the small pictures in a page's text, with its labels and faults.

use std::ops::Range;

use faultbench_checkers::check::times::{digits_for, with_digits};
use maud::{Markup, html};

use super::picture::{Band, Clock};
use crate::report::diagram::ink;

/// The height of a line of text.
pub const LINE_PIXELS: f64 = 16.0;
/// The room on each side of the instants, into which a longer fault extends.
const MARGIN_PIXELS: f64 = 16.0;
const LABEL_GAP_PIXELS: f64 = 10.0;
/// The share of the width that is divided equally among the intervals between the instants.
const EQUAL_SHARE: f64 = 0.6;

/// Maps times to pixels. Neighbouring instants stay apart however close they are, so that two
/// operations overlap in the picture only if they did in the history. Evenly spaced instants give
/// a linear axis.
pub struct Axis {
    clock: Clock,
    /// Each instant and its position, in ascending order.
    marks: Vec<(i64, f64)>,
    pub pixels: Range<f64>,
}

impl Axis {
    pub fn new(clock: Clock, mut instants: Vec<i64>, pixels: Range<f64>) -> Axis {
        instants.sort_unstable();
        instants.dedup();
        let width = pixels.end - pixels.start - 2.0 * MARGIN_PIXELS;
        let share = |n: usize| match instants[..] {
            [first, .., last] => {
                let by_order = n as f64 / (instants.len() - 1) as f64;
                EQUAL_SHARE * by_order + (1.0 - EQUAL_SHARE) * fraction(instants[n], first, last)
            }
            _ => 0.5,
        };
        let mark = |n: usize| (instants[n], pixels.start + MARGIN_PIXELS + width * share(n));
        let marks = (0..instants.len()).map(mark).collect();
        Axis {
            clock,
            marks,
            pixels,
        }
    }

    /// A time outside the instants is at the edge.
    pub fn x(&self, time: i64) -> f64 {
        let (before, after) = self
            .marks
            .split_at(self.marks.partition_point(|it| it.0 < time));
        match (before.last(), after.first()) {
            (_, Some(&(at, x))) if at == time => x.round(),
            (Some(&(from, left)), Some(&(to, right))) => {
                (left + (right - left) * fraction(time, from, to)).round()
            }
            (None, _) => self.pixels.start,
            (_, None) => self.pixels.end,
        }
    }

    /// Where a text starts so that it is near `x` and ends within the picture.
    pub fn text_x(&self, x: f64, text: &str) -> f64 {
        x.min(self.pixels.end - ink::width(text))
            .max(self.pixels.start)
            .floor()
    }

    /// The left edge and the width of a fault.
    fn extent(&self, fault: &Band) -> (f64, f64) {
        let left = self.x(fault.begin);
        let right = fault.end.map_or(self.pixels.end, |end| self.x(end));
        (left, (right - left).max(1.0))
    }

    /// Shades the time of a fault between two heights.
    pub fn shade(&self, fault: &Band, top: f64, bottom: f64) -> Markup {
        let (left, width) = self.extent(fault);
        html! {
            rect.fault x=(left) y=(top) width=(width) height=(bottom - top) {
                title { (fault.name()) }
            }
        }
    }

    /// Draws the axis at the height `y`, and labels as many instants as fit.
    fn draw(&self, y: f64) -> Markup {
        let digits = digits_for(self.marks.iter().map(|it| it.0));
        let mut free = f64::MIN;
        let labels = Vec::from_iter(self.marks.iter().filter_map(|&(time, x)| {
            let label = match self.clock {
                Clock::Nanoseconds => format!("{} s", with_digits(time, digits)),
                Clock::Indices => format!("op {time}"),
            };
            let left = self.text_x(x - ink::width(&label) / 2.0, &label);
            if left < free {
                return None;
            }
            free = left + ink::width(&label) + LABEL_GAP_PIXELS;
            Some((x.round(), left, label))
        }));
        html! {
            line.axis x1=(self.pixels.start) x2=(self.pixels.end) y1=(y) y2=(y) {}
            @for (x, left, label) in labels {
                line.axis x1=(x) x2=(x) y1=(y) y2=(y + 4.0) {}
                text.soft x=(left) y=(y + LINE_PIXELS) { (label) }
            }
        }
    }

    /// A picture whose axis is at the height `bottom`.
    pub fn figure(&self, bottom: f64, caption: &str, content: &Markup) -> Markup {
        let (width, height) = (self.pixels.end, bottom + LINE_PIXELS + 4.0);
        html! {
            figure.sketch tabindex="0" {
                svg width=(width) height=(height) role="img" aria-label=(caption) {
                    (content)
                    (self.draw(bottom))
                }
                figcaption { (caption) }
            }
        }
    }
}

fn fraction(time: i64, from: i64, to: i64) -> f64 {
    time.abs_diff(from) as f64 / to.abs_diff(from) as f64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn close_instants_stay_apart_and_in_order() {
        let instants = [i64::MIN, 0, 1, 2, i64::MAX];
        let axis = Axis::new(Clock::Nanoseconds, instants.to_vec(), 0.0..500.0);
        let places = instants.map(|it| axis.x(it));
        assert!(
            places.windows(2).all(|it| it[1] - it[0] > 50.0),
            "{places:?}"
        );
    }

    #[test]
    fn even_instants_give_a_linear_axis_with_margins() {
        let axis = Axis::new(Clock::Indices, vec![0, 50, 100], 0.0..132.0);
        let places = [-1, 0, 25, 80, 100, 101].map(|it| axis.x(it) as u32);
        assert_eq!(places, [0, 16, 41, 96, 116, 132]);
    }
}
