//! Recognizes the groups whose data may rightly have expired, because the clocks were not held.

use std::collections::BTreeSet;
use std::time::Duration;

use super::difference::{Difference, Found};
use super::ignored::{Kind, Scope};
use super::instance::Position;
use super::learned::Ignored;
use super::lifetimes::{ROUNDING_SECONDS, seconds_between};
use super::mismatch::Mismatch;
use super::names::{NO_RESPONSE, names_field};
use super::recorded::{Group, Recorded};
use super::responses::{has_refusal, response_to, shows_nothing};
use super::texts;
use crate::formats::lexicon::names_lifetime;
use crate::formats::seconds_in;

/// A reference instance may pause so long between a group's operations and its dumps.
const INSTANCE_SECONDS: f64 = 5.0;
/// A longer word is a value, whose random letters may have a name in them.
const NAME_BYTES_MAX: usize = 24;
/// Random letters spell the name of a lifetime in far fewer than one of so many operations.
const GIVING_ONE_IN: usize = 100;
/// A clock fault moves a clock by up to a day.
const JUMP_SECONDS_MAX: f64 = 86_400.0;

/// The shortest lifetime that an operation gives after a word such as `ttl`, in seconds.
pub fn given_lifetime(operation: &str) -> Option<f64> {
    let requests = operation.lines().filter_map(in_request);
    requests.min_by(f64::total_cmp)
}

/// What follows one of the request's tokens.
fn after<'r>(request: &'r str, token: &str) -> &'r str {
    &request[token.as_ptr().addr() - request.as_ptr().addr() + token.len()..]
}

/// Whether the token is, or ends, a text in JSON that names no field. Random letters may spell a
/// name there, while a command is in capitals.
fn is_in_value(request: &str, token: &str) -> bool {
    let rest = after(request, token).strip_prefix('"');
    rest.is_some_and(|rest| !rest.trim_start().starts_with(':'))
        && token.contains(char::is_lowercase)
}

/// A number, or the seconds in a time such as `5m`.
fn count(word: &str) -> Option<f64> {
    let whole = word.parse::<u64>().ok();
    whole.map(|count| count as f64).or_else(|| seconds_in(word))
}

/// The seconds in the unit that a word such as `ms` or `ttlms` names.
fn unit_of(word: &str) -> Option<f64> {
    let units = [
        ("ms", 0.001),
        ("millis", 0.001),
        ("milliseconds", 0.001),
        ("minutes", 60.0),
        ("hours", 3600.0),
        ("days", 86_400.0),
    ];
    let mut all = units.into_iter();
    all.find_map(|(unit, seconds)| {
        let before = word.strip_suffix(unit)?;
        (before.is_empty() || names_lifetime(before)).then_some(seconds)
    })
}

fn is_group(word: &str) -> bool {
    let digits = word
        .strip_prefix('g')
        .filter(|rest| rest.parse::<u32>().is_ok());
    digits.is_some() || word == "group"
}

fn in_request(request: &str) -> Option<f64> {
    let tokens = Vec::from_iter(texts::tokens(request));
    let words = Vec::from_iter(tokens.iter().map(|token| token.to_lowercase()));
    let given = |at: usize| {
        let (name, rest) = (&*words[at], &words[at + 1..]);
        let is_beside_number = rest.first().and_then(|word| count(word)).is_some();
        let is_name = match name {
            "age" => words[..at].last().is_some_and(|word| word == "max"),
            "maxage" | "setex" | "psetex" => true,
            "ex" | "px" => is_beside_number,
            // These leave a lifetime as it is, or take or read a deadline.
            "keepttl" | "absttl" => false,
            _ if name.ends_with("at") || name.ends_with("expiretime") && !is_beside_number => false,
            _ => name.len() <= NAME_BYTES_MAX && names_lifetime(name),
        };
        if !is_name || is_in_value(request, tokens[at]) {
            return None;
        }
        // A key such as `g000001:2` may come first.
        let is_in_key = |at: usize| {
            is_group(&words[at - 1])
                && !after(request, tokens[at - 1])
                    .trim_start_matches('}')
                    .starts_with([' ', '"'])
        };
        let mut later = (at + 1..words.len()).take_while(|at| words[*at] != "null");
        let (place, whole) =
            later.find_map(|at| Some((at, count(&words[at]).filter(|_| !is_in_key(at))?)))?;
        let rest = after(request, tokens[place]);
        let is_negative =
            request[..request.len() - rest.len() - tokens[place].len()].ends_with('-');
        let in_name =
            (["px", "psetex"].contains(&name) || name.ends_with("pexpire")).then_some(0.001);
        let unit = in_name.or_else(|| {
            words[at..place]
                .iter()
                .take(2)
                .find_map(|word| unit_of(word))
        });
        // Any fraction is taken for a half.
        let count = whole + if rest.starts_with('.') { 0.5 } else { 0.0 };
        (count > 0.0 && !is_negative).then_some(count * unit.unwrap_or(1.0))
    };
    (0..words.len()).filter_map(given).min_by(f64::total_cmp)
}

