//! Divides the time limit among the search, its contrast runs and shrinking.

use super::Search;
use crate::verdict::Exit;

/// After the first finding, this share of the time limit is reserved for shrinking.
pub const SHRINKING_SHARE: f64 = 0.2;
/// A run that fails may take much longer than planned. Its contrast run can begin this many
/// seconds after the time limit, since the campaign could not pass without it.
const OVERTIME_S_MAX: f64 = 60.0;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum TimeLeft {
    None,
    /// Only for the contrast runs that the verdict depends on.
    Overtime,
    /// For a run, but not for its contrast run too.
    OneRun,
    Enough,
}

impl Search<'_> {
    pub(super) fn will_shrink(&self) -> bool {
        self.of.shrinks && self.of.campaign.findings.has_promised()
    }

    pub(super) fn after_s(&self) -> f64 {
        self.earlier_s + (self.elapsed)().as_secs_f64()
    }

    /// Negative after the time limit.
    pub(super) fn left_s(&self) -> f64 {
        let share = if self.will_shrink() { 1.0 - SHRINKING_SHARE } else { 1.0 };
        share * self.of.time_limit.as_secs_f64() - (self.elapsed)().as_secs_f64()
    }

    /// Assumes that the next run takes no longer than nine in ten of those that passed.
    pub(super) fn time_left(&self) -> TimeLeft {
        let campaign = &*self.of.campaign;
        let passed = campaign.runs().filter(|run| run.exit() == Exit::Valid);
        let mut times = Vec::from_iter(passed.map(|run| run.seconds));
        times.sort_by(f64::total_cmp);
        let run_s = times.get(times.len() * 9 / 10).copied().unwrap_or_default();
        let overtime_s = if campaign.findings.has_promised() { 0.0 } else { OVERTIME_S_MAX };
        match self.left_s() {
            left_s if left_s > 2.0 * run_s => TimeLeft::Enough,
            left_s if left_s > run_s => TimeLeft::OneRun,
            left_s if left_s > -overtime_s => TimeLeft::Overtime,
            _ => TimeLeft::None,
        }
    }
}
