//! Code shared by queues and stacks.
//!
//! A *put* inserts an element, and a *take* removes one. A take returns the removed element, or nil
//! if the container was empty. A take with an unknown outcome may have removed the next element.

mod stock;
mod unknown;

use std::collections::BTreeSet;
use std::marker::PhantomData;

use rustc_hash::{FxHashMap, FxHashSet};

use crate::Op;
use crate::check::budget::{Exhausted, Meter};
use crate::check::{Checker, OpError, Params};
use crate::history::intern::Interner;
use crate::linearizable::model::{Interval, Model};
use crate::linearizable::models::gaps::unexplained;
use crate::linearizable::models::heap_of;
use crate::linearizable::vocabulary::{Contradiction, Direct, Vocabulary};

/// An element's interned id. Priority queues store the element's numeric value instead.
pub type Element = i64;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum ContainerOp {
    Put(Element),
    Take(Element),
    /// A take that found nothing.
    Empty,
    /// A take with an unknown result.
    TakeAny,
}

/// The order in which a container returns its elements.
pub(crate) trait Discipline: Copy + Default + Send + Sync + 'static {
    type Model: Model<Op = ContainerOp, State: Contents> + Default;
    const OBJECT: &'static str;
    /// Function names: the puts, followed by the takes.
    const FUNCTIONS: &'static [&'static str];
    /// How many of `FUNCTIONS` are puts.
    const PUTS: usize = 1;
    /// Whether elements are numbers that are taken in numeric order.
    const ORDERED: bool = false;

    const METHOD: &'static str;

    /// Checks a history of unique elements without a search. Returns `None` if it is linearizable.
    fn decide(items: &Items<'_>, meter: &mut Meter<'_>)
    -> Result<Option<Contradiction>, Exhausted>;

    /// `unknown` lists the takes with unknown results, sorted by start. Guesses which element each
    /// of them removed. Fails if no guess is linearizable. Returns `None` if not implemented.
    fn assign(_items: &mut Items<'_>, _unknown: &[u32]) -> Option<Result<(), Contradiction>> {
        None
    }
}

/// A model's state, viewed as the elements that the container may hold.
pub(crate) trait Contents {
    /// One list of elements per possibility. A deterministic model has exactly one.
    fn lists(&self) -> Vec<Vec<Element>>;
}

impl Contents for Vec<Element> {
    fn lists(&self) -> Vec<Vec<Element>> {
        vec![self.clone()]
    }
}

impl Contents for BTreeSet<Vec<Element>> {
    fn lists(&self) -> Vec<Vec<Element>> {
        self.iter().cloned().collect()
    }
}

/// Where a container inserts and removes elements, if it is stored as a list.
pub(crate) trait ListOrder {
    fn place(held: &[Element], element: Element) -> usize;

    /// The position of the next element to take. `held` is not empty.
    fn next(held: &[Element]) -> usize;
}

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct ListModel<L>(PhantomData<L>);

impl<L: ListOrder> Model for ListModel<L> {
    type State = Vec<Element>;
    type Op = ContainerOp;
    const HEAP: Option<fn(&Vec<Element>) -> usize> = Some(heap_of);

    fn init(&self) -> Vec<Element> {
        Vec::new()
    }

    fn step(&self, held: &Vec<Element>, op: &ContainerOp) -> Option<Vec<Element>> {
        let next = (!held.is_empty()).then(|| L::next(held));
        let without = |next: usize| [&held[..next], &held[next + 1..]].concat();
        match (*op, next) {
            (ContainerOp::Put(element), _) => {
                let at = L::place(held, element);
                Some([&held[..at], &[element], &held[at..]].concat())
            }
            (ContainerOp::Take(element), Some(next)) => {
                (element == held[next]).then(|| without(next))
            }
            (ContainerOp::Take(_), None) => None,
            (ContainerOp::Empty, next) => next.is_none().then(Vec::new),
            (ContainerOp::TakeAny, next) => Some(next.map_or_else(Vec::new, without)),
        }
    }

