//! One entry of a schedule, and its text.

use std::fmt;
use std::iter::Peekable;
use std::time::Duration;
use std::vec;

use crate::faults::places;
use crate::faults::request::Request;
use crate::faults::trigger::{Event, START_UP, Trigger};
use crate::text::duration;
use crate::text::names::same;
use crate::topology::Topology;
use crate::topology::node::NodeId;

const DEFAULT_DURATION: Duration = Duration::from_secs(3);

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    pub request: Request,
    /// The first start time, relative to the start of the load.
    pub at: Duration,
    /// The time between starts; `None` for a single fault.
    pub every: Option<Duration>,
    /// How long the fault lasts, or how long its trigger is armed.
    pub lasts: Duration,
    pub when: Option<Trigger>,
}

/// What follows the fault in an entry.
#[derive(Default)]
struct Clauses {
    at: Option<Duration>,
    every: Option<Duration>,
    lasts: Option<Duration>,
    event: Option<Event>,
    of: Option<Vec<NodeId>>,
    nth: Option<u32>,
    hold: Option<Duration>,
    within: Option<Duration>,
    at_start_up: bool,
}

type Words<'a> = Peekable<vec::IntoIter<&'a str>>;

/// Splits at the separators that are not in quotes. Leaves out empty pieces.
pub fn split(text: &str, is_separator: fn(char) -> bool) -> Result<Vec<&str>, String> {
    let (mut pieces, mut start, mut quote) = (Vec::new(), 0, None);
    for (at, c) in text.char_indices() {
        match quote {
            Some(open) if c == open => quote = None,
            None if c == '\'' || c == '"' => quote = Some(c),
            None if is_separator(c) => {
                pieces.push(text[start..at].trim());
                start = at + c.len_utf8();
            }
            _ => {}
        }
    }
    pieces.push(text[start..].trim());
    pieces.retain(|piece| !piece.is_empty());
    quote.map_or(Ok(pieces), |open| {
        Err(format!("the {open} in {text:?} is never closed"))
    })
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.request)?;
        self.when.iter().try_for_each(|it| write!(f, " {it}"))?;
        let is_in_load = !self.is_at_start_up();
        let has_window =
            is_in_load && self.when.is_some() && self.lasts != self.every.unwrap_or(Duration::MAX);
        let triggered = self
            .when
            .as_ref()
            .map(|it| Duration::from_millis(it.for_ms));
        let clauses = [
            ("at", is_in_load.then_some(self.at)),
            ("every", self.every),
            ("within", has_window.then_some(self.lasts)),
            ("for", triggered.or(Some(self.lasts))),
        ];
        for (word, time) in clauses {
            if let Some(time) = time {
                write!(f, " {word} {}", duration::exact(time))?;
            }
        }
        Ok(())
    }
}

impl Entry {
    /// One fault of the request's usual duration, as the load starts.
    pub fn new(request: Request) -> Entry {
        Entry {
            lasts: request.duration.unwrap_or(DEFAULT_DURATION),
            request,
            at: Duration::ZERO,
            every: None,
            when: None,
        }
    }

    /// One fault whose trigger stays armed until the load ends, or throughout the start-up.
    pub fn triggered(request: Request, trigger: Trigger) -> Entry {
        Entry {
            lasts: if trigger.at_start_up { Duration::ZERO } else { Duration::MAX },
            when: Some(trigger),
            ..Entry::new(request)
        }
    }

    #[must_use]
    pub fn at_ms(mut self, ms: u64) -> Entry {
        self.at = Duration::from_millis(ms);
        self
    }

    #[must_use]
    pub fn every_ms(mut self, ms: u64) -> Entry {
        self.every = Some(Duration::from_millis(ms));
        self
    }

    /// Sets how long the fault lasts, with or without a trigger.
    #[must_use]
    pub fn for_ms(mut self, ms: u64) -> Entry {
        match &mut self.when {
            Some(trigger) => trigger.for_ms = ms,
            None => self.lasts = Duration::from_millis(ms),
        }
        self
    }

    /// Sets how long the trigger is armed.
    #[must_use]
    pub fn within_ms(mut self, ms: u64) -> Entry {
        debug_assert!(self.when.is_some());
        self.lasts = Duration::from_millis(ms);
        self
    }

    pub fn is_at_start_up(&self) -> bool {
        self.when.as_ref().is_some_and(|it| it.at_start_up)
    }

    /// Parses an entry whose start and duration the caller is going to set.
    pub fn parse_untimed(
        text: &str,
        custom: &[Request],
        topology: &Topology,
    ) -> Result<Entry, String> {
        let (_, clauses) = Clauses::of(text, topology)?;
        if clauses.at.or(clauses.lasts).is_some() || clauses.at_start_up {
            return Err(format!(
                "{text:?} cannot set its own times; remove `at` and `for`"
            ));
        }
        Entry::parse(text, custom, topology)
    }

    /// Parses an entry that begins at once. Without `for`, it lasts the `longest` time.
    pub(crate) fn parse_on_demand(
        text: &str,
        custom: &[Request],
        topology: &Topology,
        longest: Duration,
    ) -> Result<Entry, String> {
        if split(text, |c| c == ';')?.len() != 1 {
            return Err(format!(
                "expected one fault, such as `kill:leader`, not {text:?}"
            ));
        }
        let (request, mut clauses) = Clauses::of(text, topology)?;
        if clauses.at.or(clauses.every).is_some() || clauses.at_start_up {
            return Err(format!("{text:?} begins at once; remove `at` and `every`"));
        }
        clauses.lasts.get_or_insert(longest);
        Entry::of(
            Request::parse_in(&request, custom, topology)?,
            &clauses,
            text,
        )
    }

