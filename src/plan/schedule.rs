//! Generates the fault schedule.

use std::fmt;
use std::time::Duration;

use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use serde::{Deserialize, Serialize};

pub use crate::compat::schedule::*;
use crate::faults::in_place::{InPlace, Members};
use crate::faults::node_states::NodeStates;
use crate::faults::request::Request;
use crate::faults::selector::NodeSelector;
use crate::faults::trigger::{Event, Trigger};
use crate::faults::{Fault, effects};
use crate::seed::Seed;
use crate::topology::Topology;
use crate::topology::node::NodeId;

/// A scheduled fault. Times are in milliseconds from the start of the load phase.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlannedFault {
    /// Position in the schedule, from 1.
    pub id: u32,
    pub start_ms: u64,
    pub end_ms: u64,
    /// The request that produced this fault. If `None`, reports use the family's name instead.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<Request>,
    #[serde(flatten)]
    pub fault: Fault,
    /// The event that the fault waits for between `start_ms` and `end_ms`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub when: Option<Trigger>,
    /// In the run that this plan repeats. The fault goes to the nodes that are now what its own
    /// were then.
    #[serde(default, skip_serializing_if = "NodeStates::is_empty")]
    pub before: NodeStates,
}

impl PlannedFault {
    /// The nodes that the fault and its trigger name.
    pub fn nodes(&self) -> Vec<NodeId> {
        let watched = self.when.iter().flat_map(|trigger| trigger.of.clone());
        self.fault.nodes().into_iter().chain(watched).collect()
    }

    /// The text of `Display`, with the cluster's names for its nodes.
    pub fn in_words(&self, topology: &Topology) -> String {
        let when = self.when.iter().map(|when| when.in_words(topology));
        when.fold(self.fault.in_words(topology), |fault, when| {
            format!("{fault} {when}")
        })
    }

    /// See [`NodeSelector::renamed`].
    pub fn renamed(&self, name: &dyn Fn(NodeId) -> Option<NodeId>) -> Option<PlannedFault> {
        let mut renamed = self.clone();
        renamed.fault.on = self.fault.on.renamed(name)?;
        renamed.before = self.before.renamed(name);
        if let Some(trigger) = &mut renamed.when {
            trigger.of = trigger
                .of
                .iter()
                .map(|node| name(*node))
                .collect::<Option<_>>()?;
        }
        Some(renamed)
    }

    /// A fault on a request that names none takes the next one.
    pub(super) fn with_usual_trigger(mut self) -> PlannedFault {
        let lasts_ms = self.end_ms - self.start_ms;
        let usual = self
            .fault
            .action
            .on_request()
            .map(|it| Trigger::new(it.usual_event(), lasts_ms));
        self.when = self.when.or(usual);
        self
    }

    fn check_request(&self) -> Result<(), &'static str> {
        match self.fault.action.on_request() {
            None => Ok(()),
            Some(_) if self.fault.on.is_role() => {
                Err("it needs nodes or roles by name, as in app>db")
            }
            Some(fault) => fault.check(self.when.as_ref().map(|it| &it.event)),
        }
    }

    /// Of a fault on demand: whether it was given no duration.
    pub(crate) fn lasts_until_ended(&self) -> bool {
        self.when.as_ref().map_or(self.end_ms, |it| it.for_ms) >= FOR_MS_MAX
    }

    pub(crate) fn lasts_ms(&self) -> u64 {
        let span_ms = self.end_ms.saturating_sub(self.start_ms);
        self.when.as_ref().map_or(span_ms, |it| it.for_ms)
    }

    /// A trigger may fire at the last moment.
    pub(crate) fn latest_end_ms(&self) -> u64 {
        let more_ms = self.when.as_ref().map_or(0, |it| it.hold_ms + it.for_ms);
        self.end_ms.saturating_add(more_ms)
    }

    /// Whether it can go to other nodes once the load has begun. The others do lasting harm, or
    /// need nodes that were prepared for them.
    pub(crate) fn can_move(&self) -> bool {
        let does = self.fault.effects();
        let is_prepared = |it: &Trigger| it.at_start_up || it.event.request().is_some();
        does.members == effects::Members::Unchanged
            && !does.can_destroy_node()
            && !does.is_after_the_run()
            && !self.when.as_ref().is_some_and(is_prepared)
    }

    pub fn is_at_start_up(&self) -> bool {
        self.when.as_ref().is_some_and(|it| it.at_start_up)
    }

    /// Fails if the fault and its trigger do not go together.
    pub(super) fn check(&self, leaderless: bool) -> Result<(), String> {
        let named = |problem: &str| format!("fault {} ({self}): {problem}", self.id);
        self.check_request().map_err(named)?;
        let problem = match &self.when {
            None if *self.fault.on.inner() == NodeSelector::Same => {
                "`same` needs an event, as in --schedule \"kill on same when leader\"".to_owned()
            }
            None => return Ok(()),
            Some(trigger) if trigger.event == Event::Leader && leaderless => {
                "`when leader` needs a target that reports its leader".to_owned()
            }
            Some(trigger) if trigger.at_start_up && !self.fault.effects().is_plain_kill() => {
                "only `kill` can happen at start-up".to_owned()
            }
            Some(trigger) if trigger.for_ms > FOR_MS_MAX => {
                format!("a fault with a trigger can last at most {FOR_MS_MAX} ms")
            }
            Some(trigger) => match trigger.check() {
                Ok(()) => return Ok(()),
                Err(problem) => problem,
            },
        };
        Err(named(&problem))
    }
}

