//! Messages from init to the outer process, sent over a pipe as JSON lines.

use std::io::{self, BufRead, Write};
use std::os::fd::OwnedFd;

use serde::{Deserialize, Serialize};

use crate::host::refused::Refused;
use crate::text::json;

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Report {
    /// The sandbox is set up and the controller is running.
    Ready,
    /// Setup failed, and init is exiting.
    Refused(Refused),
    /// The controller was killed by this signal, and init is exiting.
    ControllerKilled { signal: i32 },
}

impl Report {
    /// Ignores write errors: they occur only if the outer process is gone, so init is about to die.
    pub(super) fn send(&self, pipe: &OwnedFd) {
        let mut line = serde_json::to_vec(self).unwrap_or_default();
        line.push(b'\n');
        if let Ok(pipe) = pipe.try_clone() {
            let _ = std::fs::File::from(pipe).write_all(&line);
        }
    }

    /// Returns `None` at EOF.
    pub(super) fn receive(pipe: &mut impl BufRead) -> io::Result<Option<Report>> {
        let mut line = String::new();
        match pipe.read_line(&mut line)? {
            0 => Ok(None),
            _ => Ok(Some(json::from_str(&line)?)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_cross_a_pipe() {
        let (reader, writer) = nix::unistd::pipe().unwrap();
        Report::Ready.send(&writer);
        Report::ControllerKilled { signal: 9 }.send(&writer);
        drop(writer);
        let mut reader = io::BufReader::new(std::fs::File::from(reader));
        let mut next = || Report::receive(&mut reader).unwrap();
        assert_eq!(next(), Some(Report::Ready));
        assert_eq!(next(), Some(Report::ControllerKilled { signal: 9 }));
        assert_eq!(next(), None);
    }
}
