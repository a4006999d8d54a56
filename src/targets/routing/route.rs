//! Where the clients of one node send one kind of call. This is a state machine without I/O.

use std::collections::BTreeSet;

use crate::topology::node::NodeId;

/// What a node has made of a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reply {
    Served,
    /// It says that it does not lead, and may name the node that does.
    Refused(Option<NodeId>),
    /// Any other error, or no response.
    Failed,
}

/// Only a refusal sends clients away from their own node. If that node hangs or is down, they stay
/// and fail, so another node's service cannot hide that.
#[derive(Debug)]
pub(super) struct Route {
    home: NodeId,
    nodes: usize,
    /// The node to call while `home` refuses.
    away: Option<NodeId>,
    /// The nodes that have not served since the last success. A hint cannot lead back to them, so
    /// wrong hints cannot form a cycle.
    tried: BTreeSet<NodeId>,
}

impl Route {
    pub fn new(home: NodeId, nodes: usize) -> Route {
        Route {
            home,
            nodes,
            away: None,
            tried: BTreeSet::new(),
        }
    }

    pub fn destination(&self) -> NodeId {
        self.away.unwrap_or(self.home)
    }

    pub fn note(&mut self, node: NodeId, reply: Reply) {
        let is_home = node == self.home;
        match reply {
            Reply::Served if is_home => *self = Route::new(self.home, self.nodes),
            Reply::Failed if is_home => self.away = None,
            Reply::Refused(_) if is_home && self.away.is_some() => drop(self.tried.insert(node)),
            // Another client of this node has moved on in the meantime.
            _ if node != self.destination() => {}
            Reply::Served => self.tried.clear(),
            Reply::Refused(hint) => self.leave(node, hint),
            Reply::Failed => self.leave(node, None),
        }
    }

    fn leave(&mut self, node: NodeId, hint: Option<NodeId>) {
        self.tried.insert(node);
        if self.tried.len() == self.nodes {
            self.tried = BTreeSet::from([node]);
        }
        let following = (1..self.nodes).map(|step| NodeId((node.0 + step) % self.nodes));
        let mut candidates = hint.into_iter().chain(following);
        let next = candidates.find(|next| !self.tried.contains(next));
        self.away = next.filter(|next| *next != self.home);
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn reply(nodes: usize) -> impl Strategy<Value = Reply> {
        let hint = prop::option::of((0..nodes).prop_map(NodeId));
        prop_oneof![3 => hint.prop_map(Reply::Refused), 1 => Just(Reply::Failed)]
    }

    /// A route after any past, and the reply that each node gives from now on.
    fn cluster() -> impl Strategy<Value = (Route, Vec<Reply>)> {
        (2..7_usize).prop_flat_map(|nodes| {
            let any_reply = prop_oneof![reply(nodes), Just(Reply::Served)];
            let past = prop::collection::vec((0..nodes, any_reply), 0..20);
            let replies = prop::collection::vec(reply(nodes), nodes);
            (0..nodes, 0..nodes, past, replies).prop_map(
                move |(home, leader, past, mut replies)| {
                    let mut route = Route::new(NodeId(home), nodes);
                    for (node, reply) in past {
                        route.note(NodeId(node), reply);
                    }
                    replies[leader] = Reply::Served;
                    (route, replies)
                },
            )
        })
    }

    proptest! {
        #[test]
        fn clients_reach_the_leader_whatever_the_hints_say((mut route, replies) in cluster()) {
            prop_assume!(replies[route.home.0] != Reply::Failed);
            for _ in 0..2 * replies.len() {
                let node = route.destination();
                route.note(node, replies[node.0]);
            }
            prop_assert_eq!(replies[route.destination().0], Reply::Served);
        }

        #[test]
        fn clients_stay_with_their_own_node_unless_it_refuses((mut route, _) in cluster()) {
            for reply in [Reply::Failed, Reply::Served] {
                route.note(route.home, reply);
                prop_assert_eq!(route.destination(), route.home);
            }
        }
    }

    #[test]
    fn a_hint_comes_before_the_next_node() {
        for (hint, expected) in [(Some(3), 3), (None, 2), (Some(1), 2)] {
            let mut route = Route::new(NodeId(1), 5);
            route.note(NodeId(1), Reply::Refused(hint.map(NodeId)));
            assert_eq!(route.destination(), NodeId(expected));
        }
    }
}
