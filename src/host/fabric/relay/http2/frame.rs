//! Reads and writes HTTP/2 frames (RFC 9113, sections 4 and 6) and their headers (RFC 7541).

use bytes::{Buf, BufMut, Bytes, BytesMut};
use loona_hpack::Decoder;
use loona_hpack::encoder::encode_integer;

pub const DATA: u8 = 0;
pub const HEADERS: u8 = 1;
pub const RST_STREAM: u8 = 3;
pub const SETTINGS: u8 = 4;
pub const PUSH_PROMISE: u8 = 5;
pub const PING: u8 = 6;
pub const GOAWAY: u8 = 7;
pub const WINDOW_UPDATE: u8 = 8;
pub const CONTINUATION: u8 = 9;
pub const PRIORITY_UPDATE: u8 = 16;

pub const END_STREAM: u8 = 1;
pub const ACK: u8 = 1;
pub const END_HEADERS: u8 = 4;
pub const PADDED: u8 = 8;
pub const PRIORITY: u8 = 32;

pub const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
/// Stream ids and windows have 31 bits.
pub const NUMBER_MAX: u32 = u32::MAX >> 1;
/// Every peer takes frames of this size.
pub const PAYLOAD_BYTES_MAX: usize = 16 << 10;
/// The limit for the headers of one message, and for the table that compresses them.
const HEADERS_BYTES_MAX: usize = 16 << 20;
const FRAME_HEAD_BYTES: usize = 9;
const PRIORITY_BYTES: usize = 5;
/// What a header counts beyond its name and value (RFC 7541, section 4.1).
const FIELD_OVERHEAD_BYTES: usize = 32;

/// An error after which the receiver would have ended the connection too.
#[derive(Debug)]
pub struct Violation;

#[derive(Debug, PartialEq, Eq)]
pub struct Frame {
    pub kind: u8,
    pub flags: u8,
    pub stream: u32,
    /// Without padding. That of `HEADERS` is the whole block, with its continuations.
    pub payload: Bytes,
    pub padding_bytes: usize,
}

impl Frame {
    /// The number with which the payload begins.
    pub fn number(&self) -> Result<u32, Violation> {
        (&self.payload[..]).try_get_u32().or(Err(Violation))
    }
}

/// Names and values are bytes, since gRPC's C library sends binary values as they are.
#[derive(Clone, Default)]
pub struct Fields(Vec<(Vec<u8>, Vec<u8>)>);

impl Fields {
    pub fn with(mut self, name: &str, value: &str) -> Fields {
        self.0.push((name.into(), value.into()));
        self
    }

    pub fn get(&self, name: &str) -> Option<&str> {
        let (_, value) = self.0.iter().find(|it| it.0 == name.as_bytes())?;
        str::from_utf8(value).ok()
    }
}

pub struct Reader {
    pub input: BytesMut,
    /// The most that the receiver has ever allowed.
    pub payload_bytes_max: usize,
    /// A `HEADERS` frame and its block so far.
    begun: Option<(Frame, BytesMut)>,
    decoder: Decoder<'static>,
}

impl Default for Reader {
    fn default() -> Reader {
        let mut decoder = Decoder::new();
        decoder.set_max_allowed_table_size(HEADERS_BYTES_MAX);
        Reader {
            input: BytesMut::new(),
            payload_bytes_max: PAYLOAD_BYTES_MAX,
            begun: None,
            decoder,
        }
    }
}

impl Reader {
    /// `None` until more input has come.
    pub fn frame(&mut self) -> Result<Option<Frame>, Violation> {
        while let Some(frame) = self.single_frame()? {
            let (is_last, piece) = (frame.flags & END_HEADERS != 0, frame.payload.clone());
            let (first, mut block) = match (self.begun.take(), frame.kind) {
                (Some(begun), CONTINUATION) if begun.0.stream == frame.stream => begun,
                (Some(_), _) | (None, CONTINUATION) => return Err(Violation),
                (None, HEADERS) if !is_last => (frame, BytesMut::new()),
                (None, _) => return Ok(Some(frame)),
            };
            block.extend_from_slice(&piece);
            if block.len() > HEADERS_BYTES_MAX {
                return Err(Violation);
            }
            if is_last {
                let payload = block.freeze();
                return Ok(Some(Frame { payload, ..first }));
            }
            self.begun = Some((first, block));
        }
        Ok(None)
    }

