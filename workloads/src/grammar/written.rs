//! A grammar as a target file and a plan have it.

use std::collections::BTreeMap;
use std::fmt;

use faultbench_checkers::dumps::Ignore;
use serde::{Deserialize, Serialize};

/// Rules for operations in the store's own syntax, and the reads that show their effects.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Grammar {
    /// The name of a built-in grammar to add to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub include: Option<String>,
    pub ops: Vec<Alternative>,
    /// The reads that show a group's state.
    pub dump: Vec<String>,
    pub rules: BTreeMap<String, Vec<Alternative>>,
    /// The operations that each group begins with.
    pub first: Vec<Alternative>,
    /// Actions that must change no dump.
    pub admin: Vec<Alternative>,
    /// Values for the target's options, drawn once for each run.
    pub options: BTreeMap<String, String>,
    /// The rules for which each group always takes the same alternative.
    pub per_group: Vec<String>,
    pub remember: BTreeMap<String, Remember>,
    pub ignore: Vec<Ignore>,
    /// The names of the fields, reads and operations that show the store's own records.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub bookkeeping: Vec<String>,
    /// The names of operations that are never drawn.
    pub without: Vec<String>,
    /// If there are any, the wall clocks stand still, and advance by these steps.
    pub clock_steps_ms: Vec<u32>,
    /// The rules that are used only while the wall clocks stand still.
    pub needs_clock: Vec<String>,
    /// The time for the store's background work before a dump.
    pub settle_ms: Option<u32>,
    /// How long the final dumps wait for a replica that makes no progress. The default is the
    /// recovery deadline.
    pub replica_lag_ms: Option<u32>,
    /// The alternatives that are switched off, under `ops`, `dump` or the name of their rule. With
    /// this table, `probe --update` corrects the grammar.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub off: Option<BTreeMap<String, Vec<Alternative>>>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(
    untagged,
    deny_unknown_fields,
    expecting = "expected a text in quotes, or a table with `text` and optionally `weight` and `name`"
)]
pub enum Alternative {
    Text(String),
    Table {
        text: String,
        #[serde(skip_serializing_if = "Option::is_none")]
        weight: Option<u16>,
        #[serde(skip_serializing_if = "Option::is_none")]
        name: Option<String>,
    },
}

/// A value in a response that later operations of the group can use.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Remember {
    /// The rule whose request returns the value.
    pub from: String,
    /// A JSON pointer into the response.
    #[serde(default)]
    pub pointer: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GrammarError {
    /// The keys that lead to the wrong field, from the grammar's table.
    pub keys: Vec<String>,
    /// The wrong entry, if that field is a list.
    pub entry: Option<usize>,
    pub problem: String,
}

impl Alternative {
    pub fn text(&self) -> &str {
        let (Alternative::Text(text) | Alternative::Table { text, .. }) = self;
        text
    }
}

impl Grammar {
    /// Every text that can become a part of a request.
    pub fn texts_mut(&mut self) -> impl Iterator<Item = &mut String> {
        let lists = [&mut self.ops, &mut self.first, &mut self.admin];
        let tables = self
            .rules
            .values_mut()
            .chain(self.off.iter_mut().flat_map(BTreeMap::values_mut));
        let alternatives = lists.into_iter().chain(tables).flatten();
        let texts =
            alternatives.map(|(Alternative::Text(text) | Alternative::Table { text, .. })| text);
        let patterns = self.ignore.iter_mut().map(|ignore| &mut ignore.request);
        texts.chain(&mut self.dump).chain(patterns)
    }

    /// Adds the grammar that `include` names. Its own entries keep their positions, apart from
    /// those of `first`.
    pub fn add(&mut self, included: Grammar) {
        fn keep_own<T>(own: &mut BTreeMap<String, T>, mut included: BTreeMap<String, T>) {
            included.append(own);
            *own = included;
        }
        self.include = included.include;
        self.ops.extend(included.ops);
        self.dump.extend(included.dump);
        self.first.splice(..0, included.first);
        self.admin.extend(included.admin);
        self.per_group.extend(included.per_group);
        self.ignore.extend(included.ignore);
        self.bookkeeping.extend(included.bookkeeping);
        self.without.extend(included.without);
        self.clock_steps_ms.extend(included.clock_steps_ms);
        self.needs_clock.extend(included.needs_clock);
        keep_own(&mut self.rules, included.rules);
        keep_own(&mut self.options, included.options);
        keep_own(&mut self.remember, included.remember);
        self.settle_ms = self.settle_ms.or(included.settle_ms);
        self.replica_lag_ms = self.replica_lag_ms.or(included.replica_lag_ms);
    }
}

impl GrammarError {
    pub fn at(keys: &[&str], entry: Option<usize>, problem: impl Into<String>) -> GrammarError {
        GrammarError {
            keys: keys.iter().map(|it| (*it).to_owned()).collect(),
            entry,
            problem: problem.into(),
        }
    }
}

impl fmt::Display for GrammarError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`{}`: {}", self.keys.join("."), self.problem)
    }
}
