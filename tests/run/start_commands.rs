//! Stores that start with the commands of their authors.

use crate::trials::{Test, tests};

pub const TESTS: &[Test] = tests![];
