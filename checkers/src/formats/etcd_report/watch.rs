//! Watches, as events of the process `watch`. Each value is a map with the number of its watch:
//!
//! | event | other entries |
//! |---|---|
//! | the watch begins | `key`, `prefix`, `from` (0 for now), `previous` (`WithPrevKV`) |
//! | a response | `revision`; `events` of `[revision action created? [value revision version]]` |
//! | a progress notice | `progress`, a revision |
//! | an error | none; the event has the error |
//!
//! An action is `[:put key value]` or `[:delete key]`. The last two items of an event are nil where
//! the report lacks them.

use std::borrow::Cow;

use super::value::{list, stored, values};
use crate::formats::error::Parsed;
use crate::formats::json::Json;
use crate::history::{Op, OpType, Process, Value};

const WATCH: Cow<'static, str> = Cow::Borrowed("watch");

pub(super) struct Notice {
    /// `None` if the report lacks it.
    pub time: Option<i64>,
    entries: Vec<(Value, Value)>,
    error: Option<Value>,
}

impl Notice {
    fn new(time: Option<i64>, entries: impl IntoIterator<Item = (&'static str, Value)>) -> Notice {
        let entry = |(name, value)| (Value::keyword(name), value);
        Notice {
            time,
            entries: entries.into_iter().map(entry).collect(),
            error: None,
        }
    }

    /// One without a time comes last.
    pub fn due(&self) -> i64 {
        self.time.unwrap_or(i64::MAX)
    }

    pub fn into_op(self) -> Op {
        Op {
            kind: OpType::Info,
            process: Process::Named(WATCH),
            f: WATCH,
            time: self.time,
            value: Value::Map(self.entries),
            error: self.error,
            ..Op::default()
        }
    }
}

pub(super) fn request(json: &mut Json<'_>) -> Parsed<Notice> {
    let [key, prefix, from, previous] =
        values(json, ["Key", "WithPrefix", "Revision", "WithPrevKV"])?;
    Ok(Notice::new(
        None,
        [
            ("key", key),
            ("prefix", prefix),
            ("from", from),
            ("previous", previous),
        ],
    ))
}

pub(super) fn responses(json: &mut Json<'_>) -> Parsed<Vec<Notice>> {
    let mut notices = Vec::new();
    json.items(|json| {
        let mut events = Vec::new();
        let mut is_progress = false;
        let mut revision = Value::Nil;
        let mut time = None;
        let mut error = Value::Nil;
        json.members(|key, json| {
            match key {
                "Events" => json.items(|json| event(json).map(|it| events.push(it)))?,
                "IsProgressNotify" => is_progress = json.value()? == Value::Bool(true),
                "Revision" => revision = json.value()?,
                "Error" => error = json.value()?,
                "Time" => time = json.value()?.as_int().filter(|it| *it > 0),
                _ => return Ok(false),
            }
            Ok(true)
        })?;
        if !events.is_empty() {
            let entries = [("events", list(events)), ("revision", revision.clone())];
            notices.push(Notice::new(time, entries));
        }
        notices.extend(is_progress.then(|| Notice::new(time, [("progress", revision)])));
        if error.as_name().is_some_and(|it| !it.is_empty()) {
            notices.push(Notice {
                error: Some(error),
                ..Notice::new(time, [])
            });
        }
        Ok(())
    })?;
    Ok(notices)
}

/// Numbers the notices of one watch, and gives them times that keep their order.
pub(super) fn of_watch(
    number: i64,
    request: Option<Notice>,
    responses: Vec<Notice>,
) -> Vec<Notice> {
    let time = responses.first().and_then(|it| it.time);
    let mut notices = Vec::from_iter(request.map(|it| Notice { time, ..it }));
    notices.extend(responses);
    let mut latest = Some(i64::MIN);
    for notice in &mut notices {
        latest = latest.zip(notice.time).map(|(latest, own)| latest.max(own));
        notice.time = latest;
        notice
            .entries
            .insert(0, (Value::keyword("watch"), number.into()));
    }
    notices
}

fn event(json: &mut Json<'_>) -> Parsed<Value> {
    let [
        mut kind,
        mut key,
        mut value,
        mut revision,
        mut created,
        mut previous,
    ] = [const { Value::Nil }; 6];
    json.members(|name, json| {
        match name {
            "Type" => kind = json.value()?,
            "Key" => key = json.value()?,
            "Value" => value = stored(json)?,
            "Revision" => revision = json.value()?,
            "IsCreate" => created = json.value()?,
            "PrevValue" if json.cursor.peek() == Some(b'{') => {
                previous = list(values(json, ["Value", "ModRevision", "Version"])?.into());
            }
            _ => return Ok(false),
        }
        Ok(true)
    })?;
    let kind = kind.as_name().unwrap_or_default();
    let action = match kind.strip_suffix("-operation").unwrap_or(kind) {
        "delete" => vec![Value::keyword("delete"), key],
        _ => vec![Value::keyword("put"), key, value],
    };
    Ok(Value::List(vec![
        revision,
        Value::List(action),
        created,
        previous,
    ]))
}
