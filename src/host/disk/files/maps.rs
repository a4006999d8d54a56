//! Finds the range of an `msync`. FUSE sends that call as an `fdatasync` of the whole file, so we
//! look in /proc for the system call in which its thread waits.

use std::collections::HashMap;
use std::fs;
use std::ops::Range;
use std::thread;
use std::time::Duration;

use crate::host::disk::model::Inode;

/// After so many calls of `fdatasync` in a row, we stop looking, since that slows each sync down.
const PLAIN_SYNCS_MAX: u32 = 8;
/// A thread that has sent its request may not have gone to sleep yet.
const RUNNING_PAUSE: Duration = Duration::from_micros(50);
const RUNNING_PAUSES_MAX: usize = 20_000;

/// For each open file, the number of syncs since the last sign of a memory map.
#[derive(Default)]
pub struct PlainSyncs(HashMap<Inode, u32>);

impl PlainSyncs {
    /// Counts a sync, and returns whether it may be an `msync`.
    pub fn count(&mut self, file: Inode) -> bool {
        let syncs = self.0.entry(file).or_default();
        *syncs = syncs.saturating_add(1);
        *syncs <= PLAIN_SYNCS_MAX
    }

    pub fn forget(&mut self, file: Inode) {
        self.0.remove(&file);
    }
}

/// The bytes of the file that the thread syncs. `None` if it is in another call, or if we may not
/// look. This can wait for the disk, so the thread that answers the kernel must not call it.
pub fn synced_range(thread: u32, file: Inode) -> Option<Range<u64>> {
    let addresses = synced_addresses(&waiting_call(thread)?)?;
    let maps = fs::read(format!("/proc/{thread}/maps")).ok()?;
    range_in(&String::from_utf8_lossy(&maps), &addresses, file)
}

fn waiting_call(thread: u32) -> Option<String> {
    for _ in 0..RUNNING_PAUSES_MAX {
        let call = fs::read_to_string(format!("/proc/{thread}/syscall")).ok()?;
        if !call.starts_with("running") {
            return Some(call);
        }
        thread::sleep(RUNNING_PAUSE);
    }
    None
}

fn hex(word: &str) -> Option<u64> {
    u64::from_str_radix(word.trim_start_matches("0x"), 16).ok()
}

/// `call` has the number of a system call, and then its arguments.
fn synced_addresses(call: &str) -> Option<Range<u64>> {
    let mut words = call.split_ascii_whitespace();
    let number: libc::c_long = words.next()?.parse().ok()?;
    let (start, bytes) = (hex(words.next()?)?, hex(words.next()?)?);
    // SAFETY: sysconf(3) has no preconditions.
    let page_bytes = unsafe { libc::sysconf(libc::_SC_PAGESIZE) } as u64;
    let end = start.checked_add(bytes.checked_next_multiple_of(page_bytes)?)?;
    (number == libc::SYS_msync).then_some(start..end)
}

/// If the addresses span several maps of the file, the range includes all of them.
fn range_in(maps: &str, addresses: &Range<u64>, file: Inode) -> Option<Range<u64>> {
    let part = |line: &str| {
        // A line's fields are addresses, permissions, offset, device, inode and name.
        let mut fields = line.split_ascii_whitespace();
        let (first, last) = fields.next()?.split_once('-')?;
        let (first, last) = (hex(first)?, hex(last)?);
        let (start, end) = (first.max(addresses.start), last.min(addresses.end));
        let offset = hex(fields.nth(1)?)?;
        let is_meant = start < end && fields.nth(1)?.parse() == Ok(file.0);
        is_meant.then(|| offset + (start - first)..offset + (end - first))
    };
    let parts = maps.lines().filter_map(part);
    parts.reduce(|a, b| a.start.min(b.start)..a.end.max(b.end))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_become_offsets_in_the_file() {
        let maps = "100000-140000 rw-s 00080000 00:2a 7    /data/db\n\
                    140000-150000 r--s 000c0000 00:2a 7    /data/db\n\
                    150000-180000 rw-s 00000000 00:2a 9    /data/a name\n\
                    200000-210000 rw-p 00000000 00:00 0\n";
        let range = |number, arguments: &str| {
            let addresses = synced_addresses(&format!("{number} {arguments} 0x4 0x0\n"))?;
            range_in(maps, &addresses, Inode(7))
        };
        let msync = |arguments| range(libc::SYS_msync, arguments);
        assert_eq!(msync("0x110000 0xffff"), Some(0x9_0000..0xa_0000));
        assert_eq!(msync("0x130000 0x40000"), Some(0xb_0000..0xd_0000));
        assert_eq!(msync("0x150000 0x10000"), None);
        assert_eq!(range(libc::SYS_fdatasync, "0x110000 0x1"), None);
    }
}
