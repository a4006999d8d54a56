//! The verdict has four parts, and a run must pass all of them:
//!
//! - Safety: did the store keep its guarantees?
//! - Liveness: did the store serve requests at the start, and again after the faults?
//! - Harness: did faultbench itself work?
//! - Coverage: did enough of the plan happen? Everything that was asked must be shown.

pub mod analysis;
pub mod asked;
pub mod clients;
pub mod coverage;
mod disks;
pub mod explanation;
pub(crate) mod failover;
pub mod glossary;
pub(crate) mod known_bugs;
mod liveness;
pub mod logs;
pub(crate) mod losses;
mod part;
pub mod requests;
pub mod results;
pub mod run_dir;
pub mod sentence;
pub(crate) mod shown;
pub mod symptom;
pub(crate) mod unanswered;
pub(crate) mod weaker;

use std::time::Duration;

use faultbench_checkers::check::report::{Report, Validity};
use faultbench_checkers::eventual;
use faultbench_checkers::statistics::Statistics;
use serde::{Deserialize, Serialize};

pub use crate::compat::verdict::*;
use crate::plan::Setting;
use crate::runner::RunFacts;
use crate::runner::steps::ProblemKind;
use crate::text::names::counted;
pub use part::{Cause, Part};
pub use symptom::Symptom;

/// The process exit code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Exit {
    Valid = 0,
    Safety = 1,
    Unknown = 2,
    Liveness = 3,
    Coverage = 4,
    Usage = 254,
    Harness = 255,
}

impl Exit {
    /// The verdict as reports print it.
    pub fn word(self) -> &'static str {
        match self {
            Exit::Valid => "valid",
            Exit::Safety => "VIOLATION",
            Exit::Unknown => "unknown",
            Exit::Liveness => "not live",
            Exit::Coverage => "not covered",
            Exit::Usage => "unreadable",
            Exit::Harness => "harness failed",
        }
    }

    /// Counts the verdicts of a series of runs.
    pub fn tally(exits: &[Exit]) -> String {
        if exits.is_empty() {
            return "no runs".to_owned();
        }
        let counts = Exit::TABLE.iter().filter_map(|(exit, _)| {
            let count = exits.iter().filter(|e| *e == exit).count();
            (count > 0).then(|| format!("{count} {}", exit.word()))
        });
        let runs = counted(exits.len(), "run");
        format!("{runs}: {}", counts.collect::<Vec<_>>().join(", "))
    }

    /// Every code with its meaning, for help and documentation.
    pub const TABLE: [(Exit, &'static str); 7] = [
        (Exit::Valid, "valid: all checks passed"),
        (Exit::Safety, "violation: the store broke a guarantee"),
        (Exit::Unknown, "unknown: the checker could not decide"),
        (
            Exit::Liveness,
            "the store was unavailable or did not recover",
        ),
        (Exit::Coverage, "too little happened to draw a conclusion"),
        (Exit::Usage, "usage error or unreadable input"),
        (Exit::Harness, "the harness itself failed"),
    ];

    /// Formats [`Exit::TABLE`] for `--help`, without a trailing newline.
    pub fn help() -> String {
        let rows = Exit::TABLE.map(|(exit, meaning)| format!("  {:<3}  {meaning}", exit.code()));
        format!("Exit codes:\n{}", rows.join("\n"))
    }

    pub fn code(self) -> u8 {
        self as u8
    }

    /// Returns `None` for a code that faultbench does not use.
    pub fn from_code(code: u8) -> Option<Exit> {
        let mut named = Exit::TABLE.iter().map(|(exit, _)| *exit);
        named.find(|exit| exit.code() == code)
    }

    /// Returns the more severe exit. A violation is always the most severe. Among the other exit
    /// codes, a likely cause outranks its effects. The order is: harness failure, unavailable
    /// store, low coverage, undecided check.
    pub fn worse(self, other: Exit) -> Exit {
        if self.rank() <= other.rank() { self } else { other }
    }

    /// Severity rank; 0 is the worst.
    pub fn rank(self) -> Option<usize> {
        const WORST_FIRST: [Exit; 7] = [
            Exit::Safety,
            Exit::Usage,
            Exit::Harness,
            Exit::Liveness,
            Exit::Coverage,
            Exit::Unknown,
            Exit::Valid,
        ];
        WORST_FIRST.iter().position(|exit| *exit == self)
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Verdict {
    pub safety: Validity,
    pub liveness: Part,
    pub harness: Part,
    pub coverage: Part,
    /// Why the run is undecided, if the machine was too busy to hold the store to its deadlines, or
    /// if a virtual disk may have caused the failure. Beside a violation, only liveness is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub overload: Option<String>,
    /// Which of the two it is. Absent in older results.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) doubt: Option<Doubt>,
    pub exit_code: u8,
}

/// What may have caused a failure, other than the store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Doubt {
    Overload,
    VirtualDisk,
    #[serde(other)]
    Other,
}

#[derive(Debug, Default)]
pub struct VerdictInputs<'a> {
    /// `None` if there was nothing to check.
    pub report: Option<&'a Report>,
    pub ok_ops: u64,
    /// `None` for an imported history, which is checked only for safety and operation coverage.
    pub facts: Option<&'a RunFacts>,
    pub statistics: Option<&'a Statistics>,
    /// `None` for an imported history.
    pub setting: Option<&'a Setting>,
    pub crashes: &'a [String],
    pub harness: &'a [String],
}

