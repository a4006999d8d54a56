//! The weaker promise that a run with a violation may still keep.

use faultbench_checkers::consistency::{Model, ModelSet, weaker_or_equal};
use faultbench_workloads::eventual::Eventual;

use super::Exit;
use super::explanation::Explanation;
use super::results::Results;

/// The titles of the findings that a lagging replica causes.
const OF_LAG: [&str; 3] = ["Stale read", "Missing key", "Deleted key came back"];

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Weaker {
    /// No acknowledged write is lost, and the replicas converge.
    StaleReads,
    /// Each model that holds, also those that another one implies.
    Models { workload: String, models: ModelSet },
}

impl Weaker {
    pub fn of(results: &Results) -> Option<Weaker> {
        let (setting, report) = (&results.setting, results.report.as_ref()?);
        if results.verdict.exit() != Exit::Safety {
            return None;
        }
        let title = Explanation::bare(report.findings.first()?).title;
        if Eventual::instead_of(&setting.workload).is_some()
            && setting.custom_workload.is_none()
            && setting.model.is_none()
            && OF_LAG.contains(&title.as_str())
        {
            return Some(Weaker::StaleReads);
        }
        let standing = report.figures.get("strongest_standing")?.as_array()?;
        let standing = standing
            .iter()
            .filter_map(|name| Model::from_name(name.as_str()?));
        Some(Weaker::Models {
            workload: setting.workload.clone(),
            models: standing.map(weaker_or_equal).reduce(ModelSet::or)?,
        })
    }

    /// The line of a target file that promises this and no more.
    pub fn line(&self) -> String {
        match self {
            Weaker::StaleReads => "stale-reads = true".to_owned(),
            Weaker::Models { workload, models } => {
                format!("promises.{workload} = {:?}", strongest_names(*models))
            }
        }
    }
}

pub(crate) fn strongest_names(models: ModelSet) -> Vec<String> {
    let strongest = models.strongest().into_iter();
    strongest.map(|model| model.name().to_owned()).collect()
}

/// Advice for a user's own store whose read was stale before the first fault or restart.
pub(crate) fn advice(results: &Results) -> Option<String> {
    let weaker = Weaker::of(results)?;
    let shown_ns = results.report.as_ref()?.findings.first()?.time?;
    let starts = results.faults.iter().filter_map(|fault| fault.begin_ns);
    let mut starts = starts.chain(results.restarted_ns);
    if weaker != Weaker::StaleReads
        || starts.any(|begin_ns| begin_ns <= shown_ns)
        || crate::targets::is_built_in(&results.setting.target)
        || !results.setting.consistency.is_empty()
    {
        return None;
    }
    Some(format!(
        "this needed no fault. If the store's reads may lag, add `{}` to the target file",
        weaker.line()
    ))
}
