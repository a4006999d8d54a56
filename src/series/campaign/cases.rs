//! What a campaign can try.
//!
//! `space` holds what runs can vary, and `classes` is the fault model. The generators are `bursts`,
//! `matrix` (single faults), `sequences`, `crash_points` and `crash_states`. A generator offers
//! alternatives to the ledger, and writes a run for those that are picked.

pub(super) mod bursts;
pub(super) mod classes;
pub(super) mod crash_points;
pub(super) mod crash_states;
pub(super) mod lessons;
pub(super) mod matrix;
mod obstacles;
pub(super) mod sequences;
pub(super) mod space;
