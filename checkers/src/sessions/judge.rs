//! Checks a history of sessions against each claimed guarantee.

use crate::check::budget::{Budget, Exhausted, Meter};
use crate::check::report::{Claim, Finding, Report, Validity};
use crate::check::shrink::{self, FINDINGS_SHRUNK_MAX, STEPS_MAX, Shrinkable};
use crate::consistency::Model;
use crate::sessions::history::Units;

/// A history that can explain and shrink its violations.
pub(crate) trait Judged: Shrinkable + Sized {
    type Violation;

    fn sessions(&self) -> usize;

    /// The label for ambiguous values in the report, and the number of such values.
    fn ambiguous(&self) -> (&'static str, u64);

    /// The number of impossible reads, and findings for the first few.
    fn misreads(&self) -> (usize, Vec<Finding>);

    fn explain(&self, claim: Model, violation: &Self::Violation) -> Finding;

    /// If the absence of violations does not prove `claim`, returns the reason.
    fn doubt(&self, claim: Model) -> Option<String>;

    /// The extra units needed to reproduce the violation, beyond the units listed in its finding.
    fn between(
        &self,
        violation: &Self::Violation,
        meter: &mut Meter,
    ) -> Result<Vec<u32>, Exhausted>;

    /// Builds a sub-history from the sorted `units` and `keys`, and renumbers the units from 0.
    /// Returns `None` if the sub-history contains a read without the matching write.
    fn part(&self, units: &[u32], keys: &[u32]) -> Option<Self>;

    fn mark(&self, violation: &Self::Violation) -> Mark;
}

/// Identifies a violation, so that shrinking can recognize it in a sub-history.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mark {
    /// The invocation index of the wrong read.
    Reader(u64),
    /// Names the kind of violation, for cases such as cycles in which no single read is to blame.
    Sort(&'static str),
}

/// Finds the violations of a set of claims in a history.
type Find<'a, H> =
    &'a dyn Fn(&H, &[Model], &mut Meter) -> Result<Vec<<H as Judged>::Violation>, Exhausted>;

struct Judge<'a, H: Judged> {
    history: &'a H,
    /// The plural name of the objects, such as "registers".
    objects: &'a str,
    succeeded: u64,
    budget: &'a Budget<'a>,
    violations: Find<'a, H>,
    misreads: (usize, Vec<Finding>),
}

/// Checks each claim separately. If no claim is violated, also checks the claims together.
pub(super) fn judge<H: Judged>(
    history: &H,
    claims: &[Model],
    objects: &str,
    succeeded: u64,
    budget: &Budget,
    violations: Find<H>,
) -> Report {
    let judge = Judge {
        history,
        objects,
        succeeded,
        budget,
        violations,
        misreads: history.misreads(),
    };
    let alone = claims.iter().map(|claim| judge.answer(&[*claim]));
    let alone = Report::joined(alone).unwrap_or_else(|| Report::new("sessions", objects));
    let together = match alone.validity {
        Validity::Invalid => None,
        _ => judge.together(claims),
    };
    let reports = [Some(alone), together].into_iter().flatten();
    Report::joined(reports).expect("there is at least one report")
}

/// Judges a recording once for each way in which sessions can show its [`Units`].
pub(super) fn each_branch<R: Clone, T>(
    mut recording: R,
    units: fn(&mut R) -> &mut Units<T>,
    judge: impl Fn(R) -> Report,
) -> Report {
    let copy = units(&mut recording)
        .may_branch()
        .then(|| recording.clone());
    let first = judge(recording);
    let Some(mut copy) = copy else {
        return first;
    };
    units(&mut copy).sets_aside = true;
    let mut reports = [first, judge(copy)];
    if reports[0].validity.and(reports[1].validity) != reports[0].validity {
        reports.reverse();
    }
    let [mut worse, other] = reports;
    let mut has_news = false;
    for (claim, same) in worse.claims.iter_mut().zip(&other.claims) {
        has_news |= same.validity == Validity::Invalid && claim.validity != Validity::Invalid;
        claim.validity = claim.validity.and(same.validity);
    }
    if has_news {
        worse.add_violations(other.findings);
    }
    worse
}

