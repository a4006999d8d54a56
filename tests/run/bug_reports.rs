//! A finding replays in another directory, for another user, and without its originals.

use std::fs;
use std::process::Command;

use nix::unistd::Uid;

use crate::blame::{expect, with_disks};
use crate::lab::{Lab, until_covered};
use crate::real;
use crate::trials::{Outcome, Skipped, Test, tests};

pub const TESTS: &[Test] = tests![
    check_runs_no_program_of_a_run_from_elsewhere,
    [slow]
    a_clusters_finding_moves,
    a_librarys_finding_moves_and_shows_with_its_driver_alone,
    [nightly]
    a_requests_finding_shrinks_to_its_call_and_moves,
];

const ROOT: &str = env!("CARGO_MANIFEST_DIR");

pub fn shell(lab: &Lab, script: &str) -> String {
    let done = Command::new("sh")
        .args(["-ec", script])
        .current_dir(lab.path(""))
        .output()
        .unwrap();
    assert!(done.status.success(), "{script}: {done:?}");
    String::from_utf8(done.stdout).unwrap()
}

/// A lab with a copy of a directory of the project.
fn with_files(dir: &str) -> Result<Lab, Skipped> {
    let lab = real::lab(&["python3", "tar"])?;
    shell(&lab, &format!("cp -r '{ROOT}/{dir}' project"));
    Ok(lab)
}

/// Unpacks the latest run as `finding` in a new lab, and deletes the old one.
pub fn moved(from: Lab) -> Result<Lab, Skipped> {
    let to = if Uid::effective().is_root() {
        Lab::new()?.into_nobodys()?
    } else {
        Lab::new()?
    };
    assert_eq!(shell(&from, "find store -lname '/*'"), "");
    let packed = format!("tar c -C '{}' .", from.latest().display());
    shell(
        &to,
        &format!("mkdir finding; {packed} | tar x -C finding; chown -R --reference=. finding"),
    );
    Ok(to)
}

/// Another user may not reach the Python of this one.
pub const SYSTEM: &str = "/usr/bin:/bin";

fn issue(lab: &Lab) -> String {
    fs::read_to_string(lab.path("finding/issue.md")).unwrap()
}

fn a_clusters_finding_moves() -> Outcome {
    let lab = with_files("benches/mutants/store")?;
    // The store forgets its log at each start.
    shell(
        &lab,
        "echo 'import shutil; shutil.rmtree(LOG, ignore_errors=True)' >> project/storage.py",
    );
    shell(
        &lab,
        "printf '\\n# TOKEN = \"s3cret-of-mine\"\\n' >> project/store.toml",
    );
    let args = [
        "run",
        "project/store.toml",
        "--workload=set",
        "--rate=5",
        "--time-limit=4s",
        "--recovery-deadline=8s",
        "--schedule=kill:all at 3s for 100ms",
    ];
    let run = lab.with_path(SYSTEM, &args);
    assert!(matches!(run.code, Some(1 | 3)), "{run}");
    let lab = moved(lab)?;
    assert_eq!(shell(&lab, "grep -rl s3cret-of-mine finding || true"), "");
    let again = lab.with_path(SYSTEM, &["replay", "finding"]);
    assert!(matches!(again.code, Some(1 | 3)), "{again}");
    assert!(
        again.stderr.contains("left out: store.toml, line"),
        "{again}"
    );
    assert!(!again.stdout.contains("original run"), "{again}");
    assert!(issue(&lab).contains("in 1 of 1 replay."), "{}", issue(&lab));
    shell(&lab, &format!("cp -r '{ROOT}/benches/mutants/store' fixed"));
    let other = ["--target=fixed/store.toml", "--binary=pyhton=/bin/true"];
    let fixed = lab.with_path(SYSTEM, &[&["replay", "finding"], &other[..]].concat());
    assert!(fixed.stdout.contains("`pyhton`"), "{fixed}");
    assert!(matches!(fixed.code, Some(0 | 4)), "{fixed}");
    assert!(fixed.stdout.contains("fixed/storage.py"), "{fixed}");
    assert!(issue(&lab).contains("in 1 of 1 replay."));
    Ok(())
}

