//! Reads a member with a few words, such as `created`, `not_found` and `mismatch`, as a status.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::member::Member;
use crate::formats::layout::data::Data;
use crate::formats::lexicon::{self, Meaning, Role, Usage};
use crate::formats::map::{CREATED, Map, Rival, word_of};
use crate::formats::unused::{is_remark, is_words};
use crate::history::Value;

fn meaning(word: &Value) -> Option<Meaning> {
    Meaning::of(&word_of(word))
}

pub(super) fn is_unknown(value: &Value) -> bool {
    is_words(value) && lexicon::truth(value).is_none() && meaning(value).is_none()
}

/// What each unknown word of a member means in one reading.
type Meanings = Vec<(String, &'static str)>;

/// The meanings that fit the most calls, and then any with the two words for a success exchanged.
fn meanings(member: &Member, words: &[&Value]) -> Vec<Meanings> {
    let is_trouble = |word: &&Value| lexicon::is_trouble(&word_of(word));
    let is_success = |word: &&Value| meaning(word) <= Some(Meaning::Ok) && !is_trouble(word);
    let successes = Vec::from_iter(words.iter().copied().filter(is_success));
    let says_nothing_found = |word: &&Value| match member.function.usage {
        Usage::Swaps => meaning(word) == Some(Meaning::Fail),
        _ => meaning(word) == Some(Meaning::Absent),
    };
    // Of two words for a success, one may say that the call has found nothing.
    let is_open = successes.len() == 2 && !words.iter().any(says_nothing_found);
    let mut of_nothing = successes.clone();
    of_nothing.retain(|word| is_open && is_unknown(word));
    of_nothing.sort_by_key(|word| Reverse(member.fit(word)));
    let may_create = member.function.usage == Usage::Writes || member.function.adds();
    let is_creation = |word: &&&Value| may_create && lexicon::plain(&word_of(word)) == CREATED;
    if let Some(word) = successes.iter().find(is_creation) {
        of_nothing = vec![word];
    }
    let nothing_means = match member.function.usage {
        Usage::Swaps => Meaning::No.name(),
        _ if member.function.removes() => Meaning::Absent.name(),
        _ if member.function.adds() => CREATED,
        Usage::Writes => CREATED,
        _ => Meaning::Ok.name(),
    };
    let entry = |word: &Value, of_nothing: Option<&Value>| {
        let said = if is_trouble(&word) {
            Meaning::Info.name()
        } else if Some(word) == of_nothing {
            nothing_means
        } else {
            Meaning::Ok.name()
        };
        (word_of(word).into_owned(), said)
    };
    let reading = |choice: usize| {
        let unknown = words.iter().filter(|word| is_unknown(word));
        Vec::from_iter(unknown.map(|word| entry(word, of_nothing.get(choice).copied())))
    };
    (0..of_nothing.len().max(1)).map(reading).collect()
}

/// One reading for each such member, which explains the words of all functions.
pub(super) fn as_statuses(data: &Data, members: &[&Member]) -> Vec<Rival> {
    let mut entries = BTreeMap::<&str, BTreeSet<(String, &str)>>::new();
    let (mut telling, mut opposites) = (BTreeSet::new(), Vec::new());
    let may_tell = |member: &&&Member| {
        member.is_named() && !is_remark(member.name()) && !Role::Error.fits(member.name())
    };
    for member in members.iter().filter(may_tell) {
        let is_word = |value: &&Value| is_words(value) && lexicon::truth(value).is_none();
        let Some(words) = member
            .few_values()
            .filter(|words| words.iter().all(is_word))
        else {
            continue;
        };
        let mut readings = meanings(member, &words).into_iter();
        let own = readings.next().unwrap_or_default();
        opposites.extend(readings.map(|opposite| (member, opposite)));
        if words.iter().any(|word| meaning(word) > Some(Meaning::Ok))
            || own.iter().any(|(_, said)| *said != Meaning::Ok.name())
        {
            telling.insert(member.path);
        }
        entries.entry(member.path).or_default().extend(own);
    }
    let reading = |path: &str, meanings: &[(String, &str)]| {
        let mut map = Map::of_field(Role::Status, path);
        map.add(&Map::of_word(path, "", Meaning::Ok.name()));
        let is_kept = |(word, _): &&(String, &str)| meanings.iter().all(|(own, _)| own != word);
        for (word, said) in entries[path].iter().filter(is_kept).chain(meanings) {
            map.add(&Map::of_word(path, word, said));
        }
        map
    };
    let mut rivals = Vec::new();
    for path in &telling {
        let successes = (entries[path].iter()).map(|(word, _)| (word.clone(), Meaning::Ok.name()));
        let rival = Rival {
            question: format!("what the words in `{path}` mean"),
            this: if data.has_role(path) {
                reading(path, &Vec::from_iter(successes))
            } else {
                Map::of_field(Role::Ignore, path)
            },
            other: reading(path, &[]),
            is_stricter: false,
        };
        rivals.extend(rival.both_ways());
    }
    opposites.retain(|(member, _)| telling.contains(member.path));
    for (Member { path, function, .. }, opposite) in opposites {
        let maps = [reading(path, &[]), reading(path, &opposite)];
        rivals.push(Rival::of_opposite(path, &function.name, maps));
    }
    rivals
}
