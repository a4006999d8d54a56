//! The objects of a job: an Indexed Job, a ConfigMap with its file and the workers' script, and a
//! Secret if the file names any.

use std::fs;
use std::time::Duration;

use serde_json::{Value, json};

use crate::series::gate::engine::Job;
use crate::series::gate::resources::Resources;
use crate::text::shell::quote;

/// How many times a shard is retried after its pod is lost.
const RETRIES: u32 = 3;

/// A pod's host name, `faultbench-GATE-TAG-INDEX`, is limited to 63 characters.
const GATE_NAME_CHARS_MAX: usize = 63 - "faultbench---99999".len() - Job::TAG_CHARS;

/// A job has this long by default, and twice its `--time-limit` in addition.
const DEADLINE: Duration = Duration::from_secs(24 * 3600);
/// A job that exceeds its deadline deletes its pods, with their logs. So the pods end first, by
/// at most this many seconds.
const PODS_END_EARLIER_BY_S: u64 = 300;

/// The user `nobody`.
const USER: u32 = 65534;

/// The label of all objects, and its value.
pub(super) const LABEL: (&str, &str) = ("app.kubernetes.io/name", "faultbench");

/// Mount points for the job's files and the runs.
const GATE: &str = "/gate";
pub(super) const STORE: &str = "/store";
const SCRIPT: &str = "worker.sh";
const KNOWN: &str = "known.toml";
/// The script reads this file.
const SECRETS: &str = "secrets.sh";

/// All objects have the same name. The Job is the last.
pub(super) fn objects(job: &Job) -> Result<Vec<Value>, String> {
    let name = format!("faultbench-{}-{}", label(&job.name), job.tag);
    let metadata = json!({"name": name, "labels": {LABEL.0: LABEL.1}});
    let files = json!({
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": metadata,
        "data": files(job)?
    });
    let secrets = (!job.secrets.is_empty()).then(|| {
        let export = |(name, value): &(String, String)| format!("export {name}={}\n", quote(value));
        json!({
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": metadata,
            "stringData": {SECRETS: String::from_iter(job.secrets.iter().map(export))}
        })
    });
    let count = job.resources.count();
    let job = json!({
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": metadata,
        "spec": {
            "completionMode": "Indexed",
            "completions": count,
            "parallelism": count,
            "activeDeadlineSeconds": deadline_s(job) + deadline_s(job).min(PODS_END_EARLIER_BY_S),
            "backoffLimitPerIndex": RETRIES,
            // For Kubernetes 1.28, which by default ignores the limit for each index.
            "backoffLimit": (RETRIES as usize + 1) * count,
            "template": {"metadata": {"labels": metadata["labels"]}, "spec": pod(job, &name)?}
        }
    });
    Ok([files].into_iter().chain(secrets).chain([job]).collect())
}

fn files(job: &Job) -> Result<Value, String> {
    let mut files = json!({job.work.file_name(): job.text, SCRIPT: include_str!("worker.sh")});
    if let Some(path) = &job.known {
        let text = fs::read_to_string(path).map_err(|error| format!("--known {path}: {error}"))?;
        files[KNOWN] = text.into();
    }
    Ok(files)
}

fn deadline_s(job: &Job) -> u64 {
    let usual = DEADLINE.saturating_add(job.time_limit.unwrap_or_default().saturating_mul(2));
    let deadline = job.resources.deadline.unwrap_or(usual);
    deadline.as_secs().clamp(1, i32::MAX.unsigned_abs().into())
}

fn pod(job: &Job, name: &str) -> Result<Value, String> {
    let resources = &job.resources;
    let image = resources.image.as_ref().ok_or(
        "a Kubernetes worker needs an image: pass --worker-image NAME, or set `image` under [on] \
         in a gate file. To build an image, use ci/Containerfile",
    )?;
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
    let secrets = (!job.secrets.is_empty()).then(|| json!({"secret": {"name": name}}));
    let files = Vec::from_iter(
        [json!({"configMap": {"name": name}})]
            .into_iter()
            .chain(secrets),
    );
    let [of_pod, of_container] = security(resources);
    Ok(json!({
        "restartPolicy": "Never",
        "activeDeadlineSeconds": deadline_s(job),
        "securityContext": of_pod,
        "containers": [{
            "name": "worker",
            "image": image,
            "command": command(job, name),
            "env": [{
                "name": "JOB_UID",
                "valueFrom": {"fieldRef": {"fieldPath": "metadata.labels['controller-uid']"}}
            }],
            "resources": {"requests": limits, "limits": limits},
            "securityContext": of_container,
            "volumeMounts": [
                {"name": "gate", "mountPath": GATE},
                {"name": "store", "mountPath": STORE}
            ]
        }],
        "volumes": [{"name": "gate", "projected": {"sources": files}}, kept]
    }))
}

/// The security contexts of the pod and of its container. Unless the workers need root, these pass
/// Pod Security's profile `restricted`.
fn security(resources: &Resources) -> [Value; 2] {
    match (resources.privileged, resources.user.unwrap_or(USER)) {
        (true, _) if resources.user.is_none() => [json!({}), json!({"privileged": true})],
        (privileged @ true, user) | (privileged, user @ 0) => [
            json!({"runAsUser": user}),
            json!({"privileged": privileged}),
        ],
        (false, user) => [
            json!({
                "runAsNonRoot": true,
                "runAsUser": user,
                "runAsGroup": user,
                "fsGroup": user,
                "fsGroupChangePolicy": "OnRootMismatch",
                "seccompProfile": {"type": "RuntimeDefault"}
            }),
            json!({
                "privileged": false,
                "allowPrivilegeEscalation": false,
                "capabilities": {"drop": ["ALL"]}
            }),
        ],
    }
}

fn command(job: &Job, name: &str) -> Vec<String> {
    let script = [
        "sh".to_owned(),
        format!("{GATE}/{SCRIPT}"),
        format!("{STORE}/{name}"),
        job.resources.count().to_string(),
    ];
    let work = job.work.command().split(' ').map(str::to_owned);
    let file = format!("{GATE}/{}", job.work.file_name());
    // Kubernetes would expand `$(NAME)` and `$$`.
    let args = job.args.iter().map(|it| it.replace('$', "$$"));
    let words = script.into_iter().chain(work).chain([file]).chain(args);
    let known = job
        .known
        .as_ref()
        .map(|_| format!("--known={GATE}/{KNOWN}"));
    words.chain(known).collect()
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