    fn reads_only(&self, op: &ContainerOp) -> bool {
        *op == ContainerOp::Empty
    }
}

#[derive(Default)]
pub(crate) struct Containers<D> {
    values: Interner,
    discipline: PhantomData<D>,
}

impl<D: Discipline> Containers<D> {
    fn element(&mut self, op: &Op) -> Result<Element, OpError> {
        if D::ORDERED {
            return super::number(op);
        }
        Ok(i64::from(self.values.intern(&op.value)))
    }

    fn name(&self, element: Element) -> String {
        if D::ORDERED {
            return element.to_string();
        }
        self.values.value(element as u32).to_string()
    }
}

impl<D: Discipline> Vocabulary for Containers<D> {
    type Op = ContainerOp;
    type Model = D::Model;
    const OBJECT: &'static str = D::OBJECT;

    fn model(&self) -> D::Model {
        D::Model::default()
    }

    fn invoked(&mut self, op: &Op) -> Result<ContainerOp, OpError> {
        let puts = D::FUNCTIONS[..D::PUTS].contains(&op.f.as_ref());
        if puts {
            return self.element(op).map(ContainerOp::Put);
        }
        Ok(ContainerOp::TakeAny)
    }

    fn answered(&mut self, call: &ContainerOp, op: &Op) -> Result<Option<ContainerOp>, OpError> {
        Ok(Some(match call {
            ContainerOp::Put(element) => ContainerOp::Put(*element),
            _ if op.value.is_nil() => ContainerOp::Empty,
            _ => ContainerOp::Take(self.element(op)?),
        }))
    }

    fn unanswered(&self, call: &ContainerOp) -> Option<ContainerOp> {
        Some(match call {
            ContainerOp::Put(element) => ContainerOp::Put(*element),
            _ => ContainerOp::TakeAny,
        })
    }

    fn before_sequential(&self, _params: &Params) -> Option<Box<dyn Checker>> {
        Some(Box::new(stock::Stock::new(&D::FUNCTIONS[..D::PUTS])))
    }

    fn describe(&self, op: &ContainerOp) -> String {
        let (put, take) = (D::FUNCTIONS[0], D::FUNCTIONS[D::PUTS]);
        match op {
            ContainerOp::Put(element) => format!("{put} of {}", self.name(*element)),
            ContainerOp::Take(element) => format!("{take} of {}", self.name(*element)),
            ContainerOp::Empty => format!("{take} that found nothing"),
            ContainerOp::TakeAny => format!("{take} with unknown result"),
        }
    }

    fn describe_state(&self, state: &<D::Model as Model>::State) -> String {
        let possible = state.lists().into_iter();
        let lists = possible.map(|elements| {
            let names: Vec<String> = elements.iter().map(|e| self.name(*e)).collect();
            format!("[{}]", names.join(" "))
        });
        lists.collect::<Vec<_>>().join(" or ")
    }

    /// Drops unneeded indefinite operations without changing the verdict. An indefinite put is kept
    /// only if a definite take returned its element. An indefinite take of a known element is kept
    /// only if a definite put added that element.
    fn prune(&self, ops: &mut Vec<Interval<ContainerOp>>) {
        let is_put = |op: &Interval<_>| matches!(op.op, ContainerOp::Put(_));
        let is_take = |op: &Interval<_>| matches!(op.op, ContainerOp::Take(_));
        let definite = |kind: &dyn Fn(&Interval<_>) -> bool| -> FxHashSet<Element> {
            let ops = ops.iter().filter(|op| !op.is_indefinite() && kind(op));
            ops.filter_map(|op| element(op.op)).collect()
        };
        let is_open = |kind: &dyn Fn(&Interval<_>) -> bool| {
            ops.iter().any(|op| op.is_indefinite() && kind(op))
        };
        let taken = is_open(&is_put).then(|| definite(&is_take));
        let put = is_open(&is_take).then(|| definite(&is_put));
        let is_needed = |op: &Interval<ContainerOp>| {
            let known = if is_put(op) { &taken } else { &put };
            match (known, element(op.op)) {
                (Some(known), Some(element)) => !op.is_indefinite() || known.contains(&element),
                _ => true,
            }
        };
        if taken.is_some() || put.is_some() {
            ops.retain(is_needed);
        }
    }

