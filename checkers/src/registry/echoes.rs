//! Finds answers of updates that no checker looks at.
//!
//! An update usually repeats its argument or answers nothing, and checkers rely on the argument.
//! Any other answer is named. It leaves the verdict open if it breaks the function's own habit, or
//! if it may be the value that a refused compare-and-set found.

use std::hash::BuildHasher;
use std::mem::discriminant;

use rustc_hash::FxBuildHasher;

use super::alternative::{Alternative, Choice};
use super::claims::Judged;
use super::clues::payload;
use super::understand::Understood;
use crate::formats::Map;
use crate::formats::lexicon::{self, Meaning, Usage, is_removal};
use crate::formats::map::result_of;
use crate::formats::swaps;
use crate::history::by_int::ByInt;
use crate::{Op, OpType, Value};

const FUNCTIONS_MAX: usize = 64;

/// Stands for a value that says nothing: nil, a flag, or the steps of a transaction.
const BLANK: u64 = 1;
/// Stands for the last event of a client that has had none.
const UNSEEN: u64 = 0;

/// A value in 64 bits. Equal digests can only hide an answer, never cause a finding.
#[inline(always)]
fn digest(value: &Value) -> u64 {
    match value {
        Value::Int(int) => int.cast_unsigned() << 2 | 2,
        Value::Nil | Value::Packed(_) => BLANK,
        _ => rarer_digest(value),
    }
}

#[inline(never)]
fn rarer_digest(value: &Value) -> u64 {
    let mixed = |sum: u64, part: u64| sum.wrapping_mul(0x9e37_79b9_7f4a_7c15) ^ part;
    let hash = match value {
        Value::List(items) => match items.as_slice() {
            [Value::List(_), ..] | [.., Value::Nil | Value::Bool(_)] => return BLANK,
            items @ ([_, _] | [_, _, _]) => items.iter().map(digest).fold(1, mixed),
            _ => return BLANK,
        },
        Value::Str(text) | Value::Keyword(text) | Value::Symbol(text) => match text.parse() {
            Ok(number) => return digest(&Value::Int(number)),
            Err(_) if text.is_empty() => return BLANK,
            Err(_) => FxBuildHasher.hash_one(&**text),
        },
        Value::Map(members) => {
            let member = |(name, value): &(Value, Value)| mixed(digest(name), digest(value));
            let mixes = members.iter().map(|it| mixed(member(it), 0));
            mixes.fold(members.len() as u64, u64::wrapping_add)
        }
        _ => return BLANK,
    };
    hash << 2 | 3
}

/// What the calls of one function answered.
#[derive(Debug, Default)]
struct Habit {
    f: String,
    /// Of the first calls: those that repeat an argument other than 0 or 1, which may be counts,
    /// and those that answer something else.
    echoes: usize,
    news: usize,
    /// The first success that answers something else.
    first: Option<Op>,
    /// Whether it is a compare-and-set that may answer the value that it found.
    may_show_value: bool,
    /// Whether any such success answers 1, or 0. How many answer either, and how many do not.
    has_one: bool,
    has_zero: bool,
    counts: usize,
    others: usize,
}

#[derive(Debug, Default)]
pub(super) struct Echoes {
    /// The digest of each client's last event.
    last: ByInt<u64>,
    /// In the first events, also that of the value without its key.
    last_payload: ByInt<u64>,
    habits: Vec<Habit>,
}

impl Echoes {
    /// Notes one of the first events. Returns whether its client has had one before.
    pub fn see_early(&mut self, client: i64, op: &Op) -> bool {
        let answer = digest(&op.value);
        let asked = self.last.replace(client, answer);
        let bare = self
            .last_payload
            .replace(client, digest(payload(&op.value)));
        let lacks_key = op.kind == OpType::Ok && answer == bare;
        if op.kind == OpType::Invoke || answer == BLANK || asked == UNSEEN {
            return asked != UNSEEN;
        }
        if answer != asked && lacks_key {
            // The 1 of a compare-and-set may be its new value, or a count.
            if Usage::of(&op.f) == Some(Usage::Swaps)
                && let Some(habit) = self.habit(&op.f)
            {
                habit.count(&op.value);
            }
        } else if answer != asked {
            self.differs(op, true);
        } else if op.kind == OpType::Ok
            && !matches!(payload(&op.value), Value::Int(0 | 1))
            && let Some(habit) = self.habit(&op.f)
        {
            habit.echoes += 1;
        }
        true
    }

