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
use crate::report::layout::{field, fields};
use crate::series::Series;
use crate::series::gate::regression::{Added, Addition, MISSED_MAX, Rate, with_needed_faults};
use crate::series::shrink::of_run::{self, ShrinkError};
use crate::text::secret::{self, stored};
use crate::text::shell::typed_path;
use crate::verdict::Exit;
use crate::verdict::results::Results;
use crate::verdict::run_dir::RunDir;

/// Keep a failed run as a regression test of the store
///
/// Shrinks the run if that was not done, and measures how often its plan fails. Saves the plan in
/// plans/ beside the gate file, and adds a case that fails until the bug is fixed. The case has
/// enough runs to miss a returning bug in under 1 % of builds. Use it before you fix the bug.
#[derive(Args)]
#[command(after_help = "\
Examples:
  faultbench gate add
  faultbench gate add store/raft-set/20260101T120000Z-7 --to ci/gate.toml --name lost-vote

Exit codes:
  0    the case was added
  2    the run did not fail again, so nothing was added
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

    /// Time limit for shrinking, for measuring the shrunk plan and, if it passes, the whole one
    #[arg(long, default_value = "2m", value_name = "TIME", value_parser = crate::text::duration::parse)]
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
    let mut series = args.prepare(&run, position)?;
    let mut runs = 0;
    let files = [run.smallest_of(position), run.plan()];
    for file in files.iter().filter(|it| it.exists()) {
        let mut plan = with_needed_faults(&Plan::load(file).map_err(Failure::usage)?, &results);
        crate::targets::secrets::hide(&mut plan.setting);
        let given = plan.setting.given_text();
        // Each of the gate's seeds must give other timing.
        plan.setting.virtual_time.iter_mut().for_each(|it| {
            plan.setting.seed = it.kernel_seed.take().unwrap_or(plan.setting.seed);
        });
        if !args.quiet {
            errln!("measuring how often {} fails", typed_path(file));
        }
        let mut repeated = None;
        let rate = Rate::measure_with(
            &mut series,
            &plan,
            symptom,
            results.flaw(),
            Instant::now() + args.time_limit,
            |it| repeated = Some(it.clone()),
        );
        // The next search removes whatever is left.
        let _ = std::fs::remove_dir_all(run.scratch());
        let rate = rate?;
        runs += rate.runs;
        if let Some(repeated) = repeated.filter(|_| rate.shown > 0) {
            let added = addition
                .after(&plan, &results, &repeated)
                .write(plan, symptom.clone(), rate)
                .map_err(Failure::harness)?;
            stored::keep(&args.store, &added.plan, &given).map_err(Failure::harness)?;
            crate::cli::print_either(&added, args.json, text);
            for variable in secret::names_in(&given).map(secret::variable) {
                errln!("the plan leaves out a secret; in CI and on other machines, set {variable}");
            }
            return Ok(Exit::Valid);
        }
    }
    let message = match runs {
        0 => "interrupted; nothing was added".to_owned(),
        _ => format!(
            "`{symptom}` did not show again in {runs} runs, so nothing was added. If the bug is \
             fixed, undo the fix for this command; if it is rare, leave it to a nightly campaign"
        ),
    };
    Err(Failure {
        exit: Exit::Unknown,
        message,
    })
}

impl AddArgs {
    /// Shrinks the run if it has no smallest plan. Returns the series for measuring.
    fn prepare(&self, run: &RunDir, symptom: usize) -> Result<Series, Failure> {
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
            symptom,
            options: series.options.clone(),
            jobs: self.jobs,
            json: self.json,
            quiet: self.quiet,
        };
        if !run.smallest_of(symptom).exists() {
            match shrinking.find(run.path(), self.time_limit) {
                Ok(_) => {}
                Err(error @ ShrinkError::Broken(_)) => return Err(error.into()),
                Err(error) => errln!("not shrunk: {error}"),
            }
        }
        Ok(series)
    }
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
    let wanted = 100.0 * MISSED_MAX;
    let missed = match added.missed < MISSED_MAX {
        true => format!("which miss a returning bug in under {wanted} % of builds"),
        false => format!(
            "which CANNOT promise {wanted} %: they may miss the bug in {:.0} % of builds",
            (100.0 * added.missed).ceil()
        ),
    };
    field(&mut out, "repeats", &format!("{repeats}, {missed}"));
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
