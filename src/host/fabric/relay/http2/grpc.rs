//! What the relay knows of gRPC: its content type, its statuses, and where its messages begin.

use super::frame::Fields;
use crate::faults::request_fault::INJECTED;
use crate::targets::description::grpc::StatusCode;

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

/// The trailers of a failed call. They include the answer's head unless the caller has got one.
pub fn failure(status: StatusCode, has_head: bool) -> Fields {
    let mut fields = Fields::default();
    if !has_head {
        fields = fields
            .with(":status", "200")
            .with("content-type", CONTENT_TYPE);
    }
    fields
        .with(STATUS, &status.number().to_string())
        .with("grpc-message", INJECTED)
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
