//! A harness for tests that may skip themselves at run time, because they lack a database, a
//! privilege or external data. Cargo's own harness would count skipped tests as passed.

use std::fs::{self, OpenOptions};
use std::io::Write;
use std::process::ExitCode;
use std::sync::Mutex;
use std::time::Instant;

use libtest_mimic::{Arguments, Completion, Trial};

/// A test passes unless it panics or returns [`Skipped`].
#[derive(Clone, Copy)]
pub struct Test {
    pub name: &'static str,
    /// Slow tests are the second tier, and run only with `--ignored` or `--include-ignored`.
    pub is_slow: bool,
    pub body: fn() -> Outcome,
}

const SLOW: &str = "slow: run with `-- --ignored`";
pub const NIGHTLY: &str = "nightly: set FAULTBENCH_FULL_MATRIX=1";

/// A line for each test that this machine could not run, with its name and the reason.
static SKIPPED: Mutex<Vec<String>> = Mutex::new(Vec::new());

pub type Outcome = Result<(), Skipped>;

/// The reason for skipping a test.
#[derive(Debug, Clone)]
pub struct Skipped(pub String);

pub fn skip<T>(reason: impl Into<String>) -> Result<T, Skipped> {
    Err(Skipped(reason.into()))
}

/// Lists the current module's tests, each as a function name or as `name => expression`, and then
/// a comma. Those after a line `[slow]` are slow. Those after a line `[nightly]` are slow too, and
/// need `FAULTBENCH_FULL_MATRIX`.
macro_rules! tests {
    (
        $($name:ident $(=> $body:expr)?,)*
        $([slow] $($slow:ident $(=> $slow_body:expr)?,)+)?
        $([nightly] $($nightly:ident $(=> $nightly_body:expr)?,)+)?
    ) => {
        &[
            $(tests!(@ false $name $($body)?),)*
            $($(tests!(@ true $slow $($slow_body)?),)+)?
            $($(tests!(@ nightly $nightly $($nightly_body)?),)+)?
        ]
    };
    (@ nightly $name:ident) => { tests!(@ nightly $name $name()) };
    (@ nightly $name:ident $body:expr) => {
        tests!(@ true $name match std::env::var_os("FAULTBENCH_FULL_MATRIX") {
            Some(_) => $body,
            None => $crate::trials::skip($crate::trials::NIGHTLY),
        })
    };
    (@ $is_slow:literal $name:ident) => { tests!(@ $is_slow $name $name()) };
    (@ $is_slow:literal $name:ident $body:expr) => {
        $crate::trials::Test {
            name: concat!(module_path!(), "::", stringify!($name)),
            is_slow: $is_slow,
            body: || $body,
        }
    };
}
pub(crate) use tests;

/// The library cannot report the time of each test.
fn note_time(name: &str, began: Instant) {
    let path = concat!(env!("CARGO_TARGET_TMPDIR"), "/test-times.txt");
    let line = format!("{:.1} {name}\n", began.elapsed().as_secs_f64());
    let file = OpenOptions::new().append(true).create(true).open(path);
    drop(file.and_then(|mut it| it.write_all(line.as_bytes())));
}

/// `workloads/tests/skipped.rs` prints these lists at the end of all tests.
fn save_skipped() {
    let dir = concat!(env!("CARGO_TARGET_TMPDIR"), "/skipped");
    let mut lines = SKIPPED.lock().unwrap();
    lines.sort();
    let path = format!("{dir}/{}", env!("CARGO_CRATE_NAME"));
    // The directory may be another user's. Each reason has also been printed with its test.
    drop(fs::create_dir_all(dir).and_then(|()| fs::write(path, lines.concat())));
}

/// Runs the tests selected on the command line, with `threads` as the default parallelism. The
/// output matches `cargo test`; skipped tests appear as ignored, with their reason.
pub fn run(threads: usize, tests: &[&[Test]]) -> ExitCode {
    let mut arguments = Arguments::from_args();
    arguments.test_threads.get_or_insert(threads);
    let this_program = concat!(env!("CARGO_CRATE_NAME"), "::");
    let wants_slow = arguments.ignored || arguments.include_ignored || arguments.list;
    let trials = tests.iter().copied().flatten().map(|&test| {
        let name = test.name.strip_prefix(this_program).unwrap_or(test.name);
        // The library's own flag would leave the test out without saying how to run it.
        if test.is_slow && !wants_slow {
            return Trial::ignorable_test(name, || Ok(Completion::ignored_with(SLOW)));
        }
        let trial = Trial::ignorable_test(name, move || {
            let began = Instant::now();
            let outcome = (test.body)();
            note_time(name, began);
            Ok(match outcome {
                Ok(()) => Completion::Completed,
                Err(Skipped(reason)) => {
                    let line = format!("{} {}\n", test.name, reason.replace('\n', " "));
                    let mut skipped = SKIPPED.lock().unwrap();
                    skipped.extend((reason != NIGHTLY).then_some(line));
                    Completion::ignored_with(reason)
                }
            })
        });
        trial.with_ignored_flag(test.is_slow)
    });
    let conclusion = libtest_mimic::run(&arguments, trials.collect());
    save_skipped();
    conclusion.exit_code()
}
