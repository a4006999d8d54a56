//! Lists the checkers and their options, and selects the right checker for a history.

mod claims;
mod clock;
mod detect;
mod locks;
mod models;
mod settings;
#[cfg(test)]
mod tests;
mod texts;
mod together;
mod understand;
mod words;

pub use claims::Judged;
pub use clock::{TIME_UNITS, TimeUnit};
pub use models::{CUSTOM, MODELS, ModelKind, model_named};
pub use understand::{Asked, Understood, understand};
pub use words::Words;
