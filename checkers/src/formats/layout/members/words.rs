//! Reads a member with a few words, such as `created`, `not_found` and `mismatch`, as a status.

use std::collections::{BTreeMap, BTreeSet};

use super::member::Member;
use crate::formats::layout::data::Data;
use crate::formats::lexicon::{self, Meaning, Role, Usage};
use crate::formats::map::{CREATED, Map, Rival, word_of};
use crate::formats::unused::{is_incidental, is_words};
use crate::history::Value;

fn meaning(word: &Value) -> Option<Meaning> {
    Meaning::of(&word_of(word))
}

pub(super) fn is_unknown(value: &Value) -> bool {
    is_words(value) && lexicon::truth(value).is_none() && meaning(value).is_none()
}

/// What each unknown word of a member would mean.
fn meanings(member: &Member, words: &[&Value]) -> Vec<(String, &'static str)> {
    let is_trouble = |word: &&Value| lexicon::is_trouble(&word_of(word));
    let is_success = |word: &&Value| meaning(word) <= Some(Meaning::Ok) && !is_trouble(word);
    let successes = Vec::from_iter(words.iter().copied().filter(is_success));
    let says_nothing_found = |word: &&Value| match member.function.usage {
        Usage::Swaps => meaning(word) == Some(Meaning::Fail),
        _ => meaning(word) == Some(Meaning::Absent),
    };
    // Of two words for a success, one may say that the call has found nothing.
    let of_nothing = (successes.iter().copied())
        .filter(|word| {
            successes.len() == 2 && is_unknown(word) && !words.iter().any(says_nothing_found)
        })
        .max_by_key(|word| member.fit(word));
    let nothing_means = match member.function.usage {
        Usage::Swaps => Meaning::No.name(),
        _ if member.function.removes() => Meaning::Absent.name(),
        _ if member.function.adds() => CREATED,
        Usage::Writes => CREATED,
        _ => Meaning::Ok.name(),
    };
    let entry = |word: &Value| {
        let said = if is_trouble(&word) {
            Meaning::Info.name()
        } else if Some(word) == of_nothing {
            nothing_means
        } else {
            Meaning::Ok.name()
        };
        (word_of(word).into_owned(), said)
    };
    let unknown = words.iter().copied().filter(|word| is_unknown(word));
    unknown.map(entry).collect()
}

/// One reading for each such member, which explains the words of all functions.
pub(super) fn as_statuses(data: &Data, members: &[&Member]) -> Vec<Rival> {
    let mut entries = BTreeMap::<&str, BTreeSet<(String, &str)>>::new();
    let mut telling = BTreeSet::new();
    let may_tell = |member: &&&Member| {
        member.is_named() && !is_incidental(member.name()) && !Role::Error.fits(member.name())
    };
    for member in members.iter().filter(may_tell) {
        let is_word = |value: &&Value| is_words(value) && lexicon::truth(value).is_none();
        let Some(words) = member
            .few_values()
            .filter(|words| words.iter().all(is_word))
        else {
            continue;
        };
        let own = meanings(member, &words);
        if words.iter().any(|word| meaning(word) > Some(Meaning::Ok))
            || own.iter().any(|(_, said)| *said != Meaning::Ok.name())
        {
            telling.insert(member.path);
        }
        entries.entry(member.path).or_default().extend(own);
    }
    let rival = |path: &str| {
        let mut other = Map::of_field(Role::Status, path);
        other.add(&Map::of_word(path, "", Meaning::Ok.name()));
        let is_status = data.has_role(path);
        let mut this = if is_status { other.clone() } else { Map::of_field(Role::Ignore, path) };
        for (word, said) in &entries[path] {
            other.add(&Map::of_word(path, word, said));
            if is_status {
                this.add(&Map::of_word(path, word, Meaning::Ok.name()));
            }
        }
        Rival {
            question: format!("what the words in `{path}` mean"),
            this,
            other,
            is_stricter: false,
        }
    };
    telling
        .into_iter()
        .flat_map(|path| rival(path).both_ways())
        .collect()
}
