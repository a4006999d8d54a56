//! The Redis drivers, with their shared protocol and commands.

pub mod cluster;
pub mod commands;
pub mod lock;
pub mod resp;
pub mod sentinel;
mod wire;

use std::net::{Ipv4Addr, SocketAddr};

const PORT: u16 = 6379;

fn server(address: Ipv4Addr) -> SocketAddr {
    SocketAddr::from((address, PORT))
}
