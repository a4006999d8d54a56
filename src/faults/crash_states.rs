//! Crash states: a power cut at every point of the load. The fault leaves the load alone. The disk
//! is recorded, and afterwards the local backend recovers the store on each state.
//!
//! Elections are slow, so in a cluster the node first starts alone on many states. The whole
//! cluster then starts on those on which the node did badly, and on the first of some kinds.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::effects::{
    Data, Declaration, Device, Effects, Links, Members, Milder, Process, StartMode,
};
use super::evidence::{Evidence, Injection, active};
use super::request::Request;
use super::selector::SelectedNodes;
use super::testbed::Testbed;
use super::{Action, Family, KILL, Mode, POWER, POWER_TORN, STRICT_POWER, Scope, Strength};

const USUAL_STATES: u32 = 1_000;
/// In a cluster, one kind of state rejoins its peers for so many that start alone.
pub(crate) const STARTS_PER_REJOIN: u32 = 8;
/// A store that names its files after keys has any number of kinds.
const KINDS_MAX: usize = 1_000;
/// After a number, this asks for one state of each kind.
const KINDS: &str = "kinds";
/// The phase of the post-recovery check, as the kinds in stored results name it.
pub(crate) const SEQUEL: &str = "sequel";

macro_rules! mode {
    ($variant:expr, $about:literal) => {
        Mode {
            name: $variant.name(),
            about: $about,
            is_usual: matches!($variant, Variant::Usual),
            strength: Strength::Drawn {
                example: "1000 (the most states to try) or 50kinds",
                draw: |_| $variant.action(USUAL_STATES),
                parse: |text| $variant.parse(text),
            },
        }
    };
}

pub const FAMILY: Family = Family {
    name: "crash-states",
    about: "record the disks, then recover from the states that a power cut of one node could leave",
    strikes: Scope::Nodes,
    modes: &[
        mode!(Variant::Usual, ""),
        mode!(
            Variant::Strict,
            "leave whatever POSIX allows, as strict-power does"
        ),
        mode!(
            Variant::Controls,
            "also ignore the syncs of each file group, and say if that is caught"
        ),
        mode!(
            Variant::Kills,
            "only the states in which every write survives, as after a kill"
        ),
    ],
    bearable: false,
    usual: &["all"],
};

const CUTS: Effects = Effects {
    process: Process::Killed,
    restart: Some(StartMode::Usual),
    data: Data::Unsynced,
    members: Members::Unchanged,
    links: Links::Intact,
    includes: &[Milder::Kill],
    device: Some(Device::RecordedDisk),
    follow_up: None,
};

const STRICT_CUTS: Effects = Effects {
    data: Data::UnsyncedNames,
    includes: &[Milder::Power, Milder::Kill],
    ..CUTS
};

const KILLS: Effects = Effects {
    data: Data::Nothing,
    includes: &[],
    ..CUTS
};

