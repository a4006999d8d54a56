//! Synchronous signal handling for init and the outer process. Both wait for SIGCHLD and for the
//! signals that they forward to the controller.

use nix::errno::Errno;
use nix::sys::signal::{SaFlags, SigAction, SigHandler, SigSet, Signal, sigaction};

use crate::host::refused::Refused;

/// These signals stop a run even if faultbench's parent set them to be ignored. Shells make
/// background commands ignore SIGINT and SIGQUIT, but users still expect these signals to work.
const ALWAYS_FORWARDED: [Signal; 3] = [Signal::SIGINT, Signal::SIGTERM, Signal::SIGQUIT];

/// The signals to wait for. They are blocked before the fork, so that none is lost during startup.
pub(super) struct Signals {
    held: SigSet,
    before: SigSet,
}

impl Signals {
    pub(super) fn hold() -> Result<Signals, Refused> {
        let refused =
            |errno| Refused::new("sigprocmask", errno, "cannot forward signals to the run");
        let mut held = SigSet::empty();
        held.add(Signal::SIGCHLD);
        ALWAYS_FORWARDED.into_iter().for_each(|s| held.add(s));
        // If SIGHUP is ignored, as under nohup(1), the run should survive a terminal hangup.
        if !is_ignored(Signal::SIGHUP) {
            held.add(Signal::SIGHUP);
        }
        // Restore the default actions. Ignoring SIGCHLD would discard exit statuses. Any other
        // ignored signal would be lost if it arrived before the controller installs its handlers.
        for signal in &held {
            default_action(signal).map_err(refused)?;
        }
        let before = SigSet::thread_get_mask().map_err(refused)?;
        held.thread_block().map_err(refused)?;
        Ok(Signals { held, before })
    }

    pub(super) fn wait(&self) -> Signal {
        loop {
            if let Ok(signal) = self.held.wait() {
                return signal;
            }
        }
    }

    /// Restores the signal mask from before `hold`.
    pub(super) fn release(&self) {
        // This call fails only for an invalid argument.
        let _ = self.before.thread_set_mask();
    }
}

fn default_action(signal: Signal) -> Result<(), Errno> {
    let default = SigAction::new(SigHandler::SigDfl, SaFlags::empty(), SigSet::empty());
    // SAFETY: SIG_DFL installs no handler, so no code can run at a bad time.
    unsafe { sigaction(signal, &default) }.map(|_| ())
}

/// Whether this process ignores the signal.
pub fn is_ignored(signal: Signal) -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    ignored_in(&status, signal)
}

fn ignored_in(status: &str, signal: Signal) -> bool {
    status
        .lines()
        .find_map(|line| line.strip_prefix("SigIgn:"))
        .and_then(|hex| u64::from_str_radix(hex.trim(), 16).ok())
        .is_some_and(|set| set & 1 << (signal as u32 - 1) != 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_the_set_of_ignored_signals() {
        let nohup = "SigBlk:\t0000000000000000\nSigIgn:\t0000000000000001\n";
        assert!(ignored_in(nohup, Signal::SIGHUP));
        assert!(!ignored_in(nohup, Signal::SIGINT));
        assert!(ignored_in("SigIgn:\t0000000000000006\n", Signal::SIGQUIT));
    }
}
