//! Decides what each reference instance gets, and how it differs from the others.
//!
//! Further instances differ on purpose in their pace, their directory, their number of dumps, the
//! unrelated writes that come first, and the node that gets the requests.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use faultbench_checkers::dumps::{self, Dumps, INSTANCES_MIN, Position, Suspect};
use faultbench_workloads::grammar::{Group, Operation};

use crate::plan::Setting;
use crate::runner::groups::Made;
use crate::targets;

const INSTANCES_MAX: usize = 22;
/// A sample of the groups has about this many operations.
const SAMPLED_OPERATIONS: usize = 1_500;
const REFUSALS_MAX: usize = 200;
/// After this time, instances are started only for differences that have had too few. A shrunk
/// plan, whose difference is already known, gets no others at all.
const LEARNING_TIME: Duration = Duration::from_secs(3);
/// A time in whole seconds changes during this pause.
pub(super) const TIME_PAUSE: Duration = Duration::from_millis(1100);
const LATE_OPERATIONS_MAX: usize = 3;
const LIFETIME_PAUSE_MAX: Duration = Duration::from_secs(10);
const UNRELATED_GROUPS_MAX: usize = 7;
const PACES: [Duration; 3] = [Duration::ZERO, Duration::from_millis(1), Duration::ZERO];

#[derive(Default)]
pub(super) struct Task {
    /// Each with the position at which its replay may end early.
    pub groups: BTreeMap<Group, Option<Position>>,
    /// The number of other groups that come first, and use up ids and revisions.
    pub unrelated_groups: usize,
    /// The pause before each operation.
    pub pace: Duration,
    /// So many of the last operations of each group that ends early come after a [`TIME_PAUSE`].
    pub late_operations: usize,
    /// The nodes' directories have other paths than usual.
    pub is_elsewhere: bool,
    pub dumps_after_each: bool,
    /// If set, each group's last dump is repeated after operations on another group and this pause.
    pub pause_before_repeat: Option<Duration>,
    pub has_lifetimes: bool,
    /// The instance also gets [new groups](super::unrelated) from the grammar.
    pub draws_groups: bool,
    /// The instance has the run's size. The operations go to its last node, and the others repeat
    /// each group's last dump.
    pub uses_all_nodes: bool,
    pub refused: BTreeMap<Group, Vec<Refused>>,
}

/// An operation that had no effect in the run, and is sent again.
pub(super) struct Refused {
    /// The index of its completion in the history.
    pub index: u64,
    pub position: Position,
    pub operation: Operation,
}

pub(super) struct Tasks<'a> {
    /// That of the run.
    setting: &'a Setting,
    made: &'a Made,
    /// A crash state may follow any operation, so each needs a dump.
    has_crash_states: bool,
    is_sampled: bool,
    /// The errors, clocks and nodes of a built-in target are known to behave as its grammar says.
    is_known: bool,
    given: usize,
    has_tried_refusals: bool,
    has_tried_lifetimes: bool,
    has_drawn_groups: bool,
    learning_since: Option<Instant>,
    tried_on_all_nodes: BTreeSet<(String, Position)>,
}

fn groups_of(suspects: &[Suspect]) -> BTreeMap<Group, Option<Position>> {
    let entry = |suspect: &Suspect| Some((Group::from_name(&suspect.group)?, Some(suspect.until)));
    // A group has one suspect at most.
    suspects.iter().filter_map(entry).collect()
}

