//! A test's private network. All of its processes and namespaces end with the test.

use std::fs;
use std::io::Read;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use serde_json::Value as Json;
use tempfile::TempDir;

use crate::trials::{Skipped, skip};

const FUNCTIONS: &str = include_str!("site.sh");
const PATIENCE: Duration = Duration::from_secs(120);

/// Lines of a target file. With `REDIS`, all clients use n1, and the other nodes get no requests.
pub const ETCD: &str = "client = { built-in = 'etcd' }";
pub const REDIS: &str = "client = { redis = 'redis://{first}:{port}' }";
pub const NSENTER: &str = "shell = ['on', '{host}', 'sh']";
pub const ALL_FAULTS: &str =
    "allow = ['partition', 'loss', 'pause', 'kill', 'restart', 'rolling-restart']";
pub const START: &str = "process = [{ command = ['{dir}/bin/store', '{n}'] }]";

pub const RUN: &str = "run --target site.toml --workload register --rate 40 --seed 1";

pub struct Site {
    /// The namespaces exist until this process's input closes.
    holder: Child,
    dir: TempDir,
}

impl Site {
    /// Runs `setup`, which may use the functions of `site.sh` and the given programs.
    pub fn new(programs: &str, setup: &str) -> Result<Site, Skipped> {
        let succeeds = |script: &str| {
            let output = Command::new("sh")
                .args(["-c", &format!("{FUNCTIONS}{script}")])
                .output();
            output.is_ok_and(|output| output.status.success())
        };
        for program in programs
            .split(' ')
            .chain(["nft", "ip", "ss", "nsenter", "runuser"])
        {
            if !succeeds(&format!("command -v {program}")) {
                return skip(format!("{program} is not installed"));
            }
        }
        if !succeeds("unshare --net --pid --fork --mount-proc nft add table inet trial") {
            return skip("building hosts needs root, namespaces and nftables");
        }
        let mut holder = Command::new("unshare")
            .args([
                "--net",
                "--pid",
                "--fork",
                "--mount-proc",
                "sh",
                "-c",
                "echo; cat; exit",
            ])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        holder
            .stdout
            .as_mut()
            .unwrap()
            .read_exact(&mut [0])
            .unwrap();
        let site = Site {
            holder,
            dir: tempfile::tempdir().unwrap(),
        };
        let program = env!("CARGO_BIN_EXE_faultbench");
        site.sh(&format!(
            "network; ln -s '{program}' bin/faultbench; {setup}"
        ));
        Ok(site)
    }

    /// Runs a script on the controller's machine. Checks its exit code and returns its output.
    #[track_caller]
    pub fn expect(&self, code: i32, script: &str) -> String {
        let at = format!("/proc/{}/ns", self.holder.id());
        let output = Command::new("nsenter")
            .args([
                format!("--net={at}/net"),
                format!("--mount={at}/mnt"),
                format!("--pid={at}/pid_for_children"),
            ])
            .args(["env", "-C"])
            .arg(self.dir.path())
            .args(["sh", "-c", &format!("{FUNCTIONS}exec 2>&1; {script}")])
            .output()
            .unwrap();
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        assert_eq!(
            output.status.code(),
            Some(code),
            "{script}\n{text}\n{}",
            self.read("db1.log").lines().last().unwrap_or_default()
        );
        text
    }

    #[track_caller]
    pub fn sh(&self, script: &str) -> String {
        self.expect(0, script)
    }

    /// Checks that a script fails with this code and message, ignoring line breaks.
    #[track_caller]
    pub fn refuses(&self, code: i32, script: &str, message: &str) {
        let text = self.expect(code, script);
        assert!(
            text.split_whitespace()
                .collect::<Vec<_>>()
                .join(" ")
                .contains(message),
            "{text}"
        );
    }

    pub fn write(&self, file: &str, text: &str) {
        fs::write(self.dir.path().join(file), text).unwrap();
    }

    pub fn read(&self, file: &str) -> String {
        fs::read_to_string(self.dir.path().join(file)).unwrap_or_default()
    }

    /// Writes `site.toml`. Later lines override earlier lines and the defaults.
    pub fn target(&self, lines: &[&str]) {
        let defaults = [
            "nodes = ['db1', 'db2', 'db3']",
            "port = 7000",
            "workloads = ['register']",
            "recovery-deadline = '60s'",
        ];
        let fields = defaults
            .iter()
            .chain(lines)
            .flat_map(|line| line.parse::<toml::Table>().unwrap());
        self.write("site.toml", &fields.collect::<toml::Table>().to_string());
    }

    /// Runs faultbench, checks its exit code, and returns the evidence of each fault.
    #[track_caller]
    pub fn run(&self, code: i32, args: &str) -> Vec<Json> {
        self.expect(code, &format!("faultbench {RUN} {args}"));
        self.evidence()
    }

    /// Starts a run in the background and writes its PID to `controller`.
    pub fn start(&self, args: &str) {
        self.sh(&format!(
            "faultbench {RUN} {args} >output 2>&1 & echo $! >controller"
        ));
    }

    /// Waits for the results of the latest run.
    pub fn results(&self) -> Json {
        self.sh("retry test -s store/latest/results.json");
        serde_json::from_str(&self.read("store/latest/results.json")).unwrap()
    }

    pub fn evidence(&self) -> Vec<Json> {
        let results = self.results();
        results["faults"]
            .as_array()
            .unwrap()
            .iter()
            .map(|fault| fault["evidence"].clone())
            .collect()
    }

    /// Waits until the output of `state` satisfies the condition.
    #[track_caller]
    pub fn until(&self, holds: impl Fn(&str) -> bool) {
        let start = Instant::now();
        loop {
            let state = self.sh("state");
            if holds(&state) {
                return;
            }
            assert!(
                start.elapsed() < PATIENCE,
                "{state}\n{}",
                self.read("output")
            );
            std::thread::sleep(Duration::from_millis(500));
        }
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        // `wait` closes the holder's stdin, which makes the holder exit.
        let _ = self.holder.wait();
    }
}

/// Checks that the faults were observed, and that their evidence contains the given texts.
#[track_caller]
pub fn observed(evidence: &[Json], expected: &[&str]) {
    assert_eq!(evidence.len(), expected.len(), "{evidence:?}");
    for (evidence, expected) in evidence.iter().zip(expected) {
        let observed = evidence["observed"].as_str().unwrap_or_default();
        assert!(observed.contains(expected), "{evidence} lacks {expected:?}");
    }
}
