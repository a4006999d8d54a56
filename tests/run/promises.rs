//! Stores that promise less than linearizability or durability.

use crate::trials::{Test, tests};

pub const TESTS: &[Test] = tests![];
