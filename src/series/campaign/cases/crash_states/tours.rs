//! Runs that take a cluster through one phase, and then try the crash states of its members.

use super::{classes_of, is_open};
use crate::faults::choice::ALL;
use crate::faults::crash_states::{STARTS_PER_REJOIN, Variant};
use crate::faults::places::Places;
use crate::faults::request::Request;
use crate::faults::{KILL, LOSE_DISK, PARTITION, RESTART};
use crate::plan::script::Entry;
use crate::series::campaign::Strategy;
use crate::series::campaign::cases::classes::{ClassId, known};
use crate::series::campaign::cases::crash_points::{self, AWAY_MS, FIRST_ROUND_MS};
use crate::series::campaign::cases::lessons::{Absence, Lessons};
use crate::series::campaign::cases::space::{Draft, Space};
use crate::series::campaign::ledger::{Choice, Offer};
use crate::topology::node::NodeId;

/// The states of a tour's first run. Each further run of it has twice as many, if the time allows.
const FIRST_STATES: u32 = 16 * STARTS_PER_REJOIN;
const STATES_MIN: u32 = 4 * STARTS_PER_REJOIN;
const STATES_MAX: u32 = 128 * STARTS_PER_REJOIN;
const MAINTENANCE_MS: u64 = 600;

/// What the generator knows beyond the lessons.
pub struct Tours<'a> {
    pub space: &'a Space,
    pub lessons: &'a Lessons,
    /// The absence that leads to a snapshot, if one was found.
    pub absence: Option<Absence>,
    /// The states for which there is time.
    pub states_max: u32,
    pub passes: Option<usize>,
}

impl Tours<'_> {
    /// `choice` ends with the size of the run.
    pub fn next(&self, choice: &Choice<'_>) -> Option<Draft> {
        let space = self.space;
        let nodes = size(space).filter(|_| space.has_cluster_states)?;
        let classes = |variant: Variant| classes_of(space, [variant.power_cut()], nodes);
        let is_promised = |id: &ClassId| space.classes[*id].is_promised;
        let usual = classes(Variant::Usual);
        // The other states include those of kills.
        let has_kills = usual.iter().all(is_promised) && is_open(space, self.lessons, &usual);
        let kills = (!has_kills).then_some(Variant::Kills);
        let variants = kills.into_iter().chain([Variant::Usual, Variant::Strict]);
        let offers = variants
            .filter(|it| {
                self.states_max >= STATES_MIN && is_open(space, self.lessons, &classes(*it))
            })
            .map(|it| {
                Offer::new(it.power_cut().family(), it)
                    .promised(classes(it).iter().all(is_promised))
            });
        choice.among(offers).into_iter().find_map(|variant| {
            let tours = all(space, nodes, self.absence).into_iter();
            // Each variant begins with the rarest phase, whatever the others have tried.
            let strict = if variant.value == Variant::Strict { " with names" } else { "" };
            let offer = |it: Tour| Offer::new(format!("{}{strict}", it.name), it);
            let tours = variant.choice.among(tours.map(offer));
            let tour = tours.into_iter().find(|it| {
                !it.choice.is_running()
                    && self.passes.is_none_or(|passes| it.choice.runs() < passes)
            })?;
            let wanted =
                FIRST_STATES.saturating_mul(2u32.saturating_pow(tour.choice.runs() as u32));
            let states = wanted.min(self.states_max).min(STATES_MAX);
            let draft = tour.value.with(variant.value, states).picked(&tour.choice);
            let classes = classes(variant.value).into_iter();
            Some(classes.fold(draft, |draft, it| draft.testing(it, space, self.lessons)))
        })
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
    Ok(tour.with(Variant::Usual, STATES_MIN))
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

    fn with(mut self, variant: Variant, states: u32) -> Draft {
        let states = Request::of_action(variant.action(states)).on(self.victims);
        let entries = &mut self.draft.schedule.entries;
        entries.insert(0, Entry::new(states).at_ms(0).for_ms(1));
        let strict = if variant == Variant::Strict { "strict " } else { "" };
        Draft {
            fault: format!("{strict}crash states of {}", self.name),
            ..self.draft
        }
    }
}

/// The rarest phase first. The last tour has the load of every node.
fn all(space: &Space, nodes: usize, absence: Option<Absence>) -> Vec<Tour> {
    let Some(workload) = space.matrix.workloads.first() else {
        return Vec::new();
    };
    let felt_ms = space.felt_ms();
    let tour = |name| Tour::new(space, name, workload, nodes);
    let mut all = Vec::from_iter(absence.map(|it| {
        let mut tour = tour("a snapshot");
        tour.draft.bursts = vec![it.burst(tour.draft.length_ms + felt_ms)];
        tour.then(Request::of(&PARTITION), felt_ms + Absence::REST_MS, felt_ms)
    }));
    let group = space.target.topology(nodes);
    for renewal in space.renewals() {
        if !renewal.is_of(&LOSE_DISK) && renewal.may_hit(&group, NodeId(nodes - 1)) {
            let name = if renewal.family() == known::ROLLBACK { "an upgrade" } else { "a join" };
            let mut tour = tour(name);
            // A new member should have something to copy.
            tour.draft.length_ms += FIRST_ROUND_MS;
            all.push(tour.then(renewal.opened(), felt_ms, FIRST_ROUND_MS));
        }
    }
    if let Some(work) = space.all_maintenance().next()
        && let Some(workload) = crash_points::workloads(space, work.family()).first()
    {
        let mut tour = Tour::new(space, known::MAINTENANCE, workload, nodes);
        tour.draft.length_ms += FIRST_ROUND_MS;
        let works = space.maintenance(workload).into_iter();
        all.push(works.fold(tour, |tour, it| tour.then(it, MAINTENANCE_MS, 1)));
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

    fn drafts(target: &str, states_max: u32, count: usize) -> Vec<Draft> {
        let mut space = Space::of_built_in(target);
        space.has_cluster_states = true;
        let tours = Tours {
            space: &space,
            lessons: &Lessons::default(),
            absence: Some(Absence { calls: 400 }),
            states_max,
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
    fn each_phase_has_its_promised_states_before_any_has_more() {
        let all = drafts("etcd", u32::MAX, 6);
        assert_eq!(
            Vec::from_iter(all.iter().map(|it| it.path.join(", "))),
            [
                "power, a snapshot",
                "power, a join",
                "power, maintenance",
                "strict-power, a snapshot with names",
                "power, a recovery",
                "power, a snapshot",
            ]
        );
        assert!(
            all[0]
                .schedule
                .to_string()
                .starts_with("crash-states=128:n3")
        );
        assert!(
            all[5]
                .schedule
                .to_string()
                .starts_with("crash-states=256:n3")
        );
        assert_eq!(all[2].workload, "rw-range", "only deletes can come back");
    }

    #[test]
    fn a_store_that_promises_no_power_cut_gets_kills_first() {
        assert_eq!(drafts("redis-sentinel", u32::MAX, 1)[0].path[0], "kill");
    }

    #[test]
    fn no_run_begins_without_time_for_it() {
        assert!(drafts("etcd", STATES_MIN - 1, 1).is_empty());
    }
}
