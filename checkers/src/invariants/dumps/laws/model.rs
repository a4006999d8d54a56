//! A model store. It and its reference instances have the same traits and bugs.

use serde_json::{Value as Json, json};

use crate::dumps::*;
use crate::history::json::value;
use crate::{OpType, Process, Value};

const READ: &str = "GET {group}";
pub const GROUPS: usize = 40;
/// An unrelated group has the operations of the one whose number is smaller by this.
const REPEATED_AFTER: usize = 100;
const INSTANCES: usize = 12;
/// The later dumps come so long after the first ones.
const LATER_SECONDS: usize = 5;
const EVENT_NS: i64 = 1_000;

#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Trait {
    Ids,
    Revisions,
    Times,
    Lifetimes,
    Orders,
    /// A small number such as the clients write too.
    Load,
    ServingNode,
    BootId,
    /// Rows are lists, in which ids and values share a path.
    Columns,
    /// The rows are joined in one text.
    Joined,
    /// Each row is a text that also holds an id.
    Lines,
    /// The rows are a map from ids, which all groups draw from one counter.
    ById,
    /// Each row has its position in the list.
    Positions,
    /// The text of the rows, or the sum, is followed by a timing.
    Timed,
    /// The same is encoded together with a time.
    Encoded,
    /// Only the first two rows are shown.
    FirstTwo,
    /// A flag that is true until the process restarts.
    Cached,
    /// A small number that each process draws for each group.
    Shard,
    /// A flag that only the operations of the first group have set.
    Locked,
    /// A flag that is true in one of twenty responses.
    Slow,
    /// A latency that is 0 in most responses.
    Latency,
}

/// In the order in which they are applied.
pub const TRAITS: [Trait; 14] = {
    use Trait::*;
    [
        Ids,
        Revisions,
        Times,
        Lifetimes,
        Load,
        ServingNode,
        BootId,
        Columns,
        Lines,
        ById,
        Orders,
        Positions,
        Joined,
        Timed,
    ]
};

#[derive(Debug, Clone, Copy)]
pub enum Bug {
    RestoresOldest,
    DropsRows,
    Garbles,
    LosesDocument,
    /// A value loses its last character, or a number is too small by 1.
    Shortens,
    /// The last row comes first, which is a bug unless the rows are a set.
    Misorders,
    CutsLifetime,
    LosesLifetime,
    RenewsLifetime,
    Unlocks,
}

#[derive(Debug, Clone, Copy)]
pub enum Data {
    Words,
    Numbers,
    /// The store adds up what it gets, so no client has written the value itself.
    Sums,
}

#[derive(Debug, Clone)]
pub struct Model {
    pub seed: u64,
    pub traits: Vec<Trait>,
    pub data: Data,
    pub bug: Option<Bug>,
    /// Those of the run. The last instance gets the rest of the [`GROUPS`], each twice.
    pub groups: usize,
}

/// The run is process 0.
#[derive(Clone, Copy)]
struct Place {
    process: usize,
    node: usize,
    group: usize,
    /// 0 for a group's first dump, and 1 for a later one.
    time: usize,
}

impl Model {
    fn draw(&self, what: impl std::hash::Hash, below: u64) -> u64 {
        use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
        BuildHasherDefault::<DefaultHasher>::default().hash_one((self.seed, what)) % below
    }

    fn written(&self, group: usize) -> Vec<Json> {
        let group = group % REPEATED_AFTER;
        let value = |at: u64| match (self.data, 10 * at + 1 + self.draw((group, at), 9)) {
            (Data::Words, number) => json!(format!("word{number}")),
            (_, number) => json!(number),
        };
        (0..3).map(value).collect()
    }

    fn requests(&self, group: usize) -> impl Iterator<Item = String> {
        let written = self.written(group).into_iter();
        written.map(move |value| format!("ADD {GROUP} {value} 3600"))
    }

