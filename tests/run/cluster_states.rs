//! The crash states of a cluster's members pass a correct store, and find a broken one.

use std::fs;

use crate::blame::{expect, with_disks};
use crate::lab::{Ended, Lab, until_covered};
use crate::real;
use crate::trials::{Outcome, Skipped, Test, tests};

pub const TESTS: &[Test] = tests![
    [slow]
    a_correct_cluster_passes_also_in_a_join,
    a_file_that_is_written_in_place_fails_after_a_kill_and_replays,
    maintenance_on_a_state_may_be_refused_for_a_while,
    [nightly]
    maintenance_that_a_state_keeps_refusing_fails,
    a_loss_in_the_last_kill_of_a_recording_becomes_a_regression_case,
    a_spare_that_cannot_leave_is_blamed_on_grow,
    a_member_is_replaced_only_once_the_last_one_has_joined,
    no_member_is_replaced_while_a_new_one_cannot_join,
    a_new_member_may_give_up_also_after_a_kill,
    a_new_member_must_accept_its_own_crash_states,
    a_missing_sync_is_named,
    a_slow_node_that_waits_for_its_peers_gets_few_starts_without_them,
    a_campaign_of_states_alone_looks_for_the_snapshot,
    a_lone_node_has_one_state_of_each_kind,
    catching_up_belongs_to_the_hold_before_it,
    a_store_that_refuses_a_copy_is_not_accused,
];

const STORE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/benches/mutants/store");

/// The benchmark's Raft store, with one change in a file.
fn changed(file: &str, from: &str, to: &str) -> Result<Lab, Skipped> {
    with_disks()?;
    let lab = real::lab(&["python3", "bash"])?;
    for entry in fs::read_dir(STORE)
        .unwrap()
        .flatten()
        .filter(|it| it.path().is_file())
    {
        fs::copy(entry.path(), lab.path(entry.file_name().to_str().unwrap())).unwrap();
    }
    change(&lab, file, from, to);
    Ok(lab)
}

fn change(lab: &Lab, file: &str, from: &str, to: &str) {
    let text = fs::read_to_string(lab.path(file)).unwrap();
    assert!(text.contains(from), "the store has no {from:?}");
    fs::write(lab.path(file), text.replacen(from, to, 1)).unwrap();
}

fn run(lab: &Lab, states: &str) -> Ended {
    until_covered(|factor| {
        let limit = format!("--time-limit={}s", 2 * factor);
        let schedule = format!("--schedule={states} on n3; snapshot on n3 at {factor}s");
        lab.run(&[
            "--target=store.toml",
            "--workload=set",
            "--rate=10",
            &limit,
            &schedule,
        ])
    })
}

/// On a busy machine, a campaign's time ends before it has `found` anything, so this resumes it.
/// The states of a cluster may not fit into the first limit at all, so it then gets a longer one.
fn search_states_until(lab: &Lab, options: &str, found: &str) -> Ended {
    let mut args = vec!["campaign", "store.toml", "--only=crash-states"];
    args.extend(options.split(' '));
    let mut run = lab.faultbench(&args);
    args.retain(|it| !it.starts_with("--time-limit"));
    args.splice(2..2, ["--resume", "--time-limit=3m"]);
    for _ in 0..10 {
        if run.stdout.contains(found) || !run.stdout.contains("Continue with --resume") {
            break;
        }
        run = lab.faultbench(&args);
    }
    run
}

fn a_correct_cluster_passes_also_in_a_join() -> Outcome {
    let lab = with_disks()?;
    let run = until_covered(|factor| {
        let limit = format!("--time-limit={}s", 3 * factor);
        let schedule =
            format!("--schedule=crash-states=3kinds; replace on n3 at {factor}s for 1ms");
        lab.run(&[
            "--nodes=3",
            "--workload=set",
            "--rate=20",
            &limit,
            &schedule,
        ])
    });
    expect(&run, 0, "picked by 12 starts without peers; 0 failed");
    let results = run.results();
    let mut kinds = results["crash_states"]["kinds"].as_object().unwrap().iter();
    assert!(
        kinds.any(|(kind, is_tried)| kind.starts_with("replace: ") && is_tried == true),
        "{run}"
    );
    assert!(!lab.latest().join("nodes/n1/scratch").exists());
    Ok(())
}

