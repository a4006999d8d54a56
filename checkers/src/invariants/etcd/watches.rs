//! Holds each watch to etcd's guarantees. It gets the changes of its keys in order, each once, a
//! revision at a time and without gaps. A progress notice says that all changes up to it have come.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::json;

use super::compactions::{Loss, is_compacted};
use super::replay::Made;
use super::request::Change;
use super::store::StoredKey;
use super::{Call, Found};
use crate::check::report::Finding;
use crate::check::words::Moment;
use crate::history::intern::{Interner, ValueId};
use crate::history::value::Text;
use crate::{Op, Value};

#[derive(Default)]
pub(super) struct Watches {
    all: BTreeMap<i64, Watch>,
    /// Older reports lack the field, and newer ones leave it out where it is false.
    tell_creations: bool,
}

#[derive(Default)]
struct Watch {
    request: Option<Request>,
    notices: Vec<Notice>,
    /// The response which said that its revisions had been compacted.
    cancellation: Option<Notice>,
}

struct Request {
    key: Text,
    is_prefix: bool,
    /// 0 for whatever comes next.
    from: i64,
    wants_previous: bool,
}

struct Notice {
    at: Moment,
    /// In the event order.
    position: u32,
    revision: i64,
    /// The store's revision according to the response, if the report has it.
    current: Option<i64>,
    /// `None` for a progress notice.
    event: Option<Event>,
}

struct Event {
    change: Change,
    is_creation: bool,
    previous: Option<Previous>,
}

#[derive(Clone, Copy)]
struct Previous {
    value: ValueId,
    revision: i64,
    /// 0 if the report lacks it.
    version: i64,
}

/// What the store has certainly done.
pub(super) struct Facts<'a> {
    pub calls: &'a [Call],
    /// No later revision exists.
    pub last: i64,
    pub watched: &'a BTreeMap<i64, Vec<Change>>,
    pub made: &'a BTreeMap<i64, Made>,
    pub values: &'a Interner,
}

impl Request {
    fn covers(&self, change: &Change) -> bool {
        if self.is_prefix {
            change.key.starts_with(&*self.key)
        } else {
            change.key == self.key
        }
    }
}

impl Previous {
    fn of(value: &Value, values: &mut Interner) -> Option<Previous> {
        let [value, revision, version] = value.as_items()? else {
            return None;
        };
        Some(Previous {
            value: values.intern(value),
            revision: revision.as_int().unwrap_or(0),
            version: version.as_int().unwrap_or(0),
        })
    }

    fn is(self, held: &StoredKey) -> bool {
        (self.value, self.revision) == (held.value, held.revision)
            && [0, held.version].contains(&self.version)
    }
}

impl Watches {
    /// Takes an event of the process `watch`.
    pub fn take(&mut self, op: &Op, position: u32, values: &mut Interner) {
        let int = |name| op.value.get(name).and_then(Value::as_int);
        let Some(number) = int("watch") else {
            return;
        };
        let watch = self.all.entry(number).or_default();
        let notice = |revision, event| Notice {
            at: Moment::of(op),
            position,
            revision,
            current: int("revision").or(int("progress")).filter(|it| *it > 0),
            event,
        };
        if is_compacted(op) {
            watch.cancellation = Some(notice(0, None));
        }
        if let Some(key) = op.value.get("key") {
            watch.request = Some(Request {
                key: key.as_name().unwrap_or_default().into(),
                is_prefix: op.value.get("prefix") == Some(&Value::Bool(true)),
                from: int("from").unwrap_or(0),
                wants_previous: op.value.get("previous") == Some(&Value::Bool(true)),
            });
        }
        let events = op.value.get("events").and_then(Value::as_items);
        for event in events.unwrap_or_default() {
            if let Some([Value::Int(revision), action, created, previous]) = event.as_items()
                && let Some(change) = Change::of(action, values)
            {
                self.tell_creations |= !created.is_nil();
                let event = Some(Event {
                    change,
                    is_creation: *created == Value::Bool(true),
                    previous: Previous::of(previous, values),
                });
                watch.notices.push(notice(*revision, event));
            }
        }
        watch
            .notices
            .extend(int("progress").map(|it| notice(it, None)));
    }

