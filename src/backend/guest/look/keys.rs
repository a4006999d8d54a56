//! The user's input for a shell in the guest. The guest's clock stands still while the host waits
//! for it, so this also sets the pace.

use std::io::{self, Read};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use crate::host::terminal::RawMode;
use crate::runner::stop::Stop;

/// While a command runs, the guest asks this often, and waits as long: its clock keeps real time.
pub const TICK: Duration = Duration::from_millis(20);
/// Less than a terminal's input buffer holds.
const KEYS_BYTES_MAX: usize = 1024;
/// After the input has ended, a command that keeps running is told so once in this many ticks.
const END_EVERY_TICKS: u32 = 50;
const CTRL_D: u8 = 4;

pub struct Keys {
    typed: Receiver<Vec<u8>>,
    ticks: u32,
    _raw: Option<RawMode>,
}

impl Keys {
    pub fn begin() -> io::Result<Keys> {
        let (sender, typed) = mpsc::sync_channel(0);
        // The thread waits for a key until the process exits.
        thread::Builder::new().spawn(move || {
            let mut keys = [0; KEYS_BYTES_MAX];
            while let Ok(bytes @ 1..) = io::stdin().read(&mut keys)
                && sender.send(keys[..bytes].to_vec()).is_ok()
            {}
        })?;
        Ok(Keys {
            typed,
            ticks: 0,
            _raw: RawMode::begin()?,
        })
    }

    /// The answer to the guest. Waits for as long as it takes if the shell is at its prompt.
    pub fn next(&mut self, is_idle: bool, stop: &Stop) -> Vec<u8> {
        self.ticks += 1;
        loop {
            match self.typed.recv_timeout(TICK) {
                Ok(keys) => return [vec![0], keys].concat(),
                Err(RecvTimeoutError::Timeout) if is_idle && !stop.is_requested() => {}
                Err(RecvTimeoutError::Disconnected)
                    if is_idle || self.ticks.is_multiple_of(END_EVERY_TICKS) =>
                {
                    return vec![0, CTRL_D];
                }
                Err(_) => return vec![0],
            }
        }
    }
}
