//! The forwarding thread: reads frames, applies link conditions and delivers frames when due.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::os::fd::AsFd;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags, EpollTimeout};
use nix::sys::timerfd::{ClockId, Expiration, TimerFd, TimerFlags, TimerSetTimeFlags};
use nix::unistd::{read, write};

use super::capture::{Capture, Direction};
use super::control::Control;
use super::detour::{Detour, Way};
use super::lane::{Lane, Sent};
use super::link::Links;
use super::localhost::Localhost;
use super::wire::Wire;
use crate::faults::link::Link;
use crate::faults::link::conditions::Conditions;
use crate::faults::link::counters::count;
use crate::faults::link::dice::Dice;
use crate::host::refused::Refused;

/// The maximum number of frames to read from one port before moving on to the next port.
const TURN_FRAMES: usize = 64;

/// Large enough for any frame at an MTU of 1500 bytes.
const FRAME_BYTES_MAX: usize = 2048;

/// Tokens for epoll events. A port's token is its index.
const WAKE: u64 = u64::MAX;
const TIMER: u64 = u64::MAX - 1;

pub(super) struct Switch {
    wires: Vec<Wire>,
    links: Arc<Links>,
    control: Arc<Control>,
    /// The version of `control` that the switch applied most recently.
    version: u64,
    seed: u64,
    /// Each link's packet queue, called a lane. `None` for links without conditions.
    lanes: Vec<Option<Box<Lane>>>,
    /// When to visit each lane next, as (time, link), earliest first. An entry is stale if its time
    /// differs from the lane's `visit` field.
    agenda: BinaryHeap<Reverse<(Instant, usize)>>,
    capture: Option<Capture>,
    detour: Option<Detour>,
    localhost: Option<Localhost>,
    epoll: Epoll,
    /// Fires when the next packet is due. A timerfd is more precise than an epoll timeout.
    timer: TimerFd,
    timer_at: Option<Instant>,
}