    fn dump(&self, place: Place) -> Json {
        let Place {
            process,
            group,
            time,
            ..
        } = place;
        let strikes = (process, group) == (0, 1) || self.draw(("bug", process, group), 4) == 0;
        let bug = self
            .bug
            .filter(|_| strikes && time as u64 >= self.draw("when", 2));
        let mut rows = self.written(group);
        match bug {
            Some(Bug::LosesDocument) => return json!({ ERROR: "no such document" }),
            Some(Bug::RestoresOldest) => rows[2] = rows[0].clone(),
            Some(Bug::DropsRows) => rows.truncate(1),
            Some(Bug::Garbles) => rows[2] = if rows[2].is_string() { json!("?") } else { json!(0) },
            Some(Bug::Shortens) => {
                let less = rows[2].as_u64().map(|number| json!(number - 1));
                rows[2] = less.unwrap_or_else(|| json!(rows[2].as_str().unwrap()[..5]));
            }
            Some(Bug::Misorders) => rows.rotate_right(1),
            Some(_) | None => {}
        }
        let mut document = match self.data {
            Data::Sums => json!({ "sum": 100 + rows.iter().filter_map(Json::as_u64).sum::<u64>() }),
            _ => json!({ "rows": rows }),
        };
        if self.traits.contains(&Trait::Locked) {
            let is_locked = group % REPEATED_AFTER == 1 && !matches!(bug, Some(Bug::Unlocks));
            document["locked"] = is_locked.into();
        }
        let document = self.with_traits(document, place);
        self.as_text(document, place)
    }

    /// Only the run has a restart.
    fn lifetime(&self, place: Place) -> i64 {
        let left = 3600 - (LATER_SECONDS * place.time) as i64;
        match self.bug.filter(|_| (place.process, place.time) == (0, 1)) {
            Some(Bug::CutsLifetime) => left / 10,
            Some(Bug::LosesLifetime) => -1,
            Some(Bug::RenewsLifetime) => 3600,
            _ => left,
        }
    }

    fn as_text(&self, mut document: Json, place: Place) -> Json {
        let timing = self.draw((place.process, place.group, place.node, place.time), 1000);
        let name = if matches!(self.data, Data::Sums) { "sum" } else { "rows" };
        if self.traits.contains(&Trait::Encoded) {
            let text = format!("{} {timing}", document[name]);
            document[name] = String::from_iter(text.bytes().map(|byte| format!("{byte:x}"))).into();
        } else if self.traits.contains(&Trait::Timed)
            && let Some(text) = written::text_of(&document[name])
        {
            document[name] = format!("{text} (0.{timing} ms)").into();
        }
        document
    }

    fn with_traits(&self, mut document: Json, place: Place) -> Json {
        let Place {
            process,
            node,
            group,
            time,
        } = place;
        let start = time * usize::from(process == 0);
        let is_rare = self.draw(("rare", process, group, node, time), 20) == 0;
        for own in &self.traits {
            match (own, document.get_mut("rows")) {
                (Trait::Ids, _) => document["id"] = self.id(place, 9).into(),
                (Trait::Revisions, _) => document["revision"] = (7 * process + group).into(),
                (Trait::Times, _) => document["now"] = (1000 * process + time).into(),
                (Trait::Lifetimes, _) => document["ttl"] = self.lifetime(place).into(),
                (Trait::Cached, _) => document["cached"] = (start == 0).into(),
                (Trait::Shard, _) => {
                    document["shard"] = self.draw((process, start, group), 8).into()
                }
                (Trait::Load, _) => {
                    document["load"] = (1 + self.draw((process, group, node, time), 3)).into()
                }
                (Trait::Slow, _) => document["slow"] = is_rare.into(),
                (Trait::Latency, _) => document["took_ms"] = u8::from(is_rare).into(),
                (Trait::BootId, _) => document["boot"] = format!("b{process}-{start}").into(),
                (Trait::ServingNode, _) => document["node"] = format!("10.0.0.{node}").into(),
                (_, Some(rows)) => self.shape_rows(*own, rows, place),
                _ => {}
            }
        }
        document
    }

    fn id(&self, place: Place, number: usize) -> String {
        format!(
            "{:x}",
            self.draw((place.process, place.group, number), u64::MAX)
        )
    }

