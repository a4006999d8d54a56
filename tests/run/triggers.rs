//! Tests faults that wait for events, the crash points that are made of them, and failures in logs.

use std::fs;

use serde_json::Value;

use crate::faults::needs;
use crate::lab::{Ended, Lab};
use crate::real::lab;
use crate::trials::{Outcome, Test, skip, tests};

pub const TESTS: &[Test] = tests![
    [slow]
    a_held_write_shows_an_early_answer,
    a_held_write_repeats_in_virtual_time,
    a_killed_node_never_sees_its_held_write_fail,
    a_trigger_that_never_fires_names_the_files_and_fails_coverage,
    a_node_is_killed_in_its_first_start,
    faults_follow_log_lines_and_elections,
    a_failure_in_a_log_fails_the_run,
    a_kill_follows_an_error_before_later_work_repairs_it,
    the_sequel_of_a_cluster_shows_what_a_join_has_left,
    the_final_restart_shows_a_loss_that_no_fault_has_shown,
    no_run_waits_for_a_node_that_has_crashed,
    [nightly]
    crash_points_find_a_flaw_and_clear_the_correct_store,
];

const STORE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/crashes/store.toml");
const HELD_WRITE: &str = "--schedule=kill when write:log #3 hold 300ms for 100ms";

fn run_store(lab: &Lab, more: &[&str]) -> Ended {
    let args = [
        "--target",
        STORE,
        "--workload=set",
        "--time-limit=4s",
        "--op-timeout=5s",
    ];
    lab.run(&[&args, more].concat())
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn crash_points_find_a_flaw_and_clear_the_correct_store() -> Outcome {
    let lab = lab(&["python3"])?;
    needs(&lab, "fuse-device")?;
    let campaign = |more: &[&str]| {
        let args = [
            "campaign",
            STORE,
            "--only=crash-points",
            "--no-shrink",
            "--jobs=8",
            "--json",
        ];
        lab.faultbench(&[&args, more].concat())
    };
    let flawed = campaign(&["--with=flaw=early-truncate", "--until-fails"]);
    assert_eq!(flawed.code, Some(1), "{flawed}");
    let finding = &flawed.json()["findings"][0];
    assert_eq!(finding["signature"], "lost", "{flawed}");
    let plan = format!("{}/plan.json", text(&finding["runs"][0]["dir"]));
    assert!(
        fs::read_to_string(plan).unwrap().contains("\"when\""),
        "{flawed}"
    );

    let hurried = campaign(&["--time-limit=1s"]);
    assert_eq!(hurried.code, Some(4), "{hurried}");

    // A damaged file may cause a rare failure, which gets reruns for as long as the limit allows.
    let correct = campaign(&["--time-limit=180s"]);
    assert_eq!(correct.code, Some(0), "{correct}");
    let points = correct.json()["crash_points"].clone();
    let is_tried =
        |point: &Value| point["event"] == "before rename:./snapshot.new" && point["crashes"] != 0;
    assert!(points.as_array().unwrap().iter().any(is_tried), "{correct}");

    let count = |ended: &Ended| {
        let report = ended.json();
        let all = report["combinations"].as_array().unwrap().iter();
        all.filter(|run| run["strategy"] == "crash-points").count()
    };
    assert!(count(&correct) > 0, "{correct}");
    let resumed = campaign(&["--resume", "--time-limit=20s"]);
    assert_eq!(
        (resumed.code, count(&resumed)),
        (Some(0), count(&correct)),
        "{resumed}"
    );
    Ok(())
}

/// Runs three members of the benchmark's Raft store, with one statement of a file replaced.
fn run_members(lab: &Lab, [file, old, new]: [&str; 3], more: &[&str]) -> Ended {
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/benches/mutants/store");
    for entry in fs::read_dir(source)
        .unwrap()
        .map(Result::unwrap)
        .filter(|it| it.path().is_file())
    {
        let mut text = fs::read_to_string(entry.path()).unwrap();
        if entry.file_name() == file {
            assert!(text.contains(old));
            text = text.replace(old, new);
        }
        fs::write(lab.path(entry.file_name().to_str().unwrap()), text).unwrap();
    }
    let args = [
        "--target=store.toml",
        "--workload=set",
        "--time-limit=4s",
        "--rate=40",
    ];
    lab.run(&[&args, more].concat())
}

fn a_kill_follows_an_error_before_later_work_repairs_it() -> Outcome {
    let lab = lab(&["python3", "bash"])?;
    needs(&lab, "fuse-device")?;
    let ignoring = [
        "replica.py",
        "write_file(TAKEN, data)",
        "try: write_file(TAKEN, data)\n        except OSError: pass",
    ];
    let schedule = "--schedule=disk:fail-once=eio on n1 when write:taken.tmp for 100ms; \
                    snapshot on n1 at 1s for 100ms; kill on n1 when error hold 1s for 100ms";
    let ended = run_members(&lab, ignoring, &[schedule]);
    assert_eq!(ended.code, Some(3), "{ended}");
    assert!(
        ended.stdout.contains("kill n1, after an I/O error"),
        "{ended}"
    );
    assert!(ended.stdout.contains("snapshot is damaged"), "{ended}");
    Ok(())
}

fn the_final_restart_shows_a_loss_that_no_fault_has_shown() -> Outcome {
    let lab = lab(&["python3", "bash"])?;
    let line = "write_all(self.descriptor, data)";
    for (new, more, code) in [
        ("pass", &[][..], 0),
        ("pass", &["--final-restart"], 1),
        ("pass", &["--final-restart", "--nodes=1"], 1),
        (line, &["--final-restart", "--post-recovery-check"], 0),
    ] {
        let ended = run_members(&lab, ["storage.py", line, new], more);
        assert_eq!(ended.code, Some(code), "{ended}");
        assert_eq!(ended.results()["restarted_ns"].is_i64(), !more.is_empty());
    }
    Ok(())
}

/// The deadline is far beyond the limit of a test.
fn no_run_waits_for_a_node_that_has_crashed() -> Outcome {
    let lab = lab(&["python3", "bash"])?;
    let failing = [
        "storage.py",
        "self.segments[number] = 0",
        "raise Damaged('no replay')",
    ];
    let more = [
        "--schedule=kill on n1 at 2s for 100ms",
        "--recovery-deadline=24h",
    ];
    let ended = run_members(&lab, failing, &more);
    assert_eq!(ended.code, Some(3), "{ended}");
    assert!(ended.stdout.contains("no replay"), "{ended}");
    Ok(())
}

/// A new member does not keep its id, which only its next start needs.
fn the_sequel_of_a_cluster_shows_what_a_join_has_left() -> Outcome {
    let lab = lab(&["python3", "bash"])?;
    let line = "self.identity = load(\"identity\")";
    let forgetting = format!("{line}; joins and replace('identity', b'')");
    let replace = "--schedule=replace on n3 at 1s for 1s";
    for (new, more, code) in [
        (&*forgetting, &[replace][..], 0),
        (&*forgetting, &[replace, "--sequel"], 3),
        (line, &[replace, "--sequel"], 0),
    ] {
        let ended = run_members(&lab, ["replica.py", line, new], more);
        assert_eq!(ended.code, Some(code), "{ended}");
        assert_eq!(ended.results()["restarted_ns"].is_i64(), more.len() == 2);
    }
    Ok(())
}

fn a_held_write_shows_an_early_answer() -> Outcome {
    let lab = lab(&["python3"])?;
    needs(&lab, "fuse-device")?;
    let flawed = run_store(&lab, &["--with=flaw=early-answer", HELD_WRITE]);
    assert_eq!(flawed.code, Some(1), "{flawed}");
    assert!(
        flawed.stdout.contains("kill n1, before write of log"),
        "{flawed}"
    );
    let correct = run_store(&lab, &[HELD_WRITE]).results();
    assert_eq!(correct["verdict"]["safety"], "valid", "{correct}");
    assert_eq!(correct["faults"][0]["evidence"]["state"], "installed");
    // The write has taken effect, and the restarted node must find its file as the kernel does.
    let after =
        "--schedule=kill when after write:log #3 for 100ms; kill when after rename:* for 100ms";
    let late = run_store(&lab, &["--with=flaw=early-answer", after]).results();
    assert_eq!(
        late["verdict"]["liveness"]["problems"],
        serde_json::json!([]),
        "{late}"
    );
    Ok(())
}

fn a_held_write_repeats_in_virtual_time() -> Outcome {
    faultbench::execute::virtual_time::kernel().or_else(skip)?;
    let lab = lab(&["python3"])?;
    let run = run_store(
        &lab,
        &[
            "--with=flaw=early-answer",
            HELD_WRITE,
            "--virtual",
            "--twice",
            "--rate=30",
        ],
    );
    assert_eq!(run.code, Some(1), "{run}");
    assert_eq!(run.results()["virtual_time"]["repeatable"], true, "{run}");
    Ok(())
}

/// Its main thread writes, and so gets the signals for the process while it is held.
const WRITER: &str = r#"
[[process]]
name = "writer"
command = ["python3", "-c", """
import os, threading, time
threading.Thread(target=time.sleep, args=[999], daemon=True).start()
file = os.open("ticks", os.O_WRONLY | os.O_CREAT)
while True:
    try:
        os.write(file, b"x")
    except OSError:
        os.write(2, b"panic: the write failed\\n")
    time.sleep(0.05)
"""]
"#;

fn a_killed_node_never_sees_its_held_write_fail() -> Outcome {
    let lab = lab(&["python3"])?;
    needs(&lab, "fuse-device")?;
    let dir = STORE.trim_end_matches("/store.toml");
    let file = fs::read_to_string(STORE).unwrap().replace("{dir}", dir);
    let file = file.replace("[[process]]", "[[process]]\nname = 'store'");
    fs::write(lab.path("writer.toml"), file + WRITER).unwrap();
    let run = lab.run(&[
        "--target=writer.toml",
        "--workload=set",
        "--time-limit=4s",
        "--schedule=kill when write:ticks hold 20ms for 100ms",
    ]);
    let results = run.results();
    assert_eq!(
        results["faults"][0]["evidence"]["state"], "installed",
        "{run}"
    );
    let problems = &results["verdict"]["liveness"]["problems"];
    assert_eq!(*problems, serde_json::json!([]), "{run}");
    Ok(())
}

fn a_trigger_that_never_fires_names_the_files_and_fails_coverage() -> Outcome {
    let lab = lab(&["python3"])?;
    needs(&lab, "fuse-device")?;
    let run = run_store(
        &lab,
        &["--schedule=kill at 2s for 100ms; kill when sync:*.wal"],
    );
    assert_eq!(run.code, Some(4), "{run}");
    assert!(run.stdout.contains("`sync` was seen for ./log"), "{run}");
    let simulated = lab.faultbench(&["sim", "--schedule=kill when sync:*"]);
    assert_eq!(simulated.code, Some(254), "{simulated}");
    assert!(
        simulated.stderr.contains("needs a local cluster"),
        "{simulated}"
    );
    Ok(())
}

fn a_node_is_killed_in_its_first_start() -> Outcome {
    let lab = lab(&["python3"])?;
    needs(&lab, "fuse-device")?;
    let schedule = "--schedule=kill when after create:log at start-up for 100ms";
    let results = run_store(&lab, &[schedule]).results();
    assert_eq!(results["verdict"]["safety"], "valid", "{results}");
    assert_eq!(
        results["faults"][0]["what"],
        "kill n1, after create of log, at start-up"
    );

    let file = fs::read_to_string(STORE).unwrap();
    let file = file.replace(
        "[\"python3\"",
        "[\"sh\", \"-ec\", \"mkdir lock; rmdir lock; exec sleep 99\"",
    );
    fs::write(lab.path("locked.toml"), file).unwrap();
    let schedule = "--schedule=kill when after create:lock at start-up for 100ms";
    let run = lab.run(&["--target=locked.toml", "--workload=set", schedule]);
    assert_eq!(run.code, Some(3), "{run}");
    assert!(run.stdout.contains("exited unexpectedly"), "{run}");
    assert_eq!(run.results()["faults"][0]["evidence"]["state"], "installed");
    Ok(())
}

fn faults_follow_log_lines_and_elections() -> Outcome {
    let lab = lab(&["etcd"])?;
    let run = lab.run(&[
        "--target=etcd",
        "--workload=register",
        "--time-limit=15s",
        "--rate=20",
        "--schedule=kill:leader at 1s for 14s; pause on same when leader for 100ms; \
         delay=1ms on same when log:'became leader at term' for 2s",
    ]);
    let faults = &run.results()["faults"];
    for (fault, event) in [(0, "after its election"), (1, "after the log line")] {
        assert!(text(&faults[fault]["what"]).contains(event), "{run}");
        assert_eq!(faults[fault]["nodes"].as_array().unwrap().len(), 1, "{run}");
    }
    Ok(())
}

fn a_failure_in_a_log_fails_the_run() -> Outcome {
    let lab = lab(&["python3"])?;
    let run = |line: &str, patterns: &str| {
        let dir = STORE.trim_end_matches("/store.toml");
        let file = fs::read_to_string(STORE).unwrap().replace("{dir}", dir);
        let command =
            format!("[\"sh\", \"-c\", \"echo '{line}'; exec python3 \\\"$@\\\"\", \"sh\"");
        let file = file.replace("[\"python3\"", &command) + "[log]\n" + patterns;
        fs::write(lab.path("noisy.toml"), file).unwrap();
        let run = lab.run(&["--target=noisy.toml", "--workload=set", "--time-limit=1s"]);
        run.results()["verdict"]["liveness"]["problems"].to_string()
    };
    let report = "ERROR: AddressSanitizer: heap-use-after-free";
    assert!(run(report, "").contains(report));
    assert_eq!(run(report, "harmless = ['heap-*-free']"), "[]");
    assert!(run("checksum 7 is wrong", "failures = ['checksum * is wrong']").contains("is wrong"));
    Ok(())
}
