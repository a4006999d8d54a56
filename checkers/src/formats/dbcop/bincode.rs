//! Converts dbcop's `history.bincode` to the equivalent JSON, one transaction per line.
//!
//! Numbers and lengths are 8 bytes, little-endian. Booleans are 1 byte. The header has five run
//! parameters (id, nodes, variables, transactions, events) and three strings (database, start,
//! end). The body is a list of sessions, each containing a list of transactions. A transaction is a
//! list of events followed by a commit flag. An event has a write flag, a variable, a value and a
//! success flag. Every string and list starts with its length.
//!
//! Source: the 2019 histories and code of dbcop (Biswas & Enea, OOPSLA 2019).

use std::io::{self, BufRead, ErrorKind, Read, Write as _};

use crate::formats::pieces::{Pieces, joined, peeked};

/// The number of leading integers: five run parameters and the length of the first string.
const HEAD_INTS: usize = 6;
const INT_BYTES: usize = 8;
/// Upper bounds on plausible run parameters and on the length of the database name.
const HEAD_MAX: u64 = 1 << 32;
const TEXT_BYTES_MAX: u64 = 1 << 10;

/// Converts the input to JSON if it is a binary dbcop history. Text is never mistaken for this
/// format, because the binary header contains zero bytes.
pub(in crate::formats) fn decoded(input: Box<dyn BufRead>) -> io::Result<Box<dyn BufRead>> {
    let (head, whole) = peeked(input, HEAD_INTS * INT_BYTES)?;
    let ints = head.as_chunks::<INT_BYTES>().0.iter();
    let ints: Vec<u64> = ints.map(|int| u64::from_le_bytes(*int)).collect();
    let is_history = match ints.as_slice() {
        [asked @ .., text] if ints.len() == HEAD_INTS => {
            asked.iter().all(|int| *int < HEAD_MAX) && *text <= TEXT_BYTES_MAX
        }
        _ => false,
    };
    Ok(if is_history {
        joined(Sessions {
            input: whole,
            place: Place::Head,
            left: [0; 3],
        })
    } else {
        whole
    })
}

/// The next item to decode.
#[derive(Clone, Copy, PartialEq)]
enum Place {
    Head,
    Sessions,
    Transactions,
    Events,
    End,
}

struct Sessions {
    input: Box<dyn BufRead>,
    place: Place,
    /// The number of sessions, transactions and events left at each nesting level.
    left: [u64; 3],
}

impl Pieces for Sessions {
    fn next_piece(&mut self, text: &mut Vec<u8>) -> io::Result<()> {
        let made = match self.place {
            Place::Head => self.head(text),
            Place::Sessions => self.session(text),
            Place::Transactions => self.transaction(text),
            Place::Events => self.event(text),
            Place::End => Ok(()),
        };
        match made {
            // Truncated input becomes truncated JSON, so the grammar reports the error.
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => {
                self.place = Place::End;
                Ok(())
            }
            made => made,
        }
    }
}

impl Sessions {
    fn int(&mut self) -> io::Result<u64> {
        let mut bytes = [0; INT_BYTES];
        self.input.read_exact(&mut bytes)?;
        Ok(u64::from_le_bytes(bytes))
    }