pub const DECLARATION: Declaration = Declaration::new(
    &FAMILY,
    &[
        ("", CUTS),
        ("strict", STRICT_CUTS),
        ("controls", CUTS),
        ("kills", KILLS),
    ],
);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Variant {
    Usual,
    Strict,
    Controls,
    Kills,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CrashStates {
    pub variant: Variant,
    pub states_max: u32,
    /// Only the first state of each kind is tried.
    pub(crate) is_by_kind: bool,
}

/// What became of the crash states of a recording.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct StatesTried {
    /// The distinct states, counting each that was not made as one.
    pub distinct: u64,
    /// Those that have a verdict.
    pub tried: u64,
    /// Those on which a member of a cluster was started without its peers, to pick suspects.
    #[serde(skip_serializing_if = "is_zero")]
    pub(crate) started_alone: u64,
    /// For each kind of state, whether one of it has a verdict.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) kinds: BTreeMap<String, bool>,
    /// Those of the tried ones that a second crash leaves, in a recovery or after it.
    pub of_second_crashes: u64,
    /// Those of the tried ones that have had the sequel, and the time that they took.
    pub(crate) with_sequel: u64,
    pub(crate) sequels_took_ms: u64,
    /// The commonest numbers of writes in one commit.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) commit_writes: Vec<u32>,
    pub failed: u64,
    /// The attempts that got no verdict.
    pub(crate) undecided: u64,
    /// Whether the search stopped before its budget or its states were used up. Older results do
    /// not say, so it may have.
    #[serde(default = "may_have")]
    pub(crate) ended_early: bool,
    /// Whether the time limit of its gate or campaign has ended the search.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) ran_out_of_time: bool,
    /// Whether each symptom also shows if every write survives every crash, as after kills.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) fails_without_loss: bool,
    /// The time for all but the controls.
    pub took_ms: u64,
    /// For each class of file, whether some state failed when its syncs were ignored.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub controls: BTreeMap<String, bool>,
    /// The sentences about the state that the verdict is of.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub account: Option<String>,
    /// The class of the one file whose lost data made that state fail.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unsynced: Option<String>,
    /// Why some states were not derived, or were slow to try.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// What a crash state fails by, as other states at the same point show.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(tag = "kind", content = "files", rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Flaw {
    /// It fails even if every write survives.
    Kill,
    /// This class of file lacks a sync.
    Unsynced(String),
    /// The store bears the loss of this class of file's unsynced data, but not that of a part.
    Torn(String),
    /// A directory lacks a sync.
    Names,
}

impl Flaw {
    /// Ends a finding's title.
    pub(crate) fn in_words(&self) -> String {
        match self {
            Flaw::Kill => String::new(),
            Flaw::Unsynced(files) => format!(", with `{}` unsynced", files.escape_debug()),
            Flaw::Torn(files) => format!(", with `{}` torn", files.escape_debug()),
            Flaw::Names => ", with a directory unsynced".to_owned(),
        }
    }
}

fn may_have() -> bool {
    true
}

fn is_zero(count: &u64) -> bool {
    *count == 0
}

impl StatesTried {
    pub(crate) fn note_kind(&mut self, kind: String, is_tried: bool) {
        if self.kinds.len() < KINDS_MAX || self.kinds.contains_key(&kind) {
            *self.kinds.entry(kind).or_default() |= is_tried;
        }
    }

    /// How many kinds have a verdict, in all and by phase; `None` if the results do not say.
    pub(crate) fn kinds_in_words(&self) -> Option<String> {
        let share =
            |all: &[bool]| format!("{} of {}", all.iter().filter(|it| **it).count(), all.len());
        let mut phases = BTreeMap::<&str, Vec<bool>>::new();
        for (kind, is_tried) in &self.kinds {
            let phase = kind.split_once(": ")?.0;
            let phase = if phase == SEQUEL { "post-recovery check" } else { phase };
            phases.entry(phase).or_default().push(*is_tried);
        }
        let all = share(&Vec::from_iter(self.kinds.values().copied()));
        let parts = Vec::from_iter(
            phases
                .iter()
                .map(|(phase, own)| format!("{phase} {}", share(own))),
        );
        match parts.len() {
            0 => None,
            1 => Some(format!("{all} tried")),
            _ => Some(format!("{all} tried: {}", parts.join("; "))),
        }
    }

    /// Whether the search has tested the store.
    pub(crate) fn evidence(&self) -> Evidence {
        match self.tried {
            0 if self.distinct > 1 => Evidence::indeterminate("no crash state got a verdict"),
            0 => Evidence::indeterminate("no update reached the data directory during the load"),
            tried if self.failed == 0 && self.undecided > tried => {
                Evidence::indeterminate(format!(
                    "only {tried} of {} crash states got a verdict",
                    tried + self.undecided
                ))
            }
            _ => Evidence::installed(format!("crash states {self}")),
        }
    }

    /// One phrase for each control.
    pub fn controls_in_words(&self) -> impl Iterator<Item = String> {
        self.controls.iter().map(|(class, is_caught)| {
            let result = if *is_caught { "failed, as expected" } else { "showed nothing" };
            format!("ignoring the syncs of `{}` {result}", class.escape_debug())
        })
    }
}

