//! Routes each *claim* (a consistency model to check) to a checker, and combines the reports.

use crate::Op;
use crate::check::budget::{Budget, NoShrinking};
use crate::check::report::{Claim, Report, Validity};
use crate::check::{Checker, OpError, Params};
use crate::consistency::{Model, weaker_or_equal};
use crate::history::CallId;
use crate::sessions::collections::CollectionsChecker;
use crate::sessions::counters::Counters;
use crate::sessions::{self, GUARANTEES};

/// Creates the default checker for a data model.
type Build = fn(&Params) -> Box<dyn Checker>;

/// The consistency models that `--consistency` accepts for a data model.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Judged {
    /// No consistency model applies. The checker verifies a fixed invariant.
    Invariant,
    /// Transactional models, in addition to the bank's invariant.
    Bank,
    /// Linearizability and sequential consistency.
    Objects,
    /// Linearizability, sequential consistency, causal models and session guarantees.
    Registers,
    /// Like `Registers`, plus consistent prefix. Session guarantees need a grow-only set.
    Sets,
    /// Like `Sets`, but sequential consistency is unsupported.
    GrowingSets,
    /// Like `Sets`, but reads also reveal the order of the elements.
    Logs,
    /// Like `Registers`, but session guarantees are only partly checked, as reads return only sums.
    Counters,
    /// Transactional models, causal models and session guarantees, on lists.
    Lists,
    /// Transactional models, causal models and session guarantees, on registers.
    RegisterTransactions,
    /// Transactional models.
    Transactions,
}

impl Judged {
    /// Whether linearizability and sequential consistency are checked by search.
    pub fn is_object(self) -> bool {
        match self {
            Judged::Objects | Judged::Registers | Judged::Sets | Judged::Logs => true,
            Judged::Counters => true,
            Judged::Invariant | Judged::Bank | Judged::GrowingSets => false,
            Judged::Lists | Judged::RegisterTransactions | Judged::Transactions => false,
        }
    }
}

/// The checker responsible for a claim.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Procedure {
    /// The data model's default checker, with one instance shared between claims.
    Shared,
    /// The data model's default checker, with a separate instance for each claim.
    PerClaim,
    /// The session guarantee checker, with one instance shared between claims.
    Sessions,
}

impl Procedure {
    /// The procedure for `claim`, or `None` if the claim is unsupported.
    pub fn of(judged: Judged, claim: Model) -> Option<Procedure> {
        use Judged::*;
        let is_of_transactions =
            matches!(judged, Bank | Lists | RegisterTransactions | Transactions)
                && claim.is_transactional();
        let has_sessions = !matches!(judged, Invariant | Bank | Objects | Transactions);
        match claim {
            _ if is_of_transactions => Some(Procedure::Shared),
            Model::Linearizable if judged.is_object() || matches!(judged, Bank | GrowingSets) => {
                Some(Procedure::Shared)
            }
            Model::Sequential if judged.is_object() => Some(Procedure::PerClaim),
            // The consistent prefix model can be checked only if reads return whole collections.
            Model::Prefix if !matches!(judged, Sets | GrowingSets | Logs) => None,
            claim => (has_sessions && GUARANTEES.contains(&claim)).then_some(Procedure::Sessions),
        }
    }
}

fn sessions(judged: Judged, claims: Vec<Model>, params: &Params) -> Box<dyn Checker> {
    match judged {
        Judged::Sets | Judged::GrowingSets => Box::new(CollectionsChecker::sets(claims)),
        Judged::Logs | Judged::Lists => Box::new(CollectionsChecker::lists(claims)),
        Judged::Counters => Box::new(Counters::new(claims, params)),
        _ => Box::new(sessions::Checker::new(claims, params)),
    }
}

