//! End-to-end tests of `faultbench selftest` and `faultbench fixture`.

use std::fs;

use crate::lab::Lab;
use crate::trials::{Outcome, Test, tests};

pub const TESTS: &[Test] = tests![
    [slow]
    a_bug_is_caught_and_reported,
    fixture_saves_a_minimal_history,
];

fn a_bug_is_caught_and_reported() -> Outcome {
    let lab = Lab::new()?;
    let caught = lab.faultbench(&["selftest", "--bug", "split-transfer"]);
    assert_eq!(caught.code, Some(0), "{caught}");
    let line = "[1/1] caught raft bank split-transfer: wrong-total  seed 1, ";
    assert!(caught.stderr.contains(line), "{caught}");
    let counts = "bugs: 1 caught, 0 missed; correct stores: 0 passed, 0 failed";
    assert!(caught.stdout.contains(counts), "{caught}");
    Ok(())
}

fn fixture_saves_a_minimal_history() -> Outcome {
    let lab = Lab::new()?;
    let torn = ["--bug", "split-transfer", "--time-limit", "3s"];
    let run = lab.run(&torn);
    assert_eq!(run.code, Some(1), "{run}");
    let kept = lab.faultbench(&["fixture", "add", "latest", "--into", "kept"]);
    assert_eq!(kept.code, Some(0), "{kept}");
    let history = fs::read_to_string(lab.path("kept/raft-split-transfer.jsonl")).unwrap();
    assert_eq!(history.lines().count(), 2, "one read is enough: {history}");
    let told = fs::read_to_string(lab.path("kept/raft-split-transfer.md")).unwrap();
    let command = "$ faultbench check kept/raft-split-transfer.jsonl --model bank --init 80\n? 1\n";
    assert!(told.contains(command), "{told}");
    let again = lab.faultbench(&["fixture", "add", "latest", "--into", "kept"]);
    assert_eq!(again.code, Some(254), "{again}");
    Ok(())
}
