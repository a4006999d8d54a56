//! What the names and words in other tools' histories usually mean.
//!
//! The lists need not be complete: a file with leftovers is [refused](super::layout). Comparison
//! ignores case and word separators, so `ClientId`, `client_id` and `clientId` are equal.

mod answer;
pub(crate) mod bank;
mod clients;
mod functions;

use std::sync::LazyLock;

use rustc_hash::FxHashMap;
use smol_str::SmolStr;

use super::times;
use crate::history::{OpType, Value};
pub(super) use answer::Answer;
pub(crate) use clients::process;
pub(super) use clients::{is_client, numbered};
pub(crate) use functions::{Usage, are_accumulating, is_removal, is_unconditional, may_miss};
pub(super) use functions::{is_addition, is_answering_write, may_count, names_removal};

/// Normalizes a name by lowercasing it and removing word separators.
pub(crate) fn plain(name: &str) -> SmolStr {
    if name.bytes().all(|byte| byte.is_ascii_lowercase()) {
        return name.into();
    }
    let letters = name.chars().filter(|c| c.is_alphanumeric());
    letters.flat_map(char::to_lowercase).collect()
}

/// Splits a name into its words, in lower case.
pub(super) fn words(name: &str) -> Vec<String> {
    let mut spaced = String::new();
    let mut before = ' ';
    for c in name.chars() {
        if c.is_uppercase() && before.is_lowercase() {
            spaced.push(' ');
        }
        spaced.push(if c.is_alphanumeric() { c } else { ' ' });
        before = c;
    }
    spaced.split_whitespace().map(str::to_lowercase).collect()
}

fn lists(list: &str, word: &str) -> bool {
    list.contains(word) && list.split(' ').any(|known| known == word)
}

