//! Drafts a grammar from the description of an API. See `docs/reference/drafts.md`.
//!
//! Each source fills in a [`Draft`]. OpenAPI and Protobuf are read into `shapes`, from which
//! `bodies` writes requests with only their required fields, their keys and their values. An
//! operation is switched on only if it takes a key that a read takes too. `probe --update` then
//! asks the server about the rest. A Redis-compatible server says itself which arguments are keys
//! and which commands only read.

mod bodies;
mod commands;
mod guesses;
mod openapi;
mod proto;
mod shapes;
mod text;

pub use commands::of_redis;
pub use openapi::of_openapi;
pub use proto::of_proto;
pub use text::Draft;
pub(crate) use text::{MAIN_KEY, OTHER_KEY};

#[cfg(test)]
mod tests;
