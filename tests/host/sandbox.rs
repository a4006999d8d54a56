//! The sandbox forwards signals and the exit status, and leaks nothing when any process is killed.

use std::collections::BTreeSet;
use std::fs;
use std::io::{BufRead, BufReader, Read};
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::Duration;

use faultbench::faults::disk_fault::DiskFault;
use faultbench::host::disk::{Disk, Rules};
use faultbench::host::fabric::{Backend, Fabric, FabricChoice};
use faultbench::host::process::Spawn;
use faultbench::host::sandbox::{self, Options, ProcessTracking, UserNamespace};
use faultbench::node::NodeId;
use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};
use nix::sys::signal::{SigSet, Signal, kill};
use nix::unistd::Pid;

use crate::harness::{self, As, Scenario, scenario};
use crate::leftovers::{self, Living, eventually};
use crate::trials::{Outcome, Skipped, Test, skip, tests};

pub const TESTS: &[Test] = tests![
    exit_status_passes_through,
    signals_reach_the_controller,
    signals_reach_a_run_in_the_background,
    death_by_signal_is_reported,
    is_isolated => harness::succeeds("closed", As::Oneself),
    is_isolated_without_root => harness::succeeds("closed", As::PlainUser),
    is_isolated_in_a_user_namespace => harness::succeeds("closed-user", As::Oneself),
    refusals_are_named,
    threads_are_refused => harness::succeeds("threads", As::Oneself),
    killing_the_outer_leaves_nothing => leaves_nothing("cluster", Part::Outer, As::Oneself),
    killing_init_leaves_nothing => leaves_nothing("cluster", Part::Init, As::Oneself),
    killing_the_controller_leaves_nothing =>
        leaves_nothing("cluster", Part::Controller, As::Oneself),
    killing_leaves_nothing_in_the_kernel =>
        leaves_nothing("cluster-kernel", Part::Controller, As::Oneself),
    killing_a_plain_users_outer_leaves_nothing =>
        leaves_nothing("cluster", Part::Outer, As::PlainUser),
    without_namespaces_nothing_is_left_either => marked_leaves_nothing(),
    a_controller_that_waits_for_its_own_disk_ends_too,
    [slow]
    killing_the_outer_at_any_moment_leaves_nothing => at_any_moment("cluster"),
    killing_at_any_moment_leaves_nothing_in_the_kernel => at_any_moment("cluster-kernel"),
];

pub const SCENARIOS: &[Scenario] = &[
    ("exit-42", || {
        harness::enter();
        42
    }),
    ("await-signal", await_signal),
    ("abort", || {
        harness::enter();
        std::process::abort()
    }),
    ("closed", || closed(Options::default())),
    ("closed-user", || {
        closed(Options {
            user_namespace: UserNamespace::Always,
            ..Options::default()
        })
    }),
    ("no-pid-namespace", || without("max_pid_namespaces")),
    ("no-mount-namespace", || without("max_mnt_namespaces")),
    ("threads", threads),
    ("cluster", || cluster(FabricChoice::of_host())),
    ("cluster-kernel", || {
        cluster(FabricChoice::wanted(Backend::Kernel))
    }),
    ("marked", marked),
    ("own-disk", wait_for_own_disk),
];

fn exit_status_passes_through() -> Outcome {
    let output = harness::output("exit-42", As::Oneself)?;
    assert_eq!(output.status.code(), Some(42), "{}", harness::text(&output));
    assert!(output.stderr.is_empty(), "{}", harness::text(&output));
    Ok(())
}

/// Is ready once its disk has taken a request of its own, and has not answered.
fn wait_for_own_disk() -> i32 {
    harness::enter();
    let dir = std::env::temp_dir();
    mount(
        Some("tmpfs"),
        &dir,
        Some("tmpfs"),
        MsFlags::empty(),
        None::<&str>,
    )
    .unwrap();
    let data = dir.join("my data");
    fs::create_dir(&data).unwrap();
    let mounted = Disk::mount_with(&data, &dir.join("backing"), Rules::default());
    let Ok(disk) = mounted.inspect_err(|refused| eprint!("{refused}")) else {
        return harness::EXIT_REFUSED;
    };
    disk.set_fault(Some(DiskFault::Slow(Duration::from_secs(600))));
    let writer = std::thread::spawn(move || fs::File::create(data.join("file"))?.sync_all());
    while disk.health().met() == 0 {
        std::thread::yield_now();
    }
    println!("ready");
    i32::from(writer.join().is_err())
}

