//! Less knowledge accuses nobody: an unknown outcome in place of a definite one never turns a valid
//! history into a violation. No checker is exempt.

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{Index, select};

use super::history::{USUAL_NAMES, claims, judge_as};
use super::{holds_in, written};
use crate::check::budget::Budget;
use crate::check::report::Validity;
use crate::check::{Assume, Params};
use crate::consistency::{Model, allows_dirty_reads};
use crate::registry::{ModelKind, model_named};
use crate::testing::recording::{NoShrinking, Recording};
use crate::{OpType, Value};

/// The history in which the client learned nothing from the completion at `at`.
fn forgetting(history: &Recording, at: usize) -> Recording {
    let mut less = history.clone();
    let mut earlier = history.ops[..at].iter().rev();
    let asked = earlier.find(|it| it.process == history.ops[at].process);
    less.ops[at].value = asked.map_or(Value::Nil, |it| it.value.clone());
    less.ops[at].kind = OpType::Info;
    less
}

/// Forgets each failure of a valid history in turn, and the success that `success` picks.
fn breach(
    kind: &ModelKind,
    params: &Params,
    history: &Recording,
    success: Index,
) -> Option<String> {
    let budget = Budget {
        workers: &NoShrinking,
        ..Budget::unlimited()
    };
    let verdict = |it: &Recording| judge_as(kind, params, it, &budget).map(|it| it.validity);
    verdict(history).filter(|it| *it == Validity::Valid)?;
    let ended = |outcome| (0..history.ops.len()).filter(move |at| history.ops[*at].kind == outcome);
    let successes = Vec::from_iter(ended(OpType::Ok));
    let success = (!successes.is_empty()).then(|| *success.get(&successes));
    let picked = ended(OpType::Fail).chain(success);
    let mut lesser = picked.map(|at| forgetting(history, at));
    let accused = lesser.find(|it| verdict(it) == Some(Validity::Invalid))?;
    let (name, claims, assumed) = (kind.name, &params.consistency, params.assume.names());
    Some(format!(
        "{name} {claims:?} {assumed:?} passes{history}but not{accused}"
    ))
}

fn claiming(claim: Option<Model>) -> Params {
    Params {
        consistency: Vec::from_iter(claim),
        ..Params::default()
    }
}

#[test]
fn an_unknown_outcome_in_any_sample_creates_no_violation() {
    let usual = ProptestConfig::default();
    let cases = usual.cases.div_ceil(64);
    holds_in(
        ProptestConfig { cases, ..usual },
        |kind, sample, disturbance| {
            let history = written(kind, &sample.disturbed(disturbance), USUAL_NAMES);
            let mut all = claims(kind).into_iter().map(claiming);
            all.find_map(|params| breach(kind, &params, &history, disturbance.success))
        },
    );
}

/// A model, the name of its write, and how it prints the values that were written to a key.
type Datatype = (&'static str, &'static str, fn(&[usize]) -> String);

fn last(values: &[usize]) -> String {
    values.last().map_or("nil".to_owned(), usize::to_string)
}

fn listed(values: &[usize]) -> String {
    format!("{values:?}")
}

fn summed(values: &[usize]) -> String {
    values.iter().sum::<usize>().to_string()
}

const DATATYPES: [Datatype; 9] = [
    ("list-append", "append", listed),
    ("set-add", "add", listed),
    ("rw-register", "w", last),
    ("rw-range", "w", last),
    ("counter-inc", "inc", summed),
    ("register", "write", last),
    ("set", "add", listed),
    ("log", "append", listed),
    ("counter", "add", summed),
];

/// What a client does next: it reads or writes a key, and may then end its transaction.
#[derive(Debug, Clone, Copy)]
struct Step {
    process: usize,
    key: usize,
    /// How many of the latest writes a read misses. `None` for a write.
    lag: Option<usize>,
    end: Option<OpType>,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let lag = select(&[None, None, None, None, Some(0), Some(0), Some(0), Some(1)][..]);
    let [ok, fail] = [OpType::Ok, OpType::Fail].map(Some);
    let end = select(vec![None, None, None, None, ok, ok, ok, fail]);
    let step = (0..3usize, 0..2usize, lag, end);
    let step = step.prop_map(|(process, key, lag, end)| Step {
        process,
        key,
        lag,
        end,
    });
    vec(step, 6..16)
}

/// The history of a store that isolates nothing, and never takes a write back.
fn of_careless_store((model, write, shown): Datatype, steps: &[Step]) -> Recording {
    let has_transactions = model_named(model).unwrap().functions == ["txn"];
    let mut keys = [Vec::new(), Vec::new()];
    let mut open: [Vec<(usize, [String; 2])>; 3] = Default::default();
    let mut events = Vec::new();
    for (at, step) in steps.iter().enumerate() {
        let (key, values) = (step.key, &mut keys[step.key]);
        let (f, asked, answer) = match step.lag {
            Some(lag) => {
                let seen = shown(&values[..values.len().saturating_sub(lag)]);
                (
                    if has_transactions { "r" } else { "read" },
                    "nil".to_owned(),
                    seen,
                )
            }
            None => {
                values.push(at + 1);
                (write, (at + 1).to_string(), (at + 1).to_string())
            }
        };
        let printed = |value| match has_transactions {
            true => format!("[:{f} {key} {value}]"),
            false => format!(":f :{f} :key {key} :value {value}"),
        };
        open[step.process].push((at, [asked, answer].map(printed)));
        let is_last = steps[at + 1..].iter().all(|it| it.process != step.process);
        let Some(end) = step
            .end
            .or((is_last || !has_transactions).then_some(OpType::Ok))
        else {
            continue;
        };
        let own = std::mem::take(&mut open[step.process]);
        for (time, kind) in [(2 * own[0].0, OpType::Invoke), (2 * at + 1, end)] {
            let parts = own
                .iter()
                .map(|(_, it)| &*it[usize::from(kind == OpType::Ok)]);
            let parts: String = parts.collect();
            let call = if has_transactions { format!(":f :txn :value [{parts}]") } else { parts };
            let (process, kind) = (step.process, kind.name());
            let event = format!("{{:process {process} :type :{kind} {call} :time {time}}}\n");
            events.push((time, event));
        }
    }
    events.sort();
    Recording::parse(&String::from_iter(events.into_iter().map(|(_, it)| it)))
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: ProptestConfig::default().cases.div_ceil(4),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn an_unknown_outcome_in_a_careless_store_creates_no_violation(
        steps in steps(),
        picks in any::<[Index; 3]>(),
    ) {
        for datatype in DATATYPES {
            let kind = model_named(datatype.0).unwrap();
            let history = of_careless_store(datatype, &steps);
            // Only a model with dirty reads passes many of these histories.
            let weakest = Some(Model::ReadUncommitted).filter(|it| kind.judges(*it));
            let claims = claims(kind);
            let other = *picks[0].get(&claims);
            let is_weak = other.is_some_and(allows_dirty_reads);
            for claim in [Some(other), (!is_weak).then_some(weakest)].into_iter().flatten() {
                let mut params = claiming(claim);
                let mut assumed = Assume::default();
                if let Some(name) = Assume::NAMES.get(picks[1].index(2 * Assume::NAMES.len())) {
                    assumed.add(name);
                }
                params.assume = kind.relevant(assumed, &params.consistency);
                let found = breach(kind, &params, &history, picks[2]);
                prop_assert!(found.is_none(), "{}", found.unwrap());
            }
        }
    }
}
