//! Tries each alternative of a grammar, and finds those that never succeed.

use std::collections::{BTreeMap, BTreeSet};

use faultbench_checkers::history::json;
use faultbench_checkers::{Op, OpType, Value, dumps};
use serde::Serialize;

use super::expansion::{Choice, Expansion, Random};
use super::generator::{EXAMPLE_GROUPS, Generator, seeded_by, with_all_rules};
use super::template::Part;
use crate::Call;
use crate::call::grammar::{GrammarCall, Group, Operation};

const TRIES_PER_ALTERNATIVE: usize = 16;
const OPERATIONS_MAX: usize = 6000;
const GROUPS_MAX: u32 = 500;
const DRAWS_PER_GROUP_MAX: usize = 100;
const OPERATIONS_PER_GROUP_MAX: usize = 20;
/// A group begins with any operations, which create what the wanted ones need.
const OPENING_OPERATIONS: usize = 4;

pub struct Trial {
    generator: Generator,
    groups: BTreeMap<Group, Vec<Try>>,
    /// How many operations have each alternative that was drawn.
    uses: BTreeMap<Choice, usize>,
}

struct Try {
    operation: Operation,
    is_admin: bool,
    choices: Vec<Choice>,
}

/// An alternative or a read that has never succeeded.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub struct FailedRule {
    /// Its field in the grammar, such as `ops` or `rules.key`.
    pub rule: String,
    pub text: String,
    /// The shortest request that has failed in the most frequent way; `None` if none was sent.
    pub request: Option<String>,
    pub error: String,
}

#[derive(Clone)]
struct Failure {
    request: Option<String>,
    error: String,
}

impl Failure {
    fn unsent(why: &str) -> Failure {
        let (request, error) = (None, format!("not sent, because {why}"));
        Failure { request, error }
    }
}

impl Trial {
    /// A grammar always gives the same trial.
    pub fn of(generator: Generator) -> Trial {
        let mut trial = Trial {
            generator,
            groups: BTreeMap::new(),
            uses: BTreeMap::new(),
        };
        let mut operations = 0;
        for group in (EXAMPLE_GROUPS + 1..GROUPS_MAX).map(Group) {
            if let Some(tries) = with_all_rules(&mut seeded_by(group), |it| trial.draw(group, it)) {
                operations += tries.len();
                trial.groups.insert(group, tries);
            }
            let lacks_tries = trial
                .uses
                .values()
                .any(|it| (1..TRIES_PER_ALTERNATIVE).contains(it));
            if operations >= OPERATIONS_MAX || !lacks_tries && trial.undrawn().next().is_none() {
                break;
            }
        }
        trial
    }

    /// `None` if the group would try nothing that is still wanted.
    fn draw(&mut self, group: Group, random: &mut Random<'_>) -> Option<Vec<Try>> {
        let generator = &self.generator;
        let (mut tries, mut is_useful) = (Vec::new(), false);
        let ops = std::iter::repeat_n(&generator.ops, DRAWS_PER_GROUP_MAX);
        for rule in generator.first.iter().chain(ops).chain(&generator.admin) {
            let is_admin = generator.admin == Some(*rule);
            let count = tries.len().saturating_sub(generator.first.len());
            if count >= OPERATIONS_PER_GROUP_MAX && !is_admin {
                continue;
            }
            let Some(drawn) = Expansion::of(&generator.rules, *rule, random) else {
                continue;
            };
            let choices = drawn.choices.clone();
            let uses = choices.iter().map(|it| *self.uses.entry(*it).or_default());
            let is_wanted = uses.min() < Some(TRIES_PER_ALTERNATIVE);
            if (is_wanted || count < OPENING_OPERATIONS)
                && let Some(operation) = generator.allowed(drawn, group)
            {
                // An admin action may be slow, and needs no particular data.
                let worth = if is_admin { TRIES_PER_ALTERNATIVE } else { 1 };
                for choice in BTreeSet::from_iter(&choices) {
                    *self.uses.entry(*choice).or_default() += worth;
                }
                is_useful |= is_wanted;
                tries.push(Try {
                    operation,
                    is_admin,
                    choices,
                });
            }
        }
        is_useful.then_some(tries)
    }

    /// The alternatives that were never drawn, although their rule was used.
    fn undrawn(&self) -> impl Iterator<Item = Choice> {
        let used = self.uses.iter().filter(|it| *it.1 > 0).map(|it| it.0.rule);
        let all = BTreeSet::from_iter(used).into_iter().flat_map(|rule| {
            let weights = self.generator.rules.all[rule]
                .weights()
                .into_iter()
                .enumerate();
            weights
                .filter(|it| it.1 > 0)
                .map(move |(alternative, _)| Choice { rule, alternative })
        });
        all.filter(|it| !self.uses.contains_key(it))
    }

    pub fn calls(&self) -> impl Iterator<Item = Call> {
        let call = |it: &Try| match it.is_admin {
            true => GrammarCall::Admin(it.operation.clone()),
            false => GrammarCall::Op(it.operation.clone()),
        };
        self.groups.iter().flat_map(move |(group, tries)| {
            // Only two dumps can show that a read with a remembered value changes.
            let halves = tries.chunks(tries.len().div_ceil(2));
            halves
                .flat_map(move |it| it.iter().map(call).chain([GrammarCall::dump(*group)]))
                .map(Call::from)
        })
    }

