//! Names the function of each record. Numbers and booleans count as functions only if the records
//! bear out their usual meaning.

use std::borrow::Cow;

use rustc_hash::FxHashMap;

use super::guesses::Guesses;
use super::refusal::{Refusal, Settled};
use super::roles::Roles;
use super::table::{Col, Row, Table};
use crate::formats::fields::is_transaction;
use crate::formats::lexicon::{
    Meaning, Role, Usage, is_addition, is_answering_write, is_removal, is_zero,
};
use crate::formats::map::{Map, Rival, word_of};
use crate::formats::names::interned;
use crate::history::Value;

#[derive(Debug)]
pub(super) struct Function {
    pub name: Cow<'static, str>,
    pub usage: Usage,
    renamed: Option<Cow<'static, str>>,
}

impl Function {
    /// Its name before [`Self::with_total`], by which a map refers to it.
    pub fn name_in_map(&self) -> &str {
        self.renamed.as_deref().unwrap_or(&self.name)
    }

    pub fn removes(&self) -> bool {
        is_removal(&self.name)
    }

    pub fn adds(&self) -> bool {
        is_addition(&self.name)
    }

    /// Whether it is a removal or a set's `add`. These usually say if they have changed anything.
    pub fn may_change_nothing(&self, all: &[Function]) -> bool {
        let is_of_set =
            |function: &Function| function.usage == Usage::Asks || function.name == "remove";
        self.removes() || self.adds() && all.iter().any(is_of_set)
    }

    /// Renames a command that answers a number, if Redis and memcached define that to be the new
    /// total.
    pub fn with_total(&mut self, map: &Map, guesses: &mut Guesses) {
        let (name, subtracts) = match &*self.name {
            f if map.is_void(f) => return,
            "incr" | "incrby" => ("incr-and-get", false),
            "decr" | "decrby" => ("decr-and-get", true),
            _ => return,
        };
        let f = std::mem::replace(&mut self.name, name.into());
        guesses.notes.push(Rival::note_on_totals(&f));
        guesses.rivals.push(Rival::of_previous_total(&f, subtracts));
        self.renamed = Some(f);
    }
}

#[derive(Debug, Default)]
pub(super) struct Functions {
    pub all: Vec<Function>,
    by_word: FxHashMap<String, u32>,
}

impl Functions {
    /// The function that a record names, if any.
    pub fn of(
        &mut self,
        (table, roles): (&Table, &Roles),
        row: Row,
        guesses: &mut Guesses,
    ) -> Settled<Option<u32>> {
        let named = roles
            .one(Role::F)
            .and_then(|at| Some((at, table.cell(row, at)?)));
        let Some((column, value)) = named else {
            let has_steps = roles
                .cell(table, row, Role::Value)
                .is_some_and(is_transaction);
            return Ok(has_steps.then(|| self.named("txn")));
        };
        let word = word_of(value);
        if let Some(known) = self.by_word.get(&*word) {
            return Ok(Some(*known));
        }
        let path = &table.columns[column].path;
        let lower = word.to_lowercase();
        let said = [(&**path, &*word), ("f", &word), ("f", &lower)];
        let name = match said
            .iter()
            .find_map(|(at, word)| table.map.meaning(at, word))
        {
            Some(name) => name,
            None if value.as_name().is_some() => &lower,
            None => coded((table, roles), (row, column), value, guesses)?,
        };
        // What a write answers is settled under the name that its code was given.
        let answering = table
            .map
            .meaning("f", name)
            .filter(|f| is_answering_write(f));
        let name = answering.unwrap_or(name);
        if name != lower {
            guesses.word(path, &word, name);
        }
        let function = self.named(name);
        self.by_word.insert(word.into_owned(), function);
        Ok(Some(function))
    }

    fn named(&mut self, name: &str) -> u32 {
        /// A file has few functions. Merging spellings beyond these is not worth a search.
        const NEAR: usize = 64;
        let known = self
            .all
            .iter()
            .take(NEAR)
            .position(|known| known.name == name);
        known.unwrap_or_else(|| {
            self.all.push(Function {
                name: interned(name),
                usage: Usage::of(name).unwrap_or(Usage::Other),
                renamed: None,
            });
            self.all.len() - 1
        }) as u32
    }
}

/// Porcupine's key-value model numbers get, put and append from 0. In its register model, true is a
/// write. Both readings need the records to agree: writes carry a value, and reads do not.
fn coded(
    (table, roles): (&Table, &Roles),
    (row, column): (Row, Col),
    code: &Value,
    guesses: &mut Guesses,
) -> Settled<&'static str> {
    let usual = |code: &Value| match code {
        Value::Bool(writes) => Some(if *writes { "write" } else { "read" }),
        Value::Int(code @ 0..=2) => Some(["get", "put", "append"][*code as usize]),
        _ => None,
    };
    let is_request = |row: &Row| {
        let Some(at) = roles.one(Role::Type) else {
            return true;
        };
        let word = table.cell(*row, at).map(word_of).unwrap_or_default();
        let said = table.map.meaning(&table.columns[at].path, &word);
        said.map_or_else(|| Meaning::of(&word), Meaning::from_name) == Some(Meaning::Invoke)
    };
    let carries = |code: &Value, role| {
        let rows = (0..table.len()).filter(|row| table.cell(*row, column) == Some(code));
        let mut requests = rows.filter(is_request);
        requests.any(|row| roles.cell(table, row, role).is_some_and(|v| !is_zero(v)))
    };
    let has_results = roles.has(Role::Result) || roles.are_events;
    let is_borne_out = |code: &Value| match usual(code) {
        // Without a field for results, the value of a read is its result.
        Some("get" | "read") if !has_results => false,
        Some("get" | "read") => !carries(code, Role::Value),
        Some(_) => carries(code, Role::Value) && !carries(code, Role::Old),
        None => true,
    };
    let (path, codes) = (&table.columns[column].path, &table.columns[column].words);
    let entry = |code: &Value, name| Map::of_word(path, &word_of(code), name);
    let is_open = |code: &&Value| table.map.meaning(path, &word_of(code)).is_none();
    let follows = |code: &Value| match code {
        Value::Int(code @ 1..) if codes.len() > 1 => codes.contains(&Value::Int(code - 1)),
        _ => true,
    };
    let is_usual = codes.iter().all(follows)
        && codes
            .iter()
            .all(|code| is_open(&code) && is_borne_out(code));
    let Some(name) = usual(code).filter(|_| is_usual) else {
        let found = format!("the function {code} in `{path}`");
        let names = [
            "get", "put", "append", "cas", "delete", "add", "enqueue", "dequeue",
        ];
        let choices = names.map(|name| entry(code, name));
        return Err(Refusal::of(table, row, [&found, "its name"], choices));
    };
    if name == "append" {
        let both = |first, second| {
            let mut map = entry(&Value::Int(1), first);
            map.add(&entry(code, second));
            map.add(&entry(&Value::Int(0), "get"));
            map
        };
        guesses.rivals.push(Rival {
            question: format!("which of 1 and 2 in `{path}` is put, and which is append"),
            this: both("put", "append"),
            other: both("append", "put"),
            is_stricter: false,
        });
    }
    Ok(name)
}
