//! A small store that can misbehave in many ways.
//!
//! All nodes share one log of updates, and each applies the log to its own copy of the data. A node
//! also keeps an honest copy, and so knows whether it has *struck*: behaved differently from a
//! correct store.

use serde_json::{Value as Json, json};

use super::objects::{Objects, is_read};

pub const HONEST: &str = "honest";

/// The ways to misbehave. The second node is killed and restarted during each run.
pub const WAYS: [&str; 15] = [
    "hangs-at-once",
    "hangs-later",
    "read-only-after-restart",
    "one-node-read-only",
    "write-only",
    "answers-garbage",
    "answers-constants",
    "refuses-everything",
    "refuses-cas",
    "loses-the-tail",
    "loses-on-one-replica",
    "applies-twice",
    "crashes-once",
    "never-rejoins",
    DROPS_ONE,
];

/// It acknowledges one update without applying it. A number after a colon says which one.
pub const DROPS_ONE: &str = "drops-one-update";

/// How many updates or calls are served correctly by a store that misbehaves later.
pub const GOOD_START: usize = 20;

#[derive(PartialEq)]
pub enum Answer {
    Ok(Json),
    Declined,
    Unavailable,
    Hang,
    Crash,
}

pub struct Node {
    /// Counted from 0.
    number: usize,
    way: String,
    model: String,
    honest: Objects,
    shown: Objects,
    /// How much of the log is applied, and what it has recorded.
    applied: usize,
    starts: [usize; 2],
    has_crashed: bool,
    calls: usize,
    /// The updates so far that have changed the data, and the one of them to drop.
    pub changes: usize,
    dropped: Option<usize>,
    pub has_struck: bool,
}

impl Node {
    pub fn start(number: usize, way: &str, workload: &str, log: &mut Vec<Json>) -> Node {
        log.push(json!({ "started": number }));
        let workload = faultbench_workloads::workload_named(workload).unwrap();
        Node {
            number,
            way: way.to_owned(),
            model: (workload.build)().claim().model.to_owned(),
            honest: Objects::default(),
            shown: Objects::default(),
            applied: 0,
            starts: [0; 2],
            has_crashed: false,
            calls: 0,
            changes: 0,
            dropped: way.strip_prefix(DROPS_ONE).map(|it| {
                it.strip_prefix(':')
                    .map_or(GOOD_START, |it| it.parse().unwrap())
            }),
            has_struck: false,
        }
    }

    /// Whether it lacks an update that no later one has hidden.
    pub fn has_lost_data(&self) -> bool {
        self.shown.lasting() != self.honest.lasting()
    }

    pub fn follow(&mut self, log: &[Json]) {
        while let Some(entry) = log.get(self.applied) {
            match entry["started"].as_u64() {
                Some(node) => self.starts[node as usize] += 1,
                None if entry == "crashed" => self.has_crashed = true,
                None => drop(self.apply(entry)),
            }
            self.applied += 1;
        }
    }

    pub fn serve(&mut self, mut request: Json, log: &mut Vec<Json>) -> Answer {
        self.follow(log);
        self.calls += 1;
        if let Some(refusal) = self.refusal(&request) {
            log.extend((refusal == Answer::Crash).then(|| "crashed".into()));
            self.has_struck = true;
            return refusal;
        }
        request["node"] = self.number.into();
        let [honest, shown] = self.apply(&request);
        let shown = self.distorted(&request, shown);
        self.has_struck |= shown != honest;
        if !is_read(&request) {
            log.push(request);
            self.applied += 1;
        }
        shown.map_or(Answer::Declined, Answer::Ok)
    }

    fn refusal(&self, request: &Json) -> Option<Answer> {
        let (is_first, is_later) = (self.number == 0, self.calls > GOOD_START);
        let (has_restarted, reads) = (self.starts[1] > 1, is_read(request));
        Some(match &*self.way {
            "hangs-at-once" => Answer::Hang,
            "hangs-later" if is_first && is_later => Answer::Hang,
            "read-only-after-restart" if has_restarted && !reads => Answer::Unavailable,
            "one-node-read-only" if has_restarted && !is_first && !reads => Answer::Unavailable,
            "write-only" if reads => Answer::Unavailable,
            "refuses-everything" if request["f"] != "open" => Answer::Declined,
            "refuses-cas" if request["f"] == "cas" => Answer::Declined,
            "crashes-once" if is_first && is_later && !self.has_crashed => Answer::Crash,
            "never-rejoins" if has_restarted && !is_first => Answer::Unavailable,
            _ => return None,
        })
    }

    /// Applies a request to both copies. Returns the honest result and the one to show.
    fn apply(&mut self, request: &Json) -> [Option<Json>; 2] {
        let is_later = self.applied > GOOD_START;
        let is_foreign = self.number == 1 && request["node"] != 1;
        let times = match &*self.way {
            "answers-constants" if request["f"] != "open" => 0,
            "loses-the-tail" if is_later => 0,
            "loses-on-one-replica" if is_foreign && request["f"] != "open" => 0,
            // A queue may deliver twice. A second copy would also be what a repeated dequeue takes,
            // so that nothing is lost unless the queue happened to be long at the first repeat.
            "applies-twice" if is_later && request["f"] != "enqueue" => 2,
            _ => 1,
        };
        let honest = self.honest.apply(&self.model, request);
        // A queue may deliver twice.
        let stores = !is_read(request)
            && !matches!(request["f"].as_str(), Some("open" | "dequeue" | "drain"));
        let is_change = stores && honest.is_some();
        let times = if is_change && self.dropped == Some(self.changes) { 0 } else { times };
        self.changes += usize::from(is_change);
        let before = (times == 0).then(|| self.shown.clone());
        let shown = self.shown.apply(&self.model, request);
        if times == 2 {
            self.shown.apply(&self.model, request);
        }
        self.shown = before.unwrap_or_else(|| std::mem::take(&mut self.shown));
        // A later update may hide a single loss, so that has struck only once an answer shows it.
        self.has_struck |= self.dropped.is_none() && self.shown != self.honest;
        [honest, shown]
    }

    fn distorted(&self, request: &Json, result: Option<Json>) -> Option<Json> {
        let is_register = request["f"] == "read" && !request["key"].is_null();
        let has_result = is_read(request) || result.as_ref().is_some_and(|it| !it.is_null());
        match &*self.way {
            "answers-garbage" if has_result && self.calls.is_multiple_of(3) => {
                Some("garbage".into())
            }
            "answers-constants" if is_register && request["key"].is_string() => Some("7".into()),
            "answers-constants" if is_register || request["f"] == "echo" => Some(7.into()),
            _ => result,
        }
    }
}
