//! Reads histories whose records are not laid out as Jepsen's are.
//!
//! The reader first collects all records in a [`table`]. It then gives each field a role, finds the
//! calls, and decides how each one ended. A [`Map`] overrides any of these steps.
//!
//! Reading fails closed. Every field, status and result is used, known not to matter, or used in a
//! rival reading. Anything else ends in a [`refusal`], which offers the maps that settle it.

mod arguments;
mod calls;
mod clock;
mod creations;
mod damaged;
mod data;
mod documents;
mod durations;
mod failures;
mod flags;
mod functions;
mod guesses;
mod habits;
mod impossible;
mod keys;
mod leftovers;
mod lifetimes;
mod members;
mod omitted;
mod outcomes;
mod parts;
mod presence;
mod refusal;
mod roles;
mod sequence;
mod shapes;
mod spans;
mod table;
mod two_words;
mod unexplained;
mod urls;
mod versions;
mod voids;
mod watch;
mod wrapped;
mod wrapper;
mod zeros;

pub(super) use guesses::Guesses;
pub(super) use refusal::Refusal;
pub use table::FIELDS_MAX;

use std::borrow::Cow;
use std::collections::VecDeque;

use super::arrangement::{Arranged, Placed};
use super::fields::split_tuple;
use super::in_order::CALLS_MAX;
use super::lexicon::{self, Meaning, Role, Usage};
use super::map::{Map, word_of};
use super::names::interned;
use super::options::ReadOptions;
use super::times;
use crate::history::{Op, OpType, Process, Value};
use calls::{Call, Calls};
use clock::Clock;
use data::Data;
use durations::Durations;
use functions::Function;
use habits::Habits;
use impossible::Impossible;
use leftovers::Gaps;
use refusal::Settled;
use roles::Roles;
use sequence::{Event, Sequence};
use table::{Part, Row, Table};
use zeros::Zeros;

/// A read may stand this many records before the first write of an object like its result.
const RECORDS_AHEAD: usize = 256;

/// Collects the records of a file.
pub(super) struct Records {
    table: Table,
    /// The first record, as long as it is the only one. It may be an object around the history.
    first: Option<(Vec<(Value, Value)>, u64)>,
    /// The records that are not yet in the table, with their lines.
    waiting: VecDeque<(Vec<(Value, Value)>, u64)>,
}

impl Records {
    pub fn new(map: &Map) -> Records {
        Records {
            table: Table::new(map),
            first: None,
            waiting: VecDeque::new(),
        }
    }

    /// Says that the next records are rows of a table, whose cells have no types.
    pub fn begin_cells(&mut self) {
        self.table.has_cells = true;
    }

    /// Begins the next of several files.
    pub fn begin_part(&mut self, name: &str) {
        self.table.parts.push(Part {
            name: name.to_owned(),
            first: self.table.len(),
        });
    }

    /// Ends a file.
    pub fn end_part(&mut self, guesses: &mut Guesses) -> Settled<()> {
        if let Some((only, line)) = self.first.take() {
            for members in wrapper::records(only, &self.table.map, guesses)? {
                self.add(members, line)?;
            }
        }
        self.store(0)
    }

    pub fn push(&mut self, members: Vec<(Value, Value)>, line: u64) -> Settled<()> {
        let first_row = self.table.parts.last().map_or(0, |part| part.first);
        match self.first.take() {
            None if self.table.len() + self.waiting.len() == first_row => {
                self.first = Some((members, line))
            }
            first => {
                for (members, line) in first.into_iter().chain([(members, line)]) {
                    self.add(members, line)?;
                }
            }
        }
        Ok(())
    }

    fn add(&mut self, mut members: Vec<(Value, Value)>, line: u64) -> Settled<()> {
        shapes::reshape(&mut members, &self.table.map);
        self.table.foresee(&members);
        self.waiting.push_back((members, line));
        self.store(RECORDS_AHEAD)
    }

    /// Moves records into the table until only `kept` wait.
    fn store(&mut self, kept: usize) -> Settled<()> {
        while self.waiting.len() > kept
            && let Some((members, line)) = self.waiting.pop_front()
        {
            self.table.push(members, line);
            self.check_size(line)?;
        }
        Ok(())
    }

    fn check_size(&self, line: u64) -> Settled<()> {
        let (found, advice) = match () {
            () if self.table.len() > CALLS_MAX => (
                format!("more than {CALLS_MAX} records"),
                "check only part of the file",
            ),
            () if self.table.is_full() => (
                format!("more than {FIELDS_MAX} different fields"),
                "if an object is a value, name it with --map value=FIELD or --map result=FIELD",
            ),
            () => return Ok(()),
        };
        Err(Refusal {
            part: None,
            line,
            found,
            expected: "fewer, because a file in another layout is held in memory".to_owned(),
            advice: advice.to_owned(),
        })
    }

