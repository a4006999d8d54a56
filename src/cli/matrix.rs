//! Runs and reports a test matrix. Shared by `gate`, `selftest` and `findings`.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;

use super::series::OutputOptions;
use super::shrink::Shrinking;
use super::{CommandResult, Failure};
use crate::report::progress;
use crate::series::build;
use crate::series::gate::conduct::GateRun;
use crate::series::gate::file::Case;
use crate::series::gate::journal::{Folder, Reader};
use crate::series::gate::shard::Shard;
use crate::series::gate::summary::{GateEvent, Summary};
use crate::series::gate::{junit, markdown};
use crate::series::judge;
use crate::series::known::Known;
use crate::series::record::Builds;
use crate::text::clip::escaped;
use crate::text::file;
use crate::verdict::Exit;

/// Options for running and reporting a matrix.
#[derive(Args)]
pub struct MatrixOptions {
    /// Split the runs into N shards and execute only shard I, such as 2/4
    #[arg(long, value_name = "I/N")]
    shard: Option<Shard>,

    /// Exit with 0 once all runs have finished, leaving the verdict to `faultbench gate merge`
    #[arg(long)]
    unjudged: bool,

    /// Continue after an interruption, skipping runs that have already finished
    #[arg(long)]
    pub resume: bool,

    /// List the cases and seeds without running them
    #[arg(long)]
    pub list: bool,

    /// Start no new runs after this time. If the runs finish early, the remaining time goes first
    /// to shrinking any new, unexpected violations. After that, cases with an open-ended seed range
    /// run more seeds
    #[arg(long, value_name = "TIME", value_parser = crate::text::duration::parse)]
    pub time_limit: Option<Duration>,

    /// Stop at the first unexpected result
    #[arg(long, visible_alias = "fail-fast", conflicts_with = "unjudged")]
    until_fails: bool,

    /// Also keep the runs that went as expected
    #[arg(long)]
    keep: bool,

    #[command(flatten)]
    files: Files,

    #[command(flatten)]
    pub output: OutputOptions,
}

/// Report files for CI systems.
#[derive(Args)]
pub struct Files {
    /// Write JUnit XML to this file
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,

    /// Write a summary in Markdown to this file
    #[arg(long, value_name = "FILE")]
    markdown: Option<PathBuf>,
}

#[derive(Args)]
pub struct KnownOption {
    /// Fail only on findings that this file does not list
    #[arg(long = "known", value_name = "FILE")]
    pub known_file: Option<PathBuf>,
}

impl KnownOption {
    pub fn load(&self) -> Result<Known, Failure> {
        let known = self.known_file.as_deref().map(Known::load).transpose();
        Ok(known.map_err(Failure::usage)?.unwrap_or_default())
    }
}

/// A command's formatters for progress and summary.
pub struct Formatters {
    /// Formats a finished run or case. Returns `None` if there is nothing to print.
    pub ended: fn(&GateEvent<'_>) -> Option<String>,
    pub summary: fn(&Summary) -> String,
}

/// Prints progress to standard error.
pub struct ProgressPrinter<'a> {
    words: &'a Formatters,
    /// The number of runs, or `None` if a case is open-ended.
    total: Option<usize>,
    number: usize,
    quiet: bool,
}

fn list(cases: &[Case]) {
    for case in cases {
        let expected = case.expectation.text();
        outln!("{}: {expected}, seeds {}", escaped(&case.name), case.seeds);
    }
}

impl MatrixOptions {
    /// Runs the selected cases. `name` identifies the journal.
    pub fn carry_out(&self, name: &str, cases: &[Case], words: &Formatters) -> CommandResult {
        let summary = self.conduct(name, cases, words)?;
        Ok(summary.map_or(Exit::Valid, |summary| self.exit(&summary)))
    }

    pub fn exit(&self, summary: &Summary) -> Exit {
        let exit = summary.exit();
        if self.unjudged { judge::unjudged(exit, summary.complete()) } else { exit }
    }

