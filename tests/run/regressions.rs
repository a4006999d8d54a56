//! From a finding to a gate, and from one night's campaign to the next.

pub mod needs;

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use crate::assertions::expect;
use crate::lab::{Ended, Lab};
use crate::real::lab;
use crate::trials::{Outcome, Skipped, Test, tests};

pub const TESTS: &[Test] = tests![
    [slow]
    a_violation_is_guarded => is_guarded(&VIOLATION),
    a_known_disk_fault_does_not_excuse_the_restart_after_it,
    a_known_drift_does_not_excuse_the_restart_in_it,
    a_changed_plan_is_not_resumed,
    target_files_of_one_name_have_their_own_memories,
    what_a_team_has_kept_is_read,
    shards_make_one_report,
    a_rare_exit_at_start_is_a_finding,
    [nightly]
    a_failure_at_start_up_is_guarded => crate::blame::with_disks().and_then(|_| is_guarded(&AT_START_UP)),
    a_crash_is_guarded => is_guarded(&CRASH),
    nights_add_up,
];

const STORE: &str = include_str!("../../fixtures/crashes/store.py");
const TARGET: &str = "nodes = 1\nport = 6379\nworkloads = ['set']\nclient = 'resp'\n[[process]]\n\
    command = ['python3', '{dir}/store.py', '{ip}', '{port}', 'none']\nready.tcp = '{ip}:{port}'";
const KILLS: &str = "--nemesis=kill -- --time-limit=2s --rate=200";

/// Lines that the store runs as it starts.
struct Bug {
    broken: &'static str,
    fixed: &'static str,
    campaign: &'static str,
    code: i32,
    title: &'static str,
}

const VIOLATION: Bug = Bug {
    broken: "elements.clear()",
    fixed: "",
    campaign: KILLS,
    code: 1,
    title: "Lost write after a kill",
};
const CRASH: Bug = Bug {
    broken: "if Path('lock').exists(): Path('lock').unlink(); raise OSError('lock 7 is taken')\n\
             Path('lock').touch()",
    code: 3,
    title: "Crash after a kill: \"OSError: lock 7 is taken\"",
    ..VIOLATION
};
/// After the fix, the file operation that the plan waits for no longer happens.
const AT_START_UP: Bug = Bug {
    broken: "Path('id').exists() or Path('id').write_text('1')\nint(Path('id').read_text())",
    fixed: "Path('new').write_text('1'); Path('new').rename('id')",
    campaign: "--only=crash-points --survives=start-up",
    code: 3,
    title: "in the first start: \"ValueError: invalid literal",
};

fn faultbench(lab: &Lab, args: &str) -> Ended {
    lab.faultbench(&Vec::from_iter(args.split_whitespace()))
}

fn build(lab: &Lab, dir: &str, lines: &str) {
    let code = STORE.replace("\nlog = ", &format!("\n{lines}\nlog = "));
    fs::create_dir_all(lab.path(dir)).unwrap();
    fs::write(lab.path(dir).join("store.py"), code).unwrap();
    fs::write(lab.path(dir).join("s.toml"), TARGET).unwrap();
}

fn project(lines: &str) -> Result<Lab, Skipped> {
    let lab = lab(&["python3"])?;
    build(&lab, "a", lines);
    Ok(lab)
}

fn campaign(lab: &Lab, options: &str) -> Ended {
    faultbench(
        lab,
        &format!("campaign a/s.toml --no-shrink --jobs=1 {options}"),
    )
}

