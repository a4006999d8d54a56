//! Triggers: a fault that waits for an event in the cluster instead of a time.
//!
//! ```text
//! before sync:*.wal     after PUT:*.manifest     log:'became leader'     leader     error
//! ```

mod request;

use std::fmt;
use std::str::FromStr;

use futures_util::future::BoxFuture;
use serde::{Deserialize, Serialize};

use super::link::Link;
use super::request_fault::HeldRequest;
use crate::text::names::{self, same};
use crate::topology::Topology;
use crate::topology::node::NodeId;
pub use request::{Protocol, RequestLine, RequestPattern};

/// A longer hold is a stalled disk, which `disk:slow` and `pause` cover.
pub const HOLD_MS_MAX: u64 = 10_000;

/// What a fault waits for, and how long it lasts after that.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Trigger {
    pub event: Event,
    /// The nodes to watch. If empty, the nodes that the fault names, or else all nodes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub of: Vec<NodeId>,
    /// Which of a node's matching events to wait for, from 1. Requests count over all links.
    pub nth: u32,
    /// The delay between the event and the fault. A file operation or request is held meanwhile.
    pub hold_ms: u64,
    pub for_ms: u64,
    /// The trigger is armed while the cluster starts, and not during the load.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub at_start_up: bool,
    /// A regression case does not need it to fire, since it did not always do so with the bug.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub optional: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub enum Event {
    File(FileEvent),
    /// A log line that contains this pattern.
    Log(String),
    /// A node becomes the leader.
    Leader,
    /// A fault fails one of a node's file operations.
    Error,
    Request(RequestEvent),
}

/// A request on its way to the receiver, or the beginning of its answer.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct RequestEvent {
    /// An HTTP request has an `after` only if its status is below 400, and a gRPC call only if it
    /// gets a message or the status `OK`.
    pub side: Side,
    pub pattern: RequestPattern,
}

/// The start or the end of an operation on a file in a node's data directory.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct FileEvent {
    pub side: Side,
    pub operation: Operation,
    pub pattern: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Side {
    /// The operation has not taken effect.
    Before,
    /// The operation has taken effect, but the node does not know yet.
    After,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Operation {
    Create,
    Write,
    Truncate,
    Sync,
    Rename,
    Remove,
    Read,
}

const OPERATIONS: [(Operation, &str); 7] = [
    (Operation::Create, "create"),
    (Operation::Write, "write"),
    (Operation::Truncate, "truncate"),
    (Operation::Sync, "sync"),
    (Operation::Rename, "rename"),
    (Operation::Remove, "remove"),
    (Operation::Read, "read"),
];

impl Operation {
    pub fn name(self) -> &'static str {
        OPERATIONS[self as usize].1
    }
}

/// The activities of a node outside faults. During a fault and the recovery from it, a node's
/// activity is the fault's family.
pub const START_UP: &str = "start-up";
pub const LOAD: &str = "load";

/// How often a node did one operation on one class of files.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct FileCount {
    /// `start-up`, `load`, or the family of the fault that the node was in or recovering from.
    pub during: String,
    /// The node's role, if the target has roles.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    pub operation: Operation,
    /// A pattern for the files, relative to the data directory.
    pub files: String,
    /// The highest count on one node in one stretch of this activity.
    pub count: u32,
    /// For an operation that the load has too: the count at which it first came after one that the
    /// load lacks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) after_rare: Option<u32>,
}

/// A serving node has created, renamed, truncated or removed files of one class.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct FileChange<Time = i64> {
    /// When that first happened, on the history's clock.
    #[serde(rename = "first_ns")]
    pub first: Time,
    /// A node was stopped soon after it had created one, and had not renamed or removed it.
    pub interrupted: bool,
}

