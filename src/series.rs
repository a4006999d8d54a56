//! The ways to run many plans.

#[cfg(can_run)]
pub mod campaign;
#[cfg(can_run)]
pub mod compare;
pub mod gate;
pub mod probe;
pub mod shrink;
