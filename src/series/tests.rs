//! What the tests of gates and campaigns share.

mod late_calls;
pub mod model;
mod steps;
