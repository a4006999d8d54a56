//! Partitions: some links drop all packets. A partition can be complete, partial or simplex. These
//! shapes come from Jepsen's nemesis and from *Alquraan et al., An Analysis of Network-Partitioning
//! Failures in Cloud Systems* (OSDI 2018).

use std::sync::Arc;

use super::effects::{Data, Declaration, Effects, Links, Members, Process};
use super::link_fault::{Effect, LinkFault};
use super::{Family, Mode, Scope, Strength};
use crate::faults::link::conditions::Conditions;

pub const FAMILY: Family = Family {
    name: "partition",
    about: "drop all packets between some nodes; clients still reach every node",
    strikes: Scope::Links,
    modes: &[Mode::unnamed(Strength::Only(|| {
        Arc::new(LinkFault::new(&FAMILY, "", Conditions::cut(), &CUT))
    }))],
    bearable: true,
    usual: &[
        "halves",
        "one",
        "leader",
        "majority-ring",
        "bridge",
        "one-way",
    ],
};

const EFFECTS: Effects = Effects {
    process: Process::Runs,
    restart: None,
    data: Data::Nothing,
    members: Members::Unchanged,
    links: Links::Cut,
    includes: &[],
    device: None,
    follow_up: None,
};

pub const DECLARATION: Declaration = Declaration::new(&FAMILY, &[("", EFFECTS)]);

const CUT: Effect = Effect {
    describe: |counters| match counters.held_packets {
        0 => "dropped".to_owned(),
        _ => "dropped or held back".to_owned(),
    },
    // The loopback fabric proxies TCP streams and cannot drop data, so it holds the data instead.
    affected: |counters| counters.cut_packets + counters.held_packets,
    spares_none: true,
};
