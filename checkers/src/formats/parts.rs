//! Recognizes files that each hold some clients' part of one run.
//!
//! Checking such files apart blames reads of other clients' values, and misses stale ones. Joining
//! separate runs is as wrong, so files are joined only on evidence.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use super::lexicon::{self, Usage};
use super::map::Map;
use super::options::ReadOptions;
use super::reader::{Part, open_mapped};
use crate::history::events::Clients;
use crate::history::{Op, OpType, Process, Value};

/// A file is judged by this many of its first events.
const EVENTS_MAX: usize = 10_000;

/// What the beginning of a file shows.
#[derive(Default)]
struct Glimpse {
    clients: BTreeSet<String>,
    times: Option<RangeInclusive<i64>>,
    /// Each key with a value, as text.
    written: BTreeSet<String>,
    read: BTreeSet<String>,
}

impl Glimpse {
    /// `None` if the file cannot be read on its own, or cannot be joined.
    fn of(part: Part, options: ReadOptions, map: &Map) -> Option<Glimpse> {
        let options = ReadOptions {
            lenient: true,
            ..options
        };
        let mut reader = open_mapped(part.input, &part.name, options, map).ok()?;
        let mut glimpse = Glimpse::default();
        let mut clients = Clients::default();
        let mut processes = BTreeSet::new();
        for op in reader.by_ref().take(EVENTS_MAX) {
            let op = op.ok()?;
            if clients.see(&op) || op.kind == OpType::Info || op.process == Process::NEMESIS {
                continue;
            }
            let time = op.time?;
            let times = glimpse.times.take().unwrap_or(time..=time);
            glimpse.times = Some(time.min(*times.start())..=time.max(*times.end()));
            glimpse.note_values(&op);
            processes.insert(clients.renamed(&op).process);
        }
        glimpse.clients = processes.iter().map(|it| reader.name_of(it)).collect();
        let has_fields = reader.has_named_fields() || reader.layout().is_some();
        (has_fields || processes.is_empty()).then_some(glimpse)
    }

    fn note_values(&mut self, op: &Op) {
        let values = match (Usage::of(&op.f), op.kind) {
            (Some(Usage::Reads), OpType::Ok) => &mut self.read,
            (Some(Usage::Writes | Usage::Updates), OpType::Invoke) => &mut self.written,
            _ => return,
        };
        if !matches!(op.value, Value::Nil | Value::Int(0) | Value::Set(_)) {
            values.insert(format!("{:?} {:.100}", op.key, op.value.identity()));
        }
    }
}

/// Whether a file's name has that of this client.
fn names_client(path: &str, client: &str) -> bool {
    let stem = path.rsplit_once('.').map_or(path, |(stem, _)| stem);
    let words = lexicon::words(stem.rsplit(['/', '\\']).next().unwrap_or(stem));
    words.iter().any(|word| {
        let number = word.trim_start_matches(char::is_alphabetic);
        word == client || number == client
    })
}

/// If a file is named like `a-client-3.json` or `a_worker2.csv`, the words that name its run.
fn run_of_client(path: &str) -> Option<Vec<String>> {
    let name = path.rsplit(['/', '\\']).next()?;
    let mut words = lexicon::words(name.split('.').next()?);
    let last = words.pop()?;
    let is_id = last.len() == 1 || last.parse::<u64>().is_ok();
    let is_client = match is_id {
        true => lexicon::is_client(words.last()?),
        false => lexicon::numbered(&last).is_some(),
    };
    is_client.then_some(words)
}

/// Whether every file was being written at the same time as another, with no gap in between.
fn overlap(files: &[Glimpse]) -> bool {
    let mut spans = Vec::from_iter(files.iter().filter_map(|file| file.times.as_ref()));
    spans.sort_unstable_by_key(|span| span.start());
    let mut end = spans.first().map_or(0, |span| *span.end());
    spans.iter().all(|span| {
        let is_joined = *span.start() <= end;
        end = end.max(*span.end());
        is_joined
    })
}

/// Whether each value is written in one file, and some are read in another.
fn share_values(files: &[Glimpse]) -> bool {
    let mut written = BTreeSet::new();
    let mut all = files.iter().flat_map(|file| &file.written);
    let mut foreign = files
        .iter()
        .flat_map(|file| file.read.difference(&file.written));
    all.all(|value| written.insert(value)) && foreign.any(|value| written.contains(value))
}

/// Whether the files belong to one run, by their names, clients, times and values. A part is `None`
/// if it cannot be opened. Reads only two files if they are histories of the same clients.
pub fn are_parts_of_one_run(
    parts: impl Iterator<Item = Option<Part>>,
    options: ReadOptions,
    map: &Map,
) -> bool {
    let mut files: Vec<Glimpse> = Vec::new();
    let mut clients = BTreeSet::new();
    let mut are_distinct = true;
    let mut are_single = true;
    let mut runs = BTreeSet::new();
    let mut name_their_clients = true;
    for part in parts {
        let path = part
            .as_ref()
            .map(|part| part.name.clone())
            .unwrap_or_default();
        let Some(file) = part.and_then(|part| Glimpse::of(part, options, map)) else {
            return false;
        };
        are_distinct &= file
            .clients
            .iter()
            .all(|client| clients.insert(client.clone()));
        are_single &= file.clients.len() <= 1;
        runs.insert(run_of_client(&path));
        name_their_clients &= file
            .clients
            .iter()
            .all(|client| names_client(&path, client));
        if !are_distinct && !are_single {
            return false;
        }
        files.extend(Some(file).filter(|file| !file.clients.is_empty()));
    }
    if runs.iter().flatten().count() > 1 && !are_distinct {
        return false;
    }
    let are_of_clients = runs.len() == 1 && !runs.contains(&None);
    let have_own_clients = are_distinct && are_single && (name_their_clients || overlap(&files));
    let depend = (are_distinct || overlap(&files)) && share_values(&files);
    files.len() > 1 && (are_of_clients || have_own_clients || depend)
}
