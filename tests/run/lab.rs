//! Runs faultbench in a temporary directory.

use std::fmt;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{OnceLock, mpsc};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, Uid};

use crate::trials::{Outcome, Skipped, skip};

/// A script that runs the test program, which is also a store and a client. A run hashes the
/// programs of its target, and the test program is so large that this would cost more than the run.
pub const THIS_PROGRAM: &str = concat!(env!("CARGO_TARGET_TMPDIR"), "/this-program");

/// The uid of `nobody` on Linux.
const NOBODY: u32 = 65534;

/// How long a test waits for anything. This only detects a hang, however slow the machine is.
pub const PATIENCE: Duration = Duration::from_secs(300);

pub struct Lab {
    dir: tempfile::TempDir,
    program: PathBuf,
    uid: Option<u32>,
    has_own_cache: bool,
}

pub struct Ended {
    pub code: Option<i32>,
    pub stdout: String,
    pub stderr: String,
    store: PathBuf,
}

impl Lab {
    /// Skips the test if the host cannot run a cluster.
    pub fn new() -> Result<Lab, Skipped> {
        static ABLE: OnceLock<Outcome> = OnceLock::new();
        let lab = Lab::anywhere();
        ABLE.get_or_init(|| lab.able()).clone()?;
        Ok(lab)
    }

    /// For tests that need no cluster.
    pub fn anywhere() -> Lab {
        Lab {
            dir: tempfile::tempdir().unwrap(),
            program: env!("CARGO_BIN_EXE_faultbench").into(),
            uid: None,
            has_own_cache: false,
        }
    }

    /// Switches to the user `nobody`. Skips the test if that is not possible.
    pub fn into_nobodys(mut self) -> Result<Lab, Skipped> {
        if !Uid::effective().is_root() {
            return skip("the tests already run as a plain user");
        }
        // Other users may not have access to the build directory.
        let program = self.copy_program("faultbench");
        std::os::unix::fs::chown(self.dir.path(), Some(NOBODY), None).unwrap();
        self.program = program;
        self.uid = Some(NOBODY);
        self.able()?;
        Ok(self)
    }

    /// Copies faultbench into the lab.
    pub fn copy_program(&self, name: &str) -> PathBuf {
        let copy = self.path(name);
        // If this process wrote the copy, another test's fork could keep it open, and so unrunnable.
        let copied = Command::new("cp").args([&self.program, &copy]).status();
        assert!(copied.unwrap().success());
        copy
    }

    fn able(&self) -> Outcome {
        let doctor = self.faultbench(&["doctor", "--json"]);
        let found = doctor.json();
        // The tests use faults that require namespaces.
        if found["can_run"] == true && found["fabric"]["backend"] != "loopback" {
            return Ok(());
        }
        let mut abilities = found["abilities"].as_array().into_iter().flatten();
        let remedy = abilities.find_map(|it| it["state"]["way_round"].as_str());
        let remedy = remedy.unwrap_or("see `faultbench doctor`");
        skip(format!("clusters in tests need namespaces; {remedy}"))
    }

    pub fn store(&self) -> String {
        self.path("store").display().to_string()
    }

    /// A path in the directory faultbench runs in.
    pub fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    pub fn command(&self, args: &[&str]) -> Command {
        let mut command = self.command_of(&self.program, args);
        if let Some(uid) = self.uid {
            command.uid(uid).gid(uid);
        }
        command
    }

    fn command_of(&self, program: &Path, args: &[&str]) -> Command {
        let path = std::env::var("PATH").unwrap_or_default();
        let mut command = Command::new(program);
        command
            .args(args)
            // Lets a test override programs by putting scripts in this directory.
            .env("PATH", format!("{}:{path}", self.dir.path().display()))
            .current_dir(self.dir.path())
            .stdin(Stdio::null());
        if self.has_own_cache {
            command.env("XDG_CACHE_HOME", self.path("cache"));
            let kernel = faultbench::execute::virtual_time::kernel();
            command.envs(kernel.map(|path| ("FAULTBENCH_KERNEL", path)));
        }
        command
    }

