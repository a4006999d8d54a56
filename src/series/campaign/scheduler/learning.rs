//! Adds a run to the campaign, whether it has just ended or comes from a journal.

use super::{Attempt, Search};
use crate::plan::schedule::PlannedFault;
use crate::series::Ran;
use crate::series::campaign::cases::classes::{ClassId, Cluster, known};
use crate::series::campaign::cases::crash_points::{Ended, RECORDING};
use crate::series::campaign::outcome::findings::{Account, names_in, text_of};
use crate::series::campaign::outcome::operations::Failed;
use crate::series::campaign::planning::RUNS_PER_CORE_MAX;
use crate::series::campaign::scheduler::resume::{Note, results_in_dir};
use crate::series::campaign::{Combination, Earlier, Progress, Strategy, is_decided};
use crate::series::gate::shard::Shard;
use crate::series::judge::{Purpose, Reach, Run, Standing};
use crate::series::record::{Record, record_of};
use crate::series::unplanned::Unplanned;
use crate::text::json;
use crate::verdict::results::Results;
use crate::verdict::weaker::Weaker;
use crate::verdict::{Exit, Symptom};

/// A journal has a key group's requests up to this size. The run's page has the others.
const REQUESTS_BYTES_MAX: usize = 1000;

/// What is known of a run beyond its record.
pub struct Seen {
    pub results: Option<Results>,
    pub faults: Vec<PlannedFault>,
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
            .and_then(|it| json::from_value::<Note>(&it).ok());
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

impl Combination {
    /// Its place in the ledger. An older journal says only which strategy has made it.
    fn path(&self) -> Vec<String> {
        let is_tour = self.strategy.has_points() && self.during.is_none();
        match self.strategy {
            _ if !self.picked.is_empty() => self.picked.clone(),
            strategy if is_tour => vec![strategy.to_string(), RECORDING.to_owned()],
            strategy => vec![strategy.to_string()],
        }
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
            if let Some(it) = &mut explanation.requests
                && it.lines.iter().map(String::len).sum::<usize>() > REQUESTS_BYTES_MAX
            {
                it.lines.clear();
            }
        }
        for report in results.iter_mut().flat_map(|it| &mut it.report) {
            if let Some(groups) = report.figures.get_mut("failed_groups") {
                *groups = groups.as_array().map(Vec::len).into();
            }
            for finding in report.findings.iter_mut().filter(|it| it.is_of_dumps()) {
                for large in ["steps", "expected", "found"] {
                    finding.details[large].take();
                }
            }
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
        for (at, mut run) in earlier.adopt(self.of.campaign, space) {
            let seen = Seen::of_stored(&mut run, &self.of.campaign.combinations[at]);
            runs.push((at, run, seen));
        }
        runs.sort_by(|(.., a), (.., b)| a.after_s.total_cmp(&b.after_s));
        for (at, run, seen) in &runs {
            self.learn(*at, run.clone(), seen);
            self.earlier_s = seen.after_s;
        }
        self.of.campaign.judge();
        self.ledger
            .earlier
            .clone_from(&self.of.campaign.memory.tried);
        for (at, run, seen) in &runs {
            let combination = &self.of.campaign.combinations[*at];
            self.ledger.begin(*at, &combination.path());
            self.settle(*at, run, seen);
        }
    }

    /// Adds a run, which the judge has yet to see.
    pub(super) fn learn(&mut self, at: usize, mut run: Record, seen: &Seen) {
        let results = seen.results.as_ref();
        run.facts = run
            .facts
            .take()
            .or_else(|| Some(run.work_out(&seen.faults, results)));
        let evidence = self.classify(at, &run, seen);
        run.facts = None;
        let campaign = &mut *self.of.campaign;
        let combination = &campaign.combinations[at];
        if combination.strategy != Strategy::Control {
            campaign
                .tolerance
                .learn_start(&combination.case.spec.options, &run);
            campaign.accounts.push(Account {
                record: run.clone(),
                combination: at,
                workload: combination.workload.clone(),
                faults: combination.fault.clone(),
                names: names_in(results),
                of_grammar: results.map(Failed::all_of).unwrap_or_default(),
                weaker: match combination.setting {
                    None => results.and_then(Weaker::of),
                    Some(_) => None,
                },
                during: combination.during.clone(),
                texts: evidence
                    .facts
                    .failures
                    .iter()
                    .map(|it| text_of(it, &run, results))
                    .collect(),
                after_s: seen.after_s,
                has_smallest_plan: results.is_some_and(|it| it.setting.origin.is_some()),
            });
            if let Some(results) = results {
                campaign.tolerance.learn_reactions(
                    &self.of.space.classes,
                    &evidence.facts.faults,
                    results,
                );
                self.count(at, &run, results, seen);
            }
            self.of.campaign.evidence.push(evidence);
        }
        let campaign = &mut *self.of.campaign;
        campaign.combinations[at].runs.push(run);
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
    }

