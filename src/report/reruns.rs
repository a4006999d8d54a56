//! Progress of the search for a smaller plan on standard error: what is tried on a terminal, a line
//! for each plan that still fails elsewhere.

use std::cell::RefCell;
use std::io::{self, IsTerminal};

use indicatif::ProgressBar;

use super::layout::counted;
use super::reading::spinner;
use crate::plan::Plan;
use crate::shrink::reruns::{Reproduction, Watch};

/// What is shown; gone when it is dropped.
pub struct Searching {
    bar: ProgressBar,
    /// Nobody sees the bar, so that lines are written instead.
    in_lines: bool,
    /// The smallest plan that failed, in words.
    smallest: RefCell<String>,
}

impl Searching {
    pub fn begin(quiet: bool) -> Searching {
        Searching {
            bar: match quiet {
                true => ProgressBar::hidden(),
                false => spinner("{spinner} {elapsed} {msg}"),
            },
            in_lines: !quiet && !io::stderr().is_terminal(),
            smallest: RefCell::new("nothing yet".to_owned()),
        }
    }
}

impl Watch for Searching {
    fn trying(&self, plan: &Plan, runs: usize) {
        let (runs, smallest) = (counted(runs, "run"), self.smallest.borrow());
        let trying = size(plan);
        self.bar
            .set_message(format!("{runs}; it takes {smallest}; trying {trying}"));
    }

    fn smaller(&self, plan: &Plan, runs: usize) {
        *self.smallest.borrow_mut() = size(plan);
        if self.in_lines {
            errln!("{} show it, after {}", size(plan), counted(runs, "run"));
        }
    }

    fn measuring(&self, seen: &Reproduction) {
        let (shown, runs) = (seen.shown, counted(seen.runs, "run"));
        self.bar
            .set_message(format!("measuring how often it shows: {shown} of {runs}"));
    }
}

impl Drop for Searching {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}

fn size(plan: &Plan) -> String {
    let (calls, faults) = (plan.ops.len(), plan.faults.len());
    format!(
        "{} and {}",
        counted(calls, "operation"),
        counted(faults, "fault")
    )
}
