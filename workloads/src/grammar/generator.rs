//! A checked grammar, as a workload.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use faultbench_checkers::dumps;
use proptest::prelude::*;
use proptest::test_runner::{RngAlgorithm, TestRng};

use super::expansion::{Choice, Exhaustive, Expansion, Random, Swarm};
use super::rules::{OPERATION_BYTES_MAX, Rules, function};
use super::written::{Alternative, Grammar, GrammarError};
use crate::call::grammar::{Dump, GrammarCall, Group, Operation, Remembered};
use crate::name::{Name, intern};
use crate::{Call, Claim, Evidence, Workload};

const READS_MAX: usize = 1000;
/// The groups from this number on are for the calls after the load.
pub(super) const GROUPS_MAX: u32 = 900_000;
const LATER_GROUPS: u64 = 100_000;
/// An operation is drawn again if it is empty, too large, or listed under `without`.
const DRAWS_MAX: usize = 16;
pub(super) const EXAMPLE_GROUPS: u32 = 3;
const RATE_PER_S: u32 = 1000;
const CLIENTS: usize = 8;
const OP_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Clone)]
pub struct Generator {
    pub grammar: Arc<Grammar>,
    pub(super) rules: Arc<Rules>,
    /// These are positions among the rules.
    pub(super) ops: usize,
    pub(super) first: Vec<usize>,
    pub(super) admin: Option<usize>,
    options: BTreeMap<String, usize>,
    without: BTreeSet<Name>,
    /// The rules whose alternatives are operations, even where a script calls one.
    request_rules: BTreeSet<usize>,
    /// Each with the position of its entry under `dump`.
    pub(super) reads: Vec<(usize, Name)>,
    rate_per_s: u32,
}

/// Makes a rule of each entry of a list.
fn each(rules: &mut Rules, key: &str, all: &[Alternative]) -> Result<Vec<usize>, GrammarError> {
    let add = |(entry, one)| {
        let added = rules.add(&[key], std::slice::from_ref(one));
        added.map_err(|error| GrammarError {
            entry: Some(entry),
            ..error
        })
    };
    all.iter().enumerate().map(add).collect()
}

fn reads(rules: &mut Rules, dump: &[String]) -> Result<Vec<(usize, Name)>, GrammarError> {
    let dump = Vec::from_iter(dump.iter().cloned().map(Alternative::Text));
    let mut reads = Vec::new();
    for (entry, rule) in each(rules, "dump", &dump)?.into_iter().enumerate() {
        let wrong = |problem: String| GrammarError::at(&["dump"], Some(entry), problem);
        let mut choices = Exhaustive::default();
        loop {
            let read = Expansion::of(rules, rule, &mut choices).map(|it| it.text);
            let read = read.filter(|it| it.lines().count() == 1).ok_or_else(|| {
                wrong(format!(
                    "expected one line of at most {OPERATION_BYTES_MAX} bytes"
                ))
            })?;
            if reads.len() == READS_MAX {
                return Err(wrong(format!(
                    "with all forms of this read, a dump has more than {READS_MAX} reads; use \
                     fewer keys in a group, or a read that returns many at once"
                )));
            }
            reads.push((entry, intern(&read)));
            if !choices.advance() {
                break;
            }
        }
    }
    let mut seen = BTreeSet::new();
    reads.retain(|(_, read)| seen.insert(*read));
    Ok(reads)
}

impl Generator {
    pub fn of(grammar: &Grammar, rate_per_s: Option<u32>) -> Result<Generator, GrammarError> {
        let mut rules = Rules::of(grammar)?;
        let mut options = BTreeMap::new();
        for (name, text) in &grammar.options {
            let rule = rules.add(&["options", name], &[Alternative::Text(text.clone())])?;
            options.insert(name.clone(), rule);
        }
        let has_admin = !grammar.admin.is_empty();
        let ops = rules.add(&["ops"], &grammar.ops)?;
        let generator = Generator {
            ops,
            request_rules: rules.of_requests(vec![ops]),
            first: each(&mut rules, "first", &grammar.first)?,
            admin: has_admin
                .then(|| rules.add(&["admin"], &grammar.admin))
                .transpose()?,
            reads: reads(&mut rules, &grammar.dump)?,
            without: grammar.without.iter().map(|it| function(it)).collect(),
            rate_per_s: rate_per_s.unwrap_or(RATE_PER_S),
            grammar: Arc::new(grammar.clone()),
            rules: Arc::new(rules),
            options,
        };
        if generator
            .dump(Group::EMPTY, &generator.remembered())
            .reads
            .is_empty()
        {
            let problem = "expected at least one read that needs no remembered value";
            return Err(GrammarError::at(&["dump"], None, problem));
        }
        Ok(generator)
    }

    /// Whether any read of a dump names its group.
    pub fn names_group(&self) -> bool {
        self.reads
            .iter()
            .any(|(_, read)| read.contains(dumps::GROUP))
    }

    /// Of a group that has had no operation.
    pub fn remembered(&self) -> Remembered {
        Remembered::of(self.grammar.remember.keys())
    }

    /// A dump as it is sent.
    pub fn dump(&self, group: Group, remembered: &Remembered) -> Dump {
        self.part_of_dump(|_| true, group, remembered)
    }

    /// The same with only some of the entries under `dump`, by their positions.
    pub fn part_of_dump(
        &self,
        is_wanted: impl Fn(usize) -> bool,
        group: Group,
        remembered: &Remembered,
    ) -> Dump {
        let filled =
            |(_, read): &(usize, Name)| Some((*read, remembered.filled(read, group, false)?));
        let reads = self.reads.iter().filter(|(entry, _)| is_wanted(*entry));
        Dump {
            group,
            reads: reads.filter_map(filled).collect(),
            ..Dump::default()
        }
    }

