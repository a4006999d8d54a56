//! The place at which a group has first gone wrong.

use super::difference::{Difference, Found};
use super::ignored::Kind;
use super::instance::{Instance, Position};
use super::names::{BEFORE_FIELD, GROUP, NO_RESPONSE, first_words};
use super::recorded::{Dump, Group, Operation};
use crate::check::words::Moment;

pub(super) struct Mismatch<'a> {
    pub anomaly: &'static str,
    pub group: &'a Group,
    pub position: Position,
    pub end: Moment,
    pub request: &'a str,
    pub difference: Difference<'a>,
    /// `None` if the request is a read of a dump.
    pub operation: Option<&'a Operation>,
    /// The expected dump and the wrong one, if both are the store's own.
    pub dumps: Option<[&'a Dump; 2]>,
}

impl<'a> Mismatch<'a> {
    pub fn of_dump(anomaly: &'static str, group: &'a Group, dump: &Dump, found: Found<'a>) -> Self {
        let (position, end, (request, difference)) = (dump.position, dump.end, found);
        Mismatch {
            anomaly,
            group,
            position,
            end,
            request,
            difference,
            operation: None,
            dumps: None,
        }
    }

    pub fn of_operation(
        anomaly: &'static str,
        group: &'a Group,
        at: usize,
        found: Found<'a>,
    ) -> Self {
        let (operation, (request, difference)) = (&group.operations[at], found);
        let position = Position {
            operations: at + 1,
            clock_steps: operation.clock_steps,
        };
        Mismatch {
            anomaly,
            group,
            position,
            end: operation.end,
            request,
            difference,
            operation: Some(operation),
            dumps: None,
        }
    }

    /// The request as the store got it.
    pub fn sent(&self) -> String {
        let dump = self
            .group
            .dumps
            .iter()
            .find(|dump| dump.end.index == self.end.index);
        let mut reads = dump.into_iter().flat_map(|dump| &dump.sent);
        match reads.find(|(read, _)| read == self.request) {
            Some((_, sent)) => sent.clone(),
            None => self.request.replace(GROUP, &self.group.name),
        }
    }

    /// Data that appears or disappears in the store itself is never put down to chance.
    pub fn may_be_chance(&self) -> bool {
        self.anomaly != NO_RESPONSE
            && (self.dumps.is_none() || matches!(self.difference.kind, Kind::Value | Kind::Order))
    }

    pub fn may_be_time(&self) -> bool {
        matches!(self.difference.kind, Kind::Value | Kind::Order)
            && !self.difference.has_word_of(self.group)
    }

    /// What would be learned if it were chance.
    pub fn signature(&self) -> (bool, &'a str, String, Kind) {
        let name = self.operation.map_or(self.request, |it| &it.name);
        (
            self.dumps.is_some(),
            name,
            self.difference.path.clone(),
            self.difference.kind,
        )
    }

    /// The request, and the field that differs. The field ends before the first name that a client
    /// has chosen or that may be an id, since those vary between the groups that show one bug.
    pub fn subject(&self) -> String {
        let request = self
            .operation
            .map_or_else(|| first_words(self.request), |it| it.name.clone());
        let is_of_store = |name: &&str| {
            name.chars()
                .all(|c| c.is_ascii_alphabetic() || "_-".contains(c))
                && !self.request.contains(name)
                && !self
                    .group
                    .operations
                    .iter()
                    .any(|it| it.text.contains(name))
        };
        let names = self.difference.path.split('/').skip(1);
        match Vec::from_iter(names.take_while(is_of_store)).join("/") {
            field if field.is_empty() => request,
            field => format!("{request}{BEFORE_FIELD}{field}"),
        }
    }

    /// The number of reference instances that have come as far.
    pub fn instances(&self) -> usize {
        let has_come = |it: &&Instance| match self.operation {
            Some(_) => it.responses.len() >= self.position.operations,
            // An instance stops at an operation of unknown outcome, before any later clock step.
            None if self.group.unknown().is_some()
                && it.responses.len() == self.group.operations.len() =>
            {
                true
            }
            None => it.dump_at(self.position).is_some(),
        };
        self.group.instances.iter().filter(has_come).count()
    }
}
