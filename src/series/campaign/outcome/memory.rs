//! What one campaign passes on to the next: what to try first, and which findings to replay. It
//! holds no passes, so it stays true when the store changes.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::faults::crash_states::Flaw;
use crate::series::campaign::ledger::remembered;
use crate::series::campaign::{Campaign, Strategy, is_decided};
use crate::series::judge::{EarlierFinding, Fault, Purpose, Removal, Standing, Status};
use crate::verdict::Symptom;

/// A finding is forgotten when it was gone in this many campaigns in a row.
const CAMPAIGNS_GONE_MAX: u32 = 3;
/// A larger plan is not kept. The finding is then replayed from its options and its seed.
const PLAN_BYTES_MAX: usize = 32_000;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Memory {
    pub campaigns: u32,
    pub sequences: usize,
    /// How many campaigns have tried each single fault, crash point and path of the ledger.
    pub tried: BTreeMap<String, u32>,
    pub has_tried_all_points: bool,
    pub findings: Vec<Remembered>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Remembered {
    pub symptom: Symptom,
    pub title: String,
    /// When it first showed, as RFC 3339.
    pub since: String,
    /// The class of faults that it is blamed on.
    pub class: String,
    /// The fault that it is blamed on, and all that came before it. Older files lack both.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) cause: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) faults: Option<Vec<Fault>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    flaw: Option<Flaw>,
    /// The faults that its best run has left out of the plan that its options make.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) without: Vec<Removal>,
    /// The options and the seed of its best run.
    pub args: Vec<String>,
    pub seed: u64,
    /// The text of its smallest plan.
    pub smallest: Option<String>,
    /// The number of campaigns in a row that found it gone.
    pub gone: u32,
    /// It has never counted, but only awaited a contrast run.
    #[serde(default, rename = "open", skip_serializing_if = "std::ops::Not::not")]
    is_open: bool,
    /// The campaign has not begun with it.
    #[serde(skip)]
    is_inherited: bool,
}

/// What has become of an earlier finding.
#[derive(Debug, Clone, Serialize)]
pub struct Recalled {
    pub title: String,
    pub since: String,
    pub status: Status,
    /// The replays that have passed with its faults.
    pub replays: usize,
    /// It is one of the campaign's own findings.
    #[serde(skip)]
    pub(crate) is_listed: bool,
    /// Its plan runs, but no longer gets to the point of the failure.
    #[serde(skip)]
    pub(crate) is_out_of_reach: bool,
}

/// How a run's plan differs from the one that its options make.
pub(crate) struct Origin<'a> {
    pub replayed: Option<&'a Remembered>,
    pub without: Vec<Removal>,
}

impl Remembered {
    fn is_like(&self, other: &Remembered) -> bool {
        self.symptom.has_same_cause(&other.symptom)
            && self.class == other.class
            && self
                .flaw
                .as_ref()
                .zip(other.flaw.as_ref())
                .is_none_or(|(own, other)| own == other)
            && self
                .cause
                .as_ref()
                .zip(other.cause.as_ref())
                .is_none_or(|(own, other)| own == other)
    }

    fn untried(&self) -> Recalled {
        Recalled {
            title: self.title.clone(),
            since: self.since.clone(),
            status: Status::NotReplayed,
            replays: 0,
            is_listed: false,
            is_out_of_reach: false,
        }
    }
}

impl Memory {
    pub(crate) fn tries_of(&self, name: &str) -> u32 {
        self.tried.get(name).copied().unwrap_or_default()
    }
}

impl Campaign {
    /// Keeps the findings of the memory that this campaign is going to replace, if it has not begun
    /// with them. They come from runs that a resume leaves out, or from before a merge.
    pub(crate) fn inherit(&mut self, replaced: &Memory) {
        for finding in &replaced.findings {
            let mut own = self.memory.findings.iter().chain(&self.carried);
            if !own.any(|it| it.is_like(finding)) {
                self.carried.push(Remembered {
                    is_inherited: true,
                    ..finding.clone()
                });
            }
        }
    }

    pub(crate) fn earlier_findings(&self) -> Vec<EarlierFinding> {
        let rows = &self.tolerance.0;
        let is_searched_anew = |earlier: &Remembered| {
            let mut tried = self.crash_points.all.iter().filter(|it| it.crashes > 0);
            earlier
                .faults
                .as_ref()
                .is_some_and(|all| all.iter().all(|it| it.aimed.is_none()))
                || tried.any(|it| rows[it.class.0].name == earlier.class)
        };
        let all = self
            .memory
            .findings
            .iter()
            .enumerate()
            .map(|(at, it)| EarlierFinding {
                symptom: it.symptom.clone(),
                flaw: it.flaw.clone(),
                classes: (0..rows.len())
                    .filter(|class| rows[*class].name == it.class)
                    .collect(),
                word: it.cause.clone(),
                faults: it.faults.clone(),
                was_gone: it.gone > 0,
                is_searched_anew: is_searched_anew(it),
                is_own: self.shard.has(at),
            });
        all.collect()
    }

    /// The earlier finding that is the present one at this position.
    fn earlier_of(&self, finding: usize) -> Option<&Remembered> {
        let at = self
            .judgement
            .earlier
            .iter()
            .position(|it| it.finding == Some(finding))?;
        Some(&self.memory.findings[at])
    }

