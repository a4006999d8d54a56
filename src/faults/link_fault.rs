//! Code shared by all link faults: imposes conditions on links and reads the links' packet counters
//! as evidence.

use std::fmt;
use std::sync::Arc;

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
    /// True if the fault affects every packet.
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
        Ok(active(what, async { fault.heal() }))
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

/// Stored results have no other sign that a fault met idle links.
const NO_TRAFFIC: &str = "the nodes sent no traffic";

impl Evidence {
    /// Whether a fault on links has met no packet of the store.
    pub(crate) fn is_of_idle_links(&self) -> bool {
        self.reason().contains(NO_TRAFFIC)
    }
}

impl ActiveFault {
    fn heal(self) -> Evidence {
        let links = self.links.iter().zip(&self.before);
        let since = links.map(|(link, before)| self.testbed.counters(*link).since(before));
        let counters = Vec::from_iter(since);
        self.testbed.lift(self.imposed);
        let affected = self.effect.affected;
        let all = counted(self.links.len(), "link");
        let links = counters.iter().filter(|link| affected(link) > 0).count();
        let sum: LinkCounters = counters.into_iter().sum();
        let (packets, how) = (affected(&sum), (self.effect.describe)(&sum));
        let share = format!("{packets} of {}", counted(sum.packets as usize, "packet"));
        if packets > 0 && self.effect.spares_none {
            let packets = counted(packets as usize, "packet");
            Evidence::installed(format!("{packets} {how}, on {links} of {all}"))
        } else if packets > 0 {
            Evidence::installed(format!("{share} {how}, on {links} of {all}"))
        } else if sum.packets > 0 {
            Evidence::indeterminate(format!("{share} on {all} were {how}"))
        } else if self.testbed.may_stay_idle() {
            Evidence::installed(format!("{NO_TRAFFIC} on its {all}"))
        } else {
            Evidence::indeterminate(format!(
                "{NO_TRAFFIC} on its {all}, so it proves nothing; let the nodes talk over the \
                 addresses that faultbench gives them, or let the fault last longer"
            ))
        }
    }
}
