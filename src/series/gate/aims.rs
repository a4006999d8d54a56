//! Aims the trigger of a regression case again. In a new build, a file may have another name, or a
//! count may reach another event, while the bug is still there.

use faultbench_checkers::history::sorting::sort_few;

use super::expect::Surroundings;
use crate::faults::trigger::{Event, FileEvent, Operation, START_UP, Side, Trigger};
use crate::plan::Plan;
use crate::plan::schedule::PlannedFault;
use crate::series::record::record_of;
use crate::series::reruns::rate::REPEATS_MIN;
use crate::series::reruns::stronger::Stronger;
use crate::series::reruns::{self, Aim, Change};
use crate::text::pattern::matches_path;
use crate::verdict::results::Results;

/// The most events that are tried with one seed.
pub(super) const AIMS_MAX: usize = 10;
/// A new build most likely has up to this many events in the place of one.
const GROWTH_MAX: u32 = 3;

/// The trigger to aim: the first that did not fire, or else the last.
pub(super) struct Aiming {
    plan: Plan,
    fault: PlannedFault,
    trigger: Trigger,
    has_fired: bool,
}

/// A class of events in a recording.
struct Recorded {
    event: Event,
    count: u32,
    /// It has the trigger's operation.
    is_alike: bool,
    /// The trigger's pattern names it.
    is_named: bool,
}

impl Recorded {
    /// The harm of another operation may begin on either side of it.
    fn sides(&self) -> Vec<Event> {
        let on = |own: &FileEvent, side| {
            Event::File(FileEvent {
                side,
                ..own.clone()
            })
        };
        match &self.event {
            Event::File(own) if !self.is_alike => vec![on(own, Side::After), on(own, Side::Before)],
            own => vec![own.clone()],
        }
    }
}

impl Aiming {
    /// `None` unless a trigger waits for a file operation or a request. Only these are recorded.
    pub fn of(plan: &Plan, results: &Results) -> Option<Aiming> {
        let is_recorded =
            |it: &Trigger| !it.optional && matches!(it.event, Event::File(_) | Event::Request(_));
        let mut aimed = plan
            .faults
            .iter()
            .filter(|it| it.when.as_ref().is_some_and(is_recorded));
        let has_fired =
            |it: &PlannedFault| record_of(it, results).is_some_and(|it| it.was_injected());
        let fault = aimed
            .clone()
            .find(|it| !has_fired(it))
            .or(aimed.next_back())?;
        Some(Aiming {
            plan: plan.clone(),
            fault: fault.clone(),
            trigger: fault.when.clone()?,
            has_fired: has_fired(fault),
        })
    }

    /// The plan with a trigger that never fires. `None` if the run was such a recording itself.
    pub fn recording(&self) -> Option<Plan> {
        if !self.has_fired {
            return None;
        }
        Some(self.aimed_at(self.trigger.event.clone(), u32::MAX))
    }

    /// If the trigger has not fired, its event may only need more writes than it used to.
    pub fn with_more_load(&self) -> Option<Plan> {
        if self.has_fired || self.trigger.at_start_up {
            return None;
        }
        let stronger = Stronger {
            stretch: GROWTH_MAX.into(),
            load: GROWTH_MAX,
            before_ms: 0,
        };
        Some(reruns::plan(
            self.plan.clone(),
            &[],
            Change::Stronger(stronger),
        ))
    }

    /// The plans for this seed, if the case has that many `seeds`. The likeliest come first.
    pub fn plans(&self, recording: &Results, seeds: usize, then: &Surroundings) -> Vec<Plan> {
        let mut classes = self.recorded(recording);
        let has_lost_work = !self.has_fired && self.has_lost_work(&classes, then);
        // These faults fail the operation itself, so at another one they would be other faults.
        let effects = self.fault.fault.effects();
        let needs_operation = effects.is_disk_fault() || effects.is_request_fault();
        classes.retain(|it| it.is_alike || !self.has_fired && !needs_operation);
        let can_stand_in = |it: &Recorded| self.can_stand_in(it, &then.routine);
        if has_lost_work || !self.has_fired && !classes.iter().any(can_stand_in) {
            return Vec::new();
        }
        let mut aims = Vec::new();
        for class in classes {
            for event in class.sides() {
                let first_rank = if class.is_alike { 0 } else { REPEATS_MIN };
                let counts = (first_rank..).zip(self.counts(&class));
                aims.extend(counts.map(|(rank, nth)| (rank, event.clone(), nth)));
            }
        }
        aims.retain(|(_, event, nth)| *event != self.trigger.event || *nth != self.trigger.nth);
        sort_few(&mut aims, |(rank, ..)| *rank);
        // Unless the trigger has fired, each seed needs an event that does come.
        let is_dealt = seeds >= REPEATS_MIN && (self.has_fired || aims.len() > AIMS_MAX);
        let hands = if is_dealt { REPEATS_MIN } else { 1 };
        let own = aims.into_iter().take(REPEATS_MIN * AIMS_MAX);
        let own = own
            .skip((self.plan.setting.seed % hands as u64) as usize)
            .step_by(hands);
        own.map(|(_, event, nth)| self.aimed_at(event, nth))
            .collect()
    }

