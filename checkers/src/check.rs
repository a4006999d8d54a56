//! Types shared by all checkers, and the pipeline that feeds a history to a checker. The pipeline
//! splits keys from values, pairs invocations with completions, and collects warnings.

pub mod assertions;
mod assume;
pub(crate) mod attempts;
pub(crate) mod balances;
pub mod budget;
mod checker;
pub mod commands;
pub(crate) mod contradictions;
pub mod durability;
mod foresight;
mod initial;
pub(crate) mod kept;
pub(crate) mod keys;
pub mod losses;
pub mod name;
pub(crate) mod per_key;
pub(crate) mod queues;
pub(crate) mod refusals;
pub mod report;
mod requests;
pub mod shrink;
#[doc(hidden)]
pub mod spelling;
pub mod steps;
pub mod suite;
pub(crate) mod sums;
pub mod times;
mod updates;
pub(crate) mod versions;
pub(crate) mod words;

pub use crate::history::op::OpError;
pub use assume::Assume;
pub use checker::{Checker, Params};
pub(crate) use initial::InitialValue;
pub use initial::first_found;

use rustc_hash::FxHashSet;

use crate::history::events::Clients;
use crate::history::{CallId, Paired, Pairing};
use crate::statistics::observations::Observer;
use crate::{Op, OpType, Process, Value};
use assertions::Assertions;
use budget::Budget;
use commands::CommandChecks;
use contradictions::Rejected;
use durability::Durability;
pub(crate) use foresight::{Foresight, Reads};
pub use keys::Separator;
use refusals::Refusals;
use report::{Finding, NO_READS, NO_SUCCESSFUL_READS, NOTHING_TESTED, Report, Validity};
use requests::Requests;
use updates::Updates;

/// A check of one history. It receives the events one at a time, in recorded order.
pub struct Check {
    /// The functions that the model supports. An empty list allows any function.
    functions: &'static [&'static str],
    /// Splits keys from values. Present only if values are `[key value]` pairs.
    separator: Option<Separator>,
    is_lenient: bool,
    pairing: Pairing,
    clients: Clients,
    /// The numbers of the pending calls whose invocations are marked as final.
    finals: FxHashSet<usize>,
    succeeded: u64,
    observer: Observer,
    /// Whether any operation queried the store's state.
    is_asked: bool,
    /// The completions that revealed part of the store's state. They are counted beyond the first
    /// only if every result is judged.
    observations: u64,
    rejected: Rejected,
    updates: Updates,
    /// The number of rejected events and unreadable lines.
    left_out: u64,
    durability: Option<Box<Durability>>,
    refusals: Option<Box<Refusals>>,
    commands: CommandChecks,
    assertions: Assertions,
    /// Present if the operations are transactions.
    requests: Option<Requests>,
    foresight: Option<Foresight>,
    /// The first response that contradicts itself.
    contradiction: Option<Finding>,
    checker: Box<dyn Checker>,
}

