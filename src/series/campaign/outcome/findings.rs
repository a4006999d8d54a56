//! The judge's findings, with the words and the files of their runs.

mod title;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use serde::Serialize;

use crate::faults::crash_states::Flaw;
use crate::series::campaign::Campaign;
use crate::series::judge::{self, Standing, Status};
use crate::series::known;
use crate::series::record::Record;
use crate::verdict::results::Results;
use crate::verdict::run_dir::RunDir;
use crate::verdict::{Exit, Symptom};

/// What the search and the report need of a run, and the judge does not.
pub(crate) struct Account {
    pub record: Record,
    /// The position of its combination, as long as the search lasts.
    pub combination: usize,
    pub circumstances: String,
    pub during: Option<String>,
    /// One for each of its failures.
    pub texts: Vec<String>,
    pub after_s: f64,
    pub has_smallest_plan: bool,
}

/// The runs that show one symptom with one cause.
#[derive(Debug, Clone, Serialize)]
pub struct Finding {
    pub symptom: Symptom,
    /// The symptom in words.
    pub signature: String,
    /// The store's own error or the anomaly, with its cause.
    pub title: String,
    /// `None` if it is only not promised, because such findings are not remembered.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status: Option<Status>,
    /// The user's reason, if it is a known finding.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub known: Option<String>,
    /// Whether it showed under faults that the store promises to survive.
    #[serde(rename = "promised")]
    pub is_promised: bool,
    /// The fault that it is blamed on, as known findings name it; `None` if it needs none.
    pub(crate) cause: Option<String>,
    /// Whether enough runs without that fault have lacked it.
    #[serde(rename = "confirmed")]
    pub(crate) is_confirmed: bool,
    /// For a failure that is expected because of a fault, the reruns that this rests on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) reruns: Option<judge::Odds>,
    #[serde(skip)]
    flaw: Option<Flaw>,
    /// Whether it still awaits the run that could excuse it.
    #[serde(rename = "open")]
    pub(crate) is_open: bool,
    /// The exit code that it causes.
    #[serde(skip)]
    pub(crate) exit: Exit,
    /// It has only ever come with another finding.
    #[serde(skip)]
    is_implied: bool,
    /// Those of its runs, and of the findings that it implies.
    #[serde(skip)]
    symptoms: BTreeSet<Symptom>,
    /// The run that is easiest to understand comes first.
    pub runs: Vec<Sighting>,
}

#[derive(Debug, Clone, Serialize)]
pub struct Sighting {
    pub text: String,
    /// The workload and the faults.
    pub circumstances: String,
    pub command: String,
    pub dir: Option<String>,
    /// The time that the campaign had searched.
    pub found_after_s: f64,
    /// Whether this is the run's main symptom, which shrinking preserves.
    #[serde(skip)]
    pub is_main: bool,
    /// The successful calls. There are none if the cluster failed as it started.
    #[serde(skip)]
    pub calls: u64,
    /// Only faults that the store promises to survive came before it.
    #[serde(rename = "promised")]
    pub is_promised: bool,
    /// Its position among the runs that the judge gets.
    #[serde(skip)]
    pub(crate) run: usize,
}

#[derive(Debug, Default, Serialize)]
#[serde(transparent)]
pub struct Findings(pub Vec<Finding>);

impl Finding {
    /// Whether it fails the campaign.
    pub fn counts(&self) -> bool {
        self.exit != Exit::Valid && !self.is_open
    }

    /// The lines that would make it a known finding.
    pub fn as_known(&self) -> [String; 4] {
        let mut lines = known::proposal(
            &Vec::from_iter(self.symptoms.clone()),
            self.cause.as_deref().as_slice(),
        );
        let flaw = self.flaw.as_ref().filter(|it| **it != Flaw::Kill);
        if let Some(flaw) = flaw.and_then(|it| toml::Value::try_from(it).ok()) {
            lines[2] += &format!("\nflaw = {flaw}");
        }
        lines
    }

    /// The symptoms that its title leaves out.
    pub(crate) fn other_symptoms(&self) -> impl Iterator<Item = &Symptom> {
        self.symptoms.iter().filter(|it| **it != self.symptom)
    }

