//! Tests that signals reach all of a node's processes and that their effect is observed.

use std::fs;
use std::os::fd::AsRawFd;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::ExitStatus;
use std::time::Duration;

use faultbench::host::process::{Process, Spawn};

use crate::harness::{self, As, Scenario};
use crate::leftovers::{eventually, living};
use crate::trials::{Outcome, Test, skip, tests};

pub const TESTS: &[Test] = tests![
    logs_are_appended_and_the_exit_status_is_seen => harness::succeeds("logs", As::Oneself),
    descriptors_are_not_inherited => harness::succeeds("descriptors", As::Oneself),
    a_daemon_is_paused_and_killed_too => harness::succeeds("daemon", As::Oneself),
    a_daemon_of_a_plain_user_is_paused_and_killed_too => harness::succeeds("daemon", As::PlainUser),
    a_daemon_of_another_user_is_paused_and_killed_too => daemon_of_another_user(),
    a_daemon_without_its_environment_is_found_without_namespaces => harness::succeeds("unmarked-daemon", As::Oneself),
    a_fork_loop_can_be_paused => harness::succeeds("restless", As::Oneself),
    exit_kills_descendants => harness::succeeds("ends-by-itself", As::Oneself),
    drop_kills_descendants => harness::succeeds("dropped", As::Oneself),
    errors_name_the_file => harness::succeeds("errors", As::Oneself),
];

pub const SCENARIOS: &[Scenario] = &[
    ("logs", logs),
    ("descriptors", descriptors),
    ("daemon", || daemon("setsid")),
    ("daemon-of-another-user", || {
        daemon("setsid setpriv --reuid=65534 --regid=65534 --clear-groups")
    }),
    ("unmarked-daemon", || {
        // SAFETY: a scenario begins with a single thread.
        unsafe { std::env::set_var("FAULTBENCH_RUN", "has no namespaces") };
        daemon("setsid env -i")
    }),
    ("restless", restless),
    ("ends-by-itself", ends_by_itself),
    ("dropped", dropped),
    ("errors", errors),
];

fn shell(script: &str) -> Spawn<'static> {
    let mut spawn = Spawn::new("/bin/sh");
    spawn.args = vec!["-c".into(), script.into()];
    spawn
}

fn wait_for(process: &mut Process) -> ExitStatus {
    let mut status = None;
    eventually("the process ends", || {
        status = process.try_exit_status().unwrap();
        status.is_some()
    });
    status.unwrap()
}

/// The number of processes in the sandbox, excluding init and this process.
fn others() -> usize {
    living().len() - 2
}

fn logs() -> i32 {
    harness::enter();
    let dir = tempfile::tempdir().unwrap();
    let log = dir.path().join("log");
    fs::write(&log, "before\n").unwrap();
    let mut spawn = shell("echo $WORD; pwd; echo oops >&2; exit 7");
    spawn.env = vec![("WORD".into(), "hello".into())];
    spawn.cwd = Some("/".into());
    spawn.stdout = Some(log.clone());
    spawn.stderr = Some(log.clone());
    assert_eq!(wait_for(&mut spawn.start().unwrap()).code(), Some(7));
    assert_eq!(
        fs::read_to_string(&log).unwrap(),
        "before\nhello\n/\noops\n"
    );
    0
}

fn descriptors() -> i32 {
    harness::enter();
    let dir = tempfile::tempdir().unwrap();
    let log = dir.path().join("log");
    // dup(2) clears close-on-exec, so a child would normally inherit `leak`.
    let file = fs::File::open("/dev/null").unwrap();
    let leak = nix::unistd::dup(&file).unwrap();
    let mut spawn = shell(&format!(
        "test -e /proc/self/fd/{}; echo $?",
        leak.as_raw_fd()
    ));
    spawn.stdout = Some(log.clone());
    wait_for(&mut spawn.start().unwrap());
    assert_eq!(fs::read_to_string(&log).unwrap(), "1\n");
    0
}

/// Starts a process that uses `daemonise` to launch an orphaned daemon in a new session. The daemon
/// writes to `ticks` continuously.
fn with_daemon(daemonise: &str, ticks: &Path) -> Process {
    let writes = "while :; do echo; sleep 0.001; done";
    let mut spawn = shell(&format!(
        "({daemonise} sh -c '{writes}' &); exec sleep 1000"
    ));
    spawn.stdout = Some(ticks.to_owned());
    let process = spawn.start().unwrap();
    assert_ticking(ticks);
    process
}

fn assert_ticking(ticks: &Path) {
    let written = || fs::metadata(ticks).unwrap().len();
    let before = written();
    eventually("the daemon writes", || written() > before);
}

fn daemon(daemonise: &str) -> i32 {
    harness::enter();
    let dir = tempfile::tempdir().unwrap();
    let ticks = dir.path().join("ticks");
    let mut process = with_daemon(daemonise, &ticks);

    let paused = process.pause().unwrap();
    assert!(paused.processes >= 2, "{paused:?}");
    let before = fs::read(&ticks).unwrap();
    std::thread::sleep(Duration::from_millis(50));
    assert_eq!(fs::read(&ticks).unwrap().len(), before.len());
    process.resume().unwrap();
    assert_ticking(&ticks);

    let killed = process.kill().unwrap();
    assert_eq!(killed.status.signal(), Some(libc::SIGKILL));
    assert!(killed.processes >= 2 && !killed.ended_before, "{killed:?}");
    // A killed process stays listed until it is reaped.
    eventually("all its processes are gone", || others() == 0);
    let again = process.kill().unwrap();
    assert_eq!((again.status, again.ended_before), (killed.status, true));
    0
}

fn daemon_of_another_user() -> Outcome {
    if !harness::is_root() {
        return skip("only root can start processes of other users");
    }
    harness::needs(As::PlainUser)?;
    harness::succeeds("daemon-of-another-user", As::Oneself)
}

/// Pausing must work even on a shell that is blocked in vfork, waiting for its child to exec.
fn restless() -> i32 {
    harness::enter();
    let mut process = shell("while :; do /bin/true; done").start().unwrap();
    for _ in 0..50 {
        process.pause().unwrap();
        process.resume().unwrap();
        std::thread::sleep(Duration::from_millis(1));
    }
    process.pause().unwrap();
    assert_eq!(process.kill().unwrap().status.signal(), Some(libc::SIGKILL));
    assert_eq!(others(), 0, "{:?}", living());
    0
}

fn ends_by_itself() -> i32 {
    harness::enter();
    let mut process = shell("setsid sleep 1000 & exit 3").start().unwrap();
    assert_eq!(wait_for(&mut process).code(), Some(3));
    assert_eq!(others(), 0, "{:?}", living());
    let error = process.pause().unwrap_err();
    assert!(error.to_string().contains("exit status: 3"), "{error}");
    let killed = process.kill().unwrap();
    assert_eq!((killed.status.code(), killed.ended_before), (Some(3), true));
    0
}

fn dropped() -> i32 {
    harness::enter();
    let dir = tempfile::tempdir().unwrap();
    drop(with_daemon("setsid", &dir.path().join("ticks")));
    assert_eq!(others(), 0, "{:?}", living());
    0
}

fn errors() -> i32 {
    harness::enter();
    let error = Spawn::new("/no/such/program").start().unwrap_err();
    let message = error.to_string();
    assert!(
        message.starts_with("cannot start /no/such/program: "),
        "{message}"
    );
    let mut spawn = shell("true");
    spawn.stdout = Some("/no/such/dir/log".into());
    let error = spawn.start().unwrap_err();
    assert!(error.to_string().contains("/no/such/dir/log"), "{error}");
    0
}
