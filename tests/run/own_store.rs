//! Simulates a custom store with the standard workloads, faults and checkers. This is the example
//! in `docs/guide/deterministic-runs.md`.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use crate::trials::{Outcome, Test, tests};
use faultbench::analysis::Limits;
use faultbench::simulation::judged::Judged;
use faultbench::verdict::Exit;
use faultbench_stores::StoreKind;
use faultbench_stores::protocol::{Op, Reply, Role, Status, Token, Value};
use faultbench_stores::store::{
    Bug, BugKind, CallError, Clock, Config, Disk, Message, NoChoice, Peers, Records, Store, Syncs,
    World,
};
use serde::{Deserialize, Serialize};
use tokio::sync::Mutex;

pub const TESTS: &[Test] = tests![custom_store_can_be_simulated,];

/// The node that holds all registers. The other nodes forward requests to it.
const KEEPER: u64 = 1;

/// A `HASTY` node acknowledges a write before the write is durable.
#[derive(Clone)]
struct Node<const HASTY: bool> {
    id: u64,
    clock: Arc<dyn Clock>,
    peers: Peers<Asked>,
    records: Records<i64, i64>,
    registers: Arc<Mutex<BTreeMap<i64, i64>>>,
}

/// A client request forwarded between nodes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Asked(Op);

impl Message for Asked {
    type Reply = Reply;
}

/// This store has no planted bugs.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum NoBug {}

impl Bug for NoBug {
    const ALL: &'static [BugKind] = &[];
}

impl<const HASTY: bool> Store for Node<HASTY> {
    const HAS_LEADER: bool = true;

    type Bug = NoBug;
    type Tuning = NoChoice;
    type Storage = Records<i64, i64>;
    type Message = Asked;

    fn open<D: Disk>(_: &Config<NoBug, NoChoice>, disk: &D) -> io::Result<Records<i64, i64>> {
        Records::open(disk, Syncs::new(false))
    }

    async fn start(
        config: Config<NoBug, NoChoice>,
        records: Records<i64, i64>,
        world: World<Asked>,
    ) -> io::Result<Self> {
        let registers = records.all()?.into_iter().collect();
        Ok(Node {
            id: config.id,
            clock: world.clock,
            peers: world.peers,
            records,
            registers: Arc::new(Mutex::new(registers)),
        })
    }

    async fn execute(&self, op: Op, _session: &mut Token) -> Reply {
        match op {
            Op::Status => Reply::Ok(Value::Status(self.status())),
            op if self.id == KEEPER => self.serve(op).await,
            op => match self.peers.call(KEEPER, Asked(op)).await {
                Ok(reply) => reply,
                Err(CallError::NotSent(why)) => Reply::Unavailable(why.to_string()),
                Err(CallError::InDoubt(why)) => Reply::Indefinite(why.to_string()),
            },
        }
    }

    async fn answer(&self, Asked(op): Asked) -> Reply {
        self.serve(op).await
    }
}

impl<const HASTY: bool> Node<HASTY> {
    async fn serve(&self, op: Op) -> Reply {
        // Hold the lock until the write is durable, so no read sees data that could be lost.
        let mut registers = self.registers.lock().await;
        let (key, value) = match op {
            Op::Read { key } => {
                return Reply::Ok(Value::Register(registers.get(&key).copied()));
            }
            Op::Write { key, value } => (key, value),
            Op::Cas { key, old, new } if registers.get(&key) == Some(&old) => (key, new),
            _ => return Reply::Declined("it holds something else".to_owned()),
        };
        let written = self.records.put(vec![(key, Some(value))]);
        if !HASTY {
            written.await;
        }
        registers.insert(key, value);
        Reply::Ok(Value::Done)
    }

    fn status(&self) -> Status {
        Status {
            id: self.id,
            role: match self.id {
                KEEPER => Role::Leader,
                _ => Role::Follower,
            },
            term: 1,
            leader: Some(KEEPER),
            last_applied: 0,
            wall_ns: self.clock.wall_ns(),
            caught_up: true,
            breaker: None,
        }
    }
}

/// The verdict for each seed. The store inherits the guarantees of `raft`, the default target.
fn exits<const HASTY: bool>(seeds: std::ops::Range<u64>) -> Vec<Exit> {
    let store = StoreKind::of::<Node<HASTY>>("my-store");
    let args = [
        "--workload=register",
        "--nemesis=partition,kill:all",
        "--fault-duration=1s",
        "--fault-gap=500ms",
        "--time-limit=6s",
    ];
    let exit = |seed| {
        let plan = faultbench::cli::simulated_plan(&args, seed).unwrap();
        let judged = Judged::of_store(&store, plan, Limits::default()).unwrap();
        judged.results.verdict.exit()
    };
    seeds.map(exit).collect()
}

fn custom_store_can_be_simulated() -> Outcome {
    assert_eq!(exits::<false>(0..3), [Exit::Valid; 3]);
    assert!((0..10).any(|seed| exits::<true>(seed..seed + 1) == [Exit::Safety]));
    Ok(())
}
