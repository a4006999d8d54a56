//! The ways to repeat a plan that earlier versions had.

#![expect(deprecated)]

use std::path::PathBuf;
use std::rc::Rc;
use std::time::Instant;

use crate::backend::RunError;
use crate::plan::Plan;
use crate::series::gate::measured::runs_left;
use crate::series::reruns::Rate;
pub use crate::series::reruns::runner::*;
use crate::series::shrink::label::Violation;
use crate::series::shrink::{Trial, ahead};
use crate::series::{Ending, Series};
use crate::verdict::Symptom;

renamed!(Ended => StopReason);

#[deprecated = "use `Series::of_workers`"]
pub struct Settings {
    /// The number of parallel runs.
    pub at_once: usize,
    /// Options of `faultbench replay` that say how a plan runs, such as `--fabric`.
    pub args: Vec<String>,
    /// A temporary directory for the runs.
    pub scratch: PathBuf,
}

#[derive(clap::Parser)]
#[command(name = "faultbench replay", no_binary_name = true)]
struct ReplayOptions {
    #[command(flatten)]
    output: crate::cli::series::OutputOptions,
}

impl<'a> Reruns<'a> {
    #[deprecated = "fill in the fields of `Reruns`"]
    pub fn new(
        violation: &'a Violation,
        settings: Settings,
        watch: &'a dyn Watch,
        until: Instant,
    ) -> Result<Reruns<'a>, String> {
        let parsed = <ReplayOptions as clap::Parser>::try_parse_from(&settings.args);
        let output = parsed.map_err(|error| error.to_string())?.output;
        let mut options = output.options(|| Box::new(crate::runner::Silent));
        options.store = settings.scratch;
        let series = Series::of(&[], options, Some(settings.at_once.max(1)));
        let is_wanted = |shown: &Symptom, _: &crate::results::Results| match shown.is_of_liveness()
        {
            true => *violation == Violation::not_live(),
            false => *shown == Symptom::anomaly(&violation.anomaly, violation.subject.as_deref()),
        };
        Ok(Reruns {
            is_wanted: Rc::new(is_wanted),
            series: series.map_err(|error| error.to_string())?,
            watch,
            until,
            runs: 0,
            failed: Vec::new(),
            ended: None,
            is_flaky: false,
        })
    }

    /// Runs a plan `runs` times, or until `is_enough` returns true.
    pub fn measure(
        &mut self,
        plan: &Plan,
        runs: usize,
        is_enough: impl Fn(&Reproduction) -> bool,
    ) -> Reproduction {
        // One run at a time lets `is_enough` see all that is known.
        let mut seen = Reproduction::default();
        while seen.runs < runs && (seen.runs == 0 || !is_enough(&seen)) {
            let next = seen.runs + 1;
            let runs_left = |rate: Rate| next - rate.runs;
            self.repeat(
                (plan, Seeding::Own),
                &mut seen,
                &runs_left,
                &mut |_, has_failed| has_failed,
            );
            if seen.runs < next {
                break;
            }
        }
        seen
    }
}

impl Trial for Reruns<'_> {
    fn still_fails(&mut self, plan: &Plan) -> Option<bool> {
        ahead::ahead(self, 1, |trial| trial.still_fails(plan))
    }
}

impl Rate {
    /// Runs the plan with the seeds that a gate would use.
    pub fn measure(
        series: &mut Series,
        plan: &Plan,
        symptom: &Symptom,
        until: Instant,
    ) -> Result<Rate, RunError> {
        let mut plans = (0..).map(|runs_before| Seeding::Any.seeded(plan, runs_before));
        let mut rate = Rate::default();
        let ending = run(
            series,
            until,
            &mut plans,
            Order::AsStarted,
            &mut |_, ran| {
                let mut results = ran.fresh().into_iter().map(|run| &run.results);
                rate.note(
                    results.any(|run| run.symptoms.iter().any(|it| run.repeats(it, symptom, None))),
                );
                runs_left(rate) > 0
            },
        )?;
        Ok(if ending == Ending::Interrupted { Rate::default() } else { rate })
    }
}
