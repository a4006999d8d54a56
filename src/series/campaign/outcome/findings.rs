//! The judge's findings, with the words and the files of their runs.

mod group;
mod message;
mod title;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use serde::Serialize;

use super::operations::Failed;
use crate::faults::crash_states::Flaw;
use crate::series::campaign::Campaign;
use crate::series::campaign::cases::crash_points::shown_name;
use crate::series::judge::{self, Standing, Status};
use crate::series::known;
use crate::series::record::Record;
use crate::text::clip::escaped;
use crate::text::names::joined;
use crate::verdict::explanation::Explanation;
use crate::verdict::requests::Requests;
use crate::verdict::results::Results;
use crate::verdict::run_dir::RunDir;
use crate::verdict::symptom::Harm;
use crate::verdict::weaker::Weaker;
use crate::verdict::{Exit, Symptom};
pub(crate) use group::Group;
use message::Message;

/// What the search and the report need of a run, and the judge does not.
pub(crate) struct Account {
    pub record: Record,
    /// The position of its combination, as long as the search lasts.
    pub combination: usize,
    pub workload: String,
    pub faults: String,
    pub during: Option<String>,
    /// One for each of its failures.
    pub texts: Vec<String>,
    /// What the checker calls its anomalies.
    pub names: BTreeMap<Symptom, String>,
    pub after_s: f64,
    pub has_smallest_plan: bool,
    /// One for each symptom, if its workload has a grammar.
    pub of_grammar: Vec<Failed>,
    /// What its violation leaves standing, unless it has options of the campaign's choice.
    pub weaker: Option<Weaker>,
}

impl Account {
    pub fn failed(&self, failure: &judge::Failure) -> Option<&Failed> {
        self.of_grammar
            .iter()
            .find(|it| Some(&it.symptom) == failure.symptom.as_ref())
    }
}

/// The runs that show one symptom because of one fault.
#[derive(Debug, Clone, Serialize)]
pub struct Finding {
    /// Reports show those with the same number as one finding.
    pub(crate) number: usize,
    pub symptom: Symptom,
    /// The symptom in words.
    pub signature: String,
    /// The short title, followed by the flaw and the store's own error.
    pub title: String,
    /// What went wrong, and after which fault.
    #[serde(skip)]
    pub(crate) short_title: String,
    /// The title without the fault and the operations, which reruns may still change.
    #[serde(skip)]
    pub(crate) early_title: String,
    #[serde(skip)]
    pub(crate) harm: Harm,
    /// A node has logged an error and ended itself, as opposed to crashing.
    #[serde(skip)]
    pub(crate) is_a_stop: bool,
    /// What identifies the store's error, if all its runs have had the same one.
    #[serde(skip)]
    error: Option<BTreeSet<String>>,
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
    /// That fault with its trigger, if no other of the same name came before the failure.
    #[serde(rename = "trigger", skip_serializing_if = "Option::is_none")]
    pub(crate) aimed: Option<String>,
    /// Whether it has shown again with that fault, and not in enough runs without it.
    #[serde(rename = "confirmed")]
    pub(crate) is_confirmed: bool,
    /// For a failure that is expected because of a fault, the reruns that this rests on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) reruns: Option<judge::Odds>,
    #[serde(skip)]
    flaw: Option<Flaw>,
    /// Findings that need the same operations of a grammar have this in common.
    #[serde(skip)]
    bug: Option<usize>,
    /// Another finding has the same symptom with another flaw.
    #[serde(skip)]
    shares_symptom: bool,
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
    #[serde(skip)]
    pub(crate) workload: String,
    #[serde(skip)]
    pub(crate) faults: String,
    #[serde(skip)]
    pub(crate) is_rerun: bool,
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
    /// Its position among that run's failures.
    #[serde(skip)]
    pub(crate) failure: usize,
    /// In a workload with a grammar, the symptom's position in the run's results.
    #[serde(skip)]
    pub(crate) position: Option<usize>,
    /// Those of its smallest plan, or else, for a finding's first run, those of its key group.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) requests: Option<Requests>,
}

#[derive(Debug, Default, Serialize)]
#[serde(transparent)]
pub struct Findings(pub Vec<Finding>);

