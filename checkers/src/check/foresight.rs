//! Finds a read that ended before any client began to write its value. No store can do that, so it
//! breaks every model, including those whose definitions ignore real time.
//!
//! Most reads are explained by writes that have ended. Any other becomes a [`Doubt`], which the
//! writes that end later either clear or turn into a finding. A value that nobody ever writes is
//! left to the model's own checker, which knows more about initial values, unless the object
//! [starts empty](Foresight::starts_empty).

mod accesses;
mod doubt;
mod supply;

use rustc_hash::FxHashMap;

use super::queues::drained_so_far;
use super::report::{Finding, Report, Validity};
use crate::consistency;
use crate::history::CallId;
use crate::history::intern::{Interner, NIL, ValueId};
use crate::history::value::{MicroF, MicroOps, MicroValue, natural};
use crate::{Op, OpType, Value};
pub(crate) use accesses::Reads;
use accesses::{Access, is_unchanged_add};
use doubt::{Doubt, Event};
use supply::{Part, Supply};

pub(super) use doubt::TITLE;

/// The most open doubts about one sum or string. Each costs time at every write of it.
const DOUBTS_MAX: usize = 256;

/// A value of a key, or for sums and strings just the key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
struct Subject {
    object: ValueId,
    key: ValueId,
    value: ValueId,
}

#[derive(Debug)]
struct Write {
    subject: Subject,
    part: Part,
}

#[derive(Debug)]
struct Call {
    began: Event,
    writes: Vec<Write>,
    /// Its argument, if that is needed to understand the answer.
    element: Value,
}

/// What the writes of a sum or a string can give.
#[derive(Debug)]
struct Supplies {
    /// Those that have ended and not failed.
    settled: Supply,
    begun: Supply,
}

#[derive(Debug, Default)]
pub(crate) struct Foresight {
    reads: Reads,
    /// The values besides nil that need no write. The first is the initial one.
    blanks: Vec<Value>,
    /// Whether any other value needs a write.
    pub starts_empty: bool,
    /// Whether its finding is added to a report that already has a violation.
    pub is_always_reported: bool,
    ids: Interner,
    open: FxHashMap<usize, Call>,
    /// For each value that a client has begun to write, whether such a write is settled.
    written: FxHashMap<Subject, bool>,
    composed: FxHashMap<Subject, Supplies>,
    /// The longest packed list of each key whose elements have been looked at.
    lists: FxHashMap<Subject, Vec<u8>>,
    doubts: FxHashMap<Subject, Vec<Doubt>>,
}

impl Foresight {
    pub fn new(reads: Reads, blanks: Vec<Value>) -> Foresight {
        Foresight {
            reads,
            blanks,
            ..Foresight::default()
        }
    }

    pub fn take(&mut self, call: CallId, op: &Op) {
        if op.kind == OpType::Invoke {
            return self.begin(call, op);
        }
        let mut element = Value::Nil;
        if let Some(mut begun) = self.open.remove(&call.number) {
            element = std::mem::take(&mut begun.element);
            if op.kind == OpType::Ok && op.f == "write" && begun.writes.is_empty() {
                // Some clients name the value only when the write ends.
                begun.writes = self.writes(op);
            }
            if !is_unchanged_add(op, &element) {
                self.end(&begun, op.kind);
            }
        }
        match &op.value {
            _ if op.kind != OpType::Ok && drained_so_far(op).is_empty() => {}
            Value::Packed(steps) => self.read_packed(op, steps),
            _ => (self.reads).each_read(op, &element, &mut |it| self.read(op, it)),
        }
    }

    fn subject(&mut self, op: &Op, key: &Value, value: &Value) -> Subject {
        Subject {
            object: op.key.as_ref().map_or(NIL, |it| self.ids.intern(it)),
            key: self.ids.intern(key),
            value: if self.reads.are_composed() { NIL } else { self.ids.intern(value) },
        }
    }

    fn writes(&mut self, op: &Op) -> Vec<Write> {
        let mut writes = Vec::new();
        let reads = self.reads;
        reads.each_write(op, &mut |it| {
            writes.extend(Part::of(reads, it).map(|part| Write {
                subject: self.subject(op, it.key, it.value),
                part,
            }));
        });
        writes
    }

    fn supplies(&mut self, subject: Subject) -> &mut Supplies {
        let initial = || Supply::initial(self.reads, self.blanks.first().unwrap_or(&Value::Nil));
        self.composed.entry(subject).or_insert_with(|| Supplies {
            settled: initial(),
            begun: initial(),
        })
    }

    fn begin(&mut self, call: CallId, op: &Op) {
        let writes = self.writes(op);
        for write in &writes {
            match &write.part {
                Part::Whole => _ = self.written.entry(write.subject).or_insert(false),
                part => self.supplies(write.subject).begun.add(part),
            }
        }
        let asks = matches!(&*op.f, "contains" | "remove" | "add" | "append-and-get");
        let begun = Call {
            began: Event::of(op),
            writes,
            element: if asks { op.value.clone() } else { Value::Nil },
        };
        self.open.insert(call.number, begun);
    }

    fn end(&mut self, call: &Call, outcome: OpType) {
        let has_failed = outcome == OpType::Fail;
        for Write { subject, part } in &call.writes {
            match part {
                _ if has_failed => {}
                Part::Whole => _ = self.written.insert(*subject, true),
                part => self.supplies(*subject).settled.add(part),
            }
            if let Some(doubts) = self.doubts.get_mut(subject) {
                doubts.retain_mut(|it| it.remains_after(part, call.began, has_failed));
                if doubts.is_empty() {
                    self.doubts.remove(subject);
                }
            }
        }
    }

