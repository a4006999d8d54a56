//! Keeps a verdict from depending on a field that the reading does not use.
//!
//! The values of such a field decide what it could be: the [`key`] of a call, the time of an event
//! ([`clock`]), or a part of the [`answer`]. Each of these is another reading of the file. The
//! values of request IDs, latencies and names of nodes fit none of them.
//!
//! Events are seen one at a time, so a streamed file and a table follow the same rule.

mod agreement;
mod answer;
mod clock;
mod effects;
mod key;
mod latency;
mod omissions;

use std::net::{IpAddr, SocketAddr};

use super::lexicon::{self, Role, Usage};
use super::map::{Map, Rival};
use super::times;
use crate::history::Value;
pub(super) use answer::is_sentence;
use answer::{Answers, Called, Functions};
pub(crate) use answer::{CHANCE_MAX, is_words};
use clock::Clock;
use effects::Effects;
use key::Requests;
pub(crate) use key::names_key;
pub(super) use key::names_tenant;
pub(super) use latency::Latency;
use omissions::Tally;

/// The most pairs of fields that are tried as the times of invocations and of completions.
const PAIRS_MAX: usize = 4;

/// How a record ends its call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum End {
    /// The record is an invocation.
    NotYet,
    NoSuccess,
    Success {
        /// Whether a status or one of Jepsen's types says so, and not only the lack of an error.
        is_stated: bool,
        /// Whether the result is more than nil, 0 or "".
        has_result: bool,
    },
}

/// What the reading says about a record of a client.
#[derive(Debug, Clone, Copy)]
pub(super) struct Event<'a> {
    pub client: i64,
    pub f: &'a str,
    /// Whether the record is an invocation or a whole call.
    pub begins: bool,
    pub end: End,
    pub time: Option<i128>,
    /// Whether its value holds keys, as a transaction or a `[key value]` pair does.
    pub holds_keys: bool,
    /// The key of a success, unless that is in its data.
    pub key: Option<&'a Value>,
    /// What a success has read or written. A transaction has its steps here.
    pub data: Option<&'a Value>,
}

#[derive(Debug)]
struct Field {
    path: String,
    /// Whether its name says that it is no part of the call.
    is_incidental: bool,
    requests: Requests,
    answers: Answers,
    clock: Clock,
}

/// The unused fields of a file. Each is known by the number that [`Unused::add`] gave it.
#[derive(Debug, Default)]
pub(super) struct Unused {
    fields: Vec<Field>,
    functions: Functions,
    effects: Effects,
    calls: usize,
    successes: usize,
    requests: Tally,
    reads_with_data: usize,
    first_time: Option<i128>,
    /// Whether the events have times, and these are not all equal.
    has_times: bool,
    has_whole_calls: bool,
    has_keys_in_values: bool,
    /// A field of invocations and one of completions, read as one clock.
    pairs: Vec<([usize; 2], Clock)>,
}

/// Whether the last word of a name is a unit of time. Many words end with the letters of one.
pub(super) fn has_unit(name: &str) -> bool {
    matches!(&lexicon::words(name)[..], [_, .., last] if times::named(last).0.is_empty())
}

/// Whether the name of a field says that it describes the circumstances of a call.
pub(super) fn is_incidental(name: &str) -> bool {
    let is_known = |role: Role| role.is_time() || matches!(role, Role::Process | Role::Node);
    // `served_by` names whoever has answered.
    let is_agent = matches!(&lexicon::words(name)[..], [_, .., last] if last == "by");
    has_unit(name)
        || is_agent
        || lexicon::is_incidental(name)
        || Role::all().any(|role| is_known(role) && role.fits(name))
}

/// Whether a field is named like the version of an object.
pub(super) fn names_version(name: &str) -> bool {
    let name = lexicon::plain(name);
    ["rev", "revision"].contains(&&*name) || Role::Version.fits(&name)
}

/// Whether a member of an answer describes the circumstances of its call, or repeats the request.
pub(super) fn is_remark(name: &str) -> bool {
    is_incidental(name) || lexicon::is_request(name)
}

/// Whether a field that holds only null, false or 0 could be a result. Its values cannot tell, so
/// any other meaning of its name counts.
pub(super) fn may_be_blank_result(path: &str) -> bool {
    let name = path.rsplit('.').next().unwrap_or(path);
    let is_other = |role: Role| !matches!(role, Role::Result | Role::Old) && role.fits(name);
    !(is_incidental(name)
        || Role::all().any(is_other)
        || lexicon::is_message(name)
        || lexicon::names_lifetime(name)
        || path.split('.').any(lexicon::is_request))
}