impl Finding {
    /// Whether it fails the campaign.
    pub fn counts(&self) -> bool {
        self.exit != Exit::Valid && !self.is_open
    }

    /// Whether it names a fault that reruns have not confirmed as its cause.
    pub(crate) fn is_in_doubt(&self) -> bool {
        self.is_open || self.cause.is_some() && !self.is_confirmed
    }

    /// The lines that would make it a known finding.
    pub fn as_known(&self) -> [String; 4] {
        let mut lines = known::proposal(
            &Vec::from_iter(self.symptoms.clone()),
            self.cause.as_deref().as_slice(),
        );
        let flaw = self
            .flaw
            .as_ref()
            .filter(|it| **it != Flaw::Kill || self.shares_symptom);
        if let Some(flaw) = flaw.and_then(|it| toml::Value::try_from(it).ok()) {
            lines[2] += &format!("\nflaw = {flaw}");
        }
        lines
    }

    /// The symptoms that its title leaves out.
    pub(crate) fn other_symptoms(&self) -> impl Iterator<Item = &Symptom> {
        self.symptoms
            .iter()
            .filter(|it| !it.has_same_cause(&self.symptom))
    }

    fn of(at: usize, campaign: &Campaign) -> Finding {
        let all = &campaign.judgement.findings;
        let judged = &all[at];
        let best = judged.best();
        let implied = all.iter().filter(|it| it.implied_by == Some(at));
        let sightings = implied.chain([judged]).flat_map(|it| &it.sightings);
        let symptoms = BTreeSet::from_iter(sightings.filter_map(|it| it.failure.symptom.clone()));
        let (symptom, account) = (&judged.symptom, &campaign.accounts[best.run]);
        let mut runs = Vec::from_iter(judged.sightings.iter().map(|it| Sighting::of(it, campaign)));
        let failed = account.failed(&best.failure);
        if runs[0].requests.is_none() {
            runs[0].requests = failed.map(|it| it.requests.clone());
        }
        let message = Message::of(symptom, &runs[0].text);
        let is_a_stop = message.as_ref().is_some_and(|it| it.is_of_a_stop);
        let errors = runs.iter().filter_map(|it| Message::of(symptom, &it.text));
        let mut errors = BTreeSet::from_iter(errors.map(|it| it.identity));
        let error = if errors.len() == 1 { errors.pop_first().flatten() } else { None };
        let harm = best.harm(&campaign.evidence);
        let name = account.names.get(symptom).map(String::as_str);
        let what = title::what(symptom, harm, name, is_a_stop, best.cause.is_some());
        let details = title::details(symptom, judged.flaw(), message.as_ref());
        let short_title = format!("{what} {}", title::occasion(best, campaign));
        let mut flawed = all
            .iter()
            .filter(|it| it.flaw().is_some() && it.flaw() != judged.flaw());
        Finding {
            number: 0,
            symptom: symptom.clone(),
            signature: symptom.to_string(),
            title: format!(
                "{short_title}{details}{}",
                title::operations(failed, judged.flaw())
            ),
            early_title: what + &details,
            harm,
            is_a_stop,
            error,
            bug: best.bug(&campaign.evidence).map(|it| it.number),
            short_title,
            aimed: aimed(best, &campaign.evidence[best.run]),
            shares_symptom: flawed
                .any(|other| symptoms.iter().any(|it| it.has_same_cause(&other.symptom))),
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
            is_confirmed: judged.has_confirmed_cause(&campaign.evidence)
                || failed.is_some_and(|it| it.has_confirmed(best)),
            reruns: judged.odds,
            flaw: judged.flaw().cloned(),
            is_open: best.standing == Standing::Open,
            is_implied: judged.implied_by.is_some(),
            symptoms,
            runs,
        }
    }
}

fn aimed(sighting: &judge::Sighting, run: &judge::Run) -> Option<String> {
    let word = sighting.word()?;
    let mut alike = run
        .suspects(&sighting.failure)
        .into_iter()
        .filter(|it| it.word == word);
    let only = alike.next().filter(|_| alike.next().is_none())?;
    only.aimed.clone().filter(|it| it.contains(word))
}

