//! Runs that take a cluster through one phase, and then try the crash states of its members.

use std::sync::Arc;

use super::{MAINTENANCE_MS, classes_of, is_open};
use crate::faults::choice::ALL;
use crate::faults::crash_states::{STARTS_PER_REJOIN, Variant};
use crate::faults::places::Places;
use crate::faults::request::Request;
use crate::faults::{Action, KILL, RESTART};
use crate::plan::script::Entry;
use crate::series::campaign::Strategy;
use crate::series::campaign::cases::classes::known;
use crate::series::campaign::cases::crash_points::{self, AWAY_MS, FIRST_ROUND_MS};
use crate::series::campaign::cases::lessons::{Absence, Lessons};
use crate::series::campaign::cases::space::{Draft, Load, Space};
use crate::series::campaign::ledger::{Choice, Offer};
use crate::topology::node::NodeId;

/// The rejoins of a tour's first run. Its second tries each kind of state, and later runs have
/// twice as many rejoins each time.
const FIRST_REJOINS: u32 = 8;
const REJOINS_MIN: u32 = 4;
const REJOINS_MAX: u32 = 128;

/// What the generator knows beyond the lessons.
pub struct Tours<'a> {
    pub space: &'a Space,
    pub lessons: &'a Lessons,
    /// The absence that leads to a snapshot, if one was found.
    pub absence: Option<Absence>,
    /// The rejoins for which there is time.
    pub rejoins_max: u32,
    pub passes: Option<usize>,
}

impl Tours<'_> {
    /// `choice` ends with the size of the run.
    pub fn next(&self, choice: &Choice<'_>) -> Option<Draft> {
        let space = self.space;
        let nodes = size(space).filter(|_| space.has_cluster_states)?;
        let classes = |variant: Variant| classes_of(space, [variant.power_cut()], nodes);
        let is_promised = |it| classes(it).iter().all(|id| space.classes[*id].is_promised);
        let is_open = |it| is_open(space, self.lessons, &classes(it));
        // The other states include those of kills.
        let has_kills = is_promised(Variant::Usual) && is_open(Variant::Usual);
        let kills = (!has_kills).then_some(Variant::Kills);
        let variants = kills.into_iter().chain([Variant::Usual, Variant::Strict]);
        let offers = variants
            .filter(|it| self.rejoins_max >= REJOINS_MIN && is_open(*it))
            .map(|it| Offer::new(it.power_cut().family(), it).promised(is_promised(it)));
        choice.among(offers).into_iter().find_map(|variant| {
            let tours = all(space, nodes, self.absence);
            // Each variant begins with the first phase, whatever the others have tried.
            let strict = if variant.value == Variant::Strict { " with names" } else { "" };
            let offer = |it: Tour| Offer::new(format!("{}{strict}", it.name), it);
            let tours = variant.choice.among(tours.into_iter().map(offer));
            let tour = tours.into_iter().find(|it| {
                !it.choice.is_running()
                    && self.passes.is_none_or(|passes| it.choice.runs() < passes)
            })?;
            let states = self.states(variant.value, tour.choice.runs());
            let draft = tour.value.with(variant.value, states).picked(&tour.choice);
            let classes = classes(variant.value).into_iter();
            Some(classes.fold(draft, |draft, it| draft.testing(it, space, self.lessons)))
        })
    }

    fn states(&self, variant: Variant, runs: usize) -> Arc<dyn Action> {
        let most = self.rejoins_max.min(REJOINS_MAX);
        let wanted = FIRST_REJOINS.saturating_mul(2u32.saturating_pow(runs as u32));
        match runs == 1 {
            true => variant.by_kind(most),
            false => variant.action(wanted.min(most) * STARTS_PER_REJOIN),
        }
    }
}

/// The number of nodes, if the target has a cluster.
fn size(space: &Space) -> Option<usize> {
    crash_points::sizes(space).into_iter().find(|it| *it > 1)
}

/// A run that shows whether the target can have any.
pub fn example(space: &Space) -> Result<Draft, String> {
    let nodes = size(space).ok_or("the target has no cluster")?;
    if !space.classes[space.classes.named(known::KILL)].is_promised
        || [KILL.name, RESTART.name].iter().any(|it| !space.allows(it))
    {
        return Err("the crash states of a cluster need one that survives kills".to_owned());
    }
    let tour = all(space, nodes, None)
        .pop()
        .ok_or("there is no workload")?;
    Ok(tour.with(Variant::Usual, Variant::Usual.by_kind(REJOINS_MIN)))
}

struct Tour {
    name: &'static str,
    draft: Draft,
    victims: Places,
}

impl Tour {
    fn new(space: &Space, name: &'static str, workload: &str, nodes: usize) -> Tour {
        Tour {
            name,
            victims: space.place(NodeId(nodes - 1)),
            draft: Draft {
                settings: space.full_stress(workload),
                length_ms: FIRST_ROUND_MS,
                ..Draft::new(Strategy::CrashStates, workload, nodes)
            },
        }
    }

