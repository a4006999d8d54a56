//! `faultbench check --preview`: shows how a history is understood, without checking it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

use faultbench_checkers::registry::CUSTOM;
use faultbench_checkers::{Op, OpType};

use crate::report::explanation::write_table;
use crate::report::layout::{Text, field, fields};
use crate::verdict::Exit;
use crate::verdict::analysis::{self, AnalysisError, Request, Source};
use crate::verdict::explanation::operations;

/// How many operations to show of each function and outcome, and in all.
const EACH_MAX: usize = 2;
const SHOWN_MAX: usize = 100;

/// The exit code is that of a usage error if something would stop the check.
pub fn preview(source: &Source, mut request: Request) -> Result<(Text, Exit), AnalysisError> {
    let (reading, problem) = match analysis::understand(source, &request) {
        // The operations show best why no model fits them.
        Err(error @ AnalysisError::Model { .. }) => {
            request.asked.model = Some(&CUSTOM);
            (analysis::understand(source, &request)?.0, Some(error))
        }
        understood => understood?,
    };
    let understood = &reading.understood;
    let events = || reading.events(source, &request);
    let shown = operations::find(events(), &understood.words, first_of_each_kind(events()));
    let mut out = Text::default();
    let _ = writeln!(out, "{}: the first operations of each kind\n", source.name);
    write_table(&mut out, &shown);
    field(&mut out, "model", understood.model.name);
    fields(&mut out, "read as", &understood.notes);
    out.copyable("layout", reading.layout.iter().map(|map| map.option()));
    fields(&mut out, "problem", problem.iter().map(ToString::to_string));
    Ok((out, problem.map_or(Exit::Valid, |_| Exit::Usage)))
}

/// The indices of the first completions of each function and outcome, with and without a value, and
/// of the first calls that never completed.
fn first_of_each_kind(events: impl Iterator<Item = Op>) -> BTreeSet<u64> {
    let (mut counts, mut open, mut wanted) = (BTreeMap::new(), BTreeMap::new(), BTreeSet::new());
    let mut note = |op: Op| {
        if wanted.len() < SHOWN_MAX {
            let count = counts
                .entry((op.f, op.kind, op.value.is_nil()))
                .or_insert(0);
            *count += 1;
            wanted.extend((*count <= EACH_MAX).then_some(op.index));
        }
    };
    for op in events.filter(|op| op.process.client().is_some() || op.kind != OpType::Info) {
        if op.kind == OpType::Invoke {
            open.insert(op.process.clone(), op);
        } else {
            open.remove(&op.process);
            note(op);
        }
    }
    open.into_values().for_each(note);
    wanted
}
