//! Finds the calls that do not say how they ended, perhaps because their writer leaves out fields
//! that are false, as Go's `omitempty` does.
//!
//! A file raises that question if a flag is sometimes true and never false, or if a call lacks the
//! answer that the others have. The entry `FUNCTION:=MEANING` of a map settles it for one function.

use super::calls::{Call, Calls};
use super::functions::Function;
use super::guesses::Guesses;
use super::roles::Roles;
use super::table::{Col, Row, Table};
use crate::formats::hints::ErrorText;
use crate::formats::lexicon::{self, Meaning, Role, Usage, is_zero, plain};
use crate::formats::map::{Map, Rival, result_of};
use crate::formats::unused::is_remark;
use crate::history::Value;

/// The functions that return a value and change the store, so that their failure matters.
const REMOVALS: [&str; 10] = [
    "dequeue",
    "deq",
    "pop",
    "take",
    "poll",
    "consume",
    "receive",
    "recv",
    "drain",
    "deletemin",
];

/// What the completion of a call says, besides its flags of success.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Said {
    Nothing,
    /// It has an error that reads like a refusal. Any other error may be a lost response, so a
    /// missing flag adds nothing to it.
    Refusal,
    Outcome,
    /// The entry for its missing flag decides its outcome.
    Omission,
}

/// The calls of a function that say nothing, and what that may mean.
struct Silence {
    /// The field that they lack, if other calls of the function have it.
    field: Option<Col>,
    calls: Vec<usize>,
    this: Meaning,
    other: Option<Meaning>,
    /// Whether the other reading is likely enough to withhold `valid`, and not only a violation.
    is_likely: bool,
}

struct File<'a> {
    table: &'a Table,
    roles: &'a Roles,
    calls: &'a Calls,
    said: &'a [Said],
    /// Whether null may stand for a lost response in some function, and so in reads too.
    may_lack_answers: bool,
}

/// Gives each such call its outcome, and adds the other readings to `guesses`.
pub(super) fn settle(
    (table, roles): (&Table, &Roles),
    calls: &mut Calls,
    said: &mut [Said],
    guesses: &mut Guesses,
) {
    let mut by_function = vec![Vec::new(); calls.functions.all.len()];
    for (at, call) in calls.all.iter().enumerate() {
        by_function[call.f as usize].extend(call.answered.map(|_| at));
    }
    let file = File {
        table,
        roles,
        calls,
        said,
        may_lack_answers: false,
    };
    let mut functions = calls.functions.all.iter().zip(&by_function);
    let may_lack_answers =
        functions.any(|(function, own)| file.without_usual_answer(function, own).is_some());
    for (f, own) in by_function.iter().enumerate() {
        let file = File {
            table,
            roles,
            calls,
            said,
            may_lack_answers,
        };
        let function = &calls.functions.all[f];
        let asked = table.map.meaning(&function.name, "");
        let asked = asked.and_then(Meaning::from_name);
        let Some(silence) = file.silence(function, own, asked.is_some()) else {
            continue;
        };
        if asked.is_none() {
            let others = silence.other.into_iter();
            // The flag of a removal may also say whether it has found its key.
            let may_be_absent = function.removes() && silence.other == Some(Meaning::Fail);
            for other in others.chain(may_be_absent.then_some(Meaning::No)) {
                (guesses.rivals).extend(silence.rivals(table, &function.name, other));
            }
        }
        let meaning = match asked.unwrap_or(silence.this) {
            Meaning::No => declined(function),
            meaning => meaning,
        };
        for at in silence.calls {
            if said[at] == Said::Nothing || meaning == Meaning::Fail {
                calls.all[at].outcome = meaning;
            }
            said[at] = Said::Omission;
        }
    }
}

/// Whether it matters that a call of this function had no effect.
pub(super) fn changes_store(function: &Function) -> bool {
    !matches!(function.usage, Usage::Reads | Usage::Asks)
        || REMOVALS.contains(&&*plain(&function.name))
}

