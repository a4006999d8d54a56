//! The ZooKeeper driver. Registers and the set's elements are znodes. Transactions use `multi`.
//!
//! A server answers reads from its local state. A write or a `sync` before the read makes it catch
//! up with the leader first.

mod digest;
mod tree;
mod wire;

use faultbench_workloads::{Call, Outcome};
use futures_util::future::BoxFuture;

use super::location::ClientLocation;
use super::outcomes::unavailable;
use super::{Driver, NodeStatus, Options};
use crate::plan::Setting;
use crate::runner::client::Client;
use crate::topology::node::NodeId;
use tree::{CatchUp, SET, Tree};
use wire::{NODE_EXISTS, Problem, Request, Session};

struct ZooKeeper {
    /// Whether servers catch up with the leader before they answer a read.
    catch_up: CatchUp,
}

pub fn driver(_setting: &Setting, options: &Options) -> Result<Box<dyn Driver>, String> {
    let catch_up = match options.get("sync").map(String::as_str) {
        Some("write") => CatchUp::ByWrite,
        Some("on") => CatchUp::BySync,
        _ => CatchUp::Never,
    };
    Ok(Box::new(ZooKeeper { catch_up }))
}

fn root(location: &ClientLocation) -> String {
    format!("/{}", location.access.prefix)
}

impl Driver for ZooKeeper {
    fn connect(&self, location: ClientLocation) -> Box<dyn Client> {
        Box::new(Connection {
            location,
            catch_up: self.catch_up,
            open: None,
        })
    }

    fn prepare<'a>(&'a self, location: &'a ClientLocation) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            let mut session = Session::open(location).await?;
            for path in &[root(location), format!("{}/{SET}", root(location))] {
                let data = String::new();
                match session.ask(&Request::Create { path, data }).await {
                    Ok(_) | Err(Problem::Code(NODE_EXISTS)) => {}
                    Err(problem) => return Err(problem.reason()),
                }
            }
            Ok(())
        })
    }

    fn digest<'a>(&'a self, location: &'a ClientLocation) -> BoxFuture<'a, Result<String, String>> {
        Box::pin(async move {
            let mut session = Session::open(location).await?;
            let digest = digest::digest(&mut session, &root(location)).await;
            digest.map_err(|problem| problem.reason())
        })
    }

    fn says_leader(&self) -> bool {
        true
    }

    fn status<'a>(&'a self, location: &'a ClientLocation) -> BoxFuture<'a, Option<NodeStatus>> {
        Box::pin(async move {
            let role = async |address| ServerRole::read(&wire::about(location, address).await?);
            let own = role(location.address()).await?;
            let mut all = Vec::new();
            for address in location.addresses.iter() {
                all.push(role(*address).await);
            }
            Some(own.status(&all))
        })
    }

    fn has_caught_up<'a>(&'a self, location: &'a ClientLocation) -> BoxFuture<'a, bool> {
        Box::pin(async move {
            match Session::open(location).await {
                Ok(mut session) => session.ask(&Request::Sync { path: "/" }).await.is_ok(),
                Err(_) => false,
            }
        })
    }
}

#[derive(Debug, PartialEq, Eq)]
struct ServerRole {
    leads: bool,
    epoch: u64,
}

impl ServerRole {
    /// Parses lines such as `Zxid: 0x200000007` and `Mode: follower`. `None` if the server is not
    /// part of a quorum.
    fn read(text: &str) -> Option<ServerRole> {
        let field = |name: &str| text.lines().find_map(|line| line.strip_prefix(name));
        let change = u64::from_str_radix(field("Zxid: 0x")?, 16).ok()?;
        Some(ServerRole {
            leads: field("Mode: ")? == "leader",
            epoch: change >> u32::BITS,
        })
    }

