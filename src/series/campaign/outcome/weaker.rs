//! A store that fails without any fault would fail every run, and hide what its faults do. So the
//! search goes on under the strongest promise that such runs have left standing.

use std::collections::BTreeMap;

use faultbench_checkers::consistency::ModelSet;
use faultbench_checkers::eventual;
use faultbench_workloads::eventual::Eventual;

use crate::series::campaign::Campaign;
use crate::series::judge::Standing;
use crate::series::spec::RunSpec;
use crate::targets::description::Description;
use crate::verdict::weaker::{Weaker, strongest_names};

impl Campaign {
    fn weaker_promises(&self) -> Vec<Weaker> {
        let mut sightings = Vec::from_iter(&self.judgement.sightings);
        sightings.retain(|sighting| {
            sighting.standing == Standing::Counts
                && sighting.cause.is_none()
                && sighting.failure.after.is_empty()
                && sighting.is_main(&self.evidence)
        });
        let mut all = Vec::new();
        let mut standing = BTreeMap::<&String, ModelSet>::new();
        for sighting in sightings {
            match &self.accounts[sighting.run].weaker {
                Some(Weaker::StaleReads) => all = vec![Weaker::StaleReads],
                Some(Weaker::Models { workload, models }) => {
                    let common = standing.entry(workload).or_insert(*models);
                    *common = common.and(*models);
                }
                None => {}
            }
        }
        standing.retain(|workload, models| {
            !models.is_empty() && (all.is_empty() || Eventual::instead_of(workload).is_none())
        });
        all.extend(
            standing
                .into_iter()
                .map(|(workload, models)| Weaker::Models {
                    workload: workload.clone(),
                    models,
                }),
        );
        all
    }

    /// The options of a run under the promise that still holds. `None` if they can stay.
    pub(crate) fn weakened(&self, spec: &RunSpec, target: &Description) -> Option<RunSpec> {
        let own = spec.workload.as_ref()?;
        let mut promises = self.weaker_promises().into_iter();
        promises.find_map(|weaker| match weaker {
            Weaker::StaleReads if target.can_allow_stale_reads(own) => Some(RunSpec {
                model: Some(eventual::NAME.to_owned()),
                consistency: Vec::new(),
                ..spec.clone()
            }),
            // An option's own promise may be weaker still.
            Weaker::Models { workload, models }
                if workload == *own && spec.consistency.is_empty() =>
            {
                Some(RunSpec {
                    consistency: strongest_names(models),
                    ..spec.clone()
                })
            }
            _ => None,
        })
    }

    pub(super) fn note_weaker_promises(&mut self) {
        for weaker in self.weaker_promises() {
            let checked = match &weaker {
                Weaker::StaleReads => "Reads were stale without any fault, so the search went on \
                     to check only that no acknowledged write is lost and that replicas converge"
                    .to_owned(),
                Weaker::Models { workload, models } => format!(
                    "The workload {workload} failed without any fault, so the search went on to \
                     check only {}",
                    strongest_names(*models).join(" and ")
                ),
            };
            let line = weaker.line();
            let note =
                format!("{checked}. To accept that, put this into the target file:\n  {line}");
            self.notes.insert(note);
        }
    }
}
