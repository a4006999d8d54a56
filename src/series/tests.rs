//! What the tests of gates and campaigns share.

pub mod model;
mod steps;
