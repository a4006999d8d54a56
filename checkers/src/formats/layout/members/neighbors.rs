//! Relates each successful call to the calls before and after it on its key, in the order of the
//! file. Calls overlap, so this holds for most calls, and not for all.

use std::cell::LazyCell;

use rustc_hash::{FxHashMap, FxHashSet};

use crate::formats::layout::calls::Calls;
use crate::formats::layout::data::Data;
use crate::formats::layout::functions::Function;
use crate::formats::lexicon::{Meaning, Usage, is_answering_write, is_zero};
use crate::history::Value;

#[derive(Default)]
pub(super) struct Success {
    /// Its number among all calls.
    pub call: usize,
    pub key: Value,
    pub argument: Value,
    /// What the last update has left in the key.
    pub replaced: Option<Value>,
    /// Whether its key or its element was absent, or the key lacked the value that it expected.
    pub has_found_nothing: bool,
    /// Whether the next read shows its effect, if that read can tell. For a read, whether it agrees
    /// with the updates before it.
    pub was_seen: Option<bool>,
    /// Whether it is a read that has returned something.
    pub has_data: bool,
}

impl Success {
    /// Whether the value is its key, its argument or a part of that.
    pub fn has_sent(&self, value: &Value) -> bool {
        let parts = self.argument.as_items().unwrap_or_default();
        [&self.key, &self.argument].contains(&value) || parts.contains(value)
    }
}

/// What a read shows if it comes after an update.
enum Effect {
    Value(Value),
    /// The argument is an element of the result, or a part of its text.
    Part,
    NoPart,
}

#[derive(Default)]
struct Key {
    /// The value under the empty text, or each element of a set under its identity.
    values: FxHashMap<String, Value>,
    last_read: Option<Value>,
    /// The updates whose effects the next read should show, with their places among the successes.
    /// A later update of the same value or element takes the place of an earlier one.
    unread: FxHashMap<String, (usize, Effect)>,
}

impl Key {
    fn see_read(&mut self, read: Value, successes: &mut [Success]) {
        let elements = LazyCell::new(|| {
            let items = read.as_items()?.iter();
            Some(FxHashSet::from_iter(items.map(Value::identity)))
        });
        let has = |part: &Value| match &*elements {
            Some(elements) => Some(elements.contains(&part.identity())),
            None => Some(read.as_name()?.contains(part.as_name()?)),
        };
        for (at, effect) in std::mem::take(&mut self.unread).into_values() {
            let update = &mut successes[at];
            update.was_seen = match effect {
                Effect::Value(value) => Some(value == read),
                Effect::Part => has(&update.argument),
                Effect::NoPart => has(&update.argument).map(|is_there| !is_there),
            };
        }
        self.last_read = Some(read);
    }

    /// `at` is the update's place among the successes.
    fn see_update(&mut self, (at, update): (usize, &mut Success), f: &Function, is_set: bool) {
        let element = if is_set { update.argument.identity() } else { String::new() };
        update.replaced = self.values.get(&element).cloned();
        update.has_found_nothing = update.replaced.is_none();
        let before = update.replaced.as_ref().unwrap_or(&Value::Nil);
        let after = match (f.usage, update.argument.as_items()) {
            _ if f.removes() => &Value::Nil,
            (Usage::Writes, _) => &update.argument,
            _ if f.adds() || is_answering_write(&f.name) => &update.argument,
            (Usage::Swaps, Some([old, new])) => {
                update.has_found_nothing = before != old;
                if update.has_found_nothing { before } else { new }
            }
            _ if f.name == "append" => {
                self.unread.insert(at.to_string(), (at, Effect::Part));
                before
            }
            _ => before,
        };
        if after == before {
            return;
        }
        let effect = match after {
            Value::Nil if is_set => Some(Effect::NoPart),
            _ if is_set => Some(Effect::Part),
            // A read of the same value as before may only show that no update took effect.
            _ if !after.is_nil() && self.last_read.as_ref() == Some(after) => None,
            _ => Some(Effect::Value(after.clone())),
        };
        self.unread.remove(&element);
        (self.unread).extend(effect.map(|effect| (element.clone(), (at, effect))));
        if after.is_nil() {
            self.values.remove(&element);
        } else {
            self.values.insert(element, after.clone());
        }
    }
}

pub(super) fn successes(data: &Data, calls: &Calls) -> Vec<Success> {
    let mut keys = FxHashMap::<String, Key>::default();
    let mut successes = Vec::new();
    let is_set = data.functions.iter().any(|function| function.adds());
    let all = calls.all.iter().enumerate();
    for (number, call) in all.filter(|(_, call)| call.outcome == Meaning::Ok) {
        let mut success = Success {
            call: number,
            key: data.key(call).ok().flatten().unwrap_or_default(),
            argument: data.argument(call).unwrap_or_default(),
            ..Success::default()
        };
        let key = keys.entry(success.key.identity()).or_default();
        if data.usage(call) == Usage::Reads {
            let read = data.result(call, &Value::Nil).unwrap_or_default();
            success.has_data = !is_zero(&read) && read.as_items() != Some(&[]);
            success.was_seen = Some(success.has_data || key.values.is_empty());
            key.see_read(read, &mut successes);
        } else {
            let function = &data.functions[call.f as usize];
            key.see_update((successes.len(), &mut success), function, is_set);
        }
        successes.push(success);
    }
    successes
}
