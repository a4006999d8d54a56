//! The fault model: the classes of fault that a campaign tries, and which of them the store
//! promises to survive. Each class is one row of the report's table.

pub mod known;
mod promises;

use std::collections::BTreeMap;
use std::fmt::Display;
use std::ops::{Index, IndexMut};

use super::matrix::{Matrix, OptionValue, own_faults};
use crate::faults::choice::{ALL, MAJORITY, NodeChoice};
use crate::faults::effects::Effects;
use crate::faults::places::Aim;
use crate::faults::request::Request;
use crate::faults::trigger::START_UP;
use crate::faults::{OWN_EFFECTS, Scope, families};
use crate::plan::schedule::PlannedFault;
use crate::runner::faults::FaultRecord;
use crate::series::campaign::ledger::Offer;
use crate::targets::description::{Description, Survives};
use crate::topology::Topology;
use crate::topology::node::NodeId;
use known::{KNOWN, Known};

/// The fewest nodes of which one can lose its data while a majority keeps it.
pub const NODES_WITH_COPIES: usize = 3;

/// Harsher classes have higher ids.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClassId(pub usize);

#[derive(Debug, Clone)]
pub struct Class {
    pub name: &'static str,
    pub title: String,
    /// The most revealing first.
    pub kinds: Vec<Kind>,
    /// Those of its main fault. They decide where the class fits in a sequence.
    pub effects: Effects,
    pub is_promised: bool,
    /// Why the promise does not cover lost writes and stale reads.
    pub caveat: Option<String>,
    /// Its faults cannot harm data, and no caveat lets the store fail under them in any way.
    pub spares_data: bool,
    /// The setting that this class is for. It has another promise than the usual settings.
    pub setting: Option<OptionValue>,
    /// The promise for certain nodes that this class is for.
    pub only: Option<Request>,
    /// Why the class cannot be tested.
    pub obstacle: Option<String>,
    /// The obstacle is the host, and not the target.
    pub is_refused_here: bool,
    /// What is missing if the target cannot have its faults.
    pub needs: Option<&'static str>,
    implied_by: Option<&'static str>,
    /// False for a fault of the target file that is to run only by itself.
    is_mixed: bool,
}

#[derive(Debug, Clone)]
pub struct Kind {
    pub request: Request,
    /// The fewest nodes that the victim's role must have.
    pub nodes_min: usize,
    /// False if this host or target cannot have it.
    pub is_possible: bool,
}

#[derive(Debug, Clone, Default)]
pub struct Classes(Vec<Class>);

/// A fault in a cluster, as far as it decides the class.
pub struct Hit<'a> {
    /// An action, or a request.
    pub what: &'a dyn Display,
    pub nodes: &'a [NodeId],
    pub topology: &'a Topology,
}

impl Hit<'_> {
    /// Whether it strikes only where a promise that names nodes or a role allows.
    fn is_within(&self, promise: &Request) -> bool {
        let aim = promise
            .places()
            .map(|it| it.aim(promise.scope(), self.topology));
        match aim {
            Some(Ok(Aim::Named(on))) => self.nodes.iter().all(|it| on.named().contains(it)),
            Some(Ok(Aim::Choice(choice, Some(role)))) => {
                let group = self.topology.only(&role).unwrap_or_default();
                let most = if is_for_many(choice) { group.size() } else { group.minority().max(1) };
                self.nodes.len() <= most && group.votes_of(self.nodes) == self.nodes.len()
            }
            _ => false,
        }
    }
}

pub(super) fn is_for_many(choice: &NodeChoice) -> bool {
    [ALL.name, MAJORITY.name].contains(&choice.name)
}

impl Kind {
    fn new(request: Request, nodes_min: usize) -> Kind {
        Kind {
            request,
            nodes_min,
            is_possible: true,
        }
    }

    /// The roles in which it can strike, or else the whole cluster.
    pub fn groups(&self, topology: &Topology) -> Vec<Topology> {
        let has_links = topology.size() > 1 || self.request.scope() == Scope::Nodes;
        let mut groups = topology.exposed().groups();
        groups.retain(|group| self.is_possible && has_links && group.size() >= self.nodes_min);
        groups
    }
}

