//! Runs a list of plans and prints each verdict. Shared by `run`, `sim`, `maelstrom` and `replay`.

use std::collections::HashSet;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use clap::{Args, value_parser};

use super::options::fresh_seed;
use super::series::SeriesOptions;
use super::shrink::Shrinking;
use super::{CommandResult, Failure, keep};
use crate::backend::lifecycle::Judged;
use crate::backend::{self, Options, RunError};
use crate::plan::Plan;
use crate::report::layout::fitted;
use crate::report::{issue, progress, text};
use crate::series::gate::seeds::SeedList;
use crate::series::journal::RunId;
use crate::series::spec::RunSpec;
use crate::series::{Ending, Job, Keep};
use crate::verdict::Exit;
use crate::verdict::run_dir::RunDir;

/// The most runs that [`Shown::Failures`] saves. The others can be reproduced from their seeds.
const KEPT_MAX: usize = 10;

#[derive(Args)]
pub struct SeedOptions {
    /// Seed for all random choices [default: random]
    #[arg(long)]
    seed: Option<u64>,

    /// Run this many times with consecutive seeds; the worst run sets the exit code
    #[arg(long, alias = "test-count", default_value_t = 1, value_name = "N",
          value_parser = value_parser!(u64).range(1..))]
    runs: u64,

    /// Run once with each of these seeds, such as 1..1000
    #[arg(long, value_name = "SEEDS", conflicts_with_all = ["seed", "runs"])]
    seeds: Option<SeedList>,

    #[command(flatten)]
    until: Until,
}

/// Conditions that end a series of runs early.
#[derive(Args, Default)]
pub struct Until {
    /// Stop at the first run with a safety violation or a liveness failure
    #[arg(long)]
    until_fails: bool,

    /// Stop at the first safety violation, then spend up to TIME (3m if omitted) minimizing that
    /// run's plan, as `faultbench shrink` does
    #[arg(long, value_name = "TIME", value_parser = crate::text::duration::parse,
          num_args = 0..=1, require_equals = true, default_missing_value = "3m")]
    shrink: Option<Duration>,
}

/// Which runs of a series are printed and saved.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Shown {
    All,
    /// For series of thousands of runs, which get a progress bar instead.
    Failures,
}

/// The runs that a command asks for.
pub struct Runs<'a> {
    /// A plan that needs the same of the machine as all the others.
    pub like: Plan,
    pub jobs: &'a mut dyn Iterator<Item = Job>,
    pub count: u64,
    pub shown: Shown,
    /// The run that these repeat. Its text for an issue counts them.
    pub original: Option<RunDir>,
}

impl SeedOptions {
    pub fn run_spec(
        &self,
        spec: RunSpec,
        options: Options,
        output: &SeriesOptions,
        shown: Shown,
    ) -> CommandResult {
        let outline = spec.clone();
        let draw = move |seed| Ok(spec.plan(seed)?);
        self.run(
            &|seed| Ok(outline.outline(seed)?),
            Arc::new(draw),
            options,
            output,
            shown,
        )
    }

    /// Runs the plan that `draw` generates for each seed. `outline` may omit the operations.
    pub fn run(
        &self,
        outline: &dyn Fn(u64) -> Result<Plan, RunError>,
        draw: Arc<dyn Fn(u64) -> Result<Plan, RunError> + Send + Sync>,
        options: Options,
        output: &SeriesOptions,
        shown: Shown,
    ) -> CommandResult {
        let listed = self.seeds.as_ref().map(|SeedList(seeds)| seeds);
        let first = self.seed.unwrap_or_else(fresh_seed);
        let seed = |n: u64| listed.map_or(first.wrapping_add(n), |seeds| seeds[n as usize]);
        let count = listed.map_or(self.runs, |seeds| seeds.len() as u64);
        let mut jobs = (0..count).map(|n| {
            let draw = Arc::clone(&draw);
            Job::drawn(RunId::of_seed(seed(n)), move |seed| draw(seed))
        });
        let runs = Runs {
            like: outline(seed(0))?,
            jobs: &mut jobs,
            count,
            shown,
            original: None,
        };
        runs.carry_out(&self.until, options, output)
    }
}

