//! Decides which runs of an earlier campaign count for this one: those with the same options.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::matrix::OptionValue;
use super::space::{REPEAT_FACTOR, Space};
use super::swarm::slow_network;
use super::{Campaign, Combination, Strategy};
use crate::plan::schedule::PlannedFault;
use crate::series::gate::file::Case;
use crate::series::gate::shard::Shard;
use crate::series::journal::Records;
use crate::series::record::Record;
use crate::series::spec::{RunSpec, Schedule};
use crate::text::names::counted;
use crate::verdict::results::Results;
use crate::verdict::run_dir::RunDir;

/// The process that has made a run.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Worker {
    /// The number of campaigns before its own.
    pub campaigns: u32,
    pub shard: Shard,
    /// See [`super::build_of`].
    pub build: String,
    /// The user's options.
    pub given: Vec<String>,
    /// The fault families that its host lacks.
    pub excluded: Vec<String>,
}

/// What a campaign adds to a run's line in the journal, which is all that a pod sends home.
#[derive(Serialize, Deserialize)]
pub(super) struct Note {
    pub worker: Worker,
    pub combination: Combination,
    pub after_s: f64,
    pub faults: Vec<PlannedFault>,
    /// Without statistics and examples.
    pub results: Option<Results>,
}

/// What a stopped campaign or its shards have left in the store.
#[derive(Default)]
pub struct Earlier {
    pub journal: Vec<Record>,
    /// Only the drawn ones are needed.
    pub combinations: Vec<Combination>,
    /// No run will be made again, so those without a verdict count too.
    pub is_final: bool,
}

impl Worker {
    pub fn new(campaign: &Campaign, space: &Space, build: String) -> Worker {
        Worker {
            campaigns: campaign.memory.campaigns,
            shard: campaign.shard,
            build,
            given: space.given.args(),
            excluded: space.excluded.iter().map(ToString::to_string).collect(),
        }
    }

    /// `None` for a run of an older version.
    pub fn of(run: &Record) -> Option<Worker> {
        Worker::deserialize(run.campaign.as_ref()?.get("worker")?).ok()
    }
}

pub(super) fn results_in_dir(run: &Record) -> Option<Results> {
    Results::read(&RunDir::open(Path::new(run.dir.as_ref()?)).results()).ok()
}

impl Earlier {
    /// Older versions have their combinations only in their report.
    pub fn new(
        mut journal: Vec<Record>,
        reported: Vec<Combination>,
        store: &Path,
    ) -> Result<Earlier, String> {
        let mut seen = BTreeSet::new();
        journal.retain_mut(|run| {
            let dir = run
                .place()
                .and_then(|it| store.join(it).canonicalize().ok());
            run.dir = dir.map(|it| it.display().to_string());
            // A pass without its results would hide what its assertions have shown.
            let is_whole =
                run.campaign.is_some() || run.is_finding() || results_in_dir(run).is_some();
            is_whole && seen.insert((run.case.clone(), run.seed, run.started.clone()))
        });
        let mut combinations: Vec<Combination> = Vec::new();
        let mut positions = BTreeMap::new();
        for run in &journal {
            let note = run.campaign.as_ref().map(Note::deserialize).transpose();
            let note = note.map_err(|error| format!("invalid record of {}: {error}", run.case))?;
            let has_it = |it: &&Combination| {
                it.runs
                    .iter()
                    .any(|it| (&it.case, it.seed) == (&run.case, run.seed))
            };
            let in_report = || reported.iter().find(has_it).cloned();
            if let Some(combination) = note.map(|it| it.combination).or_else(in_report) {
                let at = *positions.entry((&run.case, run.seed)).or_insert_with(|| {
                    combinations.push(Combination {
                        runs: Vec::new(),
                        ..combination
                    });
                    combinations.len() - 1
                });
                combinations[at].runs.push(run.clone());
            }
        }
        Ok(Earlier {
            journal,
            combinations,
            is_final: false,
        })
    }

    /// Adds the drawn combinations that still count to the campaign. Returns the runs that do, each
    /// with the position of its combination.
    pub(super) fn adopt(
        self,
        campaign: &mut Campaign,
        space: &Space,
        strategies: &[Strategy],
    ) -> Vec<(usize, Record)> {
        let mut runs = Vec::new();
        let mut with_other_options = 0;
        let is_usable = |run: &Record| self.is_final || is_usable(run);
        let is_alike =
            |run: &Record| Worker::of(run).is_some_and(|it| it.given == space.given.args());
        for (at, single) in campaign.combinations.iter().enumerate() {
            let case = &single.case;
            let mut records = Records::default();
            for run in self.journal.iter().filter(|run| run.case == case.name) {
                if is_alike(run) && case.seeds.has(run.seed) && is_usable(run) {
                    runs.push((at, run.clone()));
                } else if stored(run, space).is_some_and(|spec| spec == case.spec) {
                    let args = case.args.clone();
                    records.add(Record {
                        args,
                        ..run.clone()
                    });
                }
            }
            let usable = records.of(case).into_iter().filter(|run| is_usable(run));
            runs.extend(usable.map(|run| (at, run.clone())));
        }
        let remembered = campaign.memory.findings.len();
        let is_wanted = |it: &Combination| {
            it.is_drawn()
                && (strategies.contains(&it.strategy)
                    || it.replays.is_some_and(|at| at < remembered))
                && space.matrix.workloads.contains(&it.workload)
        };
        for mut drawn in self.combinations.into_iter().filter(is_wanted) {
            let before = runs.len();
            for run in std::mem::take(&mut drawn.runs)
                .into_iter()
                .filter(is_usable)
            {
                let Some(spec) = stored(&run, space)
                    .filter(|it| is_alike(&run) || could_draw(space, &drawn, it))
                else {
                    with_other_options += 1;
                    continue;
                };
                drawn.case = Case::new(run.case.clone(), spec, &[run.seed]);
                runs.push((campaign.combinations.len(), run));
            }
            campaign
                .combinations
                .extend((runs.len() > before).then_some(drawn));
        }
        if with_other_options > 0 {
            let runs = counted(with_other_options, "earlier run");
            campaign
                .notes
                .insert(format!("Left out: {runs} with other options."));
        }
        runs
    }
}

