//! Finds the readings in which a member marks the calls that the store has refused.
//!
//! The rule is the same for every function. If a member sets some answers apart from the others,
//! by its value or by its absence, they may be refusals, unless reads show their effects.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::member::{Member, WORDS_MAX, is_null};
use super::neighbors::Success;
use crate::formats::hints::{ErrorText, meaning_of};
use crate::formats::layout::data::Data;
use crate::formats::lexicon::{self, Meaning, Role, Usage};
use crate::formats::map::{ANY, IF_NO_EFFECT, Map, Rival, word_of};
use crate::formats::unused::{self, CHANCE_MAX, is_remark, is_words};
use crate::history::Value;

/// The calls with some word are no refusals if reads have shown at least this many of them.
const SEEN_MIN: usize = 3;

/// The calls of one function whose answers have the same word in a member.
#[derive(Default)]
struct Group {
    count: usize,
    /// How many have an effect that the next read shows, and how many lack it there.
    seen: usize,
    unseen: usize,
    is_worded: bool,
    names_node: bool,
    /// Whether one of them is a read that has returned data.
    has_data: bool,
}

/// The groups of a member, by the words with which a map names them.
type Groups = BTreeMap<String, Group>;

fn usual_meaning(word: &str) -> Option<Meaning> {
    meaning_of(word).filter(|meaning| *meaning != Meaning::Invoke)
}

/// Whether the number has a meaning in any status.
pub(super) fn is_usual_code(code: i64) -> bool {
    code == 0 || Meaning::of_code(code).is_some()
}

/// Whether the member may be a position in a log, which only a success has.
fn may_be_position(member: &Member) -> bool {
    let is_number = |value: &Value| is_null(value) || lexicon::whole_number(value).is_some();
    !unused::has_unit(member.name())
        && ![Role::Duration, Role::Id, Role::Node, Role::Process]
            .iter()
            .any(|role| role.fits(member.name()))
        && member.values().all(is_number)
}

/// The word of each answer. Numbers, IDs and nodes all count as one word.
fn words(member: &Member) -> Vec<String> {
    let name = member.name();
    // A node may have any name, and nodes and requests may be numbered from 0.
    let is_remark = is_remark(name);
    let is_index = (lexicon::words(name).last()).is_some_and(|last| Role::Index.fits(last));
    let is_named = |update: &Success, value: &Value| match lexicon::whole_number(value) {
        _ if is_null(value) || matches!(value, Value::Bool(_)) => true,
        Some(_) if Role::Status.fits(name) => true,
        Some(number) => number < 0 || number == 0 && (is_index || !is_remark),
        None => !is_remark && is_words(value) && !update.has_sent(value),
    };
    let answers = member.answers.iter();
    let mut words = Vec::from_iter(answers.map(|(update, value)| {
        if is_named(update, value) {
            word_of(value).into_owned()
        } else {
            ANY.to_owned()
        }
    }));
    let mut counts = BTreeMap::<String, usize>::new();
    for word in &words {
        *counts.entry(word.clone()).or_default() += 1;
    }
    if counts.len() > WORDS_MAX {
        let is_usual = |word: &str| word.is_empty() || Meaning::of(word).is_some();
        let mut kept = Vec::from_iter(counts);
        kept.retain(|(word, count)| is_usual(word) || *count > 1);
        kept.sort_by_key(|(word, count)| Reverse((is_usual(word), *count)));
        kept.truncate(WORDS_MAX - 1);
        for word in &mut words {
            if kept.iter().all(|(frequent, _)| frequent != word) {
                ANY.clone_into(word);
            }
        }
    }
    words
}

fn groups(member: &Member) -> Groups {
    let mut groups = Groups::new();
    for (word, (update, value)) in words(member).into_iter().zip(&member.answers) {
        let group = groups.entry(word).or_default();
        group.count += 1;
        group.seen += usize::from(update.was_seen == Some(true));
        group.unseen += usize::from(update.was_seen == Some(false));
        group.has_data |= update.has_data;
        group.is_worded |= is_words(value);
        group.names_node |= unused::names_node(value);
    }
    groups
}

/// Whether this word of the member says what a call has found or changed.
fn has_flag_of_result(data: &Data, member: &Member, word: &str) -> bool {
    let (name, function) = (member.name(), member.function);
    // An update that was not `applied` may have been refused, unless it has a condition.
    let is_conditional = matches!(function.usage, Usage::Swaps | Usage::Tries);
    let is_open =
        data.table.map.is_void(&function.name) || name == Role::Applied.name() && !is_conditional;
    let is_change = Role::Applied.fits(name) || lexicon::names_removal(name);
    function.usage != Usage::Writes
        && (Role::Found.fits(name) || is_change && !(is_open && ["false", "0"].contains(&word)))
}

/// Whether the calls with this word may have been refused, if other calls have another.
fn may_refuse(data: &Data, member: &Member, word: &str, group: &Group) -> bool {
    let name = member.name();
    let names_trouble = lexicon::is_trouble(name);
    let is_unproven = group.seen < SEEN_MIN.max(2 * group.unseen);
    if Role::Error.fits(name) || !member.is_named() && member.function.usage != Usage::Writes {
        return false;
    }
    if is_remark(name) && !names_trouble {
        return word != ANY && is_unproven && may_be_position(member);
    }
    if word.is_empty() {
        return is_unproven && !names_trouble && !Role::Found.fits(name);
    }
    // The codes of a status have their usual meanings, and so do flags such as `deleted`.
    let is_result = has_flag_of_result(data, member, word);
    let is_odd_code =
        lexicon::flag(name).is_none() && word.parse().is_ok_and(|code| !is_usual_code(code));
    let is_status = Role::Status.fits(name) && !is_odd_code;
    let is_usual = Meaning::of(word).is_some() || (is_status || is_result) && !group.is_worded;
    let is_trouble = names_trouble && word != "false" || lexicon::is_trouble(word);
    !is_usual && (is_unproven || is_trouble || group.names_node)
}

