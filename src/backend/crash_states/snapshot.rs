//! The disks of all nodes at one instant.
//!
//! A change is stamped before its node learns of it, and all stamps are of one clock. So no node
//! knows of a change that a snapshot lacks, and no message needs to be recorded.

use std::ops::Range;
use std::time::Instant;

use serde::{Deserialize, Serialize};

use super::story::Story;
use crate::backend::cluster::Cluster;
use crate::backend::cluster::modes::Modes;
use crate::faults::testbed::StartMode;
use crate::host::disk::{Image, Recipe, Shape, Trace};
use crate::runner::faults::FaultRecord;
use crate::topology::node::NodeId;

/// The victim has crashed, and all other nodes were killed at that instant.
#[derive(Clone)]
pub struct Snapshot {
    pub victim: NodeId,
    pub nodes: Vec<Restored>,
}

#[derive(Clone)]
pub struct Restored {
    pub image: Image,
    pub start: Start,
}

#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub struct Start {
    pub mode: StartMode,
    /// It may be unable to start before the others serve.
    pub is_joining: bool,
}

/// The recordings of all nodes.
pub struct Traces(Vec<Traced>);

struct Traced {
    trace: Trace,
    modes: Modes,
    /// Each from the wipe until the node has served.
    joins: Vec<Range<Instant>>,
}

/// The node whose states are tried.
#[derive(Clone, Copy)]
pub struct Victim<'a> {
    pub node: NodeId,
    /// `None` if it has no peers.
    pub among: Option<&'a Traces>,
}

impl Traced {
    fn start_at(&self, instant: Instant) -> Option<Start> {
        Some(Start {
            mode: self.modes.at(instant)?,
            is_joining: self.joins.iter().any(|it| it.contains(&instant)),
        })
    }
}

impl Traces {
    /// `None` if the cluster was not recorded.
    pub fn take(cluster: &Cluster, faults: &[FaultRecord], story: &Story) -> Option<Traces> {
        let traced = |node| {
            let joins = faults
                .iter()
                .filter(|it| it.effects().restarts_empty() && it.nodes.contains(&node));
            Some(Traced {
                trace: cluster.take_trace(node)?,
                modes: cluster.modes(node),
                joins: joins
                    .filter_map(|it| Some(story.at(it.begin_ns?)..story.at(it.end_ns?)))
                    .collect(),
            })
        };
        cluster.all().map(traced).collect::<Option<_>>().map(Traces)
    }

    pub fn of(&self, node: NodeId) -> &Trace {
        &self.0[node.0].trace
    }

    pub fn all(&self) -> impl Iterator<Item = &Trace> {
        self.0.iter().map(|it| &it.trace)
    }

    pub fn victim(&self, node: NodeId) -> Victim<'_> {
        let among = (self.0.len() > 1).then_some(self);
        Victim { node, among }
    }
}

impl Victim<'_> {
    pub fn start_at(&self, instant: Instant) -> Start {
        let traced = self.among.map(|it| &it.0[self.node.0]);
        traced
            .and_then(|it| it.start_at(instant))
            .unwrap_or_default()
    }

    /// False if some node's disk is unknown at that instant, or half wiped. A join begins with a
    /// first start, in which few stores promise to survive a power cut.
    pub fn can_crash(&self, recipe: &Recipe) -> bool {
        let is_known = |it: &Traced| {
            it.start_at(recipe.at).is_some()
                && it.trace.cut.as_ref().is_none_or(|cut| recipe.at <= cut.at)
        };
        self.among.is_none_or(|it| it.0.iter().all(is_known))
            && (recipe.shape == Shape::All || !self.start_at(recipe.at).is_joining)
    }

    /// Gives the victim's peers the writes through memory maps that they may have made by then, and
    /// that their disks have seen only later. Returns false if there are none.
    pub fn add_unseen_writes_of_peers(
        &self,
        snapshot: &mut Snapshot,
        at: Instant,
        answered: Option<Instant>,
    ) -> bool {
        let traces = self.among.into_iter().flat_map(Traces::all);
        let mut has_any = false;
        for (node, (trace, own)) in traces.zip(&mut snapshot.nodes).enumerate() {
            has_any |= node != self.node.0 && trace.add_unseen(&mut own.image, at, answered);
        }
        has_any
    }

    /// `own` is the victim's state, and `at` the instant of its recipe.
    pub fn snapshot(&self, own: &Image, at: Instant) -> Snapshot {
        let restored = |(node, it): (usize, &Traced)| Restored {
            image: if node == self.node.0 { own.clone() } else { it.trace.image_at(at) },
            start: it.start_at(at).unwrap_or_default(),
        };
        let alone = || Restored {
            image: own.clone(),
            start: Start::default(),
        };
        Snapshot {
            victim: self.node,
            nodes: match self.among {
                Some(all) => all.0.iter().enumerate().map(restored).collect(),
                None => vec![alone()],
            },
        }
    }
}

impl Snapshot {
    /// Gives each node of a stopped cluster its files.
    pub fn put_into(&self, cluster: &Cluster) -> Result<(), String> {
        let mut nodes = cluster.all().zip(&self.nodes);
        nodes.try_for_each(|(node, it)| cluster.put_files(node, &it.image, it.start.mode))
    }
}
