//! What has become of a file operation in a crash.

use std::ops::Range;

use serde::{Deserialize, Serialize};

use super::trigger::Operation;

/// The most ranges that a line names.
const RANGES_SHOWN: usize = 4;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub(crate) struct FileStep {
    /// Its place among the recorded operations, from 1.
    pub number: usize,
    pub operation: Operation,
    /// The path below the data directory at that time.
    pub file: String,
    /// The new path after a rename.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// The offsets that were written. For a truncation, both ends are the new size.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bytes: Option<Range<u64>>,
    pub fate: Fate,
    /// The offsets that a torn write has lost. A range may run on to the end of its sector.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lost: Vec<Range<u64>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Fate {
    /// It has reached the disk. A later operation may have replaced it.
    Kept,
    Lost,
    Torn,
    /// A sync that failed, or that the disk ignored.
    Ineffective,
}

impl FileStep {
    pub fn what(&self) -> String {
        match (&self.bytes, &self.to) {
            (Some(it), _) if it.is_empty() => format!("truncate to {}", it.start),
            (Some(it), _) => format!("write {} at {}", it.end - it.start, it.start),
            (_, Some(to)) => format!("rename to {}", to.escape_debug()),
            _ => self.operation.name().to_owned(),
        }
    }

    pub fn outcome(&self) -> String {
        let ranges = self.lost.iter().take(RANGES_SHOWN);
        let ranges =
            Vec::from_iter(ranges.map(|it| format!("{} at {}", it.end - it.start, it.start)));
        let more = if self.lost.len() > RANGES_SHOWN { ", and more" } else { "" };
        match self.fate {
            Fate::Kept if self.operation == Operation::Sync => "done".to_owned(),
            Fate::Kept => "kept".to_owned(),
            Fate::Lost => "lost".to_owned(),
            Fate::Torn => format!("torn: lost {}{more}", ranges.join(", ")),
            Fate::Ineffective => "no effect".to_owned(),
        }
    }
}

/// A line for each step, in columns.
#[cfg(can_run)]
pub(crate) fn table<'a>(steps: impl IntoIterator<Item = &'a FileStep>) -> Vec<String> {
    let cells = |it: &FileStep| {
        [
            it.number.to_string(),
            it.file.escape_debug().to_string(),
            it.what(),
            it.outcome(),
        ]
    };
    let head = ["#", "file", "operation (in bytes)", "after the crash"].map(str::to_owned);
    let rows = Vec::from_iter([head].into_iter().chain(steps.into_iter().map(cells)));
    let [a, b, c] = [0, 1, 2].map(|at| {
        rows.iter()
            .map(|it| it[at].chars().count())
            .max()
            .unwrap_or(0)
    });
    let line = |[number, file, what, outcome]: &[String; 4]| {
        format!("{number:>a$}  {file:b$}  {what:c$}  {outcome}")
    };
    rows.iter().map(line).collect()
}
