//! Disk faults find a store's mistakes, name the file, and allow the correct reactions.

use std::fs;

use serde_json::Value;

use crate::blame::{expect, with_disks};
use crate::lab::{Lab, until_covered};
use crate::real;
use crate::trials::{Outcome, Skipped, Test, tests};

pub const TESTS: &[Test] = tests![
    [slow]
    a_cut_that_finds_everything_synced_is_passed,
    a_finding_names_the_file_and_the_fault_before_the_loss,
    what_the_start_never_synced_is_lost_except_in_old_plans,
    a_retried_sync_loses_its_pages,
    a_store_may_exit_or_refuse_after_an_error,
    a_short_write_must_be_noticed,
    a_read_can_fail,
    damage_may_be_refused_but_not_skipped,
    damage_spares_the_supplied_files,
    no_fault_follows_a_link_out_of_the_run,
    the_end_of_a_disk_fault_does_not_undo_a_power_cut,
    [nightly]
    a_kill_keeps_writes_through_a_memory_map,
    a_sync_in_another_thread_takes_no_mapped_write_from_a_kill,
];

const TARGET: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/crashes/journal.toml");
/// A trigger makes sure that writes have been acknowledged, however slow the machine is.
const CUT: &str = "power:clean when write:journal #40 for 200ms";

fn options(habit: &str, schedule: &str) -> Vec<String> {
    let fixed = "--workload set --rate 100 --time-limit 6s --op-timeout 10s".split(' ');
    let habit = format!("habit={habit}");
    let chosen = ["--target", TARGET, "--with", &habit, "--schedule", schedule];
    fixed.chain(chosen).map(str::to_owned).collect()
}

/// Runs the store, and expects an exit code and some text.
#[track_caller]
fn gives(habit: &str, schedule: &str, code: i32, text: &str) -> Result<Value, Skipped> {
    with_disks()?;
    let lab = real::lab(&["python3"])?;
    let options = options(habit, schedule);
    let run = lab.run(&Vec::from_iter(options.iter().map(String::as_str)));
    expect(&run, code, text);
    // A valid run leaves no data.
    if code != 0 {
        let settings = fs::read_to_string(lab.latest().join("nodes/n1/data/settings.txt"));
        assert_eq!(settings.unwrap(), "faults must leave this file alone");
    }
    Ok(run.results())
}

fn a_cut_that_finds_everything_synced_is_passed() -> Outcome {
    let run = gives("exits", CUT, 0, "1 observed fault")?;
    assert_eq!(run["faults"][0]["lost_nothing"], true, "{run}");
    Ok(())
}

fn a_finding_names_the_file_and_the_fault_before_the_loss() -> Outcome {
    let schedule = format!("delay=1ms:clients/n1 at 0s for 300ms; {CUT}");
    let run = gives(
        "never-syncs",
        &schedule,
        1,
        "of `journal`, which was never synced",
    )?;
    let text = run["explanations"][0]["text"].to_string();
    assert!(
        text.contains("and the first bad read: power:clean n1"),
        "{text}"
    );
    assert!(run["faults"][1]["lost_nothing"].is_null(), "{run}");
    Ok(())
}

fn what_the_start_never_synced_is_lost_except_in_old_plans() -> Outcome {
    gives(
        "unsynced-header",
        CUT,
        1,
        "9 bytes of `header`, which was never synced",
    )?;
    let lab = with_disks()?;
    let options = options("unsynced-header", CUT);
    let words = ["plan", "--seed", "1"]
        .into_iter()
        .chain(options.iter().map(String::as_str));
    let plan = lab.faultbench(&Vec::from_iter(words)).stdout;
    let old = plan
        .replace("\"whole_disk\":true,", "")
        .replace("\"whole_disk\": true,", "");
    assert_ne!(old, plan);
    fs::write(lab.path("old.json"), old).unwrap();
    expect(
        &lab.faultbench(&["replay", "old.json", "--store", &lab.store()]),
        0,
        "1 observed fault",
    );
    Ok(())
}

fn a_retried_sync_loses_its_pages() -> Outcome {
    let schedule = format!("disk:fail-once=drop-pages when sync:journal #10 for 1ms; {CUT}");
    gives(
        "retries-sync",
        &schedule,
        1,
        "4096 bytes of `journal` that a failed sync had dropped",
    )
    .map(drop)
}

fn a_store_may_exit_or_refuse_after_an_error() -> Outcome {
    let fails = |how| format!("disk:fail-once={how} when write:journal #10 for 1ms");
    gives(
        "exits",
        &fails("enospc"),
        0,
        "After an I/O error, n1 exited",
    )?;
    gives(
        "refuses",
        &fails("eio"),
        0,
        "n1 took no updates until a restart",
    )
    .map(drop)
}

fn a_short_write_must_be_noticed() -> Outcome {
    let schedule = format!("disk:fail-once=short-write when write:journal #10 for 1ms; {CUT}");
    gives("exits", &schedule, 0, "After an I/O error, n1 exited")?;
    gives("trusts-write", &schedule, 3, "is damaged").map(drop)
}

fn a_read_can_fail() -> Outcome {
    let schedule = format!("{CUT}; disk:fail-once=eio when read:journal #3 for 1ms");
    gives("exits", &schedule, 0, "After an I/O error, n1 exited").map(drop)
}

fn damage_may_be_refused_but_not_skipped() -> Outcome {
    // Not the last block, where zeros look like an unfinished write.
    let schedule = "corrupt-file:zero-block=journal#3 when write:journal #40 for 200ms";
    gives(
        "exits",
        schedule,
        0,
        "With damaged files, n1 refused to run",
    )?;
    gives("skips-damage", schedule, 1, "Lost write").map(drop)
}

