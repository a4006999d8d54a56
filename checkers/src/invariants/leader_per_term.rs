//! Election safety: at most one leader per term (Ongaro & Ousterhout, *In search of an
//! understandable consensus algorithm*, USENIX ATC 2014, figure 3).

use std::collections::BTreeMap;

use serde_json::json;

use crate::check::budget::Budget;
use crate::check::kept::Kept;
use crate::check::report::{Finding, Report};
use crate::check::words::{self, Moment};
use crate::check::{Checker, OpError, keys};
use crate::history::CallId;
use crate::history::intern::Interner;
use crate::{Op, OpType, Value};

pub const FUNCTIONS: &[&str] = &["inspect"];

const TWO_LEADERS: &str = "two-leaders";

/// Checks elections, treating each key as a separate group. A successful `inspect` returns either
/// `[leader term]` or `{:leader n :term t}`. A nil leader is ignored.
#[derive(Default)]
pub struct LeaderPerTerm {
    groups: Interner,
    leaders: BTreeMap<(u32, i64), ReportedLeader>,
    seen: u64,
    found: Kept<&'static str, Finding>,
}

/// The first leader reported for a term.
#[derive(Debug, Clone)]
struct ReportedLeader {
    leader: Value,
    at: Moment,
    is_contested: bool,
}

impl LeaderPerTerm {
    fn inspected(&mut self, op: &Op) -> Result<(), OpError> {
        let parts = match (op.value.as_items(), &op.value) {
            (Some([leader, term]), _) => Some((leader, term.as_int())),
            (_, Value::Map(_)) => {
                let term = op.value.get("term").and_then(Value::as_int);
                op.value.get("leader").map(|leader| (leader, term))
            }
            _ => None,
        };
        let (leader, term) = match parts {
            Some((Value::Nil, _)) => return Ok(()),
            Some((leader, Some(term))) => (leader, term),
            _ => {
                let problem = format!("`inspect` returned {}", op.value);
                return Err(OpError::new(
                    op,
                    problem,
                    "[leader term], where term is an integer",
                ));
            }
        };
        self.seen += 1;
        let group = self.groups.intern(keys::of(op));
        let first = self
            .leaders
            .entry((group, term))
            .or_insert_with(|| ReportedLeader {
                leader: leader.clone(),
                at: Moment::of(op),
                is_contested: false,
            });
        if first.leader == *leader || first.is_contested {
            return Ok(());
        }
        first.is_contested = true;
        self.found.add(TWO_LEADERS, || {
            let at = Moment::of(op);
            let name = |node: &Value| match node.as_name() {
                Some(name) => name.escape_debug().to_string(),
                None => format!("node {node}"),
            };
            let (old, new) = (name(&first.leader), name(leader));
            let summary = format!(
                "{old} and {new} were both reported as the leader of term {term}. A term must have \
                 at most one leader"
            );
            let details = json!({
                "term": term,
                "leaders": ([&first.leader, leader].map(words::json)),
                "reported_nodes": { first.at.index.to_string(): old, at.index.to_string(): new },
            });
            Finding::new(TWO_LEADERS, summary, &[first.at, at], details)
                .with_title("Split brain")
                .with_all_wrong()
                .with_note(first.at.index, None, &format!("says that {old} leads"))
                .with_note(at.index, None, &format!("says that {new} leads"))
        });
        Ok(())
    }
}

impl Checker for LeaderPerTerm {
    fn take(&mut self, _: CallId, op: &Op) -> Result<(), OpError> {
        match op.kind {
            OpType::Ok => self.inspected(op),
            _ => Ok(()),
        }
    }

    fn takes_ends_alone(&self) -> bool {
        true
    }

    fn finish(self: Box<Self>, _budget: &Budget) -> Report {
        let mut report = Report::new("leader-per-term", "at most one leader per term");
        report.figure("terms", self.leaders.len());
        report.figure("sightings", self.seen);
        report.figure("contested", self.found.count_of(TWO_LEADERS));
        report.add_violations(self.found.into_first());
        if self.seen == 0 {
            report.doubt("no leader was ever seen");
        }
        report
    }
}

#[cfg(test)]
mod tests;
