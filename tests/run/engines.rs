//! A library is a target, and crash states find each flaw of a storage engine.

use std::fs;

use nix::sys::signal::Signal;

use crate::blame::{expect, with_disks};
use crate::lab::{self, Ended, Lab, until_covered};
use crate::real;
use crate::trials::{Outcome, Skipped, Test, skip, tests};

pub const TESTS: &[Test] = tests![
    the_rust_driver_recovers_from_its_crash_states,
    what_cannot_work_is_refused,
    [slow]
    a_correct_engine_passes_and_its_controls_fail,
    a_library_takes_process_and_disk_faults,
    half_a_batch_is_found => gives("splits-batches", STATES, 1, "Unsynced changes that survived").map(drop),
    damaged_values_are_found => gives("clips-values", STATES, 1, "1000 damaged bytes").map(drop),
    a_torn_tail_shows_in_the_sequel => gives("keeps-torn-tail", STATES, 1, "lost-write").map(drop),
    a_lack_of_scratch_space_is_no_verdict,
    a_stored_plan_keeps_the_first_rules,
    a_lost_write_counts_at_any_isolation_level,
    each_reason_for_a_crash_is_a_symptom,
    a_store_that_stays_read_only_is_told_from_bad_luck,
    reads_may_lag_after_a_recovery,
    an_interrupt_leaves_no_scratch_space,
    a_kill_during_a_recording_leaves_no_process,
    [nightly]
    the_search_goes_on_after_a_driver_has_failed,
    a_finding_keeps_its_files_and_replays_and_shrinks,
    only_strict_states_lose_names,
    a_server_on_one_node_has_crash_states,
    a_buffered_engine_owes_only_what_it_has_flushed,
    three_bugs_are_three_findings,
    a_known_loss_does_not_excuse_what_a_kill_does,
    a_crash_does_not_hide_a_lost_write,
    the_sequel_shows_what_a_recovery_has_left_behind,
    a_rename_needs_a_sync => gives("unsynced-snapshot", STATES, 3, "was renamed before it was synced. This can happen on").map(drop),
    a_driver_must_stop_after_its_recovery,
    maintenance_follows_a_recovery_at_once => gives("compacts-badly", STATES, 1, "lost-write").map(drop),
    every_way_to_read_is_tried => gives("gets-nothing-after-repair", STATES, 1, "lost-write").map(drop),
    a_bad_recovery_shows_in_a_second_crash => gives("rewrites-log", "--schedule=crash-states", 1, "from that. A second ").map(drop),
];

const FIXTURES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/crashes");
const STATES: &str = "--schedule=crash-states=150";

fn lab() -> Result<Lab, Skipped> {
    with_disks()?;
    real::lab(&["python3"])
}

/// `options` are separated by `|`.
fn run(lab: &Lab, flaw: &str, options: &str) -> Ended {
    until_covered(|factor| {
        let all = format!(
            "--target={FIXTURES}/engine.toml|--with=flaw={flaw}|--rate=40|--time-limit={}s|{options}",
            3 * factor
        );
        let workload = (!options.contains("--workload")).then_some("--workload=storage");
        lab.run(&Vec::from_iter(all.split('|').chain(workload)))
    })
}

#[track_caller]
fn gives(flaw: &str, options: &str, code: i32, text: &str) -> Result<serde_json::Value, Skipped> {
    let lab = lab()?;
    let run = run(&lab, flaw, options);
    expect(&run, code, text);
    Ok(run.results())
}

fn the_rust_driver_recovers_from_its_crash_states() -> Outcome {
    let lab = with_disks()?;
    let built =
        std::path::Path::new(env!("CARGO_BIN_EXE_faultbench")).with_file_name("examples/driver");
    if !built.exists() {
        return skip("needs `cargo build --example driver`");
    }
    expect(
        &lab.faultbench(&["new", "driver", "--lang=rust"]),
        0,
        "cargo build",
    );
    fs::create_dir_all(lab.path("target/release")).unwrap();
    std::os::unix::fs::symlink(built, lab.path("target/release/driver")).unwrap();
    let run = until_covered(|factor| {
        let limit = format!("--time-limit={factor}s");
        lab.run(&[
            "--target=engine.toml",
            "--schedule=crash-states=20",
            "--rate=30",
            &limit,
        ])
    });
    expect(&run, 0, "; 0 failed");
    assert_eq!(run.results()["crash_states"]["ended_early"], false, "{run}");
    assert!(run.results()["first_update_ns"].is_i64(), "{run}");
    assert!(
        run.results()["crash_states"]["tried"].as_u64() > Some(5),
        "{run}"
    );
    Ok(())
}