impl fmt::Display for PlannedFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.in_words(&Topology::default()))
    }
}

/// Timing parameters of a generated schedule.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FaultTiming {
    /// Mean duration of a fault. Actual durations vary by up to 40%.
    pub fault: Duration,
    /// Mean gap between the end of one fault and the start of the next on the same timeline.
    pub calm: Duration,
    /// Give each request its own timeline (sequence of faults), so that faults overlap.
    pub overlap: bool,
    /// True if the requests were picked at random. A request is then silently dropped if it cannot
    /// be scheduled, for example because other faults stop too many nodes.
    pub mixed: bool,
}

/// A fault with a trigger does not end with the load, so it has a limit of its own.
pub(super) const FOR_MS_MAX: u64 = 3_600_000;

/// Maximum deviation of a generated duration from its mean.
const SPREAD_PERCENT: u64 = 40;

/// A fault must start at least this long before the load ends, or it would be too short to matter.
const FAULT_MS_MIN: u64 = 500;

/// Delay before retrying a fault that conflicts with the active faults.
const POSTPONED_MS: u64 = 100;

/// Generates the faults for a load phase of length `load`. Fails if a request does not fit the
/// cluster or the time available.
pub fn draw(
    requests: &[Request],
    members: Members<'_>,
    load: Duration,
    rhythm: FaultTiming,
    seed: Seed,
) -> Result<Vec<PlannedFault>, String> {
    let has_partitions = rhythm.overlap && requests.iter().any(Request::is_partition);
    let mut sources = Vec::new();
    for (n, request) in requests.iter().enumerate() {
        if request.needs_partition() && !has_partitions {
            return Err(format!(
                "{request} needs an active partition; add a partition nemesis and --overlap"
            ));
        }
        let next = request.faults(members, seed.stream("fault", n as u64))?;
        sources.push((request, next));
    }
    let timelines = match rhythm.overlap {
        true => sources.into_iter().map(|source| vec![source]).collect(),
        false if sources.is_empty() => Vec::new(),
        false => vec![sources],
    };
    let mut timelines: Vec<_> = timelines
        .into_iter()
        .enumerate()
        .map(|(n, sources)| Timeline::new(sources, rhythm, seed.stream("schedule", n as u64)))
        .collect();
    let faults = lay_out(&mut timelines, members.nodes, load.as_millis() as u64);
    let left_out = requests.iter().find(|request| {
        faults
            .iter()
            .all(|fault| fault.kind.as_ref() != Some(request))
    });
    let Some(request) = left_out.filter(|_| !rhythm.mixed || faults.is_empty()) else {
        return Ok(faults);
    };
    let overlap = if timelines.len() < requests.len() { ", or pass --overlap" } else { "" };
    Err(format!(
        "a run of {load:?} is too short for {request} with faults of {:?} and gaps of {:?}; raise \
         --time-limit or lower --fault-duration and --fault-gap{overlap}",
        rhythm.fault, rhythm.calm,
    ))
}

