//! Modifies IPv4 packets in flight: flips bits, changes addresses, and makes TCP resets.

use std::net::{Ipv4Addr, SocketAddrV4};

use crate::faults::link::dice::Roll;

/// The size of a header without options (RFC 791).
pub(super) const IPV4_HEADER_BYTES: usize = 20;
const TCP_HEADER_BYTES: usize = 20;
const UDP_HEADER_BYTES: usize = 8;

const TCP: u8 = 6;
const UDP: u8 = 17;

/// Flags of TCP (RFC 9293).
const FIN: u8 = 0x01;
const SYN: u8 = 0x02;
const RST: u8 = 0x04;
const ACK: u8 = 0x10;

/// The layout of a TCP or UDP packet whose transport header is complete.
struct Segment {
    protocol: u8,
    /// Offsets of the transport header and the payload.
    header: usize,
    payload: usize,
}

impl Segment {
    /// `None` for fragments, truncated packets and protocols other than TCP and UDP.
    fn of(packet: &[u8]) -> Option<Segment> {
        let first = packet.first_chunk::<IPV4_HEADER_BYTES>()?;
        let header = usize::from(first[0] & 0xf) * 4;
        let fragment = u16::from_be_bytes([first[6], first[7]]) & 0x3fff;
        if fragment != 0 || header < IPV4_HEADER_BYTES {
            return None;
        }
        let protocol = first[9];
        let bytes = match protocol {
            TCP => usize::from(packet.get(header + 12)? >> 4) * 4,
            UDP => UDP_HEADER_BYTES,
            _ => return None,
        };
        let payload = header + bytes;
        let whole = payload <= packet.len() && (protocol == UDP || bytes >= TCP_HEADER_BYTES);
        whole.then_some(Segment {
            protocol,
            header,
            payload,
        })
    }

    /// Offset of the checksum.
    fn checksum(&self) -> usize {
        self.header + if self.protocol == TCP { 16 } else { 6 }
    }
}

/// Flips one bit of the IP payload. The receiver's checksum always detects the change. Returns
/// `false` if the payload is empty.
pub(super) fn corrupt(packet: &mut [u8], bit: Roll) -> bool {
    let header = packet
        .first()
        .map_or(0, |first| usize::from(first & 0xf) * 4);
    flip(packet.get_mut(header..).unwrap_or_default(), bit)
}

/// Flips one payload bit and fixes the checksum. Returns `false` if there is no payload.
pub(super) fn tamper(packet: &mut [u8], bit: Roll) -> bool {
    let Some(segment) = Segment::of(packet) else {
        return false;
    };
    let flipped = flip(&mut packet[segment.payload..], bit);
    if flipped {
        set_checksum(packet, &segment);
    }
    flipped
}

fn flip(bytes: &mut [u8], bit: Roll) -> bool {
    if bytes.is_empty() {
        return false;
    }
    let bit = bit.below(bytes.len() * 8);
    bytes[bit / 8] ^= 1 << (bit % 8);
    true
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Protocol {
    Tcp,
    Udp,
}

/// The ends of a TCP segment or a UDP datagram.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Ends {
    pub from: SocketAddrV4,
    pub to: SocketAddrV4,
}

impl Ends {
    /// `None` unless the packet is a TCP segment.
    pub fn of(packet: &[u8]) -> Option<Ends> {
        match Ends::with_protocol(packet)? {
            (Protocol::Tcp, ends) => Some(ends),
            (Protocol::Udp, _) => None,
        }
    }

    pub fn with_protocol(packet: &[u8]) -> Option<(Protocol, Ends)> {
        let Segment {
            protocol, header, ..
        } = Segment::of(packet)?;
        let end = |ip: usize, port: usize| {
            SocketAddrV4::new(
                chunk(packet, ip).into(),
                u16::from_be_bytes([packet[port], packet[port + 1]]),
            )
        };
        let (from, to) = (end(12, header), end(16, header + 2));
        let protocol = if protocol == TCP { Protocol::Tcp } else { Protocol::Udp };
        Some((protocol, Ends { from, to }))
    }

    pub fn reversed(self) -> Ends {
        Ends {
            from: self.to,
            to: self.from,
        }
    }

