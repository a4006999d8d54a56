//! The ports on which a container accepts connections from others.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::net::IpAddr;

const LISTEN: &str = "0A";

/// The TCP ports in the network of this process, without those on a loopback address. Unlike a
/// connection, this leaves no trace in a server's log.
pub fn open_ports(pid: i32) -> BTreeSet<u16> {
    let tables = ["tcp", "tcp6"].map(|table| File::open(format!("/proc/{pid}/net/{table}")));
    let lines = tables.into_iter().flatten();
    let lines = lines.flat_map(|it| BufReader::new(it).lines().map_while(Result::ok));
    lines.filter_map(|line| open_port(&line)).collect()
}

/// See `proc_net(5)`. An address consists of words in the machine's byte order.
fn open_port(line: &str) -> Option<u16> {
    let mut fields = line.split_whitespace();
    let (address, port) = fields.nth(1)?.split_once(':')?;
    let word = |at: usize| u32::from_str_radix(address.get(at..at + 8)?, 16).ok();
    let bytes = Vec::from_iter((0..).step_by(8).map_while(word).flat_map(u32::to_ne_bytes));
    let address = match bytes.first_chunk::<16>() {
        Some(long) => IpAddr::from(*long).to_canonical(),
        None => IpAddr::from(*bytes.first_chunk::<4>()?),
    };
    let is_open = fields.nth(1)? == LISTEN && !address.is_loopback();
    u16::from_str_radix(port, 16).ok().filter(|_| is_open)
}

#[cfg(test)]
#[cfg(target_endian = "little")]
mod tests {
    use super::*;

    #[test]
    fn only_a_listener_that_others_can_reach_is_open() {
        for (address, state, expected) in [
            ("00000000", "0A", Some(80)),
            ("02004D0A", "01", None),
            ("0100007F", "0A", None),
            ("00000000000000000000000000000000", "0A", Some(80)),
            ("00000000000000000000000001000000", "0A", None),
            ("0000000000000000FFFF00000100007F", "0A", None),
        ] {
            let line = format!("   0: {address}:0050 00000000:0000 {state} 00000000:00000000");
            assert_eq!(open_port(&line), expected, "{line}");
        }
    }
}
