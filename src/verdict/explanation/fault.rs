//! Describes when a finding occurred relative to the faults. The text never claims a cause.

mod loss;

use faultbench_checkers::check::report::{Basis, Finding};
use faultbench_checkers::history::events::FaultWindow;

use self::loss::Loss;
use super::Context;
use super::operations::{Operation, cell, shortened};
use crate::faults::effects::{Device, Effects};
use crate::runner::faults::FaultRecord;
use crate::topology::node::NodeId;

/// The maximum number of faults to name in one sentence.
const FAULTS_MAX: usize = 3;
/// The maximum length of a fault's description. Recorded histories may have very long ones.
const FAULT_CHARS_MAX: usize = 160;

impl Context<'_> {
    /// Names the most relevant fault, and then the others from the finding's time. Faults after
    /// the finding are irrelevant. Returns `None` if the history lacks faults or timestamps.
    pub(super) fn fault_sentence(
        &self,
        operations: &[Operation],
        finding: &Finding,
    ) -> Option<String> {
        let whole = harm_span(operations, finding)?;
        let loss = Loss::of(finding, operations);
        if let Some(sentence) = loss.and_then(|it| self.after_the_restart(it)) {
            return Some(sentence);
        }
        let restarted = self.restarted_ns.filter(|it| *it <= whole.1);
        let restarted = restarted.map(|it| format!("Before it showed, {}", restart(it)));
        let faults = self.of_faults(operations, finding, loss, whole);
        let sentences = Vec::from_iter(restarted.into_iter().chain(faults));
        Some(sentences.join(" ")).filter(|it| !it.is_empty())
    }

    /// The faults that may have touched the store.
    fn windows(&self) -> impl DoubleEndedIterator<Item = &FaultWindow> + Clone {
        let windows = self.statistics.windows.iter();
        windows.filter(|it| !self.record(it).is_some_and(FaultRecord::had_no_effect))
    }

    fn of_faults(
        &self,
        operations: &[Operation],
        finding: &Finding,
        loss: Option<Loss<'_>>,
        whole: (i64, i64),
    ) -> Option<String> {
        let mut named = Vec::new();
        let suspects = loss.map_or_else(|| operations.to_vec(), Loss::suspects);
        let sentence = loss.and_then(|it| self.before_the_loss(it, &mut named));
        let sentence = sentence.or_else(|| self.during_the_add(operations, finding, &mut named));
        let mut sentence = sentence.or_else(|| self.most_relevant(&suspects, whole, &mut named))?;
        sentence.extend(loss.and_then(|_| self.harmless_cut(&named)));
        let windows = self.windows();
        let unnamed = windows.filter(|it| it.begin <= whole.1 && !named.contains(&it.fault));
        let (others, mut earlier): (Vec<_>, Vec<_>) = unnamed.partition(|it| overlaps(it, whole));
        earlier.retain(|_| may_be_older(operations, finding));
        earlier.reverse();
        named.extend(others.iter().map(|it| it.fault));
        let discarded = named.iter().find_map(|it| self.discarded(*it, operations));
        let others = list(others.into_iter());
        sentence.extend(others.map(|it| format!(" Also between these operations: {it}.")));
        sentence.extend(discarded);
        sentence.extend(list(earlier.into_iter()).map(|it| format!(" Earlier faults: {it}.")));
        Some(sentence)
    }

    /// For a duplicate, names the first fault that began while the element was being added.
    fn during_the_add(
        &self,
        operations: &[Operation],
        finding: &Finding,
        named: &mut Vec<u64>,
    ) -> Option<String> {
        let is_add = |op: &&Operation| {
            !op.wrong && op.steps.iter().any(|(call, _)| call.starts_with("add "))
        };
        let add = operations
            .iter()
            .find(is_add)
            .filter(|_| finding.anomaly == "duplicated")?;
        let mut windows = self.windows();
        let window = windows.find(|it| is_during(it, add) && Some(it.begin) >= add.begin_ns)?;
        named.push(window.fault);
        Some(format!("Fault during its add: {}.", describe(window)))
    }

    /// What a power cut took from the node of a wrong answer, or else from its first node.
    fn discarded(&self, fault: u64, operations: &[Operation]) -> Option<String> {
        let record = self.faults.iter().find(|it| u64::from(it.id) == fault)?;
        // A crash state has a fuller account in the verdict.
        if record.family == crate::faults::crash_states::FAMILY.name {
            return None;
        }
        let is_wrong = |node| {
            operations
                .iter()
                .any(|op| op.wrong && self.contains(&[node], op.node.as_deref()))
        };
        let of_wrong = record.discarded.iter().find(|it| is_wrong(it.node));
        let discarded = of_wrong.or(record.discarded.first())?;
        let node = self.topology.name(discarded.node);
        Some(format!(
            " On {node}, the power cut discarded {discarded}.{}",
            discarded.where_in_words()
        ))
    }

    /// Adds the faults that the sentence names to `named`.
    fn most_relevant(
        &self,
        operations: &[Operation],
        whole: (i64, i64),
        named: &mut Vec<u64>,
    ) -> Option<String> {
        let wrong = || operations.iter().rev().filter(|op| op.wrong);
        let others = operations
            .iter()
            .filter(|op| !op.wrong && op.begin_ns <= Some(whole.1));
        for op in wrong().chain(others) {
            if let Some(window) = self.isolation(op) {
                let call = op
                    .label
                    .clone()
                    .unwrap_or_else(|| format!("the operation \"{}\"", op.steps[0].0));
                let (cut_off, time) = (self.cut_off(op, window), time(window));
                named.push(window.fault);
                return Some(format!("During {call}, {cut_off} (partition, {time})."));
            }
        }
        // The latest wrong answer is the one that completes the violation.
        let only = operations.iter().filter(|_| operations.len() == 1);
        let during = |op| self.windows().filter(move |window| is_during(window, op));
        for mut active in wrong().chain(only).map(during) {
            let Some(faults) = list(active.clone()) else {
                continue;
            };
            named.extend(active.clone().map(|window| window.fault));
            let note = active.find_map(|window| self.note(window, operations));
            return Some(format!(
                "Fault at the time: {faults}.{}",
                note.unwrap_or_default()
            ));
        }
        let between = self.windows().filter(|window| overlaps(window, whole));
        for window in between.clone().rev() {
            let mut later = wrong().filter(|op| op.begin_ns > Some(window.begin));
            if let Some(op) = later.find(|op| self.isolates(window, op.node.as_deref())) {
                let (cut_off, time) = (self.cut_off(op, window), time(window));
                named.push(window.fault);
                return Some(format!("Earlier, {cut_off} (partition, {time})."));
            }
        }
        let at = wrong().find_map(|op| op.begin_ns).unwrap_or(whole.0);
        let distance = |window: &&FaultWindow| window.begin.abs_diff(at);
        if let Some(window) = between.min_by_key(distance) {
            named.push(window.fault);
            let note = self.note(window, operations).unwrap_or_default();
            return Some(format!(
                "Fault between these operations: {}.{note}",
                describe(window)
            ));
        }
        self.previous(whole, named)
    }

    /// For calls that no fault has overlapped.
    fn previous(&self, whole: (i64, i64), named: &mut Vec<u64>) -> Option<String> {
        let earlier = self.windows().filter(|window| window.begin < whole.0);
        let when = format!("the problem appeared at {:.2} s", whole.1 as f64 / 1e9);
        match earlier.max_by_key(|window| window.end) {
            Some(window) => {
                named.push(window.fault);
                let previous = describe(window);
                Some(format!(
                    "No fault was active when {when}. The previous fault was {previous}."
                ))
            }
            None if self.windows().next().is_none() => None,
            None => Some(format!(
                "No fault was involved: {when}, before the first fault."
            )),
        }
    }

    /// The circumstances that can pick a finding's usual cause, which the glossary lists. There
    /// are none after faults of several families, since any of them may have done the harm.
    pub(super) fn circumstances(&self, finding: &Finding, operations: &[Operation]) -> Vec<String> {
        let ends = operations.iter().filter_map(|op| op.end_ns.or(op.begin_ns));
        let until = ends.max().unwrap_or(i64::MAX);
        let windows = self.windows();
        let mut earlier = windows.filter(|window| window.begin <= until);
        let Some(first) = earlier.next() else {
            return vec!["without faults".to_owned()];
        };
        let wrong = operations.iter().rfind(|op| op.wrong);
        let Some(wrong) = wrong.filter(|_| earlier.all(|it| it.family == first.family)) else {
            return Vec::new();
        };
        // The preceding call wrote or read the value that the wrong answer missed.
        let missed = operations
            .iter()
            .rfind(|op| op.indices < wrong.indices && op.end_ns.is_some());
        // A store with a weaker model, or without a leader, may serve on both sides of a partition.
        let needs_majority = match finding.anomaly {
            "nonlinearizable" | "stale" => true,
            "lost" => !self.statistics.leaders.is_empty(),
            _ => false,
        };
        let isolation = |op: &Operation| {
            let window = self.isolation(op).filter(|_| needs_majority)?;
            let is_over = window
                .end
                .is_some_and(|end| op.end_ns.is_none_or(|it| it > end));
            (op.begin_ns >= Some(window.begin) && !is_over).then_some(window)
        };
        let missed_was_isolated = missed.and_then(isolation).is_some();
        let could_not_know = isolation(wrong)
            .zip(missed)
            .is_some_and(|(window, missed)| {
                missed.begin_ns >= Some(window.begin) && !missed_was_isolated
            });
        let since_missed = missed.and_then(|op| op.begin_ns.zip(wrong.end_ns));
        let mut windows = self.windows();
        let was_active = windows.any(|it| since_missed.is_some_and(|span| overlaps(it, span)));
        let write = Loss::of(finding, operations).map(|it| it.write);
        let under = format!("under a {} fault", first.family);
        [
            (
                could_not_know,
                "of a write made during the node's isolation",
            ),
            (write.and_then(isolation).is_some(), "on an isolated node"),
            (
                missed_was_isolated && isolation(wrong).is_none(),
                "after a call to an isolated node",
            ),
            (was_active, &under),
        ]
        .into_iter()
        .filter(|(applies, _)| *applies)
        .map(|(_, circumstance)| circumstance.to_owned())
        .collect()
    }

    /// Returns the leader if `op` is a write that a follower probably forwarded to that leader.
    pub(super) fn forwarded_to(&self, op: &Operation) -> Option<&str> {
        let (node, leader) = (op.node.as_deref()?, self.leader_at(op.begin_ns?)?);
        let separates = |window: &FaultWindow| {
            self.stops(window, Some(leader))
                || self.stops(window, Some(node))
                || self.isolates(window, Some(node)) != self.isolates(window, Some(leader))
        };
        let mut active = self.windows().filter(|it| is_during(it, op));
        (op.is_acknowledged_write()
            && node != leader
            && self.are_peers(node, leader)
            && !active.any(separates))
        .then_some(leader)
    }

    fn stops(&self, window: &FaultWindow, node: Option<&str>) -> bool {
        self.record(window)
            .is_some_and(|fault| self.contains(&fault.stopped, node))
    }

    fn record(&self, window: &FaultWindow) -> Option<&FaultRecord> {
        self.faults
            .iter()
            .find(|fault| u64::from(fault.id) == window.fault)
    }

    /// Whether the fault is a partition that cut `node` off from the majority.
    fn isolates(&self, window: &FaultWindow, node: Option<&str>) -> bool {
        self.record(window).is_some_and(|fault| {
            fault.effects().is_partition() && self.contains(&fault.minority_side, node)
        })
    }

    /// The partition that isolated the operation's node during the operation.
    fn isolation(&self, op: &Operation) -> Option<&FaultWindow> {
        let mut windows = self.windows();
        windows.find(|window| is_during(window, op) && self.isolates(window, op.node.as_deref()))
    }

    fn leader_at(&self, time: i64) -> Option<&str> {
        let mut leaders = self.statistics.leaders.iter();
        Some(&leaders.rfind(|leader| leader.since <= time)?.node)
    }

    /// Describes how a partition isolated the operation's node.
    fn cut_off(&self, op: &Operation, window: &FaultWindow) -> String {
        let node = op.node.as_deref().unwrap_or_default();
        let then = op
            .begin_ns
            .map_or(window.begin, |begin| begin.max(window.begin))
            .min(window.end.unwrap_or(i64::MAX));
        match self
            .leader_at(then)
            .filter(|leader| self.are_peers(node, leader))
        {
            Some(leader) if leader == node => {
                format!("the leader {node} was cut off from the majority")
            }
            Some(leader) if self.isolates(window, Some(leader)) => {
                format!("{node} and the leader {leader} were cut off from the majority")
            }
            Some(leader) if self.leader_at(window.begin) == Some(node) => {
                format!("the old leader {node} was cut off from the new leader {leader}")
            }
            Some(leader) => format!("{node} was cut off from the leader {leader}"),
            None => format!("{node} was cut off from the majority"),
        }
    }

    /// Explains how a fault relates to the operations, unless the fault's name makes that clear.
    fn note(&self, window: &FaultWindow, operations: &[Operation]) -> Option<String> {
        let wrong = operations.iter().rfind(|op| op.wrong)?;
        let is_of_clocks = Effects::named(&window.family).device == Some(Device::Clock);
        if is_of_clocks && window.end.is_some() && window.end < wrong.end_ns {
            let way = if window.what.contains("jump=-") { "forward " } else { "" };
            return Some(format!(
                " When the fault ended, the clocks jumped {way}to the correct time."
            ));
        }
        let (node, begin) = (wrong.node.as_deref()?, wrong.begin_ns?);
        let is_active = is_during(window, wrong);
        // Some partitions, such as rings, do not split the cluster into a majority and a minority.
        let has_sides = self
            .record(window)
            .filter(|it| it.effects().is_partition())
            .and_then(|it| it.minority_side.first())
            .is_some_and(|cut_off| self.are_peers(node, &self.topology.name(*cut_off)));
        let mut note = String::new();
        // Two partitions together may leave no majority.
        let partitions = self
            .windows()
            .filter(|it| Effects::named(&it.family).is_partition());
        let is_alone = partitions.filter(|it| is_during(it, wrong)).count() == 1;
        if is_active && is_alone && has_sides && !self.isolates(window, Some(node)) {
            note += &format!(" {node} was on the majority side.");
        }
        // Report only leader changes between the start of the fault and the start of the call.
        let first = self.leader_at(window.begin.min(begin));
        note += &match self.leader_at(begin) {
            None => String::new(),
            Some(leader) if is_active && node != leader && self.stops(window, Some(leader)) => {
                format!(" {node} responded while the leader {leader} was stopped.")
            }
            Some(leader) => match first.filter(|first| *first != leader) {
                Some(first) => format!(" {leader} had replaced {first} as the leader."),
                None => format!(" {leader} was the leader."),
            },
        };
        if let Some(leader) = self.forwarded_to(wrong) {
            note += &format!(" {node} probably just forwarded the operation to {leader}.");
        }
        Some(note)
    }

    fn contains(&self, nodes: &[NodeId], name: Option<&str>) -> bool {
        let node = name.and_then(|name| self.topology.find(name));
        node.is_some_and(|node| nodes.contains(&node))
    }

    /// Whether the nodes are in one role, so that one can lead the other.
    fn are_peers(&self, a: &str, b: &str) -> bool {
        let role = |name| self.topology.role_of(self.topology.find(name)?);
        role(a) == role(b)
    }
}

