//! Jepsen's console log and `history.txt`.
//!
//! Operations are logged by `jepsen.util`, or by `jepsen.print` since 0.3.12:
//! `INFO  jepsen.util - 0 :invoke :read nil`. `history.txt` has the same fields, tab-separated.
//!
//! The fields are process, type, function and value. Newer logs add an error, possibly unquoted. If
//! a `fail` or `info` has a keyword as its value (`:timed-out`), that keyword is the error. Entries
//! from other loggers and continuation lines are skipped.
//!
//! Neither file marks final reads. In Maelstrom's log, they are the reads after [`RECOVERY`].
//!
//! Sources: the etcd logs in Porcupine's tests, and logs published by Jepsen users.

use crate::history::Value;
use crate::history::{Op, OpType, Process};

use super::edn::Edn;
use super::error::{ParseError, Parsed};
use super::fields::{Context, Field, Fields};
use super::scratch::Scratch;
use super::{Format, Grammar, Step};

pub(super) static JEPSEN_LOG: Format = Format {
    name: "jepsen-log",
    about: "Jepsen's console log: `INFO  jepsen.util - 0 :invoke :read nil`",
    sessions_only: false,
    promise: None,
    detect: |text| {
        // The log may start with a partial entry or with output from other programs.
        const LINES_BEFORE_MAX: usize = 20;
        let mut lines = text.lines().take(LINES_BEFORE_MAX);
        let is_jepsens = |line: &str| is_log_line(line) && line.contains("jepsen");
        text.starts_with(|c: char| c.is_ascii_alphanumeric()) && lines.any(is_jepsens)
    },
    grammar: || Box::new(Lines::new(logged)),
    writer: None,
};

pub(super) static HISTORY_TXT: Format = Format {
    name: "history-txt",
    about: "Jepsen's history.txt: `0 :invoke :read nil`, with tabs between the fields",
    sessions_only: false,
    promise: None,
    detect: |text| is_operation(text.lines().next().unwrap_or_default()),
    grammar: || {
        Box::new(Lines {
            has_other_entries: false,
            ..Lines::new(|line| {
                (is_operation(line) || line.starts_with(begins_process)).then_some(0)
            })
        })
    },
    writer: None,
};

const LEVELS: [&str; 6] = ["TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL"];
const LOGGERS: [&str; 2] = ["jepsen.util", "jepsen.print"];
/// What Maelstrom logs before it waits for the nodes to converge.
const RECOVERY: &str = "Waiting for recovery...";
const TYPES: [&str; 4] = [":invoke", ":ok", ":fail", ":info"];

/// Whether the line starts with a log level, optionally after a timestamp.
fn is_log_line(line: &str) -> bool {
    const STAMP_WORDS_MAX: usize = 2;
    let mut words = line.split_whitespace().take(STAMP_WORDS_MAX + 1);
    line.starts_with(|c: char| c.is_ascii_alphanumeric())
        && words.any(|word| LEVELS.contains(&word))
}

fn begins_process(c: char) -> bool {
    c.is_ascii_digit() || c == ':' || c == '-'
}

/// Whether the text starts with a process and an event type.
fn is_operation(text: &str) -> bool {
    let mut words = text.split_whitespace();
    let is_process = |word: &str| word.starts_with(':') || !word.contains([':', '{']);
    words.next().is_some_and(is_process) && words.next().is_some_and(|word| TYPES.contains(&word))
}

/// Whether a line is meant as an event, even a damaged one, rather than as more of an error.
fn is_like_event(line: &str) -> bool {
    let words: Vec<&str> = line.split_whitespace().take(4).collect();
    match words[..] {
        [process, kind, ..] if process.parse::<i64>().is_ok() && kind.starts_with(':') => true,
        [_, _, _, _] => is_operation(line) || line.matches('\t').count() >= 3,
        _ => false,
    }
}

/// The offset of the operation's fields in a log line, or `None` if the line has no operation.
fn logged(line: &str) -> Option<usize> {
    let mut loggers = LOGGERS.iter();
    let (_, said) = loggers.find_map(|logger| line.split_once(logger))?;
    if !is_log_line(line) {
        return None;
    }
    let marked = [": ", " - "]
        .iter()
        .find_map(|mark| said.strip_prefix(mark));
    let said = marked.unwrap_or(said);
    // Some logs put a bracketed time before the fields.
    let said = match said.trim_start().strip_prefix('[') {
        Some(time) => time.split_once(']')?.1,
        None => said,
    };
    is_operation(said).then(|| line.len() - said.len())
}

