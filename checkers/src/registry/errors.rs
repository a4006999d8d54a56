//! Finds errors that leave the outcome open: a read may have found nothing, a write that is said to
//! have failed may only have lost its answer, and one that is said to have succeeded may not have.

use super::alternative::{Alternative, Choice};
use crate::formats::Map;
use crate::formats::hints::{ErrorText, Unclear, may_be_error, may_overrule, shows_value};
use crate::formats::lexicon::{self, Meaning, Usage};
use crate::formats::map::result_in;
use crate::{Op, OpType, Value};

#[derive(Debug, Default)]
pub(super) struct Errors {
    of_reads: Unclear,
    of_removals: Unclear,
    /// The errors without a known word: of reads, of removals, and of calls that work whatever
    /// their key holds.
    unknown_of_reads: Unclear,
    unknown_of_removals: Unclear,
    unknown_of_writes: Unclear,
    of_failed_writes: Unclear,
    of_successes: Unclear,
    /// A note on the first error that seems to show a stored value.
    pub with_value: Option<String>,
}

impl Errors {
    /// Notes the error of a call that did not succeed.
    pub fn see(&mut self, op: &Op, error: &Value) {
        // faultbench's own clients have already told these apart.
        let class = error.as_items().and_then(<[Value]>::first);
        if matches!(class, Some(Value::Str(it)) if matches!(&**it, "declined" | "unavailable" | "indefinite"))
        {
            return;
        }
        if self.with_value.is_none() && shows_value(error) {
            let shown = error.to_string();
            self.with_value = Some(format!(
                "errors whose values are ignored, such as {shown:.80} in operation {}",
                op.index
            ));
        }
        let unknown = if Usage::of(&op.f) == Some(Usage::Reads) {
            self.of_reads.see(error, ErrorText::absence);
            Some(&mut self.unknown_of_reads)
        } else if lexicon::is_removal(&op.f) {
            self.of_removals.see(error, ErrorText::absence);
            Some(&mut self.unknown_of_removals)
        } else {
            lexicon::is_unconditional(&op.f).then_some(&mut self.unknown_of_writes)
        };
        if let Some(unknown) = unknown.filter(|_| is_foreign(error)) {
            unknown.see(error, ErrorText::unknown);
        }
        if op.kind == OpType::Fail && !matches!(&*op.f, "read" | "get") {
            self.of_failed_writes.see(error, ErrorText::lost_answer);
        }
    }

    /// Notes the error of a call that succeeded. Jepsen's own, which are keywords, are remarks.
    #[cold]
    pub fn see_success(&mut self, op: &Op, error: &Value) {
        if is_foreign(error) && may_overrule(&op.f, result_in(op), error) {
            self.of_successes.see(error, ErrorText::gist);
        }
    }

    /// The readings in which such a call has an unknown outcome, or has failed.
    pub fn as_failures(&self, map: &Map) -> impl Iterator<Item = Alternative> {
        [Meaning::Info, Meaning::Fail]
            .into_iter()
            .filter_map(|other| {
                Some(Alternative {
                    question: "whether an operation with the type `ok` and an error succeeded"
                        .into(),
                    this: Choice::Map(self.of_successes.entries(map, Meaning::Ok)?),
                    other: Choice::Map(self.of_successes.entries(map, other)?),
                    is_stricter: other == Meaning::Fail,
                })
            })
    }

    /// The reading in which such reads found nothing.
    pub fn as_absences(&self, map: &Map) -> Option<Alternative> {
        Some(Alternative::stricter(
            "whether the error of a read means that it found nothing",
            Choice::Map(self.of_reads.entries(map, Meaning::Info)?),
            Choice::Map(self.of_reads.entries(map, Meaning::Absent)?),
        ))
    }

    /// The reading in which such removals found nothing.
    pub fn as_missed_keys(&self, map: &Map) -> Option<Alternative> {
        Some(Alternative::stricter(
            "whether the error of a removal means that it found nothing",
            Choice::Map(self.of_removals.entries(map, Meaning::Info)?),
            Choice::Map(self.of_removals.entries(map, Meaning::Absent)?),
        ))
    }

    /// The reading in which reads, or removals, say with an unknown error that they found nothing.
    /// An error that writes get too is not about the key.
    pub fn as_coded_absences(&self, of_reads: bool, map: &Map) -> Option<Alternative> {
        let errors = if of_reads { &self.unknown_of_reads } else { &self.unknown_of_removals };
        let entries = |meaning| errors.entries_but(&self.unknown_of_writes, map, meaning);
        Some(Alternative::stricter(
            "whether an error that no write gets means that the key does not exist",
            Choice::Map(entries(Meaning::Info)?),
            Choice::Map(entries(Meaning::Absent)?),
        ))
    }

    /// The reading in which such writes may have happened.
    pub fn as_lost_answers(&self, map: &Map) -> Option<Alternative> {
        Some(Alternative::milder(
            "whether an operation that failed without a response may have taken effect",
            Choice::Map(self.of_failed_writes.entries(map, Meaning::Fail)?),
            Choice::Map(self.of_failed_writes.entries(map, Meaning::Info)?),
        ))
    }
}

/// Whether an error is unlike those of Jepsen's and faultbench's clients: keywords and lists.
pub(super) fn is_foreign(error: &Value) -> bool {
    match error {
        Value::Map(members) => matches!(members.first(), Some((Value::Str(_), _))),
        error => matches!(error, Value::Str(_) | Value::Int(_)),
    }
}

/// The objects that reads have returned, if others have returned plain values and no client has
/// written an object. They may be errors, such as `{"NotLeader": 2}`.
pub(super) fn odd_objects(ops: &[Op]) -> Vec<&Value> {
    let is_object = |value: &&Value| match value {
        Value::Map(members) => members.iter().any(|(name, _)| may_be_error(name)),
        _ => false,
    };
    let is_plain = |value: &Value| value.as_int().is_some() || value.as_name().is_some();
    let calls = ops.iter().filter(|op| op.process.client().is_some());
    let mut arguments = calls
        .clone()
        .filter(|op| op.kind == OpType::Invoke)
        .map(result_in);
    let reads = calls.filter(|op| op.kind == OpType::Ok && Usage::of(&op.f) == Some(Usage::Reads));
    let results = reads.map(result_in);
    if arguments.any(|argument| is_object(&argument)) || !results.clone().any(is_plain) {
        return Vec::new();
    }
    results.filter(is_object).collect()
}