    fn shape_rows(&self, own: Trait, all: &mut Json, place: Place) {
        let (process, node, group) = (place.process, place.node, place.group);
        let id = |at: usize| self.id(place, at);
        let Json::Array(rows) = all else {
            return;
        };
        match own {
            Trait::Columns => {
                *rows = Vec::from_iter(
                    rows.iter()
                        .enumerate()
                        .map(|(at, row)| json!([id(at), row])),
                );
            }
            Trait::Lines if matches!(self.data, Data::Words) => {
                for (at, row) in rows.iter_mut().enumerate() {
                    if let Some(word) = row
                        .as_str()
                        .filter(|_| !self.traits.contains(&Trait::Joined))
                    {
                        *row = format!("id={} value={word}", id(at)).into();
                    }
                }
            }
            Trait::Joined if !rows[0].is_array() && !rows[0].is_object() => {
                let texts = Vec::from_iter(rows.iter().filter_map(written::text_of));
                *all = texts.join(",").into();
            }
            Trait::ById if matches!(self.data, Data::Words) => {
                let ids = (3 * group + process..).map(|id| (1000 + id).to_string());
                *all = Json::from_iter(ids.zip(rows.clone()));
            }
            Trait::FirstTwo => rows.truncate(2),
            Trait::Positions => {
                for (at, row) in rows.iter_mut().enumerate() {
                    *row = json!({ "position": at, "row": row });
                }
            }
            Trait::Orders => {
                for last in 1..rows.len() {
                    rows.swap(
                        last,
                        self.draw((process, group, node, last), last as u64 + 1) as usize,
                    );
                }
            }
            _ => {}
        }
    }

    /// The part of the run before its restart if `time` is 0, and otherwise that after it.
    fn run(&self, checker: &mut Dumps, time: usize) {
        let mut index = 1000 * time as u64;
        let mut call = |group: usize, node: usize, f: &'static str, sent: Json, response: Json| {
            for (kind, json) in [(OpType::Invoke, sent), (OpType::Ok, response)] {
                index += 1;
                let (key, node) = (
                    Some(Value::str(&format!("g{group}"))),
                    Some(format!("n{node}").into()),
                );
                let op = Op {
                    index,
                    time: Some(
                        (LATER_SECONDS * time) as i64 * 1_000_000_000 + index as i64 * EVENT_NS,
                    ),
                    kind,
                    key,
                    node,
                    f: f.into(),
                    value: value(&json).unwrap(),
                    ..Op::default()
                };
                checker
                    .take(
                        CallId {
                            number: 0,
                            process: 0,
                        },
                        &op,
                    )
                    .unwrap();
            }
        };
        if time == 0 {
            call(
                0,
                0,
                DUMP,
                Json::Null,
                json!({ READ: { ERROR: "no such document" } }),
            );
        }
        for group in 1..=self.groups {
            for sent in self.requests(group).filter(|_| time == 0) {
                let sent = sent.replace(GROUP, &format!("g{group}"));
                call(group, 0, "ADD", sent.into(), json!(["OK"]));
            }
            for node in 0..=time {
                let how = if time == 0 { Json::Null } else { json!(LOCAL) };
                let dump = self.dump(Place {
                    process: 0,
                    node,
                    group,
                    time,
                });
                call(group, node, DUMP, how, json!({ READ: dump }));
            }
        }
    }

    pub fn report(&self) -> Report {
        let mut checker = Box::<Dumps>::default();
        self.run(&mut checker, 0);
        checker.event(&Op {
            process: Process::NEMESIS,
            f: "kill".into(),
            ..Op::default()
        });
        self.run(&mut checker, 1);
        let of_run = (1..=INSTANCES)
            .flat_map(|process| (1..=self.groups).map(move |group| (process, group)));
        let unrelated = (self.groups + 1..=GROUPS)
            .flat_map(|group| [group, group + REPEATED_AFTER].map(|own| (INSTANCES, own)));
        for (process, group) in of_run.chain(unrelated) {
            let dump = |node, time| {
                value(&json!({ READ: self.dump(Place { process, node, group, time }) })).unwrap()
            };
            let position = Position {
                operations: 3,
                clock_steps: 0,
            };
            let requests = self.requests(group).filter(|_| group > self.groups);
            let dumps = if group > REPEATED_AFTER { 1 } else { 2 };
            let replay = Replay {
                operations: requests.map(|text| ("ADD".to_owned(), text)).collect(),
                group: format!("g{group}"),
                responses: vec![value(&json!(["OK"])).unwrap(); 3],
                dumps: Vec::from_iter((0..dumps).map(|time| (position, dump(0, time)))),
                of_other_nodes: Vec::from_iter((process == 3).then(|| dump(1, 1))),
                ..Replay::default()
            };
            let process = Process::Named("harness".into());
            checker.event(&Op {
                process,
                f: REFERENCE.into(),
                value: replay.into_value(),
                ..Op::default()
            });
        }
        checker.finish(&Budget::unlimited())
    }
}
