//! Turns what the Antithesis SDKs write into events of the history.
//!
//! Every process repeats its catalog and its first results, so only what is new is recorded.

mod lenient;
mod message;
mod stream;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use faultbench_checkers::check::assertions::{self, Assertion, Kind, Notice, Status};
use parking_lot::Mutex;
use serde_json::json;
use tokio::sync::watch;
use tokio::time::Instant;

use super::recorder::EventWriter;
use crate::text::clip::clipped;
use message::Message;
pub use message::{DETAILS_CHARS_MAX, QUIET};
pub use stream::{LINE_BYTES_MAX, Stream};

/// The number of different assertions in a run.
pub const ASSERTIONS_MAX: usize = 10_000;
/// The number of other events that a run records.
pub const EVENTS_MAX: usize = 10_000;
/// The number of recorded failures of one assertion on one node.
const FAILURES_MAX: u32 = 10;
/// A node that sends more lines gets a warning.
const LINES_USUAL_MAX: u64 = 1_000_000;
const EXCERPT_CHARS_MAX: usize = 80;

/// Receives the lines of all nodes and clients of a run.
#[derive(Default)]
pub struct Inbox {
    state: Mutex<State>,
    /// The end of the latest quiet period.
    quiet: watch::Sender<Option<Instant>>,
}

#[derive(Default)]
struct State {
    /// `None` before and after the run.
    history: Option<EventWriter>,
    /// How often each node has reported each status of each assertion.
    seen: BTreeMap<(String, Kind), BTreeMap<(String, Status), u32>>,
    lines: BTreeMap<String, u64>,
    events: usize,
    /// Each node gets one notice on each topic.
    noticed: BTreeSet<(String, &'static str)>,
    is_set_up: bool,
}

impl Inbox {
    pub fn open(&self, history: EventWriter) {
        self.state.lock().history = Some(history);
    }

    /// Ignores all further lines.
    pub fn close(&self) {
        self.state.lock().history = None;
    }

    /// Whether a program has called `setup_complete`.
    pub fn is_set_up(&self) -> bool {
        self.state.lock().is_set_up
    }

    /// The message of an assertion that has failed, if one has.
    pub fn first_failure(&self) -> Option<String> {
        let state = self.state.lock();
        let mut all = state.seen.iter();
        let failed = all.find(|(_, seen)| seen.keys().any(|it| it.1 == Status::Failed));
        failed.map(|((message, _), _)| message.clone())
    }

    /// The end of the quiet period, if one is going on.
    pub fn quiet_until(&self) -> Option<Instant> {
        self.quiet.borrow().filter(|end| *end > Instant::now())
    }

    /// Resolves once a quiet period is going on.
    pub async fn until_quiet(&self) {
        let is_on = |end: &Option<Instant>| *end > Some(Instant::now());
        // The sender is ours, so the wait cannot fail.
        let _ = self.quiet.subscribe().wait_for(is_on).await;
    }

    /// Records that assertions of the node may be missing. `what` continues a sentence about it.
    pub fn lose(&self, node: &str, topic: &'static str, what: &str) {
        let text = format!("an assertion may be lost: {node} {what}");
        self.state.lock().notice(node, topic, text, true);
    }

    fn take(&self, node: &str, line: &[u8]) {
        let message = match Message::parse(line, node) {
            Ok(message) => message,
            Err(problem) => {
                let line = clipped(&String::from_utf8_lossy(line), EXCERPT_CHARS_MAX);
                let problem = clipped(&problem, 2 * EXCERPT_CHARS_MAX);
                let what = format!(
                    "wrote the line `{line}` to the SDK's output ({problem}); expected one JSON \
                     object on each line"
                );
                return self.lose(node, "malformed", &what);
            }
        };
        let mut state = self.state.lock();
        state.count(node);
        match message {
            Message::Assertion(assertion) => state.assertion(&assertion),
            Message::SetupComplete if !state.is_set_up => {
                state.is_set_up = true;
                state.record("setup-complete", &json!({ "node": node }));
            }
            Message::Quiet(length) => {
                let seconds = length.as_secs_f64();
                state.event(node, "quiet", &json!({ "node": node, "seconds": seconds }));
                self.begin_quiet(length);
            }
            Message::Event { name, details } => {
                let value = json!({ "node": node, "name": name, "details": details });
                state.event(node, "event", &value);
            }
            Message::Warning(text) => state.notice(node, "sdk", format!("{node} {text}"), false),
            Message::SetupComplete | Message::Unused => {}
        }
    }

    fn begin_quiet(&self, length: Duration) {
        let end = Some(Instant::now() + length);
        self.quiet.send_modify(|known| *known = end.max(*known));
    }
}

impl State {
    fn record(&self, f: &str, value: &serde_json::Value) {
        if let Some(history) = &self.history {
            history.write(f, value);
        }
    }

    fn notice(&mut self, node: &str, topic: &'static str, text: String, is_loss: bool) {
        if self.noticed.insert((node.to_owned(), topic)) {
            self.record(assertions::NOTICE, &json!(Notice { text, is_loss }));
        }
    }

    fn count(&mut self, node: &str) {
        let lines = self.lines.entry(node.to_owned()).or_default();
        *lines += 1;
        if *lines == LINES_USUAL_MAX {
            let text = format!(
                "{node} wrote over {LINES_USUAL_MAX} lines to the SDK's output, which slows it \
                 down; an assertion's first pass and first failure are enough"
            );
            self.notice(node, "lines", text, false);
        }
    }

    fn assertion(&mut self, assertion: &Assertion) {
        let (key, node) = ((assertion.message.clone(), assertion.kind), &assertion.node);
        let is_new = !self.seen.contains_key(&key);
        if is_new && self.seen.len() >= ASSERTIONS_MAX {
            let text = format!(
                "an assertion may be lost: {node} went over the limit of {ASSERTIONS_MAX} different \
                 assertions; move what varies from the message into the details"
            );
            return self.notice(node, "assertions", text, true);
        }
        let (status, seen) = (assertion.status(), self.seen.entry(key).or_default());
        let times = seen.entry((node.clone(), status)).or_default();
        *times = times.saturating_add(1);
        let is_recorded = match status {
            Status::NeverReached => is_new,
            Status::NeverTrue | Status::Passed => *times == 1,
            Status::Failed => *times <= FAILURES_MAX,
        };
        if is_recorded {
            self.record(assertions::EVENT, &json!(assertion));
        }
    }

    fn event(&mut self, node: &str, f: &str, value: &serde_json::Value) {
        self.events += 1;
        if self.events <= EVENTS_MAX {
            return self.record(f, value);
        }
        let text = format!("the history has only the first {EVENTS_MAX} events from the SDKs");
        self.notice("", "events", format!("{text}; {node} sent more"), false);
    }
}

#[cfg(test)]
pub(crate) mod tests;
