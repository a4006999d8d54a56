//! Decides which runs of an earlier campaign count for this one: those with the same options.
//! The report says how many others there are.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::plan::schedule::PlannedFault;
use crate::series::campaign::cases::matrix::OptionValue;
use crate::series::campaign::cases::sequences::slow_network;
use crate::series::campaign::cases::space::{REPEAT_FACTOR, Space};
use crate::series::campaign::{Campaign, Combination, Strategy};
use crate::series::gate::file::Case;
use crate::series::gate::shard::Shard;
use crate::series::record::{DigestKinds, Record};
use crate::series::spec::{RunSpec, Schedule};
use crate::text::json;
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
    /// Whether it has done all its work with this run; `None` for an older version.
    #[serde(default)]
    has_ended: Option<bool>,
    /// It marks its end even if it is the only shard, which an older version did not.
    #[serde(default)]
    marks_end_alone: bool,
}

/// The field of a search's last [`Note`] that lists its unfinished runs.
pub(super) const UNFINISHED: &str = "unfinished";

/// What a campaign adds to a run's line in the journal, which is all that a pod sends home.
#[derive(Serialize, Deserialize)]
pub(crate) struct Note {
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
            has_ended: Some(false),
            marks_end_alone: true,
            given: space.given.args(),
            excluded: space.excluded.iter().map(ToString::to_string).collect(),
        }
    }

    pub(crate) fn mark_end(mut run: Record) -> Option<Record> {
        *run.campaign
            .as_mut()?
            .get_mut("worker")?
            .get_mut("has_ended")? = true.into();
        Some(run)
    }

    pub(crate) fn digest_kinds(&self) -> DigestKinds {
        let has = |at| {
            self.build
                .split('-')
                .nth(at)
                .is_some_and(|it| !it.is_empty())
        };
        DigestKinds {
            whole: has(0),
            public: has(2),
        }
    }

    /// `None` for a run of an older version.
    pub fn of(run: &Record) -> Option<Worker> {
        json::from_value(run.campaign.as_ref()?.get("worker")?).ok()
    }
}