    /// Adds a fault on the victim, unless it has its own place.
    fn then(mut self, fault: Request, lasts_ms: u64, calm_ms: u64) -> Tour {
        let fault = if fault.is_open() { fault.on(self.victims.clone()) } else { fault };
        let entry = Entry::new(fault)
            .at_ms(self.draft.length_ms)
            .for_ms(lasts_ms);
        self.draft.schedule.entries.push(entry);
        self.draft.length_ms += lasts_ms + calm_ms;
        self
    }

    fn with(mut self, variant: Variant, states: Arc<dyn Action>) -> Draft {
        let states = Request::of_action(states).on(self.victims);
        let entries = &mut self.draft.schedule.entries;
        entries.insert(0, Entry::new(states).at_ms(0).for_ms(1));
        let strict = if variant == Variant::Strict { "strict " } else { "" };
        Draft {
            fault: format!("{strict}crash states of {}", self.name),
            ..self.draft
        }
    }
}

/// The rare phases first. The last tour has the load of every node.
fn all(space: &Space, nodes: usize, absence: Option<Absence>) -> Vec<Tour> {
    let Some(workload) = space.matrix.workloads.first() else {
        return Vec::new();
    };
    let felt_ms = space.felt_ms();
    let tour = |name| Tour::new(space, name, workload, nodes);
    let mut all = Vec::new();
    let group = space.target.topology(nodes);
    for renewal in space.renewals() {
        if !renewal.effects().loses_disk() && renewal.may_hit(&group, NodeId(nodes - 1)) {
            let name = if renewal.effects().is_upgrade() { "an upgrade" } else { "a join" };
            let mut tour = tour(name);
            // A new member should have something to copy.
            tour.draft.length_ms += FIRST_ROUND_MS;
            all.push(tour.then(renewal.opened(), felt_ms, FIRST_ROUND_MS));
        }
    }
    let work = space.maintenance_of(nodes).next();
    let workloads = work.map_or(Vec::new(), |it| crash_points::workloads(space, it.family()));
    let maintenance = |name, workload: &&str| {
        let mut tour = Tour::new(space, name, workload, nodes);
        tour.draft.length_ms += FIRST_ROUND_MS;
        let works = space.maintenance(workload, nodes).into_iter();
        works.fold(tour, |tour, it| tour.then(it, MAINTENANCE_MS, 1))
    };
    all.extend(
        workloads
            .first()
            .map(|it| maintenance("all maintenance", it)),
    );
    if let Some(absence) = absence {
        let mut tour = tour("a snapshot");
        tour.draft.bursts = vec![absence.burst(tour.draft.length_ms + felt_ms)];
        let away_ms = felt_ms + Absence::REST_MS;
        all.push(tour.then(Absence::fault(space), away_ms, 2 * felt_ms));
    }
    // Stress can hide a bug, for example if it leaves no write pending when the maintenance begins.
    let other = workloads.get(1).or(workloads.first());
    let plain = other.map(|it| maintenance("maintenance without stress", it));
    if let Some(mut tour) = plain.filter(|it| !it.draft.settings.is_empty()) {
        tour.draft.settings.clear();
        tour.draft.load = Load::Usual;
        all.push(tour);
    }
    all.push(Tour {
        victims: Places::from(&ALL),
        ..tour("a recovery").then(Request::of(&KILL), AWAY_MS, felt_ms)
    });
    all
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::series::campaign::ledger::Ledger;

    fn drafts(target: &str, rejoins_max: u32, count: usize) -> Vec<Draft> {
        let mut space = Space::of_built_in(target);
        space.has_cluster_states = true;
        let tours = Tours {
            space: &space,
            lessons: &Lessons::default(),
            absence: Some(Absence { calls: 400 }),
            rejoins_max,
            passes: None,
        };
        let mut ledger = Ledger::default();
        let next = |at| {
            let draft = tours.next(&ledger.choice())?;
            let plan = draft.outline(&space, 1);
            assert_eq!(
                crate::backend::crash_states::check(&plan, &space.target),
                Ok(())
            );
            ledger.begin(at, &draft.path);
            ledger.end(at, 10.0, false);
            Some(draft)
        };
        (0..count).map_while(next).collect()
    }

    #[test]
    fn each_phase_has_a_sample_of_its_states_before_any_has_more() {
        let mut all = drafts("etcd", u32::MAX, 11);
        all.retain(|draft| draft.path[0] == "power");
        assert_eq!(
            Vec::from_iter(all[..5].iter().map(|draft| &draft.path[1])),
            [
                "a join",
                "all maintenance",
                "a snapshot",
                "maintenance without stress",
                "a recovery"
            ]
        );
        let schedule = |at: usize| all[at].schedule.to_string();
        assert!(schedule(0).starts_with("crash-states=64:n3"));
        assert!(schedule(5).starts_with("crash-states=128kinds:n3"));
        assert_eq!(all[1].workload, "rw-range", "only deletes can come back");
        assert!(all[3].workload == "set" && all[3].settings.is_empty());
    }

    #[test]
    fn a_store_that_promises_no_power_cut_gets_kills_first() {
        assert_eq!(drafts("redis-sentinel", u32::MAX, 1)[0].path[0], "kill");
    }

    #[test]
    fn no_run_begins_without_time_for_it() {
        assert!(drafts("etcd", REJOINS_MIN - 1, 1).is_empty());
    }
}
