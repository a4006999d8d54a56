//! Causal consistency of registers with unique values.
//!
//! Bouajjani et al. (POPL 2017) distinguish three models:
//! - Causal consistency (CC): each read is explained by some order of its causal past.
//! - Causal convergence (CCv): one order of conflicting writes explains all reads.
//! - Causal memory (CM): for each session, one order explains all of its reads.
//!
//! CCv and CM are both stronger than CC, and neither implies the other.

pub(crate) mod arbitration;
pub mod constraint;
pub mod convergence;
pub mod evidence;
pub mod history;
pub mod lowering;
pub mod order;
pub mod path;
pub mod serialization;
pub(crate) mod suspects;

#[cfg(test)]
pub(crate) mod oracle;
#[cfg(test)]
pub(crate) mod tests;