/// Maps each word of each list to the list's item.
fn indexed<T: Copy>(lists: &[(T, &'static str)]) -> FxHashMap<&'static str, T> {
    let words = lists
        .iter()
        .flat_map(|(item, list)| list.split(' ').map(|word| (word, *item)));
    words.collect()
}

/// What a field of a record is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Role {
    Process,
    /// Pairs an invocation with its completion.
    Id,
    /// Tells invocations from completions.
    Type,
    F,
    Key,
    Value,
    Old,
    New,
    Result,
    Version,
    /// Whether a read found anything.
    Found,
    /// Whether a conditional update changed anything.
    Applied,
    Status,
    Error,
    Start,
    End,
    Duration,
    Time,
    Node,
    Index,
    Final,
    /// Whether the value is a `[key value]` pair.
    Keyed,
    Ignore,
}

/// Each role, its name in a map, and the usual names of its field, most telling first.
const ROLES: [(Role, &str, &str); 23] = [
    (
        Role::Process,
        "process",
        "process processid client clientid thread threadid worker workerid session sessionid \
         proc procid p pid tid cid actor goroutine caller",
    ),
    (
        Role::Id,
        "id",
        "opid operationid callid requestid reqid id uuid",
    ),
    (Role::Type, "type", "type event eventtype phase kind"),
    (
        Role::F,
        "f",
        "f op operation function func fn method optype operationtype opname opkind action \
         command cmd verb kind type tag",
    ),
    (
        Role::Key,
        "key",
        "key k keyname keyid register reg variable var object obj objectid",
    ),
    (
        Role::Value,
        "value",
        "value val v arg args argument arguments input in data payload amount delta element item \
         inputvalue writevalue putvalue written",
    ),
    (
        Role::Old,
        "old",
        "old oldvalue oldval expected expectedvalue expect prev from",
    ),
    (Role::New, "new", "new newvalue newval to"),
    (
        Role::Result,
        "result",
        "result output out response resp reply res ret return returned returnvalue retval \
         resultvalue outputvalue readvalue getvalue observed actual actualvalue current \
         currentvalue",
    ),
    (Role::Version, "version", "version modrevision seqno"),
    (Role::Found, "found", "found exists present isfound"),
    (
        Role::Applied,
        "applied",
        "swapped applied acquired granted changed deleted removed added",
    ),
    (Role::Status, "status", "status outcome code state rc"),
    (
        Role::Error,
        "error",
        "error err exception errormessage errormsg errmsg errorcode errcode errortype errno",
    ),
    (
        Role::Start,
        "start",
        "call start begin invoke invoked invocation started called began inv",
    ),
    (
        Role::End,
        "end",
        "end finish complete completion ended finished completed return returned ret response",
    ),
    (Role::Duration, "duration", "duration latency elapsed took"),
    (Role::Time, "time", "time timestamp ts t unix at"),
    (Role::Node, "node", "node nodeid server serverid host"),
    (Role::Index, "index", "index"),
    (Role::Final, "final", "final isfinal"),
    (Role::Keyed, "keyed", "keyed"),
    (Role::Ignore, "ignore", ""),
];

impl Role {
    pub fn all() -> impl Iterator<Item = Role> {
        ROLES.iter().map(|(role, ..)| *role)
    }

    pub fn name(self) -> &'static str {
        ROLES[self as usize].1
    }

    pub fn is_time(self) -> bool {
        matches!(self, Role::Start | Role::End | Role::Duration | Role::Time)
    }

    /// How well a field's name suggests this role. Lower is better.
    pub fn rank(self, name: &str) -> Option<usize> {
        type Ranks = FxHashMap<&'static str, usize>;
        static RANKS: LazyLock<[Ranks; ROLES.len()]> =
            LazyLock::new(|| ROLES.map(|(.., names)| names.split(' ').zip(0..).collect()));
        let plain = plain(name);
        let rank = |name: &str| {
            RANKS[self as usize]
                .get(name)
                .copied()
                .filter(|_| !name.is_empty())
        };
        let stem = || times::named(&plain).0;
        rank(&plain).or_else(|| match self {
            Role::Start | Role::End => {
                let stem = stem();
                let clocks = ["", "timestamp", "time", "ts", "t", "at", "tick", "unix"].iter();
                let bare =
                    clocks.flat_map(|word| [stem.strip_suffix(word), stem.strip_prefix(word)]);
                bare.flatten().find_map(rank)
            }
            Role::Duration | Role::Time => rank(stem()),
            Role::Status => {
                let ends = ["status", "outcome", "statuscode", "resulttype"];
                let is_status = ends.iter().any(|end| plain.ends_with(end));
                (is_status || flag(&plain).is_some()).then_some(usize::MAX)
            }
            _ => None,
        })
    }

    pub fn fits(self, name: &str) -> bool {
        self.rank(name).is_some()
    }
}

/// Whether a field with this name describes the circumstances of a call, and not the call.
pub(super) fn is_incidental(name: &str) -> bool {
    const LAST: &str = "latency duration elapsed took rtt time timestamp ts at wall clock date \
                        host hostname node server replica endpoint addr address ip port peer \
                        leader term region zone trace stacktrace stack backtrace level logger \
                        seq seqno sequence index idx i line attempt attempts retries retry \
                        comment note notes description debug meta uuid consistency isolation \
                        cached via gateway upstream backend proxy pod coordinator retried tries \
                        redirects hops forwarded";
    const IDS: &str = "op operation call request req trace span run test event msg message \
                       node server replica leader correlation seq sequence";
    let mut words = words(name);
    words.pop_if(|last| times::named(last).0.is_empty() && name.len() > last.len());
    match words.as_slice() {
        [.., kind, id] if lists("id no num number", id) => lists(IDS, kind),
        [.., last] => lists(LAST, last) || lists(LAST, &words.concat()),
        [] => false,
    }
}

/// Whether a field with this name holds only what a client sent.
pub(super) fn is_request(name: &str) -> bool {
    lists("input in request req arg args arguments", &plain(name))
}

/// Whether a name, or a part of it, says how long data lasts.
pub(crate) fn names_lifetime(text: &str) -> bool {
    let text = text.to_lowercase();
    let mut words = text.split(|sign: char| !sign.is_alphanumeric());
    words.any(|word| word.starts_with("ttl") || word.ends_with("ttl"))
        || text.contains("expir")
        || text.contains("lifetime")
}

/// Whether a field with this name holds the time that something took.
pub(crate) fn names_duration(name: &str) -> bool {
    Role::Duration.fits(name)
}

/// Whether a field with this name holds the reading of a clock.
pub(super) fn is_clock(name: &str) -> bool {
    let is_one = |word: &String| lists("time timestamp ts at wall clock date", word);
    words(name).iter().any(is_one) && !Role::Duration.fits(name)
}

/// What a word says about an event.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Meaning {
    Ok,
    /// Not successful: a conditional call was declined, and any other has an unknown outcome.
    No,
    Fail,
    Info,
    /// The key does not exist. For a read, this is an answer.
    Absent,
    Invoke,
}

