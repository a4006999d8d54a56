//! Stores in which only the leader serves clients.

use crate::trials::{Test, tests};

pub const TESTS: &[Test] = tests![];
