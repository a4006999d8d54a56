//! A small Maelstrom node for every workload. The test binary runs it when given [`FLAG`].
//!
//! The argument after the flag names either a service that holds the state, or a behavior.

use std::collections::{BTreeMap, VecDeque};
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant, SystemTime};

use serde_json::{Value, json};

pub const FLAG: &str = "--maelstrom-node";

const GOSSIP_EVERY: Duration = Duration::from_millis(700);

struct Node {
    mode: String,
    id: Value,
    started_us: u64,
    peers: Vec<Value>,
    inbox: Receiver<Value>,
    /// Requests that arrived during a call to a service.
    deferred: VecDeque<Value>,
    /// The elements of a set or the deltas of a counter, keyed by the request that added them.
    updates: BTreeMap<String, Value>,
}

pub fn serve(mode: String) -> ! {
    let (sender, inbox) = channel();
    std::thread::spawn(move || {
        for line in std::io::stdin().lines() {
            sender
                .send(serde_json::from_str(&line.unwrap()).unwrap())
                .unwrap();
        }
        std::process::exit(0);
    });
    if mode == "alarm" {
        nix::unistd::alarm::set(3600);
    }
    if mode == "counter" {
        // Start the history near 1.4e9 ns, which must not be mistaken for Unix time in seconds.
        std::thread::sleep(Duration::from_millis(1400));
    }
    let saved = std::fs::read("updates").map(|bytes| serde_json::from_slice(&bytes).unwrap());
    let mut node = Node {
        mode,
        id: Value::Null,
        started_us: SystemTime::UNIX_EPOCH.elapsed().unwrap().as_micros() as u64,
        peers: Vec::new(),
        inbox,
        deferred: VecDeque::new(),
        updates: saved.unwrap_or_default(),
    };
    let mut gossip_at = Instant::now() + GOSSIP_EVERY;
    loop {
        if let Some(message) = node.receive(gossip_at) {
            if node.mode == "logs" {
                eprintln!("got {}", message["body"]["type"]);
            }
            node.handle(&message);
        } else {
            gossip_at = Instant::now() + GOSSIP_EVERY;
            if node.mode != "no-retry" && !node.updates.is_empty() {
                node.gossip();
            }
        }
    }
}

impl Node {
    fn receive(&mut self, until: Instant) -> Option<Value> {
        if self.mode == "spin" {
            return std::iter::repeat_with(|| self.inbox.try_recv()).find_map(Result::ok);
        }
        self.deferred
            .pop_front()
            .or_else(|| self.inbox.recv_timeout(until - Instant::now()).ok())
    }

    fn send(&self, dest: &Value, body: Value) {
        println!("{}", json!({"src": self.id, "dest": dest, "body": body}));
    }

    fn gossip(&self) {
        for peer in &self.peers {
            // In `skip-n0` mode, no gossip is sent to n0.
            if *peer != self.id && (self.mode != "skip-n0" || peer != "n0") {
                self.send(peer, json!({"type": "gossip", "updates": self.updates}));
            }
        }
    }

    fn call(&mut self, service: &str, body: Value) -> Value {
        self.send(&service.into(), body);
        loop {
            let message = self.inbox.recv().unwrap();
            if message["src"] == service {
                return message["body"].clone();
            }
            self.deferred.push_back(message);
        }
    }

    /// Changes a state that is stored under one key of `lin-kv`.
    fn transact(&mut self, change: impl Fn(&mut Value) -> Value) -> Value {
        loop {
            let old = self.call("lin-kv", json!({"type": "read", "key": 0}))["value"].take();
            let mut new = old.clone();
            let reply = change(&mut new);
            let store = match self.mode.as_str() {
                "no-cas" => json!({"type": "write", "key": 0, "value": new}),
                _ => {
                    json!({"type": "cas", "key": 0, "from": old, "to": new, "create_if_not_exists": true})
                }
            };
            if self.call("lin-kv", store)["type"] != "error" {
                return reply;
            }
        }
    }

