//! When a check runs, and what its output means.

use std::collections::BTreeMap;
use std::time::Duration;

use faultbench_checkers::check::commands::{CommandCheck, CommandResult};
use serde::Deserialize;

use crate::text::shell::{Output, excerpt};
use crate::topology::Topology;

#[derive(Debug, Clone, Default)]
pub struct CheckRules {
    pub name: String,
    pub on: CheckNodes,
    /// The role that `on` refers to; `None` means the first.
    pub role: Option<String>,
    /// The pause between checks during the load; `None` to check only before and after the load.
    pub every: Option<Duration>,
    /// All nodes must print the same output.
    pub agree: bool,
    /// The target can also have several nodes, so `agree` is no mistake in a run with one.
    pub may_have_peers: bool,
    /// The exit codes that report a violation.
    pub violated: Vec<i32>,
    /// The exit codes that mean "inconclusive". Any other nonzero code means the check is broken.
    pub unknown: Vec<i32>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum CheckNodes {
    #[default]
    Every,
    First,
    Leader,
    /// Tries each node in turn until a result is conclusive.
    Once,
}

impl CheckRules {
    /// The nodes that `on` refers to.
    pub(super) fn group(&self, cluster: &Topology) -> Topology {
        let named = self.role.as_deref().and_then(|role| cluster.only(role));
        named.unwrap_or_else(|| cluster.groups().swap_remove(0))
    }

    /// Whether the output is inconclusive. If the nodes' outputs must `agree`, a failed command is
    /// also inconclusive, because it printed no state to compare.
    pub(super) fn cannot_tell(&self, output: &Output) -> bool {
        output.status == Output::KILLED
            || self.unknown.contains(&output.status)
            || self.agree && self.violated.contains(&output.status)
    }

    /// Interprets the nodes' outputs. Fails if an exit code shows that the check itself is broken.
    pub(super) fn judge(&self, outputs: &[(String, Output)]) -> Result<CommandCheck, String> {
        let failed = outputs.iter().filter(|(_, output)| output.status != 0);
        let (unknown, definite): (Vec<_>, Vec<_>) =
            failed.partition(|(_, output)| self.cannot_tell(output));
        let (violated, broken): (Vec<_>, Vec<_>) = definite
            .into_iter()
            .partition(|(_, output)| self.violated.contains(&output.status));
        let (result, text) = match (violated.first(), broken.first(), unknown.first()) {
            (Some((node, output)), ..) => (CommandResult::Violated, output.failure(node)),
            (_, Some((node, output)), _) => {
                return Err(format!(
                    "{}; expected 0, or a code in `violated` {:?} or `unknown` {:?}",
                    output.failure(node),
                    self.violated,
                    self.unknown
                ));
            }
            // Nodes that differ do so whatever another would have printed.
            (.., Some((node, output))) => (self.agree.then(|| compare(outputs)))
                .filter(|(result, _)| *result == CommandResult::Disagreed)
                .unwrap_or_else(|| (CommandResult::Unknown, output.failure(node))),
            _ if outputs.is_empty() => (
                CommandResult::Unknown,
                "found no leader to run on".to_owned(),
            ),
            _ if self.agree => compare(outputs),
            _ => (CommandResult::Passed, String::new()),
        };
        let nodes: Vec<&str> = violated.iter().map(|(node, _)| &**node).collect();
        Ok(CommandCheck {
            name: self.name.clone(),
            result,
            nodes: nodes.join(" "),
            text,
        })
    }
}

/// Quotes the first line on which the nodes that could tell differ.
fn compare(outputs: &[(String, Output)]) -> (CommandResult, String) {
    let mut readers: Vec<_> = outputs
        .iter()
        .filter(|(_, output)| output.status == 0)
        .map(|(node, output)| (&**node, output.stdout.trim().lines()))
        .collect();
    let mut number = 0;
    loop {
        number += 1;
        let mut groups: BTreeMap<Option<&str>, Vec<&str>> = BTreeMap::new();
        for (node, lines) in &mut readers {
            groups.entry(lines.next()).or_default().push(*node);
        }
        if groups.len() > 1 {
            let groups = groups.iter().map(|(line, nodes)| {
                format!(
                    "{} on {}",
                    excerpt(line.unwrap_or_default()),
                    nodes.join(" ")
                )
            });
            let place = if number > 1 { format!(" (line {number})") } else { String::new() };
            return (
                CommandResult::Disagreed,
                format!(
                    "printed {}{place}",
                    groups.collect::<Vec<_>>().join(", but ")
                ),
            );
        }
        match (groups.keys().all(Option::is_none), number) {
            (true, 1) => {
                return (
                    CommandResult::Unknown,
                    "printed nothing to compare".to_owned(),
                );
            }
            (true, _) if outputs.len() == 1 => {
                return (
                    CommandResult::Unknown,
                    "needs two nodes to compare".to_owned(),
                );
            }
            (true, _) => return (CommandResult::Passed, String::new()),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use CommandResult::*;

    use super::*;

    fn judge(agree: bool, nodes: &[(i32, &str)]) -> Result<CommandCheck, String> {
        let output = |&(status, stdout): &(i32, &str)| Output {
            status,
            stdout: stdout.into(),
            stderr: String::new(),
        };
        let outputs: Vec<_> = (1..)
            .map(|n| format!("n{n}"))
            .zip(nodes.iter().map(output))
            .collect();
        CheckRules {
            agree,
            violated: vec![1],
            unknown: vec![2],
            ..CheckRules::default()
        }
        .judge(&outputs)
    }

    #[test]
    fn exit_codes_have_three_meanings() {
        let result = |one, other| {
            judge(false, &[(one, ""), (other, "")])
                .ok()
                .map(|check| check.result)
        };
        assert_eq!(result(0, 0), Some(Passed));
        assert_eq!(result(2, 1), Some(Violated));
        assert_eq!(result(0, 2), Some(Unknown));
        assert_eq!(result(0, Output::KILLED), Some(Unknown));
        assert_eq!(result(2, 127), None);
    }

    #[test]
    fn agreement_needs_equal_output_from_every_node() {
        let result = |nodes| judge(true, nodes).unwrap().result;
        assert_eq!(result(&[(0, "a"), (0, "a\n")]), Passed);
        assert_eq!(result(&[(0, ""), (0, "")]), Unknown);
        assert_eq!(result(&[(0, "a"), (1, "refused")]), Unknown);
        assert_eq!(result(&[(2, ""), (2, "")]), Unknown);
        assert_eq!(result(&[(0, "a"), (0, "a"), (2, "")]), Unknown);
        assert_eq!(result(&[(0, "a"), (0, "b"), (2, "")]), Disagreed);
        let check = judge(true, &[(0, "a\nb"), (0, "a"), (0, "a\nb")]).unwrap();
        assert_eq!(
            check.text,
            r#"printed nothing on n2, but "b" on n1 n3 (line 2)"#
        );
    }
}
