//! End-to-end tests of `faultbench gate`.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use crate::lab::{Ended, Lab};
use crate::trials::{Outcome, Test, tests};

pub const TESTS: &[Test] = tests![
    a_gate_file_may_be_named_add,
    missing_expected_anomaly_fails_the_gate,
    invalid_case_is_reported_before_any_run,
    [slow]
    pod_journals_are_read_from_logs,
    only_unexpected_results_fail_a_gate_and_are_kept,
    a_journal_survives_its_pod,
    an_unreadable_pod_hides_no_finding_and_lets_no_gate_pass,
    a_slurm_job_is_followed_on_its_own_cluster,
    dead_workers_are_reported_with_their_output,
    [nightly]
    shards_merge_into_one_verdict,
];

/// A correct store, and a store with non-atomic transfers.
const GATE: &str = "\
[run]
workload = 'bank'
nodes = 3
time-limit = '3s'

[[case]]
rate = 100
minimum = { ok = 20 }

[[case]]
bug = 'split-transfer'
expect = 'wrong-total'
";

fn gate(lab: &Lab, text: &str, args: &[&str]) -> Ended {
    fs::write(lab.path("gate.toml"), text).unwrap();
    lab.faultbench(&[&["gate", "gate.toml", "--json"], args].concat())
}

fn only_unexpected_results_fail_a_gate_and_are_kept() -> Outcome {
    let lab = Lab::new()?;
    let as_expected = gate(
        &lab,
        GATE,
        &["--junit", "gate.xml", "--markdown", "gate.md"],
    );
    assert_eq!(as_expected.code, Some(0), "{as_expected}");
    assert!(!lab.path("store/raft-bank").exists());
    let xml = fs::read_to_string(lab.path("gate.xml")).unwrap();
    assert!(
        xml.contains(r#"tests="2" skipped="0" failures="0""#),
        "{xml}"
    );
    let page = fs::read_to_string(lab.path("gate.md")).unwrap();
    assert!(page.contains("2 runs, all as expected"), "{page}");

    // Finished runs are not repeated, but their results are judged by the changed `expect`.
    let bug_unknown = GATE.replace("expect = 'wrong-total'", "");
    let resumed = gate(&lab, &bug_unknown, &["--resume"]);
    assert_eq!(resumed.code, Some(1), "{resumed}");
    assert!(resumed.stderr.contains("reused result"), "{resumed}");

    let surprise = gate(&lab, &bug_unknown, &["--shard", "2/2"]);
    assert_eq!(surprise.code, Some(1), "{surprise}");
    let run = &surprise.json()["cases"][0]["runs"][0];
    let kept = run["dir"].as_str().unwrap();
    assert!(fs::exists(format!("{kept}/history.jsonl")).unwrap());
    Ok(())
}

fn shards_merge_into_one_verdict() -> Outcome {
    let lab = Lab::new()?;
    let bug_unknown = GATE.replace("expect = 'wrong-total'", "");
    for part in ["1/2", "2/2"] {
        let store = format!("store-{}", &part[..1]);
        let args = ["--unjudged", "--shard", part, "--store", &store];
        let ran = gate(&lab, &bug_unknown, &args);
        assert_eq!(ran.code, Some(0), "{ran}");
    }
    let half = lab.faultbench(&["gate", "merge", "store-1", "--json"]);
    assert_eq!(half.code, Some(4), "{half}");
    let whole = lab.faultbench(&["gate", "merge", "store-1", "store-2", "--json"]);
    assert_eq!(whole.code, Some(1), "{whole}");
    let run = &whole.json()["cases"][1]["runs"][0];
    let kept = lab.path("store").canonicalize().unwrap();
    let dir = run["dir"].as_str().unwrap();
    assert!(dir.starts_with(kept.to_str().unwrap()), "{dir}");
    assert!(fs::exists(format!("{dir}/history.jsonl")).unwrap());
    Ok(())
}

/// A fake cluster with two pods. Each pod runs its shard when its log is requested.
const KUBECTL: &str = r#"#!/bin/sh
case "$*" in
create*) cat >> created; echo job.batch/gate ;;
"get --output=json job gate") echo '{"status": {"conditions": [{"type": "Complete", "status": "True"}]}}' ;;
"get --output=json pods"*) echo '{"items": [
    {"metadata": {"name": "pod-1"}, "status": {"phase": "Succeeded"}},
    {"metadata": {"name": "pod-2"}, "status": {"phase": "Failed"}}]}' ;;
