//! Follows a running guest from the host: relays its progress, and passes on interrupts.

use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::mem;
use std::time::{Duration, Instant};

use faultbench_checkers::history::events::Phase;

use super::exchange::{self, EVENTS, Event, KERNEL_LOG, STDERR, STOP};
use super::{Fallible, STALL_MAX, text};
use crate::backend::outcome::FinishedRun;
use crate::host::uml::init::SHARED;
use crate::host::uml::{Guest, Heard};
use crate::runner::stop::Stop;
use crate::runner::{LoadSoFar, Progress, Silent};
use crate::text::json;
use crate::verdict::run_dir::RunDir;

/// The limit in place of [`STALL_MAX`] after an interrupt, which a stalled guest cannot notice.
const STALL_WHEN_STOPPING_MAX: Duration = Duration::from_secs(30);
const POLL_EVERY: Duration = Duration::from_millis(50);
/// The number of lines of the kernel's log to quote in an error.
const LOG_LINES_SHOWN: usize = 12;

pub struct Follower<'a> {
    pub guest: Guest,
    /// The plan's time limit, which the guest does not know.
    pub time_limit: Duration,
    run: &'a RunDir,
    events: BufReader<File>,
    line: Vec<u8>,
    finished: Option<Box<FinishedRun>>,
}

pub enum Followed {
    Finished(Box<FinishedRun>),
    /// The guest ended without a result. This is the end of its output.
    Failed(String),
    /// See [`Heard::Stopped`].
    Stopped,
    Message(Vec<u8>),
    Abandoned,
}

impl<'a> Follower<'a> {
    pub fn new(guest: Guest, run: &'a RunDir) -> Fallible<Self> {
        Ok(Follower {
            events: BufReader::new(File::open(exchange::dir(run).join(EVENTS))?),
            guest,
            time_limit: Duration::ZERO,
            run,
            line: Vec::new(),
            finished: None,
        })
    }

    /// Follows until there is something to return. `stop` ends the load early.
    pub fn follow(
        &mut self,
        progress: Option<&dyn Progress>,
        stop: Option<&Stop>,
        abandoned: &Stop,
    ) -> Fallible<Followed> {
        let (mut stalled, mut is_stopping) = (Duration::ZERO, false);
        let must_stop = || stop.is_some_and(Stop::is_requested);
        while stalled < if is_stopping { STALL_WHEN_STOPPING_MAX } else { STALL_MAX } {
            let since = Instant::now();
            let heard = self.guest.listen(POLL_EVERY)?;
            // This process may have been suspended, and the guest with it.
            stalled += since.elapsed().min(POLL_EVERY);
            if self.relay(progress.unwrap_or(&Silent))? {
                stalled = Duration::ZERO;
            }
            match (heard, self.finished.as_ref()) {
                _ if abandoned.is_requested() => return Ok(Followed::Abandoned),
                (Heard::Nothing, _) => {}
                (Heard::Stopped, _) => return Ok(Followed::Stopped),
                (Heard::Message(message), _) => return Ok(Followed::Message(message)),
                (Heard::Ended, None) => return Ok(Followed::Failed(self.last_output())),
                (Heard::Ended, Some(_)) => {
                    return Ok(Followed::Finished(
                        self.finished.take().expect("it is there"),
                    ));
                }
            }
            if must_stop() && !mem::replace(&mut is_stopping, true) {
                fs::write(exchange::dir(self.run).join(STOP), "")?;
            }
        }
        Err(format!(
            "the guest's clock stood still for {stalled:.0?}, probably because a node is in an \
             endless loop; try the run without --virtual"
        )
        .into())
    }

    /// Passes on the new events. Returns whether the guest's clock has advanced.
    fn relay(&mut self, progress: &dyn Progress) -> Fallible<bool> {
        // Events contain guest paths. Replace those with host paths, escaped for JSON.
        let quoted = serde_json::to_string(&self.run.path().to_string_lossy())?;
        let host_path = &quoted[1..quoted.len() - 1];
        let (limit, mut has_advanced) = (self.time_limit, false);
        while self.events.read_until(b'\n', &mut self.line)? > 0 && self.line.ends_with(b"\n") {
            let event = String::from_utf8(mem::take(&mut self.line))?.replace(SHARED, host_path);
            match json::from_str(&event)? {
                Event::Heartbeat => has_advanced = true,
                Event::Phase(name) => progress.phase(Phase::from_name(&name).ok_or(name)?),
                Event::Load(load) => progress.load(LoadSoFar { limit, ..load }),
                Event::Fault(text) => progress.fault(&text),
                Event::Waiting(text) => progress.waiting(&text),
                Event::Finished(ran) => self.finished = Some(ran),
                Event::Failed(problem) => return Err(problem.into()),
            }
        }
        Ok(has_advanced)
    }

    fn last_output(&self) -> String {
        let log = self.run.path().join(KERNEL_LOG);
        let output = text(&log) + &text(&exchange::dir(self.run).join(STDERR));
        let lines: Vec<&str> = output.lines().collect();
        let end = lines[lines.len().saturating_sub(LOG_LINES_SHOWN)..].join("\n  ");
        format!(
            "the kernel ended without a result; see {}\n  {end}",
            log.display()
        )
    }
}
