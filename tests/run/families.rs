//! One short run on real processes for each family of faults. A new family joins by itself.

use std::fs;

use faultbench::faults::{FAMILIES, Family, Scope};

use crate::faults::needs;
use crate::lab::{Ended, Lab, THIS_PROGRAM, until_covered};
use crate::saboteurs::programs::FLAG;
use crate::trials::{Outcome, Test, tests};

pub const TESTS: &[Test] = tests![
    on_links => are_observed(None, |family| family.strikes == Scope::Links),
    on_nodes => are_observed(None, |family| family.strikes == Scope::Nodes),
    // Crash states need a lone node, and have their run in engines.rs.
    on_disks => are_observed(Some("fuse-device"), |family| family.name != "crash-states"),
    on_clocks => are_observed(Some("clock"), |_| true),
];

/// A correct store that keeps its data off the nodes' disks. Each node has a file with unsynced
/// data, and starts whatever has happened to it.
fn writer() -> String {
    let program = THIS_PROGRAM;
    format!(
        "nodes = 2
workloads = ['set']
client = {{ command = ['{program}', '{FLAG}', 'client', '{{ip}}:7000'] }}
[[process]]
command = ['sh', '-c', '''
    '{program}' {FLAG} server {{dir}}/log honest set {{n}} 0.0.0.0:7000 &
    while :; do echo line >>file; sleep 0.1; done''']
ready = {{ tcp = '{{ip}}:7000' }}
drift = ['other']"
    )
}

const RAFT: &[&str] = &["--workload=set", "--nodes=3"];

/// The ability in `faultbench doctor` that a family needs.
fn ability(family: &Family) -> Option<&'static str> {
    match family.name {
        "power" | "strict-power" | "disk" | "crash-states" => Some("fuse-device"),
        "clock" => Some("clock"),
        _ => None,
    }
}

/// A fault of the family that is strong enough to be seen, and that a correct store survives.
fn fault(family: &Family) -> String {
    let name = family.name;
    match name {
        "loss" | "duplicate" | "reorder" | "corrupt" | "reset" | "tamper" => {
            format!("{name}=20% on n2")
        }
        "delay" => "delay=20ms on n2".to_owned(),
        "rate" => "rate=100kbit on n2".to_owned(),
        "mtu" => "mtu=100 on n2".to_owned(),
        "cpu" => "cpu=1% on n2".to_owned(),
        "power" => "power:clean on n2".to_owned(),
        "disk" => "disk:slow=1ms on n2".to_owned(),
        "request" => "request:reset on clients>n2".to_owned(),
        "grow" => name.to_owned(),
        _ => format!("{name} on n2"),
    }
}

fn run(lab: &Lab, family: &Family, seconds: u32) -> Ended {
    let schedule = format!(
        "--schedule={} at {}ms for {seconds}s",
        fault(family),
        300 * seconds
    );
    let limit = format!("--time-limit={}s", 2 * seconds);
    let mut args = vec![&schedule, &limit, "--rate=40", "--recovery-deadline=2m"];
    match family.name {
        "power" | "strict-power" | "lose-disk" | "corrupt-file" | "config-drift" => {
            fs::write(lab.path("writer.toml"), writer()).unwrap();
            fs::write(lab.path("log"), "").unwrap();
            args.extend(["--target=writer.toml", "--op-timeout=2m"]);
        }
        _ => args.extend(RAFT),
    }
    if family.name == "upgrade" {
        lab.copy_program("newer");
        args.push("--upgrade-to=faultbench=./newer");
    }
    lab.run(&args)
}

fn are_observed(needed: Option<&str>, is_included: fn(&Family) -> bool) -> Outcome {
    let lab = Lab::new()?;
    needed.map_or(Ok(()), |ability| needs(&lab, ability))?;
    let families = FAMILIES
        .iter()
        .filter(|it| ability(it) == needed && is_included(it));
    for family in families {
        let run = until_covered(|stretch| run(&lab, family, stretch));
        let fault = &run.results()["faults"][0];
        assert_eq!(fault["family"], family.name, "{run}");
        assert_eq!(fault["evidence"]["state"], "installed", "{fault}: {run}");
        // Raft does not authenticate its messages.
        assert!(
            run.code == Some(0) || family.name == "tamper",
            "{fault}: {run}"
        );
    }
    Ok(())
}
