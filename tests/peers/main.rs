//! Compares verdicts with other checkers, on histories that their projects recorded.
//!
//! The corpus is not part of this repository. Set `FAULTBENCH_PEER_HISTORIES` to a directory that
//! contains `elle`, `elle-cli`, `knossos`, `peer-tests`, `plume`, `porcupine-jepsen`,
//! `porcupine-kv` and `wild`. If the variable is unset or empty, the tests are reported as ignored.

mod elle;
mod field;
mod formats;
mod linearizable;
mod sessions;
#[path = "../run/trials.rs"]
mod trials;

use std::fs::File;
use std::io::BufReader;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use faultbench_checkers::check::Params;
use faultbench_checkers::check::budget::{Budget, Workers};
use faultbench_checkers::check::report::Report;
use faultbench_checkers::formats::{self as readers, ReadOptions};
use faultbench_checkers::registry::model_named;

use trials::{Skipped, skip};

fn main() -> ExitCode {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let tests = [
        sessions::TESTS,
        elle::TESTS,
        linearizable::TESTS,
        formats::TESTS,
        field::TESTS,
    ];
    trials::run(cores, &tests)
}

/// Returns a subdirectory of the corpus, or skips the test if no corpus is configured.
///
/// Panics if the directory is missing, so that a mistyped path cannot disable the tests.
fn folder(name: &str) -> Result<PathBuf, Skipped> {
    const VARIABLE: &str = "FAULTBENCH_PEER_HISTORIES";
    let Some(corpus) = std::env::var_os(VARIABLE).filter(|path| !path.is_empty()) else {
        return skip(format!(
            "set {VARIABLE} to the corpus directory (layout: tests/peers/main.rs)"
        ));
    };
    let folder = Path::new(&corpus).join(name);
    assert!(
        folder.is_dir(),
        "{} is not a directory; check {VARIABLE}",
        folder.display()
    );
    Ok(folder)
}

/// Two worker threads.
struct Two;

impl Workers for Two {
    fn count(&self) -> usize {
        2
    }

    fn run(&self, job: &(dyn Fn() + Sync)) {
        std::thread::scope(|scope| {
            scope.spawn(job);
            job();
        });
    }
}

fn check(path: &Path, model: &str, params: &Params) -> Result<Report, String> {
    let mut checker = model_named(model).expect("a model").checker(params);
    let options = ReadOptions {
        lenient: true,
        ..ReadOptions::default()
    };
    let name = path.display().to_string();
    let input = BufReader::new(File::open(path).map_err(|error| format!("{name}: {error}"))?);
    for op in readers::open(Box::new(input), &name, options).map_err(|error| error.to_string())? {
        let op = op.map_err(|error| error.to_string())?;
        checker
            .push(&op)
            .map_err(|error| format!("{name}: {error}"))?;
    }
    Ok(checker.finish(&Budget {
        workers: &Two,
        ..Budget::unlimited()
    }))
}
