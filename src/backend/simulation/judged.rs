//! Checks and saves simulated runs.

use std::fs;
use std::io::Cursor;
use std::path::Path;
use std::time::{Instant, SystemTime};

use super::{Simulated, check, simulate_store, store_of};
use faultbench_stores::StoreKind;

use crate::backend::outcome::{self, FinishedRun, Recording};
use crate::plan::Plan;
use crate::report::html::survey::Survey;
use crate::verdict::analysis::Limits;
use crate::verdict::results::{Results, Times};

/// The fabric name in the results.
const NETWORK: &str = "simulated";

/// A simulated run that has been checked but not saved.
pub struct Judged {
    pub plan: Plan,
    pub results: Results,
    pub history: Vec<u8>,
    /// See [`Simulated::trace`].
    pub trace: u64,
    survey: Survey,
}

impl Judged {
    pub fn of(plan: Plan, limits: Limits) -> Result<Judged, String> {
        check(&plan)?;
        Judged::of_store(store_of(&plan.setting.target)?, plan, limits)
    }

    /// Like [`Judged::of`], with a custom store; see [`simulate_store`].
    pub fn of_store(store: &StoreKind, mut plan: Plan, limits: Limits) -> Result<Judged, String> {
        let (started, begun) = (SystemTime::now(), Instant::now());
        plan.setting.simulated = true;
        let Simulated {
            facts,
            crashes,
            ready,
            history,
            trace,
        } = simulate_store(store, plan.clone())?;
        let ran = FinishedRun {
            times: Times::of(&facts, ready, begun),
            harness: facts.heal_failure.clone().into_iter().collect(),
            facts,
            crashes,
            network: NETWORK.to_owned(),
            target_version: None,
        };
        let recorded = Recording {
            input: Box::new(Cursor::new(history.clone())),
            source: format!("the history of seed {}", plan.setting.seed),
        };
        let mut survey = Survey::default();
        let results = ran.judge(plan.setting.clone(), started, recorded, limits, &mut survey);
        Ok(Judged {
            plan,
            results,
            history,
            trace,
            survey,
        })
    }

    /// Saves the run to an ordinary run directory.
    pub fn keep(self, store: &Path) -> Result<Results, String> {
        let dir = outcome::begin(store, &self.plan, SystemTime::now())?;
        let history = dir.history();
        let written = fs::write(&history, &self.history);
        written.map_err(|error| format!("cannot write {}: {error}", history.display()))?;
        outcome::keep(&dir, self.results, self.survey)
    }
}
