//! Tests of the job, of the pods' script with its reader, and of the causes of waiting.

use std::io::Write;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flate2::Compression;
use flate2::write::GzEncoder;
use rand::{Rng, SeedableRng};

use super::*;
use crate::series::gate::engine::tests::job;
use crate::series::record::Record;
use crate::series::record::tests::record;
use crate::verdict::Exit;

fn spec(job: &Job) -> Value {
    manifest::objects(job).unwrap()[1]["spec"].clone()
}

fn with(resources: &str) -> Job {
    job(toml::from_str(&format!("image = 'bench'\n{resources}")).unwrap())
}

#[test]
fn a_job_needs_an_image_and_gets_a_valid_name() {
    let refusal = Kubernetes.describe(&job(Default::default())).unwrap_err();
    assert!(refusal.contains("--worker-image NAME"), "{refusal}");
    let name = |job: &Job| manifest::objects(job).unwrap()[1]["metadata"]["name"].clone();
    assert_eq!(name(&with("")), "faultbench-every-night-7");
    let long = Job {
        name: "long".repeat(20),
        tag: "f".repeat(Job::TAG_CHARS),
        ..with("")
    };
    assert_eq!(name(&long).as_str().unwrap().len() + "-99999".len(), 63);
}

#[test]
fn pods_get_their_limits_and_end_before_their_job() {
    let mut job = with("memory = '4G'");
    job.time_limit = Some(Duration::from_secs(3600));
    job.args = vec!["--known=$(JOB_UID)".to_owned()];
    let spec = spec(&job);
    assert_eq!(spec["completions"], 4);
    assert_eq!(spec["backoffLimitPerIndex"], 3);
    let pod = &spec["template"]["spec"];
    assert_eq!(pod["activeDeadlineSeconds"], 26 * 3600);
    assert!(spec["activeDeadlineSeconds"].as_u64() > pod["activeDeadlineSeconds"].as_u64());
    let worker = &pod["containers"][0];
    assert_eq!(worker["resources"]["limits"], json!({"memory": "4G"}));
    assert_eq!(worker["command"][6], "--known=$$(JOB_UID)");
}

#[test]
fn only_a_job_that_asks_for_it_runs_as_root() {
    for (resources, user, is_restricted) in [
        ("", Some(65534), true),
        ("user = 999", Some(999), true),
        ("user = 0", Some(0), false),
        ("privileged = true", None, false),
    ] {
        let context = &spec(&with(resources))["template"]["spec"]["securityContext"];
        assert_eq!(context["runAsUser"].as_u64(), user);
        assert_eq!(context["runAsNonRoot"] == true, is_restricted);
    }
}

#[test]
fn only_a_secret_holds_the_values_of_secrets() {
    let mut job = with("");
    job.secrets = vec![("FAULTBENCH_SECRET_PIN".into(), "hunter2".into())];
    let objects = manifest::objects(&job).unwrap();
    let holders = objects
        .iter()
        .filter(|it| it.to_string().contains("hunter2"));
    assert_eq!(Vec::from_iter(holders.map(|it| &it["kind"])), ["Secret"]);
}

/// Stands in a log for a wait that is long enough for the kubelet to rotate it.
const ROTATION: &str = "rotation";

/// Runs the pods' script on a shard that has saved one run, with so many bytes of a node's data.
/// Returns its log as it would be in a pod.
fn log_of_a_shard(data_bytes: usize) -> String {
    log_of_a_worker(data_bytes, "", 0)
}