fn is_conditional(function: &Function) -> bool {
    matches!(function.usage, Usage::Swaps | Usage::Tries)
}

/// The outcome of a call that answers false.
fn declined(function: &Function) -> Meaning {
    match function.usage {
        Usage::Reads | Usage::Other => Meaning::Fail,
        Usage::Tries if function.name == "txn" => Meaning::Fail,
        _ => Meaning::No,
    }
}

impl Silence {
    fn rivals(&self, table: &Table, f: &str, other: Meaning) -> Vec<Rival> {
        if self.calls.is_empty() {
            return Vec::new();
        }
        let lacked = self.field.map_or("any flag".to_owned(), |at| {
            format!("`{}`", table.columns[at].path)
        });
        let rival = Rival {
            question: format!("how a `{f}` without {lacked} ended"),
            this: Map::of_word(f, "", self.this.name()),
            other: Map::of_word(f, "", other.name()),
            is_stricter: true,
        };
        let [milder, stricter] = rival.both_ways();
        // An unknown outcome allows all that any other does.
        let milder = (self.this != Meaning::Info).then_some(milder);
        milder
            .into_iter()
            .chain(self.is_likely.then_some(stricter))
            .collect()
    }
}

impl File<'_> {
    fn cell(&self, call: usize, column: Col) -> Option<&Value> {
        let cell = self.table.cell(self.calls.all[call].answered()?, column);
        cell.filter(|value| value.as_name() != Some(""))
    }

    fn has_result(&self, call: &Call) -> bool {
        let columns = self.roles.all(Role::Result).iter();
        let mut results = columns.filter_map(|at| self.table.whole(call.answered()?, *at));
        results.any(|result| !is_zero(&result))
    }

    /// Whether a read has returned anything, if only 0. Events may have a key beside the result.
    fn has_read(&self, call: usize) -> bool {
        let has = |role| {
            let cell = |row| self.roles.cell(self.table, row, role);
            (self.calls.all[call].answered().and_then(cell)).is_some_and(|found| !found.is_nil())
        };
        has(Role::Result) || !self.roles.are_events && has(Role::Value)
    }

    /// The value of a completion, if records are events. `may_echo` lets it repeat the argument.
    fn shared_answer(&self, call: usize, may_echo: bool) -> Option<&Value> {
        let call = &self.calls.all[call];
        let value = |row: Option<Row>| self.roles.cell(self.table, row?, Role::Value);
        let answer = value(call.answered()).filter(|_| self.roles.are_events)?;
        let is_answer = may_echo || value(call.asked()) != Some(answer);
        (is_answer && !result_of(answer, true).is_nil()).then_some(answer)
    }

    fn type_decides(&self, call: &usize) -> bool {
        let row = self.calls.all[*call].answered();
        row.is_some_and(|row| self.roles.type_decides(self.table, row))
    }

    /// What false means in a flag whose true means success.
    fn if_false(&self, column: Col) -> Option<Meaning> {
        let [yes, no] = lexicon::flag(&self.table.columns[column].name)?;
        (yes == Meaning::Ok).then_some(no)
    }

    fn is_never_false(&self, column: Col) -> bool {
        self.table.columns[column].all(|value| *value == Value::Bool(true))
    }

    /// `own` are the function's calls with a completion. `is_asked` means that the map names it.
    fn silence(&self, function: &Function, own: &[usize], is_asked: bool) -> Option<Silence> {
        self.without_named_flag(function, own)
            .or_else(|| self.without_success(function, own))
            .or_else(|| self.without_answer(function, own))
            .or_else(|| self.without_usual_answer(function, own))
            .or_else(|| self.without_any(function, own, is_asked))
    }

    /// The map names the flag of conditional calls, and no record has it, so it is never true.
    fn without_named_flag(&self, function: &Function, own: &[usize]) -> Option<Silence> {
        let is_missing = self.table.map.names(Role::Applied) && !self.roles.has(Role::Applied);
        let is_silent = |call: &usize| self.said[*call] == Said::Nothing;
        (is_missing && is_conditional(function)).then(|| Silence {
            field: None,
            calls: own.iter().copied().filter(is_silent).collect(),
            this: Meaning::No,
            other: None,
            is_likely: false,
        })
    }

    /// Some calls have a flag such as `ok: true`, and others lack it.
    fn without_success(&self, function: &Function, own: &[usize]) -> Option<Silence> {
        let is_true = |call, at| self.cell(call, at).and_then(lexicon::truth) == Some(true);
        let flags = self.roles.all(Role::Status).iter();
        let flags = flags.filter_map(|at| Some((*at, self.if_false(*at)?)));
        let used = flags.filter(|(at, no)| {
            let may_all_abort = *no == Meaning::Fail && is_conditional(function);
            may_all_abort && self.is_never_false(*at) || own.iter().any(|call| is_true(*call, *at))
        });
        // One flag may tell that the store has answered, and another what it has answered.
        let is_in_all = |at: Col| {
            let mut successes = own.iter().filter(|call| self.said[**call] == Said::Nothing);
            successes.all(|call| self.cell(*call, at).is_some())
        };
        let (at, no) = used.min_by_key(|(at, _)| is_in_all(*at))?;
        let column = &self.table.columns[at];
        if self.table.map.meaning(&column.path, "").is_some() {
            return None;
        }
        let (is_open, usage) = (self.is_never_false(at), function.usage);
        let is_silent = |call: &usize| {
            let may_have_failed = self.said[*call] == Said::Refusal && no == Meaning::Fail;
            let has_answered = self.has_result(&self.calls.all[*call]);
            self.cell(*call, at).is_none()
                && (self.said[*call] == Said::Nothing || may_have_failed)
                && !(has_answered && (usage == Usage::Reads || !is_open))
        };
        let other = match usage {
            _ if !is_open || no == Meaning::Info => None,
            Usage::Swaps | Usage::Tries if no == Meaning::No => Some(Meaning::No),
            // In Go, `ok` also says whether a lookup found anything.
            Usage::Reads if plain(&column.name) == "ok" => Some(Meaning::Absent),
            Usage::Reads if !changes_store(function) => None,
            _ => Some(Meaning::Fail),
        };
        let calls: Vec<usize> = own.iter().copied().filter(is_silent).collect();
        // The type of Jepsen's events outranks a flag that is missing.
        let is_decided = calls.iter().all(|call| self.type_decides(call));
        Some(Silence {
            field: Some(at),
            calls,
            this: if is_decided { Meaning::Ok } else { Meaning::Info },
            other,
            is_likely: true,
        })
    }

    /// Some calls answer true or 1, and others nothing.
    fn without_answer(&self, function: &Function, own: &[usize]) -> Option<Silence> {
        if matches!(function.usage, Usage::Reads | Usage::Other) {
            return None;
        }
        let is_shared = self.roles.are_events;
        let shared = self.roles.all(Role::Value).iter().filter(|_| is_shared);
        let mut columns = self.roles.all(Role::Result).iter().chain(shared).copied();
        let successes = || {
            own.iter()
                .copied()
                .filter(|it| self.said[*it] == Said::Nothing)
        };
        let may_count =
            is_conditional(function) || function.removes() || function.usage == Usage::Asks;
        let is_yes = |answer: &Value, at: Col| {
            let is_result = self.roles.of(at) == Some(Role::Result);
            *answer == Value::Bool(true) || may_count && is_result && *answer == Value::Int(1)
        };
        let at = columns.find(|at| {
            let mut answers = successes()
                .filter_map(|call| self.cell(call, *at))
                .peekable();
            answers.peek().is_some() && answers.all(|answer| is_yes(answer, *at))
        })?;
        let is_silent = |call: &usize| {
            self.cell(*call, at).is_none() && !self.has_result(&self.calls.all[*call])
        };
        // A question that is not answered has no other reading.
        let asks = function.usage == Usage::Asks;
        Some(Silence {
            field: Some(at),
            calls: successes().filter(is_silent).collect(),
            this: if asks { Meaning::No } else { Meaning::Ok },
            other: (!asks).then_some(Meaning::No),
            is_likely: true,
        })
    }

    /// Whether the field is a part of what the store has answered.
    fn is_answer(&self, at: Col) -> bool {
        let (table, roles) = (self.table, self.roles);
        let is_named = |at: Col| Role::Result.fits(&table.columns[at].name);
        match table.lineage(at).find_map(|at| roles.of(at)) {
            _ if roles.of(at).is_none() && is_remark(&table.columns[at].name) => false,
            Some(Role::Result | Role::Found | Role::Applied) => true,
            Some(Role::Status) | None => table.lineage(at).any(is_named),
            Some(_) => false,
        }
    }

    /// Whether a call answers no more than an echo, a flag, a status or a number that is no value.
    fn has_usual_answer(&self, call: usize) -> bool {
        let call = &self.calls.all[call];
        let cell = |row: Option<Row>, role| self.roles.cell(self.table, row?, role);
        let stores_numbers = || {
            let columns = [Role::Value, Role::New].map(|role| self.roles.all(role));
            let mut values = columns
                .into_iter()
                .flatten()
                .flat_map(|at| &self.table.columns[*at].words);
            values.any(|value| value.as_int().is_some())
        };
        cell(call.answered(), Role::Result).is_none_or(|result| {
            Some(result) == cell(call.asked(), Role::Value)
                || matches!(result, Value::Bool(_))
                || matches!(result, Value::Int(_)) && !stores_numbers()
                || result.as_name().and_then(Meaning::of).is_some()
        })
    }

    /// Some calls have null where the others have an answer that is no stored value: an echo, a
    /// flag, a status, a total or an object without a result. Such a call may have had no response.
    fn without_usual_answer(&self, function: &Function, own: &[usize]) -> Option<Silence> {
        let (table, roles) = (self.table, self.roles);
        let columns = Vec::from_iter((0..table.columns.len()).map(|at| self.is_answer(at)));
        let answer = |call: &usize| {
            let mut cells = table.cells(self.calls.all[*call].answered()?);
            cells.find(|(at, value)| columns[*at] && !value.is_nil())
        };
        let has_status = |call: &usize| {
            let mut statuses = roles.all(Role::Status).iter();
            self.type_decides(call) || statuses.any(|at| self.cell(*call, *at).is_some())
        };
        let successes = own
            .iter()
            .copied()
            .filter(|call| self.said[*call] == Said::Nothing);
        let (silent, answered): (Vec<usize>, Vec<usize>) =
            successes.partition(|call| answer(call).is_none());
        let silent = Vec::from_iter(silent.into_iter().filter(|call| !has_status(call)));
        // A compare-and-set that answers the value it found may have found nil.
        let shows_found = table.map.answers_current(&function.name);
        let is_open = if function.usage == Usage::Reads {
            // Only a read that says in another way that it found nothing leaves a use for null.
            let found_nothing = |call: &usize| {
                let row = self.calls.all[*call].answered();
                let lacks = |role| row.and_then(|row| roles.cell(table, row, role)).is_none();
                lacks(Role::Result) && lacks(Role::Value)
            };
            let is_apart = roles.has(Role::Result) && !answered.is_empty();
            is_apart && (self.may_lack_answers || answered.iter().any(found_nothing))
        } else if lexicon::may_count(&function.name) {
            // A total that is left out, and not null, is first of all zero.
            let is_null = |call: &usize| {
                let row = self.calls.all[*call].answered().into_iter();
                row.flat_map(|row| table.cells(row))
                    .any(|(at, _)| columns[at])
            };
            silent.iter().any(is_null) || table.map.meaning(&function.name, "").is_some()
        } else {
            shows_found
                || table.map.is_void(&function.name)
                || function.name == "txn"
                || answered.iter().all(|call| self.has_usual_answer(*call))
        };
        // Go leaves out a flag that is false.
        let is_omitted = |at: &Col| {
            self.is_never_false(*at) && answered.iter().any(|call| self.cell(*call, *at).is_some())
        };
        let mut flags = roles
            .all(Role::Found)
            .iter()
            .chain(roles.all(Role::Applied));
        let is_usual = |(_, value): &(Col, &Value)| !ErrorText::of(value).reports_trouble();
        let (field, _) = answered.iter().filter_map(answer).find(is_usual)?;
        // A previous value is missing whenever the key was.
        let is_open = is_open && !Role::Old.fits(&table.columns[field].name);
        (is_open && !silent.is_empty() && !flags.any(is_omitted)).then_some(Silence {
            field: Some(field),
            calls: silent,
            this: Meaning::Ok,
            other: Some(if shows_found { Meaning::No } else { Meaning::Info }),
            is_likely: false,
        })
    }

    /// No call of a conditional function says whether it was refused, so perhaps all were.
    fn without_any(&self, function: &Function, own: &[usize], is_asked: bool) -> Option<Silence> {
        if !is_conditional(function) && !is_asked {
            return None;
        }
        let fields = |roles: &'static [Role]| roles.iter().flat_map(|it| self.roles.all(*it));
        let has_answered = |call: &usize| {
            fields(&[Role::Applied]).any(|at| self.cell(*call, *at).is_some())
                || self.has_result(&self.calls.all[*call])
                || function.usage == Usage::Reads && self.has_read(*call)
        };
        let is_refusal = |call: &usize| {
            let has_error = fields(&[Role::Error]).any(|at| self.cell(*call, *at).is_some());
            matches!(self.calls.all[*call].outcome, Meaning::No | Meaning::Fail) && !has_error
        };
        let having = |truth| {
            let flags = fields(&[Role::Status, Role::Found, Role::Applied, Role::Result]);
            flags.filter(move |at| {
                let column = &self.table.columns[**at];
                column.words.contains(&Value::Bool(truth))
                    && self.table.map.meaning(&column.path, "").is_none()
            })
        };
        let has_status = |call: &usize| {
            self.type_decides(call)
                || fields(&[Role::Status]).any(|at| self.cell(*call, *at).is_some())
        };
        let is_open = function.name != "txn"
            && (having(true).next().is_some()
                || !own.iter().any(has_status)
                || self.omits_results())
            && having(false).next().is_none()
            && !own
                .iter()
                .any(|call| has_answered(call) || is_refusal(call));
        let has_nulls = own
            .iter()
            .any(|call| self.shared_answer(*call, true).is_none());
        let is_silent = |call: &usize| {
            self.said[*call] == Said::Nothing
                && !has_answered(call)
                && (!is_asked || self.shared_answer(*call, has_nulls).is_none())
        };
        (is_open || is_asked).then(|| Silence {
            field: None,
            calls: own.iter().copied().filter(is_silent).collect(),
            this: Meaning::Ok,
            other: Some(Meaning::No),
            is_likely: having(true).any(|at| self.suggests_omissions(*at)),
        })
    }

    /// Whether a read that has succeeded has no result, not even null.
    fn omits_results(&self) -> bool {
        let mut all = self.calls.all.iter().zip(self.said);
        all.any(|(call, said)| {
            let cells = call
                .answered()
                .into_iter()
                .flat_map(|row| self.table.cells(row));
            let mut roles = cells.filter_map(|(at, _)| self.roles.of(at));
            self.calls.functions.all[call.f as usize].usage == Usage::Reads
                && *said == Said::Nothing
                && !roles.any(|role| matches!(role, Role::Result | Role::Value))
        })
    }

    /// Whether a flag that is never false says more than that every read found its key.
    fn suggests_omissions(&self, column: Col) -> bool {
        let lacks_it = |(at, call): (usize, &Call)| {
            self.calls.functions.all[call.f as usize].usage == Usage::Reads
                && self.said[at] == Said::Nothing
                && self.cell(at, column).is_none()
        };
        self.roles.of(column) != Some(Role::Found)
            || self.calls.all.iter().enumerate().any(lacks_it)
    }
}
