//! Compressed inputs, recognised by their first bytes.
//!
//! A small malicious file can decompress to an enormous size. Real histories have a compression
//! ratio of 10 to 40, so the reader rejects input with a far higher ratio.

use std::cell::Cell;
use std::io::{self, BufRead, BufReader, Read};
use std::rc::Rc;

use crate::formats::pieces::peeked;
use crate::formats::zstd;

const GZIP_MAGIC: &[u8] = &[0x1f, 0x8b];

/// The maximum compression ratio, enforced once the output exceeds [`UNPACKED_FREE_BYTES`].
pub const UNPACKED_RATIO_MAX: u64 = 100;
/// Output up to this size is allowed regardless of the compression ratio.
pub const UNPACKED_FREE_BYTES: u64 = 512 << 20;

/// Decompresses gzip or zstd input, and returns other input unchanged.
pub(super) fn unpacked(input: Box<dyn BufRead>) -> io::Result<Box<dyn BufRead>> {
    let (head, whole) = peeked(input, zstd::MAGIC.len())?;
    let packed = Rc::new(Cell::new(0));
    let counted = Counted {
        input: whole,
        bytes: packed.clone(),
    };
    if head.starts_with(GZIP_MAGIC) {
        let decoder = flate2::bufread::MultiGzDecoder::new(counted);
        Ok(bounded(decoder, packed))
    } else if head == zstd::MAGIC {
        Ok(bounded(zstd::Frames::new(counted), packed))
    } else {
        Ok(counted.input)
    }
}

struct Counted {
    input: Box<dyn BufRead>,
    bytes: Rc<Cell<u64>>,
}

impl Read for Counted {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let read = self.input.read(into)?;
        self.bytes.set(self.bytes.get() + read as u64);
        Ok(read)
    }
}

impl BufRead for Counted {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        self.input.fill_buf()
    }

    fn consume(&mut self, bytes: usize) {
        self.input.consume(bytes);
        self.bytes.set(self.bytes.get() + bytes as u64);
    }
}

/// Enforces the ratio limit on a decoder.
struct Bounded<R> {
    decoder: R,
    packed: Rc<Cell<u64>>,
    unpacked: u64,
}

fn bounded(decoder: impl Read + 'static, packed: Rc<Cell<u64>>) -> Box<dyn BufRead> {
    Box::new(BufReader::new(Bounded {
        decoder,
        packed,
        unpacked: 0,
    }))
}

impl<R: Read> Read for Bounded<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let packed = self.packed.get();
        if self.unpacked > UNPACKED_FREE_BYTES.max(packed.saturating_mul(UNPACKED_RATIO_MAX)) {
            let problem = format!(
                "{} MiB were decompressed from only {} KiB; the compression ratio may be at most \
                 {UNPACKED_RATIO_MAX}:1",
                self.unpacked >> 20,
                packed >> 10
            );
            return Err(io::Error::new(io::ErrorKind::FileTooLarge, problem));
        }
        let read = self.decoder.read(into)?;
        self.unpacked += read as u64;
        Ok(read)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads 1 GiB, pretending that it was decompressed from `packed` bytes.
    fn read(packed: u64) -> io::Result<u64> {
        let endless = Bounded {
            decoder: io::repeat(b'1').take(1 << 30),
            packed: Rc::new(Cell::new(packed)),
            unpacked: 0,
        };
        io::copy(
            &mut BufReader::with_capacity(1 << 20, endless),
            &mut io::sink(),
        )
    }

    #[test]
    fn reading_stops_at_the_compression_ratio_limit() {
        assert_eq!(read(20 << 20).ok(), Some(1 << 30));
        let error = read(1 << 20).expect_err("a limit");
        assert!(
            error
                .to_string()
                .contains("MiB were decompressed from only 1024 KiB"),
            "{error}"
        );
    }
}
