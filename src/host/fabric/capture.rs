//! Writes packet captures in pcapng format (draft-ietf-opsawg-pcapng) for Wireshark and tcpdump.
//!
//! A packet is recorded when it is sent, whether or not it arrives. Each port is an interface in
//! the file, named `n1`, …, `hub`.

use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use serde::{Deserialize, Serialize};

use super::link::Port;

/// A capture stops at this file size.
pub const CAPTURE_BYTES_MAX: u64 = 1 << 30;

const SECTION_HEADER: u32 = 0x0a0d_0d0a;
const INTERFACE_DESCRIPTION: u32 = 1;
const ENHANCED_PACKET: u32 = 6;
const BYTE_ORDER: u32 = 0x1a2b_3c4d;
/// Bare IPv4 packets. With LINKTYPE_RAW, tcpdump 4.99 reads only the first interface.
const LINKTYPE_IPV4: u16 = 228;

/// Option codes, specific to each block type. `END` terminates every option list.
const END: u16 = 0;
const INTERFACE_NAME: u16 = 2;
const INTERFACE_RESOLUTION: u16 = 9;
const PACKET_FLAGS: u16 = 2;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Direction {
    Received = 1,
    Sent = 2,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CaptureMode {
    /// Leave out the packets before the load.
    pub from_load: bool,
    /// Record a packet again when it is received, which shows its delay or loss.
    pub arrivals: bool,
}

pub(super) struct Capture {
    pub mode: CaptureMode,
    file: BufWriter<File>,
    bytes: u64,
}

impl Capture {
    /// Creates the file. A port's position in `ports` must equal its port index.
    pub(super) fn create(path: &Path, ports: &[Port], mode: CaptureMode) -> io::Result<Capture> {
        let mut capture = Capture {
            mode,
            file: BufWriter::new(File::create(path)?),
            bytes: 0,
        };
        let mut section = Vec::from(BYTE_ORDER.to_ne_bytes());
        // Version 1.0, unspecified section length.
        section.extend(1_u16.to_ne_bytes());
        section.extend(0_u16.to_ne_bytes());
        section.extend((-1_i64).to_ne_bytes());
        capture.block(SECTION_HEADER, &section)?;
        for port in ports {
            let mut interface = Vec::from(LINKTYPE_IPV4.to_ne_bytes());
            // The reserved field, and an unlimited snap length.
            interface.extend([0; 6]);
            option(&mut interface, INTERFACE_NAME, port.to_string().as_bytes());
            // Timestamps are in nanoseconds.
            option(&mut interface, INTERFACE_RESOLUTION, &[9]);
            option(&mut interface, END, &[]);
            capture.block(INTERFACE_DESCRIPTION, &interface)?;
        }
        capture.flush()?;
        Ok(capture)
    }

    pub(super) fn record(
        &mut self,
        port: usize,
        direction: Direction,
        packet: &[u8],
    ) -> io::Result<()> {
        let time = SystemTime::now()
            .duration_since(UNIX_EPOCH)
            .unwrap_or_default()
            .as_nanos() as u64;
        let bytes = packet.len() as u32;
        let mut block = Vec::with_capacity(packet.len() + 40);
        for word in [port as u32, (time >> 32) as u32, time as u32, bytes, bytes] {
            block.extend(word.to_ne_bytes());
        }
        block.extend(packet);
        pad(&mut block);
        option(&mut block, PACKET_FLAGS, &(direction as u32).to_ne_bytes());
        option(&mut block, END, &[]);
        self.block(ENHANCED_PACKET, &block)
    }

    pub(super) fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }

    fn block(&mut self, kind: u32, body: &[u8]) -> io::Result<()> {
        let bytes = body.len() as u32 + 12;
        self.bytes += u64::from(bytes);
        if self.bytes > CAPTURE_BYTES_MAX {
            return Err(io::Error::other(format!(
                "the capture has reached {CAPTURE_BYTES_MAX} bytes"
            )));
        }
        self.file.write_all(&kind.to_ne_bytes())?;
        self.file.write_all(&bytes.to_ne_bytes())?;
        self.file.write_all(body)?;
        self.file.write_all(&bytes.to_ne_bytes())
    }
}

fn option(block: &mut Vec<u8>, kind: u16, value: &[u8]) {
    block.extend(kind.to_ne_bytes());
    block.extend((value.len() as u16).to_ne_bytes());
    block.extend(value);
    pad(block);
}

/// Fields in a block are aligned to 4 bytes.
fn pad(block: &mut Vec<u8>) {
    block.resize(block.len().next_multiple_of(4), 0);
}
