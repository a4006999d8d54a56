//! Finds the calls in a table: each record, or each invocation with its completion.

use rustc_hash::{FxHashMap, FxHashSet};

use super::functions::Functions;
use super::guesses::Guesses;
use super::refusal::{Refusal, Settled};
use super::roles::Roles;
use super::table::{Row, Table};
use crate::formats::lexicon::{self, Meaning, Role, Usage};
use crate::formats::map::{Map, word_of};
use crate::formats::names::NOT_CLIENTS;
use crate::history::Value;

#[derive(Debug, Clone, Copy)]
pub(super) struct Call {
    pub asked: Option<u32>,
    /// The same record as `asked`, unless the records are events.
    pub answered: Option<u32>,
    pub client: i64,
    pub f: u32,
    /// Once the outcomes are decided, [`Meaning::No`] means that the call answered false.
    pub outcome: Meaning,
}

impl Call {
    pub fn asked(&self) -> Option<Row> {
        self.asked.map(|row| row as Row)
    }

    pub fn answered(&self) -> Option<Row> {
        self.answered.map(|row| row as Row)
    }

    pub fn rows(&self) -> impl Iterator<Item = Row> + use<> {
        let answered = self.answered().filter(|_| self.answered != self.asked);
        self.asked().into_iter().chain(answered)
    }
}

/// When a transaction without a key is for an object of its own, as that of a default tenant is.
#[derive(Debug, Default, Clone, Copy)]
pub(super) enum DefaultKey {
    #[default]
    Never,
    WithoutSuccess,
    Always,
}

impl DefaultKey {
    pub fn of(self, call: &Call) -> Option<Value> {
        let applies = match self {
            DefaultKey::Never => false,
            DefaultKey::WithoutSuccess => matches!(call.outcome, Meaning::Info | Meaning::Fail),
            DefaultKey::Always => true,
        };
        applies.then(|| Value::str(""))
    }
}

#[derive(Debug, Default)]
pub(super) struct Calls {
    pub all: Vec<Call>,
    pub functions: Functions,
    /// The records of the nemesis and of other processes that are no clients.
    pub others: Vec<Row>,
    /// Records without a process or a function.
    pub strays: Vec<Row>,
    /// Whether a client may have several calls under way.
    pub may_overlap: bool,
    /// Whether some calls name no client.
    pub lack_clients: bool,
    /// Whether a client began a call before its last one ended, and no ID tells them apart.
    pub have_overlapped: bool,
    pub default_key: DefaultKey,
    /// The pending call of each client or ID.
    open: FxHashMap<String, usize>,
    names: FxHashMap<String, i64>,
}

impl Calls {
    /// If `is_lenient`, events need no process.
    pub fn find(
        (table, roles): (&Table, &mut Roles),
        is_lenient: bool,
        guesses: &mut Guesses,
    ) -> Settled<Calls> {
        let types = types(table, roles, guesses)?;
        if !has_call_ids(table, roles, &types) {
            roles.take_away(Role::Id);
        }
        let roles = &*roles;
        let by_id = roles.has(Role::Id);
        let mut calls = Calls {
            may_overlap: !roles.are_events || by_id && !roles.are_standard,
            ..Calls::default()
        };
        let by_file = are_named_by_file(table, roles);
        let are_numbers = !by_file && are_numbered(table, roles);
        for row in 0..table.len() {
            let name = client_name(table, roles, row);
            if name
                .as_deref()
                .is_some_and(|name| NOT_CLIENTS.contains(&name))
            {
                calls.others.push(row);
                continue;
            }
            let f = calls.functions.of((table, roles), row, guesses)?;
            let id = call_id(table, roles, row);
            if name.is_none() && f.is_none() && id.is_none() {
                calls.strays.push(row);
                continue;
            }
            let name = match (table.part(row).filter(|_| by_file), name) {
                (Some(file), Some(name)) => Some(format!("{file}/{name}")),
                (file, name) => name.or(file.map(str::to_owned)),
            };
            if name.is_none() && roles.are_events && !by_id && !is_lenient {
                let words = [
                    "an operation without `process`",
                    "a field that names its client",
                ];
                let left = roles.left(table).into_iter();
                let choices = left.map(|(_, column)| Map::of_field(Role::Process, &column.path));
                return Err(Refusal::of(table, row, words, choices));
            }
            calls.lack_clients |= name.is_none();
            let client = match &name {
                Some(name) => calls.client(name, are_numbers),
                None if roles.are_events && !by_id => -1,
                None => 0,
            };
            let link = id.or(name).unwrap_or_default();
            calls.add((table, row), (client, f), types.get(row).copied(), link)?;
        }
        guesses.notes.extend(calls.note_on_names());
        Ok(calls)
    }

