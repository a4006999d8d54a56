//! Explains violations of causal consistency and of session guarantees on registers.

use serde_json::{Value as Json, json};

use super::convergence::{Overwritten, Violation};
use super::history::{Fault, History, INIT, Misread, UnitId};
use super::path::{self, Step};
use crate::check::{shrink, words};
use crate::history::sorting::sort_few;
use crate::sessions::explain::Explanation;

/// The maximum number of steps printed in a proof. The finding's details list every step.
const PROOF_STEPS_MAX: usize = 6;

impl History {
    /// Explains a read of a value that no committed write produced.
    pub(crate) fn misread(&self, misread: &Misread) -> Explanation {
        let value = self.data.values.value(misread.value);
        let key = self.data.keys.value(misread.key);
        let (title, why) = match misread.fault {
            Fault::ThinAir => ("Value never written", "but no client wrote that value"),
            Fault::Aborted => (
                "Dirty read",
                "though every write of that value was reported as failed",
            ),
            Fault::Intermediate => (
                "Dirty read",
                "though the writer replaced that value before it committed",
            ),
            Fault::Internal => (
                "Own write not read",
                "though the same transaction had written another value",
            ),
            Fault::Future => (
                "Read from the future",
                "a value that the same transaction wrote only later",
            ),
        };
        let summary = format!(
            "{} read {value} {}, {why}",
            self.who(misread.unit),
            self.source_key(misread.key)
        );
        let reader = self.span(misread.unit);
        let details = json!({
            "key": words::json(key),
            "value": words::json(value),
            "minimal": shrink::of_read(misread.writer, reader, key),
        });
        Explanation {
            anomaly: misread.fault.name(),
            title,
            proof: Vec::new(),
            wrong: vec![misread.unit],
            summary,
            units: vec![misread.unit],
            details,
        }
    }

    /// Explains a read that missed a newer write. The details contain the causal path from the
    /// older write, through the newer write, to the reader.
    pub(crate) fn overwritten(&self, anomaly: &'static str, found: &Overwritten) -> Explanation {
        let known = path::path(self, &[], found.newer, found.unit).unwrap_or_default();
        let mut units = vec![found.newer];
        let mut order = Vec::new();
        if found.source != INIT {
            order = path::path(self, &[], found.source, found.newer).unwrap_or_default();
            units.extend(units_of(&order));
            units.insert(0, found.source);
        }
        units.extend(units_of(&known));
        let (title, why) = self.why_stale(found, &known);
        let mut proof = Vec::new();
        if found.source != INIT {
            proof.push(self.wrote(found.source, found.key));
        }
        proof.extend(self.sentences(&order));
        proof.push(format!(
            "{}, replacing {}",
            self.wrote(found.newer, found.key),
            self.value(found.source, found.key)
        ));
        proof.extend(self.sentences(&known));
        proof.push(format!(
            "{} therefore had to see {} or a newer value",
            self.who_and_when(found.unit),
            self.value(found.newer, found.key)
        ));
        let mut summary = format!(
            "{} read {}, though {why}",
            self.who(found.unit),
            self.old_value(found.source, found.key),
        );
        if order.len() > 2 {
            let older = self.value(found.source, found.key);
            summary += &format!(". The calls between the two writes prove that {older} came first");
        }
        units.push(found.unit);
        let details = json!({
            "key": words::json(self.data.keys.value(found.key)),
            "read": words::json(self.value(found.source, found.key)),
            "newer": words::json(self.value(found.newer, found.key)),
            "older_to_newer": self.steps(&order),
            "newer_to_reader": self.steps(&known),
        });
        Explanation {
            anomaly,
            title,
            summary,
            proof,
            wrong: vec![found.unit],
            units,
            details,
        }
    }

    /// Returns a title and an explanation of how the newer write became visible to the reader.
    fn why_stale(&self, found: &Overwritten, known: &[Step]) -> (&'static str, String) {
        let newer = self.value(found.newer, found.key);
        let Some(last) = known.last() else {
            return (
                "Own write not read",
                format!("it had already replaced that value with {newer} itself"),
            );
        };
        let seen = format!(
            "{} {}",
            self.value(last.source, last.key),
            self.source_key(last.key)
        );
        let read = if last.reader == found.unit {
            "the same transaction read"
        } else {
            "it had already read"
        };
        match (last.source == found.newer, last.key == found.key) {
            (true, true) => ("Stale read", format!("{read} the newer value {newer}")),
            (true, false) => (
                "Read skew",
                format!(
                    "{read} {seen}. The transaction that wrote that value also set {} to the \
                     newer value {newer}",
                    self.key(found.key)
                ),
            ),
            (false, _) => (
                "Effect seen without its cause",
                format!(
                    "{read} {seen}. That write depends on the write of the newer value {newer} to \
                     {}",
                    self.key(found.key)
                ),
            ),
        }
    }

    /// Explains a cycle in which each unit must precede the next.
    fn cyclic(&self, anomaly: &'static str, steps: &[Step]) -> Explanation {
        let mut units = Vec::new();
        for step in steps {
            units.extend([step.source, step.reader]);
            units.extend(step.because);
        }
        units.dedup();
        let mut wrong: Vec<UnitId> = steps.iter().filter_map(conflicting_reader).collect();
        let (title, summary) = if wrong.is_empty() {
            wrong.extend(steps.iter().map(|step| step.reader));
            (
                "Circular dependency",
                format!(
                    "{}, but that write in turn depends on this operation",
                    steps
                        .first()
                        .map(|step| self.step(step))
                        .unwrap_or_default()
                ),
            )
        } else {
            self.disagreement(steps)
        };
        let mut proof = self.sentences(steps);
        proof.push(
            "together with the order of each process's operations, these steps form a cycle"
                .to_owned(),
        );
        let details = json!({ "steps": self.steps(steps) });
        Explanation {
            anomaly,
            title,
            summary,
            proof,
            wrong,
            units,
            details,
        }
    }

