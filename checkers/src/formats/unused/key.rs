//! Tells whether an unused field could be the key of the calls.

use std::hash::BuildHasher;

use rustc_hash::{FxBuildHasher, FxHashMap};

use super::omissions::Omissions;
use super::{Event, Unused, is_sentence, is_words, names_node};
use crate::formats::lexicon::{self, Role};
use crate::history::Value;

/// The most different values of one field that are remembered.
const VALUES_MAX: usize = 4096;
/// The same for a field whose name has another meaning, unless its values are spelled like keys.
const NAMED_VALUES_MAX: usize = 64;
/// In up to this many calls, it may be chance that no key repeats, or that no client changes it.
const CHANCE_MAX: usize = 4;
/// At least one in this many calls has the key of an earlier one. A measurement repeats less.
const REPEATS_ONE_IN: usize = 4;
/// So many reads with data outweigh the name of a field, if each agrees with it as the key.
const READS_AGAINST_NAME_MIN: usize = 8;
/// The same for a flag, in calls of any kind.
const CALLS_FOR_FLAG_MIN: usize = 16;
/// The phase of a test lasts for at least this many calls of each client.
const PHASE_CALLS_MIN: usize = 8;
/// So many calls show that a word only follows from their function.
const CALLS_FOR_FUNCTION_MIN: usize = 32;

/// What the values of one field have shown in requests.
#[derive(Debug, Default)]
pub(super) struct Requests {
    /// Whether a name that is usually incidental may name the object, as an array's index or a
    /// shard's region does.
    is_place: bool,
    /// The same for a flag such as `is_meta`.
    is_kind: bool,
    /// Whether its name begins with `is` or `has`, so that 1 and 0 are flags too.
    names_flag: bool,
    /// Whether its name is like `redirected`. Such a flag tells what has happened to a call.
    is_participle: bool,
    /// Whether its name says that it holds keys, as a tenant does.
    is_scope: bool,
    /// Whether its name says that it is something else than a key.
    has_other_meaning: bool,
    count: usize,
    omissions: Omissions,
    /// Each value, with the first client and the first function that had it.
    values: FxHashMap<u64, (i64, u64)>,
    repeats: usize,
    /// The repeats in another function. A route such as `/get/a` has none.
    repeats_across: usize,
    has_flags: bool,
    /// The value in each client's last request.
    last: FxHashMap<i64, u64>,
    /// How often a client has changed the value from one call to the next, and how often none did.
    changes: usize,
    kept: usize,
    /// Whether the field had a value that no key has.
    is_ruled_out: bool,
    has_other_than_keys: bool,
    /// The value of each function, until it has had another too.
    of_functions: FxHashMap<u64, Option<u64>>,
    /// The number of functions with several values, up to 2.
    varied_functions: usize,
    has_other_than_nodes: bool,
    has_other_than_words: bool,
    has_empty_text: bool,
    has_sentences: bool,
    /// Whether two clients had the same text, which is then no request's ID.
    has_shared_text: bool,
}

fn digest(value: &Value) -> Option<u64> {
    let number = || value.as_int().map(i64::cast_unsigned);
    let text = value.as_name().map(|text| FxBuildHasher.hash_one(text));
    text.or_else(number)
}

/// Whether a value is a text that begins with a letter, unlike a measurement.
fn is_name(value: &Value) -> bool {
    value
        .as_name()
        .is_some_and(|text| text.starts_with(char::is_alphabetic))
}

/// Whether a value is like `/cfg/a`, `k1` or `key-2`.
pub(crate) fn names_key(text: &str) -> bool {
    let word = text.trim_end_matches(|c: char| c.is_ascii_digit() || "-_:".contains(c));
    let is_of_node = |part: &str| part.ends_with(".sock") || names_node(&Value::str(part));
    word.len() < text.len() && Role::Key.fits(word)
        || text.starts_with('/') && !text.split('/').any(is_of_node)
}

/// Whether a word names something that holds keys, or that is one.
pub(super) fn is_scope(word: &str) -> bool {
    const SCOPES: &str = "tenant namespace ns account acct user bucket table collection index db \
                          database keyspace schema key pk";
    SCOPES.split(' ').any(|scope| scope == word)
}

