//! Kubernetes: an Indexed Job with one pod per shard.
//!
//! Pods share no directory with this machine. A pod prints each journal record as it is added, and
//! prints the whole journal again before exiting. We copy the records from the pod's log, so that
//! they outlive the pod.

use std::collections::HashSet;
use std::path::Path;
use std::time::Duration;
use std::{fs, io};

use serde_json::{Value, json};

use super::{Engine, Job, ask};
use crate::series::gate::journal::Folder;
use crate::series::record::Record;
use crate::text::shell::quote;

/// How many times a shard is retried after its pod is lost.
const RETRIES: u32 = 3;

/// How often to copy the journal of a running pod.
const COPY_EVERY: Duration = Duration::from_secs(5);

/// A pod's host name, `faultbench-GATE-SECONDS-INDEX`, is limited to 63 characters.
const GATE_NAME_CHARS_MAX: usize = 63 - "faultbench--1234567890-99999".len();

/// Mount points for the gate file and the runs.
const GATE: &str = "/gate";
const STORE: &str = "/store";

pub struct Kubernetes;

impl Engine for Kubernetes {
    fn name(&self) -> &'static str {
        "kubernetes"
    }

    /// A YAML stream for `kubectl create`: the gate file and the job that mounts it.
    fn describe(&self, job: &Job) -> Result<String, String> {
        let resources = &job.resources;
        let image = resources.image.as_ref().ok_or(
            "a Kubernetes worker needs an image: pass --worker-image NAME, or set `image` under \
             [on] in a gate file. To build an image, use ci/Containerfile",
        )?;
        let name = format!("faultbench-{}-{}", label(&job.name), job.began_s);
        let limits = [
            ("cpu", resources.cpus.map(|cpus| cpus.to_string())),
            ("memory", resources.memory.clone()),
        ];
        let limits: Value = limits
            .into_iter()
            .filter_map(|(what, size)| Some((what.to_owned(), Value::from(size?))))
            .collect();
        let kept = match &resources.claim {
            Some(claim) => json!({"name": "store", "persistentVolumeClaim": {"claimName": claim}}),
            None => json!({"name": "store", "emptyDir": {}}),
        };
        let pod = json!({
            "restartPolicy": "Never",
            "containers": [{
                "name": "worker",
                "image": image,
                "command": ["sh", "-c", script(job, &name)],
                "env": [{
                    "name": "JOB_UID",
                    "valueFrom": {"fieldRef": {"fieldPath": "metadata.labels['controller-uid']"}}
                }],
                "resources": {"requests": limits, "limits": limits},
                "securityContext": {"privileged": resources.privileged},
                "volumeMounts": [
                    {"name": "gate", "mountPath": GATE},
                    {"name": "store", "mountPath": STORE}
                ]
            }],
            "volumes": [{"name": "gate", "configMap": {"name": name}}, kept]
        });
        let count = resources.count();
        let file = json!({
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "metadata": {"name": name},
            "data": {job.work.file_name(): job.text}
        });
        let job = json!({
            "apiVersion": "batch/v1",
            "kind": "Job",
            "metadata": {"name": name},
            "spec": {
                "completionMode": "Indexed",
                "completions": count,
                "parallelism": count,
                "backoffLimitPerIndex": RETRIES,
                // A fallback for Kubernetes before 1.29, which ignores the per-index limit.
                "backoffLimit": (RETRIES as usize + 1) * count,
                "template": {"spec": pod}
            }
        });
        // JSON is valid YAML. The leading `---` stops kubectl from parsing the stream as JSON.
        Ok(format!("---\n{file:#}\n---\n{job:#}\n"))
    }

    fn submit(&self, described: &str) -> Result<String, String> {
        // Do a dry run first, so that a rejected job does not leave its ConfigMap behind.
        let create = |option| ask("kubectl", &["create", option, "--filename=-"], described);
        create("--dry-run=server")?;
        let made = create("--output=name")?;
        let job = made
            .lines()
            .find_map(|line| line.strip_prefix("job.batch/"));
        let job = job.ok_or_else(|| format!("kubectl created no job; it printed {made:?}"))?;
        Ok(job.to_owned())
    }

    fn is_over(&self, id: &str) -> Result<bool, String> {
        let job = get(&["job", id])?;
        let conditions = job["status"]["conditions"].as_array();
        let ends = |condition: &Value| {
            condition["status"] == "True"
                && (condition["type"] == "Complete" || condition["type"] == "Failed")
        };
        Ok(conditions.is_some_and(|conditions| conditions.iter().any(ends)))
    }

    fn fetch(&self, id: &str, folder: &Folder) -> Result<(), String> {
        let pods = get(&["pods", &format!("--selector=job-name={id}")])?;
        for pod in pods["items"].as_array().into_iter().flatten() {
            let phase = &pod["status"]["phase"];
            let Some(name) = pod["metadata"]["name"].as_str() else {
                continue;
            };
            let journal = folder.path().join(format!("{name}.jsonl"));
            let has_ended = phase == "Succeeded" || phase == "Failed";
            let complete = journal.with_extension("complete");
            let age = fs::metadata(&journal)
                .and_then(|file| file.modified())
                .ok()
                .and_then(|at| at.elapsed().ok());
            let is_due = phase == "Running" && age.is_none_or(|age| age >= COPY_EVERY);
            if !(has_ended || is_due) || journal.exists() && complete.exists() {
                continue;
            }
            let log = match ask("kubectl", &["logs", name], "") {
                Ok(log) => log,
                Err(problem) if phase == "Succeeded" => return Err(problem),
                // An evicted pod has no log. Its replacement repeats the missing runs.
                Err(_) => continue,
            };
            let copied = copy_records(&log, &journal)
                .and_then(|()| if has_ended { fs::write(complete, "") } else { Ok(()) });
            copied.map_err(|error| format!("{}: {error}", journal.display()))?;
        }
        Ok(())
    }

    fn log(&self, id: &str, _folder: &Folder, part: usize) -> Result<String, String> {
        let index = part - 1;
        let pods =
            format!("--selector=job-name={id},batch.kubernetes.io/job-completion-index={index}");
        let log = ask("kubectl", &["logs", &pods, "--tail=-1"], "")?;
        let others = log.lines().filter(|line| !is_record(line));
        Ok(others.map(|line| format!("{line}\n")).collect())
    }

    fn cancel(&self, id: &str) -> String {
        format!("kubectl delete job {id}")
    }
}