    /// Describes how a reader saw the two writes of `step`. Also returns a title, which the finding
    /// uses if the cycle involves no other reader.
    fn view(&self, step: &Step) -> Option<(String, &'static str)> {
        let reader = conflicting_reader(step)?;
        let known = path::path(self, &[], step.source, reader);
        let (seen, title) = match known.as_deref() {
            Some([]) => ("wrote", "Own write not read"),
            Some([read]) if read.source == step.source && read.key == step.key => {
                ("read", "Stale read")
            }
            Some([read]) if read.source == step.source => {
                ("saw the transaction that wrote", "Read skew")
            }
            _ => (
                "read a value that depends on the write of",
                "Effect seen without its cause",
            ),
        };
        let is_one_unit = known.iter().flatten().any(|read| read.reader == reader);
        let text = format!(
            "{} {seen} {} and {} read {} {}",
            self.who(reader),
            self.value(step.source, step.key),
            if is_one_unit { "also" } else { "then" },
            self.value(step.reader, step.key),
            self.source_key(step.key)
        );
        Some((text, title))
    }

    /// The title and summary of a cycle in which readers saw writes in conflicting orders.
    fn disagreement(&self, steps: &[Step]) -> (&'static str, String) {
        let mut views: Vec<_> = steps
            .iter()
            .filter_map(|step| self.view(step))
            .take(2)
            .collect();
        sort_few(&mut views, Clone::clone);
        let (views, titles): (Vec<String>, Vec<&str>) = views.into_iter().unzip();
        match (steps, &views[..]) {
            (_, [only]) => (
                titles[0],
                format!("{only}, which other operations show to be the older value"),
            ),
            ([a, b], [one, other])
                if (a.source, a.reader, a.key) == (b.reader, b.source, b.key) =>
            {
                (
                    "Disagreement on the last write",
                    format!("{one}, but {other}. The two writes were seen in opposite orders"),
                )
            }
            _ => (
                "Writes seen out of order",
                format!(
                    "{}. This contradicts the order in which the values were written or seen \
                     elsewhere",
                    views.join(", and ")
                ),
            ),
        }
    }
    pub(crate) fn explain(&self, violation: &Violation) -> Explanation {
        match violation {
            Violation::CyclicOrder(steps) => self.cyclic("cyclic-causality", steps),
            Violation::CyclicConflicts(steps) => self.cyclic("cyclic-conflicts", steps),
            Violation::Overwritten(found) => self.overwritten("causal-violation", found),
        }
    }

    fn wrote(&self, unit: UnitId, key: u32) -> String {
        let value = self.value(unit, key);
        format!(
            "{} wrote {value} to {}",
            self.who_and_when(unit),
            self.key(key)
        )
    }

    fn old_value(&self, source: UnitId, key: u32) -> String {
        let value = self.value(source, key);
        let initial = if source == INIT { "the initial value " } else { "" };
        format!("{initial}{value} {}", self.source_key(key))
    }

    /// Describes the first few steps, in one sentence each.
    fn sentences(&self, steps: &[Step]) -> Vec<String> {
        let mut sentences: Vec<String> = steps
            .iter()
            .take(PROOF_STEPS_MAX)
            .map(|step| self.step(step))
            .collect();
        if steps.len() > PROOF_STEPS_MAX {
            sentences.push(format!("the chain has {} steps in all", steps.len()));
        }
        sentences
    }

    fn step(&self, step: &Step) -> String {
        let (value, key) = (self.value(step.source, step.key), self.source_key(step.key));
        match step.because {
            None => format!(
                "{} read {value} {key}, written by {}",
                self.who_and_when(step.reader),
                self.who_and_when(step.source)
            ),
            Some(because) if because == step.reader => format!(
                "{} before {} began its write",
                self.wrote(step.source, step.key),
                self.who_and_when(step.reader)
            ),
            Some(because) => format!(
                "{} read {} {key} when it already depended on the write of {value}, so {value} \
                 must be the older value",
                self.who_and_when(because),
                self.value(step.reader, step.key)
            ),
        }
    }

    fn steps(&self, steps: &[Step]) -> Vec<Json> {
        let json = |step: &Step| {
            let kind = match step.because {
                None => "reads-from",
                Some(because) if because == step.reader => "real-time",
                Some(_) => "conflict",
            };
            json!({
                "from": self.span(step.source).completed,
                "to": self.span(step.reader).completed,
                "key": words::json(self.data.keys.value(step.key)),
                "kind": kind,
                "because": step.because.map(|unit| self.span(unit).completed),
            })
        };
        steps.iter().map(json).collect()
    }

    fn source_key(&self, key: u32) -> String {
        format!("from {}", self.key(key))
    }

    fn key(&self, key: u32) -> String {
        match self.data.keys.value(key) {
            crate::Value::Nil => "the register".to_owned(),
            key => format!("key {key}"),
        }
    }
}

/// The units that the printed steps mention.
fn units_of(steps: &[Step]) -> impl Iterator<Item = UnitId> {
    steps
        .iter()
        .take(PROOF_STEPS_MAX)
        .flat_map(|step| [step.source, step.reader])
}

/// The unit whose read determines the order of this step's two writes, if any.
fn conflicting_reader(step: &Step) -> Option<UnitId> {
    step.because.filter(|unit| *unit != step.reader)
}