fn is_guarded(bug: &Bug) -> Outcome {
    let lab = project(bug.broken)?;
    expect(
        &campaign(&lab, &format!("--until-fails {}", bug.campaign)),
        bug.code,
        bug.title,
    );
    let added = faultbench(&lab, "gate add --to a/gate.toml --time-limit 30s");
    expect(&added, 0, "It fails until the bug is fixed");
    expect(&added, 0, "s in each gate");
    let gate = |dir: &str| faultbench(&lab, &format!("gate {dir}/gate.toml --jobs=3"));
    expect(&gate("a"), bug.code, "unexpected result");
    build(&lab, "a", bug.fixed);
    expect(&gate("a"), 0, "all as expected");
    build(&lab, "a", bug.broken);
    let resumed = faultbench(&lab, "gate a/gate.toml --jobs=3 --resume");
    expect(&resumed, bug.code, "Not resumed");
    fs::remove_dir_all(lab.store()).unwrap();
    fs::rename(lab.path("a"), lab.path("b")).unwrap();
    build(&lab, "b", bug.broken);
    expect(&gate("b"), bug.code, "unexpected result");
    Ok(())
}

fn a_known_disk_fault_does_not_excuse_the_restart_after_it() -> Outcome {
    crate::blame::with_disks()?;
    let gives_up = "socketserver.BaseServer.handle_error = lambda *_: \
                    'space' in str(sys.exc_info()[1]) and os._exit(1)";
    let lab = project(&format!("{}\n{gives_up}", VIOLATION.broken))?;
    let case = "[[case]]\ntarget = 'a/s.toml'\nrate = 100\ntime-limit = '3s'\n\
                schedule = 'disk:full at 1s for 1s'";
    let known = "[[known]]\nsymptoms = ['lost', 'stale']\nfaults = ['disk:full']\nwhy = 'later'";
    fs::write(lab.path("gate.toml"), case).unwrap();
    fs::write(lab.path("known.toml"), known).unwrap();
    let gate = faultbench(&lab, "gate gate.toml --known known.toml");
    expect(&gate, 1, "also fails without");
    Ok(())
}

fn a_known_drift_does_not_excuse_the_restart_in_it() -> Outcome {
    let lab = project(VIOLATION.broken)?;
    let store = fs::read_to_string(lab.path("a/store.py")).unwrap();
    fs::write(
        lab.path("a/store.py"),
        store.replace("sys.argv[1:]", "sys.argv[1:4]"),
    )
    .unwrap();
    fs::write(lab.path("a/s.toml"), format!("{TARGET}\ndrift = ['other']")).unwrap();
    let case = "[[case]]\ntarget = 'a/s.toml'\nrate = 100\ntime-limit = '3s'\n\
                schedule = 'config-drift at 1s for 1s'";
    let known = "[[known]]\nsymptoms = ['lost', 'stale']\nfaults = ['config-drift']\nwhy = 'later'";
    fs::write(lab.path("gate.toml"), case).unwrap();
    fs::write(lab.path("known.toml"), known).unwrap();
    let gate = faultbench(&lab, "gate gate.toml --known known.toml");
    expect(&gate, 1, "also fails without");
    Ok(())
}

fn a_changed_plan_is_not_resumed() -> Outcome {
    let lab = project(VIOLATION.broken)?;
    fs::write(lab.path("gate.toml"), "[[case]]\nplan = 'p.json'").unwrap();
    let gate = |fault: &str| {
        let schedule = format!("--schedule={fault} at 1s for 100ms");
        let plan = lab.faultbench(&[
            "plan",
            "-t",
            "a/s.toml",
            "--rate=100",
            "--time-limit=2s",
            &schedule,
        ]);
        fs::write(lab.path("p.json"), plan.stdout).unwrap();
        faultbench(&lab, "gate gate.toml --resume")
    };
    gate("pause");
    expect(&gate("kill"), 1, "Not resumed");
    Ok(())
}

fn target_files_of_one_name_have_their_own_memories() -> Outcome {
    let lab = project(VIOLATION.broken)?;
    expect(
        &campaign(&lab, &format!("--until-fails {KILLS}")),
        1,
        "lost",
    );
    fs::create_dir(lab.path("b")).unwrap();
    fs::copy(lab.path("a/s.toml"), lab.path("b/s.toml")).unwrap();
    build(&lab, "b", VIOLATION.fixed);
    let other = faultbench(&lab, &format!("campaign b/s.toml --seeds=1 {KILLS}"));
    assert!(!other.stdout.contains("gone"), "{other}");
    assert!(lab.path("store/gate/campaign-s~2").exists(), "{other}");
    Ok(())
}