    fn decide(
        &self,
        ops: &[Interval<ContainerOp>],
        _order: bool,
        meter: &mut Meter<'_>,
    ) -> Result<Option<Direct>, Exhausted> {
        meter.step(BYTES_PER_OP * ops.len() as u64)?;
        let mut items = match Items::of(ops) {
            None => return Ok(None),
            Some(Ok(items)) => items,
            Some(Err(found)) => return Ok(Some(direct::<D>(Some(found)))),
        };
        meter.check_clock()?;
        let decided = unknown::decide::<D>(&mut items, meter)?;
        Ok(decided.map(direct::<D>))
    }
}

/// An upper bound on a direct method's memory per operation.
const BYTES_PER_OP: u64 = 128;

fn direct<D: Discipline>(found: Option<Contradiction>) -> Direct {
    Direct {
        method: D::METHOD,
        outcome: found.map_or(Ok(None), Err),
    }
}

fn element(op: ContainerOp) -> Option<Element> {
    match op {
        ContainerOp::Put(element) | ContainerOp::Take(element) => Some(element),
        ContainerOp::Empty | ContainerOp::TakeAny => None,
    }
}

/// An element that is inserted exactly once.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Item {
    pub element: Element,
    pub put: u32,
    pub take: Option<u32>,
}

/// A history in which every element is inserted exactly once.
pub(crate) struct Items<'a> {
    pub ops: &'a [Interval<ContainerOp>],
    /// Sorted by the start of the put.
    pub items: Vec<Item>,
    /// The takes that found nothing.
    pub empty: Vec<u32>,
    /// The takes with unknown results, sorted by start.
    pub unknown: Vec<u32>,
}

impl<'a> Items<'a> {
    /// Returns `None` if an element is inserted twice. Fails if a take returns an element that was
    /// already removed or had not been inserted.
    fn of(ops: &'a [Interval<ContainerOp>]) -> Option<Result<Items<'a>, Contradiction>> {
        let mut items: Vec<Item> = Vec::new();
        let mut by_element: FxHashMap<Element, u32> = FxHashMap::default();
        let (mut empty, mut unknown) = (Vec::new(), Vec::new());
        for (i, op) in ops.iter().enumerate() {
            match op.op {
                ContainerOp::Put(element) => {
                    let next = items.len() as u32;
                    if by_element.insert(element, next).is_some() {
                        return None;
                    }
                    items.push(Item {
                        element,
                        put: i as u32,
                        take: None,
                    });
                }
                ContainerOp::Empty if !op.is_indefinite() => empty.push(i as u32),
                ContainerOp::TakeAny => unknown.push(i as u32),
                ContainerOp::Empty | ContainerOp::Take(_) => {}
            }
        }
        for (i, op) in (0u32..).zip(ops) {
            let ContainerOp::Take(element) = op.op else {
                continue;
            };
            let wrong = |others: &[u32], reason| Some(Err(unexplained(i, others, reason)));
            let Some(&item) = by_element.get(&element) else {
                return wrong(&[], "no client had inserted that element");
            };
            let item = &mut items[item as usize];
            if let Some(first) = item.take.replace(i) {
                if op.is_indefinite() || ops[first as usize].is_indefinite() {
                    return None;
                }
                return wrong(&[first], "the same element was also returned by");
            }
            if op.finish < ops[item.put as usize].start {
                return wrong(&[item.put], "it finished before the start of");
            }
        }
        Some(Ok(Items {
            ops,
            items,
            empty,
            unknown,
        }))
    }

    /// The deadline for the item's put to take effect.
    pub fn put_by(&self, item: &Item) -> u32 {
        self.ops[item.put as usize].finish
    }

    pub fn take(&self, item: &Item) -> Option<&Interval<ContainerOp>> {
        item.take.map(|take| &self.ops[take as usize])
    }
}
