//! Sends a campaign's shards to a scheduler, and makes one report of their journals.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::{Duration, Instant};

use super::files::{BRIEF, Home, json, read};
use super::{CampaignArgs, cases, command, present};
use crate::backend;
use crate::cli::matrix::{self, Files};
use crate::cli::on::{self, Running};
use crate::cli::{CommandResult, Failure};
use crate::report::campaign::status::StatusLine;
use crate::series::Ending;
use crate::series::campaign::{Campaign, Exploration, Selection, Worker};
use crate::series::gate::engine::{Engine, Job, Work};
use crate::series::gate::journal::Folder;
use crate::series::gate::merge::Part;
use crate::series::gate::shard::Shard;
use crate::series::record::{Builds, DigestKinds};
use crate::text::names::{self, counted};
use crate::verdict::Exit;

pub(super) fn submit(
    args: &CampaignArgs,
    engine: &dyn Engine,
    selection: &Selection,
    home: &Home,
) -> CommandResult {
    let (planned, _) = selection.plan()?;
    let output = &args.output.series;
    let flags = vec![
        "--unjudged".to_owned(),
        format!("--target={}", selection.given.target()),
    ];
    let job = Job {
        name: planned.target.clone(),
        work: Work::Campaign,
        file: home.folder.path().join(BRIEF).display().to_string(),
        // A pod has no other source for the secrets.
        text: crate::text::secret::exposed_in_json(&json(selection)?),
        program: on::program()?,
        args: [flags, args.limits(), args.output.args()].concat(),
        store: home.store.display().to_string(),
        folder: home.folder.clone(),
        resources: args.on.resources.clone(),
        time_limit: Some(args.time_limit),
        known: None,
        secrets: Vec::new(),
        options: Some(selection.given.args().join(" ")),
        builds: Builds::default(),
        tag: on::job_tag(),
    };
    let Some(described) = args.on.described(engine, &job)? else {
        return Ok(Exit::Valid);
    };
    let broken = |error| matrix::broken(&home.folder, error);
    let _held = home.folder.hold_for_job().map_err(broken)?;
    let earlier = if args.resume { Running::earlier(engine, &job)? } else { None };
    home.folder
        .prepare(&cases(&planned), None, args.resume)
        .map_err(broken)?;
    home.claim(selection)?;
    let running = match earlier {
        Some(earlier) => earlier,
        None => Running::submit(engine, &described, &job)?,
    };
    if !output.quiet {
        running.announce();
    }
    let mut status = StatusLine::begin(None, output.quiet);
    let mut exits = Vec::new();
    running.follow(|run| {
        exits.push(run.exit());
        status.set(Exit::tally(&exits));
    })?;
    drop(status);
    let mut campaign = sum_up(selection, home, running.shards())?;
    campaign.command = command::of(selection, Some(args));
    present(&campaign, selection, home, &args.files, output.json)?;
    running.report_incomplete_shards(|it| campaign.silent_shards.contains(it));
    running.exit(campaign.exit(), true)
}

/// The brief that the parts share; `None` if they are of a gate.
pub fn brief_of(parts: &[Part]) -> Result<Option<Selection>, Failure> {
    let briefs = parts
        .iter()
        .map(|it| read::<Selection>(&it.folder.path().join(BRIEF)));
    let mut briefs = briefs.collect::<Result<Vec<_>, _>>()?;
    if briefs
        .iter()
        .map(json)
        .collect::<Result<BTreeSet<_>, _>>()?
        .len()
        > 1
    {
        return Err(Failure::usage(
            "these are shards of different campaigns; give each shard the same options, and the \
             saved state (memory.json) that the last merge wrote",
        ));
    }
    Ok(briefs.pop().flatten())
}

/// Gives the verdict of a campaign whose journals were merged into `folder`.
pub fn merged(
    selection: &Selection,
    store: &Path,
    folder: Folder,
    files: &Files,
    as_json: bool,
) -> CommandResult {
    let home = Home {
        store: store.to_owned(),
        folder,
        shard: None,
    };
    home.claim(selection)?;
    let mut campaign = sum_up(selection, &home, 1)?;
    campaign.command = command::of(selection, None);
    present(&campaign, selection, &home, files, as_json)?;
    Ok(campaign.exit())
}

/// Where the shards of a campaign are merged. `None` if its target file is missing.
pub fn folder_of(selection: &Selection, store: &Path) -> Option<Folder> {
    Home::of(store, selection, None).ok().map(|it| it.folder)
}

/// `shards` is their number, if no journal tells it.
fn sum_up(selection: &Selection, home: &Home, shards: usize) -> Result<Campaign, Failure> {
    let (mut campaign, mut space) = selection.plan().map_err(|error| {
        Failure::usage(format!(
            "{error}; a campaign's report needs the target file, as its shards did"
        ))
    })?;
    campaign.inherit(&home.memory(selection, false)?);
    let earlier = home.earlier(selection)?;
    let workers = Vec::from_iter(earlier.journal.iter().filter_map(Worker::of));
    let kinds = workers
        .iter()
        .map(|it| (it.shard.number(), it.digest_kinds()));
    DigestKinds::check_comparable(kinds).map_err(Failure::usage)?;
    if !backend::build::are_one_build(workers.iter().map(|it| &it.build)) {
        return Err(Failure::usage(
            "the shards have tested different builds of the store; build it once, and give each \
             shard a copy",
        ));
    }
    let backend = backend::of(&campaign.combinations[0].case.outline()?.setting);
    let ablest = workers
        .iter()
        .map(|it| &it.excluded)
        .min_by_key(|it| it.len());
    let excluded = || {
        ablest
            .into_iter()
            .flatten()
            .map(|it| names::intern(it))
            .collect()
    };
    let strategies = selection.fit(backend, excluded, &mut space, &mut campaign)?;
    let exploration = Exploration {
        campaign: &mut campaign,
        space: &space,
        strategies: &strategies,
        seeds: &selection.seeds(),
        passes: selection.passes(),
        until_fails: false,
        watch: &mut |_, _| Ok(()),
        headroom: None,
        started: Instant::now(),
        time_limit: Duration::ZERO,
        shrinks: false,
        worker: Worker::default(),
    };
    exploration.sum_up(earlier);
    let shards = workers.last().map_or(shards, |it| it.shard.count());
    // A few named faults may not be enough for every shard.
    if !campaign.has_run_all_named_faults() {
        let silent = Shard::all(shards).filter(|shard| workers.iter().all(|it| it.shard != *shard));
        campaign.silent_shards = silent.collect();
    }
    let reported = shards - campaign.silent_shards.len();
    campaign.stopped = Some(format!(
        "{reported} of {} reported.",
        counted(shards, "shard")
    ));
    campaign.conclude(Ending::Finished);
    Ok(campaign)
}
