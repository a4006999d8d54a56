//! Tells whether an unused field could be the key of the calls.

mod name;
mod spelling;

use std::hash::BuildHasher;

use rustc_hash::{FxBuildHasher, FxHashMap};

use super::agreement::Agreement;
use super::omissions::{Omissions, Request};
use super::{End, Event, Latency, Unused};
use crate::formats::lexicon;
use crate::history::Value;
use name::Name;
pub(super) use name::is_scope;
pub(in crate::formats) use name::names_tenant;
pub(crate) use spelling::names_key;
use spelling::{Spelling, is_name, is_uuid};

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

/// What the values of one field have shown in calls. A completion stands in for an invocation that
/// lacks the field.
#[derive(Debug, Default)]
pub(super) struct Requests {
    name: Name,
    spelling: Spelling,
    count: usize,
    /// The successes that have the field, and the calls that have it only in their completions.
    successes: usize,
    answered: usize,
    /// Whether a completion had a value that its name explains.
    has_remarks: bool,
    agreement: Agreement,
    latency: Latency,
    omissions: Omissions,
    /// Each value, with the first client and the first function that had it.
    values: FxHashMap<u64, (i64, u64)>,
    repeats: usize,
    /// The repeats in another function, or in a transaction. A route such as `/get/a` has none.
    repeats_across: usize,
    has_flags: bool,
    /// The number of each client's last request with the field, and its value.
    last: FxHashMap<i64, (usize, u64)>,
    /// How often a client has changed the value from one call to the next, and how often none did.
    changes: usize,
    kept: usize,
    /// Whether the field had a value that no key has.
    is_ruled_out: bool,
    /// The value of each function, until it has had another too.
    of_functions: FxHashMap<u64, Option<u64>>,
    /// The number of functions with several values, up to 2.
    varied_functions: usize,
    /// Whether two clients had the same text, which is then no request's ID.
    has_shared_text: bool,
}

fn digest(value: &Value) -> Option<u64> {
    let number = || value.as_int().map(i64::cast_unsigned);
    let text = value.as_name().map(|text| FxBuildHasher.hash_one(text));
    text.or_else(number)
}

impl Requests {
    pub fn named(name: &str, is_incidental: bool) -> Requests {
        Requests {
            name: Name::of(name, is_incidental),
            ..Requests::default()
        }
    }

    pub fn is_of_tenants(&self) -> bool {
        self.name.is_tenant()
    }

    /// Returns whether the event is a completion that repeats the value of its invocation.
    pub fn see(&mut self, event: Event, request: Request, value: &Value) -> bool {
        if self.name.has_other_meaning {
            let may_be_key = is_name(value)
                || matches!(value, Value::Int(_) | Value::Bool(_))
                || value.as_name().is_some_and(names_key);
            // Measurements and the IDs of requests have many values, with few repetitions.
            let is_spread =
                self.values.len() > NAMED_VALUES_MAX && self.spelling.has_other_than_keys;
            self.is_ruled_out |= !may_be_key || is_spread;
            if self.is_ruled_out {
                return false;
            }
        }
        let may_be_flag = self.name.names_flag || matches!(value, Value::Bool(_));
        let flag = may_be_flag.then(|| lexicon::truth(value)).flatten();
        let digest = digest(value).or(flag.map(u64::from));
        self.is_ruled_out |= digest.is_none();
        self.has_flags |= flag.is_some();
        let Some(digest) = digest else {
            return false;
        };
        let is_success = matches!(event.end, End::Success { .. });
        self.successes += usize::from(is_success);
        self.agreement.see(event, digest);
        if !event.begins {
            let last = self.last.get(&event.client);
            if let Some((_, asked)) = last.filter(|(number, _)| *number == request.number) {
                self.is_ruled_out |= digest != 0 && *asked != digest;
                return *asked == digest && !self.name.has_other_meaning;
            }
            self.has_remarks = self.has_remarks
                || self.name.has_other_meaning_in_answers
                    && !self.name.is_tenant()
                    && !value.as_name().is_some_and(names_key);
            if !is_success || self.has_remarks {
                return false;
            }
            self.answered += 1;
            if let Some((start, end)) = request.time.zip(event.time) {
                self.latency.see(end - start, Some(value));
            }
        }
        self.see_call((event, request), value, digest, flag.is_some());
        false
    }

