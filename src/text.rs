//! Text that people type or read: names, durations, shell words, files, the log and the version.

#[macro_use]
mod terminal;

pub mod clip;
pub(crate) mod digest;
pub(crate) mod duration;
pub(crate) mod file;
pub(crate) mod json;
pub mod log;
pub(crate) mod lookalikes;
pub(crate) mod names;
pub mod pattern;
pub(crate) mod secret;
pub mod shell;
pub(crate) mod typed;
pub mod version;
