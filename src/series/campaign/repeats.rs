//! Learns which choices lead to a finding that is known, so that later runs can avoid them.

use std::collections::{BTreeMap, BTreeSet};

use super::is_decided;
use crate::series::record::Record;
use crate::series::spec::{RunSpec, Schedule};
use crate::verdict::Symptom;

/// Two choices are avoided if they have led to one symptom this often, and in most of their runs.
const SIGHTINGS_MIN: u32 = 4;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Choice {
    Workload(Option<String>),
    Nodes(Option<usize>),
    Setting { name: String, value: String },
    Family(&'static str),
}

#[derive(Default)]
struct Outcomes {
    runs: u32,
    symptoms: BTreeMap<Symptom, u32>,
}

/// By each pair of choices. A choice also forms a pair with itself.
#[derive(Default)]
pub struct Repeats(BTreeMap<[Choice; 2], Outcomes>);

fn pairs(spec: &RunSpec) -> Vec<[Choice; 2]> {
    let mut all = BTreeSet::from([
        Choice::Workload(spec.workload.clone()),
        Choice::Nodes(spec.nodes),
    ]);
    all.extend(spec.options.iter().map(|(name, value)| Choice::Setting {
        name: name.clone(),
        value: value.clone(),
    }));
    if let Some(Schedule::Entries(script)) = &spec.schedule {
        all.extend(
            script
                .entries
                .iter()
                .map(|it| Choice::Family(it.request.family())),
        );
    }
    let with_later = |a: &Choice| Vec::from_iter(all.range(a..).map(|b| [a.clone(), b.clone()]));
    // Without a fault in the pair, too much else would be given up.
    let pairs = all.iter().flat_map(with_later);
    pairs
        .filter(|[_, last]| matches!(last, Choice::Family(_)))
        .collect()
}

impl Repeats {
    /// A run whose findings do not fail the campaign counts twice.
    pub fn learn(&mut self, spec: &RunSpec, run: &Record, is_excused: bool) {
        let weight = 1 + u32::from(is_excused);
        for pair in pairs(spec).into_iter().filter(|_| is_decided(run)) {
            let outcomes = self.0.entry(pair).or_default();
            outcomes.runs += weight;
            if let Some(main) = run.symptoms().into_iter().next() {
                *outcomes.symptoms.entry(main).or_default() += weight;
            }
        }
    }

    /// Whether such a run would most likely end in a finding that is known.
    pub fn is_foregone(&self, spec: &RunSpec) -> bool {
        let known = pairs(spec).into_iter().filter_map(|pair| self.0.get(&pair));
        known.into_iter().any(|it| {
            let most = it.symptoms.values().copied().max().unwrap_or_default();
            most >= SIGHTINGS_MIN && 2 * most > it.runs
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::series::record::tests::record;
    use crate::verdict::Exit;

    fn spec(schedule: &str) -> RunSpec {
        RunSpec {
            schedule: Some(Schedule::Entries(schedule.parse().unwrap())),
            ..RunSpec::default()
        }
    }

    #[test]
    fn two_faults_that_fail_only_together_are_kept_apart() {
        let mut repeats = Repeats::default();
        for _ in 0..SIGHTINGS_MIN {
            assert!(!repeats.is_foregone(&spec("kill; clock")));
            repeats.learn(
                &spec("kill; clock"),
                &record(Exit::Safety, &["lost"]),
                false,
            );
            repeats.learn(&spec("kill; pause"), &record(Exit::Valid, &[]), false);
            repeats.learn(&spec("clock"), &record(Exit::Valid, &[]), false);
        }
        assert!(repeats.is_foregone(&spec("clock; pause; kill")));
        assert!(!repeats.is_foregone(&spec("kill; partition")));
    }
}