    fn see_call(
        &mut self,
        (event, request): (Event, Request),
        value: &Value,
        digest: u64,
        is_flag: bool,
    ) {
        if value.as_name() != Some("") && !self.is_named_otherwise() {
            self.omissions.see(event, request.number);
        }
        self.count += 1;
        let function = FxBuildHasher.hash_one(event.f);
        if self.varied_functions < 2 {
            let only = self.of_functions.entry(function).or_insert(Some(digest));
            self.varied_functions += usize::from(only.take_if(|own| *own != digest).is_some());
        }
        if let Some((client, first_function)) = self.values.get(&digest) {
            self.repeats += 1;
            self.repeats_across += usize::from(*first_function != function || event.f == "txn");
            self.has_shared_text |= *client != event.client && (is_name(value) || is_uuid(value));
        } else if self.values.len() < VALUES_MAX {
            self.values.insert(digest, (event.client, function));
            self.spelling.see(value, is_flag);
        }
        if let Some((_, before)) = self.last.insert(event.client, (request.number, digest)) {
            self.changes += usize::from(before != digest);
            self.kept += usize::from(before == digest);
        }
    }

    /// Whether each client passes through its words once, as through the phases of a test.
    fn has_phases(&self) -> bool {
        let changes_max = self.last.len() * self.values.len().saturating_sub(1);
        !self.spelling.has_other_than_words
            && (1..=changes_max).contains(&self.changes)
            && self.kept >= PHASE_CALLS_MIN * self.changes
    }

    /// Whether each function has a word of its own.
    fn has_settings(&self) -> bool {
        !self.spelling.has_other_than_words
            && self.varied_functions == 0
            && self.count >= CALLS_FOR_FUNCTION_MIN
    }

    /// Whether the reading as a key is worth a check of a violation (false), and of `valid` (true).
    pub fn as_key(&self, file: &Unused, has_key: bool) -> impl Iterator<Item = bool> {
        let (by_values, by_presence) = (self.by_values(file, has_key), self.by_presence(file));
        let may_be_key = !self.is_ruled_out && self.spelling.has_other_than_nodes;
        let is_answer = self.answered > 0 || self.is_only_in_successes(file);
        let may_excuse = !is_answer || self.may_excuse_as_answer(file);
        let may_accuse = !(self.has_flags && self.name.is_participle)
            && (!is_answer || self.may_accuse_as_answer());
        let directions = [
            (may_excuse && (by_values[0] || by_presence[0])).then_some(false),
            (may_accuse && (by_values[1] || by_presence[1])).then_some(true),
        ];
        directions.into_iter().flatten().filter(move |_| may_be_key)
    }

    /// A call that did not succeed may lack what a response says.
    fn is_only_in_successes(&self, file: &Unused) -> bool {
        self.successes == file.successes && self.count != file.calls
    }

    /// Whether its name or its values are those of a tenant, a directory or a key.
    fn is_spelled_as_key(&self) -> bool {
        self.name.is_tenant() || !self.spelling.has_other_than_keys
    }

    fn has_only_words(&self) -> bool {
        !self.spelling.has_other_than_words && !self.has_flags
    }

    /// Those of sessions and requests belong to one client.
    fn has_shared_uuids(&self) -> bool {
        !self.spelling.has_other_than_uuids && self.has_shared_text
    }

    /// The results of reads follow a key, but no latency and no ID.
    fn may_excuse_as_answer(&self, file: &Unused) -> bool {
        if !self.agreement.has_data {
            let is_in_invocations = (1..self.count).contains(&self.answered);
            return self.is_spelled_as_key() || self.has_only_words() || is_in_invocations;
        }
        let follows_key = self.successes == file.successes && self.agreement.follows_key();
        let is_shared = self.repeats_across > 0
            && !(self.name.has_other_meaning_in_answers || self.latency.fits() || follows_key);
        (is_shared || self.name.is_tenant() || self.is_spelled_as_key() && self.repeats > 0)
            && !self.agreement.contradicts_key()
    }

