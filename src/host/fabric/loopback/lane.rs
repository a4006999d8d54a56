//! Proxies a TCP connection, applying link conditions to each direction.

use std::collections::VecDeque;
use std::future::pending;
use std::io::{self, ErrorKind};
use std::os::fd::AsRawFd;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use nix::sys::socket::{Shutdown, shutdown};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

use super::{Network, reverse};
use crate::faults::link::Link;
use crate::faults::link::conditions::Conditions;
use crate::faults::link::counters::count;
use crate::faults::link::dice::{Dice, Rolls};
use crate::faults::link::fate::Fate;

/// We read large chunks on a healthy link, but one packet's worth on a link with conditions.
const READ_BYTES: usize = 64 << 10;
const PACKET_BYTES: usize = 1448;
/// The queue size at which the sender gets backpressure.
const QUEUE_BYTES_MAX: usize = 4 << 20;

/// One direction of a connection.
struct Lane<'a> {
    from: &'a TcpStream,
    to: &'a TcpStream,
    link: Link,
    network: &'a Network,
    conditions: Conditions,
    fate: Fate,
    queue: VecDeque<Waiting>,
    queue_bytes: usize,
}

struct Waiting {
    bytes: Vec<u8>,
    sent: Instant,
    due: Instant,
    delayed: bool,
}

/// Forwards data in both directions. Stops when both reach EOF, or at the first error.
pub(super) async fn carry(ends: [TcpStream; 2], link: Link, network: Arc<Network>) {
    let [client, server] = &ends;
    for end in &ends {
        // Preserve small writes instead of coalescing them.
        let _ = end.set_nodelay(true);
    }
    let there = Lane::new(client, server, link, &network).run();
    let back = Lane::new(server, client, reverse(link), &network).run();
    if tokio::try_join!(there, back).is_err() {
        for end in &ends {
            let _ = end.set_zero_linger();
        }
    }
}

impl<'a> Lane<'a> {
    fn new(from: &'a TcpStream, to: &'a TcpStream, link: Link, network: &'a Network) -> Lane<'a> {
        Lane {
            from,
            to,
            link,
            network,
            conditions: Conditions::default(),
            fate: Fate::new(Dice::new(network.seed, link), Instant::now().into()),
            queue: VecDeque::new(),
            queue_bytes: 0,
        }
    }

    /// Forwards data until EOF. Fails if the connection is aborted by a peer or by a reset fault.
    async fn run(mut self) -> io::Result<()> {
        let mut changes = self.network.changed.subscribe();
        let mut buffer = vec![0; READ_BYTES];
        let mut end = None;
        self.change();
        while end.is_none() || !self.queue.is_empty() {
            tokio::select! {
                biased;
                Ok(()) = changes.changed() => self.change(),
                () = self.head_is_due() => self.deliver(&mut changes).await?,
                read = self.read(&mut buffer), if end.is_none() => match read {
                    Ok(0) => end = Some(Ok(())),
                    Ok(bytes) => self.admit(&buffer[..bytes])?,
                    Err(error) => end = Some(Err(error)),
                },
            }
        }
        // Like data, EOF cannot cross a blocked link.
        self.until_open(&mut changes).await;
        end.unwrap_or(Ok(()))?;
        Ok(shutdown(self.to.as_raw_fd(), Shutdown::Write)?)
    }

    /// Reloads the conditions. Queued data waits no longer than the new maximum delay.
    fn change(&mut self) {
        let conditions = self.network.conditions(self.link);
        let now = Instant::now();
        let longest = self.fate.change(&conditions, now.into());
        for waiting in &mut self.queue {
            waiting.due = waiting.due.min(now + longest);
        }
        self.conditions = conditions;
    }

    fn is_shut(&self) -> bool {
        self.conditions.cut || self.conditions.hold
    }

    async fn until_open(&mut self, changes: &mut watch::Receiver<()>) {
        while self.is_shut() && changes.changed().await.is_ok() {
            self.change();
        }
    }

    async fn read(&self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.queue_bytes >= QUEUE_BYTES_MAX {
            return pending().await;
        }
        let bytes = if self.conditions.are_none() { READ_BYTES } else { PACKET_BYTES };
        loop {
            self.from.readable().await?;
            match self.from.try_read(&mut buffer[..bytes]) {
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                read => return read,
            }
        }
    }

    /// Applies the conditions to a chunk and queues it.
    fn admit(&mut self, sent: &[u8]) -> io::Result<()> {
        let live = self.network.live(self.link);
        let index = live.packets.fetch_add(1, Ordering::Relaxed);
        live.bytes.fetch_add(sent.len() as u64, Ordering::Relaxed);
        let rolls = self.fate.dice.of_packet(index);
        if rolls.reset.hits(self.conditions.reset) {
            count(&live.reset_packets);
            return Err(ErrorKind::ConnectionReset.into());
        }
        let mut bytes = sent.to_vec();
        if rolls.tamper.hits(self.conditions.tamper) {
            let bit = rolls.bit.below(bytes.len() * 8);
            bytes[bit / 8] ^= 1 << (bit % 8);
            count(&live.tampered_packets);
        }
        // A stream cannot drop data that it has accepted, so a cut acts like a hold.
        if self.is_shut() {
            count(&live.held_packets);
        }
        let now = Instant::now();
        let due = self.due(now, bytes.len(), &rolls);
        self.queue_bytes += bytes.len();
        self.queue.push_back(Waiting {
            bytes,
            sent: now,
            due,
            delayed: due > now && !self.is_shut(),
        });
        Ok(())
    }

    /// A chunk's delivery time, which is never before the previous chunk's.
    fn due(&mut self, now: Instant, bytes: usize, rolls: &Rolls) -> Instant {
        let due = now + self.fate.send(&self.conditions, rolls, bytes, now.into());
        self.queue.back().map_or(due, |last| due.max(last.due))
    }

    async fn head_is_due(&self) {
        match self.queue.front() {
            Some(head) if !self.is_shut() => {
                // Even a zero-length sleep would take a millisecond.
                if head.due > Instant::now() {
                    sleep_until(head.due).await;
                }
            }
            _ => pending().await,
        }
    }

    async fn deliver(&mut self, changes: &mut watch::Receiver<()>) -> io::Result<()> {
        let Some(head) = self.queue.pop_front() else {
            return Ok(());
        };
        self.queue_bytes -= head.bytes.len();
        if head.delayed {
            self.network
                .live(self.link)
                .count_delay(head.sent.elapsed());
        }
        let mut rest = &head.bytes[..];
        while !rest.is_empty() {
            self.to.writable().await?;
            match self.to.try_write(rest) {
                Ok(written) => rest = &rest[written..],
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                Err(error) => return Err(error),
            }
            if changes.has_changed().unwrap_or(false) {
                self.change();
                self.until_open(changes).await;
            }
        }
        Ok(())
    }
}