    /// Whether such events suggest that the run still gets to the code that the trigger was aimed
    /// at. Appends to a log say nothing of a compaction that no longer comes in time.
    fn can_stand_in(&self, class: &Recorded, routine: &[Event]) -> bool {
        let is_of_data = |event: &Event| match event {
            Event::File(it) => [Operation::Write, Operation::Sync].contains(&it.operation),
            _ => false,
        };
        self.trigger.at_start_up
            || !routine.contains(&class.event)
                && (is_of_data(&self.trigger.event) || !is_of_data(&class.event))
    }

    /// Whether a file or request that was rare beside the trigger's event is gone too, and nothing
    /// new has come instead. What is left of the rare events is then other work.
    fn has_lost_work(&self, now: &[Recorded], then: &Surroundings) -> bool {
        let is_left = |earlier: &Event| {
            now.iter().any(|it| match (&it.event, earlier) {
                (Event::File(own), Event::File(other)) => own.pattern == other.pattern,
                (own, other) => own == other,
            })
        };
        let is_new = |it: &Recorded| {
            // A new file that is only created replaces no other.
            !matches!(&it.event, Event::File(it) if it.operation == Operation::Create)
                && !then.rare.contains(&it.event)
                && self.can_stand_in(it, &then.routine)
        };
        !then.rare.iter().all(is_left) && !now.iter().any(is_new)
    }

    /// `failed` is the run that the case comes from, and `repeated` one of the case's own plan.
    pub fn surroundings(&self, failed: &Results, repeated: &Results) -> Surroundings {
        let routine = self.routine(failed);
        let mut rare = self.recorded(repeated);
        rare.retain(|it| !(routine.contains(&it.event) || it.is_alike && it.is_named));
        Surroundings {
            routine,
            rare: rare.into_iter().map(|it| it.event).collect(),
        }
    }

    /// The events that the failed run had far more often than the trigger's.
    fn routine(&self, failed: &Results) -> Vec<Event> {
        let mut classes = self.recorded(failed);
        let own = classes
            .iter()
            .filter(|it| it.is_alike && it.is_named)
            .map(|it| it.count)
            .min();
        classes.retain(|it| own.is_some_and(|own| it.count / GROWTH_MAX > own));
        classes.into_iter().map(|it| it.event).collect()
    }

    fn recorded(&self, recording: &Results) -> Vec<Recorded> {
        let is_armed = |during: &str| (during == START_UP) == self.trigger.at_start_up;
        let names = |pattern, files: &str| matches_path(pattern, files.trim_start_matches("./"));
        let mut classes: Vec<Recorded> = Vec::new();
        let mut add = |more: Recorded| match classes.iter_mut().find(|it| it.event == more.event) {
            Some(class) => class.count = class.count.saturating_add(more.count),
            None => classes.push(more),
        };
        match &self.trigger.event {
            Event::File(own) => {
                let seen = recording
                    .file_operations
                    .iter()
                    .filter(|it| is_armed(&it.during));
                for it in seen
                    .filter(|it| it.operation != Operation::Read || own.operation == it.operation)
                {
                    add(Recorded {
                        event: Event::File(FileEvent {
                            side: own.side,
                            operation: it.operation,
                            pattern: it.files.clone(),
                        }),
                        count: it.count,
                        is_alike: it.operation == own.operation,
                        is_named: names(&own.pattern, &it.files) || names(&it.files, &own.pattern),
                    });
                }
            }
            own => {
                let side = |it: &Event| it.request().map(|it| it.side);
                let seen = recording.requests.iter().filter(|it| is_armed(&it.during));
                for it in seen.filter(|it| side(&it.event) == side(own)) {
                    add(Recorded {
                        event: it.event.clone(),
                        count: it.count,
                        is_alike: true,
                        is_named: it.event == *own
                            || recording.requests.iter().all(|it| it.event != *own),
                    });
                }
            }
        }
        classes
    }

    /// Which events of a class to try. After the first and the last come those that are nearest to
    /// a multiple of the trigger's count.
    fn counts(&self, class: &Recorded) -> Vec<u32> {
        let nth = self.trigger.nth;
        let is_near = class.is_alike && (class.is_named || !self.has_fired);
        let reach = nth
            .saturating_mul(GROWTH_MAX)
            .max((REPEATS_MIN * AIMS_MAX) as u32);
        let most = if is_near { reach.min(class.count) } else { 1 };
        let mut counts = Vec::from_iter(1..=most);
        counts.extend((class.count > most).then_some(class.count));
        let distance = |count: u32| {
            (1..=GROWTH_MAX)
                .map(|it| count.abs_diff(nth.saturating_mul(it)))
                .min()
        };
        sort_few(&mut counts, |it| {
            distance(*it).filter(|_| ![1, class.count].contains(it))
        });
        counts
    }

