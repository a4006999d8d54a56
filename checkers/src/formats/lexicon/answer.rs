//! Answers that are named after their call, such as `PutOk` or `cas_failed`.

use super::{Meaning, Usage};

const ENDINGS: [(&str, Meaning); 13] = [
    ("ok", Meaning::Ok),
    ("done", Meaning::Ok),
    ("ack", Meaning::Ok),
    ("success", Meaning::Ok),
    ("result", Meaning::Ok),
    ("reply", Meaning::Ok),
    ("response", Meaning::Ok),
    ("fail", Meaning::Fail),
    ("failed", Meaning::Fail),
    ("err", Meaning::Info),
    ("error", Meaning::Info),
    ("timeout", Meaning::Info),
    ("notfound", Meaning::Absent),
];

pub(in crate::formats) struct Answer<'w> {
    pub function: &'w str,
    pub outcome: Meaning,
}

impl Answer<'_> {
    /// Also accepts a participle such as `Enqueued`, which elsewhere could be a value.
    pub fn of_variant(name: &str) -> Option<Answer<'_>> {
        let stems = [name.strip_suffix('d'), name.strip_suffix("ed")];
        let mut stems = stems.into_iter().flatten();
        let is_call =
            |stem: &&str| stem.starts_with(char::is_uppercase) && Usage::of(stem).is_some();
        Answer::of(name).or_else(|| {
            Some(Answer {
                function: stems.find(is_call)?,
                outcome: Meaning::Ok,
            })
        })
    }

    pub fn of(word: &str) -> Option<Answer<'_>> {
        ENDINGS.iter().find_map(|(ending, outcome)| {
            let (before, end) = word.split_at_checked(word.len().checked_sub(ending.len())?)?;
            if !end.eq_ignore_ascii_case(ending) {
                return None;
            }
            let function = before.trim_end_matches(['_', '-']);
            let is_apart = function.len() < before.len() || end.starts_with(char::is_uppercase);
            // `WOK` and `RACK` are words, although `w` and `r` are functions.
            let is_call = function.len() > 1 && Usage::of(function).is_some();
            (is_apart && is_call).then_some(Answer {
                function,
                outcome: *outcome,
            })
        })
    }
}
