//! Fake clocks: changes reach every program, but not the host's clock or CLOCK_MONOTONIC.

mod program;

use std::fs::{self, File};
use std::io::{BufRead, BufReader, Read, Write};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use faultbench::host::clock::{Clock, Keeper};
use faultbench::host::process::{Process, ProcessError, Spawn};
use faultbench::skew::Skew;
use nix::errno::Errno;

use crate::harness::{self, As, Scenario};
use crate::leftovers::{children, eventually};
use crate::trials::{Outcome, Test, skip, tests};

pub use program::SCENARIOS as PROGRAMS;

pub const TESTS: &[Test] = tests![
    is_changed_live => harness::succeeds("clock-live", As::Oneself),
    is_changed_live_without_root => harness::succeeds("clock-live", As::PlainUser),
    survives_exec => harness::succeeds("clock-chains", As::Oneself),
    survives_exec_without_root =>
        harness::succeeds("clock-chains", As::PlainUser),
    covers_time_system_calls_and_deadlines => harness::succeeds("clock-programs", As::Oneself),
    tolerates_pauses_and_kills => harness::succeeds("clock-signals", As::Oneself),
    [slow]
    works_with_python => needs("python3", "clock-python"),
    works_with_redis => needs("redis-server", "clock-redis"),
    works_with_etcd => needs("etcd", "clock-etcd"),
    works_with_sanitizers => harness::succeeds("clock-sanitizers", As::Oneself),
    works_with_static_go => needs(GO_PROGRAM, "clock-go"),
];

pub const SCENARIOS: &[Scenario] = &[
    ("clock-live", live),
    ("clock-chains", chains),
    ("clock-programs", programs),
    ("clock-signals", signals),
    ("clock-python", python),
    ("clock-redis", redis),
    ("clock-etcd", etcd),
    ("clock-go", go),
    ("clock-sanitizers", sanitizers),
];

/// What `ci/arm.sh` builds from `clock/reporter.go`.
const GO_PROGRAM: &str = "go-time-reporter";

const S: i64 = 1_000_000_000;
const HOUR: i64 = 3600 * S;

fn needs(program: &str, scenario: &str) -> Outcome {
    let path = std::env::var_os("PATH").unwrap_or_default();
    if std::env::split_paths(&path).any(|dir| dir.join(program).exists()) {
        harness::succeeds(scenario, As::Oneself)
    } else {
        skip(format!("{program} is not installed"))
    }
}

/// Enters a sandbox and creates a clock. Exits with `EXIT_REFUSED` if the host denies either.
fn clock() -> Clock {
    harness::enter();
    let keeper = Keeper::new().unwrap_or_else(|refused| {
        eprint!("{refused}");
        std::process::exit(harness::EXIT_REFUSED)
    });
    Clock::new(&keeper).unwrap()
}

fn spawn<'a>(clock: &'a Clock, command: &[&str]) -> Spawn<'a> {
    let mut spawn = Spawn::new(command[0]);
    spawn.args = command[1..].iter().map(Into::into).collect();
    spawn.clock = Some(clock);
    spawn
}

/// Unwraps a spawn result. Exits with `EXIT_REFUSED` if the host forbids ptrace.
fn started<T>(result: Result<T, ProcessError>) -> T {
    result.unwrap_or_else(|error| match &error {
        ProcessError::Refused(refused) if refused.errno == Errno::EPERM as i32 => {
            eprint!("{error}");
            std::process::exit(harness::EXIT_REFUSED)
        }
        _ => panic!("{error}"),
    })
}

/// A process that answers every line with the time it sees, in nanoseconds.
struct TimeReporter {
    process: Process,
    input: File,
    output: BufReader<File>,
}

impl TimeReporter {
    fn start(clock: &Clock, command: &[&str]) -> TimeReporter {
        let (process, input, output) = started(spawn(clock, command).start_piped());
        TimeReporter {
            process,
            input: input.into(),
            output: BufReader::new(output.into()),
        }
    }

    /// Fails unless the process's clock is ahead of the host's by `wanted`.
    fn is_ahead(&mut self, wanted: i64) {
        let before = host_ns();
        let reported = self.ask();
        assert_ahead(reported, before, wanted);
    }

    fn ask(&mut self) -> i64 {
        self.input.write_all(b"\n").unwrap();
        let mut line = String::new();
        self.output.read_line(&mut line).unwrap();
        line.trim().parse().unwrap_or_else(|_| panic!("{line:?}"))
    }
}

fn assert_ahead(reported: i64, before: i64, wanted: i64) {
    let ahead = reported - before;
    // The conversion between the clocks may round down.
    let right = wanted - 1000..=wanted + (host_ns() - before);
    assert!(right.contains(&ahead), "{ahead} ns ahead, not {wanted} ns");
}

/// Polls, because processes briefly run without the fake clock during exec and exit.
fn assert_all_use(clock: &Clock, process: &Process) {
    eventually("all processes use the clock", || {
        let seen = process.clocked(clock).unwrap();
        seen.processes > 0 && seen.clocked == seen.processes
    });
}

fn host_ns() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    since.as_nanos() as i64
}

