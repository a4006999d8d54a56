//! Passes updates to the forwarding thread without blocking it.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use nix::sys::eventfd::{EfdFlags, EventFd};
use parking_lot::{Mutex, MutexGuard};

use super::capture::Capture;
use super::detour::Detour;
use super::localhost::Localhost;
use crate::faults::link::impositions::ActiveConditions;
use crate::host::refused::Refused;
use crate::host::uml::calls::Shortcuts;

/// State shared with the forwarding thread. The thread checks `version` before each packet and
/// takes the locks only if the version has changed.
pub(super) struct Control {
    version: AtomicU64,
    impositions: Mutex<ActiveConditions>,
    /// A new capture for the thread to pick up.
    capture: Mutex<Option<Capture>>,
    detour: Mutex<Option<Detour>>,
    localhost: Mutex<Option<Localhost>>,
    has_load_begun: AtomicBool,
    stopped: AtomicBool,
    /// Wakes the thread when it is idle.
    pub wake: EventFd,
    /// A change closes all of these at once. The thread then opens those of the healthy links.
    pub shortcuts: Option<Shortcuts>,
}

impl Control {
    pub(super) fn new(nodes: usize) -> Result<Control, Refused> {
        let flags = EfdFlags::EFD_CLOEXEC | EfdFlags::EFD_NONBLOCK;
        let wake = EventFd::from_flags(flags)
            .map_err(|errno| Refused::new("eventfd", errno, "cannot set up the network"))?;
        Ok(Control {
            version: AtomicU64::new(0),
            impositions: Mutex::new(ActiveConditions::new(nodes)),
            capture: Mutex::new(None),
            detour: Mutex::new(None),
            localhost: Mutex::new(None),
            has_load_begun: AtomicBool::new(false),
            stopped: AtomicBool::new(false),
            wake,
            shortcuts: Shortcuts::of_guest(),
        })
    }

    pub(super) fn version(&self) -> u64 {
        self.version.load(Ordering::Acquire)
    }

    pub(super) fn impositions(&self) -> MutexGuard<'_, ActiveConditions> {
        self.impositions.lock()
    }

    /// Changes all links atomically. Once this call returns, the change applies to all new packets.
    pub(super) fn change<T>(&self, change: impl FnOnce(&mut ActiveConditions) -> T) -> T {
        let mut impositions = self.impositions();
        self.shortcuts.inspect(|it| it.close_all());
        let changed = change(&mut impositions);
        self.notify();
        changed
    }

    pub(super) fn start_capture(&self, capture: Capture) {
        *self.capture.lock() = Some(capture);
        self.change(|_| ());
    }

    pub(super) fn take_capture(&self) -> Option<Capture> {
        self.capture.lock().take()
    }

    pub(super) fn start_detour(&self, detour: Detour) {
        *self.detour.lock() = Some(detour);
        self.change(|_| ());
    }

    pub(super) fn take_detour(&self) -> Option<Detour> {
        self.detour.lock().take()
    }

    pub(super) fn start_localhost(&self, localhost: Localhost) {
        *self.localhost.lock() = Some(localhost);
        self.change(|_| ());
    }

    pub(super) fn take_localhost(&self) -> Option<Localhost> {
        self.localhost.lock().take()
    }

    pub(super) fn begin_load(&self) {
        self.has_load_begun.store(true, Ordering::Release);
    }

    pub(super) fn has_load_begun(&self) -> bool {
        self.has_load_begun.load(Ordering::Acquire)
    }

    pub(super) fn stop(&self) {
        self.stopped.store(true, Ordering::Release);
        self.notify();
    }

    pub(super) fn is_stopped(&self) -> bool {
        self.stopped.load(Ordering::Acquire)
    }

    fn notify(&self) {
        self.version.fetch_add(1, Ordering::Release);
        // The write fails only if the counter is full, in which case the thread wakes anyway.
        let _ = self.wake.write(1);
    }
}
