//! Relates each successful update to the calls before and after it on its key, in the order of the
//! file. Calls overlap, so this holds for most updates, and not for all.

use rustc_hash::FxHashMap;

use crate::formats::layout::calls::Calls;
use crate::formats::layout::data::Data;
use crate::formats::lexicon::{Meaning, Usage, is_answering_write};
use crate::history::Value;

pub(super) struct Update {
    /// Its number among all calls.
    pub call: usize,
    pub key: Value,
    pub argument: Value,
    /// What the last update has left in the key.
    pub replaced: Option<Value>,
    /// Whether its key or its element was absent, or the key lacked the value that it expected.
    pub has_found_nothing: bool,
    /// Whether the next call read its value, if that call is a read and the value is a new one.
    pub was_seen: Option<bool>,
}

#[derive(Default)]
struct Key {
    value: Option<Value>,
    last_read: Option<Value>,
    /// The last update, if it has written a new value and no read has followed.
    unread: Option<usize>,
}

pub(super) fn updates(data: &Data, calls: &Calls) -> Vec<Update> {
    let mut keys = FxHashMap::<[String; 2], Key>::default();
    let mut updates = Vec::<Update>::new();
    let is_set = data.functions.iter().any(|function| function.adds());
    let all = calls.all.iter().enumerate();
    for (number, call) in all.filter(|(_, call)| call.outcome == Meaning::Ok) {
        let function = &data.functions[call.f as usize];
        let name = data.key(call).ok().flatten().unwrap_or_default();
        let argument = data.argument(call).unwrap_or_default();
        let element = if is_set { argument.identity() } else { String::new() };
        let key = keys.entry([name.identity(), element]).or_default();
        if function.usage == Usage::Reads {
            key.last_read = data.result(call, &Value::Nil).ok();
            if let Some(update) = key.unread.take().map(|at| &mut updates[at]) {
                update.was_seen = Some(key.last_read.as_ref() == Some(&update.argument));
            }
            continue;
        }
        let replaced = key.value.clone();
        let writes = function.usage == Usage::Writes || is_answering_write(&function.name);
        let mut has_found_nothing = replaced.is_none();
        if function.removes() {
            key.value = None;
        } else if writes || function.adds() {
            key.value = Some(argument.clone()).filter(|value| !value.is_nil());
        } else if let (Usage::Swaps, Some([old, new])) = (function.usage, argument.as_items()) {
            has_found_nothing = replaced.as_ref().unwrap_or(&Value::Nil) != old;
            if !has_found_nothing {
                key.value = Some(new.clone());
            }
        }
        key.unread = (writes && key.value != key.last_read).then_some(updates.len());
        updates.push(Update {
            call: number,
            key: name,
            argument,
            replaced,
            has_found_nothing,
            was_seen: None,
        });
    }
    updates
}