    pub fn count(&self) -> usize {
        self.all.len()
    }

    /// Returns what only a compaction can explain.
    pub fn judge(&self, facts: &Facts<'_>, found: &mut Found) -> Vec<Loss> {
        let writers = facts.calls.iter().filter_map(|call| match call.rank()? {
            (revision, false) => Some((revision, call)),
            _ => None,
        });
        let writers = BTreeMap::from_iter(writers);
        let mut losses = Vec::new();
        for (&number, watch) in &self.all {
            let mut judge = Judge {
                number,
                watch,
                facts,
                found,
            };
            judge.order();
            judge.contents(self.tell_creations);
            judge.gaps();
            judge.revisions(&writers);
            losses.extend(judge.losses());
        }
        losses
    }
}

struct Judge<'a> {
    number: i64,
    watch: &'a Watch,
    facts: &'a Facts<'a>,
    found: &'a mut Found,
}

impl<'a> Judge<'a> {
    fn describe(&self, notice: &Notice) -> String {
        let revision = notice.revision;
        match &notice.event {
            Some(it) => format!(
                "{} at revision {revision}",
                it.change.describe(self.facts.values)
            ),
            None => format!("a progress notice for revision {revision}"),
        }
    }

    fn name(&self) -> String {
        let asked = self.watch.request.as_ref().map(|it| {
            let prefix = if it.is_prefix { "the prefix " } else { "" };
            let from =
                if it.from > 0 { format!(" from revision {}", it.from) } else { String::new() };
            format!(" of {prefix}{:?}{from}", &*it.key)
        });
        format!("a watch{}", asked.unwrap_or_default())
    }

    fn add(&mut self, anomaly: &'static str, title: &str, notices: &[&Notice], why: &str) {
        let own = notices[notices.len() - 1];
        let summary = format!("{} got {}{why}", self.name(), self.describe(own));
        let mut moments = Vec::from_iter(notices.iter().map(|it| it.at));
        moments.dedup();
        let details = json!({ "watch": self.number, "revision": own.revision });
        self.found.add(anomaly, || {
            Finding::new(anomaly, summary, &moments, details).with_title(title)
        });
    }