    /// Interprets the records.
    pub fn finish(
        mut self,
        options: ReadOptions,
        guesses: &mut Guesses,
    ) -> Settled<Option<Layout>> {
        if self.table.has_cells {
            self.table.find_whole_numbers();
        }
        let mut table = self.table;
        table.map.has_initial_value |= guesses.initial.as_ref().is_some_and(|init| !init.is_nil());
        (table.len() > 0)
            .then(|| Layout::infer(table, options, guesses))
            .transpose()
    }
}

/// A table that is understood. It yields the events of the history.
pub(super) struct Layout {
    table: Table,
    roles: Roles,
    calls: Calls,
    habits: Vec<Habits>,
    zeros: Zeros,
    impossible: Impossible,
    has_overwrites: bool,
    clock: Clock,
    events: Sequence,
}

impl Layout {
    fn infer(mut table: Table, options: ReadOptions, guesses: &mut Guesses) -> Settled<Layout> {
        let mut roles = Roles::infer(&table)?;
        if !table.parts.is_empty() && roles.are_events && !roles.has(Role::Time) {
            let words = ["an event without a time", "one, to merge the files"];
            let times = roles
                .left(&table)
                .into_iter()
                .filter(|(_, it)| it.holds_times());
            let choices = times.map(|(_, column)| Map::of_field(Role::Time, &column.path));
            return Err(Refusal::of(&table, 0, words, choices));
        }
        if options.skip_bad_lines {
            guesses.skipped = damaged::drop_records(&mut table, &roles);
        }
        let mut calls = Calls::find((&table, &mut roles), options.lenient, guesses)?;
        arguments::unwrap(&mut table, &roles, &calls);
        keys::find_repeated((&table, &mut roles), &calls);
        roles.routes = urls::of_key((&table, &roles), &calls)?;
        roles.are_values_named = keys::name_values((&table, &roles), &calls);
        versions::find(&table, &mut roles, &calls);
        let clock = Clock::infer(&table, &roles)?;
        outcomes::decide((&table, &mut roles), &mut calls, &clock, guesses)?;
        keys::require((&table, &roles), &calls)?;
        calls.default_key = keys::default_key((&table, &roles), &calls);
        (guesses.doubts).extend(keys::doubts((&table, &roles), &calls));
        guesses
            .rivals
            .extend(spans::rivals((&table, &mut roles), &calls));
        lifetimes::refuse((&table, &roles), &calls, &clock)?;
        let durations = Durations::of((&table, &roles), &calls, &clock);
        if let Some(durations) = &durations {
            (guesses.rivals).extend(durations.rivals((&table, &roles), &clock)?);
        }
        let mut habits = habits::of(&table, &roles, &calls);
        flags::assign((&table, &roles), &calls, &mut habits, guesses);
        creations::find((&table, &roles), &calls, &mut habits, guesses);
        (guesses.rivals).extend(creations::as_previous_values((&table, &roles), &calls));
        for (function, habits) in calls.functions.all.iter_mut().zip(&habits) {
            if habits.may_repeat_totals() {
                function.with_total(&table.map, guesses);
            }
        }
        let mut layout = Layout {
            habits,
            zeros: Zeros::default(),
            impossible: Impossible::default(),
            has_overwrites: false,
            events: Sequence::of((&table, &roles), &clock, durations, &mut calls)?,
            table,
            roles,
            calls,
            clock,
        };
        layout.settle_data(guesses)?;
        layout.describe(guesses);
        Ok(layout)
    }

    /// Accounts for every field and every answer of the calls.
    fn settle_data(&mut self, guesses: &mut Guesses) -> Settled<()> {
        guesses.rivals.extend(self.events.arrangement.rivals());
        let gaps = self.gaps()?;
        let (rivals, ignored) = leftovers::settle(
            &self.data(),
            &self.calls,
            &self.clock,
            &gaps,
            &mut guesses.doubts,
        )?;
        for column in ignored {
            self.roles.give(column, Role::Ignore);
        }
        // An unused field may be what answers the other questions.
        guesses.rivals.splice(0..0, rivals);
        guesses.rivals.extend(self.data().rivals());
        for find in [wrapped::rivals, two_words::rivals] {
            guesses.rivals.extend(find(&self.data(), &self.calls));
        }
        self.zeros = Zeros::infer(&self.data(), &self.calls, guesses);
        self.has_overwrites = presence::suits_overwrites(&self.data(), &self.calls);
        let calls = (&self.calls, &self.clock);
        self.impossible = Impossible::find(&self.data(), calls, &mut guesses.rivals);
        (guesses.rivals).extend(voids::rivals(&self.data(), &self.calls));
        Ok(())
    }

