//! A DNS server (RFC 1035) for programs that do not read `/etc/hosts`, such as nginx's `resolver`.
//! Like Docker's, it listens on each node's loopback interface, so faults never affect it.

use std::io::{self, PipeWriter};
use std::net::{Ipv4Addr, SocketAddrV4, UdpSocket};
use std::os::fd::AsFd;
use std::thread::{self, JoinHandle};

use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};

/// The address of Docker's server, which configuration files often name.
pub const ADDRESS: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(127, 0, 0, 11), 53);

/// The limit of DNS over UDP. Addresses that do not fit are left out.
const MESSAGE_BYTES_MAX: usize = 512;
const HEADER_BYTES: usize = 12;
const LABEL_BYTES_MAX: usize = 63;
const TTL_S: u32 = 600;
const A: u16 = 1;
const PTR: u16 = 12;
const ANY: u16 = 255;
const NO_SUCH_NAME: u8 = 3;
const NOT_IMPLEMENTED: u8 = 4;

/// The names that one node can resolve. An address's first name is its canonical name.
#[derive(Debug, Clone, Default)]
pub struct Names(pub Vec<(Ipv4Addr, Vec<String>)>);

/// Dropping the server stops it.
#[derive(Debug)]
pub struct Server(Option<(PipeWriter, JoinHandle<()>)>);

impl Server {
    /// Answers each socket's queries from its names.
    pub fn start(sockets: Vec<(UdpSocket, Names)>) -> io::Result<Server> {
        let (stopped, running) = io::pipe()?;
        for (socket, _) in &sockets {
            socket.set_nonblocking(true)?;
        }
        let serve = move || {
            let all = sockets.iter().map(|(socket, _)| socket.as_fd());
            let all = all.chain([stopped.as_fd()]);
            let mut fds: Vec<_> = all.map(|fd| PollFd::new(fd, PollFlags::POLLIN)).collect();
            let mut query = [0; MESSAGE_BYTES_MAX];
            while matches!(poll(&mut fds, PollTimeout::NONE), Ok(_) | Err(Errno::EINTR))
                && fds[sockets.len()].any() == Some(false)
            {
                let ready = sockets
                    .iter()
                    .zip(&fds)
                    .filter(|(_, fd)| fd.any() != Some(false));
                for ((socket, names), _) in ready {
                    if let Ok((length, client)) = socket.recv_from(&mut query)
                        && let Some(answer) = names.answer(&query[..length])
                    {
                        // If the answer is lost, the client asks again.
                        let _ = socket.send_to(&answer, client);
                    }
                }
            }
        };
        let thread = thread::Builder::new().name("dns".to_owned()).spawn(serve)?;
        Ok(Server(Some((running, thread))))
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        if let Some((running, thread)) = self.0.take() {
            drop(running);
            let _ = thread.join();
        }
    }
}

impl Names {
    /// The lines for `/etc/hosts`.
    pub fn to_hosts(&self) -> String {
        let line =
            |(address, names): &(_, Vec<String>)| format!("{address}\t{}\n", names.join(" "));
        self.0.iter().map(line).collect()
    }

    /// `None` if the message is not a query with one question.
    fn answer(&self, query: &[u8]) -> Option<Vec<u8>> {
        let header = query.first_chunk::<HEADER_BYTES>()?;
        if header[2] & 0x80 != 0 || header[4..6] != [0, 1] {
            return None;
        }
        let (mut labels, mut at) = (Vec::new(), HEADER_BYTES);
        while let length @ 1.. = usize::from(*query.get(at)?) {
            let label = query.get(at + 1..=at + length)?;
            labels.push(String::from_utf8_lossy(label));
            at += 1 + length;
        }
        let mut answer = query.get(..at + 5)?.to_vec();
        let kind = u16::from_be_bytes([query[at + 1], query[at + 2]]);
        let records = self.records(&labels.join("."), kind);
        // An authoritative response that repeats the opcode, and says that recursion is available.
        answer[2] = header[2] & 0x79 | 0x84;
        answer[3] = 0x80
            | match &records {
                _ if header[2] & 0x78 != 0 => NOT_IMPLEMENTED,
                None => NO_SUCH_NAME,
                Some(_) => 0,
            };
        answer[6..HEADER_BYTES].fill(0);
        for (kind, data) in records.into_iter().flatten() {
            // A pointer to the question's name, the type, the class IN, the TTL and the data.
            let mut record = vec![0xc0, HEADER_BYTES as u8];
            record.extend(kind.to_be_bytes().into_iter().chain([0, 1]));
            record.extend(TTL_S.to_be_bytes());
            record.extend((data.len() as u16).to_be_bytes().into_iter().chain(data));
            if answer.len() + record.len() <= MESSAGE_BYTES_MAX {
                answer.extend(record);
                answer[7] += 1;
            }
        }
        Some(answer)
    }

    /// The type and data of each record; `None` if the name does not exist.
    fn records(&self, name: &str, kind: u16) -> Option<Vec<(u16, Vec<u8>)>> {
        let is_asked = |known: &String| known.eq_ignore_ascii_case(name);
        let mut records = Vec::new();
        for (address, names) in &self.0 {
            let [a, b, c, d] = address.octets();
            if names.iter().any(is_asked) {
                records.push((A, vec![a, b, c, d]));
            } else if is_asked(&format!("{d}.{c}.{b}.{a}.in-addr.arpa")) && records.is_empty() {
                records.extend(names.first().map(|name| (PTR, encoded(name))));
            }
        }
        let exists = !records.is_empty();
        records.retain(|(found, _)| *found == kind || kind == ANY);
        exists.then_some(records)
    }
}

fn encoded(name: &str) -> Vec<u8> {
    let mut bytes = Vec::new();
    for label in name.split('.').filter(|label| !label.is_empty()) {
        let label = &label.as_bytes()[..label.len().min(LABEL_BYTES_MAX)];
        bytes.push(label.len() as u8);
        bytes.extend(label);
    }
    bytes.push(0);
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    const AAAA: u16 = 28;

    fn query(name: &str, kind: u16) -> Vec<u8> {
        let header = [7, 7, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0];
        [&header[..], &encoded(name), &kind.to_be_bytes(), &[0, 1]].concat()
    }

    fn names(nodes: u8) -> Names {
        let node = |n| ([10, 0, 0, n].into(), vec![format!("db-{n}"), "db".into()]);
        Names((1..=nodes).map(node).collect())
    }

    #[test]
    fn names_and_addresses_are_answered() {
        let ask = |name, kind| names(2).answer(&query(name, kind)).unwrap();
        let code_and_count = |answer: &[u8]| (answer[3] & 15, answer[7]);
        assert!(ask("DB-2", A).ends_with(&[0, 4, 10, 0, 0, 2]));
        assert!(ask("2.0.0.10.in-addr.arpa", PTR).ends_with(b"\x04db-2\0"));
        assert_eq!(code_and_count(&ask("db", A)), (0, 2));
        assert_eq!(code_and_count(&ask("db", AAAA)), (0, 0));
        assert_eq!(code_and_count(&ask("other", A)), (NO_SUCH_NAME, 0));
        let many = names(64).answer(&query("db", A)).unwrap();
        assert!(many.len() <= MESSAGE_BYTES_MAX && many[7] == 30);
    }

    #[test]
    fn a_query_that_is_cut_short_gets_no_answer() {
        let whole = query("db-1", A);
        for length in 0..whole.len() {
            assert_eq!(names(1).answer(&whole[..length]), None);
        }
    }
}
