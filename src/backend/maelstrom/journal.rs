//! Writes every message to `messages.jsonl`, from which the report draws its diagram.

use std::fmt;
use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::Path;

use tokio::time::Instant;

use super::options::Output;
use super::protocol::Message;
use crate::verdict::run_dir::MESSAGES;

pub struct Journal {
    /// The open file, or the first write error.
    file: io::Result<BufWriter<File>>,
    output: Output,
    start: Instant,
    pub all: u64,
    pub between_servers: u64,
}

impl Journal {
    pub fn new(dir: &Path, output: Output) -> Journal {
        Journal {
            file: File::create(dir.join(MESSAGES)).map(BufWriter::new),
            output,
            start: Instant::now(),
            all: 0,
            between_servers: 0,
        }
    }

    /// Returns the id of the message.
    pub fn sent(&mut self, message: &Message) -> u64 {
        let (id, Message { from, to, line, .. }) = (self.all, message);
        self.all += 1;
        self.between_servers += u64::from(!from.is_client() && !to.is_client());
        // The `src` of a forwarded request may still name the client.
        let ms = self.write(
            id,
            format_args!(r#""event":"sent","from":"{from}","message":{line}"#),
        );
        if self.output.log_net_send {
            errln!("{ms:>7} ms send {line}");
        }
        id
    }

    pub fn arrived(&mut self, id: u64, message: &Message, dropped: Option<&'static str>) {
        let ms = match dropped {
            Some(reason) => {
                self.write(id, format_args!(r#""event":"dropped","reason":"{reason}""#))
            }
            None => self.write(id, format_args!(r#""event":"received""#)),
        };
        if self.output.log_net_recv && dropped.is_none() {
            errln!("{ms:>7} ms recv {}", message.line);
        }
    }

    /// Returns the time of the event, in milliseconds.
    fn write(&mut self, id: u64, fields: fmt::Arguments<'_>) -> u64 {
        let ms = self.start.elapsed().as_millis() as u64;
        if let Ok(file) = &mut self.file
            && let Err(error) = writeln!(file, r#"{{"ms":{ms},"id":{id},{fields}}}"#)
        {
            self.file = Err(error);
        }
        ms
    }

    /// Fails if any write has failed.
    pub fn flush(&mut self) -> Result<(), String> {
        let failed = |error: &io::Error| format!("cannot write {MESSAGES}: {error}");
        self.file
            .as_mut()
            .map_err(|error| failed(error))?
            .flush()
            .map_err(|error| failed(&error))
    }
}
