//! Checks session guarantees of grow-only sets, logs and transactional lists.
//!
//! [`sessions`](super) defines the guarantees, and [`rules`] applies them to reads of a whole
//! collection. Elements must be unique per key.

mod clocks;
mod explain;
mod history;
mod own_order;
mod part;
mod prefix;
mod rules;
mod violation;

use rustc_hash::FxHashMap;

use super::calls::Calls;
use super::judge::{each_branch, judge};
use crate::check::budget::{Budget, Meter};
use crate::check::report::{Report, Validity};
use crate::check::{self, OpError};
use crate::consistency::Model;
use crate::history::CallId;
use crate::{Op, OpType, Value};
use history::{History, Lowering};

const OFFSETS: &str = "the offsets that appends returned were not judged: replicas of these models \
                       may number a log differently";

/// Checks sets and lists. An `add` or `append` takes one element, and a `read` returns all
/// elements. A `txn` is a list of `[append key element]` and `[r key elements]`.
pub(crate) struct CollectionsChecker {
    claims: Vec<Model>,
    /// True for lists, false for sets.
    is_ordered: bool,
    calls: Calls<Lowering>,
    /// The first function that these rules say nothing about.
    unjudged: Option<String>,
    /// The elements of the open appends, by call number.
    appending: FxHashMap<usize, Value>,
    has_offsets: bool,
}

impl CollectionsChecker {
    pub fn sets(claims: Vec<Model>) -> CollectionsChecker {
        CollectionsChecker {
            claims,
            is_ordered: false,
            calls: Calls::new(Lowering::default()),
            unjudged: None,
            appending: FxHashMap::default(),
            has_offsets: false,
        }
    }

    pub fn lists(claims: Vec<Model>) -> CollectionsChecker {
        CollectionsChecker {
            is_ordered: true,
            ..CollectionsChecker::sets(claims)
        }
    }
}

impl check::Checker for CollectionsChecker {
    fn takes_ends_alone(&self) -> bool {
        true
    }

    fn take(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        if self.unjudged.is_none() && matches!(&*op.f, "contains" | "get" | "remove") {
            self.unjudged = Some(op.f.to_string());
        }
        if op.f == "append" && op.kind == OpType::Invoke {
            self.appending.insert(call.number, op.value.clone());
        } else if let Some(element) = self.appending.remove(&call.number) {
            self.has_offsets |= op.kind == OpType::Ok && !op.value.is_nil() && op.value != element;
        }
        self.calls.take(call, op)
    }

    fn finish(self: Box<Self>, budget: &Budget) -> Report {
        let (succeeded, is_ordered) = (self.calls.succeeded, self.is_ordered);
        let objects = if is_ordered { "lists" } else { "sets" };
        let violations = |part: &History, claims: &[Model], meter: &mut Meter| match claims {
            [claim] => rules::violations(part, *claim, is_ordered, meter),
            _ => rules::violations_together(
                part,
                &super::joint_guarantees(claims),
                is_ordered,
                meter,
            ),
        };
        let mut report = each_branch(
            self.calls.finish(),
            |it| &mut it.units,
            |lowering| {
                let history = lowering.finish();
                judge(
                    &history,
                    &self.claims,
                    objects,
                    succeeded,
                    budget,
                    &violations,
                )
            },
        );
        if self.has_offsets && report.validity == Validity::Valid {
            report.warnings.push(OFFSETS.to_owned());
        }
        if let Some(f) = self.unjudged {
            for claim in &mut report.claims {
                claim.validity = claim.validity.and(Validity::Unknown);
            }
            report.doubt(format!(
                "`{f}` was not judged: these models cover adds and whole reads"
            ));
        }
        report
    }
}

#[cfg(test)]
mod tests;
