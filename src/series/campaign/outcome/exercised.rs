//! What a campaign has made the target do. A campaign without findings proves only that much.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::fs;
use std::path::Path;

use serde::Serialize;

use super::tolerance::Row;
use crate::backend::cluster::log;
use crate::series::campaign::cases::classes::known;
use crate::series::record::Record;
use crate::targets::description::LogPatterns;
use crate::text::pattern::{message, occurs_in};
use crate::verdict::results::Results;
use crate::verdict::run_dir::RunDir;

/// The number of lines that are read from the start of each log.
const LINES_MAX: usize = 50_000;
const MESSAGES_MAX: usize = 100_000;

#[derive(Default, Serialize)]
pub struct Exercised {
    /// The successful calls.
    pub calls: u64,
    /// The faults and the maintenance that took effect, by family.
    pub faults: BTreeMap<&'static str, u64>,
    /// The changes of leader after a fault.
    pub elections: u64,
    /// The target cannot say who leads, so no election is seen.
    #[serde(skip)]
    pub(crate) is_leaderless: bool,
    pub restarts: u64,
    /// Whether a fault has cut nodes off, and whether one has met a packet of the store.
    #[serde(skip)]
    has_cut: bool,
    #[serde(skip)]
    has_cut_traffic: bool,
    /// TLS and streaming calls on watched links, in which no fault can pick a request.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) requests_hidden_by: BTreeSet<String>,
    /// The lines that the target file counts.
    pub log_counts: BTreeMap<String, u64>,
    /// The number of distinct log messages after each run.
    pub log_messages: Vec<usize>,
    /// By workload.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) grammars: BTreeMap<String, OfGrammar>,
    #[serde(skip)]
    messages: HashSet<String>,
}

/// What the runs of a workload with a grammar have left unchecked.
#[derive(Default, Serialize)]
pub(crate) struct OfGrammar {
    /// The operations and reads that have succeeded in no run.
    pub never_succeeded: BTreeSet<String>,
    /// What was ignored because it varies by itself, and because the grammar says so.
    pub varying: BTreeSet<String>,
    pub ignored: BTreeSet<String>,
    /// The operations that some runs have left out.
    pub skipped: BTreeSet<String>,
    #[serde(skip)]
    pub succeeded: BTreeSet<String>,
}

impl OfGrammar {
    fn add(&mut self, results: &Results) {
        let listed = |figure: &'static str| {
            let lists = results
                .report
                .iter()
                .filter_map(move |it| it.figures.get(figure)?.as_array());
            lists
                .flatten()
                .filter_map(|it| Some(it.as_str()?.to_owned()))
        };
        self.succeeded.extend(listed("succeeded"));
        self.never_succeeded.extend(listed("never_succeeded"));
        self.never_succeeded
            .retain(|it| !self.succeeded.contains(it));
        self.varying.extend(listed("varying"));
        self.ignored.extend(listed("ignored"));
        self.skipped.extend(
            results
                .setting
                .grammar()
                .into_iter()
                .flat_map(|it| it.without.clone()),
        );
    }
}

impl Exercised {
    pub(crate) fn add(&mut self, run: &Record, results: &Results, patterns: &LogPatterns) {
        self.calls += run.ok_ops;
        if results.setting.grammar().is_some() {
            self.grammars
                .entry(results.setting.workload.clone())
                .or_default()
                .add(results);
        }
        self.is_leaderless = results.setting.leaderless;
        self.requests_hidden_by
            .extend(results.requests.iter().filter_map(|it| it.hidden_by()));
        self.elections += run.service.as_ref().map_or(0, |service| service.failovers);
        for fault in &results.faults {
            if fault.observed() {
                *self.faults.entry(fault.family).or_default() += 1;
            }
            if fault.was_injected() && fault.effects().cuts_off() {
                self.has_cut = true;
                self.has_cut_traffic |= !fault.evidence.is_of_idle_links();
            }
            if fault.was_injected() && fault.effects().restarts() {
                self.restarts += fault.nodes.len() as u64;
            }
        }
        for name in patterns.counts.keys() {
            self.log_counts.entry(name.clone()).or_default();
        }
        let entries = |dir: &Path| fs::read_dir(dir).into_iter().flatten().flatten();
        let nodes = entries(&RunDir::open(Path::new(&results.dir)).nodes());
        for file in nodes.flat_map(|node| Vec::from_iter(entries(&node.path()))) {
            let name = file.file_name().to_string_lossy().into_owned();
            if name.ends_with("stdout.log") || name.ends_with("stderr.log") {
                log::lines(&file.path())
                    .take(LINES_MAX)
                    .for_each(|line| self.read(&line, patterns));
            }
        }
        self.log_messages.push(self.messages.len());
    }

    /// Whether this is the row of partitions, and none of them has met a packet of the store.
    pub(crate) fn has_cut_nothing(&self, row: &Row) -> bool {
        row.name == known::PARTITION && self.has_cut && !self.has_cut_traffic
    }

    fn read(&mut self, line: &str, patterns: &LogPatterns) {
        for (pattern, count) in patterns.counts.values().zip(self.log_counts.values_mut()) {
            *count += u64::from(occurs_in(pattern, line));
        }
        if self.messages.len() < MESSAGES_MAX {
            self.messages.insert(message(line));
        }
    }

    /// The number of distinct log messages after each quarter of the runs, if there are any.
    pub fn messages_by_quarter(&self) -> Option<[usize; 4]> {
        let runs = self.log_messages.len();
        let after = |quarter: usize| self.log_messages[(runs * quarter).div_ceil(4) - 1];
        (!self.messages.is_empty()).then(|| [1, 2, 3, 4].map(after))
    }
}
