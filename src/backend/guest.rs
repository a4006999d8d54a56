//! The backend for virtual time: boots a guest kernel, follows its progress, and collects the
//! result. The history is checked on the host, because the checkers' time limits are in real time.

mod exchange;
pub mod inside;
mod search_path;

use std::error::Error;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{env, mem};

use faultbench_checkers::history::events::Phase;
use sha2::{Digest, Sha256};

use super::lifecycle::{Recorded, Running};
use super::local::Local;
use super::{Backend, Options, RunError, Twice};
use crate::backend::outcome::FinishedRun;
use crate::host::fabric::FabricChoice;
use crate::host::uml::{self, Guest, init::SHARED};
use crate::plan::virtual_time::{UNSUPPORTED, VirtualTime};
use crate::plan::{Plan, Setting};
use crate::runner::Progress;
use crate::runner::stop::Stop;
use crate::verdict::results::{Results, VirtualRun};
use crate::verdict::run_dir::RunDir;
use exchange::{EVENTS, Event, JOB, Job, PLAN, STDERR, STOP};

/// A guest is killed if its clock stands still for this much real time.
pub const STALL_MAX: Duration = Duration::from_secs(300);
/// The same limit after an interrupt, which a stalled guest cannot notice.
const STALL_WHEN_STOPPING_MAX: Duration = Duration::from_secs(30);
const POLL_EVERY: Duration = Duration::from_millis(50);
/// The guest inherits only these environment variables, so that runs do not depend on the shell.
const INHERITED: [&str; 4] = ["HOME", "JAVA_HOME", "LD_LIBRARY_PATH", "PYTHONPATH"];
const KERNEL_LOG: &str = "kernel.log";
/// The number of lines of the kernel's log to quote in an error.
const LOG_LINES_SHOWN: usize = 12;

type Fallible<T> = Result<T, Box<dyn Error>>;

/// The path of the kernel, or advice on how to get one.
pub fn kernel() -> Result<PathBuf, String> {
    uml::find_kernel().map_err(|missing| format!("{missing}; {}", uml::HOW_TO_GET))
}

pub struct GuestKernel;

impl Backend for GuestKernel {
    fn name(&self) -> &'static str {
        "guest kernel"
    }

    fn takes(&self, setting: &Setting) -> bool {
        setting.virtual_time.is_some()
    }

    fn refusal(&self, family: &str) -> Option<String> {
        UNSUPPORTED.contains(&family).then(|| {
            format!(
                "the {family} fault does not work with --virtual, because computing takes no \
                 virtual time; use the pause fault instead"
            )
        })
    }

    fn repeats(&self) -> bool {
        true
    }

    fn has_events(&self) -> bool {
        true
    }

    fn has_packets(&self) -> bool {
        true
    }

    fn why_not_kept(&self) -> Option<String> {
        let why = "--keep-running does not work with --virtual; to enter a node, use \
                   `faultbench replay RUN --at TIME --shell NODE`";
        Some(why.to_owned())
    }

    fn check_fabric(&self, fabric: &FabricChoice) -> Result<(), RunError> {
        let problem = || RunError::Refused("--virtual supports only --fabric user".to_owned());
        let is_supported = fabric.backend.is_in_user_space();
        is_supported.then_some(()).ok_or_else(problem)
    }

    fn check(&self, plan: &Plan) -> Result<(), RunError> {
        Local.check(plan)?;
        kernel().map(drop).map_err(RunError::Refused)
    }

    fn record(&self, run: &mut Running<'_>) -> Result<Recorded, RunError> {
        let kernel = Kernel::for_run(&mut run.plan.setting)?;
        let dir = run.dir()?;
        let (ran, virtual_run) = kernel.drive(run.take_plan(), &dir, run.options, run.stop)?;
        let amend = move |results: &mut Results| {
            results.warnings.extend(kernel.warnings(&virtual_run, &dir));
            results.virtual_time = Some(virtual_run);
            Ok(())
        };
        Ok(Recorded {
            amend: Box::new(amend),
            ..ran.into()
        })
    }
}

struct Kernel {
    path: PathBuf,
    hash: String,
    seed: u64,
    /// On a replay, the hash of the kernel that the original run used.
    previous: Option<String>,
}