    /// Like [`Echoes::see_early`], but notes only an answer that differs from an argument.
    #[inline(always)]
    pub fn see(&mut self, client: i64, op: &Op) -> bool {
        let answer = digest(&op.value);
        let asked = self.last.replace(client, answer);
        if (op.kind != OpType::Invoke) & (answer != asked) & (answer.min(asked) > BLANK) {
            self.differs(op, false);
        }
        asked != UNSEEN
    }

    fn habit(&mut self, f: &str) -> Option<&mut Habit> {
        let known = self.habits.iter().position(|habit| habit.f == f);
        let at = known.unwrap_or(self.habits.len());
        if known.is_none() && at < FUNCTIONS_MAX {
            self.habits.push(Habit {
                f: f.to_owned(),
                ..Habit::default()
            });
        }
        self.habits.get_mut(at)
    }

    #[cold]
    #[inline(never)]
    fn differs(&mut self, op: &Op, is_early: bool) {
        let Some(habit) = self.habit(&op.f) else {
            return;
        };
        let answer = payload(&op.value);
        habit.has_one |= op.kind == OpType::Ok && lexicon::count(answer) == Some(1);
        let is_settled = !is_early && habit.first.is_some() && op.kind == OpType::Ok;
        if is_settled || op.kind == OpType::Info || answer.as_name().and_then(Meaning::of).is_some()
        {
            return;
        }
        let is_value = match (op.kind, answer) {
            (_, Value::Int(0)) | (OpType::Ok, Value::Int(1)) => false,
            (_, Value::Int(_) | Value::Str(_)) => true,
            _ => swaps::found_in(answer).is_some() && swaps::arguments(answer).is_none(),
        };
        habit.may_show_value |= is_value && Usage::of(&op.f) == Some(Usage::Swaps);
        if op.kind == OpType::Ok {
            habit.news += usize::from(is_early);
            habit.count(answer);
            habit.first.get_or_insert_with(|| op.clone());
        }
    }

    /// The functions whose answers the model ignores. `map` is what the user has settled.
    fn ignored(&self, understood: &Understood, map: &Map) -> Vec<&Habit> {
        let is_open = |habit: &&Habit| !map.is_void(&habit.f) && !map.answers_current(&habit.f);
        let is_ignored = |habit: &&Habit| {
            let ours = understood.words.function(&habit.f);
            understood.model.ignores_answers(ours) && !understood.has_ends_alone
        };
        self.habits
            .iter()
            .filter(is_open)
            .filter(is_ignored)
            .collect()
    }

    /// Names the answers that the model ignores, unless they raise a [doubt](Echoes::doubt).
    pub fn conclude(&self, understood: &mut Understood, map: &Map) {
        for habit in self.ignored(understood, map) {
            if habit.may_show_value {
                habit.offer_current(understood);
            }
            // The result of a removal, or of an update of a set, may be a count that is never 1.
            let usually_counts = is_removal(&habit.f) || understood.model.judged == Judged::Sets;
            let may_be_count = habit.has_one && 2 * habit.others <= habit.counts
                || usually_counts && habit.counts >= habit.others.max(1);
            // A 0 alone may also be a code for success, so it only casts doubt on a violation.
            let may_be_refusal =
                Usage::of(&habit.f) == Some(Usage::Swaps) && habit.counts > 0 && habit.others == 0;
            if (may_be_count || may_be_refusal) && habit.echoes == 0 {
                let [milder, stricter] = habit.as_flags(Choice::Map(Map::of_void(&habit.f)));
                understood.alternatives.push(milder);
                (understood.alternatives).extend(may_be_count.then_some(stricter));
            }
            let ignored = format!("`{}` operations whose responses are ignored", habit.f);
            if let Some(Op { index, value, .. }) = &habit.first
                && habit.breach(understood).is_none()
                && !understood.notes.iter().any(|it| it.starts_with(&ignored))
            {
                let answer = value.to_string();
                let note = format!("{ignored}, such as {answer:.60} in operation {index}");
                understood.notes.push(note);
            }
        }
    }

