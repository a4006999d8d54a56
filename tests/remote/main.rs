//! End-to-end tests on existing hosts. Each test builds its own hosts from namespaces.
//!
//! The tests are ignored unless they run as root and the required programs are installed.

#[cfg(target_os = "linux")]
mod clients;
#[cfg(target_os = "linux")]
mod faults;
#[cfg(target_os = "linux")]
mod healing;
#[cfg(target_os = "linux")]
mod refusals;
#[cfg(target_os = "linux")]
mod site;
#[cfg(target_os = "linux")]
#[path = "../run/trials.rs"]
mod trials;

#[cfg(target_os = "linux")]
fn main() -> std::process::ExitCode {
    // The tests mostly wait for faults to end. The longest tests start first.
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    trials::run(
        3 * cores,
        &[
            healing::TESTS,
            faults::TESTS,
            clients::TESTS,
            refusals::TESTS,
        ],
    )
}

#[cfg(not(target_os = "linux"))]
fn main() {
    eprintln!("ignored: running a cluster requires Linux");
}
