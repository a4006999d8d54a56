//! What holds for every campaign on the model store, through shards, interruptions, resumes, known
//! findings and several nights.

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{select, subsequence};
use serde_json::json;

use super::night::{Night, Process};
use crate::series::campaign::{Answer, Campaign, Status};
use crate::series::gate::shard::Shard;
use crate::series::known::Known;
use crate::series::tests::model::{self, Bug, HARSH_FAULTS, Store, USUAL_FAULTS, bug};
use crate::verdict::{Exit, Symptom};

const NIGHTS: usize = 2;

#[derive(Debug, Clone)]
struct Team {
    nodes: usize,
    survives: Vec<&'static str>,
    /// The target file says that any fault may lose writes.
    has_caveat: bool,
    bugs: Vec<Bug>,
    /// Some of the bugs, and some that the store does not have.
    listed: Vec<Bug>,
    bad_luck: f64,
    seed: u64,
}

#[derive(Debug, Clone)]
struct Conduct {
    shards: usize,
    process: Process,
    resumes: bool,
}

prop_compose! {
    fn team()(bugs in vec(bug(), 0..4))(
        mut listed in subsequence(bugs.clone(), 0..=bugs.len()),
        bugs in Just(bugs),
        others in vec(bug(), 0..2),
        nodes in select(vec![1, 3]),
        survives in subsequence(&HARSH_FAULTS, 0..3),
        bad_luck in select(vec![0.0, 0.2]),
        seed in any::<u64>(),
        has_caveat in proptest::bool::weighted(0.25),
    ) -> Team {
        listed.extend(others);
        let survives = if has_caveat { Vec::new() } else { survives };
        Team { nodes, survives, has_caveat, bugs, listed, bad_luck, seed }
    }
}

prop_compose! {
    fn conduct()(
        shards in select(vec![1, 1, 2]),
        jobs in 1..4_usize,
        work_s in 10..150_u64,
        runs_max in prop_oneof![2 => Just(usize::MAX), 1 => 1..12_usize],
        resumes in proptest::bool::weighted(0.7),
    ) -> Conduct {
        let time_limit_s = work_s / (jobs * shards) as u64;
        Conduct { shards, process: Process { jobs, time_limit_s, runs_max, ..Process::default() }, resumes }
    }
}

impl Team {
    fn promises(&self, bug: &Bug) -> bool {
        let is_documented = self.has_caveat && bug.symptom.is_named("lost");
        let is_usual = |it: &&str| USUAL_FAULTS.contains(it) && !is_documented;
        bug.needs
            .iter()
            .all(|it| is_usual(it) || self.survives.contains(it))
    }

    /// A promise to survive `strict-power` is one to survive the power cut in it.
    fn may_be_accused_of(&self, bug: &Bug) -> bool {
        let mut team = self.clone();
        team.survives
            .extend(self.survives.contains(&"strict-power").then_some("power"));
        team.promises(bug) && !bug.is_listed_in(&self.listed)
    }
}

fn spend(night: &mut Night, store: &Store, conduct: &Conduct) -> Campaign {
    let mut last = None;
    for shard in Shard::all(conduct.shards) {
        let process = Process {
            shard,
            ..conduct.process
        };
        let mut campaign = night.search(store, process);
        if campaign.is_interrupted && conduct.resumes {
            campaign = night.search(
                store,
                Process {
                    runs_max: usize::MAX,
                    ..process
                },
            );
        }
        last = Some(campaign);
    }
    last.filter(|_| conduct.shards == 1)
        .unwrap_or_else(|| night.merge())
}

/// All that the judge has said.
fn ruling(campaign: &Campaign) -> serde_json::Value {
    let findings = campaign
        .findings
        .0
        .iter()
        .map(|it| json!([it.title, it.known, it.exit.code(), it.runs.len()]));
    let rows = campaign
        .tolerance
        .0
        .iter()
        .map(|it| json!([it.answer, it.faults, it.findings]));
    json!([
        Vec::from_iter(findings),
        Vec::from_iter(rows),
        campaign.tallies,
        campaign.runs().count()
    ])
}

