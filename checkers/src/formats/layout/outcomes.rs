//! Decides how each call ended, from its type, statuses, flags and errors.
//!
//! Only an explicit failure becomes `fail`. Any other sign of trouble becomes `info`, which cannot
//! cause a false violation. A word that could also mean success is refused.

mod unlisted;

use rustc_hash::{FxHashMap, FxHashSet};

use super::calls::{Call, Calls};
use super::clock::Clock;
use super::failures;
use super::functions::Function;
use super::guesses::Guesses;
use super::omitted::{self, Said};
use super::refusal::{Refusal, Settled};
use super::roles::Roles;
use super::table::{Col, Row, Table};
use super::voids::plain_answer;
use crate::formats::hints::{ErrorText, meaning_of};
use crate::formats::lexicon::{self, Meaning, Role, Usage, is_zero, plain};
use crate::formats::map::{ANY, CREATED, Map, Rival, result_of, word_of};
use crate::formats::swaps;
use crate::history::Value;

/// Sets the outcome of each call that has a completion.
pub(super) fn decide(
    (table, roles): (&Table, &mut Roles),
    calls: &mut Calls,
    clock: &Clock,
    guesses: &mut Guesses,
) -> Settled<()> {
    find_statuses_in_results(table, roles, calls);
    let mut clues = Clues {
        table,
        roles,
        clock,
        functions: &calls.functions.all,
        known: FxHashMap::default(),
        successes: FxHashSet::default(),
        has_other_absence: roles.has(Role::Found),
        has_refused_write: false,
        guesses,
    };
    for call in &calls.all {
        clues.note_successes(call);
    }
    let mut said = vec![Said::Outcome; calls.all.len()];
    for (call, said) in calls.all.iter_mut().zip(&mut said) {
        if let Some(row) = call.answered() {
            (call.outcome, *said) = clues.outcome(call, row)?;
        }
    }
    omitted::settle((table, roles), calls, &mut said, guesses);
    roles.causes = failures::of_writes((table, roles), calls);
    let fields = (table, &*roles);
    guesses
        .rivals
        .extend(failures::rivals(fields, calls, &said));
    let readings = [
        failures::of_followers,
        failures::of_removals,
        failures::of_absent_keys,
    ];
    (guesses.rivals).extend(readings.iter().filter_map(|reading| reading(fields, calls)));
    Ok(())
}

/// A field in which a read answers "ok" holds statuses, unless a client wrote that word.
fn find_statuses_in_results(table: &Table, roles: &mut Roles, calls: &Calls) {
    let reads = |call: &&Call| calls.functions.all[call.f as usize].usage == Usage::Reads;
    for column in roles.all(Role::Result).to_vec() {
        let is_success = |word: &&Value| word.as_name().and_then(Meaning::of) == Some(Meaning::Ok);
        let is_status = table.columns[column]
            .words
            .iter()
            .filter(is_success)
            .any(|word| {
                let mut answers = calls.all.iter().filter(reads).filter_map(Call::answered);
                let mut asked = calls
                    .all
                    .iter()
                    .filter(|call| !reads(call))
                    .filter_map(Call::asked);
                answers.any(|row| table.cell(row, column) == Some(word))
                    && asked.all(|row| {
                        let sent = roles.cell(table, row, Role::Value);
                        sent.is_none_or(|sent| result_of(sent, true) != word)
                    })
            });
        if is_status {
            roles.give(column, Role::Status);
        }
    }
}

struct Clues<'a> {
    table: &'a Table,
    roles: &'a Roles,
    clock: &'a Clock,
    functions: &'a [Function],
    /// The meaning of each of the first few values of a field.
    known: FxHashMap<(Col, usize), Option<Meaning>>,
    /// The fields that say, for some call of a function, that it succeeded.
    successes: FxHashSet<(Col, u32)>,
    /// Whether the file has another way than `ok: false` to say that a read found nothing.
    has_other_absence: bool,
    has_refused_write: bool,
    guesses: &'a mut Guesses,
}

