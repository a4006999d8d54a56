//! Holds a store to the `failover-time` of its target file.

use std::ops::Range;
use std::time::Duration;

use super::results::Results;
use super::symptom::Shown;
use super::{Cause, Symptom, VerdictInputs};
use crate::faults::effects::{Members, Process};
use crate::plan::Setting;
use crate::runner::faults::{FaultRecord, Silence};

/// A fault under which a connected majority has served nothing for too long.
pub(crate) struct MissedFailover<'a> {
    fault: &'a FaultRecord,
    pub silence: &'a Silence,
    /// The part of the silence that no other fault explains.
    length: Duration,
}

/// The time after which clients have noticed a failover that takes so long.
pub(crate) fn noticed_ms(failover_ms: u64) -> u64 {
    failover_ms * 6 / 5 + 300
}

pub(super) fn missed<'a>(findings: &VerdictInputs<'a>) -> Option<MissedFailover<'a>> {
    MissedFailover::among(&findings.facts?.faults, findings.setting?)
}

/// When the outage had shown, if it is what makes the run `not live`.
pub(crate) fn shown(results: &Results, injections: &[Range<i64>]) -> Option<Shown> {
    if results.verdict.liveness.cause != Some(Cause::NoFailover) {
        return None;
    }
    let end_ns = MissedFailover::among(&results.faults, &results.setting)?
        .silence
        .end_ns;
    Some(Shown::noticed(Symptom::NoRecovery, end_ns, injections))
}

impl<'a> MissedFailover<'a> {
    /// The first that an overloaded machine does not explain, or else the first.
    pub fn among(faults: &'a [FaultRecord], setting: &Setting) -> Option<MissedFailover<'a>> {
        // The promise is about the usual members, on the usual network.
        let is_usual = setting.evidence().measures_service
            && setting.network.are_none()
            && (faults.iter()).all(|it| it.effects().members == Members::Unchanged);
        let observed = faults.iter().filter(|it| is_usual && it.observed());
        let missed = observed.filter_map(|it| MissedFailover::of(it, faults, setting));
        missed.min_by_key(|it| it.silence.overload.is_some())
    }

    fn of(fault: &'a FaultRecord, all: &[FaultRecord], setting: &Setting) -> Option<Self> {
        let silence = fault.silence.as_ref()?;
        let is_earlier = |it: &&FaultRecord| {
            it.id != fault.id
                && it.begin_ns.is_some_and(|ns| ns < silence.end_ns)
                && !it.effects().is_after_the_run()
        };
        let mut begin_ns = silence.begin_ns;
        for other in all.iter().filter(is_earlier) {
            let does = other.effects();
            let is_away = |it| fault.stopped.contains(it) || fault.minority_side.contains(it);
            let has_hit_the_rest = !other.nodes.iter().all(is_away);
            if has_hit_the_rest && (does.can_destroy_node() || does.process == Process::MayExit) {
                return None;
            }
            let aftermath_ms = match has_hit_the_rest && does.restarts() {
                true => setting.recovery_deadline_ms,
                false => silence.failover_ms,
            };
            begin_ns = begin_ns.max(other.end_ns? + aftermath_ms as i64 * 1_000_000);
        }
        let length = Duration::from_nanos((silence.end_ns - begin_ns).try_into().ok()?);
        if length <= Duration::from_millis(noticed_ms(silence.failover_ms)) {
            return None;
        }
        Some(MissedFailover {
            fault,
            silence,
            length,
        })
    }

    pub fn problem(&self) -> String {
        format!(
            "nothing was served for {:.1} s during fault {} ({}), although a majority of nodes was \
             connected, and the target file's `failover-time` is {:?}",
            self.length.as_secs_f64(),
            self.fault.id,
            self.fault.what,
            Duration::from_millis(self.silence.failover_ms)
        )
    }
}

#[cfg(test)]
mod tests {
    use faultbench_checkers::check::report::Report;

    use super::*;
    use crate::plan::tests::setting;
    use crate::topology::node::NodeId;
    use crate::verdict::tests::{fault_between, good_facts};
    use crate::verdict::{Exit, judge};

    const SECOND: i64 = 1_000_000_000;

    /// n1 is cut off from 100 s on, and the store has promised to fail over in a second.
    fn exit(silent_ms: i64, overload: Option<&str>, other: Option<FaultRecord>) -> Exit {
        let mut facts = good_facts();
        facts.faults = Vec::from_iter(other);
        facts.faults.push(FaultRecord {
            id: 2,
            minority_side: vec![NodeId(0)],
            silence: Some(Silence {
                begin_ns: 100 * SECOND,
                end_ns: 100 * SECOND + silent_ms * 1_000_000,
                failover_ms: 1000,
                is_total: false,
                overload: overload.map(str::to_owned),
            }),
            ..fault_between(100 * SECOND, 110 * SECOND)
        });
        let setting = Setting {
            nemesis: Vec::new(),
            recovery_deadline_ms: 20_000,
            ..setting()
        };
        let findings = VerdictInputs {
            report: Some(&Report::new("bank", "")),
            ok_ops: 1,
            facts: Some(&facts),
            setting: Some(&setting),
            ..VerdictInputs::default()
        };
        judge(&findings).exit()
    }

    #[test]
    fn a_store_that_misses_its_failover_time_is_not_live() {
        assert_eq!(exit(1200, None, None), Exit::Valid);
        assert_eq!(exit(4000, None, None), Exit::Liveness);
        assert_eq!(exit(4000, Some("n2 waited"), None), Exit::Unknown);
    }

    #[test]
    fn the_aftermath_of_another_fault_does_not_count() {
        for (family, node, end_s, expected) in [
            ("pause", 1, 95, Exit::Liveness),
            ("pause", 1, 103, Exit::Valid),
            ("kill", 0, 95, Exit::Liveness),
            ("kill", 1, 95, Exit::Valid),
            ("kill", 1, 70, Exit::Liveness),
            ("corrupt-file", 1, 70, Exit::Valid),
        ] {
            let other = FaultRecord {
                family,
                nodes: vec![NodeId(node)],
                ..fault_between(60 * SECOND, end_s * SECOND)
            };
            assert_eq!(exit(4000, None, Some(other)), expected, "{family} {end_s}");
        }
    }
}
