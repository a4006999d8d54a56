//! Briefly attaches to a thread with `ptrace(2)` to prepare the program it executes.
//!
//! Only the attaching thread can control the tracee. When that thread exits, the tracee is always
//! detached.

use nix::errno::Errno;

use crate::host::processor;

/// A kernel constant that libc does not export.
const PTRACE_EVENT_STOP: i32 = 128;

#[derive(Debug)]
pub(super) struct Tracee {
    pid: i32,
    /// True if our thread has no other tracee. `wait` then accepts an event from any thread id,
    /// because an exec may change the tracee's id.
    is_alone: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stop {
    /// The tracee completed an exec.
    Executed,
    /// The tracee was interrupted or entered a group stop.
    Interrupted,
    /// A signal is about to be delivered to the tracee.
    Signal(i32),
}

impl Tracee {
    pub(super) fn seize(thread: i32) -> Result<Tracee, Errno> {
        let tracee = Tracee {
            pid: thread,
            is_alone: true,
        };
        let options = libc::PTRACE_O_TRACEEXEC as usize;
        tracee.request(libc::PTRACE_SEIZE, 0, options)?;
        Ok(tracee)
    }

    /// The thread id, which changes to the process id after an exec.
    pub(super) fn pid(&self) -> i32 {
        self.pid
    }

    /// Stops the tracee. A tracee in a system call might not stop until the call returns.
    pub(super) fn interrupt(&self) -> Result<(), Errno> {
        self.request(libc::PTRACE_INTERRUPT, 0, 0)
    }

    /// Waits for the next stop. Fails with `ESRCH` if the tracee exited. Does not reap the tracee.
    pub(super) fn wait(&mut self) -> Result<Stop, Errno> {
        let only = (!self.is_alone).then_some(self.pid);
        let (pid, code, status) = event(only, libc::WSTOPPED | libc::WEXITED | libc::WNOWAIT)?;
        if code != libc::CLD_TRAPPED {
            return Err(Errno::ESRCH);
        }
        // If the thread id changed, the kernel rejects ptrace requests until we consume the event.
        event(only, libc::WSTOPPED | libc::WNOHANG)?;
        self.pid = pid;
        Ok(match (status & 0xff, status >> 8) {
            (_, libc::PTRACE_EVENT_EXEC) => Stop::Executed,
            (_, PTRACE_EVENT_STOP) => Stop::Interrupted,
            (signal, _) => Stop::Signal(signal),
        })
    }

    /// Resumes the tracee and delivers `signal` (0 for none). Any stop cancels a pending interrupt.
    pub(super) fn resume(&self, signal: i32) -> Result<(), Errno> {
        self.request(libc::PTRACE_CONT, 0, signal as usize)
    }

    /// Executes one instruction. The tracee then stops with SIGTRAP.
    pub(super) fn step(&self) -> Result<(), Errno> {
        self.request(libc::PTRACE_SINGLESTEP, 0, 0)
    }

    pub(super) fn registers(&self) -> Result<libc::user_regs_struct, Errno> {
        processor::registers(self.pid)
    }

    pub(super) fn set_registers(&self, registers: &libc::user_regs_struct) -> Result<(), Errno> {
        processor::set_registers(self.pid, registers)
    }

    /// Writes to the tracee's memory, even if that is read-only.
    pub(super) fn write(&self, address: u64, word: u64) -> Result<(), Errno> {
        self.request(libc::PTRACE_POKEDATA, address as usize, word as usize)
    }

    /// The tracee's signal mask.
    pub(super) fn blocked(&self) -> Result<u64, Errno> {
        let mut set = 0_u64;
        let place = (&raw mut set).expose_provenance();
        self.request(libc::PTRACE_GETSIGMASK, size_of::<u64>(), place)?;
        Ok(set)
    }

    pub(super) fn block(&self, set: u64) -> Result<(), Errno> {
        let place = (&raw const set).expose_provenance();
        self.request(libc::PTRACE_SETSIGMASK, size_of::<u64>(), place)
    }

    pub(super) fn release(self) -> Result<(), Errno> {
        self.request(libc::PTRACE_DETACH, 0, 0)
    }

    fn request(&self, request: libc::c_uint, address: usize, data: usize) -> Result<(), Errno> {
        // SAFETY: all pointers come from the other methods. Each pointer refers to live memory of
        // the size that the request expects.
        Errno::result(unsafe { libc::ptrace(request, self.pid, address, data) }).map(drop)
    }
}

/// What only fast-forwarding needs.
#[cfg(has_virtual_time)]
impl Tracee {
    /// Creates a handle for use when the calling thread has several tracees.
    pub(super) fn among_others(thread: i32) -> Tracee {
        Tracee {
            pid: thread,
            is_alone: false,
        }
    }

    /// Attaches without stopping the thread.
    pub(super) fn attach(&self, options: i32) -> Result<(), Errno> {
        self.request(libc::PTRACE_SEIZE, 0, options as usize)
    }

    /// Resumes the tracee until its current system call returns.
    pub(super) fn finish_call(&self) -> Result<(), Errno> {
        self.request(libc::PTRACE_SYSCALL, 0, 0)
    }

    /// The id of the new thread, if the tracee is stopped in a fork or a clone.
    pub(super) fn new_thread(&self) -> Result<i32, Errno> {
        let mut id = 0_u64;
        self.request(
            libc::PTRACE_GETEVENTMSG,
            0,
            (&raw mut id).expose_provenance(),
        )?;
        Ok(id as i32)
    }
}

/// Returns the id, code and status from `waitid(2)`. Unless `only` names a thread, the event may
/// come from any tracee or child of the calling thread.
pub(super) fn event(only: Option<i32>, kinds: i32) -> Result<(i32, i32, i32), Errno> {
    let (scope, id) = only.map_or((libc::P_ALL, 0), |id| (libc::P_PID, id as libc::id_t));
    let options = kinds | libc::__WALL | libc::__WNOTHREAD;
    loop {
        // SAFETY: a siginfo_t holds only integers and pointers, so zero is valid. waitid(2) fills
        // in the structure.
        let (result, event) = unsafe {
            let mut info: libc::siginfo_t = std::mem::zeroed();
            let result = libc::waitid(scope, id, &raw mut info, options);
            (result, (info.si_pid(), info.si_code, info.si_status()))
        };
        match Errno::result(result) {
            Err(Errno::EINTR) => {}
            Err(Errno::ECHILD) => return Err(Errno::ESRCH),
            result => return result.map(|_| event),
        }
    }
}
