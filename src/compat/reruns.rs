//! Makes `Reruns` from the settings that it took before it ran its plans as a series.

#![expect(deprecated)]

use std::path::PathBuf;
use std::rc::Rc;
use std::time::Instant;

use crate::series::Series;
use crate::series::shrink::label::Violation;
pub use crate::series::shrink::reruns::*;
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
        })
    }
}
