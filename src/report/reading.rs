//! Spinners for reading, checking and shrinking a history. Shown only on a terminal.

use std::io::{self, IsTerminal, Read};
use std::time::Duration;

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};

const TICK_EVERY: Duration = Duration::from_millis(200);

pub(crate) fn spinner(template: &str) -> ProgressBar {
    if !io::stderr().is_terminal() {
        return ProgressBar::hidden();
    }
    let bar = ProgressBar::with_draw_target(None, ProgressDrawTarget::stderr());
    bar.set_style(ProgressStyle::with_template(template).expect("the template is valid"));
    bar.enable_steady_tick(TICK_EVERY);
    bar
}

/// The spinner for one history, cleared on drop.
pub struct Reading {
    bar: ProgressBar,
}

impl Reading {
    pub fn begin(name: &str) -> Reading {
        let bar = spinner("{spinner} {msg} {bytes} {elapsed}");
        bar.set_message(format!("reading {name}"));
        Reading { bar }
    }

    /// Returns a callback that announces a violation while its example is still being minimized.
    pub fn on_violation(&self) -> Box<dyn Fn() + Send + Sync> {
        const FOUND: &str = "found a violation; minimizing the example";
        let bar = self.bar.clone();
        Box::new(move || bar.set_message(FOUND))
    }

    /// Wraps `input` to show the bytes read. At end of input, the message changes to "checking".
    pub fn watch<R: Read>(&self, input: R, name: &str) -> Watched<R> {
        Watched {
            input,
            bar: self.bar.clone(),
            then: format!("checking {name}"),
        }
    }
}

/// The spinner for shrinking a history, cleared on drop.
pub struct Shrinking {
    bar: ProgressBar,
}

impl Shrinking {
    pub fn begin() -> Shrinking {
        Shrinking {
            bar: spinner("{spinner} {msg} {elapsed}"),
        }
    }

    pub fn tell(&self, left: usize) {
        self.bar
            .set_message(format!("shrinking: {left} operations left"));
    }
}

impl Drop for Shrinking {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}

impl Drop for Reading {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}

pub struct Watched<R> {
    input: R,
    bar: ProgressBar,
    then: String,
}

impl<R: Read> Read for Watched<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let count = self.input.read(into)?;
        if count == 0 && !into.is_empty() {
            self.bar.set_message(self.then.clone());
        }
        self.bar.inc(count as u64);
        Ok(count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn watching_leaves_input_unchanged() {
        let reading = Reading::begin("a history");
        let mut text = String::new();
        let mut input = reading.watch(&b"twelve bytes"[..], "a history");
        input.read_to_string(&mut text).unwrap();
        assert_eq!(text, "twelve bytes");
        assert_eq!(reading.bar.position(), 12);
        assert_eq!(reading.bar.message(), "checking a history");
    }
}