    fn read(&mut self, op: &Op, Access { key, value, .. }: Access<'_>) {
        let is_composed = self.reads.are_composed();
        if value.is_nil() || !is_composed && self.is_blank(key, value) {
            return;
        }
        let subject = self.subject(op, key, value);
        let doubt = if is_composed {
            let Supplies { settled, begun } = self.supplies(subject);
            let is_dirty = || begun.lack(value).is_none();
            let lack = settled.lack(value);
            lack.map(|lack| Doubt::new(op, value, lack, is_dirty()))
        } else {
            let is_settled = self.written.get(&subject).copied();
            let doubt = || Doubt::of_whole(op, value, is_settled.is_some());
            (is_settled != Some(true)).then(doubt)
        };
        if let Some(doubt) = doubt {
            let doubts = self.doubts.entry(subject).or_default();
            // Of the reads of one value, the first says the most.
            let most = if is_composed { DOUBTS_MAX } else { 1 };
            doubts.extend((doubts.len() < most).then_some(doubt));
        }
    }

    fn is_blank(&self, key: &Value, value: &Value) -> bool {
        self.blanks.iter().any(|blank| match blank {
            _ if blank == value => true,
            Value::Map(by_key) => by_key.iter().any(|(at, held)| at == key && held == value),
            _ => false,
        })
    }

    fn read_packed(&mut self, op: &Op, steps: &MicroOps) {
        for step in steps.as_slice().iter().filter(|it| it.f == MicroF::Read) {
            let key = &Value::Int(step.key);
            let read = |it: &mut Foresight, int: i64| {
                it.read(op, Access::new("r", key, &Value::Int(int)));
            };
            match step.value {
                MicroValue::Int(int) => read(self, int),
                MicroValue::List(begin, end) if self.reads == Reads::Elements => {
                    let subject = self.subject(op, key, &Value::Nil);
                    let known = self.lists.entry(subject).or_default();
                    let rest = beyond(known, steps.digits(begin, end));
                    let elements = rest.split(|it| *it == b' ').filter(|it| !it.is_empty());
                    elements.filter_map(natural).for_each(|it| read(self, it));
                }
                _ => {}
            }
        }
    }

    /// Adds the first finding. One that a failed write explains spares the claims that allow dirty
    /// reads, and any other breaks them all. The order of a file without times breaks no claim that
    /// ignores it, because people write examples of such models in any order.
    pub fn conclude(mut self, report: &mut Report) {
        for call in std::mem::take(&mut self.open).into_values() {
            self.end(&call, OpType::Info);
        }
        let doubts = self.doubts.into_values().flatten();
        let proven = doubts.filter_map(|it| Some((it.finding(self.starts_empty)?, it)));
        let Some((finding, doubt)) =
            proven.min_by_key(|(_, it)| (it.rests_on_order(), it.is_dirty, it.rank()))
        else {
            return;
        };
        if doubt.rests_on_order() && !report.claims.is_empty() {
            let warning = format!("the file has no times to prove it, but {}", finding.summary);
            return report
                .warnings
                .extend((report.validity == Validity::Valid).then_some(warning));
        }
        let is_due = self.is_always_reported
            && !(report.findings.iter()).any(|it| it.anomaly == finding.anomaly);
        convict(report, finding, is_due, |claim| {
            !doubt.is_dirty || !allows_dirty_reads(claim)
        });
    }
}

/// The part of a list that `known` does not already begin with. `known` becomes the longer one.
fn beyond<'a>(known: &mut Vec<u8>, list: &'a [u8]) -> &'a [u8] {
    let continues = |long: &[u8], short: &[u8]| {
        long.starts_with(short) && long.get(short.len()).is_none_or(|it| *it == b' ')
    };
    if continues(known, list) {
        return &[];
    }
    if !continues(list, known) {
        known.clear();
    }
    let rest = &list[known.len()..];
    known.extend_from_slice(rest);
    rest
}

fn allows_dirty_reads(claim: &str) -> bool {
    let kind = consistency::MODELS.iter().find(|it| it.name == claim);
    kind.is_some_and(|it| consistency::allows_dirty_reads(it.model))
}

/// Leaves a report alone that already says as much, unless the finding `is_due`.
pub(super) fn convict(
    report: &mut Report,
    finding: Finding,
    is_due: bool,
    is_broken: impl Fn(&str) -> bool,
) {
    let mut is_news = report.claims.is_empty() && (is_due || report.validity != Validity::Invalid);
    for claim in report.claims.iter_mut().filter(|it| is_broken(it.model)) {
        is_news |= is_due || claim.validity != Validity::Invalid;
        claim.validity = Validity::Invalid;
    }
    if is_news {
        // What a model allows, such as a duplicate, must not pass for the reason of the violation.
        let was_invalid = report.validity == Validity::Invalid;
        let ahead = if was_invalid && !is_due { report.findings.len() } else { 0 };
        let behind = report.findings.split_off(ahead);
        report.add_violations([finding].into_iter().chain(behind));
        report.unknown = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_new_end_of_a_list_is_looked_at() {
        let known = &mut Vec::new();
        let lists = ["1 2", "1", "1 2 3", "1 2 34", "1 2 3"];
        let rests = lists.map(|it| String::from_utf8_lossy(beyond(known, it.as_bytes())));
        assert_eq!(rests, ["1 2", "", " 3", "1 2 34", "1 2 3"]);
    }
}
