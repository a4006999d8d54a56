//! Transactions that write, read and delete rows and scan ranges of keys. A scan is a predicate
//! read (Adya 1999, section 3.1.1): it also observes that the other keys of its range are absent.
//!
//! Values are unique per key, so a row identifies its writer. An absence does not: it may come from
//! the empty table or from any delete. Nor does a delete say whether it found a row. The check
//! therefore has two parts:
//!
//! 1. What is certain becomes a history of [registers](super::register), in which the usual
//!    inference finds anomalies and explains them. That is done with and without the absences that
//!    scans saw. A cycle that needs such an absence is a *phantom*, and its name lacks `-item`.
//! 2. If something was left out, a [search] over the states of the table decides the serializable
//!    and snapshot models exactly.
//!
//! An absence never comes from a delete that began after the reader had ended. A delete that finds
//! no row writes nothing, so it conflicts with no other write.

mod certain;
mod phantoms;
mod refutation;
mod search;
mod steps;
#[cfg(test)]
mod tests;

use super::Register;
use super::axioms::axiom;
use super::evidence::{Evidence, Searched};
use super::history::History;
use super::inference::infer;
use super::serialization::{Method, claims_of, method};
use crate::check::budget::{Budget, Exhausted, Meter};
use crate::check::report::Report;
use crate::check::{Assume, Checker, OpError, Params};
use crate::consistency::{Model, ModelSet, weaker_or_equal};
use crate::history::CallId;
use crate::{Op, Value};
use certain::{Certain, Reads};
use steps::Steps;

const MODEL: &str = "rw-range";
const OBJECTS: &str = "rows";

/// The models that the search decides, cheapest first.
const SEARCHED: [Model; 6] = [
    Model::StrictSerializable,
    Model::StrongSnapshotIsolation,
    Model::StrongSessionSerializable,
    Model::Serializable,
    Model::StrongSessionSnapshotIsolation,
    Model::SnapshotIsolation,
];

/// Checks transactions of `[:w k v]`, `[:r k v]`, `[:delete k]` and `[:scan [from to] rows]`.
pub(crate) struct Ranges {
    /// The transactions' times and outcomes. Their micro-operations are filled in for each pass.
    history: History<Register>,
    steps: Steps,
    claims: Vec<Model>,
}

impl Ranges {
    pub fn new(params: &Params) -> Ranges {
        Ranges {
            history: History::new(params.sessions_only),
            steps: Steps::default(),
            claims: claims_of(params),
        }
    }

    fn judge(&mut self, meter: &mut Meter) -> Result<Report, Exhausted> {
        let certain = Certain::of(&mut self.history, &self.steps, meter)?;
        if let Some(report) = self.prove_by_order(&certain, meter) {
            return Ok(report);
        }
        self.history.replace_mops(certain.mops(Reads::All));
        let all = self.evidence(&certain, meter);
        let phantoms = phantoms::findings(&all, &certain, &self.steps);
        let (dependencies, cut_short) = (all.dependencies, all.cut_short);
        let mut undecided = all.searched.cut_short;
        let mut valid = holding(&all, |_| certain.is_whole(Reads::All));

        self.history.replace_mops(certain.mops(Reads::Items));
        let mut evidence = self.evidence(&certain, meter);
        valid = valid.or(holding(&evidence, |model| {
            self.ignores_absences(model, &certain)
        }));
        let shown = evidence.shown().closure();
        let is_new = |found: &phantoms::Found| found.unless.is_none_or(|it| !shown.contains(it));
        let phantoms = phantoms.into_iter().filter(is_new);
        let refuted = phantoms.map(|found| (found.anomaly, found.finding));
        evidence.searched.refuted.extend(refuted);
        evidence.dependencies = dependencies;
        evidence.cut_short = evidence.cut_short.or(cut_short);
        undecided = undecided.or(evidence.searched.cut_short.take());
        (evidence.searched.valid, evidence.is_narrow) = (valid, true);
        self.search(&certain, &mut evidence, meter);
        let is_open = |(model, _): &(Model, _)| is_undecided(&evidence, *model);
        evidence.searched.cut_short = evidence.searched.cut_short.or(undecided).filter(is_open);
        Ok(evidence.report_as(MODEL, OBJECTS))
    }

