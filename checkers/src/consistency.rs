//! The lattice of consistency models, and the anomalies that rule out each model.
//!
//! This module computes transitive closures over the [`models`] and [`anomalies`] tables. An
//! anomaly *rules out* each model that forbids it, and every stronger model. If anomaly A implies
//! anomaly B, then A also rules out the models that B rules out.

pub mod anomalies;
pub mod models;

use std::sync::LazyLock;

pub use anomalies::{ANOMALIES, Anomaly, AnomalyKind};
pub use models::{MODELS, Model, ModelKind};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct AnomalySet(u128);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ModelSet(u64);

impl AnomalySet {
    pub fn insert(&mut self, anomaly: Anomaly) {
        self.0 |= 1 << anomaly as u32;
    }

    pub fn contains(self, anomaly: Anomaly) -> bool {
        self.0 >> (anomaly as u32) & 1 == 1
    }

    pub fn is_empty(self) -> bool {
        self.0 == 0
    }

    pub fn intersects(self, other: AnomalySet) -> bool {
        self.0 & other.0 != 0
    }

    /// The members in the order of [`ANOMALIES`].
    pub fn iter(self) -> impl Iterator<Item = Anomaly> {
        ANOMALIES
            .iter()
            .map(|kind| kind.anomaly)
            .filter(move |anomaly| self.contains(*anomaly))
    }

    /// These anomalies, plus every anomaly that they imply.
    pub fn closure(self) -> AnomalySet {
        let implied = self.iter().map(|anomaly| IMPLIED[anomaly as usize]);
        implied.fold(self, |all, implied| AnomalySet(all.0 | implied.0))
    }
}

impl FromIterator<Anomaly> for AnomalySet {
    fn from_iter<I: IntoIterator<Item = Anomaly>>(anomalies: I) -> AnomalySet {
        let mut set = AnomalySet::default();
        anomalies
            .into_iter()
            .for_each(|anomaly| set.insert(anomaly));
        set
    }
}

impl ModelSet {
    pub fn all() -> ModelSet {
        MODELS.iter().map(|kind| kind.model).collect()
    }

    pub fn insert(&mut self, model: Model) {
        self.0 |= 1 << model as u32;
    }

    pub fn contains(self, model: Model) -> bool {
        self.0 >> (model as u32) & 1 == 1
    }

    pub fn is_empty(self) -> bool {
        self.0 == 0
    }

    pub fn and(self, other: ModelSet) -> ModelSet {
        ModelSet(self.0 & other.0)
    }

    pub fn or(self, other: ModelSet) -> ModelSet {
        ModelSet(self.0 | other.0)
    }

    pub fn without(self, other: ModelSet) -> ModelSet {
        ModelSet(self.0 & !other.0)
    }

    /// The members in the order of [`MODELS`], which lists stronger transactional models first.
    pub fn iter(self) -> impl Iterator<Item = Model> {
        MODELS
            .iter()
            .map(|kind| kind.model)
            .filter(move |model| self.contains(*model))
    }

    /// The members that are not implied by any other member.
    pub fn strongest(self) -> Vec<Model> {
        let dominated = |model: Model| {
            self.iter()
                .any(|other| other != model && weaker_or_equal(other).contains(model))
        };
        self.iter().filter(|model| !dominated(*model)).collect()
    }

    /// The members that do not imply any other member.
    pub fn weakest(self) -> Vec<Model> {
        let dominates = |model: Model| !self.and(weaker_or_equal(model)).eq(&ModelSet::from(model));
        self.iter().filter(|model| !dominates(*model)).collect()
    }
}

impl From<Model> for ModelSet {
    fn from(model: Model) -> ModelSet {
        [model].into_iter().collect()
    }
}

impl FromIterator<Model> for ModelSet {
    fn from_iter<I: IntoIterator<Item = Model>>(models: I) -> ModelSet {
        let mut set = ModelSet::default();
        models.into_iter().for_each(|model| set.insert(model));
        set
    }
}

/// For each anomaly, the anomalies it implies, including itself.
static IMPLIED: LazyLock<Vec<AnomalySet>> = LazyLock::new(|| {
    let reached = |kind: &AnomalyKind| reach(kind.anomaly, |anomaly| anomaly.kind().implies);
    ANOMALIES
        .iter()
        .map(|kind| reached(kind).collect())
        .collect()
});

/// For each model, the models it implies, including itself.
static WEAKER: LazyLock<Vec<ModelSet>> = LazyLock::new(|| {
    let reached = |kind: &ModelKind| reach(kind.model, |model| model.kind().weaker);
    MODELS.iter().map(|kind| reached(kind).collect()).collect()
});

/// For each model, its forbidden anomalies, including those inherited from weaker models.
static FORBIDDEN: LazyLock<Vec<AnomalySet>> = LazyLock::new(|| {
    let weaker = |kind: &ModelKind| weaker_or_equal(kind.model).iter();
    let forbidden = |kind| weaker(kind).flat_map(|model| model.kind().forbids.iter().copied());
    MODELS
        .iter()
        .map(|kind| forbidden(kind).collect())
        .collect()
});

/// The transitive closure of `next`, starting with `first`.
fn reach<T: Copy + PartialEq + 'static>(
    first: T,
    next: impl Fn(T) -> &'static [T],
) -> impl Iterator<Item = T> {
    let mut reached = vec![first];
    let mut at = 0;
    while let Some(member) = reached.get(at).copied() {
        let new = next(member).iter().filter(|other| !reached.contains(other));
        let new: Vec<T> = new.copied().collect();
        reached.extend(new);
        at += 1;
    }
    reached.into_iter()
}

/// The model itself and every model it implies.
pub fn weaker_or_equal(model: Model) -> ModelSet {
    WEAKER[model as usize]
}

/// The anomalies that the table lists as forbidden for `model` or any weaker model. Unlike
/// [`ruled_out`], this function ignores implications between anomalies.
pub fn forbidden(model: Model) -> AnomalySet {
    FORBIDDEN[model as usize]
}

/// The models that a history with these anomalies cannot satisfy.
pub fn ruled_out(anomalies: AnomalySet) -> ModelSet {
    let shown = anomalies.closure();
    MODELS
        .iter()
        .map(|kind| kind.model)
        .filter(|model| forbidden(*model).intersects(shown))
        .collect()
}

/// Whether `anomaly` alone rules out `model`.
pub fn breaks(anomaly: Anomaly, model: Model) -> bool {
    ruled_out([anomaly].into_iter().collect()).contains(model)
}

/// Whether a transaction may read what another has not committed.
pub(crate) fn allows_dirty_reads(model: Model) -> bool {
    model.is_transactional() && !breaks(Anomaly::G1a, model)
}

#[cfg(test)]
mod tests;