/// A sequence of non-overlapping faults, taken from several requests in turn.
struct Timeline<'a, Source> {
    sources: Vec<(&'a Request, Source)>,
    rhythm: FaultTiming,
    rng: ChaCha8Rng,
    count: usize,
    /// When the next fault is due.
    next_ms: u64,
}

impl<'a, Source: FnMut(&InPlace) -> Option<Fault>> Timeline<'a, Source> {
    fn new(
        sources: Vec<(&'a Request, Source)>,
        rhythm: FaultTiming,
        mut rng: ChaCha8Rng,
    ) -> Timeline<'a, Source> {
        Timeline {
            sources,
            rhythm,
            next_ms: spread(rhythm.calm, &mut rng),
            rng,
            count: 0,
        }
    }

    /// Generates the next fault. If the fault is not possible yet, postpones it and returns `None`.
    fn take(&mut self, in_place: &InPlace, load_ms: u64) -> Option<PlannedFault> {
        let turn = self.count % self.sources.len();
        let (request, source) = &mut self.sources[turn];
        let Some(fault) = source(in_place) else {
            self.next_ms += POSTPONED_MS;
            return None;
        };
        let start_ms = self.next_ms;
        let end_ms = (start_ms
            + spread(request.duration.unwrap_or(self.rhythm.fault), &mut self.rng))
        .min(load_ms);
        self.count += 1;
        self.next_ms = end_ms + spread(self.rhythm.calm, &mut self.rng);
        Some(PlannedFault {
            before: Default::default(),
            id: 0,
            start_ms,
            end_ms,
            kind: Some((*request).clone()),
            fault,
            when: None,
        })
    }
}

