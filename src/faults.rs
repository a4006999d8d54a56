//! Faults. Each family's module defines how its faults are generated, injected and observed.
//!
//! A fault consists of an [`Action`] and a [`NodeSelector`], which picks the nodes or links to
//! target. Faults have the same syntax in `--nemesis`, schedules and plans. A fault acts only
//! through a [`Testbed`] and never touches processes or packets directly.

mod arming;
pub mod choice;
mod clock;
pub mod corrupt_file;
mod cpu;
pub mod crash_states;
mod custom;
mod disk;
pub mod disk_fault;
pub mod effects;
pub mod evidence;
pub(crate) mod fate;
pub mod in_place;
mod kill;
pub mod link;
mod link_fault;
pub(crate) mod lookup;
mod lose_disk;
pub mod loss;
pub mod membership;
mod memory;
pub mod node_states;
mod one_request;
mod packets;
mod partition;
pub mod past;
mod pause;
pub mod places;
mod plain;
mod power;
pub mod request;
pub mod request_fault;
mod restart;
mod rolling_restart;
pub mod selector;
pub mod skew;
mod start_modes;
mod task;
pub mod testbed;
pub mod trigger;

use std::fmt;
use std::sync::Arc;

use rand_chacha::ChaCha8Rng;
use serde::{Deserialize, Serialize};
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::task::block_in_place;

pub use crate::compat::faults::*;
use crate::topology::Topology;
use crate::topology::node::NodeId;
pub use clock::{FAMILY as CLOCK, JUMP as CLOCK_JUMP};
pub(crate) use custom::{EFFECTS as OWN_EFFECTS, is_reserved, yields};
pub use disk::{FAMILY as DISK, fail_once};
use effects::{Data, Declaration, Device, Effects, Milder};
use evidence::{Injected, Injection};
pub use kill::FAMILY as KILL;
use link_fault::Effect;
pub use lose_disk::FAMILY as LOSE_DISK;
pub use membership::{GROW, REPLACE, SHRINK};

pub use one_request::FAMILY as REQUEST;
pub use packets::DELAY;
pub(crate) use packets::HOLD;
pub use partition::FAMILY as PARTITION;
pub use pause::FAMILY as PAUSE;
use plain::Inject;
pub use power::{
    CLEAN as POWER_CLEAN, FAMILY as POWER, STRICT as STRICT_POWER, TORN as POWER_TORN,
};
pub use restart::FAMILY as RESTART;
pub(crate) use rolling_restart::FAMILY as ROLLING_RESTART;
use selector::{NodeSelector, SelectedNodes};
pub use start_modes::{CONFIG_DRIFT, UPGRADE};
use testbed::Testbed;

/// Seeds depend on this order, so a new family goes last.
const DECLARATIONS: &[Declaration] = &[
    partition::DECLARATION,
    kill::DECLARATION,
    pause::DECLARATION,
    power::DECLARATION,
    power::STRICT_DECLARATION,
    crash_states::DECLARATION,
    disk::DECLARATION,
    cpu::DECLARATION,
    memory::DECLARATION,
    restart::DECLARATION,
    rolling_restart::DECLARATION,
    start_modes::UPGRADE_DECLARATION,
    start_modes::DRIFT_DECLARATION,
    membership::REPLACE_DECLARATION,
    membership::SHRINK_DECLARATION,
    membership::GROW_DECLARATION,
    lose_disk::DECLARATION,
    corrupt_file::DECLARATION,
    clock::DECLARATION,
    packets::DELAY_DECLARATION,
    packets::LOSS_DECLARATION,
    packets::DUPLICATE_DECLARATION,
    packets::REORDER_DECLARATION,
    packets::CORRUPT_DECLARATION,
    packets::TAMPER_DECLARATION,
    packets::RATE_DECLARATION,
    packets::MTU_DECLARATION,
    packets::RESET_DECLARATION,
    packets::HOLD_DECLARATION,
    one_request::DECLARATION,
];

