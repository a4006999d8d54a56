//! The global allocator and its out-of-memory handling.
//!
//! By default, Rust aborts with an unhelpful backtrace when an allocation fails. We print advice
//! instead and use the exit code for harness errors.

use std::alloc::{GlobalAlloc, Layout};

use mimalloc::MiMalloc;

use crate::verdict::Exit;

const OUT_OF_MEMORY: &[u8] = b"faultbench: out of memory: free some memory or raise this \
    process's memory limit, or use a shorter history, a lower --rate or a shorter --time-limit\n";

/// Wraps mimalloc, which uses large pages for the multi-megabyte vectors that hold a history.
pub struct Memory;

// SAFETY: every method delegates to mimalloc, which upholds the contract. Null is never returned.
unsafe impl GlobalAlloc for Memory {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // SAFETY: mimalloc's method has the same contract as ours, and the caller upholds it.
        exit_if_null(unsafe { MiMalloc.alloc(layout) })
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // SAFETY: as above.
        exit_if_null(unsafe { MiMalloc.alloc_zeroed(layout) })
    }

    unsafe fn realloc(&self, memory: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        // SAFETY: as above.
        exit_if_null(unsafe { MiMalloc.realloc(memory, layout, size) })
    }

    unsafe fn dealloc(&self, memory: *mut u8, layout: Layout) {
        // SAFETY: as above.
        unsafe { MiMalloc.dealloc(memory, layout) }
    }
}

#[inline]
fn exit_if_null(memory: *mut u8) -> *mut u8 {
    if memory.is_null() { give_up() } else { memory }
}

/// Must not allocate.
#[cold]
fn give_up() -> ! {
    // SAFETY: the buffer is a constant. If the write fails, the exit code still reports the error.
    unsafe {
        libc::write(
            libc::STDERR_FILENO,
            OUT_OF_MEMORY.as_ptr().cast(),
            OUT_OF_MEMORY.len(),
        );
        libc::_exit(Exit::Harness.code().into())
    }
}
