//! Recognizes operation fields by the names that other tools use.
//!
//! Names are [normalized](aliases::plain) before comparison. The standard name takes precedence
//! over aliases. If a field appears under several aliases, the first valid value is used.

use crate::formats::outcome::{self, OutcomeClues};
use crate::formats::{aliases, times};
use crate::history::{OpType, Process, Value};

use super::{Field, Fields};

/// Extra state for an operation with non-standard fields.
#[derive(Debug, Default)]
pub(super) struct Guessed {
    outcome: OutcomeClues,
    /// Whether the event type is a word like `return`, which does not specify the outcome.
    has_just_ended: bool,
    /// Named arguments.
    arguments: Vec<(Value, Value)>,
    /// A value that is unambiguously a result rather than an argument.
    answer: Option<Value>,
}

/// Names of nested objects that wrap a request or response.
const ENVELOPES: [&str; 14] = [
    "data", "input", "in", "request", "req", "args", "arg", "output", "out", "response", "resp",
    "result", "reply", "payload",
];
const ANSWERS: [&str; 4] = ["output", "response", "result", "reply"];
const OLDS: [&str; 4] = ["old", "oldvalue", "expected", "from"];
const NEWS: [&str; 3] = ["new", "newvalue", "to"];
const AMOUNT: &str = "amount";

impl Field {
    /// Looks up a field by a normalized alias.
    fn from_plain_name(name: &str) -> Option<Field> {
        Some(match name {
            "type" | "status" | "event" | "phase" | "outcome" | "kind" => Field::Type,
            "process" | "client" | "clientid" | "processid" | "thread" | "threadid" | "worker"
            | "workerid" | "session" | "sessionid" | "p" | "proc" | "procid" | "pid" | "tid" => {
                Field::Process
            }
            "f" | "op" | "operation" | "function" | "func" | "method" | "action" | "command"
            | "cmd" => Field::F,
            "value" | "val" | "v" | "arg" | "args" | "result" => Field::Value,
            "key" | "k" => Field::Key,
            "index" | "i" => Field::Index,
            "node" | "server" | "host" => Field::Node,
            "error" | "err" => Field::Error,
            name => match times::named(name).0 {
                "time" | "timestamp" | "ts" | "t" | "unix" => Field::Time,
                _ => return None,
            },
        })
    }

    /// Looks up a field by an alias.
    #[cold]
    pub fn from_other_name(name: &str) -> Option<Field> {
        Field::from_plain_name(&aliases::plain(name))
    }
}

/// Combines named arguments into one value: `{:from … :to … :amount …}` if there is an `amount`,
/// and the compare-and-set pair `[old new]` otherwise.
pub(in crate::formats) fn argument(object: &Value) -> Option<Value> {
    let old = aliases::named(object, &OLDS)?.clone();
    let new = aliases::named(object, &NEWS)?.clone();
    Some(match aliases::named(object, &[AMOUNT]) {
        Some(amount) => {
            let parts = [("from", old), ("to", new), (AMOUNT, amount.clone())];
            Value::Map(
                parts
                    .map(|(name, value)| (Value::keyword(name), value))
                    .into(),
            )
        }
        None => Value::List(vec![old, new]),
    })
}

fn is_argument(name: &str) -> bool {
    OLDS.contains(&name) || NEWS.contains(&name) || name == AMOUNT
}

/// Whether the value is a wrapper object that contains only operation fields.
fn is_envelope(name: &str, value: &Value) -> bool {
    let Value::Map(parts) = value else {
        return false;
    };
    let is_part = |(name, _): &(Value, Value)| {
        name.as_name().is_some_and(|name| {
            let name = aliases::plain(name);
            Field::from_plain_name(&name).is_some()
                || outcome::describes_outcome(&name)
                || is_argument(&name)
        })
    };
    ENVELOPES.contains(&name) && !parts.is_empty() && parts.iter().all(is_part)
}

