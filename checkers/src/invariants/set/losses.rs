//! Groups lost elements by when they disappeared, and relates each group to faults.
//!
//! Each loss has a time window. The window opens when the element was last known to be present, and
//! closes at the end of the next read. Elements form a group if the same read first found them
//! missing. Each group is attributed to the faults active during its window. If no fault was
//! active, the group is attributed to the previous fault, whose effects may linger.

use serde_json::{Value as Json, json};

use super::elements::{Fate, OneSet};
use crate::check::words::{self, seconds};
use crate::history::events::{FaultWindow, Timeline};
use crate::history::sorting::{sort_by_number, sort_few};

const GROUPS_LISTED_MAX: usize = 4;

/// Elements that may have gone missing together.
#[derive(Debug)]
struct Loss {
    count: usize,
    /// The group's first and last element, in the order they were added.
    first: (u32, u32),
    last: (u32, u32),
    /// `there` is the last time that an element of the group was known to be present. `missed` and
    /// `gone` are the start and end times of the first read that missed an element.
    there: i64,
    missed: i64,
    gone: i64,
}

/// The groups of missing elements, in time order.
#[derive(Debug)]
pub(super) struct Losses<'a> {
    timeline: &'a Timeline,
    groups: Vec<Loss>,
}

impl<'a> Losses<'a> {
    pub fn of(fates: &[Fate], timeline: &'a Timeline) -> Losses<'a> {
        let mut times: Vec<(i64, i64, Fate)> = fates
            .iter()
            // Groups only attribute losses to faults, so skip grouping if the run had no faults.
            .filter(|_| !timeline.windows().is_empty())
            .filter_map(|fate| {
                let (there, gone) = (fate.there.event.time, fate.missed.end.event.time);
                Some((there?, gone?, *fate))
            })
            .collect();
        sort_by_number(&mut times, |(_, gone, _)| gone.max(&0).unsigned_abs());
        let mut groups: Vec<Loss> = Vec::new();
        for (there, gone, fate) in times {
            let element = (fate.known.position, fate.element);
            let joins = |loss: &&mut Loss| there < loss.missed;
            match groups.last_mut().filter(joins) {
                Some(loss) => {
                    loss.count += 1;
                    loss.there = loss.there.max(there);
                    loss.first = loss.first.min(element);
                    loss.last = loss.last.max(element);
                }
                None => groups.push(Loss {
                    count: 1,
                    first: element,
                    last: element,
                    there,
                    missed: fate.missed.begin.event.time.unwrap_or(gone),
                    gone,
                }),
            }
        }
        Losses { timeline, groups }
    }

    /// True if there were no faults or no missing elements.
    pub fn is_empty(&self) -> bool {
        self.groups.is_empty()
    }

    /// One sentence for each of the largest groups.
    pub fn sentences(&self, set: &OneSet) -> Vec<String> {
        let mut largest: Vec<&Loss> = self.groups.iter().collect();
        sort_few(&mut largest, |loss| std::cmp::Reverse(loss.count));
        largest.truncate(GROUPS_LISTED_MAX);
        sort_few(&mut largest, |loss| loss.gone);
        let groups = largest.into_iter().map(|loss| {
            let (first, last) = (set.element(loss.first.1), set.element(loss.last.1));
            let elements = match loss.count {
                1 => format!("element {first} was"),
                count => {
                    format!("{count} elements (starting with {first} and ending with {last}) were")
                }
            };
            format!(
                "{elements} lost between {} and {}{}",
                seconds(loss.there),
                seconds(loss.gone),
                self.circumstances(loss)
            )
        });
        groups.collect()
    }

    /// Describes the active faults or the leader change, as in `, when n2 took over from n3`.
    fn circumstances(&self, loss: &Loss) -> String {
        let mut successions = self.timeline.leaders().windows(2);
        let succession = successions.find(|pair| (loss.there..=loss.gone).contains(&pair[1].since));
        if let Some([before, after]) = succession {
            return format!(", when {} took over from {}", after.node, before.node);
        }
        let windows = self.timeline.windows();
        let Some((first, last)) = faults(windows, loss) else {
            return ", before any fault".to_owned();
        };
        let (first, last) = (&windows[first], &windows[last]);
        let begin = seconds(first.begin);
        let end = last.end.map_or("the end".to_owned(), seconds);
        let when = if last.end.is_some_and(|end| end < loss.there) { "after" } else { "during" };
        if first.fault == last.fault {
            format!(
                ", {when} fault {} ({}, {begin} to {end})",
                first.fault, first.what
            )
        } else {
            format!(
                ", {when} one of faults {}–{}, which together span {begin} to {end}",
                first.fault, last.fault
            )
        }
    }

    pub fn json(&self, set: &OneSet) -> Json {
        let windows = self.timeline.windows();
        let groups = self.groups.iter().map(|loss| {
            let faults = faults(windows, loss);
            json!({
                "fault": faults.map(|(first, _)| windows[first].fault),
                "last_fault": faults.map(|(_, last)| windows[last].fault),
                "there_ns": loss.there,
                "gone_ns": loss.gone,
                "count": loss.count,
                "first": words::json(set.element(loss.first.1)),
                "last": words::json(set.element(loss.last.1)),
            })
        });
        groups.collect()
    }
}

/// The indices of the first and last fault that may have caused a loss, or `None` if the loss
/// precedes all faults.
fn faults(windows: &[FaultWindow], loss: &Loss) -> Option<(usize, usize)> {
    let last = windows
        .iter()
        .rposition(|window| window.begin <= loss.gone)?;
    let lasted = |window: &FaultWindow| window.end.is_none_or(|end| end >= loss.there);
    let first = windows[..=last].iter().position(lasted);
    Some((first.unwrap_or(last), last))
}
