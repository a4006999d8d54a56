//! Lists the checkers and their options, and selects the right checker for a history.

mod claims;
mod clock;
mod counter_transactions;
mod detect;
mod locks;
mod models;
mod quoted_numbers;
mod settings;
#[cfg(test)]
mod tests;
mod understand;
mod versions;
mod words;

pub use claims::Judged;
pub use clock::{TIME_UNITS, TimeUnit};
pub use models::{CUSTOM, MODELS, ModelKind, model_named};
pub use understand::{Asked, Understood, understand};
pub use words::Words;
