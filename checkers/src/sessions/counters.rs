//! Session guarantees for counters.
//!
//! A read returns only a sum, so the individual adds that it saw are unknown. The sum must include
//! the adds that the guarantee requires, and may include any add that started before the read
//! ended. This gives each read a lower and an upper bound, which the checker tests first. Then
//! [`sums`] searches for a combination of adds that explains each session's reads.
//!
//! These two steps can prove read-your-writes, monotonic reads and PRAM, separately or combined.
//! The other guarantees depend on what other sessions saw, so their verdict is at best `unknown`.

mod sums;

use std::collections::BTreeMap;

use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::{Value as Json, json};

use super::anomaly;
use super::calls::{Calls, Recording};
use super::history::Outcome;
use crate::check::budget::{Budget, Exhausted, Meter};
use crate::check::report::{Basis, Claim, Finding, NOTHING_TESTED, Report, Validity};
use crate::check::shrink::{FINDINGS_SHRUNK_MAX, Minimal, UNITS_MAX};
use crate::check::sums::Sums;
use crate::check::words::{self, Moment};
use crate::check::{self, OpError, Params, keys};
use crate::consistency::{Model, weaker_or_equal};
use crate::history::intern::Interner;
use crate::history::sorting::sort_by_number;
use crate::history::{CallId, Span};
use crate::{Op, Value};
use sums::{Add, Answer, ReadSum, Rule};

const UNDECIDED: &str = "every read is within its bounds, but that does not prove the guarantee: \
                         a sum does not show which adds it includes";
const OPEN: &str = "cannot check a session's reads: there are too many combinations of adds to try";

#[derive(Debug, Clone, Copy)]
pub(crate) struct Done {
    key: u32,
    /// The amount added, or the value read.
    value: i64,
    is_read: bool,
}

/// A call that completed or has an unknown outcome.
#[derive(Debug, Clone, Copy)]
struct Call {
    process: i64,
    span: Span,
    outcome: Outcome,
    done: Done,
}

impl Call {
    fn is_ok(&self) -> bool {
        self.outcome == Outcome::Committed
    }

    fn is_attempt(&self) -> bool {
        !self.done.is_read && self.outcome != Outcome::Aborted
    }
}

pub(crate) struct Counters {
    claims: Vec<Model>,
    init: i64,
    keys: Interner,
    /// In completion order, followed by the calls that never completed.
    calls: Vec<Call>,
}

impl Counters {
    pub fn new(claims: Vec<Model>, params: &Params) -> Calls<Counters> {
        Calls::new(Counters {
            claims,
            init: params.init.as_ref().and_then(Value::as_int).unwrap_or(0),
            keys: Interner::default(),
            calls: Vec::new(),
        })
    }
}

impl Recording for Counters {
    type Done = Done;

    /// A read without a result gets the value 0.
    fn lower(&mut self, op: &Op, is_ok: bool) -> Result<Done, OpError> {
        let is_read = op.f == "read";
        let by_default = match op.f.as_ref() {
            "increment" | "decrement" if op.value.is_nil() => Some(1),
            // Clients return nil for a counter that was never written.
            "read" if is_ok && op.value.is_nil() => Some(self.init),
            _ => (is_read && !is_ok).then_some(0),
        };
        let value = by_default
            .or_else(|| op.value.as_int())
            .ok_or_else(|| OpError::wrong_value(op, "an integer"))?;
        Ok(Done {
            key: self.keys.intern(keys::of(op)),
            value: if op.f == "decrement" { value.saturating_neg() } else { value },
            is_read,
        })
    }

    fn is_known_from_invocation(&self, _op: &Op, done: &Done) -> bool {
        !done.is_read
    }

    fn unit(&mut self, process: i64, span: Span, outcome: Outcome, done: Done) {
        self.calls.push(Call {
            process,
            span,
            outcome,
            done,
        });
    }
}

impl check::Checker for Calls<Counters> {
    fn take(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        Calls::take(self, call, op)
    }