/// A run is valid only if all its steps are complete. It says nothing about the store if it has
/// failed on a host that has failed too.
pub fn judge(findings: &VerdictInputs<'_>) -> Verdict {
    let mut verdict = of_parts(findings);
    let Some(facts) = findings.facts else {
        return verdict;
    };
    if verdict.exit() == Exit::Valid {
        verdict
            .coverage
            .add(Cause::Incomplete, facts.steps.why_incomplete());
        verdict.exit_code = part_exit(&verdict.coverage, Exit::Coverage).code();
    }
    match &facts.host_failure {
        Some(failure) if verdict.exit() != Exit::Valid => on_failed_host(failure, verdict),
        _ => verdict,
    }
}

/// Lists what else went wrong after the host's failure, as its likely consequences.
fn on_failed_host(failure: &str, verdict: Verdict) -> Verdict {
    let is_violated = verdict.safety == Validity::Invalid;
    let violation = "the history has a violation, which this failure may have caused";
    let mut harness = Part::default();
    harness.add(Cause::HostFailed, [failure.to_owned()]);
    harness
        .problems
        .extend(is_violated.then(|| violation.to_owned()));
    harness.problems.extend(verdict.harness.problems);
    harness.problems.extend(verdict.liveness.problems);
    Verdict {
        safety: if is_violated { Validity::Unknown } else { verdict.safety },
        liveness: Part::default(),
        harness,
        coverage: Part::default(),
        overload: None,
        doubt: None,
        exit_code: Exit::Harness.code(),
    }
}

fn of_parts(findings: &VerdictInputs<'_>) -> Verdict {
    let mut safety = findings
        .report
        .map_or(Validity::Unknown, |report| safety(report, findings.setting));
    let (mut liveness, harness) = (liveness::failures(findings), harness(findings));
    let mut coverage = coverage::part(findings);
    let overload = overload(findings, safety).filter(|_| liveness.ok());
    let of_disk = disk_doubt(findings, safety);
    let doubt = if of_disk.is_some() { Doubt::VirtualDisk } else { Doubt::Overload };
    let is_proven = safety == Validity::Invalid && of_disk.is_none() && !is_lag(findings);
    let overload = of_disk.or(overload);
    if overload.is_some() {
        safety = if is_proven { safety } else { Validity::Unknown };
        liveness = Part::default();
        coverage = Part::default();
    } else {
        liveness::add_missed_deadlines(&mut liveness, findings);
    }
    let parts = [
        match safety {
            Validity::Valid => Exit::Valid,
            Validity::Invalid => Exit::Safety,
            Validity::Unknown => Exit::Unknown,
        },
        part_exit(&liveness, Exit::Liveness),
        part_exit(&harness, Exit::Harness),
        part_exit(&coverage, Exit::Coverage),
    ];
    let exit = parts.into_iter().fold(Exit::Valid, Exit::worse);
    Verdict {
        safety,
        liveness,
        harness,
        coverage,
        doubt: overload.is_some().then_some(doubt),
        overload,
        exit_code: exit.code(),
    }
}

/// If the run has failed and a virtual disk may be the reason, returns that reason and the failure.
fn disk_doubt(findings: &VerdictInputs<'_>, safety: Validity) -> Option<String> {
    let is_violation = safety == Validity::Invalid;
    let doubt = disks::doubt(findings.facts?, &findings.setting?.topology(), is_violation)?;
    let mut failures = liveness::failures(findings);
    liveness::add_missed_deadlines(&mut failures, findings);
    let what = match is_violation {
        true => "the history breaks it",
        false => failures.problems.first()?.lines().next()?,
    };
    Some(format!("{what}, but {doubt}"))
}

