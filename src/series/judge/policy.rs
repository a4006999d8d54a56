//! What runs are held to. The default excuses nothing, and needs a verdict of every run.

use super::conditions::Conditions;
use super::minimum::Minimum;
use super::run::{Failure, Fault, Lack, Purpose, Run};
use crate::faults::crash_states::Flaw;
use crate::series::known::Entry;
use crate::verdict::symptom::Named;
use crate::verdict::{Exit, Symptom};

#[derive(Debug, Clone, Default)]
pub(crate) struct Policy<'a> {
    /// The mildest first, beginning with the load alone. Without any, every fault is promised.
    pub classes: Vec<Class>,
    /// The promises that the user has named. Each needs a test of one of its classes.
    pub named: Vec<Vec<usize>>,
    /// The words of the faults without which a search is no pass.
    pub required: Vec<&'static str>,
    pub known: &'a [Entry],
    pub expected: Named,
    pub minimum: Minimum,
    /// Set for a regression case.
    pub guard: Option<Guard>,
    /// What must happen in a run that passes.
    pub conditions: Conditions,
    pub earlier: Vec<EarlierFinding>,
    /// How often a run with bad luck is tried again.
    pub retries_max: usize,
    /// A search draws its own runs. So it needs a verdict only of most, but of one under a fault.
    pub is_search: bool,
    /// Work that was asked for has not been done.
    pub is_incomplete: bool,
}

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Class {
    pub is_promised: bool,
    /// The promise does not cover lost writes and stale reads.
    pub allows_lost_writes: bool,
    /// Its faults cannot harm data, and no caveat says that they do. So even without a promise,
    /// they explain only an outage.
    pub spares_data: bool,
    /// Its harm shows only after a power cut, so its promise includes that cut.
    pub needs_power_cut: bool,
}

/// The symptoms that a regression case is for. No known finding excuses them.
#[derive(Debug, Clone)]
pub(crate) enum Guard {
    Any,
    Only(Named),
}

#[derive(Debug, Clone)]
pub(crate) struct EarlierFinding {
    pub symptom: Symptom,
    pub flaw: Option<Flaw>,
    /// The classes that have the name of the one that it was blamed on.
    pub classes: Vec<usize>,
    /// The word of the fault that it was blamed on, if that is known.
    pub word: Option<String>,
    /// The faults that came before it, if they are known.
    pub faults: Option<Vec<Fault>>,
    /// The last campaign found it gone.
    pub was_gone: bool,
    /// If its plan no longer fits, the campaign has aimed such faults at the present build.
    pub is_searched_anew: bool,
    /// False if another shard replays it.
    pub is_own: bool,
}

impl Entry {
    /// Whether it names this failure, whatever its faults.
    pub(super) fn describes(&self, failure: &Failure) -> bool {
        failure.symptom.iter().any(|it| self.symptoms.has(it))
            && failure.may_have(self.flaw.as_ref())
    }
}

impl Class {
    pub fn rules_out(self, symptom: Option<&Symptom>) -> bool {
        let is_loss = symptom.is_some_and(Symptom::may_come_from_lost_writes);
        let is_beyond_it = self.spares_data && symptom.is_some_and(|it| !it.is_outage());
        (self.is_promised || is_beyond_it) && !(self.allows_lost_writes && is_loss)
    }
}

impl Policy<'_> {
    /// Whether this fault cannot explain the failure, or the store has promised that it does not.
    pub(super) fn rules_out(&self, fault: &Fault, failure: &Failure) -> bool {
        // A node without memory may have died, and then has the known findings of a kill.
        let milder = Vec::from_iter(fault.milder.iter().map(|it| it.word().to_owned()));
        let is_known = |it: &Entry| it.describes(failure) && it.has_faults_among(milder.iter());
        self.classes.get(fault.class).is_none_or(|class| {
            class.rules_out(failure.symptom.as_ref())
                && (class.is_promised || !self.known.iter().any(is_known))
        })
    }

    pub(super) fn promises(&self, fault: &Fault) -> bool {
        self.classes
            .get(fault.class)
            .is_none_or(|it| it.is_promised)
    }

    /// The smallest plan for a crash may have no calls. It then passes if the store is live. One
    /// for damage may have no read before it, and passes if the node refuses the files.
    pub(super) fn is_passed_by(&self, run: &Run) -> bool {
        let needs_no_data = match &self.guard {
            None => false,
            Some(Guard::Any) => run.purpose == Purpose::Aim,
            // Once the bug is fixed, the operations of a grammar may rightly change no dump.
            Some(Guard::Only(named)) if named.is_of_dumps() => run.exit == Exit::Coverage,
            Some(Guard::Only(named)) => named.is_of_liveness(),
        };
        match run.facts.lack {
            Some(Lack::Data) => needs_no_data,
            Some(Lack::Refusal) => self.guard.is_some(),
            _ => run.exit == Exit::Valid,
        }
    }

    /// A name does not stand for the other variants of its cycle.
    pub(super) fn expects(&self, symptom: &Symptom, run: &Run) -> bool {
        let is_variant = |name: &&String| symptom.is_named(Symptom::anomaly(name, None).name());
        let mut variants = run.anomalies.iter().filter(is_variant);
        self.expected.has(symptom) && variants.all(|it| self.expected.names.contains(it))
    }

    /// The position of the entry for a symptom that came after these faults. The one with the
    /// fewest faults needs the least evidence.
    pub(super) fn entry_for(&self, failure: &Failure, suspects: &[&Fault]) -> Option<usize> {
        let symptom = failure.symptom.as_ref()?;
        let is_guarded = match &self.guard {
            None => false,
            Some(Guard::Any) => true,
            Some(Guard::Only(named)) => named.has(symptom),
        };
        let names = suspects.iter().flat_map(|it| &it.names);
        let fits = |it: &Entry| it.describes(failure) && it.has_faults_among(names.clone());
        let fitting = (0..self.known.len()).filter(|at| !is_guarded && fits(&self.known[*at]));
        fitting.min_by_key(|at| self.known[*at].faults.len())
    }
}
