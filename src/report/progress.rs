//! Progress of a run on standard error: a bar on a terminal, plain lines elsewhere.

use std::io::IsTerminal;
use std::time::Duration;

use faultbench_checkers::history::events::Phase;
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use parking_lot::Mutex;

pub use crate::runner::Silent;
use crate::runner::{LoadSoFar, Progress};

/// The interval between plain progress lines.
const PLAIN_EVERY: Duration = Duration::from_secs(5);

pub fn for_stderr() -> Box<dyn Progress> {
    bar_or(Box::new(Plain::default()))
}

/// Progress for one run of a series. Silent unless standard error is a terminal.
pub fn bar_on_terminal() -> Box<dyn Progress> {
    bar_or(Box::new(Silent))
}

fn bar_or(without_terminal: Box<dyn Progress>) -> Box<dyn Progress> {
    if !std::io::stderr().is_terminal() {
        return without_terminal;
    }
    Box::new(Bar(bar(None, "{prefix:>13} [{bar:30}] {msg}")))
}

/// A progress bar that counts up to a number of seeds, if one is given. Only for a terminal.
pub fn of_seeds(count: Option<u64>) -> ProgressBar {
    if count.is_none() || !std::io::stderr().is_terminal() {
        return ProgressBar::hidden();
    }
    let template = "[{bar:30}] {pos} of {len} seeds, {per_sec}, {eta} left";
    bar(count, template)
}

fn bar(length: Option<u64>, template: &str) -> ProgressBar {
    let style = ProgressStyle::with_template(template).expect("the template is valid");
    let bar = ProgressBar::with_draw_target(length, ProgressDrawTarget::stderr());
    bar.with_style(style.progress_chars("=> "))
}

struct Bar(ProgressBar);

impl Progress for Bar {
    fn phase(&self, phase: Phase) {
        self.0.set_prefix(phase.name());
        self.0.tick();
    }

    fn load(&self, load: LoadSoFar) {
        self.0.set_length(load.limit.as_millis() as u64);
        self.0.set_position(load.elapsed.as_millis() as u64);
        self.0.set_message(figures(load));
    }

    fn fault(&self, text: &str) {
        self.0.println(format!("{:>13} {text}", "fault"));
    }

    fn waiting(&self, text: &str) {
        self.0.set_prefix("start");
        self.0.set_message(format!("waiting for {text}"));
    }
}

impl Drop for Bar {
    fn drop(&mut self) {
        self.0.finish_and_clear();
    }
}

#[derive(Default)]
struct Plain {
    shown: Mutex<Duration>,
}

impl Progress for Plain {
    fn phase(&self, phase: Phase) {
        errln!("{}", phase.name());
    }

    fn load(&self, load: LoadSoFar) {
        let mut shown = self.shown.lock();
        if load.elapsed >= *shown + PLAIN_EVERY {
            *shown = load.elapsed;
            errln!("  {}", figures(load));
        }
    }

    fn fault(&self, text: &str) {
        errln!("  fault {text}");
    }

    fn waiting(&self, text: &str) {
        errln!("waiting for {text}");
    }
}

fn figures(load: LoadSoFar) -> String {
    let seconds = load.elapsed.as_secs_f64();
    let rate = load.issued as f64 / seconds.max(f64::EPSILON);
    format!(
        "{seconds:.1} of {} s, {} operations, {} succeeded, {rate:.0}/s",
        load.limit.as_secs_f64(),
        load.issued,
        load.succeeded,
    )
}
