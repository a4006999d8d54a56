//! Notes the files that a serving node creates, renames, truncates or removes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use crate::faults::trigger::{FileChange, Operation};
use crate::host::activities::CLASSES_MAX;

/// A file that has kept its name for longer than this is taken to be no temporary one.
const TEMPORARY_MAX: Duration = Duration::from_secs(3);

/// By class of files.
#[derive(Default)]
pub(super) struct Changes {
    pub is_serving: bool,
    changed: BTreeMap<String, FileChange<Instant>>,
    written: BTreeSet<String>,
    /// When they were created, unless they have been renamed or removed since.
    created: BTreeMap<String, Instant>,
}

impl Changes {
    pub fn note(&mut self, operation: Operation, class: &str) {
        match operation {
            Operation::Write if self.written.len() < CLASSES_MAX => {
                self.written.insert(class.to_owned());
            }
            Operation::Write | Operation::Sync | Operation::Read => {}
            _ if !self.is_serving || self.changed.len() >= CLASSES_MAX => {}
            _ => {
                let first = Instant::now();
                let change = FileChange {
                    first,
                    interrupted: false,
                };
                self.changed.entry(class.to_owned()).or_insert(change);
                if operation == Operation::Create {
                    self.created.insert(class.to_owned(), first);
                } else if operation != Operation::Truncate {
                    self.created.remove(class);
                }
            }
        }
    }

    pub fn note_stop(&mut self) {
        for (class, at) in std::mem::take(&mut self.created) {
            let is_new = at.elapsed() < TEMPORARY_MAX;
            self.changed
                .entry(class)
                .and_modify(|it| it.interrupted |= is_new);
        }
    }

    /// Leaves out the files that never got any data, such as locks and markers.
    pub fn of_data(&self) -> BTreeMap<String, FileChange<Instant>> {
        let mut all = self.changed.clone();
        all.retain(|class, _| self.written.contains(class));
        all
    }
}

#[cfg(test)]
mod tests {
    use super::Operation::*;
    use super::*;

    #[test]
    fn only_the_data_files_of_a_serving_node_count() {
        let mut changes = Changes::default();
        for (file, operations) in [
            ("recovered", &[Create, Write, Rename][..]),
            ("appended", &[Write, Sync]),
            ("marker", &[Create, Remove]),
            ("published", &[Create, Write, Rename]),
            ("unfinished", &[Create, Write]),
        ] {
            operations.iter().for_each(|it| changes.note(*it, file));
            changes.is_serving = true;
        }
        changes.note_stop();
        let all = changes.of_data();
        let all = Vec::from_iter(all.iter().map(|(file, it)| (file.as_str(), it.interrupted)));
        assert_eq!(all, [("published", false), ("unfinished", true)]);
    }
}
