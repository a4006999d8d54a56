//! Drafts a grammar from the description of an API. See `docs/reference/drafts.md`.
//!
//! Each source fills in a [`Draft`]. OpenAPI and Protobuf share `bodies`, and the `guesses` that
//! come from names: keys, reads for the dump, what creates a container, and fields to ignore. A
//! Redis-compatible server says itself which arguments are keys and which commands only read.
//!
//! A request has its required fields, its keys and values, and sometimes one other field. Optional
//! fields for lifetimes, revisions, sessions, hosts and files are left out. An operation starts
//! commented out if it may stop the server, change more than its keys or wait for another client.
//! So does one that names no key or an endless range, needs a host, a file, a form or a header, or
//! has a result that is random or depends on the clock.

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