    /// The group of an operation in a history, if that is one of the trial's.
    pub fn group_of(&self, op: &Op) -> Option<Group> {
        Group::from_name(op.key.as_ref()?.as_name()?).filter(|it| self.groups.contains_key(it))
    }

    /// `None` if the run has ended before the trial.
    pub fn failed_rules(&self, history: &[Op]) -> Option<Vec<FailedRule>> {
        let mut by_group = BTreeMap::<Group, Vec<&Op>>::new();
        for op in history
            .iter()
            .filter(|it| it.process.client().is_some() && it.f != dumps::DUMP)
        {
            self.group_of(op)
                .inspect(|it| by_group.entry(*it).or_default().push(op));
        }
        by_group.first_key_value()?;
        let outcomes = Vec::from_iter(self.groups.iter().flat_map(|(group, tries)| {
            tries
                .iter()
                .zip(self.outcomes(tries, by_group.get(group).map_or(&[], |it| it)))
        }));
        let succeeded = outcomes
            .iter()
            .filter(|it| it.1.is_ok())
            .flat_map(|it| &it.0.choices);
        let succeeded = BTreeSet::from_iter(succeeded);
        let rules = &self.generator.rules.all;
        let parsed = |it: &Choice| &rules[it.rule].alternatives[it.alternative];
        let rare = Failure::unsent("it is drawn too rarely; give it more `weight`");
        let mut failures = BTreeMap::from_iter(self.undrawn().map(|it| (it, vec![rare.clone()])));
        for (tried, outcome) in &outcomes {
            // The outermost alternative with a text of its own explains those within it.
            let mut suspects = tried.choices.iter().filter(|it| !succeeded.contains(it));
            let suspect = suspects.find(|it| !matches!(parsed(it).parts[..], [Part::Rule(..)]));
            if let (Some(suspect), Err(failure)) = (suspect, outcome) {
                failures.entry(*suspect).or_default().push(failure.clone());
            }
        }
        let failed = failures
            .iter()
            .map(|(it, all)| typical(&rules[it.rule].field, &parsed(it).text, all));
        Some(failed.chain(failed_reads(history)).collect())
    }

    /// `made` has the group's invocations and completions in turn.
    fn outcomes(&self, tries: &[Try], made: &[&Op]) -> Vec<Result<(), Failure>> {
        let (mut remembered, mut made) = (self.generator.remembered(), made.chunks(2).peekable());
        let outcome = |Try { operation, .. }: &Try| {
            let sent = remembered
                .fill(operation)
                .map(|it| it.sent)
                .ok_or_else(|| {
                    Failure::unsent("no response had the value that it needs; check `remember`")
                })?;
            let Some([_, end]) = made.next_if(|it| it[0].value.as_name() == Some(&sent)) else {
                return Err(Failure::unsent(match operation.needs_clock {
                    true => "it needs a clock that stands still",
                    false => "an earlier operation got no response",
                }));
            };
            let (request, error) = if end.kind == OpType::Ok {
                remembered.note(operation, &end.value);
                let mut all = sent.lines().zip(end.value.as_items().unwrap_or_default());
                match all.find_map(|(request, it)| Some((request, refusal(it)?))) {
                    Some(refused) => refused,
                    None => return Ok(()),
                }
            } else {
                let error = end.error.as_ref().map(json::of).unwrap_or_default();
                (
                    &*sent,
                    error
                        .get(1)
                        .unwrap_or(&error)
                        .as_str()
                        .unwrap_or_default()
                        .to_owned(),
                )
            };
            let request = Some(request.to_owned());
            Err(Failure { request, error })
        };
        tries.iter().map(outcome).collect()
    }
}

fn refusal(response: &Value) -> Option<String> {
    let is_alone = matches!(response, Value::Map(fields) if fields.len() == 1);
    let error = response.get(dumps::ERROR).filter(|_| is_alone)?;
    Some(
        error
            .as_name()
            .map_or_else(|| json::of(error).to_string(), str::to_owned),
    )
}

/// Reads that begin with the same words count as one.
fn failed_reads(history: &[Op]) -> impl Iterator<Item = FailedRule> {
    let mut reads = BTreeMap::<String, Option<Failure>>::new();
    for op in history
        .iter()
        .filter(|it| it.f == dumps::DUMP && it.kind == OpType::Ok)
    {
        let Value::Map(responses) = &op.value else {
            continue;
        };
        for (read, response) in responses {
            let read = read.as_name().unwrap_or_default();
            let request = Some(read.to_owned());
            let failure = refusal(response).map(|error| Failure { request, error });
            let before_remembered = read.split_once('#').and_then(|it| it.0.rsplit_once('{'));
            let start = before_remembered.map_or(read, |it| it.0);
            let known = reads
                .entry(dumps::first_words(start))
                .or_insert_with(|| failure.clone());
            *known = known.take().and(failure);
        }
    }
    reads
        .into_iter()
        .filter_map(|(name, it)| Some(typical("dump", &name, &[it?])))
}

fn typical(rule: &str, text: &str, all: &[Failure]) -> FailedRule {
    let best = all.iter().max_by_key(|it| {
        let alike = all.iter().filter(|other| other.error == it.error).count();
        it.request
            .as_ref()
            .map(|it| (alike, std::cmp::Reverse(it.len())))
    });
    let Failure { request, error } = best.expect("a failed rule has a failure").clone();
    let (rule, text) = (rule.to_owned(), text.to_owned());
    FailedRule {
        rule,
        text,
        request,
        error,
    }
}