impl Class {
    fn known(known: &Known) -> Class {
        let kind = |nodes_min| {
            move |text: &&str| Kind::new(text.parse().expect("it is a built-in fault"), nodes_min)
        };
        let with_copies = known.kinds_with_copies.iter().map(kind(NODES_WITH_COPIES));
        let kinds = Vec::from_iter(known.kinds.iter().map(kind(1)).chain(with_copies));
        Class {
            name: known.name,
            title: known.title.to_owned(),
            effects: kinds.first().map_or(OWN_EFFECTS, |it| it.request.effects()),
            kinds,
            is_promised: false,
            caveat: None,
            spares_data: false,
            setting: None,
            only: None,
            obstacle: None,
            is_refused_here: false,
            needs: known.needs,
            implied_by: known.implied_by,
            is_mixed: true,
        }
    }

    fn of_one(request: Request, effects: Effects) -> Class {
        let title = request.to_string();
        Class {
            name: crate::text::names::intern(&title),
            title,
            kinds: vec![Kind::new(request, 1)],
            effects,
            needs: None,
            ..Class::known(&KNOWN[0])
        }
    }

    /// Whether a sequence can have its faults.
    pub fn is_drawn(&self) -> bool {
        let is_fault =
            ![known::MAINTENANCE, known::REQUEST].contains(&self.name) && !self.kinds.is_empty();
        is_fault && self.obstacle.is_none() && self.is_mixed
    }

    /// Whether one run can have the faults of both classes at the same time.
    pub fn can_overlap(&self, other: &Class) -> bool {
        let wounds = |it: &Class| it.effects.can_destroy_node();
        let stops_all = |it: &Class| {
            it.effects.is_instant() && it.kinds.iter().all(|kind| kind.request.places().is_some())
        };
        let are_crashes = self.effects.is_instant() && other.effects.is_instant();
        let is_pointless = wounds(self) && wounds(other)
            || are_crashes && (stops_all(self) || stops_all(other))
            || self.name == other.name;
        self.is_drawn() && other.is_drawn() && !is_pointless
    }

    /// Whether a node of this role can have the fault, by the kind that describes it best.
    pub fn allows(&self, fault: &Request, group: &Topology) -> bool {
        let kinds = self.kinds.iter().filter(|it| it.request.covers(fault));
        let best = kinds.max_by_key(|it| it.request.anywhere().to_string().len());
        best.is_some_and(|it| it.is_possible && group.size() >= it.nodes_min)
    }

    /// How closely the class describes the fault; `None` if it does not.
    fn fit(&self, hit: &Hit<'_>) -> Option<usize> {
        if let Some(only) = &self.only {
            return (only.covers(hit.what) && hit.is_within(only)).then_some(usize::MAX);
        }
        let groups = hit.topology.groups();
        let is_wide = groups
            .iter()
            .any(|it| it.votes_of(hit.nodes) > it.minority());
        let requests = self.kinds.iter().map(|kind| &kind.request);
        let fitting = requests.filter(|it| it.covers(hit.what));
        fitting
            .filter(|it| is_wide || it.places().is_none() || !self.effects.is_power_cut())
            .map(|it| it.anywhere().to_string().len())
            .max()
    }
}

impl Classes {
    /// `more` is what the user promises beyond the target file.
    pub fn of(target: &Description, matrix: &Matrix, more: &Survives) -> Classes {
        let mut all = Vec::from_iter(KNOWN.iter().map(Class::known));
        for family in families() {
            for mode in family.modes {
                let request = Request::of(family).in_mode(mode);
                let effects = request.effects();
                // Crash states have the classes of the crashes that they stand for.
                if effects.is_after_the_run() {
                    continue;
                }
                let mut kinds = all.iter().flat_map(|class| &class.kinds);
                if kinds.any(|it| it.request.covers(&request) || request.covers(&it.request)) {
                    continue;
                }

                let joins = family.bearable && family.strikes == Scope::Links;
                match all
                    .iter_mut()
                    .find(|it| joins && it.name == known::PARTITION)
                {
                    Some(class) => class.kinds.push(Kind::new(request, 1)),
                    None => all.push(Class::of_one(request, effects)),
                }
            }
        }
        for request in own_faults(target) {
            match target.fault.get(request.family()) {
                Some(fault) => {
                    let name = request.family();
                    all.push(Class {
                        name,
                        title: name.to_owned(),
                        is_mixed: fault.in_all,
                        ..Class::of_one(request, OWN_EFFECTS)
                    });
                }
                None => {
                    let class = all.iter_mut().find(|it| it.name == known::MAINTENANCE);
                    let nodes_min = target.maintenance[request.family()].min_nodes;
                    if let Some(class) = class {
                        class.kinds.push(Kind::new(request, nodes_min));
                    }
                }
            }
        }
        Classes(promises::apply(all, target, matrix, more))
    }

