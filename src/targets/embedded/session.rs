//! A client's session with an embedded store, independent of the transport.

use futures_util::future::BoxFuture;

use faultbench_stores::protocol::{ClientError, Op, Reply, Token};
use faultbench_workloads::{Call, Outcome};

use super::calls::{operation, outcome};
use crate::runner::client::Client;
use crate::targets::outcomes::{unavailable, unsupported};
use crate::topology::node::NodeId;

/// The transport between a client and the nodes.
pub trait Way: Send {
    /// Executes an operation on a node. Sends the `session` token and updates it from the reply.
    /// The error says whether the operation may have taken effect.
    fn ask<'a>(
        &'a mut self,
        node: usize,
        op: &'a Op,
        session: &'a mut Token,
    ) -> BoxFuture<'a, Result<Reply, ClientError>>;
}

/// A session that switches to the next node after each operation. If a node refuses a request, the
/// session sends the next request to its home node.
pub struct Session<W> {
    way: W,
    /// The number of nodes that the session cycles through.
    nodes: usize,
    /// The index of the home node, at which the session starts.
    home: usize,
    current: usize,
    moves: usize,
    was_refused: bool,
    /// The store's record of the writes that this session has seen.
    token: Token,
}

impl<W: Way> Client for Session<W> {
    fn contacted(&self) -> Option<NodeId> {
        (self.nodes > 1).then_some(NodeId(self.current))
    }

    fn call<'a>(&'a mut self, call: &'a Call) -> BoxFuture<'a, Outcome> {
        Box::pin(self.exchange(call))
    }

    fn has_seen_more(&self) -> bool {
        true
    }
}

impl<W: Way> Session<W> {
    /// Creates a session that cycles through `nodes` nodes, starting at `home`.
    pub fn new(way: W, nodes: usize, home: usize) -> Session<W> {
        Session {
            way,
            nodes,
            home,
            current: home,
            moves: 0,
            was_refused: false,
            token: Token::default(),
        }
    }

    /// Picks the next node, and marks the request as refused until a reply shows otherwise.
    fn next_node(&mut self) -> usize {
        let moves = if self.was_refused { 0 } else { self.moves };
        self.moves += 1;
        self.was_refused = true;
        (self.home + moves) % self.nodes
    }

    async fn exchange(&mut self, call: &Call) -> Outcome {
        let Some(op) = operation(call) else {
            return unsupported(call);
        };
        self.current = self.next_node();
        match self.way.ask(self.current, &op, &mut self.token).await {
            Ok(reply) => {
                self.was_refused = matches!(reply, Reply::Unavailable(_));
                outcome(call, reply)
            }
            Err(ClientError::NotSent(error)) => unavailable(error.to_string()),
            // A read has no side effects, so it can safely be recorded as failed.
            Err(ClientError::InDoubt(error)) if op.is_read() => unavailable(error.to_string()),
            Err(ClientError::InDoubt(error)) => Outcome::Info(error.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_session_cycles_through_nodes_and_returns_home_when_refused() {
        let mut session = Session::new(Nowhere, 3, 1);
        let mut visited = Vec::new();
        for is_served in [true, true, false, false, true, true] {
            visited.push(session.next_node());
            session.was_refused = !is_served;
        }
        assert_eq!(visited, [1, 2, 0, 1, 1, 0]);
    }

    struct Nowhere;

    impl Way for Nowhere {
        fn ask<'a>(
            &'a mut self,
            _: usize,
            _: &'a Op,
            _: &'a mut Token,
        ) -> BoxFuture<'a, Result<Reply, ClientError>> {
            Box::pin(std::future::pending())
        }
    }
}
