//! Runs system calls inside a stopped tracee before its program starts.

use std::ops::RangeInclusive;

use nix::errno::Errno;

use super::tracee::{Stop, Tracee};

/// The value of the `cs` register in 64-bit programs.
const USER_CS: u64 = 0x33;

/// The kernel's own codes for a call that a signal has interrupted (`linux/errno.h`).
const RESTARTS: RangeInclusive<i64> = 512..=516;

/// A tracee whose registers have been saved. `give_back` restores them.
pub(super) struct Remote<'a> {
    tracee: &'a mut Tracee,
    registers: libc::user_regs_struct,
    blocked: u64,
    /// A SIGSTOP arrived. It cannot be blocked, so we suppress it and resend it later.
    stopped: bool,
}

impl<'a> Remote<'a> {
    /// Saves the registers and blocks signals. Returns `None` for a 32-bit program.
    pub(super) fn borrow(tracee: &'a mut Tracee) -> Result<Option<Remote<'a>>, Errno> {
        let registers = tracee.registers()?;
        if registers.cs != USER_CS {
            return Ok(None);
        }
        let blocked = tracee.blocked()?;
        tracee.block(!bit(libc::SIGTRAP))?;
        Ok(Some(Remote {
            tracee,
            registers,
            blocked,
            stopped: false,
        }))
    }

    pub(super) fn pid(&self) -> i32 {
        self.tracee.pid()
    }

    pub(super) fn stack_pointer(&self) -> u64 {
        self.registers.rsp
    }

    /// Runs a system call using the `syscall` instruction at `instruction`. Fails with the call's
    /// errno, or with `ESRCH` if the process is gone.
    pub(super) fn call(
        &mut self,
        instruction: u64,
        number: libc::c_long,
        arguments: [u64; 6],
    ) -> Result<u64, Errno> {
        let [rdi, rsi, rdx, r10, r8, r9] = arguments;
        self.tracee.set_registers(&libc::user_regs_struct {
            rip: instruction,
            rax: number as u64,
            // Prevent the kernel from restarting a previous system call.
            orig_rax: u64::MAX,
            rdi,
            rsi,
            rdx,
            r10,
            r8,
            r9,
            ..self.registers
        })?;
        loop {
            self.tracee.step()?;
            match self.tracee.wait()? {
                Stop::Signal(libc::SIGTRAP) => break,
                Stop::Signal(libc::SIGSTOP) => self.stopped = true,
                Stop::Signal(_) => return Err(Errno::EFAULT),
                Stop::Interrupted | Stop::Executed => {}
            }
        }
        let result = self.tracee.registers()?.rax as i64;
        // A pause has interrupted the call. The next step takes the signal.
        if RESTARTS.contains(&-result) {
            return self.call(instruction, number, arguments);
        }
        // The kernel returns errors as small negative numbers.
        if (-4095..0).contains(&result) {
            return Err(Errno::from_raw(-result as i32));
        }
        Ok(result as u64)
    }

    /// Restores the registers and the signal mask, but leaves SIGSYS unblocked.
    pub(super) fn give_back(self) -> Result<(), Errno> {
        self.tracee.set_registers(&self.registers)?;
        self.tracee.block(self.blocked & !bit(libc::SIGSYS))?;
        if self.stopped {
            // SAFETY: kill(2) takes only integers. We trace the process, so its pid was not reused.
            Errno::result(unsafe { libc::kill(self.tracee.pid(), libc::SIGSTOP) })?;
        }
        Ok(())
    }
}

fn bit(signal: i32) -> u64 {
    1 << (signal - 1)
}
