//! What one campaign passes on to the next: what to try first, and which findings to replay. It
//! holds no passes, so it stays true when the store changes.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::findings::{Finding, Status};
use super::{Campaign, Strategy, is_decided};
use crate::verdict::Symptom;

/// A finding is gone if this many replays lack it.
pub(super) const REPLAYS: usize = 3;
/// A finding is forgotten when it was gone in this many campaigns in a row.
const CAMPAIGNS_GONE_MAX: u32 = 3;
/// A larger plan is not kept. The finding is then replayed from its options and its seed.
const PLAN_BYTES_MAX: usize = 32_000;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Memory {
    pub campaigns: u32,
    pub sequences: usize,
    /// For each single fault and crash point, the number of campaigns that have tried it.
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
    /// The options and the seed of its best run.
    pub args: Vec<String>,
    pub seed: u64,
    /// The text of its smallest plan.
    pub smallest: Option<String>,
    /// The number of campaigns in a row that found it gone.
    pub gone: u32,
}

/// What has become of an earlier finding.
#[derive(Debug, Clone, Serialize)]
pub struct Recalled {
    pub title: String,
    pub since: String,
    pub status: Status,
    pub replays: usize,
}

impl Memory {
    pub(super) fn tries_of(&self, name: &str) -> u32 {
        self.tried.get(name).copied().unwrap_or_default()
    }
}

impl Campaign {
    /// Whether a finding is the earlier one at this position.
    fn is_same(&self, finding: &Finding, at: usize) -> bool {
        let earlier = &self.memory.findings[at];
        finding.runs.iter().any(|it| {
            let has_class = self.tolerance.0[it.blamed.0].name == earlier.class;
            it.symptom.has_same_cause(&earlier.symptom) && (has_class || it.replays == Some(at))
        })
    }

    fn earlier_of(&self, finding: &Finding) -> Option<&Remembered> {
        let at = (0..self.memory.findings.len()).find(|at| self.is_same(finding, *at))?;
        Some(&self.memory.findings[at])
    }

    /// Brings the status of each earlier and each present finding up to date.
    pub(super) fn recall(&mut self) {
        let recalled = self
            .memory
            .findings
            .iter()
            .enumerate()
            .map(|(at, earlier)| {
                let own = self.combinations.iter().filter(|it| it.replays == Some(at));
                let replays = own
                    .filter(|it| it.runs.iter().any(|run| run.harness.is_empty()))
                    .count();
                let status = if self.findings.0.iter().any(|it| self.is_same(it, at)) {
                    Status::StillThere
                } else if replays >= REPLAYS || earlier.gone > 0 && replays > 0 {
                    Status::Gone
                } else {
                    Status::NotReplayed
                };
                Recalled {
                    title: earlier.title.clone(),
                    since: earlier.since.clone(),
                    status,
                    replays,
                }
            });
        self.earlier = recalled.collect();
        for at in 0..self.findings.0.len() {
            let finding = &self.findings.0[at];
            let status = self
                .earlier_of(finding)
                .map_or(Status::New, |_| Status::StillThere);
            self.findings.0[at].status = finding.is_promised.then_some(status);
        }
    }

    fn remembered(&self, finding: &Finding) -> Remembered {
        let best = &finding.runs[0];
        let earlier = self.earlier_of(finding);
        let smallest = best
            .smallest()
            .and_then(|it| std::fs::read_to_string(it).ok());
        let replayed = best
            .replays
            .and_then(|at| self.memory.findings[at].smallest.clone());
        Remembered {
            symptom: best.symptom.clone(),
            title: finding.title.clone(),
            since: earlier.map_or(&best.record.started, |it| &it.since).clone(),
            class: self.tolerance.0[best.blamed.0].name.to_owned(),
            args: best.record.args.clone(),
            seed: best.record.seed,
            smallest: smallest
                .filter(|it| it.len() <= PLAN_BYTES_MAX)
                .or(replayed),
            gone: 0,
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
        let singles = ran
            .filter(|it| !it.is_drawn())
            .map(|it| it.case.name.clone());
        let points = self.crash_points.all.iter().filter(|it| !it.is_untried());
        for name in singles.chain(points.map(|it| it.name())) {
            *next.tried.entry(name).or_default() += 1;
        }
        if !self.crash_points.all.is_empty() {
            next.has_tried_all_points = self
                .crash_points
                .open(&self.tolerance)
                .all(|it| it.earlier > 0);
        }
        let promised = self
            .findings
            .distinct()
            .into_iter()
            .filter(|it| it.is_promised);
        next.findings = promised.map(|it| self.remembered(it)).collect();
        for (earlier, now) in self.memory.findings.iter().zip(&self.earlier) {
            let gone = earlier.gone + u32::from(now.status == Status::Gone);
            if now.status != Status::StillThere && gone < CAMPAIGNS_GONE_MAX {
                next.findings.push(Remembered {
                    gone,
                    ..earlier.clone()
                });
            }
        }
        next
    }
}