fn is_usable(run: &Record) -> bool {
    let has_evidence = run.is_finding() || run.suspect || run.has_exited_at_start();
    has_evidence || run.harness.is_empty() && run.ok_ops > 0
}

/// The options of a stored run, however they were spelled. `None` if they no longer fit the target.
fn stored(run: &Record, space: &Space) -> Option<RunSpec> {
    let mut spec = RunSpec::parse(&run.args).ok()?;
    spec.schedule = spec.script(&space.target).ok()?.map(Schedule::Entries);
    Some(spec.spelled())
}

/// Whether this campaign would make the same run if its strategies made the same choices.
fn could_draw(space: &Space, drawn: &Combination, stored: &RunSpec) -> bool {
    let label = format!(" {} ", drawn.setting.as_deref().unwrap_or_default());
    let settings = stored
        .options
        .iter()
        .map(|(name, value)| OptionValue::new(name, value));
    let settings = Vec::from_iter(settings.filter(|it| label.contains(&format!(" {it} "))));
    let of_repeat = space
        .given
        .recovery_deadline_of(&space.target)
        .saturating_mul(REPEAT_FACTOR);
    let options = space.matrix.with(&drawn.workload, &settings);
    let weaker = space.weaker_models(&drawn.workload, &options);
    let chosen = RunSpec {
        workload: stored.workload.clone(),
        // Earlier versions held every setting to the target's own promise.
        consistency: if stored.consistency == weaker { weaker } else { Vec::new() },
        options,
        nodes: stored.nodes.filter(|it| space.sizes().contains(it)),
        rate: stored.rate,
        concurrency: stored.concurrency,
        time_limit: stored.time_limit,
        schedule: stored.schedule.clone(),
        allow_skips: stored.allow_skips,
        network: stored.network.filter(|it| *it == slow_network()),
        recovery_deadline: stored.recovery_deadline.filter(|it| *it == of_repeat),
        virtual_time: space
            .given
            .virtual_time
            .as_ref()
            .and(stored.virtual_time.clone()),
        ..RunSpec::default()
    };
    space.given.clone().over(chosen) == *stored
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::series::campaign::swarm::Swarm;
    use crate::series::campaign::swarm::tests::lessons;
    use crate::series::record::tests::record;
    use crate::verdict::Exit;

    const DRAWN: usize = 12;

    fn space(options: &str) -> Space {
        let args = Vec::from_iter(["-t", "etcd"].into_iter().chain(options.split_whitespace()));
        Space::of_options(&args, &[])
    }

    /// A campaign that has run one single fault, and `DRAWN` mixes.
    fn earlier(options: &str) -> Earlier {
        let space = space(options);
        let mut combinations = vec![space.singles(&[1]).remove(0)];
        let mut swarm = Swarm::default();
        for number in 0..DRAWN {
            let draft = swarm.draw(&space, &lessons(&space), number as u64);
            combinations.push(space.combination(&draft.unwrap(), number, 1));
        }
        for it in &mut combinations {
            it.runs.push(Record {
                case: it.case.name.clone(),
                args: it.case.args.clone(),
                ..record(Exit::Valid, &[])
            });
        }
        let journal = combinations.iter().map(|it| it.runs[0].clone()).collect();
        Earlier {
            journal,
            combinations,
            is_final: false,
        }
    }

    fn adopted(earlier: Earlier, options: &str) -> usize {
        let space = space(options);
        let mut campaign = Campaign {
            combinations: space.singles(&[1]),
            ..Campaign::default()
        };
        earlier
            .adopt(&mut campaign, &space, &[Strategy::Swarm])
            .len()
    }

    #[test]
    fn runs_count_only_for_the_same_options() {
        for options in [
            "--with reads=serializable",
            "--binary etcd=./old",
            "--virtual",
            "--nodes 4",
            "--network wan",
            "--op-timeout 9s",
            "--recovery-deadline 1h",
        ] {
            assert_eq!(adopted(earlier(options), options), DRAWN + 1, "{options}");
            assert_eq!(adopted(earlier(options), ""), 0, "{options} dropped");
            assert_eq!(adopted(earlier(""), options), 0, "{options} added");
        }
    }

    #[test]
    fn the_spelling_of_stored_options_does_not_matter() {
        let mut earlier = earlier("--nodes=5");
        earlier.combinations.clear();
        let args = "--target=etcd|-n|5|--workload=set|--time-limit=9000ms|--rate=40|\
                    --schedule=partition on leader for 5s at 2000ms";
        earlier.journal[0].args = args.split('|').map(str::to_owned).collect();
        assert_eq!(adopted(earlier, "--nodes=5"), 1);
    }
}
