//! Logs to standard error at the requested level, and to the run's log file at debug level.

use std::env;
use std::fs::File;
use std::io::{self, Write};
use std::path::Path;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use tracing_subscriber::Layer;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;

use super::secret::echoes::Masking;

/// The current run's log file. Output is discarded until the first run starts.
#[derive(Clone, Default)]
pub struct RunLog(Arc<Mutex<Option<File>>>);

impl RunLog {
    /// Redirects further output to a new file.
    pub fn switch_to(&self, path: &Path) -> io::Result<()> {
        let file = File::create(path)?;
        *self.0.lock() = Some(file);
        Ok(())
    }
}

impl Write for RunLog {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match &mut *self.0.lock() {
            Some(file) => Masking::new(file).write(bytes),
            None => Ok(bytes.len()),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl<'a> MakeWriter<'a> for RunLog {
    type Writer = RunLog;

    fn make_writer(&'a self) -> RunLog {
        self.clone()
    }
}

/// The target of the commands that are sent to hosts. A level below `info` would not do, because
/// the default build leaves those out.
#[cfg(can_run)]
pub(crate) const COMMANDS: &str = "commands";

/// Starts logging. `RUST_LOG` sets the level for standard error. Without `RUST_LOG`, `verbose` sets
/// the level: 0 shows warnings, 1 adds run events, and 2 or more adds the commands for hosts.
/// Later calls return the first log.
pub fn init(verbose: u8) -> RunLog {
    static LOG: OnceLock<RunLog> = OnceLock::new();
    LOG.get_or_init(|| start(verbose, "")).clone()
}

/// Starts logging in a worker. It does not warn of crashes as they happen, because the reader could
/// not tell in which run they are. Its result has them.
pub fn init_worker(verbose: u8) -> RunLog {
    let quieter = ",faultbench::backend::cluster::exits=off";
    start(verbose, if verbose == 0 { quieter } else { "" })
}

fn start(verbose: u8, more_levels: &str) -> RunLog {
    // Silence fuser, which logs every unimplemented call and every call aborted by a power cut.
    let level = match verbose {
        0 => "warn,fuser=off",
        1 => "faultbench=info,warn,fuser=off",
        _ => "faultbench=debug,info,fuser=off",
    };
    let log = RunLog::default();
    let terminal = tracing_subscriber::fmt::layer()
        .with_writer(|| Masking::new(io::stderr()))
        .with_ansi(colours())
        .with_filter(env_filter_or(&format!("{level}{more_levels}")));
    let file = tracing_subscriber::fmt::layer()
        .with_writer(log.clone())
        .with_ansi(false)
        .with_filter(targets("faultbench=debug,info"));
    tracing_subscriber::registry()
        .with(terminal)
        .with(file)
        .init();
    log
}

/// Starts logging in a node process, whose standard error is a log file.
pub fn init_node() {
    let lines = tracing_subscriber::fmt::layer()
        .with_writer(io::stderr)
        .with_ansi(false)
        .with_filter(env_filter_or("info"));
    tracing_subscriber::registry().with(lines).init();
}

/// Parses `RUST_LOG` (such as `warn,faultbench=debug`), falling back to `default`.
fn env_filter_or(default: &str) -> Targets {
    let Ok(asked) = env::var("RUST_LOG") else {
        return targets(default);
    };
    asked.parse().unwrap_or_else(|problem| {
        errln!("ignoring RUST_LOG: {problem}; expected a value like `warn,faultbench=debug`");
        targets(default)
    })
}

fn targets(text: &str) -> Targets {
    text.parse().expect("the built-in filter is valid")
}

/// Whether standard error is a terminal and `NO_COLOR` is unset.
fn colours() -> bool {
    anstream::AutoStream::choice(&io::stderr()) != anstream::ColorChoice::Never
}
