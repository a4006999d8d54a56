//! End-to-end tests with real processes and real faults.
//!
//! Tests that need namespaces are ignored if the host forbids them.

#[cfg(target_os = "linux")]
mod campaign;
#[cfg(target_os = "linux")]
mod clients;
#[cfg(target_os = "linux")]
mod compare;
#[cfg(target_os = "linux")]
mod extending;
#[cfg(target_os = "linux")]
mod faults;
#[cfg(target_os = "linux")]
mod gate;
#[cfg(target_os = "linux")]
mod lab;
#[cfg(target_os = "linux")]
mod maelstrom;
#[cfg(target_os = "linux")]
mod main_job;
#[cfg(target_os = "linux")]
mod manual;
#[cfg(target_os = "linux")]
mod own_store;
#[cfg(target_os = "linux")]
mod real;
#[cfg(target_os = "linux")]
mod released;
#[cfg(target_os = "linux")]
mod schema;
#[cfg(target_os = "linux")]
mod selftest;
#[cfg(target_os = "linux")]
mod shrink;
#[cfg(target_os = "linux")]
mod sql;
#[cfg(target_os = "linux")]
mod starts;
#[cfg(target_os = "linux")]
mod trials;
#[cfg(target_os = "linux")]
mod virtual_time;

#[cfg(target_os = "linux")]
fn main() -> std::process::ExitCode {
    if std::env::args().any(|arg| arg == starts::SERVE_IN_SILENCE) {
        starts::serve_in_silence();
    }
    if let Some(mode) = std::env::args()
        .skip_while(|arg| arg != maelstrom::node::FLAG)
        .nth(1)
    {
        maelstrom::node::serve(mode);
    }
    // A test spends most of its time waiting, so two tests can share a core.
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    // Start the longest tests first, so that none runs alone at the end.
    let tests = [
        real::TESTS,
        faults::TESTS,
        campaign::TESTS,
        extending::TESTS,
        compare::TESTS,
        shrink::TESTS,
        released::TESTS,
        own_store::TESTS,
        sql::TESTS,
        gate::TESTS,
        main_job::TESTS,
        clients::TESTS,
        selftest::TESTS,
        starts::TESTS,
    ];
    let exit = trials::run(2 * cores, &tests);
    // Run these tests last. Their simulations and shrinking would starve the databases of CPU time.
    let manual = trials::run(
        cores,
        &[manual::TESTS, maelstrom::TESTS, virtual_time::TESTS],
    );
    if exit == std::process::ExitCode::SUCCESS { manual } else { exit }
}

#[cfg(not(target_os = "linux"))]
fn main() {
    eprintln!("ignored: running a cluster requires Linux");
}