/// Generates the faults of all timelines in time order. Each new fault can then be checked against
/// the faults that are active when it starts.
fn lay_out<Source: FnMut(&InPlace) -> Option<Fault>>(
    timelines: &mut [Timeline<'_, Source>],
    nodes: &Topology,
    load_ms: u64,
) -> Vec<PlannedFault> {
    let mut in_place = InPlace::nothing(nodes);
    let mut faults = Vec::new();
    loop {
        let first = timelines.iter_mut().min_by_key(|timeline| timeline.next_ms);
        let due = first.filter(|timeline| timeline.next_ms + FAULT_MS_MIN <= load_ms);
        let Some(timeline) = due else {
            return faults;
        };
        in_place.lift_until(timeline.next_ms);
        if let Some(mut planned) = timeline.take(&in_place, load_ms) {
            in_place.put(planned.fault.clone(), planned.end_ms);
            planned.id = faults.len() as u32 + 1;
            faults.push(planned);
        }
    }
}

fn spread(mean: Duration, rng: &mut ChaCha8Rng) -> u64 {
    let mean_ms = mean.as_millis() as u64;
    let reach = mean_ms * SPREAD_PERCENT / 100;
    rng.random_range(mean_ms - reach..=mean_ms + reach)
}

#[cfg(test)]
mod tests {
    use super::*;

    const RHYTHM: FaultTiming = FaultTiming {
        fault: Duration::from_secs(3),
        calm: Duration::from_millis(1500),
        overlap: false,
        mixed: false,
    };

    fn members() -> Members<'static> {
        Members {
            nodes: Box::leak(Box::new(crate::topology::Topology::of(5))),
            leaderless: false,
        }
    }

    fn drawn(
        requests: &[&str],
        load_s: u64,
        rhythm: FaultTiming,
    ) -> Result<Vec<PlannedFault>, String> {
        let requests: Vec<Request> = requests.iter().map(|text| text.parse().unwrap()).collect();
        let load = Duration::from_secs(load_s);
        draw(&requests, members(), load, rhythm, Seed(3))
    }

    fn overlapping(faults: &[PlannedFault]) -> bool {
        faults
            .windows(2)
            .any(|pair| pair[1].start_ms < pair[0].end_ms)
    }

    #[test]
    fn one_timeline_takes_turns_without_overlap() {
        let faults = drawn(&["partition", "kill", "pause"], 30, RHYTHM).unwrap();
        assert!(faults.len() >= 5, "{faults:?}");
        assert!(!overlapping(&faults));
        let families: Vec<_> = faults.iter().take(3).map(|f| f.fault.family()).collect();
        assert_eq!(families, ["partition", "kill", "pause"]);
        assert!(
            faults
                .iter()
                .all(|f| f.end_ms <= 30_000 && f.end_ms - f.start_ms >= FAULT_MS_MIN)
        );
        assert!(faults.iter().map(|f| f.id).eq(1..=faults.len() as u32));
    }

    #[test]
    fn overlapping_timelines_overlap() {
        let rhythm = FaultTiming {
            overlap: true,
            ..RHYTHM
        };
        assert!(overlapping(
            &drawn(&["partition", "kill"], 30, rhythm).unwrap()
        ));
    }

    /// No fault may stop a node that is already stopped. No fault may target the leader while there
    /// is no quorum.
    #[test]
    fn overlapping_faults_can_all_happen() {
        let rhythm = FaultTiming {
            overlap: true,
            ..RHYTHM
        };
        let requests = ["partition", "kill", "pause"].map(|text| text.parse().unwrap());
        let mut together = 0;
        for seed in 0..200 {
            let load = Duration::from_secs(30);
            let faults = draw(&requests, members(), load, rhythm, Seed(seed)).unwrap();
            for (n, fault) in faults.iter().enumerate() {
                let in_place = faults[..n].iter().filter(|f| f.end_ms > fault.start_ms);
                let stopped: Vec<NodeId> = in_place.flat_map(victims).collect();
                together += usize::from(!stopped.is_empty());
                let again = victims(fault).iter().any(|node| stopped.contains(node));
                assert!(!again, "seed {seed}: {fault:?} meets {stopped:?}");
                let needs_leader = fault.fault.to_string().contains("the leader");
                assert!(!needs_leader || stopped.len() < 3, "seed {seed}: {fault:?}");
            }
        }
        assert!(together > 200, "only {together} faults overlapped");
    }

    fn victims(fault: &PlannedFault) -> Vec<NodeId> {
        match fault.fault.family() {
            "partition" => Vec::new(),
            _ => fault.fault.nodes(),
        }
    }

    #[test]
    fn leaderless_targets_get_no_leader_faults() {
        let members = Members {
            leaderless: true,
            ..members()
        };
        let drawn = |request: &str| {
            let requests = [request.parse().unwrap()];
            draw(
                &requests,
                members,
                Duration::from_secs(200),
                RHYTHM,
                Seed(3),
            )
        };
        let faults = drawn("partition").unwrap();
        assert!(faults.len() > 30 && faults.iter().all(|f| f.fault.on != NodeSelector::Leader));
        for request in ["partition:leader", "kill:leader", "pause:majority-side"] {
            assert!(drawn(request).unwrap_err().contains(request));
        }
    }

    #[test]
    fn too_short_a_time_limit_is_rejected() {
        for (requests, load_s, left_out) in [
            (&["kill"][..], 1, "kill"),
            (&["kill", "partition", "pause:one"], 9, "pause:one"),
        ] {
            let refused = drawn(requests, load_s, RHYTHM).unwrap_err();
            let expected = format!("too short for {left_out}");
            assert!(
                refused.contains(&expected) && refused.contains("--time-limit"),
                "{refused}"
            );
        }
        assert_eq!(drawn(&[], 1, RHYTHM).unwrap(), []);
        let rhythm = FaultTiming {
            mixed: true,
            ..RHYTHM
        };
        let mix = ["kill", "partition", "pause:one"];
        assert_eq!(drawn(&mix, 9, rhythm).unwrap().len(), 2);
        assert!(drawn(&mix, 1, rhythm).is_err());
    }

    #[test]
    fn majority_side_requires_an_overlapping_partition() {
        let rhythm = FaultTiming {
            overlap: true,
            ..RHYTHM
        };
        let asked = ["partition:leader", "kill:majority-side"];
        assert!(drawn(&asked, 30, rhythm).is_ok());
        for refused in [drawn(&asked, 30, RHYTHM), drawn(&asked[1..], 30, rhythm)] {
            assert!(refused.unwrap_err().contains("--overlap"));
        }
    }
}
