//! Carries a container's output to its log file.
//!
//! Images often write to `/dev/stdout` by name. If that were the file itself, opening it would
//! truncate the log, and other users could not open it at all.

use std::fs::File;
use std::io::{self, PipeWriter, Read, Write};
use std::sync::mpsc::{self, Receiver};
use std::thread;
use std::time::Duration;

use nix::sys::stat::{Mode, fchmod};

/// How long to wait for the rest of the output. A process outside the tree may hold the pipe open.
const DRAIN_TIME_MAX: Duration = Duration::from_secs(2);

/// Its channel closes when all output is in the file.
#[derive(Debug)]
pub(super) struct LogPipe(Receiver<()>);

impl LogPipe {
    pub(super) fn to(log: File) -> io::Result<(LogPipe, PipeWriter)> {
        let (output, input) = io::pipe()?;
        fchmod(&input, Mode::from_bits_truncate(0o666))?;
        Ok((LogPipe::between(output, log)?, input))
    }

    pub(super) fn between(
        mut output: impl Read + Send + 'static,
        mut log: File,
    ) -> io::Result<LogPipe> {
        let (copying, done) = mpsc::channel();
        let copy = move || {
            let _copying = copying;
            let mut buffer = vec![0; 1 << 16];
            loop {
                match output.read(&mut buffer) {
                    // Keep reading if the disk is full, or the container would block.
                    Ok(length @ 1..) => drop(log.write_all(&buffer[..length])),
                    Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                    _ => break,
                }
            }
        };
        thread::Builder::new().name("log".to_owned()).spawn(copy)?;
        Ok(LogPipe(done))
    }

    /// Waits until the output of processes that have ended is in the file.
    pub(super) fn finish(self) {
        let _ = self.0.recv_timeout(DRAIN_TIME_MAX);
    }
}
