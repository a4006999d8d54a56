//! Other plausible readings of a history. If one of them gives the opposite verdict, the file does
//! not decide, and the user must.

use std::fmt;

use crate::Value;
use crate::formats::hints::ErrorText;
use crate::formats::map::entry_for;
use crate::formats::{Map, Rival};

/// One option names at most this many results. Its reading then offers the next ones.
const NAMED_MAX: usize = 32;

/// An option that settles a question about a history.
#[derive(Debug, Clone, PartialEq)]
pub enum Choice {
    Map(Map),
    Independent(bool),
    NumbersInText(bool),
    Init(Value),
    Model(&'static str),
}

impl Choice {
    /// Whether it says how reads have ended, so that every read may have been refused.
    #[doc(hidden)]
    pub fn names_outcomes(&self) -> bool {
        matches!(self, Choice::Map(map) if map.names_outcomes())
    }

    /// Whether an undecided check with this option is reason enough to doubt a violation. Some
    /// checkers cannot decide a key whose initial value is also written, and final reads may fail,
    /// as may all updates that answer null.
    pub fn may_leave_open(&self) -> bool {
        match self {
            Choice::Init(_) => true,
            Choice::Map(map) => map.finals().is_some() || map.doubts_null(),
            Choice::Independent(_) | Choice::NumbersInText(_) | Choice::Model(_) => false,
        }
    }
}

impl fmt::Display for Choice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Choice::Map(map) => f.write_str(&map.option()),
            Choice::Independent(is_so) => write!(f, "--independent {is_so}"),
            Choice::NumbersInText(is_so) => write!(f, "--numbers-in-text {is_so}"),
            Choice::Init(value) => write!(f, "--init {value}"),
            Choice::Model(name) => write!(f, "--model {name}"),
        }
    }
}

#[derive(Debug, Clone, PartialEq)]
pub struct Alternative {
    /// The open question, to follow "the file does not say".
    pub question: String,
    /// The option that keeps the present reading.
    pub this: Choice,
    pub other: Choice,
    /// Whether the other reading can turn `valid` into a violation, rather than the reverse.
    pub is_stricter: bool,
}

impl Alternative {
    /// The reading in which these results are errors, unless `settled` says what they are.
    #[doc(hidden)]
    pub fn of_errors<'v>(
        results: impl IntoIterator<Item = &'v Value>,
        settled: &Map,
    ) -> Option<Alternative> {
        let is_open = |result: &&Value| settled.meaning("result", &entry_for(result)).is_none();
        let mut open: Vec<&Value> = Vec::new();
        for result in results.into_iter().filter(is_open) {
            if open.len() < NAMED_MAX && !open.contains(&result) {
                open.push(result);
            }
        }
        let mut question = format!(
            "whether the result {:.80} is an error",
            open.first()?.to_string()
        );
        if open
            .iter()
            .any(|result| ErrorText::of(result).absence().is_some())
        {
            question += " (use `absent` in place of `info` for a missing key)";
        }
        let [this, other] = ["value", "info"].map(|meaning| {
            let mut map = Map::default();
            for result in &open {
                map.add(&Map::of_word("result", &entry_for(result), meaning));
            }
            Choice::Map(map)
        });
        Some(Alternative::milder(question, this, other))
    }

    /// A reading in which a violation may be none.
    pub(super) fn milder(question: impl Into<String>, this: Choice, other: Choice) -> Alternative {
        Alternative {
            question: question.into(),
            this,
            other,
            is_stricter: false,
        }
    }

    /// A reading in which a valid history may have a violation.
    pub(super) fn stricter(
        question: impl Into<String>,
        this: Choice,
        other: Choice,
    ) -> Alternative {
        Alternative {
            is_stricter: true,
            ..Alternative::milder(question, this, other)
        }
    }

    /// A reading that can turn either verdict into the other.
    pub(super) fn both_ways(question: &str, this: Choice, other: Choice) -> [Alternative; 2] {
        [
            Alternative::milder(question, this.clone(), other.clone()),
            Alternative::stricter(question, this, other),
        ]
    }
}

impl From<Rival> for Alternative {
    fn from(rival: Rival) -> Alternative {
        Alternative {
            question: rival.question,
            this: Choice::Map(rival.this),
            other: Choice::Map(rival.other),
            is_stricter: rival.is_stricter,
        }
    }
}
