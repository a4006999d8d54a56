//! Judges a history of sessions by the guarantees that are claimed, each by itself.

use crate::check::budget::{Budget, Exhausted, Meter};
use crate::check::report::{Claim, Finding, Report, Validity};
use crate::check::shrink::{self, FINDINGS_SHRUNK_MAX, Parts, STEPS_MAX};
use crate::consistency::Model;

/// A history that tells what is wrong with it, and parts of it that do.
pub(crate) trait Judged: Parts + Sized {
    type Violation;

    fn sessions(&self) -> usize;

    /// What cannot be told of the history, as a figure: its name and how many there are.
    fn ambiguous(&self) -> (&'static str, u64);

    /// How many reads nothing explains, and the first of them.
    fn misreads(&self) -> (usize, Vec<Finding>);

    fn explain(&self, claim: Model, violation: &Self::Violation) -> Finding;

    /// Why a history without violations does not prove the claim, if it does not.
    fn doubt(&self, claim: Model) -> Option<String>;

    /// The units by which something that the finding names was known or is ordered, where it does
    /// not name them.
    ///
    /// # Errors
    /// The budget's end.
    fn between(
        &self,
        violation: &Self::Violation,
        meter: &mut Meter,
    ) -> Result<Vec<u32>, Exhausted>;

    /// What these units, ascending, did with these keys, as a history of its own in which they have
    /// their places as numbers. `None` if they read what none of them wrote.
    fn part(&self, units: &[u32], keys: &[u32]) -> Option<Self>;

    fn mark(&self, violation: &Self::Violation) -> Mark;
}

/// What makes two violations the same.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mark {
    /// The operation whose read it is, by its invocation.
    Reader(u64),
    /// Something of this sort, such as a cycle, that is no more of one read than of another.
    Sort(&'static str),
}

/// A history with what judges it.
struct Judge<'a, H, F> {
    history: &'a H,
    /// What the claims are about.
    objects: &'a str,
    succeeded: u64,
    budget: &'a Budget<'a>,
    violations: F,
    /// How many reads nothing explains, and the first of them.
    misreads: (usize, Vec<Finding>),
}

/// The answer about all claims: each by itself, and if none is broken, whether they hold together.
/// `violations` finds what breaks one, or several together.
pub(super) fn judge<H: Judged>(
    history: &H,
    claims: &[Model],
    objects: &str,
    succeeded: u64,
    budget: &Budget,
    violations: impl Fn(&H, &[Model], &mut Meter) -> Result<Vec<H::Violation>, Exhausted>,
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
    Report::joined(reports).expect("there is one")
}

impl<H, F> Judge<'_, H, F>
where
    H: Judged,
    F: Fn(&H, &[Model], &mut Meter) -> Result<Vec<H::Violation>, Exhausted>,
{
    /// The answer about claims that are broken together, as few as are; `None` if they hold.
    fn together(&self, claims: &[Model]) -> Option<Report> {
        let found = |claims: &[Model]| {
            let is_several = claims.len() > 1;
            let found =
                is_several.then(|| self.find(self.history, claims, &mut self.budget.meter()));
            found.unwrap_or(Ok(Vec::new()))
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

    fn find(
        &self,
        history: &H,
        claims: &[Model],
        meter: &mut Meter,
    ) -> Result<Vec<H::Violation>, Exhausted> {
        (self.violations)(history, claims, meter)
    }

    /// The answer about one claim, or about several together.
    fn answer(&self, claims: &[Model]) -> Report {
        let (history, budget) = (self.history, self.budget);
        let mut report = Report::new("sessions", format!("{} {}", names(claims), self.objects));
        let (ambiguous, count) = history.ambiguous();
        report.findings.clone_from(&self.misreads.1);
        report.figure("sessions", history.sessions());
        report.figure("units", history.units());
        report.figure("misreads", self.misreads.0);
        report.figure(ambiguous, count);
        let found = self.find(history, claims, &mut budget.meter());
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

    /// The first violations in words, some with the smallest part of the history that shows them.
    fn explain(&self, claims: &[Model], found: &[H::Violation]) -> Vec<Finding> {
        let (history, budget) = (self.history, self.budget);
        let first = found.iter().take(Report::FINDINGS_MAX);
        let mut findings: Vec<Finding> = first
            .map(|violation| {
                let mut finding = history.explain(claims[0], violation);
                if claims.len() > 1 {
                    finding.anomaly = TOGETHER;
                    let names = names(claims);
                    finding.summary +=
                        &format!(". Taken one at a time, {names} allow this; together they do not");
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
                let found = self.find(&part, claims, &mut budget.meter()).ok()?;
                Some(found.iter().any(|found| part.mark(found) == mark))
            };
            let between = between.unwrap_or_default();
            let minimal = shrink::minimal(history, &finding.ops, between, budget, shows);
            finding.add("minimal", minimal);
        }
        findings
    }
}

/// The anomaly of claims that hold one by one.
const TOGETHER: &str = "no-common-order";

/// `a`, `a and b`, `a, b and c`.
fn names(claims: &[Model]) -> String {
    let names: Vec<&str> = claims.iter().map(|claim| claim.name()).collect();
    match names.as_slice() {
        [] => String::new(),
        [only] => (*only).to_owned(),
        [most @ .., last] => format!("{} and {last}", most.join(", ")),
    }
}
