//! Finds the leader, once for all kinds of clients.
//!
//! Routing must neither hide a bug nor invent one:
//!
//! - Every read goes to the client's own node first, and only a refusal sends it on. So each node
//!   keeps getting reads, and a deposed leader that still answers them is heard.
//! - An update is sent once. A refusal ends it, and only the next update goes elsewhere. Now and
//!   then one goes to the client's own node again, which may have begun to accept them.
//! - A refusal during an election does not show what a node does as a follower. So the client's own
//!   node also gets the next update whenever another node has begun to serve them.
//! - The clients of different nodes share no route, so they leave an old leader one by one.

mod hint;
mod route;

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use faultbench_checkers::dumps;
use faultbench_workloads::{Call, Failure, Outcome};
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use tokio::net::TcpStream;
use tokio::time::Instant;

use super::NodeCommand;
use super::location::{ClientLocation, Network, Pipes};
use super::outcomes::{declined, in_doubt, unavailable};
use super::reading::Rules;
use super::reading::response::{Ending, Response};
use super::session::NodeClient;
use crate::runner::client::{Client, Silence};
use crate::topology::node::NodeId;
use hint::Names;
use route::{Reply, Route};

/// An update returns to its client's own node after this many updates and this much time. Both
/// keep refused updates rare, whose unknown outcomes make a history harder to check.
const UPDATES_AWAY_MIN: u32 = 16;
const TIME_AWAY_MIN: Duration = Duration::from_millis(250);

/// What the clients of one cluster have learned. It outlasts a client, which is replaced after
/// each unknown outcome.
pub(super) struct Routes {
    names: Names,
    homes: Vec<Mutex<Home>>,
    leader: Mutex<Leader>,
}

/// The routes of one node's clients.
struct Home {
    reads: Route,
    updates: Route,
    /// The node that has served the last update.
    server: Option<NodeId>,
    has_new_server: bool,
    updates_away: u32,
    last_update_home: Option<Instant>,
}

/// The node that acknowledges updates. Only faults use this; clients do not.
#[derive(Default)]
struct Leader {
    node: Option<NodeId>,
    /// Its last update has failed, so the next node that acknowledges one replaces it.
    is_in_doubt: bool,
}

impl Routes {
    /// `names` has the words by which a response may name each node.
    pub fn new(names: Vec<Vec<String>>) -> Routes {
        let home = |node| {
            Mutex::new(Home {
                reads: Route::new(node, names.len()),
                updates: Route::new(node, names.len()),
                server: None,
                has_new_server: false,
                updates_away: 0,
                last_update_home: None,
            })
        };
        Routes {
            homes: NodeId::all(names.len()).map(home).collect(),
            names: Names(names),
            leader: Mutex::default(),
        }
    }

    pub fn leader(&self) -> Option<NodeId> {
        self.leader.lock().node
    }

    fn destination_of_update(&self, own: NodeId, call: &Call) -> NodeId {
        let home = &mut *self.homes[own.0].lock();
        let is_due = home.has_new_server
            || home.updates_away >= UPDATES_AWAY_MIN
                && (home.last_update_home).is_none_or(|last| last.elapsed() >= TIME_AWAY_MIN);
        // These continue a series of calls, which one unknown outcome would spoil.
        let is_in_series = matches!(
            call,
            Call::Custom { .. } | Call::Grammar { .. } | Call::Release { .. }
        );
        let node = if is_due && !is_in_series { own } else { home.updates.destination() };
        if node == own {
            home.has_new_server = false;
            (home.updates_away, home.last_update_home) = (0, Some(Instant::now()));
        } else {
            home.updates_away = home.updates_away.saturating_add(1);
        }
        node
    }

    fn note(&self, own: NodeId, sent: Sent, reply: Reply) {
        let home = &mut *self.homes[own.0].lock();
        let route = if sent.is_read { &mut home.reads } else { &mut home.updates };
        route.note(sent.node, reply);
        if !sent.is_read && reply == Reply::Served {
            let has_changed = home.server.replace(sent.node) != Some(sent.node);
            home.has_new_server |= has_changed && sent.node != own;
        }
    }