/// The worker ends with the command `last`, and the script with this exit code.
fn log_of_a_worker(data_bytes: usize, last: &str, code: i32) -> String {
    let worker = format!("#!/bin/sh\necho \"$@\"\n{last}");
    let pod = tempfile::tempdir().unwrap();
    let (root, shard) = (pod.path(), pod.path().join("faultbench-job/2"));
    let run = shard.join("raft-set/today-1");
    let mut data = vec![0; data_bytes];
    rand_chacha::ChaCha8Rng::seed_from_u64(1).fill_bytes(&mut data);
    let failed = Record {
        dir: Some(run.display().to_string()),
        ..record(Exit::Safety, &["lost"])
    };
    let lines = [record(Exit::Valid, &[]), failed].map(|it| json!(it).to_string() + "\n");
    for (file, bytes) in [
        (run.join("results.json"), &b"{}"[..]),
        (run.join("nodes/n1/data/log"), &data),
        // The first pod of the shard was lost in the middle of a record.
        (
            shard.join("gate/g/2of2-1.jsonl"),
            &[lines[0].as_bytes(), b"{\"ca"].concat(),
        ),
        (shard.join("gate/g/2of2-2.jsonl"), lines[1].as_bytes()),
        (root.join("faultbench"), worker.as_bytes()),
    ] {
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(&file, bytes).unwrap();
    }
    // A child of another test may still hold a file that was just written, so run a copy.
    fs::set_permissions(root.join("faultbench"), fs::Permissions::from_mode(0o755)).unwrap();
    let script = format!(
        "mkdir bin; cp faultbench bin; PATH=$PWD/bin:$PATH
        sleep() {{ if [ $1 = 10 ]; then echo {ROTATION}; else touch waited; command sleep 0.1; fi; }}\n"
    );
    let ended = Command::new("sh")
        .args(["-c", &(script + include_str!("worker.sh")), "sh"])
        .args([root.join("faultbench-job"), "2".into(), "gate".into()])
        .env("JOB_COMPLETION_INDEX", "1")
        .current_dir(root)
        .output()
        .unwrap();
    assert_eq!(ended.status.code(), Some(code), "{ended:?}");
    let log = String::from_utf8(ended.stdout).unwrap();
    let moved = |text: &str| text.replace(root.to_str().unwrap(), "/store");
    let line = |line: &str| {
        let Some(packed) = line.strip_prefix(results::RECORDS) else {
            return moved(line) + "\n";
        };
        let mut packer = GzEncoder::new(Vec::new(), Compression::fast());
        let records = moved(&results::unpacked_records(packed));
        packer.write_all(records.as_bytes()).unwrap();
        let packed = STANDARD.encode(packer.finish().unwrap());
        format!("{}{packed}\n", results::RECORDS)
    };
    log.lines().map(line).collect()
}

fn saved_run(journal: &Path) -> PathBuf {
    let text = fs::read_to_string(journal).unwrap();
    let records = Vec::from_iter(text.lines().map(|it| it.parse::<Value>().unwrap()));
    assert_eq!(records.len(), 2);
    records[1]["dir"].as_str().unwrap().into()
}

#[test]
fn records_and_runs_arrive_once_and_a_gap_in_the_log_is_noticed() {
    let (log, store) = (log_of_a_shard(1000), tempfile::tempdir().unwrap());
    let output = Vec::from_iter(log.lines().filter(|it| results::is_output(it)));
    assert!(output[0].ends_with("--shard 2/2"), "{output:?}");
    let journal = store.path().join("pod.jsonl");
    let rotated = Vec::from_iter(log.lines().skip(log.lines().count() - 1)).join("\n");
    for (log, is_whole) in [(&log[..9], false), (&log, true), (&rotated, true)] {
        let copied = results::copy(log, &journal, store.path()).unwrap();
        assert_eq!((copied.is_whole, copied.partial.len()), (is_whole, 0));
    }
    let run = saved_run(&journal);
    assert_eq!(run.parent(), Some(&*store.path().join("raft-set")));
    assert_eq!(fs::read(run.join("nodes/n1/data/log")).unwrap().len(), 1000);
    let late = results::copy(&rotated, &store.path().join("late.jsonl"), store.path());
    assert!(!late.unwrap().is_whole);
}

