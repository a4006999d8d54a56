//! Other readings of a file, each as the entries of a map.

use super::{ANY, FALSE, Map, Ties, Word};
use crate::formats::hints::is_message;
use crate::formats::lexicon::{Meaning, Role, Usage, is_trouble};
use crate::history::Value;

/// Ends a question whose other reading gives some calls an unknown outcome.
pub(crate) const IF_NO_EFFECT: &str =
    " (use `fail` in place of `info` if such a call had no effect)";

/// Another plausible reading of a file, which could give another verdict.
#[derive(Debug, Clone, PartialEq)]
pub struct Rival {
    /// The open question, to follow "the file does not say".
    pub question: String,
    /// The entries that keep the present reading.
    pub this: Map,
    pub other: Map,
    /// Whether the other reading can turn `valid` into a violation, rather than the reverse.
    pub is_stricter: bool,
}

impl Map {
    /// Says that the reading only checks the verdict of another one. An unclear field is then no
    /// reason to refuse the file.
    #[doc(hidden)]
    pub fn as_rival() -> Map {
        Map {
            is_rival: true,
            ..Map::default()
        }
    }

    /// The entries by which a field is a status, and only one of its words is no plain success.
    pub(in crate::formats) fn of_successes_but(path: &str, word: &str, meaning: &str) -> Map {
        let mut map = Map::of_field(Role::Status, path);
        map.add(&Map::of_word(path, word, meaning));
        for other in ["", ANY].into_iter().filter(|other| *other != word) {
            map.add(&Map::of_word(path, other, Meaning::Ok.name()));
        }
        map
    }

    pub(crate) fn names_outcomes(&self) -> bool {
        let is_of_reads = |entry: &Word| {
            let is_error = is_trouble(&entry.word) || is_message(&Value::str(&entry.word));
            Usage::of(&entry.field) == Some(Usage::Reads) || entry.field == "result" && is_error
        };
        self.names(Role::Status) || self.names(Role::Error) || self.words.iter().any(is_of_reads)
    }

    /// Whether calls that answer null have unknown outcomes.
    pub(crate) fn doubts_null(&self) -> bool {
        let is_doubt =
            |entry: &Word| entry.word.is_empty() && entry.meaning == Meaning::Info.name();
        self.words.iter().any(is_doubt)
    }

    /// The entry for the calls of `f` that lack a status.
    pub(in crate::formats) fn of_missing_status(f: &str, path: &str, outcome: Meaning) -> Map {
        Map::of_word(&format!("{f}/{path}"), "", outcome.name())
    }

    /// The outcome that such an entry gives.
    pub(in crate::formats) fn without_status(&self, f: &str, path: &str) -> Option<Meaning> {
        let has_scopes = self.words.iter().any(|entry| entry.field.contains('/'));
        let said = has_scopes.then(|| self.meaning(&format!("{f}/{path}"), ""))??;
        Meaning::from_name(said)
    }
}

impl Rival {
    /// The reading in which clients take turns within a tick of the clock.
    pub(in crate::formats) fn of_ties(is_stricter: bool) -> Rival {
        let map = |ties| Map {
            ties: Some(ties),
            ..Map::default()
        };
        Rival {
            question: "in which order operations with equal times happened".to_owned(),
            this: map(Ties::Overlap),
            other: map(Ties::Ordered),
            is_stricter,
        }
    }

    /// This reading twice, if it can turn either verdict into the other.
    pub(in crate::formats) fn both_ways(self) -> [Rival; 2] {
        [false, true].map(|is_stricter| Rival {
            is_stricter,
            ..self.clone()
        })
    }

    pub(crate) fn is_of_ties(&self) -> bool {
        self.other.ties.is_some()
    }

    /// The reading in which a call of `f` that answers false has the outcome `other`.
    pub(crate) fn of_false(f: &str, [this, other]: [Meaning; 2]) -> Rival {
        Rival {
            question: format!("what it means that a `{f}` answers false"),
            this: Map::of_word(f, FALSE, this.name()),
            other: Map::of_word(f, FALSE, other.name()),
            is_stricter: true,
        }
    }

    /// The reading in which the two values of a member have each other's meanings.
    pub(in crate::formats) fn of_opposite(path: &str, f: &str, [this, other]: [Map; 2]) -> Rival {
        Rival {
            question: format!("which value of `{path}` means that a `{f}` found nothing"),
            this,
            other,
            is_stricter: true,
        }
    }

    /// The reading in which a field that is always empty is the value that `f` has replaced.
    pub(in crate::formats) fn of_previous_value(path: &str, f: &str) -> Rival {
        let mut other = Map::of_field(Role::Result, path);
        other.add(&Map::of_word("f", f, "get-and-set"));
        Rival {
            question: format!("whether `{path}` is the value that `{f}` replaced"),
            this: Map::of_field(Role::Ignore, path),
            other,
            is_stricter: true,
        }
    }

    /// Tells the user that the numbers which `f` answers were taken for totals.
    pub(crate) fn note_on_totals(f: &str) -> String {
        let void = Map::of_void(f).option();
        format!("`{f}` operations that answer the new total; use {void} to ignore their responses")
    }

    /// The reading in which the number that `f` answers is the total before it, and not after.
    pub(crate) fn of_previous_total(f: &str, subtracts: bool) -> Rival {
        let [this, other] = match subtracts {
            true => ["subtract-and-get", "get-and-subtract"],
            false => ["add-and-get", "get-and-add"],
        };
        Rival {
            question: format!("whether `{f}` answers the new total or the previous one"),
            this: Map::of_word("f", f, this),
            other: Map::of_word("f", f, other),
            is_stricter: false,
        }
    }

    /// The reading in which the store compared the value of each compare-and-set that it refused.
    pub(crate) fn of_failed_cas() -> Rival {
        Rival {
            question: "whether a refused compare-and-set proves that the value was another".into(),
            this: Map::of_failed_cas(false),
            other: Map::of_failed_cas(true),
            is_stricter: true,
        }
    }

    /// The readings in which the numbers of the events give their order.
    pub(crate) fn of_indices() -> [Rival; 2] {
        let rival = Rival {
            question: "whether `index` is the time of each event".to_owned(),
            this: Map::of_order(false),
            other: Map::of_field(Role::Time, "index"),
            is_stricter: false,
        };
        rival.both_ways()
    }
}