fn what_cannot_work_is_refused() -> Outcome {
    let lab = Lab::anywhere();
    let file = "workloads = ['storage']\n[[process]]\ncommand = ['cat']";
    for (fields, option, problem) in [
        ("client = 'stdio'", "--concurrency=2", "operation at a time"),
        (
            "client = 'stdio'",
            "--schedule=crash-states for 1s; power:clean at 2s",
            "a run without `power:clean`",
        ),
        ("client = 'stdio'\nnodes = 2", STATES, "one local node"),
        (
            "client = 'resp'\nnodes = 1",
            STATES,
            "faultbench new driver",
        ),
    ] {
        fs::write(lab.path("it.toml"), format!("{fields}\n{file}")).unwrap();
        expect(&lab.run(&["--target=it.toml", option]), 254, problem);
    }
    let controls = ["--workload=set", "--schedule=crash-states:controls"];
    expect(&lab.run(&controls), 254, "pass --nodes 1");
    Ok(())
}

fn a_correct_engine_passes_and_its_controls_fail() -> Outcome {
    let caught = "ignoring the syncs of `./log` failed, as expected";
    gives("none", "--schedule=crash-states:controls=150", 0, caught).map(drop)
}

fn a_library_takes_process_and_disk_faults() -> Outcome {
    for fault in [
        "kill",
        "pause",
        "restart",
        "power:torn",
        "disk:fail-once=eio",
    ] {
        gives(
            "none",
            &format!("--schedule={fault} on n1 when write:log #5 for 100ms"),
            0,
            "1 observed fault",
        )?;
    }
    Ok(())
}

fn a_buffered_engine_owes_only_what_it_has_flushed() -> Outcome {
    for fault in [
        STATES,
        "--schedule=power:clean on n1 when sync:log #2 for 1ms",
    ] {
        gives(
            "buffers",
            &format!("--workload=buffered-storage|{fault}"),
            0,
            "valid",
        )?;
    }
    gives(
        "never-syncs",
        &format!("--workload=buffered-storage|{STATES}"),
        1,
        "lost-write",
    )
    .map(drop)
}

fn the_sequel_shows_what_a_recovery_has_left_behind() -> Outcome {
    let live = "--schedule=kill when sync:snapshot.new for 1ms";
    for (fault, text) in [
        (STATES, "even if every write survives"),
        (live, "Extra data"),
    ] {
        gives("reuses-temporary", fault, 3, text)?;
    }
    Ok(())
}

fn a_lack_of_scratch_space_is_no_verdict() -> Outcome {
    let options = format!(
        "--target={FIXTURES}/engine.toml|--with=flaw=needs-space|--workload=storage|--rate=40|--time-limit=3s|{STATES}"
    );
    let run = lab()?.run(&Vec::from_iter(options.split('|')));
    expect(&run, 4, "MiB of its tmpfs");
    Ok(())
}

fn three_bugs_are_three_findings() -> Outcome {
    let options = format!(
        "campaign|{FIXTURES}/engine.toml|--with=flaw=buffers+unsynced-snapshot+reuses-temporary|\
         --workload=storage|--only=crash-states|--until-fails|--no-shrink|--jobs=1"
    );
    let campaign = lab()?.faultbench(&Vec::from_iter(options.split('|')));
    for cause in ["`./log` unsynced", "`./snapshot` unsynced", " after a kill"] {
        expect(&campaign, 1, cause);
    }
    Ok(())
}

/// The other states of the run lose data, which the known finding excuses.
fn a_known_loss_does_not_excuse_what_a_kill_does() -> Outcome {
    let lab = lab()?;
    let case = format!(
        "[[case]]\ntarget = '{FIXTURES}/engine.toml'\nworkload = 'storage'\nrate = 40\n\
         with = {{ flaw = 'buffers+reuses-temporary' }}\nschedule = 'crash-states=150'\n\
         time-limit = '3s'"
    );
    fs::write(lab.path("gate.toml"), case).unwrap();
    let known =
        "[[known]]\nsymptoms = ['lost-write', 'crash']\nfaults = ['power']\nwhy = 'no sync'";
    fs::write(lab.path("known.toml"), known).unwrap();
    let gate = lab.faultbench(&["gate", "gate.toml", "--known=known.toml"]);
    expect(&gate, 3, "JSONDecodeError");
    Ok(())
}

/// Under those, a file that replaces another is whole.
fn a_stored_plan_keeps_the_first_rules() -> Outcome {
    let lab = lab()?;
    expect(
        &run(&lab, "unsynced-replacement", STATES),
        3,
        "`snapshot.new` was renamed before it was synced. This can happen on",
    );
    let plan = fs::read_to_string(lab.latest().join("plan.json")).unwrap();
    let mut plan: serde_json::Value = plan.parse().unwrap();
    for field in ["disk_model", "sequel"] {
        plan["setting"]
            .as_object_mut()
            .unwrap()
            .remove(field)
            .unwrap();
    }
    fs::write(lab.path("old.json"), plan.to_string()).unwrap();
    expect(&lab.run(&["--plan=old.json"]), 0, "; 0 failed");
    Ok(())
}