#[test]
fn a_stopped_pod_has_all_results_before_and_after_a_rotation() {
    let stop = "until [ -e waited ]; do sleep 0.05; done; kill $PPID; exec sleep 600";
    let log = log_of_a_worker(1000, stop, 143);
    for part in <[&str; 2]>::from(log.split_once(&format!("\n{ROTATION}\n")).unwrap()) {
        let store = tempfile::tempdir().unwrap();
        let journal = store.path().join("pod.jsonl");
        assert!(
            results::copy(part, &journal, store.path())
                .unwrap()
                .is_whole
        );
        assert!(saved_run(&journal).join("nodes/n1/data/log").exists());
    }
}

#[test]
fn a_cluster_that_is_too_old_is_told_so() {
    let refusal = r#"strict decoding error: unknown field "spec.backoffLimitPerIndex""#;
    assert!(with_oldest_version(refusal.to_owned()).ends_with("Kubernetes 1.28 or later"));
    assert_eq!(with_oldest_version("forbidden".to_owned()), "forbidden");
}

#[test]
fn a_large_run_arrives_without_its_data_and_says_so() {
    let (log, store) = (log_of_a_shard(4_100_000), tempfile::tempdir().unwrap());
    assert!(log.len() < 10_000);
    let journal = store.path().join("pod.jsonl");
    let copied = results::copy(&log, &journal, store.path()).unwrap();
    let run = saved_run(&journal);
    assert!(run.join("results.json").exists() && run.join("incomplete.txt").exists());
    assert_eq!((copied.is_whole, copied.partial), (true, vec![run]));
}

#[test]
fn a_log_cannot_place_a_run_outside_the_results() {
    let store = tempfile::tempdir().unwrap();
    let inner = store.path().join("inner");
    let log = "faultbench-run whole  /store/faultbench-job/1/../run";
    results::copy(log, &store.path().join("pod.jsonl"), &inner).unwrap();
    assert_eq!(fs::read_dir(store.path()).unwrap().count(), 1);
}

#[test]
fn a_job_is_hopeless_only_if_waiting_cannot_help() {
    let job = json!({"metadata": {"name": "job"}, "spec": {"completions": 2}});
    let waits = |reason| {
        let container = json!({"image": "typo", "state": {"waiting": {"reason": reason}}});
        json!({"status": {"phase": "Pending", "containerStatuses": [container]}})
    };
    let (no_image, pulls) = (waits("ImagePullBackOff"), waits("ContainerCreating"));
    let refuses = json!({"state": {"terminated": {"exitCode": 254, "message": "no plan"}}});
    let refuses = json!({"status": {"phase": "Failed", "containerStatuses": [refuses]}});
    let runs = json!({"status": {"phase": "Running"}});
    let quota =
        |used| format!("exceeded quota: q, requested: pods=1, used: pods={used}, limited: pods=1");
    for (pods, refusal, cannot_start, cause) in [
        (vec![&no_image; 2], None, true, "`typo`"),
        (vec![&no_image, &pulls], None, false, "`typo`"),
        (vec![&no_image, &runs], None, false, "`typo`"),
        (vec![&refuses, &pulls], None, true, "no plan"),
        (vec![&refuses, &runs], None, false, "no plan"),
        (vec![&pulls], None, false, "no pod has started"),
        (vec![], Some(quota(0)), true, "exceeded quota"),
        (vec![], Some(quota(1)), false, "exceeded quota"),
        (vec![&no_image], Some(quota(1)), true, "`typo`"),
        (
            vec![],
            Some("violates PodSecurity".to_owned()),
            true,
            "PodSecurity",
        ),
    ] {
        let events = refusal.iter().map(|why| {
            let message = format!("Error creating: pods \"job-0\" is forbidden: {why}");
            json!({"involvedObject": {"name": "job"}, "reason": "FailedCreate", "message": message})
        });
        let events = json!({"items": Vec::from_iter(events)});
        let progress = obstacles::progress(&job, &json!({"items": pods}), || events);
        assert_eq!(progress.cannot_start, cannot_start, "{pods:?} {refusal:?}");
        assert!(progress.obstacles[0].cause.contains(cause), "{progress:?}");
    }
}
