//! The stores that nodes may build on: `lin-kv`, `seq-kv`, `lww-kv` and `lin-tso`.
//!
//! The weaker stores deliberately return stale values whenever their consistency model allows it.

use std::collections::{BTreeMap, HashMap};

use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value as Json, json};

use super::protocol::{Address, KEY_DOES_NOT_EXIST, NOT_SUPPORTED, PRECONDITION_FAILED, Service};
use crate::seed::Seed;

/// A read from `seq-kv` may be stale by at most this many writes.
const STALE_WRITES_MAX: u64 = 31;
/// The chance that the `lww-kv` replicas synchronize a key before serving a request for it.
const MERGE_CHANCE: f64 = 0.25;

/// A value and the number of the write that stored it.
type Version = (u64, Json);

/// The state of all services. The stores are indexed by the JSON text of a request's `key`.
pub struct Services {
    rng: ChaCha8Rng,
    linearizable: HashMap<String, Json>,
    /// The recent versions of each key, oldest first.
    sequential: HashMap<String, Vec<Version>>,
    sequential_writes: u64,
    /// The newest write of `seq-kv` that each client has observed.
    observed: BTreeMap<Address, u64>,
    /// Each key's version on two replicas, and the Lamport clocks of the replicas.
    replicated: HashMap<String, [Option<Version>; 2]>,
    replica_clocks: [u64; 2],
    timestamps: std::ops::RangeFrom<u64>,
}

impl Services {
    pub fn new(seed: u64) -> Services {
        Services {
            rng: Seed(seed).stream("services", 0),
            linearizable: HashMap::new(),
            sequential: HashMap::new(),
            sequential_writes: 0,
            observed: BTreeMap::new(),
            replicated: HashMap::new(),
            replica_clocks: [0; 2],
            timestamps: 0..,
        }
    }

    pub fn serve(&mut self, service: Service, client: Address, request: &Json) -> Json {
        let key = request["key"].to_string();
        let mut reply = match service {
            Service::LinKv => {
                let (reply, written) = evaluate(request, self.linearizable.get(&key));
                self.linearizable.extend(written.map(|value| (key, value)));
                reply
            }
            Service::SeqKv => self.serve_sequential(key, client, request),
            Service::LwwKv => self.serve_replicated(key, request),
            Service::LinTso if request["type"] == "ts" => {
                json!({"type": "ts_ok", "ts": self.timestamps.next()})
            }
            Service::LinTso => error(NOT_SUPPORTED, "lin-tso supports only ts"),
        };
        reply["in_reply_to"] = request["msg_id"].clone();
        reply
    }

    /// A request that writes nothing may see a stale state, but each client's reads are monotonic.
    fn serve_sequential(&mut self, key: String, client: Address, request: &Json) -> Json {
        let versions = self.sequential.entry(key).or_default();
        let observed = self.observed.entry(client).or_default();
        let oldest = self.sequential_writes.saturating_sub(STALE_WRITES_MAX);
        *observed = self
            .rng
            .random_range(oldest.max(*observed)..=self.sequential_writes);
        let stale = versions
            .iter()
            .rfind(|(write, _)| write <= observed)
            .map(|(_, value)| value);
        let (reply, written) = evaluate(request, stale);
        if written.is_none() || written.as_ref() == stale {
            return reply;
        }
        let (reply, written) = evaluate(request, versions.last().map(|(_, value)| value));
        self.sequential_writes += 1;
        *observed = self.sequential_writes;
        versions.extend(written.map(|value| (*observed, value)));
        versions.drain(
            ..versions
                .partition_point(|(write, _)| *write <= oldest)
                .saturating_sub(1),
        );
        reply
    }

    fn serve_replicated(&mut self, key: String, request: &Json) -> Json {
        let versions = self.replicated.entry(key).or_default();
        let clocks = &mut self.replica_clocks;
        if self.rng.random_bool(MERGE_CHANCE) {
            let winner = versions
                .iter()
                .flatten()
                .max_by_key(|(write, _)| write)
                .cloned();
            *versions = [winner.clone(), winner];
            *clocks = [clocks[0].max(clocks[1]); 2];
        }
        let replica = self.rng.random_range(0..2);
        let (reply, written) =
            evaluate(request, versions[replica].as_ref().map(|(_, value)| value));
        if let Some(value) = written {
            clocks[replica] += 1;
            versions[replica] = Some((clocks[replica], value));
        }
        reply
    }
}

/// Applies a request to a key's current value. Returns the reply and the value to store.
fn evaluate(request: &Json, current: Option<&Json>) -> (Json, Option<Json>) {
    let swapped = || (json!({"type": "cas_ok"}), Some(request["to"].clone()));
    match (request["type"].as_str().unwrap_or_default(), current) {
        ("read", Some(value)) => (json!({"type": "read_ok", "value": value}), None),
        ("write", _) => (json!({"type": "write_ok"}), Some(request["value"].clone())),
        ("cas", None) if request["create_if_not_exists"] == true => swapped(),
        ("cas", Some(value)) if *value == request["from"] => swapped(),
        ("cas", Some(value)) => {
            let text = format!("current value {value} is not {}", request["from"]);
            (error(PRECONDITION_FAILED, &text), None)
        }
        ("read" | "cas", None) => (error(KEY_DOES_NOT_EXIST, "key does not exist"), None),
        _ => (
            error(
                NOT_SUPPORTED,
                "this service supports only read, write and cas",
            ),
            None,
        ),
    }
}

fn error(code: i64, text: &str) -> Json {
    json!({"type": "error", "code": code, "text": text})
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Client 1 writes the values 0 to 199. `reader` reads after each write, then 50 more times.
    fn reads(service: Service, reader: u64) -> Vec<Option<i64>> {
        let mut services = Services::new(1);
        let round = |n| {
            if n < 200 {
                services.serve(
                    service,
                    Address::Client(1),
                    &json!({"type": "write", "key": [1], "value": n}),
                );
            }
            services.serve(
                service,
                Address::Client(reader),
                &json!({"type": "read", "key": [1]}),
            )["value"]
                .as_i64()
        };
        (0..250).map(round).collect()
    }

    #[test]
    fn each_store_is_as_weak_as_its_model() {
        let fresh: Vec<_> = (0..250).map(|n| Some(n.min(199))).collect();
        assert_eq!(reads(Service::LinKv, 2), fresh);
        assert_eq!(reads(Service::SeqKv, 1), fresh);
        let stale = reads(Service::SeqKv, 2);
        assert!(stale != fresh && stale.is_sorted() && stale[249] == Some(199));
        let eventual = reads(Service::LwwKv, 1);
        assert!(!eventual.is_sorted());
        assert_eq!(eventual[230..], [eventual[249]; 20]);
    }

    #[test]
    fn cas_creates_a_key_only_on_request() {
        let mut services = Services::new(1);
        let codes = [(0, false), (0, true), (0, true), (1, false)].map(|(from, create)| {
            let cas = json!({"type": "cas", "key": 1, "from": from, "to": 1, "create_if_not_exists": create});
            services.serve(Service::LinKv, Address::SETUP, &cas)["code"].as_i64()
        });
        assert_eq!(codes, [Some(20), None, Some(22), None]);
    }
}
