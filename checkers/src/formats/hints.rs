//! What the free text of an error may mean. A hint never decides a verdict: it only says which
//! other reading is worth a check.

mod unclear;

use super::lexicon::{self, Meaning, Role, Usage, words};
use crate::history::Value;
pub(crate) use unclear::Unclear;

const ABSENCES: &str = "not found,notfound,404,nil,null,none,missing,absent,no such,not exist,\
                        t exist,not exists,nonexistent,non existent,not present,not set,unset,\
                        undefined,empty,miss,enoent,key error,unknown key,no key,no node,no value,\
                        no entry,no item,no object,no record,no records,no row,no rows,no data,\
                        no document,no documents,no result,no results,not find,t find,\
                        cannot find,to find,nothing,deleted,not in";
/// What else may be missing.
const SURROUNDINGS: &str = "leader,primary,quorum,route,peer,connection,session,region,keyspace,\
                            method,pointer,such host,host not,empty reply,empty response,timeout,\
                            timed out,deadline,redirect,redirected";
const LOST_ANSWERS: &str = "timeout,timed out,timedout,time out,etimedout,deadline,canceled,\
                            cancelled,interrupted,reset,econnreset,broken pipe,epipe,eof,closed,\
                            hang up,lost,loss,disconnected,no response,no reply,unknown,\
                            indeterminate,ambiguous,502,504";
const MISMATCHES: &str = "mismatch,mismatched,cas failed,casfailed,compare failed,\
                          comparison failed,precondition failed,preconditionfailed,\
                          condition failed,conditional check failed,not match,t match,declined,412";
const REFUSALS: &str = "conflict,conflicts,deadlock,serialize,serialization,aborted,abort,\
                        rolled back,rolledback,rejected,refused,denied,precondition,constraint,\
                        duplicate,already exists,quota,409,40001";

/// The first words of an error, in lower case, each between spaces.
pub(crate) struct ErrorText(String);

impl ErrorText {
    /// What follows is a stack trace.
    const CHARS_MAX: usize = 300;

    pub fn of(error: &Value) -> ErrorText {
        let mut text = ErrorText(" ".to_owned());
        text.add(error);
        text
    }

    fn add(&mut self, part: &Value) {
        match part {
            _ if self.0.len() >= ErrorText::CHARS_MAX => {}
            Value::Int(code) => self.0 += &format!("{code} "),
            Value::List(items) => items.iter().for_each(|item| self.add(item)),
            Value::Map(members) => {
                for (name, value) in members {
                    // The name of a variant, or of a flag that is set, is part of the message.
                    let is_variant = members.len() == 1 && *value != Value::Bool(false);
                    if is_variant || *value == Value::Bool(true) {
                        self.add(name);
                    }
                    self.add(value);
                }
            }
            Value::Tagged(_, inside) => self.add(inside),
            other => {
                let text = other.as_name().unwrap_or_default().chars();
                let text: String = text.take(ErrorText::CHARS_MAX).collect();
                self.0
                    .extend(words(&text).into_iter().map(|word| word + " "));
            }
        }
    }

    /// Whether the text has these words in a row, whatever their case and punctuation.
    pub fn has(&self, phrase: &str) -> bool {
        self.0.contains(&ErrorText::of(&Value::str(phrase)).0)
    }

    fn first_of(&self, phrases: &'static str) -> Option<&'static str> {
        let mut phrases = phrases.split(',');
        phrases.find(|phrase| self.0.contains(phrase) && self.has(phrase))
    }

    /// Whether the error is about the cluster or the connection, and not about the data.
    pub fn names_surroundings(&self) -> bool {
        self.first_of(SURROUNDINGS).is_some()
    }

    /// The words by which the error may say that a key does not exist.
    pub fn absence(&self) -> Option<&'static str> {
        self.first_of(ABSENCES)
            .filter(|_| self.first_of(SURROUNDINGS).is_none())
    }

