//! Kubernetes: an Indexed Job with one pod per shard.
//!
//! Pods share no directory with this machine. A pod prints its records and saved runs, and we copy
//! them from its log, so that they outlive the pod.

mod manifest;
mod obstacles;
mod results;

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use serde_json::{Value, json};

use super::{Engine, Fetched, Job, Progress, ask};
use crate::series::gate::journal::Folder;
use obstacles::items;

/// How often to copy the journal of a running pod.
const COPY_EVERY: Duration = Duration::from_secs(5);
/// A copy repeats this many seconds of the log, because the last one has taken some time.
const OVERLAP_S: u64 = 60;

/// Separates the objects of a YAML stream.
const SEPARATOR: &str = "---\n";
const INDEX: &str = "batch.kubernetes.io/job-completion-index";

/// The first version that knows `backoffLimitPerIndex`, and labels each pod with its index.
const OLDEST_VERSION: &str = "1.28";

pub struct Kubernetes;

impl Engine for Kubernetes {
    fn name(&self) -> &'static str {
        "kubernetes"
    }

    /// A YAML stream for `kubectl create`: the job's files, and the job that mounts them.
    fn describe(&self, job: &Job) -> Result<String, String> {
        let objects = manifest::objects(job)?.into_iter();
        // JSON is valid YAML. The leading `---` stops kubectl from parsing the stream as JSON.
        Ok(objects.map(|it| format!("{SEPARATOR}{it:#}\n")).collect())
    }

    /// Creates the job first, so that it can own its files, which are then deleted with it.
    fn submit(&self, described: &str) -> Result<String, String> {
        let create = |option, text| ask("kubectl", &["create", option, "--filename=-"], text);
        create("--dry-run=server", described).map_err(with_oldest_version)?;
        let stream = described.strip_prefix(SEPARATOR).unwrap_or(described);
        let mut objects = Vec::from_iter(stream.split(&format!("\n{SEPARATOR}")));
        let job = objects.pop().unwrap_or_default();
        let files: Result<Vec<Value>, _> = objects.into_iter().map(str::parse).collect();
        let files = files.map_err(|error| format!("{error}"))?;
        let made = create("--output=name", job)?;
        let id = made.lines().find_map(|it| it.strip_prefix("job.batch/"));
        let id = id.ok_or_else(|| format!("kubectl created no job; it printed {made:?}"))?;
        let owned = get(&["job", id]).and_then(|job| {
            let uid = &job["metadata"]["uid"];
            files.into_iter().try_for_each(|mut object| {
                object["metadata"]["ownerReferences"] =
                    json!([{"apiVersion": "batch/v1", "kind": "Job", "name": id, "uid": uid}]);
                ask("kubectl", &["create", "--filename=-"], &object.to_string()).map(drop)
            })
        });
        match owned {
            Ok(()) => Ok(id.to_owned()),
            Err(problem) => Err(format!("{problem}. {}", self.withdraw(id))),
        }
    }

    fn place(&self) -> Option<String> {
        let config = ask(
            "kubectl",
            &["config", "view", "--minify", "--output=json"],
            "",
        )
        .ok()?;
        let config: Value = config.parse().ok()?;
        let server = config["clusters"][0]["cluster"]["server"].as_str()?;
        let namespace = config["contexts"][0]["context"]["namespace"].as_str();
        let namespace = namespace.unwrap_or("default");
        Some(format!("the namespace {namespace} of {server}"))
    }

    fn is_over(&self, id: &str) -> Result<bool, String> {
        let Some(job) = job(id)? else {
            return Ok(true);
        };
        let mut conditions = job["status"]["conditions"].as_array().into_iter().flatten();
        Ok(conditions.any(|it| {
            it["status"] == "True" && (it["type"] == "Complete" || it["type"] == "Failed")
        }))
    }

    fn fetch(&self, id: &str, job: &Job) -> Result<Fetched, String> {
        let mut fetched = Fetched::default();
        for pod in items(&pods(id)?) {
            let partial = fetch_from(pod, id, job).map_err(|problem| fetched.unread.push(problem));
            fetched.notes.extend(partial.iter().flatten().map(|dir| {
                format!(
                    "{} lacks files that did not fit into its pod's log; with --claim, the volume \
                     has all of them",
                    dir.display()
                )
            }));
        }
        Ok(fetched)
    }

    fn progress(&self, id: &str) -> Result<Progress, String> {
        let Some(job) = job(id)? else {
            return Ok(Progress {
                losses: vec![format!("the job {id} has been deleted")],
                ..Progress::default()
            });
        };
        // Not every user may read events.
        let warnings = || get(&["events", "--field-selector=type=Warning"]).unwrap_or_default();
        Ok(obstacles::progress(&job, &pods(id)?, warnings))
    }

    fn has_all_results(&self, id: &str, folder: &Folder, part: usize) -> bool {
        whole_mark(id, folder, part).exists()
    }

    fn log(&self, id: &str, _folder: &Folder, part: usize) -> Result<String, String> {
        let pods = format!("--selector=job-name={id},{INDEX}={}", part - 1);
        let log = ask("kubectl", &["logs", &pods, "--tail=-1"], "")?;
        let output = log.lines().filter(|line| results::is_output(line));
        Ok(output.map(|line| format!("{line}\n")).collect())
    }

    fn cancel(&self, id: &str) -> String {
        format!("kubectl delete job {id}")
    }

    fn withdraw(&self, id: &str) -> String {
        match ask("kubectl", &["delete", "job", id], "") {
            Ok(_) => "The job has been deleted".to_owned(),
            Err(problem) => format!("The job is still there: {problem}"),
        }
    }
}

