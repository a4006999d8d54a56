//! Finds where HTTP/1 messages begin and end in a stream (RFC 9112, section 6). After anything that
//! does not parse, the rest of the stream is opaque.

use httparse::{EMPTY_HEADER, Header, Status};

use crate::faults::trigger::{Protocol, RequestLine};

const HEAD_BYTES_MAX: usize = 64 << 10;
const HEADERS_MAX: usize = 256;

#[derive(Default)]
pub struct Scanner {
    next: Part,
    /// The beginning of that part, if it must be parsed.
    begun: Vec<u8>,
    /// The sender of the last head waits for a `100 Continue` (RFC 9110, section 10.1.1).
    pub awaits_continue: bool,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Part {
    #[default]
    Head,
    Body {
        left: u64,
        is_chunk: bool,
    },
    ChunkSize,
    Trailers,
    Opaque,
}

/// The bytes at the start of the input that belong to one part of a message.
pub struct Piece<Head> {
    pub bytes: usize,
    /// The head that ends with them.
    pub head: Option<Head>,
}

struct Parsed<Head> {
    piece: Piece<Head>,
    next: Part,
}

/// `None` if the bytes are not HTTP.
type Parse<Head> = Option<Status<Parsed<Head>>>;

fn complete<Head>(bytes: usize, head: Option<Head>, next: Part) -> Status<Parsed<Head>> {
    Status::Complete(Parsed {
        piece: Piece { bytes, head },
        next,
    })
}

impl Scanner {
    pub fn is_in_head(&self) -> bool {
        self.next == Part::Head && !self.begun.is_empty()
    }

    pub fn is_opaque(&self) -> bool {
        self.next == Part::Opaque
    }

    /// Whether more of the current message is certain to come.
    pub fn is_in_message(&self) -> bool {
        self.is_in_head() || !matches!(self.next, Part::Head | Part::Opaque)
    }

    pub fn give_up(&mut self) {
        self.next = Part::Opaque;
        self.begun = Vec::new();
    }

    pub fn request(&mut self, input: &[u8]) -> Piece<RequestLine> {
        let mut awaits_continue = false;
        let piece = self.scan(input, |bytes| {
            let mut headers = [EMPTY_HEADER; HEADERS_MAX];
            let mut request = httparse::Request::new(&mut headers);
            let Status::Complete(bytes) = request.parse(bytes).ok()? else {
                return Some(Status::Partial);
            };
            awaits_continue = request.headers.iter().any(|it| {
                it.name.eq_ignore_ascii_case("expect")
                    && it.value.eq_ignore_ascii_case(b"100-continue")
            });
            let line = RequestLine::new(request.method?, request.path?);
            Some(complete(
                bytes,
                Some(line),
                body(request.headers).unwrap_or(Part::Head),
            ))
        });
        self.awaits_continue = awaits_continue;
        piece
    }

    /// `method` is that of the oldest request without an answer. The head is a final status.
    pub fn answer(&mut self, input: &[u8], method: Option<&str>) -> Piece<u16> {
        self.scan(input, |bytes| {
            let method = method?;
            let mut headers = [EMPTY_HEADER; HEADERS_MAX];
            let mut answer = httparse::Response::new(&mut headers);
            let Status::Complete(bytes) = answer.parse(bytes).ok()? else {
                // The parser would skip empty lines, and wait for what may never come.
                return bytes.starts_with(b"H").then_some(Status::Partial);
            };
            let next = match (answer.code?, method) {
                (101, _) | (200..300, "CONNECT") => Part::Opaque,
                (100..200, _) => return Some(complete(bytes, None, Part::Head)),
                (204 | 304, _) | (_, "HEAD") => Part::Head,
                _ => body(answer.headers).unwrap_or(Part::Opaque),
            };
            Some(complete(bytes, answer.code, next))
        })
    }

    fn scan<Head>(&mut self, input: &[u8], head: impl FnOnce(&[u8]) -> Parse<Head>) -> Piece<Head> {
        let before = self.begun.len();
        if before > 0 {
            self.begun.extend_from_slice(input);
        }
        let all = if before > 0 { &self.begun } else { input };
        let parsed = match self.next {
            Part::Head => head(all),
            other => other.parse(all),
        };
        match parsed {
            Some(Status::Complete(Parsed { piece, next })) => {
                *self = Scanner {
                    next,
                    ..Scanner::default()
                };
                return Piece {
                    bytes: piece.bytes - before,
                    ..piece
                };
            }
            Some(Status::Partial) if before == 0 => self.begun.extend_from_slice(input),
            Some(Status::Partial) if all.len() <= HEAD_BYTES_MAX => {}
            _ => self.give_up(),
        }
        Piece {
            bytes: input.len(),
            head: None,
        }
    }
}

impl Part {
    fn parse<Head>(self, input: &[u8]) -> Parse<Head> {
        Some(match self {
            Part::Head | Part::Opaque => return None,
            Part::Body { left, is_chunk } => {
                let bytes = left.min(input.len() as u64);
                let next = match left - bytes {
                    0 if is_chunk => Part::ChunkSize,
                    0 => Part::Head,
                    left => Part::Body { left, is_chunk },
                };
                complete(bytes as usize, None, next)
            }
            Part::ChunkSize => match httparse::parse_chunk_size(input).ok()? {
                Status::Partial => Status::Partial,
                Status::Complete((bytes, 0)) => complete(bytes, None, Part::Trailers),
                Status::Complete((bytes, size)) => {
                    let left = size.checked_add("\r\n".len() as u64)?;
                    complete(
                        bytes,
                        None,
                        Part::Body {
                            left,
                            is_chunk: true,
                        },
                    )
                }
            },
            Part::Trailers => {
                match httparse::parse_headers(input, &mut [EMPTY_HEADER; HEADERS_MAX]).ok()? {
                    Status::Partial => Status::Partial,
                    Status::Complete((bytes, _)) => complete(bytes, None, Part::Head),
                }
            }
        })
    }
}

/// What follows a head; `None` if the headers do not say.
fn body(headers: &[Header<'_>]) -> Option<Part> {
    let value = |name: &str| {
        let header = headers
            .iter()
            .rfind(|it| it.name.eq_ignore_ascii_case(name))?;
        Some(
            String::from_utf8_lossy(header.value)
                .trim()
                .to_ascii_lowercase(),
        )
    };
    if let Some(codings) = value("transfer-encoding") {
        return Some(if codings.ends_with("chunked") { Part::ChunkSize } else { Part::Opaque });
    }
    Some(match value("content-length")?.parse() {
        Ok(0) => Part::Head,
        Ok(left) => Part::Body {
            left,
            is_chunk: false,
        },
        Err(_) => Part::Opaque,
    })
}

/// What a connection speaks whose caller begins with these bytes.
pub fn protocol(first: &[u8]) -> Protocol {
    const TLS_HANDSHAKE: &[u8] = &[22, 3];
    let mut headers = [EMPTY_HEADER; HEADERS_MAX];
    let mut request = httparse::Request::new(&mut headers);
    match request.parse(first) {
        Ok(_) if request.version.is_some() => Protocol::Http1,
        _ if first.starts_with(TLS_HANDSHAKE) => Protocol::Tls,
        _ if first.starts_with(b"PRI * HTTP/2") => Protocol::Http2,
        _ => Protocol::Other,
    }
}