    pub fn settle(&self) -> Duration {
        Duration::from_millis(self.grammar.settle_ms.unwrap_or(0).into())
    }

    pub fn replica_lag(&self, recovery_deadline: Duration) -> Duration {
        let given = self.grammar.replica_lag_ms;
        given.map_or(recovery_deadline, |ms| Duration::from_millis(ms.into()))
    }

    /// Values for the target's options.
    pub fn options(&self, rng: &mut TestRng) -> BTreeMap<String, String> {
        with_all_rules(rng, |random| {
            let value = |(name, rule): (&String, &usize)| {
                Some((
                    name.clone(),
                    Expansion::of(&self.rules, *rule, random)?.text,
                ))
            };
            self.options.iter().filter_map(value).collect()
        })
    }

    /// `None` if the rule gives nothing that may be sent.
    pub(super) fn operation(
        &self,
        rule: usize,
        group: Group,
        random: &mut Random<'_>,
    ) -> Option<Operation> {
        (0..DRAWS_MAX).find_map(|_| self.allowed(Expansion::of(&self.rules, rule, random)?, group))
    }

    pub(super) fn allowed(&self, it: Expansion, group: Group) -> Option<Operation> {
        let is_skipped = |choice: &Choice| {
            let name = self.rules.all[choice.rule].alternatives[choice.alternative].name;
            name.is_some_and(|name| self.without.contains(name))
                && self.request_rules.contains(&choice.rule)
        };
        let is_allowed = !it.text.is_empty()
            && (!self.grammar.clock_steps_ms.is_empty() || !it.needs_clock)
            && !it.names.iter().any(|name| self.without.contains(name))
            && !it.choices.iter().any(is_skipped);
        is_allowed.then(|| Operation {
            group,
            name: it.names.first().unwrap_or(&"REQUEST"),
            text: it.text,
            needs_clock: it.needs_clock,
            remember: it.sources,
            sent: String::new(),
        })
    }

    /// A new group's first operations, and `count` more. None of them needs a held clock.
    #[doc(hidden)]
    pub fn operations(&self, group: Group, count: usize) -> Vec<Operation> {
        with_all_rules(&mut seeded_by(group), |random| {
            let first = self.first.iter().copied();
            let rules = first.chain(std::iter::repeat_n(self.ops, count));
            let drawn = rules.filter_map(|rule| self.operation(rule, group, random));
            drawn.filter(|operation| !operation.needs_clock).collect()
        })
    }

    /// Those operations and the group's dump, all ready to be sent.
    fn short_group(&self, group: Group, count: usize) -> Vec<Call> {
        let (remembered, drawn) = (self.remembered(), self.operations(group, count));
        let sent = drawn.iter().filter_map(|own| remembered.fill(own));
        let dump = GrammarCall::Dump(self.dump(group, &remembered));
        // Nothing would give the store its time before this dump.
        let dump = (self.settle().is_zero() || group.0 < GROUPS_MAX).then_some(dump);
        sent.map(GrammarCall::Op)
            .chain(dump)
            .map(Call::from)
            .collect()
    }
}

pub(super) fn seeded_by(group: Group) -> TestRng {
    TestRng::from_seed(RngAlgorithm::ChaCha, &group.0.to_le_bytes().repeat(8))
}

pub(super) fn with_all_rules<T>(rng: &mut TestRng, draw: impl FnOnce(&mut Random<'_>) -> T) -> T {
    draw(&mut Random {
        rng,
        of_run: &mut Swarm::default(),
        of_group: &mut Swarm::default(),
        last_unique: &mut 0,
    })
}

fn later_group(n: u64) -> Group {
    Group(GROUPS_MAX + (n % LATER_GROUPS) as u32)
}

impl Workload for Generator {
    /// One operation on a group of its own. Plans use [`Generator::load`] instead.
    fn call(&self, n: u64) -> BoxedStrategy<Call> {
        let generator = self.clone();
        let draw = move |group, mut rng| {
            let drawn =
                with_all_rules(&mut rng, |it| generator.operation(generator.ops, group, it));
            drawn
                .map_or(GrammarCall::dump(group), GrammarCall::Op)
                .into()
        };
        Just(later_group(n)).prop_perturb(draw).boxed()
    }

    fn examples(&self) -> Vec<Call> {
        (1..=EXAMPLE_GROUPS)
            .flat_map(|it| self.short_group(Group(it), 6))
            .collect()
    }

    fn revision(&self, n: u64) -> Vec<Call> {
        self.short_group(later_group(n), 8)
    }

    fn final_updates(&self, n: u64) -> Vec<Call> {
        self.short_group(later_group(n), 4)
    }

    fn probe(&self) -> Call {
        GrammarCall::Dump(self.dump(Group::EMPTY, &self.remembered())).into()
    }

    fn warnings(&self) -> Vec<String> {
        let names = self
            .rules
            .all
            .iter()
            .flat_map(|it| &it.alternatives)
            .filter_map(|it| it.name);
        let unknown = &self.without - &names.collect();
        unknown
            .iter()
            .map(|it| format!("`without` lists `{it}`, but no operation has that name"))
            .collect()
    }

    fn claim(&self) -> Claim {
        Claim::of(dumps::NAME)
    }

    fn rate_per_s(&self) -> u32 {
        self.rate_per_s
    }

    fn clients(&self, servers: usize) -> usize {
        CLIENTS.max(servers)
    }

    fn op_timeout(&self) -> Duration {
        OP_TIMEOUT
    }

    /// The checker names the operations that were always refused.
    fn evidence(&self) -> Evidence {
        Evidence {
            needs_each_function: false,
            ..Evidence::default()
        }
    }
}