    fn finish(self: Box<Self>, budget: &Budget) -> Report {
        let counters = Calls::finish(*self);
        let claims = counters.claims.iter();
        let answers = claims.map(|claim| counters.answer(&[*claim], budget));
        let mut answers: Vec<Report> = answers.collect();
        let is_broken = answers
            .iter()
            .any(|report| report.validity == Validity::Invalid);
        if answers.len() > 1 && !is_broken {
            let together = counters.answer(&counters.claims, budget);
            answers.extend(Some(together).filter(|all| all.validity == Validity::Invalid));
        }
        let answers = answers.into_iter();
        Report::joined(answers).unwrap_or_else(|| Report::new("sessions", "counters"))
    }
}

/// Determines which adds each read must include under `claims`. Causal consistency implies
/// monotonic reads.
fn rule(claims: &[Model]) -> Rule {
    let has = |guarantee: Model| {
        let mut claims = claims.iter();
        claims.any(|claim| weaker_or_equal(*claim).contains(guarantee))
    };
    Rule {
        own: has(Model::ReadYourWrites),
        last: has(Model::MonotonicReads) || has(Model::Causal),
        earlier: has(Model::MonotonicWrites),
    }
}

/// Whether the claim can be proved from counter values alone.
fn is_bounded(claim: Model) -> bool {
    use Model::*;
    matches!(claim, ReadYourWrites | MonotonicReads | Pram)
}

enum Chosen {
    Holds,
    Broken(Finding),
    Open,
}

/// The state of one session on one counter.
#[derive(Debug, Clone, Copy, Default)]
struct Session {
    /// The session's acknowledged adds.
    own: Sums,
    /// The session's last read, and the value of `own` at the time of that read.
    last: Option<(Call, Sums)>,
}

/// A read whose result is out of bounds.
#[derive(Debug, Clone, Copy)]
struct Breach {
    read: Call,
    /// The earlier read that sets the bound, if any.
    before: Option<Call>,
    /// The sum of the session's own adds that the read must include.
    must: i128,
    least: i128,
    most: i128,
}

impl Breach {
    /// Whether this breach, found in a sub-history, reproduces the original breach `whole`.
    /// Removing adds can tighten a bound, so a breach counts only if its bound is no tighter.
    fn shows(&self, whole: &Breach) -> bool {
        let value = i128::from(self.read.done.value);
        let is_low = value < self.least && self.least <= whole.least;
        let is_high = value > self.most && self.most >= whole.most;
        self.read.span.invoked == whole.read.span.invoked && (is_low || is_high)
    }
}

impl Counters {
    fn answer(&self, claims: &[Model], budget: &Budget) -> Report {
        let names: Vec<&str> = claims.iter().map(|claim| claim.name()).collect();
        let mut report = Report::new("sessions", format!("{} counters", names.join(", ")));
        let rule = rule(claims);
        let claim = match claims {
            [claim] => *claim,
            _ if rule.own && rule.last => Model::Pram,
            several => several[0],
        };
        let succeeded = || self.calls.iter().filter(|call| call.is_ok());
        let reads = succeeded().filter(|call| call.done.is_read).count();
        report.figure("reads", reads);
        match self.violations(claim, &self.calls, &mut budget.meter()) {
            Ok(found) => {
                report.figure("violations", found.len());
                let first = found.iter().take(Report::FINDINGS_MAX);
                report.add_violations(first.map(|breach| self.explain(claim, breach)));
                let shrunk = report.findings.iter_mut().take(FINDINGS_SHRUNK_MAX);
                for (number, finding) in shrunk.enumerate() {
                    finding.add("minimal", self.minimal(claim, &found, number, budget));
                }
            }
            Err(exhausted) => report.doubt(exhausted.to_string()),
        }
        let is_kept = report.validity == Validity::Valid && rule != Rule::default();
        let chosen = is_kept.then(|| self.choose(claims, rule, &mut budget.meter()));
        match chosen {
            Some(Ok(Chosen::Broken(finding))) => report.add_violations([finding]),
            Some(Ok(Chosen::Open)) => report.doubt(OPEN),
            Some(Err(exhausted)) => report.doubt(exhausted.to_string()),
            Some(Ok(Chosen::Holds)) | None => {}
        }
        if succeeded().next().is_none() {
            report.doubt(NOTHING_TESTED);
        } else if reads == 0 {
            report.doubt("no read succeeded, so the counter was never observed");
        } else if !claims.iter().all(|claim| is_bounded(*claim)) {
            report.doubt(UNDECIDED);
        }
        let claims = claims.iter();
        report.claims = claims.map(|c| Claim::new(*c, report.validity)).collect();
        report
    }