    /// The words by which the error may say that the client never learned the outcome.
    pub fn lost_answer(&self) -> Option<&'static str> {
        self.first_of(LOST_ANSWERS)
    }

    /// The words by which the error says that the store answered, and turned the call down.
    pub fn refusal(&self) -> Option<&'static str> {
        let phrase = self
            .first_of(MISMATCHES)
            .or_else(|| self.first_of(REFUSALS))?;
        // A number beside such words may be a stored value.
        let is_lost = self.lost_answer().is_some_and(|it| !has_digit(it));
        (!is_lost && self.first_of(SURROUNDINGS).is_none()).then_some(phrase)
    }

    /// Whether the text clearly is an error, so that it cannot be the answer of a success.
    pub fn reports_trouble(&self) -> bool {
        self.lost_answer().or_else(|| self.refusal()).is_some()
    }

    /// The words that the error probably shares with others of its kind: its longest phrase
    /// without a number, or else its beginning.
    pub fn gist(&self) -> Option<String> {
        const WORDS_MAX: usize = 8;
        let words = Vec::from_iter(self.0.split_whitespace());
        let phrases = words.split(|word| has_digit(word));
        let longest = phrases.filter(|it| it.len() > 1).max_by_key(|it| it.len());
        let phrase = longest.unwrap_or(&words);
        (!phrase.is_empty()).then(|| phrase[..phrase.len().min(WORDS_MAX)].join(" "))
    }

    /// The gist of an error that has no known word, as a store's own code has not.
    pub fn unknown(&self) -> Option<String> {
        let is_known = |word: &str| {
            (meaning_of(word).is_some() || lexicon::is_trouble(word)) && !is_vague(word)
        };
        let lists = [ABSENCES, SURROUNDINGS, LOST_ANSWERS, MISMATCHES, REFUSALS];
        let has_phrase = lists.iter().any(|list| self.first_of(list).is_some());
        let has_word = self.0.split_whitespace().any(is_known);
        self.gist().filter(|_| !has_phrase && !has_word)
    }

    /// The words of an error that may be a refusal: it says more than that something went wrong,
    /// and neither that the outcome is unknown, nor that the connection failed.
    pub fn possible_refusal(&self) -> Option<String> {
        let words = || self.0.split_whitespace().filter(|word| !is_vague(word));
        let is_open = self.lost_answer().is_some()
            || self.has("connection")
            || words().all(|word| meaning_of(word) == Some(Meaning::Info))
            || words().any(|word| Meaning::of(word) == Some(Meaning::Info));
        let known = self.refusal().map(str::to_owned);
        // What a follower has lost may be its leadership, and not the response.
        let is_of_follower =
            self.lost_answer() == Some("lost") && self.has("not") && self.has("leader");
        known.or_else(|| self.gist().filter(|_| !is_open || is_of_follower))
    }

    /// Whether the text says that a compare-and-set met another value than it expected.
    pub fn is_mismatch(&self) -> bool {
        let is_about_more = self.first_of(SURROUNDINGS).is_some() || self.has("term");
        self.first_of(MISMATCHES).is_some() && !is_about_more
    }
}

/// Whether an error may mean that a call failed, although its type is `ok`. A read that has data
/// has succeeded, and so has one whose error says that the key is absent.
pub(crate) fn may_overrule(f: &str, result: &Value, error: &Value) -> bool {
    let is_answered = || !result.is_nil() || ErrorText::of(error).absence().is_some();
    !lexicon::is_no_error(error) && (Usage::of(f) != Some(Usage::Reads) || !is_answered())
}

/// The usual meaning of a word or of an HTTP code.
pub(super) fn meaning_of(word: &str) -> Option<Meaning> {
    word.parse()
        .map_or_else(|_| Meaning::of(word), Meaning::of_code)
}

/// Whether a word says only that something went wrong.
pub(super) fn is_vague(word: &str) -> bool {
    const VAGUE: [&str; 6] = ["fail", "failed", "failure", "err", "error", "exception"];
    let word = lexicon::plain(word);
    VAGUE.iter().any(|ending| word.ends_with(ending))
}

