//! The requests that have led to a failure in a workload with a grammar, ready to paste.

use std::collections::{BTreeMap, BTreeSet};

use faultbench_checkers::check::report::Finding;
use faultbench_checkers::{Op, OpType, Process, Value, dumps};
use faultbench_workloads::grammar::Group;
use serde::{Deserialize, Serialize};

/// A request that begins like this is taken for SQL, whose shells need a semicolon.
const SQL_BEGINNINGS: [&str; 2] = ["CREATE TABLE ", "INSERT INTO "];

/// What one key group has got, in the store's own syntax.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Requests {
    /// One for each request. Faults and steps of the clock are comments between them.
    pub lines: Vec<String>,
    /// The name of each operation.
    pub operations: Vec<String>,
    /// The entry for the grammar's `ignore` that would accept the difference.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ignore: Option<String>,
    /// The target options of a shrunk plan, as `NAME=VALUE`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub settings: Vec<String>,
}

/// As a finding's details have it: either requests or an event.
#[derive(Default, Deserialize)]
struct Step {
    request: Option<String>,
    name: Option<String>,
    event: Option<String>,
}

/// A call that may have reached the store.
#[derive(Clone, Copy)]
pub(crate) struct Sent<'a> {
    pub group: Group,
    pub invocation: &'a Op,
    /// The invocation again if the history has no completion.
    pub end: &'a Op,
}

impl<'a> Sent<'a> {
    /// In the order of their invocations.
    pub fn all_in(history: &'a [Op]) -> Vec<Sent<'a>> {
        let (mut all, mut open) = (Vec::<Sent<'a>>::new(), BTreeMap::new());
        for op in history {
            let name = op.key.as_ref().and_then(Value::as_name);
            let Some(group) = name.and_then(Group::from_name) else {
                continue;
            };
            if op.kind == OpType::Invoke {
                open.insert(&op.process, all.len());
                all.push(Sent {
                    group,
                    invocation: op,
                    end: op,
                });
            } else if let Some(at) = open.remove(&op.process) {
                all[at].end = op;
            }
        }
        all.retain(|it| it.end.kind != OpType::Fail && it.group != Group::EMPTY);
        all
    }

    pub fn is_unknown(&self) -> bool {
        self.end.kind != OpType::Ok
    }

    pub fn is_operation(&self) -> bool {
        ![dumps::DUMP, dumps::ADMIN].contains(&&*self.invocation.f)
    }

    pub fn text(&self) -> &'a str {
        self.invocation.value.as_name().unwrap_or_default()
    }

    /// Of a dump, only the read that the finding is about is shown.
    fn step(&self, finding: Option<&Finding>) -> Option<Step> {
        let request = match finding {
            _ if self.invocation.f != dumps::DUMP => self.text(),
            Some(it) if it.ops.contains(&self.end.index) => it.details["request"].as_str()?,
            None if self.is_unknown() => return Some(Step::event("all the reads under `dump`")),
            _ => return None,
        };
        Some(Step {
            request: Some(request.to_owned()),
            name: self.is_operation().then(|| self.invocation.f.to_string()),
            event: None,
        })
    }
}

impl Step {
    fn event(what: &str) -> Step {
        Step {
            event: Some(what.to_owned()),
            ..Step::default()
        }
    }
}

impl Requests {
    /// `None` unless the finding comes from a comparison of dumps.
    pub(crate) fn of_finding(finding: &Finding) -> Option<Requests> {
        let steps = finding.is_of_dumps().then(|| &finding.details["steps"])?;
        Some(Requests::of(Vec::deserialize(steps).ok()?, Some(finding)))
    }