const FORGETS: &str = r#"
client = "stdio"
workloads = ["list-append"]
promises = { list-append = ["serializable"] }
[[process]]
command = ["python3", "-c", """
import json, sys
lists = {}
log = open("log", "ab", buffering=0)
for request in map(json.loads, sys.stdin):
    steps = request["value"] if request["f"] == "txn" else []
    for step in steps:
        if step[0] == "append":
            lists.setdefault(step[1], []).append(step[2])
            log.write(b"x")
        else:
            step[2] = list(lists.get(step[1], []))
    print(json.dumps(dict(id=request["id"], type="ok", value=steps)), flush=True)
"""]
"#;

fn a_lost_write_counts_at_any_isolation_level() -> Outcome {
    let lab = lab()?;
    fs::write(lab.path("it.toml"), FORGETS).unwrap();
    let run = until_covered(|factor| {
        let limit = format!("--time-limit={factor}s");
        lab.run(&["--target=it.toml", "--rate=50", &limit, STATES])
    });
    expect(&run, 1, "lost-write");
    Ok(())
}

fn only_strict_states_lose_names() -> Outcome {
    gives("unsynced-names", STATES, 0, "; 0 failed")?;
    gives(
        "unsynced-names",
        "--schedule=crash-states:strict",
        1,
        "whose directory was not synced",
    )
    .map(drop)
}

fn the_search_goes_on_after_a_driver_has_failed() -> Outcome {
    for (flaw, text) in [
        ("crashes", "ValueError: the log is torn"),
        ("chatters", "with repairing the log"),
        ("hangs", "no answer within 5s"),
    ] {
        let run = gives(flaw, &format!("{STATES}|--recovery-deadline=5s"), 3, text)?;
        let states = &run["crash_states"];
        // A kill can tear the log at a page boundary. If so, further tears are left out.
        let least = if states["fails_without_loss"] == true { 1 } else { 2 };
        assert!(states["failed"].as_u64() >= Some(least), "{run}");
        assert_eq!(states["ended_early"], true, "{run}");
    }
    Ok(())
}

fn a_crash_does_not_hide_a_lost_write() -> Outcome {
    let results = |options| gives("truncates-early", options, 1, "Lost write");
    let all = results(STATES)?;
    let has_crashed = all["crash_states"]["failed"] != 1;
    assert_eq!(
        all["symptoms"].to_string().contains("the log is torn"),
        has_crashed
    );
    let kills = results("--schedule=crash-states:kills")?;
    assert!(kills["faults"][0]["discarded"].is_null(), "{kills}");
    assert_eq!(kills["crash_states"]["fails_without_loss"], true);
    Ok(())
}

fn each_reason_for_a_crash_is_a_symptom() -> Outcome {
    let run = gives(
        "crashes-twice",
        STATES,
        3,
        "Another state failed with `crash: ",
    )?;
    assert_eq!(run["symptoms"].as_array().unwrap().len(), 2, "{run}");
    Ok(())
}

const READ_ONLY: &str = r#"
client = "stdio"
check = [{ name = "none", command = ["true"] }]
workload.own.ops = [{ f = "deposit" }, { f = "read" }]
workload.own.final-reads = [{ f = "read" }]
[[process]]
command = ["python3", "-c", """
import json, os, sys
is_old = os.path.exists("log")
log = open("log", "ab", buffering=0)
for request in map(json.loads, sys.stdin):
    answer = dict(type="ok", value=log.tell())
    if request["f"] == "deposit" and is_old:
        answer = dict(type="fail", error="read-only")
    elif request["f"] == "deposit":
        log.write(b"x")
    print(json.dumps(dict(answer, id=request["id"])), flush=True)
"""]
"#;

fn a_store_that_stays_read_only_is_told_from_bad_luck() -> Outcome {
    let lab = lab()?;
    fs::write(lab.path("it.toml"), READ_ONLY).unwrap();
    let kill = "--schedule=kill when write:log #8 for 1ms";
    let run = lab.run(&[
        "--target=it.toml",
        "--workload=own",
        "--time-limit=3s",
        kill,
    ]);
    assert_eq!(
        run.results()["verdict"]["coverage"]["cause"],
        "updates-declined",
        "{run}"
    );
    Ok(())
}

