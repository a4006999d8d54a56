//! Converts UTF-16 input, as written by Windows PowerShell, to UTF-8.

use std::io::{self, BufRead, Read};

use super::pieces::{Pieces, joined, peeked};

/// Decodes a code unit in one byte order.
type Order = fn([u8; 2]) -> u16;

const PIECE_BYTES: u64 = 64 << 10;

/// Converts the input to UTF-8 if it looks like UTF-16, with or without a byte-order mark.
pub(super) fn decoded(input: Box<dyn BufRead>) -> io::Result<Box<dyn BufRead>> {
    let (head, whole) = peeked(input, 4)?;
    Ok(match order(&head) {
        Some(order) => joined(Units {
            input: whole,
            order,
            first_half: None,
        }),
        None => whole,
    })
}

fn order(head: &[u8]) -> Option<Order> {
    let is_ascii = |byte: u8| byte.is_ascii_graphic() || byte.is_ascii_whitespace();
    match *head {
        // This is the byte-order mark of UTF-32, which is not supported.
        [0xff, 0xfe, 0, 0] => None,
        [0xff, 0xfe, _, _] => Some(u16::from_le_bytes),
        [0xfe, 0xff, _, _] => Some(u16::from_be_bytes),
        [a, 0, b, 0] if is_ascii(a) && is_ascii(b) => Some(u16::from_le_bytes),
        [0, a, 0, b] if is_ascii(a) && is_ascii(b) => Some(u16::from_be_bytes),
        _ => None,
    }
}

struct Units {
    input: Box<dyn BufRead>,
    order: Order,
    /// A high surrogate left over from the previous piece.
    first_half: Option<u16>,
}

impl Pieces for Units {
    fn next_piece(&mut self, text: &mut Vec<u8>) -> io::Result<()> {
        let mut bytes = Vec::new();
        (&mut self.input)
            .take(PIECE_BYTES)
            .read_to_end(&mut bytes)?;
        let (pairs, odd) = bytes.as_chunks::<2>();
        let units = pairs.iter().map(|pair| (self.order)(*pair));
        let mut units: Vec<u16> = self.first_half.take().into_iter().chain(units).collect();
        let is_end = (bytes.len() as u64) < PIECE_BYTES;
        self.first_half = units.pop_if(|last| !is_end && (0xd800..0xdc00).contains(last));
        // Unpaired surrogates and a trailing odd byte become U+FFFD.
        let lost = odd.iter().map(|_| char::REPLACEMENT_CHARACTER);
        let characters =
            char::decode_utf16(units).map(|read| read.unwrap_or(char::REPLACEMENT_CHARACTER));
        let decoded: String = characters.chain(lost).collect();
        text.extend_from_slice(decoded.as_bytes());
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(bytes: Vec<u8>) -> String {
        let mut text = String::new();
        let mut input = decoded(Box::new(io::Cursor::new(bytes))).expect("bytes in memory");
        input.read_to_string(&mut text).expect("UTF-8");
        text
    }

    #[test]
    fn characters_may_span_pieces() {
        for shift in 0..3 {
            let whole = "{".repeat(shift + 2) + &"é😀".repeat(40_000);
            for to_bytes in [u16::to_le_bytes, u16::to_be_bytes] {
                let units =
                    |text: &str| -> Vec<u8> { text.encode_utf16().flat_map(to_bytes).collect() };
                assert!(text(units(&whole)) == whole);
                let marked = format!("\u{feff}{whole}");
                assert!(text(units(&marked)) == marked);
            }
            assert!(text(whole.clone().into_bytes()) == whole);
        }
    }

    #[test]
    fn a_truncated_character_is_replaced() {
        assert_eq!(text(b"{\0}\0\n".to_vec()), "{}\u{fffd}");
        assert_eq!(text(b"{\0}\0\x3d\xd8".to_vec()), "{}\u{fffd}");
    }
}
