//! Slurm: an array job with one task per shard.

use std::fs;

use super::{Engine, Job, ask};
use crate::series::gate::journal::Folder;
use crate::text::shell::quote;

pub struct Slurm;

impl Engine for Slurm {
    fn name(&self) -> &'static str {
        "slurm"
    }

    /// Renders an `sbatch` script. If a machine fails, Slurm requeues the affected task, and the
    /// task resumes its shard.
    fn describe(&self, job: &Job) -> Result<String, String> {
        let resources = &job.resources;
        let count = resources.count();
        let folder = job.folder.path().display();
        let mut options = vec![
            format!("--job-name=faultbench-{}", job.name),
            format!("--array=1-{count}"),
            "--requeue".to_owned(),
            "--open-mode=append".to_owned(),
            format!("--output={folder}/worker-%a.log"),
        ];
        options.extend(resources.cpus.map(|cpus| format!("--cpus-per-task={cpus}")));
        options.extend(resources.memory.iter().map(|size| format!("--mem={size}")));
        let minutes = resources
            .deadline
            .map(|it| it.as_secs().div_ceil(60).max(1));
        options.extend(minutes.map(|minutes| format!("--time={minutes}")));
        options.extend(resources.sbatch.iter().cloned());
        let options = options
            .iter()
            .map(|option| format!("#SBATCH {}\n", quote(option)));
        let words = [&job.file, "--resume"].map(str::to_owned);
        let store = format!("--store={}", job.store);
        let known = job.known.as_ref().map(|it| format!("--known={it}"));
        let words = words.iter().chain(&job.args).chain(&known).chain([&store]);
        let words: Vec<String> = words.map(|word| quote(word)).collect();
        Ok(format!(
            "#!/bin/sh\n{}exec {} {} {} --shard \"$SLURM_ARRAY_TASK_ID/{count}\"\n",
            options.collect::<String>(),
            quote(&job.program),
            job.work.command(),
            words.join(" ")
        ))
    }

    fn submit(&self, described: &str) -> Result<String, String> {
        let answer = ask("sbatch", &["--parsable"], described)?;
        Ok(answer.trim().to_owned())
    }

    fn is_over(&self, id: &str) -> Result<bool, String> {
        let args = [&["--noheader", "--jobs"], &selector(id)[..]].concat();
        match ask("squeue", &args, "") {
            // With --clusters, some versions print the cluster's name despite --noheader.
            Ok(tasks) => Ok(tasks
                .lines()
                .all(|line| line.trim().is_empty() || line.starts_with("CLUSTER:"))),
            // Slurm forgets a job a few minutes after it ends.
            Err(problem) if problem.contains("Invalid job id") => Ok(true),
            Err(problem) => Err(problem),
        }
    }

    fn log(&self, _id: &str, folder: &Folder, part: usize) -> Result<String, String> {
        let path = folder.path().join(format!("worker-{part}.log"));
        let log = fs::read(&path).map_err(|error| format!("{}: {error}", path.display()))?;
        Ok(String::from_utf8_lossy(&log).into_owned())
    }

    fn cancel(&self, id: &str) -> String {
        format!("scancel {}", selector(id).join(" "))
    }
}

/// The arguments that select a job. With `--clusters`, `sbatch` prints the id as `NUMBER;CLUSTER`.
fn selector(id: &str) -> Vec<&str> {
    match id.split_once(';') {
        Some((number, cluster)) => vec![number, "--clusters", cluster],
        None => vec![id],
    }
}
