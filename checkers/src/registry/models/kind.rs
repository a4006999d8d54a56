//! What is known about each model, and which options fit it.

use crate::check::per_key::PerKey;
use crate::check::{Check, Checker, Params, Reads, keys};
use crate::consistency::{self, Model as Consistency};
use crate::formats::Rival;
use crate::registry::claims::{self, Judged, Procedure};
use crate::{Op, Value};

/// A data model and its checker.
#[derive(Debug)]
pub struct ModelKind {
    /// The name `--model` takes.
    pub name: &'static str,
    pub aliases: &'static [&'static str],
    pub about: &'static str,
    /// The functions that the model supports.
    pub functions: &'static [&'static str],
    pub judged: Judged,
    pub(super) build: fn(&Params) -> Box<dyn Checker>,
}

impl ModelKind {
    /// Whether this model's histories can be checked against `consistency`.
    pub fn judges(&self, consistency: Consistency) -> bool {
        Procedure::of(self.judged, consistency).is_some()
    }

    /// Checks that every claim is supported. The error lists the supported consistency models.
    pub fn fits(&self, claims: &[Consistency]) -> Result<(), String> {
        let Some(claimed) = claims.iter().find(|claimed| !self.judges(**claimed)) else {
            return Ok(());
        };
        let judged = consistency::MODELS
            .iter()
            .filter(|kind| self.judges(kind.model));
        let names: Vec<&str> = judged.map(|kind| kind.name).collect();
        let instead = match names.as_slice() {
            [] => "this model checks its own invariant and takes no consistency model".to_owned(),
            names => format!("expected one of {}", names.join(", ")),
        };
        let (claimed, model) = (claimed.name(), self.name);
        Err(format!(
            "{claimed} cannot be checked for model {model}: {instead}"
        ))
    }

    /// Infers from one operation whether values are `[key value]` pairs. Returns `None` if unsure.
    pub fn detect_keys(&self, op: &Op) -> Option<bool> {
        keys::are_keyed([op])
    }

    /// Whether another reading of a file could change this model's verdict. The order of calls with
    /// equal times cannot if the checker follows each client's own order.
    pub fn depends_on(&self, rival: &Rival, claims: &[Consistency]) -> bool {
        let needs_time =
            |it: &Consistency| it.keeps_real_time() || *it == Consistency::Linearizable;
        let follows_clients = self.judged.is_object()
            || self.functions.is_empty()
            || self.name == "lock-safety"
            || matches!(self.judged, Judged::Lists | Judged::RegisterTransactions)
            || !claims.is_empty() && !claims.iter().any(needs_time);
        !(rival.is_of_ties() && follows_clients)
    }

    /// Whether a two-element value may be a `[key value]` pair in this model.
    pub(in crate::registry) fn has_keys(&self) -> bool {
        let is_keyed = matches!(
            self.judged,
            Judged::Registers | Judged::GrowingSets | Judged::Counters
        );
        is_keyed || self.name == "counter-bounds"
    }

    /// Whether the model's values are always numbers. If so, a pair can only mean `[key value]`.
    pub(in crate::registry) fn takes_numbers(&self) -> bool {
        let names = ["counter", "counter-bounds", "priority-queue", "semaphore"];
        names.contains(&self.name)
    }

    /// Whether the checker handles independent keys itself.
    fn knows_keys(&self) -> bool {
        let has_own_keys = matches!(
            self.judged,
            Judged::Lists | Judged::RegisterTransactions | Judged::Transactions
        );
        !has_own_keys && !["bank", "long-fork"].contains(&self.name)
    }

    /// Makes a check of this model report a read that ended before a write that it shows began.
    pub fn forbid_foresight(&self, check: &mut Check, init: Option<Value>) {
        let reads = match (self.judged, self.name) {
            (Judged::Registers | Judged::RegisterTransactions, _) => Reads::Values,
            (Judged::Sets | Judged::GrowingSets | Judged::Logs | Judged::Lists, _) => {
                Reads::Elements
            }
            (Judged::Counters, _) => Reads::Sums,
            (_, "kv") => Reads::Strings,
            (_, "set-add") => Reads::Elements,
            (_, "queue" | "unordered-queue" | "stack" | "priority-queue") => Reads::Values,
            (_, "multi-register") if init.is_none() => Reads::Values,
            _ => return,
        };
        check.forbid_foresight_of(reads, init);
    }

    /// Creates a check for the consistency models in `params`.
    pub fn checker(&self, params: &Params) -> Check {
        let (judged, build) = (self.judged, self.build);
        let checker = if self.knows_keys() {
            claims::checker(judged, params, build)
        } else {
            let params = params.clone();
            let make = move || claims::checker(judged, &params, build);
            Box::new(PerKey::new(Box::new(make)))
        };
        Check::new(self.functions, params, checker)
    }
}