/// Whether a value is like `n1`, `node-2`, `follower`, `10.0.0.3:2379` or a URL.
pub(super) fn names_node(value: &Value) -> bool {
    let Some(text) = value.as_name() else {
        return false;
    };
    let host = text.split([':', '.']).next().unwrap_or(text);
    let word = host.trim_end_matches(|c: char| c.is_ascii_digit() || c == '-' || c == '_');
    let is_numbered = word.len() < host.len()
        && (word == "n" || word.len() > 1 && is_incidental(word) && !key::is_scope(word));
    is_numbered
        || host == "localhost"
        || (["leader", "follower"].iter()).any(|role| text.eq_ignore_ascii_case(role))
        || text.contains("://")
        || text.parse::<IpAddr>().is_ok()
        || is_socket_address(text)
}

/// Java prints an address with a slash before it.
pub(super) fn is_socket_address(text: &str) -> bool {
    let address = text.strip_prefix('/').unwrap_or(text);
    address.parse::<SocketAddr>().is_ok()
}

impl Unused {
    /// Begins to watch the field at `path`, whose last part is `name`.
    pub fn add(&mut self, path: &str, name: &str) -> usize {
        let is_error = path.split('.').any(|part| Role::Error.fits(part));
        self.fields.push(Field {
            path: path.to_owned(),
            is_incidental: is_remark(name),
            requests: Requests::named(name, is_incidental(name)),
            answers: Answers::new(is_error),
            clock: Clock::named(name),
        });
        self.fields.len() - 1
    }

    /// Whether the field is named like a tenant, a database or a table.
    pub fn is_of_tenants(&self, number: usize) -> bool {
        self.fields[number].requests.is_of_tenants()
    }

    /// Notes an invocation that came before the first field. This is faster than [`Unused::see`].
    #[inline]
    pub fn count_call(&mut self) {
        self.calls += 1;
    }

    /// The same for a success.
    #[inline]
    pub fn count_success(&mut self, f: &str) {
        self.successes += 1;
        self.functions.count_success(f);
    }

    /// Notes a record, with the value of each field that it has.
    pub fn see(&mut self, event: Event, values: &[(usize, &Value)]) {
        self.calls += usize::from(event.begins);
        self.has_whole_calls |= event.begins && event.end != End::NotYet;
        self.has_keys_in_values |= event.holds_keys;
        self.successes += usize::from(matches!(event.end, End::Success { .. }));
        if let Some(time) = event.time {
            self.has_times |= *self.first_time.get_or_insert(time) != time;
        }
        let function = match event.end {
            End::Success { .. } => self.functions.count_success(event.f),
            End::NotYet | End::NoSuccess => Called::default(),
        };
        let has_result = matches!(
            event.end,
            End::Success {
                has_result: true,
                ..
            }
        );
        self.reads_with_data += usize::from(has_result && function.reads);
        if let Some(steps) = event.data.filter(|_| event.f == "txn") {
            self.effects.see(steps, values, self.fields.len());
        }
        let request = self.requests.request_of(event);
        for (number, value) in values.iter().copied() {
            // It only repeats the function.
            if value
                .as_name()
                .is_some_and(|word| word.eq_ignore_ascii_case(event.f))
            {
                continue;
            }
            let field = &mut self.fields[number];
            let is_echo = field.requests.see(event, request, value);
            if event.end != End::NotYet && (!is_echo || lexicon::is_no_error(value)) {
                field.answers.see(event.end, function, value);
            }
            if !self.has_times && !self.has_whole_calls {
                self.see_time(event, number, value);
            }
        }
    }

    fn see_time(&mut self, event: Event, number: usize, value: &Value) {
        if !event.begins && self.fields[number].clock.is_unseen() {
            let starts = self.fields.iter().enumerate();
            let starts = starts.filter(|(_, field)| field.clock.has_only_starts());
            let pairs = starts.map(|(start, field)| ([start, number], field.clock.clone()));
            self.pairs.extend(pairs.take(PAIRS_MAX - self.pairs.len()));
        }
        self.fields[number].clock.see(event, value);
        for (pair, clock) in &mut self.pairs {
            if pair[usize::from(!event.begins)] == number {
                clock.see(event, value);
            }
        }
    }

    /// The readings that use a field. `keys` are the fields that already make the key.
    pub fn readings(&self, number: usize, keys: &[&str]) -> Vec<Reading> {
        let field = &self.fields[number];
        let path = &*field.path;
        let mut readings = Vec::new();
        if !field.is_incidental {
            readings.extend(field.answers.as_result(path, &self.functions));
        }
        readings.extend(self.as_outcome(number));
        if !self.has_times && !self.has_whole_calls {
            readings.extend(self.as_time(number));
        }
        readings.extend(self.as_key(number, keys));
        readings
    }

    /// A store whose aborts take effect looks like one with a harmless flag, so the effects of
    /// transactions can uphold a violation, but never `valid`.
    fn as_outcome(&self, number: usize) -> Vec<Reading> {
        let field = &self.fields[number];
        let of = |answers: &Answers, is_stricter: bool| {
            let all = answers.as_outcome(&field.path, &self.functions, field.is_incidental);
            all.into_iter()
                .filter(move |own| own.is_stricter == is_stricter)
        };
        let cleared = (field.answers).with_successes(&self.effects.of_successes(number));
        let mut readings = Vec::from_iter(of(&cleared, false).chain(of(&field.answers, true)));
        // A latency may be 0 too.
        let is_circumstance = field.is_incidental && !lexicon::is_clock(&field.path);
        let names_commit = lexicon::plain(&field.path).contains("commit");
        if readings.is_empty()
            && !is_circumstance
            && (self.effects.has_less_without(number)).is_some_and(|is_so| is_so || names_commit)
        {
            readings.extend(field.answers.as_mark_of_success(&field.path));
        }
        readings
    }

