//! Histories: operations, their values, and the other events of a run.

pub(crate) mod by_int;
pub mod events;
pub(crate) mod intern;
pub mod json;
pub(crate) mod names;
pub mod op;
pub mod pairing;
pub(crate) mod plural;
#[doc(hidden)]
pub mod sorting;
mod span;
pub mod value;

pub use op::{Op, OpType, Process};
#[cfg(test)]
pub(crate) use pairing::each_call;
pub use pairing::{CallId, Paired, Pairing, Warnings};
pub use span::Span;
pub use value::Value;
