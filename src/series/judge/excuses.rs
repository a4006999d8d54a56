//! A failure counts until evidence excuses it.
//!
//! The evidence is a contrast run: the same plan without the fault that might be the excuse. If
//! that run fails in the same way, it is weighed in its turn, and decides for both.
//!
//! A contrast run is a pass only if it has had the other faults that preceded the symptom, and has
//! a verdict or at least half as many successful operations as the failed run. For a lost write or
//! a wrong response, no crash or outage under promised faults may have kept its data from being
//! read, and the time limit must have left it at least half of the failed run's crash states.

use std::collections::BTreeSet;

use faultbench_checkers::history::sorting::sort_few;

use super::policy::Policy;
use super::reruns::{Contrasts, PASSES_MIN, TRIES_MAX};
use super::ruling::{Sighting, Standing};
use super::run::{Bug, Failure, Fault, Lack, Reach, Removal, Run};
use crate::faults::effects::Milder;
use crate::verdict::{Exit, Symptom};

/// If this many tries lack a fault that should have stayed, it depends on one that was removed.
const PARTIAL_CONTRASTS_MIN: usize = 3;
/// A power cut that is not promised often loses data by chance. So this many runs with the cut
/// must pass before the promised fault in front of it gets the blame.
const PASSES_WITH_CUT_MIN: usize = 2;

struct Scales<'a> {
    runs: &'a [Run],
    policy: &'a Policy<'a>,
    reruns: &'a Contrasts<'a>,
}

/// What a failure is taken for, if its contrast runs do not show it.
struct Claim<'a> {
    standing: Standing,
    cause: Option<&'a Fault>,
    contrasts: Vec<Vec<Removal>>,
    passes_min: usize,
    /// The standing holds even without those runs.
    is_certain: bool,
}

/// Every failure, in the order of the runs' keys.
pub(super) fn weigh(runs: &[Run], reruns: &Contrasts<'_>, policy: &Policy<'_>) -> Vec<Sighting> {
    let mut order = Vec::from_iter(0..runs.len());
    sort_few(&mut order, |at| &runs[*at].key);
    let scales = Scales {
        runs,
        policy,
        reruns,
    };
    let served = runs.iter().filter(|it| it.has_served());
    let accepted = BTreeSet::from_iter(served.flat_map(|it| &it.choices));
    let mut sightings = Vec::new();
    for at in order {
        let run = &runs[at];
        let is_refused = run.facts.lack == Some(Lack::Start)
            && run.choices.iter().any(|it| !accepted.contains(it));
        let failures = run.facts.failures.iter().filter(|_| !is_refused);
        sightings.extend(failures.map(|it| scales.weigh(at, it, &[])));
    }
    let mut roots = Vec::from_iter(sightings.iter().filter(|it| !it.is_explained));
    sort_few(&mut roots, |it| (it.standing, harshness(it.cause.as_ref())));
    sightings
        .iter()
        .map(|it| scales.by_mildest(it, &roots))
        .collect()
}

/// Within a class, a crash is harsher than a pause.
fn harshness(fault: Option<&Fault>) -> Option<impl Ord + use<>> {
    fault.map(|it| (it.class, it.kills()))
}

fn harshest<'a>(faults: &[&'a Fault], fits: impl Fn(&Fault) -> bool) -> Option<&'a Fault> {
    let fitting = faults.iter().copied().filter(|it| fits(it));
    fitting.max_by_key(|it| harshness(Some(it)))
}

/// Removes the faults that have such a name, also those that came too late to be suspects.
fn without_name(run: &Run, is_meant: impl Fn(&str) -> bool) -> Vec<Removal> {
    let faults = run.facts.faults.iter();
    let meant = faults.filter(|it| it.names.iter().any(|name| is_meant(name)));
    let removal = |fault: &Fault| Removal {
        fault: fault.id,
        // A power cut must not stand in for a kill, since it includes one.
        leaves: fault
            .milder
            .iter()
            .rev()
            .take_while(|it| !is_meant(it.word()))
            .last()
            .copied(),
    };
    meant.map(removal).collect()
}

fn without_class(run: &Run, class: usize) -> Vec<Removal> {
    let meant = run.facts.faults.iter().filter(|it| it.class == class);
    let removal = |fault: &Fault| Removal {
        fault: fault.id,
        leaves: fault.milder.iter().copied().find(|it| !it.is_a_mode()),
    };
    meant.map(removal).collect()
}

/// Whether each of these faults is one of the `others`, or is included in one.
fn are_among(faults: &[&Fault], others: &[&Fault]) -> bool {
    let has = |other: &Fault, it: &Fault| other.includes(&it.word) && it.class <= other.class;
    faults
        .iter()
        .all(|it| others.iter().any(|other| has(other, it)))
}