/// The time from a group's first operation to its last dump.
fn age(group: &Group) -> Option<f64> {
    seconds_between(group.begin_ns, group.dumps.last()?.end.time)
}

/// A request of the group whose lifetime may have run out, in the run or on a reference instance.
fn run_out<'a>(group: &'a Group, recorded: &Recorded) -> Option<&'a str> {
    let jump = if recorded.has_clock_faults { JUMP_SECONDS_MAX } else { 0.0 };
    let longest = age(group)?.max(INSTANCE_SECONDS) + jump + ROUNDING_SECONDS;
    let is_short = |seconds: f64| seconds <= longest;
    let mut requests = group.operations.iter().map(|operation| &*operation.text);
    requests.find(|text| recorded.has_running_clocks && given_lifetime(text).is_some_and(is_short))
}

/// One of the requests whose lifetimes end within the run, if there are enough. A store that loses
/// these lifetimes looks just like a reference instance, which is too fast for them.
pub(super) fn untested(recorded: &Recorded) -> Option<&str> {
    let groups = recorded
        .groups
        .values()
        .filter(|_| recorded.has_running_clocks);
    let short = groups.flat_map(|group| {
        let longest = age(group).unwrap_or_default() + ROUNDING_SECONDS;
        let served = group.operations.iter().filter(|operation| {
            (operation.responses.as_ref()).is_some_and(|responses| !has_refusal(responses))
        });
        served.filter(move |own| given_lifetime(&own.text).is_some_and(|given| given <= longest))
    });
    let short = Vec::from_iter(short);
    let all: usize = recorded
        .groups
        .values()
        .map(|group| group.operations.len())
        .sum();
    let first = short.first().filter(|_| GIVING_ONE_IN * short.len() >= all);
    first.map(|operation| &*operation.text)
}

/// A group that a reference instance should get, to show whether time alone changes it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Wait {
    pub group: String,
    pub until: Position,
    /// From the start of the run, since a store may remove expired data at fixed intervals.
    pub time: Duration,
}

/// One for each way in which groups differ, with the group that has shown it first.
pub(super) fn waits(mut found: Vec<Mismatch<'_>>, recorded: &Recorded) -> Vec<Wait> {
    found.retain(|own| own.anomaly != NO_RESPONSE && run_out(own.group, recorded).is_none());
    let shown_ns = |mismatch: &Mismatch<'_>| {
        let mut dumps = mismatch.group.dumps.iter();
        let dump = dumps.find(|dump| dump.end.index == mismatch.end.index);
        dump.map_or(mismatch.end.time, |dump| dump.shown_ns)
    };
    found.sort_by_cached_key(shown_ns);
    let mut seen = BTreeSet::new();
    found.retain(|mismatch| seen.insert(mismatch.signature()));
    let wait = |mismatch: &Mismatch<'_>| {
        let mut until = mismatch.position;
        // The operation whose response differs may remove what would expire.
        until.operations -= usize::from(mismatch.operation.is_some());
        Some(Wait {
            group: mismatch.group.name.clone(),
            until,
            time: Duration::from_nanos(shown_ns(mismatch)?.try_into().ok()?),
        })
    };
    found.iter().filter_map(wait).collect()
}

