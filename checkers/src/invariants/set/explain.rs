//! Builds the findings for one set. Each finding shows one element as an example.

use serde_json::{Value as Json, json};

use super::elements::{Fate, OneSet, ReadOf, Verdicts};
use super::losses::Losses;
use crate::Value;
use crate::check::report::{Finding, Report};
use crate::check::words;
use crate::history::events::Timeline;

pub(super) const ELEMENTS_LISTED_MAX: usize = 20;

pub(super) struct Explainer<'a> {
    pub set: &'a OneSet,
    pub key: &'a Value,
    pub verdicts: &'a Verdicts,
    pub timeline: &'a Timeline,
}

impl Explainer<'_> {
    pub fn explain(&self, report: &mut Report) {
        let unexpected = |element| match self.set.refusal(element) {
            Some(refusal) => ("Dirty read", format!(", though its add {refusal}")),
            None => (
                "Value never written",
                ", but no client had added it".to_owned(),
            ),
        };
        let duplicated = |_| ("Duplicate element", " more than once".to_owned());
        let findings = [
            self.lost(&self.verdicts.lost),
            self.left_out(&self.verdicts.left_out),
            self.stale(&self.verdicts.stale),
            self.shown("unexpected", &self.verdicts.unexpected, unexpected),
            self.shown("duplicated", &self.verdicts.duplicated, duplicated),
        ];
        report.findings.extend(findings.into_iter().flatten());
    }

    /// Why the set has no verdict, if an element may be either lost or late.
    pub fn doubt(&self) -> Option<String> {
        let example = self.verdicts.undecided.first()?;
        Some(format!(
            "{}the read that began {} lacks element {}, but a later read got no answer, so the \
             element may only be late; repeat the last read of each node until it is answered",
            self.subject(),
            example.missed.begin.event,
            self.set.element(example.element)
        ))
    }

    fn lost(&self, fates: &[Fate]) -> Option<Finding> {
        // Prefer an element acknowledged by the leader, as no other node has forwarded its add.
        let rank = |fate: &&Fate| {
            (
                !fate.by_leader,
                !fate.acknowledged,
                fate.missed.begin.position,
            )
        };
        let example = fates.iter().min_by_key(rank)?;
        let element = self.set.element(example.element);
        let (verb, note) = if example.acknowledged {
            ("acknowledged", "acknowledged, then lost")
        } else {
            ("returned", "shown, then lost")
        };
        let summary = format!(
            "{}the store {verb} element {element} and then lost it. Every read that began {} or \
             later lacks the element",
            self.subject(),
            example.missed.begin.event
        );
        let adds = self
            .set
            .adds
            .iter()
            .filter(|add| add.element == example.element);
        let acknowledged = adds.filter_map(|add| Some(add.end?.event.index)).min();
        let promise = acknowledged.unwrap_or(example.known.event.index);
        let mut finding = self.absent("lost", summary, example, fates);
        if !finding.ops.contains(&promise) {
            finding.ops.insert(0, promise);
        }
        let finding = finding
            .with_title("Lost write")
            .with_note(promise, None, note)
            .with_proof(&Losses::of(fates, self.timeline).sentences(self.set));
        Some(finding)
    }

    fn left_out(&self, fates: &[Fate]) -> Option<Finding> {
        let rank = |fate: &&Fate| (!fate.acknowledged, fate.known.position);
        let example = fates.iter().min_by_key(rank)?;
        let verb = if example.acknowledged { "acknowledged" } else { "returned" };
        let summary = format!(
            "{}the store {verb} element {}, and another replica has it, but the final read \
             that began {} lacks it",
            self.subject(),
            self.set.element(example.element),
            example.missed.begin.event
        );
        let finding = self.absent("lost", summary, example, fates);
        Some(finding.with_title("Lost write"))
    }

    fn stale(&self, fates: &[Fate]) -> Option<Finding> {
        let rank = |it: &&Fate| (self.set.left_behind(it).is_none(), it.missed.begin.position);
        let example = fates.iter().min_by_key(rank)?;
        let (missed, ending) = match self.set.left_behind(example) {
            None => (example.missed, "The element appeared later"),
            Some(last) => (
                last,
                "Others saw it later, but this was the reader's last read",
            ),
        };
        let example = &Fate { missed, ..*example };
        let how = if example.acknowledged { "acknowledged" } else { "seen by another read" };
        let summary = format!(
            "{}a read missed element {}, which was {how} {} this read began. {ending}",
            self.subject(),
            self.set.element(example.element),
            words::before(example.known.event.time, example.missed.begin.event.time)
        );
        let mut finding = self.absent("stale", summary, example, fates);
        let late = |fate: &Fate| Some(fate.missed.begin.event.time? - fate.known.event.time?);
        if let Some(most) = fates.iter().filter_map(late).max() {
            if fates.len() > 1 {
                finding.summary += &format!(", by up to {}", words::duration(most));
            }
            finding.add("late_ns", Some(most.into()));
        }
        Some(finding.with_title("Stale read"))
    }

    /// The parts that findings about lost and stale elements have in common.
    fn absent(
        &self,
        anomaly: &'static str,
        summary: String,
        example: &Fate,
        fates: &[Fate],
    ) -> Finding {
        let (element, missed) = (self.set.element(example.element), example.missed);
        let details = json!({
            "element": words::json(element),
            "missing_read": missed.end.event.index,
            "known_ns": example.known.event.time,
            "missing_read_ns": missed.begin.event.time,
            "last_seen_ns": example.seen.and_then(|read| read.begin.event.time),
        });
        let seen = example.seen.map(|read| read.begin.event.index);
        let events = [example.known, missed.begin, missed.end].map(|moment| moment.event.index);
        let ops = events.into_iter().chain(seen).collect();
        let elements: Vec<u32> = fates.iter().map(|fate| fate.element).collect();
        let time = missed.end.event.time;
        let mut finding = self.finding(anomaly, summary, ops, time, (&elements, details));
        let losses = Losses::of(fates, self.timeline);
        finding.add(
            "by_fault",
            (!losses.is_empty()).then(|| losses.json(self.set)),
        );
        if let Some(read) = seen {
            finding = finding.with_note(read, None, &format!("contains {element}"));
        }
        let wrong = missed.end.event.index;
        finding
            .with_wrong([wrong])
            .with_note(wrong, None, &format!("lacks {element}"))
    }

    fn shown(
        &self,
        anomaly: &'static str,
        shown: &[(u32, ReadOf)],
        how: impl Fn(u32) -> (&'static str, String),
    ) -> Option<Finding> {
        let (element, read) = shown.iter().min_by_key(|(_, read)| read.end.position)?;
        let (title, how) = how(*element);
        let summary = format!(
            "{}a read returned element {}{how}",
            self.subject(),
            self.set.element(*element)
        );
        let refusal = self.set.refusal(*element).map(|refusal| refusal.end.index);
        let ops = [read.begin.event.index, read.end.event.index];
        let add = self
            .set
            .adds
            .iter()
            .find(|it| anomaly == "duplicated" && it.element == *element);
        let added = add.map(|it| it.begin.event.index);
        let ops = ops.into_iter().chain(refusal).chain(added).collect();
        let elements: Vec<u32> = shown.iter().map(|(element, _)| *element).collect();
        let end = read.end.event;
        let finding = self.finding(anomaly, summary, ops, end.time, (&elements, json!({})));
        let times = if anomaly == "duplicated" { &how } else { "" };
        let note = format!("contains {}{times}", self.set.element(*element));
        let finding = finding.with_note(end.index, None, &note);
        Some(finding.with_title(title).with_wrong([end.index]))
    }

    fn finding(
        &self,
        anomaly: &'static str,
        mut summary: String,
        ops: Vec<u64>,
        time: Option<i64>,
        (elements, mut details): (&[u32], Json),
    ) -> Finding {
        if elements.len() > 1 {
            summary += &format!(". In all, {} elements were {anomaly}", elements.len());
        }
        let listed = elements.iter().take(ELEMENTS_LISTED_MAX);
        let listed: Vec<Json> = listed.map(|e| words::json(self.set.element(*e))).collect();
        details["elements"] = listed.into();
        details["count"] = elements.len().into();
        details["key"] = words::json(self.key);
        Finding {
            anomaly,
            summary,
            ops,
            time,
            details,
        }
    }

    pub fn subject(&self) -> String {
        match self.key {
            Value::Nil => String::new(),
            key => format!("for key {key}, "),
        }
    }
}
