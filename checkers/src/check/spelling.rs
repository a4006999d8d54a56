//! A run's history has numbers for keys and values, where its engine has got text.

use crate::check::report::Finding;
use crate::{Op, Value};

/// The field of a finding's details that has its key as text.
pub(crate) const KEY_AS_TEXT: &str = "key_as_text";

/// Keys sort as their numbers do.
pub fn key_text(key: i64) -> String {
    format!("k{key:04}")
}

/// How a finding names keys and values.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Spelling {
    #[default]
    Numbers,
    /// As a driver gets them, with `…` for a value's filler.
    Text,
}

impl Spelling {
    pub fn of(finding: &Finding) -> Spelling {
        if finding.details[KEY_AS_TEXT].is_null() {
            Spelling::Numbers
        } else {
            Spelling::Text
        }
    }

    pub(crate) fn key(self, key: i64) -> String {
        match self {
            Spelling::Numbers => format!("key {key}"),
            Spelling::Text => format!("key {}", key_text(key)),
        }
    }

    pub(crate) fn value(self, value: &Value) -> Value {
        match (self, value) {
            (Spelling::Text, Value::Int(number)) => Value::str(&format!("{number}:…")),
            _ => value.clone(),
        }
    }

    /// The event with its keys and values in this spelling.
    pub fn op(self, mut op: Op) -> Op {
        if self == Spelling::Numbers || !["batch", "get", "scan"].contains(&&*op.f) {
            return op;
        }
        // A negative number stands for a key that nobody has written.
        let key = |it: &Value| {
            it.as_int()
                .filter(|it| *it >= 0)
                .map_or(it.clone(), |it| Value::str(&key_text(it)))
        };
        let item = |it: &Value| match it.as_items() {
            Some([own, value]) => Value::List(vec![key(own), self.value(value)]),
            _ => key(it),
        };
        op.key = op.key.as_ref().map(key);
        op.value = match op.value.as_items() {
            Some(items) => Value::List(items.iter().map(item).collect()),
            None => self.value(&op.value),
        };
        op
    }
}