impl Switch {
    pub(super) fn new(
        wires: Vec<Wire>,
        links: Arc<Links>,
        control: Arc<Control>,
        seed: u64,
    ) -> Result<Switch, Refused> {
        let refused = |call: &str, errno| Refused::new(call, errno, "packets cannot be forwarded");
        let epoll = Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC)
            .map_err(|errno| refused("epoll_create1", errno))?;
        let timer = TimerFd::new(
            ClockId::CLOCK_MONOTONIC,
            TimerFlags::TFD_NONBLOCK | TimerFlags::TFD_CLOEXEC,
        )
        .map_err(|errno| refused("timerfd_create", errno))?;
        let watch = |fd: &dyn AsFd, token| {
            epoll
                .add(fd.as_fd(), EpollEvent::new(EpollFlags::EPOLLIN, token))
                .map_err(|errno| refused("epoll_ctl", errno))
        };
        watch(&control.wake, WAKE)?;
        watch(&timer, TIMER)?;
        for (port, wire) in wires.iter().enumerate() {
            watch(&wire.fd, port as u64)?;
            if let Some(shortcuts) = control.shortcuts {
                let added = shortcuts.add_port(wire.fd.as_fd(), links.addresses()[port]);
                added.map_err(|error| {
                    Refused::io("shortcut", &error, "the port is no TUN device")
                })?;
            }
        }
        Ok(Switch {
            lanes: wires.iter().flat_map(|_| &wires).map(|_| None).collect(),
            wires,
            links,
            version: control.version(),
            control,
            seed,
            agenda: BinaryHeap::new(),
            capture: None,
            detour: None,
            localhost: None,
            epoll,
            timer,
            timer_at: None,
        })
    }

    pub(super) fn start(mut self) -> Result<JoinHandle<()>, Refused> {
        std::thread::Builder::new()
            .name("fabric".to_owned())
            .spawn(move || self.run())
            .map_err(|error| Refused::io("clone", &error, "cannot start the forwarding thread"))
    }

    fn run(&mut self) {
        let mut events = vec![EpollEvent::empty(); self.wires.len() + 2];
        let mut frame = [0; FRAME_BYTES_MAX];
        self.open_shortcuts();
        while !self.control.is_stopped() {
            self.set_timer();
            self.write_capture(Capture::flush);
            // The only possible error is EINTR, which means there are no events.
            let ready = self
                .epoll
                .wait(&mut events, EpollTimeout::NONE)
                .unwrap_or(0);
            for event in &events[..ready] {
                match event.data() {
                    // Reset the eventfd. The update itself is applied below.
                    WAKE => drop(self.control.wake.read()),
                    TIMER => self.timer_at = None,
                    port => {
                        if self.take_turn(port as usize, &mut frame) == Turn::Gone {
                            // Remove the port, or epoll would report it as ready forever.
                            let _ = self.epoll.delete(&self.wires[port as usize].fd);
                        }
                    }
                }
                self.apply_updates();
                self.forward_due();
            }
        }
    }

    /// Arms the timer for the next due packet.
    fn set_timer(&mut self) {
        let next = self.agenda.peek().map(|Reverse((due, _))| *due);
        if next == self.timer_at {
            return;
        }
        self.timer_at = next;
        let set = match next {
            Some(due) => {
                // A zero duration would disarm the timer.
                let wait = due.saturating_duration_since(Instant::now());
                let once = Expiration::OneShot(wait.max(Duration::from_nanos(1)).into());
                self.timer.set(once, TimerSetTimeFlags::empty())
            }
            None => self.timer.unset(),
        };
        debug_assert_eq!(set, Ok(()), "the timer and its duration are valid");
    }

    /// Forwards up to `TURN_FRAMES` frames from the port.
    fn take_turn(&mut self, from: usize, frame: &mut [u8]) -> Turn {
        for _ in 0..TURN_FRAMES {
            let frame = match read(&self.wires[from].fd, frame) {
                Ok(bytes) => &mut frame[..bytes],
                Err(Errno::EINTR) => continue,
                // ENETDOWN is not final: the node may bring its interface up again.
                Err(Errno::EAGAIN | Errno::ENETDOWN) => return Turn::Over,
                Err(_) => return Turn::Gone,
            };
            self.apply_updates();
            let header_bytes = self.wires[from].header_bytes;
            let packet = frame.get_mut(header_bytes..).unwrap_or_default();
            if let Some(localhost) = &mut self.localhost
                && !localhost.depart(from, packet)
            {
                let _ = write(&self.wires[from].fd, frame);
                continue;
            }
            let detour = self.detour.as_mut();
            let from = match detour.map(|detour| detour.depart(from, frame, header_bytes)) {
                None => from,
                Some(Way::From(port)) => port,
                Some(Way::To(port)) => {
                    // TCP makes up for a loss.
                    let _ = self.write_to(port, frame);
                    continue;
                }
                Some(Way::Nowhere) => continue,
            };
            let packet = frame.get(header_bytes..).unwrap_or_default();
            match self.links.destination(from, packet) {
                Ok(to) => {
                    self.record(from, Direction::Sent, packet);
                    self.forward(from, to, frame);
                }
                Err(stray) => self.links.stray(stray),
            }
        }
        Turn::Over
    }

    fn forward(&mut self, from: usize, to: usize, frame: &[u8]) {
        let link = self.links.at(from, to);
        let live = self.links.counters(link);
        let header_bytes = self.wires[from].header_bytes;
        let index = live.packets.fetch_add(1, Ordering::Relaxed);
        let packet_bytes = (frame.len() - header_bytes) as u64;
        live.bytes.fetch_add(packet_bytes, Ordering::Relaxed);
        let Some(lane) = &mut self.lanes[link] else {
            self.deliver(link, frame);
            return;
        };
        let sent = Sent {
            frame,
            header_bytes,
            index,
            at: Instant::now(),
        };
        let before = lane.next_due();
        let answer = lane.admit(&sent, live);
        if lane.next_due() != before {
            self.forward_lane(link, sent.at);
        }
        let back = self.links.at(to, from);
        let is_cut = |lane: &Lane| lane.conditions().cut;
        if let Some(answer) = answer
            && !self.lanes[back].as_deref().is_some_and(is_cut)
        {
            // The reset seems to come from the receiver.
            self.record(to, Direction::Sent, &answer[header_bytes..]);
            self.deliver(back, &answer);
        }
    }

    /// All ports use the same frame format.
    fn write_to(&mut self, to: usize, frame: &[u8]) -> Result<usize, Errno> {
        let Wire { fd, header_bytes } = &self.wires[to];
        let mut frame = Cow::Borrowed(frame);
        if let Some(localhost) = &mut self.localhost
            && let Some(ends) = localhost.arrive(to, &frame[*header_bytes..])
        {
            ends.write(&mut frame.to_mut()[*header_bytes..]);
        }
        loop {
            match write(fd, &frame) {
                Err(Errno::EINTR) => {}
                written => return written,
            }
        }
    }

    fn deliver(&mut self, link: usize, frame: &[u8]) {
        let (_, to) = self.links.ends(link);
        let packet = &frame[self.wires[to].header_bytes..];
        let hub = &self.wires[self.links.nodes()];
        let detour = self.detour.as_mut();
        if let Some(taken) = detour.and_then(|detour| detour.arrive(link, frame, hub)) {
            if let Some(released) = taken.released {
                // TCP makes up for a loss.
                let _ = self.write_to(to, &released);
            }
            return self.record(to, Direction::Received, packet);
        }
        if self.write_to(to, frame).is_err() {
            count(&self.links.counters(link).overrun_packets);
            return;
        }
        self.record(to, Direction::Received, packet);
    }

    fn forward_due(&mut self) {
        while let Some(Reverse((due, link))) = self.agenda.peek().copied() {
            let now = Instant::now();
            if due > now {
                return;
            }
            self.agenda.pop();
            if let Some(lane) = &mut self.lanes[link]
                && lane.visit == Some(due)
            {
                lane.visit = None;
                self.forward_lane(link, now);
            }
        }
    }

    /// Delivers the link's packets that are due, and schedules the next delivery.
    fn forward_lane(&mut self, link: usize, now: Instant) {
        while let Some(lane) = &mut self.lanes[link] {
            match lane.next(now, self.links.counters(link)) {
                Some(frame) => self.deliver(link, &frame),
                None => {
                    let next = lane.next_due();
                    if lane.visit != next {
                        lane.visit = next;
                        self.agenda.extend(next.map(|due| Reverse((due, link))));
                    }
                    return;
                }
            }
        }
    }

    fn apply_updates(&mut self) {
        let version = self.control.version();
        if version == self.version {
            return;
        }
        self.version = version;
        self.detour = self.detour.take().or_else(|| self.control.take_detour());
        if let Some(localhost) = self.control.take_localhost() {
            self.localhost = Some(localhost);
        }
        if let Some(capture) = self.control.take_capture() {
            self.write_capture(Capture::flush);
            self.capture = Some(capture);
        }
        for (link, conditions) in self.changed() {
            let at = self.links.of(link);
            let lane = self.lanes[at].get_or_insert_with(|| {
                let dice = Dice::new(self.seed, link);
                Box::new(Lane::new(dice))
            });
            let now = Instant::now();
            lane.change(conditions, now, self.links.counters(at));
            self.forward_lane(at, now);
            self.lanes[at].take_if(|lane| lane.is_idle());
        }
        self.open_shortcuts();
    }

    /// In virtual time, each packet that this thread forwards costs the host three traps.
    fn open_shortcuts(&self) {
        let Some(shortcuts) = self.control.shortcuts.filter(|_| self.capture.is_none()) else {
            return;
        };
        // The lock keeps out changes, and the version tells whether the lanes have all earlier
        // ones.
        let _impositions = self.control.impositions();
        if self.control.version() == self.version {
            let healthy = (0..self.lanes.len()).filter(|link| self.lanes[*link].is_none());
            let ends = healthy.map(|link| self.links.ends(link));
            ends.filter(|(from, to)| {
                from != to && self.detour.as_ref().is_none_or(|it| !it.uses(*from, *to))
            })
            .for_each(|(from, to)| shortcuts.open(from, to));
        }
    }

    fn changed(&self) -> Vec<(Link, Conditions)> {
        let none = Conditions::default();
        let impositions = self.control.impositions();
        impositions
            .with_clients()
            .map(|(link, conditions)| (link, *conditions))
            .filter(|(link, conditions)| {
                let lane = self.lanes[self.links.of(*link)].as_deref();
                lane.map_or(&none, Lane::conditions) != conditions
            })
            .collect()
    }

    fn record(&mut self, port: usize, direction: Direction, packet: &[u8]) {
        if let Some(Capture { mode, .. }) = &self.capture
            && (mode.arrivals || direction == Direction::Sent)
            && (!mode.from_load || self.control.has_load_begun())
        {
            self.write_capture(|capture| capture.record(port, direction, packet));
        }
    }

    /// An error stops the capture but not the run.
    fn write_capture(&mut self, write: impl FnOnce(&mut Capture) -> std::io::Result<()>) {
        if let Some(capture) = &mut self.capture
            && let Err(error) = write(capture)
        {
            tracing::warn!("packet capture stopped: {error}");
            self.capture = None;
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Turn {
    Over,
    /// The port's interface is gone. A node can delete the interface in its own namespace.
    Gone,
}
