//! `faultbench gate add`: keeps a failed run as a regression test.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::Args;

use crate::backend::Options;
use crate::cli::series::{FabricArg, jobs};
use crate::cli::shrink::{Shrinking, SymptomOption};
use crate::cli::store_dir::StoreDir;
use crate::cli::{CommandResult, Failure};
use crate::plan::Plan;
use crate::plan::manifest::COPIES;
use crate::report::layout::{counted, field, fields};
use crate::report::shrinking::Searching;
use crate::report::{issue, shrunk};
use crate::series::gate::measured::{self, Measured};
use crate::series::gate::regression::{Added, Addition, Cost, MISSED_MAX};
use crate::series::reruns::runner::{Reruns, StopReason};
use crate::series::shrink::of_run::{self, ShrinkError};
use crate::series::signals;
use crate::text::secret::{self, stored};
use crate::text::shell::typed_path;
use crate::verdict::results::Results;
use crate::verdict::run_dir::RunDir;
use crate::verdict::{Exit, Symptom};

/// The percentage of the time limit that is for shrinking.
const SHRINKING_PERCENT: u32 = 33;

/// Keep a failed run as a regression test of the store
///
/// Looks for a small plan that fails reliably, and measures how often it does. Saves the plan in
/// plans/ beside the gate file, and adds a case that fails until the bug is fixed. The case has
/// enough seeds to miss a returning bug in under 5 % of gates. Use it before you fix the bug.
#[derive(Args)]
#[command(after_help = "\
Examples:
  faultbench gate add
  faultbench gate add store/raft-set/20260101T120000Z-7 --to ci/gate.toml --name lost-vote

Exit codes:
  0    the case was added
  2    the run did not fail again in time, or you pressed Ctrl-C, so nothing was added
  254  the run does not exist or did not fail, or the gate file is invalid")]
pub struct AddArgs {
    /// A run's directory. After a campaign, `latest` is its first finding
    #[arg(value_name = "RUN", default_value = "latest")]
    run: PathBuf,

    #[command(flatten)]
    symptom: SymptomOption,

    /// The gate file, which is created if it is missing
    #[arg(long, default_value = "gate.toml", value_name = "FILE")]
    to: PathBuf,

    /// Name of the case and its plan [default: the target and the symptom]
    #[arg(long)]
    name: Option<String>,

    /// Time limit for the whole command
    #[arg(long, default_value = "5m", value_name = "TIME", value_parser = crate::text::duration::parse)]
    time_limit: Duration,

    #[command(flatten)]
    store: StoreDir,

    /// The network fabric between nodes [default: same as for `faultbench run`]
    #[arg(
        long = "network-mode",
        alias = "fabric",
        value_enum,
        value_name = "KIND"
    )]
    fabric: Option<FabricArg>,

    /// Number of runs at once [default: two per core]
    #[arg(long, short, value_name = "N", value_parser = jobs())]
    jobs: Option<usize>,

    /// Print the result as JSON
    #[arg(long)]
    json: bool,

    /// Do not show progress
    #[arg(long, short)]
    quiet: bool,
}

/// A case on the run's copies would never see a fix.
fn check_tests_own_files(run: &RunDir) -> Result<(), Failure> {
    let setting = Plan::load(&run.plan()).map_err(Failure::usage)?.setting;
    let in_copies = |it: &str| std::path::Path::new(it).iter().any(|part| part == COPIES);
    if in_copies(&setting.target) {
        return Err(Failure::usage(format!(
            "{} uses copies of a target's files; replay it with --target and your own file, and add \
             that run",
            typed_path(run.path())
        )));
    }
    Ok(())
}

pub fn main(args: &AddArgs) -> CommandResult {
    let limit = args
        .time_limit
        .min(Duration::from_millis(crate::plan::TIME_MS_MAX));
    let until = Instant::now() + limit;
    let run = RunDir::named(&args.run, &args.store);
    let results = Results::read(&run.results()).map_err(Failure::usage)?;
    let position = args.symptom.position(&run)?;
    let Some(symptom) = results.symptoms.get(position) else {
        return Err(Failure::usage(format!(
            "{}: the verdict is `{}`; expected a run with a violation, or one that is not live",
            run.path().display(),
            results.verdict.exit().word()
        )));
    };
    let title = format!("{} {symptom}", results.setting.target_name());
    let addition = Addition::to(&args.to, args.name.as_ref().unwrap_or(&title));
    let addition = addition.map_err(Failure::usage)?;
    // The link `latest` may move meanwhile.
    let run = RunDir::open(&run.path().canonicalize().map_err(Failure::usage)?);
    check_tests_own_files(&run)?;
    let measured = args.choose(&run, &results, position, until)?;
    let given = measured.plan.setting.given_text();
    let addition = addition.after(&results, &measured);
    let added = addition.write(measured.plan, symptom.clone(), measured.rate);
    let added = Added {
        variations: measured.variations,
        ..added.map_err(Failure::harness)?
    };
    stored::keep(&args.store, &added.plan, &given).map_err(Failure::harness)?;
    if position == 0 {
        issue::note_case(&run, added.rate);
    }
    crate::cli::print_either(&added, args.json, text);
    for variable in secret::names_in(&given).map(secret::variable) {
        errln!("the plan leaves out a secret; in CI and on other machines, set {variable}");
    }
    Ok(Exit::Valid)
}