fn nights_add_up() -> Outcome {
    let lab = project(VIOLATION.broken)?;
    let night = |more: &str| campaign(&lab, &format!("--until-fails {more} {KILLS}"));
    expect(&night(""), 1, "Stopped: --until-fails");
    // The memory alone is enough.
    fs::remove_dir_all(lab.path("store/s-set")).unwrap();
    expect(
        &night("--junit c.xml"),
        1,
        "Lost write after a kill (still there)",
    );
    assert!(
        fs::read_to_string(lab.path("c.xml"))
            .unwrap()
            .contains("<failure message=\"Lost write")
    );
    let known = "[[known]]\nsymptoms = ['lost']\nfaults = ['kill']\nwhy = 'later'";
    fs::write(lab.path("known.toml"), known).unwrap();
    expect(&night("--known known.toml --resume"), 0, "(known)");

    build(&lab, "a", "");
    let fixed = night("--known known.toml --resume -v");
    for text in [
        "gone in 3 replays",
        "no longer shows",
        "Not resumed",
        "kill, seed 7",
    ] {
        expect(&fixed, 0, text);
    }
    build(&lab, "a", VIOLATION.broken);
    expect(&night("--resume"), 1, "Not resumed");
    Ok(())
}

fn what_a_team_has_kept_is_read() -> Outcome {
    let lab = lab(&["python3"])?;
    let home = lab.path(".");
    for dir in ["requests", "gates/kept"] {
        let from = Path::new(env!("CARGO_MANIFEST_DIR"))
            .join("fixtures")
            .join(dir);
        crate::released::copy(&from, &home, home.to_str().unwrap());
    }
    expect(
        &faultbench(&lab, "gate merge store"),
        1,
        "Duplicate element after a failed or late request",
    );
    expect(
        &faultbench(&lab, "gate gate.toml --jobs=3"),
        1,
        "more than once",
    );
    let night = "campaign retry.toml --only=requests --until-fails --no-shrink --jobs=1";
    expect(&faultbench(&lab, night), 1, "(still there)");
    Ok(())
}

fn shards_make_one_report() -> Outcome {
    let lab = project("")?;
    for shard in 1..=2 {
        let options = format!("--shard={shard}/2 --store=s{shard} --unjudged {KILLS}");
        expect(&campaign(&lab, &options), 0, "of2.html");
    }
    expect(
        &faultbench(&lab, "gate merge s1"),
        4,
        "1 of 2 shards reported",
    );
    // Nothing but the journal leaves a pod.
    fs::remove_dir_all(lab.path("s2/s-set")).unwrap();
    let merged = faultbench(&lab, "gate merge s1 s2 --json");
    expect(&merged, 0, "2 of 2 shards reported");
    let runs = merged.json()["combinations"][0]["runs"]
        .as_array()
        .unwrap()
        .clone();
    let seeds = BTreeSet::from_iter(runs.iter().map(|it| it["seed"].as_u64().unwrap()));
    assert_eq!(seeds, [1, 2, 3].into());
    assert_eq!(merged.json()["exercised"]["faults"]["kill"], 3);
    expect(&campaign(&lab, &format!("--list {KILLS}")), 0, "seeds 4-6");
    Ok(())
}

fn a_rare_exit_at_start_is_a_finding() -> Outcome {
    let once =
        "mark = Path(__file__ + '.mark')\nmark.exists() or mark.touch() or sys.exit('no luck')";
    let lab = project(once)?;
    expect(
        &campaign(&lab, KILLS),
        3,
        "Failed start without faults: \"no luck\"",
    );
    fs::rename(lab.store(), lab.path("moved")).unwrap();
    let resumed = campaign(&lab, &format!("--resume --store=moved {KILLS}"));
    expect(&resumed, 3, "faultbench replay moved/");
    Ok(())
}
