//! Link faults between hosts. The receiving host drops the packets and counts them.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use super::host::{Host, on_each};
use super::rules::{self, Sender};
use super::{Hosts, lock};
use crate::faults::link::Link;
use crate::faults::link::conditions::Conditions;
use crate::faults::link::counters::LinkCounters;
use crate::faults::link::impositions::{ActiveConditions, Imposed};
use crate::text::shell::quote;
use crate::topology::node::NodeId;

/// How long the output of `nft list` is cached, to avoid running the command once per link.
const LISTING_FRESH_FOR: Duration = Duration::from_millis(50);

/// The state of one host's nftables table.
#[derive(Default)]
pub struct Table {
    /// The conditions on each sender's packets, as last confirmed by the host.
    installed: Vec<(NodeId, Conditions)>,
    /// The host did not confirm the last change.
    in_doubt: bool,
    listing: String,
    listed_at: Option<Instant>,
    /// Each sender's counts, carried over from replaced tables because a new table starts at zero.
    earlier: BTreeMap<NodeId, LinkCounters>,
}

impl Table {
    /// Notes that the host has lost its table. Returns whether the table had rules.
    pub(super) fn forget_rules(&mut self) -> bool {
        self.in_doubt = !self.installed.is_empty();
        self.in_doubt
    }

    fn total(&self, sender: NodeId) -> LinkCounters {
        let earlier = self.earlier.get(&sender).copied();
        earlier
            .into_iter()
            .chain([rules::counters(&self.listing, sender)])
            .sum()
    }
}

impl Hosts {
    /// Imposes the conditions on all of the links or on none.
    pub(super) fn impose_on_hosts(
        &self,
        links: &[Link],
        conditions: &Conditions,
    ) -> Result<Imposed, String> {
        if !(Conditions {
            cut: false,
            loss: None,
            ..*conditions
        })
        .are_none()
        {
            return Err(format!("existing hosts do not support {conditions}"));
        }
        let mut active = lock(&self.conditions);
        let imposed = active.impose(links, conditions);
        self.install(&active).map(|()| imposed).inspect_err(|_| {
            active.lift(imposed);
            // Roll back. If a host does not answer, its rules expire by themselves.
            let _ = self.install(&active);
        })
    }

    /// Brings every host's table up to date.
    pub(super) fn install(&self, active: &ActiveConditions) -> Result<(), String> {
        on_each(&self.hosts, |host| self.install_on(host, active)).map(drop)
    }

    pub(super) fn install_on(&self, host: &Host, active: &ActiveConditions) -> Result<(), String> {
        let incoming = active
            .all()
            .filter(|(link, on)| link.to == host.node && !on.are_none());
        let wanted: Vec<_> = incoming.map(|(link, on)| (link.from, *on)).collect();
        let mut table = lock(&self.tables[host.node.0]);
        if wanted == table.installed && !table.in_doubt {
            return Ok(());
        }
        self.list(host, &mut table);
        let sender = |&(node, conditions): &(NodeId, Conditions)| Sender {
            node,
            addresses: &self.surveys[node.0].addresses,
            conditions,
        };
        let senders: Vec<_> = wanted.iter().map(sender).collect();
        table.in_doubt = true;
        if senders.is_empty() {
            host.ask("fb_clear_rules")?;
        } else {
            host.ask(&self.set_rules(self.lifetime, &senders))?;
        }
        let nodes = NodeId::all(self.hosts.len());
        *table = Table {
            installed: wanted,
            earlier: nodes.map(|node| (node, table.total(node))).collect(),
            ..Table::default()
        };
        Ok(())
    }

    /// The script that installs rules, which expire after `lifetime`.
    pub(super) fn set_rules(&self, lifetime: Duration, senders: &[Sender<'_>]) -> String {
        // Exempt the SSH ports of all hosts, because one host may be the jump host for another.
        let ports = self.surveys.iter().flat_map(|survey| &survey.ssh_ports);
        let rules = rules::table(
            &self.target.run,
            lifetime,
            &ports.copied().collect(),
            senders,
        );
        format!("fb_set_rules {} {}", self.lifetime.as_secs(), quote(&rules))
    }

    /// Reads the counters, and checks that the rules are still in effect.
    fn list(&self, host: &Host, table: &mut Table) {
        let is_fresh = table
            .listed_at
            .is_some_and(|at| at.elapsed() < LISTING_FRESH_FOR);
        if table.installed.is_empty() || table.in_doubt || is_fresh {
            return;
        }
        match host.ask("fb_table; true") {
            Ok(listing) if rules::is_active(&listing, &self.target.run) => table.listing = listing,
            Ok(_) => self.doubt(format!(
                "{host}: the rules expired or were removed during the fault"
            )),
            Err(problem) => self.doubt(problem),
        }
        table.listed_at = Some(Instant::now());
    }

    pub(super) fn count(&self, link: Link) -> LinkCounters {
        let mut table = lock(&self.tables[link.to.0]);
        self.list(&self.hosts[link.to.0], &mut table);
        table.total(link.from)
    }
}
