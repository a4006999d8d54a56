//! The faults and events that a run has had, or that a regression case needs.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::text::pattern::matches_path;

/// After the name of a fault, this says that it has hit the leader.
pub(crate) const ON_LEADER: &str = ":leader";
/// Between the name of a fault and the number of times that it has taken effect, from 2 on.
pub(crate) const TIMES: &str = " x";

/// What must happen in a run, because the failure has needed it.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Conditions {
    /// The faults that take effect, such as "power", "kill:leader", or "kill x2" for two kills.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub faults: BTreeSet<String>,
    /// Another node takes over from a leader that a fault has stopped or cut off.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub election: bool,
    /// The files with data that a node creates, renames, truncates or removes while it serves.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub files: Option<BTreeSet<String>>,
    /// Those of `files` for which that happens before the last fault.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub files_before_fault: BTreeSet<String>,
    /// The other such files of the build that had the bug. They cannot replace one of `files`.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub other_files: BTreeSet<String>,
    /// The names of a grammar's operations and reads that succeed on the reference instance.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub operations: BTreeSet<String>,
}

fn names(pattern: &str, file: &str) -> bool {
    pattern == file || matches_path(pattern, file.trim_start_matches("./"))
}

/// The name and the number of times in an entry of `faults`.
pub(crate) fn fault_and_times(entry: &str) -> (&str, u32) {
    let parts = entry.rsplit_once(TIMES);
    let counted = parts.and_then(|(name, times)| Some((name, times.parse().ok()?)));
    let counted = counted.filter(|it| it.1 > 1);
    counted.unwrap_or((entry.strip_suffix(ON_LEADER).unwrap_or(entry), 1))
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
            files_before_fault: &all.files_before_fault & &run.files_before_fault,
            operations: &all.operations & &run.operations,
            ..all
        });
        let mut common = common.unwrap_or_default();
        let faults = common.faults.clone();
        common.faults.retain(|it| {
            let (name, times) = fault_and_times(it);
            let more = format!("{name}{TIMES}{}", times + 1);
            !faults.contains(&format!("{it}{ON_LEADER}"))
                && (it.ends_with(ON_LEADER) || !faults.contains(&more))
        });
        common.files = common.files.filter(|it| !it.is_empty());
        let seen = runs.flat_map(|it| it.files.into_iter().flatten().chain(it.other_files));
        let is_other = |file: &String| common.files.as_ref().is_some_and(|it| !it.contains(file));
        common.other_files = seen.filter(is_other).collect();
        common
    }

    /// Those that a run lacks. A run that could not watch files is not asked for them.
    pub(crate) fn missing_in(&self, run: &Conditions) -> Conditions {
        let is_gone = |needed: &&String| {
            let seen = self.counted_for(needed, run);
            seen.is_some_and(|all| !all.iter().any(|it| names(needed, it)))
        };
        let gone = BTreeSet::from_iter(self.files.iter().flatten().filter(is_gone).cloned());
        Conditions {
            faults: &self.faults - &run.faults,
            election: self.election && !run.election,
            files_before_fault: &gone & &self.files_before_fault,
            files: Some(gone).filter(|it| !it.is_empty()),
            other_files: BTreeSet::new(),
            operations: &self.operations - &run.operations,
        }
    }

    fn counted_for<'a>(&self, needed: &str, run: &'a Conditions) -> Option<&'a BTreeSet<String>> {
        let all = run.files.as_ref()?;
        Some(if self.files_before_fault.contains(needed) {
            &run.files_before_fault
        } else {
            all
        })
    }

    /// If a run lacks only files, and has a new one for each, these may be their new names.
    pub(crate) fn renamed_in<'a>(&self, run: &'a Conditions) -> Option<BTreeSet<&'a str>> {
        let missing = self.missing_in(run);
        let gone = missing.files.filter(|_| {
            missing.faults.is_empty() && !missing.election && missing.operations.is_empty()
        })?;
        let old = self.files.iter().flatten().chain(&self.other_files);
        let mut new = BTreeSet::new();
        for file in gone {
            // A file that only comes too late still has its name.
            run.files
                .as_ref()
                .filter(|all| !all.iter().any(|it| names(&file, it)))?;
            let mut seen = self.counted_for(&file, run)?.iter();
            seen.find(|it| !old.clone().any(|old| names(old, it)) && new.insert(it.as_str()))?;
        }
        Some(new)
    }

    /// `None` if there are none.
    pub(crate) fn in_words(&self) -> Option<String> {
        let quoted = |it: &str| format!("`{}`", it.escape_debug());
        let mut all = Vec::from_iter(self.faults.iter().map(|it| match fault_and_times(it) {
            (_, 1) => format!("the fault {}", quoted(it)),
            (name, times) => format!("the fault {} {times} times", quoted(name)),
        }));
        all.extend(self.election.then(|| "an election".to_owned()));
        all.extend(
            self.operations
                .iter()
                .map(|name| format!("a successful {}", quoted(name))),
        );
        all.extend(self.files.iter().map(|files| {
            let when = if files.is_subset(&self.files_before_fault) {
                " before the last fault"
            } else {
                ""
            };
            let files = Vec::from_iter(files.iter().map(|it| quoted(it))).join(", ");
            format!("a compaction or other change of {files}{when}")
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
        let faults = some_of(&["kill", "kill:leader", "kill x2", "power"]);
        (
            faults,
            any::<bool>(),
            some_of(&["./a", "./b", "./wal/*"]),
            some_of(&["GET", "PUT"]),
        )
            .prop_map(|it| Conditions {
                faults: it.0,
                election: it.1,
                files: Some(it.2),
                operations: it.3,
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
    fn a_fault_must_come_as_often_as_in_every_measured_run() {
        let of =
            |faults: &str| toml::from_str::<Conditions>(&format!("faults = {faults}")).unwrap();
        let twice = of("['kill', 'kill:leader', 'kill x2']");
        let more = of("['kill', 'kill:leader', 'kill x2', 'kill x3']");
        let needs = Conditions::common_to([twice, more.clone()].into_iter());
        assert_eq!(needs, of("['kill:leader', 'kill x2']"));
        assert!(needs.missing_in(&more).is_empty());
        let missing = needs.missing_in(&of("['kill', 'kill:leader']"));
        assert_eq!(missing.in_words().unwrap(), "the fault `kill` 2 times");
    }

    #[test]
    fn a_file_must_come_in_time_and_only_a_new_one_can_replace_it() {
        let of = |text: &str| toml::from_str::<Conditions>(text).unwrap();
        let needs =
            of("files = ['old', 'log']\nfiles-before-fault = ['old']\nother-files = ['vote']");
        for (early, late, is_met, is_renamed) in [
            ("'old'", "'log'", true, false),
            ("'log'", "'old'", false, false),
            ("'new'", "'log'", false, true),
            ("'log'", "'new'", false, false),
            ("'new', 'log'", "'old'", false, false),
            ("'vote'", "'log'", false, false),
            ("'new'", "", false, false),
        ] {
            let run = of(&format!(
                "files = [{early}, {late}]\nfiles-before-fault = [{early}]"
            ));
            assert_eq!(needs.missing_in(&run).is_empty(), is_met, "{run:?}");
            assert_eq!(needs.renamed_in(&run).is_some(), is_renamed, "{run:?}");
        }
    }
}
