//! The places where a plan can run.

pub mod cluster;
pub mod execute;
pub mod maelstrom;
pub mod outcome;
pub mod simulation;
