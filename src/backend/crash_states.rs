//! Tries the crash states of a run that has ended.
//!
//! `search` picks the states, and `trial` recovers the store on one of them. Its `story` is the
//! history up to the crash, followed by the reads after it. If a state fails, its story becomes the
//! run's history, so that the verdict, the page and shrinking treat it like any power cut.

mod account;
mod search;
mod session;
mod story;
mod trial;

use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::sync::Arc;

use faultbench_workloads::{Call, Driver};

use super::cluster::Cluster;
use super::outcome::FinishedRun;
use crate::faults::crash_states::{CrashStates, FAMILY, Variant};
use crate::faults::evidence::Evidence;
use crate::faults::{LOSE_DISK, POWER, STRICT_POWER, UPGRADE, corrupt_file};
use crate::plan::{Plan, Setting};
use crate::runner::Malformed;
use crate::runner::faults::FaultRecord;
use crate::runner::stop::Stop;
use crate::targets::description::Description;
use crate::topology::node::NodeId;
use crate::verdict::analysis::Limits;
use crate::verdict::run_dir::{RunDir, cannot_write};
use search::{Found, Search};
use story::Story;
use trial::{Problem, Trials};

/// What the plan asks for.
pub fn asked(plan: &Plan) -> Option<CrashStates> {
    plan.faults
        .iter()
        .find_map(|it| it.fault.action.crash_states())
}

/// Fails if the plan asks for crash states, and cannot have them.
pub fn check(plan: &Plan, target: &Description) -> Result<(), String> {
    let Some(asked) = asked(plan) else {
        return Ok(());
    };
    let workload = plan.setting.workload().map_err(|error| error.to_string())?;
    let shows_state = |it: &Call| it.is_read() && !it.is_stream() || *it == Call::Drain;
    let reads = workload.final_reads(1);
    let mut faults = plan.faults.iter().map(|it| &it.fault);
    let changing = [
        &POWER,
        &STRICT_POWER,
        &LOSE_DISK,
        &corrupt_file::FAMILY,
        &UPGRADE,
    ]
    .map(|it| it.name);
    let problem = if plan.setting.nodes > 1 {
        "a single node; pass --nodes 1".to_owned()
    } else if target.defines(FAMILY.name) {
        "its name, which the target file has taken; rename that fault or maintenance".to_owned()
    } else if target.has_containers() {
        "a node that is not a container".to_owned()
    } else if workload.driver() != Driver::Client
        || reads.is_empty()
        || !reads.iter().all(shows_state)
    {
        "a workload whose final reads show the data, such as `set`".to_owned()
    } else if let Some(other) = faults.find(|it| {
        changing.contains(&it.family()) || it.action.crash_states().is_some_and(|it| it != asked)
    }) {
        format!("a run without `{}`", other.action)
    } else {
        return Ok(());
    };
    Err(format!("{} needs {problem}", FAMILY.name))
}

pub struct Recording {
    pub asked: CrashStates,
    /// It has stopped.
    pub cluster: Arc<Cluster>,
    pub setting: Setting,
    pub dir: RunDir,
    pub limits: Limits,
    pub stop: Stop,
}

impl Recording {
    /// Must run on a thread in the clients' network.
    pub async fn try_states(self, mut run: FinishedRun) -> Result<FinishedRun, String> {
        let facts = &run.facts;
        let is_sound = facts.has_recovered()
            && run.crashes.is_empty()
            && facts.client_broken.is_none()
            && facts.malformed.is_none()
            && !facts.interrupted;
        let Some((trace, zero)) = self.cluster.take_trace().zip(facts.zero) else {
            return Ok(run);
        };
        let ids = facts.faults.iter().map(|it| it.id + 1);
        let story = Story::of_run(
            self.dir.read_history()?,
            zero,
            ids.max().unwrap_or(0),
            &facts.faults,
            self.asked.variant,
        );
        let trials = Trials::new(&self)?;
        let is_sound = is_sound && !trials.is_violated(&story)?;
        let Some(load) = story.load().filter(|_| is_sound) else {
            let reason = "the run did not pass even without a crash".to_owned();
            set_evidence(&mut run, &Evidence::Skipped { reason });
            return Ok(run);
        };
        let mut search = Search::new(&self, trials);
        let warning = trace
            .cut
            .as_ref()
            .map(|it| format!("the recording of the disk ended early: {}", it.why));
        search.tally.warnings.extend(warning);
        tokio::select! {
            biased;
            () = self.stop.requested() => run.facts.interrupted = true,
            done = search.carry_out(&trace, &story, load) => done?,
        }
        self.conclude(search, run)
    }

