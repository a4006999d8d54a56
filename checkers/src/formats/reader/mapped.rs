//! The part of the reader that follows a [`Map`]: it hands records to the reader of layouts, gives
//! words their meanings, and merges events by time.

use std::io;

use super::{FIX_ADVICE, OpReader};
use crate::formats::by_time::{Line, Merged};
use crate::formats::csv::Header;
use crate::formats::error::ReadError;
use crate::formats::extras::Extras;
use crate::formats::hindsight;
use crate::formats::in_order::CALLS_MAX;
use crate::formats::layout::{Layout, Records, Refusal};
use crate::formats::map::{Map, Rival};
use crate::formats::window::Window;
use crate::history::{Op, Process, Value};

/// Where the next event comes from.
pub(super) enum Stage {
    /// The grammar yields events.
    Events,
    /// The grammar yields records, which have yet to be collected.
    Records,
    /// The rows below this header have yet to be collected.
    Table(Header),
    /// The records are understood. `None` if there were none.
    Layout(Option<Box<Layout>>),
}

impl OpReader {
    /// Whether an event turned out not to be laid out as the first ones are. If so, open the file
    /// again with [`Map::whole`].
    pub fn needs_whole_file(&self) -> bool {
        let mut routes = self
            .grammar
            .extras()
            .into_iter()
            .flat_map(Extras::unclear_routes);
        self.needs_whole_file
            || self.voids.codes.has_suspects()
            || routes.any(|field| !self.map.ignores(field))
    }

    /// Whether a map can name the fields of this format.
    pub fn has_named_fields(&self) -> bool {
        self.grammar.extras().is_some()
    }

    /// Whether the file numbers its events, so that their order is deliberate.
    pub fn has_indices(&self) -> bool {
        self.has_indices
    }

    /// The map that repeats this reading, unless the file has the standard layout. This and the
    /// following methods are valid once an event has been read.
    pub fn layout(&self) -> Option<&Map> {
        matches!(self.stage, Stage::Layout(Some(_))).then_some(&self.guesses.map)
    }

    /// What the file calls a process.
    pub(in crate::formats) fn name_of(&self, process: &Process) -> String {
        let name = match (&self.stage, process) {
            (Stage::Layout(Some(layout)), Process::Client(client)) => layout.client_name(*client),
            _ => None,
        };
        name.map_or_else(|| process.to_string(), str::to_owned)
    }

    /// Whether the file's times had a known unit, and were converted to nanoseconds.
    pub fn has_nanoseconds(&self) -> bool {
        self.guesses.has_nanoseconds
    }

    /// The initial value that the file states beside its operations.
    pub fn initial(&self) -> Option<&Value> {
        self.guesses.initial.as_ref()
    }

    /// The fields of clients' events so far that were ignored, although they are unknown.
    pub fn ignored(&self) -> Vec<&str> {
        let unknown = self
            .grammar
            .extras()
            .into_iter()
            .flat_map(|extras| extras.unknown());
        unknown.filter(|field| !self.map.ignores(field)).collect()
    }

    /// The number of fields of clients' events so far that were ignored, and could hold times.
    pub fn ignored_times(&self) -> usize {
        let times = self.grammar.extras().into_iter().flat_map(|it| it.times());
        times.filter(|field| !self.map.ignores(field)).count()
    }

    /// Other readings of the events so far that the file does not rule out.
    pub fn rivals(&self) -> Vec<Rival> {
        let extras = self
            .grammar
            .extras()
            .into_iter()
            .flat_map(|extras| extras.rivals());
        let is_open = |rival: &Rival| {
            rival
                .this
                .fields
                .iter()
                .all(|(_, field)| !self.map.ignores(field))
        };
        extras
            .filter(is_open)
            .chain(self.guesses.rivals.iter().cloned())
            .collect()
    }

    /// Why a verdict is uncertain, although none of the [rivals](OpReader::rivals) may reverse it.
    /// `is_valid` says which verdict it is.
    pub fn doubt(&self, is_valid: bool) -> Option<&str> {
        let mut doubts = self.guesses.doubts.iter();
        let doubt = doubts.find(|doubt| doubt.is_of_valid_too || !is_valid)?;
        Some(&doubt.reason)
    }

    #[inline(never)]
    pub(super) fn read_mapped(&mut self, op: &mut Op) -> Result<bool, ReadError> {
        let is_read = self.read_in_order(op)?;
        if is_read && matches!(self.stage, Stage::Events) {
            if self.held.is_none() && self.voids.needs_hindsight(op, &self.map) {
                let line = self.line();
                self.hold_rest()?;
                self.held_line = line;
            }
            self.voids.drop_result(op, &self.map);
        }
        Ok(is_read)
    }

    fn hold_rest(&mut self) -> Result<(), ReadError> {
        self.held = Some(self.read_all()?);
        self.is_written = false;
        Ok(())
    }

