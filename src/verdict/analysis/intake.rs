//! Translates and counts a history's operations, and feeds them to the checker.

use std::collections::BTreeMap;

use faultbench_checkers::check::{Check, OpError, first_found};
use faultbench_checkers::formats::OpReader;
use faultbench_checkers::history::Paired;
use faultbench_checkers::registry::{Survey, Words};
use faultbench_checkers::statistics::Collector;
use faultbench_checkers::{Op, OpType, Process, Value};

use super::{AnalysisError, Line};

/// Is called with every operation that the checker accepts.
pub(super) type Watch<'w> = &'w mut dyn FnMut(&Op, Paired);

/// What registers hold at first.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Start {
    Known,
    /// The first value that no write explains. `is_keyed` means that values are `[key value]`.
    FirstFound {
        is_keyed: bool,
    },
    /// Whatever makes them linearizable.
    Anything,
}

pub(super) struct Intake<'a> {
    pub checker: Check,
    /// Translates operations from the history's conventions to the model's conventions.
    words: Words,
    are_words_ours: bool,
    pub statistics: Collector,
    pub ok_ops: u64,
    pub outcomes: Outcomes,
    /// The number of lines and operations that were skipped.
    pub left_out: u64,
    pub warnings: Vec<String>,
    /// Skip unusable operations instead of failing.
    pub forgiving: bool,
    /// The name of the history in messages.
    pub source: &'a str,
}

const DOUBTFUL_END: &str = "the last line has no newline, so its value may be truncated; if the \
                            run was killed, pass --drop-torn-line to ignore that line";

/// The maximum number of skipped operations that get their own warning.
const SKIP_WARNINGS_MAX: u64 = 8;

impl<'a> Intake<'a> {
    pub fn new(checker: Check, words: Words, statistics: Collector) -> Intake<'a> {
        Intake {
            checker,
            are_words_ours: words.are_ours(),
            words,
            statistics,
            ok_ops: 0,
            outcomes: Outcomes::default(),
            left_out: 0,
            warnings: Vec::new(),
            forgiving: false,
            source: "",
        }
    }

    /// Feeds the operations in `ahead`, then the rest of `reader`, which `survey` also sees.
    ///
    /// Unless the `start` is known, the whole history is read first.
    pub fn take_all(
        &mut self,
        (reader, mut ahead): (&mut OpReader, Vec<Line>),
        start: Start,
        mut survey: Option<&mut Survey>,
        mut watch: Option<Watch>,
    ) -> Result<(), AnalysisError> {
        if start != Start::Known {
            while let Some(op) = reader.next().transpose()? {
                survey.iter_mut().for_each(|survey| survey.see(&op));
                ahead.push((reader.line(), op));
            }
            self.hold(&ahead, start);
        } else if self.checker.takes_packed() {
            reader.pack_transactions();
        }
        for (line, op) in ahead {
            self.take(&op, || line, &mut watch)?;
        }
        let mut op = Op::default();
        while reader.next_into(&mut op)? {
            if let Some(survey) = &mut survey {
                survey.see(&op);
            }
            self.take(&op, || reader.line(), &mut watch)?;
        }
        self.note_left_out(reader);
        Ok(())
    }

    #[inline(always)]
    fn take(
        &mut self,
        op: &Op,
        line: impl FnOnce() -> Option<u64>,
        watch: &mut Option<Watch>,
    ) -> Result<(), AnalysisError> {
        let taken = if self.are_words_ours {
            self.push(op, watch)
        } else {
            self.push_translated(op, watch)
        };
        match taken {
            Ok(()) => Ok(()),
            Err(error) => self.leave_out(error, line()),
        }
    }

    #[inline(never)]
    fn push_translated(&mut self, op: &Op, watch: &mut Option<Watch>) -> Result<(), OpError> {
        self.push(&self.words.said(op), watch)
    }

    #[inline(always)]
    fn push(&mut self, op: &Op, watch: &mut Option<Watch>) -> Result<(), OpError> {
        let paired = self.checker.push(op)?;
        self.statistics.push(op, paired);
        if let Some(watch) = watch {
            watch(op, paired);
        }
        if let Process::Client(_) = op.process {
            self.ok_ops += u64::from(op.kind == OpType::Ok);
            if self.ok_ops == 0 {
                self.outcomes.note(op);
            }
        }
        Ok(())
    }

    /// Infers the initial values of registers and passes them to the checker.
    fn hold(&mut self, ops: &[Line], start: Start) {
        let ops = ops.iter().map(|(_, op)| self.words.said(op).into_owned());
        let ops: Vec<Op> = ops.collect();
        let Start::FirstFound { is_keyed } = start else {
            return self.checker.hold_anything(&ops);
        };
        for (key, value) in first_found(&ops, is_keyed) {
            self.checker.hold(key, value);
        }
    }

    #[cold]
    #[inline(never)]
    fn leave_out(&mut self, error: OpError, line: Option<u64>) -> Result<(), AnalysisError> {
        let error = AnalysisError::Op {
            source_name: self.source.to_owned(),
            line,
            error,
        };
        if !self.forgiving {
            return Err(error);
        }
        self.left_out += 1;
        if self.left_out <= SKIP_WARNINGS_MAX {
            self.warnings.push(format!("left out: {error}"));
        }
        Ok(())
    }

    fn note_left_out(&mut self, reader: &OpReader) {
        if let Some(torn) = reader.torn_line() {
            let warning = format!("left out a line that was cut off: {torn}");
            self.warnings.push(warning);
        }
        if reader.is_end_doubtful() {
            self.warnings.push(DOUBTFUL_END.to_owned());
        }
        let skipped = reader.skipped();
        self.left_out += skipped.count;
        self.checker.leave_out(skipped.count);
        let shown = skipped.first.iter();
        self.warnings
            .extend(shown.map(|error| format!("left out: {error}")));
    }
}

/// The outcomes seen before the first successful operation.
#[derive(Default)]
pub(super) struct Outcomes {
    begun: u64,
    ended: u64,
    /// The number of occurrences of each error, for up to `ERRORS_MAX` distinct errors.
    errors: BTreeMap<String, u64>,
}

impl Outcomes {
    const ERRORS_MAX: usize = 16;

    #[inline(never)]
    fn note(&mut self, op: &Op) {
        if op.kind == OpType::Invoke {
            self.begun += 1;
            return;
        }
        self.ended += 1;
        let error = op
            .error
            .as_ref()
            .map_or_else(|| op.kind.name().to_owned(), Value::to_string);
        if self.errors.len() < Self::ERRORS_MAX || self.errors.contains_key(&error) {
            *self.errors.entry(error).or_default() += 1;
        }
    }

    /// Explains why a history without successful operations has no verdict.
    pub fn why_nothing_is_shown(&self) -> String {
        let most = self.errors.iter().max_by_key(|(_, count)| **count);
        match (self.begun, self.ended, most) {
            (0, 0, _) => "the history contains no client operations".to_owned(),
            (begun, 0, _) => format!(
                "none of {begun} operations completed: either the clients recorded no results or \
                 the run ended too early"
            ),
            (0 | 1, 1, Some((error, _))) => {
                format!("the only operation ended with {error}: nothing was tested")
            }
            (begun, ended, Some((error, count))) => format!(
                "none of {} operations succeeded, so nothing was tested; {count} ended with {error}",
                begun.max(ended)
            ),
            _ => "no operation succeeded: nothing was tested".to_owned(),
        }
    }
}