pub(crate) fn results_in_dir(run: &Record) -> Option<Results> {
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
        let is_marked = |run: &Record| Worker::of(run).is_some_and(|it| it.has_ended == Some(true));
        let unfinished = |run: &Record| Some(run.campaign.as_ref()?[UNFINISHED].as_array()?.len());
        // Of a line that was repeated, the one that says most comes first, and stays.
        journal.sort_by_cached_key(|it| {
            (
                it.started.clone(),
                !is_marked(it),
                std::cmp::Reverse(unfinished(it)),
            )
        });
        journal.retain_mut(|run| {
            let dir = run
                .place()
                .and_then(|it| store.join(it).canonicalize().ok());
            run.dir = dir.map(|it| it.display().to_string());
            seen.insert((run.key(), run.exit_code))
        });
        let mut combinations: Vec<Combination> = Vec::new();
        let mut positions = BTreeMap::new();
        for run in &journal {
            let note = run
                .campaign
                .as_ref()
                .map(json::from_value::<Note>)
                .transpose();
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

    /// The shards that have reported runs, but not their end.
    pub(crate) fn interrupted_shards(&self) -> Vec<Shard> {
        let workers = Vec::from_iter(self.journal.iter().filter_map(Worker::of));
        let count = workers.last().map_or(1, |it| it.shard.count());
        let has_ended = |shard: &Shard| {
            workers
                .iter()
                .filter(|it| it.shard == *shard)
                .filter_map(|it| it.has_ended)
                .max()
        };
        let marks_end = count > 1 || workers.iter().any(|it| it.marks_end_alone);
        Shard::all(count)
            .filter(|it| marks_end && has_ended(it) == Some(false))
            .collect()
    }

    /// Adds the combinations that the campaign lacks. Returns the runs that count, each with the
    /// position of its combination. Fewer strategies or other seeds leave none out.
    pub(crate) fn adopt(self, campaign: &mut Campaign, space: &Space) -> Vec<(usize, Record)> {
        let told = self
            .combinations
            .iter()
            .flat_map(|it| it.runs.iter().map(move |run| (run.key(), it)));
        let told = BTreeMap::from_iter(told);
        let mut runs: Vec<(usize, Record)> = Vec::new();
        let mut left_out = Vec::new();
        for run in self
            .journal
            .into_iter()
            .filter(|it| self.is_final || is_usable(it))
        {
            let failed = run.contrast.as_ref();
            let has_failed_run =
                failed.is_none_or(|of| runs.iter().any(|(_, it)| it.key() == of.of));
            // A pass without its results would hide what its assertions have shown.
            let is_whole =
                run.campaign.is_some() || has_failure(&run) || results_in_dir(&run).is_some();
            let is_wanted =
                is_whole && (has_failed_run || has_failure(&run) && !campaign.has_named_faults);
            let place =
                is_wanted.then(|| place(&run, told.get(&run.key()).copied(), campaign, space));
            match place.flatten() {
                Some(at) => runs.push((at, run)),
                None => left_out.push(run),
            }
        }
        if !left_out.is_empty() {
            campaign.notes.insert(format!(
                "Left out: {} with other options or without results, of which {} had failed.",
                counted(left_out.len(), "earlier run"),
                left_out.iter().filter(|it| has_failure(it)).count()
            ));
        }
        runs
    }
}

fn has_failure(run: &Record) -> bool {
    run.suspect || !run.symptoms().is_empty()
}

/// The others are made again.
fn is_usable(run: &Record) -> bool {
    has_failure(run) || run.harness.is_empty() && run.ok_ops > 0
}

/// The position of the run's combination, which is added if it is missing. `None` if the run had
/// other options. `told` is what the journal or the report says of it.
fn place(
    run: &Record,
    told: Option<&Combination>,
    campaign: &mut Campaign,
    space: &Space,
) -> Option<usize> {
    let is_alike = Worker::of(run).is_some_and(|it| it.given == space.given.args());
    let is_its = |it: &Combination| {
        it.case.name == run.case && (!it.is_drawn() || it.case.seeds.has(run.seed))
    };
    let position = campaign.combinations.iter().position(is_its);
    if is_alike && position.is_some() {
        return position;
    }
    let spec = stored(run, space)?;
    if let Some(at) = position {
        let own = &campaign.combinations[at];
        let may_differ = own.is_drawn() || has_failure(run);
        let planned = RunSpec {
            final_restart: own.case.spec.final_restart,
            ..spec.clone()
        };
        return position
            .filter(|_| planned == own.case.spec || may_differ && could_draw(space, own, &spec));
    }
    let case = Case::new(run.case.clone(), spec, &[run.seed]);
    let mut own = match told {
        Some(told) => Combination {
            case,
            runs: Vec::new(),
            ..told.clone()
        },
        None => untold(case, space),
    };
    // With another memory, the position means another finding.
    own.replays = own.replays.filter(|at| {
        campaign
            .memory
            .findings
            .get(*at)
            .is_some_and(|it| it.seed == run.seed)
    });
    // Faults that the user names count as promised, so no others may join them.
    let is_named = !campaign.has_named_faults || own.replays.is_some() || run.contrast.is_some();
    let fits = is_named
        && space.matrix.workloads.contains(&own.workload)
        && (is_alike || could_draw(space, &own, &own.case.spec));
    campaign.combinations.extend(fits.then_some(own));
    fits.then(|| campaign.combinations.len() - 1)
}

/// The combination of a run that only an older version makes, and that no report lists.
fn untold(case: Case, space: &Space) -> Combination {
    let chosen = case
        .spec
        .options
        .iter()
        .filter(|(name, _)| !space.given.options.contains_key(*name));
    let chosen = Vec::from_iter(chosen.map(|(name, value)| OptionValue::new(name, value)));
    let is_weak = |it: &OptionValue| {
        space
            .target
            .options
            .get(&it.name)
            .is_some_and(|option| option.weak.contains(&it.value))
    };
    let strategy = if chosen.iter().any(is_weak) { Strategy::Control } else { Strategy::Single };
    let fault = case.name.rsplit(", ").next().unwrap_or_default().to_owned();
    let label = Vec::from_iter(chosen.iter().map(OptionValue::to_string)).join(" ");
    Combination {
        setting: Some(label).filter(|it| !it.is_empty()),
        ..Combination::of(strategy, fault, case)
    }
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
        bursts: stored.bursts.clone(),
        skipped_ops: stored.skipped_ops.clone(),
        concurrency: stored.concurrency,
        time_limit: stored.time_limit,
        schedule: stored.schedule.clone(),
        allow_skips: stored.allow_skips,
        sequel: stored.sequel,
        final_restart: stored.final_restart,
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
    use crate::series::campaign::cases::sequences::tests::drafts;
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
        for (number, draft) in drafts(&space, DRAWN).iter().enumerate() {
            combinations.push(space.combination(draft, number, 1));
        }
        for it in &mut combinations {
            it.runs.push(Record {
                case: it.case.name.clone(),
                args: it.case.args.clone(),
                campaign: Some(serde_json::Value::Null),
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
        earlier.adopt(&mut campaign, &space).len()
    }

    #[test]
    #[ignore = "slow: run with `-- --ignored`"]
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
        earlier.journal.truncate(1);
        let args = "--target=etcd|-n|5|--workload=set|--time-limit=9000ms|--rate=40|\
                    --schedule=partition on leader for 5s at 2000ms";
        earlier.journal[0].args = args.split('|').map(str::to_owned).collect();
        assert_eq!(adopted(earlier, "--nodes=5"), 1);
    }
}