impl Sighting {
    fn explained_by(self, milder: &Sighting) -> Sighting {
        Sighting {
            standing: milder.standing,
            cause: milder.cause.clone(),
            is_confirmed: milder.is_confirmed,
            is_explained: true,
            needs: Vec::new(),
            ..self
        }
    }
}

impl<'a> Scales<'a> {
    fn claim(&self, run: &'a Run, failure: &Failure) -> Claim<'a> {
        let policy = self.policy;
        let suspects = run.suspects(failure);
        let claim = |standing, cause, contrasts| Claim {
            standing,
            cause,
            contrasts,
            // A search makes many other runs with the milder faults, and a gate makes none.
            passes_min: if policy.is_search { 1 } else { PASSES_MIN },
            is_certain: false,
        };
        let symptom = failure.symptom.as_ref();
        if symptom.is_some_and(|it| policy.expects(it, run)) {
            return claim(Standing::Expected, None, Vec::new());
        }
        if let Some(at) = policy.entry_for(failure, &suspects) {
            let named = policy.known[at].faults.iter();
            let is_named = |name: &String| named.clone().any(|it| it.covers(name));
            let cause = harshest(&suspects, |it| it.names.iter().any(is_named));
            let contrasts = named.map(|it| without_name(run, |name| it.covers(&name)));
            return claim(Standing::Known(at), cause, contrasts.collect());
        }
        let before_cut = self.promised_before_cut(&suspects, failure);
        let is_its_cut = |it: &Fault| before_cut.is_some() && it.word == Milder::Power.word();
        let is_excuse = |it: &Fault| !policy.rules_out(it, failure);
        if let Some(fault) = harshest(&suspects, |it| is_excuse(it) && !is_its_cut(it)) {
            return claim(
                Standing::Unpromised,
                Some(fault),
                vec![without_class(run, fault.class)],
            );
        }
        if let Some(fault) = before_cut.filter(|_| suspects.iter().any(|it| is_excuse(it))) {
            return Claim {
                passes_min: PASSES_WITH_CUT_MIN,
                ..claim(
                    Standing::Counts,
                    Some(fault),
                    vec![without_class(run, fault.class)],
                )
            };
        }
        // Most differences between dumps appear when a node reads its files again.
        let is_difference = symptom.is_some_and(Symptom::is_difference);
        let cause = harshest(&suspects, |it| is_difference && it.kills())
            .or_else(|| harshest(&suspects, |it| !it.had_no_effect));
        let contrast = cause.map(|it| without_name(run, |name| it.is_called(name)));
        Claim {
            is_certain: true,
            ..claim(Standing::Counts, cause, Vec::from_iter(contrast))
        }
    }

    /// A promised fault that needs a power cut to show, unless some run fails so without it.
    fn promised_before_cut(&self, suspects: &[&'a Fault], failure: &Failure) -> Option<&'a Fault> {
        let fault = harshest(suspects, |it| {
            let class = self.policy.classes.get(it.class);
            class.is_some_and(|it| it.rules_out(failure.symptom.as_ref()) && it.needs_power_cut)
        })?;
        let others = Vec::from_iter(
            suspects
                .iter()
                .copied()
                .filter(|it| it.class != fault.class),
        );
        let fails_without = |run: &Run| {
            let mut alike = run.facts.failures.iter().filter(|it| it.is_like(failure));
            alike.any(|it| are_among(&run.suspects(it), &others))
        };
        (!self.runs.iter().any(fails_without)).then_some(fault)
    }

    /// `parents` are the runs that this one is a contrast of.
    fn weigh(&self, at: usize, failure: &Failure, parents: &[usize]) -> Sighting {
        let run = &self.runs[at];
        let claim = self.claim(run, failure);
        let mut sighting = Sighting {
            run: at,
            failure: failure.clone(),
            severity: match &failure.symptom {
                Some(symptom) if symptom.is_of_liveness() => Exit::Liveness,
                Some(_) => Exit::Safety,
                None if run.facts.lack == Some(Lack::Harness) => Exit::Harness,
                None => run.exit,
            },
            standing: claim.standing,
            cause: claim.cause.cloned(),
            is_confirmed: true,
            is_explained: false,
            removals: claim.contrasts.clone(),
            needs: Vec::new(),
        };
        let parents = [parents, &[at]].concat();
        let mut repeats = Vec::new();
        for without in claim.contrasts {
            let mut tries = self.reruns.of(at, &without).to_vec();
            // Only a damaged journal has a run that is its own contrast.
            tries.retain(|it| !parents.contains(it));
            for other in &tries {
                let failures = self.runs[*other].facts.failures.iter();
                let alike = failures.filter(|it| it.is_like(failure));
                repeats.extend(alike.map(|it| self.weigh(*other, it, &parents)));
            }
            if !self.has_answer(&sighting, &without, &tries, claim.passes_min) {
                sighting.is_confirmed = false;
                let count = usize::from(tries.len() < TRIES_MAX);
                sighting
                    .needs
                    .extend(self.reruns.more(at, &without, count, claim.is_certain));
            }
        }
        sighting.is_confirmed &= repeats.is_empty();
        if !claim.is_certain && !sighting.is_confirmed {
            sighting.standing = Standing::Open;
        }
        // An excuse for one contrast run is none for a failure that counts, or that awaits others.
        let is_settled = !claim.is_certain && sighting.needs.is_empty();
        // A fault after this failure is not its cause, whatever it does to a contrast run.
        let came_before = |it: &Fault| failure.after.contains(&it.id);
        repeats.retain(|it| !claim.is_certain || it.cause.as_ref().is_none_or(came_before));
        match repeats.iter().min_by_key(|it| it.standing) {
            Some(worst) if worst.standing == Standing::Counts || is_settled => {
                sighting.explained_by(worst)
            }
            _ => sighting,
        }
    }

    /// Whether these tries have shown the failure, or would have if it did not need the faults.
    fn has_answer(
        &self,
        of: &Sighting,
        without: &[Removal],
        tries: &[usize],
        passes_min: usize,
    ) -> bool {
        let failed = &self.runs[of.run];
        let is_gone = |fault: u32| {
            without.contains(&Removal {
                fault,
                leaves: None,
            })
        };
        let mut kept = failed.suspects(&of.failure);
        kept.retain(|it| !is_gone(it.id));
        let mut tries = tries.iter().map(|at| &self.runs[*at]);
        let checked = tries.clone().filter(|it| self.reruns.could_show(it, of));
        let is_whole = |run: &&Run| kept.iter().all(|it| run.has_had(it, Reach::Injected));
        checked.clone().filter(is_whole).count() >= passes_min
            || checked.count() >= PARTIAL_CONTRASTS_MIN
            || tries.any(|run| run.facts.failures.iter().any(|it| it.is_like(&of.failure)))
    }

    /// With a grammar, one symptom can have many causes. So a shrunk failure keeps its own, and
    /// explains only the other failures of its bug.
    fn by_shrunk(&self, own: &Sighting, bug: &Bug, roots: &[&Sighting]) -> Sighting {
        let suspects = self.runs[own.run].suspects(&own.failure);
        let is_its = |it: &Bug| it.number == bug.number && it.shrunk_lines.is_some();
        let root = roots.iter().find(|root| {
            bug.shrunk_lines.is_none()
                && root.bug(self.runs).is_some_and(is_its)
                && are_among(&self.runs[root.run].suspects(&root.failure), &suspects)
        });
        root.map_or_else(|| own.clone(), |root| own.clone().explained_by(root))
    }

    /// A fault is neither an excuse nor the cause if the failure counts in any run without it.
    /// `roots` are the failures with a standing of their own: the worst, then the mildest first.
    fn by_mildest(&self, own: &Sighting, roots: &[&Sighting]) -> Sighting {
        let run = &self.runs[own.run];
        let suspects = run.suspects(&own.failure);
        if let Some(bug) = own.bug(self.runs) {
            return self.by_shrunk(own, bug, roots);
        }
        let is_milder = |root: &Sighting| {
            root.standing == own.standing
                && harshness(root.cause.as_ref()) < harshness(own.cause.as_ref())
        };
        let is_better = |root: &Sighting| match own.standing {
            Standing::Expected => false,
            Standing::Counts => !own.is_confirmed && is_milder(root),
            // The contrast run for a known kill removes a power cut as a whole.
            Standing::Known(_) if is_milder(root) => true,
            _ => root.standing == Standing::Counts,
        };
        // A lone node takes short cuts, so only the store's own words tie it to a cluster.
        let has_words = own
            .failure
            .symptom
            .as_ref()
            .and_then(Symptom::detail)
            .is_some();
        let root = roots.iter().find(|root| {
            let other = &self.runs[root.run];
            is_better(root)
                && root.failure.is_like(&own.failure)
                && (!own.failure.needs_a_loss() || root.failure.needs_a_loss())
                && (has_words || other.has_one_node == run.has_one_node)
                && are_among(&other.suspects(&root.failure), &suspects)
        });
        root.map_or_else(|| own.clone(), |root| own.clone().explained_by(root))
    }
}
