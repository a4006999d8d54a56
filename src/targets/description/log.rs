//! What the lines in a node's log mean.

use std::collections::BTreeMap;

use serde::Deserialize;

use crate::text::pattern::occurs_in;

/// The `[log]` table. Each pattern is looked for within a line, and `*` stands for any text.
#[derive(Debug, Clone, Default, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields)]
pub struct LogPatterns {
    /// Lines that fail a run, besides panics, failed assertions and sanitizer reports.
    pub failures: Vec<String>,
    /// Lines that never fail a run.
    pub harmless: Vec<String>,
    /// Lines that a campaign counts, by the name of what they report.
    pub counts: BTreeMap<String, String>,
}

impl LogPatterns {
    /// `is_usual_failure` says whether the line would be a failure in any program's log.
    pub fn is_failure(&self, line: &str, is_usual_failure: bool) -> bool {
        let any = |patterns: &[String]| patterns.iter().any(|it| occurs_in(it, line));
        (is_usual_failure || any(&self.failures)) && !any(&self.harmless)
    }

    pub(super) fn check(&self) -> Result<(), String> {
        let mut all = self
            .failures
            .iter()
            .chain(&self.harmless)
            .chain(self.counts.values());
        match all.find(|pattern| occurs_in(pattern, "")) {
            Some(pattern) => Err(format!(
                "[log]: {pattern:?} matches every line; add some text"
            )),
            None => Ok(()),
        }
    }
}
