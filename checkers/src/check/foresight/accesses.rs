//! The values that a call writes, and those that its answer shows.

use crate::check::versions::version_and_value;
use crate::history::value::MicroValue;
use crate::{Op, OpType, Value};

/// What a read returns.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Reads {
    #[default]
    Values,
    /// Values with their versions.
    Versions,
    /// Values, and each call is a transaction, whatever its function.
    Steps,
    /// Many elements, each written by its own call.
    Elements,
    Sums,
    Strings,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Access<'a> {
    pub f: &'a str,
    /// Nil outside a transaction.
    pub key: &'a Value,
    pub value: &'a Value,
}

type Visit<'v> = &'v mut dyn FnMut(Access<'_>);

impl<'a> Access<'a> {
    pub fn new(f: &'a str, key: &'a Value, value: &'a Value) -> Access<'a> {
        Access { f, key, value }
    }

    fn with(self, value: &'a Value) -> Access<'a> {
        Access { value, ..self }
    }
}

/// Whether a set's answer says `true` or `false` of the element, bare or in a pair.
fn verdict(answer: &Value, element: &Value) -> Option<bool> {
    match (answer, answer.as_items()) {
        _ if answer == element => None,
        (Value::Bool(is_so), _) => Some(*is_so),
        (_, Some([echo, Value::Bool(is_so)])) if echo == element => Some(*is_so),
        _ => None,
    }
}

/// Such an add has only found its element.
pub(super) fn is_unchanged_add(op: &Op, element: &Value) -> bool {
    op.f == "add" && op.kind == OpType::Ok && verdict(&op.value, element) == Some(false)
}

impl Reads {
    /// Whether several writes make up one value.
    pub(super) fn are_composed(self) -> bool {
        matches!(self, Reads::Sums | Reads::Strings)
    }

    /// The steps of a transaction, or else the call itself.
    fn each_step(self, op: &Op, visit: Visit<'_>) {
        match &op.value {
            Value::Packed(steps) => {
                for step in steps.as_slice() {
                    if let MicroValue::Int(int) = step.value {
                        visit(Access::new(step.f.name(), &step.key.into(), &int.into()));
                    }
                }
            }
            Value::List(steps) if op.f == "txn" || self == Reads::Steps => {
                for step in steps {
                    if let Some([f, key, value]) = step.as_items() {
                        visit(Access::new(f.as_name().unwrap_or_default(), key, value));
                    }
                }
            }
            value => {
                let parts = version_and_value(value).filter(|_| self == Reads::Versions);
                // The pair of a compare-and-set may come without a version.
                let parts = parts.filter(|(_, it)| op.f != "cas" || it.as_items().is_some());
                let value = parts.map_or(value, |(_, it)| it);
                visit(Access::new(&op.f, &Value::Nil, value));
            }
        }
    }

    pub(super) fn each_write(self, invocation: &Op, visit: Visit<'_>) {
        self.each_step(invocation, &mut |it| match (it.f, it.value.as_items()) {
            ("cas", Some([_, new])) => visit(it.with(new)),
            // The total of a counter among strings may end with any digit.
            ("increment" | "decrement" | "add-and-get" | "get-and-add", _)
                if self == Reads::Strings =>
            {
                (0..10).for_each(|digit| visit(it.with(&Value::Int(digit))));
            }
            ("w" | "write" | "put" | "append" | "add" | "broadcast" | "enqueue" | "push", _)
            | ("insert" | "inc" | "increment" | "decrement" | "overwrite" | "get-and-set", _)
            | ("add-and-get" | "get-and-add" | "get-and-append" | "append-and-get", _) => visit(it),
            _ => {}
        });
    }

    /// `element` is the argument of the call.
    pub(super) fn each_read(self, answer: &Op, element: &Value, visit: Visit<'_>) {
        let has_elements = self == Reads::Elements;
        self.each_step(answer, &mut |it| match (it.f, it.value.as_items()) {
            ("r" | "read", Some(items)) if has_elements => {
                items.iter().for_each(|item| visit(it.with(item)));
            }
            ("drain", Some(items)) => items.iter().for_each(|item| visit(it.with(item))),
            ("get", Some([_, value])) if has_elements => visit(it.with(value)),
            ("contains", Some([found, Value::Bool(true)])) => visit(it.with(found)),
            ("contains", None) if *it.value == Value::Bool(true) => visit(it.with(element)),
            ("remove", _) if verdict(it.value, element) == Some(true) => visit(it.with(element)),
            ("add", _) if has_elements && is_unchanged_add(answer, element) => {
                visit(it.with(element));
            }
            ("cas", Some([old, _])) => visit(it.with(old)),
            ("append-and-get", _) => {
                let own = element.as_name().unwrap_or_default();
                let before = it.value.as_name().and_then(|it| it.strip_suffix(own));
                visit(it.with(&before.map_or(Value::Nil, Value::str)));
            }
            ("scan", _) => each_row(it.value, visit),
            ("r" | "read" | "get" | "dequeue" | "pop" | "delete-min" | "get-and-set", _)
            | ("add-and-get" | "get-and-add" | "get-and-append", _) => visit(it),
            _ => {}
        });
    }
}

fn each_row(rows: &Value, visit: Visit<'_>) {
    if let Value::Map(rows) = rows {
        rows.iter()
            .for_each(|(key, value)| visit(Access::new("scan", key, value)));
    }
    for row in rows.as_items().unwrap_or_default() {
        if let Some([key, value]) = row.as_items() {
            visit(Access::new("scan", key, value));
        }
    }
}