    fn describe(&self, guesses: &mut Guesses) {
        let asked = &self.table.map;
        guesses.map.fields = self.roles.described(&self.table);
        for said in &asked.words {
            guesses.word(&said.field, &said.word, &said.meaning);
        }
        (guesses.map.void, guesses.map.by_time) = (asked.void.clone(), asked.by_time);
        guesses.map.ties = asked.ties;
        guesses.map.dates = asked.dates;
        guesses.map.finals = asked.finals;
        guesses.map.current.clone_from(&asked.current);
        guesses.map.flags.clone_from(&asked.flags);
        guesses.map.nil.clone_from(&asked.nil);
        guesses.notes.extend(self.data().unjudged(&self.calls));
        let mut units = times::UNITS.into_iter();
        guesses.map.unit = units.find(|(_, unit)| Some(*unit) == self.clock.unit);
        guesses.has_nanoseconds = self.clock.unit.is_some();
        guesses.has_indices = self.roles.has(Role::Index);
        let missing = asked
            .fields
            .iter()
            .filter(|(_, field)| self.table.find(field).is_none());
        let note =
            |(_, field): &(Role, String)| format!("a file without `{field}`, which the map names");
        guesses.notes.extend(missing.map(note));
        if let Some(row) = self.calls.strays.first() {
            let (count, line) = (self.calls.strays.len(), self.table.line(*row));
            let note =
                format!("a file with {count} records that are no operations, as on line {line}");
            guesses.notes.push(note);
        }
    }

    pub fn are_events(&self) -> bool {
        self.roles.are_events
    }

    /// The name in the file of a client that was numbered as it appeared.
    pub fn client_name(&self, client: i64) -> Option<&str> {
        self.calls.name_of(client)
    }

