//! Writes every message to `messages.jsonl`, and keeps a summary in memory for the diagram.

use std::fmt;
use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::Path;

use tokio::time::Instant;

use super::options::Output;
use super::protocol::{Address, Message};
use crate::report::html::texts::clipped;

pub const FILE: &str = "messages.jsonl";

/// Messages beyond this limit appear only in the file. An entry takes about 200 bytes.
const ENTRIES_MAX: usize = 2_000_000;
const LABEL_CHARS_MAX: usize = 60;

/// A point in time during the run. `order` breaks ties within a millisecond.
#[derive(Debug, Clone, Copy)]
pub struct Moment {
    pub ms: u64,
    pub order: u64,
}

#[derive(Debug, Clone)]
pub struct Entry {
    pub from: Address,
    pub to: Address,
    pub label: String,
    pub sent: Moment,
    /// Each arrival's time and, if it was dropped, the reason. A duplicated message arrives twice.
    pub arrivals: Vec<(Moment, Option<&'static str>)>,
}

pub struct Journal {
    /// The open file, or the first write error.
    file: io::Result<BufWriter<File>>,
    output: Output,
    start: Instant,
    events: u64,
    /// Indexed by message id.
    pub entries: Vec<Entry>,
    pub all: u64,
    pub between_servers: u64,
}

impl Journal {
    pub fn new(dir: &Path, output: Output) -> Journal {
        Journal {
            file: File::create(dir.join(FILE)).map(BufWriter::new),
            output,
            start: Instant::now(),
            events: 0,
            entries: Vec::new(),
            all: 0,
            between_servers: 0,
        }
    }

    /// Returns the id of the message.
    pub fn sent(&mut self, message: &Message) -> u64 {
        let (id, Message { from, to, line, .. }) = (self.all, message);
        self.all += 1;
        self.between_servers += u64::from(!from.is_client() && !to.is_client());
        let sent = self.write(id, format_args!(r#""event":"sent","message":{line}"#));
        if self.output.log_net_send {
            errln!("{:>7} ms send {line}", sent.ms);
        }
        if self.entries.len() < ENTRIES_MAX {
            let label = clipped(&Label(message), LABEL_CHARS_MAX);
            self.entries.push(Entry {
                from: *from,
                to: *to,
                label,
                sent,
                arrivals: Vec::with_capacity(1),
            });
        }
        id
    }

    pub fn arrived(&mut self, id: u64, message: &Message, dropped: Option<&'static str>) {
        let moment = match dropped {
            Some(reason) => {
                self.write(id, format_args!(r#""event":"dropped","reason":"{reason}""#))
            }
            None => self.write(id, format_args!(r#""event":"received""#)),
        };
        if self.output.log_net_recv && dropped.is_none() {
            errln!("{:>7} ms recv {}", moment.ms, message.line);
        }
        if let Some(entry) = self.entries.get_mut(id as usize) {
            entry.arrivals.push((moment, dropped));
        }
    }

    fn write(&mut self, id: u64, fields: fmt::Arguments<'_>) -> Moment {
        let ms = self.start.elapsed().as_millis() as u64;
        if let Ok(file) = &mut self.file
            && let Err(error) = writeln!(file, r#"{{"ms":{ms},"id":{id},{fields}}}"#)
        {
            self.file = Err(error);
        }
        self.events += 1;
        Moment {
            ms,
            order: self.events,
        }
    }

    /// Fails if any write has failed.
    pub fn flush(&mut self) -> Result<(), String> {
        let failed = |error: &io::Error| format!("cannot write {FILE}: {error}");
        self.file
            .as_mut()
            .map_err(|error| failed(error))?
            .flush()
            .map_err(|error| failed(&error))
    }
}

/// Displays a message body without its ids, as in `broadcast message=7`.
struct Label<'a>(&'a Message);

impl fmt::Display for Label<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0.kind())?;
        let fields = self.0.body.as_object().into_iter().flatten();
        let mut fields =
            fields.filter(|(name, _)| !["type", "msg_id", "in_reply_to"].contains(&name.as_str()));
        fields.try_for_each(|(name, value)| write!(f, " {name}={value}"))
    }
}
