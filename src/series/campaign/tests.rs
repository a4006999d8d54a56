//! Whole campaigns on the model store.

mod added_family;
mod laws;
pub(super) mod night;
mod reports;
mod scheduling;

use super::*;
use crate::series::tests::model::{Bug, Store, known};
use crate::verdict::Symptom;
use night::{Night, Process};

pub(super) fn loss(needs: &[&'static str]) -> Bug {
    Bug {
        needs: needs.to_vec(),
        symptom: Symptom::anomaly("lost", None),
        odds: 1.0,
        is_prompt: false,
    }
}

fn search(night: &mut Night, bugs: &[Bug]) -> Campaign {
    night.search(&Store::new(bugs.to_vec(), 0.0, 1), Process::default())
}

fn runs(count: usize) -> Process {
    Process {
        jobs: 1,
        runs_max: count,
        ..Process::default()
    }
}

#[track_caller]
fn expect(campaign: &Campaign, exit: Exit, texts: &[&str]) {
    let report = crate::report::campaign::text(campaign, "".as_ref())
        + &crate::report::campaign::details(campaign);
    let report = anstream::adapter::strip_str(&report).to_string();
    let words = Vec::from_iter(report.split_whitespace()).join(" ");
    assert_eq!(campaign.exit(), exit, "{report}");
    for text in texts {
        assert!(words.contains(text), "no {text:?} in\n{report}");
    }
}

#[test]
fn what_was_asked_for_must_be_done() {
    let mut night = Night::new(1, &[]);
    night.selection.faults = vec!["kill".to_owned()];
    let changes: [fn(&mut Campaign); 6] = [
        |it| it.asked.push("pause".to_owned()),
        |it| it.only.push(Strategy::Swarm),
        |it| it.only.push(Strategy::CrashPoints),
        |it| it.is_interrupted = true,
        |it| it.silent_shards.push(Shard::default()),
        |it| {
            it.assertions
                .add(vec![outcome::assertions::tests::sometimes("m", false)])
        },
    ];
    for change in changes {
        let mut campaign = search(&mut night, &[]);
        expect(&campaign, Exit::Valid, &["holds (3 faults in 3 runs)"]);
        change(&mut campaign);
        campaign.judge();
        assert_eq!(campaign.exit(), Exit::Coverage);
    }
}

#[test]
fn a_control_neither_accuses_nor_clears_the_target() {
    let mut night = Night::new(1, &[]);
    let file = night.selection.given.target();
    let option = "options.sync = { default = 'on', choices = ['on', 'off'], weak = ['off'] }\n";
    let text = std::fs::read_to_string(file)
        .unwrap()
        .replace("'true'", "'true', '{sync}'");
    std::fs::write(file, option.to_owned() + &text).unwrap();
    night.selection.faults = vec!["kill".to_owned()];
    assert_eq!(search(&mut night, &[loss(&[])]).exit(), Exit::Safety);
    night.journal.retain(|it| it.case.starts_with("sync=off"));
    expect(
        &night.merge_as_ended(),
        Exit::Coverage,
        &["sync=off failed, as expected"],
    );
}

#[test]
fn a_row_is_not_doubted_if_one_of_its_controls_has_failed() {
    let mut night = Night::new(1, &[]);
    night.selection.faults = vec!["kill".to_owned()];
    let mut campaign = search(&mut night, &[]);
    for (setting, exit, doubts) in [
        ("isolation=low", Exit::Valid, 1),
        ("sync=off", Exit::Safety, 0),
    ] {
        let mut control = campaign.combinations[0].clone();
        control.strategy = Strategy::Control;
        control.setting = Some(setting.to_owned());
        control.runs[0].exit_code = exit.code();
        campaign.combinations.push(control);
        campaign.judge();
        let rows = campaign.tolerance.0.iter();
        assert_eq!(rows.flat_map(|it| &it.silent_controls).count(), doubts);
    }
}

#[test]
fn the_title_the_row_and_the_entry_name_one_cause() {
    let campaign = search(&mut Night::new(1, &[]), &[loss(&["power"])]);
    let texts = [
        "Lost write after a power cut (not promised)",
        "power cut of all nodes not promised LOSES acknowledged writes: finding 1",
        "Finding 1: Lost write after a power cut",
        "Cannot apply: partition, ",
        "The plan failed in 2 of 2 reruns with this fault, and in 0 of 2 without it",
    ];
    assert_eq!(campaign.findings.0[0].as_known()[2], "faults = [\"power\"]");
    expect(&campaign, Exit::Valid, &texts);
    let campaign = search(
        &mut Night::new(1, &["power", "disk:full"]),
        &[loss(&["kill"])],
    );
    let texts = [
        "Lost write after a kill",
        "all nodes promised hidden by finding 1",
        "faults = [\"kill\"]",
    ];
    expect(&campaign, Exit::Safety, &texts);
    assert_eq!(campaign.findings.groups().len(), 1);
    let campaign = search(&mut Night::new(1, &["disk:full"]), &[loss(&["disk:full"])]);
    expect(
        &campaign,
        Exit::Safety,
        &["Lost write on a full disk", "full disk promised LOSES"],
    );
}

#[test]
fn a_caveat_on_kills_leaves_pauses_and_restarts_promised() {
    let with_caveat = |survives: &[&str], fault| {
        let mut night = Night::new(1, survives);
        night
            .add_to_target("caveat = [{ faults = ['kill'], recovers = true, text = 'So it is.' }]");
        search(&mut night, &[loss(&[fault])])
    };
    let texts = [
        "kill must recover LOSES acknowledged writes: finding 1 (documented)",
        "pause, restart, rolling-restart promised",
        "Documented: So it is. To count such losses, pass --survives kill.",
    ];
    expect(&with_caveat(&[], "kill"), Exit::Valid, &texts);
    expect(&with_caveat(&[], "pause"), Exit::Safety, &[]);
    expect(
        &with_caveat(&["kill"], "kill"),
        Exit::Safety,
        &["kill promised LOSES"],
    );
}

#[test]
fn a_promise_in_the_file_holds_unless_the_caveat_names_its_fault() {
    let with_caveat = |faults: &str, fault| {
        let mut night = Night::new(1, &[]);
        let caveat = format!("caveat = [{{ faults = [{faults}], recovers = true, text = 'x' }}]");
        night.add_to_target(&format!("survives = ['power']\n{caveat}"));
        search(&mut night, &[loss(&[fault])])
    };
    expect(&with_caveat("", "power"), Exit::Safety, &[]);
    expect(
        &with_caveat("'power'", "power"),
        Exit::Valid,
        &["must recover"],
    );
}

#[test]
fn kills_and_partitions_come_first_and_a_pass_needs_both() {
    let store = Store::new(Vec::new(), 0.0, 1);
    for strategies in [vec![], vec![Strategy::Single], vec![Strategy::Swarm]] {
        let mut night = Night::new(3, &[]);
        night.selection.strategies = strategies;
        night.search(&store, runs(2));
        expect(&night.merge(), Exit::Coverage, &["was interrupted"]);
        expect(&night.merge_as_ended(), Exit::Valid, &[]);
        night.journal.retain(|it| !it.faults.contains("kill"));
        expect(&night.merge(), Exit::Coverage, &["promised faults (kill"]);
    }
}

#[test]
fn a_slow_disk_explains_a_loss_only_with_a_caveat() {
    for (fault, caveat, exit) in [
        ("disk:slow", "", Exit::Safety),
        ("memory", "", Exit::Safety),
        (
            "disk:slow",
            "{ faults = ['disk'], text = 'x' }",
            Exit::Valid,
        ),
        (
            "memory",
            "{ faults = ['kill'], recovers = true, text = 'x' }",
            Exit::Valid,
        ),
    ] {
        let mut night = Night::new(1, &[]);
        night.add_to_target(&format!("caveat = [{caveat}]"));
        night.selection.strategies = vec![Strategy::Swarm];
        expect(
            &search(&mut night, &[loss(&[fault])]),
            exit,
            &["Finding 1: Lost write", &format!("cause {fault}")],
        );
    }
}

#[test]
fn a_promise_is_tested_next_or_is_not_covered() {
    let mut night = Night::new(1, &["power"]);
    night.search(&Store::new(Vec::new(), 0.0, 1), runs(2));
    let texts = [
        "all nodes promised barely tested (1 fault in 1 run)",
        "promised faults (cpu",
    ];
    expect(&night.merge_as_ended(), Exit::Valid, &texts);
    let mut night = Night::new(1, &["power"]);
    night.excluded = vec!["power"];
    let texts = [
        "Not tested: 1 promised fault (power)",
        "all nodes promised not tested: it cannot be",
    ];
    expect(&search(&mut night, &[]), Exit::Coverage, &texts);
    night.selection.survives.clear();
    expect(&night.merge(), Exit::Valid, &[]);
}

#[test]
fn a_cause_stays_open_until_its_contrast_has_run() {
    let mut night = Night::new(1, &["power"]);
    night.selection.known = known(&[loss(&["power"])]);
    let store = Store::new(vec![loss(&["power"])], 0.0, 1);
    night.search(&store, runs(2));
    expect(
        &night.merge_as_ended(),
        Exit::Coverage,
        &[
            "(needs a rerun; cause not confirmed)",
            "a failed run needs a rerun",
        ],
    );
    let without_time = Process {
        time_limit_s: 0,
        ..runs(9)
    };
    // The reruns that a pass needs are made in overtime.
    let resumed = night.search(&store, without_time);
    expect(
        &resumed,
        Exit::Valid,
        &["Lost write after a power cut (known)"],
    );
}

#[test]
fn a_run_that_was_cut_off_is_repeated_before_a_pass() {
    let store = Store::new(Vec::new(), 0.0, 1);
    for strategy in [Strategy::Swarm, Strategy::Single] {
        let mut night = Night::new(1, &[]);
        night.selection.strategies = vec![strategy];
        night.search(&store, Process { jobs: 2, ..runs(3) });
        let without_time = Process {
            time_limit_s: 0,
            ..runs(9)
        };
        expect(
            &night.search(&store, without_time),
            Exit::Coverage,
            &["did not finish 1 run"],
        );
        expect(
            &night.merge_as_ended(),
            Exit::Coverage,
            &["did not finish 1 run"],
        );
        night.search(&store, runs(1));
        expect(
            &night.search(&store, without_time),
            Exit::Valid,
            &["4 runs"],
        );
        expect(&night.merge(), Exit::Valid, &["4 runs"]);
    }
}

#[test]
fn a_merge_with_an_interrupted_shard_is_no_pass() {
    let mut night = Night::new(1, &[]);
    let store = Store::new(Vec::new(), 0.0, 1);
    for (shard, runs_max) in Shard::all(2).zip([99, 1]) {
        night.search(
            &store,
            Process {
                shard,
                ..runs(runs_max)
            },
        );
    }
    expect(
        &night.merge(),
        Exit::Coverage,
        &["was interrupted in shard 2/2"],
    );
}

#[test]
fn a_retry_does_not_stand_in_for_the_seed_of_another_shard() {
    let mut night = Night::new(1, &[]);
    night.selection.faults = vec!["kill".to_owned()];
    let mut campaign = search(&mut night, &[]);
    assert!(campaign.has_run_all_named_faults());
    let runs = &mut campaign.combinations[0].runs;
    runs[1] = runs[0].clone();
    assert!(!campaign.has_run_all_named_faults());
}

#[test]
fn a_merge_does_not_pass_if_its_shards_lacked_the_memory() {
    let mut night = Night::new(1, &[]);
    search(&mut night, &[loss(&["kill"])]);
    night.journal.clear();
    let store = Store::new(Vec::new(), 0.0, 1);
    for shard in Shard::all(2) {
        night.search(
            &store,
            Process {
                shard,
                ..Process::default()
            },
        );
    }
    expect(
        &night.merge(),
        Exit::Coverage,
        &["the shards lacked memory.json"],
    );
}

#[test]
fn a_narrower_resume_keeps_the_finding() {
    let mut night = Night::new(1, &["power"]);
    let store = Store::new(vec![loss(&["power"])], 0.0, 1);
    night.search(&store, runs(2));
    night.selection.strategies = vec![Strategy::Single];
    expect(
        &night.search(&store, runs(99)),
        Exit::Safety,
        &["Lost write after a power cut"],
    );
    night.selection.survives.clear();
    expect(
        &night.search(&store, runs(99)),
        Exit::Valid,
        &["(not promised)"],
    );
    assert_eq!(night.saved.findings.len(), 1);
}

#[test]
fn a_new_cause_is_a_new_finding() {
    let mut night = Night::new(1, &["power"]);
    search(&mut night, &[loss(&["power"])]);
    night.begin_next();
    let second = search(&mut night, &[loss(&["power"]), loss(&["clock"])]);
    expect(
        &second,
        Exit::Safety,
        &[
            "under a clock fault (new)",
            "after a power cut (still there)",
        ],
    );
}

#[test]
fn a_finding_is_remembered_until_it_has_long_been_gone() {
    let mut night = Night::new(1, &[]);
    night.selection.faults = vec!["kill".to_owned()];
    night.selection.known = known(&[loss(&["kill"])]);
    expect(
        &search(&mut night, &[]),
        Exit::Valid,
        &["lost under kill: not tried"],
    );
    night.begin_next();
    search(&mut night, &[loss(&["kill"])]);
    night.begin_next();
    let hurried = night.search(&Store::new(Vec::new(), 0.0, 1), runs(2));
    expect(&hurried, Exit::Coverage, &["not tried often enough"]);
    for gone in ["gone in 3 replays", "gone in 1 replay", "gone in 1 replay"] {
        night.begin_next();
        expect(
            &search(&mut night, &[]),
            Exit::Valid,
            &[gone, "no longer shows"],
        );
    }
    assert_eq!(night.saved.findings, []);
}
