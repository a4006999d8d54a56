//! A crash during a recovery.

use super::{lab, run};
use crate::blame::expect;
use crate::trials::Outcome;

/// Only a few recoveries get a second crash, and those of one run may have had nothing to repair.
pub fn shows_a_bad_recovery() -> Outcome {
    let lab = lab()?;
    let options = (1..=12).map(|seed| format!("--schedule=crash-states|--seed={seed}"));
    let mut runs = options.map(|it| run(&lab, "rewrites-log", &it));
    let failed = runs.find(|it| it.code != Some(0)).expect("a run fails");
    expect(&failed, 1, "A second power cut");
    Ok(())
}