"logs pod-"*)
    faultbench gate gate.toml --unjudged --shard "${2#pod-}/2" --store "$2" 2>&1
    cat "$2"/gate/gate/*.jsonl ;;
*) echo "$* is not known here" >&2; exit 1 ;;
esac
"#;

/// Replaces a program with a shell script.
fn stand_in(lab: &Lab, program: &str, script: &str) {
    let path = lab.path(program);
    fs::write(&path, script).unwrap();
    fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
}

fn pod_journals_are_read_from_logs() -> Outcome {
    let lab = Lab::new()?;
    stand_in(&lab, "kubectl", KUBECTL);
    let program = env!("CARGO_BIN_EXE_faultbench");
    std::os::unix::fs::symlink(program, lab.path("faultbench")).unwrap();
    let args = [
        "--on",
        "kubernetes",
        "--workers",
        "2",
        "--image",
        "faultbench",
    ];
    let ended = gate(&lab, GATE, &args);
    assert_eq!(ended.code, Some(0), "{ended}");
    assert!(ended.stderr.contains("[2/2] as expected"), "{ended}");
    let created = fs::read_to_string(lab.path("created")).unwrap();
    assert!(created.contains(r#""completions": 2"#), "{created}");
    Ok(())
}

fn an_unreadable_pod_hides_no_finding_and_lets_no_gate_pass() -> Outcome {
    let lab = Lab::new()?;
    let down = "'logs pod-1') echo 'its machine is down' >&2; exit 1 ;;\ncreate*)";
    stand_in(&lab, "kubectl", &KUBECTL.replace("create*)", down));
    std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_faultbench"), lab.path("faultbench")).unwrap();
    let args = ["--on=kubernetes", "--workers=2", "--image=faultbench"];
    let bug_unknown = GATE.replace("expect = 'wrong-total'", "");
    for (text, code) in [(&*bug_unknown, 1), (GATE, 4)] {
        let ended = gate(&lab, text, &args);
        assert_eq!(ended.code, Some(code), "{ended}");
        assert!(ended.stderr.contains("its machine is down"), "{ended}");
    }
    Ok(())
}

/// A fake cluster that evicts its pod after the pod's log is first read. The log is then lost.
const EVICTING_KUBECTL: &str = r#"#!/bin/sh
test -e pod && phase=Failed || phase=Running
case "$*" in
create*) cat > /dev/null; echo job.batch/gate ;;
"get --output=json job gate") echo '{"status": {"conditions": [{"type": "'$phase'", "status": "True"}]}}' ;;
"get --output=json pods"*) echo '{"items": [{"metadata": {"name": "pod"}, "status": {"phase": "'$phase'"}}]}' ;;
"logs pod") test $phase = Running && faultbench gate gate.toml --store pod && cat pod/gate/gate/*.jsonl ;;
esac
"#;
const ONE_RUN: &str = "[[case]]\nrate = 100\ntime-limit = '3s'";

fn a_journal_survives_its_pod() -> Outcome {
    let lab = Lab::new()?;
    stand_in(&lab, "kubectl", EVICTING_KUBECTL);
    std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_faultbench"), lab.path("faultbench")).unwrap();
    let ended = gate(&lab, ONE_RUN, &["--on=kubernetes", "--image=faultbench"]);
    assert_eq!(ended.code, Some(0), "{ended}");
    Ok(())
}

/// The job exists only on the cluster `far`, where it is pending during the first poll.
const FAR_SQUEUE: &str = r#"#!/bin/sh
test "$*" = "--noheader --jobs 7 --clusters far" || { echo Invalid job id >&2; exit 1; }
echo "CLUSTER: far"
test -e polled && SLURM_ARRAY_TASK_ID=1 exec sh job >&2
touch polled
echo "7_1 PD"
"#;

fn a_slurm_job_is_followed_on_its_own_cluster() -> Outcome {
    let lab = Lab::new()?;
    stand_in(&lab, "sbatch", "#!/bin/sh\ncat > job; echo '7;far'");
    stand_in(&lab, "squeue", FAR_SQUEUE);
    let ended = gate(&lab, ONE_RUN, &["--on=slurm", "--workers=1"]);
    assert_eq!(ended.code, Some(0), "{ended}");
    assert!(ended.stderr.contains("scancel 7 --clusters far"), "{ended}");
    Ok(())
}

/// An engine whose workers all die at once.
const DEAD_SBATCH: &str = r#"#!/bin/sh
cat > /dev/null
echo "cannot allocate memory" > store/gate/gate/worker-1.log
echo 7
"#;
const DEAD_KUBECTL: &str = r#"#!/bin/sh
case "$*" in
create*) cat > /dev/null; echo job.batch/gate ;;
"get --output=json job gate") echo '{"status": {"conditions": [{"type": "Failed", "status": "True"}]}}' ;;
"get --output=json pods"*) echo '{"items": []}' ;;
"logs --selector=job-name=gate,batch.kubernetes.io/job-completion-index=0 --tail=-1")
    echo "cannot allocate memory" ;;
esac
"#;

fn dead_workers_are_reported_with_their_output() -> Outcome {
    let lab = Lab::new()?;
    stand_in(&lab, "sbatch", DEAD_SBATCH);
    stand_in(&lab, "squeue", "#!/bin/sh\n");
    stand_in(&lab, "kubectl", DEAD_KUBECTL);
    // Dead workers must be detected even in an open-ended gate, which has no planned run count.
    let endless = format!("{GATE}seeds = '1-'\n");
    for engine in ["slurm", "kubernetes"] {
        let args = ["--on", engine, "--image=faultbench", "--time-limit=8h"];
        let dead = gate(&lab, &endless, &args);
        assert_eq!(dead.code, Some(4), "{dead}");
        let told = "4 of 4 shards ended early. Last output of shard 1:\n  cannot allocate";
        assert!(dead.stderr.contains(told), "{dead}");
    }
    Ok(())
}

fn missing_expected_anomaly_fails_the_gate() -> Outcome {
    let lab = Lab::new()?;
    let text = "[[case]]\nworkload = 'bank'\ntime-limit = '2s'\nexpect = 'wrong-total'\n";
    let missing = gate(&lab, text, &[]);
    assert_eq!(missing.code, Some(4), "{missing}");
    let case = &missing.json()["cases"][0];
    assert_eq!(case["missing"]["exit_code"], 4, "{missing}");
    assert!(lab.path("store/raft-bank").exists());
    Ok(())
}

fn invalid_case_is_reported_before_any_run() -> Outcome {
    let lab = Lab::new()?;
    let wrong = gate(&lab, &format!("{GATE}\n[[case]]\nnodes = 'many'\n"), &[]);
    assert_eq!(wrong.code, Some(254), "{wrong}");
    let told = "faultbench: gate.toml: case bank: ";
    assert!(wrong.stderr.starts_with(told), "{wrong}");
    assert!(!lab.path("store").exists());
    Ok(())
}

fn a_gate_file_may_be_named_add() -> Outcome {
    let lab = Lab::anywhere();
    fs::write(lab.path("add"), "[[case]]\nworkload = 'bank'").unwrap();
    for args in [["gate", "add", "--list"], ["gate", "--list", "add"]] {
        crate::blame::expect(&lab.faultbench(&args), 0, "bank");
    }
    crate::blame::expect(
        &lab.faultbench(&["gate", "add", "no-run"]),
        254,
        "no-run/results.json",
    );
    Ok(())
}
