//! The answer for each class of fault.

use std::collections::BTreeSet;

use serde::Serialize;

use super::findings::Finding;
use super::policy::Policy;
use super::ruling::{Sighting, Standing};
use super::run::{Purpose, Run};
use crate::verdict::Exit;

/// A class holds once the store has passed this many of its faults.
const HOLDS_FAULTS_MIN: u64 = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Answer {
    Holds,
    Fails,
    /// Its runs have met findings that milder faults cause too.
    Hidden,
    NotTested,
    /// The store has passed too few of its faults to say that it holds.
    BarelyTested,
    /// A run with it has failed, and it is not known whether one without it would.
    Open,
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Row {
    pub answer: Answer,
    /// Its faults that the store has passed, and the runs that had them.
    pub faults: u64,
    pub runs: usize,
    /// The positions of the findings that the answer rests on.
    pub findings: Vec<usize>,
}

pub(super) fn rows(runs: &[Run], findings: &[Finding], policy: &Policy<'_>) -> Vec<Row> {
    let untested = Row {
        answer: Answer::NotTested,
        faults: 0,
        runs: 0,
        findings: Vec::new(),
    };
    let mut rows = vec![untested; policy.classes.len()];
    for run in runs
        .iter()
        .filter(|it| it.exit == Exit::Valid && it.purpose != Purpose::Recording)
    {
        let mut seen = BTreeSet::new();
        for fault in run.facts.faults.iter().filter(|it| it.tests > 0) {
            if let Some(row) = rows.get_mut(fault.class) {
                row.faults += fault.tests;
                row.runs += usize::from(seen.insert(fault.class));
            }
        }
    }
    for (class, row) in rows.iter_mut().enumerate() {
        answer(row, class, runs, findings);
    }
    rows
}

fn answer(row: &mut Row, class: usize, runs: &[Run], findings: &[Finding]) {
    let has_passed = row.faults > 0;
    let gives = |answer, it: &Sighting| match answer {
        Answer::Fails => it.class() == class && it.standing != Standing::Open,
        Answer::Open => it.class() == class,
        // Power cuts do not hold if the kills in them fail, however many have passed.
        _ => runs[it.run].suspects(&it.failure).iter().any(|fault| {
            fault.planned_class == class
                && (!has_passed || it.word().is_some_and(|it| fault.includes(it)))
        }),
    };
    for answer in [Answer::Fails, Answer::Open, Answer::Hidden] {
        let is_meant = |it: &Finding| {
            it.implied_by.is_none() && it.sightings.iter().any(|it| gives(answer, it))
        };
        row.findings = (0..findings.len())
            .filter(|at| is_meant(&findings[*at]))
            .collect();
        if !row.findings.is_empty() {
            row.answer = answer;
            return;
        }
    }
    row.answer = match row.faults {
        0 => Answer::NotTested,
        1..HOLDS_FAULTS_MIN => Answer::BarelyTested,
        HOLDS_FAULTS_MIN.. => Answer::Holds,
    };
}