/// How often one class of requests went over a link.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct RequestCount {
    /// The sender's activity, as for file operations.
    pub during: String,
    pub from: NodeId,
    pub to: NodeId,
    /// As a trigger names it.
    #[cfg_attr(feature = "schemas", schemars(with = "String"))]
    pub event: Event,
    pub protocol: Protocol,
    /// The highest count in one stretch of this activity.
    pub count: u32,
    /// It is a streaming gRPC call, whose later messages are not counted.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_streaming: bool,
}

impl RequestCount {
    /// What hides single requests in this traffic from a trigger.
    pub(crate) fn hidden_by(&self) -> Option<String> {
        let method = self.event.request()?.pattern.argument();
        match self.protocol {
            Protocol::Tls => Some("TLS".to_owned()),
            _ => self
                .is_streaming
                .then(|| format!("the streaming call {method}")),
        }
    }

    pub fn link(&self) -> Link {
        Link {
            from: self.from,
            to: self.to,
        }
    }
}

/// What waits at an event. Dropping it lets that continue.
pub enum Held {
    FileOperation(Box<dyn Send>),
    Request(HeldRequest),
}

impl Event {
    /// `before write:*`.
    pub(crate) fn any_write() -> Event {
        Event::File(FileEvent {
            side: Side::Before,
            operation: Operation::Write,
            pattern: "*".to_owned(),
        })
    }

    pub fn request(&self) -> Option<&RequestEvent> {
        match self {
            Event::Request(event) => Some(event),
            _ => None,
        }
    }
}

/// An event that a trigger was waiting for.
pub struct Fired {
    pub node: NodeId,
    /// For example, `before sync of wal/7.wal`.
    pub event: String,
    pub held: Option<Held>,
}

/// Resolves at the event. Dropping it disarms the trigger.
pub type Armed<'a> = BoxFuture<'a, Fired>;

impl Trigger {
    /// Fires at once, at the first such event during the load.
    pub fn new(event: Event, for_ms: u64) -> Trigger {
        Trigger {
            event,
            of: Vec::new(),
            nth: 1,
            hold_ms: 0,
            for_ms,
            at_start_up: false,
            optional: false,
        }
    }

    /// Fails if the trigger could never fire.
    pub fn check(&self) -> Result<(), String> {
        if self.nth == 0 {
            return Err("events are counted from #1".to_owned());
        }
        if self.hold_ms > HOLD_MS_MAX {
            return Err(format!("`hold` can be at most {HOLD_MS_MAX} ms"));
        }
        Ok(())
    }

    /// The trigger at an earlier event, and the trigger with a shorter hold.
    pub fn simpler(&self) -> [Option<Trigger>; 2] {
        let (mut earlier, mut shorter) = (self.clone(), self.clone());
        (earlier.nth, shorter.hold_ms) = (self.nth / 2, self.hold_ms / 2);
        [
            (self.nth > 1).then_some(earlier),
            (self.hold_ms > 0).then_some(shorter),
        ]
    }
}

impl Trigger {
    /// The text of `Display`, with the cluster's names for its nodes.
    pub fn in_words(&self, topology: &Topology) -> String {
        let of = topology.names(&self.of).replace(' ', "+");
        let parts = [
            Some(format!("when {}", self.event)),
            (!of.is_empty()).then(|| format!("of {of}")),
            (self.nth > 1).then(|| format!("#{}", self.nth)),
            (self.hold_ms > 0).then(|| format!("hold {}ms", self.hold_ms)),
            self.at_start_up.then(|| format!("at {START_UP}")),
        ];
        Vec::from_iter(parts.into_iter().flatten()).join(" ")
    }
}