    /// Whether some combination of adds explains each session's reads.
    fn choose(&self, claims: &[Model], rule: Rule, meter: &mut Meter) -> Result<Chosen, Exhausted> {
        let mut adds: FxHashMap<u32, Vec<Add>> = FxHashMap::default();
        let mut reads: BTreeMap<(u32, i64), Vec<&Call>> = BTreeMap::new();
        for call in &self.calls {
            let Done { key, value, .. } = call.done;
            if call.is_attempt() {
                adds.entry(key).or_default().push(Add {
                    process: call.process,
                    amount: value,
                    begun: call.span.invoked,
                    ended: call.span.completed,
                    is_acknowledged: call.is_ok(),
                    is_own: false,
                });
            } else if call.done.is_read && call.is_ok() {
                reads.entry((key, call.process)).or_default().push(call);
            }
        }
        for adds in adds.values_mut() {
            sort_by_number(adds, |add| add.begun);
        }
        let mut answer = Chosen::Holds;
        for ((key, process), reads) in reads {
            let of_key = adds.get(&key).map_or(&[][..], |adds| adds);
            // If every amount is 1, every sum within the bounds is possible.
            if of_key.iter().all(|add| add.amount == 1) {
                continue;
            }
            let own = |add: &Add| Add {
                is_own: add.process == process && add.is_acknowledged,
                ..*add
            };
            let of_key: Vec<Add> = of_key.iter().map(own).collect();
            let shown = |read: &&Call| ReadSum {
                sum: i128::from(read.done.value) - i128::from(self.init),
                ended: read.span.completed,
            };
            let shown: Vec<ReadSum> = reads.iter().map(shown).collect();
            match sums::decide(&of_key, &shown, rule, meter)? {
                Answer::Holds => {}
                Answer::Open => answer = Chosen::Open,
                Answer::Broken(at) => return Ok(Chosen::Broken(self.no_choice(claims, reads[at]))),
            }
        }
        Ok(answer)
    }

    /// Reports a read that is within bounds but matches no combination of adds.
    fn no_choice(&self, claims: &[Model], read: &Call) -> Finding {
        let key = self.keys.value(read.done.key);
        let names: Vec<&str> = claims.iter().map(|claim| claim.name()).collect();
        let summary = format!(
            "process {} read the counter{} as {}, but no combination of the adds attempted so far \
             gives that sum and satisfies {}",
            read.process,
            words::of_key(key),
            read.done.value,
            names.join(", ")
        );
        let details = json!({ "key": words::json(key), "value": read.done.value });
        Finding::new(anomaly(claims[0]), summary, &[read.span.into()], details)
            .with_title("Impossible read")
            .resting_on(Basis::EarlierUpdates)
    }

    /// Every out-of-bounds read, in completion order.
    fn violations(
        &self,
        claim: Model,
        calls: &[Call],
        meter: &mut Meter,
    ) -> Result<Vec<Breach>, Exhausted> {
        let mut attempts: Vec<&Call> = calls.iter().filter(|call| call.is_attempt()).collect();
        sort_by_number(&mut attempts, |call| call.span.invoked);
        let mut attempts = attempts.into_iter().peekable();
        let mut attempted: FxHashMap<u32, Sums> = FxHashMap::default();
        let mut sessions: FxHashMap<(i64, u32), Session> = FxHashMap::default();
        let mut found = Vec::new();
        for call in calls.iter().filter(|call| call.is_ok()) {
            meter.step(0)?;
            while let Some(attempt) =
                attempts.next_if(|attempt| attempt.span.invoked < call.span.completed)
            {
                let sums = attempted.entry(attempt.done.key).or_default();
                *sums = *sums + Sums::of(attempt.done.value);
            }
            let Done {
                key,
                value,
                is_read,
            } = call.done;
            let all = attempted.get(&key).copied().unwrap_or_default();
            let session = sessions.entry((call.process, key)).or_default();
            if !is_read {
                session.own = session.own + Sums::of(value);
                continue;
            }
            found.extend(self.judge(claim, call, session, all));
            session.last = Some((*call, session.own));
        }
        Ok(found)
    }

