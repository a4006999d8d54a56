//! A minimal `netlink(7)` client that batches requests.
//!
//! The requests are grouped by kernel subsystem: `interfaces`, `policy`, `queues`, `nftables` and
//! `sockets`.

mod interfaces;
mod nftables;
mod policy;
mod queues;
mod sockets;

use std::os::fd::{AsRawFd, OwnedFd};

use nix::errno::Errno;
use nix::sys::socket::{
    AddressFamily, MsgFlags, SockFlag, SockProtocol, SockType, recv, send, socket as new_socket,
};

pub(super) use interfaces::{IfReq, VethEnd, interface_index, is_running};
pub(super) use nftables::Step;
pub(super) use queues::{QueueCounters, RATE_MAX, class};
pub(super) use sockets::listening;

use crate::host::refused::Refused;

/// Messages and attributes start at multiples of this many bytes.
const ALIGN_BYTES: usize = 4;
/// `struct nlmsghdr`: length, type, flags, sequence number, port.
const HEADER_BYTES: usize = 16;
/// `struct nlattr`: length, type.
const ATTRIBUTE_HEADER_BYTES: usize = 4;
/// Masks off the two encoding flags in an attribute's type (`NLA_TYPE_MASK`).
const ATTRIBUTE_TYPE_MASK: u16 = 0x3fff;
/// Enough for any reply, including errors, which echo the request.
const ANSWER_BYTES_MAX: usize = 32 * 1024;

/// Opens a netlink socket in the calling thread's network namespace.
pub(super) fn socket(protocol: SockProtocol) -> Result<OwnedFd, Refused> {
    let flags = SockFlag::SOCK_CLOEXEC;
    new_socket(AddressFamily::Netlink, SockType::Raw, flags, protocol)
        .map_err(|errno| Refused::new("socket(AF_NETLINK)", errno, "cannot configure the network"))
}

/// Requests that are sent together.
#[derive(Default)]
pub(super) struct Batch {
    bytes: Vec<u8>,
    /// Request names for error messages.
    requests: Vec<&'static str>,
}

/// The kernel's reply to one request.
struct Answer {
    /// The request's index in the batch.
    request: usize,
    /// The message payload, or the kernel's error.
    body: Result<Vec<u8>, Errno>,
}

impl Batch {
    /// Sends the batch and returns the first error, with `meaning` as its description. Some kernel
    /// subsystems still apply the other requests after an error.
    pub(super) fn send(self, socket: &OwnedFd, meaning: &str) -> Result<(), Refused> {
        let refused = |call: &str, errno| Refused::namespaces(call, errno, meaning);
        let answers = self
            .ask(socket)
            .map_err(|errno| refused("send(AF_NETLINK)", errno))?;
        for Answer { request, body } in answers {
            let name = self.requests.get(request).copied().unwrap_or("netlink");
            body.map_err(|errno| refused(name, errno))?;
        }
        Ok(())
    }

    /// Sends the requests and reads the replies, which are ready as soon as `send(2)` returns.
    /// Queries always get a reply. Other requests get a reply only if they fail.
    fn ask(&self, socket: &OwnedFd) -> Result<Vec<Answer>, Errno> {
        send(socket.as_raw_fd(), &self.bytes, MsgFlags::empty())?;
        let mut message = vec![0; ANSWER_BYTES_MAX];
        let mut answers = Vec::new();
        loop {
            match recv(socket.as_raw_fd(), &mut message, MsgFlags::MSG_DONTWAIT) {
                Ok(bytes) => answers.extend(read_answers(&message[..bytes])),
                Err(Errno::EAGAIN) => return Ok(answers),
                Err(Errno::EINTR) => {}
                Err(errno) => return Err(errno),
            }
        }
    }

    /// Adds a request with a subsystem-specific header and attributes.
    fn request(
        &mut self,
        name: &'static str,
        (kind, flags): (u16, libc::c_int),
        header: &[u8],
        attributes: impl FnOnce(&mut Batch),
    ) {
        let start = self.bytes.len();
        let sequence = self.requests.len() as u32;
        self.bytes.extend([0; 4]);
        self.bytes.extend(kind.to_ne_bytes());
        self.bytes
            .extend(((libc::NLM_F_REQUEST | flags) as u16).to_ne_bytes());
        self.bytes.extend(sequence.to_ne_bytes());
        self.bytes.extend([0; 4]);
        self.bytes.extend(header);
        self.requests.push(name);
        attributes(self);
        let length = (self.bytes.len() - start) as u32;
        self.bytes[start..start + 4].copy_from_slice(&length.to_ne_bytes());
    }

    fn attribute(&mut self, kind: u16, value: &[u8]) {
        self.nested(kind, |inside| inside.bytes.extend(value));
        let aligned = self.bytes.len().next_multiple_of(ALIGN_BYTES);
        self.bytes.resize(aligned, 0);
    }

