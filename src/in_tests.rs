//! Runs faultbench from `cargo test`.

use std::ffi::{OsStr, OsString};
use std::fmt;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;

use faultbench_checkers::check::Params;
use faultbench_checkers::check::budget::Budget;
use faultbench_checkers::check::report::Report;
use faultbench_checkers::linearizable::custom::{self, Specification};
use serde::Deserialize;

use crate::plan::Setting;
use crate::report::{explanation, text};
use crate::verdict::Exit;
use crate::verdict::analysis::Limits;
use crate::verdict::explanation::Explanation;
use crate::verdict::results::Results;
use crate::verdict::run_dir::RunDir;

/// A `faultbench run` command. The run happens in a separate process, because a test's threads
/// cannot enter namespaces. The program is `$FAULTBENCH_BIN`, or else `faultbench` on `PATH`.
///
/// ```no_run
/// faultbench::Run::of("mystore.toml")
///     .workload("register")
///     .nemesis("partition,kill")
///     .seeds(1..=3)
///     .check();
/// ```
#[derive(Debug, Clone)]
#[must_use = "nothing runs until `check` or `results` is called"]
pub struct Run {
    program: OsString,
    args: Vec<OsString>,
    seeds: Vec<u64>,
}

/// The result of one seed. Its `Display` output includes the finding, the path of the report page,
/// and the command that repeats the run.
#[derive(Debug, Clone, Deserialize)]
#[serde(from = "Results")]
#[non_exhaustive]
pub struct RunResult {
    pub setting: Setting,
    pub exit: Exit,
    /// The verdict in one sentence.
    pub sentence: String,
    pub findings: Vec<Explanation>,
    pub warnings: Vec<String>,
    /// The run's directory, which has the history and the complete `results.json`.
    pub dir: PathBuf,
}

impl From<Results> for RunResult {
    fn from(results: Results) -> RunResult {
        RunResult {
            setting: results.setting,
            exit: Exit::from_code(results.verdict.exit_code).unwrap_or(Exit::Harness),
            sentence: results.sentence,
            findings: results.explanations,
            warnings: results.warnings,
            dir: results.dir.into(),
        }
    }
}

impl Run {
    /// `target` is the path of a target file, or the name of a built-in target.
    pub fn of(target: impl AsRef<OsStr>) -> Run {
        let program = std::env::var_os("FAULTBENCH_BIN").unwrap_or_else(|| "faultbench".into());
        Run {
            program,
            args: vec!["--target".into(), target.as_ref().into()],
            seeds: vec![1],
        }
    }

    pub fn workload(self, name: &str) -> Run {
        self.args(["--workload", name])
    }

    /// The faults, in the syntax of `--nemesis`.
    pub fn nemesis(self, faults: &str) -> Run {
        self.args(["--nemesis", faults])
    }

    pub fn time_limit(self, limit: Duration) -> Run {
        self.args([format!("--time-limit={}ms", limit.as_millis())])
    }

    /// Runs once with each seed. By default, only seed 1 is run.
    pub fn seeds(self, seeds: impl IntoIterator<Item = u64>) -> Run {
        Run {
            seeds: seeds.into_iter().collect(),
            ..self
        }
    }

    /// Adds any other options of `faultbench run`.
    pub fn args(mut self, args: impl IntoIterator<Item = impl AsRef<OsStr>>) -> Run {
        self.args
            .extend(args.into_iter().map(|arg| arg.as_ref().to_owned()));
        self
    }

    /// Sets the path of the faultbench program.
    pub fn program(self, path: impl AsRef<OsStr>) -> Run {
        Run {
            program: path.as_ref().to_owned(),
            ..self
        }
    }

    /// Runs all seeds and returns their results, valid or not. Fails if a run gives no verdict.
    pub fn results(&self) -> Result<Vec<RunResult>, String> {
        self.seeds.iter().map(|seed| self.run(*seed)).collect()
    }

    /// Runs all seeds, and panics at the first run that is not valid.
    #[track_caller]
    pub fn check(&self) -> Vec<RunResult> {
        assert!(
            !self.seeds.is_empty(),
            "there are no seeds, so nothing would be tested"
        );
        let mut results = Vec::new();
        for seed in &self.seeds {
            match self.run(*seed) {
                Ok(result) if result.exit == Exit::Valid => results.push(result),
                Ok(result) => panic!("{result}"),
                Err(problem) => panic!("{problem}"),
            }
        }
        results
    }

    fn run(&self, seed: u64) -> Result<RunResult, String> {
        let program = self.program.display();
        let mut command = Command::new(&self.program);
        command
            .args(["run", "--json", "--quiet", &format!("--seed={seed}")])
            .args(&self.args);
        let output = command.stdin(Stdio::null()).output().map_err(|error| {
            format!("cannot start {program}: {error}; install faultbench, or set FAULTBENCH_BIN")
        })?;
        match serde_json::Deserializer::from_slice(&output.stdout).into_iter().next() {
            Some(result) => result.map_err(|error| {
                format!("cannot read the results: {error}; {program} must have the same version as this library")
            }),
            None => Err(format!("{program} ended with {}: {}", output.status, String::from_utf8_lossy(&output.stderr).trim())),
        }
    }
}

impl RunResult {
    /// Checks the run's history against a model written in Rust, within the default limits.
    pub fn check_model(&self, model: impl Specification + 'static) -> Result<Report, String> {
        let mut check = custom::check("object", Box::new(model), &Params::default());
        for op in RunDir::open(&self.dir).read_history()? {
            check.push(&op).map_err(|error| error.to_string())?;
        }
        let (Limits { wall, bytes, .. }, start) = (Limits::default(), std::time::Instant::now());
        Ok(check.finish(&Budget {
            wall,
            bytes,
            clock: &|| start.elapsed(),
            ..Budget::unlimited()
        }))
    }
}

impl fmt::Display for RunResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (mut headline, mut finding) = (self.sentence.as_str(), String::new());
        if let Some(first) = self.findings.first() {
            headline = headline.trim_end_matches(&format!(" {}: {}", first.title, first.text));
            explanation::write(&mut finding, first);
        }
        writeln!(
            f,
            "{}: {headline}\n\n{}",
            self.exit.word(),
            anstream::adapter::strip_str(&finding)
        )?;
        writeln!(
            f,
            "again: {}",
            text::again(&self.setting, &self.dir.to_string_lossy())
        )?;
        write!(f, "page:  {}", RunDir::open(&self.dir).page().display())
    }
}
