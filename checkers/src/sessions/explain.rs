//! Builds findings about the units (operations or transactions) of sessions.

use serde_json::Value as Json;

use super::history::{SessionHistory, UnitId};
use crate::check::report::Finding;
use crate::check::words::Moment;

/// A finding that refers to units instead of history indices.
#[derive(Debug)]
pub(crate) struct Explanation {
    pub anomaly: &'static str,
    pub title: &'static str,
    pub summary: String,
    pub proof: Vec<String>,
    /// The units that returned a wrong result.
    pub wrong: Vec<UnitId>,
    /// The units involved. The finding uses the timestamp of the last unit.
    pub units: Vec<UnitId>,
    pub details: Json,
}

impl<D> SessionHistory<D> {
    /// Formats a unit as `process 3`.
    pub(crate) fn who(&self, unit: UnitId) -> String {
        format!("process {}", self.processes[self.session_of(unit) as usize])
    }

    /// Formats a unit as `process 3 (at 0.012 s)`, to distinguish units of the same process.
    pub(crate) fn who_and_when(&self, unit: UnitId) -> String {
        format!("{} ({})", self.who(unit), Moment::from(self.span(unit)))
    }

    pub(crate) fn finding(&self, explanation: Explanation) -> Finding {
        let mut ops: Vec<u64> = Vec::new();
        for unit in &explanation.units {
            let completed = self.span(*unit).completed;
            if !ops.contains(&completed) {
                ops.push(completed);
            }
        }
        let last = explanation.wrong.iter().chain(explanation.units.last());
        Finding {
            anomaly: explanation.anomaly,
            summary: explanation.summary,
            ops,
            time: last.filter_map(|unit| self.span(*unit).time).max(),
            details: explanation.details,
        }
        .with_title(explanation.title)
        .with_proof(&explanation.proof)
        .with_wrong(
            explanation
                .wrong
                .iter()
                .map(|unit| self.span(*unit).completed),
        )
    }
}