impl Runs<'_> {
    pub fn carry_out(
        self,
        until: &Until,
        options: Options,
        output: &SeriesOptions,
    ) -> CommandResult {
        let Some(keeper) = options.keeper.clone() else {
            return self.each(until, options, output);
        };
        if output.jobs > Some(1) || until.shrink.is_some() {
            let other = if until.shrink.is_some() { "--shrink" } else { "--jobs" };
            let problem = format!("--keep-running holds one cluster at a time; omit {other}");
            return Err(Failure::usage(problem));
        }
        let exit = self.each(until, options, output)?;
        if let Some(Err(failure)) = keeper.take().map(keep::until_interrupt) {
            // This does not change the verdict.
            errln!("faultbench: {}", failure.message);
        }
        Ok(exit)
    }

    fn each(self, until: &Until, options: Options, output: &SeriesOptions) -> CommandResult {
        let (repeats, keeps) = (
            backend::of(&self.like.setting).repeats(),
            options.keeper.is_some(),
        );
        let mut series = output.start(&[self.like], options)?;
        let (is_one, shows_all) = (self.count == 1, self.count == 1 || self.shown == Shown::All);
        let keep = if shows_all { Keep::All } else { Keep::Failures(KEPT_MAX) };
        let bar = progress::of_seeds((!shows_all && !output.quiet).then_some(self.count));
        let jobs = self.jobs.inspect(|job| {
            if !output.quiet && self.shown == Shown::All {
                errln!("seed {}", job.id.seed);
            }
        });
        let (mut tally, mut broken) = (Vec::new(), None);
        let (mut seeds, mut histories) = (HashSet::new(), HashSet::new());
        let ending = series.each(jobs, keep, |judged: Judged| {
            let (results, exit) = (&judged.results, judged.results.verdict.exit());
            bar.inc(1);
            if let Some(original) = &self.original {
                issue::note_replay(original, results);
            }
            if shows_all || output.json || exit != Exit::Valid {
                let summary =
                    if output.verbose > 0 { text::summary_in_full } else { text::summary };
                let text = |results: &_| {
                    if is_one { fitted(&summary(results)) } else { text::line(results) }
                };
                bar.suspend(|| super::print_either(results, output.json, text));
            }
            tally.push(exit);
            if repeats && !results.interrupted {
                seeds.insert(results.setting.seed);
                histories.insert(judged.digest());
            }
            if !(until.is_met_by(exit) || keeps && exit != Exit::Valid) || results.interrupted {
                return Ok(ControlFlow::Continue(()));
            }
            broken = judged.dir();
            Ok(ControlFlow::Break(()))
        });
        bar.finish_and_clear();
        let left = self.count - tally.len() as u64;
        // An interrupt after the last run's load has cut nothing short.
        let ending = if left == 0 { ending.and(Ok(Ending::Finished))? } else { ending? };
        if !is_one && !output.json {
            let stopped = format!("; interrupted, with {left} left");
            let stopped = if ending == Ending::Interrupted { &*stopped } else { "" };
            outln!("{}{stopped}", Exit::tally(&tally));
            match (seeds.len(), histories.len()) {
                (1, 1) if tally.len() > 1 && stopped.is_empty() => {
                    outln!("repeatable: all histories are identical");
                }
                (1, different @ 2..) => outln!("not repeatable: {different} different histories"),
                _ => {}
            }
        }
        if let Some((within, run)) = until.shrink.zip(broken)
            && let Err(failure) = Shrinking::after(&series, output).shrink(run.path(), within)
        {
            // A failure to shrink does not change the verdict.
            errln!("faultbench: {}", failure.message);
        }
        Ok(ending.exit(tally.into_iter().fold(Exit::Valid, Exit::worse)))
    }
}

impl Until {
    fn is_met_by(&self, exit: Exit) -> bool {
        match exit {
            Exit::Safety => self.until_fails || self.shrink.is_some(),
            Exit::Liveness => self.until_fails,
            _ => false,
        }
    }
}
