//! History builders for tests and benchmarks.

#[cfg(test)]
pub(crate) mod recording;
pub mod synthetic;