/// Whether a result is a word or a sentence, as the errors that stand in place of a number are.
pub(crate) fn may_be_error(result: &Value) -> bool {
    let is_worded = |text: &str| {
        text.starts_with(char::is_alphabetic)
            || text.contains(' ') && text.contains(char::is_alphabetic)
    };
    result
        .as_name()
        .is_some_and(|text| is_worded(text.trim_start_matches(['-', '(', '<', '!'])))
}

/// The role by which a member of an update's answer may say how the call ended.
pub(super) fn role_in_outcome(name: &str, value: &Value) -> Option<Role> {
    let is_flag = matches!(value, Value::Bool(_));
    let is_text = lexicon::is_message(name) || Role::Result.fits(name);
    let is_trouble = is_text && value.as_name().is_some_and(lexicon::is_trouble);
    if Role::Error.fits(name) {
        Some(Role::Error)
    } else if Role::Status.fits(name) && (is_flag || lexicon::flag(name).is_none()) {
        Some(Role::Status)
    } else if is_flag {
        Some(Role::Applied)
    } else {
        is_trouble.then_some(Role::Error)
    }
}

/// Whether an answer is an object with such a member, or with one that is named like `leader`.
pub(crate) fn may_tell_outcome(answer: &Value) -> bool {
    let Value::Map(members) = answer else {
        return false;
    };
    members.iter().any(|(name, value)| {
        let name = name.as_name().unwrap_or_default();
        role_in_outcome(name, value).is_some()
            || lexicon::is_trouble(name)
            || may_tell_outcome(value)
    })
}

/// Whether a text is a sentence, or a word in capitals.
pub(crate) fn is_message(text: &Value) -> bool {
    const LETTERS_MIN: usize = 4;
    let text = text.as_name().unwrap_or_default();
    let is_capital = |letter: char| letter.is_ascii_uppercase() || letter == '_';
    text.contains(' ') || text.len() >= LETTERS_MIN && text.chars().all(is_capital)
}

/// Whether an answer is a pair of a flag and a value, in either order.
pub(crate) fn has_flag_beside(answer: &Value) -> bool {
    let is_flag = |item: &Value| matches!(item, Value::Bool(_));
    matches!(answer.as_items(), Some([one, other]) if is_flag(one) != is_flag(other))
}

fn has_digit(word: &str) -> bool {
    word.bytes().any(|byte| byte.is_ascii_digit())
}

/// Whether an error is like `[:stale 4]`, `{:current 4}` or `expected 3, but had 4`.
pub(crate) fn shows_value(error: &Value) -> bool {
    const VERBS: [&str; 6] = ["had ", "found ", "got ", "was ", "current ", "actual "];
    let is_value = |name: &str| [Role::Value, Role::Result].iter().any(|it| it.fits(name));
    match error {
        Value::List(items) => items
            .iter()
            .skip(1)
            .any(|it| it.as_int().is_some() || shows_value(it)),
        Value::Map(members) => members.iter().any(|(name, value)| {
            let is_reason = |name: &str| Meaning::of(name) == Some(Meaning::Fail);
            name.as_name().is_some_and(is_value) && !value.is_nil()
                || name.as_name().is_some_and(is_reason) && value.as_int().is_some()
                || shows_value(value)
        }),
        Value::Str(text) => text
            .match_indices(|c: char| c.is_ascii_digit())
            .any(|(at, _)| VERBS.iter().any(|verb| text[..at].ends_with(verb))),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hints_are_whole_words_about_the_key() {
        let absence = |text| ErrorText::of(&Value::str(text)).absence();
        for text in [
            "memcache: cache miss",
            "KeyError('a')",
            "sql: no rows in result set",
        ] {
            assert!(absence(text).is_some(), "{text}");
        }
        for text in [
            "leader not found",
            "permission denied",
            "dial n1: no such host",
        ] {
            assert_eq!(absence(text), None, "{text}");
        }
    }
}