pub const FAMILIES: &[&Family] = &{
    let mut all = [&KILL; DECLARATIONS.len()];
    let mut at = 0;
    while at < all.len() {
        all[at] = DECLARATIONS[at].family;
        at += 1;
    }
    all
};

/// The built-in families with their effects.
pub fn declarations() -> impl Iterator<Item = &'static Declaration> + Clone {
    let all = DECLARATIONS.iter();
    #[cfg(test)]
    let all = all.chain(effects::tests::ADDED.get());
    all
}

pub(crate) fn families() -> impl Iterator<Item = &'static Family> + Clone {
    declarations().map(|it| it.family)
}

/// A kind of fault, as named in `--nemesis`.
#[derive(Debug)]
pub struct Family {
    pub name: &'static str,
    pub about: &'static str,
    pub strikes: Scope,
    /// The variants, selected with `family:mode`. A family without variants has one unnamed mode.
    pub modes: &'static [Mode],
    /// Whether `--nemesis all` includes this family. True only for faults that stores are expected
    /// to tolerate. Other faults must be requested by name.
    pub bearable: bool,
    /// The node choices that the planner cycles through by default. See [`choice::CHOICES`].
    pub usual: &'static [&'static str],
}

/// The first built-in fault that yielded its name to a fault of the target file.
pub const YIELDING: &str = REQUEST.name;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    Nodes,
    /// The links between the selected nodes and the other nodes.
    Links,
}

/// A variant of a fault family, such as `jump` in `clock:jump`.
#[derive(Debug)]
pub struct Mode {
    pub name: &'static str,
    pub about: &'static str,
    /// Whether a request that names no mode includes this one.
    pub is_usual: bool,
    pub strength: Strength,
}

impl Mode {
    const fn unnamed(strength: Strength) -> Mode {
        Mode {
            name: "",
            about: "",
            is_usual: true,
            strength,
        }
    }

    /// The only mode of a family that has no variants and no parameter.
    const fn plain(outage: Outage, inject: Inject) -> Mode {
        Mode::unnamed(Strength::Plain { outage, inject })
    }
}

/// A fault's parameter: the value after `=` in `--nemesis`.
#[derive(Debug)]
pub enum Strength {
    /// No parameter. The function creates the mode's only action.
    Only(fn() -> Arc<dyn Action>),
    /// No parameter. `inject` implements the fault.
    Plain { outage: Outage, inject: Inject },
    /// No parameter. Commands in the target file implement the fault.
    Commands,
    /// The parameter sets one field of [`Conditions`](link::conditions::Conditions). The
    /// field has the same name as the family.
    OfPackets {
        draw: fn(&mut ChaCha8Rng) -> String,
        effect: Effect,
    },
    /// A value given after `=`, or a random value by default.
    Drawn {
        /// An example value for messages.
        example: &'static str,
        draw: fn(&mut ChaCha8Rng) -> Arc<dyn Action>,
        parse: fn(&str) -> Result<Arc<dyn Action>, String>,
    },
}

/// The effect of a fault, regardless of which nodes it targets. Displays in `--nemesis` syntax.
pub trait Action: fmt::Display + fmt::Debug + Send + Sync {
    fn family(&self) -> &'static Family;

    fn effects(&self) -> Effects {
        Effects::of(self.family(), &self.to_string())
    }

    /// A fault that this one [includes](Effects::includes), with as many of its parameters as fit.
    fn reduced_to(&self, milder: Milder) -> Arc<dyn Action> {
        milder.action()
    }

    fn outage(&self) -> Outage {
        Outage::Nothing
    }

    /// Returns this action at half strength, or `None` if the action cannot be weakened.
    fn milder(&self) -> Option<Arc<dyn Action>> {
        None
    }

    /// Returns this action with another seed, or `None` if it has none that a campaign varies.
    fn reseeded(&self, _seed: u64) -> Option<Arc<dyn Action>> {
        None
    }

    /// Whether it makes a disk answer with errors.
    fn fails_file_operations(&self) -> bool {
        self.effects().data == Data::FailedWrites
    }

    /// The most that it does to the wall clocks.
    fn clock_skew(&self) -> Option<skew::Skew> {
        None
    }