    fn handle(&mut self, message: &Value) {
        let body = &message["body"];
        let kind = body["type"].as_str().unwrap();
        let mut reply = match (kind, self.mode.clone().as_str()) {
            ("init", _) => {
                self.id = body["node_id"].clone();
                self.peers = body["node_ids"].as_array().unwrap().clone();
                json!({})
            }
            ("gossip", _) => {
                return self
                    .updates
                    .extend(body["updates"].as_object().unwrap().clone());
            }
            ("echo", "constant") => json!({"echo": "hello"}),
            ("echo", "malformed") => json!({"text": body["echo"]}),
            ("echo", "panic") => panic!("<no echo today>"),
            ("echo", "waits") => {
                wait_in_six_ways();
                json!({"echo": body["echo"]})
            }
            ("echo", _) => json!({"echo": body["echo"]}),
            ("generate", "constant") => json!({"id": [self.id, 1]}),
            ("generate", "clock") => {
                self.updates.insert(message["id"].to_string(), Value::Null);
                json!({"id": [self.started_us / 1000, self.updates.len()]})
            }
            ("generate", _) => json!({"id": self.call("lin-tso", json!({"type": "ts"}))["ts"]}),
            ("broadcast" | "add", mode) => {
                let value = ["message", "element", "delta"]
                    .iter()
                    .find_map(|name| body.get(name));
                self.updates
                    .insert(message["id"].to_string(), value.unwrap().clone());
                match mode {
                    "no-retry" => self.gossip(),
                    "durable" => {
                        std::fs::write("updates", json!(self.updates).to_string()).unwrap()
                    }
                    _ => {}
                }
                json!({})
            }
            (_, service @ ("lin-kv" | "seq-kv" | "lww-kv")) => self.call(service, body.clone()),
            ("read", "counter") => {
                json!({"value": self.updates.values().filter_map(Value::as_i64).sum::<i64>()})
            }
            ("read", "constant") => json!({"value": 1000}),
            ("read", _) => {
                let elements = Vec::from_iter(self.updates.values());
                json!({"messages": elements, "value": elements})
            }
            ("txn" | "send" | "poll", _) => self.transact(|state| apply(state, body)),
            ("list_committed_offsets", "wrong-commits") => json!({"offsets": {"0": 1000}}),
            ("list_committed_offsets", _) => json!({"offsets": {}}),
            _ => json!({}),
        };
        if reply["type"].is_null() {
            reply["type"] = format!("{kind}_ok").into();
        }
        reply["in_reply_to"] = body["msg_id"].clone();
        self.send(&message["src"], reply);
    }
}

fn apply(state: &mut Value, request: &Value) -> Value {
    let items = |list: &Value| list.as_array().cloned().unwrap_or_default();
    let append =
        |list: &mut Value, item: &Value| *list = [items(list), vec![item.clone()]].concat().into();
    if let Some(key) = request["key"].as_str() {
        append(&mut state[key], &request["msg"]);
        return json!({"offset": items(&state[key]).len() - 1});
    }
    if let Some(offsets) = request["offsets"].as_object() {
        let logs = offsets.iter().map(|(key, first)| {
            let pairs = items(&state[key]).into_iter().enumerate();
            (
                key,
                Vec::from_iter(pairs.skip(first.as_u64().unwrap() as usize)),
            )
        });
        return json!({"msgs": BTreeMap::from_iter(logs)});
    }
    let mut steps = items(&request["txn"]);
    for step in &mut steps {
        let value = &mut state[step[1].to_string()];
        match step[0].as_str().unwrap() {
            "r" => step[2] = value.clone(),
            "w" => *value = step[2].clone(),
            _ => append(value, &step[2]),
        }
    }
    json!({"txn": steps})
}

/// Waits 100 ms with each mechanism. Panics if either clock shows that less time has passed.
fn wait_in_six_ways() {
    use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent};
    use nix::sys::select::{FdSet, select};
    use nix::sys::time::TimeVal;
    use std::os::fd::AsFd;

    const WAIT: Duration = Duration::from_millis(100);
    let waits: [fn(); 6] = [
        || std::thread::sleep(WAIT),
        || {
            std::thread::spawn(|| std::thread::park_timeout(WAIT))
                .join()
                .unwrap()
        },
        || {
            // The child's exit interrupts the wait. The wait must still end at its deadline.
            let mut child = std::process::Command::new("sleep")
                .arg("0.05")
                .spawn()
                .unwrap();
            assert_eq!(nix::poll::poll(&mut [], 100_u8), Ok(0));
            assert!(child.wait().unwrap().success());
        },
        || assert_eq!(nix::poll::ppoll(&mut [], Some(WAIT.into()), None), Ok(0)),
        || {
            let epoll = Epoll::new(EpollCreateFlags::empty()).unwrap();
            assert_eq!(epoll.wait(&mut [EpollEvent::empty()], 100_u8), Ok(0));
        },
        || {
            let (reader, _writer) = std::io::pipe().unwrap();
            let (mut readable, mut left) = (FdSet::new(), TimeVal::new(0, 100_000));
            readable.insert(reader.as_fd());
            assert_eq!(select(None, &mut readable, None, None, &mut left), Ok(0));
            assert!(!readable.contains(reader.as_fd()) && left == TimeVal::new(0, 0));
        },
    ];
    for (n, wait) in waits.iter().enumerate() {
        let (monotonic, wall) = (Instant::now(), SystemTime::now());
        wait();
        let passed = [monotonic.elapsed(), wall.elapsed().unwrap()];
        assert!(
            passed.iter().all(|passed| *passed >= WAIT),
            "wait {n}: {passed:?}"
        );
    }
}
