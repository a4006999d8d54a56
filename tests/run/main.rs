//! End-to-end tests with real processes and real faults.
//!
//! Tests that need namespaces are ignored if the host forbids them.

#[cfg(target_os = "linux")]
mod assertions;
#[cfg(target_os = "linux")]
mod backends;
#[cfg(target_os = "linux")]
mod blame;
#[cfg(target_os = "linux")]
mod bug_reports;
#[cfg(target_os = "linux")]
mod campaign;
#[cfg(target_os = "linux")]
mod caveats;
#[cfg(target_os = "linux")]
mod clients;
mod cluster_states;
#[cfg(target_os = "linux")]
mod compare;
#[cfg(target_os = "linux")]
mod confined;
#[cfg(target_os = "linux")]
mod containers;
#[cfg(target_os = "linux")]
mod disks;
#[cfg(target_os = "linux")]
mod drafts;
#[cfg(target_os = "linux")]
mod ending;
mod engines;
#[cfg(target_os = "linux")]
mod extending;
#[cfg(target_os = "linux")]
mod families;
#[cfg(target_os = "linux")]
mod fault_effects;
mod faults;
#[cfg(target_os = "linux")]
mod gate;
#[cfg(target_os = "linux")]
mod grammars;
#[cfg(target_os = "linux")]
mod grpc_client;
#[cfg(target_os = "linux")]
mod hosts;
#[cfg(target_os = "linux")]
mod html;
#[cfg(target_os = "linux")]
mod kept;
mod key_value;
#[cfg(target_os = "linux")]
mod lab;
#[cfg(target_os = "linux")]
mod leaders;
#[cfg(target_os = "linux")]
mod logs;
#[cfg(target_os = "linux")]
mod maelstrom;
#[cfg(target_os = "linux")]
mod main_job;
#[cfg(target_os = "linux")]
mod maintenance;
#[cfg(target_os = "linux")]
mod manual;
mod on_demand;
#[cfg(target_os = "linux")]
mod own_store;
#[cfg(target_os = "linux")]
mod promises;
mod pytest;
#[cfg(target_os = "linux")]
mod real;
#[cfg(target_os = "linux")]
mod regressions;
#[cfg(target_os = "linux")]
mod released;
mod requests;
#[cfg(target_os = "linux")]
mod responses;
#[cfg(target_os = "linux")]
mod roles;
#[cfg(target_os = "linux")]
mod saboteurs;
#[cfg(target_os = "linux")]
mod schema;
#[cfg(target_os = "linux")]
mod secrets;
#[cfg(target_os = "linux")]
mod selftest;
#[cfg(target_os = "linux")]
mod shrink;
#[cfg(target_os = "linux")]
mod signals;
#[cfg(target_os = "linux")]
mod sql;
#[cfg(target_os = "linux")]
mod start_commands;
#[cfg(target_os = "linux")]
mod starts;
#[cfg(target_os = "linux")]
mod steps;
#[cfg(target_os = "linux")]
mod suites;
#[cfg(target_os = "linux")]
mod trials;
#[cfg(target_os = "linux")]
mod triggers;
#[cfg(target_os = "linux")]
mod virtual_time;

#[cfg(target_os = "linux")]
fn main() -> std::process::ExitCode {
    if std::env::args().nth(1).as_deref() == Some(confined::BELOW_A_LISTENER) {
        return confined::run_below_a_listener();
    }
    if std::env::args().any(|arg| arg == starts::SERVE_IN_SILENCE) {
        starts::serve_in_silence();
    }
    if std::env::args().any(|arg| arg == assertions::RUST_SDK) {
        assertions::use_the_rust_sdk();
    }
    if let Some(mode) = std::env::args()
        .skip_while(|arg| arg != maelstrom::node::FLAG)
        .nth(1)
    {
        maelstrom::node::serve(mode);
    }
    let args: Vec<String> = std::env::args().skip(1).collect();
    if let [flag, args @ ..] = &args[..]
        && flag == saboteurs::programs::FLAG
    {
        saboteurs::programs::main(args);
    }
    bypass_python_wrappers();
    lab::write_this_program();
    // A test spends most of its time waiting, so several tests can share a core.
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    // Start the longest tests first, so that none runs alone at the end.
    let tests = [
        families::TESTS,
        manual::TESTS,
        regressions::TESTS,
        regressions::needs::TESTS,
        requests::TESTS,
        triggers::TESTS,
        bug_reports::TESTS,
        secrets::TESTS,
        cluster_states::TESTS,
        on_demand::TESTS,
        pytest::TESTS,
        saboteurs::TESTS,
        hosts::healing::TESTS,
        hosts::faults::TESTS,
        containers::TESTS,
        containers::compose::TESTS,
        containers::sources::TESTS,
        backends::TESTS,
        real::TESTS,
        real::api::TESTS,
        signals::TESTS,
        blame::TESTS,
        confined::TESTS,
        campaign::TESTS,
        caveats::TESTS,
        maintenance::TESTS,
        roles::TESTS,
        assertions::TESTS,
        suites::TESTS,
        extending::TESTS,
        fault_effects::TESTS,
        faults::TESTS,
        maelstrom::TESTS,
        virtual_time::TESTS,
        compare::TESTS,
        disks::TESTS,
        ending::TESTS,
        engines::TESTS,
        shrink::TESTS,
        released::TESTS,
        released::findings::TESTS,
        own_store::TESTS,
        leaders::TESTS,
        responses::TESTS,
        promises::TESTS,
        start_commands::TESTS,
        sql::TESTS,
        hosts::clients::TESTS,
        hosts::libpq::TESTS,
        hosts::refusals::TESTS,
        gate::TESTS,
        main_job::TESTS,
        clients::TESTS,
        selftest::TESTS,
        logs::TESTS,
        kept::TESTS,
        key_value::TESTS,
        starts::TESTS,
        steps::TESTS,
        grammars::TESTS,
        grpc_client::TESTS,
        drafts::TESTS,
        html::TESTS,
    ];
    trials::run(3 * cores, &tests)
}

/// Puts the real `python3` first in `PATH`. A wrapper such as pyenv's can take a second to start on
/// a busy machine, and every client would pay for it.
#[cfg(target_os = "linux")]
fn bypass_python_wrappers() {
    let dir = concat!(env!("CARGO_TARGET_TMPDIR"), "/python");
    let link = "import os, sys
os.makedirs(sys.argv[1], exist_ok=True)
new = f'{sys.argv[1]}/{os.getpid()}'
os.symlink(os.path.realpath(sys.executable), new)
os.replace(new, sys.argv[1] + '/python3')";
    let linked = std::process::Command::new("python3")
        .args(["-c", link, dir])
        .output();
    if linked.is_ok_and(|output| output.status.success()) {
        let path = format!("{dir}:{}", std::env::var("PATH").unwrap_or_default());
        // SAFETY: no other thread has started yet.
        unsafe { std::env::set_var("PATH", path) };
    }
}

#[cfg(not(target_os = "linux"))]
fn main() {
    eprintln!("ignored: running a cluster requires Linux");
}