    fn client(&mut self, name: &str, are_numbers: bool) -> i64 {
        if let Some(number) = are_numbers.then(|| number(name)).flatten() {
            return number;
        }
        let next = self.names.len() as i64;
        *self.names.entry(name.to_owned()).or_insert(next)
    }

    pub fn name_of(&self, client: i64) -> Option<&str> {
        let mut names = self.names.iter();
        names.find_map(|(name, number)| (*number == client).then_some(name.as_str()))
    }

    fn note_on_names(&self) -> Option<String> {
        const NAMED_MAX: i64 = 8;
        let mut names: Vec<(i64, &String)> =
            self.names.iter().map(|(name, n)| (*n, name)).collect();
        names.retain(|(number, _)| *number < NAMED_MAX);
        names.sort_unstable();
        let each = |(number, name): &(i64, &String)| format!("{number} is {name:.40?}");
        let names: Vec<String> = names.iter().map(each).collect();
        let note = format!("processes numbered as they appear: {}", names.join(", "));
        (!names.is_empty()).then_some(note)
    }

    /// Adds a record. `kind` is `None` for a whole call. `link` pairs it with other events.
    fn add(
        &mut self,
        (table, row): (&Table, Row),
        (client, f): (i64, Option<u32>),
        kind: Option<Option<Meaning>>,
        link: String,
    ) -> Settled<()> {
        let refuse = |words| Err(Refusal::of(table, row, words, []));
        let here = Some(row as u32);
        let (asked, answered, outcome) = match kind {
            None => (here, here, Meaning::Ok),
            Some(None) => return refuse(["an operation without `type`", "one in every record"]),
            Some(Some(Meaning::Invoke)) => {
                self.have_overlapped |= self.open.insert(link, self.all.len()).is_some();
                (here, None, Meaning::Info)
            }
            Some(Some(Meaning::Info)) if self.is_note(f, &link) => (None, here, Meaning::Info),
            Some(Some(outcome)) => {
                let Some(call) = self.open.remove(&link).map(|at| &mut self.all[at]) else {
                    return self.push((table, row), f, (None, here, client, outcome));
                };
                (call.answered, call.outcome) = (here, outcome);
                let is_other = f.is_some_and(|f| f != call.f);
                let words = [
                    "the end of another function",
                    "the one that this client invoked",
                ];
                return if is_other { refuse(words) } else { Ok(()) };
            }
        };
        self.push((table, row), f, (asked, answered, client, outcome))
    }

    /// Whether an `info` event has an unknown function, and not that of the pending call.
    fn is_note(&self, f: Option<u32>, link: &str) -> bool {
        let pending = self.open.get(link).map(|at| self.all[*at].f);
        let is_unknown = |f: u32| self.functions.all[f as usize].usage == Usage::Other;
        !self.may_overlap && f != pending && f.is_some_and(is_unknown)
    }

    fn push(
        &mut self,
        (table, row): (&Table, Row),
        f: Option<u32>,
        (asked, answered, client, outcome): (Option<u32>, Option<u32>, i64, Meaning),
    ) -> Settled<()> {
        let words = ["an operation without `f`", "the name of a function"];
        self.all.push(Call {
            asked,
            answered,
            client,
            f: f.ok_or_else(|| Refusal::of(table, row, words, []))?,
            outcome,
        });
        Ok(())
    }
}

fn number(name: &str) -> Option<i64> {
    name.parse().ok().or_else(|| lexicon::numbered(name))
}

