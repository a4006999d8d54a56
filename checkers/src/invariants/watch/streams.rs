//! Joins the results of many calls into streams of events.
//!
//! The bare events of one key that one process returns form a stream. A *named* stream belongs to
//! no process: any call may return a part of it, and the part says where it belongs.

use std::collections::BTreeMap;

use crate::check::OpError;
use crate::check::words::Moment;
use crate::history::intern::{Interner, ValueId};
use crate::{Op, Value};

const EVENTS: &str = "a list of events [revision value], or of parts of streams such as \
                      {:stream 1, :from 5, :offset 0, :events [[5 value]]}";

/// A change, as reported by an update or a watch. The value of a delete is nil.
#[derive(Debug, Clone, Copy)]
pub(super) struct Event {
    pub revision: i64,
    pub value: ValueId,
    pub at: Moment,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Watcher {
    Process(i64),
    /// A watch that the store has accepted from the revision `from` on.
    Named {
        name: ValueId,
        from: i64,
    },
}

/// Events that one watcher received in a row.
#[derive(Debug)]
pub(super) struct Stream {
    pub key: ValueId,
    pub watcher: Watcher,
    /// The revision from which events are owed, if the stream's beginning is known.
    pub owed_from: Option<i64>,
    pub events: Vec<Event>,
}

/// Events, and how many their watcher had received before them.
#[derive(Debug)]
struct Part {
    offset: usize,
    events: Vec<Event>,
}

#[derive(Default)]
pub(super) struct Streams {
    parts: BTreeMap<(ValueId, Watcher), Vec<Part>>,
}

impl Streams {
    /// Takes the result of a call. `values` interns the values of events and the names of streams.
    pub fn take(
        &mut self,
        op: &Op,
        (key, process): (ValueId, i64),
        values: &mut Interner,
    ) -> Result<(), OpError> {
        let wrong = |found: &Value| OpError::new(op, format!("a watch saw {found}"), EVENTS);
        let items = match &op.value {
            Value::Nil => &[],
            items => items.as_items().ok_or_else(|| wrong(items))?,
        };
        let mut bare = Vec::new();
        for item in items {
            if let Some(event) = event(op, item, values) {
                bare.push(event);
                continue;
            }
            let (watcher, part) = part(op, item, values).ok_or_else(|| wrong(item))?;
            self.parts.entry((key, watcher)).or_default().push(part);
        }
        if !bare.is_empty() {
            let parts = self.parts.entry((key, Watcher::Process(process)));
            let parts = parts.or_default();
            parts.push(Part {
                offset: parts.last().map_or(0, Part::end),
                events: bare,
            });
        }
        Ok(())
    }

    /// Concurrent calls may be recorded in any order, so parts are sorted by their offsets. Where a
    /// part is missing from the history, a new stream begins.
    pub fn joined(self) -> Vec<Stream> {
        let mut streams: Vec<Stream> = Vec::new();
        for ((key, watcher), mut parts) in self.parts {
            parts.sort_by_key(|part| (part.offset, part.events.len()));
            let mut end = None;
            for part in parts {
                let goes_on = end.replace(part.end()) == Some(part.offset);
                match streams.last_mut().filter(|_| goes_on) {
                    Some(stream) => stream.events.extend(part.events),
                    None => streams.push(Stream {
                        key,
                        watcher,
                        owed_from: watcher.from().filter(|_| part.offset == 0),
                        events: part.events,
                    }),
                }
            }
        }
        streams
    }
}

impl Watcher {
    pub fn from(self) -> Option<i64> {
        match self {
            Watcher::Process(_) => None,
            Watcher::Named { from, .. } => Some(from),
        }
    }
}

impl Part {
    fn end(&self) -> usize {
        self.offset.saturating_add(self.events.len())
    }
}

fn event(op: &Op, item: &Value, values: &mut Interner) -> Option<Event> {
    let [revision, value] = item.as_items()? else {
        return None;
    };
    Some(Event {
        revision: revision.as_int()?,
        value: values.intern(value),
        at: Moment::of(op),
    })
}

fn part(op: &Op, item: &Value, values: &mut Interner) -> Option<(Watcher, Part)> {
    let watcher = Watcher::Named {
        name: values.intern(item.get("stream")?),
        from: item.get("from")?.as_int()?,
    };
    let events = item.get("events")?.as_items()?.iter();
    let part = Part {
        offset: item.get("offset")?.as_int()?.try_into().ok()?,
        events: (events.map(|item| event(op, item, values))).collect::<Option<_>>()?,
    };
    Some((watcher, part))
}