impl Requests {
    pub fn named(name: &str, is_incidental: bool) -> Requests {
        const PLACES: &str = "index idx i addr address line region zone";
        let names_place = |word: &str| PLACES.split(' ').any(|place| place == word);
        let is_place = names_place(&lexicon::plain(name));
        let words = lexicon::words(name);
        let names_flag =
            matches!(words.as_slice(), [first, _, ..] if first == "is" || first == "has");
        let noun = words
            .iter()
            .rfind(|word| !["id", "name"].contains(&word.as_str()));
        Requests {
            is_place,
            is_kind: (words.last()).is_some_and(|last| last == "meta" || names_place(last)),
            names_flag,
            is_participle: !names_flag && words.last().is_some_and(|last| last.ends_with("ed")),
            is_scope: noun.is_some_and(|noun| is_scope(noun)),
            has_other_meaning: is_incidental && !is_place,
            ..Requests::default()
        }
    }

    /// Returns whether the event is a completion that repeats the value of its invocation. A
    /// request has its number among those of its client.
    pub fn see(&mut self, event: Event, request: Option<usize>, value: &Value) -> bool {
        if self.has_other_meaning {
            let may_be_key = is_name(value)
                || matches!(value, Value::Int(_) | Value::Bool(_))
                || value.as_name().is_some_and(names_key);
            // Measurements and the IDs of requests have many values, with few repetitions.
            let is_spread = self.values.len() > NAMED_VALUES_MAX && self.has_other_than_keys;
            self.is_ruled_out |= !may_be_key || is_spread;
            if self.is_ruled_out {
                return false;
            }
        }
        let may_be_flag = self.names_flag || matches!(value, Value::Bool(_));
        let flag = may_be_flag.then(|| lexicon::truth(value)).flatten();
        let digest = digest(value).or(flag.map(u64::from));
        self.is_ruled_out |= digest.is_none();
        self.has_flags |= flag.is_some();
        let Some(digest) = digest else {
            return false;
        };
        let Some(request) = request else {
            let asked = self.last.get(&event.client);
            self.is_ruled_out |= digest != 0 && asked.is_some_and(|asked| *asked != digest);
            return asked == Some(&digest) && !self.has_other_meaning;
        };
        if value.as_name() != Some("") && !self.is_named_otherwise() {
            self.omissions.see(event, request);
        }
        self.count += 1;
        let function = FxBuildHasher.hash_one(event.f);
        if self.varied_functions < 2 {
            let only = self.of_functions.entry(function).or_insert(Some(digest));
            self.varied_functions += usize::from(only.take_if(|own| *own != digest).is_some());
        }
        if let Some((client, first_function)) = self.values.get(&digest) {
            self.repeats += 1;
            self.repeats_across += usize::from(*first_function != function);
            self.has_shared_text |= *client != event.client && is_name(value);
        } else if self.values.len() < VALUES_MAX {
            self.values.insert(digest, (event.client, function));
            self.has_sentences |= is_sentence(value);
            if value.as_name() == Some("") {
                self.has_empty_text = true;
            } else {
                self.has_other_than_keys =
                    self.has_other_than_keys || !value.as_name().is_some_and(names_key);
                self.has_other_than_words |= !is_words(value) && flag.is_none();
                self.has_other_than_nodes = self.has_other_than_nodes || !names_node(value);
            }
        }
        if let Some(before) = self.last.insert(event.client, digest) {
            self.changes += usize::from(before != digest);
            self.kept += usize::from(before == digest);
        }
        false
    }

    /// Whether each client passes through its words once, as through the phases of a test.
    fn has_phases(&self) -> bool {
        let changes_max = self.last.len() * self.values.len().saturating_sub(1);
        !self.has_other_than_words
            && (1..=changes_max).contains(&self.changes)
            && self.kept >= PHASE_CALLS_MIN * self.changes
    }

    /// Whether each function has a word of its own.
    fn has_settings(&self) -> bool {
        !self.has_other_than_words
            && self.varied_functions == 0
            && self.count >= CALLS_FOR_FUNCTION_MIN
    }

    /// Whether the reading as a key is worth a check of a violation (false), and of `valid` (true).
    pub fn as_key(&self, file: &Unused, has_key: bool) -> impl Iterator<Item = bool> {
        let (by_values, by_presence) = (self.by_values(file, has_key), self.by_presence(file));
        let may_be_key = !self.is_ruled_out && self.has_other_than_nodes;
        let may_accuse = !(self.has_flags && self.is_participle);
        let directions = [
            (by_values[0] || by_presence[0]).then_some(false),
            (may_accuse && (by_values[1] || by_presence[1])).then_some(true),
        ];
        directions.into_iter().flatten().filter(move |_| may_be_key)
    }