fn a_librarys_finding_moves_and_shows_with_its_driver_alone() -> Outcome {
    with_disks()?;
    let lab = with_files("fixtures/crashes")?;
    let run = until_covered(|factor| {
        let limit = format!("--time-limit={}s", 2 * factor);
        let options = [
            "--with=flaw=never-syncs",
            "--workload=storage",
            "--rate=20",
            "--schedule=crash-states=20",
        ];
        lab.with_path(
            SYSTEM,
            &[
                &["run", "project/engine.toml", "--seed=1", &limit],
                &options[..],
            ]
            .concat(),
        )
    });
    expect(&run, 1, "key k00");
    let results = run.results();
    let state = &results["failed_states"][0];
    let operations = state["operations"].as_array().unwrap();
    assert!(
        operations
            .iter()
            .any(|it| it["operation"] == "write" && it["fate"] != "kept"),
        "{state}"
    );
    let lab = moved(lab)?;
    assert!(
        fs::read_to_string(lab.path("finding/report.html"))
            .unwrap()
            .contains("class=\"gone\"")
    );
    assert!(issue(&lab).contains("./driver.sh nodes/n1/states/1"));
    assert!(issue(&lab).contains("` is the wrong one"));

    // The write that the finding names was sent, and the driver does not return it.
    let summary = results["report"]["findings"][0]["summary"]
        .as_str()
        .unwrap();
    let answers = shell(&lab, "finding/driver.sh finding/nodes/n1/states/1");
    assert!(
        answers.lines().count() > 1 && answers.lines().all(|it| it.contains("\"ok\"")),
        "{answers}"
    );
    let sent = shell(&lab, "cat finding/nodes/n1/starts/1/requests.jsonl");
    let missed = summary
        .rsplit("but not ")
        .next()
        .unwrap()
        .split(" was acknowledged")
        .next()
        .unwrap();
    let key = results["report"]["findings"][0]["details"]["key_as_text"]
        .as_str()
        .unwrap();
    match missed.split('"').nth(1).map(|it| it.trim_end_matches('…')) {
        Some(value) => {
            assert!(sent.contains(&format!("[\"{key}\",\"{value}")), "{summary}");
            assert!(!answers.contains(&format!("\"{value}")), "{summary}");
        }
        None => assert!(answers.contains(key), "{summary}"),
    }
    expect(&lab.with_path(SYSTEM, &["check", "finding"]), 1, key);
    if crate::faults::needs(&lab, "fuse-device").is_ok() {
        expect(
            &lab.with_path(SYSTEM, &["replay", "finding"]),
            1,
            "the earlier run has kept",
        );
        assert!(issue(&lab).contains("showed in 1 of 1 replay"));
        shell(&lab, "echo '# fixed' >> finding/target-files/engine.py");
        let changed = lab.with_path(SYSTEM, &["replay", "finding"]);
        assert!(
            changed.stdout.contains("another build of the store"),
            "{changed}"
        );
    }
    Ok(())
}

fn a_requests_finding_shrinks_to_its_call_and_moves() -> Outcome {
    let lab = with_files("fixtures/requests")?;
    let run = until_covered(|factor| {
        let limit = format!("--time-limit={}s", 2 * factor);
        let fault =
            "--schedule=request:error=503 on writer>ledger when after POST:/entries/* #3 for 100ms";
        lab.with_path(
            SYSTEM,
            &[
                "run",
                "project/retry.toml",
                "--seed=1",
                "--rate=20",
                &limit,
                fault,
            ],
        )
    });
    expect(&run, 1, "Duplicate element");
    let shrunk = lab
        .with_path(SYSTEM, &["shrink", "--json", "--jobs=2"])
        .json();
    assert_eq!(
        (&shrunk["calls"], &shrunk["faults"]),
        (&1.into(), &1.into()),
        "{shrunk}"
    );
    let lab = moved(lab)?;
    assert!(issue(&lab).contains("needs only 1 operation and 1 fault"));
    let added = lab.faultbench(&["gate", "add", "finding"]);
    assert!(added.stderr.contains("replay it with --target"), "{added}");
    let again = until_covered(|_| lab.with_path(SYSTEM, &["replay", "finding/smallest.json"]));
    expect(&again, 1, "Duplicate element");
    Ok(())
}

fn check_runs_no_program_of_a_run_from_elsewhere() -> Outcome {
    let lab = Lab::anywhere();
    lab.faultbench(&["sim", "--workload=register", "--seed=1", "--time-limit=1s"]);
    shell(
        &lab,
        "cp -rL store/latest finding; printf '#!/bin/sh\\ntouch ran\\n' > model; chmod +x model",
    );
    let path = lab.path("finding/plan.json");
    let mut plan: serde_json::Value = fs::read_to_string(&path).unwrap().parse().unwrap();
    plan["setting"]["model"] = lab.path("model").to_str().into();
    fs::write(&path, plan.to_string()).unwrap();
    let checked = lab.faultbench(&["check", "finding"]);
    assert!(
        checked.stderr.contains("only where the run was made"),
        "{checked}"
    );
    assert_eq!(
        lab.faultbench(&["check", "finding", "--model=cas-register"])
            .code,
        Some(0)
    );
    assert!(!lab.path("ran").exists());
    Ok(())
}