fn damage_spares_the_supplied_files() -> Outcome {
    let schedule = "corrupt-file:flip-bit=*.txt#3 at 1s for 200ms";
    gives(
        "exits",
        schedule,
        4,
        "no file of the node's own that holds data matches *.txt",
    )
    .map(drop)
}

fn the_end_of_a_disk_fault_does_not_undo_a_power_cut() -> Outcome {
    let schedule =
        "disk:slow=1ms when write:journal #10 for 1s; power:clean when write:journal #15 for 3s";
    gives("exits", schedule, 0, "2 observed faults").map(drop)
}

fn no_fault_follows_a_link_out_of_the_run() -> Outcome {
    const HARD: &str = "ln {dir}/own/table .";
    const WHOLE: &str = "rmdir {data} && ln -s {dir}/own {data}";
    const SYMBOLIC: &str = "ln -s {dir}/own {dir}/own/table . && echo x >log";
    let lab = Lab::new()?;
    fs::create_dir(lab.path("own")).unwrap();
    fs::write(lab.path("own/table"), "precious").unwrap();
    for (init, fault) in [
        (HARD, "corrupt-file:zero-block"),
        (WHOLE, "corrupt-file:remove-file"),
        (WHOLE, "lose-disk"),
        (SYMBOLIC, "corrupt-file"),
        (SYMBOLIC, "lose-disk"),
    ] {
        let target =
            format!("[role.app]\ncommand = ['sleep', '1000']\ninit = ['sh', '-c', '{init}']");
        fs::write(lab.path("t.toml"), target).unwrap();
        let schedule = format!("--schedule={fault} at 0s for 100ms");
        let ran = lab.run(&["--target=t.toml", &schedule, "--time-limit=300ms"]);
        assert_eq!(
            fs::read(lab.path("own/table")).unwrap(),
            b"precious",
            "{ran}"
        );
        assert_eq!(
            ran.results()["faults"][0]["evidence"]["state"],
            "installed",
            "{ran}"
        );
    }
    Ok(())
}

fn a_kill_keeps_writes_through_a_memory_map() -> Outcome {
    with_disks()?;
    let lab = real::lab(&["python3"])?;
    let program = TARGET.replace("journal.toml", "mapped.py");
    let run = |mode: &str, states: &str, seconds: u32| {
        let process = format!("[[process]]\ncommand = ['python3', '{program}', '{mode}']");
        let target = format!("client = 'stdio'\nworkloads = ['set']\n{process}");
        fs::write(lab.path("mapped.toml"), target).unwrap();
        let options = format!("--rate=40 --time-limit={seconds}s --schedule={states}");
        lab.run(&Vec::from_iter(
            ["--target=mapped.toml"]
                .into_iter()
                .chain(options.split(' ')),
        ))
    };
    let covered = |mode, states| until_covered(|factor| run(mode, states, factor));
    expect(&covered("synced", "crash-states:kills=6"), 0, "; 0 failed");
    let torn = covered("torn", "crash-states:kills=6");
    expect(&torn, 3, "even if every write survives");
    let cleared = covered("cleared", "crash-states:kills=40");
    expect(&cleared, 3, "A kill after sync:elements kept every write");
    let unseen = run("unsynced", "crash-states:kills=6", 2);
    expect(&unseen, 4, "wrote through its memory map");
    let cut = covered("unsynced", "crash-states=6");
    expect(&cut, 1, "a sync of `elements` is missing");
    assert!(!cut.stdout.contains("every write"), "{cut}");
    Ok(())
}

/// Registers in a memory map that is never synced, beside a thread that keeps syncing another file.
const MAPPED_REGISTERS: &str = r#"
import json, mmap, os, sys, threading, time

def keep_syncing(file):
    while True:
        os.fsync(file)
        time.sleep(0.02)

for request in map(json.loads, sys.stdin):
    f, value = request["f"], request["value"]
    reply = {"id": request["id"], "type": "ok"}
    if f == "start":
        data, other = (os.open(f"{value}/{name}", os.O_RDWR | os.O_CREAT) for name in "ab")
        os.ftruncate(data, 8 * 65521)
        slots = memoryview(mmap.mmap(data, 0)).cast("q")
        threading.Thread(target=keep_syncing, args=[other], daemon=True).start()
    elif f == "write":
        slots[request["key"] % 65521] = value + 1
    elif f == "read":
        stored = slots[request["key"] % 65521]
        reply["value"] = stored - 1 if stored else None
    else:
        reply.update(type="fail", error="unsupported")
    print(json.dumps(reply), flush=True)
"#;

fn a_sync_in_another_thread_takes_no_mapped_write_from_a_kill() -> Outcome {
    with_disks()?;
    let lab = real::lab(&["python3"])?;
    let target = "client = 'stdio'\nworkloads = ['register']\nunsupported = ['cas']\n\
                  [[process]]\ncommand = ['python3', '{dir}/registers.py']";
    fs::write(lab.path("registers.toml"), target).unwrap();
    fs::write(lab.path("registers.py"), MAPPED_REGISTERS).unwrap();
    let run = lab.run(&[
        "--target=registers.toml",
        "--rate=3000",
        "--time-limit=2s",
        "--schedule=crash-states:kills=60",
    ]);
    let states = &run.results()["crash_states"];
    assert!(states["tried"].as_u64() > Some(0), "{run}");
    assert_eq!(states["failed"], 0, "{run}");
    Ok(())
}