    /// Jepsen's tests add fields freely, so beside the keys in their values, only a tenant or a
    /// directory can withhold `valid`.
    fn may_join_keys(&self, file: &Unused) -> bool {
        let is_tenant = self.is_scope && !self.is_place || !self.has_other_than_keys;
        !file.has_keys_in_values || file.has_pairs && is_tenant
    }

    fn is_named_otherwise(&self) -> bool {
        self.has_other_meaning && !(self.has_flags && self.is_kind)
    }

    /// Those two checks, if a request without the field is for another object than one with it.
    fn by_presence(&self, file: &Unused) -> [bool; 2] {
        let (omissions, all) = (&self.omissions, &file.requests);
        let has_names = !self.has_other_than_words || !self.has_other_than_keys;
        let repeats = omissions.given + usize::from(self.has_empty_text) > self.values.len();
        let is_short = file.calls <= CHANCE_MAX;
        // A flag that is never set says the same as one that is left out.
        let is_unset = self.has_flags && self.values.keys().all(|digest| *digest == 0);
        let is_possible = omissions.is_optional(file.calls) && !self.has_sentences && !is_unset;
        let may_excuse = repeats || is_short || has_names || self.is_scope;
        let may_accuse = self.is_scope && !self.is_place && (repeats || omissions.given == 1)
            || repeats && has_names && omissions.is_chosen(all);
        [may_excuse, may_accuse && self.may_join_keys(file)].map(|is_so| is_so && is_possible)
    }

    /// The same, if its values tell the objects apart.
    ///
    /// A valid history stays valid under hardly any wrong key, so that check needs more evidence. A
    /// number or a numbered name is probably a node or a session if each client keeps its own, or
    /// if the calls have another key.
    ///
    /// A name such as `node` keeps its meaning, unless the values are spelled like keys. Other
    /// values under it can only lift a violation, if clients switch between them all the time. The
    /// same holds for a flag that some calls lack, or that varies in only one function, as that of
    /// a cache's hit does.
    fn by_values(&self, file: &Unused, has_key: bool) -> [bool; 2] {
        let calls = file.calls;
        let are_words = !self.has_other_than_words && !self.has_empty_text;
        let are_keys = !self.has_other_than_keys
            && !self.has_empty_text
            && (self.varied_functions > 0 || calls <= CHANCE_MAX);
        let has_shared_words = self.has_shared_text && are_words;
        let is_unlikely = if self.has_flags {
            self.is_named_otherwise()
                || self.count < calls
                || self.varied_functions < 2 && calls > CHANCE_MAX
        } else {
            self.has_other_meaning && !are_keys
        };
        let [may_excuse, may_accuse] = if is_unlikely {
            let is_switched =
                self.changes * REPEATS_ONE_IN >= calls && self.repeats * REPEATS_ONE_IN >= calls;
            let has_evidence = file.reads_with_data >= READS_AGAINST_NAME_MIN
                || self.has_flags && calls >= CALLS_FOR_FLAG_MIN;
            [is_switched && has_evidence, false]
        } else {
            let are_used_as_keys = (self.repeats * REPEATS_ONE_IN >= calls || self.has_shared_text)
                && (!has_key || are_words)
                && (self.changes > 0 || self.kept <= CHANCE_MAX || has_shared_words);
            let are_shared = self.repeats_across * REPEATS_ONE_IN >= calls;
            let may_accuse = self.count == calls
                && (are_used_as_keys
                    || are_keys && !has_key
                    || (are_keys || self.is_scope) && are_shared)
                && !self.has_sentences
                && (are_keys || !(self.has_phases() || has_key && self.has_settings()))
                && (are_keys || !self.is_place || self.has_flags || self.is_scope && are_words)
                && self.may_join_keys(file);
            [
                self.repeats > 0 || are_keys || calls <= CHANCE_MAX && !self.is_place,
                may_accuse,
            ]
        };
        [may_excuse, may_accuse].map(|is_so| is_so && self.values.len() > 1)
    }
}
