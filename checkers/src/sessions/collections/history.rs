//! Histories in which clients add elements to collections and read entire collections.
//!
//! A unit is an operation or a transaction. Each element is added to a key only once, so a read
//! shows exactly which units it saw. Units are numbered session by session, in session order. Adds
//! are numbered in unit order.

use rustc_hash::FxHashMap;

use crate::check::{OpError, keys};
use crate::graph::rows::Rows;
use crate::history::Span;
use crate::history::intern::Interner;
use crate::sessions::calls::Recording;
use crate::sessions::history::{Outcome, Recorded, SessionHistory, Units};
use crate::{Op, Value};

const MICRO_OPS: &str = "a list of micro-operations [append key element] and [r key elements]";

/// A key and an element, interned.
type Entry = (u32, u32);

/// A call's adds and read results, in order.
#[derive(Debug, Clone, Default)]
pub(super) struct Done {
    adds: Vec<Entry>,
    removed: Option<Entry>,
    reads: Vec<(u32, Vec<u32>)>,
}

#[derive(Clone, Default)]
pub(super) struct Lowering {
    keys: Interner,
    elements: Interner,
    pub units: Units<Done>,
}

impl Recording for Lowering {
    type Done = Done;

    fn lower(&mut self, op: &Op, is_ok: bool) -> Result<Done, OpError> {
        let mut done = Done::default();
        let key = keys::of(op);
        match op.f.as_ref() {
            "txn" => {
                let wrong = |found: &Value| OpError::in_transaction(op, found, MICRO_OPS);
                let micro_ops = op.value.as_items().ok_or_else(|| wrong(&op.value))?;
                for micro_op in micro_ops {
                    let Some([f, key, value]) = micro_op.as_items() else {
                        return Err(wrong(micro_op));
                    };
                    match f.as_name() {
                        Some("append") => self.add(key, value, &mut done),
                        Some("r") if is_ok => self.read(op, key, value, &mut done)?,
                        Some("r") => {}
                        _ => return Err(wrong(micro_op)),
                    }
                }
            }
            "read" if is_ok => self.read(op, key, &op.value, &mut done)?,
            "read" | "contains" | "get" => {}
            "remove" => {
                done.removed = Some((self.keys.intern(key), self.elements.intern(&op.value)))
            }
            _ => self.add(key, &op.value, &mut done),
        }
        Ok(done)
    }

    /// The result of a log append is an offset, so the element must come from the invocation.
    fn is_known_from_invocation(&self, op: &Op, done: &Done) -> bool {
        op.f != "txn" && (!done.adds.is_empty() || done.removed.is_some())
    }

    fn unit(&mut self, process: i64, span: Span, outcome: Outcome, done: Done) {
        self.units.push(process, span, outcome, done);
    }
}

impl Lowering {
    pub fn add(&mut self, key: &Value, element: &Value, done: &mut Done) {
        let entry = (self.keys.intern(key), self.elements.intern(element));
        done.adds.push(entry);
    }

    fn read(
        &mut self,
        op: &Op,
        key: &Value,
        shown: &Value,
        done: &mut Done,
    ) -> Result<(), OpError> {
        let expected = "all elements, or nil";
        let wrong = || OpError::new(op, format!("a read returned {shown}"), expected);
        let items = match shown {
            Value::Nil => &[],
            shown => shown.as_items().ok_or_else(wrong)?,
        };
        self.shown(key, items, done);
        Ok(())
    }

    /// Records a read, ignoring elements that the same transaction added.
    pub fn shown<'v>(
        &mut self,
        key: &Value,
        items: impl IntoIterator<Item = &'v Value>,
        done: &mut Done,
    ) {
        let key = self.keys.intern(key);
        let own = done.adds.iter().filter(|(k, _)| *k == key);
        let own: Vec<u32> = own.map(|(_, element)| *element).collect();
        let shown = items.into_iter().map(|item| self.elements.intern(item));
        let shown: Vec<u32> = shown.filter(|element| !own.contains(element)).collect();
        done.reads.push((key, shown));
    }

    pub fn finish(self) -> History {
        Numbering::new(&self.units.all).history(self)
    }
}

/// Identifies an add operation. Reads use the same id to refer to the added element.
pub(super) type AddId = u32;

#[derive(Debug, Clone, Copy)]
pub(super) struct Add {
    pub unit: u32,
    pub key: u32,
    pub element: u32,
}

/// A read. Its elements are `Collections::shown[begin..end]`.
#[derive(Debug, Clone, Copy)]
pub(super) struct Read {
    pub unit: u32,
    pub key: u32,
    begin: u32,
    end: u32,
}

/// A read that shows an element more often than it was successfully added.
#[derive(Debug, Clone, Copy)]
pub(super) struct Misread {
    pub unit: u32,
    pub key: u32,
    pub element: u32,
    pub origin: Origin,
}

/// Where a misread element came from.
#[derive(Debug, Clone, Copy)]
pub(super) enum Origin {
    Nowhere,
    FailedAdd(Span),
    /// The unit that added it once.
    OneAdd(u32),
    /// A later step of the reader's own transaction.
    OwnLaterAdd,
}

/// What the reads need to know about an add.
#[derive(Debug, Clone, Copy)]
struct Listed {
    id: AddId,
    /// Whether its transaction added the element again.
    is_repeated: bool,
    /// Where the last read that showed it begins in `Collections::shown`.
    last_read: Option<u32>,
}

pub(super) type History = SessionHistory<Collections>;

