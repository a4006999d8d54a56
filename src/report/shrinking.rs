//! Shows the progress of shrinking on standard error. A terminal gets a spinner. Otherwise, a line
//! is printed whenever a smaller failing plan is found.

use std::cell::RefCell;
use std::io::{self, IsTerminal};

use indicatif::ProgressBar;

use crate::plan::{Plan, edit};
use crate::report::layout::counted;
use crate::report::reading::spinner;
use crate::series::reruns::runner::{Reproduction, Watch};

/// The progress display, cleared on drop.
pub struct Searching {
    bar: ProgressBar,
    /// Whether to print plain lines instead of a spinner.
    in_lines: bool,
    /// The size of the smallest failing plan.
    smallest: RefCell<String>,
}

impl Searching {
    pub fn begin(quiet: bool) -> Searching {
        Searching {
            bar: if quiet { ProgressBar::hidden() } else { spinner("{spinner} {elapsed} {msg}") },
            in_lines: !quiet && !io::stderr().is_terminal(),
            smallest: RefCell::new("none yet".to_owned()),
        }
    }
}

impl Watch for Searching {
    fn trying(&self, plan: &Plan, runs: usize) {
        let (runs, smallest) = (counted(runs, "run"), self.smallest.borrow());
        let trying = size(plan);
        self.bar
            .set_message(format!("{runs}; smallest: {smallest}; trying {trying}"));
    }

    fn smaller(&self, plan: &Plan, runs: usize) {
        *self.smallest.borrow_mut() = size(plan);
        if self.in_lines {
            errln!(
                "reproduced with {} after {}",
                size(plan),
                counted(runs, "run")
            );
        }
    }

    fn measuring(&self, seen: &Reproduction) {
        let (shown, runs) = (seen.shown, counted(seen.runs, "run"));
        self.bar
            .set_message(format!("measuring the failure rate: {shown} of {runs}"));
    }
}

impl Drop for Searching {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}

fn size(plan: &Plan) -> String {
    let (calls, faults) = (edit::operations(plan), plan.faults.len());
    format!(
        "{} and {}",
        counted(calls, "operation"),
        counted(faults, "fault")
    )
}
