//! Takes from a failed run the key groups that may have caused its failure, and their faults.

use std::collections::{BTreeMap, BTreeSet};

use faultbench_checkers::dumps::GROUP;
use faultbench_workloads::grammar::{GrammarCall, Group};

use super::candidates::{Candidate, Step, size};
use super::setup::{Event, Setup};
use crate::faults::selector::NodeSelector;
use crate::plan::schedule::PlannedFault;
use crate::plan::{Plan, Setting, edit};
use crate::series::shrink::recorded::Recorded;
use crate::text::names::Name;
use crate::topology::node::NodeId;

pub struct Start {
    /// With all events before the failure.
    pub(super) setup: Setup,
    /// The group that has failed, or else those with a call of unknown outcome.
    pub(super) suspects: Vec<Candidate>,
    /// If the failure names no group, all the others.
    pub(super) others: Vec<Candidate>,
    pub(super) names: BTreeSet<Name>,
    /// The target options that have a stress value, in place of a default that promises as much.
    pub(super) stress: Vec<String>,
}

impl Start {
    /// The failure has shown by `end_ns`, in this group if it is known.
    pub fn of(recorded: &Recorded, group: Option<Group>, end_ns: i64) -> Start {
        let mut events = faults(recorded, end_ns);
        let mut groups = BTreeMap::<Group, Candidate>::new();
        let (mut suspects, mut names) = (BTreeSet::from_iter(group), BTreeSet::new());
        let mut node = None;
        for made in recorded.of_grammar.iter().filter(|it| it.at_ns <= end_ns) {
            let step = Step {
                at_ns: made.at_ns,
                call: made.call.clone(),
            };
            names.extend(
                step.operation()
                    .filter(|it| !it.text.contains('\n'))
                    .map(|it| it.name),
            );
            let is_shared =
                matches!(&made.call, GrammarCall::Admin(it) if !it.text.contains(GROUP));
            let Some(own) = made.call.group().filter(|_| !is_shared) else {
                events.push(Event::Call(step));
                continue;
            };
            if group.is_none_or(|it| it == own) {
                groups.entry(own).or_default().push(step);
                suspects.extend(made.is_unknown.then_some(own));
                node = node.or(suspects.contains(&own).then_some(made.node));
            }
        }
        let has_check = recorded.plan.setting.sequel && recorded.check_begin <= end_ns;
        events.extend(has_check.then_some(Event::PostRecoveryCheck));
        let mut suspects = Vec::from_iter(suspects.iter().filter_map(|it| groups.remove(it)));
        let mut others = Vec::from_iter(groups.into_values());
        suspects.extend(group.is_none().then(Vec::new));
        for all in [&mut suspects, &mut others] {
            all.sort_by_cached_key(|it| size(it));
        }
        let base: Plan = edit::with_ops(&recorded.plan, &[]);
        let node = node.unwrap_or(NodeId(0));
        let setup = Setup {
            base,
            events,
            node,
            gap_ms: u64::MAX,
            end_ns,
        };
        Start {
            setup,
            suspects,
            others,
            names,
            stress: stress(&recorded.plan.setting),
        }
    }

    /// The few events that most failures need: the steps of the clock, and the last restart.
    pub(super) fn guesses(&self) -> Vec<Vec<Event>> {
        let all = &self.setup.events;
        let is_clock = |it: &&Event| matches!(it, Event::Call(step) if step.operation().is_none());
        let restart = all.iter().rev().find_map(|it| match it {
            Event::Fault(planned, span) if planned.fault.effects().restarts() => {
                // It takes the place of the restart in the post-recovery check, which is slow.
                let last = self.suspects.iter().flatten().map(|it| it.at_ns).max();
                let last = last.filter(|_| all.contains(&Event::PostRecoveryCheck));
                Some(Event::Fault(
                    planned.clone(),
                    last.map_or(span.clone(), |ns| ns..ns),
                ))
            }
            _ => None,
        });
        let restart = Vec::from_iter(restart);
        let with_clock = restart
            .iter()
            .chain(all.iter().filter(is_clock))
            .cloned()
            .collect();
        vec![Vec::new(), restart, with_clock]
    }
}

fn stress(setting: &Setting) -> Vec<String> {
    let mut all = crate::targets::describe(&setting.target)
        .map(|it| it.options)
        .unwrap_or_default();
    all.retain(|name, option| {
        setting
            .options
            .get(name)
            .is_some_and(|it| option.stress.contains(it))
            && !option.weak.contains(&option.default)
            && option.survives.is_empty()
    });
    all.into_keys().collect()
}

/// A trigger would fire elsewhere among fewer calls, so its fault gets the time that it had.
fn faults(recorded: &Recorded, end_ns: i64) -> Vec<Event> {
    let all = recorded.plan.faults.iter().zip(&recorded.in_place);
    let events = all.filter_map(|(planned, span)| {
        let fault = &planned.fault;
        if planned.is_at_start_up() || fault.effects().is_after_the_run() {
            return Some(Event::Untimed(planned.clone()));
        }
        let needs_trigger =
            fault.action.on_request().is_some() || *fault.on.inner() == NodeSelector::Same;
        let timed = PlannedFault {
            when: None,
            ..planned.clone()
        };
        (span.start <= end_ns && !needs_trigger).then(|| Event::Fault(timed, span.clone()))
    });
    events.collect()
}
