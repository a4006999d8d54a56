//! Checks the models for which the known dependencies are inconclusive. Serializability and
//! snapshot isolation need a [search](super::isolation::search). Weaker models are checked against
//! their [axioms](super::axioms). Proofs that work without a dependency graph are tried first.
//!
//! A graph without anomalies is not always a proof. The version order is only partly known, and
//! every way of completing it might create a cycle. Models are tried from strongest to weakest. If
//! a model holds, all weaker models hold. If a model fails, all stronger models fail.

use super::axioms::{Axiom, Units, axiom, violations};
use super::evidence::{Evidence, Searched};
use super::history::{History, NEVER};
use super::order::turns;
use super::{Datatype, ReadsReveal};
use crate::check::Params;
use crate::check::budget::{Exhausted, Meter};
use crate::check::report::Finding;
use crate::consistency::{Anomaly, MODELS, Model, ModelSet, ruled_out, weaker_or_equal};
use crate::graph::{Graph, Kinds, Node, PROCESS, REALTIME, RW, THROUGH, WR, WW};
use crate::transactions::isolation::Level;
use crate::transactions::isolation::polygraph::{Access, Accesses, Form, Polygraph};
use crate::transactions::isolation::search::decide;

/// For histories of up to this many micro-operations, checking every model takes milliseconds.
const MOPS_SHORT_MAX: usize = 1 << 12;

/// The step budget for *unclaimed* models, which the user did not ask to check. A short history
/// gets a fixed budget. A longer history gets a fraction of the steps used so far. If a violation
/// was found, the larger of these two budgets applies.
const STEPS_UNCLAIMED_MAX: u64 = 1 << 22;
const STEPS_UNCLAIMED_SHARE: u64 = 4;

/// Unclaimed models are skipped if the history has more micro-operations than this.
const MOPS_UNCLAIMED_MAX: usize = 1 << 19;

/// The search parameters for a model. The search must respect the edges in `order` as well as the
/// data dependencies. If the search fails, it reports `anomaly`.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Method {
    pub form: Form,
    pub order: Kinds,
    pub anomaly: Anomaly,
}

/// How to check a model when the known dependencies are inconclusive.
#[derive(Debug, Clone, Copy)]
pub(crate) enum ModelCheck {
    Search(Method),
    Axiom(Axiom),
}

/// Returns the check that `model` needs in addition to cycle detection, if any. Snapshot isolation
/// needs a search even for lists and sets, because reads leave some writes unordered. Returns
/// `None` for a real-time model if the history has no times.
pub(crate) fn how<D: Datatype>(history: &History<D>, model: Model) -> Option<ModelCheck> {
    if history.sessions_only && model.keeps_real_time() {
        return None;
    }
    let method = method(model, history.sessions_only).map(ModelCheck::Search);
    let method = method.filter(|how| match D::READS_REVEAL {
        ReadsReveal::Order => !how.is(Form::Serial),
        ReadsReveal::Last => true,
        ReadsReveal::Sum => false,
    });
    let axiom = axiom(model, history.sessions_only).filter(|_| D::AXIOMS.is_some());
    method.or(axiom.map(ModelCheck::Axiom))
}

impl ModelCheck {
    fn anomaly(self) -> Anomaly {
        match self {
            ModelCheck::Search(method) => method.anomaly,
            ModelCheck::Axiom(axiom) => axiom.anomaly,
        }
    }

    /// The models that hold if `model` does.
    fn proves(self, model: Model) -> ModelSet {
        let strongest = match &self {
            ModelCheck::Search(_) => &[model],
            ModelCheck::Axiom(axiom) => axiom.proves,
        };
        let weaker = strongest.iter().copied().map(weaker_or_equal);
        weaker.fold(ModelSet::default(), ModelSet::or)
    }

    pub fn is(self, form: Form) -> bool {
        matches!(self, ModelCheck::Search(method) if method.form == form)
    }
}

/// The models to check: those asked for, or else the strongest that the history can show.
pub(crate) fn claims_of(params: &Params) -> Vec<Model> {
    match params.consistency[..] {
        [] if params.sessions_only => vec![Model::Serializable],
        [] => vec![Model::StrictSerializable],
        _ => params.consistency.clone(),
    }
}

pub(crate) fn method(model: Model, sessions_only: bool) -> Option<Method> {
    let (form, order, anomaly) = match model {
        Model::StrictSerializable => (Form::Serial, REALTIME, Anomaly::NonserializableRealtime),
        Model::StrongSessionSerializable => {
            (Form::Serial, PROCESS, Anomaly::NonserializableProcess)
        }
        // Without predicate reads, repeatable read forbids the same cycles as serializability.
        Model::Serializable | Model::RepeatableRead => (Form::Serial, 0, Anomaly::Nonserializable),
        Model::StrongSnapshotIsolation => (Form::Snapshot, REALTIME, Anomaly::NonsnapshotRealtime),
        Model::StrongSessionSnapshotIsolation => {
            (Form::Snapshot, PROCESS, Anomaly::NonsnapshotProcess)
        }
        Model::SnapshotIsolation => (Form::Snapshot, 0, Anomaly::Nonsnapshot),
        Model::Prefix => (Form::Prefix, 0, Anomaly::Nonprefix),
        _ => return None,
    };
    Some(Method {
        form,
        order: order | if sessions_only { PROCESS } else { 0 },
        anomaly,
    })
}

