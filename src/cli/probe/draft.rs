//! The part of `probe --update` that corrects a draft of a grammar in its target file.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use toml_edit::{Array, DocumentMut, InlineTable, Item, TableLike, Value};

use super::{ProbeArgs, update};
use crate::backend::cluster::Cluster;
use crate::backend::survey;
use crate::cli::Failure;
use crate::plan::Plan;
use crate::report;
use crate::runner::client::System;
use crate::series::probe::correction::{self, Correction, DUMP, Decision, FIRST, OPS};
use crate::series::{Ending, Series};
use crate::text::clip::escaped;
use crate::text::secret::echoes::masked;
use crate::topology::node::NodeId;
use crate::verdict::Exit;

const INDENT: &str = "\n    ";

/// The plans whose grammars have a table `off`.
pub(super) fn drafts(plans: &[Plan]) -> impl Iterator<Item = &Plan> {
    plans.iter().filter(|plan| {
        survey::applies_to(&plan.setting)
            && plan
                .setting
                .grammar()
                .is_some_and(|grammar| grammar.off.is_some())
    })
}

/// The correction for each workload, or else the exit code.
pub(super) fn correct(
    args: &ProbeArgs,
    plans: &[Plan],
    series: &Series,
) -> Result<ControlFlow<Exit, BTreeMap<String, Correction>>, Failure> {
    let mut all = BTreeMap::new();
    for plan in drafts(plans) {
        let (setting, grammar) = (
            &plan.setting,
            plan.setting.grammar().cloned().unwrap_or_default(),
        );
        let (op_timeout, deadline) = (setting.op_timeout(), setting.recovery_deadline());
        errln!(
            "Trying each rule of the draft {} on the store. This can take a few minutes.",
            setting.workload
        );
        let ask = move |nodes: Arc<Cluster>| {
            correction::correct(
                grammar,
                Box::new(move || nodes.connect(NodeId(0))),
                op_timeout,
                deadline,
            )
        };
        let asked = survey::with_cluster(plan, &series.options, series.interrupts(), ask);
        let correction = match asked.map_err(Failure::harness)?.0 {
            _ if series.interrupts().is_requested() => {
                return Ok(ControlFlow::Break(Ending::Interrupted.exit(Exit::Valid)));
            }
            // The probe itself says why the cluster does not start.
            None => continue,
            Some(Err(problem)) => {
                errln!(
                    "The draft {} was left as it is, because {}",
                    setting.workload,
                    masked(&problem)
                );
                return Ok(ControlFlow::Break(Exit::Coverage));
            }
            Some(Ok(mut correction)) => {
                let problems = correction
                    .decisions
                    .iter_mut()
                    .flat_map(|decision| &mut decision.problem);
                problems.for_each(|problem| *problem = masked(problem).into_owned());
                correction
            }
        };
        let edit = |document: &mut DocumentMut| {
            apply(document, &setting.workload, &correction)
                .ok_or_else(|| "its grammar is not laid out as a draft is".to_owned())
        };
        update::edit(Path::new(&setting.target), edit).map_err(Failure::usage)?;
        if !args.output.series.json {
            out!(
                "{}",
                report::probe::correction(&correction, &setting.workload, &setting.target)
            );
        }
        all.insert(setting.workload.clone(), correction);
    }
    Ok(ControlFlow::Continue(all))
}

fn list<'a>(grammar: &'a mut dyn TableLike, name: &str, is_on: bool) -> Option<&'a mut Array> {
    let table = match is_on {
        true if [FIRST, OPS, DUMP].contains(&name) => grammar,
        true => grammar.get_mut("rules")?.as_table_like_mut()?,
        false => grammar.get_mut("off")?.as_table_like_mut()?,
    };
    table
        .entry(name)
        .or_insert(Item::Value(Array::new().into()))
        .as_array_mut()
}

/// Puts each element on a line of its own, and keeps the comments.
fn lay_out(list: &mut Array) {
    for value in list.iter_mut() {
        let prefix = value.decor().prefix().and_then(|text| text.as_str());
        if !prefix.is_some_and(|text| text.contains('\n')) {
            value.decor_mut().set_prefix(INDENT);
        }
    }
    list.set_trailing_comma(true);
    if !list
        .trailing()
        .as_str()
        .is_some_and(|text| text.contains('\n'))
    {
        list.set_trailing("\n");
    }
}

