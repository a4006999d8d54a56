//! Everything that decides how a guest runs until its load begins.

use std::fs::{self, File};
use std::path::PathBuf;
use std::{env, io};

use super::exchange::{self, EVENTS, JOB, Job, KERNEL_LOG, PLAN, Watch};
use super::{Fallible, search_path};
use crate::backend::{Options, images};
use crate::host::uml::{Guest, STEPS};
use crate::plan::Plan;
use crate::text::secret;
use crate::verdict::run_dir::RunDir;

/// The guest inherits only these environment variables, so that runs do not depend on the shell.
const INHERITED: [&str; 4] = ["HOME", "JAVA_HOME", "LD_LIBRARY_PATH", "PYTHONPATH"];

/// Guests with equal starts have the same history until their steps differ.
#[derive(Clone, PartialEq, Eq)]
pub struct Start {
    kernel: PathBuf,
    seed: u64,
    job: Job,
    opening: Plan,
    pub watch: Watch,
}

impl Start {
    pub fn of(kernel: PathBuf, seed: u64, plan: &Plan, options: &Options) -> Fallible<Start> {
        let inherited = |name: &&str| Some((name.to_string(), env::var(name).ok()?));
        let path = search_path::normalized(&env::var_os("PATH").unwrap_or_default());
        let has_images = !plan.setting.images.is_empty();
        let store = has_images.then(images::store).transpose()?;
        let target = crate::targets::build(&plan.setting)?;
        // The guest reads the compose file again, and must get the same result.
        let composed = target.description.composed.iter();
        let env = composed.flat_map(|compose| compose.environment.clone());
        let env = env.chain(INHERITED.iter().filter_map(inherited));
        let given = plan.setting.given_text();
        let env = env.chain(
            secret::all_in(&given).map(|it| (secret::variable(it.name()), it.expose().to_owned())),
        );
        let job = Job {
            program: env::current_exe()?,
            env: env.chain([("PATH".to_owned(), path)]).collect(),
            found: target.found_programs(),
            images: store.map(|store| store.dir().to_owned()),
            keep_data: options.keep_data,
            capture: options.capture,
            capture_mode: options.capture_mode,
        };
        Ok(Start {
            kernel,
            seed,
            job,
            opening: plan.opening(),
            watch: Watch {
                look_at: None,
                traces_files: options.traces_files,
            },
        })
    }

    /// Boots a guest that writes to `run` and reads these steps.
    pub fn boot(&self, run: &RunDir, steps: &str) -> Fallible<Guest> {
        let exchange = exchange::dir(run);
        fs::create_dir_all(&exchange)?;
        fs::write(exchange.join(JOB), serde_json::to_vec(&self.job)?)?;
        fs::write(exchange.join(EVENTS), "")?;
        fs::write(exchange.join(STEPS), steps)?;
        self.opening.save(&exchange.join(PLAN))?;
        let log = File::create(run.path().join(KERNEL_LOG))?;
        let failed = |error: io::Error| format!("cannot start {}: {error}", self.kernel.display());
        let guest = Guest::boot(&self.kernel, self.seed, &exchange, log).map_err(failed)?;
        // If the kernel has already ended, its log says why.
        let _ = guest.send(&self.watch.to_bytes());
        Ok(guest)
    }
}
