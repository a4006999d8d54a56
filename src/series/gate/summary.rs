//! The result of a gate: every case with its runs, and the exit code.

use std::collections::BTreeMap;
use std::path::Path;

use serde::Serialize;

use super::expect::{Surprise, UNMET};
use super::file::Case;
use super::records::Records;
use crate::series::judge::{self, Standing};
use crate::series::known::Tally;
use crate::series::record::Record;
use crate::series::spec::RunSpec;
use crate::text::names::counted;
use crate::text::shell::quote;
use crate::verdict::Exit;
use crate::verdict::run_dir::RunDir;

#[derive(Debug, Clone, Serialize)]
pub struct RunOutcome {
    #[serde(flatten)]
    pub record: Record,
    pub surprise: Option<Surprise>,
    /// The run has failed, but only with known findings.
    #[serde(rename = "known", skip_serializing_if = "std::ops::Not::not")]
    pub is_known: bool,
    /// Reruns have not confirmed that one of them needs its faults.
    #[serde(rename = "unconfirmed", skip_serializing_if = "std::ops::Not::not")]
    pub is_unconfirmed: bool,
}

#[derive(Debug, Serialize)]
pub struct CaseOutcome {
    pub name: String,
    #[serde(skip)]
    pub spec: RunSpec,
    /// The expected result, as text.
    pub expected: String,
    pub runs: Vec<RunOutcome>,
    pub planned: usize,
    /// Set if an expected anomaly occurred too rarely.
    pub missing: Option<Surprise>,
    /// The case is inconclusive, because some runs are unfinished or belong to another shard.
    pub cut_short: bool,
    /// What its runs could not show of the files that it needs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) caveat: Option<String>,
}

#[derive(Debug, Serialize)]
pub struct Summary {
    pub cases: Vec<CaseOutcome>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub known: Vec<Tally>,
    pub planned: usize,
}

impl RunOutcome {
    pub fn of(case: &Case, record: &Record) -> RunOutcome {
        let mut record = record.clone();
        // The directory is missing if the run went as expected or stayed on another machine.
        record.dir = record.dir.filter(|dir| Path::new(dir).exists());
        let judgement = case.expectation.judge(&record);
        RunOutcome {
            surprise: case.expectation.surprise(&record),
            is_unconfirmed: judgement.unconfirmed().next().is_some(),
            is_known: matches!(judgement.standing_of(0), Some(Standing::Known(_))),
            record,
        }
    }

    /// A valid run that lacks what its case needs is not covered.
    pub(crate) fn verdict(&self) -> Exit {
        let is_unmet = self.surprise.as_ref().is_some_and(|it| it.kind == UNMET);
        if is_unmet { Exit::Coverage } else { self.record.exit() }
    }

    /// A regression case can pass although its first run has no verdict.
    fn exit(&self) -> Exit {
        let has_passed = self.surprise.is_none() && self.record.symptoms().is_empty();
        if has_passed { Exit::Valid } else { self.verdict() }
    }

    /// The command that replays the minimized plan, if there is one.
    pub fn replay(&self) -> Option<String> {
        let smallest = RunDir::open(Path::new(self.record.dir.as_ref()?)).smallest();
        let smallest = smallest.exists().then(|| smallest.display().to_string())?;
        Some(format!("faultbench replay {}", quote(&smallest)))
    }
}

impl CaseOutcome {
    pub fn of(case: &Case, records: &Records) -> CaseOutcome {
        let records = records.of(case);
        // A case without a fixed number of seeds needs at least one run. If the case is split
        // across shards, that run may be in another shard.
        let least = usize::from(!case.is_part);
        let has_ended = records.iter().any(|it| case.expectation.ends_with(it));
        let seeds = case.seeds.count().filter(|_| !has_ended);
        let planned = seeds.unwrap_or(records.len().max(least));
        let cut_short = records.len() < planned || case.is_part;
        let missing = case.expectation.missing(&records).filter(|_| !cut_short);
        let runs = records.iter().map(|record| RunOutcome::of(case, record));
        CaseOutcome {
            caveat: records.iter().find_map(|it| case.expectation.caveat(it)),
            name: case.name.clone(),
            spec: case.spec.clone(),
            expected: case.expectation.text(),
            runs: runs.collect(),
            planned,
            missing,
            cut_short,
        }
    }