/// What has changed on reference instances while they only waited. What a store does at once to a
/// part of its data is no lifetime.
pub(super) fn changed_by_time<'a>(recorded: &'a Recorded, ignored: &Ignored<'_>) -> Vec<Found<'a>> {
    let mut all = Vec::new();
    for group in recorded.groups.values() {
        for instance in &group.instances {
            if let Some((_, first)) = instance.dumps.last()
                && let Some((last, earlier)) = instance.waited.split_last()
            {
                let soon = earlier.last().unwrap_or(first);
                let mut at_once = ignored.in_dumps(group, [first, soon], Scope::OneNode);
                at_once.retain(|(read, _)| response_to(soon, read).is_some_and(shows_nothing));
                all.extend(at_once);
                all.extend(ignored.in_dumps(group, [soon, last], Scope::OneNode));
            }
        }
    }
    all
}

/// Takes out the mismatches that time has also caused on a reference instance, and returns the read
/// of one of them.
pub(super) fn extract_changed<'a>(
    found: &mut Vec<Mismatch<'a>>,
    recorded: &Recorded,
    ignored: &Ignored<'_>,
) -> Option<&'a str> {
    let changed = changed_by_time(recorded, ignored);
    let is_alike = |mismatch: &mut Mismatch<'a>| {
        let Difference { path, kind, .. } = &mismatch.difference;
        changed.iter().any(|(read, own)| {
            (*read == mismatch.request || mismatch.operation.is_some() && names_field(path))
                && (&own.path, own.kind) == (path, *kind)
        })
    };
    let extracted = Vec::from_iter(found.extract_if(.., is_alike));
    Some(extracted.first()?.request)
}

/// Takes out the mismatches that expiry may explain, and returns the request behind one of them.
pub(super) fn extract_expired<'a>(
    found: &mut Vec<Mismatch<'a>>,
    recorded: &Recorded,
    ignored: &Ignored<'_>,
) -> Option<&'a str> {
    let may_have_expired = |mismatch: &mut Mismatch<'a>| {
        let Difference { kind, path, .. } = &mismatch.difference;
        let is_in_lifetime = *kind == Kind::Value && ignored.has_lifetime(path);
        !is_in_lifetime
            && mismatch.anomaly != NO_RESPONSE
            && run_out(mismatch.group, recorded).is_some()
    };
    let expired = Vec::from_iter(found.extract_if(.., may_have_expired));
    run_out(expired.first()?.group, recorded)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lifetime_is_the_first_number_after_its_name() {
        for (request, seconds) in [
            ("PUT /kv/g000001?ttl=10 7", Some(10.0)),
            ("PUT /kv/g000001?ttl=0 7", None),
            (r#"PUT /a {"n": 7, "ttl_ms": 500}"#, Some(0.5)),
            ("PUT /kv/g000001?ttl=0.5 7", Some(0.5)),
            (r#"PUT /a {"ttlMillis": 500}"#, Some(0.5)),
            ("PUT /kv/g000001?ttl=-1 7", None),
            (r#"PUT /a {"ttl": null, "n": 7}"#, None),
            ("PUT /kv/g000001?ttl=10m 7", Some(600.0)),
            ("PUT /kv/g000001?ttl=1h 7", Some(3600.0)),
            ("PUT /kv/g000001?ttl=500ms 7", Some(0.5)),
            ("PUT /kv/g000001?ttl_days=1 7", Some(86_400.0)),
            ("EXPIRE g000001:1 3600", Some(3600.0)),
            ("EXPIRE {group} 3", Some(3.0)),
            ("GET /ttl/{group}/1", None),
            ("EXPIRE g000001:a 3", Some(3.0)),
            ("SET g000001 7 PX 2000", Some(2.0)),
            ("PSETEX g000001:a 2000 7", Some(2.0)),
            ("PUT /kv/g000001?max_age=2 7", Some(2.0)),
            (r#"PUT /a {"cacheTtl": 2}"#, Some(2.0)),
            (r#"PUT /a {"expireTime": 2}"#, Some(2.0)),
            (r#"PUT /a {"age": 2, "bottles": 3}"#, None),
            ("HEXPIRETIME g000001:a FIELDS 1 f", None),
            ("EXPIREAT g000001:a 1", None),
            (r#"POST / ["SET", "g000001", "7", "EX", 2]"#, Some(2.0)),
            (r#"POST / ["g000001/ex", 2]"#, None),
            ("TTL g000001:a\nINCRBY g000001:a 1", None),
            ("PUT /kv/g000001 7", None),
        ] {
            assert_eq!(given_lifetime(request), seconds, "{request}");
        }
    }
}
