//! Adapters that produce text in pieces, so that a grammar can parse a binary format as lines.

use std::borrow::Cow;
use std::io::{self, BufRead, BufReader, Cursor, Read};

use super::window::OP_BYTES_MAX;

pub(super) trait Pieces {
    /// Appends the next piece to `text`. Appending nothing signals the end of the input.
    fn next_piece(&mut self, text: &mut Vec<u8>) -> io::Result<()>;
}

pub(super) fn joined(pieces: impl Pieces + 'static) -> Box<dyn BufRead> {
    Box::new(BufReader::new(Joined {
        pieces,
        piece: Cursor::default(),
    }))
}

/// Returns up to `count` leading bytes, and a reader that still yields the whole input.
pub(super) fn peeked(
    mut input: Box<dyn BufRead>,
    count: usize,
) -> io::Result<(Vec<u8>, Box<dyn BufRead>)> {
    let mut head = Vec::with_capacity(count);
    input.by_ref().take(count as u64).read_to_end(&mut head)?;
    let whole = Cursor::new(head.clone()).chain(input);
    Ok((head, Box::new(whole)))
}

/// Applies `edit` to each line of the input. Each line is passed with its newline.
pub(super) fn edited(
    input: Box<dyn BufRead>,
    edit: impl Fn(&str) -> Cow<'_, str> + 'static,
) -> Box<dyn BufRead> {
    joined(Edited {
        input,
        edit,
        in_line: false,
    })
}

/// Makes a line that exceeds the operation size limit an error, for readers that hold whole lines.
pub(super) fn with_short_lines(input: Box<dyn BufRead>) -> Box<dyn BufRead> {
    joined(ShortLines(input))
}

struct ShortLines(Box<dyn BufRead>);

impl Pieces for ShortLines {
    fn next_piece(&mut self, text: &mut Vec<u8>) -> io::Result<()> {
        let mut limited = (&mut self.0).take(OP_BYTES_MAX as u64);
        if limited.read_until(b'\n', text)? < OP_BYTES_MAX {
            return Ok(());
        }
        let problem = format!("a line is longer than {} MiB", OP_BYTES_MAX >> 20);
        Err(io::Error::new(io::ErrorKind::InvalidData, problem))
    }
}

struct Edited<F> {
    input: Box<dyn BufRead>,
    edit: F,
    /// Whether the last piece ended inside a line that exceeds the operation size limit.
    in_line: bool,
}

impl<F: Fn(&str) -> Cow<'_, str>> Pieces for Edited<F> {
    fn next_piece(&mut self, text: &mut Vec<u8>) -> io::Result<()> {
        const PIECE_BYTES: usize = 64 << 10;
        let mut line = Vec::new();
        while text.len() < PIECE_BYTES {
            line.clear();
            let mut limited = (&mut self.input).take(OP_BYTES_MAX as u64);
            if limited.read_until(b'\n', &mut line)? == 0 {
                break;
            }
            match std::str::from_utf8(&line) {
                Ok(line) if !self.in_line => text.extend_from_slice((self.edit)(line).as_bytes()),
                _ => text.extend_from_slice(&line),
            }
            self.in_line = !line.ends_with(b"\n");
        }
        Ok(())
    }
}

struct Joined<P> {
    pieces: P,
    piece: Cursor<Vec<u8>>,
}

impl<P: Pieces> Read for Joined<P> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.piece.position() == self.piece.get_ref().len() as u64 {
            self.piece.set_position(0);
            self.piece.get_mut().clear();
            self.pieces.next_piece(self.piece.get_mut())?;
        }
        self.piece.read(buffer)
    }
}