fn live() -> i32 {
    let clock = clock();
    let mut shell = TimeReporter::start(&clock, &["sh", "-c", "while read _; do date +%s%N; done"]);
    shell.is_ahead(0);
    clock.jump(HOUR);
    shell.is_ahead(HOUR);
    clock.jump(-400 * 24 * HOUR);
    shell.is_ahead(HOUR - 400 * 24 * HOUR);
    clock.reset();
    shell.is_ahead(0);
    assert_eq!(clock.offset_ns(), 0);

    clock.set(Skew {
        offset_ns: -HOUR,
        rate: 16.0,
    });
    let (host, node) = (host_ns(), shell.ask());
    std::thread::sleep(Duration::from_millis(100));
    let (node, host) = (shell.ask() - node, host_ns() - host);
    // The node's two readings were taken between the host's two readings.
    assert!(
        (16 * S / 10..=16 * host).contains(&node),
        "{node} in {host}"
    );
    assert!(clock.offset_ns() > -HOUR + 15 * S / 10);

    assert_all_use(&clock, &shell.process);
    let other = Clock::new(&Keeper::new().unwrap()).unwrap();
    assert_eq!(shell.process.clocked(&other).unwrap().clocked, 0);
    0
}

/// The clock survives every kind of exec: concurrent, nested and from threads.
fn chains() -> i32 {
    let clock = clock();
    clock.jump(HOUR);
    let before = host_ns();
    let dir = tempfile::tempdir().unwrap();
    let log = dir.path().join("log");
    let finishes = |command: &[&str]| {
        let mut spawn = spawn(&clock, command);
        spawn.stdout = Some(log.clone());
        spawn.stderr = Some(log.clone());
        let status = wait(&mut started(spawn.start()));
        assert!(
            status.success(),
            "{status} {}",
            fs::read_to_string(&log).unwrap()
        );
    };
    let at_once = "for i in 1 2 3 4 5 6 7 8; do (exec sh -c 'date +%s%N') & done; wait";
    finishes(&["sh", "-c", at_once]);
    finishes(&[
        "sh",
        "-c",
        "setsid sh -c 'no-such-program || env -i date +%s%N | cat'",
    ]);
    finishes(&program("clock-program-executes-in-a-thread"));
    finishes(&program("clock-program-executes-from-threads"));
    let reported = fs::read_to_string(&log).unwrap();
    let times: Vec<i64> = reported
        .lines()
        .filter_map(|line| line.parse().ok())
        .collect();
    assert_eq!(times.len(), 8 + 1 + 1 + 32, "{reported}");
    for time in times {
        assert_ahead(time, before, HOUR);
    }

    // The program is in no directory of PATH, so every exec attempt fails.
    for _ in 0..50 {
        let error = spawn(&clock, &["no-such-program"]).start().unwrap_err();
        let reported = error.to_string();
        assert!(
            reported.starts_with("cannot start no-such-program: "),
            "{reported}"
        );
    }
    assert!(children(std::process::id() as i32).is_empty());
    0
}

fn wait(process: &mut Process) -> std::process::ExitStatus {
    let mut status = None;
    eventually("the process ends", || {
        status = process.try_exit_status().unwrap();
        status.is_some()
    });
    status.unwrap()
}

/// The command that runs a scenario of this test binary.
fn program(scenario: &str) -> [&str; 3] {
    static OURSELVES: std::sync::OnceLock<String> = std::sync::OnceLock::new();
    let path = || {
        std::env::current_exe()
            .unwrap()
            .to_str()
            .unwrap()
            .to_owned()
    };
    [OURSELVES.get_or_init(path), "--scenario", scenario]
}

fn programs() -> i32 {
    let clock = Arc::new(clock());
    let dir = tempfile::tempdir().unwrap();
    let log = dir.path().join("log");
    let run_all = |state: &str| {
        for scenario in [
            "clock-program-asks",
            "clock-program-finds-the-vdso",
            "clock-program-waits",
            "clock-program-blocks-signals",
        ] {
            let mut spawn = spawn(&clock, &program(scenario));
            spawn.stderr = Some(log.clone());
            let status = wait(&mut started(spawn.start()));
            let reported = fs::read_to_string(&log).unwrap();
            assert!(status.success(), "{scenario} {state}: {status} {reported}");
        }
    };
    run_all("never set");
    for (offset_ns, rate) in [(HOUR, 1.0), (-HOUR, 0.5), (400 * 24 * HOUR, 4.0)] {
        clock.set(Skew { offset_ns, rate });
        run_all(&format!("{offset_ns} {rate}"));
    }
    clock.reset();
    run_all("reset");
    0
}