    fn of(at: usize, campaign: &Campaign) -> Finding {
        let all = &campaign.judgement.findings;
        let judged = &all[at];
        let best = judged.best();
        let implied = all.iter().filter(|it| it.implied_by == Some(at));
        let sightings = implied.chain([judged]).flat_map(|it| &it.sightings);
        let problem = campaign.accounts[best.run].record.problem();
        let problem = format!("{}\n{problem}", Sighting::of(best, campaign).text);
        let setting = campaign.tolerance.0[best.class()].setting.as_ref();
        Finding {
            symptom: judged.symptom.clone(),
            signature: judged.symptom.to_string(),
            title: title::of(judged, &campaign.evidence[best.run], &problem)
                + &setting.map(|it| format!(" with {it}")).unwrap_or_default(),
            status: None,
            exit: best.exit(),
            known: match best.standing {
                Standing::Known(entry) => Some(campaign.known.0[entry].why.clone()),
                _ => None,
            },
            is_promised: ![Standing::Open, Standing::Unpromised].contains(&best.standing)
                && campaign.tolerance.0[best.class()]
                    .class()
                    .rules_out(Some(&judged.symptom)),
            cause: best.word().map(str::to_owned),
            is_confirmed: best.is_confirmed && judged.odds.is_none_or(|it| it.confirm_the_cause()),
            reruns: judged.odds,
            flaw: judged.flaw().cloned(),
            is_open: best.standing == Standing::Open,
            is_implied: judged.implied_by.is_some(),
            symptoms: sightings
                .filter_map(|it| it.failure.symptom.clone())
                .collect(),
            runs: judged
                .sightings
                .iter()
                .map(|it| Sighting::of(it, campaign))
                .collect(),
        }
    }
}

impl Sighting {
    /// The file of its smallest plan, if it was shrunk.
    pub fn smallest(&self) -> Option<PathBuf> {
        let dir = self.dir.as_ref().filter(|_| self.is_main)?;
        Some(RunDir::open(Path::new(dir)).smallest()).filter(|it| it.exists())
    }

    fn of(judged: &judge::Sighting, campaign: &Campaign) -> Sighting {
        let account = &campaign.accounts[judged.run];
        let suspects = campaign.evidence[judged.run].suspects(&judged.failure);
        let mut failures = campaign.evidence[judged.run].facts.failures.iter();
        let text = failures
            .position(|it| *it == judged.failure)
            .map(|at| &account.texts[at]);
        Sighting {
            text: text.cloned().unwrap_or_default(),
            circumstances: account.circumstances.clone(),
            command: account.record.command(),
            dir: account.record.dir.clone(),
            found_after_s: account.after_s,
            is_main: judged.is_main(&campaign.evidence),
            calls: account.record.ok_ops,
            is_promised: suspects
                .iter()
                .all(|it| campaign.tolerance.0[it.class].is_promised),
            run: judged.run,
        }
    }
}

impl Findings {
    pub(crate) fn of(campaign: &Campaign) -> Findings {
        let all = 0..campaign.judgement.findings.len();
        Findings(all.map(|at| Finding::of(at, campaign)).collect())
    }

    /// Whether one of them breaks a promise, and is not known.
    pub fn has_promised(&self) -> bool {
        self.0.iter().any(Finding::counts)
    }

    /// The findings, without those that only ever came with a main one.
    pub fn distinct(&self) -> Vec<&Finding> {
        self.0.iter().filter(|it| !it.is_implied).collect()
    }
}

/// An older journal knows less of a run than its results do.
pub(crate) fn symptoms(run: &Record, results: Option<&Results>) -> Vec<Symptom> {
    results.map_or_else(|| run.symptoms(), |it| it.symptoms.clone())
}

/// A crash state that the run's verdict is not of has its own text.
pub(crate) fn text_of(failure: &judge::Failure, run: &Record, results: Option<&Results>) -> String {
    let Some(symptom) = &failure.symptom else {
        return String::new();
    };
    let states = results.map_or(&[][..], |it| &it.failed_states);
    let own = states
        .iter()
        .position(|it| it.flaw == failure.flaw && it.symptoms.contains(symptom));
    match own {
        Some(at @ 1..) => states[at].text.clone(),
        _ => describe(symptom, run, results),
    }
}

/// How one of its symptoms showed in a run.
pub(crate) fn describe(symptom: &Symptom, run: &Record, results: Option<&Results>) -> String {
    let explained = || {
        let mut findings = results?.report.as_ref()?.findings.iter();
        let at = findings.position(|it| Symptom::of_finding(it) == *symptom)?;
        let explanation = results?.explanations.get(at)?;
        Some(format!("{}: {}", explanation.title, explanation.text))
    };
    let text = run
        .problem_with(symptom)
        .or_else(explained)
        .unwrap_or_else(|| run.sentence.clone());
    let own = results.and_then(|it| Some(it.failed_states.first()?.text.rsplit_once('\n')?.1));
    match own.or(results.and_then(|it| it.crash_states.as_ref()?.account.as_deref())) {
        Some(account) => format!("{text}\n{account}"),
        None => text,
    }
}