    fn read_in_order(&mut self, op: &mut Op) -> Result<bool, ReadError> {
        if self.held.is_none() {
            if !self.map.needs_all_events() {
                return self.read_unsorted(op);
            }
            self.hold_rest()?;
        }
        let Some(next) = self.held.as_mut().and_then(Iterator::next) else {
            return Ok(false);
        };
        self.held_line = next.number;
        *op = next.op;
        Ok(true)
    }

    fn read_all(&mut self) -> Result<Box<dyn Iterator<Item = Line>>, ReadError> {
        let mut events = Vec::new();
        let mut op = Op::default();
        while self.read_unsorted(&mut op)? {
            if events.len() >= 2 * CALLS_MAX {
                let purpose = if self.map.by_time == Some(true) { "sort" } else { "hold" };
                let problem = format!("more than {CALLS_MAX} operations are too many to {purpose}");
                return Err(self.io_error(io::Error::new(io::ErrorKind::OutOfMemory, problem)));
            }
            events.push(Line {
                number: self.line(),
                op: std::mem::take(&mut op),
            });
        }
        if self.map.by_time == Some(true) {
            let merged = Merged::of(events, self.map.ties);
            self.guesses.rivals.extend(merged.rivals());
            if !self.map.needs_hindsight() {
                return Ok(Box::new(merged));
            }
            events = merged.collect();
        }
        let rival = hindsight::revise(&mut events, &self.map);
        self.guesses.rivals.extend(rival);
        Ok(Box::new(events.into_iter()))
    }

    fn read_unsorted(&mut self, op: &mut Op) -> Result<bool, ReadError> {
        let is_read = match &mut self.stage {
            Stage::Events => {
                let is_read = self.read(op)?;
                self.map.rename(op);
                self.voids.see(op, &self.map);
                is_read
            }
            Stage::Layout(None) => false,
            Stage::Layout(Some(layout)) => {
                let line = layout.next(op, self.position);
                self.held_line = line.map_err(|refusal| refusal.in_file(&self.file))?;
                self.position += 1;
                self.held_line.is_some()
            }
            Stage::Records | Stage::Table(_) => {
                let mut records = Records::new(&self.map);
                self.collect_records(&mut records)?;
                self.interpret(records)?;
                return self.read_unsorted(op);
            }
        };
        self.map.read_flag(op);
        self.map.reinterpret(op);
        op.is_final &= self.map.finals != Some(false);
        Ok(is_read)
    }

    /// Adds all records of the file.
    pub(super) fn collect_records(&mut self, records: &mut Records) -> Result<(), ReadError> {
        let file = self.file.clone();
        let op = &mut Op::default();
        let refused = |refusal: Refusal| refusal.in_file(&file);
        if let Stage::Table(header) = std::mem::replace(&mut self.stage, Stage::Layout(None)) {
            records.begin_cells();
            self.collect_rows(&header, records)?;
        }
        while self.read(op)? {
            if let Value::Map(members) = std::mem::take(&mut op.value) {
                records.push(members, self.window.line()).map_err(refused)?;
            }
        }
        records.end_part(&mut self.guesses).map_err(refused)
    }

    pub(super) fn interpret(&mut self, records: Records) -> Result<(), ReadError> {
        let file = self.file.clone();
        let refused = |refusal: Refusal| refusal.in_file(&file);
        let layout = records.finish(self.options, &mut self.guesses);
        self.stage = Stage::Layout(layout.map_err(refused)?.map(Box::new));
        for damaged in std::mem::take(&mut self.guesses.skipped) {
            self.skip(refused(damaged))?;
        }
        self.notes.append(&mut self.guesses.notes);
        self.has_indices = self.guesses.has_indices;
        (self.position, self.is_written) = (0, false);
        Ok(())
    }

    fn collect_rows(&mut self, header: &Header, records: &mut Records) -> Result<(), ReadError> {
        let (lines, bytes) = header.above;
        if lines > 0 {
            let line = self.window.line() + lines;
            self.notes
                .push(format!("a table whose header is on line {line}"));
        }
        let blank_lines = self.window.line() - 1;
        self.window.consume(bytes);
        let window = std::mem::replace(&mut self.window, Window::new(Box::new(io::empty())));
        let read = header.read(window.into_input(), |line, record| {
            let line = line + blank_lines;
            match record {
                Ok(members) => records
                    .push(members, line)
                    .map_err(|no| no.in_file(&self.file)),
                Err([found, expected]) => {
                    let advice = FIX_ADVICE.to_owned();
                    self.skip(
                        Refusal {
                            part: None,
                            line,
                            found,
                            expected,
                            advice,
                        }
                        .in_file(&self.file),
                    )
                }
            }
        });
        read.map_err(|cause| self.io_error(cause))?
    }
}