fn a_driver_must_stop_after_its_recovery() -> Outcome {
    let ways = [
        (
            "stop-errs",
            "did not succeed after the restart: the log is still in repair",
        ),
        ("stop-chatters", "with repairing the log"),
        ("stop-crashes", "ValueError: the log is torn"),
        (
            "stop-hangs",
            "did not succeed after the restart: no answer within 5s",
        ),
    ];
    let is_full = std::env::var_os("FAULTBENCH_FULL_MATRIX").is_some();
    for (flaw, text) in if is_full { &ways } else { &ways[..1] } {
        gives(flaw, &format!("{STATES}|--recovery-deadline=5s"), 3, text)?;
    }
    Ok(())
}

fn a_finding_keeps_its_files_and_replays_and_shrinks() -> Outcome {
    let lab = lab()?;
    expect(&run(&lab, "buffers", STATES), 1, "if all of `log` is kept");
    assert!(lab.latest().join("nodes/n1/data/log").exists());
    expect(
        &lab.faultbench(&["check", "store/latest/history.jsonl"]),
        1,
        "lost-write",
    );
    expect(
        &lab.faultbench(&["check", "store/latest/recording.jsonl"]),
        0,
        "valid",
    );
    expect(&lab.faultbench(&["replay"]), 1, "the earlier run has kept");
    let smallest = fs::canonicalize(lab.latest())
        .unwrap()
        .join("smallest.json");
    let shrunk = lab.faultbench(&["shrink"]);
    let plan: serde_json::Value = fs::read_to_string(smallest).unwrap().parse().unwrap();
    assert!(plan["ops"].as_array().unwrap().len() <= 3, "{shrunk}");
    Ok(())
}

fn a_server_on_one_node_has_crash_states() -> Outcome {
    let lab = lab()?;
    for (habit, code, text) in [
        ("exits", 0, "; 0 failed"),
        ("never-syncs", 1, "of `journal`, which was never synced"),
    ] {
        let run = until_covered(|factor| {
            let all = format!(
                "--target={FIXTURES}/journal.toml|--with=habit={habit}|--time-limit={factor}s|--schedule=crash-states=16"
            );
            lab.run(&Vec::from_iter(all.split('|')))
        });
        expect(&run, code, text);
    }
    Ok(())
}

fn reads_may_lag_after_a_recovery() -> Outcome {
    let lab = with_disks()?;
    for workload in ["--workload=set", "--workload=register"] {
        let run = until_covered(|factor| {
            let limit = format!("--time-limit={factor}s");
            let node = "--target=primary-replica";
            lab.run(&[
                node,
                "--nodes=1",
                workload,
                &limit,
                "--schedule=crash-states=4",
            ])
        });
        expect(&run, 0, "; 0 failed");
    }
    Ok(())
}

fn an_interrupt_leaves_no_scratch_space() -> Outcome {
    let lab = lab()?;
    let target = format!("--target={FIXTURES}/engine.toml");
    let mut child = lab.start(&[
        &target,
        "--workload=storage",
        "--with=flaw=hangs",
        STATES,
        "--time-limit=1s",
        "--recovery-deadline=1h",
    ]);
    lab::wait("the crash states", || {
        fs::read_to_string(lab.latest().join("run.log"))
            .is_ok_and(|it| it.contains("crash states derived"))
    });
    lab::signal(&child, Signal::SIGINT);
    assert_eq!(lab::ended(&mut child).code(), Some(4));
    assert!(lab::mounts().iter().all(|it| !it.contains(&lab.store())));
    Ok(())
}

const ALWAYS_SYNCS: &str = r#"
client = "stdio"
workloads = ["storage"]
recovery-deadline = "1h"
[[process]]
command = ["python3", "-c", """
import json, os, sys
log = open("log", "ab", buffering=0)
for request in map(json.loads, sys.stdin):
    value = [] if request["f"] == "scan" else None
    while request["f"] == "batch":
        os.fsync(log.fileno())
        os.close(os.open("{dir}/syncing", os.O_CREAT))
    print(json.dumps(dict(id=request["id"], type="ok", value=value)), flush=True)
"""]
"#;

/// At each sync, faultbench makes a request to the file system that it serves itself.
fn a_kill_during_a_recording_leaves_no_process() -> Outcome {
    for _ in 0..5 {
        let lab = lab()?;
        fs::write(lab.path("it.toml"), ALWAYS_SYNCS).unwrap();
        let mut child = lab.start(&["--target=it.toml", STATES, "--time-limit=10m", "--rate=20"]);
        lab::wait("a sync", || lab.path("syncing").exists());
        lab::signal(&child, Signal::SIGKILL);
        lab::ended(&mut child);
        lab.wait_until_no_process_is_left();
    }
    Ok(())
}