fn a_controller_that_waits_for_its_own_disk_ends_too() -> Outcome {
    let (outer, mut stdout) = start("own-disk", As::Oneself, "ready")?;
    drop(outer);
    let (sender, closed) = std::sync::mpsc::channel();
    std::thread::spawn(move || sender.send(stdout.read_to_end(&mut Vec::new()).is_ok()));
    assert_eq!(closed.recv_timeout(Duration::from_secs(60)), Ok(true));
    Ok(())
}

/// Exits with the number of the signal it got.
fn await_signal() -> i32 {
    harness::enter();
    let mut set = SigSet::empty();
    let forwarded = [
        Signal::SIGINT,
        Signal::SIGTERM,
        Signal::SIGHUP,
        Signal::SIGQUIT,
    ];
    forwarded.iter().for_each(|&signal| set.add(signal));
    set.thread_block().unwrap();
    println!("ready");
    set.wait().unwrap() as i32
}

fn signals_reach_the_controller() -> Outcome {
    for signal in [
        Signal::SIGINT,
        Signal::SIGTERM,
        Signal::SIGHUP,
        Signal::SIGQUIT,
    ] {
        if signal == Signal::SIGHUP && is_ignored(signal) {
            eprintln!("skipped: {signal} was inherited as ignored, probably from nohup");
            continue;
        }
        let (mut outer, _stdout) = start("await-signal", As::Oneself, "ready")?;
        kill(Pid::from_raw(outer.0.id() as i32), signal).unwrap();
        assert_eq!(
            outer.0.wait().unwrap().code(),
            Some(signal as i32),
            "{signal}"
        );
    }
    Ok(())
}

/// Starts a run from a shell that ignores SIGHUP, SIGINT, SIGTERM and SIGQUIT. The run must still
/// react to all of these signals except SIGHUP.
fn signals_reach_a_run_in_the_background() -> Outcome {
    for signal in [Signal::SIGINT, Signal::SIGTERM, Signal::SIGQUIT] {
        let played = scenario("await-signal", As::Oneself);
        let mut background = Command::new("/bin/sh");
        background.args(["-c", "trap '' HUP INT TERM QUIT; exec \"$@\"", "sh"]);
        background.arg(played.get_program()).args(played.get_args());
        let (mut outer, _stdout) = started(background, "ready")?;
        let pid = Pid::from_raw(outer.0.id() as i32);
        kill(pid, Signal::SIGHUP).unwrap();
        kill(pid, signal).unwrap();
        assert_eq!(outer.0.wait().unwrap().code(), Some(signal as i32));
    }
    Ok(())
}

/// Whether this process, and therefore each child, ignores the signal, as under nohup.
fn is_ignored(signal: Signal) -> bool {
    let status = fs::read_to_string("/proc/self/status").unwrap();
    let ignored = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let ignored = u64::from_str_radix(ignored.unwrap().trim(), 16).unwrap();
    ignored >> (signal as i32 - 1) & 1 == 1
}

/// A running scenario. It is killed on drop, so that a failing test does not leak it.
struct Outer(Child);

