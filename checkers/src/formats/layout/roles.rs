//! Gives each field its role: as the map says, or else as its name and all its values suggest.

mod bank;
pub(super) mod uses;

use super::refusal::{Refusal, Settled};
use super::table::{Col, Column, Row, Table};
use crate::formats::fields::is_transaction;
use crate::formats::lexicon::{self, Answer, Meaning, Role, Usage, plain};
use crate::formats::map::{Map, word_of};
use crate::formats::routes::Routes;
use crate::history::Value;

/// Roles that only one field can have.
const SINGLE: [Role; 11] = [
    Role::Type,
    Role::F,
    Role::Start,
    Role::End,
    Role::Duration,
    Role::Time,
    Role::Id,
    Role::Node,
    Role::Index,
    Role::Final,
    Role::Keyed,
];

/// A field with more different words is not offered as the type of events.
const TYPES_MAX: usize = 8;

/// Whether a field has a word for an outcome, other than one that names a function too.
fn holds_outcomes(column: &Column) -> bool {
    let mut words = column.words.iter().filter_map(Value::as_name);
    words.any(|word| {
        let meaning = Meaning::of(word).filter(|_| Answer::of(word).is_none());
        matches!(meaning, Some(Meaning::Ok | Meaning::Fail | Meaning::Info))
    })
}

/// The role of each field.
pub(super) struct Roles {
    of: Vec<Option<Role>>,
    /// The fields of each role.
    by_role: Vec<Vec<Col>>,
    /// Whether each record is an invocation or a completion, rather than a whole call.
    pub are_events: bool,
    /// Whether the records have Jepsen's own fields, which outrank any others.
    pub are_standard: bool,
    /// Whether the value is named as part of a request.
    value_is_asked: bool,
    /// The fields of answers that only repeat the key.
    pub repeated_keys: Vec<Col>,
    /// The fields of the key that hold the routes of requests.
    pub routes: Vec<(Col, Routes)>,
    /// Whether each value is the only member of an object, under the name of its key.
    pub are_values_named: bool,
    /// The store's own statuses with which writes have failed.
    pub causes: Vec<(Col, Value)>,
}

impl Roles {
    pub fn infer(table: &Table) -> Settled<Roles> {
        let is_there = |name| table.columns.iter().any(|column| column.path == name);
        let mut roles = Roles {
            of: vec![None; table.columns.len()],
            by_role: vec![Vec::new(); Role::all().count()],
            are_events: false,
            value_is_asked: false,
            repeated_keys: Vec::new(),
            routes: Vec::new(),
            are_values_named: false,
            causes: Vec::new(),
            are_standard: ["type", "process", "f"].into_iter().all(is_there),
        };
        roles.follow_map(table)?;
        roles.find_type(table);
        roles.find_function(table);
        roles.find_times(table);
        roles.are_events = roles.has(Role::Type);
        roles.are_standard &= roles.are_events;
        roles.find_documents(table);
        bank::find(table, &mut roles);
        uses::find_pairs(table, &mut roles);
        uses::find_empty_results(table, &mut roles);
        roles.find_by_name(table);
        let is_in = |at: &Col, is_part: &dyn Fn(&str) -> bool| {
            table
                .lineage(*at)
                .any(|at| is_part(&table.columns[at].name))
        };
        let mut values = roles.all(Role::Value).iter();
        roles.value_is_asked = values.all(|at| is_in(at, &lexicon::is_request));
        roles.require(table)?;
        Ok(roles)
    }

    /// Whether the value is only ever an argument, and never a result.
    pub fn value_is_argument(&self) -> bool {
        self.value_is_asked && self.has(Role::Result)
    }