/// The anomalies of nodes that have not converged yet.
const LAGGING: [&str; 4] = ["lost", "stale", "lost-write", "out-of-bounds"];

/// Whether the history's anomalies could all go away with more time.
fn is_lag(findings: &VerdictInputs<'_>) -> bool {
    let may_lag =
        |it: &Setting| it.lets_reads_lag() || it.workload().is_ok_and(|it| it.converges());
    let mut anomalies = findings.report.iter().flat_map(|it| &it.findings);
    findings.setting.is_some_and(may_lag)
        && anomalies.all(|it| LAGGING.contains(&it.anomaly) || it.anomaly == eventual::DISAGREE)
}

/// If a busy machine can explain the anomalies or a missed deadline, says which, and why.
fn overload(findings: &VerdictInputs<'_>, safety: Validity) -> Option<String> {
    let in_failover = || failover::missed(findings)?.silence.overload.as_ref();
    let evidence = findings.facts?.overload.as_ref().or_else(in_failover)?;
    let mut missed = Part::default();
    liveness::add_missed_deadlines(&mut missed, findings);
    let what = if safety == Validity::Invalid && is_lag(findings) {
        "the nodes had not converged at the final reads"
    } else {
        missed.problems.first()?.lines().next()?
    };
    Some(format!(
        "the machine was overloaded ({evidence}), and {what}. Use fewer nodes or a less busy \
         machine"
    ))
}

impl Verdict {
    /// The kind of the most severe problem, apart from a violation.
    pub fn cause(&self) -> Option<Cause> {
        let parts = [&self.harness, &self.liveness, &self.coverage];
        parts.into_iter().find(|part| !part.ok())?.cause
    }

    /// Whether something is undecided because of a busy machine, not because of a virtual disk.
    pub fn is_overloaded(&self) -> bool {
        match self.doubt {
            Some(doubt) => doubt == Doubt::Overload,
            None => self
                .overload
                .as_deref()
                .is_some_and(symptom::stored::tells_of_overload),
        }
    }

    pub fn exit(&self) -> Exit {
        Exit::from_code(self.exit_code).expect("a verdict has a known exit code")
    }
}

/// Judges safety by the promised models only, ignoring the extra models that `compare` checks.
fn safety(report: &Report, setting: Option<&Setting>) -> Validity {
    let promised = setting.and_then(|setting| setting.promised.as_ref());
    let Some(promised) = promised.filter(|_| !report.claims.is_empty()) else {
        return report.validity;
    };
    let is_promised = |model: &str| promised.iter().any(|promised| promised == model);
    let claims = report.claims.iter();
    claims
        .filter(|claim| is_promised(claim.model))
        .fold(Validity::Valid, |all, claim| all.and(claim.validity))
}

fn part_exit(part: &Part, bad: Exit) -> Exit {
    if part.ok() { Exit::Valid } else { bad }
}

fn harness(findings: &VerdictInputs<'_>) -> Part {
    let broken = findings.facts.and_then(|facts| facts.client_broken.clone());
    let ended = liveness::unserved(findings).filter(|(by_client, _)| *by_client);
    let clients = broken.into_iter().chain(ended.map(|(_, problem)| problem));
    let of_steps = |kind| {
        findings
            .facts
            .into_iter()
            .flat_map(move |it| it.steps.problems_of(kind))
    };
    let mut part = Part::default();
    part.add(Cause::ClientBroken, clients);
    part.add(Cause::CheckBroken, of_steps(ProblemKind::CheckBroken));
    part.add(Cause::FaultNotHealed, of_steps(ProblemKind::NotHealed));
    part.add(Cause::Other, of_steps(ProblemKind::Harness));
    part.add(Cause::Other, findings.harness.iter().cloned());
    part
}

/// The recovery time of the slowest node, or `None` if any node failed to recover.
pub fn recovery_time(facts: &RunFacts) -> Option<Duration> {
    let times = facts.recovery.iter().map(|(_, took)| took.as_ref().ok());
    let times: Vec<&Duration> = times.collect::<Option<_>>()?;
    times.into_iter().max().copied()
}

#[cfg(test)]
pub(crate) mod tests;
