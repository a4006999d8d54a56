//! Injects every kind of fault into a real cluster and checks the evidence.

use std::fs;

use serde_json::Value;

use crate::lab::{Ended, Lab};
use crate::real;
use crate::trials::{Outcome, Test, skip, tests};

pub const TESTS: &[Test] = tests![
    overlapping_partitions_keep_their_own_sides,
    [slow]
    a_fault_spans_all_calls_of_a_burst,
    partition_of_a_single_node_cluster_is_skipped,
    clock_faults_are_observed_inside_nodes,
    mixes_of_faults_are_survived_over_a_wide_network,
    loopback_fabric_supports_stream_faults,
    faults_that_loopback_lacks_are_skipped_and_stop_no_node,
    the_kernel_carries_packets_and_drops_them,
    the_kernel_fabric_works_without_root,
    leader_command_and_fault_hooks_are_run,
    node_that_ignores_sigterm_does_not_delay_other_faults,
    [nightly]
    a_read_of_what_a_burst_has_left_may_outlast_the_timeout,
    upgrade_runs_the_new_binary,
    stream_faults_work_without_root,
    link_faults_are_observed,
    cpu_and_memory_faults_are_observed,
    clock_jump_exposes_wall_clock_leases,
    power_cut_loses_only_unsynced_data,
    a_new_member_takes_the_place_of_a_lost_one,
];

/// Link faults that are strong enough to hit a busy cluster's packets within one second.
const LINK_FAULTS: &[&str] = &[
    "delay=20ms±5ms",
    "loss=20%x2",
    "duplicate=30%",
    "reorder=30%",
    "corrupt=20%",
    "rate=2mbit",
    "mtu=200",
    "reset=10%",
    "hold",
    "partition",
];

fn scheduled(lab: &Lab, schedule: &str, more: &[&str]) -> Ended {
    let args = ["--workload", "register", "--schedule", schedule];
    lab.run(&[&args[..], more].concat())
}

/// Returns each fault's evidence. Panics if a fault was not observed.
fn observed(run: &Ended) -> Vec<String> {
    let faults = run.results()["faults"].clone();
    let of = |fault: &Value| {
        assert_eq!(fault["evidence"]["state"], "installed", "{fault}: {run}");
        fault["evidence"]["observed"].as_str().unwrap().to_owned()
    };
    faults.as_array().unwrap().iter().map(of).collect()
}

fn a_fault_spans_all_calls_of_a_burst() -> Outcome {
    let lab = Lab::new()?;
    let run = lab.run(&[
        "--nodes=3",
        "--workload=set",
        "--rate=20",
        "--time-limit=3s",
        "--burst=600@2s",
        "--schedule=delay=1ms on all at 500ms for 1501ms",
    ]);
    assert!(matches!(run.code, Some(0 | 4)), "{run}");
    let history = lab.latest_history();
    let at = |is_it: &dyn Fn(&Value) -> bool| history.iter().position(is_it).unwrap();
    let burst = at(&|it| it["f"] == "burst");
    assert!(burst < at(&|it| it["value"]["event"] == "end"));
    let adds = history[..burst]
        .iter()
        .filter(|it| it["f"] == "add" && it["type"] == "invoke");
    assert!(adds.count() >= 600);
    Ok(())
}

fn a_read_of_what_a_burst_has_left_may_outlast_the_timeout() -> Outcome {
    let lab = real::lab(&["python3"])?;
    let slow = "            if command != b'SADD' and len(elements) > 300:
                __import__('time').sleep(1.5)
            with lock:";
    let source = include_str!("../../fixtures/crashes/store.py");
    fs::write(
        lab.path("store.py"),
        source.replace("            with lock:", slow),
    )
    .unwrap();
    let target = include_str!("../../fixtures/crashes/store.toml");
    fs::write(lab.path("store.toml"), target).unwrap();
    let run = lab.run(&[
        "--target=store.toml",
        "--workload=set",
        "--time-limit=3s",
        "--rate=100",
        "--burst=300@2900ms",
    ]);
    assert_eq!(run.code, Some(0), "{run}");
    let history = lab.latest_history();
    let is_late = |it: &Value| it["f"] == "read" && it["type"] == "info";
    assert!(history.iter().any(is_late), "{run}");
    Ok(())
}

fn link_faults_are_observed() -> Outcome {
    let lab = Lab::new()?;
    let entry = |(at, fault)| format!("{fault} on all at {at}s for 1s");
    let schedule: Vec<String> = (1..).zip(LINK_FAULTS).map(entry).collect();
    let limit = format!("{}s", LINK_FAULTS.len() + 2);
    let run = scheduled(
        &lab,
        &schedule.join("; "),
        &["--time-limit", &limit, "--rate=400"],
    );
    assert_eq!(run.code, Some(0), "{run}");
    assert_eq!(observed(&run).len(), LINK_FAULTS.len());
    Ok(())
}