/// Whether the absence of anomalies proves `model`. `is_open` means that the order of some writers
/// is unknown. The unknown order does not matter if the model forbids all cycles or ignores
/// anti-dependencies. If there are no anomalies, the edges relevant to such a model form an acyclic
/// graph, and any topological order of that graph satisfies the model.
fn proves(model: Model, is_open: bool) -> bool {
    match model {
        Model::StrictSerializable
        | Model::StrongSessionSerializable
        | Model::Serializable
        | Model::RepeatableRead
        | Model::StrongReadCommitted
        | Model::StrongSessionReadCommitted
        | Model::ReadCommitted
        | Model::StrongReadUncommitted
        | Model::StrongSessionReadUncommitted
        | Model::ReadUncommitted => true,
        Model::StrongSnapshotIsolation
        | Model::StrongSessionSnapshotIsolation
        | Model::SnapshotIsolation
        | Model::ConsistentView => !is_open,
        _ => false,
    }
}

impl<D: Datatype> Evidence<'_, D> {
    /// Whether `model` is proven to hold. Assumes that no anomaly has ruled it out.
    pub fn holds(&self, model: Model) -> bool {
        if self.unordered.contains(model) {
            return false;
        }
        let by_anomalies = |model: Model| {
            let how = how(self.history, model);
            let is_open = match D::READS_REVEAL {
                _ if self.history.sessions_only && model.keeps_real_time() => true,
                _ if axiom(model, self.history.sessions_only).is_some() => true,
                ReadsReveal::Sum => true,
                ReadsReveal::Last if how.is_some() => true,
                _ => !proves(model, self.is_open),
            };
            model.kind().complete && !is_open && !self.is_narrow
        };
        if self.searched.valid.contains(model) || by_anomalies(model) {
            return true;
        }
        let out = self.ruled_out();
        let mut stronger = MODELS.iter().map(|kind| kind.model);
        stronger.any(|stronger| {
            by_anomalies(stronger)
                && !out.contains(stronger)
                && weaker_or_equal(stronger).contains(model)
        })
    }
}

/// Whether deciding every model is cheap.
pub(crate) fn is_short<D: Datatype>(history: &History<D>) -> bool {
    history.mops.len() <= MOPS_SHORT_MAX
}

/// Tries to prove the claims by finding a serial order that respects real time.
pub(crate) fn prove_by_order<'h, D: Datatype>(
    history: &'h History<D>,
    claims: &'h [Model],
    meter: &mut Meter,
) -> Option<Evidence<'h, D>> {
    let proven = weaker_or_equal(Model::StrictSerializable);
    if history.sessions_only || !claims.iter().all(|claim| proven.contains(*claim)) {
        return None;
    }
    // If no transaction read another's write, the history may have tested nothing. Leave that case
    // to the full dependency analysis.
    let reads = (D::SERIAL_ORDER?)(history, meter).filter(|reads| *reads > 0)?;
    let mut evidence = Evidence::new(history, claims);
    evidence.dependencies = reads;
    evidence.searched.valid = proven;
    Some(evidence)
}

/// Tries to prove the claims by their axioms alone. Returns `None` if a claimed model has no axiom,
/// or if the history violates one.
pub(crate) fn prove_by_axioms<'h, D: Datatype>(
    history: &'h History<D>,
    claims: &'h [Model],
    meter: &mut Meter,
) -> Option<Evidence<'h, D>> {
    let view = D::AXIOMS.filter(|view| view.stands_alone)?;
    let axiom = |claim: &Model| match how(history, *claim)? {
        ModelCheck::Axiom(axiom) => Some((ModelCheck::Axiom(axiom).proves(*claim), axiom.level)),
        ModelCheck::Search(_) => None,
    };
    let axioms: Vec<(ModelSet, Level)> = claims.iter().map(axiom).collect::<Option<_>>()?;
    let mut evidence = Evidence::new(history, claims);
    evidence.is_narrow = true;
    let units = (view.units)(&evidence);
    if !units.explains_all_reads() {
        return None;
    }
    for (proven, level) in axioms {
        if !violations(&units, level, None, meter).ok()?.is_empty() {
            return None;
        }
        evidence.searched.valid = evidence.searched.valid.or(proven);
    }
    evidence.dependencies = units.dependencies();
    Some(evidence)
}

