//! A harness for tests that may skip themselves at run time, because they lack a database, a
//! privilege or external data. Cargo's own harness would count skipped tests as passed.

use std::process::ExitCode;

use libtest_mimic::{Arguments, Completion, Trial};

/// A test passes unless it panics or returns [`Skipped`].
pub type Test = (&'static str, fn() -> Outcome);

pub type Outcome = Result<(), Skipped>;

/// The reason for skipping a test.
#[derive(Debug, Clone)]
pub struct Skipped(pub String);

pub fn skip<T>(reason: impl Into<String>) -> Result<T, Skipped> {
    Err(Skipped(reason.into()))
}

/// Lists the current module's tests, each as a function name or as `name => expression`.
macro_rules! tests {
    ($($name:ident $(=> $body:expr)?),+ $(,)?) => {
        &[$((concat!(module_path!(), "::", stringify!($name)), tests!(@ $name $($body)?))),+]
    };
    (@ $name:ident) => { $name };
    (@ $name:ident $body:expr) => { || $body };
}
pub(crate) use tests;

/// Runs the tests selected on the command line, with `threads` as the default parallelism. The
/// output matches `cargo test`; skipped tests appear as ignored, with their reason.
pub fn run(threads: usize, tests: &[&[Test]]) -> ExitCode {
    let mut arguments = Arguments::from_args();
    arguments.test_threads.get_or_insert(threads);
    let this_program = concat!(env!("CARGO_CRATE_NAME"), "::");
    let trials = tests.iter().copied().flatten().map(|&(name, test)| {
        let name = name.strip_prefix(this_program).unwrap_or(name);
        Trial::ignorable_test(name, move || {
            Ok(match test() {
                Ok(()) => Completion::Completed,
                Err(Skipped(reason)) => Completion::ignored_with(reason),
            })
        })
    });
    libtest_mimic::run(&arguments, trials.collect()).exit_code()
}
