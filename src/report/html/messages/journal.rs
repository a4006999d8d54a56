//! Reads the messages of a run back from its `messages.jsonl`.

use std::fmt;
use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::path::Path;

use serde::Deserialize;
use serde_json::Value as Json;

use crate::report::html::texts::clipped;

/// Messages beyond this limit appear only in the file. An entry takes about 200 bytes.
const ENTRIES_MAX: usize = 2_000_000;
const LABEL_CHARS_MAX: usize = 60;

/// A sender or receiver. Clients and nodes have the number in their name.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Party {
    Client(u64),
    Node(u64),
    Service(String),
}

impl Party {
    /// The client that sends `init` and `topology`.
    pub const SETUP: Party = Party::Client(0);

    fn named(name: &str) -> Party {
        match name
            .split_at_checked(1)
            .map(|(kind, rest)| (kind, rest.parse()))
        {
            Some(("c", Ok(number))) => Party::Client(number),
            Some(("n", Ok(number))) => Party::Node(number),
            _ => Party::Service(clipped(&name, LABEL_CHARS_MAX)),
        }
    }

    pub fn is_client(&self) -> bool {
        matches!(self, Party::Client(_))
    }
}

impl fmt::Display for Party {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Party::Client(number) => write!(f, "c{number}"),
            Party::Node(number) => write!(f, "n{number}"),
            Party::Service(name) => f.write_str(name),
        }
    }
}

/// A message. Its events are ordered by their line numbers in the file.
#[derive(Debug)]
pub struct Entry {
    id: u64,
    pub from: Party,
    pub to: Party,
    pub label: String,
    pub sent_ms: u64,
    pub sent: usize,
    /// Each arrival and, if it was dropped, the reason. A duplicated message arrives twice.
    pub arrivals: Vec<(usize, Option<String>)>,
}

#[derive(Deserialize)]
struct Event {
    ms: u64,
    id: u64,
    /// Present only when the message is sent.
    message: Option<Message>,
    /// The actual sender, if the message does not name it.
    from: Option<String>,
    reason: Option<String>,
}

#[derive(Deserialize)]
struct Message {
    src: String,
    dest: String,
    body: Json,
}

/// Returns the messages in the order in which they were sent. Skips lines that are not events, such
/// as the last line of a run that was killed.
pub fn read(path: &Path) -> io::Result<Vec<Entry>> {
    let mut entries: Vec<Entry> = Vec::new();
    for (number, line) in BufReader::new(File::open(path)?).split(b'\n').enumerate() {
        let Ok(event) = serde_json::from_slice::<Event>(&line?) else {
            continue;
        };
        match event.message {
            Some(_) if entries.len() == ENTRIES_MAX => break,
            Some(message) => entries.push(Entry {
                id: event.id,
                from: Party::named(&event.from.unwrap_or(message.src)),
                to: Party::named(&message.dest),
                label: clipped(&Label(&message.body), LABEL_CHARS_MAX),
                sent_ms: event.ms,
                sent: number,
                arrivals: Vec::with_capacity(1),
            }),
            None => {
                if let Ok(at) = entries.binary_search_by_key(&event.id, |entry| entry.id) {
                    entries[at].arrivals.push((number, event.reason));
                }
            }
        }
    }
    Ok(entries)
}

/// Displays a message body without its ids, as in `broadcast message=7`.
struct Label<'a>(&'a Json);

impl fmt::Display for Label<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0["type"].as_str().unwrap_or_default())?;
        let fields = self.0.as_object().into_iter().flatten();
        let mut fields =
            fields.filter(|(name, _)| !["type", "msg_id", "in_reply_to"].contains(&name.as_str()));
        fields.try_for_each(|(name, value)| write!(f, " {name}={value}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_forwarded_message_keeps_its_sender_and_its_fate() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let lines = [
            r#"{"ms":1,"id":0,"event":"sent","from":"n1","message":{"src":"c3","dest":"n0","body":{"type":"read","msg_id":4,"key":7}}}"#,
            r#"{"ms":2,"id":0,"event":"dropped","reason":"partition"}"#,
            r#"{"ms":3,"id":1,"event":"sent","mess"#,
        ];
        std::fs::write(&file, lines.join("\n")).unwrap();
        let [entry] = &read(file.path()).unwrap()[..] else {
            panic!("expected one message");
        };
        assert_eq!((&entry.from, &entry.to), (&Party::Node(1), &Party::Node(0)));
        assert_eq!(entry.label, "read key=7");
        assert_eq!(entry.arrivals, [(1, Some("partition".to_owned()))]);
    }
}
