//! Finds the updates that answer one of two unknown words, such as `added` and `exists`. Either
//! word may say that the call has changed nothing, unless a removal has a known one for that.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use super::calls::Calls;
use super::data::Data;
use super::table::{Col, opened};
use super::wrapped;
use crate::formats::lexicon::{self, Meaning};
use crate::formats::map::{CREATED, Map, Rival, word_of};

pub(super) fn rivals(data: &Data, calls: &Calls) -> Vec<Rival> {
    // An answer may repeat the element, or be the value that a removal has found.
    let sent = LazyCell::new(|| wrapped::written(data, calls));
    let mut words = BTreeMap::<(usize, Col), BTreeSet<String>>::new();
    for call in calls.all.iter().filter(|call| call.outcome == Meaning::Ok) {
        let f = call.f as usize;
        let (function, habits) = (&data.functions[f], &data.habits[f]);
        if !(function.removes() || function.adds()) || habits.flag.or(habits.existed).is_some() {
            continue;
        }
        if let Some((column, result)) = data.telling_result(call)
            && lexicon::count(&result).is_none()
            && result.as_name().is_some_and(|text| opened(text).is_none())
            && !sent.contains(&result.identity())
        {
            let seen = words.entry((f, column)).or_default();
            seen.extend((seen.len() <= 2).then(|| word_of(&result).into_owned()));
        }
    }
    let readings = |((f, column), seen): ((usize, Col), BTreeSet<String>)| {
        let (function, path) = (&data.functions[f], &data.table.columns[column].path);
        let is_success = |word: &str| Map::of_word(path, word, Meaning::Ok.name());
        let meaning = if function.removes() { Meaning::Absent.name() } else { CREATED };
        let reading = |word: &str, opposite: &str| {
            let mut map = Map::of_word(path, word, meaning);
            map.add(&is_success(opposite));
            map
        };
        let rival = |word: &str, other: Map, third: Option<Map>| Rival {
            question: format!(
                "what the result `{word:.60}` of `{}` means{}",
                function.name,
                third.map_or_default(|map| format!(" (it could also be {})", map.option()))
            ),
            this: Map::of_void(&function.name),
            other,
            is_stricter: true,
        };
        match Vec::from_iter(seen).as_slice() {
            [word] if data.habits[f].tells_absence => {
                let mut found = is_success(word);
                found.add(&Map::of_flag(&function.name));
                vec![rival(word, found, None)]
            }
            [one, other] => Vec::from([[one, other], [other, one]].map(|[word, opposite]| {
                rival(word, reading(word, opposite), Some(reading(opposite, word)))
            })),
            _ => Vec::new(),
        }
    };
    words.into_iter().flat_map(readings).collect()
}
