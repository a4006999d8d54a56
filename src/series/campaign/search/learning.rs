//! Adds a run to the campaign, whether it has just ended or comes from a journal.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::{Attempt, Search};
use crate::plan::schedule::PlannedFault;
use crate::series::Ran;
use crate::series::campaign::classes::Cluster;
use crate::series::campaign::findings::Struck;
use crate::series::campaign::resume::{Note, results_in_dir};
use crate::series::campaign::{Combination, Earlier, Progress, Strategy, is_decided};
use crate::series::gate::shard::Shard;
use crate::series::record::Record;
use crate::verdict::results::Results;

/// After this many sequences, the swarm begins again with its first kinds of run.
const SEQUENCES_PER_CYCLE: usize = 1000;

/// What is known of a run beyond its record.
pub struct Seen {
    pub results: Option<Results>,
    faults: Vec<PlannedFault>,
    shard: Shard,
    after_s: f64,
}

impl From<Note> for Seen {
    fn from(note: Note) -> Seen {
        Seen {
            results: note.results,
            faults: note.faults,
            shard: note.worker.shard,
            after_s: note.after_s,
        }
    }
}

impl Seen {
    fn of_stored(run: &mut Record, combination: &Combination) -> Seen {
        let note = run
            .campaign
            .take()
            .and_then(|it| Note::deserialize(it).ok());
        let mut seen = note.map(Seen::from).unwrap_or_else(|| Seen {
            results: results_in_dir(run),
            faults: combination
                .case
                .spec
                .outline(run.seed)
                .map_or(Vec::new(), |it| it.faults),
            shard: Shard::default(),
            after_s: 0.0,
        });
        if let Some((results, dir)) = seen.results.as_mut().zip(run.dir.clone()) {
            results.dir = dir;
        }
        seen
    }
}

