//! Relates each successful update to the calls before and after it on its key, in the order of the
//! file. Calls overlap, so this holds for most updates, and not for all.

use rustc_hash::FxHashMap;

use crate::formats::layout::calls::Calls;
use crate::formats::layout::data::Data;
use crate::formats::lexicon::{Meaning, Usage};
use crate::history::Value;

pub(super) struct Update {
    /// Its number among all calls.
    pub call: usize,
    pub key: Value,
    pub argument: Value,
    /// What the last update has left in the key.
    pub replaced: Option<Value>,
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
    let mut keys = FxHashMap::<String, Key>::default();
    let mut updates = Vec::<Update>::new();
    let all = calls.all.iter().enumerate();
    for (number, call) in all.filter(|(_, call)| call.outcome == Meaning::Ok) {
        let name = data.key(call).ok().flatten().unwrap_or_default();
        let key = keys.entry(name.identity()).or_default();
        if data.usage(call) == Usage::Reads {
            key.last_read = data.result(call, &Value::Nil).ok();
            if let Some(update) = key.unread.take().map(|at| &mut updates[at]) {
                update.was_seen = Some(key.last_read.as_ref() == Some(&update.argument));
            }
            continue;
        }
        let argument = data.argument(call).unwrap_or_default();
        let replaced = key.value.clone();
        if data.functions[call.f as usize].removes() {
            key.value = None;
        } else if data.usage(call) == Usage::Writes {
            key.value = Some(argument.clone());
        }
        let is_new = data.usage(call) == Usage::Writes && key.value != key.last_read;
        key.unread = is_new.then_some(updates.len());
        updates.push(Update {
            call: number,
            key: name,
            argument,
            replaced,
            was_seen: None,
        });
    }
    updates
}