    /// Answers have measurements, flags and IDs, and words that follow from the function.
    fn may_accuse_as_answer(&self) -> bool {
        self.is_spelled_as_key() || self.has_only_words() && self.repeats_across > 0
    }

    /// Jepsen's tests add numbers and flags freely, beside the keys in their values.
    fn may_join_keys(&self, file: &Unused) -> bool {
        !file.has_keys_in_values
            || self.is_spelled_as_key()
            || (self.has_only_words() || self.has_shared_uuids()) && !self.agreement.follows_use()
    }

    fn is_named_otherwise(&self) -> bool {
        self.name.has_other_meaning && !(self.has_flags && self.name.is_kind)
    }

    /// Those two checks, if a request without the field is for another object than one with it.
    fn by_presence(&self, file: &Unused) -> [bool; 2] {
        let (omissions, all) = (&self.omissions, &file.requests);
        let has_names = !self.spelling.has_other_than_words || !self.spelling.has_other_than_keys;
        let repeats =
            omissions.given + usize::from(self.spelling.has_empty_text) > self.values.len();
        let is_short = file.calls <= CHANCE_MAX;
        // A flag that is never set says the same as one that is left out.
        let is_unset = self.has_flags && self.values.keys().all(|digest| *digest == 0);
        let is_possible = omissions.is_optional(file.calls)
            && !self.is_only_in_successes(file)
            && !self.spelling.has_sentences
            && !is_unset;
        let may_excuse = repeats || is_short || has_names || self.name.is_scope;
        let may_accuse = self.name.is_tenant() && (repeats || is_short || omissions.given == 1)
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
        let calls = if self.is_only_in_successes(file) { self.count } else { file.calls };
        let has_any_key = has_key || file.has_keys_in_values;
        let are_words = !self.spelling.has_other_than_words && !self.spelling.has_empty_text;
        let are_keys = !self.spelling.has_other_than_keys
            && !self.spelling.has_empty_text
            && (self.varied_functions > 0 || calls <= CHANCE_MAX);
        let has_shared_words = self.has_shared_text && are_words || self.has_shared_uuids();
        let is_unlikely = if self.has_flags {
            self.is_named_otherwise()
                || self.count < calls
                || self.varied_functions < 2 && calls > CHANCE_MAX
        } else {
            self.name.has_other_meaning && !are_keys
        };
        let [may_excuse, may_accuse] = if is_unlikely {
            let is_switched =
                self.changes * REPEATS_ONE_IN >= calls && self.repeats * REPEATS_ONE_IN >= calls;
            let has_evidence = file.reads_with_data >= READS_AGAINST_NAME_MIN
                || self.has_flags && calls >= CALLS_FOR_FLAG_MIN;
            [is_switched && has_evidence, false]
        } else {
            let are_used_as_keys = (self.repeats * REPEATS_ONE_IN >= calls || self.has_shared_text)
                && (!has_key
                    || are_words
                    || has_shared_words
                    || self.name.is_tenant()
                    || !self.spelling.has_other_than_keys && self.repeats_across > 0)
                && (self.changes > 0 || self.kept <= CHANCE_MAX || has_shared_words);
            let are_shared = self.repeats_across * REPEATS_ONE_IN >= calls;
            let may_accuse = self.count == calls
                && (are_used_as_keys
                    || are_keys && (!has_any_key || calls <= CHANCE_MAX)
                    || (are_keys || self.name.is_scope) && are_shared)
                && !self.spelling.has_sentences
                && (are_keys || !(self.has_phases() || has_any_key && self.has_settings()))
                && (are_keys
                    || !self.name.is_place
                    || self.has_flags
                    || self.name.is_scope && are_words)
                && self.may_join_keys(file);
            [
                self.repeats > 0 || are_keys || calls <= CHANCE_MAX && !self.name.is_place,
                may_accuse,
            ]
        };
        [may_excuse, may_accuse].map(|is_so| is_so && self.values.len() > 1)
    }
}
