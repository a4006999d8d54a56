//! The alignment that `O_DIRECT` needs, which FUSE does not check. We never see the buffer's
//! address, and a call of more than 1 MiB arrives in pieces, which are checked one by one.

use std::io;
use std::ops::Range;
use std::sync::Once;

use super::Files;
use crate::host::disk::model::{Inode, PAGE_BYTES, SECTOR_BYTES};

impl Files {
    /// The unit in which a file with these flags is read and written.
    pub(super) fn unit(&self, open_flags: i32) -> u64 {
        let is_checked = || !self.shared.backing.lock().rules().is_first;
        if open_flags & libc::O_DIRECT != 0 && is_checked() { SECTOR_BYTES } else { 1 }
    }

    /// A read is first cut off after the file's last block. At the file's end, where it may follow
    /// a short read, it needs no alignment.
    pub(super) fn check_read(&self, file: Inode, range: &Range<u64>, flags: i32) -> io::Result<()> {
        let unit = self.unit(flags);
        check(range, unit).or_else(|_| {
            let size = self.shared.on_host("read", |it| it.attributes(file))?.size;
            let end = range.end.min(size.next_multiple_of(PAGE_BYTES));
            if range.start < size { check(&(range.start..end), unit) } else { Ok(()) }
        })
    }
}

/// A store may probe for the alignment, so this is only a warning.
pub fn explain_once(write: &Range<u64>) {
    static SAID: Once = Once::new();
    SAID.call_once(|| {
        tracing::warn!(
            "a write with O_DIRECT to the bytes {write:?} fails with EINVAL, because its offset and \
             length must be multiples of {SECTOR_BYTES}"
        );
    });
}

pub fn check(range: &Range<u64>, unit: u64) -> io::Result<()> {
    match range.start.is_multiple_of(unit) && range.end.is_multiple_of(unit) {
        true => Ok(()),
        false => Err(io::Error::from_raw_os_error(libc::EINVAL)),
    }
}