fn a_file_that_is_written_in_place_fails_after_a_kill_and_replays() -> Outcome {
    // In the snapshot's own thread, an operation on the log could come between those on the file.
    let in_thread = "_thread.start_new_thread(self.write_snapshot";
    let in_place = format!("write_file(SNAPSHOT, data); {in_thread}");
    let lab = changed("replica.py", in_thread, &in_place)?;
    let run = run(&lab, "crash-states:kills=24");
    expect(&run, 3, "A kill of all nodes after ");
    expect(&run, 3, ":snapshot on n");
    expect(&run, 3, "kept every write. The damage may be on any node");
    assert!(run.results()["failed_states"][0]["other_folders"][1].is_string());
    let logs = lab.faultbench(&["logs", "--json"]);
    let (_, after) = logs.stdout.split_once("begins: kill of all").unwrap();
    assert!(after.contains("snapshot is damaged"), "{logs}");
    assert!(!after.contains(r#""time_ns":null"#), "{logs}");
    assert_eq!(run.results()["failed_states"][0]["flaw"]["kind"], "kill");
    for node in ["n1", "n2", "n3"] {
        assert!(
            lab.latest()
                .join("nodes")
                .join(node)
                .join("states/1/data/log")
                .is_dir()
        );
    }
    let again = lab.faultbench(&["replay", "latest"]);
    expect(&again, 3, "the earlier run has kept");
    Ok(())
}

fn a_loss_in_the_last_kill_of_a_recording_becomes_a_regression_case() -> Outcome {
    let forgets = "import shutil\nshutil.rmtree('log', ignore_errors=True)\nHEADER_BYTES = 8";
    let lab = changed("storage.py", "HEADER_BYTES = 8", forgets)?;
    // A follower without its log must catch up, or the campaign may report only that it does not.
    change(&lab, "replica.py", "max(follower.match, commit)", "commit");
    let run = lab.run(&[
        "--target=store.toml",
        "--workload=set",
        "--time-limit=2s",
        "--schedule=crash-states=8",
    ]);
    expect(&run, 1, "after all nodes were killed and started again");
    expect(
        &run,
        1,
        "first bad read, nodes were stopped and started again",
    );
    let added = lab.faultbench(&["gate", "add", "--time-limit=40s"]);
    expect(&added, 0, "Added the case");
    expect(&lab.faultbench(&["gate", "gate.toml"]), 1, "lost");
    // Shrinking removes the kill of one node, and the last kill is still the cause.
    let options = "--workload=set --time-limit=60s -- --nodes=3";
    let search = search_states_until(&lab, options, "Lost write after a kill");
    expect(&search, 1, "Lost write after a kill");
    assert!(
        !search.stdout.contains("Lost write without faults"),
        "{search}"
    );
    Ok(())
}

fn a_lone_node_has_one_state_of_each_kind() -> Outcome {
    let lab = changed("store.toml", "default = 3", "default = 1")?;
    let run = lab.run(&[
        "--target=store.toml",
        "--workload=set",
        "--rate=30",
        "--time-limit=2s",
        "--schedule=crash-states=500kinds",
    ]);
    expect(&run, 0, "0 failed");
    let results = run.results();
    let states = &results["crash_states"];
    let kinds = states["kinds"].as_object().unwrap();
    assert!(kinds.values().all(|it| it == true), "{run}");
    assert!(kinds.keys().any(|it| it.starts_with("sequel: ")), "{run}");
    let count = |name: &str| states[name].as_u64().unwrap();
    assert!(count("tried") - count("of_second_crashes") <= kinds.len() as u64);
    Ok(())
}

/// The states of a lone node with maintenance whose first call makes `busy`, and succeeds.
fn with_maintenance(later_calls: &str, check: fn(&Ended)) -> Outcome {
    let tables = format!(
        "[maintenance.moody]
        command = ['sh', '-c', 'mkdir {{dir}}/busy || {later_calls}']
        [maintenance.snapshot]"
    );
    let lab = changed("store.toml", "[maintenance.snapshot]", &tables)?;
    let run = until_covered(|factor| {
        drop(fs::remove_dir(lab.path("busy")));
        lab.run(&[
            "--target=store.toml",
            "--nodes=1",
            "--workload=set",
            "--rate=30",
            &format!("--time-limit={}s", 2 * factor),
            "--schedule=crash-states=4",
        ])
    });
    check(&run);
    Ok(())
}

fn maintenance_on_a_state_may_be_refused_for_a_while() -> Outcome {
    with_maintenance("! rmdir {dir}/busy", |run| {
        expect(run, 0, "0 failed");
        assert!(run.results()["crash_states"]["with_sequel"].as_u64() > Some(0));
    })
}

fn maintenance_that_a_state_keeps_refusing_fails() -> Outcome {
    with_maintenance("false", |run| expect(run, 3, "`moody` did not succeed"))
}

fn a_spare_that_cannot_leave_is_blamed_on_grow() -> Outcome {
    let lab = changed("store.toml", "bash {dir}/admin.sh {ip} 12 REMOVE", "false")?;
    let run = lab.run(&[
        "--target=store.toml",
        "--workload=set",
        "--schedule=grow at 1s",
    ]);
    expect(&run, 3, "cannot remove n3");
    let fault = &run.results()["faults"][0];
    assert_eq!(fault["family"], "grow");
    assert_eq!(fault["evidence"]["state"], "indeterminate");
    Ok(())
}

fn a_member_is_replaced_only_once_the_last_one_has_joined() -> Outcome {
    let lab = changed("store.toml", "default = 3", "default = 3")?;
    let run = lab.run(&[
        "--target=store.toml",
        "--workload=set",
        "--time-limit=10s",
        "--schedule=replace on n3 at 1s for 100ms; replace on n2 at 1200ms for 100ms; \
         replace on n1 at 1400ms for 100ms",
    ]);
    expect(&run, 0, "under 3 observed faults");
    Ok(())
}

fn no_member_is_replaced_while_a_new_one_cannot_join() -> Outcome {
    let lab = changed("store.toml", "default = 3", "default = 3")?;
    let run = lab.run(&[
        "--target=store.toml",
        "--workload=set",
        "--time-limit=14s",
        "--recovery-deadline=5s",
        "--schedule=partition on n3 at 900ms for 12s; replace on n3 at 1s for 100ms; \
         replace on n2 at 1200ms for 100ms",
    ]);
    expect(&run, 4, "(replace n2) was not observed: n3 has not joined");
    Ok(())
}

fn a_new_member_may_give_up_also_after_a_kill() -> Outcome {
    let recovery = "        self.log.recover()\n";
    let gives_up = "        if joins and not exists('identity'):
            if exists('tried'):
                os._exit(1)
            open('tried', 'w').close()
            time.sleep(1)\n";
    let lab = changed("replica.py", recovery, &format!("{gives_up}{recovery}"))?;
    let run = lab.run(&[
        "--target=store.toml",
        "--workload=set",
        "--time-limit=6s",
        "--schedule=kill on n3 when after create:tried for 100ms; replace on n3 at 1s",
    ]);
    expect(&run, 4, "(replace n3) was not observed");
    Ok(())
}

fn a_new_member_must_accept_its_own_crash_states() -> Outcome {
    let recovery = "        self.log.recover()\n";
    let refuses = "        if joins and exists(SNAPSHOT) and not exists('identity'):
            os._exit(1)\n";
    let lab = changed("replica.py", recovery, &format!("{refuses}{recovery}"))?;
    let run = lab.run(&[
        "--target=store.toml",
        "--workload=set",
        "--rate=30",
        "--time-limit=5s",
        "--schedule=crash-states=40kinds; replace on n3 at 1s for 1ms",
    ]);
    expect(&run, 3, "n3 exited unexpectedly: exit status: 1");
    Ok(())
}

fn a_campaign_of_states_alone_looks_for_the_snapshot() -> Outcome {
    let lab = changed("store.toml", "default = 3", "default = 3")?;
    let found = "catch-up by snapshot (about";
    let run = search_states_until(&lab, "-v --jobs=2 --time-limit=90s", found);
    expect(&run, 0, found);
    assert!(!run.stdout.contains("crash points"), "{run}");
    Ok(())
}

/// While its packets are held, a follower has nothing to append to its log.
fn catching_up_belongs_to_the_hold_before_it() -> Outcome {
    let lab = changed("store.toml", "default = 3", "default = 3")?;
    let run = lab.run(&[
        "--target=store.toml",
        "--workload=set",
        "--rate=30",
        "--time-limit=6s",
        "--schedule=hold on first-followers at 1s for 1s; delay=1ms on n1 when after write:* at 5s",
    ]);
    let results = run.results();
    let all = results["file_operations"].as_array().unwrap().iter();
    let mut held = all.filter(|it| it["during"] == "hold" && it["operation"] == "write");
    assert!(held.any(|it| it["files"] == "./log/*.log"), "{run}");
    Ok(())
}

fn a_slow_node_that_waits_for_its_peers_gets_few_starts_without_them() -> Outcome {
    let waiting = r#"command = ["bash", "-c", """
        [ -e {data}/started ] || sleep 6; touch {data}/started
        until [ {n} != 3 ] || : </dev/tcp/{first}/{port}; do sleep 0.2; done
        exec "$@" """, "-", "python3", "-S", "-E", "-c", "import sys; sys.path[0]"#;
    let plain = &waiting[waiting.find("\"python3").unwrap()..];
    let lab = changed("store.toml", &format!("command = [{plain}"), waiting)?;
    let run = run(&lab, "crash-states:kills=8");
    expect(&run, 0, "n3 got fewer starts without peers than asked for");
    let starts = run.results()["crash_states"]["started_alone"].as_u64();
    assert!(matches!(starts, Some(1..=3)), "{run}");
    Ok(())
}

fn a_missing_sync_is_named() -> Outcome {
    let lab = changed(
        "storage.py",
        "    write_all(descriptor, data)\n    os.fsync(descriptor)",
        "    write_all(descriptor, data)",
    )?;
    let run = run(&lab, "crash-states=32");
    assert!(matches!(run.code, Some(1 | 3)), "{run}");
    assert!(run.stdout.contains("so a sync of it is missing"), "{run}");
    Ok(())
}

fn a_store_that_refuses_a_copy_is_not_accused() -> Outcome {
    let check = "if not os.path.exists('inode'):
    os.mkdir('inode')
    os.mkdir(f'inode/{os.stat(\"inode\").st_ino}')
assert os.listdir('inode') == [str(os.stat('inode').st_ino)]
HEADER_BYTES = 8";
    let lab = changed("storage.py", "HEADER_BYTES = 8", check)?;
    let run = lab.run(&[
        "--target=store.toml",
        "--workload=set",
        "--rate=20",
        "--time-limit=3s",
        "--schedule=crash-states:kills=8",
    ]);
    expect(&run, 4, "but not from a copy of them");
    Ok(())
}
