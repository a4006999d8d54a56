//! Puts calls with start and end times into one sequence of events.
//!
//! A call precedes another if it ended at an earlier time than the other began, or if one client
//! made both, one after the other. The sequence claims no more than that, so a coarse clock cannot
//! cause a violation.
//!
//! A client *turns* at a tick if one of its calls ends and the next begins. If two clients turn at
//! the same tick, no sequence shows both turns without ordering the clients too. Only the first
//! turn is shown. The other client's calls overlap, as processes of the [same client](SameClient).

mod sessions;
#[cfg(test)]
mod tests;

use rustc_hash::FxHashMap;

use super::map::{Rival, Ties};
use crate::history::events::SameClient;

/// A reading of the file's clock, in any unit.
pub(super) type Tick = i128;

/// What the arrangement needs to know about a call.
#[derive(Debug, Clone, Copy)]
pub(super) struct Timed {
    pub client: i64,
    pub start: Tick,
    /// `None` if the call never returned.
    pub end: Option<Tick>,
    /// Whether the call is known to have succeeded or failed.
    pub is_definite: bool,
}

/// An invocation or a completion.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Placed {
    pub at: Tick,
    /// The call's position in the input.
    pub call: usize,
    /// A call that never returned ends, with an unknown outcome, when its client makes the next.
    pub is_end: bool,
    pub process: i64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Arranged {
    Event(Placed),
    SameClient(SameClient),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Event {
    at: Tick,
    /// The order among the events of one tick.
    stage: u32,
    /// The call's position in its session.
    turn: u32,
    call: u32,
    is_end: bool,
}

const FIRST: u32 = 0;
const LAST: u32 = u32::MAX;

/// Yields the events in order.
#[derive(Debug, Default)]
pub(super) struct Arrangement {
    /// In reverse order.
    events: Vec<Event>,
    calls: Vec<Assigned>,
    /// The processes of each session that have no call under way.
    idle: FxHashMap<i64, Vec<i64>>,
    unused: Unused,
    /// Whether several clients turn at one tick.
    has_hidden_turns: bool,
}

#[derive(Debug, Clone, Copy, Default)]
struct Assigned {
    /// The first process of the call's session.
    session: i64,
    process: i64,
    is_definite: bool,
}

/// Hands out process IDs that no client has.
#[derive(Debug, Default)]
struct Unused {
    /// The IDs of the clients, in ascending order.
    clients: Vec<i64>,
    last: i64,
}

impl Unused {
    fn beside(calls: &[Timed]) -> Unused {
        let mut clients: Vec<i64> = calls.iter().map(|call| call.client).collect();
        clients.sort_unstable();
        clients.dedup();
        clients.shrink_to_fit();
        let last = clients.last().map_or(-1, |last| (*last).max(-1));
        Unused { clients, last }
    }

    fn take(&mut self) -> i64 {
        loop {
            self.last = self.last.checked_add(1).unwrap_or(0);
            if self.clients.binary_search(&self.last).is_err() {
                return self.last;
            }
        }
    }
}

impl Arrangement {
    /// `calls` are in the order of the file, and none ends before it starts.
    pub fn of(calls: &[Timed], ties: Option<Ties>) -> Arrangement {
        let mut this = Arrangement {
            events: Vec::with_capacity(2 * calls.len()),
            calls: vec![Assigned::default(); calls.len()],
            unused: Unused::beside(calls),
            ..Arrangement::default()
        };
        let mut before = None;
        sessions::each(calls, ties, |session| {
            let client = calls[session[0] as usize].client;
            let is_first = before.replace(client) != Some(client);
            let process = if is_first { client } else { this.unused.take() };
            this.add(calls, session, process);
        });
        this.events.sort_unstable();
        if ties != Some(Ties::Ordered) {
            this.hide_turns();
        }
        this.events.reverse();
        this
    }

    /// Adds the events of one session.
    fn add(&mut self, calls: &[Timed], session: &[u32], process: i64) {
        let first = self.events.len();
        for (turn, call) in (0..).zip(session) {
            let timed = calls[*call as usize];
            let next = session.get(turn as usize + 1);
            let next = next.map(|next| calls[*next as usize].start);
            let event = |at, is_end| Event {
                at,
                stage: FIRST,
                turn,
                call: *call,
                is_end,
            };
            self.events.push(event(timed.start, false));
            let end = timed.end.into_iter().chain(next).min();
            self.events.extend(end.map(|end| event(end, true)));
            self.calls[*call as usize] = Assigned {
                session: process,
                process,
                is_definite: timed.is_definite,
            };
        }
        for tick in self.events[first..].chunk_by_mut(|a, b| a.at == b.at) {
            // Invocations get even stages, and completions odd ones.
            for (stage, event) in (u32::from(tick[0].is_end)..).zip(&mut *tick) {
                event.stage = stage;
            }
            if let Some(last) = tick.last_mut().filter(|last| last.is_end) {
                last.stage = LAST;
            }
        }
    }

    /// Leaves the turns of one session in each tick. All other calls begin first and end last.
    fn hide_turns(&mut self) {
        for tick in self.events.chunk_by_mut(|a, b| a.at == b.at) {
            let mut shown = None;
            for event in tick
                .iter_mut()
                .filter(|it| !matches!(it.stage, FIRST | LAST))
            {
                let session = self.calls[event.call as usize].session;
                if *shown.get_or_insert(session) != session {
                    event.stage = if event.is_end { LAST } else { FIRST };
                    self.has_hidden_turns = true;
                }
            }
            tick.sort_unstable();
        }
    }

    /// The readings that show every turn, for checkers that see only the sequence of events.
    pub fn rivals(&self) -> impl Iterator<Item = Rival> + use<> {
        let rivals = self
            .has_hidden_turns
            .then(|| [true, false].map(Rival::of_ties));
        rivals.into_iter().flatten()
    }

    /// The time of the next event.
    pub fn next_tick(&self) -> Option<Tick> {
        self.events.last().map(|event| event.at)
    }
}

impl Iterator for Arrangement {
    type Item = Arranged;

    fn next(&mut self) -> Option<Arranged> {
        let event = *self.events.last()?;
        let call = &mut self.calls[event.call as usize];
        let idle = self.idle.entry(call.session);
        let idle = idle.or_insert_with(|| vec![call.session]);
        if event.is_end {
            idle.extend(call.is_definite.then_some(call.process));
        } else if let Some(process) = idle.pop() {
            call.process = process;
        } else {
            let process = self.unused.take();
            idle.push(process);
            return Some(Arranged::SameClient(SameClient {
                process,
                client: call.session,
            }));
        }
        self.events.pop();
        Some(Arranged::Event(Placed {
            at: event.at,
            call: event.call as usize,
            is_end: event.is_end,
            process: call.process,
        }))
    }
}
