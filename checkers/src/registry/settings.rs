//! Validates checker settings. A setting is rejected if it has no effect on the chosen model.

use super::claims::Procedure;
use super::{Judged, ModelKind};
use crate::check::{Assume, Params};
use crate::consistency::Model;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Setting {
    Init,
    NilReadIsUnknown,
    FailedCasInforms,
    SessionsOnly,
    Witness,
    /// One of [`Assume::NAMES`].
    Assumption(&'static str),
}

/// The assumptions that determine the order of writes in transactional histories.
const OF_TRANSACTIONS: [&str; 3] = ["sequential-keys", "linearizable-keys", "wfr-keys"];

impl Setting {
    fn of(params: &Params) -> Vec<Setting> {
        let flags = [
            (params.init.is_some(), Setting::Init),
            (params.nil_read_is_unknown, Setting::NilReadIsUnknown),
            (params.failed_cas_informs, Setting::FailedCasInforms),
            (params.sessions_only, Setting::SessionsOnly),
            (params.witness, Setting::Witness),
        ];
        let set = flags.into_iter().filter(|(is_set, _)| *is_set);
        let assumed = params.assume.names().into_iter();
        set.map(|(_, setting)| setting)
            .chain(assumed.map(Setting::Assumption))
            .collect()
    }

    /// The command-line flag.
    fn option(self) -> String {
        match self {
            Setting::Init => "--init".to_owned(),
            Setting::NilReadIsUnknown => "--nil-read-is-unknown".to_owned(),
            Setting::FailedCasInforms => "--failed-cas-informs".to_owned(),
            Setting::SessionsOnly => "--sessions-only".to_owned(),
            Setting::Witness => "--witness".to_owned(),
            Setting::Assumption(name) => format!("--assume {name}"),
        }
    }

    /// The models that the setting applies to, for error messages.
    fn purpose(self) -> &'static str {
        match self {
            Setting::Init => "registers, counters, semaphores and the total of a bank",
            Setting::NilReadIsUnknown => "linearizable registers",
            Setting::FailedCasInforms => "linearizable registers and keys with compare-and-set",
            Setting::SessionsOnly => {
                "transactions, and for single objects checked against a session guarantee or a \
                 causal model"
            }
            Setting::Witness => "linearizable and sequential objects",
            Setting::Assumption(name) if OF_TRANSACTIONS.contains(&name) => {
                "rw-register checked against a transactional consistency model (linearizable-keys \
                 also works on list-append)"
            }
            Setting::Assumption(_) => {
                "registers checked for a session guarantee, pram, a causal model or sequential; \
                 select one with --consistency"
            }
        }
    }

    fn is_used(self, kind: &ModelKind, procedure: Procedure) -> bool {
        let is_searched = procedure != Procedure::Sessions && kind.judged.is_object();
        let is_register = matches!(
            kind.judged,
            Judged::Registers | Judged::RegisterTransactions
        );
        let is_of = |names: &[&str]| names.contains(&kind.name);
        match (self, procedure) {
            (Setting::Init, Procedure::Sessions) => is_register || kind.judged == Judged::Counters,
            (Setting::Init, _) => is_of(&[
                "bank",
                "cas-register",
                "counter",
                "counter-inc",
                "counting-register",
                "kv",
                "multi-register",
                "register",
                "rw-register",
                "semaphore",
                "versioned-register",
            ]),
            (Setting::NilReadIsUnknown, _) => {
                is_searched && (kind.judged == Judged::Registers || is_of(&["multi-register"]))
            }
            (Setting::FailedCasInforms, _) => is_searched && is_of(&["cas-register", "kv"]),
            (Setting::SessionsOnly, Procedure::Shared) => matches!(
                kind.judged,
                Judged::Lists | Judged::RegisterTransactions | Judged::Transactions
            ),
            (Setting::SessionsOnly, Procedure::Sessions) => kind.judged != Judged::Counters,
            (Setting::SessionsOnly, Procedure::PerClaim) => true,
            (Setting::Witness, _) => is_searched,
            (Setting::Assumption(name), Procedure::Shared) => {
                let is_of_lists = name == "linearizable-keys" && is_of(&["list-append"]);
                OF_TRANSACTIONS.contains(&name) && is_of(&["rw-register"]) || is_of_lists
            }
            (Setting::Assumption(name), _) => is_register && !OF_TRANSACTIONS.contains(&name),
        }
    }

    /// Whether the setting applies to this model with these claims.
    fn fits(self, kind: &ModelKind, claims: &[Model]) -> bool {
        let mut procedures: Vec<Procedure> = claims
            .iter()
            .filter_map(|claim| Procedure::of(kind.judged, *claim))
            .collect();
        if procedures.is_empty() {
            procedures.push(Procedure::Shared);
        }
        let mut used = procedures.iter().map(|by| self.is_used(kind, *by));
        match self {
            // All selected checkers must support this setting. A checker that ignored it would
            // mistake the order of events in the file for real-time order.
            Setting::SessionsOnly => used.all(|is_used| is_used),
            _ => used.any(|is_used| is_used),
        }
    }
}

impl ModelKind {
    /// Checks that every setting in `params` applies to this model and its claims.
    pub fn uses(&self, params: &Params) -> Result<(), String> {
        let claims = &params.consistency;
        let mut set = Setting::of(params).into_iter();
        let Some(unused) = set.find(|setting| !setting.fits(self, claims)) else {
            return Ok(());
        };
        let names: Vec<&str> = claims.iter().map(|claim| claim.name()).collect();
        let judged = if names.is_empty() {
            String::new()
        } else {
            format!(" with consistency {}", names.join(", "))
        };
        Err(format!(
            "{} has no meaning for model {}{judged}: it is for {}",
            unused.option(),
            self.name,
            unused.purpose()
        ))
    }

    /// The subset of `assume` that applies to the claims.
    pub fn relevant(&self, assume: Assume, claims: &[Model]) -> Assume {
        let mut relevant = Assume::default();
        for name in assume.names() {
            if Setting::Assumption(name).fits(self, claims) {
                relevant.add(name);
            }
        }
        relevant
    }
}

#[cfg(test)]
mod tests;