    fn single_frame(&mut self) -> Result<Option<Frame>, Violation> {
        let Some(mut head) = self.input.get(..FRAME_HEAD_BYTES) else {
            return Ok(None);
        };
        let length = head.get_uint(3) as usize;
        let (kind, flags, stream) = (head.get_u8(), head.get_u8(), head.get_u32() & NUMBER_MAX);
        if length > self.payload_bytes_max {
            return Err(Violation);
        }
        if self.input.len() < FRAME_HEAD_BYTES + length {
            return Ok(None);
        }
        self.input.advance(FRAME_HEAD_BYTES);
        let mut payload = self.input.split_to(length).freeze();
        if [DATA, HEADERS].contains(&kind) && flags & PADDED != 0 {
            let padding = payload.try_get_u8().or(Err(Violation))?;
            payload.truncate(payload.len().checked_sub(padding.into()).ok_or(Violation)?);
        }
        let padding_bytes = length - payload.len();
        if kind == HEADERS && flags & PRIORITY != 0 {
            payload.try_get_uint(PRIORITY_BYTES).or(Err(Violation))?;
        }
        Ok(Some(Frame {
            kind,
            flags,
            stream,
            payload,
            padding_bytes,
        }))
    }

    /// Every block must come here in order, even that of a closed stream: later ones refer to it.
    pub fn fields(&mut self, block: &[u8]) -> Result<Fields, Violation> {
        let (mut all, mut bytes) = (Vec::new(), 0);
        let decoded = self.decoder.decode_with_cb(block, |name, value| {
            bytes += name.len() + value.len() + FIELD_OVERHEAD_BYTES;
            if bytes <= HEADERS_BYTES_MAX {
                all.push((name.into_owned(), value.into_owned()));
            }
        });
        (decoded.is_ok() && bytes <= HEADERS_BYTES_MAX)
            .then_some(Fields(all))
            .ok_or(Violation)
    }
}

#[derive(Default)]
pub struct Writer {
    pub output: BytesMut,
    has_sent_headers: bool,
}

impl Writer {
    pub fn frame(&mut self, kind: u8, flags: u8, stream: u32, payload: &[u8]) {
        self.output.put_uint(payload.len() as u64, 3);
        self.output.put_slice(&[kind, flags]);
        self.output.put_u32(stream);
        self.output.put_slice(payload);
    }

    /// Raises what the peer has been `granted` to what is `due`. Both are in bytes.
    pub fn grant(&mut self, stream: u32, granted: &mut i64, due: i64) {
        let more = (due - *granted).min(NUMBER_MAX.into());
        if more > 0 {
            self.frame(WINDOW_UPDATE, 0, stream, &(more as u32).to_be_bytes());
            *granted += more;
        }
    }

    /// Writes them without compression. A table of size zero suits any setting of the receiver.
    pub fn headers(&mut self, stream: u32, fields: &Fields, is_last: bool) {
        const TABLE_SIZE_ZERO: u8 = 0x20;
        const LITERAL_WITHOUT_INDEXING: u8 = 0;
        const LENGTH_PREFIX_BITS: u8 = 7;
        let is_first = !std::mem::replace(&mut self.has_sent_headers, true);
        let mut block = Vec::from_iter(is_first.then_some(TABLE_SIZE_ZERO));
        for (name, value) in &fields.0 {
            block.push(LITERAL_WITHOUT_INDEXING);
            for text in [name, value] {
                block.extend(encode_integer(text.len(), LENGTH_PREFIX_BITS));
                block.extend_from_slice(text);
            }
        }
        let (mut kind, mut flags) = (HEADERS, if is_last { END_STREAM } else { 0 });
        let mut rest = &block[..];
        while rest.len() > PAYLOAD_BYTES_MAX {
            self.frame(kind, flags, stream, &rest[..PAYLOAD_BYTES_MAX]);
            (kind, flags, rest) = (CONTINUATION, 0, &rest[PAYLOAD_BYTES_MAX..]);
        }
        self.frame(kind, flags | END_HEADERS, stream, rest);
    }
}
