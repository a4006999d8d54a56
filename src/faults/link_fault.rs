//! Code shared by all link faults: imposes conditions on links and reads the links' packet counters
//! as evidence.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::evidence::{Evidence, Injection, active};
use super::selector::SelectedNodes;
use super::testbed::Testbed;
use super::{Action, Family, Outage};
use crate::faults::link::Link;
use crate::faults::link::conditions::Conditions;
use crate::faults::link::counters::LinkCounters;
use crate::faults::link::impositions::Imposed;
use crate::text::names::counted;

/// Conditions imposed on links.
#[derive(Debug)]
pub struct LinkFault {
    pub family: &'static Family,
    /// The fault in `--nemesis` syntax.
    pub text: String,
    pub conditions: Conditions,
    pub effect: &'static Effect,
}

/// How to read a fault's effect from link counters.
#[derive(Debug)]
pub struct Effect {
    pub affected: fn(&LinkCounters) -> u64,
    /// Describes what happened to the affected packets, such as "dropped".
    pub describe: fn(&LinkCounters) -> String,
    /// True if the fault affects every packet. One probe packet is then enough to show its effect.
    pub spares_none: bool,
}

impl LinkFault {
    /// `strength` is the text after `=` in `--nemesis`, or empty if the family takes none.
    pub fn new(
        family: &'static Family,
        strength: &str,
        conditions: Conditions,
        effect: &'static Effect,
    ) -> LinkFault {
        let text = match strength {
            "" => family.name.to_owned(),
            strength => format!("{}={strength}", family.name),
        };
        LinkFault {
            family,
            text,
            conditions,
            effect,
        }
    }

    /// Parses `strength` as the value of a link condition. The family's name selects the condition.
    pub fn of_strength(
        family: &'static Family,
        strength: &str,
        effect: &'static Effect,
    ) -> Result<LinkFault, String> {
        let conditions: Conditions = format!("{}={strength}", family.name).parse()?;
        Ok(LinkFault {
            text: conditions.to_string(),
            ..LinkFault::new(family, strength, conditions, effect)
        })
    }
}

impl fmt::Display for LinkFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl Action for LinkFault {
    fn family(&self) -> &'static Family {
        self.family
    }

    fn outage(&self) -> Outage {
        if self.conditions.cut || self.conditions.hold {
            Outage::Links
        } else {
            Outage::Nothing
        }
    }

    fn milder(&self) -> Option<Arc<dyn Action>> {
        let conditions = self.conditions.milder();
        (conditions != self.conditions).then(|| {
            Arc::new(LinkFault {
                text: conditions.to_string(),
                conditions,
                ..*self
            }) as _
        })
    }

    fn inject(&self, testbed: &Arc<dyn Testbed>, selected: &SelectedNodes) -> Injection {
        let mut links = selected.links.clone();
        links.sort();
        links.dedup();
        if links.is_empty() {
            return Err(format!(
                "{} has no links to other nodes",
                selected.nodes_in_words
            ));
        }
        let before = links.iter().map(|link| testbed.counters(*link)).collect();
        let imposed = testbed.impose(&links, &self.conditions)?;
        let fault = ActiveFault {
            testbed: Arc::clone(testbed),
            imposed,
            effect: self.effect,
            links,
            before,
        };
        let what = format!("{self} {}", selected.links_in_words);
        Ok(active(what, fault.heal()))
    }
}

struct ActiveFault {
    testbed: Arc<dyn Testbed>,
    imposed: Imposed,
    effect: &'static Effect,
    links: Vec<Link>,
    /// Each link's counters when the fault started.
    before: Vec<LinkCounters>,
}

/// How long to wait for probes to be counted. This normally takes microseconds.
const PROBE_TIMEOUT: Duration = Duration::from_millis(200);
const PROBE_POLL: Duration = Duration::from_millis(2);

/// Stored results have no other sign that a fault met only probes.
const NO_TRAFFIC: &str = "the nodes sent no traffic";

impl Evidence {
    /// Whether a fault on links has met faultbench's probes, and no packet of the store.
    pub(crate) fn is_of_idle_links(&self) -> bool {
        matches!(self, Evidence::Installed { observed } if observed.contains(NO_TRAFFIC))
    }
}

impl ActiveFault {
    async fn heal(self) -> Evidence {
        let (affected, spares_none) = (self.effect.affected, self.effect.spares_none);
        let node_traffic: LinkCounters = self.counters().into_iter().sum();
        // Send probes if the nodes sent nothing over these links. For example, in a bridge
        // partition, the cut links stay idle if the bridge node is the leader.
        let needs_probes = affected(&node_traffic) == 0 && spares_none;
        let probed = if needs_probes { self.probe().await } else { Ok(()) };
        let counters = self.counters();
        self.testbed.lift(self.imposed);
        let all = counted(self.links.len(), "link");
        let links = counters.iter().filter(|link| affected(link) > 0).count();
        let sum: LinkCounters = counters.into_iter().sum();
        let (packets, how) = (affected(&sum), (self.effect.describe)(&sum));
        let share = format!("{packets} of {}", counted(sum.packets as usize, "packet"));
        if affected(&node_traffic) > 0 {
            let packets = if spares_none { counted(packets as usize, "packet") } else { share };
            return Evidence::installed(format!("{packets} {how}, on {links} of {all}"));
        }
        match probed {
            Ok(()) if links == 1 && self.links.len() == 1 => {
                Evidence::installed(format!("probe {how} on the only link ({NO_TRAFFIC} on it)"))
            }
            Ok(()) if links == self.links.len() => {
                Evidence::installed(format!("probes {how} on all {all} ({NO_TRAFFIC} on them)"))
            }
            Ok(()) => Evidence::indeterminate(format!("{share} on {all} were {how}")),
            Err(error) => {
                Evidence::indeterminate(format!("the nodes used none of the {all}, and {error}"))
            }
        }
    }

    /// Each link's counters since the fault started.
    fn counters(&self) -> Vec<LinkCounters> {
        let links = self.links.iter().zip(&self.before);
        let since = links.map(|(link, before)| self.testbed.counters(*link).since(before));
        since.collect()
    }

    /// Sends a probe over each link and waits until the fault has affected every probe.
    async fn probe(&self) -> Result<(), String> {
        let sent = self.testbed.probe(&self.links);
        sent.map_err(|error| format!("probes could not be sent: {error}"))?;
        let start = Instant::now();
        let is_hit = |link: &LinkCounters| (self.effect.affected)(link) > 0;
        while !self.counters().iter().all(is_hit) && start.elapsed() < PROBE_TIMEOUT {
            sleep(PROBE_POLL).await;
        }
        Ok(())
    }
}