    /// Keeps the cache of images in the lab's directory `cache`.
    pub fn with_own_cache(mut self) -> Lab {
        self.has_own_cache = true;
        self
    }

    /// Runs faultbench as the arguments of the shell command `wrapper`, which chooses the user.
    pub fn wrapped(&self, wrapper: &str, args: &[&str]) -> Ended {
        let script = format!("exec {wrapper} \"$@\"");
        let shell = ["-c", &script, "sh", self.program.to_str().unwrap()];
        let mut command = self.command_of(Path::new("sh"), &[&shell, args].concat());
        self.finished(&mut command, args)
    }

    pub fn faultbench(&self, args: &[&str]) -> Ended {
        self.finished(&mut self.command(args), args)
    }

    /// Like [`Lab::faultbench`], with another `PATH`.
    pub fn with_path(&self, path: &str, args: &[&str]) -> Ended {
        self.finished(self.command(args).env("PATH", path), args)
    }

    fn finished(&self, command: &mut Command, args: &[&str]) -> Ended {
        let child = command.stdout(Stdio::piped()).stderr(Stdio::piped());
        let child = child.spawn().unwrap();
        let pid = Pid::from_raw(child.id() as i32);
        let (sender, ended) = mpsc::channel();
        std::thread::spawn(move || sender.send(child.wait_with_output().unwrap()));
        let output = ended.recv_timeout(PATIENCE).unwrap_or_else(|_| {
            let _ = kill(pid, Signal::SIGKILL);
            panic!("faultbench {args:?} did not end within {PATIENCE:?}")
        });
        Ended {
            code: output.status.code(),
            stdout: String::from_utf8_lossy(&output.stdout).into_owned(),
            stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
            store: self.store().into(),
        }
    }

    /// `faultbench run`, with the defaults of [`run_args`].
    pub fn run(&self, args: &[&str]) -> Ended {
        self.faultbench(&run_args(args))
    }

    /// Like `run`, but in the background.
    pub fn start(&self, args: &[&str]) -> Child {
        // Remove the link, so that the previous run is not mistaken for the new one.
        let _ = fs::remove_file(Path::new(&self.store()).join("latest"));
        self.in_background(&run_args(args))
    }

    pub fn in_background(&self, args: &[&str]) -> Child {
        self.command(args)
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap()
    }

    pub fn latest(&self) -> PathBuf {
        Path::new(&self.store()).join("latest")
    }

    pub fn latest_results(&self) -> serde_json::Value {
        read_json(&self.latest().join("results.json"))
    }

    /// The events of the latest run's history.
    pub fn latest_history(&self) -> Vec<serde_json::Value> {
        let text = fs::read_to_string(self.latest().join("history.jsonl")).unwrap();
        text.lines().map(|line| line.parse().unwrap()).collect()
    }

    /// Waits until something is recorded.
    pub fn wait_for_history(&self) {
        let history = self.latest().join("history.jsonl");
        wait("a recorded operation", || {
            fs::metadata(&history).is_ok_and(|file| file.len() > 0)
        });
    }

    /// Waits until the history has, in this order, a line with all the words of each event.
    pub fn wait_for_events(&self, events: &[&[&str]]) {
        wait(&format!("the events {events:?}"), || {
            let text = fs::read_to_string(self.latest().join("history.jsonl")).unwrap_or_default();
            let mut lines = text.split_inclusive('\n').filter(|it| it.ends_with('\n'));
            events
                .iter()
                .all(|words| lines.any(|line| words.iter().all(|it| line.contains(it))))
        });
    }

    /// Finds a run's processes by the directory name in their command lines.
    pub fn wait_until_no_process_is_left(&self) {
        let name = self.dir.path().to_str().unwrap();
        wait("the end of every process", || {
            processes_naming(name).is_empty()
        });
    }
}

impl Ended {
    pub fn results(&self) -> serde_json::Value {
        assert!(
            self.store.join("latest").exists(),
            "there is no run: {self}"
        );
        read_json(&self.store.join("latest/results.json"))
    }