/// The reading in which the calls with these words have unknown outcomes. `members` have one path.
fn rival(data: &Data, members: &[(&Member, Groups)], refusing: &[&str]) -> Rival {
    let path = members[0].0.path;
    let entry = |word: &str| {
        let meaning =
            if refusing.contains(&word) { Some(Meaning::Info) } else { usual_meaning(word) };
        Map::of_word(path, word, meaning.unwrap_or(Meaning::Ok).name())
    };
    let all = members.iter().flat_map(|(_, groups)| groups.keys());
    let all = BTreeSet::from_iter(all.map(String::as_str));
    // A word with a usual meaning keeps it. It needs an entry only beside one for any other word.
    let has_any = all.contains(ANY);
    let mut other = Map::of_field(Role::Status, path);
    for word in all.into_iter().filter(|word| !["", ANY].contains(word)) {
        if has_any || usual_meaning(word).is_none() {
            other.add(&entry(word));
        }
    }
    // The calls of other functions lack the member too.
    for (member, groups) in members.iter().filter(|_| refusing.contains(&"")) {
        if groups.contains_key("") {
            let f = member.function.name_in_map();
            other.add(&Map::of_missing_status(f, path, Meaning::Info));
        }
    }
    other.add(&Map::of_word(path, "", Meaning::Ok.name()));
    if has_any {
        other.add(&entry(ANY));
    }
    let role = data.role_of(path).filter(|role| *role == Role::Applied);
    let may_decline = |(member, _): &(&Member, Groups)| {
        member.is_mostly_flags()
            && (member.function.usage == Usage::Swaps || member.function.removes())
    };
    let may_find = |(member, _): &(&Member, Groups)| {
        member.is_mostly_flags() && member.function.usage == Usage::Reads
    };
    let flags = [
        members.iter().any(may_decline).then_some(Role::Applied),
        members.iter().all(may_find).then_some(Role::Found),
    ];
    let flag = flags.into_iter().flatten().next();
    let flag = flag.filter(|_| role.is_none() && !lexicon::is_trouble(path));
    let values = || members.iter().flat_map(|(member, _)| member.values());
    let may_be_error = values().any(is_null)
        && values().any(is_words)
        && values().all(|value| is_null(value) || is_words(value));
    let option = |role| format!(" (it could also be {})", Map::of_field(role, path).option());
    let third = flag.or(may_be_error.then_some(Role::Error));
    let third = third.map(option).unwrap_or_default();
    Rival {
        question: format!(
            "whether `{path}` says that an operation was refused{IF_NO_EFFECT}{third}"
        ),
        this: Map::of_field(role.unwrap_or(Role::Ignore), path),
        other,
        is_stricter: false,
    }
}

/// The sets of words that may be the refusals in one path. `updates` counts those that succeeded.
fn choices<'a>(data: &Data, members: &'a [(&Member, Groups)], updates: usize) -> Vec<Vec<&'a str>> {
    let all = BTreeSet::from_iter(members.iter().flat_map(|(_, groups)| groups.keys()));
    let of_updates = members
        .iter()
        .filter(|(member, _)| member.function.usage != Usage::Reads);
    let having: usize = of_updates.map(|(member, _)| member.answers.len()).sum();
    // Null is no refusal if every update has it, or if it only says that there was no trouble.
    let is_null_usual = all
        .iter()
        .any(|word| ErrorText::of(&Value::str(word)).reports_trouble())
        || all.len() == 1 && !(1..updates).contains(&having);
    let mut suspects = BTreeSet::new();
    for (member, groups) in members {
        for (word, group) in groups {
            // A function may have been refused every time.
            let is_rare = group.count <= CHANCE_MAX && group.count < updates;
            let differs_from_others = (all.len() > 1 || is_rare)
                && word != ANY
                && !data.table.map.answers_current(&member.function.name);
            // A word that stands beside data means no refusal in any function.
            let has_data = |(_, groups): &(&Member, Groups)| {
                groups.get(word).is_some_and(|group| group.has_data)
            };
            let is_cleared = group.has_data
                || if word.is_empty() { is_null_usual } else { members.iter().any(has_data) };
            let is_apart = groups.len() > 1 || differs_from_others;
            if is_apart && !is_cleared && may_refuse(data, member, word, group) {
                suspects.insert(word.as_str());
            }
        }
    }
    let mut choices = vec![Vec::new()];
    for word in suspects.into_iter().take(WORDS_MAX) {
        let longer = choices.iter().map(|words| [&words[..], &[word]].concat());
        choices.extend(Vec::from_iter(longer));
    }
    choices.retain(|words| (1..all.len().max(2)).contains(&words.len()));
    choices
}

pub(super) fn rivals(data: &Data, members: &[&Member], updates: usize) -> Vec<Rival> {
    let mut by_path = BTreeMap::<&str, Vec<(&Member, Groups)>>::new();
    for member in members {
        let own = by_path.entry(member.path).or_default();
        own.push((member, groups(member)));
    }
    let mut all = Vec::from_iter(by_path.values().flat_map(|members| {
        let choices = choices(data, members, updates).into_iter();
        choices.map(move |words| (members, words))
    }));
    // The user sees the first reading that changes the verdict, so the least likely come last.
    all.sort_by_key(|(_, words)| (words.len(), words.contains(&"")));
    Vec::from_iter((all.iter()).map(|(members, words)| rival(data, members, words)))
}
