//! The files through which the host and the guest of a virtual run communicate.
//!
//! A console or a socket would interrupt the guest at unpredictable moments. Files do not.

use std::collections::BTreeMap;
use std::io::Write;
use std::path::PathBuf;
use std::time::Duration;

use faultbench_checkers::history::events::Phase;
use serde::{Deserialize, Serialize};

use crate::backend::outcome::FinishedRun;
use crate::runner::{LoadSoFar, Progress};
use crate::verdict::run_dir::RunDir;

pub const JOB: &str = "job.json";
/// The plan's [opening](crate::plan::Plan::opening).
pub const PLAN: &str = "plan.json";
/// The guest appends one [`Event`] per line.
pub const EVENTS: &str = "events.jsonl";
/// The standard error of faultbench in the guest.
pub const STDERR: &str = "stderr";
/// The host creates this file to end the load early.
pub const STOP: &str = "stop";

/// The kernel's messages. This file is in the run's directory, and stays.
pub const KERNEL_LOG: &str = "kernel.log";

/// The directory of these files. The host removes it after the run.
pub fn dir(run: &RunDir) -> PathBuf {
    run.path().join("guest")
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Job {
    pub program: PathBuf,
    pub env: BTreeMap<String, String>,
    /// Where the host has found the target's programs.
    pub found: BTreeMap<String, PathBuf>,
    /// The cache of images, if the plan has any.
    pub images: Option<PathBuf>,
    pub keep_data: bool,
    pub capture: bool,
    pub capture_mode: crate::host::fabric::CaptureMode,
}

/// How a run is observed. The guest gets this as a message of a fixed size, because even the size
/// of a file can change its history.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Watch {
    /// When to stop the plan and [look](super::look) at the nodes, on the history's clock.
    pub look_at: Option<Duration>,
    pub traces_files: bool,
}

impl Watch {
    pub fn to_bytes(self) -> [u8; 9] {
        let us = self.look_at.map_or(u64::MAX, |at| at.as_micros() as u64);
        let mut bytes = [self.traces_files.into(); 9];
        bytes[..8].copy_from_slice(&us.to_le_bytes());
        bytes
    }

    pub fn from_bytes([us @ .., traces_files]: [u8; 9]) -> Watch {
        let us = Some(u64::from_le_bytes(us)).filter(|us| *us < u64::MAX);
        Watch {
            look_at: us.map(Duration::from_micros),
            traces_files: traces_files != 0,
        }
    }
}

#[derive(Serialize, Deserialize)]
pub enum Event {
    /// The guest's clock has advanced.
    Heartbeat,
    Phase(String),
    Load(LoadSoFar),
    Fault(String),
    Waiting(String),
    Finished(Box<FinishedRun>),
    Failed(String),
}

impl Event {
    pub fn send(&self, mut out: impl Write) {
        let line = serde_json::to_string(self).expect("events are plain data") + "\n";
        // Ignore errors. If the disk is full, the host reports that the guest sent no result.
        let _ = out.write_all(line.as_bytes());
    }
}

/// Sends progress to standard output, which is the file [`EVENTS`].
pub struct ToHost;

impl Progress for ToHost {
    fn phase(&self, phase: Phase) {
        Event::Phase(phase.name().to_owned()).send(std::io::stdout());
    }

    fn load(&self, load: LoadSoFar) {
        Event::Load(load).send(std::io::stdout());
    }

    fn fault(&self, text: &str) {
        Event::Fault(text.to_owned()).send(std::io::stdout());
    }

    fn waiting(&self, text: &str) {
        Event::Waiting(text.to_owned()).send(std::io::stdout());
    }
}