    fn aimed_at(&self, event: Event, nth: u32) -> Plan {
        let fault = self.fault.id;
        reruns::plan(
            self.plan.clone(),
            &[],
            Change::Aimed(&Aim { fault, event, nth }),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::series::spec::RunSpec;
    use crate::series::tests::model::{self, Store};

    #[test]
    fn three_seeds_share_the_counts_near_the_multiples_of_the_old_one() {
        let dir = tempfile::tempdir().unwrap();
        let schedule = "--schedule=kill when sync:./log #16";
        let spec = RunSpec::parse(&["-t", &model::target(dir.path(), 1), "--rate=1", schedule]);
        let mut counts = Vec::new();
        for seed in 1..=3 {
            let plan = spec.as_ref().unwrap().plan(seed).unwrap();
            let ran = Store::new(Vec::new(), 0.0, 1).run(plan.clone().into());
            let mut results = ran.fresh().unwrap().results.clone();
            results.file_operations[0].count = 500;
            let plans =
                Aiming::of(&plan, &results)
                    .unwrap()
                    .plans(&results, 3, &Surroundings::default());
            assert_eq!(plans.len(), AIMS_MAX);
            counts.extend(
                plans
                    .iter()
                    .map(|it| it.faults[0].when.as_ref().unwrap().nth),
            );
        }
        for (count, times) in [(1, 1), (15, 1), (16, 0), (31, 1), (32, 1), (48, 1), (49, 0)] {
            assert_eq!(
                counts.iter().filter(|it| **it == count).count(),
                times,
                "#{count}"
            );
        }
    }

    #[test]
    fn routine_events_do_not_stand_in_for_a_rare_one() {
        let dir = tempfile::tempdir().unwrap();
        let target = model::target(dir.path(), 1);
        for (event, routine, is_aimed) in [
            ("sync:old-log", None, true),
            ("sync:snapshot", Some("sync:./log"), false),
            ("truncate:log", None, false),
        ] {
            let schedule = format!("--schedule=kill when {event}");
            let plan = RunSpec::parse(&["-t", &target, "--rate=1", &schedule])
                .unwrap()
                .plan(1)
                .unwrap();
            let ran = Store::new(Vec::new(), 0.0, 1).run(plan.clone().into());
            let mut results = ran.fresh().unwrap().results.clone();
            results.faults.clear();
            let aiming = Aiming::of(&plan, &results).unwrap();
            let routine = Vec::from_iter(routine.map(|it| it.parse().unwrap()));
            assert_eq!(
                aiming
                    .plans(
                        &results,
                        3,
                        &Surroundings {
                            routine: routine.clone(),
                            rare: Vec::new()
                        }
                    )
                    .is_empty(),
                !is_aimed,
                "{event}"
            );
            results
                .file_operations
                .push(results.file_operations[0].clone());
            results.file_operations[0].count = 40;
            results.file_operations[1].files = "./snapshot".to_owned();
            assert_eq!(aiming.routine(&results), routine, "{event}");
        }
    }

    #[test]
    fn other_work_does_not_stand_in_for_a_compaction_that_no_longer_comes() {
        let dir = tempfile::tempdir().unwrap();
        let target = model::target(dir.path(), 1);
        let schedule = "--schedule=kill when rename:./log.new";
        let spec = RunSpec::parse(&["-t", &target, "--rate=1", schedule]).unwrap();
        let plan = spec.plan(1).unwrap();
        let ran = Store::new(Vec::new(), 0.0, 1).run(plan.clone().into());
        let recording = |events: &str| {
            let mut results = ran.fresh().unwrap().results.clone();
            let like = results.file_operations.remove(0);
            for event in events.split(' ') {
                let Ok(Event::File(event)) = event.parse() else {
                    panic!("{event}")
                };
                let mut seen = like.clone();
                seen.operation = event.operation;
                seen.files = event.pattern;
                results.file_operations.push(seen);
            }
            results.faults.clear();
            results
        };
        let failed = recording("create:./log.new rename:./log.new rename:./stats");
        let aiming = Aiming::of(&plan, &failed).unwrap();
        let then = aiming.surroundings(&failed, &failed);
        let aims = |events| {
            let plans = aiming.plans(&recording(events), 1, &then).into_iter();
            Vec::from_iter(plans.map(|it| it.faults[0].when.as_ref().unwrap().event.to_string()))
        };
        assert_eq!(aims("rename:./stats"), [""; 0]);
        assert_eq!(aims("create:./marker rename:./stats"), [""; 0]);
        assert!(!aims("create:./log.new rename:./stats").is_empty());
        let in_place = aims("truncate:./log rename:./stats");
        assert!(
            in_place.contains(&"after truncate:./log".to_owned()),
            "{in_place:?}"
        );
    }
}
