//! What all other modules use: text for people, logging, and random numbers.

#[macro_use]
mod terminal;

pub(crate) mod duration;
pub mod log;
pub(crate) mod names;
pub mod seed;
pub mod shell;
pub(crate) mod typed;
pub mod version;