impl fmt::Display for Trigger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.in_words(&Topology::default()))
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl fmt::Display for Side {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if *self == Side::Before { "before" } else { "after" })
    }
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let pattern = match self {
            Event::Leader => return f.write_str("leader"),
            Event::Error => return f.write_str("error"),
            Event::Log(pattern) => write!(f, "log:").map(|()| pattern.clone()),
            Event::File(it) => {
                write!(f, "{} {}:", it.side, it.operation).map(|()| it.pattern.clone())
            }
            Event::Request(it) => {
                write!(f, "{} {}:", it.side, it.pattern.name()).map(|()| it.pattern.argument())
            }
        }?;
        let needs_quotes = pattern.contains(|c: char| c.is_whitespace() || "'\";,".contains(c));
        let quote = match (needs_quotes, pattern.contains('\'')) {
            (false, _) => "",
            (true, false) => "'",
            (true, true) => "\"",
        };
        write!(f, "{quote}{pattern}{quote}")
    }
}

impl FromStr for Event {
    type Err = String;

    fn from_str(text: &str) -> Result<Event, String> {
        let (side, event) = match text.split_once(' ') {
            Some((word, event)) if same(word, "before") => (Some(Side::Before), event),
            Some((word, event)) if same(word, "after") => (Some(Side::After), event),
            _ => (None, text),
        };
        let (name, pattern) = event.split_once(':').unwrap_or((event, ""));
        let unquoted = |quote| pattern.strip_prefix(quote)?.strip_suffix(quote);
        let pattern = unquoted('\'')
            .or(unquoted('"'))
            .unwrap_or(pattern)
            .to_owned();
        let operation = OPERATIONS.iter().find(|(_, known)| same(name, known));
        let known = OPERATIONS
            .iter()
            .map(|(_, name)| *name)
            .chain(["log", "leader", "error"]);
        let Some(name) = names::find(name, known.clone()) else {
            let missing = || names::missing("event", name, known.chain(request::NAMES));
            return Ok(Event::Request(RequestEvent {
                side: side.unwrap_or(Side::Before),
                pattern: RequestPattern::parse(name, &pattern).ok_or_else(missing)??,
            }));
        };
        match operation {
            None if side == Some(Side::Before) => Err(format!(
                "only a file operation or a request can be caught `before`; remove it from {text:?}"
            )),
            None if name == "leader" && pattern.is_empty() => Ok(Event::Leader),
            None if name == "error" && pattern.is_empty() => Ok(Event::Error),
            None if name != "log" => {
                Err(format!("`{name}` takes no pattern; write `{name} of n1`"))
            }
            _ if pattern.is_empty() => Err(format!("`{name}` needs a pattern, as in {name}:*")),
            None => Ok(Event::Log(pattern)),
            Some(_) if pattern.starts_with('/') => Err(format!(
                "{pattern} is an absolute path; files are named relative to the data directory"
            )),
            Some(&(operation, _)) => Ok(Event::File(FileEvent {
                side: side.unwrap_or(Side::Before),
                operation,
                pattern,
            })),
        }
    }
}

impl From<Event> for String {
    fn from(event: Event) -> String {
        event.to_string()
    }
}

impl TryFrom<String> for Event {
    type Error = String;

    fn try_from(text: String) -> Result<Event, String> {
        text.parse()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_are_read_back_as_written() {
        for (typed, written) in [
            ("sync:*.wal", "before sync:*.wal"),
            ("After Rename:\"my dir/*\"", "after rename:'my dir/*'"),
            ("log:\"can't; go: on\"", "log:\"can't; go: on\""),
            ("after leader", "leader"),
        ] {
            let event: Event = typed.parse().unwrap();
            assert_eq!(event.to_string(), written);
            assert_eq!(written.parse(), Ok(event));
        }
        for (operation, name) in OPERATIONS {
            assert_eq!(operation.to_string(), name);
        }
    }

    #[test]
    fn events_that_cannot_happen_are_refused() {
        for (typed, expected) in [
            ("fsync:*", "did you mean \"sync\""),
            ("sync", "needs a pattern"),
            ("log:''", "needs a pattern"),
            ("before log:x", "only a file operation"),
            ("leader:n1", "leader of n1"),
            ("write:/var/x", "relative to the data directory"),
        ] {
            let problem = typed.parse::<Event>().unwrap_err();
            assert!(problem.contains(expected), "{typed}: {problem}");
        }
    }
}
