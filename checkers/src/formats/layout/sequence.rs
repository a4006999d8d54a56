//! Orders the events of a table. Events stay in the order of the file, and whole calls are
//! [arranged](Arrangement) by their times.

use super::calls::Calls;
use super::clock::Clock;
use super::durations::Durations;
use super::refusal::Settled;
use super::roles::Roles;
use super::table::{Row, Table};
use crate::formats::arrangement::{Arranged, Arrangement, Placed, Tick, Timed};
use crate::formats::lexicon::{Meaning, Role};
use crate::formats::map::{ROUNDED, Ties};

/// If the records are events, the tick of each is its row.
#[derive(Debug, Clone, Copy)]
pub(super) enum Event {
    Arranged(Arranged),
    /// A record of a process that is no client.
    Other(Row),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Record {
    Begin(u32),
    End(u32),
    Other(u32),
}

/// A record whose place needs no arrangement.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Fixed {
    at: Tick,
    record: Record,
}

#[derive(Default)]
pub(super) struct Sequence {
    pub arrangement: Arrangement,
    /// In reverse order.
    fixed: Vec<Fixed>,
}

impl Sequence {
    /// Also gives an unknown outcome to each call without an end.
    pub fn of(
        (table, roles): (&Table, &Roles),
        clock: &Clock,
        durations: Option<Durations>,
        calls: &mut Calls,
    ) -> Settled<Sequence> {
        let mut timed = Vec::new();
        let mut fixed = Vec::new();
        for (number, call) in (0..).zip(&mut calls.all) {
            let mut start = call.asked.map(Tick::from);
            let mut end = call.answered.map(Tick::from);
            if let Some(row) = call.asked().filter(|_| !roles.are_events) {
                let span = clock.span((table, roles), row)?;
                let has_failed = matches!(call.outcome, Meaning::No | Meaning::Fail);
                start = Some(span.start);
                end = span.end.or(start.filter(|_| has_failed));
                call.outcome = if end.is_some() { call.outcome } else { Meaning::Info };
            }
            if calls.may_overlap {
                timed.push(Timed {
                    client: call.client,
                    start: start.or(end).unwrap_or_default(),
                    end,
                    is_definite: matches!(
                        call.outcome,
                        Meaning::Ok | Meaning::No | Meaning::Fail | Meaning::Absent
                    ),
                });
            } else {
                let place = |at: Option<Tick>, record| at.map(|at| Fixed { at, record });
                fixed.extend(place(start, Record::Begin(number)));
                fixed.extend(place(end, Record::End(number)));
            }
        }
        fixed.extend(calls.others.iter().map(|row| {
            Fixed {
                at: clock
                    .exact((table, roles), *row, Role::Start)
                    .unwrap_or(*row as Tick),
                record: Record::Other(*row as u32),
            }
        }));
        fixed.sort_unstable_by(|a, b| b.cmp(a));
        if let Some(durations) = durations
            && table.map.meaning(Role::Duration.name(), "") == Some(ROUNDED)
        {
            durations.lengthen(&mut timed, !calls.lack_clients);
        }
        let ties = table
            .map
            .ties
            .or(calls.lack_clients.then_some(Ties::Overlap));
        let arrangement = Arrangement::of(&timed, ties);
        Ok(Sequence { arrangement, fixed })
    }

    pub fn next(&mut self, calls: &Calls) -> Option<Event> {
        let tick = self.arrangement.next_tick().unwrap_or(Tick::MAX);
        let Some(Fixed { at, record }) = self.fixed.pop_if(|fixed| fixed.at < tick) else {
            return self.arrangement.next().map(Event::Arranged);
        };
        Some(match record {
            Record::Other(row) => Event::Other(row as Row),
            Record::Begin(call) | Record::End(call) => Event::Arranged(Arranged::Event(Placed {
                at,
                call: call as usize,
                is_end: matches!(record, Record::End(_)),
                process: calls.all[call as usize].client,
            })),
        })
    }
}
