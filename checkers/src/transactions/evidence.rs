//! The evidence collected for the report on a transactional history.

use super::Datatype;
use super::history::History;
use super::inference::{Ambiguous, Cases};
use super::phenomena::Phenomena;
use crate::check::budget::Exhausted;
use crate::check::report::Finding;
use crate::consistency::{Anomaly, AnomalySet, Model, ModelSet, allows_dirty_reads, ruled_out};

pub(crate) struct Evidence<'h, D: Datatype> {
    pub history: &'h History<D>,
    pub claims: &'h [Model],
    /// Whether each transaction certainly took effect.
    pub committed: Vec<bool>,
    pub cases: Cases,
    pub ambiguous: Vec<Ambiguous>,
    pub dependencies: usize,
    pub phenomena: Phenomena,
    /// The anomalies that remain if every transaction with an unknown outcome has aborted. `None`
    /// if that cannot matter.
    pub if_aborted: Option<AnomalySet>,
    /// The models for which diverging reads leave no order of the acknowledged writes.
    pub unordered: ModelSet,
    /// Whether the order of some versions is unknown.
    pub is_open: bool,
    /// Search results for the models that the dependency graph left undecided.
    pub searched: Searched,
    /// Only the claimed models were checked.
    pub is_narrow: bool,
    /// The phase in which the budget ran out, if it did.
    pub cut_short: Option<(&'static str, Exhausted)>,
}

#[derive(Debug, Default)]
pub(crate) struct Searched {
    /// The models that hold, including implied ones.
    pub valid: ModelSet,
    pub refuted: Vec<(Anomaly, Finding)>,
    /// A model that was claimed and could not be decided.
    pub cut_short: Option<(Model, Exhausted)>,
}

impl<'h, D: Datatype> Evidence<'h, D> {
    pub fn new(history: &'h History<D>, claims: &'h [Model]) -> Evidence<'h, D> {
        Evidence {
            history,
            claims,
            committed: Vec::new(),
            cases: Cases::default(),
            ambiguous: Vec::new(),
            dependencies: 0,
            phenomena: Phenomena::default(),
            if_aborted: None,
            unordered: ModelSet::default(),
            is_open: false,
            searched: Searched::default(),
            is_narrow: false,
            cut_short: None,
        }
    }

    /// Every anomaly found so far.
    pub fn shown(&self) -> AnomalySet {
        let cases = self.cases.counts().map(|(anomaly, _)| anomaly);
        let cycles = self.phenomena.witnesses.iter().map(|w| w.anomaly);
        let searched = self.searched.refuted.iter().map(|(anomaly, _)| *anomaly);
        cases.chain(cycles).chain(searched).collect()
    }

    /// The models that the anomalies rule out. If a model allows dirty reads, a read does not show
    /// that its writer committed, so the order of that writer proves nothing against the model.
    pub fn ruled_out(&self) -> ModelSet {
        let out = ruled_out(self.shown());
        let Some(if_aborted) = self.if_aborted else {
            return out;
        };
        let cases = self.cases.counts().map(|(anomaly, _)| anomaly);
        let cases = cases.filter(|anomaly| *anomaly != Anomaly::CyclicVersions);
        let certain = ruled_out(cases.chain(if_aborted.iter()).collect());
        let is_out = |model: &Model| !allows_dirty_reads(*model) || certain.contains(*model);
        out.iter().filter(is_out).collect()
    }
}
