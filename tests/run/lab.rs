//! Runs faultbench in a temporary directory.

use std::fmt;
use std::fs;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, Uid};

use crate::trials::{Skipped, skip};

/// The uid of `nobody` on Linux.
const NOBODY: u32 = 65534;

pub struct Lab {
    dir: tempfile::TempDir,
    program: PathBuf,
    uid: Option<u32>,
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
        Lab::anywhere().able()
    }

    /// For tests that need no cluster.
    pub fn anywhere() -> Lab {
        Lab {
            dir: tempfile::tempdir().unwrap(),
            program: env!("CARGO_BIN_EXE_faultbench").into(),
            uid: None,
        }
    }

    /// Switches to the user `nobody`. Skips the test if that is not possible.
    pub fn into_nobodys(mut self) -> Result<Lab, Skipped> {
        if !Uid::effective().is_root() {
            return skip("the tests already run as a plain user");
        }
        // Other users may not have access to the build directory.
        let program = self.dir.path().join("faultbench");
        fs::copy(&self.program, &program).unwrap();
        std::os::unix::fs::chown(self.dir.path(), Some(NOBODY), None).unwrap();
        self.program = program;
        self.uid = Some(NOBODY);
        self.able()
    }

    fn able(self) -> Result<Lab, Skipped> {
        let doctor = self.faultbench(&["doctor", "--json"]);
        let found = doctor.json();
        // The tests use faults that require namespaces.
        if found["can_run"] == true && found["fabric"]["backend"] != "loopback" {
            return Ok(self);
        }
        skip("this host cannot run a cluster, see `faultbench doctor`")
    }

    pub fn store(&self) -> String {
        self.path("store").display().to_string()
    }

    /// A path in the directory faultbench runs in.
    pub fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn command(&self, args: &[&str]) -> Command {
        let path = std::env::var("PATH").unwrap_or_default();
        let mut command = Command::new(&self.program);
        command
            .args(args)
            // Lets a test override programs by putting scripts in this directory.
            .env("PATH", format!("{}:{path}", self.dir.path().display()))
            .current_dir(self.dir.path())
            .stdin(Stdio::null());
        if let Some(uid) = self.uid {
            command.uid(uid).gid(uid);
        }
        command
    }

    pub fn faultbench(&self, args: &[&str]) -> Ended {
        let output = self.command(args).output().unwrap();
        Ended {
            code: output.status.code(),
            stdout: String::from_utf8_lossy(&output.stdout).into_owned(),
            stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
            store: self.store().into(),
        }
    }

    pub fn run(&self, args: &[&str]) -> Ended {
        self.faultbench(&[&["run"], args].concat())
    }

    /// Starts a run in the background.
    pub fn start(&self, args: &[&str]) -> Child {
        // Remove the link, so that the previous run is not mistaken for the new one.
        let _ = fs::remove_file(Path::new(&self.store()).join("latest"));
        let mut command = self.command(&[&["run"], args].concat());
        command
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

    /// Waits until something is recorded.
    pub fn wait_for_history(&self, within: Duration) {
        let history = self.latest().join("history.jsonl");
        wait("a recorded operation", within, || {
            fs::metadata(&history).is_ok_and(|file| file.len() > 0)
        });
    }

    /// Finds a run's processes by the directory name in their command lines.
    pub fn wait_until_no_process_is_left(&self, within: Duration) {
        let name = self.dir.path().to_str().unwrap();
        wait("the end of every process", within, || {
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

pub fn signal(child: &Child, signal: Signal) {
    kill(Pid::from_raw(child.id() as i32), signal).unwrap();
}

pub fn mounts() -> String {
    fs::read_to_string("/proc/self/mountinfo").unwrap()
}

pub fn interfaces() -> Vec<String> {
    let entries = fs::read_dir("/sys/class/net").unwrap();
    let mut names: Vec<_> = entries
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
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

fn wait(what: &str, within: Duration, mut done: impl FnMut() -> bool) {
    let start = Instant::now();
    while !done() {
        assert!(
            start.elapsed() < within,
            "timed out after {within:?} waiting for {what}"
        );
        std::thread::sleep(Duration::from_millis(20));
    }
}

fn read_json(path: &Path) -> serde_json::Value {
    let text = fs::read(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    serde_json::from_slice(&text).unwrap()
}