    fn events(&self) -> impl Iterator<Item = (&'a Notice, &'a Event)> + use<'a> {
        let notices = self.watch.notices.iter();
        notices.filter_map(|it| Some((it, it.event.as_ref()?)))
    }

    fn order(&mut self) {
        let mut seen = BTreeMap::new();
        let mut latest: Option<&Notice> = None;
        for notice in &self.watch.notices {
            let key = notice
                .event
                .as_ref()
                .map(|it| (notice.revision, &it.change.key));
            if let Some(first) = key.and_then(|it| seen.insert(it, notice)) {
                self.add(
                    "duplicate-event",
                    "Duplicate event",
                    &[first, notice],
                    " twice",
                );
                continue;
            }
            let is_same_revision = |it: &Notice| it.revision == notice.revision && key.is_some();
            match latest {
                Some(it)
                    if it.revision > notice.revision
                        || is_same_revision(it) && it.event.is_none() =>
                {
                    let why = format!(" after {}", self.describe(it));
                    self.add("out-of-order", "Events out of order", &[it, notice], &why);
                    continue;
                }
                Some(it) if is_same_revision(it) && it.at != notice.at => {
                    let why = ", though an earlier response had another change of that revision";
                    self.add("fractured-reads", "Split revision", &[it, notice], why);
                }
                _ => {}
            }
            latest = Some(notice);
        }
    }

    fn contents(&mut self, tell_creations: bool) {
        for (notice, event) in self.events() {
            let request = self.watch.request.as_ref();
            if request.is_some_and(|it| !it.covers(&event.change)) {
                let why = ", which is not one of its keys";
                self.add("thin-air-event", "Unwatched key", &[notice], why);
            } else if request.is_some_and(|it| notice.revision < it.from) {
                let why = ", which is before its start";
                self.add("out-of-order", "Events out of order", &[notice], why);
            }
            let made = self.facts.made.get(&notice.revision);
            let Some(before) = made.and_then(|it| it.before.get(&event.change.key)) else {
                continue;
            };
            let why = if tell_creations && event.is_creation != before.is_none() {
                match before {
                    Some(_) => ", and was told that this created the key, which existed",
                    None => ", and was not told that this created the key",
                }
            } else if event
                .previous
                .is_some_and(|it| !before.as_ref().is_some_and(|held| it.is(held)))
            {
                ", with a previous value or revision that the key did not have"
            } else {
                continue;
            };
            self.add("conflicting-event", "Conflicting events", &[notice], why);
        }
    }

    /// A response names a revision that includes its events, and that the store has reached.
    /// `writers` are the requests that made revisions, according to their answers.
    fn revisions(&mut self, writers: &BTreeMap<i64, &Call>) {
        for response in self.watch.notices.chunk_by(|a, b| a.position == b.position) {
            let notice = &response[response.len() - 1];
            let Some(current) = notice.current else {
                continue;
            };
            let place = match notice.event {
                Some(_) => format!(" in a response for revision {current}"),
                None => String::new(),
            };
            // The replay reports an event that precedes its own request.
            let is_news = |made: &i64| notice.event.is_none() || *made > notice.revision;
            let writer = writers
                .range(..=current)
                .next_back()
                .filter(|it| is_news(it.0));
            if current < notice.revision {
                self.add("old-revision", "Stale revision", &[notice], &place);
            } else if current > self.facts.last
                || writer.is_some_and(|(_, call)| call.began > notice.position)
            {
                let why = format!("{place}, which the store cannot have reached by then");
                self.add("future-read", "Read from the future", &[notice], &why);
            }
        }
    }

    fn losses(&self) -> Vec<Loss> {
        let Some(request) = &self.watch.request else {
            return Vec::new();
        };
        let loss = |notice: &Notice, revision, what: String| Loss {
            what: format!("{} {what}", self.name()),
            revision,
            at: notice.at,
            position: notice.position,
        };
        let lacks_previous = |(notice, event): &(&Notice, &Event)| {
            let made = self.facts.made.get(&notice.revision);
            let before = made.and_then(|it| it.before.get(&event.change.key));
            request.wants_previous && event.previous.is_none() && matches!(before, Some(Some(_)))
        };
        let bare = self.events().filter(lacks_previous).map(|(it, _)| {
            let what = format!("got {} without the previous value", self.describe(it));
            loss(it, it.revision - 1, what)
        });
        let cancelled = self.watch.cancellation.iter().map(|it| {
            let what = "was told that its revision had been compacted";
            loss(it, request.from, what.to_owned())
        });
        bare.chain(cancelled).collect()
    }

    /// A watch may end at any time, so it is owed only what lies before its last notice.
    fn gaps(&mut self) {
        let notices = &self.watch.notices;
        let Some((request, first)) = self.watch.request.as_ref().zip(notices.first()) else {
            return;
        };
        let from = match request.from {
            from @ 1.. => from,
            _ => first
                .revision
                .saturating_add(i64::from(first.event.is_none())),
        };
        let last = notices.iter().map(|it| it.revision).max().unwrap_or(0);
        if from > last {
            return;
        }
        let seen = BTreeSet::from_iter(
            self.events()
                .map(|(it, event)| (it.revision, &event.change.key)),
        );
        let watched = self.facts.watched.range(from..=last);
        let answered = self
            .facts
            .made
            .range(from..=last)
            .map(|(at, it)| (at, &it.answered));
        let owed = watched
            .chain(answered)
            .flat_map(|(at, all)| all.iter().map(|it| (*at, it)));
        let missed = owed.filter(|(at, it)| request.covers(it) && !seen.contains(&(*at, &it.key)));
        if let Some((revision, change)) = missed.min()
            && let Some(next) = notices.iter().find(|it| it.revision >= revision)
        {
            let change = change.describe(self.facts.values);
            let why = format!(", but never {change} at revision {revision}");
            self.add("lost-event", "Lost event", &[next], &why);
        }
    }
}