fn cpu_and_memory_faults_are_observed() -> Outcome {
    let lab = Lab::new()?;
    let schedule = "cpu=1% on all at 1s for 2s; memory on n1 at 4s for 1s";
    let run = scheduled(&lab, schedule, &["--time-limit", "6s"]);
    assert_eq!(run.code, Some(0), "{run}");
    let observed = observed(&run);
    assert!(observed[0].contains("throttled in"), "{observed:?}");
    assert!(observed[1].contains("n1 was limited to"), "{observed:?}");
    Ok(())
}

fn partition_of_a_single_node_cluster_is_skipped() -> Outcome {
    let lab = Lab::new()?;
    let schedule = "partition:n1 at 1s for 1s";
    let run = scheduled(&lab, schedule, &["--nodes", "1", "--time-limit", "3s"]);
    assert_eq!(run.code, Some(4), "{run}");
    assert_eq!(run.results()["faults"][0]["evidence"]["state"], "skipped");
    Ok(())
}

/// Skips the test unless the host has an ability.
pub fn needs(lab: &Lab, name: &str) -> Outcome {
    let doctor = lab.faultbench(&["doctor", "--json"]).json();
    let mut abilities = doctor["abilities"].as_array().unwrap().iter();
    let ability = abilities.find(|ability| ability["name"] == name).unwrap();
    if ability["state"]["can"] == "no" {
        return skip(format!("unsupported on this host: {ability}"));
    }
    Ok(())
}

fn clock_faults_are_observed_inside_nodes() -> Outcome {
    let lab = Lab::new()?;
    needs(&lab, "clock")?;
    // A new clock fault overrides the previous one, so they must not overlap.
    let schedule = "clock:jump=-2h on n1 at 1s for 1s; clock:drift=2 on n2+n3 at 3s for 1s; \
                    clock:strobe=1h on all at 5s for 1s";
    let run = scheduled(&lab, schedule, &["--time-limit", "7s"]);
    assert_eq!(run.code, Some(0), "{run}");
    let observed = observed(&run);
    assert!(
        observed[0].contains("n1 -2h") || observed[0].contains("n1 -1h59m59s"),
        "{run}"
    );
    assert!(
        observed[1].contains("n2 +") && observed[1].contains("n3 +"),
        "{run}"
    );
    assert!(observed[2].contains("changed"), "{run}");
    Ok(())
}

fn clock_jump_exposes_wall_clock_leases() -> Outcome {
    let lab = Lab::new()?;
    needs(&lab, "clock")?;
    let bug = ["--bug", "lease-by-wall-clock", "--time-limit", "8s"];
    // Without clock faults, the run must pass. Each partition is long enough for a failover.
    let run = scheduled(&lab, "partition 2500ms every 3500ms", &bug);
    assert_eq!(run.code, Some(0), "{run}");
    // With their clocks set back, the isolated nodes keep answering under an expired lease.
    let behind = "clock:jump=-10s on n1+n2 at 1s for 4s; partition on n1+n2 at 2s for 2s";
    let run = scheduled(&lab, behind, &bug);
    assert_eq!(run.code, Some(1), "{run}");
    Ok(())
}

fn mixes_of_faults_are_survived_over_a_wide_network() -> Outcome {
    let lab = Lab::new()?;
    let args = ["--workload", "set", "--nemesis", "all", "--network", "wan"];
    let more = ["--time-limit", "10s", "--seed", "2", "--pcap"];
    let run = lab.run(&[&args[..], &more].concat());
    assert_eq!(run.results()["verdict"]["safety"], "valid", "{run}");
    assert!(
        fs::metadata(lab.latest().join("packets.pcapng"))
            .unwrap()
            .len()
            > 100_000
    );
    Ok(())
}

fn power_cut_loses_only_unsynced_data() -> Outcome {
    let lab = Lab::new()?;
    needs(&lab, "fuse-device")?;
    let args = [
        "--workload",
        "set",
        "--schedule",
        "power:all at 2s for 1s",
        "--time-limit",
        "5s",
    ];
    let run = lab.run(&args);
    assert_eq!(run.results()["verdict"]["safety"], "valid", "{run}");
    // Whether a node had unsynced writes depends on timing.
    let seen = &run.results()["faults"][0]["evidence"];
    assert_ne!(seen["state"], "skipped", "{run}");
    let run = lab.run(&[&args[..], &["--bug", "lost-on-restart"]].concat());
    assert_eq!(run.code, Some(1), "{run}");
    Ok(())
}

