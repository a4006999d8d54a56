//! Kubernetes: an Indexed Job with one pod per shard.
//!
//! Pods share no directory with this machine. Each pod prints its journal before it exits, and we
//! read the journal from the pod's log.

use std::fs;

use serde_json::{Value, json};

use super::{Engine, Job, ask};
use crate::gate::journal::Folder;
use crate::gate::record::Record;
use crate::shell::quote;

/// The number of retries per shard, for pods that are lost.
const RETRIES: u32 = 3;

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
            "a Kubernetes worker needs an image: pass --image NAME, or set `image` under [on] in \
             the gate file. To build an image, use ci/Containerfile",
        )?;
        let name = format!("faultbench-{}-{}", label(&job.name), job.began_s);
        let limits = [
            ("cpu", resources.cpus.map(|cpus| cpus.to_string())),
            ("memory", resources.memory.clone()),
        ];
        let limits: Value = limits
            .into_iter()
            .filter_map(|(what, size)| Some((what.to_owned(), Value::from(size?))))
            .collect::<serde_json::Map<_, _>>()
            .into();
        let kept = match &resources.claim {
            Some(claim) => json!({"name": "store", "persistentVolumeClaim": {"claimName": claim}}),
            None => json!({"name": "store", "emptyDir": {}}),
        };
        let pod = json!({
            "restartPolicy": "Never",
            "containers": [{
                "name": "worker",
                "image": image,
                "command": ["sh", "-c", script(job)],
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
            "data": {"gate.toml": job.text}
        });
        let job = json!({
            "apiVersion": "batch/v1",
            "kind": "Job",
            "metadata": {"name": name},
            "spec": {
                "completionMode": "Indexed",
                "completions": count,
                "parallelism": count,
                "backoffLimit": RETRIES as usize * count,
                "template": {"spec": pod}
            }
        });
        // JSON is valid YAML. The leading `---` stops kubectl from parsing the stream as JSON.
        Ok(format!("---\n{file:#}\n---\n{job:#}\n"))
    }

    fn submit(&self, described: &str) -> Result<String, String> {
        let made = ask(
            "kubectl",
            &["create", "--output=name", "--filename=-"],
            described,
        )?;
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
            if !has_ended || journal.exists() {
                continue;
            }
            let log = ask("kubectl", &["logs", name], "")?;
            let records = log.lines().filter(|line| is_record(line));
            let records: String = records.map(|line| format!("{line}\n")).collect();
            // Write atomically, because any existing journal file is treated as complete.
            let half = journal.with_extension("half");
            let written = fs::write(&half, records).and_then(|()| fs::rename(&half, &journal));
            written.map_err(|error| format!("{}: {error}", journal.display()))?;
        }
        Ok(())
    }

    fn log(&self, id: &str, _folder: &Folder, part: usize) -> Result<String, String> {
        let index = part - 1;
        let pods =
            format!("--selector=job-name={id},batch.kubernetes.io/job-completion-index={index}");
        let log = ask("kubectl", &["logs", &pods, "--tail=-1"], "")?;
        let said = log.lines().filter(|line| !is_record(line));
        Ok(said.map(|line| format!("{line}\n")).collect())
    }

    fn cancel(&self, id: &str) -> String {
        format!("kubectl delete job {id}")
    }
}

fn is_record(line: &str) -> bool {
    serde_json::from_str::<Record>(line).is_ok()
}

fn get(what: &[&str]) -> Result<Value, String> {
    let text = ask("kubectl", &[&["get", "--output=json"], what].concat(), "")?;
    serde_json::from_str(&text).map_err(|error| format!("kubectl get {}: {error}", what.join(" ")))
}

/// Builds a pod's shell script. If the job has a volume claim, a replacement pod resumes the shard.
fn script(job: &Job) -> String {
    let args: Vec<String> = job.args.iter().map(|word| quote(word)).collect();
    let count = job.resources.count();
    format!(
        "part=$((JOB_COMPLETION_INDEX + 1))\n\
         faultbench gate {GATE}/gate.toml --resume {} --store {STORE}/$part --shard $part/{count}\n\
         code=$?\n\
         cat {STORE}/$part/gate/gate/*.jsonl\n\
         exit $code\n",
        args.join(" ")
    )
}

/// Converts `name` to a valid Kubernetes name.
fn label(name: &str) -> String {
    let allowed = |c: char| {
        if c.is_ascii_alphanumeric() { c.to_ascii_lowercase() } else { '-' }
    };
    let name: String = name.chars().map(allowed).take(40).collect();
    name.trim_matches('-').to_owned()
}
