//! Replays a run up to some moment, stops its plan there, and looks at its nodes.
//!
//! The replay is a copy in a temporary directory, so nothing that happens in it changes the run.
//! The guest's side is the [`agent`].

pub(super) mod agent;
mod keys;
mod message;

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::follow::{Followed, Follower};
use super::start::Start;
use super::steps::Script;
use super::{Fallible, Kernel};
use crate::backend::{self, Options, RunError};
use crate::host::claim::Claim;
use crate::plan::Plan;
use crate::runner::stop::Stop;
use crate::verdict::logs::Logs;
use crate::verdict::run_dir::RunDir;
use keys::Keys;
pub use message::{Action, Look};
use message::{CORES, FromGuest};

pub struct Visit<'a> {
    pub plan: Plan,
    /// On the history's clock.
    pub at: Duration,
    pub looks: Vec<Look>,
    /// The run that the replay must agree with.
    pub original: Option<&'a RunDir>,
    /// The directory that gets the core dumps.
    pub cores: &'a Path,
}

/// What the looks have left, besides their output.
#[derive(Default)]
pub struct Seen {
    /// The exit code of the last command that failed.
    pub code: i32,
    /// What the signalled node has logged since.
    pub lines: Vec<String>,
    pub cores: Vec<PathBuf>,
}

impl Visit<'_> {
    /// Commands write to this process's standard output and error.
    pub fn carry_out(mut self, options: &Options, stop: &Stop) -> Result<Seen, RunError> {
        backend::check(&self.plan)?;
        backend::images::pin(&mut self.plan.setting).map_err(RunError::Refused)?;
        let kernel = Kernel::for_run(&mut self.plan).map_err(RunError::Harness)?;
        let dir = Claim::new_dir(&std::env::temp_dir(), "faultbench-replay");
        let dir = dir.map_err(RunError::harness("cannot create a temporary directory"))?;
        let visited = self.visit(&kernel, &RunDir::open(dir.path()), options, stop);
        visited.map_err(RunError::harness("the replay in virtual time failed"))?
    }

    fn visit(
        &self,
        kernel: &Kernel,
        copy: &RunDir,
        options: &Options,
        stop: &Stop,
    ) -> Fallible<Result<Seen, RunError>> {
        let mut start = Start::of(kernel.path.clone(), kernel.seed, &self.plan, options)?;
        start.watch.look_at = Some(self.at);
        let guest = start.boot(copy, &Script::of(&self.plan).whole_text())?;
        let mut progress = Some((options.progress)());
        let mut follower = Follower::new(guest, copy)?;
        follower.time_limit = self.plan.setting.time_limit();
        let (mut looks, mut seen, mut keys) = (self.looks.iter(), Seen::default(), None);
        // A guest that ends before it has reported the last look has failed.
        let mut is_done = false;
        let refused = |problem: String| Ok(Err(RunError::Refused(problem)));
        loop {
            let message = match follower.follow(progress.as_deref(), None, stop)? {
                Followed::Message(message) => message,
                Followed::Failed(_) if is_done => break,
                Followed::Failed(output) => return Err(output.into()),
                Followed::Finished(_) => {
                    return refused(format!("the run ends before {:?}; lower --at", self.at));
                }
                Followed::Stopped | Followed::Abandoned => return Err("it was interrupted".into()),
            };
            match FromGuest::read(&message)? {
                FromGuest::Ready(last) => {
                    keys = None;
                    if progress.take().is_some()
                        && let Some(problem) = self.difference(copy)?
                    {
                        return refused(problem);
                    }
                    match last {
                        Ok(0) => {}
                        Ok(code) => seen.code = code,
                        Err(problem) => return refused(format!("at {:?}, {problem}", self.at)),
                    }
                    let look = looks.next();
                    is_done = look.is_none();
                    if look.is_some_and(|look| matches!(look.action, Action::Shell { .. })) {
                        keys = Some(Keys::begin()?);
                    }
                    follower.guest.send(&serde_json::to_vec(&look)?)?;
                }
                FromGuest::Output(bytes) => pass_on(io::stdout(), bytes)?,
                FromGuest::Errors(bytes) => pass_on(io::stderr(), bytes)?,
                FromGuest::WantsKeys { is_idle } => {
                    let keys = keys.as_mut().ok_or("the guest has no shell")?;
                    follower.guest.send(&keys.next(is_idle, stop))?;
                }
            }
        }
        self.collect(copy, &mut seen)?;
        Ok(Ok(seen))
    }

    /// Says where the replay has left the original's history, if it has.
    fn difference(&self, copy: &RunDir) -> io::Result<Option<String>> {
        let Some(original) = self.original else {
            return Ok(None);
        };
        let lines = |run: &RunDir| {
            File::open(run.history()).map(|file| BufReader::new(file).lines().map_while(Result::ok))
        };
        let line = (lines(copy)?.zip(lines(original)?)).position(|(one, other)| one != other);
        let path = original.path().display();
        Ok(line.map(|line| {
            format!(
                "{path} does not repeat: the replay differs from line {} of its history, as it does \
                 after a change of faultbench, the kernel or the target. Make a new run with \
                 `faultbench replay {path} --twice`",
                line + 1
            )
        }))
    }

    /// Takes the log lines and the core dumps out of the copy.
    fn collect(&self, copy: &RunDir, seen: &mut Seen) -> Fallible<()> {
        let (topology, logs) = (self.plan.setting.topology(), Logs::open(copy));
        for look in &self.looks {
            let name = topology.name(look.node);
            if let Action::Signal(_) = look.action {
                let lines = logs.lines(self.at.as_nanos() as i64..=i64::MAX);
                let lines = lines.filter(|line| line.source.node == name);
                seen.lines.extend(lines.map(|line| line.text));
            }
            let cores = fs::read_dir(copy.path().join(CORES)).into_iter().flatten();
            for core in cores.filter(|_| look.action == Action::Core) {
                let (core, at) = (core?, self.at.as_secs_f64());
                let program = core.file_name().to_string_lossy().into_owned();
                let to = self.cores.join(format!("{name}-{at:.3}s-{program}"));
                let saved = agent::copy_sparse(&core.path(), &to);
                saved.map_err(|error| format!("cannot write {}: {error}", to.display()))?;
                seen.cores.push(to);
            }
        }
        seen.cores.sort();
        Ok(())
    }
}

fn pass_on(mut out: impl Write, bytes: &[u8]) -> io::Result<()> {
    match out.write_all(bytes).and_then(|()| out.flush()) {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        written => written,
    }
}
