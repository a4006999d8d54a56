//! Installs the fast-forwarding clock in a newly executed program, before its first instruction.

use std::fs::OpenOptions;
use std::io;
use std::os::unix::fs::FileExt;

use super::calls;
use super::counter::Counter;
use crate::host::clock::execution::find_vdso;
use crate::host::clock::image::Image;
use crate::host::clock::page::PAGE_BYTES;
use crate::host::clock::remote::Remote;
use crate::host::clock::shim::{PAGE, SHIM};
use crate::host::clock::tracee::Tracee;

/// Prepares a tracee that is stopped at the end of an exec. The first program of a tree also gets
/// the seccomp filter, which the later programs inherit.
pub fn clock(
    tracee: &mut Tracee,
    counter: &Counter,
    image: &Image,
    is_first: bool,
) -> io::Result<()> {
    if is_first {
        // Clear the signal mask, which the root process inherited from the timekeeper's thread.
        tracee.block(0)?;
    }
    let mut remote = Remote::borrow(tracee)?.ok_or_else(|| io::Error::other("a 32-bit program"))?;
    let path = format!("/proc/{}/mem", remote.pid());
    let memory = OpenOptions::new().read(true).write(true).open(path)?;
    let vdso = find_vdso(&memory, remote.stack_pointer())?;
    image.redirect(&remote, vdso)?;
    let mut call = |number, arguments| remote.call(image.syscall_in(vdso), number, arguments);

    // One more page after the image holds the arguments of the calls below.
    let arguments = SHIM + image.length() as u64;
    let length = (image.length() + PAGE_BYTES) as u64;
    let writable = (libc::PROT_READ | libc::PROT_WRITE) as u64;
    let private = (libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_FIXED_NOREPLACE) as u64;
    call(
        libc::SYS_mmap,
        [SHIM, length, writable, private, u64::MAX, 0],
    )?;
    memory.write_all_at(&image.for_vdso(vdso), SHIM)?;

    memory.write_all_at(counter.path().as_bytes(), arguments)?;
    let fd = call(libc::SYS_open, [arguments, libc::O_RDWR as u64, 0, 0, 0, 0])?;
    let shared = (libc::MAP_SHARED | libc::MAP_FIXED_NOREPLACE) as u64;
    call(
        libc::SYS_mmap,
        [PAGE, PAGE_BYTES as u64, writable, shared, fd, 0],
    )?;
    call(libc::SYS_close, [fd, 0, 0, 0, 0, 0])?;

    if is_first {
        memory.write_all_at(&filter_at(arguments), arguments)?;
        call(
            libc::SYS_prctl,
            [libc::PR_SET_NO_NEW_PRIVS as u64, 1, 0, 0, 0, 0],
        )?;
        let (mode, flags) = (
            libc::SECCOMP_SET_MODE_FILTER,
            libc::SECCOMP_FILTER_FLAG_SPEC_ALLOW,
        );
        call(libc::SYS_seccomp, [mode.into(), flags, arguments, 0, 0, 0])?;
    }
    let executable = (libc::PROT_READ | libc::PROT_EXEC) as u64;
    call(libc::SYS_mprotect, [SHIM, length, executable, 0, 0, 0])?;
    Ok(remote.give_back()?)
}

/// A `sock_fprog` followed by its instructions, laid out for `address`.
fn filter_at(address: u64) -> Vec<u8> {
    let program = calls::filter();
    let header = [
        program.len() as u64,
        address + size_of::<libc::sock_fprog>() as u64,
    ];
    let mut bytes = header.map(u64::to_le_bytes).concat();
    for instruction in program {
        bytes.extend(instruction.code.to_le_bytes());
        bytes.extend([instruction.jt, instruction.jf]);
        bytes.extend(instruction.k.to_le_bytes());
    }
    bytes
}
