//! The saboteur as a simulated store. A simulation stays on one thread, and so does its log.

use std::cell::RefCell;
use std::io;
use std::sync::{Arc, Mutex};

use faultbench::{Judged, Limits};
use faultbench_stores::StoreKind;
use faultbench_stores::protocol::{
    Condition, MicroOp, MicroValue, Op, Reply, Role, Status, StringOp, Token, Value,
};
use faultbench_stores::store::{Clock, Config, Disk, NoChoice, Owner, Store, World};
use serde_json::{Value as Json, json};

use super::objects::items;
use super::store::{Answer, Node};
use super::{Cell, Ran};
use crate::own_store::{Asked, NoBug};

thread_local! {
    /// The cell that is being simulated, its log, and whether a node has struck.
    static RUN: RefCell<Option<(Cell, Vec<Json>, bool)>> = const { RefCell::new(None) };
}

/// Also returns a node that has applied the whole log.
pub fn run(cell: Cell, options: &[&str], seed: u64) -> (Ran, Node) {
    RUN.set(Some((cell, Vec::new(), false)));
    let plan = faultbench::cli::simulated_plan(options, seed).unwrap();
    let store = StoreKind::of::<Simulated>("saboteur");
    let results = Judged::of_store(&store, plan, Limits::default())
        .unwrap()
        .results;
    let (_, mut log, has_struck) = RUN.take().unwrap();
    let mut node = Node::start(0, cell.way, cell.workload, &mut log);
    node.follow(&log);
    let ran = Ran {
        code: results.verdict.exit_code.into(),
        output: results.sentence,
        has_struck,
    };
    (ran, node)
}

#[derive(Clone)]
struct Simulated {
    id: u64,
    node: Arc<Mutex<Node>>,
    owner: Owner,
    clock: Arc<dyn Clock>,
}

impl Store for Simulated {
    const HAS_LEADER: bool = true;

    type Bug = NoBug;
    type Tuning = NoChoice;
    type Storage = ();
    type Message = Asked;

    fn open<D: Disk>(_: &Config<NoBug, NoChoice>, _: &D) -> io::Result<()> {
        Ok(())
    }

    async fn start(
        config: Config<NoBug, NoChoice>,
        (): (),
        world: World<Asked>,
    ) -> io::Result<Self> {
        let node = RUN.with_borrow_mut(|run| {
            let (cell, log, _) = run.as_mut().unwrap();
            Node::start(config.id as usize - 1, cell.way, cell.workload, log)
        });
        Ok(Simulated {
            id: config.id,
            node: Arc::new(Mutex::new(node)),
            owner: world.owner,
            clock: world.clock,
        })
    }

    async fn execute(&self, op: Op, _: &mut Token) -> Reply {
        if op == Op::Status {
            return Reply::Ok(Value::Status(self.status()));
        }
        let answer = RUN.with_borrow_mut(|run| {
            let (cell, log, has_struck) = run.as_mut().unwrap();
            let mut node = self.node.lock().unwrap();
            let mut request = request(&op, cell.workload);
            request["now_ms"] = (self.clock.wall_ns() / 1_000_000).into();
            let answer = node.serve(request, log);
            *has_struck |= node.has_struck;
            answer
        });
        match answer {
            // A transaction without steps fits no call.
            Answer::Ok(result) => Reply::Ok(value(&op, &result).unwrap_or(Value::Txn(Vec::new()))),
            Answer::Declined => Reply::Declined("no".to_owned()),
            Answer::Unavailable => Reply::Unavailable("unavailable".to_owned()),
            Answer::Crash => {
                self.owner.fail("panic: planted".to_owned());
                std::future::pending().await
            }
            Answer::Hang => std::future::pending().await,
        }
    }

    async fn answer(&self, _: Asked) -> Reply {
        unreachable!("the nodes send no messages")
    }
}

impl Simulated {
    fn status(&self) -> Status {
        Status {
            id: self.id,
            role: if self.id == 1 { Role::Leader } else { Role::Follower },
            term: 1,
            leader: Some(1),
            last_applied: 0,
            wall_ns: 0,
            caught_up: true,
            breaker: None,
        }
    }
}

