//! Follows a job on a scheduler, and tells the user what becomes of it.

use std::collections::BTreeSet;
use std::thread::sleep;
use std::time::{Duration, Instant};

use crate::cli::{CommandResult, Failure, matrix};
use crate::series::gate::engine::submission::Submission;
use crate::series::gate::engine::{Engine, Fetched, Job, Progress};
use crate::series::gate::journal::Reader;
use crate::series::gate::shard::Shard;
use crate::series::record::Record;
use crate::text::clip::escaped;
use crate::text::names::counted;
use crate::verdict::Exit;

const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// How often to ask what keeps the job from its work. A job that cannot start twice in a row is
/// taken back.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(15);

/// How many polls of the scheduler may fail in a row before faultbench says so, and gives up.
const FAILED_POLLS_QUIET_MAX: u32 = 2;
const FAILED_POLLS_MAX: u32 = 60;

/// How often to try again for the results of a worker, once the job has ended.
const REREADS_MAX: u32 = 5;

/// The number of log lines to show for a worker that ended early.
const LOG_TAIL_LINES: usize = 5;

pub struct Running<'a> {
    engine: &'a dyn Engine,
    job: &'a Job,
    submission: Submission,
}

/// Tells the user what keeps a job from its work, and says each thing once.
#[derive(Default)]
struct Warnings {
    said: BTreeSet<String>,
    could_not_start: bool,
}

impl Warnings {
    fn say(&mut self, kind: &str, text: &str) {
        if self.said.insert(kind.to_owned()) {
            errln!("warning: {}", escaped(text));
        }
    }

    /// Fails with the cause if the job cannot start, and could not at the last look either.
    fn note(&mut self, progress: &Progress, is_over: bool) -> Result<(), String> {
        for obstacle in &progress.obstacles {
            let cause = obstacle.cause.trim_end_matches('.');
            let text = format!("{cause}. {}", obstacle.advice);
            match progress.cannot_start {
                true if obstacle.is_lasting && (self.could_not_start || is_over) => {
                    return Err(escaped(&text).to_string());
                }
                false if obstacle.is_lasting || !is_over => self.say(obstacle.advice, &text),
                _ => {}
            }
        }
        progress.losses.iter().for_each(|it| self.say(it, it));
        self.could_not_start = progress.cannot_start;
        Ok(())
    }
}