impl Meaning {
    pub const NAMES: [(Meaning, &'static str); 6] = [
        (Meaning::Ok, "ok"),
        (Meaning::No, "no"),
        (Meaning::Fail, "fail"),
        (Meaning::Info, "info"),
        (Meaning::Absent, "absent"),
        (Meaning::Invoke, "invoke"),
    ];

    pub fn name(self) -> &'static str {
        Meaning::NAMES[self as usize].1
    }

    pub fn from_name(name: &str) -> Option<Meaning> {
        let mut names = Meaning::NAMES.into_iter();
        names.find_map(|(meaning, known)| (known == name).then_some(meaning))
    }

    /// The meaning of an event type or a status.
    pub fn of(word: &str) -> Option<Meaning> {
        const WORDS: [(Meaning, &str); 5] = [
            (
                Meaning::Invoke,
                "invoke invoked invocation call begin start request",
            ),
            (
                Meaning::Ok,
                "ok okay return returned response end finish success succeeded successful \
                 complete completed committed done ack acked acknowledged found",
            ),
            (
                Meaning::Fail,
                "fail failed failure aborted abort rejected refused declined rolledback \
                 mismatch casfailed casmismatch preconditionfailed errversion",
            ),
            (
                Meaning::Info,
                "info unknown timeout timedout indeterminate indefinite error ambiguous \
                 uncertain maybe cancelled canceled crash crashed disconnected unavailable \
                 deadlineexceeded pending",
            ),
            (
                Meaning::Absent,
                "notfound nokey errnokey nosuchkey absent missing doesnotexist notexist nonode \
                 enoent errnotfound 404 404notfound nil null none empty",
            ),
        ];
        const ABSENT: [&str; 2] = ["notfound", "doesnotexist"];
        static KNOWN: LazyLock<FxHashMap<&str, Meaning>> = LazyLock::new(|| indexed(&WORDS));
        let (text, word) = (word, plain(word));
        let is_absent = || {
            let names_key = || words(text).iter().any(|part| part == "key");
            word.contains("nosuchkey")
                || ABSENT.iter().any(|part| {
                    word.split_once(part)
                        .is_some_and(|(before, _)| before.ends_with("key") || names_key())
                })
        };
        let known = KNOWN.get(&*word).copied();
        let known = known.or_else(|| Answer::of(text).map(|answer| answer.outcome));
        known.or_else(|| is_absent().then_some(Meaning::Absent))
    }

    /// The meaning of an HTTP status.
    pub fn of_code(code: i64) -> Option<Meaning> {
        match code {
            200 | 201 | 204 => Some(Meaning::Ok),
            404 => Some(Meaning::Absent),
            400..=407 | 409..=428 => Some(Meaning::Fail),
            408 | 429..=599 => Some(Meaning::Info),
            _ => None,
        }
    }
}

/// Whether an unlisted status is clearly no success.
pub(crate) fn is_trouble(word: &str) -> bool {
    const TROUBLE: &str = "err error exception timeout timed unknown unavailable unreachable \
                           leader lost reset connection network busy overloaded retry quorum";
    words(word).iter().any(|part| lists(TROUBLE, part))
}

