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

use super::calls::Calls;
use super::judge::{each_branch, judge};
use crate::Op;
use crate::check::budget::{Budget, Meter};
use crate::check::report::{Report, Validity};
use crate::check::{self, OpError};
use crate::consistency::Model;
use crate::history::CallId;
use history::{History, Lowering};

/// Checks sets and lists. An `add` or `append` takes one element, and a `read` returns all
/// elements. A `txn` is a list of `[append key element]` and `[r key elements]`.
pub(crate) struct CollectionsChecker {
    claims: Vec<Model>,
    /// True for lists, false for sets.
    is_ordered: bool,
    calls: Calls<Lowering>,
    /// The first function that these rules say nothing about.
    unjudged: Option<String>,
}

impl CollectionsChecker {
    pub fn sets(claims: Vec<Model>) -> CollectionsChecker {
        CollectionsChecker {
            claims,
            is_ordered: false,
            calls: Calls::new(Lowering::default()),
            unjudged: None,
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
