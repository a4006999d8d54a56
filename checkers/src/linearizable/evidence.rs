//! Builds findings for linearizability and sequential consistency.

mod headline;

use serde_json::{Value as Json, json};

use self::headline::Headline;
use crate::check::budget::Exhausted;
use crate::check::report::{Basis, Finding, Witness};
use crate::check::words;
use crate::history::Value;
use crate::linearizable::calls::{Call, CallLog, End};
use crate::linearizable::minimal::Core;
use crate::linearizable::model::{Interval, NEVER};
use crate::linearizable::outcome::{Cause, Stuck, Unfinished};
use crate::linearizable::vocabulary::{Piece, UNEXPLAINED};

/// The maximum number of concurrent operations listed in one finding.
const CONCURRENT_MAX: usize = 40;

/// A finding lists at most this many operations from the end of the linearized prefix.
const PREFIX_MAX: usize = 200;

const NONLINEARIZABLE: &str = "nonlinearizable";
const NONSEQUENTIAL: &str = "nonsequential";

/// The evidence that a key is not linearizable.
pub(crate) struct Evidence<'a> {
    pub cause: &'a Cause,
    /// Where the search got stuck, or `None` if no search result is available.
    pub stuck: Option<&'a Stuck>,
    pub core: Option<Core>,
    /// Failed calls that would explain the result if they had taken effect.
    pub refused: Vec<u32>,
    /// Whether the operation with the wrong result is read-only.
    pub is_read: bool,
    /// Whether the wrong result matches an earlier state of the object.
    pub was_once_correct: bool,
    /// The last write that the search placed before the offending operation.
    pub last_write: Option<u32>,
}

/// Describes one key's operations, which are identified by their positions in `calls`.
pub(crate) struct Explainer<'a> {
    pub history: &'a dyn CallLog,
    pub key: u32,
    pub calls: Vec<u32>,
}

