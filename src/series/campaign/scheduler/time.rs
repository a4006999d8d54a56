//! Divides the time limit among the search, its contrast runs and shrinking.

use std::time::Duration;

use super::Search;
use crate::series::Deadline;
use crate::series::campaign::Combination;
use crate::verdict::Exit;

/// If failures cannot be shrunk beside the search, they get this share of the time limit after it.
pub const SHRINKING_SHARE: f64 = 0.2;
/// A run that fails may take much longer than planned, and the verdict needs its reruns. They can
/// go on for this long after the time limit and a tenth of it. The rest of a minute is for ending
/// the runs in progress, and for the report.
const OVERTIME: Duration = Duration::from_secs(45);
/// While the search has other work, it confirms causes only until reruns have this share of its
/// runs' time.
const RERUNS_SHARE_MAX: f64 = 1.0 / 3.0;
/// The same, if the failure in doubt is a lost write or a wrong answer.
const RERUNS_SHARE_FOR_DATA_MAX: f64 = 0.5;
/// The same, once another failure counts. The reruns can then no longer prevent a wrong pass.
const RERUNS_SHARE_AFTER_A_FINDING_MAX: f64 = 0.1;

/// The share of the runs' time for the replays of earlier findings.
const REPLAYS_SHARE_MAX: f64 = 0.2;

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
        self.of.shrinks && self.of.headroom.is_none() && self.has_unshrunk
    }

    pub(super) fn after_s(&self) -> f64 {
        self.earlier_s + (self.elapsed)().as_secs_f64()
    }

    fn time_to_search(&self) -> Duration {
        let share = if self.will_shrink() { 1.0 - SHRINKING_SHARE } else { 1.0 };
        self.of.time_limit.mul_f64(share)
    }

    fn time_with_overtime(&self) -> Duration {
        self.of.time_limit + self.of.time_limit / 10 + OVERTIME
    }

    fn is_overtime_over(&self) -> bool {
        (self.elapsed)() >= self.time_with_overtime()
    }

    pub(super) fn ends(&self) -> Deadline {
        Deadline::ToFinish {
            searches: self.of.started + self.time_to_search(),
            runs: self.of.started + self.time_with_overtime(),
        }
    }

    /// Negative after the time limit.
    pub(super) fn left_s(&self) -> f64 {
        self.time_to_search().as_secs_f64() - (self.elapsed)().as_secs_f64()
    }

    /// Unless a pass depends on these reruns, they never more than double a short time limit.
    pub(super) fn has_time_to_confirm(&self, is_idle: bool) -> bool {
        let runs = self.of.campaign.runs();
        let all_s: f64 = runs.clone().map(|it| it.seconds).sum();
        let reruns_s: f64 = runs
            .filter(|it| it.contrast.is_some())
            .map(|it| it.seconds)
            .sum();
        let is_decided = self.of.campaign.findings.has_promised();
        let is_needed = !is_decided && self.of.campaign.judgement.has_unconfirmed_loss();
        let share_max = match (is_decided, is_needed) {
            (true, _) => RERUNS_SHARE_AFTER_A_FINDING_MAX,
            (false, true) => RERUNS_SHARE_FOR_DATA_MAX,
            (false, false) => RERUNS_SHARE_MAX,
        };
        (is_idle || reruns_s < share_max * all_s)
            && self.time_left() > TimeLeft::None
            && (is_needed || (self.elapsed)() < 2 * self.of.time_limit)
    }

    /// A campaign cannot pass without its replays. If it may still pass, they therefore get all
    /// that they need in the second half of its time.
    pub(super) fn has_time_to_replay(&self) -> bool {
        let campaign = &*self.of.campaign;
        let seconds = |own: &Combination| own.runs.iter().map(|run| run.seconds).sum::<f64>();
        let all = campaign.combinations.iter();
        let replays_s: f64 = all
            .clone()
            .filter(|own| own.replays.is_some())
            .map(seconds)
            .sum();
        let is_replaying = self
            .running
            .iter()
            .any(|run| campaign.combinations[run.at].replays.is_some());
        let is_needed =
            !campaign.findings.has_promised() && 2 * (self.elapsed)() >= self.of.time_limit;
        is_needed || !is_replaying && replays_s <= REPLAYS_SHARE_MAX * all.map(seconds).sum::<f64>()
    }

    /// Assumes that the next run takes no longer than nine in ten of those that passed.
    pub(super) fn time_left(&self) -> TimeLeft {
        let campaign = &*self.of.campaign;
        let passed = campaign.runs().filter(|run| run.exit() == Exit::Valid);
        let mut times = Vec::from_iter(passed.map(|run| run.seconds));
        times.sort_by(f64::total_cmp);
        let run_s = times.get(times.len() * 9 / 10).copied().unwrap_or_default();
        let has_overtime = !campaign.findings.has_promised() && !self.is_overtime_over();
        match self.left_s() {
            left_s if left_s > 2.0 * run_s => TimeLeft::Enough,
            left_s if left_s > run_s => TimeLeft::OneRun,
            left_s if left_s > 0.0 || has_overtime => TimeLeft::Overtime,
            _ => TimeLeft::None,
        }
    }
}