    /// The carried findings whose runs this campaign has not judged itself.
    fn still_carried(&self) -> impl Iterator<Item = &Remembered> {
        self.carried.iter().filter(|carried| {
            !self.judgement.sightings.iter().any(|it| {
                let record = &self.accounts[it.run].record;
                let row = &self.tolerance.0[it.class()];
                // What was open may be excused now. What counted must outlast a weaker promise.
                let is_kept = it.standing != Standing::Unpromised || carried.is_open;
                let is_its = row.name == carried.class && it.word() == carried.cause.as_deref()
                    || record.seed == carried.seed && record.args == carried.args;
                is_kept && is_its && it.failure.symptom.as_ref() == Some(&carried.symptom)
            })
        })
    }

    /// Whether the shards have begun without a finding that this store remembers.
    pub(crate) fn has_overlooked_a_finding(&self) -> bool {
        let is_overlooked = |it: &Remembered| it.is_inherited && !it.is_open && it.gone == 0;
        self.is_merged && self.still_carried().any(is_overlooked)
    }

    /// Brings the status of each earlier and each present finding up to date.
    pub(crate) fn recall(&mut self) {
        let replayed = self.memory.findings.iter().zip(&self.judgement.earlier);
        let replayed = replayed.map(|(earlier, now)| Recalled {
            status: now.status,
            replays: now.passes,
            is_listed: now.finding.is_some(),
            is_out_of_reach: now.is_out_of_reach,
            ..earlier.untried()
        });
        self.earlier = replayed
            .chain(self.still_carried().map(Remembered::untried))
            .collect();
        for at in 0..self.findings.0.len() {
            let is_unpromised = self.judgement.findings[at].best().standing == Standing::Unpromised;
            self.findings.0[at].status = match self.earlier_of(at) {
                earlier if is_unpromised && earlier.is_none_or(|it| it.is_open) => None,
                Some(_) => Some(Status::StillThere),
                None => Some(Status::New),
            };
        }
    }

    pub(crate) fn origin_of(&self, run: usize) -> Origin<'_> {
        let replayed = match &self.evidence[run].purpose {
            Purpose::Replay(at) => self.memory.findings.get(*at),
            _ => None,
        };
        let mut origin = Origin {
            replayed,
            without: replayed.map(|it| it.without.clone()).unwrap_or_default(),
        };
        if let Purpose::Contrast(contrast) = &self.evidence[run].purpose {
            let failed = self.evidence[..run]
                .iter()
                .position(|it| it.key == contrast.of);
            origin = failed.map_or(origin, |it| self.origin_of(it));
            origin.without.extend(&contrast.without);
        }
        origin
    }

    fn remembered(&self, at: usize) -> Remembered {
        let finding = &self.findings.0[at];
        let best = self.judgement.findings[at].best();
        let account = &self.accounts[best.run];
        let origin = self.origin_of(best.run);
        let smallest = finding.runs[0]
            .smallest()
            .and_then(|it| std::fs::read_to_string(it).ok());
        let replayed = origin.replayed.and_then(|it| it.smallest.clone());
        let suspects = self.evidence[best.run].suspects(&best.failure);
        Remembered {
            symptom: finding.symptom.clone(),
            title: finding.title.clone(),
            since: self
                .earlier_of(at)
                .map_or(&account.record.started, |it| &it.since)
                .clone(),
            class: self.tolerance.0[best.class()].name.to_owned(),
            cause: finding.cause.clone(),
            faults: Some(suspects.into_iter().cloned().collect()),
            flaw: self.judgement.findings[at].flaw().cloned(),
            without: origin.without,
            args: account.record.args.clone(),
            seed: account.record.seed,
            smallest: smallest
                .filter(|it| it.len() <= PLAN_BYTES_MAX)
                .or(replayed),
            gone: 0,
            is_inherited: false,
            is_open: finding.is_open && self.earlier_of(at).is_none_or(|it| it.is_open),
        }
    }

    /// The memory for the next campaign.
    pub fn passed_on(&self) -> Memory {
        let mut next = self.memory.clone();
        next.campaigns = next.campaigns.saturating_add(1);
        let ran = self
            .combinations
            .iter()
            .filter(|it| it.runs.iter().any(is_decided));
        next.sequences += ran
            .clone()
            .filter(|it| it.strategy == Strategy::Swarm)
            .count();
        let paths = BTreeSet::from_iter(ran.clone().flat_map(|it| remembered(&it.picked)));
        let singles = ran
            .filter(|it| !it.is_drawn())
            .map(|it| it.case.name.clone());
        let points = self.crash_points.all.iter().filter(|it| !it.is_untried());
        for name in singles.chain(points.map(|it| it.name())).chain(paths) {
            *next.tried.entry(name).or_default() += 1;
        }
        if !self.crash_points.all.is_empty() {
            next.has_tried_all_points = self
                .crash_points
                .open(&self.tolerance)
                .all(|it| it.earlier > 0);
        }
        let distinct = self.findings.distinct().len();
        let kept = (0..self.findings.0.len()).filter(|at| match self.findings.0[*at].status {
            Some(Status::New) => *at < distinct,
            status => status.is_some(),
        });
        next.findings = kept.map(|at| self.remembered(at)).collect();
        next.findings.extend(self.still_carried().cloned());
        for (earlier, now) in self.memory.findings.iter().zip(&self.earlier) {
            let gone = match now.status {
                Status::Gone => earlier.gone.saturating_add(1),
                Status::NotReplayed => earlier.gone,
                Status::New | Status::StillThere => 0,
            };
            if !now.is_listed && gone < CAMPAIGNS_GONE_MAX {
                next.findings.push(Remembered {
                    gone,
                    ..earlier.clone()
                });
            }
        }
        next
    }
}
