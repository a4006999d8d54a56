//! Hosts that forbid something: a container's root, and WSL 2 with mirrored networking.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::process::{Command, ExitCode};

use crate::lab::{Ended, Lab, THIS_PROGRAM, until_covered};
use crate::trials::{Outcome, Skipped, Test, skip, tests};

pub const TESTS: &[Test] = tests![
    doctor_names_a_listener_that_is_taken,
    root_that_cannot_switch_users_does_not_blame_the_store,
    a_listener_that_is_taken_does_not_blame_the_store,
    [slow]
    root_that_cannot_trace_does_not_blame_a_store_that_switches_users,
    root_without_user_namespaces_runs_a_server_that_refuses_root,
];

pub const BELOW_A_LISTENER: &str = "--below-a-listener";

/// Docker's default capabilities that matter here. Without SETFCAP, root cannot use a user
/// namespace, which Docker forbids with a seccomp profile.
const OF_DOCKER: &str = "+chown,+dac_override,+fowner,+kill,+setgid,+setuid,+setpcap";

/// Runs the remaining arguments as WSL runs every program.
pub fn run_below_a_listener() -> ExitCode {
    let mut allow = libc::sock_filter {
        code: (libc::BPF_RET | libc::BPF_K) as u16,
        jt: 0,
        jf: 0,
        k: libc::SECCOMP_RET_ALLOW,
    };
    let program = libc::sock_fprog {
        len: 1,
        filter: &raw mut allow,
    };
    nix::sys::prctl::set_no_new_privs().unwrap();
    let mode = libc::SECCOMP_SET_MODE_FILTER;
    let flags = libc::SECCOMP_FILTER_FLAG_NEW_LISTENER;
    // SAFETY: the kernel copies the program.
    unsafe { libc::syscall(libc::SYS_seccomp, mode, flags, &raw const program) };
    let mut words = std::env::args().skip(2);
    let status = Command::new(words.next().unwrap()).args(words).status();
    ExitCode::from(status.unwrap().code().unwrap() as u8)
}

fn doctor_names_a_listener_that_is_taken() -> Outcome {
    let wrapper = format!("'{THIS_PROGRAM}' {BELOW_A_LISTENER}");
    let doctor = Lab::new()?.wrapped(&wrapper, &["doctor"]);
    let last = doctor.stdout.lines().last().unwrap_or_default();
    for words in ["Clock faults", "power cut", "one seccomp listener"] {
        assert!(last.contains(words), "{doctor}");
    }
    Ok(())
}

fn a_listener_that_is_taken_does_not_blame_the_store() -> Outcome {
    let wrapper = format!("'{THIS_PROGRAM}' {BELOW_A_LISTENER}");
    let run = ["run", "--network-mode=loopback", "--time-limit=1s"];
    let run = Lab::new()?.wrapped(&wrapper, &run);
    assert_eq!(run.code, Some(255), "{run}");
    assert!(run.stdout.contains("one seccomp listener"), "{run}");
    Ok(())
}

fn root_that_cannot_trace_does_not_blame_a_store_that_switches_users() -> Outcome {
    let lab = with_store()?;
    let target = r#"
        nodes = 1
        port = 8080
        workloads = ["register"]
        client.http = "http://{ip}:{port}/kv/{key}"
        [[process]]
        command = ["sleep", "1d"]
        init = ["setpriv", "--reuid=65534", "sh", "-c", "sleep 1d & exec true"]
    "#;
    fs::write(lab.path("kv.toml"), target).unwrap();
    let times = "--time-limit=1s --fault-duration=200ms --fault-gap=100ms --recovery-deadline=1s";
    let with_namespaces = format!("{OF_DOCKER},+sys_admin,+net_admin");
    for (capabilities, faults) in [(OF_DOCKER, "clock"), (&with_namespaces, "pause")] {
        let run = format!("run kv.toml {times} --nemesis={faults}");
        let run = as_root_with(&lab, capabilities, &run);
        assert_eq!(run.code, Some(255), "{run}");
        assert!(
            run.stdout.contains("ptrace") || run.stdout.contains("PTRACE"),
            "{run}"
        );
    }
    Ok(())
}

/// The example store, which only root can reach, with a server that refuses root.
fn with_store() -> Result<Lab, Skipped> {
    let lab = Lab::anywhere();
    if !nix::unistd::geteuid().is_root() {
        return skip("the tests do not run as root");
    }
    let doctor = as_root_with(&lab, OF_DOCKER, "doctor");
    if doctor.code != Some(0) || !doctor.stdout.contains("using loopback") {
        return skip("setpriv cannot take user namespaces from root here");
    }
    let server = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/kv/server.py");
    fs::copy(server, lab.path("server.py")).unwrap();
    let target = r#"
        nodes = 2
        port = 8080
        workloads = ["register"]
        client.http = "http://{ip}:{port}/kv/{key}"
        [[process]]
        user = "nobody"
        init = ["sh", "-c", "[ $(id -u) != 0 ] && [ -O . ] && [ -r {dir}/server.py ]"]
        command = ["python3", "{dir}/server.py", "{ip}", "{port}", "{first}", "{data}"]
        ready.tcp = "{ip}:{port}"
    "#;
    fs::write(lab.path("kv.toml"), target).unwrap();
    Ok(lab)
}

fn as_root_with(lab: &Lab, capabilities: &str, arguments: &str) -> Ended {
    let wrapper = format!("setpriv --bounding-set=-all,{capabilities}");
    lab.wrapped(&wrapper, &Vec::from_iter(arguments.split(' ')))
}

fn root_without_user_namespaces_runs_a_server_that_refuses_root() -> Outcome {
    let lab = with_store()?;
    let run = until_covered(|factor| {
        let faults = "--nemesis=clock:jump=1h:n2 --nemesis=delay=5ms:all";
        let times =
            format!("--fault-gap=100ms --fault-duration={factor}00ms --time-limit={factor}s");
        let run = format!("run kv.toml --seed=1 --rate=100 {faults} {times}");
        as_root_with(&lab, OF_DOCKER, &run)
    });
    assert_eq!(run.code, Some(0), "{run}");
    let results = fs::metadata(lab.latest().join("results.json")).unwrap();
    assert_ne!(results.uid(), 0);
    lab.wait_until_no_process_is_left();
    Ok(())
}

fn root_that_cannot_switch_users_does_not_blame_the_store() -> Outcome {
    let run = as_root_with(&with_store()?, "+dac_override", "run kv.toml");
    assert_eq!(run.code, Some(255), "{run}");
    assert!(run.stderr.contains("needs the user nobody"), "{run}");
    Ok(())
}
