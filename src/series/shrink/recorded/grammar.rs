//! Turns the history of a workload with a grammar back into calls as a plan has them.

use std::collections::BTreeMap;

use faultbench_checkers::{Op, dumps};
use faultbench_workloads::Call;
use faultbench_workloads::grammar::{GrammarCall, Group, Operation, Remembered};

use crate::plan::Plan;
use crate::text::names::intern;
use crate::verdict::requests::Sent;

/// The calls and the steps of the clock, in the order of the history.
pub(super) fn calls<'a>(
    plan: &Plan,
    history: &'a [Op],
    nothing: &Remembered,
) -> Vec<(Sent<'a>, GrammarCall)> {
    let mut planned = BTreeMap::<Group, Vec<&Operation>>::new();
    for op in &plan.ops {
        if let Call::Grammar { call } = &op.call
            && let GrammarCall::Op(it) | GrammarCall::Admin(it) = &**call
        {
            planned.entry(it.group).or_default().push(it);
        }
    }
    let (mut all, mut remembered) = (BTreeMap::new(), BTreeMap::new());
    for sent in Sent::all_in(history) {
        let values = remembered
            .entry(sent.group)
            .or_insert_with(|| nothing.clone());
        let left = planned.entry(sent.group).or_default();
        let call = match &*sent.invocation.f {
            dumps::DUMP => GrammarCall::dump(sent.group),
            dumps::ADMIN => GrammarCall::Admin(take(&sent, left, values)),
            _ => {
                let operation = take(&sent, left, values);
                values.note(&operation, &sent.end.value);
                GrammarCall::Op(operation)
            }
        };
        all.insert(sent.invocation.index, (sent, call));
    }
    for op in history.iter().filter(|it| it.f == dumps::CLOCK_STEP) {
        let sent = Sent {
            group: Group::EMPTY,
            invocation: op,
            end: op,
        };
        let ms = op.value.as_int().and_then(|it| it.try_into().ok());
        all.extend(ms.map(|ms| (op.index, (sent, GrammarCall::ClockStepMs(ms)))));
    }
    all.into_values().collect()
}

/// The next of the planned operations that gives this text. Those after the load are in no plan.
fn take(sent: &Sent<'_>, planned: &mut Vec<&Operation>, values: &Remembered) -> Operation {
    let fits = |it: &&Operation| values.fill(it).is_some_and(|it| it.sent == sent.text());
    let at = planned.iter().position(fits);
    let found = at.and_then(|at| planned.drain(..=at).next_back());
    found.cloned().unwrap_or_else(|| Operation {
        group: sent.group,
        name: intern(&sent.invocation.f),
        text: sent.text().replace(&sent.group.to_string(), dumps::GROUP),
        ..Operation::default()
    })
}
