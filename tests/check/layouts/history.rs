//! Draws small concurrent histories of a register, a key-value store, a queue or a counter. About
//! half have a wrong answer.

use std::collections::{BTreeMap, VecDeque};

use rand::RngExt;
use rand::seq::IndexedRandom;
use serde_json::{Value, json};

pub type Random = rand_chacha::ChaCha8Rng;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    Ok,
    Fail,
    Info,
    /// The call never returned.
    Pending,
}

#[derive(Debug, Clone)]
pub struct Call {
    pub client: usize,
    pub f: &'static str,
    pub key: Value,
    pub old: Value,
    pub value: Value,
    pub result: Value,
    pub outcome: Outcome,
    pub start: i64,
    pub end: i64,
}

impl Call {
    pub fn reads(&self) -> bool {
        matches!(self.f, "read" | "get" | "dequeue")
    }
}

#[derive(Clone)]
pub struct History {
    pub model: &'static str,
    pub calls: Vec<Call>,
}

#[derive(Default)]
struct Object {
    value: Value,
    queue: VecDeque<Value>,
}

impl Object {
    /// Applies a call. Returns false if it is declined.
    fn apply(&mut self, call: &mut Call, is_counter: bool) -> bool {
        let sum = self.value.as_i64().unwrap_or(0);
        match call.f {
            "read" if is_counter => call.result = json!(sum),
            "read" | "get" => call.result = self.value.clone(),
            "dequeue" => call.result = self.queue.pop_front().unwrap_or_default(),
            "enqueue" => self.queue.push_back(call.value.clone()),
            "add" => self.value = json!(sum + call.value.as_i64().unwrap()),
            "cas" if self.value != call.old => return false,
            _ => self.value = call.value.clone(),
        }
        true
    }
}

/// `outcomes` are those that the layout can express, besides success.
pub fn draw(random: &mut Random, outcomes: &[Outcome]) -> History {
    let models: [(&str, &[&'static str]); 4] = [
        ("cas-register", &["write", "read", "read", "cas"]),
        ("kv", &["put", "get"]),
        ("queue", &["enqueue", "dequeue"]),
        ("counter", &["add", "read"]),
    ];
    let (model, functions) = *models.choose(random).unwrap();
    let keys = [
        vec![Value::Null],
        vec![json!("x"), json!("y")],
        vec![json!(1), json!(2)],
    ];
    let keys = keys.choose(random).unwrap();
    let is_text = model != "counter" && random.random_bool(0.5);
    let value = |n: usize| if is_text { json!(format!("v{n}")) } else { json!(n) };
    // In a long history, every function but the first comes after a thousand events.
    let early = if model != "queue" && random.random_bool(0.004) { 510 } else { 1 };
    let mut objects: BTreeMap<String, Object> = BTreeMap::new();
    let mut clients: Vec<(usize, i64)> = (0..3).map(|client| (client, 0)).collect();
    let mut calls: Vec<Call> = Vec::new();
    let count: usize = early + random.random_range(3..14);
    for n in 0..count {
        // The call takes effect at `now`. The last digit of each time is unique nearby.
        let now = 1000 * (n as i64 + 2);
        let free: Vec<usize> = (0..3).filter(|at| clients[*at].1 < now - 500).collect();
        let slot = *free.choose(random).unwrap();
        let is_plain = n < early || n + 1 == count;
        let f = match n {
            _ if n < early => functions[0],
            _ if is_plain => functions[1],
            _ => functions.choose(random).unwrap(),
        };
        let mut call = Call {
            client: clients[slot].0,
            f,
            key: keys.choose(random).unwrap().clone(),
            old: if f == "cas" {
                value(random.random_range(n.saturating_sub(3)..n) + 1)
            } else {
                Value::Null
            },
            value: Value::Null,
            result: Value::Null,
            outcome: Outcome::Ok,
            start: now - 250,
            end: now + if is_plain { 125 } else { *[125, 125, 1375].choose(random).unwrap() },
        };
        if !call.reads() {
            call.value = value(n + 1);
        }
        if !is_plain && random.random_bool(0.25) {
            call.outcome = *outcomes.choose(random).unwrap_or(&Outcome::Ok);
        }
        let takes_effect = match call.outcome {
            Outcome::Ok => true,
            Outcome::Fail => random.random_bool(0.1),
            Outcome::Info | Outcome::Pending => random.random_bool(0.5),
        };
        let object = objects.entry(call.key.to_string()).or_default();
        if takes_effect
            && !object.apply(&mut call, model == "counter")
            && call.outcome == Outcome::Ok
        {
            call.outcome = *[Outcome::Fail, Outcome::Info]
                .iter()
                .find(|it| outcomes.contains(it))
                .unwrap_or(&Outcome::Pending);
        }
        if call.outcome != Outcome::Ok {
            call.result = Value::Null;
        }
        let has_crashed = matches!(call.outcome, Outcome::Info | Outcome::Pending);
        clients[slot] = (call.client + 3 * usize::from(has_crashed), call.end);
        calls.push(call);
    }
    let reads: Vec<usize> = (0..count)
        .filter(|at| calls[*at].reads() && calls[*at].outcome == Outcome::Ok)
        .collect();
    if random.random_bool(0.6) {
        let wrong = value(random.random_range(1..count + 2));
        let is_lost = model != "counter" && random.random_bool(0.3);
        calls[*reads.choose(random).unwrap()].result = if is_lost { Value::Null } else { wrong };
    }
    History { model, calls }
}

impl History {
    /// The history in faultbench's own format.
    pub fn standard(&self) -> String {
        let mut events = Vec::new();
        for call in &self.calls {
            let argument =
                if call.f == "cas" { json!([call.old, call.value]) } else { call.value.clone() };
            let event = |time: i64, kind: &str, value: &Value| {
                let mut event =
                    json!({"type": kind, "process": call.client, "f": call.f, "value": value});
                if !call.key.is_null() {
                    event["key"] = call.key.clone();
                }
                (time, format!("{event}\n"))
            };
            events.push(event(call.start, "invoke", &argument));
            events.extend(match call.outcome {
                Outcome::Ok if call.reads() => Some(event(call.end, "ok", &call.result)),
                Outcome::Ok => Some(event(call.end, "ok", &argument)),
                Outcome::Fail => Some(event(call.end, "fail", &argument)),
                Outcome::Info => Some(event(call.end, "info", &argument)),
                Outcome::Pending => None,
            });
        }
        events.sort();
        events.into_iter().map(|(_, line)| line).collect()
    }
}