/// A grammar with one operation per line.
struct Lines {
    /// Finds the offset of the fields in a line.
    fields_at: fn(&str) -> Option<usize>,
    /// Whether the file is a log, in which any line may be something else.
    has_other_entries: bool,
    /// Whether the last event may go on in the next line, as errors and the nemesis's values do.
    may_go_on: bool,
    /// Whether only reads have followed [`RECOVERY`].
    is_recovered: bool,
    scratch: Scratch,
}

impl Lines {
    fn new(fields_at: fn(&str) -> Option<usize>) -> Lines {
        Lines {
            fields_at,
            has_other_entries: true,
            may_go_on: false,
            is_recovered: false,
            scratch: Scratch::default(),
        }
    }
}

impl Grammar for Lines {
    fn next(&mut self, text: &str, context: Context, op: &mut Op) -> Parsed<Step> {
        if text.is_empty() {
            return Ok(Step::End);
        }
        let (line, ended) = super::line_at(text, 0, context)?;
        let used = line.len();
        let goes_on = !self.has_other_entries && self.may_go_on && ended && !is_like_event(line);
        let Some(at) = (self.fields_at)(line).filter(|_| !goes_on) else {
            if !self.has_other_entries && !self.may_go_on {
                return Err(ParseError::bad(
                    0,
                    "a process, a type, a function and a value",
                ));
            }
            self.is_recovered |= line.trim_end().ends_with(RECOVERY) && is_log_line(line);
            return Ok(Step::Nothing { used });
        };
        let mut edn = Edn::whole(line, &mut self.scratch);
        edn.cursor.at = at;
        match read(&mut edn, context, op) {
            Ok(()) => {
                self.may_go_on = op.error.is_some() || op.process == Process::NEMESIS;
                if self.is_recovered && op.process != Process::NEMESIS {
                    self.is_recovered = op.f == "read";
                    op.is_final = self.is_recovered;
                }
                Ok(Step::Op { used })
            }
            Err(fault) if ended => Err(fault.ended_by_line()),
            Err(fault) => Err(fault.cut_off()),
        }
    }

    fn may_be_torn(&self, text: &str) -> bool {
        // A truncated number or name would still parse, so treat one at the very end as possibly
        // cut off. Only `nil` is assumed to be complete.
        text.ends_with(|c: char| c.is_alphanumeric()) && !text.ends_with("nil")
    }
}

/// Parses the fields at the cursor.
fn read(edn: &mut Edn<'_>, context: Context, op: &mut Op) -> Parsed<()> {
    edn.cursor.recycle(std::mem::take(&mut op.value));
    let mut fields = Fields::of(op, context);
    for field in [Field::Process, Field::Type, Field::F] {
        edn.space()?;
        let at = edn.cursor.at;
        fields.claim(field, at)?;
        match edn.value()? {
            Value::Int(int) => fields.set_int(field, int, at)?,
            Value::Keyword(name) | Value::Symbol(name) | Value::Str(name) => {
                fields.set_name(field, &name, at)?
            }
            _ => return Err(fields.wrong(field, at)),
        }
    }
    let at = edn.cursor.at;
    fields.set_value(Field::Value, edn.value()?, at);
    edn.space()?;
    let at = edn.cursor.at;
    if edn.cursor.peek().is_some() {
        let error = error(edn);
        fields.set_value(Field::Error, error, at);
    }
    fields.finish(0, context)?;
    let is_error = matches!(op.value, Value::Keyword(_)) && op.error.is_none();
    let is_client = matches!(op.process, Process::Client(_));
    if is_client && is_error && matches!(op.kind, OpType::Fail | OpType::Info) {
        op.error = Some(std::mem::take(&mut op.value));
    }
    Ok(())
}

/// Parses the rest of the line as EDN, falling back to plain text.
fn error(edn: &mut Edn<'_>) -> Value {
    let text = edn.cursor.text[edn.cursor.at..].trim();
    match edn.value() {
        Ok(value) if edn.space().is_ok() && edn.cursor.peek().is_none() => value,
        _ => Value::str(text),
    }
}
