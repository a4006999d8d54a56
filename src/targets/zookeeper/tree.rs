//! Registers, lists and the set, stored as znodes.

use std::collections::BTreeMap;

use faultbench_checkers::Value;
use faultbench_workloads::{Call, Outcome, Step};
use serde_json::json;

use super::wire::{ANY, BAD_VERSION, NO_NODE, NODE_EXISTS, Problem, Request, Session, Znode};
use crate::targets::optimistic::{TRIES_MAX, apply, contended};
use crate::targets::outcomes::{declined, stored, unavailable, unsupported};

/// The parent znode of the set's elements, below the run's root.
pub const SET: &str = "set";
const EMPTY: &str = "[]";

/// The tree as a session sees it.
pub struct Tree {
    pub session: Session,
    /// The znode that holds all of the run's data.
    pub root: String,
    pub catch_up: CatchUp,
}

/// How a server is brought up to date before it answers a read.
#[derive(Clone, Copy)]
pub enum CatchUp {
    Never,
    /// The leader answers `sync` without asking a quorum.
    BySync,
    ByWrite,
}

impl Tree {
    pub async fn make(&mut self, call: &Call) -> Result<Outcome, Problem> {
        match *call {
            Call::Read { key } => {
                let path = self.path("register", key);
                self.catch_up(&path).await?;
                let held = self.session.get(&path).await?;
                let value = held.map_or(Value::Nil, |held| stored(&held.data));
                Ok(Outcome::Ok(Some(value)))
            }
            Call::Write { key, value } => self.write(&self.path("register", key), value).await,
            Call::Cas { key, old, new } => {
                self.compare_and_set(&self.path("register", key), old, new)
                    .await
            }
            Call::Add { element } | Call::Broadcast { element } => {
                let path = format!("{}/{SET}/{element}", self.root);
                self.create(&path, String::new()).await?;
                Ok(Outcome::Ok(None))
            }
            Call::ReadSet => {
                let set = format!("{}/{SET}", self.root);
                self.catch_up(&set).await?;
                let names = self.session.children(&set).await?;
                let elements = names.iter().map(|name| stored(name));
                Ok(Outcome::Ok(Some(Value::List(elements.collect()))))
            }
            Call::Txn { ref ops } => self.transact(call, ops).await,
            _ => Ok(unsupported(call)),
        }
    }

    fn path(&self, kind: &str, key: i64) -> String {
        format!("{}/{kind}-{key}", self.root)
    }

    async fn catch_up(&mut self, path: &str) -> Result<(), Problem> {
        match self.catch_up {
            CatchUp::Never => Ok(()),
            CatchUp::BySync => self.session.ask(&Request::Sync { path }).await.map(drop),
            CatchUp::ByWrite => {
                let write = Request::Set {
                    path: &self.root,
                    data: String::new(),
                    version: ANY,
                };
                self.session.ask(&write).await.map(drop)
            }
        }
    }

    async fn write(&mut self, path: &str, value: i64) -> Result<Outcome, Problem> {
        let set = Request::Set {
            path,
            data: value.to_string(),
            version: ANY,
        };
        let mut done = self.session.ask(&set).await.map(drop);
        if done == Err(Problem::Code(NO_NODE)) {
            done = self.create(path, value.to_string()).await;
        }
        if done == Err(Problem::Code(NODE_EXISTS)) {
            done = self.session.ask(&set).await.map(drop);
        }
        done.map(|()| Outcome::Ok(None))
    }

    /// Reads the value, then writes. If the read was stale, the version check rejects the write.
    async fn compare_and_set(
        &mut self,
        path: &str,
        old: i64,
        new: i64,
    ) -> Result<Outcome, Problem> {
        // A refusal rests on this read alone. Nothing has been written yet if it fails.
        if let Err(problem) = self.catch_up(path).await {
            return Ok(unavailable(problem.reason()));
        }
        let held = self.session.get(path).await?;
        let Some(held) = held.filter(|held| number(held) == Ok(old)) else {
            return Ok(declined("the register holds another value"));
        };
        let data = new.to_string();
        let version = held.version;
        let set = Request::Set {
            path,
            data,
            version,
        };
        self.session.ask(&set).await.map(|_| Outcome::Ok(None))
    }

    /// Runs a transaction on lists stored as JSON arrays. Even a read-only transaction sends its
    /// version checks in a `multi`, so that ZooKeeper orders the transaction relative to writes.
    async fn transact(&mut self, call: &Call, steps: &[Step]) -> Result<Outcome, Problem> {
        for _ in 0..TRIES_MAX {
            let read = match self.snapshot(steps).await {
                Ok(read) => read,
                // Nothing was written yet.
                Err(problem) => return Ok(unavailable(problem.reason())),
            };
            let lists = read.iter().map(|(key, (items, _))| (*key, items.clone()));
            let (found, changed) = apply(steps, lists.collect());
            let paths: Vec<String> = read.keys().map(|key| self.path("list", *key)).collect();
            let parts: Vec<Request> = read
                .iter()
                .zip(&paths)
                .map(|((key, (_, version)), path)| part(path, *version, changed.get(key)))
                .collect();
            match self.session.multi(&parts).await {
                Err(Problem::Code(BAD_VERSION)) => {}
                done => {
                    let value = call.txn_value(found.iter().map(Option::as_deref));
                    return done.map(|()| Outcome::Ok(value));
                }
            }
        }
        Ok(contended())
    }

    /// Reads the lists and their versions. Creates missing lists, so that every list has a version.
    async fn snapshot(
        &mut self,
        steps: &[Step],
    ) -> Result<BTreeMap<i64, (Vec<i64>, i32)>, Problem> {
        let mut read = BTreeMap::new();
        for step in steps {
            let path = self.path("list", step.key());
            let held = match self.session.get(&path).await? {
                Some(held) => held,
                None => self.make_empty(&path).await?,
            };
            let items = serde_json::from_str(&held.data).map_err(|_| unreadable(&held.data))?;
            read.insert(step.key(), (items, held.version));
        }
        Ok(read)
    }

    async fn make_empty(&mut self, path: &str) -> Result<Znode, Problem> {
        match self.create(path, EMPTY.to_owned()).await {
            // Assume an empty list. If another client wrote to it, the version check will fail.
            Ok(()) | Err(Problem::Code(NODE_EXISTS)) => Ok(Znode {
                data: EMPTY.to_owned(),
                version: 0,
            }),
            Err(problem) => Err(problem),
        }
    }

    async fn create(&mut self, path: &str, data: String) -> Result<(), Problem> {
        let create = Request::Create { path, data };
        self.session.ask(&create).await.map(drop)
    }
}

/// Builds the part of a `multi` for one list: a write if the list changed, or else a version check.
fn part<'a>(path: &'a str, version: i32, changed: Option<&Vec<i64>>) -> Request<'a> {
    match changed {
        Some(items) => Request::Set {
            path,
            data: json!(items).to_string(),
            version,
        },
        None => Request::Check { path, version },
    }
}

fn number(held: &Znode) -> Result<i64, Problem> {
    held.data.parse().map_err(|_| unreadable(&held.data))
}

fn unreadable(data: &str) -> Problem {
    Problem::Lost(format!("a znode holds {data:?}, which no client wrote"))
}
