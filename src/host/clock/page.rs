//! The shared memory page that holds a node's clock skew. We write it. The node's processes map it
//! read-only, and `shim.s` reads it.

use std::fs::File;
use std::io;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};
use std::os::unix::fs::MetadataExt;
use std::ptr::NonNull;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering, fence};

use nix::errno::Errno;
use nix::sys::memfd::{MFdFlags, memfd_create};

use crate::faults::skew::RATE_MAX;
use crate::host::refused::Refused;

pub(super) const PAGE_BYTES: usize = 4096;

/// Fractional bits of a fixed-point rate.
const RATE_BITS: u32 = 32;

/// The node's time as a linear function of the host's time, in nanoseconds since 1970.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Line {
    /// A reference point in host time. It must be recent, because the shim shortens a deadline
    /// that is years after it.
    pub host_ns: i64,
    /// The node's time at the reference point.
    pub node_ns: i64,
    /// The speed of the node's clock relative to the host's.
    pub rate: f64,
}

impl Line {
    /// The host's own time.
    pub(super) fn unskewed(now_ns: i64) -> Line {
        Line {
            host_ns: now_ns,
            node_ns: now_ns,
            rate: 1.0,
        }
    }

    /// Converts host time to node time.
    pub(super) fn at(&self, host_ns: i64) -> i64 {
        let passed = i128::from(host_ns - self.host_ns) * i128::from(fixed(self.rate));
        self.node_ns + (passed >> RATE_BITS) as i64
    }
}

fn fixed(rate: f64) -> i64 {
    (rate * (1_u64 << RATE_BITS) as f64) as i64
}

/// A double buffer. The lowest bit of `generation` selects the active slot.
#[repr(C)]
struct Layout {
    generation: AtomicU64,
    _unused: [u64; 3],
    slots: [Slot; 2],
}

#[repr(C)]
struct Slot {
    host_ns: AtomicI64,
    node_ns: AtomicI64,
    rate: AtomicI64,
    inverse: AtomicI64,
}

/// A writable mapping of the page. Only one thread may write at a time.
#[derive(Debug)]
pub(super) struct Page {
    layout: NonNull<Layout>,
    /// The read-only descriptor given to the node's processes.
    reader: OwnedFd,
    /// Distinguishes this page from other clocks' pages.
    inode: u64,
}

// SAFETY: the memory belongs to the page until it is dropped, and consists of atomics.
unsafe impl Send for Page {}
// SAFETY: as above.
unsafe impl Sync for Page {}

impl Page {
    /// The mapping's name in /proc.
    pub(super) const NAME: &str = "faultbench-clock";

    pub(super) fn new(line: &Line) -> Result<Page, Refused> {
        let meaning = "cannot create shared memory for a node's clock";
        let memory = memfd_create(Page::NAME, MFdFlags::MFD_CLOEXEC)
            .map_err(|errno| Refused::new("memfd_create", errno, meaning))?;
        let path = format!("/proc/self/fd/{}", memory.as_raw_fd());
        let reader = || -> io::Result<(File, u64)> {
            File::from(memory.try_clone()?).set_len(PAGE_BYTES as u64)?;
            let reader = File::open(&path)?;
            let inode = reader.metadata()?.ino();
            Ok((reader, inode))
        };
        let (reader, inode) =
            reader().map_err(|error| Refused::io(&format!("open({path})"), &error, meaning))?;
        let page = Page {
            layout: map(memory.as_fd()).map_err(|errno| Refused::new("mmap", errno, meaning))?,
            reader: reader.into(),
            inode,
        };
        page.write(line);
        Ok(page)
    }

    /// Publishes `line`, so that all later clock reads use it.
    pub(super) fn write(&self, line: &Line) {
        // SAFETY: the mapping is one page long, starts out zeroed and lives as long as `self`.
        let layout = unsafe { self.layout.as_ref() };
        let next = layout.generation.load(Ordering::Relaxed).wrapping_add(1);
        // A slow reader may still be reading the slot that we are about to overwrite. If it sees
        // any new value, the fence ensures that it also sees a changed generation and retries.
        fence(Ordering::Release);
        let slot = &layout.slots[(next & 1) as usize];
        slot.host_ns.store(line.host_ns, Ordering::Relaxed);
        slot.node_ns.store(line.node_ns, Ordering::Relaxed);
        slot.rate.store(fixed(line.rate), Ordering::Relaxed);
        slot.inverse
            .store(fixed(RATE_MAX.min(1.0 / line.rate)), Ordering::Relaxed);
        layout.generation.store(next, Ordering::Release);
    }

    /// The descriptor that processes map to read the page.
    pub(super) fn reader(&self) -> BorrowedFd<'_> {
        self.reader.as_fd()
    }

    pub(super) fn inode(&self) -> u64 {
        self.inode
    }
}

pub(super) fn map<T>(memory: BorrowedFd<'_>) -> Result<NonNull<T>, Errno> {
    let access = libc::PROT_READ | libc::PROT_WRITE;
    // SAFETY: the kernel chooses an unused address, so existing memory is untouched.
    let address = unsafe {
        libc::mmap(
            std::ptr::null_mut(),
            PAGE_BYTES,
            access,
            libc::MAP_SHARED,
            memory.as_raw_fd(),
            0,
        )
    };
    if address == libc::MAP_FAILED {
        return Err(Errno::last());
    }
    Ok(NonNull::new(address.cast()).expect("a mapping is never at address 0 unless asked for"))
}

impl Drop for Page {
    fn drop(&mut self) {
        // SAFETY: mapped by `map` with this size, and no reference to it outlives `self`.
        unsafe { libc::munmap(self.layout.as_ptr().cast(), PAGE_BYTES) };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn converts_host_time_to_node_time() {
        let line = Line {
            host_ns: 1_000,
            node_ns: 5_000,
            rate: 1.5,
        };
        assert_eq!(line.at(1_000), 5_000);
        assert_eq!(line.at(3_000), 8_000);
        assert_eq!(line.at(0), 3_500);
        assert_eq!(Line::unskewed(7).at(i64::MAX), i64::MAX);
    }
}