    pub fn ids(&self) -> impl DoubleEndedIterator<Item = ClassId> + Clone + use<> {
        (0..self.0.len()).map(ClassId)
    }

    pub fn iter(&self) -> impl Iterator<Item = &Class> {
        self.0.iter()
    }

    pub fn offer(&self, id: ClassId) -> Offer<ClassId> {
        Offer::new(&self[id].title, id).promised(self[id].is_promised)
    }

    /// The known class of this name, for the usual settings.
    pub fn named(&self, name: &str) -> ClassId {
        let found = self.ids().find(|id| self[*id].name == name);
        found.expect("every known class is there")
    }

    /// The class of the kills or the restarts that a run can have although its plan lists none.
    pub fn of_family(&self, family: &str) -> ClassId {
        let has_it = |it: &Class| it.kinds.iter().any(|it| it.request.family() == family);
        let found = self
            .ids()
            .find(|id| has_it(&self[*id]) && self[*id].only.is_none());
        found.unwrap_or_else(|| self.named(known::KILL))
    }

    /// The classes that a fault has under some settings, that for the usual ones first.
    pub fn all_of(&self, hit: &Hit<'_>) -> Vec<ClassId> {
        let fits = self.ids().filter_map(|id| Some((self[id].fit(hit)?, id)));
        let Some((fit, best)) = fits.max() else {
            return Vec::new();
        };
        let is_twin = |it: &Class| {
            (it.name, &it.only) == (self[best].name, &self[best].only) && it.fit(hit) == Some(fit)
        };
        self.ids().filter(|id| is_twin(&self[*id])).collect()
    }

    pub fn of_hit(&self, hit: &Hit<'_>, options: &BTreeMap<String, String>) -> Option<ClassId> {
        let is_set = |it: &OptionValue| options.get(&it.name) == Some(&it.value);
        let mut all = self.all_of(hit).into_iter();
        all.rfind(|id| self[*id].setting.as_ref().is_none_or(is_set))
    }

    /// The class of a planned fault. `record` says where it struck, if it did.
    pub fn of_fault(
        &self,
        planned: &PlannedFault,
        record: Option<&FaultRecord>,
        run: &Cluster<'_>,
    ) -> Option<ClassId> {
        if planned.is_at_start_up() {
            return Some(self.named(START_UP));
        }
        let action = &planned.fault.action;
        let cut = action.crash_states().map(|it| it.variant.power_cut());
        let mut nodes = record
            .filter(|it| it.was_injected())
            .map_or_else(|| planned.fault.nodes(), |it| it.nodes.clone());
        // Each crash state cuts the power of one node.
        nodes.truncate(if cut.is_some() { 1 } else { nodes.len() });
        let hit = Hit {
            what: cut.as_ref().map_or(action as &dyn Display, |it| it),
            nodes: &nodes,
            topology: run.topology,
        };
        self.of_hit(&hit, run.options)
    }
}

/// The nodes and settings of a run.
pub struct Cluster<'a> {
    pub topology: &'a Topology,
    pub options: &'a BTreeMap<String, String>,
}

impl Index<ClassId> for Classes {
    type Output = Class;

    fn index(&self, id: ClassId) -> &Class {
        &self.0[id.0]
    }
}

impl IndexMut<ClassId> for Classes {
    fn index_mut(&mut self, id: ClassId) -> &mut Class {
        &mut self.0[id.0]
    }
}

#[cfg(test)]
mod tests;
