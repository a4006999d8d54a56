//! Explains a failed search by the few reads and writes that already have no order.

use rustc_hash::FxHashSet;
use serde_json::json;

use super::search::{self, Read, Stuck, Unit, Write};
use crate::check::budget::Meter;
use crate::check::report::{Basis, Finding};
use crate::check::shrink::least;
use crate::graph::{PROCESS, REALTIME};
use crate::transactions::Register;
use crate::transactions::codes::NIL;
use crate::transactions::explain::Labels;
use crate::transactions::history::{History, TxnId};
use crate::transactions::isolation::polygraph::Form;
use crate::transactions::serialization::Method;

/// The step limit of all searches that shrink one finding.
const STEPS_MAX: u64 = 1 << 21;

/// Shrinking begins with the transactions that are at most this many places from the blocking one.
const NEARBY_UNITS: usize = 64;

/// A summary lists at most this many reads and writes.
const FACTS_MAX: usize = 8;

/// A read or write of the unit at an index. Nil stands for an absence or a delete.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
struct Fact {
    unit: usize,
    row: Read,
    is_write: bool,
}

fn row_of(write: &Write) -> Read {
    Read {
        key: write.key,
        value: write.value,
    }
}

fn facts(units: &[Unit]) -> Vec<Fact> {
    let mut facts = Vec::new();
    for (unit, of) in units.iter().enumerate() {
        let reads = of.reads.iter().map(|read| (*read, false));
        let rows = reads.chain(of.writes.iter().map(|write| (row_of(write), true)));
        facts.extend(rows.map(|(row, is_write)| Fact {
            unit,
            row,
            is_write,
        }));
    }
    facts
}

/// Keeps only the facts, and all writes that can explain a read among them.
fn restricted(units: &[Unit], kept: &[Fact]) -> Vec<Unit> {
    let read: FxHashSet<Read> = kept
        .iter()
        .filter(|it| !it.is_write)
        .map(|it| it.row)
        .collect();
    let kept: FxHashSet<&Fact> = kept.iter().collect();
    let restrict = |(unit, of): (usize, &Unit)| {
        let is_kept = |row, is_write| {
            kept.contains(&Fact {
                unit,
                row,
                is_write,
            })
        };
        let mut of = of.clone();
        of.reads.retain(|row| is_kept(*row, false));
        of.writes
            .retain(|it| is_kept(row_of(it), true) || read.contains(&row_of(it)));
        (of.reads.len() + of.writes.len() > 0).then_some(of)
    };
    units.iter().enumerate().filter_map(restrict).collect()
}

/// A small set of facts that has no order, with the writes of the rows that it reads.
fn core(stuck: &Stuck, method: Method, meter: &Meter) -> Option<Vec<Fact>> {
    let units = &stuck.units;
    let mut steps = 0;
    let mut is_refuted = |kept: &[Fact]| {
        meter
            .check_clock()
            .ok()
            .filter(|()| steps < STEPS_MAX && meter.may_shrink())?;
        let tried = restricted(units, kept);
        let mut meter = meter.fresh(search::short_steps(tried.len()));
        let decided = search::decide(&tried, method, &mut meter);
        steps += meter.steps() + units.len() as u64;
        Some(matches!(decided, Ok(Err(_))))
    };
    let all = facts(units);
    let blocking = units.iter().position(|unit| unit.txn == stuck.at)?;
    let nearby = all
        .iter()
        .filter(|fact| fact.unit.abs_diff(blocking) <= NEARBY_UNITS);
    let nearby: Vec<Fact> = nearby.copied().collect();
    let mut kept = if is_refuted(&nearby)? { nearby } else { all.clone() };
    least(&mut kept, &mut is_refuted);
    let is_read = |row: Read| kept.iter().any(|fact| !fact.is_write && fact.row == row);
    let is_source = |fact: &Fact| fact.is_write && fact.row.value != NIL && is_read(fact.row);
    let is_few = kept.len() <= FACTS_MAX;
    is_few.then(|| {
        all.into_iter()
            .filter(|it| kept.contains(it) || is_source(it))
            .collect()
    })
}

pub(super) fn finding(
    history: &History<Register>,
    method: Method,
    stuck: &Stuck,
    meter: &Meter,
) -> Finding {
    let core = core(stuck, method, meter).unwrap_or_default();
    let txn = |fact: &Fact| stuck.units[fact.unit].txn;
    let mut readers: Vec<TxnId> = core.iter().filter(|it| !it.is_write).map(txn).collect();
    readers.extend(readers.is_empty().then_some(stuck.at));
    let mut labels = Labels::default();
    labels.extend(core.iter().map(txn).chain(readers.iter().copied()));
    let clause = |fact: &Fact| {
        let (who, key) = (labels.of(txn(fact)), history.key_text(fact.row.key));
        match (fact.is_write, fact.row.value) {
            (true, NIL) => format!("{who} deleted key {key}"),
            (true, value) => format!("{who} wrote {} to key {key}", history.codes.text(value)),
            (false, NIL) => format!("{who} found no key {key}"),
            (false, value) => format!("{who} read key {key} = {}", history.codes.text(value)),
        }
    };
    let (title, noun) = match method.form {
        Form::Serial => ("No serial order", "serial order"),
        Form::Snapshot | Form::Prefix => {
            ("Inconsistent snapshots", "order of snapshots and commits")
        }
    };
    let condition = match method.order {
        order if order & REALTIME != 0 => " that agrees with real time",
        order if order & PROCESS != 0 => " that keeps each client's own order",
        _ => "",
    };
    let summary = match core.iter().map(clause).collect::<Vec<_>>().join("; ") {
        none if none.is_empty() => format!(
            "no {noun}{condition} explains all reads and scans; the best attempt ends at T1"
        ),
        facts => format!(
            "{facts}. No {noun}{condition} gives these results, whichever deletes explain the \
             absent keys"
        ),
    };
    let details = json!({ "transactions": labels.json(history) });
    history
        .finding(method.anomaly, summary, labels.txns(), details)
        .with_title(title)
        .with_wrong(history.completions(&readers))
        .resting_on((labels.txns().len() < history.txns.len()).then_some(Basis::OtherResponses))
        .with_labels(history.completions(labels.numbered()))
}
