//! Engines: cluster schedulers that run the shards of a gate or a campaign on other machines.
//!
//! The engine places and queues tasks, and retries them if a machine is lost. Each task runs one
//! `--shard`. The machine that submitted the job computes the verdict.

pub mod kubernetes;
pub mod slurm;
pub(crate) mod submission;

use std::io::{self, Write};
use std::process::{Command, Output, Stdio};
use std::time::Duration;

use super::journal::Folder;
use super::resources::Resources;
use crate::series::record::Builds;

#[derive(Clone, Copy)]
pub enum Work {
    Gate,
    Campaign,
}

impl Work {
    /// The arguments before the job's file.
    fn command(self) -> &'static str {
        match self {
            Work::Gate => "gate",
            Work::Campaign => "campaign --brief",
        }
    }

    /// The name of the job's file on a machine without a shared directory.
    fn file_name(self) -> &'static str {
        match self {
            Work::Gate => "gate.toml",
            Work::Campaign => "brief.json",
        }
    }
}

pub struct Job {
    pub name: String,
    pub work: Work,
    /// The path and contents of the gate file, or of the campaign's brief.
    pub file: String,
    pub text: String,
    /// The local faultbench binary and its arguments. The engine adds the gate file and the shard.
    pub program: String,
    pub args: Vec<String>,
    /// The local `--store` directory.
    pub store: String,
    pub folder: Folder,
    pub resources: Resources,
    /// The workers' `--time-limit`.
    pub time_limit: Option<Duration>,
    /// The path of a gate's `--known` file.
    pub known: Option<String>,
    /// The environment variables with the secrets that the file names.
    pub secrets: Vec<(String, String)>,
    /// The options of a campaign, without which its results cannot be read.
    pub options: Option<String>,
    /// What a gate would test on this machine.
    pub(crate) builds: Builds,
    /// Distinguishes jobs of the same gate.
    pub tag: String,
}

impl Job {
    pub const TAG_CHARS: usize = 10;
}

/// What keeps a job from its work.
#[derive(Debug, Default)]
pub struct Progress {
    pub obstacles: Vec<Obstacle>,
    /// No worker has started, and waiting will not change that.
    pub cannot_start: bool,
    /// Why workers have ended against their will.
    pub losses: Vec<String>,
}

/// What a download of the workers' results has to report.
#[derive(Debug, Default)]
pub struct Fetched {
    pub(crate) notes: Vec<String>,
    /// For each worker whose results exist but have not arrived, the reason.
    pub(crate) unread: Vec<String>,
}

/// Why a worker has not started.
#[derive(Debug)]
pub struct Obstacle {
    pub cause: String,
    /// What the user can do. It also tells the kinds of obstacle apart.
    pub advice: &'static str,
    /// It does not go away by itself.
    pub is_lasting: bool,
}

/// A scheduler that runs a [`Job`].
pub trait Engine {
    /// The engine's name in `--on`.
    fn name(&self) -> &'static str;

    /// Renders the job in the engine's format. Fails if a required setting is missing.
    fn describe(&self, job: &Job) -> Result<String, String>;

    /// Submits the job and returns its id.
    fn submit(&self, described: &str) -> Result<String, String>;

    /// Where jobs go now, if the user can change that outside faultbench.
    fn place(&self) -> Option<String> {
        None
    }

    /// Whether all of the job's tasks have ended.
    fn is_over(&self, id: &str) -> Result<bool, String>;

    /// Downloads the workers' journals and saved runs, unless they are in a shared directory.
    /// A worker that cannot be read does not keep the others from being read.
    fn fetch(&self, _id: &str, _job: &Job) -> Result<Fetched, String> {
        Ok(Fetched::default())
    }

    fn progress(&self, _id: &str) -> Result<Progress, String> {
        Ok(Progress::default())
    }

    /// False if some of a shard's results may not have reached this machine.
    fn has_all_results(&self, _id: &str, _folder: &Folder, _part: usize) -> bool {
        true
    }

    /// The output of a shard's workers, including retries. Shards are numbered from 1.
    fn log(&self, id: &str, folder: &Folder, part: usize) -> Result<String, String>;

    /// The command that cancels the job.
    fn cancel(&self, id: &str) -> String;

    /// Takes back a job that cannot start, and says what has become of it.
    fn withdraw(&self, id: &str) -> String {
        format!("Cancel the job with `{}`", self.cancel(id))
    }
}

/// Runs an engine's command-line tool and returns its standard output.
fn ask(program: &str, args: &[&str], input: &str) -> Result<String, String> {
    let asked = || -> io::Result<Output> {
        let mut child = Command::new(program)
            .args(args)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()?;
        let mut stdin = child.stdin.take().expect("stdin is piped");
        let written = stdin.write_all(input.as_bytes());
        drop(stdin);
        let output = child.wait_with_output()?;
        // If the tool failed, its own message is more useful than our write error.
        if output.status.success() {
            written?;
        }
        Ok(output)
    };
    let output = asked().map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => format!("{program} is not installed"),
        _ => format!("{program}: {error}"),
    })?;
    if !output.status.success() {
        let stderr = String::from_utf8_lossy(&output.stderr);
        return Err(format!("{program} {}: {}", args.join(" "), stderr.trim()));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::slurm::Slurm;
    use super::*;

    pub(super) fn job(resources: Resources) -> Job {
        Job {
            name: "Every night".into(),
            work: Work::Gate,
            file: "ci/every night.toml".into(),
            text: "[[case]]".into(),
            program: "/opt/faultbench".into(),
            args: vec!["--unjudged".into()],
            store: "store".into(),
            folder: Folder::of(Path::new("store"), "every-night"),
            resources,
            time_limit: None,
            known: None,
            secrets: Vec::new(),
            options: None,
            builds: Builds::default(),
            tag: "7".into(),
        }
    }

    #[test]
    fn slurm_has_one_task_per_shard() {
        let given = Resources {
            workers: Some(3),
            ..Resources::default()
        };
        let of_file: Resources = toml::from_str(
            "workers = 9\nmemory = '4G'\ndeadline = '90s'\nsbatch = ['--partition=long']",
        )
        .unwrap();
        let script = Slurm.describe(&job(given.or(&of_file))).unwrap();
        let expected = "\
#!/bin/sh
#SBATCH '--job-name=faultbench-Every night'
#SBATCH --array=1-3
#SBATCH --requeue
#SBATCH --open-mode=append
#SBATCH '--output=store/gate/every-night/worker-%a.log'
#SBATCH --mem=4G
#SBATCH --time=2
#SBATCH --partition=long
exec /opt/faultbench gate 'ci/every night.toml' --resume --unjudged --store=store \
--shard \"$SLURM_ARRAY_TASK_ID/3\"
";
        assert_eq!(script, expected);
    }
}
