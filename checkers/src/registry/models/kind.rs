//! What is known about each model, and which options fit it.

use crate::check::per_key::PerKey;
use crate::check::{Check, Checker, Foresight, Params, Reads, keys};
use crate::consistency::{self, Anomaly, Model as Consistency, breaks};
use crate::formats::Rival;
use crate::formats::lexicon::Usage;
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

    /// Whether its checker reads at most a flag from the answers of this function.
    pub(in crate::registry) fn ignores_answers(&self, f: &str) -> bool {
        let is_plain = matches!(
            self.judged,
            Judged::Registers
                | Judged::Counters
                | Judged::Sets
                | Judged::GrowingSets
                | Judged::Bank
        ) || ["kv", "counter-bounds", "stack"].contains(&self.name)
            || self.name.ends_with("queue");
        is_plain
            && matches!(
                Usage::of(f),
                Some(Usage::Writes | Usage::Updates | Usage::Swaps)
            )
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

    /// Whether the checker could pass a read from the future, in a history whose times would show
    /// it. See [`Self::forbid_foresight`].
    pub fn may_overlook_foresight(&self, params: &Params) -> bool {
        // A model that allows dirty reads ignores which transaction a read has come from.
        let ignores_time = |it: &Consistency| {
            *it != Consistency::Linearizable && !(it.keeps_real_time() && breaks(Anomaly::G1a, *it))
        };
        let has_times = !params.sessions_only && !params.lenient;
        has_times
            && (self.judged == Judged::Invariant || params.consistency.iter().any(ignores_time))
    }

    /// Makes a check of this model report a read that ended before a write that it shows began.
    pub fn forbid_foresight(&self, check: &mut Check, init: Option<Value>) {
        let or_zero = |init: Option<Value>| Vec::from_iter(init.into_iter().chain([0.into()]));
        let (reads, blanks) = match (self.judged, self.name) {
            (Judged::Registers | Judged::RegisterTransactions, _) | (_, "multi-register") => {
                (Reads::Values, or_zero(init))
            }
            (_, "versioned-register" | "counting-register") => {
                (Reads::Versions, vec![init.unwrap_or(Value::str(""))])
            }
            (_, "long-fork") => (Reads::Steps, or_zero(init)),
            (_, "dirty-reads") => (Reads::Elements, or_zero(init)),
            (Judged::Sets | Judged::GrowingSets | Judged::Logs | Judged::Lists, _)
            | (_, "set-add" | "comments") => (Reads::Elements, Vec::new()),
            (Judged::Counters, _) | (_, "counter-inc" | "counter-bounds") => {
                (Reads::Sums, Vec::from_iter(init))
            }
            (_, "kv") => (Reads::Strings, Vec::from_iter(init)),
            (_, "queue" | "unordered-queue" | "total-queue" | "stack" | "priority-queue")
            | (_, "rw-range") => (Reads::Values, Vec::from_iter(init)),
            _ => return,
        };
        let mut foresight = Foresight::new(reads, blanks);
        // These two say nothing of how their store begins.
        let is_open = matches!(self.name, "dirty-reads" | "counter-bounds");
        foresight.starts_empty =
            matches!(reads, Reads::Elements | Reads::Steps | Reads::Sums) && !is_open;
        check.watch_for(foresight);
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
        let mut check = Check::new(self.functions, params, checker);
        if matches!(
            self.name,
            "counter" | "counter-bounds" | "counter-inc" | "bank"
        ) {
            check.expect_amounts();
        }
        check
    }
}
