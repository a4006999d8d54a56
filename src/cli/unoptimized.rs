//! Warns before work for which an unoptimized build, as from `cargo run`, is too slow.

use std::io::{self, Read};
use std::sync::Once;

/// An unoptimized build needs about a second for a history of this size.
const LARGE_HISTORY_BYTES: usize = 4 << 20;

/// Prints the warning once, unless this build is optimized.
pub fn warn() {
    static WARNED: Once = Once::new();
    if cfg!(unoptimized) {
        WARNED.call_once(|| {
            errln!(
                "warning: this build is not optimized, so this will be slow; use `cargo run \
                 --release` or `cargo install`"
            );
        });
    }
}

/// Warns as soon as a history turns out to be large. A pipe does not tell its size in advance.
pub struct WarnIfLarge<R> {
    input: R,
    bytes_left: usize,
}

impl<R> WarnIfLarge<R> {
    pub fn new(input: R) -> WarnIfLarge<R> {
        WarnIfLarge {
            input,
            bytes_left: LARGE_HISTORY_BYTES,
        }
    }
}

impl<R: Read> Read for WarnIfLarge<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let count = self.input.read(into)?;
        self.bytes_left = self.bytes_left.saturating_sub(count);
        if self.bytes_left == 0 {
            warn();
        }
        Ok(count)
    }
}