    pub fn parse(text: &str, custom: &[Request], topology: &Topology) -> Result<Entry, String> {
        let (request, clauses) = Clauses::of(text, topology)?;
        Entry::of(
            Request::parse_in(&request, custom, topology)?,
            &clauses,
            text,
        )
    }

    fn of(request: Request, clauses: &Clauses, text: &str) -> Result<Entry, String> {
        let lasts = clauses
            .lasts
            .or(request.duration)
            .unwrap_or(DEFAULT_DURATION);
        let when = clauses
            .trigger(lasts)
            .map_err(|problem| format!("{text:?}: {problem}"))?;
        Ok(Entry {
            at: clauses.at.or(clauses.every).unwrap_or_default(),
            every: clauses.every,
            lasts: match &when {
                None => lasts,
                Some(trigger) if trigger.at_start_up => Duration::ZERO,
                Some(_) => clauses.within.or(clauses.every).unwrap_or(Duration::MAX),
            },
            request,
            when,
        })
    }
}

impl Clauses {
    /// Splits an entry into its fault, in `--nemesis` syntax, and the rest.
    fn of(text: &str, topology: &Topology) -> Result<(String, Clauses), String> {
        let words = split(text, |c| c == ',' || c.is_whitespace())?;
        let mut words = words.into_iter().peekable();
        let mut request = words.next().unwrap_or_default().to_owned();
        if words.next_if(|word| same(word, "on")).is_some() {
            let whom = words
                .next()
                .ok_or_else(|| format!("{text:?} needs nodes after `on`"))?;
            request += &format!(":{whom}");
        }
        let mut clauses = Clauses::default();
        while let Some(word) = words.next() {
            if !clauses.read(word, &mut words, text, topology)? {
                return Err(format!(
                    "{text:?} sets its start, period, duration or event twice"
                ));
            }
        }
        Ok((request, clauses))
    }

    /// Reads the clause that begins with `word`. Returns false if it repeats an earlier one.
    fn read(
        &mut self,
        word: &str,
        words: &mut Words<'_>,
        text: &str,
        topology: &Topology,
    ) -> Result<bool, String> {
        let needs = |what: &str| format!("{text:?} needs {what} after `{word}`");
        let (place, time) = match &*word.to_lowercase() {
            "when" => {
                let side = words.next_if(|word| same(word, "before") || same(word, "after"));
                let event = words
                    .next()
                    .ok_or_else(|| needs("an event, such as sync:*.wal,"))?;
                let event = Vec::from_iter(side.into_iter().chain([event])).join(" ");
                return Ok(self.event.replace(event.parse()?).is_none());
            }
            "of" => {
                let nodes = places::nodes(words.next().unwrap_or_default(), topology);
                return Ok(self
                    .of
                    .replace(nodes.or(Err(needs("nodes, such as n1+n3,")))?)
                    .is_none());
            }
            count if count.starts_with('#') => {
                let invalid = format!("invalid count {word:?} in {text:?}; expected one like #30");
                return Ok(self
                    .nth
                    .replace(count[1..].parse().or(Err(invalid))?)
                    .is_none());
            }
            "at" if words.next_if(|word| same(word, START_UP)).is_some() => {
                return Ok(!std::mem::replace(&mut self.at_start_up, true));
            }
            "at" | "after" => (&mut self.at, words.next()),
            "every" => (&mut self.every, words.next()),
            "for" => (&mut self.lasts, words.next()),
            "hold" => (&mut self.hold, words.next()),
            "within" => (&mut self.within, words.next()),
            _ => (&mut self.lasts, Some(word)),
        };
        let mut time = time.ok_or_else(|| needs("a time"))?.to_owned();
        // Allow a space before the unit.
        let with = |unit: &str| format!("{time}{unit}");
        let is_bare = time.parse::<f64>().is_ok();
        if let Some(unit) = words.next_if(|word| is_bare && duration::parse(&with(word)).is_ok()) {
            time = with(unit);
        }
        let time = duration::parse(&time).map_err(|error| {
            format!(
                "invalid time {time:?} in {text:?} ({error}); expected `at`, `for` or `every` \
                 followed by a time"
            )
        })?;
        Ok(place.replace(time).is_none())
    }

    fn trigger(&self, lasts: Duration) -> Result<Option<Trigger>, &'static str> {
        let Some(event) = self.event.clone() else {
            let is_set = self.of.is_some() || self.nth.is_some() || self.at_start_up;
            return match is_set || self.hold.or(self.within).is_some() {
                true => Err("each of `of`, `#`, `hold`, `within` and `at start-up` needs `when`"),
                false => Ok(None),
            };
        };
        if self.at_start_up && self.at.or(self.every).or(self.within).is_some() {
            return Err("a trigger at start-up has no other times; remove `at`, `every`, `within`");
        }
        let millis = |time: Duration| time.as_millis().try_into().unwrap_or(u64::MAX);
        Ok(Some(Trigger {
            event,
            of: self.of.clone().unwrap_or_default(),
            nth: self.nth.unwrap_or(1),
            hold_ms: self.hold.map_or(0, millis),
            for_ms: millis(lasts),
            at_start_up: self.at_start_up,
            optional: false,
        }))
    }
}
