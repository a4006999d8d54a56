//! The backend for virtual time: boots a guest kernel, follows its progress, and collects the
//! result. The history is checked on the host, because the checkers' time limits are in real time.

mod exchange;
mod follow;
pub mod forks;
pub mod inside;
pub mod look;
mod search_path;
mod start;
mod steps;

use std::error::Error;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::time::Duration;

use super::lifecycle::{Recorded, Running};
use super::local::Local;
use super::{Backend, Options, RunError, Twice};
use crate::backend::outcome::FinishedRun;
use crate::host::fabric::FabricChoice;
use crate::host::uml::{self, records};
use crate::plan::virtual_time::UNSUPPORTED;
use crate::plan::{Plan, Setting};
use crate::runner::stop::{Stop, stop_pair};
use crate::text::digest::sha256_of_file;
use crate::verdict::results::{Results, VirtualRun};
use crate::verdict::run_dir::RunDir;
use exchange::KERNEL_LOG;
use follow::{Followed, Follower};
use forks::Forks;
use start::Start;
use steps::Script;

/// A guest is killed if its clock stands still for this much real time.
pub const STALL_MAX: Duration = Duration::from_secs(300);
/// The number of programs whose costs are logged.
const COSTS_SHOWN_MAX: usize = 8;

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
        if family == crate::faults::crash_states::FAMILY.name {
            return Some(format!("{family} runs only in real time; remove --virtual"));
        }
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

    fn forks(&self) -> bool {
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
        let problem =
            || RunError::Refused("--virtual supports only --network-mode user".to_owned());
        let is_supported = fabric.backend.is_in_user_space();
        is_supported.then_some(()).ok_or_else(problem)
    }

    fn check(&self, plan: &Plan) -> Result<(), RunError> {
        Local.check(plan)?;
        kernel().map(drop).map_err(RunError::Refused)
    }

    fn record(&self, run: &mut Running<'_>) -> Result<Recorded, RunError> {
        let kernel = Kernel::for_run(&mut run.plan).map_err(RunError::Harness)?;
        let dir = run.dir().map_err(RunError::Harness)?;
        let (ran, virtual_run) = kernel
            .drive(run.take_plan(), &dir, run.options, run.stop)
            .map_err(RunError::Harness)?;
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
    /// Finds the kernel, and records its hash and the nodes' devices in the plan.
    fn for_run(plan: &mut Plan) -> Result<Kernel, String> {
        static HASH: OnceLock<Result<String, String>> = OnceLock::new();
        let relayed = plan.relayed();
        let (devices, setting) = (plan.needs(), &mut plan.setting);
        let virtual_time = setting.virtual_time.get_or_insert_default();
        virtual_time.devices = devices;
        virtual_time.relayed = relayed;
        let path = kernel()?;
        let hash = HASH.get_or_init(|| sha256(&path)).clone()?;
        Ok(Kernel {
            previous: virtual_time.kernel.replace(hash.clone()),
            seed: virtual_time.kernel_seed.unwrap_or(setting.seed),
            path,
            hash,
        })
    }

    fn drive(
        &self,
        plan: Plan,
        run: &RunDir,
        options: &Options,
        stop: &Stop,
    ) -> Result<(FinishedRun, VirtualRun), String> {
        let once = |run: &RunDir, forks: Option<&Forks>| {
            let ran = self.run_guest(&plan, run, (options, forks), stop);
            // Leftover files do no harm.
            let _ = fs::remove_dir_all(exchange::dir(run));
            let ran = ran.map_err(|error| format!("the run in virtual time failed: {error}"))?;
            sha256(&run.history()).map(|history| (ran, history))
        };
        let ((ran, forked), history) = once(run, options.forks.as_deref())?;
        let (mut repeatable, mut fork_repeats) = (None, None);
        // Do not repeat a run that made no calls: two empty histories would prove nothing.
        if options.twice == Twice::Always && ran.facts.first_op.is_some() && !stop.is_requested() {
            // One of the two runs is forked. If they differ, one more tells whether that is why.
            let halfway = (!forked).then(|| Forks::halfway(run.path()));
            for forks in [halfway.as_deref(), None] {
                let _ = fs::remove_dir_all(second_run(run).path());
                let ((_, is_forked), second) = once(&second_run(run), forks)?;
                repeatable = (!stop.is_requested()).then_some(second == history);
                fork_repeats = repeatable.filter(|_| forked || is_forked).or(fork_repeats);
                if repeatable != Some(false) || !is_forked {
                    break;
                }
            }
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
            forked,
            fork_repeats,
        };
        Ok((ran, virtual_run))
    }

    /// Also returns whether the run was forked.
    fn run_guest(
        &self,
        plan: &Plan,
        run: &RunDir,
        (options, forks): (&Options, Option<&Forks>),
        stop: &Stop,
    ) -> Fallible<(FinishedRun, bool)> {
        let start = Start::of(self.path.clone(), self.seed, plan, options)?;
        let (script, progress) = (Script::of(plan), (options.progress)());
        let abandoned = options.abandoned.clone().unwrap_or_else(|| stop_pair().1);
        let guest = forks.and_then(|forks| forks.fork((&start, &script), run, &abandoned));
        let is_forked = guest.is_some();
        let guest = guest.map_or_else(|| start.boot(run, &script.whole_text()), Ok)?;
        let mut follower = Follower::new(guest, run)?;
        follower.time_limit = plan.setting.time_limit();
        let mut ran = match follower.follow(Some(&*progress), Some(stop), &abandoned)? {
            Followed::Finished(ran) => *ran,
            Followed::Failed(output) => return Err(output.into()),
            Followed::Abandoned => return Err("it was abandoned".into()),
            Followed::Stopped | Followed::Message(_) => return Err("the guest stopped".into()),
        };
        let (exchange, log) = (exchange::dir(run), run.path().join(KERNEL_LOG));
        log_costs(&text(&exchange.join(records::PROGRAMS)));
        if options.traces_files {
            let name = records::FILE_OPERATIONS;
            fs::rename(exchange.join(name), run.path().join(name))?;
        }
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
        Ok((ran, is_forked))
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
        let is_forks_fault = (virtual_run.repeatable, virtual_run.fork_repeats);
        let fork = (is_forks_fault == (Some(true), Some(false))).then(|| {
            "this run repeats from a boot, but not from a fork, so `why` and `shrink` may be \
             misled; please report this as a bug of faultbench"
                .to_owned()
        });
        other.chain(preempted).chain(differs).chain(fork).collect()
    }
}

/// Says which programs made the run take as long as it did.
fn log_costs(programs: &str) {
    let costs = records::costs(programs);
    let all: Duration = costs.iter().map(|cost| cost.time).sum();
    for cost in costs.iter().take(COSTS_SHOWN_MAX) {
        tracing::info!(
            "{:?} used {:.2} s of real time ({:.0} %), with {} system calls and {} other traps",
            cost.program,
            cost.time.as_secs_f64(),
            100.0 * cost.time.div_duration_f64(all),
            cost.system_calls,
            cost.other_traps
        );
    }
}

fn second_run(run: &RunDir) -> RunDir {
    RunDir::open(&run.path().join("second-run"))
}

/// The contents of a file; empty if the guest did not create the file.
fn text(path: &Path) -> String {
    String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).into_owned()
}

fn sha256(path: &Path) -> Result<String, String> {
    sha256_of_file(path).map_err(|error| format!("cannot read {}: {error}", path.display()))
}
