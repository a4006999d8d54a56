//! Draws a way to write a history down, and knows the map that describes it.

use std::collections::BTreeMap;
use std::time::Duration;

use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};
use serde_json::{Value, json};

use super::history::{Call, History, Outcome, Random};

/// Each role with its names. Those after the bar are not in the reader's lexicon.
const NAMES: [(&str, &str); 14] = [
    (
        "process",
        "process client client_id thread worker pid | who agent user conn",
    ),
    ("type", "type event phase | stage edge what"),
    (
        "f",
        "f op operation method action kind cmd | call_name instr rpc",
    ),
    ("key", "key k register | slot cell bucket name"),
    ("value", "value val arg data | sent content body"),
    ("old", "old expected from | cmp guard prior"),
    ("result", "result output observed ret_val | got seen answer"),
    ("status", "status outcome state | verdict disposition how"),
    ("error", "error err exception | problem fault"),
    ("found", "found exists | hit"),
    (
        "start",
        "start call invoke_time started_at begin | t0 sent_at issued",
    ),
    (
        "end",
        "end return finish_time completed_at | t1 recv_at done",
    ),
    ("time", "time ts timestamp | when clock moment"),
    (
        "ignore",
        "latency host request_id | jitter shard_load colour",
    ),
];

/// Each word with its spellings, in the same form.
const WORDS: [(&str, &str); 13] = [
    ("invoke", "invoke call INVOKE begin | issue go"),
    ("ok", "ok OK success done | fine good"),
    ("fail", "fail aborted rejected | nope vetoed"),
    (
        "info",
        "info timeout unknown not_leader conn_reset | limbo hmm",
    ),
    ("absent", "not_found NoSuchKey ErrNoKey | void vacant"),
    ("read", "read READ get load | peek"),
    ("write", "write Write set store | poke"),
    ("cas", "cas CAS compare_and_set | flip"),
    ("get", "get GET | grab"),
    ("put", "put PUT | stash"),
    ("enqueue", "enqueue offer | enq"),
    ("dequeue", "dequeue take | deq"),
    ("add", "add | bump"),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Statuses {
    /// Every call that returns has succeeded.
    None,
    /// The type of a completion is its outcome.
    Types,
    Words,
    Codes,
    /// `ok` and `unknown`.
    Flags,
    Errors,
}

#[derive(Clone)]
pub struct Layout {
    are_events: bool,
    statuses: Statuses,
    paths: BTreeMap<&'static str, String>,
    words: BTreeMap<&'static str, Value>,
    /// 0: a null result, 1: a status or an error, 2: a flag.
    absence: u8,
    /// The error of a read that finds nothing.
    absence_error: &'static str,
    clock: u8,
    /// What a call that never returned has as its end. `None` omits the field.
    no_end: Option<Value>,
    /// What a call has in a field that it does not use.
    unused: Option<Value>,
    /// Whether completions repeat the function and the key.
    repeats: bool,
    names_clients: bool,
    /// Whether the file lists one client after the other.
    is_joined: bool,
    /// Entries of the true map, beyond the fields.
    entries: Vec<String>,
}

fn pick(random: &mut Random, pool: &'static str, strangeness: f64) -> &'static str {
    let (known, strange) = pool.split_once(" | ").unwrap();
    let pool = if random.random_bool(strangeness) { strange } else { known };
    pool.split(' ').collect::<Vec<_>>().choose(random).unwrap()
}

fn styled(name: &str, style: u8) -> String {
    let capital = |word: &str| word[..1].to_uppercase() + &word[1..];
    match style {
        0 => name.split('_').map(capital).collect(),
        1 => name.replace('_', "-"),
        _ => name.to_owned(),
    }
}

impl Layout {
    pub fn draw(random: &mut Random) -> Layout {
        let strangeness = *[0.0, 0.1, 0.5].choose(random).unwrap();
        let (style, are_events) = (random.random_range(0..4), random.random_bool(0.4));
        let mut paths = BTreeMap::new();
        let outer = [
            ("request | ask", "f key value old"),
            ("output response | back", "result status error found"),
        ];
        let outer = outer.map(|(pool, roles)| {
            (
                random
                    .random_bool(0.4)
                    .then(|| pick(random, pool, strangeness)),
                roles,
            )
        });
        for (role, pool) in NAMES {
            let mut name = pick(random, pool, strangeness).to_owned();
            if random.random_bool(strangeness / 4.0) {
                name = (0..6).map(|_| random.random_range('a'..='z')).collect();
                // Such letters would name a lifetime.
                name = name.replace("ttl", "tql");
            }
            let around = outer
                .iter()
                .find(|(_, roles)| roles.split(' ').any(|it| it == role));
            let around = around
                .and_then(|(name, _)| *name)
                .map(|name| styled(name, style) + ".");
            paths.insert(role, around.unwrap_or_default() + &styled(&name, style));
        }
        if outer[0].0.is_none() && outer[1].0.is_none() && random.random_bool(0.4) {
            paths.insert("result", paths["value"].clone());
        }
        // The reader treats Jepsen's names specially, and chance would rarely draw all three. The
        // manual says that beside them, a key with an unknown name cannot withhold `valid`.
        let jepsens = ["type", "process", "f"];
        let is_drawn = jepsens.iter().all(|role| paths[role] == *role);
        if are_events && (is_drawn || random.random_bool(0.25)) {
            let roles = jepsens.into_iter().chain(["key"]);
            paths.extend(roles.map(|role| (role, role.to_owned())));
        }
        use Statuses::*;
        let statuses = *[None, Words, Words, Codes, Flags, Errors]
            .choose(random)
            .unwrap();
        let statuses = if are_events && random.random_bool(0.6) { Types } else { statuses };
        let mut words: BTreeMap<_, _> = WORDS
            .iter()
            .map(|(word, pool)| (*word, json!(pick(random, pool, strangeness))))
            .collect();
        if statuses == Codes {
            words.extend([
                ("ok", json!(200)),
                ("fail", json!(409)),
                ("info", json!(504)),
                ("absent", json!(404)),
            ]);
        }
        if random.random_bool(0.15) {
            let mut codes = [0, 1, 2];
            codes.shuffle(random);
            words.extend([("get", json!(codes[0])), ("put", json!(codes[1]))]);
        }
        let no_ends = [
            Option::None,
            Some(Value::Null),
            Some(json!(0)),
            Some(json!(-1)),
        ];
        Layout {
            are_events,
            statuses,
            paths,
            words,
            absence: random.random_range(0..3),
            absence_error: ["key not found", "cache miss", "no rows"]
                .choose(random)
                .unwrap(),
            clock: random.random_range(0..10),
            no_end: no_ends.choose(random).unwrap().clone(),
            unused: random.random_bool(0.3).then_some(Value::Null),
            repeats: random.random_bool(0.7),
            names_clients: random.random_bool(0.3),
            is_joined: random.random_bool(0.3),
            entries: Vec::new(),
        }
    }

    /// The outcomes that the layout can express, besides success.
    pub fn outcomes(&self) -> &'static [Outcome] {
        match self.statuses {
            Statuses::None => &[Outcome::Pending],
            Statuses::Errors => &[Outcome::Info, Outcome::Pending],
            _ => &[Outcome::Fail, Outcome::Info, Outcome::Pending],
        }
    }

    fn time(&self, ticks: i64) -> Value {
        match self.clock {
            0 => json!(ticks),
            1 => json!(1_750_000_000_000_000 + ticks),
            // Some of these are whole numbers.
            2 if ticks % 250 == 0 => json!(ticks / 250),
            2 => json!(ticks as f64 / 250.0),
            3 => json!(1_750_000_000_000.0 + ticks as f64 / 1000.0),
            4 => json!(format!(
                "2025-03-01 10:00:00.{ticks:06} +0100 CET m=+0.{ticks:06}"
            )),
            5 => json!(format!("2025-03-01 10:00:00.{ticks:06} UTC")),
            6 => json!(format!("{:?}", Duration::from_micros(ticks as u64))),
            // Most of these histories pass midnight.
            7 if ticks < 5000 => json!(format!("23:59:59.{:06}", 995_000 + ticks)),
            7 => json!(format!("00:00:00.{:06}", ticks - 5000)),
            _ => json!(format!(
                "2025-03-01T10:00:{:02}.{:06}Z",
                ticks / 1_000_000,
                ticks % 1_000_000
            )),
        }
    }

    fn set(&self, record: &mut Record, role: &str, value: Value) {
        let value = if value.is_null() { self.unused.clone() } else { Some(value) };
        record.retain(|(path, old)| *path != self.paths[role] || !old.is_null());
        let is_new = record.iter().all(|(path, _)| *path != self.paths[role]);
        record.extend(
            value
                .filter(|_| is_new)
                .map(|value| (self.paths[role].clone(), value)),
        );
    }

    /// Writes a word, and adds its meaning to the true map.
    fn say(&mut self, record: &mut Record, role: &str, word: Value, meaning: &str) {
        let text = word
            .as_str()
            .map_or_else(|| word.to_string(), str::to_owned);
        self.entries
            .push(format!("{}:{text}={meaning}", self.paths[role]));
        if role == "f" {
            self.entries
                .push(format!("f:{}={meaning}", text.to_lowercase()));
        }
        self.set(record, role, word);
    }

    fn head(&mut self, call: &Call, names_call: bool, random: &mut Random) -> Record {
        let mut record = Record::new();
        let client = if self.names_clients {
            json!(format!("c{}", call.client))
        } else {
            json!(call.client)
        };
        self.set(&mut record, "process", client);
        self.set(&mut record, "ignore", json!(random.random_range(1..4)));
        if names_call {
            self.say(&mut record, "f", self.words[call.f].clone(), call.f);
            self.set(&mut record, "key", call.key.clone());
        }
        record
    }

    fn answer(&mut self, record: &mut Record, call: &Call) {
        let is_absent = call.reads() && call.outcome == Outcome::Ok && call.result.is_null();
        let meaning = match call.outcome {
            _ if is_absent && self.absence == 1 && self.statuses != Statuses::Types => "absent",
            Outcome::Ok => "ok",
            Outcome::Fail => "fail",
            Outcome::Info | Outcome::Pending => "info",
        };
        let word = self.words[meaning].clone();
        self.set(record, "result", call.result.clone());
        if self.absence == 2 && call.reads() {
            self.set(record, "found", json!(!call.result.is_null()));
        }
        match self.statuses {
            Statuses::Types => self.say(record, "type", word, meaning),
            Statuses::Words | Statuses::Codes => self.say(record, "status", word, meaning),
            Statuses::Errors if meaning == "ok" => self.set(record, "error", Value::Null),
            Statuses::Errors if meaning == "absent" => {
                self.entries
                    .push(format!("error:{}=absent", self.absence_error));
                self.say(record, "error", json!(self.absence_error), meaning)
            }
            Statuses::Errors => self.say(record, "error", json!("broken pipe"), meaning),
            Statuses::Flags => {
                let flags = [
                    ("success", meaning == "ok" || is_absent),
                    ("unknown", meaning == "info"),
                ];
                record.extend(flags.map(|(name, is_so)| (name.to_owned(), json!(is_so))));
                let failed_reads = ["read", "get", "load", "dequeue", "deq", "take"]
                    .map(|f| format!("{f}:false=fail"));
                self.entries.extend(failed_reads);
            }
            Statuses::None => {}
        }
        if self.are_events && self.statuses != Statuses::Types {
            self.say(record, "type", json!("return"), "ok");
        }
    }

    pub fn records(&mut self, history: &History, random: &mut Random) -> Vec<Record> {
        let mut records = Vec::new();
        for call in &history.calls {
            let mut record = self.head(call, true, random);
            // A file without a refused `cas` does not show that it would have recorded one. The
            // advice uses the file's word for it, unless the map has renamed that.
            if call.f == "cas" {
                let word = self.words["cas"].as_str().unwrap().to_lowercase();
                self.entries
                    .extend(["cas", &word].map(|name| format!("{name}:=ok")));
            }
            self.set(&mut record, "value", call.value.clone());
            self.set(&mut record, "old", call.old.clone());
            let order = |time| (if self.is_joined { call.client } else { 0 }, time);
            let (first, last) = (order(call.start), order(call.end));
            if self.are_events {
                self.set(&mut record, "time", self.time(call.start));
                self.say(&mut record, "type", self.words["invoke"].clone(), "invoke");
                records.push((first, record));
                if call.outcome == Outcome::Pending {
                    continue;
                }
                record = self.head(call, self.repeats, random);
                self.set(&mut record, "time", self.time(call.end));
            } else {
                self.set(&mut record, "start", self.time(call.start));
                let is_pending = call.outcome == Outcome::Pending;
                let end = if is_pending { self.no_end.clone() } else { Some(self.time(call.end)) };
                record.extend(end.map(|end| (self.paths["end"].clone(), end)));
            }
            if call.outcome != Outcome::Pending {
                self.answer(&mut record, call);
            }
            records.push((last, record));
        }
        records.sort_by_key(|(order, _)| *order);
        records.into_iter().map(|(_, record)| record).collect()
    }

    /// The records of each client.
    pub fn split(&self, records: &[Record]) -> Vec<Vec<Record>> {
        let mut by_client: BTreeMap<String, Vec<Record>> = BTreeMap::new();
        for record in records {
            let client = record
                .iter()
                .find(|(path, _)| *path == self.paths["process"]);
            by_client
                .entry(format!("{client:?}"))
                .or_default()
                .push(record.clone());
        }
        by_client.into_values().collect()
    }

    /// The entries of the true map.
    pub fn entries(&self, records: &[Record]) -> Vec<String> {
        let is_used = |path: &String| {
            records
                .iter()
                .flatten()
                .any(|(at, value)| at == path && !value.is_null())
        };
        let is_shared = self.paths["result"] == self.paths["value"];
        let fields = self
            .paths
            .iter()
            .filter(|(role, path)| is_used(path) && !(is_shared && **role == "result"));
        let mut entries: Vec<String> = fields
            .map(|(role, path)| format!("{role}={path}"))
            .collect();
        entries.extend(self.entries.iter().cloned());
        entries.extend(self.are_events.then(|| "order=time".to_owned()));
        entries.sort();
        entries.dedup();
        entries
    }
}

/// The values of a record by their paths.
pub type Record = Vec<(String, Value)>;

fn nested(record: &Record) -> Value {
    let mut object = json!({});
    for (path, value) in record {
        *path.split('.').fold(&mut object, |at, name| &mut at[name]) = value.clone();
    }
    object
}

fn edn(value: &Value) -> String {
    match value {
        Value::Null => "nil".to_owned(),
        Value::Object(members) => {
            let members: Vec<String> = members
                .iter()
                .map(|(name, value)| format!(":{name} {}", edn(value)))
                .collect();
            format!("{{{}}}", members.join(", "))
        }
        other => other.to_string(),
    }
}

fn table(records: &[Record], separator: &str) -> String {
    let mut paths: Vec<&str> = records
        .iter()
        .flatten()
        .map(|(path, _)| path.as_str())
        .collect();
    paths.sort_unstable();
    paths.dedup();
    let mut text = paths.join(separator) + "\n";
    for record in records {
        let cell = |path: &&str| match record.iter().find(|(at, _)| at == path) {
            None | Some((_, Value::Null)) => String::new(),
            Some((_, value)) => value.to_string(),
        };
        text += &(paths.iter().map(cell).collect::<Vec<_>>().join(separator) + "\n");
    }
    text
}

/// Writes the records in a random syntax.
pub fn written(records: &[Record], random: &mut Random) -> String {
    let objects = || records.iter().map(nested);
    match random.random_range(0..8) {
        0 => format!("{:#}", Value::from_iter(objects())),
        1 => json!({"version": 2, "log": {"entries": Value::from_iter(objects())}}).to_string(),
        2 => objects().map(|object| edn(&object) + "\n").collect(),
        3 | 4 => table(records, [",", ";", "\t"].choose(random).unwrap()),
        _ => objects().map(|object| format!("{object}\n")).collect(),
    }
}
