//! Reads the outputs as plain files.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::thread;
use std::time::Duration;

use parking_lot::Mutex;

use super::Output;
use crate::runner::sdk::Stream;

/// A file that grows beyond this size is emptied.
pub const FILE_BYTES_MAX: u64 = 64 << 20;
const POLL_EVERY: Duration = Duration::from_millis(10);
const ADVICE: &str = "use a host with namespaces and /dev/fuse, or --virtual";

/// Its thread ends soon after it is dropped.
pub(super) struct Polled(Arc<Mutex<Vec<Tail>>>);

struct Tail {
    path: PathBuf,
    read: u64,
    stream: Stream,
}

impl Polled {
    pub(super) fn start(outputs: &[Output]) -> io::Result<Polled> {
        let tail = |output: &Output| Tail {
            path: output.path.clone(),
            read: 0,
            stream: (output.stream)(),
        };
        let tails = Arc::new(Mutex::new(outputs.iter().map(tail).collect()));
        let shared = Arc::downgrade(&tails);
        let poll = move || {
            while Weak::upgrade(&shared).map(|it| Polled(it).look()).is_some() {
                thread::sleep(POLL_EVERY);
            }
        };
        thread::Builder::new().name("sdk".into()).spawn(poll)?;
        Ok(Polled(tails))
    }

    pub(super) fn look(&self) {
        for tail in self.0.lock().iter_mut() {
            if let Err(error) = tail.look() {
                let what = format!("has an output that cannot be read: {error}");
                tail.stream.lose("unreadable", &what);
            }
        }
    }
}

impl Tail {
    fn look(&mut self) -> io::Result<()> {
        let size = fs::metadata(&self.path)?.len();
        if size < self.read {
            self.start_again("truncated the SDK's output, as each Go program does");
        }
        if size == self.read {
            return Ok(());
        }
        let file = File::options().read(true).write(true).open(&self.path)?;
        let mut buffer = vec![0; 1 << 16];
        while self.read < size.min(FILE_BYTES_MAX)
            && let length @ 1.. = file.read_at(&mut buffer, self.read)?
        {
            self.stream.push(&buffer[..length]);
            self.read += length as u64;
        }
        self.stream.flush();
        if size > FILE_BYTES_MAX {
            file.set_len(0)?;
            let limit = FILE_BYTES_MAX >> 20;
            self.start_again(&format!("wrote over {limit} MiB to the SDK's output"));
        }
        Ok(())
    }

    fn start_again(&mut self, why: &str) {
        self.stream.lose("emptied", &format!("{why}; {ADVICE}"));
        self.stream.end_line();
        self.read = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::runner::sdk::tests::{line, recorded};

    #[test]
    fn a_truncated_output_is_reported_and_read_again() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let events = recorded(|stream| {
            let (path, read) = (file.path().to_owned(), 0);
            let mut tail = Tail { path, read, stream };
            for message in ["longer", "short"] {
                fs::write(file.path(), line(message, false)).unwrap();
                tail.look().unwrap();
            }
        });
        assert_eq!(events[0]["message"], "longer");
        assert_eq!(events[1]["is_loss"], true);
        assert_eq!(events[2]["message"], "short");
    }
}
