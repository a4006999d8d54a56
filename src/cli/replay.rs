//! `faultbench replay`: runs a plan again.

use std::path::{Path, PathBuf};

use clap::{Args, value_parser};

use super::keep::KeepOption;
use super::look::LookOptions;
use super::options::{Offer, RunOptions};
use super::runs::{Runs, Shown, Until};
use super::series::OutputOptions;
use super::{CommandResult, Failure};
use crate::plan::Plan;
use crate::plan::manifest::{COPIES, LeftOut, Manifest, Omission};
use crate::plan::portable::dir_of;
use crate::report::progress;
use crate::series::Job;
use crate::series::journal::RunId;
use crate::series::reruns::again;
use crate::text::clip::escaped;
use crate::verdict::Exit;
use crate::verdict::results::Results;
use crate::verdict::run_dir::RunDir;

/// Repeat an earlier run with the same schedule of operations and faults
///
/// Process scheduling is not part of the plan, so results can differ between runs. Use --runs to
/// see how often a result reproduces. A run in virtual or simulated time repeats exactly.
/// A fault that hit the leader hits the leader again, whichever node that is.
///
/// A run from another place uses its copies of the target's files, and executes their commands.
/// --target, --binary and --image try another build. --with supplies a secret that was left out.
#[derive(Args)]
#[command(after_help = "\
Examples:
  faultbench replay store/latest
  faultbench replay store/raft-bank/20260101T120000Z-7 --runs 10
  faultbench replay store/latest --virtual --kernel-seed 3
  faultbench replay plan.json
  faultbench replay ./their-run --binary etcd=./bin/etcd
  faultbench replay latest --at 12.3s --exec 'n2: ls -l' --signal n2:QUIT")]
pub struct ReplayArgs {
    /// A run's directory, or a plan file
    #[arg(value_name = "RUN", default_value = "latest")]
    run: PathBuf,

    /// Run the plan this many times
    #[arg(long, alias = "times", default_value_t = 1, value_name = "N",
          value_parser = value_parser!(u64).range(1..))]
    runs: u64,

    /// Do not begin with the crash states that have failed in that run
    #[arg(long)]
    afresh: bool,

    #[command(flatten)]
    backend: RunOptions<ReplayArgs>,

    #[command(flatten)]
    output: OutputOptions,

    #[command(flatten)]
    keep: KeepOption,

    #[command(flatten)]
    look: LookOptions,
}

impl Offer for ReplayArgs {
    const HAS_TARGET_ARGUMENT: bool = false;

    fn offers(option: &str) -> bool {
        [
            "virtual",
            "kernel-seed",
            "target",
            "with",
            "binary",
            "upgrade-to",
            "reference",
            "image",
        ]
        .contains(&option)
    }
}

pub fn main(args: ReplayArgs) -> CommandResult {
    let mut options = args.output.options(progress::for_stderr);
    options.keeper = args.keep.keeper();
    let named = RunDir::named(&args.run, &args.output.series.store);
    let run = Some(named).filter(|run| !args.run.is_file() && run.path().is_dir());
    let path = run.as_ref().map_or(args.run, RunDir::plan);
    let backend = args.backend.spec()?;
    let plan = backend.moved(Plan::load(&path).map_err(Failure::usage)?);
    let home = RunDir::open(dir_of(&path));
    let missing = if backend.target.is_none() {
        say_what_is_used(&home, &plan)
    } else {
        Vec::new()
    };
    if missing.iter().any(|it| it.kind == Omission::Code) {
        return Err(ask_for(
            &missing,
            &home,
            "the replay needs files that were left out",
        ));
    }
    let results = Results::read(&home.results());
    let plan = match &results {
        Ok(results) if run.is_some() => again::aimed(plan, results),
        _ => plan,
    };
    let expected = results.map(|it| it.verdict.exit());
    let plan = backend
        .rebuilt(plan)
        .map_err(|error| Failure::usage(error.to_string()))?;
    options.original = run.as_ref().and_then(|it| it.path().canonicalize().ok());
    let counted = options
        .original
        .clone()
        .filter(|_| !args.afresh && backend.virtual_time.is_none());
    let original = run.filter(|_| backend.virtual_time.is_none());
    if let Some(looked) = args.look.carry_out(&plan, original.as_ref(), &options) {
        return looked;
    }
    options.replayed = original
        .filter(|_| !args.afresh)
        .and_then(|it| it.path().canonicalize().ok());
    let job = |plan: Plan| Job::drawn(RunId::of_seed(plan.setting.seed), |_| Ok(plan));
    let runs = Runs {
        like: plan.clone(),
        jobs: &mut std::iter::repeat_n(plan, args.runs as usize).map(job),
        count: args.runs,
        shown: Shown::All,
        original: counted.as_deref().map(RunDir::open),
    };
    let exit = runs.carry_out(&Until::default(), options, &args.output.series)?;
    if exit == Exit::Liveness && expected.is_ok_and(|it| it != exit) && !missing.is_empty() {
        let problem =
            "this failure is not the original one, and may come from files that were left out";
        return Err(ask_for(&missing, &home, problem));
    }
    Ok(exit)
}

fn ask_for(missing: &[LeftOut], run: &RunDir, problem: &str) -> Failure {
    let names = Vec::from_iter(missing.iter().map(|it| escaped(&it.what))).join(", ");
    let copies = run.path().join(COPIES);
    Failure::usage(format!(
        "{problem}; put your own {names} into {}, or pass --target",
        copies.display()
    ))
}

/// Explains a replay that uses the copies, since it may fail for lack of a file. Returns the
/// files that it lacks.
fn say_what_is_used(run: &RunDir, plan: &Plan) -> Vec<LeftOut> {
    let copies = run.path().canonicalize().unwrap_or_default().join(COPIES);
    let setting = &plan.setting;
    let mut used = [&setting.target]
        .into_iter()
        .chain(setting.program.iter().map(|it| &it.dir));
    let manifest = Manifest::read(run.path()).ok().flatten();
    let Some(manifest) = manifest.filter(|_| used.any(|it| Path::new(it).starts_with(&copies)))
    else {
        return Vec::new();
    };
    errln!("using the run's own files in {}", copies.display());
    for it in &manifest.left_out {
        errln!(
            "  left out: {}",
            escaped(&format!("{}: {}", it.what, it.why))
        );
    }
    manifest.missing(run.path()).cloned().collect()
}