impl Kernel {
    /// Finds the kernel and records its hash in the setting.
    fn for_run(setting: &mut Setting) -> Result<Kernel, String> {
        let virtual_time = setting.virtual_time.get_or_insert_default();
        let path = kernel()?;
        let hash = sha256(&path)?;
        Ok(Kernel {
            previous: virtual_time.kernel.replace(hash.clone()),
            seed: virtual_time.kernel_seed.unwrap_or(setting.seed),
            path,
            hash,
        })
    }

    fn drive(
        &self,
        mut plan: Plan,
        run: &RunDir,
        options: &Options,
        stop: &Stop,
    ) -> Result<(FinishedRun, VirtualRun), String> {
        // A run and its replay must give the guest the same input, so clear the fields that differ.
        plan.setting.asked.clear();
        plan.setting.virtual_time = Some(VirtualTime::default());
        let once = |run: &RunDir| {
            let ran = self.run_guest(&plan, run, options, stop);
            // Leftover files do no harm.
            let _ = fs::remove_dir_all(exchange::dir(run));
            let ran = ran.map_err(|error| format!("the run in virtual time failed: {error}"))?;
            sha256(&run.history()).map(|history| (ran, history))
        };
        let (mut ran, history) = once(run)?;
        let mut repeatable = None;
        // Do not repeat a run that made no calls: two empty histories would prove nothing.
        if options.twice == Twice::Always && ran.facts.first_op.is_some() && !ran.facts.interrupted
        {
            let (again, second) = once(&second_run(run))?;
            ran.facts.interrupted = again.facts.interrupted;
            repeatable = (!again.facts.interrupted).then_some(second == history);
            if repeatable != Some(false) {
                let _ = fs::remove_dir_all(second_run(run).path());
            }
        }
        let log = text(&run.path().join(KERNEL_LOG));
        let virtual_run = VirtualRun {
            kernel: self.hash.clone(),
            kernel_seed: self.seed,
            history,
            preempted: uml::preempted(&log).map(str::to_owned).collect(),
            repeatable,
        };
        Ok((ran, virtual_run))
    }

    fn run_guest(
        &self,
        plan: &Plan,
        run: &RunDir,
        options: &Options,
        stop: &Stop,
    ) -> Fallible<FinishedRun> {
        let exchange = exchange::dir(run);
        fs::create_dir_all(&exchange)?;
        let inherited = |name: &&str| Some((name.to_string(), env::var(name).ok()?));
        let path = search_path::normalized(&env::var_os("PATH").unwrap_or_default());
        let has_images = !plan.setting.images.is_empty();
        let store = has_images.then(super::images::store).transpose()?;
        let target = crate::targets::build(&plan.setting)?;
        // The guest reads the compose file again, and must get the same result.
        let composed = target.description.composed.iter();
        let env = composed.flat_map(|compose| compose.environment.clone());
        let env = env.chain(INHERITED.iter().filter_map(inherited));
        let job = Job {
            program: env::current_exe()?,
            env: env.chain([("PATH".to_owned(), path)]).collect(),
            found: target.found_programs(),
            images: store.map(|store| store.dir().to_owned()),
            keep_data: options.keep_data,
            capture: options.capture,
            capture_mode: options.capture_mode,
        };
        fs::write(exchange.join(JOB), serde_json::to_vec(&job)?)?;
        fs::write(exchange.join(EVENTS), "")?;
        plan.save(&exchange.join(PLAN))?;
        let log = run.path().join(KERNEL_LOG);
        let guest = Guest::boot(&self.path, self.seed, &exchange, File::create(&log)?)
            .map_err(|error| format!("cannot start {}: {error}", self.path.display()))?;
        let Some(mut ran) = follow(guest, run, &*(options.progress)(), stop)? else {
            let output = text(&log) + &text(&exchange.join(STDERR));
            let lines: Vec<&str> = output.lines().collect();
            let end = lines[lines.len().saturating_sub(LOG_LINES_SHOWN)..].join("\n  ");
            let (kernel, log) = (self.path.display(), log.display());
            return Err(format!("{kernel} ended without a result; see {log}\n  {end}").into());
        };
        ran.facts.first_op = ran
            .times
            .first_op
            .map(|ms| options.started + Duration::from_millis(ms));
        if uml::ran_out_of_memory(&text(&log)) {
            ran.harness.push(format!(
                "the guest ran out of memory; use fewer nodes or smaller caches; see {}",
                log.display()
            ));
        }
        Ok(ran)
    }