/// Builds a checker for all claims in `params`.
pub(super) fn checker(judged: Judged, params: &Params, build: Build) -> Box<dyn Checker> {
    let claimed = |procedure| {
        let claims = params.consistency.iter().copied();
        // Unsupported claims go to the default checker.
        let by = |claim| Procedure::of(judged, claim).unwrap_or(Procedure::Shared);
        claims.filter(move |claim| by(*claim) == procedure)
    };
    let own = |claims: &[Model]| {
        build(&Params {
            consistency: claims.to_vec(),
            ..params.clone()
        })
    };
    let together: Vec<Model> = claimed(Procedure::Shared).collect();
    let guarantees: Vec<Model> = claimed(Procedure::Sessions).collect();
    let mut alone = claimed(Procedure::PerClaim).peekable();
    if guarantees.is_empty() && alone.peek().is_none() {
        return own(&together);
    }
    let mut parts: Vec<(Vec<Model>, Box<dyn Checker>)> = Vec::new();
    if !together.is_empty() {
        parts.push((together.clone(), own(&together)));
    }
    let may_help = judged.is_object() && together.is_empty() && !guarantees.is_empty();
    let linearizable = (may_help && !params.lenient).then(|| own(&[]));
    if !guarantees.is_empty() {
        parts.push((guarantees.clone(), sessions(judged, guarantees, params)));
    }
    // Run the search-based checkers last, because they may use up the time budget.
    parts.extend(alone.map(|claim| (vec![claim], own(&[claim]))));
    Box::new(Combined {
        object: match judged {
            Judged::Lists | Judged::RegisterTransactions | Judged::Transactions => "transactions",
            Judged::Objects => "objects",
            Judged::Sets | Judged::GrowingSets => "sets",
            Judged::Logs => "logs",
            Judged::Counters => "counters",
            _ => "registers",
        },
        parts,
        linearizable,
    })
}

/// Runs several checkers on one history.
struct Combined {
    /// The data type's name in the report.
    object: &'static str,
    /// Each checker with its claims. Never empty.
    parts: Vec<(Vec<Model>, Box<dyn Checker>)>,
    /// Asked only if a claim stays open, as when values repeat. Dropped if it refuses an event.
    linearizable: Option<Box<dyn Checker>>,
}

/// The most steps of a search for a linearization that would settle a weaker claim.
const SETTLING_STEPS_MAX: u64 = 10_000_000;

/// Lets the open claims hold that linearizability implies, if it holds.
fn settle(report: &mut Report, linearizable: Option<Box<dyn Checker>>, budget: &Budget) {
    let name = Model::Linearizable.name();
    let is_claimed = |it: &Claim| it.model == name && it.validity == Validity::Valid;
    let budget = Budget {
        steps: budget.steps.min(SETTLING_STEPS_MAX),
        workers: &NoShrinking,
        ..*budget
    };
    let holds = report.claims.iter().any(is_claimed)
        || linearizable.is_some_and(|it| it.finish(&budget).validity == Validity::Valid);
    if !holds {
        return;
    }
    // Each read of a linearizable object shows a prefix of its updates. Transactions may differ.
    let implied = weaker_or_equal(Model::Linearizable).or([Model::Prefix].into_iter().collect());
    for claim in &mut report.claims {
        if implied.iter().any(|it| it.name() == claim.model) {
            claim.validity = Validity::Valid;
        }
    }
    if report
        .claims
        .iter()
        .all(|it| it.validity == Validity::Valid)
    {
        report.validity = Validity::Valid;
        report.unknown = None;
    }
}

impl Checker for Combined {
    fn take(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        let mut checkers = self.parts.iter_mut().map(|(_, checker)| checker);
        checkers.try_for_each(|checker| checker.take(call, op))?;
        self.linearizable.take_if(|it| it.take(call, op).is_err());
        Ok(())
    }

    fn takes_ends_alone(&self) -> bool {
        let mut checkers = self.parts.iter().map(|(_, checker)| checker);
        checkers.all(|checker| checker.takes_ends_alone())
    }

    fn event(&mut self, op: &Op) {
        for (_, checker) in &mut self.parts {
            checker.event(op);
        }
    }

    fn finish(self: Box<Self>, budget: &Budget) -> Report {
        let object = self.object;
        let reports = self.parts.into_iter().map(|(claims, checker)| {
            let mut report = checker.finish(budget);
            if report.claims.is_empty() {
                let validity = report.validity;
                let claim = |model: &Model| Claim::new(*model, validity);
                report.claims = claims.iter().map(claim).collect();
            }
            report
        });
        let mut report = Report::joined(reports).expect("there is at least one report");
        if report.validity == Validity::Unknown {
            settle(&mut report, self.linearizable, budget);
        }
        let names: Vec<&str> = report.claims.iter().map(|claim| claim.model).collect();
        report.promise = format!("{} {object}", names.join(", "));
        report
    }
}

#[cfg(test)]
mod tests;