    /// Tries to prove the claims with a short search for a serial order that respects real time.
    fn prove_by_order(&self, certain: &Certain, meter: &Meter) -> Option<Report> {
        let strict = method(Model::StrictSerializable, false)?;
        let reads = certain.rows_read();
        if self.history.sessions_only || !certain.is_consistent || reads == 0 {
            return None;
        }
        let mut meter = meter.fresh(search::short_steps(certain.units.len()));
        search::decide(&certain.units, strict, &mut meter)
            .ok()?
            .ok()?;
        let evidence = Evidence {
            dependencies: reads,
            is_narrow: true,
            searched: Searched {
                valid: weaker_or_equal(Model::StrictSerializable),
                ..Searched::default()
            },
            ..Evidence::new(&self.history, &self.claims)
        };
        Some(evidence.report_as(MODEL, OBJECTS))
    }

    /// Checks the current micro-operations as transactions on registers.
    fn evidence(&self, certain: &Certain, meter: &mut Meter) -> Evidence<'_, Register> {
        let mut inference = infer(&self.history, Assume::default(), meter);
        for misread in &certain.misreads {
            let case = || misread.case(&self.history);
            inference.cases.add(misread.anomaly, case);
        }
        Evidence::gather(inference, &self.claims, meter)
    }

    /// Whether `model` holds as soon as it holds for the certain reads of single rows. Models that
    /// allow anti-dependencies can take every absence for the empty table's.
    fn ignores_absences(&self, model: Model, certain: &Certain) -> bool {
        let allows_misses = weaker_or_equal(Model::StrongReadCommitted).contains(model);
        allows_misses && axiom(model, self.history.sessions_only).is_none()
            || model == Model::RepeatableRead && certain.is_whole(Reads::Items)
    }

    /// Searches for an order for each undecided claim, and briefly for the models that imply one.
    fn search(&self, certain: &Certain, evidence: &mut Evidence<Register>, meter: &mut Meter) {
        let sessions_only = self.history.sessions_only;
        for model in SEARCHED {
            let implied = weaker_or_equal(model);
            let mut open = self
                .claims
                .iter()
                .filter(|claim| is_undecided(evidence, **claim));
            let is_useful = open.any(|claim| implied.contains(*claim))
                && is_undecided(evidence, model)
                && !(sessions_only && model.keeps_real_time());
            let Some(method) = method(model, sessions_only).filter(|_| is_useful) else {
                continue;
            };
            let is_claimed = self.claims.contains(&model);
            let mut short = meter.fresh(search::short_steps(certain.units.len()));
            let allowed = if is_claimed { &mut *meter } else { &mut short };
            let searched = &mut evidence.searched;
            match search::decide(&certain.units, method, allowed) {
                Ok(Ok(())) => searched.valid = searched.valid.or(implied),
                Ok(Err(stuck)) => {
                    let anomaly = phantoms::with_predicates(method.anomaly);
                    let method = Method { anomaly, ..method };
                    let finding = refutation::finding(&self.history, method, &stuck, meter);
                    searched.refuted.push((anomaly, finding));
                }
                Err(exhausted) if is_claimed => searched.cut_short = Some((model, exhausted)),
                Err(_) => {}
            }
        }
    }
}

fn is_undecided(evidence: &Evidence<Register>, model: Model) -> bool {
    !evidence.searched.valid.contains(model) && !evidence.ruled_out().contains(model)
}

/// The models that the evidence proves and that `counts` accepts, and all weaker ones.
fn holding(evidence: &Evidence<Register>, counts: impl Fn(Model) -> bool) -> ModelSet {
    let is_complete = evidence.cut_short.is_none() && evidence.ambiguous.is_empty();
    let standing = ModelSet::all().without(evidence.ruled_out()).iter();
    let holds = |model: &Model| model.is_transactional() && evidence.holds(*model);
    let holding = standing.filter(|model| is_complete && counts(*model) && holds(model));
    holding
        .map(weaker_or_equal)
        .fold(ModelSet::default(), ModelSet::or)
}

impl Checker for Ranges {
    fn takes_ends_alone(&self) -> bool {
        true
    }

    fn take(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        let steps = self.steps.parse(call, op, &mut self.history)?;
        let bare = Op {
            value: Value::Nil,
            f: op.f.clone(),
            process: op.process.clone(),
            key: op.key.clone(),
            node: None,
            error: op.error.clone(),
            ..*op
        };
        self.history.take(call, &bare)?;
        self.steps.store(call, steps);
        Ok(())
    }

    fn finish(mut self: Box<Self>, budget: &Budget) -> Report {
        let mut report = self.judge(&mut budget.meter()).unwrap_or_else(|exhausted| {
            let evidence = Evidence {
                is_narrow: true,
                cut_short: Some(("the listing of the keys that scans missed", exhausted)),
                ..Evidence::new(&self.history, &self.claims)
            };
            evidence.report_as(MODEL, OBJECTS)
        });
        report.figure("scans", self.steps.scans());
        for finding in &mut report.findings {
            self.steps.show(finding, &self.history);
        }
        report
    }
}
