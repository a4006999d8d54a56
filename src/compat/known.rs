//! The methods by which earlier versions matched runs with known findings. They compare only names,
//! whereas the judge also needs the order of events and a contrast run.

use crate::plan::schedule::PlannedFault;
use crate::series::known::{Entry, Known, Tally, names_of};
use crate::series::record::Record;
use crate::verdict::symptom::stored;
use crate::verdict::{Cause, Exit, Symptom};

impl Entry {
    pub fn needs(&self, planned: &PlannedFault) -> bool {
        let names = names_of(planned);
        self.faults
            .iter()
            .any(|needed| names.iter().any(|it| needed.covers(it)))
    }

    pub fn shows_in(&self, run: &Record) -> bool {
        self.has_faults_among(run.faults.iter())
            && run.symptoms().iter().any(|it| self.symptoms.has(it))
    }

    pub fn tally<'a>(&self, runs: impl Iterator<Item = &'a Record>) -> Tally {
        let runs = Vec::from_iter(runs.filter(|it| self.has_faults_among(it.faults.iter())));
        Tally {
            runs: runs.len(),
            shown: runs.iter().filter(|it| self.shows_in(it)).count(),
            ..Tally::of(self)
        }
    }
}

impl Known {
    pub fn find(&self, symptom: &Symptom, run: &Record) -> Option<&Entry> {
        self.0
            .iter()
            .find(|it| it.symptoms.has(symptom) && it.has_faults_among(run.faults.iter()))
    }

    #[deprecated = "use `Expectation::surprise`"]
    pub fn accepts(&self, run: &Record) -> bool {
        let symptoms = run.symptoms();
        !symptoms.is_empty()
            && run.harness.is_empty()
            && !run.suspect
            && symptoms.iter().all(|it| self.find(it, run).is_some())
    }
}

impl Record {
    #[deprecated = "use `Record::symptoms`"]
    pub fn has_exited_at_start(&self) -> bool {
        self.exit() == Exit::Liveness
            && self.cause == Some(Cause::SetupFailed)
            && stored::tells_of_exit(&self.problem())
    }
}
