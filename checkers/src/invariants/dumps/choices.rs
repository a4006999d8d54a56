//! Tells an operation that picks at random from one that picks the wrong value now and then.
//!
//! Where the store and the first reference instance disagree, there was a choice. If it is a random
//! one, two further instances agree there in at most half of the cases.

use serde_json::Value as Json;

use super::ignored::Kind;
use super::recorded::{Group, Recorded};
use super::samples::Variation;
use super::selections::members;

/// The store and the first instance agree this often if mistakes are rare.
const FIRST_PERCENT_MIN: usize = 50;
/// Further instances then agree this often.
const RARE_PERCENT_MIN: usize = 62;
/// So many pairs of instances that agree less often than this show that a choice is random.
const RANDOM_PAIRS_AND_PERCENTS: [(usize, usize); 2] = [(15, 30), (120, 55)];
/// So many pairs show that it is not, in all groups and in one of them.
const RARE_PAIRS_MIN: usize = 28;
const RARE_PAIRS_OF_GROUP_MIN: usize = 21;

/// How many pairs of responses were compared, and how many of them agree.
#[derive(Default, Clone, Copy)]
struct Agreement {
    compared: usize,
    agreed: usize,
}

/// What the operations of one name have picked.
#[derive(Default)]
pub(super) struct Choices<'a> {
    with_first: Agreement,
    among_others: Agreement,
    /// The most pairs that one group has had.
    pairs_max: usize,
    /// The groups with a choice, each with the number of its operations up to that.
    pub places: Vec<(usize, &'a Group)>,
}

impl Agreement {
    fn add(&mut self, agrees: bool) {
        self.compared += 1;
        self.agreed += usize::from(agrees);
    }

    fn reaches(self, percent: usize) -> bool {
        100 * self.agreed >= percent * self.compared
    }
}

impl<'a> Choices<'a> {
    pub fn of(recorded: &'a Recorded, name: &str, path: &str) -> Choices<'a> {
        let mut choices = Choices::default();
        for group in recorded.groups.values() {
            let numbers =
                (0..group.operations.len()).filter(|at| group.operations[*at].name == name);
            let picked = |responses: Vec<&Json>| {
                let named = numbers.clone().map_while(|at| responses.get(at));
                Vec::from_iter(named.map(|response| members(group, response, path, Kind::Value)))
            };
            let own = group
                .operations
                .iter()
                .map_while(|operation| operation.responses.as_deref());
            let own = picked(own.collect());
            let instances = group.instances.iter();
            let all = instances
                .map(|instance| picked(instance.responses.iter().map(|json| &**json).collect()));
            let all = Vec::from_iter(all);
            let Some((first, others)) = all.split_first() else {
                continue;
            };
            let alike = own
                .iter()
                .zip(first)
                .take_while(|(one, other)| one == other)
                .count();
            for _ in own[..alike].iter().filter(|members| !members.is_empty()) {
                choices.with_first.add(true);
            }
            if alike < own.len().min(first.len()) {
                choices.with_first.add(false);
                choices
                    .places
                    .extend(numbers.clone().nth(alike).map(|at| (at + 1, group)));
                let same_start = others
                    .iter()
                    .filter(|other| other.starts_with(&own[..alike]));
                choices.add_draws(&Vec::from_iter(
                    same_start.filter_map(|other| other.get(alike)),
                ));
            }
        }
        choices
    }

    fn add_draws(&mut self, draws: &[&Vec<String>]) {
        let before = self.among_others.compared;
        for (at, draw) in draws.iter().enumerate() {
            for earlier in &draws[..at] {
                self.among_others.add(draw == earlier);
            }
        }
        self.pairs_max = self.pairs_max.max(self.among_others.compared - before);
    }

    pub fn variation(&self) -> Variation {
        let others = self.among_others;
        let is_enough =
            others.compared >= RARE_PAIRS_MIN && self.pairs_max >= RARE_PAIRS_OF_GROUP_MIN;
        let is_random = |(pairs, percent)| others.compared >= pairs && !others.reaches(percent);
        if !self.with_first.reaches(FIRST_PERCENT_MIN)
            || RANDOM_PAIRS_AND_PERCENTS.into_iter().any(is_random)
        {
            Variation::Random
        } else if is_enough && others.reaches(RARE_PERCENT_MIN) {
            Variation::Rare
        } else {
            Variation::Unclear
        }
    }
}
