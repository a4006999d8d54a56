//! Turns the calls of a sample into a history, and judges that as `faultbench check` would.

use proptest::prelude::*;

use crate::OpType;
use crate::check::Params;
use crate::check::budget::Budget;
use crate::check::report::Report;
use crate::consistency::{self, Model};
use crate::registry::ModelKind;
use crate::testing::recording::{NoShrinking, Recording};

/// What stands for `A`, `B` and `C`.
pub type Names = [&'static str; 3];
pub const USUAL_NAMES: Names = ["11", "12", "13"];

/// The time between the starts of two calls that do not overlap.
const STEP_MS: i64 = 10;

/// What becomes of one call.
#[derive(Debug, Clone, Copy)]
pub struct Fate {
    pub process: i64,
    pub outcome: OpType,
    pub delay_ms: i64,
    pub lasts_ms: i64,
}

impl Fate {
    pub const PLAIN: Fate = Fate::of(0, OpType::Ok);

    pub const fn of(process: i64, outcome: OpType) -> Fate {
        Fate {
            process,
            outcome,
            delay_ms: 0,
            lasts_ms: 1,
        }
    }

    /// Most calls keep their place, so that many histories are nearly right.
    pub fn any() -> impl Strategy<Value = Fate> {
        let outcome =
            prop_oneof![10 => Just(OpType::Ok), 1 => Just(OpType::Fail), 1 => Just(OpType::Info)];
        let delay_ms = prop_oneof![2 => Just(0), 1 => -3 * STEP_MS..3 * STEP_MS];
        let lasts_ms = prop_oneof![2 => Just(1), 1 => 1..3 * STEP_MS];
        (0..3i64, outcome, delay_ms, lasts_ms).prop_map(|(process, outcome, delay_ms, lasts_ms)| {
            Fate {
                process,
                outcome,
                delay_ms,
                lasts_ms,
            }
        })
    }
}

/// The history in EDN. A process that is busy, or whose call has no outcome, is replaced.
pub fn text(calls: &[(&str, Fate)], names: Names) -> String {
    let start =
        |(at, (call, fate)): (i64, &(_, Fate))| (STEP_MS * at + fate.delay_ms, *call, *fate);
    let mut calls = Vec::from_iter((4..).zip(calls).map(start));
    calls.sort_by_key(|(begin, ..)| *begin);
    let mut events = Vec::new();
    let mut free_from = std::collections::BTreeMap::new();
    for (begin, call, fate) in calls {
        let mut processes = (fate.process..).step_by(3);
        let process = processes
            .find(|it| free_from.get(it) < Some(&begin))
            .unwrap();
        let end = begin + fate.lasts_ms;
        free_from.insert(
            process,
            if fate.outcome == OpType::Info { i64::MAX } else { end },
        );
        let call = call
            .replace('A', names[0])
            .replace('B', names[1])
            .replace('C', names[2]);
        let (f, values) = call.split_once(' ').unwrap();
        let f = f.replace("get/1", "get :key 1");
        let (argument, answer) = values.split_once(" => ").unwrap_or((values, values));
        let answer = if fate.outcome == OpType::Ok { answer } else { argument };
        for (ms, kind, value) in [
            (begin, OpType::Invoke, argument),
            (end, fate.outcome, answer),
        ] {
            let kind = kind.name();
            let fields = format!(":process {process} :type :{kind} :f :{f} :value {value}");
            events.push((ms, format!("{{{fields} :time {ms}000000}}\n")));
        }
    }
    events.sort_by_key(|(ms, _)| *ms);
    events.into_iter().map(|(_, line)| line).collect()
}

/// `None` for the model's default, and each that it can be asked for.
pub fn claims(kind: &ModelKind) -> Vec<Option<Model>> {
    let all = consistency::MODELS.iter().map(|it| it.model);
    [None]
        .into_iter()
        .chain(all.filter(|it| kind.judges(*it)).map(Some))
        .collect()
}

/// `None` if the checker refuses the history.
pub fn judge(kind: &ModelKind, claim: Option<Model>, history: &Recording) -> Option<Report> {
    let budget = Budget {
        workers: &NoShrinking,
        ..Budget::unlimited()
    };
    judge_within(kind, claim, history, &budget)
}

pub fn judge_within(
    kind: &ModelKind,
    claim: Option<Model>,
    history: &Recording,
    budget: &Budget,
) -> Option<Report> {
    let params = Params {
        consistency: Vec::from_iter(claim),
        ..Params::default()
    };
    judge_as(kind, &params, history, budget)
}

pub fn judge_as(
    kind: &ModelKind,
    params: &Params,
    history: &Recording,
    budget: &Budget,
) -> Option<Report> {
    let mut check = kind.checker(params);
    if kind.may_overlook_foresight(params) {
        kind.forbid_foresight(&mut check, None);
    }
    history
        .ops
        .iter()
        .try_for_each(|op| check.push(op).map(drop))
        .ok()?;
    let mut report = check.finish(budget);
    report.require_an_update();
    Some(report)
}