    /// Readdresses a packet. Its checksums are adjusted (RFC 1624), so damage still shows.
    pub fn write(self, packet: &mut [u8]) {
        let Some(segment) = Segment::of(packet) else {
            return;
        };
        let checksum_at = segment.checksum()..segment.checksum() + 2;
        let has_checksum = segment.protocol == TCP || packet[checksum_at.clone()] != [0, 0];
        let mut replace = |at: usize, new: &[u8], checksums: &[usize]| {
            let without_old = sum(&checksum(&packet[at..at + new.len()], 0));
            packet[at..at + new.len()].copy_from_slice(new);
            for &at in checksums {
                let adjusted = checksum(new, without_old + sum(&[!packet[at], !packet[at + 1]]));
                packet[at..at + 2].copy_from_slice(&adjusted);
            }
        };
        let ends = [self.from, self.to];
        replace(
            12,
            ends.map(|it| it.ip().octets()).as_flattened(),
            &[10, segment.checksum()],
        );
        replace(
            segment.header,
            ends.map(|it| it.port().to_be_bytes()).as_flattened(),
            &[segment.checksum()],
        );
        if !has_checksum {
            packet[checksum_at].fill(0);
        }
    }
}

pub(super) fn destination(packet: &[u8]) -> Option<Ipv4Addr> {
    packet
        .get(16..)?
        .first_chunk::<4>()
        .copied()
        .map(Ipv4Addr::from)
}

pub(super) fn time_to_live(packet: &[u8]) -> Option<u8> {
    packet.get(8).copied()
}

/// What a TCP segment does to a handshake.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Handshake {
    Opens,
    /// Any later segment of the caller does so, in case the first one is lost.
    Completes,
    Aborts,
}

impl Handshake {
    /// `None` for a damaged segment, and for the callee's part.
    pub fn of(packet: &[u8]) -> Option<Handshake> {
        let segment = Segment::of(packet).filter(|segment| segment.protocol == TCP)?;
        let step = match packet[segment.header + 13] & (SYN | ACK | RST) {
            SYN => Handshake::Opens,
            ACK => Handshake::Completes,
            flags if flags & RST != 0 => Handshake::Aborts,
            _ => return None,
        };
        (transport_checksum(packet, &segment) == [0, 0]).then_some(step)
    }
}

/// The RST packets that abort a connection at both ends.
pub(super) struct Resets {
    pub to_receiver: [u8; RESET_BYTES],
    pub to_sender: [u8; RESET_BYTES],
}

const RESET_BYTES: usize = IPV4_HEADER_BYTES + TCP_HEADER_BYTES;

/// Builds the resets that a firewall sends after losing its connection table. Returns `None` for
/// segments that open or close a connection.
pub(super) fn resets(packet: &[u8]) -> Option<Resets> {
    let segment = Segment::of(packet).filter(|segment| segment.protocol == TCP)?;
    let tcp = packet[segment.header..].first_chunk::<TCP_HEADER_BYTES>()?;
    if tcp[13] & (SYN | FIN | RST) != 0 || tcp[13] & ACK == 0 {
        return None;
    }
    let ports = [[tcp[0], tcp[1]], [tcp[2], tcp[3]]];
    let addresses = [chunk(packet, 12), chunk(packet, 16)];
    // A reset is accepted only with the exact next sequence number (RFC 5961).
    let (sent, expected) = (chunk(tcp, 4), chunk(tcp, 8));
    Some(Resets {
        to_receiver: reset(addresses, ports, sent),
        to_sender: reset([addresses[1], addresses[0]], [ports[1], ports[0]], expected),
    })
}

fn chunk(bytes: &[u8], at: usize) -> [u8; 4] {
    std::array::from_fn(|i| bytes[at + i])
}

/// `addresses` and `ports` are in the order source, destination.
fn reset(addresses: [[u8; 4]; 2], ports: [[u8; 2]; 2], number: [u8; 4]) -> [u8; RESET_BYTES] {
    let mut packet = [0; RESET_BYTES];
    let (ip, tcp) = packet.split_at_mut(IPV4_HEADER_BYTES);
    ip[0] = 0x45;
    ip[3] = RESET_BYTES as u8;
    ip[8] = 64;
    ip[9] = TCP;
    ip[12..16].copy_from_slice(&addresses[0]);
    ip[16..20].copy_from_slice(&addresses[1]);
    let sum = checksum(ip, 0);
    ip[10..12].copy_from_slice(&sum);
    tcp[0..2].copy_from_slice(&ports[0]);
    tcp[2..4].copy_from_slice(&ports[1]);
    tcp[4..8].copy_from_slice(&number);
    tcp[12] = 5 << 4;
    tcp[13] = RST;
    let segment = Segment {
        protocol: TCP,
        header: IPV4_HEADER_BYTES,
        payload: RESET_BYTES,
    };
    set_checksum(&mut packet, &segment);
    packet
}