    /// A follower does not report its leader, and shows the epoch of its last change until the new
    /// leader makes one. So it is taken to follow the newest leader among `all` nodes.
    fn status(&self, all: &[Option<ServerRole>]) -> NodeStatus {
        let is_its = |it: &&ServerRole| {
            it.leads && (it.epoch == self.epoch || it.epoch > self.epoch && !self.leads)
        };
        let epoch = |node: &NodeId| Some(all[node.0].as_ref().filter(is_its)?.epoch);
        let leaders = NodeId::all(all.len()).filter(|it| epoch(it).is_some());
        let leader = leaders.max_by_key(epoch);
        NodeStatus {
            leader,
            term: leader.as_ref().and_then(epoch).unwrap_or(self.epoch),
        }
    }
}

/// A client of one server.
struct Connection {
    location: ClientLocation,
    catch_up: CatchUp,
    open: Option<Session>,
}

impl Client for Connection {
    fn call<'a>(&'a mut self, call: &'a Call) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            let session = match self.open.take() {
                Some(session) => session,
                None => match Session::open(&self.location).await {
                    Ok(session) => session,
                    Err(reason) => return unavailable(reason),
                },
            };
            let mut tree = Tree {
                session,
                root: root(&self.location),
                catch_up: self.catch_up,
            };
            let made = tree.make(call).await;
            self.open = Some(tree.session).filter(Session::is_open);
            made.unwrap_or_else(|problem| problem.outcome(call))
        })
    }
}

#[cfg(test)]
mod tests {
    use bytes::BufMut;
    use faultbench_workloads::Step;

    use super::*;
    use crate::targets::mock_server::{Answer, fixed, location};

    /// A length-prefixed record.
    fn record(body: &[u8]) -> Answer {
        let length = body.len() as u32;
        fixed([&length.to_be_bytes(), body].concat())
    }

    /// The response to the `n`th request.
    fn answered(n: i32, code: i32, body: &[u8]) -> Answer {
        let mut head = Vec::new();
        head.put_i32(n);
        head.put_i64(7);
        head.put_i32(code);
        record(&[&head, body].concat())
    }

    /// A handshake response with the protocol version and the session timeout.
    fn welcome() -> Answer {
        record(&[
            0, 0, 0, 0, 0, 0, 0x9c, 0x40, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0,
        ])
    }

    #[tokio::test]
    async fn a_session_that_ended_is_not_used_again() {
        const SESSION_EXPIRED: i32 = -112;
        let empty = [0; 8 * 9];
        for end in [None, Some(answered(1, SESSION_EXPIRED, &[]))] {
            // The first session ends during a transaction, before anything has been written.
            let first = [welcome()].into_iter().chain(end).collect();
            let second = vec![welcome(), answered(1, 0, &empty)];
            let driver = ZooKeeper {
                catch_up: CatchUp::Never,
            };
            let mut client = driver.connect(location(vec![first, second]).await);
            let read = Step::Read { key: 1 };
            let txn = Call::Txn { ops: vec![read] };
            let lost = client.call(&txn).await;
            assert!(matches!(lost, Outcome::Fail(_)), "{lost:?}");
            let add = client.call(&Call::Add { element: 1 }).await;
            assert_eq!(add, Outcome::Ok(None));
        }
    }

    #[test]
    fn a_follower_has_a_leader_before_the_first_change_of_an_epoch() {
        let role = |leads, epoch| Some(ServerRole { leads, epoch });
        let all = [role(false, 2), role(true, 3), role(true, 2), role(false, 4)];
        let leaders = all
            .iter()
            .flatten()
            .map(|it| Some(it.status(&all).leader?.0));
        assert_eq!(Vec::from_iter(leaders), [Some(1), Some(1), Some(2), None]);
    }

    #[test]
    fn role_and_epoch_are_parsed() {
        let reply = "Zookeeper version: 3.8.0\nLatency min/avg/max: 0/0.0/0\nZxid: 0x200000007\n\
                    Mode: leader\nNode count: 5\n";
        let role = ServerRole::read(reply);
        let leads = |leads| Some(ServerRole { leads, epoch: 2 });
        assert_eq!(role, leads(true));
        assert_eq!(
            ServerRole::read(&reply.replace("leader", "follower")),
            leads(false)
        );
        let alone = "This ZooKeeper instance is not currently serving requests\n";
        assert_eq!(ServerRole::read(alone), None);
    }
}
