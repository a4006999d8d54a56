//! The Redis drivers, with their shared protocol and commands.

pub mod cluster;
pub mod commands;
pub mod docs;
mod key_value;
pub mod lock;
mod requests;
pub mod resp;
pub mod sentinel;
mod wire;

const SENTINEL_PORT: u16 = 26379;
