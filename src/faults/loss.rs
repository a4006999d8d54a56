//! What a power cut discarded, file by file, and why it was not durable.

use std::cmp::Reverse;
use std::fmt;

use faultbench_checkers::history::sorting::sort_few;
use serde::{Deserialize, Serialize};

use crate::text::names::counted;
use crate::topology::node::NodeId;

/// The most losses of data that are recorded for one node and cut. Names have the same limit.
const RECORDED_MAX: usize = 8;
/// The same limit for one sentence.
const NAMED_MAX: usize = 2;

/// One change that a power cut took back.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Loss {
    /// The path below the data directory.
    pub file: String,
    /// The written bytes that are gone; 0 if a name, a size or an attribute was lost.
    pub bytes: u64,
    #[serde(flatten)]
    pub reason: Reason,
}

/// Why a change was not durable.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(tag = "reason", rename_all = "kebab-case")]
pub enum Reason {
    /// The data was written after the file's last sync.
    #[default]
    NotSynced,
    /// The file was not synced since its creation.
    NeverSynced,
    /// The file lost its name `from` before its data was synced.
    RenamedFirst { from: String },
    /// A sync failed and dropped the data, which was not written again.
    SyncFailed,
    /// A disk fault ignored the sync.
    SyncIgnored,
    /// The file's new size was not synced.
    Resize,
    /// The file's creation was not synced.
    Creation,
    /// The file's removal was not synced.
    Removal,
    /// The file's rename was not synced.
    Rename { to: String },
    /// The file's new mode, owner or extended attribute was not synced.
    Attribute,
}

impl Loss {
    pub fn is_of_a_name(&self) -> bool {
        matches!(
            self.reason,
            Reason::Creation | Reason::Removal | Reason::Rename { .. }
        )
    }
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let file = self.file.escape_debug();
        let data = format!("{} of `{file}`", counted(self.bytes as usize, "byte"));
        match &self.reason {
            Reason::NotSynced => write!(f, "{data} that no sync had followed"),
            Reason::NeverSynced => write!(f, "{data}, which was never synced"),
            Reason::RenamedFirst { from } => write!(
                f,
                "{data}, because `{}` was renamed before it was synced",
                from.escape_debug()
            ),
            Reason::SyncFailed => write!(f, "{data} that a failed sync had dropped"),
            Reason::SyncIgnored => write!(f, "{data}, whose sync the disk had ignored"),
            Reason::Resize => write!(f, "the unsynced new size of `{file}`"),
            Reason::Attribute => write!(f, "an unsynced attribute of `{file}`"),
            Reason::Creation => write!(f, "the name `{file}`, whose directory was not synced"),
            Reason::Removal => write!(f, "the removal of `{file}`, whose directory was not synced"),
            Reason::Rename { to } => write!(
                f,
                "the rename of `{file}` to `{}`, whose directory was not synced",
                to.escape_debug()
            ),
        }
    }
}

/// Where a power cut can leave a state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum LeftBy {
    #[serde(rename = "ext4-and-xfs")]
    Both,
    Ext4,
    Xfs,
    /// POSIX allows it, whether or not ext4 or XFS does.
    Posix,
}

impl LeftBy {
    fn sentence(self) -> &'static str {
        match self {
            LeftBy::Both => "This can happen on ext4 and on XFS.",
            LeftBy::Ext4 => "This can happen on ext4, but not on XFS.",
            LeftBy::Xfs => "This can happen on XFS. ext4 is meant to prevent it.",
            LeftBy::Posix => "POSIX allows this, but ext4 and XFS may not do it.",
        }
    }
}

/// All that a crash takes from one disk.
#[derive(Debug, Clone, Default)]
pub(crate) struct Losses {
    pub all: Vec<Loss>,
    pub left_by: Option<LeftBy>,
}

impl Losses {
    pub fn has_ignored_sync(&self) -> bool {
        self.all.iter().any(|it| it.reason == Reason::SyncIgnored)
    }

    pub fn of(&self, node: NodeId) -> Option<Discarded> {
        let left_by = self.left_by;
        Discarded::new(node, &self.all).map(|it| Discarded { left_by, ..it })
    }
}

/// What one node lost in one power cut.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Discarded {
    pub node: NodeId,
    /// The largest losses of data, and then the earliest losses of names.
    pub losses: Vec<Loss>,
    /// The number of further losses.
    pub more: usize,
    /// Absent in simulations and for plans with `disk_model` 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub left_by: Option<LeftBy>,
}

impl Discarded {
    /// A sentence on the file systems that can lose this, with a leading space.
    pub(crate) fn where_in_words(&self) -> String {
        self.left_by
            .map_or(String::new(), |it| format!(" {}", it.sentence()))
    }

    /// `None` if nothing was lost.
    pub fn new(node: NodeId, all: &[Loss]) -> Option<Discarded> {
        let losses = foremost(all, RECORDED_MAX);
        let more = all.len() - losses.len();
        (!all.is_empty()).then_some(Discarded {
            node,
            losses,
            more,
            left_by: None,
        })
    }
}

fn foremost(all: &[Loss], each_max: usize) -> Vec<Loss> {
    let mut data = Vec::from_iter(all.iter().filter(|it| !it.is_of_a_name()));
    sort_few(&mut data, |it| Reverse(it.bytes));
    data.truncate(each_max);
    // The name of a file without synced data is no loss of its own.
    let is_implied = |name: &Loss| {
        let is_empty = |it: &&Loss| it.file == name.file && it.reason == Reason::NeverSynced;
        name.reason == Reason::Creation && data.iter().any(is_empty)
    };
    let names = all.iter().filter(|it| it.is_of_a_name() && !is_implied(it));
    data.iter()
        .copied()
        .chain(names.take(each_max))
        .cloned()
        .collect()
}

/// Continues "The power cut discarded".
impl fmt::Display for Discarded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let named = foremost(&self.losses, NAMED_MAX);
        let more = self.more + self.losses.len() - named.len();
        let texts = Vec::from_iter(named.iter().map(Loss::to_string));
        f.write_str(&texts.join("; "))?;
        if more > 0 {
            write!(f, " (and {})", counted(more, "other change"))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_largest_losses_and_the_first_names_are_told() {
        let loss = |file: &str, bytes, reason| Loss {
            file: file.to_owned(),
            bytes,
            reason,
        };
        let all = [
            loss("pid", 4, Reason::NeverSynced),
            loss("journal", 4330, Reason::NeverSynced),
            loss(
                "a",
                70,
                Reason::RenamedFirst {
                    from: "a.tmp".into(),
                },
            ),
            loss("journal", 0, Reason::Creation),
            loss("old\n", 0, Reason::Removal),
        ];
        assert_eq!(
            Discarded::new(NodeId(0), &all).unwrap().to_string(),
            "4330 bytes of `journal`, which was never synced; 70 bytes of `a`, because `a.tmp` was \
             renamed before it was synced; the removal of `old\\n`, whose directory was not synced \
             (and 2 other changes)"
        );
        assert_eq!(Discarded::new(NodeId(0), &[]), None);
    }
}