impl Check {
    pub(crate) fn new(
        functions: &'static [&'static str],
        params: &Params,
        checker: Box<dyn Checker>,
    ) -> Check {
        Check {
            functions,
            separator: (params.independent == Some(true)).then(Separator::default),
            is_lenient: params.lenient,
            pairing: Pairing::default(),
            clients: Clients::default(),
            finals: FxHashSet::default(),
            succeeded: 0,
            observer: Observer::of(functions),
            is_asked: false,
            observations: 0,
            rejected: Rejected::default(),
            updates: Updates::new(params.init.is_some()),
            left_out: 0,
            durability: None,
            refusals: None,
            commands: CommandChecks::default(),
            assertions: Assertions::default(),
            requests: (functions == ["txn"]).then(Requests::default),
            foresight: None,
            contradiction: None,
            checker,
        }
    }

    /// Also reports a read that ended before any client began to write its value, whatever the
    /// model. If `are_collections`, each element of a read is such a value. `init` needs no write.
    pub fn forbid_foresight(&mut self, are_collections: bool, init: Option<Value>) {
        let reads = if are_collections { Reads::Elements } else { Reads::Values };
        let blanks = init.into_iter().chain([Value::Int(0)]);
        self.watch_for(Foresight::new(
            reads,
            blanks.filter(|_| !are_collections).collect(),
        ));
    }

    /// Says that updates are amounts, so that one of 0 changes nothing.
    pub(crate) fn expect_amounts(&mut self) {
        self.updates.are_amounts = true;
    }

    pub(crate) fn watch_for(&mut self, foresight: Foresight) {
        self.foresight = Some(foresight);
    }

    /// Adds the next event and returns the operation it belongs to.
    ///
    /// Fails if the event is malformed or out of sequence. The caller may skip the event and
    /// continue, but the verdict will be `unknown`.
    pub fn push(&mut self, op: &Op) -> Result<Paired, OpError> {
        let taken = match self.separator.is_some() || matches!(op.value, Value::Bool(false)) {
            true => self.take_rewritten(op),
            false => self.take(op),
        };
        taken.inspect_err(|_| self.left_out += 1)
    }

    /// Sets a register's initial value by recording a write before the start of the history.
    pub fn hold(&mut self, key: Value, value: Value) {
        self.hold_any(&key, &[&value]);
    }

    /// Lets each register of a check for linearizability start with any value. `ops` is the whole
    /// history, which must then be pushed.
    pub fn hold_anything(&mut self, ops: &[Op]) {
        for register in initial::Register::all(ops, self.separator.is_some()) {
            self.hold_any(&register.key, &register.possible_starts());
        }
    }

    /// Records concurrent writes before the start of the history, so that any may be the last.
    fn hold_any(&mut self, key: &Value, values: &[&Value]) {
        let events = |kind| {
            (1..).zip(values).map(move |(writer, value): (i64, _)| Op {
                kind,
                process: Process::Client(-writer),
                f: "write".into(),
                key: (!key.is_nil()).then(|| key.clone()),
                value: (*value).clone(),
                ..Op::default()
            })
        };
        for op in events(OpType::Invoke).chain(events(OpType::Ok)) {
            let Ok(paired) = self.pairing.place(&op) else {
                return;
            };
            if let Some(call) = paired.call()
                && self.checker.take(call, &op).is_ok()
            {
                self.pairing.take_unordered(&op, paired);
            }
        }
    }

    /// Also reports an update that is missing after [`durability::RECOVERED`]. The history must be
    /// that of a built-in workload for this model.
    pub fn require_durability(&mut self, model: &str) {
        self.durability = Some(Box::new(Durability::of(model)));
    }

    /// Also reports a compare-and-set that was wrongly declined. The history must be that of a
    /// built-in workload on linearizable registers.
    pub fn judge_refusals(&mut self) {
        self.refusals = Some(Box::default());
    }

    /// Makes a check that forbids foresight also report a value that no write has given, even
    /// beside other violations. The store must have begun empty.
    pub fn report_unwritten_values(&mut self) {
        if let Some(foresight) = &mut self.foresight {
            foresight.starts_empty = true;
            foresight.is_always_reported = true;
        }
    }

    /// Takes any result that the model cannot give for a violation, and not for a malformed event.
    /// The caller must then ask for the [unclear ones](Check::unclear_results).
    #[doc(hidden)]
    pub fn judge_every_result(&mut self) {
        self.rejected.are_all_judged = true;
    }

    /// The impossible results that may be errors. `None` if so many are impossible that the model
    /// does not fit the history.
    #[doc(hidden)]
    pub fn unclear_results(&self) -> Option<&[Value]> {
        let fits = (self.rejected).are_exceptions(self.observations, self.updates.are_amounts);
        let lacks_steps = self.requests.as_ref().is_some_and(Requests::lack_steps);
        (fits || lacks_steps && self.contradiction.is_none()).then_some(&self.rejected.unclear)
    }

    /// Records that `lines` lines of the history could not be read.
    pub fn leave_out(&mut self, lines: u64) {
        self.left_out += lines;
    }

    /// Splits off the key, and turns a declined call into a failure.
    #[inline(never)]
    fn take_rewritten(&mut self, op: &Op) -> Result<Paired, OpError> {
        let mut op = match &mut self.separator {
            Some(keys) => keys.separated(op)?,
            None => op.clone(),
        };
        if is_declined(&op, self.functions.is_empty()) {
            op.kind = OpType::Fail;
            op.value = Value::Nil;
        }
        self.take(&op)
    }

    #[inline(always)]
    fn take(&mut self, op: &Op) -> Result<Paired, OpError> {
        let paired = self.pairing.place(op)?;
        match paired {
            Paired::Event => self.event(op)?,
            // The function was admitted with an earlier invocation.
            Paired::Completed(_) => {}
            Paired::Invoked(_) if self.pairing.remembers(&op.f) => {}
            Paired::Invoked(_) | Paired::Alone(_) => self.admit(op)?,
        }
        let is_plain = self.requests.is_none() && self.clients.is_empty() && self.finals.is_empty();
        match paired.call() {
            Some(call) if is_plain && !op.is_final => self.judge(call, op)?,
            Some(call) => self.judge_completed(call, op)?,
            None => {}
        }
        self.pairing.take(op, paired);
        Ok(paired)
    }

    #[inline(never)]
    fn event(&mut self, op: &Op) -> Result<(), OpError> {
        self.assertions.event(op)?;
        self.clients.see(op);
        self.checker.event(op);
        self.commands.event(op);
        self.durability.iter_mut().for_each(|it| it.event(op));
        Ok(())
    }

    /// Checks the first event of a call.
    #[inline(never)]
    fn admit(&self, op: &Op) -> Result<(), OpError> {
        if !self.functions.is_empty() && !self.functions.contains(&op.f.as_ref()) {
            return Err(OpError::unknown_function(op, self.functions));
        }
        if op.kind == OpType::Invoke { Ok(()) } else { self.allow_alone(op) }
    }

    /// Judges an event under its client's name, and with the steps and the mark of its invocation.
    #[inline(never)]
    fn judge_completed(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        let filled = match &mut self.requests {
            Some(requests) if self.rejected.are_all_judged => {
                requests.pass_any(call.process, op)?
            }
            Some(requests) => requests.pass(call.process, op)?,
            None => None,
        };
        let op = filled.as_ref().unwrap_or(op);
        let is_final = !self.finals.is_empty() && self.finals.remove(&call.number) || op.is_final;
        if is_final && op.kind == OpType::Invoke {
            self.finals.insert(call.number);
        }
        let process = self.clients.of(call.process);
        if process == call.process && is_final == op.is_final {
            return self.judge(call, op);
        }
        self.judge(
            CallId { process, ..call },
            &Op {
                is_final,
                ..self.clients.renamed(op)
            },
        )
    }

    #[inline(always)]
    fn judge(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        if let Err(error) = self.checker.take(call, op) {
            return self.judge_rejected(call, op, error);
        }
        if let Some(foresight) = &mut self.foresight {
            foresight.take(call, op);
        }
        if op.error.is_some() && self.contradiction.is_none() {
            self.contradiction = contradictions::of_marked(op);
        }
        self.succeeded += u64::from(op.kind == OpType::Ok);
        if let Some(durability) = &mut self.durability {
            durability.take(call, op);
        }
        if let Some(refusals) = &mut self.refusals {
            refusals.take(call, op);
        }
        if !self.updates.has_succeeded {
            self.updates.take(self.observer, call, op);
        }
        self.is_asked = self.is_asked || self.observer.asks(op);
        if self.observations == 0 || self.rejected.are_all_judged {
            self.observations += u64::from(self.observer.seen(op).observations > 0);
        }
        Ok(())
    }

    /// Once the model has understood a result, an impossible one is the store's fault.
    #[cold]
    #[inline(never)]
    fn judge_rejected(&mut self, call: CallId, op: &Op, error: OpError) -> Result<(), OpError> {
        let Some(finding) = self.rejected.judge(op, self.observations > 0) else {
            return Err(error);
        };
        self.contradiction.get_or_insert(finding);
        let unknown = Op {
            kind: OpType::Info,
            value: contradictions::without_results(op),
            ..op.clone()
        };
        self.judge(call, &unknown).map_err(|_| error)
    }

    /// Checks that this completion is allowed to appear without an invocation.
    fn allow_alone(&self, op: &Op) -> Result<(), OpError> {
        let expected = match self.checker.takes_ends_alone() {
            true if self.is_lenient => return Ok(()),
            true => "an earlier invocation; if the history has only completions, pass --lenient",
            false => {
                "an earlier invocation: this checker needs each operation's start time and \
                 arguments"
            }
        };
        let problem = format!(
            "process {} completes `{}` without invoking it",
            op.process, op.f
        );
        Err(OpError::new(op, problem, expected))
    }

    /// Whether the checker accepts [packed](crate::Value::Packed) transactions, which parse faster.
    pub fn takes_packed(&self) -> bool {
        self.checker.takes_packed()
    }

    /// Computes the verdict within the budget. If any part of the history was skipped, the verdict
    /// is `unknown`, because a skipped operation could explain an apparent anomaly.
    pub fn finish(self, budget: &Budget) -> Report {
        let budget = self
            .durability
            .as_ref()
            .map_or(*budget, |durability| durability.limit(budget));
        let mut report = self.checker.finish(&budget);
        if let Some(foresight) = self.foresight {
            foresight.conclude(&mut report);
        }
        let incomplete = self
            .requests
            .and_then(|requests| requests.conclude(&mut report));
        if let Some(finding) = self.contradiction.or(incomplete) {
            foresight::convict(&mut report, finding, false, |_| true);
            report.figures.remove("strongest_standing");
        }
        let mut titles = report.findings.iter().map(Finding::title);
        if titles.any(|it| it == Some(foresight::TITLE)) {
            // It breaks even the models whose definitions allow it.
            report.figures.remove("strongest_standing");
        }
        report.warn(self.pairing.warnings());
        if let Some(refusals) = self.refusals {
            refusals.conclude(&mut report);
        }
        if let Some(durability) = self.durability {
            durability.conclude(&mut report);
        }
        let is_unasked = self.succeeded > 0 && !self.is_asked;
        report.shows_nothing |= self.observations == 0 && report.validity != Validity::Invalid;
        if report.shows_nothing && report.validity == Validity::Valid && is_unasked {
            report.shows_nothing = false;
            report.warnings.push(NO_READS.to_owned());
        } else if report.shows_nothing
            && (self.succeeded == 0 || report.validity == Validity::Valid)
        {
            report.withdraw(match self.succeeded {
                0 => NOTHING_TESTED,
                _ => NO_SUCCESSFUL_READS,
            });
        }
        self.updates.conclude(&mut report);
        let has_assertions = self.assertions.were_evaluated();
        self.commands.conclude(&mut report, has_assertions);
        self.assertions.conclude(&mut report);
        if self.left_out > 0 {
            let skipped = match self.left_out {
                1 => "1 unusable line or operation was left out, and it".to_owned(),
                count => format!("{count} unusable lines or operations were left out, and they"),
            };
            report.withdraw(format!("{skipped} could change the verdict"));
        }
        report.round_times();
        report
    }
}

/// Whether a conditional call returned `false`, and so has failed. A user-defined model judges the
/// results of its locks itself.
fn is_declined(op: &Op, is_custom: bool) -> bool {
    matches!(op.value, Value::Bool(false))
        && op.kind == OpType::Ok
        && (op.f == "cas"
            || !is_custom && matches!(&*op.f, "acquire" | "release" | "txn" | "transfer"))
}