    /// Those of the [readings](Unused::readings) in which the field is a part of the key.
    pub fn as_key(&self, number: usize, keys: &[&str]) -> Vec<Reading> {
        let field = &self.fields[number];
        let key = key_with(keys, &field.path);
        let directions = field.requests.as_key(self, !keys.is_empty());
        let reading = |is_stricter| Reading {
            what: "the key",
            role: Role::Key,
            map: key.clone(),
            is_stricter,
        };
        directions.map(reading).collect()
    }

    fn as_time(&self, number: usize) -> Vec<Reading> {
        let entry = |role, number: usize| Map::of_field(role, &self.fields[number].path);
        if self.fields[number].clock.could_reorder() {
            let mut time = entry(Role::Time, number);
            time.add(&Map::of_order(true));
            return Reading::both_ways("the time of each event", Role::Time, time).into();
        }
        let pairs = self.pairs.iter().filter(|([start, end], clock)| {
            *start == number
                && clock.could_reorder()
                && self.fields[*start].clock.has_only_starts()
                && self.fields[*end].clock.has_only_ends()
        });
        let as_span = |([start, end], _): &([usize; 2], Clock)| {
            let mut span = entry(Role::Start, *start);
            span.add(&entry(Role::End, *end));
            Reading::both_ways("the time of each invocation", Role::Start, span)
        };
        pairs.flat_map(as_span).collect()
    }
}

/// The map in which this field is a further part of the key.
pub(super) fn key_with(keys: &[&str], path: &str) -> Map {
    let mut key = Map::default();
    for part in keys.iter().chain([&path]) {
        key.add(&Map::of_field(Role::Key, part));
    }
    key
}

/// One use of a field.
#[derive(Debug, Clone)]
pub(super) struct Reading {
    /// What the field then is, to follow "is".
    what: &'static str,
    role: Role,
    map: Map,
    is_stricter: bool,
}

impl Reading {
    pub fn both_ways(what: &'static str, role: Role, map: Map) -> [Reading; 2] {
        [false, true].map(|is_stricter| Reading {
            what,
            role,
            map: map.clone(),
            is_stricter,
        })
    }

    /// Whether it can only lift a violation, by setting some calls apart.
    pub fn is_excusing_key(&self) -> bool {
        self.role == Role::Key && !self.is_stricter
    }

    /// Whether the field then says that an update took place.
    pub fn is_of_update(&self) -> bool {
        self.role == Role::Applied
    }

    /// The map of a reading in which some calls have failed.
    pub fn with_failures(&self) -> Option<Map> {
        (self.role == Role::Status && self.is_stricter).then(|| self.map.clone())
    }

    /// The user sees only the first reading that changes the verdict, so each names the others.
    pub fn offer(path: &str, readings: Vec<Reading>) -> Vec<Rival> {
        let mut options = Vec::new();
        for Reading { role, map, .. } in &readings {
            let choices = match role {
                Role::Status => vec![Map::of_field(Role::Status, path)],
                Role::Error => [Role::Status, Role::Error]
                    .map(|role| Map::of_field(role, path))
                    .into(),
                _ => vec![map.clone()],
            };
            for option in choices {
                if !options.contains(&option) {
                    options.push(option);
                }
            }
        }
        let rival = |reading: Reading| {
            let others = options.iter().filter(|option| **option != reading.map);
            let mut others = Vec::from_iter(others.map(Map::option)).join(" or ");
            if !others.is_empty() {
                others = format!(" (it could also be {others})");
            }
            Rival {
                question: format!("whether `{path}` is {}{others}", reading.what),
                this: Map::of_field(Role::Ignore, path),
                other: reading.map,
                is_stricter: reading.is_stricter,
            }
        };
        readings.into_iter().map(rival).collect()
    }
}

/// Whether the argument of a call shows that the values of the history hold its keys.
pub(super) fn holds_keys(f: &str, argument: &Value) -> bool {
    let is_list = matches!(argument, Value::List(_) | Value::Packed(_));
    is_list && (f == "txn" || Usage::of(f) == Some(Usage::Reads))
}

/// Whether a call reads one key in the way of Jepsen's independent registers.
pub(crate) fn reads_pair(f: &str, argument: &Value) -> bool {
    let is_key = |key: &Value| key.as_name().is_some() || key.as_int().is_some();
    matches!(argument.as_items(), Some([key, Value::Nil]) if is_key(key))
        && Usage::of(f) == Some(Usage::Reads)
}
