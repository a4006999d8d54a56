//! Equality of values. Order matters for lists but not for sets or maps. As in EDN, 1 and 1.0 are
//! different values. JSON has only one number type, so the JSON reader converts 1.0 to 1.

use std::borrow::Cow;
use std::cmp::Ordering;

use super::Value;

impl PartialEq for Value {
    fn eq(&self, other: &Value) -> bool {
        match (self, other) {
            (Value::Nil, Value::Nil) => true,
            (Value::Bool(a), Value::Bool(b)) => a == b,
            (Value::Int(a), Value::Int(b)) => a == b,
            (Value::Float(a), Value::Float(b)) => a == b,
            (Value::BigNumber(a), Value::BigNumber(b))
            | (Value::Str(a), Value::Str(b))
            | (Value::Keyword(a), Value::Keyword(b))
            | (Value::Symbol(a), Value::Symbol(b)) => a == b,
            (Value::List(a), Value::List(b)) => a == b,
            (Value::Set(a), Value::Set(b)) => a.len() == b.len() && are_same(self, other),
            (Value::Map(a), Value::Map(b)) => a.len() == b.len() && are_same(self, other),
            (Value::Tagged(a, inside), Value::Tagged(b, other)) => a == b && inside == other,
            (Value::Packed(a), Value::Packed(b)) => a == b,
            _ => false,
        }
    }
}

/// Numbers and strings compare by value. Everything else compares by canonical text.
impl PartialOrd for Value {
    fn partial_cmp(&self, other: &Value) -> Option<Ordering> {
        match (self, other) {
            (Value::Int(a), Value::Int(b)) => Some(a.cmp(b)),
            (Value::Float(a), Value::Float(b)) => a.partial_cmp(b),
            (Value::Str(a), Value::Str(b)) => Some(a.cmp(b)),
            _ => Some(self.identity().cmp(&other.identity())),
        }
    }
}

fn are_same(a: &Value, b: &Value) -> bool {
    a.identity() == b.identity()
}

impl Value {
    /// Canonical text: two values have the same text exactly when they are equal.
    pub(crate) fn identity(&self) -> String {
        self.in_order().to_string()
    }

    /// The value with all sets and maps sorted.
    pub(crate) fn in_order(&self) -> Cow<'_, Value> {
        let all = |items: &[Value]| -> Vec<Value> {
            items
                .iter()
                .map(|item| item.in_order().into_owned())
                .collect()
        };
        match self {
            // Normalize -0.0 to 0.0.
            Value::Float(0.0) => Cow::Owned(Value::Float(0.0)),
            _ if self.is_in_order() => Cow::Borrowed(self),
            Value::List(items) => Cow::Owned(Value::List(all(items))),
            Value::Set(items) => {
                let mut items = all(items);
                items.sort_by_cached_key(|item| (item.as_int(), item.to_string()));
                Cow::Owned(Value::Set(items))
            }
            Value::Map(entries) => {
                let both = |(key, value): &(Value, Value)| {
                    (key.in_order().into_owned(), value.in_order().into_owned())
                };
                let mut entries: Vec<(Value, Value)> = entries.iter().map(both).collect();
                entries.sort_by_cached_key(|(key, _)| key.to_string());
                Cow::Owned(Value::Map(entries))
            }
            Value::Tagged(tag, inside) => {
                let inside = inside.in_order().into_owned();
                Cow::Owned(Value::Tagged(tag.clone(), Box::new(inside)))
            }
            other => Cow::Borrowed(other),
        }
    }

    /// Whether the value is already canonical.
    fn is_in_order(&self) -> bool {
        match self {
            Value::Set(_) | Value::Map(_) | Value::Float(0.0) => false,
            Value::List(items) => items.iter().all(Value::is_in_order),
            Value::Tagged(_, inside) => inside.is_in_order(),
            _ => true,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_of_sets_and_maps_have_no_order() {
        let ints = |ints: &[i64]| -> Vec<Value> { ints.iter().copied().map(Value::Int).collect() };
        let map = |entries: &[(&str, Value)]| {
            let entries = entries.iter();
            Value::Map(entries.map(|(k, v)| (Value::str(k), v.clone())).collect())
        };
        let same = [
            [Value::Set(ints(&[1, 2])), Value::Set(ints(&[2, 1]))],
            [
                map(&[("id", Value::Int(1)), ("of", Value::Set(ints(&[3, 4])))]),
                map(&[("of", Value::Set(ints(&[4, 3]))), ("id", Value::Int(1))]),
            ],
            [Value::Float(0.0), Value::Float(-0.0)],
        ];
        for [a, b] in same {
            let inside = |value: &Value| Value::List(vec![value.clone(), Value::Nil]);
            for (a, b) in [(inside(&a), inside(&b)), (a, b)] {
                assert_eq!(a, b);
                assert_eq!(a.identity(), b.identity());
            }
        }
    }

    #[test]
    fn distinct_values_have_distinct_identities() {
        let ints = |ints: &[i64]| -> Vec<Value> { ints.iter().copied().map(Value::Int).collect() };
        let values = [
            Value::Nil,
            Value::Int(1),
            Value::Float(1.0),
            Value::str("1"),
            Value::keyword("1"),
            Value::List(ints(&[1, 2])),
            Value::List(ints(&[2, 1])),
            Value::Set(ints(&[1, 2])),
            Value::Set(ints(&[1, 3])),
            Value::Map(vec![(Value::Int(1), Value::Int(2))]),
        ];
        for (at, a) in values.iter().enumerate() {
            for (other, b) in values.iter().enumerate() {
                assert_eq!(a == b, at == other, "{a} {b}");
                assert_eq!(a.identity() == b.identity(), at == other, "{a} {b}");
            }
        }
    }
}
