//! Goes through the states of a cluster's members.
//!
//! To start all nodes and let them elect a leader takes as long as many starts of one node. So each
//! state first gets a start without peers, and only the suspects and one state of each kind rejoin.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::time::{Duration, Instant};

use faultbench_checkers::history::sorting::sort_few;

use super::{Recorded, STATES_PER_REPLAY_MAX, Search, kills_among};
use crate::backend::crash_states::snapshot::{Restored, Traces};
use crate::backend::crash_states::trial::Depth;
use crate::faults::crash_states::{FAMILY, STARTS_PER_REJOIN};
use crate::host::disk::{Outline, Recipe, States};
use crate::topology::node::NodeId;
use crate::verdict::Symptom;

/// Some nodes always exit without their peers, so only so many suspects with one symptom rejoin.
const SUSPECTS_PER_SYMPTOM_MAX: u32 = 3;
/// A search by kind has this many starts without peers for each.
const STARTS_PER_KIND: u32 = 4;
/// A node that opens its port only among peers is watched for as long as the whole cluster took to
/// start. Such starts get only so much time for each state that was asked for.
const WAIT_PER_STATE_MAX: Duration = Duration::from_secs(2);

/// What the members of one cluster share.
#[derive(Default)]
struct Tried {
    suspects: BTreeMap<Symptom, u32>,
    /// The kinds that have rejoined with the sequel.
    kinds: Vec<Outline>,
    /// The time of the starts without peers that took as long as the cluster's start.
    waited: Duration,
}

/// A member's states.
struct Member<'a> {
    recorded: Recorded<'a>,
    states: States<'a>,
    recipes: Vec<Recipe>,
    kills: Vec<Recipe>,
}

impl Search<'_> {
    pub(super) async fn go_through_members(
        &mut self,
        run: &Recorded<'_>,
        traces: &Traces,
    ) -> Result<(), String> {
        let mut members = Vec::new();
        for node in self.victims() {
            let recorded = Recorded {
                victim: traces.victim(node),
                trace: traces.of(node),
                ..run.clone()
            };
            let states = States {
                trace: recorded.trace,
                conduct: self.conduct(),
            };
            let mut recipes = self.derive(&states, &recorded);
            sort_few(&mut recipes, |it| (it.rank, it.context.phase.is_none()));
            self.tally.distinct += recipes.len() as u64;
            members.push(Member {
                kills: kills_among(&recipes),
                recorded,
                states,
                recipes,
            });
        }
        let mut tried = Tried::default();
        let asked = self.of.asked;
        let kinds = members
            .iter()
            .flat_map(|it| &it.recipes)
            .map(Recipe::outline);
        let rejoins_max = match asked.is_by_kind {
            true => asked
                .states_max
                .min(BTreeSet::from_iter(kinds).len() as u32),
            false => asked.states_max.div_ceil(STARTS_PER_REJOIN),
        };
        let states_max =
            if asked.is_by_kind { STARTS_PER_KIND * rejoins_max } else { asked.states_max };
        for (left, member) in (1..=members.len() as u32).rev().zip(&members) {
            let until = self.attempts + (states_max - self.attempts).div_ceil(left);
            self.start_alone(member, until, &mut tried).await?;
        }
        for (left, member) in (1..=members.len()).rev().zip(&members) {
            let share = (rejoins_max as usize - tried.kinds.len()).div_ceil(left);
            self.rejoin_kinds(member, share, &mut tried).await?;
        }
        self.tally.ended_early |= self.is_over();
        Ok(())
    }

    fn victims(&self) -> Vec<NodeId> {
        let own = self.faults.iter().filter(|it| it.family == FAMILY.name);
        let named = Vec::from_iter(own.flat_map(|it| &it.nodes));
        let all = self.of.cluster.all();
        all.filter(|it| named.contains(&it)).collect()
    }

    /// Goes on until the search has made so many attempts.
    async fn start_alone(
        &mut self,
        member: &Member<'_>,
        until: u32,
        tried: &mut Tried,
    ) -> Result<(), String> {
        let victim = member.recorded.victim;
        let mut digests = HashSet::new();
        let size = ((until - self.attempts) as usize).clamp(1, STATES_PER_REPLAY_MAX);
        let chunks = member.recipes.chunks(size);
        for (recipe, state) in chunks.flat_map(|it| member.states.make(it)) {
            if self.is_over() || self.attempts >= until {
                break;
            } else if tried.waited >= WAIT_PER_STATE_MAX * until {
                self.tally.warnings.push(format!(
                    "{} got fewer starts without peers than asked for, because they are slow; \
                     ask for more states to try more",
                    victim.node
                ));
                break;
            } else if !digests.insert(state.image.digest()) {
                self.tally.distinct -= 1;
                continue;
            }
            self.attempts += 1;
            let own = Restored {
                image: state.image.clone(),
                start: victim.start_at(recipe.at),
            };
            let began = Instant::now();
            let suspicion = self.trials.start_alone(victim.node, &own).await?;
            if began.elapsed() >= self.of.cluster.started_in() {
                tried.waited += began.elapsed();
            }
            self.tally.started_alone += 1;
            let Some(symptom) = suspicion else {
                continue;
            };
            tracing::info!("a node without peers, on {}: {symptom}", recipe.outline());
            let count = tried.suspects.entry(symptom).or_default();
            *count += 1;
            if *count <= SUSPECTS_PER_SYMPTOM_MAX {
                let mut crash = member.recorded.crash(&member.states, recipe, &member.kills);
                crash.depth = Depth::Reads;
                self.examine(&mut crash, &state, true).await?;
            }
        }
        Ok(())
    }

    async fn rejoin_kinds(
        &mut self,
        member: &Member<'_>,
        most: usize,
        tried: &mut Tried,
    ) -> Result<(), String> {
        let mut firsts = first_of_each_kind(&member.recipes);
        firsts.retain(|it| !tried.kinds.contains(&it.outline()));
        for recipe in firsts.into_iter().take(most) {
            if self.is_over() {
                break;
            }
            tried.kinds.push(recipe.outline());
            let state = member.states.shaped(recipe, recipe.shape);
            let mut crash = member.recorded.crash(&member.states, recipe, &member.kills);
            crash.depth = Depth::Sequel;
            self.examine(&mut crash, &state, true).await?;
        }
        Ok(())
    }
}

/// Those of the load come last. Otherwise the moment before a rename is first, since the most work
/// is half done then, and after it the rarest kinds. Of equals, the first in `recipes` wins.
fn first_of_each_kind(recipes: &[Recipe]) -> Vec<&Recipe> {
    let mut counts = BTreeMap::<Outline, usize>::new();
    let mut firsts = Vec::new();
    for recipe in recipes {
        let count = counts.entry(recipe.outline()).or_default();
        firsts.extend((*count == 0).then_some(recipe));
        *count += 1;
    }
    firsts.sort_by_cached_key(|it| {
        let context = &it.context;
        let count = counts[&it.outline()];
        (context.phase.is_none(), !context.is_before_rename, count)
    });
    firsts
}