/// Includes the pseudo header. It is zero for a segment with a correct checksum.
fn transport_checksum(packet: &[u8], segment: &Segment) -> [u8; 2] {
    let transport = &packet[segment.header..];
    let pseudo = sum(&packet[12..20]) + u64::from(segment.protocol) + transport.len() as u64;
    checksum(transport, pseudo)
}

fn set_checksum(packet: &mut [u8], segment: &Segment) {
    let at = segment.checksum();
    packet[at..at + 2].fill(0);
    let mut checksum = transport_checksum(packet, segment);
    // In UDP, 0 means "no checksum". 0xffff is the same value in one's complement.
    if segment.protocol == UDP && checksum == [0, 0] {
        checksum = [0xff, 0xff];
    }
    packet[at..at + 2].copy_from_slice(&checksum);
}

fn sum(bytes: &[u8]) -> u64 {
    let words = bytes.chunks(2).map(|word| match word {
        [high, low] => u64::from(u16::from_be_bytes([*high, *low])),
        rest => u64::from(rest[0]) << 8,
    });
    words.sum()
}

/// The Internet checksum (RFC 1071) of `bytes`, starting from the partial sum `others`.
fn checksum(bytes: &[u8], others: u64) -> [u8; 2] {
    let mut sum = sum(bytes) + others;
    while sum > 0xffff {
        sum = (sum & 0xffff) + (sum >> 16);
    }
    (!(sum as u16)).to_be_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `hello` over UDP.
    fn datagram() -> Vec<u8> {
        let mut packet = vec![
            0x45, 0, 0, 33, 0, 0, 0, 0, 64, UDP, 0, 0, 10, 77, 0, 1, 10, 77, 0, 2,
        ];
        packet.extend([0x1b, 0x58, 0x1b, 0x58, 0, 13, 0, 0]);
        packet.extend(b"hello");
        let segment = Segment::of(&packet).unwrap();
        set_checksum(&mut packet, &segment);
        packet
    }

    fn has_valid_checksum(packet: &[u8]) -> bool {
        let segment = Segment::of(packet).unwrap();
        let mut other = packet.to_vec();
        set_checksum(&mut other, &segment);
        other == packet
    }

    #[test]
    fn checksum_matches_rfc_1071() {
        // The example of RFC 1071, section 3.
        let bytes = [0x00, 0x01, 0xf2, 0x03, 0xf4, 0xf5, 0xf6, 0xf7];
        assert_eq!(checksum(&bytes, 0), (!0xddf2_u16).to_be_bytes());
    }

    #[test]
    fn checksum_detects_corruption_but_not_tampering() {
        for bit in (0..u32::MAX).step_by(1 << 24).map(Roll) {
            let mut packet = datagram();
            assert!(corrupt(&mut packet, bit));
            assert!(!has_valid_checksum(&packet));
            let mut packet = datagram();
            assert!(tamper(&mut packet, bit));
            assert!(has_valid_checksum(&packet) && packet != datagram());
        }
    }

    #[test]
    fn resets_use_the_expected_sequence_numbers() {
        let mut packet = datagram();
        packet.truncate(IPV4_HEADER_BYTES);
        packet[9] = TCP;
        packet.extend([0x1b, 0x58, 0x1b, 0x59, 1, 2, 3, 4, 5, 6, 7, 8, 5 << 4, ACK]);
        packet.extend(*b"\0\0\0\0\0\0hello");
        let resets = resets(&packet).unwrap();
        for (reset, from, port, number) in [
            (resets.to_receiver, 1, 0x58, [1, 2, 3, 4]),
            (resets.to_sender, 2, 0x59, [5, 6, 7, 8]),
        ] {
            assert!(has_valid_checksum(&reset));
            assert_eq!(checksum(&reset[..IPV4_HEADER_BYTES], 0), [0, 0]);
            assert_eq!((reset[15], reset[21]), (from, port));
            assert_eq!((&reset[24..28], reset[33]), (&number[..], RST));
        }
        packet[33] |= SYN;
        assert!(super::resets(&packet).is_none());
    }

    #[test]
    fn ignores_unsupported_packets() {
        let mut fragment = datagram();
        fragment[6] = 0x20;
        for mut packet in [fragment, vec![0x45; 10], vec![], datagram()[..28].to_vec()] {
            assert!(!tamper(&mut packet, Roll(7)), "{packet:?}");
            assert!(resets(&packet).is_none());
        }
    }
}
