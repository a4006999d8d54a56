//! Brute-force reference checkers that try every order of a small history.

use super::history::{History, INIT, UnitId};

/// `before[a][b]`: unit `a` must come before unit `b`.
pub(crate) type Relation = Vec<Vec<bool>>;

pub(crate) fn close(relation: &mut Relation) {
    let n = relation.len();
    for via in 0..n {
        for from in 0..n {
            if relation[from][via] {
                let onward = relation[via].clone();
                for (known, more) in relation[from].iter_mut().zip(onward) {
                    *known |= more;
                }
            }
        }
    }
}

pub(crate) fn is_cyclic(relation: &Relation) -> bool {
    (0..relation.len()).any(|at| relation[at][at])
}

/// The transitive closure of session order and reads-from. Uses only the reads whose session and
/// key `counts` accepts.
pub(crate) fn order(history: &History, counts: impl Fn(u32, u32) -> bool) -> Relation {
    let n = history.units();
    let mut relation = vec![vec![false; n]; n];
    for a in 0..n as UnitId {
        for b in 0..n as UnitId {
            relation[a as usize][b as usize] |=
                history.session_of(a) == history.session_of(b) && a < b;
        }
        for read in history.reads(a).iter().filter(|read| read.source != INIT) {
            relation[read.source as usize][a as usize] |= counts(history.session_of(a), read.key);
        }
    }
    close(&mut relation);
    relation
}

pub(crate) fn causality(history: &History) -> Relation {
    order(history, |_, _| true)
}

/// Whether some linear extension of `before` on `members` satisfies `passes`.
pub(crate) fn any_order(
    members: &[UnitId],
    before: &Relation,
    passes: &mut dyn FnMut(&[UnitId]) -> bool,
) -> bool {
    let mut placed = Vec::new();
    extend(members, before, &mut placed, passes)
}

fn extend(
    members: &[UnitId],
    before: &Relation,
    placed: &mut Vec<UnitId>,
    passes: &mut dyn FnMut(&[UnitId]) -> bool,
) -> bool {
    if placed.len() == members.len() {
        return passes(placed);
    }
    for next in members {
        let is_ready = !placed.contains(next)
            && members
                .iter()
                .all(|other| !before[*other as usize][*next as usize] || placed.contains(other));
        if is_ready {
            placed.push(*next);
            if extend(members, before, placed, passes) {
                return true;
            }
            placed.pop();
        }
    }
    false
}

fn writes(history: &History, unit: UnitId, key: u32) -> bool {
    history.writes(unit).iter().any(|write| write.key == key)
}

/// Whether each read by `unit` returns the last write among `earlier`.
fn explains(history: &History, earlier: &[UnitId], unit: UnitId) -> bool {
    history.reads(unit).iter().all(|read| {
        let mut writers = earlier.iter().rev().copied();
        let last = writers.find(|writer| writes(history, *writer, read.key));
        last.unwrap_or(INIT) == read.source
    })
}

fn all(history: &History) -> Vec<UnitId> {
    (0..history.units() as UnitId).collect()
}

fn past(history: &History, co: &Relation, unit: UnitId) -> Vec<UnitId> {
    let mut units = all(history);
    units.retain(|other| co[*other as usize][unit as usize]);
    units
}

/// Whether each unit's reads are explained by some order of the unit's causal past.
pub(crate) fn is_causal(history: &History) -> bool {
    let co = causality(history);
    !is_cyclic(&co)
        && all(history).iter().all(|unit| {
            any_order(&past(history, &co, *unit), &co, &mut |order| {
                explains(history, order, *unit)
            })
        })
}

/// Whether one total order explains all reads, given that each unit sees only its causal past.
pub(crate) fn is_convergent(history: &History) -> bool {
    is_convergent_within(history, |_, _| false)
}

/// Like [`is_convergent`], but the order must also extend `before`.
pub(crate) fn is_convergent_within(
    history: &History,
    before: impl Fn(UnitId, UnitId) -> bool,
) -> bool {
    let co = causality(history);
    let mut within = co.clone();
    for (a, row) in (0..).zip(&mut within) {
        for (b, is_before) in (0..).zip(row) {
            *is_before |= before(a, b);
        }
    }
    !is_cyclic(&co)
        && any_order(&all(history), &within, &mut |order| {
            all(history).iter().all(|unit| {
                let known = order.iter().copied();
                let known: Vec<UnitId> = known
                    .filter(|other| co[*other as usize][*unit as usize])
                    .collect();
                explains(history, &known, *unit)
            })
        })
}

/// Whether each session has an order that extends `before` and explains all its reads.
fn each_session(history: &History, before: impl Fn(u32) -> Relation, only_past: bool) -> bool {
    (0..history.sessions() as u32).all(|session| {
        let Some(last) = history.session(session).last() else {
            return true;
        };
        let before = before(session);
        let mut members = all(history);
        members.retain(|unit| *unit == last || !only_past || before[*unit as usize][last as usize]);
        !is_cyclic(&before)
            && any_order(&members, &before, &mut |order| {
                order.iter().enumerate().all(|(at, unit)| {
                    history.session_of(*unit) != session || explains(history, &order[..at], *unit)
                })
            })
    })
}

pub(crate) fn is_causal_memory(history: &History) -> bool {
    each_session(history, |_| causality(history), true)
}

pub(crate) fn is_pram(history: &History) -> bool {
    each_session(history, |_| order(history, |_, _| false), false)
}

/// Whether every read by `unit` is at least as recent as the writes selected by `seen`.
/// `older` orders the writes of a key.
pub(crate) fn is_fresh<'a>(
    history: &History,
    unit: UnitId,
    older: impl Fn(u32) -> &'a Relation,
    seen: impl Fn(UnitId) -> bool,
) -> bool {
    history.reads(unit).iter().all(|read| {
        let mut newer = all(history).into_iter().filter(|writer| {
            *writer != unit
                && *writer != read.source
                && seen(*writer)
                && writes(history, *writer, read.key)
        });
        let older = older(read.key);
        !newer.any(|writer| read.source == INIT || older[read.source as usize][writer as usize])
    })
}

/// Whether, in some commit order, every read returns the last write that is visible to it.
pub(crate) fn has_commit_order(
    history: &History,
    sees: impl Fn(UnitId, UnitId, usize) -> bool,
) -> bool {
    let co = causality(history);
    !is_cyclic(&co)
        && any_order(&all(history), &co, &mut |order| {
            let place = |unit: UnitId| order.iter().position(|other| *other == unit);
            all(history).iter().all(|unit| {
                history.reads(*unit).iter().enumerate().all(|(at, read)| {
                    all(history).iter().all(|other| {
                        let counts = *other != read.source
                            && *other != *unit
                            && writes(history, *other, read.key)
                            && sees(*unit, *other, at);
                        let is_earlier = read.source != INIT && place(*other) < place(read.source);
                        !counts || is_earlier
                    })
                })
            })
        })
}
