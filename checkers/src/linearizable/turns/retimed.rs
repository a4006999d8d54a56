//! Decides a key's operations with other intervals than the recorded ones.

use crate::check::budget::Meter;
use crate::linearizable::by_key::Operations;
use crate::linearizable::model::{Decision, Interval, NEVER, replays};
use crate::linearizable::numbered::OpId;
use crate::linearizable::outcome::{CLIENT_ORDER, Cause, Stuck, Verdict};
use crate::linearizable::retrying;
use crate::linearizable::search::Search;
use crate::linearizable::vocabulary::{Contradiction, Piece};

/// The start or finish of an operation. Events happen in the order of these fields.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Event {
    pub at: i64,
    pub stage: Stage,
    pub op: u32,
    pub is_finish: bool,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stage {
    First,
    Between,
    Last,
}

pub(super) struct Retimed<'a> {
    found: &'a Operations<'a>,
    /// Sorted by their new starts.
    ops: Vec<Interval<OpId>>,
    /// The index of each in `found`.
    origins: Vec<u32>,
}

impl<'a> Retimed<'a> {
    /// `place` gets an operation and whether to place its finish. Returns `None` if that does, or
    /// if an operation would finish before it starts.
    pub fn of(
        found: &'a Operations<'a>,
        place: impl Fn(u32, bool) -> Option<Event>,
    ) -> Option<Self> {
        let mut events = Vec::with_capacity(2 * found.ops.len());
        for (op, interval) in (0..).zip(&found.ops) {
            events.push(place(op, false)?);
            if !interval.is_indefinite() {
                events.push(place(op, true)?);
            }
        }
        events.sort_unstable();
        let mut this = Retimed {
            found,
            ops: Vec::new(),
            origins: Vec::new(),
        };
        let mut places: Vec<Option<usize>> = vec![None; found.ops.len()];
        for (position, event) in (1..).zip(events) {
            let place = &mut places[event.op as usize];
            if event.is_finish {
                this.ops[(*place)?].finish = position;
            } else {
                *place = Some(this.ops.len());
                this.origins.push(event.op);
                let op = found.ops[event.op as usize].op;
                this.ops.push(Interval {
                    op,
                    start: position,
                    finish: NEVER,
                });
            }
        }
        Some(this)
    }

    /// The verdict, about the operations of `found`. `None` if a search needs more than `steps`.
    pub fn decide(&self, needs_order: bool, meter: &Meter, steps: u64) -> Option<Verdict> {
        let object = &self.found.object;
        let direct = object.decide(&self.ops, &mut meter.fresh(u64::MAX)).ok()?;
        match direct.map(|direct| direct.outcome) {
            Some(Err(found)) => return Some(Verdict::Invalid(self.contradiction(found))),
            Some(Ok(_)) if !needs_order => return Some(Verdict::Valid(None)),
            Some(Ok(_)) | None => {}
        }
        let mut search = Search::new(object, &self.ops);
        let order = match search.run(&mut meter.fresh(steps)) {
            Ok(Decision::Linearizable) => search.linearization(),
            Ok(Decision::Impossible(furthest)) => {
                let mut stuck = Stuck::new(object, furthest);
                stuck.op = self.origins[stuck.op as usize];
                stuck.prefix = self.traced(&stuck.prefix);
                return Some(Verdict::Invalid(Cause::Stuck(CLIENT_ORDER, stuck)));
            }
            Err(_) if retrying::suits(object, &self.ops) => {
                let found = retrying::linearization(object, &self.ops, &mut meter.fresh(steps));
                found
                    .ok()?
                    .filter(|order| replays(object, &self.ops, order))?
            }
            Err(_) => return None,
        };
        Some(Verdict::Valid(Some(self.traced(&order))))
    }

    fn traced(&self, ops: &[u32]) -> Vec<u32> {
        ops.iter().map(|op| self.origins[*op as usize]).collect()
    }

    fn contradiction(&self, mut found: Contradiction) -> Cause {
        found.about = self.origins[found.about as usize];
        found.story = self.traced(&found.story);
        for piece in &mut found.reason {
            if let Piece::Operation(op) = piece {
                *op = self.origins[*op as usize];
            }
        }
        Cause::Contradiction(CLIENT_ORDER, found)
    }
}
