//! Arms a trigger in a running cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::link::{Link, one_way};
use super::testbed::{Files, Testbed};
use super::trigger::{Armed, Event, Fired, Held, RequestCount, RequestEvent, Trigger};
use super::{Fault, Scope};
use crate::text::names::joined;
use crate::topology::Topology;
use crate::topology::node::NodeId;

const CLASSES_SHOWN_MAX: usize = 8;
const ERROR_POLL: Duration = Duration::from_millis(5);
const LEADER_POLL: Duration = Duration::from_millis(20);

impl Trigger {
    /// The nodes that the trigger names, or else those of its fault, or else all.
    fn nodes(&self, fault: &Fault, topology: &Topology) -> Vec<NodeId> {
        let mut named = fault.nodes();
        named.retain(|it| *it != NodeId::CLIENTS);
        match (&self.of[..], &named[..]) {
            ([], []) => topology.nodes().collect(),
            ([], nodes) | (nodes, _) => nodes.to_vec(),
        }
    }

    /// The links whose requests it counts: those of its fault, or else all of its nodes' links.
    pub fn links(&self, fault: &Fault, topology: &Topology) -> Vec<Link> {
        let nodes = self.nodes(fault, topology);
        let all = Vec::from_iter(topology.nodes().chain([NodeId::CLIENTS]));
        let mut links = match fault.action.family().strikes {
            _ if self.event.request().is_none() => Vec::new(),
            Scope::Links if !fault.on.is_role() => fault.on.links(topology),
            _ => one_way(&all, &all).collect(),
        };
        links.retain(|it| nodes.contains(&it.from) || nodes.contains(&it.to));
        links
    }

    /// Starts to watch for the event of this fault.
    pub fn arm<'a>(&self, testbed: &'a dyn Testbed, fault: &Fault) -> Result<Armed<'a>, String> {
        let topology = testbed.topology();
        let nodes = self.nodes(fault, &topology);
        match &self.event {
            Event::File(event) => testbed.events()?.on_file(&nodes, event, self.nth),
            Event::Log(pattern) => Ok(testbed.events()?.on_log(&nodes, pattern, self.nth)),
            Event::Request(event) => {
                let held =
                    testbed
                        .events()?
                        .on_request(self.links(fault, &topology), event, self.nth)?;
                let side = event.side;
                Ok(Box::pin(async move {
                    let held = held.await;
                    let Link { from, to } = held.link;
                    Fired {
                        node: if nodes.contains(&from) { from } else { to },
                        event: format!(
                            "{side} {} from {} to {}",
                            held.shown,
                            topology.name(from),
                            topology.name(to)
                        ),
                        held: Some(Held::Request(held)),
                    }
                }))
            }
            Event::Error => Ok(nth_error(testbed.files()?, nodes, self.nth)),
            // A fault on one node is usually meant to follow any election.
            Event::Leader => Ok(Box::pin(new_leader(testbed, self.of.clone(), self.nth))),
        }
    }

    /// Says that the trigger did not fire, and what it could have named.
    pub fn never_came(&self, testbed: &dyn Testbed, fault: &Fault) -> String {
        let hint = match (&self.event, testbed.events()) {
            (Event::File(event), Ok(events)) => {
                let counts = events.file_counts().into_iter();
                let counts = counts.filter(|count| count.operation == event.operation);
                let files = some_of(counts.map(|it| it.files)).unwrap_or("no file".to_owned());
                format!("; so far, `{}` was seen for {files}", event.operation)
            }
            (Event::Request(event), Ok(events)) => {
                let links = self.links(fault, &testbed.topology());
                let mut counts = events.request_counts();
                counts.retain(|it| links.contains(&it.link()));
                match events.exceeded_connection_limit() {
                    Some(limit) => format!(
                        "; over {limit} connections were open, and the requests of the others passed \
                         unseen. Use a smaller connection pool, or name fewer links"
                    ),
                    None => requests_seen(event, &counts),
                }
            }
            _ => String::new(),
        };
        format!("the event did not happen in time{hint}")
    }
}

fn some_of(classes: impl Iterator<Item = String>) -> Option<String> {
    let classes = BTreeSet::from_iter(classes);
    joined(&Vec::from_iter(
        classes.iter().take(CLASSES_SHOWN_MAX).map(String::as_str),
    ))
}

fn requests_seen(wanted: &RequestEvent, counts: &[RequestCount]) -> String {
    let hiding = some_of(counts.iter().filter_map(RequestCount::hidden_by));
    let hidden = hiding.filter(|_| wanted.pattern.is_http()).map(|it| {
        format!(
            "; the link carries {it}, in which single requests cannot be seen. To hit the whole \
             connection, use `request:reset` with `when after message`"
        )
    });
    let of_side = counts
        .iter()
        .filter(|it| it.event.request().is_some_and(|it| it.side == wanted.side));
    let seen = match some_of(of_side.map(|it| format!("`{}`", it.event))) {
        Some(seen) => format!("; so far, these were seen: {seen}"),
        None if counts.is_empty() => {
            "; no request was sent. In `a>b`, `a` opens the connection".to_owned()
        }
        None => "; no request has had a successful response".to_owned(),
    };
    seen + &hidden.unwrap_or_default()
}

/// Waits until faults have failed `nth` more file operations of one of the nodes.
fn nth_error(files: &dyn Files, nodes: Vec<NodeId>, nth: u32) -> Armed<'_> {
    let errors = move |node: NodeId| files.disk_report(node).errors;
    let due = BTreeMap::from_iter(nodes.iter().map(|it| (*it, errors(*it) + u64::from(nth))));
    Box::pin(async move {
        loop {
            tokio::time::sleep(ERROR_POLL).await;
            if let Some(&node) = nodes.iter().find(|it| errors(**it) >= due[*it]) {
                return Fired {
                    node,
                    event: "after an I/O error".to_owned(),
                    held: None,
                };
            }
        }
    })
}

/// Waits until the leadership has gone to one of the nodes `nth` times. No nodes means any node.
async fn new_leader(testbed: &dyn Testbed, nodes: Vec<NodeId>, mut nth: u32) -> Fired {
    let mut last = testbed.leader().await;
    loop {
        tokio::time::sleep(LEADER_POLL).await;
        let Some(node) = testbed.leader().await.filter(|now| last != Some(*now)) else {
            continue;
        };
        last = Some(node);
        nth -= u32::from(nodes.is_empty() || nodes.contains(&node));
        if nth == 0 {
            let (event, held) = ("after its election".to_owned(), None);
            return Fired { node, event, held };
        }
    }
}
