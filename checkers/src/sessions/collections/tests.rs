//! Tests the set and list checkers against a brute-force checker.

mod minimal;

use proptest::prelude::*;

use super::*;
use crate::Value;
use crate::check::Checker;
use crate::check::report::Validity;
use crate::history::each_call;
use crate::sessions::GUARANTEES;
use crate::sessions::simulated::{self, Object, Shows, Store};
use crate::testing::recording::{Recording, anomalies, ints};
use Model::*;

/// A generated operation, as `(session, key, read)`. `read` is `None` for an add. Otherwise it
/// holds a bit mask that selects the elements to return, and the distance to rotate them by.
type Shape = (i64, i64, Option<(u8, usize)>);

const KEYS: i64 = 2;

fn shapes() -> impl Strategy<Value = Vec<Shape>> {
    // Most reads return a prefix.
    let bits = prop_oneof![
        4 => prop::sample::select(vec![0u8, 1, 3, 7, 15]),
        1 => any::<u8>(),
    ];
    let turned = prop_oneof![5 => Just(0usize), 1 => 0usize..4];
    let shown = prop::option::weighted(0.5, (bits, turned));
    prop::collection::vec((0..3i64, 0..KEYS, shown), 1..=8)
}

/// Records the history. The element of each `add` is that operation's index.
fn recorded(shapes: &[Shape]) -> Recording {
    let mut recording = Recording::default();
    for (at, (session, key, shown)) in shapes.iter().enumerate() {
        let adds = (0..)
            .zip(shapes)
            .filter(|(_, (_, k, s))| k == key && s.is_none());
        let mut elements: Vec<i64> = adds.map(|(at, _)| at).collect();
        let (f, value) = match shown {
            None => ("add", Value::Int(at as i64)),
            Some((bits, turned)) => {
                let turned = turned % elements.len().max(1);
                elements.rotate_left(turned);
                let mut number = 0;
                elements.retain(|_| {
                    number += 1;
                    bits >> (number - 1) & 1 == 1
                });
                ("read", ints(&elements))
            }
        };
        recording.call(*session, f, value);
        for op in recording.ops.iter_mut().rev().take(2) {
            op.key = Some(Value::Int(*key));
        }
    }
    recording
}

fn report(recording: &Recording, guarantee: Model, is_ordered: bool) -> Report {
    report_together(recording, &[guarantee], is_ordered)
}

fn report_together(recording: &Recording, claims: &[Model], is_ordered: bool) -> Report {
    let mut checker = Box::new(if is_ordered {
        CollectionsChecker::lists(claims.to_vec())
    } else {
        CollectionsChecker::sets(claims.to_vec())
    });
    each_call(&recording.ops, |call, op| checker.take(call, op)).expect("a readable history");
    checker.finish(&Budget::unlimited())
}

/// A brute-force checker over numbered operations.
struct Oracle<'a> {
    shapes: &'a [Shape],
    /// For each read, the `add` operations whose elements it returned.
    shown: Vec<Vec<usize>>,
    is_ordered: bool,
}

type Relation = Vec<Vec<bool>>;

fn close(relation: &mut Relation) {
    for via in 0..relation.len() {
        for from in 0..relation.len() {
            for to in 0..relation.len() {
                relation[from][to] |= relation[from][via] && relation[via][to];
            }
        }
    }
}