/// Appends the log's new records to the journal, so that earlier records survive log rotation.
fn copy_records(log: &str, journal: &Path) -> io::Result<()> {
    let old = if journal.exists() { fs::read_to_string(journal)? } else { String::new() };
    let mut known: HashSet<&str> = old.lines().collect();
    let new = log
        .lines()
        .filter(|line| known.insert(line) && is_record(line));
    let all: String = old
        .lines()
        .chain(new)
        .flat_map(|line| [line, "\n"])
        .collect();
    // Write atomically, so that an interruption cannot leave half a record.
    crate::text::file::replace(journal, all)
}

fn is_record(line: &str) -> bool {
    serde_json::from_slice::<Record>(line.as_bytes()).is_ok()
}

fn get(what: &[&str]) -> Result<Value, String> {
    let text = ask("kubectl", &[&["get", "--output=json"], what].concat(), "")?;
    serde_json::from_str(&text).map_err(|error| format!("kubectl get {}: {error}", what.join(" ")))
}

/// Builds a pod's shell script. A replacement pod resumes the shard if the store is on a volume.
/// A volume outlives its jobs, so each job has its own directory, even if its name is used again.
fn script(job: &Job, name: &str) -> String {
    let args: Vec<String> = job.args.iter().map(|word| quote(word)).collect();
    let count = job.resources.count();
    let command = job.work.command();
    let file = job.work.file_name();
    format!(
        r#"part=$((JOB_COMPLETION_INDEX + 1))
store={STORE}/{name}${{JOB_UID:+-$JOB_UID}}/$part
journal() {{ cat $store/gate/*/*.jsonl 2>/dev/null; }}
printed=0
while sleep 1; do
    lines=$(journal | wc -l)
    journal | head -n $lines | tail -n +$((printed + 1))
    printed=$lines
done &
faultbench {command} {GATE}/{file} --resume {} --store $store --shard $part/{count}
code=$?
kill $!
echo
journal
exit $code
"#,
        args.join(" ")
    )
}

/// Converts `name` to a valid Kubernetes name.
fn label(name: &str) -> String {
    let allowed = |c: char| {
        if c.is_ascii_alphanumeric() { c.to_ascii_lowercase() } else { '-' }
    };
    let name: String = name
        .chars()
        .map(allowed)
        .take(GATE_NAME_CHARS_MAX)
        .collect();
    name.trim_matches('-').to_owned()
}