impl Clues<'_> {
    fn note_successes(&mut self, call: &Call) {
        let (table, roles) = (self.table, self.roles);
        let Some(row) = call.answered() else {
            return;
        };
        let usage = self.functions[call.f as usize].usage;
        for column in roles.all(Role::Status) {
            let cell = table.cell(row, *column);
            let meaning = cell.and_then(|value| self.meaning(*column, value));
            self.has_refused_write |= usage == Usage::Writes && meaning == Some(Meaning::No);
            if meaning == Some(Meaning::Ok) {
                self.successes.insert((*column, call.f));
                self.has_other_absence |= usage == Usage::Reads
                    && lexicon::flag(&table.columns[*column].name)
                        .is_some_and(|[yes, _]| yes == Meaning::Ok)
                    && !has_data((table, roles), row);
            }
        }
    }

    fn said(&self, column: Col, word: &str) -> Option<Meaning> {
        let (map, path) = (&self.table.map, &self.table.columns[column].path);
        let any = || map.meaning(path, ANY).filter(|_| !word.is_empty());
        let name = map.meaning(path, word).or_else(any)?;
        Meaning::from_name(name).or((name == CREATED).then_some(Meaning::Ok))
    }

    /// What the map or the lexicon says about a value in a field.
    fn meaning(&mut self, at: Col, value: &Value) -> Option<Meaning> {
        let column = &self.table.columns[at];
        let place = column.words.iter().position(|word| word == value);
        if let Some(known) = place.and_then(|place| self.known.get(&(at, place))) {
            return *known;
        }
        let word = word_of(value);
        let role = self.roles.of(at);
        let meaning = self.said(at, &word).or_else(|| match role {
            Some(Role::Error) if lexicon::is_no_error(value) => Some(Meaning::Ok),
            Some(Role::Status) => usual(&column.name, value),
            Some(Role::Error) => usual("", value).filter(|usual| *usual != Meaning::Ok),
            _ => value.as_name().and_then(Meaning::of),
        });
        let meaning = meaning.filter(|meaning| *meaning != Meaning::Invoke);
        if let Some(meaning) = meaning.filter(|meaning| word != meaning.name())
            && !self.table.map.tells_creation(&column.path)
            && (role == Some(Role::Status) || meaning != Meaning::Info && !word.is_empty())
        {
            self.guesses.word(&column.path, &word, meaning.name());
        }
        self.known.extend(place.map(|place| ((at, place), meaning)));
        meaning
    }

    fn outcome(&mut self, call: &Call, row: Row) -> Settled<(Meaning, Said)> {
        let (table, roles) = (self.table, self.roles);
        let usage = self.functions[call.f as usize].usage;
        let mut worst = call.outcome;
        let (mut has_error, mut is_refused) = (false, true);
        for column in roles.all(Role::Error) {
            let is_ours = table.columns[*column].path == "error" && roles.type_decides(table, row);
            let Some(error) = table.cell(row, *column).filter(|_| !is_ours) else {
                continue;
            };
            match self.meaning(*column, error) {
                Some(meaning) => worst = worst.max(meaning),
                None if plain(&word_of(error)).contains("time") => worst = worst.max(Meaning::Info),
                None => match ErrorText::of(error).refusal() {
                    Some(_) if swaps::is_refusal(error) => worst = worst.max(Meaning::Fail),
                    refusal => (has_error, is_refused) = (true, is_refused && refusal.is_some()),
                },
            }
        }
        for column in roles.all(Role::Result) {
            let argument = call
                .asked()
                .and_then(|row| roles.cell(table, row, Role::Value));
            let whole = table.whole(row, *column);
            let meaning = match whole.as_deref().filter(|word| Some(*word) != argument) {
                None => None,
                Some(_) if table.map.words.is_empty() && usage == Usage::Reads => None,
                Some(word) if usage == Usage::Reads => self.said(*column, &word_of(word)),
                Some(word) => self.meaning(*column, word).or_else(|| {
                    (usage == Usage::Swaps && swaps::is_refusal(word)).then_some(Meaning::Fail)
                }),
            };
            worst = worst.max(meaning.unwrap_or(Meaning::Ok));
        }
        worst = worst.max(self.of_code_in_answer(call).unwrap_or(Meaning::Ok));
        let is_troubled = has_error || worst > Meaning::No;
        for column in roles.all(Role::Status) {
            worst = worst.max(self.status(call, (row, *column), is_troubled)?);
        }
        let may_decline = matches!(usage, Usage::Reads | Usage::Swaps | Usage::Tries);
        let said = match worst {
            Meaning::Ok if has_error && is_refused => Said::Refusal,
            Meaning::Ok if !has_error && self.has_end(row) => Said::Nothing,
            _ => Said::Outcome,
        };
        let outcome = match worst {
            Meaning::Ok | Meaning::No if has_error => Meaning::Info,
            Meaning::No if usage == Usage::Swaps => Meaning::No,
            Meaning::Fail if usage == Usage::Swaps && self.names_mismatch(row) => Meaning::No,
            Meaning::No if may_decline || self.is_said_to_be_known(row) => Meaning::Fail,
            Meaning::No => Meaning::Info,
            Meaning::Absent
                if lexicon::is_answering_write(&self.functions[call.f as usize].name) =>
            {
                Meaning::Ok
            }
            Meaning::Absent if usage == Usage::Writes => Meaning::Info,
            other => other,
        };
        Ok((outcome, said))
    }

    /// What an entry such as `put:0=fail` says about the call.
    fn of_code_in_answer(&self, call: &Call) -> Option<Meaning> {
        let (map, f) = (
            &self.table.map,
            self.functions[call.f as usize].name_in_map(),
        );
        let fields = (!map.words.is_empty()).then_some((self.table, self.roles))?;
        let reads = self.functions[call.f as usize].usage == Usage::Reads;
        let is_code =
            |answer: &&Value| answer.as_int().is_some() || reads && **answer == Value::Bool(false);
        let code = plain_answer(fields, call).filter(is_code)?;
        Meaning::from_name(map.meaning(f, &word_of(code))?)
    }

    /// A record whose times are damaged is refused later.
    fn has_end(&self, row: Row) -> bool {
        let span = || self.clock.span((self.table, self.roles), row);
        self.roles.are_events || span().is_ok_and(|span| span.end.is_some())
    }

    /// Whether a status says that a compare-and-set met another value.
    fn names_mismatch(&self, row: Row) -> bool {
        let roles = [Role::Type, Role::Status, Role::Result];
        let columns = roles.iter().flat_map(|role| self.roles.all(*role));
        let mut words = columns.filter_map(|at| self.table.cell(row, *at));
        words.any(|word| *word == Value::Int(409) || ErrorText::of(word).is_mismatch())
    }

    /// Whether the record has a flag such as `Unknown: false`.
    fn is_said_to_be_known(&self, row: Row) -> bool {
        self.roles.all(Role::Status).iter().any(|column| {
            let flag = lexicon::flag(&self.table.columns[*column].name);
            let truth = self.table.cell(row, *column).and_then(lexicon::truth);
            flag == Some([Meaning::Info, Meaning::Ok]) && truth == Some(false)
        })
    }

    /// What one status field says. `is_troubled` means that another field reports a problem.
    fn status(
        &mut self,
        call: &Call,
        (row, at): (Row, Col),
        is_troubled: bool,
    ) -> Settled<Meaning> {
        let cell = self
            .table
            .cell(row, at)
            .filter(|value| value.as_name() != Some(""));
        let Some(value) = cell else {
            return self.missing(call, (row, at), is_troubled);
        };
        match self.meaning(at, value) {
            Some(Meaning::No) if !is_troubled => self.refused(call, (row, at), value),
            Some(meaning) => Ok(meaning),
            None => self.unlisted(call, (row, at), value, is_troubled),
        }
    }

    /// If other calls say that they succeeded, one that says nothing has an unknown outcome. A flag
    /// that is missing is left to [`omitted`].
    fn missing(
        &mut self,
        call: &Call,
        (row, at): (Row, Col),
        is_troubled: bool,
    ) -> Settled<Meaning> {
        let column = &self.table.columns[at];
        let f = self.functions[call.f as usize].name_in_map();
        let own = self.table.map.without_status(f, &column.path);
        if let Some(said) = own.or_else(|| self.said(at, "")) {
            return Ok(said);
        }
        let tells_success = lexicon::flag(&column.name).is_none()
            && self.successes.iter().any(|(column, _)| *column == at);
        let has_result = self.roles.cell(self.table, row, Role::Result).is_some();
        if is_troubled || !tells_success || self.roles.type_decides(self.table, row) || has_result {
            return Ok(Meaning::Ok);
        }
        if self.successes.contains(&(at, call.f)) {
            return Ok(Meaning::Info);
        }
        if !self.has_end(row) {
            return Ok(Meaning::Ok);
        }
        let found = format!("an operation without `{}`", column.path);
        let choices = ["ok", "info", "fail"].map(|name| Map::of_word(&column.path, "", name));
        Err(Refusal::of(
            self.table,
            row,
            [&found, "its outcome"],
            choices,
        ))
    }

    /// `ok: false` may report a failure, a missing key or a declined swap. It may also be the
    /// unused field of a struct.
    fn refused(&mut self, call: &Call, (row, at): (Row, Col), value: &Value) -> Settled<Meaning> {
        let (path, word) = (&self.table.columns[at].path, word_of(value));
        if let Some(said) = self
            .table
            .map
            .if_false(&self.functions[call.f as usize].name)
        {
            let message = failures::error_of((self.table, self.roles), row);
            let (table, statuses) = (self.table, self.roles.all(Role::Status));
            let is_failure = |other: &Col| {
                let meaning = (table.cell(row, *other)).and_then(|word| self.meaning(*other, word));
                matches!(meaning, Some(Meaning::Fail | Meaning::Info))
            };
            let has_other_cause = said == Meaning::Absent
                && (message.is_some_and(|(_, text)| ErrorText::of(text).names_surroundings())
                    || statuses.iter().any(is_failure));
            return Ok(if has_other_cause { Meaning::Info } else { said });
        }
        if self.said(at, &word).is_some() {
            return Ok(Meaning::No);
        }
        let usage = |f: u32| self.functions[f as usize].usage;
        let plain_writes = |f| matches!(usage(f), Usage::Writes | Usage::Updates);
        let mut successes = self.successes.iter();
        let writes_succeed = successes.any(|(column, f)| *column == at && plain_writes(*f));
        let result = self.roles.cell(self.table, row, Role::Result);
        let is_unclear = match usage(call.f) {
            Usage::Reads => !writes_succeed || result.is_some_and(|result| !is_zero(result)),
            Usage::Writes | Usage::Updates => !writes_succeed,
            _ => false,
        };
        let is_ok = plain(&self.table.columns[at].name) == "ok";
        if !(is_unclear && is_ok || self.may_be_unused(call, (row, at))) {
            self.doubt_false(call, row, is_ok);
            return Ok(Meaning::No);
        }
        let found = format!("`{path}` is {word}");
        let expected =
            "to know whether the operation failed, found nothing or does not use the field";
        let roles = [Role::Found, Role::Applied].map(|role| Map::of_field(role, path));
        let choices = [Map::of_word(path, &word, "no")].into_iter().chain(roles);
        Err(Refusal::of(self.table, row, [&found, expected], choices))
    }

    /// Whether a flag is always false for a function, although this call seems to have succeeded.
    fn may_be_unused(&self, call: &Call, (row, at): (Row, Col)) -> bool {
        let cell = |role| self.roles.cell(self.table, row, role);
        let has_result = cell(Role::Result).is_some_and(|result| !is_zero(result));
        let mut statuses = self.roles.all(Role::Status).iter();
        let has_succeeded = statuses.any(|other| self.successes.contains(&(*other, call.f)));
        let is_for_others = has_succeeded && self.successes.iter().any(|(own, _)| *own == at);
        !self.successes.contains(&(at, call.f))
            && match self.functions[call.f as usize].usage {
                Usage::Asks => has_result || matches!(cell(Role::Value), Some(Value::Bool(_))),
                Usage::Reads => has_result,
                Usage::Writes => is_for_others,
                _ => false,
            }
    }

    /// Offers the stricter reading of a flag that is false. `is_ok` means that its name is `ok`.
    fn doubt_false(&mut self, call: &Call, row: Row, is_ok: bool) {
        let function = &self.functions[call.f as usize];
        let readings = match function.usage {
            // The flag may also say whether a lookup found anything, as `ok` does in Go.
            Usage::Reads if (is_ok || !self.has_refused_write) && !self.has_other_absence => {
                [Meaning::Fail, Meaning::Absent]
            }
            Usage::Reads | Usage::Swaps | Usage::Tries => return,
            _ if !omitted::changes_store(function) || self.is_said_to_be_known(row) => return,
            _ => [Meaning::Info, Meaning::Fail],
        };
        let absent = function
            .removes()
            .then_some([Meaning::Info, Meaning::Absent]);
        for readings in absent.into_iter().chain([readings]) {
            let rival = Rival::of_false(&function.name, readings);
            if !self.guesses.rivals.contains(&rival) {
                self.guesses.rivals.push(rival);
            }
        }
    }
}

pub(super) fn has_data((table, roles): (&Table, &Roles), row: Row) -> bool {
    let mut data = [Role::Result, Role::Value].into_iter();
    data.any(|role| roles.cell(table, row, role).is_some_and(|it| !is_zero(it)))
}

/// The usual meaning of a value in the status field `name`.
fn usual(name: &str, value: &Value) -> Option<Meaning> {
    let truth = lexicon::truth(value);
    match (lexicon::flag(name), value) {
        (Some([yes, no]), _) if truth.is_some() => truth.map(|is_so| if is_so { yes } else { no }),
        (_, Value::Int(0)) if ["code", "rc"].contains(&&*plain(name)) => Some(Meaning::Ok),
        (_, Value::Int(code)) => Meaning::of_code(*code),
        (_, Value::Bool(_)) => None,
        _ => meaning_of(&word_of(value)),
    }
}