    pub fn json(&self) -> serde_json::Value {
        serde_json::from_str(&self.stdout).unwrap_or_else(|error| panic!("{error}: {self}"))
    }
}

impl fmt::Display for Ended {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "exit {:?}\n{}\n{}", self.code, self.stdout, self.stderr)
    }
}

/// Adds seed 1 and a light load, unless the test chooses its own. A planted bug needs the full load,
/// and a plan file brings its own.
fn run_args<'a>(args: &[&'a str]) -> Vec<&'a str> {
    let has = |option: &str| args.iter().any(|arg| arg.starts_with(option));
    let seed = (!has("--seed")).then_some("--seed=1");
    let rate = (!["--rate", "--bug", "--plan"].into_iter().any(has)).then_some("--rate=100");
    let defaults = [Some("run"), seed, rate].into_iter().flatten();
    defaults.chain(args.iter().copied()).collect()
}

/// Repeats a run that a busy machine left `not covered`. `run` multiplies its times by the factor
/// that it is given. Any other verdict is final.
pub fn until_covered(run: impl Fn(u32) -> Ended) -> Ended {
    let mut shorter = [1, 3, 9].into_iter().map(&run);
    let covered = shorter.find(|ended| ended.code != Some(4));
    covered.unwrap_or_else(|| run(27))
}

/// Waits for a run that was started in the background.
pub fn ended(child: &mut Child) -> ExitStatus {
    wait("the end of the run", || child.try_wait().unwrap().is_some());
    child.wait().unwrap()
}

pub fn signal(child: &Child, signal: Signal) {
    kill(Pid::from_raw(child.id() as i32), signal).unwrap();
}

/// The host's mounts, except those of containers, which may come and go during a test.
pub fn mounts() -> Vec<String> {
    let mounts = fs::read_to_string("/proc/self/mountinfo").unwrap();
    let is_foreign = |line: &&str| line.contains("/docker/") || line.contains("/containerd/");
    let own = mounts.lines().filter(|line| !is_foreign(line));
    own.map(str::to_owned).collect()
}

/// The host's interfaces, except those of containers.
pub fn interfaces() -> Vec<String> {
    let entries = fs::read_dir("/sys/class/net").unwrap();
    let mut names: Vec<_> = entries
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .filter(|name| !name.starts_with("veth") && !name.starts_with("br-"))
        .collect();
    names.sort();
    names
}

fn processes_naming(text: &str) -> Vec<String> {
    let mut found = Vec::new();
    for entry in fs::read_dir("/proc").unwrap().flatten() {
        // The process may have exited since it was listed.
        let cmdline = fs::read(entry.path().join("cmdline")).unwrap_or_default();
        let cmdline = String::from_utf8_lossy(&cmdline).replace('\0', " ");
        if cmdline.contains(text) {
            found.push(cmdline);
        }
    }
    found
}

pub fn wait(what: &str, mut done: impl FnMut() -> bool) {
    let start = Instant::now();
    while !done() {
        assert!(
            start.elapsed() < PATIENCE,
            "timed out after {PATIENCE:?} waiting for {what}"
        );
        std::thread::sleep(Duration::from_millis(20));
    }
}

fn read_json(path: &Path) -> serde_json::Value {
    let text = fs::read(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    serde_json::from_slice(&text).unwrap()
}

/// Writes [`THIS_PROGRAM`]. Call it before any thread starts: a child of another thread would hold
/// the file open, and Linux refuses to run such a file.
pub fn write_this_program() {
    let program = std::env::current_exe().unwrap();
    let new = format!("{THIS_PROGRAM}.{}", std::process::id());
    fs::write(
        &new,
        format!("#!/bin/sh\nexec '{}' \"$@\"\n", program.display()),
    )
    .unwrap();
    fs::set_permissions(&new, fs::Permissions::from_mode(0o755)).unwrap();
    fs::rename(new, THIS_PROGRAM).unwrap();
}