impl Search<'_> {
    pub(super) fn note(&self, attempt: &Attempt, ran: &Ran) -> Note {
        let mut results = ran.fresh().map(|it| Results {
            statistics: None,
            ..it.results.clone()
        });
        for explanation in results.iter_mut().flat_map(|it| &mut it.explanations) {
            explanation.operations.clear();
            explanation.unusual_lines.clear();
        }
        let planned = || {
            attempt
                .case
                .spec
                .outline(attempt.seed)
                .map_or(Vec::new(), |it| it.faults)
        };
        Note {
            worker: self.of.worker.clone(),
            combination: Combination {
                runs: Vec::new(),
                ..self.of.campaign.combinations[attempt.at].clone()
            },
            after_s: self.after_s(),
            faults: ran
                .fresh()
                .map_or_else(planned, |it| it.plan.faults.clone()),
            results,
        }
    }

    pub(super) fn resume(&mut self, earlier: Earlier) {
        let space = self.of.space;
        let mut runs = Vec::new();
        let mut tries = BTreeMap::<_, usize>::new();
        for (at, mut run) in earlier.adopt(self.of.campaign, space, self.of.strategies) {
            *tries.entry((at, run.seed)).or_default() += 1;
            let seen = Seen::of_stored(&mut run, &self.of.campaign.combinations[at]);
            runs.push((at, run, seen));
        }
        runs.sort_by(|(.., a), (.., b)| a.after_s.total_cmp(&b.after_s));
        for (at, run, seen) in runs {
            let is_single = !self.of.campaign.combinations[at].is_drawn();
            if (is_single || run.has_exited_at_start()) && tries[&(at, run.seed)] == 1 {
                self.repeat_if_thin(at, &run, seen.results.as_ref());
            }
            self.learn(at, run, &seen);
            self.earlier_s = seen.after_s;
        }
        let campaign = &mut *self.of.campaign;
        campaign.answer();
        self.first_cases = campaign.tolerance.first_cases(&space.classes);
        self.first_cases.retain(|class| campaign.shard.has(class.0));
        let count = |strategy| {
            let all = campaign.combinations.iter();
            all.filter(|it| it.strategy == strategy && it.during.is_none())
                .count()
        };
        let swarms = count(Strategy::Swarm);
        campaign.crash_states.turns = count(Strategy::CrashStates);
        for strategy in [Strategy::CrashPoints, Strategy::Requests] {
            campaign
                .crash_points
                .resume_after_recordings(strategy, count(strategy));
        }
        self.swarms_left = self.swarms_left.saturating_sub(swarms);
        // Seeds that the user names give the same sequences in every campaign.
        let before = self
            .of
            .passes
            .map_or(campaign.memory.sequences % SEQUENCES_PER_CYCLE, |_| 0);
        self.swarm.skip(space, before + swarms);
    }

    /// Returns whether the run shows a promised symptom in a new activity.
    pub(super) fn learn(&mut self, at: usize, run: Record, seen: &Seen) -> bool {
        self.classify(at, &run, seen);
        let counts = self.of.campaign.combinations[at].strategy != Strategy::Control;
        let results = seen.results.as_ref();
        if let Some(results) = results.filter(|_| counts) {
            self.count(at, &run, results, seen);
        }
        let campaign = &mut *self.of.campaign;
        let combination = &mut campaign.combinations[at];
        let is_new = counts
            && run.is_finding()
            && campaign
                .findings
                .add(combination, (&run, results), seen.after_s, &campaign.known);
        if !is_new && run.is_finding() {
            campaign.crash_points.note_repeat(combination);
        }
        combination.runs.push(run);
        self.blame_exits_at_start(at, seen.after_s);
        let campaign = &mut *self.of.campaign;
        campaign.progress.push(Progress {
            after_s: seen.after_s,
            runs: campaign.runs().count(),
            crash_points: campaign.crash_points.tried(),
            log_messages: campaign
                .exercised
                .log_messages
                .last()
                .copied()
                .unwrap_or_default(),
        });
        is_new && campaign.combinations[at].is_promised
    }

    fn classify(&mut self, at: usize, run: &Record, seen: &Seen) {
        let classes = &self.of.space.classes;
        let target = &self.of.space.target;
        let campaign = &mut *self.of.campaign;
        let combination = &mut campaign.combinations[at];
        let spec = &combination.case.spec;
        let results = seen.results.as_ref();
        let nodes = results.map(|it| it.setting.nodes).or(spec.nodes);
        let cluster = Cluster {
            topology: &target.topology(nodes.unwrap_or(target.nodes.default)),
            options: &spec.options,
        };
        let records = results.map(|it| &it.faults[..]);
        combination.classes = classes.of_run(&seen.faults, records, &cluster);
        combination.is_promised = combination
            .classes
            .iter()
            .all(|it| classes[*it].is_promised);
        let struck = seen.faults.iter().filter_map(|planned| {
            let record = records?
                .iter()
                .find(|it| it.id == planned.id && it.was_injected())?;
            Some(Struck::of(
                planned,
                classes.of_fault(planned, Some(record), &cluster),
                cluster.topology,
            ))
        });
        combination.struck = struck.collect();
        if combination.strategy != Strategy::Control {
            // The fault with which a run records requests proves nothing.
            let is_recording = combination.records_requests();
            campaign.tolerance.learn(
                classes,
                &cluster,
                (run, results.filter(|_| !is_recording), &seen.faults),
            );
            self.repeats.learn(spec, run, campaign.known.accepts(run));
        }
    }

    /// Adds to what the campaign has exercised.
    fn count(&mut self, at: usize, run: &Record, results: &Results, seen: &Seen) {
        let space = self.of.space;
        let campaign = &mut *self.of.campaign;
        let combination = &campaign.combinations[at];
        if combination.replays.is_none() {
            let failed = self
                .failed_starts
                .entry(results.setting.nodes)
                .or_insert(Some(0));
            *failed = failed.filter(|_| run.ok_ops == 0).map(|failed| failed + 1);
        }
        if is_decided(run) {
            campaign.exercised.add(run, results, &space.target.log);
        }
        if let Some(states) = &results.crash_states {
            campaign.crash_states.learn(states);
        }
        if let Some(report) = &results.report {
            campaign.assertions.add(at, report.assertions());
        }
        if combination.strategy.has_points() {
            let points = &mut campaign.crash_points;
            let before = points.all.len();
            points.learn(space, seen.shard, combination, (run, results, &seen.faults));
            for point in &mut points.all[before..] {
                point.earlier = campaign.memory.tries_of(&point.name());
            }
        }
    }

    /// A node may refuse its settings. Once they have served, an exit at the start is a finding.
    fn blame_exits_at_start(&mut self, at: usize, after_s: f64) {
        let campaign = &mut *self.of.campaign;
        let spec = campaign.combinations[at].case.spec.clone();
        let is_alike = |it: &Combination| {
            let other = &it.case.spec;
            it.strategy != Strategy::Control
                && other.nodes == spec.nodes
                && other.options == spec.options
                && other.workload == spec.workload
        };
        let alike = Vec::from_iter(campaign.combinations.iter_mut().filter(|it| is_alike(it)));
        let has_served = alike.iter().flat_map(|it| &it.runs).any(|it| it.ok_ops > 0);
        let is_open = |it: &&mut Record| it.has_exited_at_start() && !it.is_finding();
        for combination in alike.into_iter().filter(|_| has_served) {
            while let Some(run) = combination.runs.iter_mut().find(is_open) {
                run.should_have_started = true;
                let run = run.clone();
                // No fault had come yet, whatever its other runs had.
                let unharmed = Combination {
                    is_promised: true,
                    classes: combination.classes.first().copied().into_iter().collect(),
                    struck: Vec::new(),
                    ..combination.clone()
                };
                campaign
                    .findings
                    .add(&unharmed, (&run, None), after_s, &campaign.known);
            }
        }
    }
}
