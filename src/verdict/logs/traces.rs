//! Tells what a program says from the frames and the source code in its stack traces.

use super::reports::uncaught_in_java;

pub(crate) const PYTHON_FRAME: &str = "  File \"";

/// A line that is a message of the program.
pub struct Said<'a> {
    pub line: &'a str,
    /// It names an exception that the program has not caught, as far as the log shows.
    pub is_uncaught: bool,
    /// The innermost frame of a Python exception.
    pub frame: Option<&'a str>,
    /// The code that Python quotes below that frame.
    pub(crate) source: Option<&'a str>,
    /// The innermost frame of a Java exception.
    pub(crate) frame_below: Option<&'a str>,
}

/// Node.js underlines the source of an uncaught exception.
fn is_underline(line: &str) -> bool {
    line.trim().chars().all(|c| c == '^')
}

pub(crate) fn is_frame(line: &str) -> bool {
    let text = line.trim_start();
    text.len() < line.len() && (text.starts_with("at ") || text.starts_with("... "))
}

pub fn said<'a>(lines: impl Iterator<Item = &'a str>) -> Vec<Said<'a>> {
    let mut lines = lines.filter(|it| !it.trim().is_empty()).peekable();
    let mut all = Vec::new();
    let mut frame = None;
    let mut source = None;
    let mut is_below_source = false;
    while let Some(line) = lines.next() {
        if line.starts_with(PYTHON_FRAME) {
            frame = Some(line);
            source = lines.next_if(|it| it.starts_with("    "));
        }
        if frame.is_some() && line.starts_with(' ') || is_frame(line) {
            continue;
        }
        if lines.next_if(|it| is_underline(it)).is_some() {
            is_below_source = true;
            continue;
        }
        // Python's servers draw a line below an exception that they survive.
        let is_survived = lines.peek().is_some_and(|it| it.starts_with("-----"));
        all.push(Said {
            line,
            is_uncaught: std::mem::take(&mut is_below_source) && line.contains("Error")
                || frame.is_some() && !is_survived
                || uncaught_in_java(line).is_some(),
            frame: frame.take(),
            source: source.take(),
            frame_below: lines.peek().copied().filter(|it| is_frame(it)),
        });
    }
    all
}
