//! Finds an update that answers one of two words, such as `created` and `updated`, in a place where
//! no checker reads them.

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashSet;

use super::clues::payload;
use super::understand::Understood;
use crate::formats::Map;
use crate::formats::lexicon::{Meaning, count};
use crate::formats::unused::is_words;
use crate::{Op, OpType};

/// Why the history cannot be called valid. `map` is what the user has settled.
pub(super) fn doubt(ops: &[Op], understood: &Understood, map: &Map) -> Option<String> {
    let worded = |kind: OpType| {
        let values = ops
            .iter()
            .filter(move |op| op.kind == kind)
            .map(|op| (&*op.f, payload(&op.value)));
        values
            .filter(|(_, value)| is_words(value) && count(value).is_none())
            .filter_map(|(f, value)| Some((f, value.as_name()?)))
    };
    let sent = FxHashSet::from_iter(worded(OpType::Invoke).map(|(_, word)| word));
    let mut answers = BTreeMap::<&str, BTreeSet<&str>>::new();
    for (f, word) in worded(OpType::Ok).filter(|(_, word)| !sent.contains(word)) {
        answers.entry(f).or_default().insert(word);
    }
    answers.into_iter().find_map(|(f, words)| {
        let [one, other] = <[&str; 2]>::try_from(Vec::from_iter(words)).ok()?;
        let are_known = [one, other].iter().all(|word| Meaning::of(word).is_some());
        let is_ignored = understood
            .model
            .ignores_answers(understood.words.function(f));
        (is_ignored && !are_known && !map.is_void(f) && !understood.has_ends_alone).then(|| {
            let [one, other] = [one, other].map(|word| format!("{word:.60}"));
            format!(
                "`{f}` answers {one:?} or {other:?}, and no checker knows these words; record \
                 true and false in a field of their own, or pass {} if they mean nothing",
                Map::of_void(f).option()
            )
        })
    })
}
