//! The files through which programs that use an Antithesis SDK reach faultbench.
//!
//! `library` stands in for the SDKs' native library. What programs write is read by `served`, or by
//! `polled` on a host without FUSE.

mod beside;
pub mod library;
mod polled;
mod served;

use std::io;
use std::path::{Path, PathBuf};

use crate::runner::sdk::Stream;
pub use beside::Beside;
pub use polled::FILE_BYTES_MAX;
use polled::Polled;
use served::Served;

/// An existing file that programs write lines to.
pub struct Output {
    pub path: PathBuf,
    pub stream: Box<dyn Fn() -> Stream + Send + Sync>,
}

/// Reads outputs until it is dropped.
pub struct Reader {
    _served: Option<Served>,
    polled: Option<Polled>,
}

impl Reader {
    /// `scratch` is a free path for a directory.
    pub fn start(outputs: Vec<Output>, scratch: &Path) -> io::Result<Reader> {
        let outputs = outputs.into();
        let served = Served::mount(&outputs, scratch)
            .inspect_err(|error| tracing::info!("polling the SDKs' output: no FUSE: {error}"));
        let polled = served.is_err().then(|| Polled::start(&outputs));
        Ok(Reader {
            _served: served.ok(),
            polled: polled.transpose()?,
        })
    }

    /// Returns once all that was written so far has been read.
    pub fn catch_up(&self) {
        self.polled.iter().for_each(Polled::look);
    }
}

/// Without namespaces, a mount would be visible on the host.
fn check_own_mounts() -> io::Result<()> {
    match std::env::var_os(super::mark::RUN) {
        Some(_) => Err(io::Error::other("the run has no namespaces")),
        None => Ok(()),
    }
}