fn span(operation: &Operation) -> Option<(i64, i64)> {
    let begin = operation.begin_ns?;
    Some((begin, operation.end_ns.unwrap_or(begin)))
}

/// The time in which the harm was done, for every kind of finding: from its first call until the
/// wrong response was given.
fn harm_span(operations: &[Operation], finding: &Finding) -> Option<(i64, i64)> {
    let spans = operations.iter().filter_map(span);
    let (begin, end) = spans.reduce(|all, span| (all.0.min(span.0), all.1.max(span.1)))?;
    let wrong = operations.iter().filter(|op| op.wrong);
    let shown = wrong.filter_map(|op| op.end_ns).chain(finding.time).max();
    Some((
        begin,
        shown.map_or(end, |it| it.clamp(begin, end.max(begin))),
    ))
}

/// Whether the harm may be older than that, because the finding cannot list the write.
fn may_be_older(operations: &[Operation], finding: &Finding) -> bool {
    matches!(
        finding.basis(),
        Some(Basis::EarlierUpdates | Basis::OtherResponses)
    ) || matches!(operations, [only] if only.wrong)
}

fn is_during(window: &FaultWindow, op: &Operation) -> bool {
    span(op).is_some_and(|span| overlaps(window, span))
}

fn overlaps(window: &FaultWindow, (begin, end): (i64, i64)) -> bool {
    window.begin <= end && window.end.is_none_or(|healed| begin <= healed)
}

fn list<'a>(mut windows: impl Iterator<Item = &'a FaultWindow>) -> Option<String> {
    let mut names: Vec<String> = windows.by_ref().take(FAULTS_MAX).map(describe).collect();
    match windows.count() {
        0 => {}
        more => names.push(format!("and {more} more")),
    }
    (!names.is_empty()).then(|| names.join("; "))
}

fn describe(window: &FaultWindow) -> String {
    let mut name = shortened(window.what.clone(), FAULT_CHARS_MAX);
    if !name.contains(&window.family) {
        name = format!("{} {name}", cell(&window.family));
    }
    format!("{} ({})", name.trim_end(), time(window))
}

fn time(window: &FaultWindow) -> String {
    let begin = window.begin as f64 / 1e9;
    match window.end {
        Some(end) => format!("{begin:.2}–{:.2} s", end as f64 / 1e9),
        None => format!("from {begin:.2} s"),
    }
}

/// Ends a sentence with the restart in the sequel.
fn restart(at_ns: i64) -> String {
    let at_s = at_ns as f64 / 1e9;
    format!("nodes were stopped and started again (at {at_s:.2} s).")
}
