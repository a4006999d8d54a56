//! What the relay knows of gRPC: its content type, its statuses, and where its messages begin.

use super::frame::Fields;

pub const STATUS: &str = "grpc-status";
pub const OK: u16 = 0;
const CONTENT_TYPE: &str = "application/grpc";
/// A flag and a length precede each message.
const PREFIX_BYTES: usize = 5;

/// False for gRPC-Web, which has its status in the body.
pub fn is_call(request: &Fields) -> bool {
    let rest = request
        .get("content-type")
        .and_then(|it| it.strip_prefix(CONTENT_TYPE));
    rest.is_some_and(|it| it.is_empty() || it.starts_with(['+', ';']))
}

/// The status that gRPC's clients make of an HTTP error, and its name.
pub fn status_for(http_status: u16) -> (u16, &'static str) {
    match http_status {
        400 => (13, "INTERNAL"),
        401 => (16, "UNAUTHENTICATED"),
        403 => (7, "PERMISSION_DENIED"),
        404 => (12, "UNIMPLEMENTED"),
        429 | 502..=504 => (14, "UNAVAILABLE"),
        _ => (2, "UNKNOWN"),
    }
}

/// The trailers of a failed call. They include the answer's head unless the caller has got one.
pub fn failure(status: u16, has_head: bool) -> Fields {
    let mut fields = Fields::default();
    if !has_head {
        fields = fields
            .with(":status", "200")
            .with("content-type", CONTENT_TYPE);
    }
    fields
        .with(STATUS, &status.to_string())
        .with("grpc-message", "injected by faultbench")
}

/// Follows one direction of a call to see whether it has more than one message.
#[derive(Default)]
pub struct Messages {
    prefix: Vec<u8>,
    bytes: u64,
}

impl Messages {
    pub fn add(&mut self, data: &[u8]) {
        self.prefix
            .extend(data.iter().take(PREFIX_BYTES - self.prefix.len()));
        self.bytes += data.len() as u64;
    }

    pub fn are_several(&self) -> bool {
        let [_, a, b, c, d] = self.prefix[..] else {
            return false;
        };
        self.bytes > PREFIX_BYTES as u64 + u64::from(u32::from_be_bytes([a, b, c, d]))
    }
}
