//! What a campaign has left untested.

use std::collections::BTreeSet;

use serde::Serialize;

use crate::series::campaign::{Answer, Campaign, Row, Strategy, is_decided};
use crate::series::judge::Gap;

#[derive(Debug, Default, PartialEq, Serialize)]
pub(crate) struct Untested {
    /// The faults that the user has named or the store has promised to survive.
    pub faults: Vec<String>,
    pub workloads: Vec<String>,
    /// Those of `--only` that have not done their work.
    pub strategies: Vec<Strategy>,
    /// Whatever else a pass needs, in words.
    pub others: Vec<&'static str>,
}

fn add<T: PartialEq>(list: &mut Vec<T>, item: T) {
    if !list.contains(&item) {
        list.push(item);
    }
}

impl Row {
    fn name_with_setting(&self) -> String {
        match &self.setting {
            Some(setting) => format!("{} with {setting}", self.name),
            None => self.name.to_owned(),
        }
    }
}

impl Campaign {
    /// The work that the user or the store's assertions ask for, and that no run has done.
    pub(super) fn undone(&self) -> Untested {
        let tested = self.tests().filter(|it| it.runs.iter().any(is_decided));
        let is_tested = |name| {
            tested
                .clone()
                .any(|it| it.workload == name || it.fault == name)
        };
        // Alone, these strategies promise to try each point.
        let is_exhaustive = self.only.iter().all(|it| it.has_points());
        let is_undone = |strategy: &Strategy| match strategy {
            Strategy::CrashPoints | Strategy::Requests => {
                let points = self.crash_points.of(*strategy);
                points.tried() == 0 || is_exhaustive && points.lacks_promised(&self.tolerance)
            }
            Strategy::CrashStates => !self.crash_states.are_enough(),
            _ => tested.clone().all(|it| it.strategy != *strategy),
        };
        let named = self.asked.iter().filter(|name| !is_tested(name.as_str()));
        let (workloads, faults) = named
            .cloned()
            .partition(|name| self.tests().any(|it| it.workload == *name));
        let others = [
            self.assertions.are_missed().then_some("some assertions"),
            self.has_overlooked_a_finding()
                .then_some("some earlier findings (the shards lacked memory.json)"),
            (!self.silent_shards.is_empty()).then_some("the work of some shards"),
        ];
        Untested {
            faults,
            workloads,
            strategies: self.only.iter().copied().filter(is_undone).collect(),
            others: others.into_iter().flatten().collect(),
        }
    }

    /// What a pass needs and no run has tested, and then the other promises and workloads.
    pub(super) fn find_untested(&self) -> Untested {
        let mut all = self.undone();
        let rows = &self.tolerance.0;
        for gap in &self.judgement.gaps {
            match gap {
                Gap::Untested(class) => add(&mut all.faults, rows[*class].name_with_setting()),
                Gap::NeverInjected(fault) => add(&mut all.faults, (*fault).to_owned()),
                Gap::Unchecked => add(&mut all.others, "the data after a known failure"),
                Gap::NotReplayed(_) => add(&mut all.others, "some earlier findings"),
                _ => {}
            }
        }
        let is_left = |it: &&Row| it.is_promised && it.answer == Answer::NotTested && it.applies();
        for row in rows
            .iter()
            .filter(is_left)
            .filter(|_| !self.has_named_faults)
        {
            add(&mut all.faults, row.name_with_setting());
        }
        let mut workloads = BTreeSet::from_iter(self.tests().map(|it| &it.workload));
        for tested in self.tests().filter(|it| it.runs.iter().any(is_decided)) {
            workloads.remove(&tested.workload);
        }
        for workload in workloads {
            add(&mut all.workloads, workload.clone());
        }
        all
    }
}