impl Fields<'_> {
    /// Treats a non-standard member name as a possible field alias. The member is ignored as
    /// unrelated data if the field is already set or the value has the wrong type.
    #[cold]
    pub fn guess(&mut self, name: &str, value: Value, at: usize) {
        let name = aliases::plain(name);
        let field = Field::from_plain_name(&name);
        match value {
            Value::Map(parts) if field == Some(Field::F) => self.guess_parts(parts, true, at),
            Value::Map(_) if is_envelope(&name, &value) => {
                if let Value::Map(parts) = value {
                    self.guess_parts(parts, false, at);
                }
            }
            value => self.guess_member(&name, field, value, at),
        }
    }

    /// Handles the members of a nested object. In `"op": {"type": "write"}`, for example, `type`
    /// holds the function name rather than the event type.
    fn guess_parts(&mut self, parts: Vec<(Value, Value)>, is_function: bool, at: usize) {
        let names_one = |(name, _): &(Value, Value)| {
            name.as_name().and_then(Field::from_other_name) == Some(Field::F)
        };
        let is_function = is_function && !parts.iter().any(names_one);
        for (name, value) in parts {
            let Some(name) = name.as_name().map(aliases::plain) else {
                continue;
            };
            let field = match Field::from_plain_name(&name) {
                Some(Field::Type) if is_function => Some(Field::F),
                field => field,
            };
            let is_known_map = field == Some(Field::Value) || field == Some(Field::Key);
            if is_known_map || !matches!(value, Value::Map(_)) {
                self.guess_member(&name, field, value, at);
            }
        }
    }

    fn guess_member(&mut self, name: &str, field: Option<Field>, value: Value, at: usize) {
        let guessed = self.others.get_or_insert_default();
        guessed.outcome.note(name, &value);
        if ANSWERS.contains(&name) {
            guessed.answer = Some(value.clone());
        }
        if is_argument(name) {
            guessed.arguments.push((Value::str(name), value));
        } else if let Some(field) = field {
            self.guess_field(field, name, value, at);
        }
    }

    fn guess_field(&mut self, field: Field, name: &str, value: Value, at: usize) {
        let event = value
            .as_name()
            .filter(|_| matches!(field, Field::F | Field::Type))
            .filter(|word| field == Field::Type || aliases::is_event(word));
        if let Some(word) = event {
            return self.guess_kind(word);
        }
        if self.has(field) {
            return;
        }
        let is_set = match field {
            Field::Type => None,
            Field::Process => aliases::process(&value).map(|id| {
                self.op.process = Process::Client(id);
            }),
            Field::F => aliases::function(&value).map(|f| self.op.f = f),
            Field::Time => times::time(&value, times::named(name).1).map(|time| {
                self.op.time = Some(time);
            }),
            field if field.is_scalar() => self.set_scalar(field, value, at).ok(),
            Field::Error if outcome::is_no_error(&value) => None,
            field => {
                self.set_value(field, value, at);
                Some(())
            }
        };
        if is_set.is_some() {
            self.guessed |= field.bit();
        }
    }

    /// Sets the event type from `word`. Some tools also record the outcome on the invocation. If
    /// one alias says "invoke" and another gives an outcome, the event is an invocation.
    fn guess_kind(&mut self, word: &str) {
        let Some(kind) = OpType::from_name(word).or_else(|| aliases::kind(word)) else {
            return;
        };
        let is_new = !self.has(Field::Type);
        if is_new || kind == OpType::Invoke && self.seen & Field::Type.bit() == 0 {
            self.op.kind = kind;
            self.guessed |= Field::Type.bit();
        }
        if aliases::is_event(word) {
            self.note_end();
        }
    }

    /// Records that the event type is a word like `return`, which does not specify the outcome.
    #[cold]
    pub(super) fn note_end(&mut self) {
        self.others.get_or_insert_default().has_just_ended = true;
    }

    /// Derives the value and outcome from the non-standard members.
    #[cold]
    pub(super) fn finish_guessed(&mut self, guessed: Guessed) {
        if !self.has(Field::Value)
            && let Some(value) = argument(&Value::Map(guessed.arguments))
        {
            self.op.value = value;
        }
        let mut outcome = guessed.outcome;
        if let Some(answer) = &guessed.answer {
            outcome.note_answer(&self.op.f, answer);
        }
        if let Some(error) = self.op.error.as_ref().filter(|_| guessed.has_just_ended) {
            outcome.note("error", error);
        }
        self.op.kind = outcome.kind(self.op.kind, &self.op.f);
    }
}