    fn judge(&self, claim: Model, call: &Call, session: &Session, all: Sums) -> Option<Breach> {
        use Model::*;
        let init = i128::from(self.init);
        let own = session.own;
        let whole = (init, Sums::default(), None);
        let grown = session.last.map(|(last, then)| {
            let own = match claim {
                MonotonicReads => Sums::default(),
                _ => own - then,
            };
            (i128::from(last.done.value), own, Some(last))
        });
        let asked = match claim {
            ReadYourWrites => vec![(init, own, None)],
            MonotonicReads => [Some(whole), grown].into_iter().flatten().collect(),
            Pram | Causal | CausalConvergence | CausalMemory => [Some((init, own, None)), grown]
                .into_iter()
                .flatten()
                .collect(),
            _ => vec![whole],
        };
        asked.into_iter().find_map(|(base, must, before)| {
            let others = all - must;
            let must = must.net();
            let (least, most) = (base + must + others.minus, base + must + others.plus);
            let is_within = (least..=most).contains(&i128::from(call.done.value));
            (!is_within).then_some(Breach {
                read: *call,
                before,
                must,
                least,
                most,
            })
        })
    }

    fn explain(&self, claim: Model, breach: &Breach) -> Finding {
        let (read, must) = (&breach.read, breach.must);
        let (least, most) = (breach.least, breach.most);
        let key = self.keys.value(read.done.key);
        let of = match key {
            Value::Nil => "the counter".to_owned(),
            key => format!("counter {key}"),
        };
        let since = match (breach.before, must) {
            (Some(last), 0) => format!(" after it had read {}", last.done.value),
            (Some(last), _) => format!(" after it had read {} and added {must}", last.done.value),
            (None, 0) => String::new(),
            (None, _) => format!(" after it had added {must} itself"),
        };
        let (title, bound) = if i128::from(read.done.value) < least {
            ("Counter too low", format!("at least {least}"))
        } else {
            ("Counter too high", format!("at most {most}"))
        };
        let summary = format!(
            "process {} read {of} as {}{since}. The value had to be {bound}",
            read.process, read.done.value
        );
        let details = json!({
            "key": words::json(key),
            "value": read.done.value,
            "least": least.to_string(),
            "most": most.to_string(),
        });
        let reads: Vec<Moment> = breach
            .before
            .iter()
            .chain([read])
            .map(|read| read.span.into())
            .collect();
        Finding::new(anomaly(claim), summary, &reads, details)
            .with_title(title)
            .resting_on(Basis::EarlierUpdates)
    }

    /// Finds a minimal set of calls that reproduces the breach `whole[number]` without introducing
    /// a new breach.
    fn minimal(
        &self,
        claim: Model,
        whole: &[Breach],
        number: usize,
        budget: &Budget,
    ) -> Option<Json> {
        let breach = whole.get(number)?;
        let known: FxHashSet<u64> = whole
            .iter()
            .map(|breach| breach.read.span.invoked)
            .collect();
        let matters = |call: &&Call| {
            let read = &breach.read;
            let is_own = call.process == read.process && call.is_ok();
            call.done.key == read.done.key
                && call.span.invoked < read.span.completed
                && (call.is_attempt() || is_own)
        };
        let calls = self.calls.iter().filter(matters).take(UNITS_MAX + 1);
        let calls: Vec<Call> = calls.copied().collect();
        let chosen =
            |kept: &[u32]| -> Vec<Call> { kept.iter().map(|call| calls[*call as usize]).collect() };
        let all = (0..calls.len() as u32).collect();
        let minimal = Minimal::of(all, budget, |kept, budget| {
            let found = self
                .violations(claim, &chosen(kept), &mut budget.meter())
                .ok()?;
            let is_new = |found: &Breach| !known.contains(&found.read.span.invoked);
            Some(!found.iter().any(is_new) && found.iter().any(|found| found.shows(breach)))
        })?;
        let kept = chosen(&minimal.kept).into_iter();
        let ops = kept.flat_map(|call| [call.span.invoked, call.span.completed]);
        let key = self.keys.value(breach.read.done.key);
        let keys = (!key.is_nil()).then(|| key.to_string());
        Some(minimal.json(ops, keys.as_slice()))
    }
}

#[cfg(test)]
mod tests;