fn not_added(message: String) -> Failure {
    Failure {
        exit: Exit::Unknown,
        message,
    }
}

fn interrupted() -> Failure {
    not_added("interrupted; nothing was added".to_owned())
}

fn not_shown(symptom: &Symptom, runs: usize) -> Failure {
    not_added(format!(
        "`{symptom}` did not show again in {}, so nothing was added. If the bug is fixed, undo \
         the fix for this command; if it is rare, leave it to a nightly campaign",
        counted(runs, "run")
    ))
}

impl AddArgs {
    /// Shrinks the run if it has no smallest plan. Returns the plan for the case.
    fn choose(
        &self,
        run: &RunDir,
        failed: &Results,
        position: usize,
        until: Instant,
    ) -> Result<Measured, Failure> {
        let options = Options {
            fabric: self.fabric.map(FabricArg::choice),
            ..Options::default()
        };
        let plan = Plan::load(&run.plan()).map_err(Failure::usage)?;
        if run.is_going_on() {
            return Err(Failure::usage(
                "the run is still being shrunk; wait for that",
            ));
        }
        let mut series = of_run::series(run, &plan, &options, self.jobs)?;
        series.options.forks = None;
        let shrinking = Shrinking {
            symptom: position,
            options: series.options.clone(),
            jobs: self.jobs,
            json: self.json,
            quiet: self.quiet,
        };
        let (file, mut variations) = (run.smallest_of(position), Vec::new());
        if !file.exists() {
            let within = until.saturating_duration_since(Instant::now()) * SHRINKING_PERCENT / 100;
            match shrinking.find(run.path(), within) {
                _ if signals::interrupts().is_ok_and(|it| it.is_requested()) => {
                    return Err(interrupted());
                }
                Ok(shrunk) => variations = shrunk.variations,
                Err(error @ ShrinkError::Broken(_)) => return Err(error.into()),
                Err(ShrinkError::Rare { symptom, runs }) => return Err(not_shown(&symptom, runs)),
                Err(error) => errln!("not shrunk: {error}"),
            }
        }
        let shrunk = file
            .exists()
            .then(|| Plan::load(&file))
            .transpose()
            .map_err(Failure::usage)?;
        if !self.quiet {
            errln!("measuring how often the case fails");
        }
        let (symptom, watch) = (&failed.symptoms[position], Searching::begin(self.quiet));
        let mut reruns = Reruns::of(symptom, Some(failed), series, &watch, until);
        let mut best = measured::choose(&mut reruns, (failed, symptom), shrunk, &plan);
        // The next search removes whatever is left.
        let _ = std::fs::remove_dir_all(run.scratch());
        match reruns.ended {
            Some(StopReason::Interrupted) => return Err(interrupted()),
            Some(StopReason::Broken(problem)) => return Err(Failure::harness(problem)),
            _ if best.rate.shown > 0 => {}
            Some(StopReason::TimeIsUp) => {
                let (symptom, runs) = (symptom.clone(), reruns.runs);
                let problem = ShrinkError::TooSoon { symptom, runs };
                return Err(not_added(format!("nothing was added: {problem}")));
            }
            None => return Err(not_shown(symptom, reruns.runs)),
        }
        variations.retain(|it| !best.variations.contains(it));
        best.variations.splice(..0, variations);
        Ok(best)
    }
}

fn cost_in_words(cost: &Cost) -> String {
    let seconds = |runs: usize| (runs as f64 * cost.run_seconds).ceil();
    let mut text = format!(
        "about {} s in each gate with one job, for {} of {:.1} s",
        seconds(cost.runs),
        counted(cost.runs, "run"),
        cost.run_seconds
    );
    if cost.aimed_runs_max > 0 {
        let more = seconds(cost.aimed_runs_max);
        text += &format!(", and up to {more} s more to aim its trigger again");
    }
    text
}

fn text(added: &Added) -> String {
    let Added {
        name,
        rate,
        repeats,
        ..
    } = added;
    let gate = typed_path(&added.gate);
    let mut out = format!("Added the case {name} to {gate}. It fails until the bug is fixed.\n\n");
    field(&mut out, "symptom", &added.symptom.to_string());
    field(
        &mut out,
        "fails in",
        &format!("{} of {} runs", rate.shown, rate.runs),
    );
    let had = added.needs.in_words();
    let had = had.map(|it| format!("what every measured run had, cause or not: {it}"));
    fields(&mut out, "needs", had);
    fields(&mut out, "note", shrunk::varied(&added.variations));
    let wanted = 100.0 * MISSED_MAX;
    let missed = match added.missed < MISSED_MAX {
        true => format!("which miss a returning bug in under {wanted} % of gates"),
        false => format!(
            "which CANNOT promise {wanted} %: they may miss the bug in {:.0} % of gates",
            (100.0 * added.missed).ceil()
        ),
    };
    field(&mut out, "repeats", &format!("{repeats}, {missed}"));
    field(&mut out, "cost", &cost_in_words(&added.cost));
    let outside = added.absolute.iter().map(|it| {
        format!(
            "{} is outside the project, so other machines need it there",
            typed_path(it)
        )
    });
    fields(&mut out, "warning", outside);
    field(
        &mut out,
        "commit",
        &format!("{gate} {}", typed_path(&added.plan)),
    );
    field(&mut out, "run", &format!("faultbench gate {gate}"));
    out
}