    pub fn surprises(&self) -> impl Iterator<Item = &Surprise> {
        let of_runs = self.runs.iter().filter_map(|run| run.surprise.as_ref());
        of_runs.chain(&self.missing)
    }

    /// What a reader should know of runs that were tried again, or aimed again.
    pub fn remarks(&self) -> Vec<String> {
        let mut remarks = Vec::new();
        for RunOutcome { record, .. } in &self.runs {
            let reasons = record.retried.iter().flat_map(|it| &it.reasons).enumerate();
            remarks.extend(
                reasons.map(|(before, reason)| match before < record.retries() {
                    true => format!("seed {} was tried again after: {reason}", record.seed),
                    false => format!("seed {}: {reason}", record.seed),
                }),
            );
        }
        remarks.dedup();
        let is_empty =
            |it: &RunOutcome| it.exit() != it.verdict() && it.record.follow_ups.is_empty();
        remarks.extend(self.runs.iter().any(is_empty).then(|| {
            "the store was live; the plan has too few operations to check more".to_owned()
        }));
        remarks.extend(self.caveat.clone());
        let follow_ups = self.runs.iter().flat_map(|it| &it.record.follow_ups);
        let aims = follow_ups
            .filter(|it| it.contrast.is_none() && !it.is_finding())
            .count();
        remarks.extend((aims > 0).then(|| {
            format!(
                "its trigger was aimed again from a new recording, in {}",
                counted(aims, "more run")
            )
        }));
        remarks
    }

    /// Says how many of its runs were not made, if any.
    pub(super) fn shortfall(&self) -> Option<String> {
        let left = self.planned.saturating_sub(self.runs.len());
        (left > 0).then(|| format!("the gate stopped with {} left", counted(left, "run")))
    }

    pub fn exits(&self) -> Vec<Exit> {
        self.runs.iter().map(RunOutcome::exit).collect()
    }

    pub fn seconds(&self) -> f64 {
        self.runs
            .iter()
            .fold(0.0, |sum, run| sum + run.record.seconds)
    }
}

impl Summary {
    /// Compares the records with the cases' expectations.
    pub fn of(cases: &[Case], records: &Records) -> Summary {
        let outcomes = cases.iter().map(|case| CaseOutcome::of(case, records));
        let known = tallies(cases, records);
        let cases: Vec<CaseOutcome> = outcomes.collect();
        Summary {
            known,
            planned: cases.iter().map(|case| case.planned).sum(),
            cases,
        }
    }

    pub fn ended(&self) -> usize {
        self.cases.iter().map(|case| case.runs.len()).sum()
    }

    pub fn complete(&self) -> bool {
        self.ended() == self.planned
    }

    pub fn surprises(&self) -> impl Iterator<Item = &Surprise> {
        self.cases.iter().flat_map(CaseOutcome::surprises)
    }

    pub fn headline(&self) -> String {
        let runs = counted(self.ended(), "run");
        let surprises = match self.surprises().count() {
            0 if self.complete() => "all as expected".to_owned(),
            0 => "nothing unexpected so far".to_owned(),
            count => counted(count, "unexpected result"),
        };
        let left = self.planned - self.ended();
        let stopped = match left {
            0 => String::new(),
            _ => format!("; stopped with {left} left"),
        };
        let all = || self.cases.iter().flat_map(|case| &case.runs);
        let part = |count: usize, what: &str| match count {
            0 => String::new(),
            _ => format!("; {count} {what}"),
        };
        let known = part(
            all().filter(|it| it.is_known).count(),
            "with known findings",
        );
        let unconfirmed = part(
            all().filter(|it| it.is_unconfirmed).count(),
            "whose cause is not confirmed",
        );
        let retried = part(
            all().filter(|it| it.record.retries() > 0).count(),
            "tried again",
        );
        let has_ended_early = |it: &&RunOutcome| {
            it.surprise.is_none() && it.record.facts.as_ref().is_some_and(|it| it.ended_early)
        };
        let early = part(
            all().filter(has_ended_early).count(),
            "whose search of crash states ended early",
        );
        format!("gate: {runs}, {surprises}{known}{unconfirmed}{retried}{early}{stopped}")
    }

