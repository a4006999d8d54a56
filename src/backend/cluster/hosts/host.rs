//! Runs commands on one host. Every command and its answer go to the run's log.

use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::task::block_in_place;

use super::lock;
use super::shell::{Output, Shell};
use crate::backend::cluster::log;
use crate::targets::NodeCommand;
use crate::text::log::COMMANDS;
use crate::text::shell::quote;
use crate::topology::node::NodeId;

const FUNCTIONS: &str = include_str!("functions.sh");

/// The time limit for opening a shell, and for a command that does not wait for anything.
pub const ANSWER_WITHIN: Duration = Duration::from_secs(15);
/// After a host fails to answer, commands fail fast for this long rather than each timing out.
const RETRY_AFTER: Duration = Duration::from_secs(2);

pub struct Host {
    pub node: NodeId,
    pub name: String,
    /// The name of its node, such as `n1` or `db-1`.
    pub node_name: String,
    opener: NodeCommand,
    definitions: String,
    /// Shells that are free for reuse. Concurrent commands each get their own shell, so that a slow
    /// hook cannot delay a fault.
    idle: Mutex<Vec<Shell>>,
    /// Counts the calls to [`Host::disconnect`]. A shell that was busy during one is not reused.
    disconnects: AtomicU64,
    last_failure: Mutex<Option<(Instant, String)>>,
}

impl Host {
    /// Connects lazily: `opener` opens a root shell on the host when the first command is sent.
    pub fn new(node: NodeId, name: &str, opener: NodeCommand, run: &str, port: u16) -> Host {
        let functions = quote(&format!("fb_run={run} fb_port={port}\n{FUNCTIONS}"));
        Host {
            node,
            name: name.to_owned(),
            node_name: node.to_string(),
            opener,
            definitions: format!("fb_functions={functions}; eval \"$fb_functions\""),
            idle: Mutex::default(),
            disconnects: AtomicU64::new(0),
            last_failure: Mutex::default(),
        }
    }

    /// Runs a shell script as root. Fails only if the host does not answer, in which case the
    /// script may or may not have run.
    pub fn run(&self, script: &str, within: Duration) -> Result<Output, String> {
        if let Some((at, failure)) = &*lock(&self.last_failure)
            && at.elapsed() < RETRY_AFTER
        {
            return Err(failure.clone());
        }
        tracing::info!(target: COMMANDS, host = self.name, script, "sent");
        let answer = block_in_place(|| {
            let before = self.disconnects.load(Ordering::SeqCst);
            let mut shell = self.shell()?;
            let output = shell.run(script, within)?;
            let mut idle = lock(&self.idle);
            idle.extend((self.disconnects.load(Ordering::SeqCst) == before).then_some(shell));
            Ok(output)
        });
        tracing::info!(target: COMMANDS, host = self.name, ?answer, "received");
        answer.map_err(|problem: String| {
            let failure = format!("{self}: {problem}");
            self.disconnect();
            *lock(&self.last_failure) = Some((Instant::now(), failure.clone()));
            failure
        })
    }

    /// Runs a quick script that must succeed, and returns its trimmed stdout.
    pub fn ask(&self, script: &str) -> Result<String, String> {
        self.stdout_of(self.run(script, ANSWER_WITHIN)?)
    }

    /// Returns a command's trimmed stdout, or an error that quotes the output if it failed.
    pub fn stdout_of(&self, output: Output) -> Result<String, String> {
        let Output {
            status,
            stdout,
            stderr,
        } = output;
        if status == 0 {
            return Ok(stdout.trim().to_owned());
        }
        let excerpt = log::excerpt(&[if stderr.is_empty() { stdout } else { stderr }]);
        Err(format!(
            "{self}: a command exited with code {status}{excerpt}"
        ))
    }

    /// Closes the idle shells. The next command opens a new shell.
    pub fn disconnect(&self) {
        let mut idle = lock(&self.idle);
        self.disconnects.fetch_add(1, Ordering::SeqCst);
        idle.clear();
    }

    fn shell(&self) -> Result<Shell, String> {
        while let Some(mut shell) = lock(&self.idle).pop() {
            if shell.is_open() {
                return Ok(shell);
            }
        }
        Shell::open(&self.opener, &self.definitions, ANSWER_WITHIN)
    }
}

impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.name, self.node_name)
    }
}

/// Runs `work` for all hosts in parallel. The error has one line for each host that failed.
pub fn on_each<T: Send>(
    hosts: &[Host],
    work: impl Fn(&Host) -> Result<T, String> + Sync,
) -> Result<Vec<T>, String> {
    let results: Vec<_> = block_in_place(|| {
        std::thread::scope(|scope| {
            let threads: Vec<_> = hosts
                .iter()
                .map(|host| scope.spawn(|| work(host)))
                .collect();
            let joined = threads.into_iter().map(|thread| thread.join());
            joined
                .map(|result| result.expect("work on a host does not panic"))
                .collect()
        })
    });
    let failures: Vec<_> = results
        .iter()
        .filter_map(|r| r.as_ref().err().cloned())
        .collect();
    if failures.is_empty() {
        results.into_iter().collect()
    } else {
        Err(failures.join("\n"))
    }
}
