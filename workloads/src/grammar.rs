//! Workloads that draw operations in a store's own syntax. See `docs/reference/grammars.md`.
//!
//! A [`Grammar`] is what the user writes, and a [`Generator`] is its checked form.

mod expansion;
mod generator;
mod load;
mod rules;
mod samples;
mod template;
mod trial;
mod written;

pub use crate::call::grammar::{Dump, GrammarCall, Group, Operation, Remembered, Source, refusal};
pub use generator::Generator;
pub use trial::{FailedRule, Trial};
pub use written::{Alternative, Grammar, GrammarError, Remember};

#[cfg(test)]
mod tests;