    /// Adds what the search has found to the run.
    fn conclude(&self, search: Search<'_>, mut run: FinishedRun) -> Result<FinishedRun, String> {
        let Search {
            mut tally,
            found,
            mut symptoms,
            mut trials,
            ..
        } = search;
        trials.retire();
        tally.warnings.append(&mut trials.warnings);
        if let Some(ending) = trials.stray_failure.take() {
            tally.fails_without_loss &= self.asked.variant == Variant::Kills;
            run.crashes = ending.crashes;
            run.failure_output = ending.failure_output;
        }
        // This uncovers the node's directory.
        drop(trials);
        tally.ended_early |= run.facts.interrupted;
        set_evidence(&mut run, &tally.evidence());
        symptoms.retain(|it| {
            found
                .iter()
                .all(|found| !found.failure.symptoms.contains(it))
        });
        if let Some(account) = &mut tally.account {
            account.extend(
                symptoms
                    .iter()
                    .map(|it| format!(" Another state failed with `{it}`.")),
            );
        }
        run.further_symptoms = symptoms;
        run.facts.crash_states = Some(tally);
        if let Some(found) = found {
            self.adopt(found, &mut run)?;
        }
        Ok(run)
    }

    /// Makes the run end as it would have with this crash.
    fn adopt(&self, found: Found, run: &mut FinishedRun) -> Result<(), String> {
        let Found { failure, image } = found;
        self.cluster.put_files(&image)?;
        let history = self.dir.history();
        let replaced = fs::rename(&history, self.dir.recording())
            .and_then(|()| fs::write(&history, failure.story.lines()));
        replaced.map_err(|error| cannot_write(&history, &error))?;
        for (path, text) in &failure.logs {
            let append = || -> io::Result<()> {
                OpenOptions::new()
                    .append(true)
                    .create(true)
                    .open(path)?
                    .write_all(text.as_bytes())
            };
            append().map_err(|error| cannot_write(path, &error))?;
        }
        let faults = &mut run.facts.faults;
        let own = faults.iter().find(|it| it.family == FAMILY.name).cloned();
        let crashes = &failure.story.crashes;
        let crash_ns = crashes.first().map(|it| it.at_ns);
        faults.retain(|it| it.family != FAMILY.name && it.was_injected() && it.begin_ns < crash_ns);
        faults.extend(crashes.iter().filter_map(|crash| {
            Some(FaultRecord {
                id: crash.id,
                what: crash.what.clone(),
                begin_ns: Some(crash.at_ns),
                end_ns: Some(crash.at_ns),
                stopped: vec![NodeId(0)],
                discarded: Vec::from_iter(crash.discarded.clone()),
                ..own.clone()?
            })
        }));
        // These tell of the time after the crash.
        run.facts.disks.reactions.clear();
        run.facts.recovery.clear();
        run.facts.injections.retain(|it| Some(it.end) < crash_ns);
        run.times.recovery = None;
        match failure.problem {
            Problem::Violation => {}
            Problem::Malformed(first) => run.facts.malformed = Some(Malformed { count: 1, first }),
            Problem::Crash(ending) => {
                run.crashes = ending.crashes;
                run.failure_output = ending.failure_output;
            }
            Problem::NoStart { why, output } => {
                run.facts.setup_failed = Some(why);
                run.failure_output = output;
            }
        }
        Ok(())
    }
}

fn set_evidence(run: &mut FinishedRun, evidence: &Evidence) {
    let own = run
        .facts
        .faults
        .iter_mut()
        .filter(|it| it.family == FAMILY.name);
    own.for_each(|it| it.evidence = evidence.clone());
}