fn request(op: &Op, workload: &str) -> Json {
    let step = |step: &MicroOp| match *step {
        MicroOp::Read { key } | MicroOp::ReadList { key } => json!(["r", key, null]),
        MicroOp::Write { key, value } => json!(["w", key, value]),
        MicroOp::Append { key, value } => json!(["append", key, value]),
        MicroOp::Delete { key } => json!(["delete", key, null]),
        MicroOp::Scan { from, to } => json!(["scan", [from, to], null]),
    };
    let (f, key, value) = match op {
        Op::Read { key } => ("read", Some(key), Json::Null),
        Op::Write { key, value } => ("write", Some(key), json!(value)),
        Op::Cas { key, old, new } => ("cas", Some(key), json!([old, new])),
        Op::Add { key, .. } if workload == "unique-ids" => ("generate", Some(key), Json::Null),
        Op::Add { key, amount } => ("add", Some(key), json!(amount)),
        Op::SetAdd { element, .. } => ("add", None, json!(element)),
        Op::SetRead { .. } | Op::ReadAccounts => ("read", None, Json::Null),
        Op::Txn { ops } => ("txn", None, ops.iter().map(step).collect()),
        Op::OpenAccounts { accounts } => (
            "open",
            None,
            json!({"accounts": accounts.len(), "balance": accounts[0].1}),
        ),
        Op::Transfer { from, to, amount } => (
            "transfer",
            None,
            json!({"from": from, "to": to, "amount": amount}),
        ),
        Op::Strings { op } => return string_request(op),
        other => panic!("teach the saboteur {other:?}"),
    };
    json!({"f": f, "key": key, "value": value})
}

fn string_request(op: &StringOp) -> Json {
    let (f, key, value) = match op {
        StringOp::Get(key) => ("read", key, Json::Null),
        StringOp::Delete(key) => ("delete", key, Json::Null),
        StringOp::Scan(from, to) => ("scan", from, json!([from, to])),
        StringOp::Put {
            key,
            value,
            ttl_s,
            only_if,
        } => match (ttl_s, only_if) {
            (Some(ttl_s), _) => ("put-with-ttl", key, json!([value, ttl_s])),
            (_, Some(Condition::Absent)) => ("put-if-absent", key, json!(value)),
            (_, Some(Condition::Holds(old))) => ("cas", key, json!([old, value])),
            (None, None) => ("write", key, json!(value)),
        },
    };
    json!({"f": f, "key": key, "value": value})
}

/// `None` if the result is garbage.
fn value(op: &Op, result: &Json) -> Option<Value> {
    let numbers = |list: &Json| Vec::from_iter(items(list).iter().filter_map(Json::as_i64));
    let step = |(step, done): (&MicroOp, Json)| match step {
        MicroOp::Read { .. } => MicroValue::Register(done[2].as_i64()),
        MicroOp::ReadList { .. } => MicroValue::List(numbers(&done[2])),
        MicroOp::Scan { .. } => {
            MicroValue::List(items(&done[2]).iter().flat_map(numbers).collect())
        }
        MicroOp::Write { .. } | MicroOp::Append { .. } | MicroOp::Delete { .. } => MicroValue::Done,
    };
    Some(match op {
        Op::Strings {
            op: StringOp::Get(key),
        } => Value::Strings(Vec::from_iter(
            result.as_str().map(|it| (key.clone(), it.to_owned())),
        )),
        Op::Strings {
            op: StringOp::Scan(..),
        } => Value::Strings(serde_json::from_value(result.clone()).ok()?),
        _ if result.is_string() => return None,
        Op::Read { .. } | Op::Add { .. } => Value::Register(result.as_i64()),
        Op::SetRead { .. } => Value::Set(numbers(result)),
        Op::Txn { ops } => Value::Txn(ops.iter().zip(items(result)).map(step).collect()),
        Op::ReadAccounts => {
            let accounts = result.as_object()?.iter();
            let balance =
                |(account, funds): (&String, &Json)| account.parse().ok().zip(funds.as_i64());
            Value::Accounts(accounts.map(balance).collect::<Option<_>>()?)
        }
        _ => Value::Done,
    })
}