    /// The crash states that it asks for.
    fn crash_states(&self) -> Option<crash_states::CrashStates> {
        None
    }

    /// What it does to the request that its trigger holds, in place of [`Action::inject`].
    fn on_request(&self) -> Option<request_fault::RequestFault> {
        None
    }

    /// Injects the fault on the selected nodes or links. Can fail, for example if a node is down.
    fn inject(&self, testbed: &Arc<dyn Testbed>, selected: &SelectedNodes) -> Injection;
}

/// The part of a cluster that is unavailable during a fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outage {
    /// Everything keeps running, possibly degraded.
    Nothing,
    /// The targeted nodes are down or paused.
    Nodes,
    /// The targeted links deliver no packets.
    Links,
}

/// One fault in a plan: an action and the nodes or links it targets.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Fault {
    #[serde(rename = "fault", with = "request::action")]
    pub action: Arc<dyn Action>,
    pub on: NodeSelector,
}

impl PartialEq for Fault {
    fn eq(&self, other: &Fault) -> bool {
        self.on == other.on && self.action.to_string() == other.action.to_string()
    }
}

impl Eq for Fault {}

impl Fault {
    /// The name of the family, as in `--nemesis`.
    pub fn family(&self) -> &'static str {
        self.action.family().name
    }

    pub fn effects(&self) -> Effects {
        self.action.effects()
    }

    /// Whether it is the target's own, and only has the name of a built-in fault.
    pub(crate) fn hides_built_in(&self) -> bool {
        let family = self.action.family();
        yields(family.name) && custom::is_own(family)
    }

    /// The nodes that the fault names explicitly.
    pub fn nodes(&self) -> Vec<NodeId> {
        self.on.named()
    }

    /// The text of `Display`, with the cluster's names for its nodes.
    pub fn in_words(&self, topology: &Topology) -> String {
        match self.action.family().strikes {
            Scope::Nodes => format!("{} {}", self.action, self.on.in_words(topology)),
            Scope::Links => format!("{} {}", self.action, self.on.links_in_words(topology)),
        }
    }

    /// Resolves roles such as "leader" to nodes, then injects the fault. Fails if no node currently
    /// has the role or the fault cannot be injected.
    pub async fn inject(
        &self,
        testbed: &Arc<dyn Testbed>,
    ) -> Result<(SelectedNodes, Box<dyn Injected>), String> {
        let selected = self.on.resolve(&**testbed).await?;
        let injected = blocking(|| self.action.inject(testbed, &selected))?;
        Ok((selected, injected))
    }
}

/// Runs blocking work, such as waiting for a process, without stalling other tasks. A simulation
/// has one thread and never blocks, so it runs the work directly.
pub(crate) fn blocking<T>(work: impl FnOnce() -> T) -> T {
    match Handle::current().runtime_flavor() {
        RuntimeFlavor::CurrentThread => work(),
        _ => block_in_place(work),
    }
}

/// The virtual devices that nodes need for a plan's faults.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields)]
pub struct Needs {
    pub clocks: bool,
    pub disks: bool,
    /// If true, a directory entry survives a power cut only if its directory was synced.
    pub strict_names: bool,
    /// If true, reads go around the page cache, so that a trigger sees them.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub reads: bool,
    /// If true, writes go around the page cache, so that a refused one leaves no trace.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub refusals: bool,
}

impl Needs {
    pub fn are_none(&self) -> bool {
        *self == Needs::default()
    }

    pub fn of<'a>(faults: impl Iterator<Item = &'a Fault> + Clone) -> Needs {
        let any = |has: fn(Effects) -> bool| faults.clone().map(Fault::effects).any(has);
        Needs {
            clocks: any(|it| it.device == Some(Device::Clock)),
            disks: any(Effects::needs_disk),
            strict_names: any(|it| it.data == Data::UnsyncedNames && !it.is_after_the_run()),
            reads: false,
            refusals: any(|it| it.data == Data::FailedWrites),
        }
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.in_words(&Topology::default()))
    }
}
