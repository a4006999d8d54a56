//! Counts the functions' answers of true and false. An update whose flag never varies may only
//! acknowledge each call, or leave unused a field that serves another function.

use crate::formats::Map;
use crate::formats::lexicon::Usage;
use crate::registry::alternative::{Alternative, Choice};

const FUNCTIONS_MAX: usize = 64;
/// In fewer calls, it is no surprise that none answers false.
const ACKNOWLEDGMENTS_MIN: usize = 5;

#[derive(Debug)]
struct Answers {
    f: String,
    usage: Option<Usage>,
    trues: usize,
    falses: usize,
}

#[derive(Debug, Default)]
pub(super) struct Flags(Vec<Answers>);

impl Flags {
    pub fn see(&mut self, f: &str, is_so: bool) {
        let known = self.0.iter().position(|answers| answers.f == f);
        let at = known.unwrap_or(self.0.len());
        if known.is_none() && at < FUNCTIONS_MAX {
            self.0.push(Answers {
                f: f.to_owned(),
                usage: Usage::of(f),
                trues: 0,
                falses: 0,
            });
        }
        if let Some(answers) = self.0.get_mut(at) {
            answers.trues += usize::from(is_so);
            answers.falses += usize::from(!is_so);
        }
    }

    fn of_updates(&self) -> impl Iterator<Item = &Answers> + Clone {
        self.0
            .iter()
            .filter(|answers| answers.usage == Some(Usage::Updates))
    }

    /// The updates that answered false.
    pub fn declining_updates(&self) -> impl Iterator<Item = &str> {
        self.of_updates()
            .filter(|answers| answers.falses > 0)
            .map(|answers| &*answers.f)
    }

    /// The readings in which a flag that never varies says nothing, unless the map has named it.
    pub fn as_void(&self, map: &Map) -> Vec<Alternative> {
        let needs_flag = |usage| matches!(usage, Usage::Asks | Usage::Tries | Usage::Swaps);
        let may_be_unused = self
            .0
            .iter()
            .any(|answers| answers.usage.is_some_and(needs_flag))
            && self.of_updates().all(|answers| answers.trues == 0);
        let is_open = |answers: &&Answers| {
            !(map.answers_flag(&answers.f) || map.has_applied_flag() || map.has_creation())
        };
        let open = self.of_updates().filter(is_open);
        let always_true = Vec::from_iter(open.clone().filter(|answers| answers.falses == 0));
        let trues: usize = always_true.iter().map(|answers| answers.trues).sum();
        let acknowledging = (trues >= ACKNOWLEDGMENTS_MIN).then(|| reading(&always_true));
        let unused = open
            .filter(|_| may_be_unused)
            .map(|answers| reading(&[answers]));
        unused.chain(acknowledging).collect()
    }
}

/// The reading in which the same constant flag of these functions says nothing.
fn reading(functions: &[&Answers]) -> Alternative {
    let names = Vec::from_iter(functions.iter().map(|answers| &*answers.f));
    let flag = functions.iter().any(|answers| answers.trues > 0);
    let question = format!(
        "whether `{}` uses its result, which is always {flag}",
        names.join("` or `")
    );
    let [this, other] = [Map::of_flag, Map::of_void].map(|entry| {
        let mut map = Map::default();
        names.iter().for_each(|f| map.add(&entry(f)));
        Choice::Map(map)
    });
    Alternative::milder(question, this, other)
}