fn check(team: &Team, store: &Store, night: &Night, campaign: &Campaign) {
    let exit = campaign.exit();
    let report = crate::report::campaign::text(campaign, "".as_ref());
    let shown = store.shown(Some(&night.journal));
    let must_fail =
        |it: &&Bug| it.is_certain() && team.promises(it) && !it.is_listed_in(&team.listed);
    assert!(
        exit != Exit::Valid || !shown.iter().any(must_fail),
        "a bug has passed: {report}"
    );
    assert_ne!(exit, Exit::Harness, "{report}");
    let is_accused = [Exit::Safety, Exit::Liveness].contains(&exit);
    assert_eq!(is_accused, campaign.findings.has_promised(), "{report}");
    for finding in campaign.findings.0.iter().filter(|it| it.counts()) {
        let is_its = |it: &&Bug| it.symptom == finding.symptom && team.may_be_accused_of(it);
        assert!(shown.iter().any(is_its), "a false accusation: {report}");
    }
    let mut entries = std::collections::BTreeSet::new();
    for group in campaign.findings.groups() {
        assert!(
            group.main.counts() || !group.all().any(|it| it.counts()),
            "a hidden finding: {report}"
        );
        // Without a grammar, nothing tells apart two failures that have one entry.
        for entry in group.known_entries() {
            assert!(entries.insert(entry), "one cause twice: {report}");
        }
    }
    if campaign.judgement.unconfirmed().next().is_some() {
        assert!(
            report.lines().next().unwrap().contains("not confirmed"),
            "{report}"
        );
    }
    let mut excused = campaign
        .findings
        .0
        .iter()
        .filter(|it| !it.symptom.is_outage());
    assert!(
        exit != Exit::Valid || excused.all(|it| it.reruns.is_none() || it.is_confirmed),
        "a loss has passed without a confirmed excuse: {report}"
    );
    for bug in &shown {
        assert!(
            campaign
                .findings
                .0
                .iter()
                .any(|it| it.symptom == bug.symptom),
            "a lost finding: {report}"
        );
    }
    let starts = std::collections::BTreeSet::from_iter(night.journal.iter().map(|it| &it.started));
    assert_eq!(
        campaign.runs().count(),
        starts.len(),
        "a lost run: {report}"
    );
    for (earlier, now) in campaign.memory.findings.iter().zip(&campaign.earlier) {
        let mut alike = team.bugs.iter().filter(|it| it.symptom == earlier.symptom);
        assert!(
            now.status != Status::Gone || alike.any(|it| !it.is_certain()),
            "gone: {report}"
        );
        let is_kept = night
            .saved
            .findings
            .iter()
            .any(|it| it.symptom == earlier.symptom);
        let was_open = json!(earlier)["open"] == true;
        assert!(is_kept || was_open, "forgotten: {report}");
    }
    for row in &campaign.tolerance.0 {
        let mut findings = row
            .findings
            .iter()
            .map(|it| campaign.findings.distinct()[it - 1]);
        let is_documented = |it: &Symptom| row.caveat.is_some() && it.is_named("lost");
        let is_broken = row.answer == Answer::Fails
            && findings.any(|it| it.known.is_none() && !is_documented(&it.symptom));
        assert!(
            is_accused || !(row.is_promised && is_broken),
            "the table disagrees: {report}"
        );
        if row.is_promised && row.applies() && row.answer == Answer::NotTested {
            let line = report.lines().find(|it| it.starts_with("Not tested:"));
            let mut names = line.unwrap_or_default().split([' ', ',', '(', ')']);
            assert!(names.any(|it| it == row.name), "{report}");
            assert!(
                exit != Exit::Valid || report.lines().next().unwrap().contains("did not test"),
                "{report}"
            );
            assert!(
                exit != Exit::Valid || !team.survives.contains(&row.name),
                "untested: {report}"
            );
        }
    }
}

