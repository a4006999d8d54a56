//! What a released version has found is still found after a resume, a merge or a replay.

use std::fs;
use std::path::Path;

use serde_json::Value;

use super::{RELEASED, assert_code, copy, run_of, text, version, with_python};
use crate::lab::{Lab, until_covered};
use crate::trials::{Outcome, Test, tests};

pub const TESTS: &[Test] = tests![
    [slow]
    a_released_gate_keeps_its_known_finding_and_its_regression,
    a_released_campaign_keeps_its_finding,
    released_crash_states_and_request_faults_are_replayed,
    a_released_kept_state_fails_again,
];

/// Runs each command in its own copy of 76957e23's files. It must find a violation, and say `texts`.
fn each_finds(commands: &[&str], texts: &[&str], then: impl Fn(&Lab)) -> Outcome {
    for command in commands {
        let lab = with_python()?;
        crate::faults::needs(&lab, "fuse-device")?;
        let home = lab.path(".").canonicalize().unwrap();
        copy(&Path::new(RELEASED).join("76957e23"), &home, text(&home));
        let ended = lab.faultbench(&Vec::from_iter(command.split(' ')));
        for text in texts {
            crate::blame::expect(&ended, 1, text);
        }
        then(&lab);
    }
    Ok(())
}

fn a_released_gate_keeps_its_known_finding_and_its_regression() -> Outcome {
    let commands = [
        "gate merge store/gate/team --store merged",
        "gate team.toml --known known.toml --resume",
    ];
    each_finds(
        &commands,
        &["more than once", "this build never syncs"],
        |_| (),
    )
}

fn a_released_campaign_keeps_its_finding() -> Outcome {
    let commands = [
        "gate merge store/gate/campaign-retry",
        "gate merge store/gate/campaign-retry --store merged",
        "campaign retry.toml --with retries=apply --only requests --rate 10 --until-fails --no-shrink --resume",
    ];
    each_finds(&commands, &["Finding 1: Duplicate"], |lab| {
        let store = lab.path(if lab.path("merged").exists() { "merged" } else { "store" });
        let memory = fs::read_to_string(store.join("gate/campaign-retry/memory.json")).unwrap();
        assert!(memory.contains("duplicated"), "{memory}");
        assert_code(&lab.faultbench(&["check", text(&store.join("latest"))]), 1);
    })
}

fn released_crash_states_and_request_faults_are_replayed() -> Outcome {
    let lab = with_python()?;
    crate::faults::needs(&lab, "fuse-device")?;
    let home = version(&lab, "76957e23");
    for (family, fault) in [("engine-storage", "crash-states"), ("retry-set", "request")] {
        let replayed = lab.faultbench(&["replay", text(&run_of(&home, family))]);
        // On a busy machine, the run may complete too few calls for a verdict.
        assert!(matches!(replayed.code, Some(1 | 4)), "{replayed}");
        assert_eq!(replayed.results()["faults"][0]["family"], fault);
    }
    Ok(())
}

fn a_released_kept_state_fails_again() -> Outcome {
    let lab = with_python()?;
    crate::faults::needs(&lab, "fuse-device")?;
    let run = run_of(&version(&lab, "d1323bae"), "engine-storage");
    let state = |run: &Path| run.join("nodes/n1/states/1/state.json");
    let read = |run: &Path| -> Value { fs::read_to_string(state(run)).unwrap().parse().unwrap() };
    // The build includes this machine's Python, so the sample must get that of a run here.
    let afresh = || lab.faultbench(&["replay", text(&run), "--afresh", "--store=store"]);
    assert_code(&until_covered(|_| afresh()), 1);
    let mut kept = read(&run);
    kept["build"] = read(&lab.latest())["build"].take();
    fs::write(state(&run), kept.to_string()).unwrap();
    let replayed = lab.faultbench(&["replay", text(&run)]);
    crate::blame::expect(&replayed, 1, "the earlier run has kept");
    assert_eq!(
        replayed.results()["failed_states"][0]["flaw"],
        kept["account"]["flaw"]
    );
    Ok(())
}
