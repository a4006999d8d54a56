//! In no order of the calls can an element come out of a container more often than it went in.

use rustc_hash::FxHashMap;
use serde_json::json;

use crate::check::budget::Budget;
use crate::check::report::{Finding, Report};
use crate::check::words::{self, Moment};
use crate::check::{Checker, OpError, keys};
use crate::history::CallId;
use crate::history::by_int::slot;
use crate::history::intern::{Interner, ValueId};
use crate::history::plural::counted;
use crate::{Op, OpType};

pub(super) struct Stock {
    /// The functions that insert an element.
    puts: &'static [&'static str],
    elements: Interner,
    /// The element of each pending put.
    open: FxHashMap<usize, ValueId>,
    /// For each element, the puts that have not failed.
    supply: Vec<u64>,
    takes: Vec<Take>,
}

struct Take {
    element: ValueId,
    process: i64,
    at: Moment,
}

impl Stock {
    pub fn new(puts: &'static [&'static str]) -> Stock {
        Stock {
            puts,
            elements: Interner::default(),
            open: FxHashMap::default(),
            supply: Vec::new(),
            takes: Vec::new(),
        }
    }

    fn finding(&self, take: &Take, supply: u64) -> Finding {
        let element = self.elements.value(take.element);
        let why = match supply {
            0 => "no client had inserted it successfully".to_owned(),
            _ => format!(
                "it came out more often than its {}",
                counted(supply, "insertion")
            ),
        };
        let summary = format!("process {} got element {element}, but {why}", take.process);
        let details = json!({ "element": words::json(element) });
        let anomaly = if supply == 0 { "unexpected" } else { "duplicated" };
        let takes = self.takes.iter().filter(|it| it.element == take.element);
        let events = Vec::from_iter(takes.take(supply as usize + 1).map(|it| it.at));
        Finding::new(anomaly, summary, &events, details).with_title("Impossible result")
    }
}

impl Checker for Stock {
    fn take(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        let mut element = || self.elements.intern(&keys::with(op, &op.value));
        if !self.puts.contains(&&*op.f) {
            let has_element = op.kind == OpType::Ok && !op.value.is_nil();
            self.takes.extend(has_element.then(|| Take {
                element: element(),
                process: call.process,
                at: Moment::of(op),
            }));
            return Ok(());
        }
        match (self.open.remove(&call.number), op.kind) {
            (Some(asked), OpType::Fail) => *slot(&mut self.supply, asked as usize) -= 1,
            (Some(_), _) | (None, OpType::Fail) => {}
            (None, kind) => {
                let element = element();
                *slot(&mut self.supply, element as usize) += 1;
                self.open
                    .extend((kind == OpType::Invoke).then_some((call.number, element)));
            }
        }
        Ok(())
    }

    fn finish(self: Box<Self>, _budget: &Budget) -> Report {
        let mut report = Report::new("sequential", "a container that invents no elements");
        let mut left = self.supply.clone();
        let excess = self.takes.iter().find(|take| {
            let left = slot(&mut left, take.element as usize);
            std::mem::replace(left, left.saturating_sub(1)) == 0
        });
        let supply = |take: &Take| self.supply.get(take.element as usize).copied();
        report.add_violations(excess.map(|it| self.finding(it, supply(it).unwrap_or(0))));
        report
    }
}

#[cfg(test)]
mod tests {
    use crate::check::Params;
    use crate::check::report::Validity;
    use crate::consistency::Model;
    use crate::testing::recording::Recording;

    #[test]
    fn an_element_without_an_insertion_needs_no_search() {
        let params = Params {
            consistency: vec![Model::Sequential],
            ..Params::default()
        };
        for [model, put, take] in [["queue", "enqueue", "dequeue"], ["stack", "push", "pop"]] {
            for (element, is_wrong) in [(777, true), (9, true), (1, true), (8, false)] {
                let mut recording = Recording::default();
                recording.call(0, put, 1);
                recording.call(1, take, 1);
                recording.call(1, take, element);
                recording.invoke(0, put, 9);
                recording.fail(0, put, 9);
                recording.invoke(0, put, 8);
                let report = recording.judge(model, &params);
                assert_eq!(report.validity == Validity::Invalid, is_wrong, "{element}");
                assert_ne!(report.figures.contains_key("configurations"), is_wrong);
            }
        }
    }
}
