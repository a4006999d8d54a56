//! Remembers who has led when, so that a fault need not wait for the nodes to be asked.

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::topology::node::NodeId;

#[derive(Default)]
pub(super) struct Leadership {
    claims: Mutex<Vec<Claim>>,
    wishes: watch::Sender<()>,
}

/// A time in which a node has taken itself for the leader.
struct Claim {
    node: NodeId,
    since: Instant,
    until: Option<Instant>,
}

impl Leadership {
    pub fn note(&self, node: NodeId, leads: bool) {
        let mut claims = self.claims.lock();
        let open = claims
            .iter_mut()
            .find(|it| it.node == node && it.until.is_none());
        match open {
            Some(claim) if !leads => claim.until = Some(Instant::now()),
            None if leads => claims.push(Claim {
                node,
                since: Instant::now(),
                until: None,
            }),
            _ => {}
        }
    }

    /// Of two nodes that claim to lead, the later one does.
    pub fn at(&self, moment: Instant) -> Option<NodeId> {
        let holds = |it: &&Claim| it.since <= moment && it.until.is_none_or(|end| moment <= end);
        self.claims.lock().iter().rfind(holds).map(|it| it.node)
    }

    /// Whether there has been a leader, and is none now.
    pub fn is_vacant(&self) -> bool {
        let claims = self.claims.lock();
        !claims.is_empty() && claims.iter().all(|it| it.until.is_some())
    }

    /// Brings the next poll forward, if polls are far apart.
    pub fn ask_soon(&self) {
        self.wishes.send_replace(());
    }

    pub fn wishes(&self) -> watch::Receiver<()> {
        self.wishes.subscribe()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_leader_of_an_earlier_moment_is_still_known() {
        let (all, mut moments) = (Leadership::default(), Vec::new());
        for (node, leads) in [
            (1, false),
            (0, true),
            (1, true),
            (0, true),
            (1, false),
            (0, false),
        ] {
            assert!(!all.is_vacant());
            all.note(NodeId(node), leads);
            moments.push(Instant::now() + Duration::from_secs(1));
            tokio::time::advance(Duration::from_secs(2)).await;
        }
        let leaders = Vec::from_iter(moments.iter().map(|it| all.at(*it).map(|it| it.0)));
        assert_eq!(leaders, [None, Some(0), Some(1), Some(1), Some(0), None]);
        assert!(all.is_vacant());
    }
}