fn with_oldest_version(refusal: String) -> String {
    if refusal.contains("unknown field") {
        format!("{refusal}. faultbench needs Kubernetes {OLDEST_VERSION} or later")
    } else {
        refusal
    }
}

/// Copies a pod's results if that is due. Once it has ended, returns its runs that lack files.
fn fetch_from(pod: &Value, id: &str, job: &Job) -> Result<Vec<PathBuf>, String> {
    let (metadata, phase) = (&pod["metadata"], &pod["status"]["phase"]);
    let name = metadata["name"].as_str().unwrap_or_default();
    let journal = job.folder.path().join(format!("{name}.jsonl"));
    let has_ended = phase == "Succeeded" || phase == "Failed";
    let complete = journal.with_extension("complete");
    let modified = fs::metadata(&journal).and_then(|file| file.modified());
    let age = modified.ok().and_then(|at| at.elapsed().ok());
    let is_going = !metadata["deletionTimestamp"].is_null();
    let is_due = phase == "Running" && (is_going || age.is_none_or(|age| age >= COPY_EVERY));
    if !(has_ended || is_due) || journal.exists() && complete.exists() {
        return Ok(Vec::new());
    }
    let since = age.filter(|_| !has_ended);
    let since = since.map(|age| format!("--since={}s", age.as_secs() + OVERLAP_S));
    let args = Vec::from_iter(["logs", name].into_iter().chain(since.as_deref()));
    let is_last = phase == "Succeeded" || pod["status"]["reason"] == "DeadlineExceeded";
    let log = match ask("kubectl", &args, "") {
        Ok(log) => log,
        Err(problem) if is_last || problem.contains("(Forbidden)") => return Err(problem),
        // An evicted pod has no log. Its replacement repeats the missing runs.
        Err(_) => return Ok(Vec::new()),
    };
    let copy = || {
        let copied = results::copy(&log, &journal, &fs::canonicalize(&job.store)?)?;
        // The pods of earlier versions have no label, and do not print their end.
        let is_whole = copied.is_whole || metadata["labels"][manifest::LABEL.0].is_null();
        let index = metadata["annotations"][INDEX].as_str();
        let index = index.and_then(|it| it.parse::<usize>().ok());
        if let Some(index) = index.filter(|_| is_whole && phase == "Succeeded") {
            fs::write(whole_mark(id, &job.folder, index + 1), "")?;
        }
        match has_ended {
            true => fs::write(complete, "").map(|()| copied.partial),
            false => Ok(Vec::new()),
        }
    };
    copy().map_err(|error| format!("cannot copy the results of the pod {name}: {error}"))
}

/// This file exists once a shard has succeeded, and all its records are here.
fn whole_mark(id: &str, folder: &Folder, part: usize) -> PathBuf {
    folder.path().join(format!("{id}.shard-{part}"))
}

/// `None` if the job has been deleted.
fn job(id: &str) -> Result<Option<Value>, String> {
    match get(&["job", id]) {
        Err(problem) if problem.contains("(NotFound): jobs") => Ok(None),
        job => job.map(Some),
    }
}

fn pods(id: &str) -> Result<Value, String> {
    get(&["pods", &format!("--selector=job-name={id}")])
}

fn get(what: &[&str]) -> Result<Value, String> {
    let text = ask("kubectl", &[&["get", "--output=json"], what].concat(), "")?;
    serde_json::from_str(&text).map_err(|error| format!("kubectl get {}: {error}", what.join(" ")))
}

#[cfg(test)]
mod tests;
