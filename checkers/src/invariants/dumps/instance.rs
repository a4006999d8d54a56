//! What one reference instance has returned for one group, and how a history stores that.

use std::sync::Arc;

use serde_json::Value as Json;

use super::names::OPERATIONS;
use super::responses::{Reads, Responses};
use crate::Value;

/// All that a group's state may depend on.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    pub operations: usize,
    pub clock_steps: usize,
}

#[derive(Debug, Clone, Default)]
pub struct Replay {
    pub group: String,
    /// For each operation that the store has answered, and then for one of unknown outcome.
    pub responses: Vec<Value>,
    pub dumps: Vec<(Position, Value)>,
    /// Why the next operation has no response.
    pub unanswered: Option<String>,
    /// The last dump again, from each other node.
    pub of_other_nodes: Vec<Value>,
    /// The index of each [`Refusal`](super::Refusal) that was sent again, with the instance's own
    /// error unless it has served the operation.
    pub refusals: Vec<(u64, Option<String>)>,
    /// A read with a remembered value that another group has sent too.
    pub shared_read: Option<String>,
    /// Its last dump was repeated soon, and again after enough time for a lifetime to end.
    pub has_lifetime: bool,
    /// The name and the text of each operation, if the group is unrelated to those of the run.
    pub operations: Vec<(String, String)>,
}

/// A [`Replay`] as it is compared.
pub(super) struct Instance {
    pub responses: Vec<Arc<Json>>,
    pub dumps: Vec<(Position, Reads)>,
    pub unanswered: Option<String>,
    pub of_other_nodes: Vec<Reads>,
    pub refusals: Vec<(u64, Option<String>)>,
    pub shared_read: Option<String>,
    /// The repeats of its last dump while it waited for a lifetime. They are no evidence of noise.
    pub waited: Vec<Reads>,
}

fn text(text: Option<&str>) -> Value {
    text.map_or(Value::Nil, Value::str)
}

impl Replay {
    /// The value of its event.
    pub fn into_value(self) -> Value {
        let number = |count: usize| Value::Int(count as i64);
        let dump = |(at, dump): (Position, Value)| {
            Value::List(vec![number(at.operations), number(at.clock_steps), dump])
        };
        let refusal = |(index, error): (u64, Option<String>)| {
            Value::List(vec![Value::Int(index as i64), text(error.as_deref())])
        };
        let mut fields = vec![
            ("group", Value::str(&self.group)),
            ("responses", Value::List(self.responses)),
            (
                "dumps",
                Value::List(self.dumps.into_iter().map(dump).collect()),
            ),
            ("unanswered", text(self.unanswered.as_deref())),
        ];
        if !self.of_other_nodes.is_empty() {
            fields.push(("other-nodes", Value::List(self.of_other_nodes)));
        }
        if !self.refusals.is_empty() {
            let refusals = self.refusals.into_iter().map(refusal);
            fields.push(("refusals", Value::List(refusals.collect())));
        }
        fields.extend(
            self.shared_read
                .map(|read| ("shared-read", Value::str(&read))),
        );
        fields.extend(self.has_lifetime.then_some(("lifetime", Value::Bool(true))));
        if !self.operations.is_empty() {
            let operations = self.operations.iter();
            let operations = operations
                .map(|(name, text)| Value::List(vec![Value::str(name), Value::str(text)]));
            fields.push((OPERATIONS, Value::List(operations.collect())));
        }
        let entry = |(name, value)| (Value::keyword(name), value);
        Value::Map(fields.into_iter().map(entry).collect())
    }
}

impl Instance {
    pub fn dump_at(&self, position: Position) -> Option<&Reads> {
        let found = self.dumps.iter().find(|(own, _)| *own == position);
        found.map(|(_, reads)| reads)
    }

    /// The pairs of dumps with nothing of their group in between.
    pub fn repeated_dumps(&self) -> impl Iterator<Item = (&Reads, &Reads)> {
        let pairs = self.dumps.windows(2).filter(|pair| pair[0].0 == pair[1].0);
        pairs.map(|pair| (&pair[0].1, &pair[1].1))
    }

    /// `None` if the event is damaged.
    pub fn of_event(replay: &Value, known: &mut Responses) -> Option<Instance> {
        let text = |field| Some(replay.get(field)?.as_name()?.to_owned());
        let list = |field| replay.get(field).map_or(Some(&[][..]), Value::as_items);
        let number = |value: &Value| usize::try_from(value.as_int()?).ok();
        let mut dumps = Vec::new();
        for dump in replay.get("dumps")?.as_items()? {
            let [operations, clock_steps, reads] = dump.as_items()? else {
                return None;
            };
            let position = Position {
                operations: number(operations)?,
                clock_steps: number(clock_steps)?,
            };
            dumps.push((position, known.reads(reads)?));
        }
        let mut waited = Vec::new();
        while replay.get("lifetime").is_some()
            && matches!(&dumps[..], [.., (earlier, _), (last, _)] if earlier == last)
        {
            waited.insert(0, dumps.pop()?.1);
        }
        let refusal = |refusal: &Value| match refusal.as_items()? {
            [index, error] => Some((number(index)? as u64, error.as_name().map(str::to_owned))),
            _ => None,
        };
        let responses = replay.get("responses")?.as_items()?.iter();
        let of_other_nodes = list("other-nodes")?.iter();
        Some(Instance {
            dumps,
            responses: responses.map(|response| known.shared(response)).collect(),
            of_other_nodes: of_other_nodes
                .map(|dump| known.reads(dump))
                .collect::<Option<_>>()?,
            refusals: list("refusals")?
                .iter()
                .map(refusal)
                .collect::<Option<_>>()?,
            unanswered: text("unanswered"),
            shared_read: text("shared-read"),
            waited,
        })
    }
}