    /// Decodes a boolean. An invalid byte becomes text that the grammar rejects.
    fn boolean(&mut self) -> io::Result<&'static str> {
        let mut byte = [0];
        self.input.read_exact(&mut byte)?;
        Ok(match byte {
            [0] => "false",
            [1] => "true",
            _ => "no boolean",
        })
    }

    fn head(&mut self, text: &mut Vec<u8>) -> io::Result<()> {
        for _ in 1..HEAD_INTS {
            self.int()?;
        }
        for _ in 0..3 {
            let length = self.int()?;
            io::copy(&mut self.input.by_ref().take(length), &mut io::sink())?;
        }
        self.left[0] = self.int()?;
        self.place = Place::Sessions;
        text.extend_from_slice(br#"{"params":{},"data":["#);
        Ok(())
    }

    fn session(&mut self, text: &mut Vec<u8>) -> io::Result<()> {
        let Some(left) = self.left[0].checked_sub(1) else {
            self.place = Place::End;
            text.extend_from_slice(b"]}\n");
            return Ok(());
        };
        (self.left[0], self.left[1]) = (left, self.int()?);
        self.place = Place::Transactions;
        text.extend_from_slice(b"[");
        Ok(())
    }

    fn transaction(&mut self, text: &mut Vec<u8>) -> io::Result<()> {
        let Some(left) = self.left[1].checked_sub(1) else {
            self.place = Place::Sessions;
            text.extend_from_slice(if self.left[0] > 0 { b"]," } else { b"]" });
            return Ok(());
        };
        (self.left[1], self.left[2]) = (left, self.int()?);
        self.place = Place::Events;
        text.extend_from_slice(br#"{"events":["#);
        Ok(())
    }

    fn event(&mut self, text: &mut Vec<u8>) -> io::Result<()> {
        let Some(left) = self.left[2].checked_sub(1) else {
            self.place = Place::Transactions;
            let comma = if self.left[1] > 0 { "," } else { "" };
            return writeln!(text, r#"],"success":{}}}{comma}"#, self.boolean()?);
        };
        self.left[2] = left;
        let comma = if left > 0 { "," } else { "" };
        let (writes, variable, value) = (self.boolean()?, self.int()?, self.int()?);
        let success = self.boolean()?;
        write!(
            text,
            r#"{{"write":{writes},"variable":{variable},"value":{value},"success":{success}}}{comma}"#
        )
    }
}

#[cfg(test)]
mod tests {
    use std::io::Cursor;

    use proptest::prelude::*;

    use super::*;

    fn ints(ints: &[u64]) -> Vec<u8> {
        ints.iter().flat_map(|int| int.to_le_bytes()).collect()
    }

    /// Two sessions: a committed transaction that writes, and an aborted one that reads.
    fn sample() -> Vec<u8> {
        let mut bytes = ints(&[7, 3, 1, 1, 1, 2]);
        bytes.extend_from_slice(b"db");
        bytes.extend(ints(&[0, 0, 2, 1, 1]));
        bytes.push(1);
        bytes.extend(ints(&[4, 9]));
        bytes.extend([1, 1]);
        bytes.extend(ints(&[1, 1]));
        bytes.push(0);
        bytes.extend(ints(&[4, 0]));
        bytes.extend([1, 0]);
        bytes
    }

    fn text(bytes: Vec<u8>) -> String {
        let mut text = String::new();
        let decoded = decoded(Box::new(Cursor::new(bytes)));
        decoded.unwrap().read_to_string(&mut text).unwrap();
        text
    }

    #[test]
    fn decodes_to_equivalent_json() {
        let expected = r#"{"params":{},"data":[[{"events":[{"write":true,"variable":4,"value":9,"success":true}],"success":true}
],[{"events":[{"write":false,"variable":4,"value":0,"success":true}],"success":false}
]]}
"#;
        assert_eq!(text(sample()), expected);
        assert_eq!(text(b"{:type :ok}".to_vec()), "{:type :ok}");
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_decode_to_text(
            edits in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 0..8),
        ) {
            let mut bytes = sample();
            for (at, byte) in edits {
                *at.get_mut(&mut bytes) = byte;
            }
            let decoded = decoded(Box::new(Cursor::new(bytes))).unwrap();
            prop_assert!(decoded.bytes().all(|byte| byte.is_ok()));
        }
    }

    #[test]
    fn truncated_input_gives_truncated_json() {
        let whole = text(sample());
        for cut in HEAD_INTS * INT_BYTES..sample().len() {
            let cut = text(sample()[..cut].to_vec());
            assert!(whole.starts_with(&cut) && cut.len() < whole.len(), "{cut}");
        }
    }
}