/// Checks the models that the dependency graph left undecided. `accesses` must be sorted by key.
pub(crate) fn search<D: Datatype>(
    evidence: &Evidence<D>,
    graph: &Graph,
    accesses: Vec<Access>,
    meter: &mut Meter,
) -> Searched {
    let mut searched = Searched::default();
    let mut out = ruled_out(evidence.shown());
    let claimed = |model: &Model| evidence.claims.contains(model);
    let all = || MODELS.iter().map(|kind| kind.model);
    let history = evidence.history;
    // If a claimed model is violated, users want to know whether snapshot isolation holds.
    let is_violated = evidence.claims.iter().any(|claim| out.contains(*claim));
    let is_cheap = |model: &Model| {
        let is_axiom = matches!(how(history, *model), Some(ModelCheck::Axiom(_)));
        is_axiom
            || D::READS_REVEAL == ReadsReveal::Last
            || is_violated && *model == Model::SnapshotIsolation
    };
    let is_long = history.mops.len() > MOPS_UNCLAIMED_MAX;
    let asked = |model: &Model| !is_long && !claimed(model) && is_cheap(model);
    // Try the strongest models first. A serial order is faster to find than a snapshot order, and
    // it proves snapshot isolation too.
    let order = all().filter(|model| claimed(model) || asked(model));
    let mut decider = Decider {
        evidence,
        graph,
        recorded: accesses,
        accesses: None,
        units: None,
        turns: if history.sessions_only { turns(history) } else { Vec::new() },
    };
    let mut unclaimed = meter.fresh(if is_short(history) {
        STEPS_UNCLAIMED_MAX
    } else if is_violated {
        STEPS_UNCLAIMED_MAX.max(meter.steps() / STEPS_UNCLAIMED_SHARE)
    } else {
        meter.steps() / STEPS_UNCLAIMED_SHARE
    });
    let mut is_spent = false;
    for model in order {
        let Some(how) = how(history, model).filter(|_| claimed(&model) || !is_spent) else {
            continue;
        };
        if out.contains(model) || searched.valid.contains(model) || evidence.holds(model) {
            continue;
        }
        let decided = if claimed(&model) {
            decider.decide(how, meter)
        } else {
            decider.decide(how, &mut unclaimed)
        };
        match decided {
            Ok(findings) if findings.is_empty() => {
                searched.valid = searched.valid.or(how.proves(model));
            }
            Ok(findings) => {
                let anomaly = how.anomaly();
                out = out.or(ruled_out([anomaly].into_iter().collect()));
                let findings = findings.into_iter().map(|finding| (anomaly, finding));
                searched.refuted.extend(findings);
            }
            Err(exhausted) if claimed(&model) => {
                searched.cut_short.get_or_insert((model, exhausted));
            }
            Err(_) => is_spent = true,
        }
    }
    searched
}

/// The inputs for checking a model. Some are built lazily.
struct Decider<'a, 'h, D: Datatype> {
    evidence: &'a Evidence<'h, D>,
    graph: &'a Graph,
    /// The raw accesses, which move to `accesses` when a search first needs them.
    recorded: Vec<Access>,
    accesses: Option<Accesses>,
    units: Option<Units<D>>,
    /// The estimated time of each transaction, for histories without timing information.
    turns: Vec<u32>,
}

impl<D: Datatype> Decider<'_, '_, D> {
    /// The violations of a model. Empty if the model holds.
    fn decide(&mut self, how: ModelCheck, meter: &mut Meter) -> Result<Vec<Finding>, Exhausted> {
        let history = self.evidence.history;
        let method = match how {
            ModelCheck::Search(method) => method,
            ModelCheck::Axiom(axiom) => {
                let units = match self.units.take() {
                    Some(units) => units,
                    None => {
                        let view = D::AXIOMS.expect("only datatypes with axioms report an axiom");
                        Units::new(view, self.evidence, meter)?
                    }
                };
                return self.units.insert(units).decide(axiom, self.evidence, meter);
            }
        };
        let recorded = &mut self.recorded;
        let sorted = || Accesses::new(history.txns.len() as u32, std::mem::take(recorded));
        let polygraph = Polygraph {
            form: method.form,
            graph: self.graph,
            mask: WW | WR | RW | THROUGH | method.order,
            accesses: self.accesses.get_or_insert_with(sorted),
        };
        let span = |event: Node| {
            let Some((txn, _)) = polygraph.txn_of(event) else {
                return [0, NEVER];
            };
            let row = history.txn(txn);
            let turn = self.turns.get(txn as usize);
            turn.map_or([row.begin, row.end], |turn| [0, *turn])
        };
        let decided = decide(&polygraph, span, meter)?;
        let refuted = |refutation| history.refuted(method, &polygraph, &refutation);
        Ok(decided.err().map(refuted).into_iter().collect())
    }
}
