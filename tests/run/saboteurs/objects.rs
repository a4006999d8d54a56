//! The data types of all workloads, with requests in the format of the client protocol.

use std::collections::BTreeMap;

use faultbench_checkers::expiring;
use serde_json::{Value as Json, json};

#[derive(Clone, Default, PartialEq)]
pub struct Objects(BTreeMap<String, Json>);

pub fn is_read(request: &Json) -> bool {
    match request["f"].as_str().unwrap() {
        "txn" => items(&request["value"])
            .iter()
            .all(|step| step[0] == "r" || step[0] == "scan"),
        f => [
            "read", "scan", "watch", "poll", "inspect", "breaker", "echo",
        ]
        .contains(&f),
    }
}

pub fn items(list: &Json) -> Vec<Json> {
    list.as_array().cloned().unwrap_or_default()
}

fn push(list: &mut Json, item: &Json) -> usize {
    let all = [items(list), vec![item.clone()]].concat();
    let length = all.len();
    *list = all.into();
    length
}

fn add(number: &mut Json, by: i64) -> Json {
    *number = (number.as_i64().unwrap_or(0) + by).into();
    number.clone()
}

/// The items of a list from a position on, as `[position, item]` pairs.
fn since(list: &Json, first: &Json) -> Json {
    let pairs = items(list).into_iter().enumerate();
    json!(Vec::from_iter(pairs.skip(first.as_u64().unwrap() as usize)))
}

impl Objects {
    fn at(&mut self, key: &Json) -> &mut Json {
        self.0.entry(key.to_string()).or_default()
    }

    /// The objects without the keys that expire.
    pub fn lasting(&self) -> Vec<(&String, &Json)> {
        let expires = |it: &Json| it[0].is_string() && it[1].is_u64();
        self.0.iter().filter(|(_, it)| !expires(it)).collect()
    }

    /// Returns the result, or `None` if the request is declined. `model` names the checker.
    pub fn apply(&mut self, model: &str, request: &Json) -> Option<Json> {
        let result = match model {
            expiring::NAME => self.change_string(request),
            _ => self.change(model, request),
        };
        self.0.retain(|_, object| !object.is_null());
        result
    }

    fn change(&mut self, model: &str, request: &Json) -> Option<Json> {
        let (value, client) = (&request["value"], &request["client"]);
        let object = self.at(&request["key"]);
        match (request["f"].as_str().unwrap(), model) {
            ("read", "counter-bounds") => return Some(object.as_i64().unwrap_or(0).into()),
            ("read", "set") => return Some(items(object).into()),
            ("read", _) => return Some(object.clone()),
            ("write", "watch") | ("send", _) => return Some((push(object, value) - 1).into()),
            ("watch", _) => return Some(since(object, &request["next"])),
            ("write", _) => *object = value.clone(),
            ("cas", _) if *object == value[0] => *object = value[1].clone(),
            ("add" | "broadcast", "set") if items(object).contains(value) => {}
            ("add" | "broadcast", "set") | ("enqueue", _) => drop(push(object, value)),
            ("add" | "inc" | "pay", _) => drop(add(object, value.as_i64().unwrap_or(1))),
            ("generate", _) => return Some(add(object, 1)),
            ("dequeue", _) => {
                let queue = object.as_array_mut().filter(|queue| !queue.is_empty());
                return Some(queue.map_or(Json::Null, |queue| queue.remove(0)));
            }
            ("drain", _) => return Some(items(&object.take()).into()),
            ("acquire", _) if object.is_null() => *object = client.clone(),
            ("release", _) if object == client => *object = Json::Null,
            ("open", _) => {
                let accounts = 0..value["accounts"].as_i64().unwrap();
                let balance = |account: i64| (account.to_string(), value["balance"].clone());
                *object = accounts.map(balance).collect();
            }
            ("transfer", _) => {
                let [from, to] = ["from", "to"].map(|side| value[side].to_string());
                let amount = value["amount"].as_i64().unwrap();
                object[&from].as_i64().filter(|funds| *funds >= amount)?;
                add(&mut object[from], -amount);
                add(&mut object[to], amount);
            }
            ("txn", _) => return Some(items(value).iter().map(|it| self.step(it)).collect()),
            ("poll", _) => {
                let offsets = value.as_object().unwrap().iter();
                let log =
                    |(key, first): (&String, _)| (key.clone(), since(self.at(&json!(key)), first));
                return Some(offsets.map(log).collect());
            }
            ("inspect", _) => return Some(json!(["n1", 1])),
            ("breaker", _) => return Some(json!({"rest_ms": 1000, "states": [["closed", 0]]})),
            ("echo", _) => return Some(value.clone()),
            ("cas" | "acquire" | "release", _) => return None,
            (f, _) => panic!("teach the saboteur the function `{f}`"),
        }
        Some(Json::Null)
    }

    /// A key holds `[value, deadline]`. Each request has its node's time.
    fn change_string(&mut self, request: &Json) -> Option<Json> {
        let (value, now_ms) = (&request["value"], request["now_ms"].as_u64().unwrap());
        let is_alive = |it: &&Json| it[1].as_u64().is_none_or(|deadline| now_ms < deadline);
        let key = request["key"].as_str().unwrap_or_default();
        let held = json!(self.0.get(key).filter(is_alive).map(|it| &it[0]));
        let new = match request["f"].as_str().unwrap() {
            "read" => return Some(held),
            "scan" => {
                let [from, to] = [0, 1].map(|end| value[end].as_str().unwrap().to_owned());
                let rows = self.0.range(from..to).filter(|(_, it)| is_alive(it));
                return Some(rows.map(|(key, it)| json!([key, it[0]])).collect());
            }
            "delete" => Json::Null,
            "write" => json!([value]),
            "cas" => (held == value[0]).then(|| json!([value[1]]))?,
            "put-if-absent" => held.is_null().then(|| json!([value]))?,
            "put-with-ttl" => json!([value[0], now_ms + 1000 * value[1].as_u64().unwrap()]),
            f => panic!("teach the saboteur the function `{f}`"),
        };
        self.0.insert(key.to_owned(), new);
        Some(Json::Null)
    }

    fn step(&mut self, step: &Json) -> Json {
        let object = self.at(&step[1]);
        match step[0].as_str().unwrap() {
            "r" => return json!(["r", step[1], object]),
            "scan" => {
                let [from, to] = [0, 1].map(|end| step[1][end].as_i64().unwrap());
                let rows = (from..to).map(|key| json!([key, self.at(&json!(key))]));
                let rows = Vec::from_iter(rows.filter(|row| !row[1].is_null()));
                return json!(["scan", step[1], rows]);
            }
            "delete" => *object = Json::Null,
            "w" => *object = step[2].clone(),
            "append" => drop(push(object, &step[2])),
            f => panic!("teach the saboteur the step `{f}`"),
        }
        step.clone()
    }
}