    fn note_update(&self, node: NodeId, reply: Reply) {
        let leader = &mut *self.leader.lock();
        let is_leader = leader.node == Some(node);
        match reply {
            Reply::Served if is_leader || leader.node.is_none() || leader.is_in_doubt => {
                (leader.node, leader.is_in_doubt) = (Some(node), false);
            }
            Reply::Refused(_) if is_leader => leader.node = None,
            Reply::Failed if is_leader => leader.is_in_doubt = true,
            _ => {}
        }
    }
}

#[derive(Clone, Copy)]
struct Sent {
    node: NodeId,
    is_read: bool,
}

/// A client of one node that follows refusals to the other nodes.
pub(super) struct Routed {
    own: NodeId,
    /// One for each node. None connects before its first call.
    clients: Vec<Box<dyn NodeClient>>,
    routes: Arc<Routes>,
    rules: Arc<Rules>,
    last_node: NodeId,
    /// The node whose connection holds any lock.
    last_updated: NodeId,
    was_refused: bool,
    has_open_end: bool,
    unanswered: Option<Sent>,
}

impl Routed {
    pub fn new(
        own: NodeId,
        clients: Vec<Box<dyn NodeClient>>,
        routes: Arc<Routes>,
        rules: Arc<Rules>,
    ) -> Routed {
        Routed {
            own,
            clients,
            routes,
            rules,
            last_node: own,
            last_updated: own,
            was_refused: false,
            has_open_end: false,
            unanswered: None,
        }
    }

    async fn make(&mut self, call: &Call) -> Outcome {
        self.was_refused = false;
        if matches!(call, Call::Grammar { call } if call.is_local()) {
            return match self.send(self.own, call).await {
                (_, Reply::Refused(_)) => declined(dumps::LEFT_TO_LEADER),
                (outcome, _) => outcome,
            };
        }
        if !call.is_read() {
            self.last_updated = self.routes.destination_of_update(self.own, call);
            return self.send(self.last_updated, call).await.0;
        }
        let mut asked = vec![self.own];
        loop {
            let (outcome, reply) = self.send(asked[asked.len() - 1], call).await;
            let next = self.routes.homes[self.own.0].lock().reads.destination();
            if !matches!(reply, Reply::Refused(_)) || asked.contains(&next) {
                return outcome;
            }
            asked.push(next);
        }
    }

    async fn send(&mut self, node: NodeId, call: &Call) -> (Outcome, Reply) {
        let is_read = call.is_read();
        let sent = Sent { node, is_read };
        (self.last_node, self.unanswered) = (node, Some(sent));
        let outcome = self.clients[node.0].call(call).await;
        self.unanswered = None;
        let response = response_of(&mut *self.clients[node.0], &outcome);
        self.has_open_end = response.as_ref().is_some_and(|own| !own.is_whole);
        // An error for a conditional update may only say that its condition was false.
        let may_be_declined = call.contrary().is_some()
            && response
                .as_ref()
                .is_some_and(|own| own.ending != Ending::Error);
        let is_refusal = |response: &Response| {
            response.redirect.is_some() || self.rules.says_not_leader(call, response)
        };
        let (outcome, reply) = match (outcome, response.filter(is_refusal)) {
            (outcome @ Outcome::Ok(_), _) => (outcome, Reply::Served),
            (outcome, Some(refusal)) => {
                let text = format!(
                    "{} {}",
                    refusal.redirect.as_deref().unwrap_or(""),
                    refusal.text
                );
                let hint = self.routes.names.node_in(&text, node);
                (self.refused(call, outcome, &refusal), Reply::Refused(hint))
            }
            (outcome @ Outcome::Fail(Failure::Declined(_)), None) => (outcome, Reply::Served),
            (outcome @ Outcome::Fail(Failure::Unsupported(_)), None) => {
                return (outcome, Reply::Failed);
            }
            (outcome, None) if may_be_declined => return (outcome, Reply::Failed),
            (outcome, None) => (outcome, Reply::Failed),
        };
        self.routes.note(self.own, sent, reply);
        self.was_refused = matches!(reply, Reply::Refused(_));
        // A follower may decline an update by what it has itself.
        if !is_read && !matches!(outcome, Outcome::Fail(Failure::Declined(_))) {
            self.routes.note_update(node, reply);
        }
        (outcome, reply)
    }