/// Faults that need no namespaces.
const STREAM_FAULTS: &str = "partition:leader at 1s for 3s; delay=20ms on all at 4s for 1s; \
                          reset=10% on all at 5s for 1s; hold on all at 6s for 1s; \
                          kill:one at 7s for 3s; pause:one at 10s for 3s";

fn survives_without_namespaces(lab: &Lab) {
    let loopback = ["--fabric", "loopback", "--time-limit", "14s"];
    let run = scheduled(lab, STREAM_FAULTS, &loopback);
    assert_eq!(run.code, Some(0), "{run}");
    assert_eq!(run.results()["network"], "loopback");
    assert_eq!(observed(&run).len(), 6, "{run}");
    lab.wait_until_no_process_is_left();
}

fn loopback_fabric_supports_stream_faults() -> Outcome {
    let lab = Lab::new()?;
    survives_without_namespaces(&lab);
    let mut child = lab.start(&["--fabric", "loopback", "--nemesis", "partition"]);
    lab.wait_for_history();
    child.kill().unwrap();
    child.wait().unwrap();
    lab.wait_until_no_process_is_left();
    Ok(())
}

fn faults_that_loopback_lacks_are_skipped_and_stop_no_node() -> Outcome {
    let lab = Lab::new()?;
    let counted = r#"["sh", "-c", "echo {n} >>{dir}/starts; exec sleep 1000"]"#;
    fs::write(
        lab.path("led.toml"),
        LED.replace(r#"["sleep", "1000"]"#, counted),
    )
    .unwrap();
    fs::write(lab.path("client.sh"), CLIENT).unwrap();
    let run = lab.run(&[
        "--target=led.toml",
        "--workload=set",
        "--rate=20",
        "--fabric=loopback",
        "--schedule=reorder=10% at 500ms for 500ms; power:all at 1s for 500ms",
        "--time-limit=2s",
    ]);
    let results = run.results();
    for fault in 0..2 {
        assert_eq!(
            results["faults"][fault]["evidence"]["state"], "skipped",
            "{run}"
        );
    }
    let starts = fs::read_to_string(lab.path("starts")).unwrap();
    assert_eq!(starts.lines().count(), 3, "{run}");
    Ok(())
}

/// Faults that the kernel fabric supports.
const KERNEL_FAULTS: &str = "partition:leader at 1s for 3s; loss=20%x2 on all at 4s for 1s; \
                             rate=2mbit on all at 5s for 1s; mtu=200 on all at 6s for 1s";

fn survives_in_the_kernel(lab: &Lab) {
    let kernel = ["--fabric", "kernel", "--time-limit", "8s", "--rate=400"];
    let run = scheduled(lab, KERNEL_FAULTS, &kernel);
    assert_eq!(run.code, Some(0), "{run}");
    assert_eq!(run.results()["network"], "kernel");
    assert_eq!(observed(&run).len(), 4, "{run}");
}

fn the_kernel_carries_packets_and_drops_them() -> Outcome {
    let lab = Lab::new()?;
    needs(&lab, "fabric-kernel")?;
    survives_in_the_kernel(&lab);
    let kernel = ["--fabric", "kernel", "--time-limit", "1s"];
    let run = scheduled(&lab, "delay=10ms at 200ms for 500ms", &kernel);
    let fault = &run.results()["faults"][0]["evidence"];
    assert_eq!(fault["state"], "skipped", "{run}");
    Ok(())
}

fn the_kernel_fabric_works_without_root() -> Outcome {
    let user = Lab::new()?.into_nobodys()?;
    needs(&user, "fabric-kernel")?;
    survives_in_the_kernel(&user);
    Ok(())
}

fn stream_faults_work_without_root() -> Outcome {
    let lab = Lab::new()?;
    let user = lab.into_nobodys()?;
    survives_without_namespaces(&user);
    Ok(())
}

/// A target with a leader command and fault hooks.
const LED: &str = r#"
nodes = 3
workloads = ["set"]
client = { command = ["sh", "{dir}/client.sh"] }
leader = ["test", "{n}", "=", "2"]

[[process]]
command = ["sleep", "1000"]

[[hook]]
when = "begin"
fault = "kill"
on = "first"
command = ["sh", "-c", "echo $FAULTBENCH_FAULT $FAULTBENCH_STRUCK >{dir}/told"]

[[hook]]
when = "end"
fault = "pause"
command = ["false"]
"#;

const CLIENT: &str = r#"
n=0
while read -r call; do
    case $call in
    *'"add"'*) echo "{\"id\":$n,\"type\":\"fail\",\"error\":\"no\"}" ;;
    *) echo "{\"id\":$n,\"type\":\"ok\",\"value\":[]}" ;;
    esac
    n=$((n + 1))
