//! Human-readable output: terminal summaries, report pages and progress.

mod assertions;
#[cfg(can_run)]
pub mod campaign;
#[cfg(can_run)]
pub mod compare;
pub mod diagram;
#[cfg(can_run)]
pub mod doctor;
pub mod explanation;
pub mod findings;
pub mod fixture;
pub mod folder;
pub mod gate;
pub mod html;
pub mod index;
#[cfg(can_run)]
pub(crate) mod issue;
pub mod layout;
pub mod logs;
pub mod markup;
pub mod messages;
mod next_steps;
pub mod outage;
pub mod probe;
pub mod progress;
pub mod reading;
mod requests;
pub mod selftest;
pub mod serve;
mod service;
#[cfg(can_run)]
pub mod shrinking;
#[cfg(can_run)]
pub mod shrunk;
mod style;
pub mod text;
#[cfg(can_run)]
pub mod why;

pub use crate::compat::report::*;