    /// Corrects the outcome of a client that has not applied the rules itself.
    fn refused(&self, call: &Call, outcome: Outcome, refusal: &Response) -> Outcome {
        // The requests before the refused one may have taken effect.
        let has_several = matches!(call, Call::Grammar { call } if call.requests().len() > 1);
        let why = match outcome {
            Outcome::Fail(failure) if refusal.ending == Ending::Error => {
                failure.reason().to_owned()
            }
            Outcome::Info(why) if refusal.ending == Ending::Error && !has_several => why,
            outcome => return outcome,
        };
        if self.rules.says_unavailable(call, refusal) {
            unavailable(why)
        } else {
            in_doubt(call, why)
        }
    }
}

/// The response to the client's last call. A client that keeps none has only its error.
pub(super) fn response_of(client: &mut dyn NodeClient, outcome: &Outcome) -> Option<Response> {
    let error = match outcome {
        Outcome::Fail(failure) => Some(failure.reason()),
        Outcome::Info(why) => Some(why.as_str()),
        _ => None,
    };
    match client.take_response() {
        None if !client.keeps_responses() => Some(Response::new(Ending::Error, error?)),
        response => response,
    }
}

impl Drop for Routed {
    /// A client is dropped when its call times out.
    fn drop(&mut self) {
        if let Some(sent) = self.unanswered {
            self.routes.note(self.own, sent, Reply::Failed);
            if !sent.is_read {
                self.routes.note_update(sent.node, Reply::Failed);
            }
        }
    }
}

impl Client for Routed {
    fn call<'a>(&'a mut self, call: &'a Call) -> BoxFuture<'a, Outcome> {
        Box::pin(self.make(call))
    }

    fn contacted(&self) -> Option<NodeId> {
        let named = self.clients[self.last_node.0].contacted();
        if self.last_node == self.own { named } else { named.or(Some(self.last_node)) }
    }

    fn has_left_own_node(&self) -> bool {
        self.last_node != self.own
    }

    fn was_refused(&self) -> bool {
        self.was_refused
    }

    fn has_open_end(&self) -> bool {
        self.has_open_end
    }

    fn until_lock_lost(&mut self) -> BoxFuture<'_, ()> {
        self.clients[self.last_updated.0].until_lock_lost()
    }

    fn is_started(&self) -> bool {
        let home = self.routes.homes[self.own.0].lock();
        let next = [
            self.own,
            home.reads.destination(),
            home.updates.destination(),
        ];
        next.iter().all(|node| self.clients[node.0].is_started())
    }

    fn silence(&mut self, grace: Duration) -> BoxFuture<'_, Silence> {
        self.clients[self.last_node.0].silence(grace)
    }
}

/// The location from which a client calls another node than its own. It stays where it is, so a
/// client beside its node is cut off with that node.
pub(super) fn toward(node: NodeId, own: &ClientLocation) -> ClientLocation {
    if node == own.node {
        return own.clone();
    }
    ClientLocation {
        node,
        network: Arc::new(Origin(own.node, Arc::clone(&own.network))),
        ..own.clone()
    }
}

/// The network of one node's clients.
struct Origin(NodeId, Arc<dyn Network>);

impl Network for Origin {
    fn dial(&self, _: NodeId, to: SocketAddr) -> BoxFuture<'_, io::Result<TcpStream>> {
        self.1.dial(self.0, to)
    }

    fn is_direct(&self) -> bool {
        self.1.is_direct()
    }

    fn spawn(&self, _: NodeId, command: NodeCommand) -> Result<Pipes, String> {
        self.1.spawn(self.0, command)
    }
}

#[cfg(test)]
mod tests;