    fn text(&mut self, kind: u16, value: &str) {
        self.attribute(kind, &[value.as_bytes(), b"\0"].concat());
    }

    /// Adds a nested attribute. An attribute's length excludes its trailing padding.
    fn nested(&mut self, kind: u16, inside: impl FnOnce(&mut Batch)) {
        let start = self.bytes.len();
        self.bytes.extend([0; 2]);
        self.bytes.extend(kind.to_ne_bytes());
        inside(self);
        let length = (self.bytes.len() - start) as u16;
        self.bytes[start..start + 2].copy_from_slice(&length.to_ne_bytes());
    }
}

fn chunk<const BYTES: usize>(bytes: &[u8], at: usize) -> Option<[u8; BYTES]> {
    bytes.get(at..)?.first_chunk().copied()
}

/// Parses the messages in a datagram. Error code 0 acknowledges success.
fn read_answers(mut messages: &[u8]) -> Vec<Answer> {
    let word = |bytes: &[u8], at| chunk(bytes, at).map(u32::from_ne_bytes);
    let mut answers = Vec::new();
    while let (Some(length), Some(kind), Some(sequence)) =
        (word(messages, 0), word(messages, 4), word(messages, 8))
    {
        let length = (length as usize).max(HEADER_BYTES);
        let body = messages.get(HEADER_BYTES..length).unwrap_or_default();
        let error = (i32::from(kind as u16) == libc::NLMSG_ERROR).then(|| word(body, 0));
        let body = match error.flatten() {
            None | Some(0) => Ok(body.to_vec()),
            Some(error) => Err(Errno::from_raw(-(error as i32))),
        };
        answers.push(Answer {
            request: sequence as usize,
            body,
        });
        let next = length.next_multiple_of(ALIGN_BYTES);
        messages = messages.get(next..).unwrap_or_default();
    }
    answers
}

/// The value of the first attribute of the given `kind`.
fn find(mut attributes: &[u8], kind: u16) -> Option<&[u8]> {
    loop {
        let length = usize::from(u16::from_ne_bytes(chunk(attributes, 0)?));
        let found = u16::from_ne_bytes(chunk(attributes, 2)?) & ATTRIBUTE_TYPE_MASK;
        let value = attributes.get(ATTRIBUTE_HEADER_BYTES..length)?;
        if found == kind {
            return Some(value);
        }
        attributes = attributes.get(length.next_multiple_of(ALIGN_BYTES)..)?;
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;

    #[test]
    fn messages_are_aligned_and_their_lengths_add_up() {
        let mut batch = Batch::default();
        let end = |name| VethEnd {
            name,
            mac: [2, 0, 0, 0, 0, 1],
        };
        batch.veth(&end("p1"), &end("fb0"), 7);
        batch.link_up(3, 0, Some(10));
        batch.address(3, Ipv4Addr::new(10, 77, 0, 1), true);
        let (mut at, mut messages) = (0, 0);
        while at < batch.bytes.len() {
            assert_eq!(at % ALIGN_BYTES, 0);
            at += u32::from_ne_bytes(*batch.bytes[at..].first_chunk().unwrap()) as usize;
            messages += 1;
        }
        assert_eq!((at, messages), (batch.bytes.len(), 3));
    }

    #[test]
    fn reads_success_failure_and_torn_answers() {
        let mut messages = Vec::new();
        for (sequence, error) in [(0_u32, 0_i32), (1, -libc::EEXIST)] {
            messages.extend(36_u32.to_ne_bytes());
            messages.extend((libc::NLMSG_ERROR as u16).to_ne_bytes());
            messages.extend([0; 2]);
            messages.extend(sequence.to_ne_bytes());
            messages.extend([0; 4]);
            messages.extend(error.to_ne_bytes());
            messages.extend([0; 16]);
        }
        let found = read_answers(&messages);
        assert!(found[0].request == 0 && found[0].body.is_ok());
        assert_eq!((found[1].request, &found[1].body), (1, &Err(Errno::EEXIST)));
        assert_eq!(read_answers(&messages[..40]).len(), 1);
    }

    #[test]
    fn finds_attributes_behind_padded_and_nested_ones() {
        let mut batch = Batch::default();
        batch.attribute(1, b"odd");
        batch.nested(2, |inside| inside.text(1, "in"));
        batch.attribute(3, b"four");
        assert_eq!(find(&batch.bytes, 3), Some(&b"four"[..]));
        let nested = find(&batch.bytes, 2).and_then(|inside| find(inside, 1));
        assert_eq!(nested, Some(&b"in\0"[..]));
        assert_eq!(find(&batch.bytes, 4), None);
        assert_eq!(find(&batch.bytes[..6], 1), None);
        // A zero length must not cause an infinite loop.
        assert_eq!(find(&[0; 8], 1), None);
    }
}