done
"#;

fn leader_command_and_fault_hooks_are_run() -> Outcome {
    let lab = Lab::new()?;
    fs::write(lab.path("led.toml"), LED).unwrap();
    fs::write(lab.path("client.sh"), CLIENT).unwrap();
    let schedule = "kill:leader at 1s for 1s; pause:n3 at 2s for 1s";
    let args = ["--workload", "set", "--target", "led.toml", "--rate", "20"];
    let more = ["--schedule", schedule, "--time-limit", "4s"];
    let run = lab.run(&[&args[..], &more].concat());
    assert_eq!(
        fs::read_to_string(lab.path("told")).unwrap(),
        "kill n2\n",
        "{run}"
    );
    let failed = &run.results()["faults"][1]["evidence"];
    assert_eq!(failed["state"], "indeterminate", "{run}");
    assert!(
        failed["reason"]
            .as_str()
            .unwrap()
            .contains("false failed on n1"),
        "{run}"
    );
    Ok(())
}

fn node_that_ignores_sigterm_does_not_delay_other_faults() -> Outcome {
    let lab = Lab::new()?;
    let stubborn = r#"command = ["sh", "-c", "trap '' TERM; exec sleep 1000"]"#;
    let target = LED.replace(r#"command = ["sleep", "1000"]"#, stubborn);
    fs::write(lab.path("led.toml"), target).unwrap();
    fs::write(lab.path("client.sh"), CLIENT).unwrap();
    let schedule =
        "restart on n1 at 1s for 1s; cpu=10% on n1 at 2s for 1s; kill on n3 at 3s for 1s";
    let args = ["--workload", "set", "--target", "led.toml", "--rate", "20"];
    let more = ["--schedule", schedule, "--time-limit", "5s"];
    let run = lab.run(&[&args[..], &more].concat());
    let results = run.results();
    let begun = |fault: usize| results["faults"][fault]["begin_ns"].as_i64().unwrap();
    // The restart begins once the node is killed, ten seconds later. The other faults overtake it.
    assert!(begun(1) < begun(0) && begun(2) < begun(0), "{run}");
    Ok(())
}

fn upgrade_runs_the_new_binary() -> Outcome {
    let lab = Lab::new()?;
    let newer = lab.copy_program("newer");
    let upgrade = format!("--upgrade-to=faultbench={}", newer.display());
    let schedule = "upgrade on all at 1s for 1s";
    let run = scheduled(&lab, schedule, &[&upgrade, "--time-limit", "5s"]);
    assert_eq!(run.code, Some(0), "{run}");
    let ran = format!("then restarted with {}", newer.display());
    assert_eq!(observed(&run)[0].matches(&ran).count(), 5, "{run}");
    for mode in ["rolling", "at-once"] {
        let schedule = format!("upgrade:{mode} on all at 1s for 1s");
        let run = scheduled(&lab, &schedule, &[&upgrade, "--time-limit", "5s"]);
        assert_eq!(run.code, Some(0), "{run}");
        let newer = newer.display().to_string();
        assert_eq!(observed(&run)[0].matches(&newer).count(), 5, "{run}");
    }
    let unsaid = lab.run(&["--nemesis", "upgrade"]);
    assert_eq!(unsaid.code, Some(254), "{unsaid}");
    Ok(())
}

fn a_new_member_takes_the_place_of_a_lost_one() -> Outcome {
    let lab = Lab::new()?;
    let schedule = "replace on n2 at 1s for 1s; replace on leader at 5s for 1s";
    let run = scheduled(&lab, schedule, &["--time-limit", "9s"]);
    assert_eq!(run.code, Some(0), "{run}");
    let observed = observed(&run);
    assert!(
        observed[0].contains("lost, then n1 added a replacement member"),
        "{run}"
    );
    Ok(())
}

fn overlapping_partitions_keep_their_own_sides() -> Outcome {
    let lab = Lab::new()?;
    let ran = lab.run(&[
        "--workload=register",
        "--nodes=3",
        "--time-limit=600ms",
        "--schedule=partition:n2 at 0s for 300ms; partition:n3 at 100ms for 400ms",
    ]);
    for (at, node) in ["n2", "n3"].iter().enumerate() {
        assert_eq!(
            ran.results()["faults"][at]["minority_side"],
            serde_json::json!([node]),
            "{ran}"
        );
    }
    Ok(())
}