/// If the field is a flag about the outcome, returns the meanings of true and of false.
pub(super) fn flag(name: &str) -> Option<[Meaning; 2]> {
    const UNKNOWN: &str = "unknown maybe indeterminate indefinite ambiguous uncertain timeout \
                           timedout crashed cancelled canceled pending";
    const FAILED: &str = "fail failed aborted rejected rolledback";
    const SUCCEEDED: &str = "ok success succeeded successful acked acknowledged";
    let name = plain(name);
    match name.strip_prefix("is").unwrap_or(&name) {
        name if lists(UNKNOWN, name) => Some([Meaning::Info, Meaning::Ok]),
        name if lists(FAILED, name) => Some([Meaning::Fail, Meaning::Ok]),
        name if lists(SUCCEEDED, name) => Some([Meaning::Ok, Meaning::No]),
        "committed" => Some([Meaning::Ok, Meaning::Fail]),
        "completed" => Some([Meaning::Ok, Meaning::Info]),
        _ => None,
    }
}

/// Parses a boolean, which may also be written as a number or a word.
pub(super) fn truth(value: &Value) -> Option<bool> {
    match value {
        Value::Bool(is_so) => Some(*is_so),
        value if matches!(whole_number(value), Some(0 | 1)) => Some(whole_number(value) == Some(1)),
        value => match &*plain(value.as_name()?) {
            "true" | "yes" | "t" | "y" => Some(true),
            "false" | "no" | "f" | "n" => Some(false),
            _ => None,
        },
    }
}

/// An integer, also if it is written as text, as Protobuf's JSON does.
pub(crate) fn whole_number(value: &Value) -> Option<i64> {
    value.as_int().or_else(|| value.as_name()?.parse().ok())
}

/// The count in the answer of an update, which may also be a text such as `True` or `DELETE 1`.
pub(crate) fn count(answer: &Value) -> Option<i64> {
    whole_number(answer).or_else(|| match answer.as_name()? {
        text if text.eq_ignore_ascii_case("true") => Some(1),
        text if text.eq_ignore_ascii_case("false") => Some(0),
        text => match text.rsplit_once([' ', ':'])?.1 {
            "0" => Some(0),
            "1" => Some(1),
            _ => None,
        },
    })
}

/// Whether the value is one that Go and C write for a field that is not in use.
pub(super) fn is_zero(value: &Value) -> bool {
    matches!(value, Value::Nil | Value::Int(0)) || value.as_name() == Some("")
}

pub(super) fn is_more_than_flag(result: &Value) -> bool {
    !is_zero(result) && !matches!(result, Value::Bool(_))
}

/// The SQLSTATE of a statement without an error.
pub(super) const SQL_SUCCESS: &str = "00000";

/// Whether the value of an error field means "no error".
pub(crate) fn is_no_error(value: &Value) -> bool {
    match value {
        Value::Nil | Value::Bool(false) | Value::Int(0) => true,
        Value::List(errors) => errors.is_empty(),
        value => value.as_name().is_some_and(|word| {
            let word = plain(word);
            word.is_empty()
                || word == SQL_SUCCESS
                || lists("nil null none noerror ok success", &word)
        }),
    }
}

/// How a transaction in one of the fixed formats ended, by the flags and statuses in its object.
pub(super) fn outcome(transaction: &Value) -> OpType {
    let Value::Map(members) = transaction else {
        return OpType::Ok;
    };
    let meaning = |(name, value): &(Value, Value)| match (name.as_name()?, value) {
        (name, _) if Role::Error.fits(name) => (!is_no_error(value)).then_some(Meaning::Info),
        (name, Value::Bool(is_so)) => flag(name).map(|[yes, no]| if *is_so { yes } else { no }),
        (name, _) if Role::Status.fits(name) => {
            Some(Meaning::of(value.as_name()?).unwrap_or(Meaning::Info))
        }
        _ => None,
    };
    match members.iter().filter_map(meaning).max() {
        None | Some(Meaning::Ok) => OpType::Ok,
        Some(Meaning::No | Meaning::Fail) => OpType::Fail,
        Some(_) => OpType::Info,
    }
}

/// Whether a field with this name holds the text of a status.
pub(super) fn is_message(name: &str) -> bool {
    lists("message msg reason detail", &plain(name))
}

#[cfg(test)]
mod tests;
