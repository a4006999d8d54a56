//! What the report makes of a campaign's findings.

use super::{Night, expect, loss, search};
use crate::report::campaign::{ci, finding::as_known, page, text};
use crate::series::campaign::Campaign;
use crate::series::known::Known;
use crate::series::tests::model::{Bug, known};
use crate::text::pattern;
use crate::verdict::{Exit, Symptom};

const PANIC: &str = "panic: page <7> is missing";
const OTHER_PANIC: &str = "panic: page <7> is missing twice";

/// A campaign on a store that ends with each line after its fault.
fn crashing(survives: &[&str], crashes: &[(&'static str, &str)]) -> Campaign {
    let symptom = |line| Symptom::Crash {
        reason: Some(pattern::message(line)),
    };
    let bugs = crashes.iter().map(|&(fault, line)| Bug {
        symptom: symptom(line),
        ..loss(&[fault])
    });
    let mut night = Night::new(1, survives);
    search(&mut night, &Vec::from_iter(bugs));
    for run in &mut night.journal {
        let shown = run
            .symptoms
            .iter()
            .filter_map(|own| crashes.iter().find(|it| symptom(it.1) == *own));
        let problems =
            shown.map(|it| format!("n1 exited unexpectedly: exit status: 2\n    | {}", it.1));
        run.problems = problems.collect();
    }
    night.merge_as_ended()
}

fn causes(campaign: &Campaign) -> Vec<Vec<&str>> {
    let groups = campaign.findings.groups();
    let mut all = Vec::from_iter(
        groups
            .iter()
            .map(|group| Vec::from_iter(group.all().flat_map(|it| it.cause.as_deref()))),
    );
    all.iter_mut().for_each(|it| it.sort_unstable());
    all.sort();
    all
}

#[test]
fn one_panic_is_one_finding_and_its_entries_match_no_other() {
    let crashes = [("clock", PANIC), ("power", PANIC), ("cpu", OTHER_PANIC)];
    let mut campaign = crashing(&["power"], &crashes);
    assert_eq!(causes(&campaign), [vec!["clock", "power"], vec!["cpu"]]);
    expect(
        &campaign,
        Exit::Liveness,
        &[
            "and 1 more finding",
            &format!(": \"{PANIC}\""),
            "^panic page is missing$",
        ],
    );
    assert!(!page(&campaign).contains("<7>"));

    let groups = campaign.findings.groups();
    let group = groups.iter().find(|it| !it.others.is_empty()).unwrap();
    let entries = as_known(&campaign, group);
    campaign.known = Known::parse(&entries.replace("why = \"\"", "why = 'x'")).unwrap();
    campaign.judge();
    let counting = campaign.findings.0.iter().filter(|it| it.counts());
    assert_eq!(Vec::from_iter(counting.flat_map(|it| &it.cause)), ["cpu"]);
}

#[test]
fn a_known_crash_before_every_read_comes_with_advice() {
    let crash = [Bug {
        symptom: Symptom::Crash { reason: None },
        is_prompt: true,
        ..loss(&["kill"])
    }];
    let mut night = Night::new(1, &[]);
    night.selection.known = known(&crash);
    search(&mut night, &crash);
    for facts in night.journal.iter_mut().flat_map(|it| &mut it.facts) {
        facts.was_checked = false;
    }
    expect(
        &night.merge_as_ended(),
        Exit::Coverage,
        &["could hide lost writes"],
    );
}

#[test]
fn an_expected_failure_never_hides_one_that_counts() {
    let campaign = crashing(&[], &[("power", PANIC), ("clock", PANIC)]);
    assert_eq!(causes(&campaign), [["clock", "power"]]);
    let texts = [
        "Finding 1: Crash under a clock fault",
        "also Crash after a power cut (not promised",
    ];
    expect(&campaign, Exit::Liveness, &texts);
    assert!(!as_known(&campaign, &campaign.findings.groups()[0]).contains("power"));
    assert!(
        ci::junit(&campaign)
            .unwrap()
            .contains("message=\"Crash under a clock fault")
    );
}

#[test]
fn losses_after_two_faults_stay_two_findings() {
    let campaign = search(
        &mut Night::new(1, &["power"]),
        &[loss(&["clock"]), loss(&["power"])],
    );
    assert_eq!(causes(&campaign), [["clock"], ["power"]]);
}

#[test]
fn the_terminal_has_a_few_lines_of_a_finding_and_the_page_has_the_rest() {
    let campaign = crashing(&[], &[("clock", PANIC)]);
    let report = text(&campaign, "".as_ref());
    let finding = report.split("\n\n").nth(1).unwrap();
    assert!(finding.starts_with("Finding 1: Crash"), "{report}");
    assert_eq!(finding.lines().count(), 4, "{report}");
    for rest in ["[[known]]", "without this fault"] {
        assert!(
            !report.contains(rest) && page(&campaign).contains(rest),
            "{rest}"
        );
    }
    assert!(!report.contains("needs at least 2 nodes"), "{report}");
}

#[test]
fn an_outage_without_a_reason_is_told_with_all_its_faults_and_the_repeated_warning() {
    let outage = Bug {
        symptom: Symptom::NoRecovery,
        ..loss(&["kill", "partition"])
    };
    let mut night = Night::new(3, &[]);
    search(&mut night, &[outage]);
    for note in night.journal.iter_mut().flat_map(|it| &mut it.campaign) {
        if let Some(results) = note.get_mut("results").filter(|it| it.is_object()) {
            results["unusual_lines"] = serde_json::json!([{
                "time_ns": 0, "node": "n2", "file": "stderr.log", "line": 1,
                "text": "no quorum", "count": 37,
            }]);
        }
    }
    let texts = [
        "and other faults",
        "The faults before it were ",
        "The nodes logged 37 lines like this one of n2: no quorum",
    ];
    expect(&night.merge_as_ended(), Exit::Liveness, &texts);
}

#[test]
fn an_entry_that_fits_two_findings_is_printed_once() {
    let mut campaign = search(&mut Night::new(1, &[]), &[loss(&["kill"])]);
    let mut other = campaign.findings.0[0].clone();
    other.number = 2;
    campaign.findings.0.push(other);
    let page = page(&campaign);
    assert_eq!(page.matches("[[known]]").count(), 1);
    assert!(page.contains("also accepts finding 2") && page.contains("entry of finding 1"));
}

#[test]
fn a_refusal_is_no_crash_and_comes_before_the_table() {
    let campaign = crashing(&["power"], &[("power", "Bad log; run the repair tool")]);
    let report = text(&campaign, "".as_ref());
    let (first, rest) = report.split_once('\n').unwrap();
    assert!(
        first.ends_with(": Exit with an error after a power cut"),
        "{report}"
    );
    let (_, table) = rest.split_once("Finding 1").unwrap();
    assert!(
        table.contains("a node EXITS with an error: finding 1"),
        "{report}"
    );
}

#[test]
fn the_report_claims_nothing_about_what_could_not_be_seen() {
    let mut campaign = crashing(&[], &[]);
    assert!(!page(&campaign).contains("elections ("));
    campaign.exercised.is_leaderless = false;
    campaign
        .exercised
        .requests_hidden_by
        .insert("TLS".to_owned());
    assert!(page(&campaign).contains("elections ("));
    expect(&campaign, Exit::Valid, &["single requests inside TLS"]);
}

#[test]
fn many_failures_without_a_fault_and_a_slow_recovery_are_told_from_the_journal() {
    let mut night = Night::new(1, &["kill"]);
    search(&mut night, &[]);
    for (unserved, recovery_ms, is_told) in [(9, 9_000, false), (40, 23_000, true)] {
        for run in &mut night.journal {
            let service = run.service.get_or_insert_default();
            service.undisturbed.completed = 100;
            service.undisturbed.unserved = unserved;
            service.recovery_ms = Some(recovery_ms);
        }
        let report = text(&night.merge_as_ended(), "report.html".as_ref());
        for warning in ["while no fault was active", "recovery was slow"] {
            assert_eq!(report.contains(warning), is_told, "{report}");
        }
    }
}

#[test]
fn one_symptom_is_one_finding_however_its_node_was_cut_off_or_stopped() {
    let mut night = Night::new(3, &[]);
    night.selection.faults = vec!["kill".to_owned(), "restart".to_owned()];
    let campaign = search(&mut night, &[loss(&["kill"]), loss(&["restart"])]);
    assert_eq!(causes(&campaign), [["kill", "restart"]]);
    let bugs = ["hold", "partition", "clock"].map(|fault| loss(&[fault]));
    let campaign = search(&mut Night::new(3, &[]), &bugs);
    assert_eq!(
        causes(&campaign),
        [vec!["clock"], vec!["hold", "partition"]]
    );
}

#[test]
fn partitions_that_meet_no_packet_prove_nothing() {
    let mut night = Night::new(3, &[]);
    let campaign = search(&mut night, &[]);
    expect(&campaign, Exit::Valid, &["packet faults promised holds"]);
    for note in night.journal.iter_mut().flat_map(|run| &mut run.campaign) {
        for fault in note["results"]["faults"].as_array_mut().unwrap() {
            fault["evidence"]["observed"] = "(the nodes sent no traffic on them)".into();
        }
    }
    let texts = [
        "packet faults promised proves nothing",
        "restarts promised holds",
    ];
    expect(&night.merge_as_ended(), Exit::Valid, &texts);
}