fn spend_nights(team: &Team, conducts: &[Conduct]) {
    let store = Store::new(team.bugs.clone(), team.bad_luck, team.seed);
    let mut night = Night::new(team.nodes, &team.survives);
    if team.has_caveat {
        night.add_to_target("caveat = [{ recovers = true, text = 'x' }]");
    }
    night.selection.known = model::known(&team.listed);
    for conduct in conducts {
        night.begin_next();
        let mut campaign = spend(&mut night, &store, conduct);
        check(team, &store, &night, &campaign);

        let is_whole = !campaign.is_interrupted && campaign.interrupted_shards.is_empty();
        assert!(is_whole || campaign.exit() != Exit::Valid);

        // Other machines would have made the same runs at other times.
        for (at, run) in night.journal.iter_mut().rev().enumerate() {
            let note = run.campaign.as_mut().unwrap();
            note["worker"]["shard"] = format!("{}/3", at % 3 + 1).into();
            note["after_s"] = (at % 3).into();
        }
        let saved = night.saved.clone();
        let merged = night.merge_as_ended();
        night.saved = saved;
        assert_eq!(ruling(&merged), ruling(&campaign));
        assert!(!is_whole || merged.exit() == campaign.exit());

        let findings = campaign.findings.distinct().into_iter();
        let entries =
            String::from_iter(findings.map(|it| it.as_known()[..3].join("\n") + "\nwhy = 'x'\n"));
        campaign.known.0.extend(Known::parse(&entries).unwrap().0);
        campaign.judge();
        assert!(
            !campaign.findings.has_promised(),
            "the printed entries do not fit: {entries}{}",
            crate::report::campaign::text(&campaign, "".as_ref())
        );
    }
}

proptest! {
    #![proptest_config(model::config(20))]

    #[test]
    fn campaigns_keep_the_laws(team in team(), conducts in vec(conduct(), NIGHTS)) {
        spend_nights(&team, &conducts);
    }
}

#[test]
fn printed_entries_fit_two_bugs_with_one_symptom() {
    let bug = |fault| Bug {
        needs: vec![fault],
        symptom: Symptom::anomaly("lost", None),
        odds: 1.0,
        is_prompt: true,
    };
    let team = Team {
        nodes: 1,
        survives: vec!["strict-power"],
        has_caveat: false,
        bugs: vec![bug("power"), bug("clock")],
        listed: Vec::new(),
        bad_luck: 0.2,
        seed: 1_691_070_504_393_777_602,
    };
    let conduct = |jobs, time_limit_s| Conduct {
        shards: 1,
        process: Process {
            jobs,
            time_limit_s,
            ..Process::default()
        },
        resumes: true,
    };
    spend_nights(&team, &[conduct(2, 57), conduct(3, 11)]);
}

/// Prints the manual's table of rare failures.
#[test]
#[ignore = "slow: run with `-- --ignored`"]
fn a_rare_bug_hardly_ever_passes_and_an_expected_loss_is_not_held_against_the_store() {
    /// With fewer campaigns, the shares depend on luck.
    const CASES_MIN: u32 = 100;
    let cases = model::config(1).cases;
    for (fault, odds) in ["kill", "power"]
        .into_iter()
        .flat_map(|it| [0.05, 0.2, 0.5, 1.0].map(|odds| (it, odds)))
    {
        let (mut shown, mut passed, mut unconfirmed) = (0, 0, 0);
        // The rarest failure does not show in every campaign.
        for seed in 0..cases * if odds < 0.1 { 2 } else { 1 } {
            let store = Store::new(
                vec![Bug {
                    odds,
                    ..super::loss(&[fault])
                }],
                0.1,
                seed.into(),
            );
            let mut night = Night::new(1, &[]);
            night.selection.memory.campaigns = seed;
            let campaign = night.search(
                &store,
                Process {
                    time_limit_s: 120,
                    ..Process::default()
                },
            );
            if !store.shown(Some(&night.journal)).is_empty() {
                shown += 1;
                passed += u32::from(campaign.exit() == Exit::Valid);
                unconfirmed += u32::from(campaign.exit() == Exit::Unknown);
            }
        }
        errln!("{fault}, odds {odds}: showed in {shown}, exit 0 in {passed}, 2 in {unconfirmed}");
        if cases < CASES_MIN && odds < 1.0 {
            continue;
        }
        if fault == "kill" {
            assert!(20 * passed < shown);
        } else {
            assert!(20 * (passed + unconfirmed) >= 19 * shown);
            assert!(odds < 0.5 || 10 * passed >= 9 * shown);
        }
    }
}
