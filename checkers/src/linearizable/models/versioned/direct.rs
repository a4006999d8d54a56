//! Uses the order of versions to decide a history with little or no search.

use rustc_hash::{FxHashMap, FxHashSet};

use super::object::{Access, Versioned, VersionedOp};
use crate::check::budget::Meter;
use crate::linearizable::layers::{self, Layers};
use crate::linearizable::model::{Decision, Interval};
use crate::linearizable::models::gaps::{out_of_order, unexplained};
use crate::linearizable::register::conflict::{REPLACED_TWICE, STALE};
use crate::linearizable::search::Search;
use crate::linearizable::vocabulary::{Contradiction, Piece};

type Ops<'a> = &'a [Interval<VersionedOp>];

/// The step limit of the search in the order of versions, per operation and in addition.
const STEPS_PER_OP: u64 = 64;
const STEPS_MORE: u64 = 1000;

/// The definite operations with their indices.
fn definite(ops: Ops<'_>) -> impl Iterator<Item = (u32, Access)> {
    let definite = (0..).zip(ops).filter(|(_, op)| !op.is_indefinite());
    definite.filter_map(|(at, op)| Some((at, op.op.access()?)))
}

fn sorted(versions: impl Iterator<Item = i64>) -> Vec<i64> {
    let mut versions: Vec<i64> = versions.collect();
    versions.sort_unstable();
    versions.dedup();
    versions
}

/// The versions that the register certainly had.
fn shown(ops: Ops<'_>) -> Vec<i64> {
    sorted(definite(ops).flat_map(|(_, op)| op.expected.into_iter().chain(op.version)))
}

/// Finds two operations whose versions contradict each other or real time.
pub(super) fn contradiction(ops: Ops<'_>) -> Option<Contradiction> {
    shared_version(ops).or_else(|| against_time(ops))
}

fn shared_version(ops: Ops<'_>) -> Option<Contradiction> {
    let mut replacers = FxHashMap::default();
    let mut writers = FxHashMap::default();
    let mut values = FxHashMap::default();
    for (at, op) in definite(ops) {
        if let Some(first) = op
            .expected
            .and_then(|version| replacers.insert(version, at))
        {
            return Some(Contradiction {
                about: at,
                story: vec![first, at],
                fault: REPLACED_TWICE,
                reason: vec![Piece::text(
                    "Only one of them should have succeeded, because a version never returns",
                )],
            });
        }
        let Some(version) = op.version else { continue };
        if let Some(first) = op.writes().then(|| writers.insert(version, at)).flatten() {
            return Some(unexplained(at, &[first], "the same version was given to"));
        }
        let (first, value) = *values.entry(version).or_insert((at, op.value()));
        if value != op.value() {
            return Some(unexplained(
                at,
                &[first],
                "that version had another value in",
            ));
        }
    }
    None
}

/// Each version has two [layers]: one for its write, and one for its reads.
fn against_time(ops: Ops<'_>) -> Option<Contradiction> {
    let shown = shown(ops);
    let written = |version| 2 * shown.partition_point(|other| *other < version) as u32;
    let layered = |(at, op): (u32, Access)| {
        let layer = match op.version {
            Some(version) => written(version) + u32::from(!op.writes()),
            None => written(op.expected?) + 2,
        };
        Some(((at, op), ops[at as usize].with([layer; 2])))
    };
    let (known, layered): (Vec<_>, Vec<Interval<Layers>>) =
        definite(ops).filter_map(layered).unzip();
    let [(late, op), (early, _)] = layers::contradiction(&layered)?.map(|at| known[at as usize]);
    let mut found = out_of_order(late, early, "the versions show");
    if !op.writes() {
        (found.fault, found.story) = (STALE, vec![early, late]);
        found
            .reason
            .insert(0, Piece::text("a later version had replaced it"));
    }
    Some(found)
}

/// Searches only among the orders that pass through the known versions one by one. Returns `None`
/// if the search takes long, or if the general search can explain a violation better.
pub(super) fn by_versions(
    mut model: Versioned,
    ops: Ops<'_>,
    meter: &Meter<'_>,
) -> Option<Result<Vec<u32>, Contradiction>> {
    let limited = || meter.fresh(STEPS_MORE + STEPS_PER_OP * ops.len() as u64);
    let general = model.clone();
    model.shown = shown(ops);
    model.created = sorted(definite(ops).filter_map(|(_, op)| op.version.filter(|_| op.writes())));
    let mut search = Search::new(&model, ops);
    let Decision::Impossible(furthest) = search.run(&mut limited()).ok()? else {
        return Some(Ok(search.linearization()));
    };
    Search::new(&general, ops).run(&mut limited()).err()?;
    let reason = "the writes cannot produce the values of this version and the earlier ones";
    Some(Err(unexplained(furthest.stuck as u32, &[], reason)))
}

/// Drops the indefinite writes that no operation can have observed. An operation does not need one
/// if the version that it found is known to come from another write.
pub(super) fn drop_unobserved(ops: &mut Vec<Interval<VersionedOp>>, empty_version: i64) {
    if !ops.iter().any(|op| op.is_indefinite()) {
        return;
    }
    let accesses = || ops.iter().filter_map(|op| op.op.access());
    let created = accesses().filter(|op| op.writes());
    let created: FxHashMap<i64, _> = created
        .filter_map(|op| Some((op.version?, op.value())))
        .collect();
    let is_known = |version| version == empty_version || created.contains_key(&version);
    if !accesses().filter_map(|op| op.expected).all(is_known) {
        return;
    }
    let needs = |op: Access| {
        let value = op.effect.found()?;
        let version = op
            .version
            .and_then(|version| version.checked_sub(op.writes().into()));
        (version.and_then(|version| created.get(&version)) != Some(&value)).then_some(value)
    };
    let needed: FxHashSet<_> = accesses().filter_map(needs).collect();
    let matters = |op: Access| op.version.is_some() || needed.contains(&op.value());
    ops.retain(|op| !op.is_indefinite() || op.op.access().is_some_and(matters));
}