    /// Runs the selected cases and returns their summary, or `None` with `--list`.
    pub fn conduct(
        &self,
        name: &str,
        cases: &[Case],
        words: &Formatters,
    ) -> Result<Option<Summary>, Failure> {
        let (options, output) = (
            self.output.options(progress::bar_on_terminal),
            &self.output.series,
        );
        let mut mine = match self.shard {
            Some(shard) => shard.of(cases.to_vec()),
            None => cases.to_vec(),
        };
        if self.list {
            list(&mine);
            return Ok(None);
        }
        let outlines = mine
            .iter()
            .map(Case::outline)
            .collect::<Result<Vec<_>, _>>()?;
        for case in &mut mine {
            case.spec = case.spec.clone().fitted(options.fabric.as_ref());
        }
        build::identify(&mut mine, &outlines);
        let mut series = output.start(&outlines, options)?;
        let folder = Folder::of(&output.store, name);
        let broken = |error| broken(&folder, error);
        let _held = folder.hold(self.shard.is_some()).map_err(broken)?;
        let resumes = self.resume && is_unchanged(&folder, &mine).map_err(broken)?;
        let prepared = folder.prepare(cases, self.shard, resumes);
        prepared.map_err(broken)?;
        let journal = folder.journal(self.shard).map_err(broken)?;
        let records = Reader::all(&folder).map_err(broken)?;
        series.journal(journal, records.clone());
        let mut printer = ProgressPrinter::new(words, &mine, output.quiet);
        let shrinking = Shrinking::after(&series, output);
        let gate = GateRun {
            job: &Case::job,
            shrink: &mut |run, within| {
                // A failure to shrink does not change the run's result.
                if let Err(error) = shrinking.find(run, within) {
                    errln!("faultbench: {error}");
                }
            },
            watch: &mut |ended| printer.print(&ended),
            records,
            until: self.time_limit.map(|limit| series.options.started + limit),
            keep: self.keep,
            until_fails: self.until_fails,
        };
        let summary = gate.carry_out(&mut series, &mine)?;
        self.print(&summary, words)?;
        Ok(Some(summary))
    }

    /// The command-line arguments for a worker that runs one shard. `--store` is not included.
    pub fn worker_args(&self) -> Vec<String> {
        let limit = self.time_limit.map(humantime::format_duration);
        let limit = limit.map(|limit| format!("--time-limit={limit}"));
        let keep = self.keep.then(|| "--keep".to_owned());
        let flags = [Some("--unjudged".to_owned()), limit, keep];
        let flags = flags.into_iter().flatten();
        flags.chain(self.output.args()).collect()
    }

    /// Writes the report files and prints the summary.
    pub fn print(&self, summary: &Summary, words: &Formatters) -> Result<(), Failure> {
        self.files.write(summary)?;
        print(summary, words, self.output.series.json);
        Ok(())
    }
}

pub fn print(summary: &Summary, words: &Formatters, json: bool) {
    super::print_either(summary, json, words.summary);
}

/// Wraps an error from reading or writing a gate's journals.
pub fn broken(folder: &Folder, error: impl std::fmt::Display) -> Failure {
    Failure::harness(format!(
        "cannot use the journals in {}: {error}",
        folder.path().display()
    ))
}

/// Whether the earlier runs of these cases have tested what the next ones will.
fn is_unchanged(folder: &Folder, cases: &[Case]) -> io::Result<bool> {
    let records = Reader::all(folder)?;
    let is_unchanged = cases.iter().all(|case| {
        let earlier = records.of(case).into_iter().map(|it| &it.builds);
        Builds::agree(earlier.chain([&case.compared_builds]))
    });
    if !is_unchanged {
        errln!(
            "Not resumed: a target file, its programs or a plan have changed, so no pass counts."
        );
    }
    Ok(is_unchanged)
}

impl Files {
    pub fn write(&self, summary: &Summary) -> Result<(), Failure> {
        self.write_with(&|| junit::document(summary), &|| {
            markdown::document(summary)
        })
    }

    pub fn write_with(
        &self,
        junit: &dyn Fn() -> Result<String, String>,
        markdown: &dyn Fn() -> String,
    ) -> Result<(), Failure> {
        let write = |path: &Option<PathBuf>, text: &dyn Fn() -> Result<String, String>| {
            let Some(path) = path else { return Ok(()) };
            let text = text().map_err(Failure::harness)?;
            file::replace(path, text).map_err(|error| {
                Failure::harness(format!("cannot write {}: {error}", path.display()))
            })
        };
        write(&self.junit, junit)?;
        write(&self.markdown, &|| Ok(markdown()))
    }
}

impl<'a> ProgressPrinter<'a> {
    pub fn new(words: &'a Formatters, cases: &[Case], quiet: bool) -> ProgressPrinter<'a> {
        ProgressPrinter {
            words,
            total: cases.iter().map(|case| case.seeds.count()).sum(),
            number: 0,
            quiet,
        }
    }

    pub fn print(&mut self, ended: &GateEvent<'_>) {
        self.number += usize::from(matches!(ended, GateEvent::Run { .. }));
        let line = (self.words.ended)(ended).filter(|_| !self.quiet);
        if let Some(line) = line {
            let of = self.total.map(|total| format!("/{total}"));
            errln!("[{}{}] {line}", self.number, of.unwrap_or_default());
        }
    }
}