    /// The group's operations in this part of a history, with all admin actions and faults.
    /// `restarted_ns` is the time of the post-recovery check.
    pub(crate) fn of_group(
        history: &[Op],
        group: Group,
        finding: Option<&Finding>,
        restarted_ns: Option<i64>,
    ) -> Requests {
        let mut sent = Sent::all_in(history);
        sent.retain(|it| it.group == group || it.invocation.f == dumps::ADMIN);
        let step = |it: &Sent<'_>| Some((it.invocation.index, it.step(finding)?));
        let mut steps = BTreeMap::from_iter(sent.iter().filter_map(step));
        let requested = BTreeSet::from_iter(steps.keys().copied());
        let mut begun = BTreeMap::new();
        for op in history.iter().filter(|it| it.process.client().is_none()) {
            let field = |name| op.value.get(name).and_then(Value::as_name);
            let fault = field("event").zip(field("what"));
            let what = match fault.filter(|_| op.process == Process::NEMESIS) {
                Some(("begin", what)) => {
                    begun.insert(what, op.index);
                    what.to_owned()
                }
                Some(("end", what))
                    if requested.range(..op.index).next_back() > begun.get(what) =>
                {
                    format!("{what} ends")
                }
                _ if op.f == dumps::CLOCK_STEP => format!("the clock advances by {} ms", op.value),
                _ => continue,
            };
            steps.insert(op.index, Step::event(&what));
        }
        // An operation of unknown outcome is followed only by its repeats. One is worth showing
        // if something has happened in between.
        sent.retain(Sent::is_operation);
        for pair in sent.windows(2).filter(|it| it[0].is_unknown()) {
            let (before, repeat) = (pair[0].invocation.index, pair[1].invocation.index);
            let previous = steps.range(..repeat).next_back();
            if previous.is_some_and(|(index, _)| *index <= before) {
                steps.remove(&repeat);
            }
        }
        let restart = restarted_ns.and_then(|ns| history.iter().find(|it| it.time > Some(ns)));
        let later = steps.split_off(&restart.map_or(u64::MAX, |it| it.index));
        let check =
            restart.map(|_| Step::event("the post-recovery check: maintenance and restarts"));
        let all = steps.into_values().chain(check).chain(later.into_values());
        Requests::of(all.collect(), finding)
    }

    fn of(steps: Vec<Step>, finding: Option<&Finding>) -> Requests {
        let is_sql = steps.iter().flat_map(|it| &it.request).any(|request| {
            let request = request.to_uppercase();
            SQL_BEGINNINGS.iter().any(|it| request.starts_with(it))
        });
        let (comment, end) = if is_sql { ("--", ";") } else { ("#", "") };
        let line = |it: &str| format!("{}{end}", it.strip_suffix(end).unwrap_or(it));
        let mut all = Requests {
            ignore: finding.and_then(|it| Some(it.details["ignore"].as_str()?.to_owned())),
            ..Requests::default()
        };
        for step in steps {
            all.lines
                .extend(step.request.iter().flat_map(|it| it.lines()).map(line));
            all.lines
                .extend(step.event.map(|it| format!("{comment} {it}")));
            all.operations.extend(step.name);
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::verdict::run_dir::read_events;

    #[test]
    fn sql_gets_semicolons_and_only_what_reached_the_group_is_shown() {
        let call = |group: u32, text: &str, end: &str| {
            let rest = format!(r#""process":1,"f":"OP","key":"{}""#, Group(group));
            ["invoke", end].map(|it| format!(r#"{{"type":"{it}",{rest},"value":"{text}"}}"#))
        };
        let kill = ["begin", "end"].map(|it| {
            let value = format!(r#"{{"fault":1,"event":"{it}","what":"kill n1"}}"#);
            format!(r#"{{"type":"info","process":"nemesis","f":"kill","value":{value}}}"#)
        });
        let lines = [
            call(1, "create table t (a)", "ok"),
            call(2, "other", "ok"),
            kill,
            call(1, "unsent", "fail"),
            call(1, r"BEGIN;\nCOMMIT", "info"),
            // Its repeats after the faults.
            call(1, r"BEGIN;\nCOMMIT", "info"),
            call(1, r"BEGIN;\nCOMMIT", "ok"),
        ];
        let history = read_events(std::io::Cursor::new(lines.concat().join("\n")), "").unwrap();
        let history = Vec::from_iter(history.map(Result::unwrap));
        let requests = Requests::of_group(&history, Group(1), None, None);
        assert_eq!(
            requests.lines,
            ["create table t (a);", "-- kill n1", "BEGIN;", "COMMIT;"]
        );
        assert_eq!(requests.operations, ["OP", "OP"]);
    }
}
