//! Proposes smaller versions of one key group's calls.

use std::collections::BTreeSet;

use faultbench_checkers::dumps::GROUP;
use faultbench_workloads::grammar::{GrammarCall, Operation, Source};
use rand::RngExt;

use crate::seed::Seed;
use crate::text::names::Name;

/// Each random candidate keeps one in so many operations.
const RANDOM_SHARES: [u32; 3] = [2, 3, 5];
const RANDOM_CANDIDATES: usize = 24;
/// Texts are shortened once no more than this many operations are left.
const EDITED_OPERATIONS_MAX: usize = 12;
/// This many lowercase letters in a row are taken for a value.
const VALUE_LETTERS_MIN: usize = 24;
const SHORT_VALUE_LETTERS: usize = 3;
/// An inner request is looked for among this many words.
const OUTER_WORDS_MAX: usize = 32;

/// A call, with its time in the failed run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Step {
    pub at_ns: i64,
    pub call: GrammarCall,
}

pub type Candidate = Vec<Step>;

impl Step {
    pub fn operation(&self) -> Option<&Operation> {
        match &self.call {
            GrammarCall::Op(it) | GrammarCall::Admin(it) => Some(it),
            _ => None,
        }
    }

    fn edited(&self, edit: impl FnOnce(&mut Operation)) -> Step {
        let mut step = self.clone();
        if let GrammarCall::Op(it) = &mut step.call {
            edit(it);
        }
        step
    }
}

/// The number of its operations, and then their length.
pub fn size(candidate: &[Step]) -> (usize, usize) {
    let operations = candidate.iter().filter_map(Step::operation);
    (
        operations.clone().count(),
        operations.map(|it| it.text.len()).sum(),
    )
}

/// The smallest come first, and all keep the dumps. `likely` has the times of the operations that
/// are probably needed, and `names` has those of the operations with one request.
pub fn smaller(best: &[Step], likely: &BTreeSet<i64>, names: &BTreeSet<Name>) -> Vec<Candidate> {
    let times = Vec::from_iter(
        best.iter()
            .filter_map(|it| it.operation().and(Some(it.at_ns))),
    );
    let only = |keeps: &mut dyn FnMut(&i64) -> bool| {
        BTreeSet::from_iter(times.iter().copied().filter(keeps))
    };
    let mut subsets = BTreeSet::from([BTreeSet::new(), only(&mut |it| likely.contains(it))]);
    for one in &times {
        subsets.insert(only(&mut |it| it == one || likely.contains(it)));
    }
    let mut rng = Seed(times.len() as u64).stream("shrink", 0);
    for share in RANDOM_SHARES.into_iter().cycle().take(RANDOM_CANDIDATES) {
        subsets.insert(only(&mut |it| {
            likely.contains(it) || rng.random_ratio(1, share)
        }));
    }
    let mut length = times.len();
    while length > 1 {
        length = length.div_ceil(2);
        subsets.extend(
            times
                .chunks(length)
                .map(|gone| only(&mut |it| !gone.contains(it))),
        );
    }
    let mut all = Vec::from_iter(subsets.iter().map(|kept| {
        let is_kept = |it: &&Step| it.operation().is_none() || kept.contains(&it.at_ns);
        let steps = best.iter().filter(is_kept).cloned();
        Vec::from_iter(steps.skip_while(|it| it.operation().is_none()))
    }));
    if times.len() <= EDITED_OPERATIONS_MAX {
        all.push(
            best.iter()
                .map(|it| with_shorter_values(it, usize::MAX))
                .collect(),
        );
        all.push(best.iter().map(|it| inner_request(it, names)).collect());
        for (at, step) in best.iter().enumerate() {
            let edits = [usize::MAX, 16, 2].map(|it| with_shorter_values(step, it));
            let edits = edits
                .into_iter()
                .chain(with_fewer_lines(step, names))
                .chain([inner_request(step, names)]);
            all.extend(edits.map(|it| [&best[..at], &[it], &best[at + 1..]].concat()));
        }
    }
    all.retain(|it| size(it) < size(best));
    all.sort_by_cached_key(|it| size(it));
    all.dedup();
    all
}

fn with_shorter_values(step: &Step, divisor: usize) -> Step {
    step.edited(|operation| {
        let parts = operation
            .text
            .split_inclusive(|c: char| !c.is_ascii_lowercase());
        let shortened = parts.flat_map(|part| {
            let letters = part.bytes().take_while(u8::is_ascii_lowercase).count();
            let kept = match letters < VALUE_LETTERS_MIN {
                true => letters,
                false => SHORT_VALUE_LETTERS.max(letters / divisor),
            };
            [&part[..kept], &part[letters..]]
        });
        operation.text = shortened.collect();
    })
}

/// The longest name that begins like the request, and whose other words follow in it.
fn name_of(request: &str, names: &BTreeSet<Name>) -> Option<Name> {
    let fitting = names.iter().filter(|name| {
        let (mut own, mut words) = (name.split(' '), request.split(' '));
        own.next() == words.next() && own.all(|own| words.any(|it| it == own))
    });
    fitting.copied().max_by_key(|it| it.len())
}

/// If a request ends with another, as the call of a script may, only that one.
fn inner_request(step: &Step, names: &BTreeSet<Name>) -> Step {
    step.edited(|it| {
        let ends = it.text.match_indices(' ').map(|(at, _)| &it.text[at + 1..]);
        let inner = ends
            .take(OUTER_WORDS_MAX)
            .find_map(|end| Some((name_of(end, names)?, end.to_owned())));
        if let Some(inner) = inner.filter(|own| own.1.contains(GROUP) && !it.text.contains('\n')) {
            (it.name, it.text) = inner;
        }
    })
}

/// A transaction stays atomic, because its first and last line stay, as do those that name no key.
/// One of its other requests is also atomic by itself.
fn with_fewer_lines(step: &Step, names: &BTreeSet<Name>) -> Vec<Step> {
    let lines = Vec::from_iter(step.operation().into_iter().flat_map(|it| it.text.lines()));
    let is_inner = |at: &usize| *at > 0 && at + 1 < lines.len() && lines[*at].contains(GROUP);
    let only = |keeps: &dyn Fn(&usize) -> bool| {
        let kept = Vec::from_iter((0..lines.len()).filter(keeps));
        step.edited(|it| {
            it.text = Vec::from_iter(kept.iter().map(|at| lines[*at])).join("\n");
            it.remember = it
                .remember
                .iter()
                .filter_map(|it| moved(it, &kept))
                .collect();
            it.name = name_of(&it.text, names)
                .filter(|_| kept.len() == 1)
                .unwrap_or(it.name);
        })
    };
    let versions = |one: usize| {
        [
            only(&|at| *at != one),
            only(&|at| *at == one || !is_inner(at)),
            only(&|at| *at == one),
        ]
    };
    (0..lines.len())
        .filter(is_inner)
        .flat_map(versions)
        .collect()
}

/// A pointer begins with the position of its request.
fn moved(source: &Source, kept: &[usize]) -> Option<Source> {
    let line = source.pointer.split('/').nth(1)?;
    let now = kept.iter().position(|it| it.to_string() == line)?;
    Some(Source {
        name: source.name.clone(),
        pointer: source.pointer.replacen(line, &now.to_string(), 1),
    })
}