impl fmt::Display for StatesTried {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let StatesTried {
            tried,
            distinct,
            of_second_crashes,
            with_sequel,
            failed,
            ..
        } = self;
        write!(
            f,
            "tried: {tried} of up to {distinct} distinct ones, {with_sequel} with the post-recovery check"
        )?;
        if *of_second_crashes > 0 || self.started_alone == 0 {
            write!(f, " and {of_second_crashes} after a second crash")?;
        }
        if self.started_alone > 0 {
            write!(f, ", picked by {} starts without peers", self.started_alone)?;
        }
        write!(f, "; {failed} failed")
    }
}

impl Variant {
    const fn name(self) -> &'static str {
        match self {
            Variant::Usual => "",
            Variant::Strict => "strict",
            Variant::Controls => "controls",
            Variant::Kills => "kills",
        }
    }

    pub fn action(self, states_max: u32) -> Arc<dyn Action> {
        Arc::new(CrashStates {
            variant: self,
            states_max,
            is_by_kind: false,
        })
    }

    pub(crate) fn by_kind(self, kinds_max: u32) -> Arc<dyn Action> {
        Arc::new(CrashStates {
            variant: self,
            states_max: kinds_max,
            is_by_kind: true,
        })
    }

    fn parse(self, text: &str) -> Result<Arc<dyn Action>, String> {
        let kinds = text.strip_suffix(KINDS);
        match kinds.unwrap_or(text).parse() {
            Ok(most @ 1..) if kinds.is_some() => Ok(self.by_kind(most)),
            Ok(most @ 1..) => Ok(self.action(most)),
            _ => Err(format!(
                "expected a positive integer, which `{KINDS}` may follow"
            )),
        }
    }

    /// The fault that leaves such states.
    pub fn power_cut(self) -> Request {
        match self {
            Variant::Kills => Request::of(&KILL),
            Variant::Strict => Request::of(&STRICT_POWER),
            Variant::Usual | Variant::Controls => Request::of(&POWER).in_mode(&POWER_TORN),
        }
    }
}

impl CrashStates {
    /// The same search in another variant.
    pub(crate) fn with(self, variant: Variant) -> Arc<dyn Action> {
        Arc::new(CrashStates { variant, ..self })
    }
}

impl fmt::Display for CrashStates {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let colon = if self.variant == Variant::Usual { "" } else { ":" };
        let unit = if self.is_by_kind { KINDS } else { "" };
        write!(
            f,
            "{}{colon}{}={}{unit}",
            FAMILY.name,
            self.variant.name(),
            self.states_max
        )
    }
}

impl Action for CrashStates {
    fn family(&self) -> &'static Family {
        &FAMILY
    }

    fn reduced_to(&self, milder: Milder) -> Arc<dyn Action> {
        self.with(if milder == Milder::Kill { Variant::Kills } else { Variant::Usual })
    }

    fn crash_states(&self) -> Option<CrashStates> {
        Some(*self)
    }

    fn inject(&self, _: &Arc<dyn Testbed>, selected: &SelectedNodes) -> Injection {
        let what = format!("{self} {}", selected.nodes_in_words);
        Ok(active(what, async {
            Evidence::indeterminate("its states are tried after the run")
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_search_that_is_mostly_undecided_shows_nothing() {
        let counts = |undecided, failed| {
            let states = StatesTried {
                tried: 2,
                undecided,
                failed,
                ..StatesTried::default()
            };
            matches!(states.evidence(), Evidence::Installed { .. })
        };
        assert!(counts(2, 0) && counts(3, 1));
        assert!(!counts(3, 0));
    }

    #[test]
    fn a_budget_counts_states_or_kinds() {
        let read = |text| Variant::Kills.parse(text).map(|it| it.to_string()).ok();
        for text in ["7", "7kinds"] {
            assert_eq!(read(text), Some(format!("crash-states:kills={text}")));
        }
        assert_eq!(["0kinds", "kinds", "7kind"].map(read), [None, None, None]);
    }

    #[test]
    fn older_results_get_the_cautious_answers() {
        let old: StatesTried = serde_json::from_str(r#"{"tried": 3}"#).unwrap();
        assert!(old.ended_early && !old.fails_without_loss);
    }
}
