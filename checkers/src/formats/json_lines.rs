//! The native format: one JSON object per line, appended during the run.
//!
//! `{"index":0,"time":12,"type":"invoke","process":0,"f":"read","value":null,"key":…,"node":…,
//! "error":…}`; absent fields are omitted. If a run is killed, only the last line can be truncated.
//! The reader also accepts operations that span several lines, as `jq` prints them.

mod write;

pub use write::write;

use crate::history::Op;

use super::comments::Comment;
use super::error::{ParseError, Parsed};
use super::extras::Extras;
use super::fields::Context;
use super::json::Json;
use super::predicted_keys::Outline;
use super::scratch::Scratch;
use super::{Format, Grammar, Step};

pub(super) static JSON_LINES: Format = Format {
    name: "json-lines",
    about: "faultbench's own history.jsonl: one JSON object per line",
    sessions_only: false,
    promise: None,
    detect,
    grammar: || Box::new(Lines::default()),
    writer: Some(|| Box::new(write)),
};

fn detect(text: &str) -> bool {
    let inside = text.strip_prefix('{').map(super::comments::skipped);
    inside.is_some_and(|inside| inside.starts_with(['"', '}']))
}

#[derive(Default)]
struct Lines {
    scratch: Scratch,
    outline: Outline,
    /// Whether the file has multi-line operations.
    has_long: bool,
    /// Whether the rest of a bad multi-line operation is being skipped.
    is_skipping: bool,
}

impl Grammar for Lines {
    fn next(&mut self, text: &str, context: Context, op: &mut Op) -> Parsed<Step> {
        if text.is_empty() {
            return Ok(Step::End);
        }
        if let Some(used) = self
            .outline
            .read::<Json>(text, context, op, &mut self.scratch)
        {
            return Ok(Step::Op { used });
        }
        self.unpredicted(text, context, op)
    }

    fn extras(&self) -> Option<&Extras> {
        Some(&self.scratch.extras)
    }

    fn skipped_line(&mut self) {
        self.is_skipping = self.has_long;
    }
}

impl Lines {
    #[inline(never)]
    fn unpredicted(&mut self, text: &str, context: Context, op: &mut Op) -> Parsed<Step> {
        if text.starts_with(',') || self.is_inside(text) {
            let used = text
                .find('\n')
                .filter(|_| !text.starts_with(','))
                .unwrap_or(1);
            return Ok(Step::Nothing { used });
        }
        let (line, ended) = super::line_at(text, 0, context)?;
        self.has_long |= ended && line.trim_end() == "{";
        // A number before the line's end may be cut, however that end is written.
        let mut json = Json::new(line.strip_suffix('\r').unwrap_or(line), &mut self.scratch);
        match json.op(context, op) {
            Ok(()) => {
                let rest = line[json.cursor.at..].trim_start_matches([' ', '\t', '\r']);
                let used = line.len() - rest.len();
                // Some tools put several operations on one line or separate them with commas.
                if !matches!(rest.bytes().next(), None | Some(b'{' | b','))
                    && Comment::at_start(rest).is_none()
                {
                    return Err(ParseError::bad(used, "the end of the line"));
                }
                self.outline.learn::<Json>(line, &mut self.scratch);
                Ok(Step::Op { used })
            }
            Err(fault) if fault.incomplete && ended => self.long(text, context, op, fault),
            Err(fault) => Err(fault),
        }
    }

    /// Parses an operation that spans lines. `cut` is the error from parsing only its first line.
    fn long(
        &mut self,
        text: &str,
        context: Context,
        op: &mut Op,
        cut: Box<ParseError>,
    ) -> Parsed<Step> {
        let mut json = Json::new(text, &mut self.scratch);
        match json.op(context, op) {
            Ok(()) => {
                self.has_long = true;
                Ok(Step::Op {
                    used: json.cursor.at,
                })
            }
            Err(fault) if self.has_long || fault.incomplete && !context.at_end => Err(fault),
            Err(_) => Err(cut.ended_by_line()),
        }
    }

    /// Whether `text` is still inside a multi-line operation that is being skipped.
    fn is_inside(&mut self, text: &str) -> bool {
        self.is_skipping &= !text.starts_with('{');
        self.is_skipping
    }
}