fn apply(document: &mut DocumentMut, workload: &str, correction: &Correction) -> Option<()> {
    let grammar = document
        .get_mut("workload")?
        .get_mut(workload)?
        .get_mut("grammar")?
        .as_table_like_mut()?;
    let is_moved = |decision: &&Decision| !decision.was_on || decision.problem.is_some();
    let mut moved = Vec::new();
    for decision in correction.decisions.iter().filter(is_moved).rev() {
        let from = list(grammar, &decision.list, decision.was_on)?;
        from.get(decision.position)?;
        moved.push((decision, from.remove(decision.position)));
    }
    for (decision, mut value) in moved.into_iter().rev() {
        let comment = decision
            .problem
            .iter()
            .map(|problem| format!("{INDENT}# {}", escaped(problem)));
        value
            .decor_mut()
            .set_prefix(String::from_iter(comment) + INDENT);
        value.decor_mut().set_suffix("");
        let to = list(grammar, &decision.list, decision.problem.is_none())?;
        to.push_formatted(value);
        lay_out(to);
        // Half of the requests still go without an optional field.
        let is_empty = |value: &Value| {
            value.as_str().or(value
                .as_inline_table()
                .and_then(|table| table.get("text")?.as_str()))
                == Some("")
        };
        let weight = if correction.required_rules.contains(&decision.list) {
            0
        } else {
            to.len() as i64 - 1
        };
        if let Some(nothing) = to
            .get_mut(0)
            .filter(|value| decision.problem.is_none() && is_empty(value))
        {
            *nothing =
                InlineTable::from_iter([("text", Value::from("")), ("weight", weight.into())])
                    .into();
            nothing.decor_mut().set_prefix(INDENT);
        }
    }
    let off = grammar.get_mut("off")?.as_table_like_mut()?;
    let emptied = off
        .iter()
        .filter(|(_, list)| list.as_array().is_some_and(Array::is_empty));
    for name in Vec::from_iter(emptied.map(|(name, _)| name.to_owned())) {
        off.remove(&name);
    }
    if let Some(ms) = correction.settle_ms {
        *grammar.entry("settle-ms").or_insert(Item::None) = toml_edit::value(i64::from(ms));
    }
    Some(())
}

#[cfg(test)]
mod tests {
    use faultbench_workloads::grammar::Grammar;

    use super::*;

    #[test]
    fn alternatives_move_with_their_reasons_and_comments_stay() {
        let file = "[workload.api.grammar]\nops = [\n    'A{x}', 'B',\n    # Mine.\n    # 'C',\n]\n\
                    [workload.api.grammar.rules]\nx = ['']\n[workload.api.grammar.off]\nx = [' 1', ' 2', ' 3']\n";
        let decision = |list: &str, was_on, position, problem: Option<&str>| Decision {
            list: list.to_owned(),
            text: String::new(),
            was_on,
            problem: problem.map(str::to_owned),
            position,
        };
        let correction = Correction {
            decisions: vec![
                decision(OPS, true, 0, None),
                decision(OPS, true, 1, Some("it waits\n]")),
                decision("x", false, 0, None),
                decision("x", false, 1, Some("refused")),
                decision("x", false, 2, None),
            ],
            required_rules: Vec::new(),
            settle_ms: Some(50),
        };
        let mut document: DocumentMut = file.parse().unwrap();
        apply(&mut document, "api", &correction).unwrap();
        let text = document.to_string();
        let table: toml::Table = text.parse().unwrap();
        let expected = "ops = ['A{x}']\nsettle-ms = 50\nrules.x = [{ text = '', weight = 2 }, ' 1', ' 3']\noff = { ops = ['B'], x = [' 2'] }";
        assert_eq!(
            table["workload"]["api"]["grammar"]
                .clone()
                .try_into::<Grammar>()
                .unwrap(),
            toml::from_str(expected).unwrap()
        );
        assert!(
            ["# Mine.", "# it waits", "# refused"]
                .iter()
                .all(|comment| text.contains(comment)),
            "{text}"
        );
    }
}
