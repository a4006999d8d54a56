//! Drafts a grammar from the description of an API. See `docs/reference/drafts.md`.
//!
//! Each source fills in a [`Draft`]. OpenAPI and Protobuf share `bodies`, and the `guesses` that
//! come from names.

mod bodies;
mod commands;
mod guesses;
mod openapi;
mod proto;
mod text;

pub use commands::of_redis;
pub use openapi::of_openapi;
pub use proto::of_proto;
pub use text::Draft;

#[cfg(test)]
mod tests;