/// Signals processes while their clock is being installed.
fn signals() -> i32 {
    let clock = clock();
    // The first process executes too, so that we notice if an installation kills it.
    let executes = r#"date +%s%N; exec sh -c "$0" "$0""#;
    let dir = tempfile::tempdir().unwrap();
    let log = dir.path().join("log");
    clock.jump(HOUR);
    let before = host_ns();
    for _ in 0..20 {
        let mut spawn = spawn(&clock, &["sh", "-c", executes, executes]);
        spawn.stdout = Some(log.clone());
        let mut process = started(spawn.start());
        for _ in 0..10 {
            process.pause().unwrap();
            process.resume().unwrap();
            std::thread::sleep(Duration::from_micros(700));
        }
        assert!(!process.kill().unwrap().ended_before);
    }
    let reported = fs::read_to_string(&log).unwrap();
    // A kill may truncate the last line.
    let times = reported.lines().filter(|line| line.len() == 19);
    let times: Vec<i64> = times.filter_map(|line| line.parse().ok()).collect();
    assert!(!times.is_empty());
    times
        .iter()
        .for_each(|&time| assert!(time > before + HOUR, "{time}"));
    0
}

fn python() -> i32 {
    let clock = clock();
    let answers = "
import sys, threading, time
for _ in sys.stdin:
    time.sleep(0.001)
    threading.Event().wait(0.001)
    threading.Lock().acquire() and threading.Semaphore(0).acquire(timeout=0.001)
    reported = []
    thread = threading.Thread(target=lambda: reported.append(time.time_ns()))
    thread.start()
    thread.join(10)
    print(reported[0], flush=True)
";
    follows_jumps(&clock, &["python3", "-c", answers])
}

fn follows_jumps(clock: &Clock, command: &[&str]) -> i32 {
    let mut reporter = TimeReporter::start(clock, command);
    for offset in [0, HOUR, -HOUR] {
        clock.reset();
        clock.jump(offset);
        reporter.is_ahead(offset);
    }
    0
}

/// A sanitizer refuses to start if the process has memory where it expects none.
fn sanitizers() -> i32 {
    let clock = clock();
    let dir = tempfile::tempdir().unwrap();
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/host/clock/threads.c");
    for sanitizer in ["thread", "address"] {
        let program = dir.path().join(sanitizer);
        let option = format!("-fsanitize={sanitizer}");
        let mut build = Command::new("cc");
        build
            .args([&option, "-pthread", source, "-o"])
            .arg(&program);
        let works = |it: &mut Command| it.output().is_ok_and(|it| it.status.success());
        if !works(&mut build) || !works(&mut Command::new(&program)) {
            eprint!("`cc {option}` makes no working program here");
            return harness::EXIT_REFUSED;
        }
        follows_jumps(&clock, &[program.to_str().unwrap()]);
    }
    0
}

fn go() -> i32 {
    follows_jumps(&clock(), &[GO_PROGRAM])
}

fn redis() -> i32 {
    let clock = clock();
    let dir = tempfile::tempdir().unwrap();
    let socket = dir.path().join("socket");
    let at = |name: &str| dir.path().join(name).to_str().unwrap().to_owned();
    let (socket_at, dir_at) = (at("socket"), at(""));
    let command = [
        "redis-server",
        "--port",
        "0",
        "--unixsocket",
        &socket_at,
        "--dir",
        &dir_at,
    ];
    let mut server = started(spawn(&clock, &command).start());
    let connect = |socket: &Path| UnixStream::connect(socket).ok();
    let mut stream = None;
    eventually("redis listens", || {
        stream = connect(&socket);
        stream.is_some()
    });
    let mut output = BufReader::new(stream.unwrap());
    let mut ask = |command: &str, lines: usize| -> Vec<String> {
        output.get_mut().write_all(command.as_bytes()).unwrap();
        let lines = output.by_ref().lines().take(lines);
        lines.map(Result::unwrap).collect()
    };
    for offset in [0, HOUR, -HOUR] {
        clock.reset();
        clock.jump(offset);
        let before = host_ns() / 1000 * 1000;
        // An array of two strings: seconds and microseconds.
        let reported = ask("TIME\r\n", 5);
        let [seconds, micros] = [2, 4].map(|line| reported[line].parse::<i64>().unwrap());
        assert_ahead(seconds * S + micros * 1000, before, offset);
    }
    // BGSAVE forks and uses background threads, all with the fake clock.
    assert_eq!(ask("BGSAVE\r\n", 1), ["+Background saving started"]);
    eventually("redis has saved", || dir.path().join("dump.rdb").exists());
    assert_all_use(&clock, &server);
    assert!(!server.kill().unwrap().ended_before);
    0
}

/// A static binary written in Go; every line it logs begins with the time.
fn etcd() -> i32 {
    let clock = clock();
    clock.jump(400 * 24 * HOUR);
    let dir = tempfile::tempdir().unwrap();
    let log = dir.path().join("log");
    let data = dir.path().join("data").to_str().unwrap().to_owned();
    let mut date = TimeReporter::start(&clock, &["sh", "-c", "read _; date -u +%Y%m%d"]);
    let day = date.ask().to_string();
    let day = format!("{}-{}-{}", &day[..4], &day[4..6], &day[6..]);
    let mut spawn = spawn(&clock, &["etcd", "--data-dir", &data]);
    spawn.stdout = Some(log.clone());
    spawn.stderr = Some(log.clone());
    let mut server = started(spawn.start());
    eventually("etcd logs the node's day", || {
        let reported = fs::read_to_string(&log).unwrap();
        reported.contains(&day)
    });
    server.kill().unwrap();
    0
}
