//! The store gets the blame for its own failures, and for no others.

use std::fs;

use crate::lab::{Ended, Lab};
use crate::real;
use crate::trials::{Outcome, Skipped, Test, skip, tests};

pub const TESTS: &[Test] = tests![
    [slow]
    a_node_may_stop_on_a_full_disk_but_not_crash,
    a_failed_read_may_end_a_node_with_a_bus_error,
    a_panic_after_a_deliberate_stop_is_reported,
    a_wiped_node_may_stop_but_not_crash,
    a_crash_for_another_reason_is_a_symptom_of_its_own,
    a_start_that_fails_after_a_fault_has_that_fault,
    a_crash_during_a_rolling_restart_is_reported,
    a_command_does_not_block_a_power_cut,
    what_init_wrote_survives_a_power_cut,
    a_slow_probe_gets_more_time_and_is_shown,
    a_fault_must_be_seen_to_end,
    overlapping_restarts_leave_no_node_down,
    shared_memory_stays_in_the_sandbox,
    a_probe_fails_if_one_of_its_calls_does,
    a_probe_says_what_to_write_for_a_missing_operation,
    a_call_that_the_client_lacks_is_not_made,
    losing_most_disks_is_pointed_out,
    a_slow_read_of_a_lagging_node_is_repeated,
];

