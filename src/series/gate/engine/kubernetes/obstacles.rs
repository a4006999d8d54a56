//! Says why a job's pods do not start, or why they were lost, from what the cluster reports.

use serde_json::Value;

use crate::series::gate::engine::{Obstacle, Progress};
use crate::verdict::Exit;

const IMAGE: &str = "Correct --worker-image, or give the cluster access to its registry";
const CONTAINER: &str = "Check --worker-image and --worker-user";
const FILES: &str = "The image must have the target files, plans and programs, at the same paths as \
                     here";
const POD_SECURITY: &str = "Use a namespace that allows such pods, or leave out --privileged and \
                            --worker-user 0";
const QUOTA: &str = "Set --cpus, --memory and --workers to fit the namespace's quota";
const POLICY: &str = "Change the options under [on], or use another namespace";
const ROOM: &str = "Lower --cpus or --memory if no machine is that large";
const CLAIM: &str = "Create the volume claim, or correct --claim";
const DESCRIBE: &str = "`kubectl describe job` and `kubectl describe pods` have the details";

/// A pod's first mounts may fail, because the ConfigMap is created after the job.
const MOUNTS_FAILED_MIN: u64 = 4;

pub(super) fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list["items"].as_array().into_iter().flatten()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default().trim()
}

/// `warnings` gives the namespace's events of that type. It is asked only if a pod is missing.
pub(super) fn progress(job: &Value, pods: &Value, warnings: impl FnOnce() -> Value) -> Progress {
    let count = |value: &Value| value.as_u64().unwrap_or_default();
    let (pending, started): (Vec<_>, Vec<_>) =
        items(pods).partition(|it| it["status"]["phase"] == "Pending");
    let ended = count(&job["status"]["succeeded"]) + count(&job["status"]["failed"]);
    let refusals = Vec::from_iter(started.iter().copied().filter_map(of_worker));
    let has_started = started.len().max(ended as usize) > refusals.len();
    let is_missing = (items(pods).count() as u64) < count(&job["spec"]["completions"]);
    let warnings = if is_missing || !pending.is_empty() { warnings() } else { Value::Null };
    let latest = |of: &Value| {
        let name = &of["metadata"]["name"];
        let own = items(&warnings).filter(|it| it["involvedObject"]["name"] == *name);
        let is_brief =
            |it: &Value| it["reason"] == "FailedMount" && count(&it["count"]) < MOUNTS_FAILED_MIN;
        own.filter(|it| text(&it["reason"]).starts_with("Failed") && !is_brief(it))
            .max_by_key(|it| text(&it["lastTimestamp"]))
            .map(|it| text(&it["message"]))
    };
    let mut obstacles = Vec::from_iter(pending.iter().filter_map(|it| of_pod(it, latest(it))));
    let is_each_held = obstacles.len() == pending.len();
    obstacles.extend(latest(job).filter(|_| is_missing).map(of_refusal));
    let is_hopeless = obstacles.iter().any(|it| it.is_lasting)
        && is_each_held
        && obstacles[..pending.len()].iter().all(|it| it.is_lasting);
    let is_hopeless = is_hopeless || !refusals.is_empty();
    obstacles.extend(refusals);
    if obstacles.is_empty() && !has_started {
        obstacles.push(Obstacle {
            cause: "no pod has started yet".to_owned(),
            advice: DESCRIBE,
            is_lasting: false,
        });
    }
    let losses = started.into_iter().filter_map(loss).chain(overdue(job));
    Progress {
        cannot_start: is_hopeless && !has_started,
        obstacles,
        losses: losses.collect(),
    }
}

/// Why the cluster has refused to create a pod.
fn of_refusal(message: &str) -> Obstacle {
    let refusal = message.split_once(" is forbidden: ").map(|it| it.1);
    let cause = refusal.unwrap_or(message);
    let (advice, is_lasting) = if cause.contains("violates PodSecurity") {
        (POD_SECURITY, true)
    } else if cause.starts_with("exceeded quota") {
        // Other pods may give back what they use.
        let used = cause.split_once("used: ").map_or("", |it| it.1);
        let used = used.split(", limited").next().unwrap_or_default();
        (QUOTA, used.split(',').all(|it| it.ends_with("=0")))
    } else if cause.starts_with("failed quota") {
        (QUOTA, true)
    } else {
        (POLICY, refusal.is_some())
    };
    Obstacle {
        cause: format!("the cluster refuses a pod: {cause}"),
        advice,
        is_lasting,
    }
}

/// Why a pod is still pending, if anything is wrong.
fn of_pod(pod: &Value, warning: Option<&str>) -> Option<Obstacle> {
    let container = &pod["status"]["containerStatuses"][0];
    let (waiting, image) = (&container["state"]["waiting"], text(&container["image"]));
    let mut conditions = pod["status"]["conditions"].as_array().into_iter().flatten();
    let unplaced = conditions.find(|it| it["type"] == "PodScheduled" && it["status"] == "False");
    let message = text(&waiting["message"]);
    let (cause, advice, is_lasting) = match (text(&waiting["reason"]), unplaced) {
        ("ErrImagePull" | "ImagePullBackOff" | "InvalidImageName" | "ErrImageNeverPull", _) => {
            let cause = format!("the cluster cannot get the image `{image}`: {message}");
            (cause, IMAGE, true)
        }
        ("CreateContainerConfigError" | "CreateContainerError", _) => {
            (format!("a pod cannot start: {message}"), CONTAINER, true)
        }
        (_, Some(unplaced)) => {
            let message = text(&unplaced["message"]);
            let lacks_claim =
                message.contains("persistentvolumeclaim") && message.contains("not found");
            let advice = if lacks_claim { CLAIM } else { ROOM };
            let cause = format!("no machine takes a pod: {message}");
            (cause, advice, lacks_claim)
        }
        _ => (format!("a pod cannot start: {}", warning?), DESCRIBE, false),
    };
    Some(Obstacle {
        cause,
        advice,
        is_lasting,
    })
}

/// Why faultbench in a pod has refused its options or files.
fn of_worker(pod: &Value) -> Option<Obstacle> {
    let end = &pod["status"]["containerStatuses"][0]["state"]["terminated"];
    (end["exitCode"] == Exit::Usage.code()).then(|| Obstacle {
        cause: format!("a worker says: {}", text(&end["message"])),
        advice: FILES,
        is_lasting: true,
    })
}

/// Why the cluster has ended a pod, or the kernel one of its processes.
fn loss(pod: &Value) -> Option<String> {
    let (name, status) = (text(&pod["metadata"]["name"]), &pod["status"]);
    let end = &status["containerStatuses"][0]["state"]["terminated"];
    let why = match (text(&status["reason"]), text(&end["reason"])) {
        (_, "OOMKilled") => "ran out of memory; raise --memory".to_owned(),
        ("DeadlineExceeded", _) => "was stopped at the deadline; raise --deadline".to_owned(),
        (_, "StartError") => format!(
            "could not start; its image needs `sh`: {}",
            text(&end["message"])
        ),
        ("", _) => return None,
        (reason, _) => format!("was lost ({reason}): {}", text(&status["message"])),
    };
    Some(format!("the pod {name} {why}"))
}

fn overdue(job: &Value) -> Option<String> {
    let mut conditions = job["status"]["conditions"].as_array().into_iter().flatten();
    let is_overdue = conditions.any(|it| it["reason"] == "DeadlineExceeded");
    is_overdue.then(|| "the job was stopped at its deadline; raise --deadline".to_owned())
}