    /// Whether a completion has one of Jepsen's types, which state its outcome. Another word, such
    /// as `return` or `failed`, leaves room for what the other fields say.
    pub fn type_decides(&self, table: &Table, row: Row) -> bool {
        let is_jepsens = |word: &str| {
            let mut types = [Meaning::Ok, Meaning::Fail, Meaning::Info].into_iter();
            types.any(|it| word.eq_ignore_ascii_case(it.name()))
        };
        let word = || self.cell(table, row, Role::Type).and_then(Value::as_name);
        self.are_standard && word().is_some_and(is_jepsens)
    }

    pub fn of(&self, column: Col) -> Option<Role> {
        self.of[column]
    }

    /// Leaves a role vacant.
    pub fn take_away(&mut self, role: Role) {
        for column in std::mem::take(&mut self.by_role[role as usize]) {
            self.of[column] = None;
        }
    }

    pub fn all(&self, role: Role) -> &[Col] {
        &self.by_role[role as usize]
    }

    pub fn one(&self, role: Role) -> Option<Col> {
        self.all(role).first().copied()
    }

    pub fn has(&self, role: Role) -> bool {
        self.one(role).is_some()
    }

    /// The value of the first field with this role that the record has.
    pub fn cell<'t>(&self, table: &'t Table, row: Row, role: Role) -> Option<&'t Value> {
        self.all(role).iter().find_map(|at| table.cell(row, *at))
    }

    pub fn give(&mut self, column: Col, role: Role) {
        if let Some(before) = self.of[column].replace(role) {
            self.by_role[before as usize].retain(|other| *other != column);
        }
        self.by_role[role as usize].push(column);
    }

    /// The fields that have values but no role. The members of a value are part of that value.
    pub fn left<'t>(&self, table: &'t Table) -> Vec<(Col, &'t Column)> {
        let is_taken = |at: Col| match self.of[at] {
            Some(Role::F) => false,
            role => role.is_some(),
        };
        let is_left = |(at, column): &(Col, &Column)| {
            column.filled > 0 && self.of[*at].is_none() && !table.lineage(*at).any(is_taken)
        };
        table.columns.iter().enumerate().filter(is_left).collect()
    }

    fn follow_map(&mut self, table: &Table) -> Settled<()> {
        // Other fields may be missing from some of the files that share a map.
        const NEEDED: [Role; 5] = [Role::Process, Role::Type, Role::F, Role::Key, Role::Start];
        for (role, field) in &table.map.fields {
            match table.find(field) {
                Some(column) => {
                    if SINGLE.contains(role) {
                        self.take_away(*role);
                    }
                    self.give(column, *role);
                }
                None if NEEDED.contains(role) => {
                    let found = format!("no field `{field}`");
                    let expected = format!("one, because the map says {}={field}", role.name());
                    let others = table.columns.iter().filter(|column| column.filled > 0);
                    let choices = others.map(|column| Map::of_field(*role, &column.path));
                    return Err(Refusal::of(table, 0, [&found, &expected], choices));
                }
                None => {}
            }
        }
        Ok(())
    }

    /// Gives a vacant role to the suitable field with the lowest score.
    fn fill(&mut self, table: &Table, role: Role, score: impl Fn(&Column) -> Option<usize>) {
        let left = self.left(table).into_iter();
        let best = left
            .filter_map(|(at, column)| Some((score(column)?, at)))
            .min();
        if let Some((_, column)) = best.filter(|_| !self.has(role)) {
            self.give(column, role);
        }
    }

    /// The type is the field that has a word for invocations. Failing that, a file without start
    /// times may list only completions.
    fn find_type(&mut self, table: &Table) {
        let meanings = |column: &Column| -> Vec<Option<Meaning>> {
            let meaning = |value| {
                let word = word_of(value);
                let said = table.map.meaning(&column.path, &word);
                said.map_or_else(|| Meaning::of(&word), Meaning::from_name)
            };
            column.words.iter().map(meaning).collect()
        };
        let mut starts = table.columns.iter();
        let has_start = self.has(Role::Start)
            || starts.any(|column| Role::Start.fits(&column.name) && column.holds_times());
        self.fill(table, Role::Type, |column| {
            let meanings = meanings(column);
            let rank = Role::Type.rank(&column.name);
            let is_all_known = meanings.iter().all(Option::is_some);
            if meanings.contains(&Some(Meaning::Invoke)) && column.has_few_words() {
                return rank.or((is_all_known || !has_start).then_some(100));
            }
            (column.path == "type" && is_all_known && !has_start).then_some(200)
        });
    }

    fn find_function(&mut self, table: &Table) {
        let are_events = self.has(Role::Type);
        self.fill(table, Role::F, |column| {
            let is_known = |value: &Value| {
                let word = word_of(value);
                let said = table.map.meaning(&column.path, &word);
                value.as_name().is_some() && Usage::of(said.unwrap_or(&word)).is_some()
            };
            let is_scalar = |value: &Value| {
                value.as_name().is_some() || matches!(value, Value::Int(_) | Value::Bool(_))
            };
            let is_data = [Role::Key, Role::Process]
                .iter()
                .any(|role| role.fits(&column.name));
            match Role::F.rank(&column.name) {
                Some(0) => Some(0),
                Some(rank) if column.words.iter().any(is_known) => Some(rank),
                None if column.all(is_known) && !is_data => Some(100),
                Some(_) if holds_outcomes(column) => None,
                Some(rank)
                    if column.all(is_scalar) && (are_events || 2 * column.filled > table.len()) =>
                {
                    Some(200 + rank)
                }
                _ => None,
            }
        });
    }

    fn find_times(&mut self, table: &Table) {
        let by = |role: Role| move |c: &Column| role.rank(&c.name).filter(|_| c.holds_times());
        if self.has(Role::Type) {
            return self.fill(table, Role::Time, by(Role::Time));
        }
        self.fill(table, Role::Start, by(Role::Start));
        if !self.has(Role::Duration) || !self.has(Role::Start) {
            let start = self.one(Role::Start);
            self.fill(table, Role::End, |column| {
                by(Role::End)(column).filter(|_| !uses::is_result_before(table, column, start))
            });
        }
        if self.has(Role::End) {
            self.fill(table, Role::Start, by(Role::Time));
        }
    }

    /// If clients write objects, a result whose members are all theirs is such an object.
    fn find_documents(&mut self, table: &Table) {
        let written = table.columns.iter().filter(|c| Role::Value.fits(&c.name));
        let objects = written.flat_map(|column| &column.words);
        let members = objects.filter_map(|value| match value {
            Value::Map(members) => Some(members.iter().filter_map(|(key, _)| key.as_name())),
            _ => None,
        });
        let members: Vec<&str> = members.flatten().collect();
        for (at, column) in table.columns.iter().enumerate() {
            let mut parts = table.columns.iter().filter(|part| part.parent == Some(at));
            let is_result = column.has_parts && Role::Result.fits(&column.name);
            if is_result
                && self.of[at].is_none()
                && parts.all(|part| members.contains(&&*part.name) && !table.has_documents(part))
            {
                self.give(at, Role::Result);
            }
        }
    }

    fn find_by_name(&mut self, table: &Table) {
        for role in [Role::Node, Role::Final, Role::Keyed] {
            self.fill(table, role, |column| role.rank(&column.name));
        }
        if self.are_events {
            self.fill(table, Role::Id, |column| Role::Id.rank(&column.name));
            let is_index = |value: &Value| value.as_int().is_some_and(|index| index >= 0);
            let is_ours = self.are_standard;
            self.fill(table, Role::Index, |column| {
                (is_ours && column.path == "index" && column.all(is_index)).then_some(0)
            });
        }
        // Jepsen's own fields outrank others, and a map names all fields of a process or key.
        for role in [Role::Process, Role::Key, Role::Value] {
            let is_ours = self.are_standard || role == Role::Process;
            self.fill(table, role, |c| {
                (is_ours && c.path == role.name()).then_some(0)
            });
        }
        let closed = [Role::Process, Role::Key].map(|role| self.has(role).then_some(role));
        for (at, column) in self.left(table) {
            match self.suggested(table, at, column) {
                Some(role) if !closed.contains(&Some(role)) => self.give(at, role),
                _ => {}
            }
        }
        self.fill(table, Role::Value, |column| {
            let names = [
                "ops",
                "operations",
                "steps",
                "mops",
                "txn",
                "transaction",
                "actions",
            ];
            (names.contains(&&*plain(&column.name)) && column.all(is_transaction)).then_some(0)
        });
    }

    fn suggested(&self, table: &Table, at: Col, column: &Column) -> Option<Role> {
        let name = &column.name;
        let mut above = table.lineage(at).skip(1);
        let is_answer = above.any(|above| Role::Result.fits(&table.columns[above].name));
        let is_flag = column.all(|value| lexicon::truth(value).is_some());
        let is_status = |value: &Value| value.as_name().and_then(Meaning::of).is_some();
        let has_success = || {
            let mut words = column.words.iter();
            words.any(|word| word.as_name().and_then(Meaning::of) == Some(Meaning::Ok))
        };
        let is_explained = table.map.words.iter().any(|word| word.field == column.path);
        // Rust writes an answer as `{"Ok": 4}` or `{"Read": 4}`.
        let is_variant = name == "Ok" && !column.all(|value| matches!(value, Value::Bool(_)))
            || Usage::of(name.strip_suffix("Ok").unwrap_or(name)) == Some(Usage::Reads);
        if is_answer
            && is_variant
            && !self.has(Role::Result)
            && name.starts_with(char::is_uppercase)
        {
            return Some(Role::Result);
        }
        // Without other members, `{"Ok": true}` is a variant too, and no object with a flag.
        let is_in_result = column.parent.is_some_and(|parent| {
            self.of[parent] == Some(Role::Result) || Role::Result.fits(&table.columns[parent].name)
        });
        if name == "Ok" && is_in_result && table.is_only_member(at) {
            return Some(Role::Result);
        }
        let fitting = |roles: &[Role]| roles.iter().copied().find(|role| role.fits(name));
        match fitting(&[Role::Process, Role::Key, Role::Value, Role::Old, Role::New]) {
            Some(Role::Process) if uses::is_line_of_source(column) => return Some(Role::Ignore),
            Some(Role::Value) if is_answer => return Some(Role::Result),
            // An answer may repeat the key. Any other of these would be news.
            Some(Role::Old | Role::New | Role::Process) if is_answer => return None,
            Some(role @ (Role::Old | Role::New)) => return uses::of_pair(table, self, at, role),
            Some(role) => return Some(role),
            None if uses::is_key_of_answer(name) => return Some(Role::Key),
            None => {}
        }
        match fitting(&[
            Role::Result,
            Role::Error,
            Role::Found,
            Role::Applied,
            Role::Status,
        ]) {
            Some(Role::Found | Role::Applied) if !is_flag => None,
            // `timeout: 500` is a duration, and `failed: 3` is a count.
            Some(Role::Status) if lexicon::flag(name).is_some() && !is_flag => None,
            Some(role) => Some(role),
            None if is_explained || is_answer && Role::F.fits(name) => Some(Role::Status),
            None if &*plain(name) == "type" && column.all(is_status) => Some(Role::Status),
            None if Role::Type.fits(name) && holds_outcomes(column) => Some(Role::Status),
            None => (column.all(is_status) && has_success()).then_some(Role::Status),
        }
    }

    /// Refuses a file that does not say what was called, or when.
    fn require(&self, table: &Table) -> Settled<()> {
        let left = self.left(table);
        let offer = |role, fits: fn(&Column) -> bool| {
            let fitting = left.iter().filter(move |(_, column)| fits(column));
            fitting.map(move |(_, column)| Map::of_field(role, &column.path))
        };
        let has_only_ends = self.has(Role::End) && self.has(Role::Duration);
        let has_no_times = !self.are_events && !self.has(Role::Start) && !has_only_ends;
        let lacks = |role| match role {
            Role::Start => has_no_times,
            _ => !self.are_events && !self.has(role) && !self.has(Role::Duration),
        };
        for role in [Role::Start, Role::End].into_iter().filter(|it| lacks(*it)) {
            let named = left.iter().filter(|(_, column)| role.fits(&column.name));
            let mut refusals = named.filter_map(|(at, _)| Refusal::of_misspelled_times(table, *at));
            refusals.next().map_or(Ok(()), Err)?;
        }
        let is_words: fn(&Column) -> bool = |column| column.has_few_words();
        let (words, choices): ([&str; 2], Vec<Map>) = if has_no_times {
            let words = [
                "an operation without `type` or a start time",
                "a field that tells invocations from completions, or the time at which an operation began",
            ];
            let columns = table.columns.iter().zip(&self.of);
            let types = columns.filter(|(column, role)| {
                matches!(role, None | Some(Role::F | Role::Status))
                    && column.words.len() <= TYPES_MAX
                    && column.all(|value| value.as_name().is_some())
            });
            let types = types.map(|(column, _)| Map::of_field(Role::Type, &column.path));
            (
                words,
                types
                    .chain(offer(Role::Start, |column| {
                        column.holds_times() && !Role::Duration.fits(&column.name)
                    }))
                    .chain(self.ends_with_durations(table))
                    .collect(),
            )
        } else if !self.are_events && !self.has(Role::End) && !self.has(Role::Duration) {
            let words = [
                "an operation without an end",
                "the time at which it returned",
            ];
            let lengths = left
                .iter()
                .filter(|(_, column)| Role::Duration.fits(&column.name));
            let lengths = lengths.map(|(_, column)| Map::of_field(Role::Duration, &column.path));
            (
                words,
                lengths
                    .chain(offer(Role::End, Column::holds_times))
                    .collect(),
            )
        } else if !self.has(Role::F) && !self.holds_steps(table) {
            let words = [
                "an operation without `f`",
                "a field that names its function",
            ];
            let methods = left
                .iter()
                .filter_map(|(_, column)| uses::method_in(column));
            (words, methods.chain(offer(Role::F, is_words)).collect())
        } else {
            return Ok(());
        };
        Err(Refusal::of(table, 0, words, choices))
    }

    /// A log may have the time at which it wrote a call down, and how long that call took.
    fn ends_with_durations(&self, table: &Table) -> Vec<Map> {
        let end = self.one(Role::End).map(|at| &table.columns[at]);
        let times = self
            .left(table)
            .into_iter()
            .map(|(_, column)| column)
            .chain(end);
        let (lengths, ends): (Vec<_>, Vec<_>) = times
            .filter(|column| column.holds_times())
            .partition(|column| Role::Duration.fits(&column.name));
        let with_length = |end: &&Column| {
            let mut map = Map::of_field(Role::End, &end.path);
            map.add(&Map::of_field(Role::Duration, &lengths.first()?.path));
            Some(map)
        };
        ends.iter().filter_map(with_length).collect()
    }

    /// Whether the values are transactions, which need no function.
    fn holds_steps(&self, table: &Table) -> bool {
        let mut values = self.all(Role::Value).iter();
        values.any(|at| table.columns[*at].all(is_transaction))
    }

    /// The entries for all fields that have the role of this one.
    pub fn entries_like(&self, table: &Table, column: Col) -> Map {
        let mut fields = self.described(table);
        fields.retain(|(role, _)| Some(*role) == self.of[column]);
        Map {
            fields,
            ..Map::default()
        }
    }

    /// The roles as a map.
    pub fn described(&self, table: &Table) -> Vec<(Role, String)> {
        let fields = |role| self.all(role).iter().map(move |at| (role, *at));
        let fields = Role::all().flat_map(fields);
        fields
            .map(|(role, at)| (role, table.columns[at].path.clone()))
            .collect()
    }
}
