//! Decodes Cobra's binary records into lines.
//!
//! A record is a letter followed by 8-byte big-endian integers. `S` and `C` hold a transaction ID.
//! `W` holds a write ID, a key and a value. `R` holds the writer's transaction ID, followed by the
//! same fields as `W`.

use std::collections::VecDeque;
use std::io::{self, BufRead, Read, Write as _};

use super::SESSION_END;
use crate::formats::pieces::{Pieces, joined, peeked};

/// For each record type: its letter, the number of integers to read, and the number to print.
const RECORDS: [(u8, usize, usize); 4] = [(b'S', 1, 1), (b'C', 1, 1), (b'W', 3, 2), (b'R', 4, 3)];
const INT_BYTES: usize = 8;

/// Decodes the input if it is a Cobra log, and returns it unchanged otherwise.
///
/// A log starts with `S` and a transaction ID, whose high byte is zero in practice. A Cobra log
/// therefore has a zero as its second byte, which a text file never does.
pub(in crate::formats) fn decoded(input: Box<dyn BufRead>) -> io::Result<Box<dyn BufRead>> {
    let (head, whole) = peeked(input, 2)?;
    let is_log = <[u8; 2]>::try_from(head).is_ok_and(begins);
    Ok(if is_log { sessions(vec![whole]) } else { whole })
}

/// Whether a Cobra log can start with these bytes.
pub fn begins(head: [u8; 2]) -> bool {
    head == [b'S', 0]
}

/// Concatenates logs, one per session, into a single input for [`open`](crate::formats::open).
pub fn sessions(logs: Vec<Box<dyn BufRead>>) -> Box<dyn BufRead> {
    joined(Lines { logs: logs.into() })
}

struct Lines {
    /// The remaining logs, starting with the current one.
    logs: VecDeque<Box<dyn BufRead>>,
}

impl Pieces for Lines {
    fn next_piece(&mut self, text: &mut Vec<u8>) -> io::Result<()> {
        if let Some(log) = self.logs.front_mut()
            && !next_line(log, text)?
        {
            self.logs.pop_front();
            if !self.logs.is_empty() {
                writeln!(text, "{SESSION_END}")?;
            }
        }
        Ok(())
    }
}

/// Decodes the next record. Returns false if the log has ended or is invalid. For an invalid
/// record, writes a malformed line, which the parser then reports as an error.
fn next_line(log: &mut dyn BufRead, line: &mut Vec<u8>) -> io::Result<bool> {
    let mut letter = [0];
    if log.read(&mut letter)? == 0 {
        return Ok(false);
    }
    let record = RECORDS.iter().find(|(known, ..)| *known == letter[0]);
    let Some((_, ints, kept)) = record else {
        // Stop decoding, because we cannot know where the next record starts.
        writeln!(line, "the byte 0x{:02x}", letter[0])?;
        return Ok(false);
    };
    let mut bytes = Vec::with_capacity(ints * INT_BYTES);
    let wanted = (ints * INT_BYTES) as u64;
    log.take(wanted).read_to_end(&mut bytes)?;
    line.push(letter[0]);
    let is_whole = bytes.len() as u64 == wanted;
    if is_whole {
        for int in bytes.as_chunks::<INT_BYTES>().0.iter().take(*kept) {
            write!(line, " {}", i64::from_be_bytes(*int))?;
        }
    } else {
        line.extend_from_slice(b" cut short");
    }
    line.push(b'\n');
    Ok(is_whole)
}
