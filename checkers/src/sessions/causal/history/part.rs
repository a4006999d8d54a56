//! Extracts sub-histories for shrinking.

use super::{Access, History, Outcome, Recorder, UnitId};
use crate::check::budget::{Budget, Exhausted, Meter};
use crate::check::report::{Finding, Report};
use crate::check::shrink::{Shrinkable, reached};
use crate::consistency::Model;
use crate::history::Span;
use crate::history::sorting::sort_by_number;
use crate::sessions::anomaly;
use crate::sessions::causal::convergence::Violation;
use crate::sessions::causal::path::path;
use crate::sessions::judge::{Judged, Mark};
use crate::sessions::own;

impl Shrinkable for History {
    fn units(&self) -> u32 {
        self.units() as u32
    }

    fn span(&self, unit: u32) -> Span {
        self.span(unit)
    }

    fn touched(&self, unit: UnitId) -> Vec<u32> {
        let read = self.reads(unit).iter().map(|read| read.key);
        let written = self.writes(unit).iter().map(|write| write.key);
        read.chain(written).collect()
    }

    fn key_name(&self, key: u32) -> Option<String> {
        let key = self.data.keys.value(key);
        (!key.is_nil()).then(|| key.to_string())
    }

    fn with_sources(&self, story: &[u32], keys: &[u32]) -> Option<Vec<u32>> {
        reached(story.to_vec(), |unit| {
            let written = self.reads_from(unit);
            let is_kept = |(key, _): &(u32, UnitId)| keys.binary_search(key).is_ok();
            written.filter(is_kept).map(|(_, source)| source)
        })
    }
}

impl Judged for History {
    type Violation = Violation;

    fn sessions(&self) -> usize {
        self.sessions()
    }

    fn ambiguous(&self) -> (&'static str, u64) {
        ("ambiguous_reads", self.data.ambiguous_reads)
    }

    fn misreads(&self) -> (usize, Vec<Finding>) {
        let mut misreads = self.data.misreads.clone();
        sort_by_number(&mut misreads, |misread| self.span(misread.unit).completed);
        sort_by_number(&mut misreads, |misread| misread.fault as u64);
        let first = misreads.iter().take(Report::FINDINGS_MAX);
        let findings = first.map(|misread| {
            let mut finding = self.finding(self.misread(misread));
            let writer = misread
                .writer
                .map(|span| span.completed)
                .filter(|index| !finding.ops.contains(index));
            finding.ops.splice(0..0, writer);
            finding
        });
        (misreads.len(), findings.collect())
    }

    fn explain(&self, claim: Model, violation: &Violation) -> Finding {
        self.finding(match violation {
            Violation::Overwritten(found) => self.overwritten(anomaly(claim), found),
            other => self.explain(other),
        })
    }

    fn doubt(&self, claim: Model) -> Option<String> {
        let ambiguous = self.data.ambiguous_reads;
        if ambiguous > 0 {
            return Some(format!(
                "{ambiguous} of the reads returned values that were written more than once, so \
                 their writers are unknown; write unique values"
            ));
        }
        if matches!(claim, Model::MonotonicWrites | Model::WritesFollowReads) {
            // This pass has already run once within the budget.
            let broken = own::broken(self, &mut Budget::unlimited().meter()).ok()?;
            if let Some(session) = broken.sessions(self).first() {
                return Some(format!(
                    "process {} breaks read-your-writes or monotonic-reads, so {} cannot be \
                     checked for it; add those models to --consistency",
                    self.processes[*session as usize],
                    claim.name()
                ));
            }
        }
        let is_prefix = claim == Model::Prefix;
        is_prefix.then(|| {
            "cannot prove prefix consistency: each read covers only one register".to_owned()
        })
    }

    /// For each conflict in a cycle, the units through which the reader saw the older write.
    fn between(&self, violation: &Violation, meter: &mut Meter) -> Result<Vec<UnitId>, Exhausted> {
        let Violation::CyclicConflicts(steps) = violation else {
            return Ok(Vec::new());
        };
        let mut units = Vec::new();
        for step in steps {
            meter.step(0)?;
            let known = step
                .because
                .map(|reader| path(self, &[], step.source, reader));
            let known = known.flatten().unwrap_or_default();
            units.extend(known.iter().flat_map(|step| [step.source, step.reader]));
        }
        Ok(units)
    }

    fn part(&self, units: &[UnitId], keys: &[u32]) -> Option<History> {
        let mut recorder = Recorder::new(self.data.values.value(self.data.init));
        let is_kept = |key: &u32| keys.binary_search(key).is_ok();
        for unit in units {
            let reads = self.reads(*unit).iter().filter(|read| is_kept(&read.key));
            let mut accesses: Vec<Access> = Vec::new();
            for read in reads {
                let key = self.data.keys.value(read.key);
                accesses.push(recorder.read(key, self.value(read.source, read.key)));
            }
            let writes = self.writes(*unit).iter();
            for write in writes.filter(|write| is_kept(&write.key)) {
                let key = self.data.keys.value(write.key);
                accesses.push(recorder.write(key, self.data.values.value(write.value)));
            }
            // Use the session as the process id, so that one process's sessions are not merged.
            let session = i64::from(self.session_of(*unit));
            let outcome = if self.is_acknowledged(*unit) {
                Outcome::Committed
            } else {
                Outcome::Indefinite
            };
            recorder.unit(session, self.span(*unit), outcome, &accesses);
        }
        let mut part = recorder.finish();
        part.data.is_one_store = self.data.is_one_store;
        part.data.misreads.is_empty().then_some(part)
    }

    fn mark(&self, violation: &Violation) -> Mark {
        match violation {
            Violation::CyclicOrder(_) => Mark::Sort("order"),
            Violation::CyclicConflicts(_) => Mark::Sort("conflicts"),
            Violation::Overwritten(found) => Mark::Reader(self.span(found.unit).invoked),
        }
    }
}