impl Drop for Outer {
    fn drop(&mut self) {
        // Both calls fail harmlessly if the child was already reaped.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Starts a scenario and waits until it prints `line`. Skips the test if the host cannot run it.
fn start(name: &str, who: As, line: &str) -> Result<(Outer, BufReader<ChildStdout>), Skipped> {
    harness::needs(who)?;
    started(scenario(name, who), line)
}

fn started(mut command: Command, line: &str) -> Result<(Outer, BufReader<ChildStdout>), Skipped> {
    let mut child = command
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut stdout = BufReader::new(child.stdout.take().unwrap());
    let mut first = String::new();
    stdout.read_line(&mut first).unwrap();
    if first.trim() == line {
        return Ok((Outer(child), stdout));
    }
    let output = child.wait_with_output().unwrap();
    match harness::refused(&output) {
        Some(reason) => skip(reason),
        None => panic!(
            "{command:?} printed {first:?}, not {line:?}: {}",
            harness::text(&output)
        ),
    }
}

fn death_by_signal_is_reported() -> Outcome {
    let output = harness::output("abort", As::Oneself)?;
    assert_eq!(
        output.status.code(),
        Some(255),
        "{}",
        harness::text(&output)
    );
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(
        stderr.contains("the controller was killed by SIGABRT (6)"),
        "{stderr}"
    );
    Ok(())
}

/// The controller sees only itself and init, is in init's session, and has private mounts.
fn closed(options: Options) -> i32 {
    let entered = harness::enter_with(options);
    if options.user_namespace == UserNamespace::Always {
        assert!(entered.rootless);
    }
    assert!(nix::unistd::geteuid().is_root());
    let pids: Vec<i32> = leftovers::living()
        .iter()
        .map(|living| living.pid)
        .collect();
    assert_eq!(pids, [1, std::process::id() as i32]);
    assert_eq!(nix::unistd::getsid(None).unwrap(), Pid::from_raw(1));
    let mounts = fs::read_to_string("/proc/self/mountinfo").unwrap();
    assert!(
        !mounts.contains(" shared:"),
        "a mount would be seen outside: {mounts}"
    );
    let status = fs::read_to_string("/proc/self/status").unwrap();
    let blocked = status
        .lines()
        .find(|line| line.starts_with("SigBlk:"))
        .unwrap();
    assert!(blocked.ends_with("0000000000000000"), "{blocked}");
    0
}

fn refusals_are_named() -> Outcome {
    for (name, call) in [
        (
            "no-pid-namespace",
            "unshare(CLONE_NEWPID) failed with ENOSPC",
        ),
        (
            "no-mount-namespace",
            "unshare(CLONE_NEWNS) failed with ENOSPC",
        ),
    ] {
        let output = scenario(name, As::Oneself).output().unwrap();
        if output.status.code() == Some(0) {
            return skip("user namespaces are refused");
        }
        let reason =
            harness::refused(&output).unwrap_or_else(|| panic!("{}", harness::text(&output)));
        assert!(reason.contains(call), "{reason}");
    }
    Ok(())
}

/// Tries to enter a sandbox with a namespace limit of zero. The limit is set in a new user
/// namespace, so the host is unaffected.
fn without(limit: &str) -> i32 {
    if unshare(CloneFlags::CLONE_NEWUSER).is_err() {
        return 0;
    }
    fs::write(format!("/proc/sys/user/{limit}"), "0").unwrap();
    harness::enter();
    1
}

fn threads() -> i32 {
    std::thread::scope(|scope| {
        scope.spawn(|| std::thread::sleep(Duration::from_millis(200)));
        let error = sandbox::enter(Options::default()).unwrap_err();
        assert!(
            error.to_string().contains("this one has 2 threads"),
            "{error}"
        );
    });
    0
}

/// Runs a fabric with node processes and orphans until it is killed.
fn cluster(choice: FabricChoice) -> i32 {
    harness::enter();
    let fabric = harness::built(Fabric::build_on(3, 0, choice));
    // Conditions add state that could leak. Every namespace-based fabric supports these two.
    let conditions = "loss=1%,rate=10mbit".parse().unwrap();
    fabric.always(&conditions).unwrap();
    let _nodes: Vec<_> = NodeId::all(3)
        .map(|node| {
            let mut spawn = Spawn::new("/bin/sh");
            // The inner shell's child loses its parent and gets a session of its own.
            spawn.args = vec![
                "-c".into(),
                "(setsid sleep 1000 &); sleep 1000 & wait".into(),
            ];
            spawn.namespace = fabric.namespace(node);
            spawn.start().unwrap()
        })
        .collect();
    // Expect init and the controller. Each node adds a shell and two sleepers, but no subshell.
    let sleepers = |living: &[Living]| living.iter().filter(|one| one.name == "sleep").count();
    eventually("all processes run", || {
        let living = leftovers::living();
        living.len() == 2 + 3 * 3 && sleepers(&living) == 3 * 2
    });
    println!("running");
    loop {
        std::thread::park();
    }
}

/// Runs processes, including an orphan, without namespaces.
fn marked() -> i32 {
    harness::enter_with(Options {
        kept_by: ProcessTracking::Mark,
        ..Options::default()
    });
    let script = "(setsid sleep 1000 &); sleep 1000 & echo running; wait";
    let mut shell = Command::new("/bin/sh");
    shell
        .args(["-c", script])
        .status()
        .unwrap()
        .code()
        .unwrap_or(1)
}

fn marked_leaves_nothing() -> Outcome {
    for (part, who) in [
        (Part::Outer, As::Oneself),
        (Part::Init, As::Oneself),
        (Part::Controller, As::Oneself),
        (Part::Outer, As::PlainUser),
    ] {
        let (mut outer, mut stdout) = start("marked", who, "running")?;
        let pid = outer.0.id() as i32;
        let init = leftovers::children(pid)[0];
        let victim = match part {
            Part::Outer => pid,
            Part::Init => init,
            Part::Controller => leftovers::controller(init),
        };
        kill(Pid::from_raw(victim), Signal::SIGKILL).unwrap();
        outer.0.wait().unwrap();
        // Every process of the run holds the pipe, so EOF means that all have exited.
        stdout.read_to_end(&mut Vec::new()).unwrap();
    }
    Ok(())
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Part {
    Outer,
    Init,
    Controller,
}

fn leaves_nothing(cluster: &str, part: Part, who: As) -> Outcome {
    let host_before = leftovers::host_state();
    let own: BTreeSet<_> = leftovers::namespaces_of(&[std::process::id() as i32]);
    let (mut outer, mut stdout) = start(cluster, who, "running")?;
    let outer_pid = outer.0.id() as i32;
    let init = leftovers::children(outer_pid)[0];
    let controller = leftovers::controller(init);
    let run = leftovers::descendants(outer_pid);
    assert!(run.len() >= 3 + 3 * 3, "{run:?}");
    let made: BTreeSet<_> = &leftovers::namespaces_of(&run) - &own;
    // Root sees at least six namespaces: one PID, one mount, and one network namespace for each
    // node and for the hub.
    assert!(made.len() >= 6 || !harness::is_root(), "{made:?}");
    // No outside process may hold these namespaces, or they would outlive the run. Check before the
    // kill, because the kernel reuses the numbers of freed namespaces.
    let others = leftovers::living().into_iter().map(|living| living.pid);
    let others: Vec<i32> = others.filter(|pid| !run.contains(pid)).collect();
    let shared: Vec<_> = leftovers::namespaces_of(&others)
        .intersection(&made)
        .cloned()
        .collect();
    assert!(shared.is_empty(), "{shared:?}");

    let victim = match part {
        Part::Outer => outer_pid,
        Part::Init => init,
        Part::Controller => controller,
    };
    kill(Pid::from_raw(victim), Signal::SIGKILL).unwrap();
    let status = outer.0.wait().unwrap();
    if part != Part::Outer {
        assert_eq!(status.code(), Some(255));
        let mut stderr = String::new();
        outer
            .0
            .stderr
            .take()
            .unwrap()
            .read_to_string(&mut stderr)
            .unwrap();
        assert!(stderr.contains("was killed by SIGKILL"), "{stderr}");
    }
    eventually("all processes of the run have exited", || {
        leftovers::living()
            .iter()
            .all(|living| !run.contains(&living.pid))
    });
    // EOF proves that no process escaped while holding the pipe.
    stdout.read_to_end(&mut Vec::new()).unwrap();
    assert_eq!(leftovers::host_state(), host_before);
    Ok(())
}

/// Starts the cluster repeatedly, and kills the outer process one millisecond later each time.
fn at_any_moment(cluster: &str) -> Outcome {
    let host_before = leftovers::host_state();
    for delay_ms in 0..40 {
        let mark = format!("FAULTBENCH_TEST_RUN={}-{delay_ms}", std::process::id());
        let (name, value) = mark.split_once('=').unwrap();
        let mut command = scenario(cluster, As::Oneself);
        command
            .env(name, value)
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        let mut outer = command.spawn().unwrap();
        std::thread::sleep(Duration::from_millis(delay_ms));
        outer.kill().unwrap();
        outer.wait().unwrap();
        eventually("all processes of the run have exited", || {
            leftovers::marked(&mark).is_empty()
        });
    }
    assert_eq!(leftovers::host_state(), host_before);
    Ok(())
}