    /// Warnings that the run may not be repeatable.
    fn warnings(&self, virtual_run: &VirtualRun, run: &RunDir) -> Vec<String> {
        let other = self
            .previous
            .iter()
            .filter(|previous| **previous != self.hash);
        let other = other.map(|previous| {
            format!(
                "this plan was run with kernel {previous:.12}, but the current kernel is {:.12}, \
                 so the history may differ",
                self.hash
            )
        });
        let preempted = virtual_run.preempted.iter().map(|program| {
            format!(
                "{program} computed for a second without a system call, so the kernel interrupted \
                 it; this run may not repeat exactly"
            )
        });
        let differs = (virtual_run.repeatable == Some(false)).then(|| {
            let second = second_run(run).history();
            let (one, other) = (text(&run.history()), text(&second));
            let same = one
                .lines()
                .zip(other.lines())
                .take_while(|(one, other)| one == other);
            format!(
                "not repeatable: the second run's history first differs at line {}; see {}",
                same.count() + 1,
                second.display()
            )
        });
        other.chain(preempted).chain(differs).collect()
    }
}

/// Relays progress and interrupts until the guest ends. Returns `None` if the guest sent no result.
fn follow(
    mut guest: Guest,
    run: &RunDir,
    progress: &dyn Progress,
    stop: &Stop,
) -> Fallible<Option<FinishedRun>> {
    let exchange = exchange::dir(run);
    let mut events = BufReader::new(File::open(exchange.join(EVENTS))?);
    // Events contain guest paths. Replace those with host paths, escaped for JSON.
    let quoted = serde_json::to_string(&run.path().to_string_lossy())?;
    let host_path = &quoted[1..quoted.len() - 1];
    let (mut line, mut finished) = (Vec::new(), None);
    let (mut stalled, mut is_stopping) = (Duration::ZERO, false);
    while stalled < if is_stopping { STALL_WHEN_STOPPING_MAX } else { STALL_MAX } {
        let has_ended = guest.exit_status()?.is_some();
        while events.read_until(b'\n', &mut line)? > 0 && line.ends_with(b"\n") {
            let event = String::from_utf8(mem::take(&mut line))?.replace(SHARED, host_path);
            match serde_json::from_str(&event)? {
                Event::Heartbeat => stalled = Duration::ZERO,
                Event::Phase(name) => progress.phase(Phase::from_name(&name).ok_or(name)?),
                Event::Load(load) => progress.load(load),
                Event::Fault(text) => progress.fault(&text),
                Event::Waiting(text) => progress.waiting(&text),
                Event::Finished(ran) => finished = Some(*ran),
                Event::Failed(problem) => return Err(problem.into()),
            }
        }
        if has_ended {
            if let Some(ran) = &mut finished {
                ran.facts.interrupted |= stop.is_requested();
            }
            return Ok(finished);
        }
        if stop.is_requested() && !mem::replace(&mut is_stopping, true) {
            fs::write(exchange.join(STOP), "")?;
        }
        std::thread::sleep(POLL_EVERY);
        stalled += POLL_EVERY;
    }
    Err(format!(
        "the guest's clock stood still for {stalled:.0?}, probably because a node is in an endless \
         loop; try the run without --virtual"
    )
    .into())
}

fn second_run(run: &RunDir) -> RunDir {
    RunDir::open(&run.path().join("second-run"))
}

/// The contents of a file; empty if the guest did not create the file.
fn text(path: &Path) -> String {
    String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).into_owned()
}

fn sha256(path: &Path) -> Result<String, String> {
    let mut hasher = Sha256::new();
    let read = File::open(path).and_then(|mut file| io::copy(&mut file, &mut hasher));
    read.map_err(|error| format!("cannot read {}: {error}", path.display()))?;
    Ok(format!("{:x}", hasher.finalize()))
}