impl<'a> Running<'a> {
    pub fn submit(
        engine: &'a dyn Engine,
        described: &str,
        job: &'a Job,
    ) -> Result<Running<'a>, Failure> {
        let earlier = Submission::load(engine, job).filter(|it| !it.is_collected);
        let id = engine.submit(described).map_err(Failure::harness)?;
        if let Some(Submission { id, .. }) = earlier {
            errln!(
                "warning: without --resume, the results of the earlier job {id} are not collected. \
                 If it is still there, end it with `{}`",
                engine.cancel(&id)
            );
        }
        let running = Running {
            engine,
            job,
            submission: Submission::new(id, engine, job),
        };
        running.save(false).map(|()| running)
    }

    /// The earlier job, if nobody has followed it to its end. It may have ended since.
    pub fn earlier(engine: &'a dyn Engine, job: &'a Job) -> Result<Option<Running<'a>>, Failure> {
        let Some(submission) = Submission::load(engine, job).filter(|it| !it.is_collected) else {
            return Ok(None);
        };
        let options = submission.options.as_ref();
        if let Some(options) = options.filter(|it| job.options.as_ref() != Some(it)) {
            return Err(Failure::usage(format!(
                "the job {} was submitted with other options: {options}. Pass those to collect its \
                 results, or leave out --resume to start again",
                submission.id
            )));
        }
        let running = Running {
            engine,
            job,
            submission,
        };
        running.check_place().map(|()| Some(running))
    }

    /// Elsewhere the job would seem to have been deleted.
    fn check_place(&self) -> Result<(), Failure> {
        let Submission { id, place, .. } = &self.submission;
        match place.as_ref().zip(self.engine.place()) {
            Some((then, now)) if *then != now => Err(Failure::usage(format!(
                "the job {id} is in {then}, but you are now using {now}; switch back, and pass \
                 --resume"
            ))),
            _ => Ok(()),
        }
    }

    fn save(&self, is_collected: bool) -> Result<(), Failure> {
        let submission = Submission {
            is_collected,
            ..self.submission.clone()
        };
        let saved = submission.save(self.engine, self.job);
        saved.map_err(|error| matrix::broken(&self.job.folder, error))
    }

    pub fn shards(&self) -> usize {
        self.submission.shards
    }

    pub fn has_same_build(&self) -> bool {
        self.submission.has_build_of(self.job)
    }

    pub fn announce(&self) {
        let (id, name) = (&self.submission.id, self.engine.name());
        if self.engine.is_over(id).unwrap_or_default() {
            return errln!("job {id} on {name} has ended");
        }
        let shards = counted(self.shards(), "shard");
        let cancel = self.engine.cancel(id);
        errln!(
            "job {id} on {name} has {shards}. The job keeps running after Ctrl-C: \
             reattach with --resume, or cancel it with `{cancel}`"
        );
    }

    /// The exit code, given that of the results. A job does not pass for another build. Nor does
    /// one without a fixed number of runs, unless the results of every shard have arrived.
    pub fn exit(&self, of_results: Exit, is_open_ended: bool) -> CommandResult {
        let problem = match self.has_same_build() {
            true => self.lacking_results().filter(|_| is_open_ended),
            false => Some(
                "the image, a target file, its programs or a plan have changed since this job was \
                 submitted, so no pass counts. Submit another job"
                    .to_owned(),
            ),
        };
        match problem {
            Some(message) if of_results == Exit::Valid => {
                let exit = Exit::Coverage;
                return Err(Failure { exit, message });
            }
            Some(problem) => errln!("warning: {problem}"),
            None => {}
        }
        Ok(of_results)
    }

    fn lacking_results(&self) -> Option<String> {
        let id = &self.submission.id;
        let has_all = |it: &usize| self.engine.has_all_results(id, &self.job.folder, *it);
        let lacking = Vec::from_iter((1..=self.shards()).filter(|it| !has_all(it)));
        let first = lacking.first()?;
        let on_volume = self.job.resources.claim.as_ref().map(|claim| {
            format!(
                ". The volume claim {claim} has what it has found: mount it, and run `faultbench \
                 gate merge {id}-*/*` there"
            )
        });
        Some(format!(
            "results may be missing from {} of {}, such as shard {first}. It has not finished, or \
             its log was gone before it was read{}",
            lacking.len(),
            counted(self.shards(), "shard"),
            on_volume.unwrap_or_default()
        ))
    }

    /// Reports how many shards ended early. For the first such shard, prints the end of its log.
    pub fn report_incomplete_shards(&self, ended_early: impl Fn(&Shard) -> bool) {
        let early = Shard::all(self.shards()).filter(ended_early);
        let early: Vec<usize> = early.map(Shard::number).collect();
        let Some(&first) = early.first() else { return };
        let log = (self.engine).log(&self.submission.id, &self.job.folder, first);
        let log = log.unwrap_or_else(|problem| format!("(cannot read the log: {problem})"));
        let mut lines: Vec<&str> = log.lines().filter(|line| !line.is_empty()).collect();
        lines.dedup();
        if lines.is_empty() {
            lines.push("(empty)");
        }
        let last = &lines[lines.len().saturating_sub(LOG_TAIL_LINES)..];
        errln!(
            "faultbench: {} of {} ended early. Last output of shard {first}:\n  {}",
            early.len(),
            counted(self.shards(), "shard"),
            last.join("\n  ")
        );
    }

    /// Reads the workers' journals until the job ends.
    pub fn follow(&self, mut take: impl FnMut(Record)) -> Result<(), Failure> {
        let (id, folder) = (&self.submission.id, &self.job.folder);
        let (mut reader, mut warnings) = (Reader::new(folder), Warnings::default());
        let (mut failed_polls, mut rereads, mut looked) = (0, 0, Instant::now());
        loop {
            // Poll first and read afterwards. The reverse order could miss the job's last records.
            let polled = self.engine.is_over(id).and_then(|over| {
                let Fetched { notes, unread } = self.engine.fetch(id, self.job)?;
                notes.iter().for_each(|it| warnings.say(it, it));
                Ok((over, unread))
            });
            let records = reader.new_records();
            let records = records.map_err(|error| matrix::broken(folder, error))?;
            records.into_iter().for_each(&mut take);
            let is_over = matches!(polled, Ok((true, _)));
            if is_over || looked.elapsed() >= PROGRESS_INTERVAL {
                self.look(&mut warnings, is_over)?;
                looked = Instant::now();
            }
            match polled {
                Ok((true, unread)) if unread.is_empty() => return self.save(true),
                Ok((true, unread)) if rereads == REREADS_MAX => {
                    for problem in unread {
                        warnings.say(&problem, &format!("{problem}; --resume tries again"));
                    }
                    return Ok(());
                }
                Ok((_, unread)) => {
                    if let Some(problem) = unread.first().filter(|_| !is_over) {
                        warnings.say("unread", &format!("{problem}; trying again"));
                    }
                    rereads += u32::from(is_over);
                    failed_polls = 0;
                }
                Err(problem) if failed_polls == FAILED_POLLS_MAX => {
                    return Err(Failure::harness(format!(
                        "{problem}; use --resume to reattach"
                    )));
                }
                Err(problem) => {
                    if failed_polls == FAILED_POLLS_QUIET_MAX {
                        warnings.say(&problem, &format!("{problem}; trying again"));
                    }
                    failed_polls += 1;
                }
            }
            sleep(POLL_INTERVAL);
        }
    }

    /// Takes the job back if it cannot start.
    fn look(&self, warnings: &mut Warnings, is_over: bool) -> Result<(), Failure> {
        self.check_place()?;
        let progress = self.engine.progress(&self.submission.id);
        let Err(cause) = warnings.note(&progress.unwrap_or_default(), is_over) else {
            return Ok(());
        };
        let fate = self.engine.withdraw(&self.submission.id);
        self.save(true)?;
        let problem = format!("no worker can start: {cause}. {fate}");
        Err(Failure::usage(problem))
    }
}