    fn data(&self) -> Data<'_> {
        Data {
            table: &self.table,
            roles: &self.roles,
            functions: &self.calls.functions.all,
            habits: &self.habits,
        }
    }

    /// Checks the data of every call, and finds what all calls lack.
    fn gaps(&self) -> Settled<Gaps> {
        let data = self.data();
        let (mut bare_write, mut has_argument, mut has_result) = (None, false, false);
        let mut has_data = self.roles.has(Role::Result) || self.roles.are_standard;
        for call in &self.calls.all {
            data.key(call)?;
            let argument = data.argument(call)?;
            let is_ok = call.outcome == Meaning::Ok;
            let result = if is_ok { data.result(call, &argument)? } else { Value::Nil };
            match self.calls.functions.all[call.f as usize].usage {
                Usage::Writes if argument.is_nil() => {
                    bare_write = bare_write.or(call.rows().next())
                }
                Usage::Writes => has_argument = true,
                Usage::Reads => {
                    has_result |= !result.is_nil();
                    has_data |= !lexicon::is_zero(&result);
                }
                _ => {}
            }
        }
        // The results tell which zero was written.
        has_argument |= has_result && data.table.map.omits_zero(Role::Value);
        Ok(Gaps {
            argument: bare_write.filter(|_| !has_argument),
            result: !has_result,
            data: !has_data,
        })
    }

    /// Stores the next event in `op`. Returns the line of its record, or `None` at the end.
    pub fn next(&mut self, op: &mut Op, position: u64) -> Settled<Option<u64>> {
        let Some(event) = self.events.next(&self.calls) else {
            return Ok(None);
        };
        let row;
        (row, *op) = match event {
            Event::Other(row) => (row, self.other(row)),
            Event::Arranged(Arranged::Event(event)) => self.of_call(event)?,
            Event::Arranged(Arranged::SameClient(same)) => {
                *op = same.event(position);
                return Ok(Some(self.table.line(0)));
            }
        };
        let cell = |role| self.roles.cell(&self.table, row, role);
        let is_set = |role| cell(role).and_then(lexicon::truth) == Some(true);
        op.index = cell(Role::Index)
            .and_then(Value::as_int)
            .map_or(position, i64::cast_unsigned);
        op.node = cell(Role::Node).map(|node| interned(&word_of(node)));
        op.is_final = is_set(Role::Final);
        if split_tuple(op, is_set(Role::Keyed)).is_err() {
            let words = ["a value without a key", "a vector of key and value"];
            return Err(Refusal::of(&self.table, row, words, []));
        }
        Ok(Some(self.table.line(row)))
    }

    fn of_call(&self, event: Placed) -> Settled<(Row, Op)> {
        let call: Call = self.calls.all[event.call];
        let is_end = event.is_end;
        let row = call.answered().filter(|_| is_end).or(call.asked());
        let row = row.unwrap_or_default();
        let (data, function) = (self.data(), &self.calls.functions.all[call.f as usize]);
        let argument = self.zeros.in_argument(&data, &call, data.argument(&call)?);
        let found = data.found_by_refusal(&call);
        let has_found_key = data
            .has_found_key(&call)
            .filter(|_| function.usage == Usage::Writes);
        let (kind, value) = match call.outcome {
            _ if !is_end => (OpType::Invoke, argument),
            _ if found.is_some() => (OpType::Fail, found.unwrap_or_default()),
            Meaning::Ok if has_found_key == Some(false) => (OpType::Ok, Value::Nil),
            Meaning::Ok if has_found_key.is_some() && self.has_overwrites => (OpType::Ok, argument),
            Meaning::Ok => {
                let result = data.result(&call, &argument)?;
                (OpType::Ok, self.zeros.in_result(&data, &call, result))
            }
            Meaning::Absent if function.usage == Usage::Reads => (OpType::Ok, argument),
            Meaning::Absent if function.removes() => (OpType::Ok, Value::Bool(false)),
            Meaning::Absent | Meaning::Fail => (OpType::Fail, argument),
            Meaning::No if function.usage == Usage::Swaps => (OpType::Fail, Value::Bool(false)),
            Meaning::No => (OpType::Ok, Value::Bool(false)),
            Meaning::Info | Meaning::Invoke => {
                (OpType::Info, data.drained_so_far(&call).unwrap_or(argument))
            }
        };
        let fields = (&self.table, &self.roles);
        let time = match self.roles.are_events {
            true => [Role::Time, if is_end { Role::End } else { Role::Start }]
                .into_iter()
                .find_map(|role| self.clock.exact(fields, event.at as Row, role)),
            false => Some(event.at),
        };
        let may_have_error = kind != OpType::Ok
            || call.outcome == Meaning::Ok
                && self.roles.has(Role::Error)
                && self.roles.type_decides(&self.table, row);
        let mut op = Op {
            time: time.map(times::nanoseconds),
            kind,
            process: Process::Client(event.process),
            f: self.name_in_history(function, has_found_key),
            value: versions::joined(fields, (&call, function.usage), kind, value),
            key: (data.key(&call)?).or_else(|| self.calls.default_key.of(&call)),
            // An error would leave open whether the store has compared the value.
            error: (is_end && may_have_error && call.outcome != Meaning::No)
                .then(|| {
                    let error = failures::error_of(fields, row).map(|(_, error)| error);
                    let is_swap = function.usage == Usage::Swaps && kind == OpType::Fail;
                    error
                        .or_else(|| failures::other_cause(fields, row).filter(|_| is_swap))
                        .cloned()
                })
                .flatten(),
            ..Op::default()
        };
        if kind == OpType::Ok
            && let Some(part) = keys::of_other_request(fields, &call)
                .or_else(|| self.impossible.in_response(&data, &call))
        {
            op.mark_contradiction(part);
        }
        Ok((row, op))
    }

    /// A write that says whether it has found its key becomes the function that judges this.
    fn name_in_history(
        &self,
        function: &Function,
        has_found_key: Option<bool>,
    ) -> Cow<'static, str> {
        match has_found_key {
            Some(false) => "get-and-set".into(),
            Some(true) if self.has_overwrites => "overwrite".into(),
            _ => function.name.clone(),
        }
    }

    fn other(&self, row: Row) -> Op {
        let cell = |role| self.roles.cell(&self.table, row, role);
        let name = |role| interned(&cell(role).map(word_of).unwrap_or_default());
        let mut times = [Role::Time, Role::Start].into_iter();
        let time = times.find_map(|role| self.clock.exact((&self.table, &self.roles), row, role));
        Op {
            time: time.map(times::nanoseconds),
            kind: OpType::from_name(&name(Role::Type)).unwrap_or(OpType::Info),
            process: Process::Named(name(Role::Process)),
            f: name(Role::F),
            value: cell(Role::Value).cloned().unwrap_or_default(),
            ..Op::default()
        }
    }
}
