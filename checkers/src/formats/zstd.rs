//! Reads Zstandard files, which are sequences of frames (RFC 8878, §3).

use std::io::{self, BufRead, Read};

use ruzstd::decoding::errors::{FrameDecoderError, ReadFrameHeaderError};
use ruzstd::decoding::{BlockDecodingStrategy, FrameDecoder};

pub const MAGIC: &[u8] = &[0x28, 0xb5, 0x2f, 0xfd];

/// Decompresses all frames of a file and verifies their checksums.
pub struct Frames<R> {
    packed: R,
    decoder: FrameDecoder,
    in_frame: bool,
}

impl<R: BufRead> Frames<R> {
    pub fn new(packed: R) -> Frames<R> {
        Frames {
            packed,
            decoder: FrameDecoder::new(),
            in_frame: false,
        }
    }

    /// Advances to the next data frame. Returns false at the end of the file.
    fn enter(&mut self) -> io::Result<bool> {
        while !self.packed.fill_buf()?.is_empty() {
            match self.decoder.reset(&mut self.packed) {
                Err(FrameDecoderError::ReadFrameHeaderError(ReadFrameHeaderError::SkipFrame {
                    length,
                    ..
                })) => skip(&mut self.packed, length.into())?,
                begun => {
                    begun.map_err(io::Error::other)?;
                    self.in_frame = true;
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// Finishes the current frame and verifies its checksum, if present.
    fn leave(&mut self) -> io::Result<()> {
        self.in_frame = false;
        let packed = self.decoder.get_checksum_from_data();
        if packed.is_some() && packed != self.decoder.get_calculated_checksum() {
            return Err(io::Error::other("checksum mismatch in a zstd frame"));
        }
        Ok(())
    }
}

impl<R: BufRead> Read for Frames<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        while !into.is_empty() && (self.in_frame || self.enter()?) {
            if self.decoder.can_collect() > 0 {
                return self.decoder.read(into);
            }
            if self.decoder.is_finished() {
                self.leave()?;
            } else {
                let one = BlockDecodingStrategy::UptoBlocks(1);
                let decoded = self.decoder.decode_blocks(&mut self.packed, one);
                decoded.map_err(io::Error::other)?;
            }
        }
        Ok(0)
    }
}

fn skip(input: &mut impl BufRead, length: u64) -> io::Result<()> {
    match io::copy(&mut input.take(length), &mut io::sink())? {
        skipped if skipped == length => Ok(()),
        _ => Err(io::ErrorKind::UnexpectedEof.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ruzstd::encoding::{CompressionLevel, compress_to_vec};

    fn unpacked(packed: &[u8]) -> io::Result<String> {
        let mut text = String::new();
        Frames::new(packed).read_to_string(&mut text).map(|_| text)
    }

    /// `pzstd` writes a skippable frame before each data frame.
    #[test]
    fn all_frames_are_read() {
        let frame = |text: &str| compress_to_vec(text.as_bytes(), CompressionLevel::Fastest);
        let note = [0x50, 0x2a, 0x4d, 0x18, 2, 0, 0, 0, 7, 7];
        let both = [&note[..], &frame("one "), &note, &frame(""), &frame("two")].concat();
        assert_eq!(unpacked(&both).unwrap(), "one two");
        assert_eq!(unpacked(b"").unwrap(), "");
        for cut in [5, 9] {
            assert!(unpacked(&note[..cut]).is_err());
        }
        assert!(unpacked(&[&frame("one")[..], b"more"].concat()).is_err());
    }

    #[test]
    fn a_flipped_bit_is_noticed() {
        let text = "0123456789".repeat(20);
        let packed = compress_to_vec(text.as_bytes(), CompressionLevel::Uncompressed);
        assert_eq!(unpacked(&packed).unwrap(), text);
        let mut flipped = packed.clone();
        flipped[packed.len() / 2] ^= 1;
        assert!(unpacked(&flipped).is_err());
    }
}
