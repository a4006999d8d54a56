//! Runs system calls inside a stopped tracee before its program starts.

use nix::errno::Errno;

use super::tracee::{Stop, Tracee};
use crate::host::processor;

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
        if !processor::is_64_bit(tracee.pid())? {
            return Ok(None);
        }
        let registers = tracee.registers()?;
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
        processor::stack_pointer(&self.registers)
    }

    pub(super) fn write(&self, address: u64, word: u64) -> Result<(), Errno> {
        self.tracee.write(address, word)
    }

    /// Runs a system call using the instruction at `instruction`. Fails with the call's
    /// errno, or with `ESRCH` if the process is gone.
    pub(super) fn call(
        &mut self,
        instruction: u64,
        number: libc::c_long,
        arguments: [u64; 6],
    ) -> Result<u64, Errno> {
        let calling = processor::calling(&self.registers, instruction, number, arguments);
        self.tracee.set_registers(&calling)?;
        loop {
            self.tracee.step()?;
            match self.tracee.wait()? {
                Stop::Signal(libc::SIGTRAP) => break,
                Stop::Signal(libc::SIGSTOP) => self.stopped = true,
                Stop::Signal(_) => return Err(Errno::EFAULT),
                Stop::Interrupted | Stop::Executed => {}
            }
        }
        let Some(result) = processor::result(&self.tracee.registers()?, instruction) else {
            // A pause has interrupted the call. The next step takes the signal.
            return self.call(instruction, number, arguments);
        };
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