impl Oracle<'_> {
    fn is_add(&self, at: usize) -> bool {
        self.shapes[at].2.is_none()
    }

    fn sessions(&self) -> Relation {
        let n = self.shapes.len();
        let before = |a: usize, b: usize| a < b && self.shapes[a].0 == self.shapes[b].0;
        (0..n)
            .map(|a| (0..n).map(|b| before(a, b)).collect())
            .collect()
    }

    fn causality(&self) -> Relation {
        let mut relation = self.sessions();
        for (reader, shown) in self.shown.iter().enumerate() {
            for add in shown {
                relation[*add][reader] = true;
            }
        }
        close(&mut relation);
        relation
    }

    /// Whether the test passes for some order of `members` that extends `before`.
    fn any_order(
        &self,
        members: &[usize],
        before: &Relation,
        placed: &mut Vec<usize>,
        passes: &dyn Fn(&[usize]) -> bool,
    ) -> bool {
        if placed.len() == members.len() {
            return passes(placed);
        }
        members.iter().any(|next| {
            let is_ready = !placed.contains(next)
                && members
                    .iter()
                    .all(|m| !before[*m][*next] || placed.contains(m));
            if !is_ready {
                return false;
            }
            placed.push(*next);
            let found = self.any_order(members, before, placed, passes);
            placed.pop();
            found
        })
    }

    /// Whether `read` returns exactly the elements that `earlier` added to the key, in order.
    fn explains(&self, earlier: &[usize], read: usize) -> bool {
        let mut adds: Vec<usize> = earlier
            .iter()
            .copied()
            .filter(|at| self.is_add(*at) && self.shapes[*at].1 == self.shapes[read].1)
            .collect();
        let mut shown = self.shown[read].clone();
        if !self.is_ordered {
            adds.sort_unstable();
            shown.sort_unstable();
        }
        adds == shown
    }

    fn orders(
        &self,
        members: &[usize],
        before: &Relation,
        passes: &dyn Fn(&[usize]) -> bool,
    ) -> bool {
        let is_cyclic = members.iter().any(|m| before[*m][*m]);
        !is_cyclic && self.any_order(members, before, &mut Vec::new(), passes)
    }

    fn reads(&self) -> Vec<usize> {
        (0..self.shapes.len())
            .filter(|at| !self.is_add(*at))
            .collect()
    }

    /// Whether each read includes the required adds in the required order, as defined by `asks`.
    fn each_closed(&self, asks: &dyn Fn(usize, usize, usize) -> bool) -> bool {
        let adds: Vec<usize> = (0..self.shapes.len())
            .filter(|at| self.is_add(*at))
            .collect();
        self.reads().into_iter().all(|read| {
            // Look for a set of adds that includes all its dependencies and matches the read.
            (0u32..1 << adds.len()).any(|set| {
                let held: Vec<usize> = (0..adds.len())
                    .filter(|bit| set >> bit & 1 == 1)
                    .map(|bit| adds[bit])
                    .collect();
                let n = self.shapes.len();
                let mut before = vec![vec![false; n]; n];
                for other in &adds {
                    if asks(read, read, *other) && !held.contains(other) {
                        return false;
                    }
                    for add in &held {
                        if asks(read, *add, *other) {
                            before[*other][*add] = true;
                            if !held.contains(other) {
                                return false;
                            }
                        }
                    }
                }
                let mut shown = held.clone();
                shown.retain(|at| self.shapes[*at].1 == self.shapes[read].1);
                let mut all = self.shown[read].clone();
                all.sort_unstable();
                shown == all && self.orders(&held, &before, &|order| self.explains(order, read))
            })
        })
    }

    /// Whether all reads of a session agree on the order of any two list elements.
    fn keeps_its_order(&self) -> bool {
        let reads = self.reads();
        let place = |read: usize, add: usize| self.shown[read].iter().position(|a| *a == add);
        let all = 0..self.shapes.len();
        let is_turned = |first: usize, then: usize| {
            all.clone().any(|a| {
                all.clone().any(|b| {
                    let places = [(first, a), (first, b), (then, a), (then, b)]
                        .map(|(read, add)| place(read, add));
                    matches!(places, [Some(a), Some(b), Some(c), Some(d)] if a < b && c > d)
                })
            })
        };
        !self.is_ordered
            || reads.iter().all(|first| {
                let same = |then: &&usize| self.shapes[**then].0 == self.shapes[*first].0;
                reads
                    .iter()
                    .filter(same)
                    .all(|then| !is_turned(*first, *then))
            })
    }

    /// Whether each read includes every element that the combined `claims` require.
    fn hold_together(&self, claims: &[Model]) -> bool {
        let session = self.sessions();
        let n = self.shapes.len();
        let had_seen = |unit: usize, add: usize| {
            (0..n).any(|read| session[read][unit] && self.shown[read].contains(&add))
        };
        let follows = claims.contains(&WritesFollowReads);
        claims.iter().all(|claim| self.holds(*claim))
            && self.each_closed(&|read, of, other| {
                let is_own = session[other][of];
                if of == read {
                    is_own || had_seen(read, other)
                } else {
                    is_own || follows && had_seen(of, other)
                }
            })
    }

    fn holds(&self, guarantee: Model) -> bool {
        let n = self.shapes.len();
        let all: Vec<usize> = (0..n).collect();
        let session = self.sessions();
        let co = self.causality();
        let past = |at: usize| -> Vec<usize> {
            all.iter().copied().filter(|other| co[*other][at]).collect()
        };
        let had_seen = |unit: usize, add: usize| {
            (0..n).any(|read| session[read][unit] && self.shown[read].contains(&add))
        };
        match guarantee {
            ReadYourWrites => {
                self.each_closed(&|read, of, other| of == read && session[other][read])
            }
            MonotonicReads => {
                self.keeps_its_order()
                    && self.each_closed(&|read, of, other| {
                        let same_key = self.shapes[other].1 == self.shapes[read].1;
                        of == read && had_seen(read, other) && same_key
                    })
            }
            MonotonicWrites => {
                self.each_closed(&|_, of, other| self.is_add(of) && session[other][of])
            }
            WritesFollowReads => {
                self.each_closed(&|_, of, other| self.is_add(of) && had_seen(of, other))
            }
            Causal => self.reads().into_iter().all(|read| {
                !co[read][read]
                    && self.orders(&past(read), &co, &|order| self.explains(order, read))
            }),
            CausalConvergence => self.orders(&all, &co, &|order| {
                self.reads().into_iter().all(|read| {
                    let known = order.iter().copied().filter(|at| co[*at][read]);
                    self.explains(&known.collect::<Vec<usize>>(), read)
                })
            }),
            Pram | CausalMemory => self.reads().into_iter().all(|last| {
                let own = |at: &usize| self.shapes[*at].0 == self.shapes[last].0;
                let before = if guarantee == Pram { &session } else { &co };
                let members: Vec<usize> = match guarantee {
                    Pram => all
                        .iter()
                        .copied()
                        .filter(|at| self.is_add(*at) || own(at))
                        .collect(),
                    _ => past(last).into_iter().chain([last]).collect(),
                };
                self.orders(&members, before, &|order| {
                    order.iter().enumerate().all(|(at, unit)| {
                        self.is_add(*unit) || !own(unit) || self.explains(&order[..at], *unit)
                    })
                })
            }),
            _ => {
                let adds: Vec<usize> = all.iter().copied().filter(|at| self.is_add(*at)).collect();
                self.orders(&adds, &session, &|order| {
                    self.reads().into_iter().all(|read| {
                        (0..=order.len()).any(|length| self.explains(&order[..length], read))
                    })
                })
            }
        }
    }
}

