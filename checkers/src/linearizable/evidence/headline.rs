//! Chooses the title and summary of a linearizability finding.

use super::{Evidence, Explainer};
use crate::check::words;
use crate::history::Value;
use crate::linearizable::outcome::{Cause, Stuck};
use crate::linearizable::register::conflict::{FROM_THE_FUTURE, REPLACED_TWICE, STALE, UNWRITTEN};
use crate::linearizable::vocabulary::Contradiction;

/// The human-readable parts of a finding.
pub(super) struct Headline {
    pub title: &'static str,
    pub summary: String,
    pub proof: Vec<String>,
    pub wrong: Vec<u32>,
}

impl Headline {
    fn new(title: &'static str, summary: String, wrong: u32) -> Headline {
        Headline {
            title,
            summary,
            proof: Vec::new(),
            wrong: vec![wrong],
        }
    }
}

impl Evidence<'_> {
    /// The fallback title.
    fn general_title(&self) -> &'static str {
        match (self.is_read, self.was_once_correct) {
            (true, true) => "Stale read",
            (true, false) => "Impossible read",
            (false, _) => "Impossible result",
        }
    }
}

impl Explainer<'_> {
    pub(super) fn headline(&self, evidence: &Evidence<'_>) -> Headline {
        self.failed_write(evidence)
            .unwrap_or_else(|| match evidence.cause {
                Cause::Stuck(_, stuck) => self.stuck(stuck, evidence),
                Cause::Contradiction(_, found) => self.contradiction(found, evidence),
            })
    }

    pub(super) fn nonsequential(&self, stuck: &Stuck) -> Headline {
        let summary = format!(
            "{}, but no interleaving of the processes' operations gives that result",
            self.action(stuck.op)
        );
        Headline {
            proof: vec![format!(
                "the longest valid interleaving stops at the {}: {}",
                self.described(stuck.op),
                self.possible_states(stuck)
            )],
            ..Headline::new("No common order", summary, stuck.op)
        }
    }

    /// Describes an operation as a clause, such as `process 3 read 287 from key 3`.
    fn action(&self, op: u32) -> String {
        let call = self.call(op);
        let (process, key) = (call.process, self.history.key(call.key));
        let name = words::abbreviated(&self.name(op));
        match (name.split_once(" of "), key) {
            (Some(("read" | "get", value)), key) => {
                format!("process {process} read {value}{}", words::from_key(key))
            }
            (_, Value::Nil) => format!("process {process} completed its {name}"),
            (_, key) => format!("process {process} completed its {name} on key {key}"),
        }
    }

    /// Returns a headline if the result shows the effect of an operation that reportedly failed.
    fn failed_write(&self, evidence: &Evidence<'_>) -> Option<Headline> {
        let (first, others) = evidence.refused.split_first()?;
        let refusal = self.history.refusal(*first)?;
        let op = *evidence.core.as_ref()?.ops.first()?;
        let others = match others.len() {
            0 => String::new(),
            count => format!(" (and {count} more like it)"),
        };
        let summary = format!(
            "{}, though the {} by process {}{others} {refusal}",
            self.action(op),
            self.history.describe(*first),
            self.history.call(*first).process
        );
        let title = if evidence.is_read { "Dirty read" } else { "Failed write applied" };
        Some(Headline::new(title, summary, op))
    }

    fn stuck(&self, stuck: &Stuck, evidence: &Evidence<'_>) -> Headline {
        let process = |op: u32| self.call(op).process;
        let is_lock = matches!(self.history.object(), "mutex" | "fenced lock");
        let acquires = |op: u32| is_lock && self.name(op).starts_with("acquire");
        if let Some(holder) = evidence.last_write
            && acquires(stuck.op)
            && acquires(holder)
            && process(holder) != process(stuck.op)
        {
            let summary = format!(
                "process {} acquired the lock{} while process {} still held it",
                process(stuck.op),
                words::of_key(self.history.key(self.key)),
                process(holder)
            );
            return Headline::new("Second lock holder", summary, stuck.op);
        }
        let summary = format!(
            "{}, but {}",
            self.action(stuck.op),
            self.possible_states(stuck)
        );
        Headline::new(evidence.general_title(), summary, stuck.op)
    }

    fn contradiction(&self, found: &Contradiction, evidence: &Evidence<'_>) -> Headline {
        let action = self.action(found.about);
        let (clause, proof) = found.reason.split_at(found.reason.len().min(1));
        let (clause, proof) = (self.render(clause), self.render(proof));
        let mut wrong = vec![found.about];
        let (title, summary) = match (found.fault, &found.story[..]) {
            (STALE, &[.., newer, stale]) => {
                let time = |position| self.history.moment(position)?.time;
                let before =
                    words::before(time(self.call(newer).finish), time(self.call(stale).start));
                let (title, noun) = if evidence.is_read {
                    ("Stale read", "read")
                } else {
                    ("Stale compare-and-set", "cas")
                };
                (
                    title,
                    format!("{action}, though {clause} {before} the {noun} began"),
                )
            }
            (REPLACED_TWICE, &[first, _]) => {
                wrong.push(first);
                (
                    "Lost update",
                    format!("{}, and {action}. {clause}", self.action(first)),
                )
            }
            (UNWRITTEN, _) => ("Value never written", format!("{action}, but {clause}")),
            (FROM_THE_FUTURE, _) => ("Read from the future", format!("{action}, but {clause}")),
            (fault, _) => {
                let summary = format!("{action}. That operation {fault}: {clause}{proof}");
                return Headline::new(evidence.general_title(), summary, found.about);
            }
        };
        let proof = Vec::from_iter((!proof.is_empty()).then_some(proof));
        Headline {
            title,
            summary,
            proof,
            wrong,
        }
    }
}