    /// The readings in which the 1 and 0 of a lock say whether a call was granted. Its model takes
    /// them for fencing tokens, or ignores them.
    pub fn of_locks(&self, understood: &Understood, map: &Map) -> Vec<Alternative> {
        let is_acquire = |habit: &Habit| understood.words.function(&habit.f) == "acquire";
        let has_only_counts = |habit: &&Habit| {
            let may_refuse = match understood.words.function(&habit.f) {
                "acquire" => habit.counts > 0,
                "release" => habit.has_one && habit.has_zero,
                _ => false,
            };
            may_refuse && habit.others + habit.echoes == 0 && !map.is_void(&habit.f)
        };
        let both_ways = |habit: &Habit| {
            let this = match understood.model.name {
                name @ "fenced-lock" if is_acquire(habit) => Choice::Model(name),
                _ => Choice::Map(Map::of_void(&habit.f)),
            };
            habit.as_flags(this)
        };
        let may_refuse_by_zero =
            |habit: &Habit| is_acquire(habit) && habit.has_zero && habit.others > 0;
        let zero = self
            .habits
            .iter()
            .any(may_refuse_by_zero)
            .then_some(&Value::Int(0));
        let habits = self.habits.iter().filter(has_only_counts);
        let of_zero = Alternative::of_errors(zero, map);
        let is_code = |habit: &Habit| is_acquire(habit) && !habit.has_one;
        let may_lack_tokens = understood.model.name == "fenced-lock" && habits.clone().any(is_code);
        let of_tokens = may_lack_tokens.then(|| {
            let [this, other] = ["fenced-lock", "mutex"].map(Choice::Model);
            Alternative::milder("whether the result 0 is a fencing token", this, other)
        });
        habits
            .flat_map(both_ways)
            .chain(of_zero)
            .chain(of_tokens)
            .collect()
    }

    /// Names an answer that breaks the habit of its function.
    pub fn doubt(&self, understood: &Understood, map: &Map) -> Option<String> {
        let mut habits = self.ignored(understood, map).into_iter();
        let Op {
            index, value, f, ..
        } = habits.find_map(|it| it.breach(understood))?;
        let answer = value.to_string();
        let flag = Map::of_flag(f).option();
        let as_flag = matches!(value, Value::Int(0 | 1))
            .then(|| format!(", or {flag} if they say whether it changed anything"));
        Some(format!(
            "the `{f}` of operation {index} answered {answer:.60}, instead of repeating its \
             argument; pass {} if its responses mean nothing{}",
            Map::of_void(f).option(),
            as_flag.unwrap_or_default()
        ))
    }
}

impl Habit {
    fn count(&mut self, answer: &Value) {
        let number = lexicon::count(answer);
        let is_count = matches!(number, Some(0 | 1));
        self.has_one |= number == Some(1);
        self.has_zero |= number == Some(0);
        self.counts += usize::from(is_count);
        self.others += usize::from(!is_count);
    }

    /// The milder and the stricter reading in which its counts are flags. `this` is the one in use.
    fn as_flags(&self, this: Choice) -> [Alternative; 2] {
        let f = &self.f;
        let question = format!("whether the results 1 and 0 of `{f}` mean true and false");
        Alternative::both_ways(&question, this, Choice::Map(Map::of_flag(f)))
    }

    /// The first answer that should have repeated its argument.
    fn breach(&self, understood: &Understood) -> Option<&Op> {
        let first = self.first.as_ref()?;
        let swapped = result_of(&first.value, understood.is_keyed && first.key.is_none());
        let is_other_pair = match swapped.as_items() {
            Some([old, new]) if understood.words.function(&self.f) == "cas" => {
                discriminant(old) == discriminant(new)
            }
            _ => false,
        };
        (is_other_pair || self.echoes > 0 && self.echoes >= self.news).then_some(first)
    }

    fn offer_current(&self, understood: &mut Understood) {
        let f = &self.f;
        let current = Choice::Map(Map::of_current(f));
        understood.notes.push(format!(
            "`{f}` operations whose responses are ignored; use {current} if a refused operation answers the \
             value that it found"
        ));
        let question = format!("whether a refused `{f}` answers the value that it found");
        let void = Choice::Map(Map::of_void(f));
        let [milder, stricter] = Alternative::both_ways(&question, void, current);
        // A violation can go away only if a call that counts as a success was refused.
        understood
            .alternatives
            .extend(self.first.is_some().then_some(milder));
        understood.alternatives.push(stricter);
    }
}