impl<'a> Tasks<'a> {
    /// Between bursts, each group is compared with itself across every fault, so a sample is
    /// enough. That does not hold for another build.
    pub fn new(
        setting: &'a Setting,
        made: &'a Made,
        has_crash_states: bool,
        are_faults_between_bursts: bool,
    ) -> Tasks<'a> {
        Tasks {
            setting,
            made,
            has_crash_states,
            is_sampled: are_faults_between_bursts
                && setting.origin.is_none()
                && setting.references.is_empty(),
            is_known: targets::is_built_in(&setting.target),
            given: 0,
            has_tried_refusals: false,
            has_tried_lifetimes: false,
            has_drawn_groups: false,
            learning_since: None,
            tried_on_all_nodes: BTreeSet::new(),
        }
    }

    /// `checker` has seen the run, and the instances so far.
    pub fn next(&mut self, checker: &Dumps) -> Option<Task> {
        let number = self.given;
        let task = if number < if self.has_crash_states { INSTANCES_MIN } else { 1 } {
            self.of_all_groups()
        } else {
            // Noise hides the differences that may come from lifetimes, so those are last.
            let suspects = checker.suspects();
            let task = self
                .of_refusals(checker)
                .unwrap_or_else(|| self.of_suspects(suspects.clone()));
            let is_among_last = |count| task.groups.is_empty() || number + count >= INSTANCES_MAX;
            is_among_last(2)
                .then(|| self.of_few_groups(checker, &suspects))
                .flatten()
                .or_else(|| is_among_last(1).then(|| self.of_lifetimes(checker, &suspects))?)
                .unwrap_or(task)
        };
        self.given += 1;
        (number < INSTANCES_MAX && !task.groups.is_empty()).then_some(Task {
            unrelated_groups: 1 + number % UNRELATED_GROUPS_MAX,
            dumps_after_each: self.has_crash_states || task.dumps_after_each,
            is_elsewhere: !self.is_known && number % 2 == 1,
            ..task
        })
    }

    fn pause(&self, lets_time_pass: bool) -> Duration {
        let stands_still = self.is_known && !self.made.held_ns.is_empty();
        if lets_time_pass && !stands_still { TIME_PAUSE } else { Duration::ZERO }
    }

    /// A sample always has the groups with an operation of unknown outcome.
    fn of_all_groups(&self) -> Task {
        let groups = &self.made.groups;
        let operations: usize = groups.values().map(|group| group.answered.len()).sum();
        let step = if self.is_sampled { operations.div_ceil(SAMPLED_OPERATIONS).max(1) } else { 1 };
        // The kind of a group depends on its number, which an odd step does not follow.
        let all = groups.iter().enumerate();
        let sample = all.filter(|(at, (_, made))| at % (step | 1) == 0 || made.unknown.is_some());
        Task {
            groups: sample.map(|(_, (group, _))| (*group, None)).collect(),
            pause_before_repeat: (self.given > 0).then(|| self.pause(self.given == 1)),
            ..Task::default()
        }
    }

    /// Shows whether errors that were taken for temporary ones also come without faults.
    fn of_refusals(&mut self, checker: &Dumps) -> Option<Task> {
        if self.is_known || std::mem::replace(&mut self.has_tried_refusals, true) {
            return None;
        }
        let (mut task, all) = (Task::default(), checker.refusals());
        for (index, refusal) in all.iter().step_by(all.len() / REFUSALS_MAX + 1) {
            let group = Group::from_name(&refusal.group)?;
            let mut refused = self
                .made
                .groups
                .get(&group)
                .into_iter()
                .flat_map(|made| &made.refused);
            let found = refused.find(|(position, operation)| {
                position.operations == refusal.operations && operation.sent == refusal.text
            });
            if let Some((position, operation)) = found.cloned() {
                task.groups.insert(group, Some(position));
                let index = *index;
                task.refused.entry(group).or_default().push(Refused {
                    index,
                    position,
                    operation,
                });
            }
        }
        Some(task).filter(|task| !task.groups.is_empty())
    }

    /// Shows what a field that differs holds, if the run has too few groups for that. A shrunk plan
    /// has kept enough of them to show its own bug.
    fn of_few_groups(&mut self, checker: &Dumps, suspects: &[Suspect]) -> Option<Task> {
        if self.is_known || self.has_drawn_groups {
            return None;
        }
        let mut lacking = suspects.to_vec();
        lacking.retain(|suspect| suspect.lacks_groups);
        let mut groups = groups_of(&lacking);
        let is_shrunk = self.setting.origin.is_some();
        if suspects.is_empty() && !is_shrunk && checker.has_learned_from_few_groups() {
            groups.extend(self.made.groups.keys().map(|group| (*group, None)));
        }
        self.has_drawn_groups = !groups.is_empty();
        self.has_drawn_groups.then(|| Task {
            groups,
            draws_groups: true,
            ..Task::default()
        })
    }

    /// Shows whether data expires in real time, also if the wall clock stands still.
    fn of_lifetimes(&mut self, checker: &Dumps, suspects: &[Suspect]) -> Option<Task> {
        let is_settled = self.is_known || self.setting.origin.is_some();
        if is_settled
            || suspects.is_empty()
            || std::mem::replace(&mut self.has_tried_lifetimes, true)
        {
            return None;
        }
        let (mut groups, mut pause) = (BTreeMap::new(), None);
        if self.made.held_ns.is_empty() {
            for wait in checker.waits() {
                groups.insert(Group::from_name(&wait.group)?, Some(wait.until));
                pause = pause.max(Some(wait.time + TIME_PAUSE));
            }
        }
        for suspect in suspects {
            let group = Group::from_name(&suspect.group)?;
            if let Some(own) = self.pause_with_held_clocks(group) {
                groups.insert(group, Some(suspect.until));
                pause = pause.max(Some(own));
            }
        }
        Some(Task {
            groups,
            pause_before_repeat: Some(pause?),
            has_lifetimes: true,
            ..Task::default()
        })
    }

    /// `None` unless the clocks were held, and the group has a lifetime.
    fn pause_with_held_clocks(&self, group: Group) -> Option<Duration> {
        let held_ns = &self.made.held_ns;
        let stepped = Duration::from_nanos(held_ns.last()?.abs_diff(held_ns[0]));
        let load = Duration::from_millis(self.setting.time_limit_ms);
        let mut answered = self.made.groups.get(&group)?.answered.iter();
        answered
            .any(|(_, own)| own.needs_clock || dumps::given_lifetime(&own.text).is_some())
            .then(|| stepped.max(load).clamp(TIME_PAUSE, LIFETIME_PAUSE_MAX))
    }

    /// A flag or an order may follow from the seconds in which the operations came.
    fn late_operations(&self, suspects: &[Suspect]) -> usize {
        let timed = suspects
            .iter()
            .filter(|suspect| suspect.may_be_time && suspect.instances == 2);
        let counts = timed.map(|suspect| {
            let before = suspect.until.operations.saturating_sub(1);
            let of_user = if self.is_known { 0 } else { before.min(LATE_OPERATIONS_MAX) };
            of_user.max(usize::from(suspect.is_in_response))
        });
        counts
            .max()
            .filter(|_| !self.pause(true).is_zero())
            .unwrap_or(0)
    }

    fn of_suspects(&mut self, mut suspects: Vec<Suspect>) -> Task {
        let since = *self.learning_since.get_or_insert_with(Instant::now);
        let has_time = since.elapsed() < LEARNING_TIME && self.setting.origin.is_none();
        let may_depend_on_node = !self.is_known && self.setting.topology().servers().count() > 1;
        let place = |suspect: &Suspect| (suspect.group.clone(), suspect.until);
        let lacks_nodes = |suspect: &Suspect| {
            may_depend_on_node && !self.tried_on_all_nodes.contains(&place(suspect))
        };
        suspects.retain(|suspect| {
            suspect.may_be_chance && (has_time || !suspect.is_certain || lacks_nodes(suspect))
        });
        // A small instance costs less, and explains most differences.
        let uses_all_nodes = suspects
            .iter()
            .any(|suspect| suspect.instances > 1 && lacks_nodes(suspect));
        if uses_all_nodes {
            self.tried_on_all_nodes.extend(suspects.iter().map(place));
        }
        let lets_time_pass = suspects
            .iter()
            .any(|suspect| suspect.may_be_time && suspect.instances == 1);
        Task {
            groups: groups_of(&suspects),
            pace: PACES[self.given % PACES.len()],
            pause_before_repeat: Some(self.pause(lets_time_pass)),
            late_operations: self.late_operations(&suspects),
            // A store may count its reads.
            dumps_after_each: !self.is_known
                && suspects
                    .iter()
                    .any(|suspect| suspect.may_be_time && suspect.instances == 3),
            uses_all_nodes,
            ..Task::default()
        }
    }
}