    /// The exit code of the worst unexpected result. An incomplete gate never passes.
    pub fn exit(&self) -> Exit {
        let surprises = self.surprises();
        let exits = surprises.map(|s| Exit::from_code(s.exit_code).unwrap_or(Exit::Harness));
        judge::overall(exits, self.complete())
    }
}

fn tallies(cases: &[Case], records: &Records) -> Vec<Tally> {
    let mut tallies: Vec<Tally> = Vec::new();
    let mut positions = BTreeMap::new();
    for case in cases.iter().filter(|it| !it.expectation.known.is_empty()) {
        let runs = records.of(case).into_iter();
        let judged = Vec::from_iter(runs.map(|it| case.expectation.judge(it).known));
        for (number, entry) in case.expectation.known.0.iter().enumerate() {
            let new = Tally::of(entry);
            let key = (new.finding.clone(), &entry.why, &entry.target);
            let at = *positions.entry(key).or_insert(tallies.len());
            tallies.extend((at == tallies.len()).then_some(new));
            // A seed counts once, whatever its follow-ups.
            tallies[at].runs += judged.iter().filter(|it| it[number].runs > 0).count();
            tallies[at].shown += judged.iter().filter(|it| it[number].shown > 0).count();
        }
    }
    tallies
}

/// What a gate reports while it runs.
pub enum GateEvent<'a> {
    /// A run finished. `again` is true if the result is an earlier one, loaded from a journal.
    Run { run: &'a RunOutcome, again: bool },
    /// All runs of a case finished.
    Case(&'a CaseOutcome),
}

#[cfg(test)]
pub mod tests {
    use super::*;
    use crate::series::gate::file;
    use crate::series::gate::seeds::Seeds;
    use crate::series::record::tests::record;

    fn case(name: &str, anomalies: &[&str], records: Vec<Record>) -> CaseOutcome {
        let mut case = file::parse("[[case]]").unwrap().cases.remove(0);
        case.name = name.into();
        case.seeds = Seeds::These(records.iter().map(|record| record.seed).collect());
        case.expectation.anomalies = anomalies.iter().map(ToString::to_string).collect();
        let mut known = Records::default();
        for record in records {
            case.args.clone_from(&record.args);
            known.add(Record {
                case: name.into(),
                ..record
            });
        }
        let mut outcome = CaseOutcome::of(&case, &known);
        for run in &mut outcome.runs {
            run.record.dir = Some("store/raft-bank/run".into());
        }
        outcome
    }

    /// Two failing cases: `set` loses data unexpectedly, and `bank` lacks its expected anomaly.
    pub fn summary() -> Summary {
        let mut lost = record(Exit::Safety, &["lost"]);
        lost.seed = 2;
        lost.sentence = "2 of 9 elements were lost".into();
        let fine = record(Exit::Valid, &[]);
        Summary {
            cases: vec![
                case("raft <set>", &[], vec![fine.clone(), lost]),
                case("raft bank", &["wrong-total"], vec![fine]),
            ],
            planned: 3,
            known: Vec::new(),
        }
    }

    #[test]
    fn worst_unexpected_result_sets_the_exit_code() {
        assert_eq!(summary().exit(), Exit::Safety);
        let mut missing = summary();
        missing.cases.remove(0);
        missing.planned = 1;
        assert_eq!(missing.exit(), Exit::Coverage);
        missing.cases.clear();
        assert_eq!(missing.exit(), Exit::Coverage, "it is not complete");
        missing.planned = 0;
        assert_eq!(missing.exit(), Exit::Valid);
    }

    #[test]
    fn open_ended_case_needs_at_least_one_run() {
        let mut gate = file::parse("[[case]]\nseeds = '1-'").unwrap();
        let exit = |cases: &[Case]| Summary::of(cases, &Records::default()).exit();
        assert_eq!(exit(&gate.cases), Exit::Coverage);
        gate.cases[0].is_part = true;
        assert_eq!(exit(&gate.cases), Exit::Valid, "another shard has its runs");
    }
}
