//! Integration tests of the `host` module.
//!
//! Entering a sandbox requires a single-threaded process and cannot be undone. Each test therefore
//! reruns this binary with `--scenario NAME` and observes it from outside.

#[cfg(target_os = "linux")]
mod abilities;
#[cfg(target_os = "linux")]
mod clock;
#[cfg(target_os = "linux")]
mod disk;
#[cfg(target_os = "linux")]
mod fabric;
#[cfg(target_os = "linux")]
mod harness;
#[cfg(target_os = "linux")]
mod leftovers;
#[cfg(target_os = "linux")]
mod loopback;
#[cfg(target_os = "linux")]
mod process;
#[cfg(target_os = "linux")]
mod resources;
#[cfg(target_os = "linux")]
mod sandbox;
#[cfg(target_os = "linux")]
#[path = "../run/trials.rs"]
mod trials;

#[cfg(target_os = "linux")]
fn main() -> std::process::ExitCode {
    let args: Vec<String> = std::env::args().skip(1).collect();
    if let [flag, name] = &args[..]
        && flag == "--scenario"
    {
        let scenarios = [
            sandbox::SCENARIOS,
            process::SCENARIOS,
            resources::SCENARIOS,
            fabric::SCENARIOS,
            fabric::conditions::SCENARIOS,
            loopback::SCENARIOS,
            abilities::SCENARIOS,
            disk::SCENARIOS,
            clock::SCENARIOS,
            clock::PROGRAMS,
        ];
        return harness::play(name, &scenarios);
    }
    let ended = trials::run(
        1,
        &[
            sandbox::TESTS,
            process::TESTS,
            resources::TESTS,
            fabric::TESTS,
            fabric::conditions::TESTS,
            loopback::TESTS,
            abilities::TESTS,
            disk::TESTS,
            clock::TESTS,
        ],
    );
    harness::clean();
    ended
}

#[cfg(not(target_os = "linux"))]
fn main() {
    eprintln!("ignored: host tests require Linux");
}
