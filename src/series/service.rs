//! A run's availability statistics, which a gate reports and checks against a case's `minimum`.

use faultbench_checkers::statistics::{Statistics, Undisturbed};
use serde::{Deserialize, Serialize};

use crate::verdict::results::Results;

/// Availability as seen by the clients.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Service {
    /// The share of client time during which clients were served.
    pub served_percent: f64,
    /// The longest period in which no client was served. Only outages during or soon after a fault
    /// count.
    pub longest_outage_ms: f64,
    /// The leaders in chronological order. Empty if the target does not report its leader.
    pub leaders: Vec<String>,
    /// The number of leader changes since the first fault.
    pub failovers: u64,
    /// The number of served operations that were invoked during a fault.
    pub served_under_faults: u64,
    /// Older journals lack this and the next.
    #[serde(default)]
    pub undisturbed: Undisturbed,
    /// The time until all nodes served again after the last fault.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recovery_ms: Option<u64>,
}

impl Service {
    pub fn of(statistics: &Statistics) -> Service {
        let outages = statistics.outages.iter().filter_map(|outages| outages.all);
        let longest = outages.map(|outage| outage.ns()).max().unwrap_or_default();
        let first_fault = statistics.windows.first().map(|window| window.begin);
        let takeovers = statistics.leaders.iter().skip(1);
        let under_faults = statistics.faults.iter();
        Service {
            served_percent: 100.0 * statistics.overall.availability.share(),
            longest_outage_ms: longest as f64 / 1e6,
            leaders: (statistics.leaders.iter())
                .map(|leader| leader.node.clone())
                .collect(),
            failovers: takeovers
                .filter(|leader| first_fault.is_some_and(|begin| begin <= leader.since))
                .count() as u64,
            served_under_faults: under_faults.map(|scope| scope.availability.served).sum(),
            undisturbed: statistics.undisturbed,
            recovery_ms: None,
        }
    }

    pub(crate) fn of_run(results: &Results) -> Option<Service> {
        let statistics = results.statistics.as_ref()?;
        let has_faults = !statistics.windows.is_empty();
        let mut service = Service::of(statistics);
        service.recovery_ms = results.times_ms.recovery.filter(|_| has_faults);
        // A burst may well be more than the store can serve in time.
        if !results.setting.bursts.is_empty() {
            service.undisturbed = Undisturbed::default();
        }
        Some(service)
    }

    /// Formats the statistics: `served 93.1 % of the time, longest outage 1240 ms, led by n3, n1`.
    pub fn text(&self) -> String {
        let mut text = format!(
            "served {:.1} % of the time, longest outage {:.0} ms",
            self.served_percent, self.longest_outage_ms
        );
        if !self.leaders.is_empty() {
            text += &format!(", led by {}", self.leaders.join(", "));
        }
        text
    }
}
