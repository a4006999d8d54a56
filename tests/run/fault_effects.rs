//! A fault counts only if it has met the store, and a finding names what has happened.

use std::fs;

use crate::blame::{expect, with_disks};
use crate::lab::{Ended, Lab, until_covered};
use crate::real;
use crate::trials::{Outcome, Skipped, Test, tests};

pub const TESTS: &[Test] = tests![
    a_partition_that_meets_no_packet_is_not_covered,
    [slow]
    a_late_fault_keeps_its_length_and_needs_the_load,
    a_store_that_misses_its_failover_time_is_not_live,
    a_loss_in_the_last_restart_is_counted_and_names_it,
    a_false_assertion_fails_a_crash_state,
    [nightly]
    the_peers_in_a_crash_state_keep_their_mapped_writes,
];

const KV: &str = include_str!("../../fixtures/kv/server.py");

/// The store whose first node has all data, with more fields in its target file.
fn kv(fields: &str, server: &str) -> Result<Lab, Skipped> {
    let lab = real::lab(&["python3"])?;
    let target = format!("{fields}\n{}", include_str!("../../fixtures/kv/kv.toml"));
    fs::write(lab.path("kv.toml"), target).unwrap();
    fs::write(lab.path("server.py"), server).unwrap();
    Ok(lab)
}

fn changed(text: &str, from: &str, to: &str) -> String {
    assert!(text.contains(from), "the store has no {from:?}");
    text.replacen(from, to, 1)
}

/// Only the last option may have spaces.
fn run(lab: &Lab, options: &str, last: &str) -> Ended {
    lab.run(&Vec::from_iter(options.split(' ').chain([last])))
}

fn a_partition_that_meets_no_packet_is_not_covered() -> Outcome {
    let lab = Lab::new()?;
    let target = "[role.app]\nnodes = 3\ncommand = ['sh', '-c', 'echo up; exec sleep 1d']\n\
                  ready.log = 'up'";
    fs::write(lab.path("t.toml"), target).unwrap();
    let options = "--target=./t.toml --rate=10 --time-limit=1s";
    let ended = run(&lab, options, "--schedule=partition:app-1 at 0s for 500ms");
    expect(&ended, 4, "the nodes sent no traffic");
    Ok(())
}

fn a_late_fault_keeps_its_length_and_needs_the_load() -> Outcome {
    let lab = kv("leader = ['sh', '-c', 'sleep 2; test {n} = 1']", KV)?;
    let schedule = "--schedule=pause on leader at 200ms for 1s; pause on n2 at 1300ms for 200ms";
    let ended = run(&lab, "--target=kv.toml --time-limit=2s", schedule);
    let faults = &ended.results()["faults"];
    let ns = |fault: usize, field: &str| faults[fault][field].as_i64().unwrap();
    assert!(
        ns(0, "end_ns") - ns(0, "begin_ns") >= 900_000_000,
        "{ended}"
    );
    assert!(
        ns(1, "begin_ns") - ns(0, "begin_ns") >= 900_000_000,
        "{ended}"
    );
    expect(&ended, 4, "began so late");
    Ok(())
}

fn a_store_that_misses_its_failover_time_is_not_live() -> Outcome {
    let lab = kv("failover-time = '200ms'", KV)?;
    let ended = until_covered(|factor| {
        let options = format!("--target=kv.toml --rate=40 --time-limit={}s", 4 * factor);
        let schedule = format!("--schedule=pause on n1 at {factor}s for {}s", 3 * factor);
        run(&lab, &options, &schedule)
    });
    let is_starved = ended.stdout.contains("the machine was overloaded");
    let code = if is_starved { 2 } else { 3 };
    expect(&ended, code, "`failover-time` is 200ms");
    Ok(())
}

fn a_loss_in_the_last_restart_is_counted_and_names_it() -> Outcome {
    let lab = kv("", &changed(KV, "path.open(\"a\")", "path.open(\"w\")"))?;
    let options = "--target=kv.toml --time-limit=1s --final-restart";
    let ended = run(&lab, options, "--schedule=delay=1ms on all at 0s for 900ms");
    expect(&ended, 1, ", and lost at least ");
    let finding = &ended.results()["explanations"][0];
    let (title, text) = (finding["title"].to_string(), finding["text"].to_string());
    assert!(title.contains("Lost write"), "{ended}");
    assert!(text.contains("stopped and started again"), "{ended}");
    Ok(())
}

fn a_false_assertion_fails_a_crash_state() -> Outcome {
    with_disks()?;
    let lab = real::lab(&["python3"])?;
    // Only a power cut leaves the end of a record unwritten.
    let asserts = r#"def load() -> list[bytes]:
    import json
    stored = open("journal", "rb").read()
    is_whole = len(stored) % RECORD_BYTES == 0 and b"\0" not in stored
    assertion = {"assert_type": "always", "message": "records are whole", "condition": is_whole}
    with open(os.environ["FAULTBENCH_SDK_OUTPUT"], "a") as output:
        print(json.dumps({"antithesis_assert": assertion}), file=output)"#;
    let store = include_str!("../../fixtures/crashes/journal.py");
    let store = changed(store, "def load() -> list[bytes]:", asserts);
    fs::write(lab.path("journal.py"), store).unwrap();
    let target = include_str!("../../fixtures/crashes/journal.toml");
    fs::write(lab.path("journal.toml"), target).unwrap();
    let ended = until_covered(|factor| {
        let options = format!("--target=journal.toml --rate=40 --time-limit={factor}s");
        run(&lab, &options, "--schedule=crash-states=12")
    });
    expect(
        &ended,
        1,
        "the assertion \"records are whole\" (always) was false",
    );
    assert_ne!(ended.results()["crash_states"]["failed"], 0, "{ended}");
    Ok(())
}

fn the_peers_in_a_crash_state_keep_their_mapped_writes() -> Outcome {
    with_disks()?;
    // The log is in a memory map. The other nodes write only a file that nothing reads.
    let mapped = r#"path.touch()
__import__("os").truncate(path, 1 << 20)
file = path.open("r+b")
memory = __import__("mmap").mmap(file.fileno(), 0)
memory.seek(memory.find(b"\0"))
values = dict(map(json.loads, memory[: memory.tell()].splitlines()))
visits = (data / "visits").open("ab", buffering=0)
"#;
    let (before, rest) = KV.split_once("log = path.open").unwrap();
    let server = format!("{before}{mapped}{}", &rest[rest.find("lock =").unwrap()..]);
    let append = r#"memory.write(json.dumps([key, value]).encode() + b"\n")"#;
    let server = changed(&server, "print(json.dumps([key, value]), file=log)", append);
    let server = changed(
        &server,
        "    connection = ",
        "    visits.write(b'.')\n    connection = ",
    );
    let lab = kv("", &server)?;
    let options = "--target=kv.toml --rate=60 --time-limit=2s";
    let ended = run(&lab, options, "--schedule=crash-states:kills=2kinds on n2");
    assert!(matches!(ended.code, Some(0 | 4)), "{ended}");
    let states = &ended.results()["crash_states"];
    assert!(states["tried"] != 0 || states["undecided"] != 0, "{ended}");
    Ok(())
}
