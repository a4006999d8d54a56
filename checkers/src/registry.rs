//! Lists the checkers and their options, and selects the right checker for a history.

mod alternative;
mod answers;
mod claims;
mod clock;
mod clues;
mod counter_transactions;
mod detect;
mod echoes;
mod errors;
mod finals;
mod locks;
mod models;
mod order;
mod quoted_numbers;
mod replaced;
mod settings;
mod survey;
#[cfg(test)]
mod tests;
mod totals;
mod understand;
mod unjudged;
mod versions;
mod words;

pub use alternative::{Alternative, Choice};
pub use claims::Judged;
pub use clock::{TIME_UNITS, TimeUnit};
pub use models::{CUSTOM, MODELS, ModelKind, model_named};
pub use order::Order;
pub use survey::Survey;
pub use understand::{Asked, Understood, understand};
pub use words::Words;
