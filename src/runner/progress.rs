//! What a run says about itself while it lasts.

use std::time::Duration;

use faultbench_checkers::history::events::Phase;
use serde::{Deserialize, Serialize};

pub trait Progress: Send + Sync {
    fn phase(&self, phase: Phase);
    fn load(&self, load: LoadSoFar);
    /// A fault started, ended, or was skipped.
    fn fault(&self, text: &str);
    /// Start-up is waiting for a node.
    fn waiting(&self, _text: &str) {}
}

/// Shows no progress.
pub struct Silent;

impl Progress for Silent {
    fn phase(&self, _: Phase) {}
    fn load(&self, _: LoadSoFar) {}
    fn fault(&self, _: &str) {}
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct LoadSoFar {
    pub elapsed: Duration,
    pub limit: Duration,
    pub issued: usize,
    pub succeeded: usize,
}