impl<H: Judged> Judge<'_, H> {
    /// Reports a minimal set of claims that cannot hold together. Returns `None` if there is none.
    fn together(&self, claims: &[Model]) -> Option<Report> {
        let found = |claims: &[Model]| {
            if claims.len() < 2 {
                return Ok(Vec::new());
            }
            (self.violations)(self.history, claims, &mut self.budget.meter())
        };
        match found(claims) {
            Ok(broken) if broken.is_empty() => return None,
            Ok(_) => {}
            Err(exhausted) => {
                let mut report = Report::new("sessions", names(claims));
                report.doubt(exhausted.to_string());
                let claims = claims.iter();
                report.claims = claims.map(|c| Claim::new(*c, report.validity)).collect();
                return Some(report);
            }
        }
        let mut broken = claims.to_vec();
        for claim in claims {
            let fewer: Vec<Model> = broken.iter().copied().filter(|c| c != claim).collect();
            if found(&fewer).is_ok_and(|found| !found.is_empty()) {
                broken = fewer;
            }
        }
        Some(self.answer(&broken))
    }

    fn answer(&self, claims: &[Model]) -> Report {
        let (history, budget) = (self.history, self.budget);
        let mut report = Report::new("sessions", format!("{} {}", names(claims), self.objects));
        let (ambiguous, count) = history.ambiguous();
        report.findings.clone_from(&self.misreads.1);
        report.figure("sessions", history.sessions());
        report.figure("units", history.units());
        report.figure("misreads", self.misreads.0);
        report.figure(ambiguous, count);
        let found = (self.violations)(history, claims, &mut budget.meter());
        if let Ok(found) = &found {
            report.figure("violations", found.len());
            report.findings.extend(self.explain(claims, found));
        }
        if report.conclude(self.succeeded, found.err())
            && let Some(doubt) = claims.iter().find_map(|claim| history.doubt(*claim))
        {
            report.doubt(doubt);
        }
        let claims = claims.iter();
        report.claims = claims.map(|c| Claim::new(*c, report.validity)).collect();
        report
    }

    /// Builds up to `FINDINGS_MAX` findings and minimizes the first `FINDINGS_SHRUNK_MAX` of them.
    fn explain(&self, claims: &[Model], found: &[H::Violation]) -> Vec<Finding> {
        let (history, budget) = (self.history, self.budget);
        let first = found.iter().take(Report::FINDINGS_MAX);
        let mut findings: Vec<Finding> = first
            .map(|violation| {
                let mut finding = history.explain(claims[0], violation);
                if claims.len() > 1 {
                    finding.anomaly = TOGETHER;
                    let names = names(claims);
                    finding.summary += &format!(
                        ". Each of {names} allows this on its own, but their combination does not"
                    );
                }
                finding
            })
            .collect();
        let first = found.iter().zip(&mut findings).take(FINDINGS_SHRUNK_MAX);
        for (violation, finding) in first {
            let between = history.between(violation, &mut budget.meter().fresh(STEPS_MAX));
            let mark = history.mark(violation);
            let shows = |units: &[u32], keys: &[u32], budget: &Budget| {
                let Some(part) = history.part(units, keys) else {
                    return Some(false);
                };
                let found = (self.violations)(&part, claims, &mut budget.meter()).ok()?;
                Some(found.iter().any(|found| part.mark(found) == mark))
            };
            let between = between.unwrap_or_default();
            let minimal = shrink::minimal(history, &finding.ops, between, budget, &shows);
            finding.add("minimal", minimal);
        }
        findings
            .iter_mut()
            .for_each(|it| shrink::cite_minimal(history, it));
        findings
    }
}

/// The anomaly reported when the claimed models hold separately but not together.
const TOGETHER: &str = "no-common-order";

/// Formats the claims as an English list, such as `a, b and c`.
fn names(claims: &[Model]) -> String {
    let names: Vec<&str> = claims.iter().map(|claim| claim.name()).collect();
    match names.as_slice() {
        [] => String::new(),
        [only] => (*only).to_owned(),
        [most @ .., last] => format!("{} and {last}", most.join(", ")),
    }
}
