//! Checks that a single order of all adds and reads explains the results. This check can fail even
//! if no element is lost or stale. Because the set only grows, each result must be a superset of
//! every smaller result. The reads therefore divide the operations into
//! [layers](crate::linearizable::layers).

use serde_json::json;

use super::elements::{Add, OneSet, Read};
use crate::check::report::Finding;
use crate::check::words;
use crate::linearizable::layers::{self, LAST, Layers};
use crate::linearizable::model::{Interval, NEVER};

#[derive(Clone, Copy)]
enum Call<'a> {
    Add(&'a Add),
    Read(&'a Read),
}

/// Returns a finding if no order explains the reads.
pub(super) fn contradiction(set: &OneSet) -> Option<Finding> {
    let mut reads: Vec<&Read> = set.reads.iter().collect();
    reads.sort_by_key(|read| (read.count(), read.of.begin.position));
    let mut first_shown = vec![None; set.elements()];
    let mut calls: Vec<(Interval<Layers>, Call)> = Vec::new();
    let mut layer = 0;
    let mut before: Option<&Read> = None;
    for read in reads {
        let smaller = before.map_or(&[][..], |before| &before.shown);
        if let Some(missing) = missing(smaller, &read.shown) {
            return before.map(|before| fork(set, [before, read], missing));
        }
        if before.is_none_or(|before| before.count() < read.count()) {
            layer += 2;
        }
        each(&read.shown, smaller, |element| {
            first_shown[element as usize] = Some(layer - 1)
        });
        let of = Interval {
            op: [layer; 2],
            start: read.of.begin.position,
            finish: read.of.end.position,
        };
        calls.push((of, Call::Read(read)));
        before = Some(read);
    }
    let mut adds: Vec<&Add> = set.adds.iter().collect();
    adds.sort_by_key(|add| add.begin.position);
    let mut is_added = vec![false; set.elements()];
    for add in adds {
        let is_again = std::mem::replace(&mut is_added[add.element as usize], true);
        let layers = match first_shown[add.element as usize] {
            // If an element was added twice, we can safely assume that the first `add` inserted it.
            Some(first) => [first, if is_again { LAST } else { first }],
            None => [layer + 1, LAST],
        };
        let of = Interval {
            op: layers,
            start: add.begin.position,
            finish: add.end.map_or(NEVER, |end| end.position),
        };
        calls.push((of, Call::Add(add)));
    }
    let ops: Vec<Interval<Layers>> = calls.iter().map(|(of, _)| *of).collect();
    let [late, early] = layers::contradiction(&ops)?.map(|at| calls[at as usize].1);
    Some(out_of_order(set, early, late))
}

/// `early` ended before `late` began, and yet a read has the effect of `late` without all that
/// `early` has added or shown.
fn out_of_order(set: &OneSet, early: Call, late: Call) -> Finding {
    let lacks = |read: &Read| match early {
        Call::Add(add) => Some(add.element).filter(|it| !read.has(*it)),
        Call::Read(other) => missing(&other.shown, &read.shown),
    };
    let follows = |read: &&Read| match late {
        Call::Add(add) => read.has(add.element),
        Call::Read(other) => other.of == read.of,
    };
    let witness = set
        .reads
        .iter()
        .filter(follows)
        .find_map(|it| Some((it, lacks(it)?)));
    let summary = format!(
        "the results imply that {} took effect before {}, but the latter finished before the \
         former began",
        late.describe(set),
        early.describe(set)
    );
    let wrong = witness.map_or(early, |(read, _)| Call::Read(read));
    let found = finding(summary, &[early, late], &[wrong]).with_title("Writes seen out of order");
    let (Some((read, missed)), Call::Add(add)) = (witness, late) else {
        return found;
    };
    let [seen, missed] = [add.element, missed].map(|it| set.element(it));
    found.with_note(
        read.of.end.event.index,
        None,
        &format!("contains {seen}, but lacks {missed}"),
    )
}

/// An element that is in `shown` but not in `other`.
fn missing(shown: &[u64], other: &[u64]) -> Option<u32> {
    let mut found = None;
    each(shown, other, |element| {
        found.get_or_insert(element);
    });
    found
}

/// Calls `take` for every element that is in `shown` but not in `other`.
fn each(shown: &[u64], other: &[u64], mut take: impl FnMut(u32)) {
    for (at, word) in (0..).zip(shown) {
        let mut left = word & !other.get(at as usize).copied().unwrap_or(0);
        while left != 0 {
            take(at * 64 + left.trailing_zeros());
            left &= left - 1;
        }
    }
}

/// Reports two reads where neither result is a subset of the other.
fn fork(set: &OneSet, [smaller, larger]: [&Read; 2], missing_there: u32) -> Finding {
    let missing_here = missing(&larger.shown, &smaller.shown).unwrap_or_default();
    let [one, other] = [missing_there, missing_here].map(|element| set.element(element));
    let reads = [smaller, larger].map(Call::Read);
    let summary = format!(
        "one read saw element {one} but not {other}, and another saw {other} but not {one}. The \
         two adds were seen in opposite orders"
    );
    finding(summary, &[], &reads).with_title("Long fork")
}

fn finding(summary: String, others: &[Call], wrong: &[Call]) -> Finding {
    let mut events = Vec::from_iter(others.iter().chain(wrong).flat_map(Call::events));
    events.sort_by_key(|event| event.index);
    events.dedup();
    let ends = wrong.iter().filter_map(|it| it.events().last());
    Finding::new("nonlinearizable", summary, &events, json!({})).with_wrong(ends.map(|it| it.index))
}

impl Call<'_> {
    fn describe(&self, set: &OneSet) -> String {
        match self {
            Call::Add(add) => format!(
                "the add of {} that began {}",
                set.element(add.element),
                add.begin.event
            ),
            Call::Read(read) => format!("the read that began {}", read.of.begin.event),
        }
    }

    fn events(&self) -> impl Iterator<Item = words::Moment> {
        let (begin, end) = match self {
            Call::Add(add) => (add.begin, add.end),
            Call::Read(read) => (read.of.begin, Some(read.of.end)),
        };
        [Some(begin), end]
            .into_iter()
            .flatten()
            .map(|moment| moment.event)
    }
}