/// The client makes up ids by itself, so only the node's process decides the outcome.
const CLIENT: &str = r#"while read -r request; do
    id=${request#*'"id":'} id=${id%%[!0-9 ]*}
    echo "{\"id\": $id, \"type\": \"ok\", \"value\": \"$$-$id\"}"
done
"#;

/// Runs one node, which is this shell script. `more` continues its `[[process]]` table.
fn run(lab: &Lab, script: &str, more: &str, schedule: &str) -> Ended {
    let target = format!(
        "nodes = 1\nworkloads = ['unique-ids']\nrecovery-deadline = '60s'
client = {{ command = ['sh', '{{dir}}/client.sh', '{{peers}}'] }}
[[process]]\ncommand = ['sh', '{{dir}}/node.sh']\n{more}"
    );
    for (file, text) in [
        ("t.toml", &*target),
        ("node.sh", script),
        ("client.sh", CLIENT),
    ] {
        fs::write(lab.path(file), text).unwrap();
    }
    let options = "-t t.toml -w unique-ids --time-limit 3s --op-timeout 60s".split(' ');
    let schedule = ["--schedule", schedule]
        .into_iter()
        .filter(|_| !schedule.is_empty());
    lab.run(&Vec::from_iter(options.chain(schedule)))
}

#[track_caller]
pub fn expect(run: &Ended, code: i32, text: &str) {
    let is_right = run.code == Some(code) && run.to_string().contains(text);
    assert!(is_right, "expected exit {code} and {text:?}: {run}");
}

pub fn with_disks() -> Result<Lab, Skipped> {
    let fuse = fs::File::options().write(true).open("/dev/fuse");
    fuse.map_or_else(|_| skip("virtual disks need /dev/fuse"), |_| Lab::new())
}

const WRITES: &str = "while echo x >>data; do sleep 0.05; done";

fn a_node_may_stop_on_a_full_disk_but_not_crash() -> Outcome {
    let lab = with_disks()?;
    let full = "disk:full at 500ms for 4s";
    let ends = |how: &str| run(&lab, &format!("{WRITES}; {how}"), "", full);
    expect(&ends("echo error: no space >&2; exit 1"), 0, "valid");
    expect(
        &ends("echo panic: bad index >&2; exit 2"),
        3,
        "| panic: bad index",
    );
    for how in [
        "echo panic: ENOSPC >&2; exit 2",
        "echo ENOSPC >&2; kill -ABRT $$",
    ] {
        expect(&ends(how), 0, "n1 exited and had to be restarted");
    }
    expect(&ends("echo ENOSPC >&2; kill -SEGV $$"), 3, "SIGSEGV");
    expect(&ends("kill -BUS $$"), 3, "SIGBUS");
    Ok(())
}

fn a_failed_read_may_end_a_node_with_a_bus_error() -> Outcome {
    let lab = with_disks()?;
    let reads = "echo x >data; while cat data >/dev/null; do sleep 0.05; done";
    for how in [
        "kill -BUS $$",
        "echo fatal error: fault >&2; echo [signal SIGBUS >&2; exit 2",
    ] {
        let fault = "disk:fail-once=eio when read:data for 1ms";
        let run = run(&lab, &format!("{reads}; {how}"), "", fault);
        expect(&run, 0, "n1 exited and had to be restarted");
    }
    Ok(())
}

fn a_panic_after_a_deliberate_stop_is_reported() -> Outcome {
    let script = format!(
        "[ -e ../old ] && echo panic: bad index >&2 && touch ../old/ready
{WRITES}; mkdir ../old; echo panic: ENOSPC >&2; exit 2"
    );
    let check = waits_for("[ ! -e ../old -o -e ../old/ready ]");
    let fault = "disk:fail-once=enospc when write:data for 1ms";
    expect(
        &run(&with_disks()?, &script, &check, fault),
        3,
        "| panic: bad index",
    );
    Ok(())
}

/// A check that keeps the run from ending until the condition holds.
fn waits_for(condition: &str) -> String {
    format!(
        "[[check]]\nname = 'wait'\ncommand = ['sh', '-c', 'until {condition}; do sleep 0.1; done']"
    )
}

fn a_wiped_node_may_stop_but_not_crash() -> Outcome {
    let lab = real::lab(&["python3"])?;
    let journal = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/crashes/journal.py");
    for (how, code, text) in [
        (
            "echo panic: no log; exit 2",
            0,
            "With an empty disk, n1 refused to run",
        ),
        ("kill -SEGV $$", 3, "SIGSEGV"),
        ("true", 1, "Lost write"),
    ] {
        let target = format!(
            "nodes = 1\nport = 6379\nworkloads = ['set']\nclient = 'resp'
[[process]]\nready.tcp = '{{ip}}:{{port}}'
command = ['sh', '-c', '''if ! mkdir ../old; then {how}; fi
exec python3 {journal} {{ip}} {{port}} exits''']"
        );
        fs::write(lab.path("t.toml"), target).unwrap();
        let run = crate::lab::until_covered(|factor| {
            let fault = format!("--schedule=lose-disk at {factor}s");
            let limit = format!("--time-limit={}s", 2 * factor);
            lab.run(&["--target=t.toml", "--recovery-deadline=5s", &fault, &limit])
        });
        expect(&run, code, text);
    }
    Ok(())
}

fn a_crash_for_another_reason_is_a_symptom_of_its_own() -> Outcome {
    let script = "until [ -e go ]; do sleep 0.05; done
mkdir one && echo panic: bad index >&2 && exit 2
mkdir two && echo panic: no log >&2 && exit 2
exec sleep 86400";
    let more = format!(
        "{}\n[fault.go]\nbegin = ['touch', 'go']\nevidence = ['true']",
        waits_for("[ ! -e go ] || grep -q \"no log\" ../../../run.log")
    );
    let lab = Lab::new()?;
    let run = run(&lab, script, &more, "go at 0s for 100ms");
    let results = run.results();
    for (at, reason) in ["panic bad index", "panic no log"].iter().enumerate() {
        assert_eq!(results["symptoms"][at]["reason"], *reason, "{run}");
        assert_eq!(results["shown"][at]["symptom"]["reason"], *reason, "{run}");
    }
    Ok(())
}

fn a_start_that_fails_after_a_fault_has_that_fault() -> Outcome {
    let init = "init = ['mkdir', '../old', 'new']";
    let lab = Lab::new()?;
    let run = run(&lab, "exec sleep 86400", init, "lose-disk at 0s");
    assert!(run.results()["faults"][0]["begin_ns"].is_i64(), "{run}");
    Ok(())
}

fn a_crash_during_a_rolling_restart_is_reported() -> Outcome {
    let script = "if [ -e old ] && mkdir crashed; then echo panic: corrupt >&2; exit 2; fi
touch old; exec sleep 86400";
    let ready = "ready.command = ['sh', '-c', 'sleep 0.2; test ! -e crashed -a -e old']";
    let run = run(
        &Lab::new()?,
        script,
        ready,
        "rolling-restart at 500ms for 1s",
    );
    expect(&run, 3, "| panic: corrupt");
    Ok(())
}

fn a_command_does_not_block_a_power_cut() -> Outcome {
    // The check passes before and after the load, and hangs from its second run until the cut.
    let check = "[[check]]\nname = 'slow'\nevery = '10ms'\ntimeout = '1h'
command = ['sh', '-c', 'mkdir {dir}/1 || ! mkdir {dir}/2 || sleep 86400']";
    let run = run(&with_disks()?, WRITES, check, "power:clean at 1s for 1s");
    expect(&run, 0, "1 observed fault");
    Ok(())
}

fn what_init_wrote_survives_a_power_cut() -> Outcome {
    let script = format!("grep -q x setup || exit 1\n{WRITES}");
    let ready = "init = ['sh', '-c', 'echo x >setup']\nready.command = ['test', '-s', 'data']";
    let run = run(
        &with_disks()?,
        &script,
        ready,
        "power:clean at 1s for 500ms",
    );
    expect(&run, 0, "1 observed fault");
    Ok(())
}

fn a_slow_probe_gets_more_time_and_is_shown() -> Outcome {
    let run = run(
        &Lab::new()?,
        "exec sleep 86400",
        "ready.command = ['sleep', '2.5']",
        "",
    );
    expect(&run, 0, "waiting for n1 to become ready");
    Ok(())
}

fn a_fault_must_be_seen_to_end() -> Outcome {
    let lab = Lab::new()?;
    let fault = "[fault.flag]\nbegin = ['touch', 'flag']\nend = ['true']\nevidence = ['ls']";
    let stays = format!("{fault}\nevidence-stays = true");
    let schedule = "flag at 500ms for 1s";
    expect(
        &run(&lab, "exec sleep 86400", &stays, schedule),
        0,
        "1 observed fault",
    );
    let target = fs::read_to_string(lab.path("t.toml")).unwrap();
    fs::write(
        lab.path("t.toml"),
        target.replace("stays = true", "stays = false"),
    )
    .unwrap();
    let options = "-t t.toml -w unique-ids --time-limit 2s --recovery-deadline 1s --schedule";
    let again = lab.run(&Vec::from_iter(options.split(' ').chain([schedule])));
    expect(&again, 255, "`evidence` still printed \"flag\"");
    Ok(())
}

/// Throttling reaps a process that has ended, while the restart is still waiting for it.
fn overlapping_restarts_leave_no_node_down() -> Outcome {
    let script = "trap 'sleep 0.2; exit' TERM; echo up; while :; do sleep 0.01; done";
    let restarts = "rolling-restart at 300ms for 1s; rolling-restart at 400ms for 1s; \
                    rolling-restart at 1s for 1s; rolling-restart at 1500ms for 1s";
    let lab = Lab::new()?;
    let run = run(
        &lab,
        script,
        "",
        &format!("{restarts}; cpu at 100ms for 2500ms"),
    );
    let log = fs::read_to_string(lab.latest().join("run.log")).unwrap();
    assert!(!log.contains("cannot stop"), "{log}");
    assert_eq!(
        run.results()["verdict"]["liveness"]["problems"],
        serde_json::json!([]),
        "{run}"
    );
    Ok(())
}

fn shared_memory_stays_in_the_sandbox() -> Outcome {
    let lab = real::lab(&["ipcmk"])?;
    // An odd size identifies the segment.
    let (file, size) = (format!("/dev/shm/left-by-{}", std::process::id()), "123457");
    let script = format!("touch {file} && ipcmk -M {size} && echo made && exec sleep 86400");
    expect(&run(&lab, &script, "ready.log = 'made'", ""), 0, "valid");
    let segments = fs::read_to_string("/proc/sysvipc/shm").unwrap();
    assert!(
        !fs::exists(file).unwrap() && !segments.contains(size),
        "{segments}"
    );
    Ok(())
}

/// Writes a register store that keeps a file for each key, and whose `cas` is the given answer.
fn register_with_cas(lab: &Lab, cas: &str) {
    let client = format!(
        r#"import json, pathlib, sys
for line in sys.stdin:
    call, answer = json.loads(line), {{"type": "ok"}}
    file = pathlib.Path(__file__).with_name(sys.argv[1] + "-" + str(call["key"]))
    if call["f"] == "cas":
        answer = {cas}
        if answer["type"] == "ok":
            file.write_text(str(call["value"][1]))
    elif call["f"] == "write":
        file.write_text(str(call["value"]))
    else:
        answer["value"] = int(file.read_text()) if file.exists() else None
    print(json.dumps({{"id": call["id"], **answer}}), flush=True)
"#
    );
    let target = "nodes = 1\nworkloads = ['register']\npromises.register = ['read-your-writes']
client.command = ['python3', '{dir}/client.py', '{run}']\nprocess = [{ command = ['sleep', '86400'] }]";
    fs::write(lab.path("client.py"), client).unwrap();
    fs::write(lab.path("t.toml"), target).unwrap();
}

fn a_probe_fails_if_one_of_its_calls_does() -> Outcome {
    let lab = real::lab(&["python3"])?;
    let once = r#"{"type": "ok"} if call["key"] else {"type": "fail", "error": "unavailable"}"#;
    register_with_cas(&lab, once);
    let probe = lab.faultbench(&["probe", "t.toml", "--op-timeout=60s"]);
    expect(&probe, 4, "the only `cas` operation did not succeed");
    Ok(())
}

fn a_probe_says_what_to_write_for_a_missing_operation() -> Outcome {
    let lab = real::lab(&["python3"])?;
    register_with_cas(
        &lab,
        r#"{"type": "fail", "error": "Unknown command: EVAL"}"#,
    );
    let probe = || {
        lab.faultbench(&[
            "probe",
            "t.toml",
            "--op-timeout=60s",
            "--recovery-deadline=1s",
        ])
    };
    let refused = probe();
    assert_ne!(refused.code, Some(0), "{refused}");
    assert!(
        refused.stdout.contains("not supported: `cas` was refused"),
        "{refused}"
    );
    let line = refused
        .stdout
        .split('`')
        .find(|it| it.starts_with("unsupported ="))
        .unwrap();
    let file = fs::read_to_string(lab.path("t.toml")).unwrap();
    fs::write(lab.path("t.toml"), format!("{line}\n{file}")).unwrap();
    expect(&probe(), 0, "write");
    Ok(())
}

fn a_call_that_the_client_lacks_is_not_made() -> Outcome {
    let lab = real::lab(&["python3"])?;
    register_with_cas(&lab, r#"{"type": "fail", "error": "unsupported"}"#);
    let options = "-t t.toml -w register -c 1 --time-limit 3s --op-timeout 60s";
    expect(
        &lab.run(&Vec::from_iter(options.split(' '))),
        0,
        "`cas` was not tested",
    );
    let history = lab.latest_history();
    assert_eq!(history.iter().filter(|op| op["f"] == "cas").count(), 2);
    Ok(())
}

fn losing_most_disks_is_pointed_out() -> Outcome {
    let options = "sim -t raft --nodes 3 -w set --time-limit 4s --seed 1 --schedule".split(' ');
    let args = Vec::from_iter(options.chain(["lose-disk:all at 2s"]));
    let run = Lab::anywhere().faultbench(&args);
    expect(&run, 1, "3 of 3 nodes lost their disks");
    Ok(())
}

/// The clients share a file. The first two final reads of n2 find nothing, and take longer than an
/// element gets that no node shows. n1 answers only once n2 has been asked a third time.
const LAGGING_CLIENT: &str = r#"
import json, pathlib, sys, time
elements = pathlib.Path(sys.argv[2])
asked, log = elements.with_name("asked"), elements.parent / "store/latest/run.log"
final_reads = 0
for line in sys.stdin:
    request = json.loads(line)
    with elements.open("a") as file:
        if request["f"] == "broadcast":
            print(request["value"], file=file)
        else:
            request["value"] = [int(it) for it in elements.read_text().split()]
    if request["f"] == "read" and 'phase="final' in log.read_text() and not asked.exists():
        final_reads += 1
        if sys.argv[1] == "n1":
            while not asked.exists():
                time.sleep(0.02)
        elif final_reads <= 2:
            time.sleep(1)
            request["value"] = []
        else:
            asked.touch()
    print(json.dumps({"id": request["id"], "type": "ok", "value": request["value"]}), flush=True)
"#;

fn a_slow_read_of_a_lagging_node_is_repeated() -> Outcome {
    let lab = real::lab(&["python3"])?;
    let target = "nodes = 2\nworkloads = ['broadcast']\nrecovery-deadline = '60s'
client.command = ['python3', '{dir}/client.py', '{node}', '{dir}/elements']
[[process]]\ncommand = ['sleep', '600']";
    fs::write(lab.path("t.toml"), target).unwrap();
    fs::write(lab.path("client.py"), LAGGING_CLIENT).unwrap();
    let options = "-t t.toml --time-limit 2s --rate 20 --concurrency 4 --op-timeout 60s";
    let run = lab.run(&Vec::from_iter(options.split(' ')));
    assert_eq!(run.results()["verdict"]["safety"], "valid", "{run}");
    assert!(lab.path("asked").exists(), "n2 was not read again: {run}");
    Ok(())
}