impl Sighting {
    /// The file of its smallest plan, if it was shrunk.
    pub fn smallest(&self) -> Option<PathBuf> {
        let position = self.position.or(self.is_main.then_some(0))?;
        Some(RunDir::open(Path::new(self.dir.as_ref()?)).smallest_of(position))
            .filter(|it| it.exists())
    }

    fn of(judged: &judge::Sighting, campaign: &Campaign) -> Sighting {
        let account = &campaign.accounts[judged.run];
        let suspects = campaign.evidence[judged.run].suspects(&judged.failure);
        let mut failures = campaign.evidence[judged.run].facts.failures.iter();
        let failure = failures.position(|it| *it == judged.failure);
        let failed = account.failed(&judged.failure);
        // The text of a crash state names its files, which only the original run has kept.
        let is_plain = |it: &&Failed| it.symptom.is_of_dumps() && judged.failure.flaw.is_none();
        let text = failed
            .filter(is_plain)
            .and_then(|it| Some(&it.shrunk.as_ref()?.text));
        let text = text.or(failure.map(|at| &account.texts[at]));
        Sighting {
            failure: failure.unwrap_or_default(),
            position: failed.map(|it| it.position),
            requests: failed.and_then(|it| Some(it.shrunk.as_ref()?.requests.clone())),
            text: text.cloned().unwrap_or_default(),
            circumstances: format!("{}, {}", account.workload, account.faults),
            workload: account.workload.clone(),
            faults: shown_name(&account.faults),
            is_rerun: account.record.contrast.is_some(),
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
        let mut findings = Findings::default();
        for (at, judged) in campaign.judgement.findings.iter().enumerate() {
            let mut finding = Finding::of(at, campaign);
            finding.number = match judged.implied_by {
                Some(main) => findings.0[main].number,
                None => findings.number_for(&finding),
            };
            findings.0.push(finding);
        }
        findings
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

/// The checker's name for the first finding with each symptom, such as "Stale read".
pub(crate) fn names_in(results: Option<&Results>) -> BTreeMap<Symptom, String> {
    let report = results.and_then(|it| it.report.as_ref());
    let findings = report.into_iter().flat_map(|it| &it.findings).rev();
    findings
        .map(|it| (Symptom::of_finding(it), Explanation::bare(it).title))
        .collect()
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
        None if *symptom == Symptom::NoRecovery => {
            let story = results.map(|it| before_outage(failure, it));
            describe(symptom, run, results) + &story.unwrap_or_default()
        }
        _ => describe(symptom, run, results),
    }
}

/// A store that only fails to serve gives no reason. The faults and its logs must speak for it.
fn before_outage(failure: &judge::Failure, results: &Results) -> String {
    let faults = results
        .faults
        .iter()
        .filter(|it| failure.after.contains(&it.id));
    let faults =
        BTreeSet::from_iter(faults.map(|it| if it.kind.is_empty() { &*it.plan } else { &it.kind }));
    let mut text = String::new();
    if let Some(faults) = joined(&Vec::from_iter(faults)) {
        text += &format!("\nThe faults before it were {}.", escaped(&faults));
    }
    let repeated = results.unusual_lines.iter().filter(|it| it.count > 1);
    if let Some(line) = repeated.max_by_key(|it| it.count) {
        text += &format!(
            "\nThe nodes logged {} lines like this one of {}: {}",
            line.count,
            line.label(),
            escaped(&line.text)
        );
    }
    text
}

/// How one of its symptoms showed in a run.
pub(crate) fn describe(symptom: &Symptom, run: &Record, results: Option<&Results>) -> String {
    let explained = || {
        let mut findings = results?.report.as_ref()?.findings.iter();
        let at = findings.position(|it| Symptom::of_finding(it) == *symptom)?;
        let explanation = results?.explanations.get(at)?;
        let lost = results?.report.as_ref()?.lost_writes();
        let lost = lost.filter(|_| symptom.may_come_from_lost_writes());
        let lost = lost.map_or(String::new(), |it| format!("The store lost {it}. "));
        Some(format!("{lost}{}: {}", explanation.title, explanation.text))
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