fn oracle<'a>(shapes: &'a [Shape], recording: &Recording, is_ordered: bool) -> Oracle<'a> {
    let shown = |at: usize| match shapes[at].2 {
        None => Vec::new(),
        Some(_) => {
            let items = recording.ops[2 * at + 1]
                .value
                .as_items()
                .expect("elements");
            items
                .iter()
                .map(|item| item.as_int().expect("a number") as usize)
                .collect()
        }
    };
    Oracle {
        shapes,
        shown: (0..shapes.len()).map(shown).collect(),
        is_ordered,
    }
}

proptest! {
    #[test]
    fn collections_agree_with_trying_every_order(shapes in shapes(), is_ordered: bool) {
        let recording = recorded(&shapes);
        let oracle = oracle(&shapes, &recording, is_ordered);
        for guarantee in GUARANTEES {
let name = guarantee.name();
            let report = report(&recording, guarantee, is_ordered);
            if guarantee == WritesFollowReads && anomalies(&report) == ["cyclic-causality"] {
                continue;
            }
            let holds = report.validity != Validity::Invalid;
            prop_assert_eq!(holds, oracle.holds(guarantee), "{} {:#?} {:#?}", name, report, shapes);
        }
    }
}

proptest! {
    #[test]
    fn guarantees_of_collections_hold_together(shapes in shapes(), is_ordered: bool) {
        let recording = recorded(&shapes);
        let oracle = oracle(&shapes, &recording, is_ordered);
        // No read may return an element from its causal future.
        let causality = oracle.causality();
        if (0..shapes.len()).any(|unit| causality[unit][unit]) {
            return Ok(());
        }
        let four = [ReadYourWrites, MonotonicReads, MonotonicWrites, WritesFollowReads];
        for claims in [&four[..3], &four] {
            let report = report_together(&recording, claims, is_ordered);
            if anomalies(&report) == ["cyclic-causality"] {
                continue;
            }
            let holds = report.validity != Validity::Invalid;
            let expected = oracle.hold_together(claims);
            prop_assert_eq!(holds, expected, "{:?} {:#?} {:#?}", claims, report, shapes);
        }
    }
}

fn numbers(shown: &[usize]) -> Value {
    ints(&shown.iter().map(|add| *add as i64).collect::<Vec<i64>>())
}

/// Runs `test` on simulated sets or lists.
fn objects(is_ordered: bool, test: impl Fn(&Object)) {
    test(&Object {
        shows: Shows::All,
        judge: &|calls, guarantee| {
            let element = |add: usize| Value::Int(add as i64);
            let recording = simulated::recorded(calls, "add", element, numbers);
            report(&recording, guarantee, is_ordered).validity
        },
    });
}

#[test]
#[ignore = "slow: run with `-- --ignored`"]
fn correct_collections_are_never_flagged() {
    for is_ordered in [false, true] {
        objects(is_ordered, |collections| {
            let flagged = |store, broken: &[_]| collections.is_flagged_only_for(store, broken);
            flagged(Store::Beginnings, &[]);
            // Sets cannot show that sessions disagree on the order.
            let (own, one): (&[_], &[_]) = if is_ordered {
                (&[Pram, CausalMemory], &[CausalConvergence])
            } else {
                (&[], &[])
            };
            assert!(flagged(Store::Convergent, &[&[Prefix], own].concat()) > 0);
            assert!(flagged(Store::Memory, &[&[Prefix], one].concat()) > 0);
            let beyond = [Causal, CausalConvergence, CausalMemory, WritesFollowReads];
            assert!(flagged(Store::Pram, &[&beyond[..], &[Prefix]].concat()) > 0);
        });
    }
}

#[test]
#[ignore = "slow: run with `-- --ignored`"]
fn each_violation_of_collections_is_caught_at_its_guarantee() {
    let four = [
        ReadYourWrites,
        MonotonicReads,
        MonotonicWrites,
        WritesFollowReads,
    ];
    for is_ordered in [false, true] {
        objects(is_ordered, |collections| {
            collections.is_caught_at_each_of(&four)
        });
    }
}