fn client_name(table: &Table, roles: &Roles, row: Row) -> Option<String> {
    let parts = roles.all(Role::Process).iter();
    let parts = parts.filter_map(|at| table.cell(row, *at));
    let parts = parts.map(|part| word_of(part).into_owned());
    parts.reduce(|name, part| name + "/" + &part)
}

/// An ID counts only within its file.
fn call_id(table: &Table, roles: &Roles, row: Row) -> Option<String> {
    let id = roles.cell(table, row, Role::Id)?;
    Some(format!("{}/{id}", table.part(row).unwrap_or_default()))
}

/// Whether only their files tell clients apart: they have no names, or the same in several files.
fn are_named_by_file(table: &Table, roles: &Roles) -> bool {
    let mut files: FxHashMap<String, Option<&str>> = FxHashMap::default();
    let is_shared = |row| {
        let name = client_name(table, roles, row).filter(|it| !NOT_CLIENTS.contains(&&**it));
        name.is_some_and(|name| *files.entry(name).or_insert(table.part(row)) != table.part(row))
    };
    !table.parts.is_empty() && (!roles.has(Role::Process) || (0..table.len()).any(is_shared))
}

/// Whether each client's name has a number of its own.
fn are_numbered(table: &Table, roles: &Roles) -> bool {
    let [column] = roles.all(Role::Process) else {
        return false;
    };
    let cells = (0..table.len()).filter_map(|row| table.cell(row, *column));
    let names: FxHashSet<&str> = cells.filter_map(Value::as_name).collect();
    let mut numbers = FxHashSet::default();
    let mut clients = names.iter().filter(|name| !NOT_CLIENTS.contains(name));
    clients.all(|name| number(name).is_some_and(|number| numbers.insert(number)))
}

/// The type of each record. Empty if the records are whole calls.
fn types(table: &Table, roles: &Roles, guesses: &mut Guesses) -> Settled<Vec<Option<Meaning>>> {
    let Some(column) = roles.one(Role::Type) else {
        return Ok(Vec::new());
    };
    let path = &table.columns[column].path;
    let mut known: FxHashMap<String, Meaning> = FxHashMap::default();
    let mut type_of = |row| {
        let Some(word) = table.cell(row, column).map(word_of) else {
            return Ok(None);
        };
        if let Some(meaning) = known.get(&*word) {
            return Ok(Some(*meaning));
        }
        let said = table.map.meaning(path, &word);
        let Some(meaning) = said.map_or_else(|| Meaning::of(&word), Meaning::from_name) else {
            let found = format!("the type `{word:.60}` in `{path}`");
            let names = ["invoke", "ok", "fail", "info", "absent"];
            let choices = names.map(|name| Map::of_word(path, &word, name));
            let words = [&*found, "invoke, ok, fail or info"];
            return Err(Refusal::of(table, row, words, choices));
        };
        if word != meaning.name() {
            guesses.word(path, &word, meaning.name());
        }
        known.insert(word.into_owned(), meaning);
        Ok(Some(meaning))
    };
    (0..table.len()).map(&mut type_of).collect()
}

/// Whether each invocation has an ID of its own, and each completion that of an invocation.
fn has_call_ids(table: &Table, roles: &Roles, types: &[Option<Meaning>]) -> bool {
    if !roles.has(Role::Id) || !roles.are_events {
        return false;
    }
    let mut is_open: FxHashMap<String, bool> = FxHashMap::default();
    let is_client =
        |row| !NOT_CLIENTS.contains(&&*client_name(table, roles, row).unwrap_or_default());
    let are_paired = types.iter().enumerate().all(|(row, kind)| {
        let Some(id) = call_id(table, roles, row) else {
            return !is_client(row) || roles.cell(table, row, Role::F).is_none();
        };
        let invokes = *kind == Some(Meaning::Invoke);
        is_open.insert(id, invokes) == (!invokes).then_some(true)
    });
    // An ID that only requests have pairs nothing.
    let is_end = |kind: &Meaning| *kind != Meaning::Invoke;
    are_paired && (is_open.values().any(|is_so| !is_so) || !types.iter().flatten().any(is_end))
}