    /// Enters a run that the judge has seen in the ledger.
    pub(super) fn settle(&mut self, at: usize, run: &Record, seen: &Seen) {
        let campaign = &*self.of.campaign;
        let combination = &campaign.combinations[at];
        let key = run.key();
        let is_new = campaign.judgement.findings.iter().any(|finding| {
            let runs = finding.sightings.iter().map(|it| it.run);
            let first = runs
                .filter(|it| campaign.accounts[*it].during == combination.during)
                .min();
            finding.best().standing == Standing::Counts
                && first.is_some_and(|it| campaign.evidence[it].key == key)
        });
        let is_control = combination.strategy == Strategy::Control;
        // A difference spoils only its own key group.
        let has_gone_on = run.exit() == Exit::Safety
            && run.symptoms.iter().all(Symptom::is_difference)
            && !run.symptoms.is_empty();
        // A recording of requests has served its purpose even with too few reads for a verdict.
        let is_own_recording = |it: &Run| it.key == key && it.purpose == Purpose::Recording;
        let has_recorded = run.exit() == Exit::Coverage
            && seen
                .results
                .as_ref()
                .is_some_and(|it| !it.requests.is_empty())
            && campaign.evidence.iter().any(is_own_recording);
        let is_wasted =
            !is_control && !has_recorded && !has_gone_on && !is_new && run.exit() != Exit::Valid;
        // A run that mostly waits still takes the place of another. In virtual time, none waits.
        let cpu_ms = seen.results.as_ref().and_then(|it| it.cpu_ms);
        let least_s = run.seconds / RUNS_PER_CORE_MAX as f64;
        let seconds = cpu_ms.map_or(run.seconds, |it| least_s.max(it as f64 / 1000.0));
        self.ledger.end(at, seconds, is_wasted);
    }

    /// Gives each fault its class, and returns the run as the judge sees it.
    fn classify(&mut self, at: usize, record: &Record, seen: &Seen) -> Run {
        let classes = &self.of.space.classes;
        let target = &self.of.space.target;
        let combination = &mut self.of.campaign.combinations[at];
        let spec = &combination.case.spec;
        let results = seen.results.as_ref();
        let nodes = results
            .map(|it| it.setting.nodes)
            .or(spec.nodes)
            .unwrap_or(target.nodes.default);
        let cluster = Cluster {
            topology: &target.topology(nodes),
            options: &spec.options,
        };
        let mut run = record.for_judge(match combination.replays {
            Some(earlier) => Purpose::Replay(earlier),
            None if combination.records_requests() => Purpose::Recording,
            None => Purpose::Test,
        });
        run.tries_before = combination
            .runs
            .iter()
            .filter(|it| it.seed == record.seed)
            .count();
        run.has_one_node = nodes == 1;
        // An older version of the store may lack a setting that promises more.
        let settings = classes.iter().flat_map(|it| &it.setting);
        let settings = settings.filter(|it| spec.options.get(&it.name) == Some(&it.value));
        run.choices = settings
            .map(ToString::to_string)
            .chain([nodes.to_string()])
            .collect();
        let kill = classes.named(known::KILL);
        combination.classes = [classes.named(known::LOAD)].into();
        for (fault, planned) in run.facts.faults.iter_mut().zip(&seen.faults) {
            let class = classes.of_fault(
                planned,
                results.and_then(|it| record_of(planned, it)),
                &cluster,
            );
            fault.planned_class = class.unwrap_or(ClassId(0)).0;
            fault.class = if fault.is_kill() && !planned.fault.effects().is_plain_kill() {
                kill.0
            } else {
                fault.planned_class
            };
            if fault.reach > Reach::Skipped {
                combination.classes.extend(class);
                combination.classes.extend(fault.kills().then_some(kill));
            }
        }
        for fault in run
            .facts
            .faults
            .iter_mut()
            .filter(|it| Unplanned::with_id(it.id).is_some())
        {
            fault.class = classes.of_family(&fault.word).0;
            fault.planned_class = fault.class;
        }
        combination.is_promised = combination
            .classes
            .iter()
            .all(|it| classes[*it].is_promised);
        run
    }

    /// Adds to what the campaign has exercised.
    fn count(&mut self, at: usize, run: &Record, results: &Results, seen: &Seen) {
        let space = self.of.space;
        let campaign = &mut *self.of.campaign;
        let combination = &campaign.combinations[at];
        if is_decided(run) {
            campaign.exercised.add(run, results, &space.target.log);
        }
        if run.ok_ops > 0 {
            campaign.crash_states.learn_cost(results);
        }
        if let Some(states) = &results.crash_states {
            campaign.crash_states.learn(states, results.setting.nodes);
        }
        if let Some(report) = &results.report {
            campaign.assertions.add(report.assertions());
        }
        if combination.strategy.has_points() {
            let points = &mut campaign.crash_points;
            let before = points.all.len();
            let ended = Ended {
                combination,
                shard: seen.shard,
                run,
                results,
                faults: &seen.faults,
            };
            points.learn(space, &ended);
            // Crash states need only the phases of a recording.
            if self.of.strategies.contains(&Strategy::CrashStates)
                && !self.of.strategies.contains(&combination.strategy)
            {
                points.all.truncate(before);
            }
            campaign.phases = points.phases.listed(space);
            for point in &mut points.all[before..] {
                point.earlier = campaign.memory.tries_of(&point.name());
            }
        }
    }
}
