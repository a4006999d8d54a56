//! The faults and events that a run has had, or that a regression case needs.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::text::pattern::matches_path;

/// After the name of a fault, this says that it has hit the leader.
pub(crate) const ON_LEADER: &str = ":leader";

/// What must happen in a run, because the failure has needed it.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Conditions {
    /// The faults that take effect, such as "power" or "kill:leader".
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub faults: BTreeSet<String>,
    /// Another node takes over from a leader that a fault has stopped or cut off.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub election: bool,
    /// The files that a node creates, renames, truncates or removes while it serves.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub files: Option<BTreeSet<String>>,
    /// The other such files of the build that had the bug. They cannot replace one of `files`.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub other_files: BTreeSet<String>,
}

impl Conditions {
    pub(crate) fn is_empty(&self) -> bool {
        *self == Conditions::default()
    }

    /// What all of these runs have had. Files count only if each run has watched them.
    pub(crate) fn common_to(runs: impl Iterator<Item = Conditions> + Clone) -> Conditions {
        let common = runs.clone().reduce(|all, run| Conditions {
            faults: &all.faults & &run.faults,
            election: all.election && run.election,
            files: all.files.zip(run.files).map(|(all, own)| &all & &own),
            ..all
        });
        let mut common = common.unwrap_or_default();
        let faults = common.faults.clone();
        common
            .faults
            .retain(|it| !faults.contains(&format!("{it}{ON_LEADER}")));
        common.files = common.files.filter(|it| !it.is_empty());
        let seen = runs.flat_map(|it| it.files.into_iter().flatten().chain(it.other_files));
        let is_other = |file: &String| common.files.as_ref().is_some_and(|it| !it.contains(file));
        common.other_files = seen.filter(is_other).collect();
        common
    }

    /// Those that a run lacks. A file that the build with the bug did not have may be one of these
    /// under a new name. A run that could not watch files is not asked for them.
    pub(crate) fn missing_in(&self, run: &Conditions) -> Conditions {
        let names = |pattern: &String, file: &String| {
            pattern == file || matches_path(pattern, file.trim_start_matches("./"))
        };
        let files = self.files.as_ref().zip(run.files.as_ref());
        let files = files.and_then(|(needed, seen)| {
            let is_old = |file| needed.union(&self.other_files).any(|it| names(it, file));
            let gone = needed
                .iter()
                .filter(|it| !seen.iter().any(|file| names(it, file)));
            seen.iter()
                .all(is_old)
                .then(|| BTreeSet::from_iter(gone.cloned()))
        });
        Conditions {
            faults: &self.faults - &run.faults,
            election: self.election && !run.election,
            files: files.filter(|it| !it.is_empty()),
            other_files: BTreeSet::new(),
        }
    }

    /// `None` if there are none.
    pub(crate) fn in_words(&self) -> Option<String> {
        let quoted = |it: &String| format!("`{}`", it.escape_debug());
        let mut all = Vec::from_iter(
            self.faults
                .iter()
                .map(|it| format!("the fault {}", quoted(it))),
        );
        all.extend(self.election.then(|| "an election".to_owned()));
        all.extend(self.files.iter().map(|files| {
            let files = Vec::from_iter(files.iter().map(quoted)).join(", ");
            format!("a compaction or other change of {files}")
        }));
        crate::text::names::joined(&Vec::from_iter(all.iter().map(String::as_str)))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::sample::subsequence;

    use super::*;

    fn some_of(all: &'static [&str]) -> impl Strategy<Value = BTreeSet<String>> {
        subsequence(all, 0..=all.len()).prop_map(|it| it.into_iter().map(String::from).collect())
    }

    fn run() -> impl Strategy<Value = Conditions> {
        let faults = some_of(&["kill", "kill:leader", "power"]);
        (faults, any::<bool>(), some_of(&["./a", "./b", "./wal/*"])).prop_map(|it| Conditions {
            faults: it.0,
            election: it.1,
            files: Some(it.2),
            ..Conditions::default()
        })
    }

    proptest! {
        #[test]
        fn each_measured_run_has_what_its_case_needs(runs in prop::collection::vec(run(), 1..4)) {
            let needs = Conditions::common_to(runs.iter().cloned());
            prop_assert!(runs.iter().all(|it| needs.missing_in(it).is_empty()));
            let files = Some(needs.other_files.clone());
            let idle = Conditions { files, ..Conditions::default() };
            prop_assert_eq!(needs.missing_in(&idle).in_words(), needs.in_words());
        }
    }

    #[test]
    fn only_a_new_file_replaces_one_that_is_gone() {
        let of = |text: &str| toml::from_str::<Conditions>(text).unwrap();
        let needs = of("files = ['./snapshot.new', './stats']\nother-files = ['./vote']");
        let missing = |run| needs.missing_in(&of(run));
        assert_eq!(
            missing("files = ['./stats', './vote']"),
            of("files = ['./snapshot.new']")
        );
        assert!(missing("files = ['./stats', './snapshot.tmp']").is_empty());
    }
}
