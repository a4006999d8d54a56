//! Checks the consistent-prefix guarantee: every read returns a prefix of one total order of
//! `add`s, which respects session order. This is "prefix sequential" in Viotti & Vukolić,
//! *Consistency in non-transactional distributed storage systems*, ACM CSUR 2016.
//!
//! Of any two reads of a key, the larger result must therefore contain the smaller. For each read,
//! an extra graph node (a waypoint) orders the returned elements before the missing elements.

use super::history::{AddId, History, Read};
use super::own_order;
use super::violation::{Violation, Why};
use crate::check::budget::{Exhausted, Meter};
use crate::graph::cycles::shortest_of_any;
use crate::graph::{GraphBuilder, Node, THROUGH, WW};
use crate::history::sorting::{sort_by_number, sort_by_numbers};

/// Finds reads that conflict with a smaller read. If there are none, looks for an ordering cycle.
pub(super) fn violations(
    history: &History,
    is_ordered: bool,
    meter: &mut Meter,
) -> Result<Vec<Violation>, Exhausted> {
    let mut found = Vec::new();
    let mut builder = own_order::sessions(history);
    let mut reads: Vec<&Read> = history.data.reads.all().iter().collect();
    let completed = |read: &Read| history.span(read.unit).completed;
    let length = |read: &Read| history.shown(read).len() as u32;
    sort_by_number(&mut reads, |read| completed(read));
    sort_by_numbers(&mut reads, |read| [read.key, length(read)]);
    let mut present = vec![0u32; history.data.adds.len()];
    let mut stamp = 0;
    for same in reads.chunk_by(|a, b| a.key == b.key) {
        let mut placed = 0u32;
        let mut behind: Option<Node> = None;
        let mut last: Option<&Read> = None;
        let first_stamp = stamp + 1;
        for read in same {
            stamp += 1;
            let shown = history.shown(read);
            let mut new = Vec::new();
            for add in shown {
                meter.step(builder.bytes())?;
                if std::mem::replace(&mut present[*add as usize], stamp) < first_stamp {
                    new.push(*add);
                }
            }
            if let Some(last) = last.replace(read) {
                let shorter = history.shown(last);
                let lacks = shorter.iter().find(|add| present[**add as usize] != stamp);
                found.extend(match lacks {
                    Some(add) => Some(Violation::Missing {
                        read: **read,
                        add: *add,
                        why: Why::Shorter,
                    }),
                    None if is_ordered && !shown.starts_with(shorter) => Some(Violation::Forked {
                        read: **read,
                        before: *last,
                    }),
                    None => None,
                });
            }
            let unit = |add: &AddId| history.add(*add).unit;
            let layers = new.chunk_by(|a, b| !is_ordered || unit(a) == unit(b));
            for adds in layers {
                placed += 1;
                behind = Some(layer(history, adds, behind, &mut builder));
            }
        }
        let unread = history.adds_of_key(same[0].key).iter().copied();
        let unread: Vec<AddId> = unread
            .filter(|a| present[*a as usize] < first_stamp)
            .collect();
        if placed > 0 && !unread.is_empty() {
            layer(history, &unread, behind, &mut builder);
        }
    }
    if !found.is_empty() {
        return Ok(found);
    }
    let cycle = shortest_of_any(&builder.build(), history.units() as u32, meter)?;
    found.extend(cycle.map(Violation::Cycle));
    Ok(found)
}

/// Orders `adds` after the waypoint `behind` and returns a new waypoint that follows them.
fn layer(
    history: &History,
    adds: &[AddId],
    behind: Option<Node>,
    builder: &mut GraphBuilder,
) -> Node {
    let next = builder.add_nodes(1);
    if let Some(behind) = behind {
        builder.edge(behind, next, THROUGH);
    }
    for add in adds {
        let unit = history.add(*add).unit;
        if let Some(behind) = behind {
            builder.edge(behind, unit, THROUGH);
        }
        builder.edge(unit, next, WW);
    }
    next
}