impl Explainer<'_> {
    /// Returns a prefix like `key 3: `, or an empty string if the history has a single object.
    fn subject(&self) -> String {
        match self.history.key(self.key) {
            Value::Nil => String::new(),
            key => format!("key {key}: "),
        }
    }

    pub fn key(&self) -> Json {
        words::json(self.history.key(self.key))
    }

    fn call(&self, op: u32) -> Call<()> {
        self.history.call(self.calls[op as usize])
    }

    /// The interval in which the operation must take effect.
    fn interval(&self, op: u32) -> Interval<()> {
        let call = self.call(op);
        Interval {
            op: (),
            start: call.start,
            finish: match call.end {
                End::Open => NEVER,
                _ => call.finish,
            },
        }
    }

    pub fn is_read(&self, op: u32) -> bool {
        self.history.is_read(self.calls[op as usize])
    }

    /// Describes the operation briefly, as in `read of 3`.
    pub fn name(&self, op: u32) -> String {
        self.history.describe(self.calls[op as usize])
    }

    /// Describes the operation with its process and completion time. Uses the invocation time if
    /// the operation never completed.
    pub fn described(&self, op: u32) -> String {
        let (name, process) = (words::abbreviated(&self.name(op)), self.call(op).process);
        let at = self.last_event(op).map(|m| m.to_string());
        format!("{name} by process {process} {}", at.unwrap_or_default())
    }

    /// The operation's completion, or its invocation if it never completed.
    fn last_event(&self, op: u32) -> Option<words::Moment> {
        let call = self.call(op);
        let finish = self.history.moment(call.finish);
        finish.or_else(|| self.history.moment(call.start))
    }

    /// The index of the operation's completion, or of its invocation if it never completed.
    pub fn index(&self, op: u32) -> u64 {
        self.last_event(op).map_or(0, |m| m.index)
    }

    pub fn witness(&self, order: &[u32], states: Vec<String>) -> Witness {
        Witness {
            key: self.key(),
            ops: order.iter().map(|op| self.index(*op)).collect(),
            states,
        }
    }

    fn json(&self, op: u32) -> Json {
        let call = self.call(op);
        let start = self.history.moment(call.start);
        let finish = self.history.moment(call.finish);
        json!({
            "op": self.name(op),
            "key": words::json(self.history.key(call.key)),
            "process": call.process,
            "invoke": start.map(|m| m.index),
            "complete": finish.map(|m| m.index),
            "begin_ns": start.and_then(|m| m.time),
            "end_ns": finish.and_then(|m| m.time),
            "indefinite": self.interval(op).is_indefinite(),
        })
    }

    fn list(&self, ops: &[u32]) -> Vec<Json> {
        ops.iter().map(|op| self.json(*op)).collect()
    }

    /// Builds the finding. Its `details` hold:
    ///
    /// - `key`: the object; `method`: the algorithm that found the violation;
    /// - `operation`: the operation that cannot be linearized (`op`, `key`, `process`, the indices
    ///   `invoke` and `complete`, `begin_ns`, `end_ns`, `indefinite`);
    /// - `possible_states`: up to 16 states that the object could have had just before `operation`;
    /// - `concurrent`: up to 40 of the `concurrent_count` operations that overlap `operation`;
    /// - `linearized`: the length of the longest valid order; `last_linearized`: its last
    ///   operation; `prefix`: the indices of its last 200 operations;
    /// - `minimal`: a set of operations that is enough to show the violation; `minimal_is_least`:
    ///   whether every operation in that set is needed;
    /// - `contradiction`: the conflicting operations, if a direct method found the violation.
    pub fn finding(&self, evidence: &Evidence<'_>) -> Finding {
        let cause = evidence.cause;
        let mut headline = self.headline(evidence);
        let contradiction = match cause {
            Cause::Stuck(..) => None,
            Cause::Contradiction(_, found) => Some(found),
        };
        let about = evidence.stuck.map_or(cause.about(), |stuck| stuck.op);
        let concurrent = self.concurrent_with(about);
        if let Some(stuck) = evidence
            .stuck
            .filter(|_| contradiction.is_none() || about != cause.about())
        {
            headline.proof.push(self.dead_end(stuck));
        }
        let listed = &concurrent[..concurrent.len().min(CONCURRENT_MAX)];
        let mut story = match contradiction {
            Some(found) => found.story.clone(),
            None => Vec::from_iter([about].into_iter().chain(evidence.last_write)),
        };
        let core = evidence.core.as_ref().map(|it| &it.ops[..]);
        let needed = core.filter(|it| it.len() <= Finding::MINIMAL_LISTED_MAX);
        // These come last, since a table may leave out the end.
        let beside = listed.iter().filter(|_| contradiction.is_none());
        for op in needed.into_iter().flatten().chain(beside) {
            if !story.contains(op) {
                story.push(*op);
            }
        }
        let mut details = json!({
            "key": self.key(),
            "method": cause.method(),
            "operation": self.json(about),
            "concurrent": self.list(listed),
            "concurrent_count": concurrent.len(),
        });
        if let Some(found) = contradiction {
            details["contradiction"] = self.list(&found.story).into();
        }
        if let Some(stuck) = evidence.stuck {
            self.add_prefix(stuck, &mut details);
        }
        if let Some(core) = &evidence.core {
            self.add_core(core, &mut details);
        }
        let mut finding = self.assemble(NONLINEARIZABLE, headline, &story, details);
        let refused = evidence.refused.iter();
        let refused = refused.filter_map(|call| self.history.refusal(*call));
        finding.ops.extend(refused.map(|refusal| refusal.end.index));
        finding.resting_on(self.basis(evidence, &story))
    }

    fn basis(&self, evidence: &Evidence<'_>, story: &[u32]) -> Option<Basis> {
        let end = self.call(evidence.cause.about()).finish;
        let mut others = (0..self.calls.len() as u32).filter(|it| !story.contains(it));
        let is_whole = match (&evidence.core, evidence.cause) {
            (Some(core), _) => core.ops.iter().all(|it| story.contains(it)),
            (None, Cause::Contradiction(_, found)) => found.fault != UNEXPLAINED,
            (None, Cause::Stuck(..)) => others.clone().next().is_none(),
        };
        let is_earlier = |op| self.call(op).start < end && !self.is_read(op);
        match self.history.combines_updates() && others.any(is_earlier) {
            true => Some(Basis::EarlierUpdates),
            false => (!is_whole).then_some(Basis::OtherResponses),
        }
    }

    /// Builds the finding for a violation of sequential consistency. Its `details` are as in
    /// [`Self::finding`], without the fields about concurrent operations.
    pub fn without_order(&self, stuck: &Stuck, core: Option<Core>) -> Finding {
        let mut details = json!({
            "key": self.key(),
            "method": "process-order",
            "operation": self.json(stuck.op),
        });
        self.add_prefix(stuck, &mut details);
        let mut story = vec![stuck.op];
        if let Some(core) = core {
            self.add_core(&core, &mut details);
            story.extend(core.ops.iter().filter(|op| **op != stuck.op));
            story.truncate(CONCURRENT_MAX);
        }
        self.assemble(NONSEQUENTIAL, self.nonsequential(stuck), &story, details)
            .resting_on((story.len() < self.calls.len()).then_some(Basis::OtherResponses))
    }

    fn assemble(
        &self,
        anomaly: &'static str,
        headline: Headline,
        story: &[u32],
        details: Json,
    ) -> Finding {
        let end = |op: &u32| self.history.moment(self.call(*op).finish)?.time;
        Finding {
            anomaly,
            summary: headline.summary,
            ops: story.iter().map(|op| self.index(*op)).collect(),
            time: headline.wrong.iter().filter_map(end).max(),
            details,
        }
        .with_title(headline.title)
        .with_proof(&headline.proof)
        .with_wrong(headline.wrong.iter().map(|op| self.index(*op)))
    }

    fn add_core(&self, core: &Core, details: &mut Json) {
        details["minimal"] = self.list(&core.ops).into();
        details["minimal_is_least"] = core.is_least.into();
    }

    fn add_prefix(&self, stuck: &Stuck, details: &mut Json) {
        let prefix = &stuck.prefix;
        let tail = &prefix[prefix.len().saturating_sub(PREFIX_MAX)..];
        let indices: Vec<u64> = tail.iter().map(|op| self.index(*op)).collect();
        details["possible_states"] = stuck.states.clone().into();
        details["linearized"] = prefix.len().into();
        details["last_linearized"] = prefix.last().map_or(Json::Null, |op| self.json(*op));
        details["prefix"] = indices.into();
    }

    /// Describes where the search for an order got stuck.
    fn dead_end(&self, stuck: &Stuck) -> String {
        format!(
            "the first operation that fits no order is the {}. In any order of the earlier and \
             concurrent operations, {}",
            self.described(stuck.op),
            self.possible_states(stuck)
        )
    }

    fn possible_states(&self, stuck: &Stuck) -> String {
        let states: Vec<String> = stuck
            .states
            .iter()
            .map(|state| words::abbreviated(state))
            .collect();
        format!(
            "the {} could only have had {} at that point",
            self.history.object(),
            words::either(&states)
        )
    }

    fn render(&self, pieces: &[Piece]) -> String {
        let text = |piece: &Piece| match piece {
            Piece::Text(text) => text.clone(),
            Piece::Operation(op) => self.described(*op),
        };
        pieces.iter().map(text).collect()
    }

    fn concurrent_with(&self, op: u32) -> Vec<u32> {
        let this = self.interval(op);
        (0..self.calls.len() as u32)
            .filter(|other| *other != op)
            .filter(|other| {
                let other = self.interval(*other);
                other.start < this.finish && this.start < other.finish
            })
            .collect()
    }

    /// Reports how far an unfinished search got. The details include `key`, `operations`,
    /// `longest_linearized_prefix`, `configurations` (the number visited) and `operation` (where
    /// the search stalled). `reason` is a human-readable summary.
    pub fn unfinished(
        &self,
        exhausted: Exhausted,
        stuck: Option<&Stuck>,
        visited: usize,
    ) -> Unfinished {
        let mut reason = exhausted.to_string();
        let mut details = json!({
            "key": self.key(),
            "operations": self.calls.len(),
            "configurations": visited,
            "longest_linearized_prefix": 0,
        });
        if let Some(stuck) = stuck.filter(|stuck| !stuck.states.is_empty()) {
            let concurrent = self.concurrent_with(stuck.op);
            let is_open = |op: &&u32| self.interval(**op).is_indefinite();
            let open = concurrent.iter().filter(is_open).count();
            reason = format!(
                "{}{exhausted}: the search ordered {} of {} operations in {visited} \
                 configurations, then stalled on the {}, which overlaps {} operations ({open} with \
                 unknown outcome)",
                self.subject(),
                stuck.prefix.len(),
                self.calls.len(),
                self.described(stuck.op),
                concurrent.len(),
            );
            details["longest_linearized_prefix"] = stuck.prefix.len().into();
            details["operation"] = self.json(stuck.op);
            details["concurrent_count"] = concurrent.len().into();
            details["concurrent_indefinite"] = open.into();
            self.add_prefix(stuck, &mut details);
        }
        details["reason"] = reason.as_str().into();
        Unfinished { reason, details }
    }
}
