//! Takes from a failed run the key groups that may have caused its failure, and their faults.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use faultbench_checkers::dumps::GROUP;
use faultbench_workloads::grammar::{Alternative, GrammarCall, Group, Operation};

use super::candidates::{Candidate, Step, size};
use super::setup::{Event, Setup};
use crate::faults::selector::NodeSelector;
use crate::plan::schedule::PlannedFault;
use crate::plan::{Plan, Setting, edit};
use crate::series::shrink::recorded::Recorded;
use crate::text::names::{Name, intern};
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
    /// The grammar's admin actions that have no arguments to draw, such as a compaction.
    pub(super) admin: Vec<GrammarCall>,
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
            admin: fixed_admin_actions(&recorded.plan.setting),
            stress: stress(&recorded.plan.setting),
        }
    }

    /// The few events that most failures need: the steps of the clock, and the last restart.
    pub(super) fn guesses(&self) -> [Vec<Event>; 3] {
        let all = &self.setup.events;
        let is_clock = |it: &&Event| matches!(it, Event::Call(step) if step.operation().is_none());
        let mut usual = Vec::from_iter(all.iter().filter(is_clock).cloned());
        let mut compacting = Vec::new();
        if let Some((planned, span)) = self.last_restart() {
            // The writes of the other groups may have set off a compaction before the restart.
            let before_restart = |call: &GrammarCall| Step {
                at_ns: span.start,
                call: call.clone(),
            };
            compacting.extend(self.admin.iter().map(before_restart).map(Event::Call));
            usual.insert(0, Event::Fault(planned.clone(), span));
        }
        compacting.extend(usual.clone());
        [usual, Vec::new(), compacting]
    }

    fn last_restart(&self) -> Option<(&PlannedFault, Range<i64>)> {
        let all = &self.setup.events;
        let (planned, span) = all.iter().rev().find_map(|it| match it {
            Event::Fault(it, span) if it.fault.effects().restarts() => Some((it, span)),
            _ => None,
        })?;
        match self.suspects.iter().flatten().map(|it| it.at_ns).max() {
            // It takes the place of the restart in the post-recovery check, which is slow.
            Some(ns) if all.contains(&Event::PostRecoveryCheck) => Some((planned, ns..ns)),
            _ => Some((planned, span.clone())),
        }
    }
}

fn fixed_admin_actions(setting: &Setting) -> Vec<GrammarCall> {
    let mut actions = Vec::new();
    for alternative in setting.grammar().iter().flat_map(|it| &it.admin) {
        let (Alternative::Text(text) | Alternative::Table { text, .. }) = alternative;
        if !text.contains(['{', '}']) {
            actions.push(GrammarCall::Admin(Operation {
                name: intern(text),
                text: text.clone(),
                ..Operation::default()
            }));
        }
    }
    actions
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
