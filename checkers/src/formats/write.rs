//! The interface for writing histories.

use thiserror::Error;

use crate::history::Op;

pub trait OpWriter {
    /// Appends an operation to `out`. Fails if the format cannot represent the operation. After an
    /// error, the caller must discard the output.
    fn write(&mut self, op: &Op, out: &mut Vec<u8>) -> Result<(), Unwritable>;
}

/// Any function with this signature is a writer that never fails.
impl<W: FnMut(&Op, &mut Vec<u8>)> OpWriter for W {
    fn write(&mut self, op: &Op, out: &mut Vec<u8>) -> Result<(), Unwritable> {
        self(op, out);
        Ok(())
    }
}

/// An operation that a format cannot express.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error(
    "operation {index} cannot be written as {format}: {what}; use json-lines or edn, which can \
     represent any history"
)]
pub struct Unwritable {
    pub format: &'static str,
    /// The operation's position in the history.
    pub index: u64,
    pub what: &'static str,
}
