//! The Tarantool driver. Each operation is a Lua script that runs as one transaction.
//!
//! Replication is synchronous: a write commits once a majority has it, and is rolled back on
//! timeout. Other transactions can see the write before it commits.

mod wire;

use faultbench_checkers::Value;
use faultbench_workloads::{Call, Outcome, Step, ints};
use futures_util::future::BoxFuture;
use serde_json::Value as Json;

use super::location::ClientLocation;
use super::outcomes::{declined, in_doubt, unavailable, unsupported};
use super::{Driver, Options};
use crate::plan::Setting;
use crate::runner::client::Client;
use crate::topology::node::NodeId;
use wire::{Problem, Wire};

/// Helper functions prepended to every script.
const FUNCTIONS: &str = include_str!("tarantool/functions.lua");

/// Keys reserved for the counter and for a dummy write. With `reads=confirmed`, each read also
/// writes to `MARK`, so that the read must wait for a majority.
const COUNTER: i64 = -1;
const MARK: i64 = -2;

/// Errors that guarantee that nothing was written: read-only server (7), log write failed (40),
/// still loading (116), rolled back after a quorum timeout (216, 217).
const NOTHING_WRITTEN: [u64; 5] = [7, 40, 116, 216, 217];

struct Tarantool {
    /// Whether a read waits until the data it returns has reached a majority.
    confirmed: bool,
}

pub fn driver(_setting: &Setting, options: &Options) -> Result<Box<dyn Driver>, String> {
    let confirmed = options
        .get("reads")
        .is_some_and(|chosen| chosen == "confirmed");
    Ok(Box::new(Tarantool { confirmed }))
}

impl Driver for Tarantool {
    /// Creates the run's space (Tarantool's term for a table) on the primary.
    fn prepare<'a>(&'a self, location: &'a ClientLocation) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            let create = format!(
                "box.schema.space.create('{}', {{ is_sync = true, if_not_exists = true }})\
                 :create_index('key', {{ parts = {{ 1, 'integer' }}, if_not_exists = true }}) \
                 return ''",
                location.access.prefix
            );
            let created = Wire::open(location, location.addresses[0])
                .await?
                .run(&create)
                .await;
            created
                .map(drop)
                .map_err(|(Problem::Error(_, why) | Problem::Lost(why))| why)
        })
    }

    fn connect(&self, location: ClientLocation) -> Box<dyn Client> {
        Box::new(Connection {
            location,
            confirmed: self.confirmed,
            open: None,
        })
    }
}

/// A client of the primary.
struct Connection {
    location: ClientLocation,
    confirmed: bool,
    open: Option<Wire>,
}

impl Client for Connection {
    fn contacted(&self) -> Option<NodeId> {
        Some(NodeId(0))
    }

    fn call<'a>(&'a mut self, call: &'a Call) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            let Some(expression) = expression(call) else {
                return unsupported(call);
            };
            let mut wire = match self.open.take() {
                Some(wire) => wire,
                None => match Wire::open(&self.location, self.location.addresses[0]).await {
                    Ok(wire) => wire,
                    Err(reason) => return unavailable(reason),
                },
            };
            let ran = wire.run(&self.transaction(call, &expression)).await;
            if !matches!(ran, Err(Problem::Lost(_))) {
                self.open = Some(wire);
            }
            match ran {
                Ok(answer) => parse_outcome(call, &answer),
                Err(Problem::Error(code, reason)) if NOTHING_WRITTEN.contains(&code) => {
                    unavailable(reason)
                }
                Err(Problem::Error(_, reason) | Problem::Lost(reason)) => in_doubt(call, reason),
            }
        })
    }
}

impl Connection {
    /// Builds a script that evaluates the expression in a transaction.
    fn transaction(&self, call: &Call, expression: &str) -> String {
        let mark = if call.is_read() && self.confirmed {
            format!("write({MARK}, 0)")
        } else {
            String::new()
        };
        let space = &self.location.access.prefix;
        format!(
            "local data = box.space.{space} {FUNCTIONS} box.begin() local answer = {expression} \
             {mark} box.commit() return require('json').encode(answer)"
        )
    }
}

/// Translates a call to a Lua expression. `None` if the call is unsupported.
fn expression(call: &Call) -> Option<String> {
    Some(match call {
        Call::Read { key } => format!("read({key})"),
        Call::Write { key, value } => format!("write({key}, {value})"),
        Call::Cas { key, old, new } => format!("compare_and_set({key}, {old}, {new})"),
        Call::Increment { by } => format!("add({COUNTER}, {by})"),
        Call::ReadCounter => format!("read({COUNTER})"),
        Call::Inc { key } => format!("add({key}, 1)"),
        Call::Add { element } | Call::Broadcast { element } => format!("write({element}, 0)"),
        Call::ReadSet => "keys()".to_owned(),
        Call::Txn { ops } => {
            let steps = ops.iter().map(|step| {
                Some(match step {
                    Step::Read { key } | Step::ReadRegister { key } => format!("read({key})"),
                    Step::Write { key, value } => format!("write({key}, {value})"),
                    Step::Append { key, element } => format!("append({key}, {element})"),
                    Step::Delete { .. } | Step::Scan { .. } => return None,
                })
            });
            format!("{{{}}}", steps.collect::<Option<Vec<_>>>()?.join(", "))
        }
        _ => return None,
    })
}

fn parse_outcome(call: &Call, answer: &str) -> Outcome {
    let answer = match serde_json::from_str::<Json>(answer) {
        Ok(json) if holds_only_numbers(&json) || !call.is_read() => json,
        _ => return Outcome::Malformed(format!("the server answered {answer:?}")),
    };
    let number = || answer.as_i64();
    let value = match call {
        Call::Cas { .. } if answer == false => return declined("the register holds another value"),
        Call::Read { .. } => Some(number().map_or(Value::Nil, Value::Int)),
        Call::ReadCounter => Some(Value::Int(number().unwrap_or(0))),
        Call::ReadSet => Some(ints(&numbers(&answer))),
        Call::Txn { ops } => {
            let found: Vec<_> = ops
                .iter()
                .enumerate()
                .map(|(n, step)| step.is_read().then(|| numbers(&answer[n])))
                .collect();
            call.txn_value(found.iter().map(Option::as_deref))
        }
        _ => None,
    };
    Outcome::Ok(value)
}

fn holds_only_numbers(answer: &Json) -> bool {
    match answer {
        Json::Array(all) => all.iter().all(holds_only_numbers),
        Json::Number(number) => number.is_i64(),
        Json::Null | Json::Bool(_) => true,
        Json::Object(table) => table.is_empty(),
        Json::String(_) => false,
    }
}

/// Converts a JSON array or a single number to a list.
fn numbers(answer: &Json) -> Vec<i64> {
    match answer {
        Json::Array(all) => all.iter().filter_map(Json::as_i64).collect(),
        one => one.as_i64().into_iter().collect(),
    }
}