#[derive(Debug, Default)]
pub(super) struct Collections {
    pub keys: Interner,
    pub elements: Interner,
    /// Sorted by unit.
    pub adds: Vec<Add>,
    by_key: Rows<AddId>,
    /// One row per unit.
    pub reads: Rows<Read>,
    shown: Vec<AddId>,
    pub misreads: Vec<Misread>,
    /// The number of elements that are ignored because several units added them to the same key.
    pub ambiguous: u64,
}

impl History {
    pub fn reads_of(&self, unit: u32) -> &[Read] {
        self.data.reads.of(unit)
    }

    pub fn adds_of(&self, unit: u32) -> &[Add] {
        let begin = self.data.adds.partition_point(|add| add.unit < unit);
        let end = self.data.adds.partition_point(|add| add.unit <= unit);
        &self.data.adds[begin..end]
    }

    /// The elements that a read returned, in order.
    pub fn shown(&self, read: &Read) -> &[AddId] {
        &self.data.shown[read.begin as usize..read.end as usize]
    }

    pub fn adds_of_key(&self, key: u32) -> &[AddId] {
        self.data.by_key.of(key)
    }

    pub fn add(&self, add: AddId) -> Add {
        self.data.adds[add as usize]
    }
}

/// Selects the recorded units that took effect, and numbers them.
struct Numbering {
    /// The unit that added each (key, element) pair, and whether another unit added it too.
    adders: FxHashMap<Entry, (u32, bool)>,
    aborted: FxHashMap<Entry, Span>,
    counts: Vec<bool>,
}

impl Numbering {
    fn new(units: &[Recorded<Done>]) -> Numbering {
        let mut adders: FxHashMap<Entry, (u32, bool)> = FxHashMap::default();
        let mut aborted = FxHashMap::default();
        for (at, unit) in (0..).zip(units) {
            // Nothing is owed of an element that may have been removed.
            if let Some(entry) = unit
                .done
                .removed
                .filter(|_| unit.outcome != Outcome::Aborted)
            {
                adders.entry(entry).or_insert((at, true)).1 = true;
            }
            for entry in &unit.done.adds {
                if unit.outcome == Outcome::Aborted {
                    aborted.insert(*entry, unit.span);
                } else {
                    let known = adders.entry(*entry).or_insert((at, false));
                    known.1 |= known.0 != at;
                }
            }
        }
        let committed = |unit: &Recorded<Done>| unit.outcome == Outcome::Committed;
        let mut counts: Vec<bool> = units.iter().map(committed).collect();
        for unit in units {
            for (key, shown) in &unit.done.reads {
                for element in shown {
                    if let Some((adder, _)) = adders.get(&(*key, *element)) {
                        counts[*adder as usize] = true;
                    }
                }
            }
        }
        Numbering {
            adders,
            aborted,
            counts,
        }
    }

    fn history(&self, lowering: Lowering) -> History {
        let mut done = Collections {
            ambiguous: self.adders.values().filter(|(_, shared)| *shared).count() as u64,
            keys: lowering.keys,
            elements: lowering.elements,
            ..Collections::default()
        };
        let (history, order) = lowering.units.numbered(&self.counts, ());
        let recorded = |at: &u32| &lowering.units.all[*at as usize].done;
        let mut ids: FxHashMap<Entry, Listed> = FxHashMap::default();
        for (unit, at) in (0..).zip(&order) {
            for (key, element) in &recorded(at).adds {
                let is_shared = self.adders.get(&(*key, *element)).is_none_or(|(_, s)| *s);
                if let Some(listed) = ids.get_mut(&(*key, *element)) {
                    listed.is_repeated = true;
                } else if !is_shared {
                    let listed = Listed {
                        id: done.adds.len() as AddId,
                        is_repeated: false,
                        last_read: None,
                    };
                    ids.insert((*key, *element), listed);
                    done.adds.push(Add {
                        unit,
                        key: *key,
                        element: *element,
                    });
                }
            }
        }
        let adds = (0..).zip(&done.adds).map(|(id, add)| (add.key, id));
        done.by_key = Rows::new(done.keys.len(), adds);
        for (unit, at) in (0..).zip(&order) {
            for (key, shown) in &recorded(at).reads {
                self.read(unit, *key, shown, &mut ids, &mut done);
            }
            done.reads.end_row();
        }
        history.with(done)
    }

    fn read(
        &self,
        unit: u32,
        key: u32,
        shown: &[u32],
        ids: &mut FxHashMap<Entry, Listed>,
        done: &mut Collections,
    ) {
        let begin = done.shown.len() as u32;
        for element in shown {
            let entry = (key, *element);
            let origin = match ids.get_mut(&entry) {
                // The reads no longer have what their own earlier steps added.
                Some(add) if done.adds[add.id as usize].unit == unit => Origin::OwnLaterAdd,
                Some(add) if add.last_read == Some(begin) && !add.is_repeated => {
                    Origin::OneAdd(done.adds[add.id as usize].unit)
                }
                Some(add) => {
                    add.last_read = Some(begin);
                    done.shown.push(add.id);
                    continue;
                }
                None if self.adders.contains_key(&entry) => continue,
                None => {
                    let failed = self.aborted.get(&entry).copied();
                    failed.map_or(Origin::Nowhere, Origin::FailedAdd)
                }
            };
            done.misreads.push(Misread {
                unit,
                key,
                element: *element,
                origin,
            });
        }
        done.reads.add(Read {
            unit,
            key,
            begin,
            end: done.shown.len() as u32,
        });
    }
}
