//! Single faults: settings × workloads × faults, ordered so that the first minutes cover the
//! combinations that most often reveal a bug.

use std::collections::BTreeMap;
use std::fmt;

use super::Strategy;
use crate::faults::choice::{ALL, LEADER, ONE};
use crate::faults::places::Places;
use crate::faults::request::Request;
use crate::faults::{DELAY, KILL, PARTITION, PAUSE};
use crate::plan::script::Entry;
use crate::targets::description::{Choices, Description};
use crate::topology::{Role, Topology};

/// These workloads run first. They reveal lost writes, stale reads and broken isolation.
pub(super) const FIRST_WORKLOADS: [&str; 7] = [
    "set",
    "register",
    "list-append",
    "queue",
    "watch",
    "broadcast",
    "bank",
];

/// The delay on the links between two roles.
const SLOW_LINK: &str = "150ms";

/// The controls come after the combinations of this rank.
const CONTROL_RANK: usize = 2;

/// A value that the campaign has chosen for a target option.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OptionValue {
    pub name: String,
    pub value: String,
}

impl OptionValue {
    pub fn new(name: &str, value: &str) -> OptionValue {
        OptionValue {
            name: name.to_owned(),
            value: value.to_owned(),
        }
    }
}

impl fmt::Display for OptionValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}", self.name, self.value)
    }
}

#[derive(Clone)]
pub struct SingleFault {
    /// What the user or the target file calls it.
    pub name: String,
    /// Lacks its times.
    pub entry: Entry,
}

/// One cell of the matrix.
pub(super) struct Cell<'a> {
    pub strategy: Strategy,
    pub setting: Option<OptionValue>,
    pub workload: &'a str,
    pub fault: &'a SingleFault,
}

/// The combinations to test. Each list starts with its most promising entry.
pub struct Matrix {
    /// Each entry overrides one target option. `None` keeps the defaults.
    pub settings: Vec<Option<OptionValue>>,
    pub workloads: Vec<String>,
    /// Each runs once, as a control.
    pub weak_workloads: Vec<String>,
    pub faults: Vec<SingleFault>,
    /// The fault for weak settings. By default, the first of `faults`.
    pub control_fault: Option<SingleFault>,
    /// The options that the user has left open.
    pub(super) options: BTreeMap<String, Choices>,
    has_roles: bool,
}

impl Matrix {
    /// The full matrix. The options in `fixed` do not vary.
    pub fn of(target: &Description, fixed: &[&str]) -> Matrix {
        let mut options = target.options.clone();
        options.retain(|name, _| !fixed.contains(&name.as_str()));
        let mut settings = vec![None];
        for (name, option) in &options {
            let others = option.safe().into_iter().skip(1);
            settings.extend(others.map(|choice| Some(OptionValue::new(name, choice))));
        }
        let mut workloads = target.workloads.clone();
        workloads.retain(|name| !target.weak_workloads.contains(name));
        workloads.sort_by_key(|name| {
            FIRST_WORKLOADS
                .iter()
                .position(|first| first == name)
                .unwrap_or(usize::MAX)
        });
        Matrix {
            settings,
            workloads,
            weak_workloads: target.weak_workloads.clone(),
            faults: single_faults(target),
            control_fault: None,
            options,
            has_roles: !target.role.is_empty(),
        }
    }

    /// The target options for the `chosen` settings. Any other option with a weak default gets
    /// its first safe value.
    pub(super) fn with(&self, workload: &str, chosen: &[OptionValue]) -> BTreeMap<String, String> {
        let is_chosen = |name: &str| chosen.iter().any(|it| it.name == name);
        let open = self.options.iter();
        let open = open.filter(|(name, option)| option.affects(workload) && !is_chosen(name));
        let safer = open.filter_map(|(name, option)| {
            let first = option.safe().into_iter().next();
            first
                .filter(|it| **it != option.default)
                .map(|it| OptionValue::new(name, it))
        });
        let all = chosen.iter().cloned().chain(safer);
        all.map(|it| (it.name, it.value)).collect()
    }

    /// All cells, most promising first.
    pub(super) fn cells(&self) -> Vec<Cell<'_>> {
        let cell = |strategy, setting, workload, fault| Cell {
            strategy,
            setting,
            workload,
            fault,
        };
        let affects = |setting: &OptionValue, workload: &str| {
            let option = self.options.get(&setting.name);
            option.is_none_or(|option| option.affects(workload))
        };
        let mut ranked = Vec::new();
        for (f, fault) in self.faults.iter().enumerate() {
            for (w, workload) in self.workloads.iter().enumerate() {
                for setting in &self.settings {
                    let rank = self.rank(f, w, setting.is_some());
                    if setting.iter().all(|setting| affects(setting, workload)) {
                        ranked.push((
                            rank,
                            cell(Strategy::Single, setting.clone(), workload.as_str(), fault),
                        ));
                    }
                }
            }
        }
        let weak_settings = self.options.iter().filter_map(|(name, option)| {
            let workload = self.workloads.iter().find(|it| option.affects(it))?;
            Some(
                option
                    .weak
                    .iter()
                    .map(move |it| (Some(OptionValue::new(name, it)), workload)),
            )
        });
        let weak = weak_settings
            .flatten()
            .chain(self.weak_workloads.iter().map(|it| (None, it)));
        if let Some(fault) = self.control_fault.as_ref().or(self.faults.first()) {
            for (rank, (setting, workload)) in (CONTROL_RANK..).zip(weak) {
                ranked.push((
                    rank,
                    cell(Strategy::Control, setting, workload.as_str(), fault),
                ));
            }
        }
        ranked.sort_by_key(|(rank, _)| *rank);
        ranked.into_iter().map(|(_, cell)| cell).collect()
    }

    /// Lower ranks run first. New workloads and settings come sooner than new faults. With roles it
    /// is the other way round, because each fault reaches another part of the system.
    fn rank(&self, fault: usize, workload: usize, has_setting: bool) -> usize {
        match self.has_roles {
            true => fault + 2 * workload + self.faults.len() * usize::from(has_setting),
            false => 2 * fault + workload + usize::from(has_setting),
        }
    }
}

fn single_faults(target: &Description) -> Vec<SingleFault> {
    let victim = if target.is_leaderless() { &ONE } else { &LEADER };
    let mut usual = match target.role.is_empty() {
        true => [&PARTITION, &PAUSE, &KILL]
            .map(|it| Request::of(it).on(victim))
            .into(),
        false => at_roles(&target.topology(0)),
    };
    usual.push(Request::of(&KILL).on(&ALL));
    let fault = |name, request| SingleFault {
        name,
        entry: Entry::new(request),
    };
    let usual = usual.into_iter().map(|it| fault(it.to_string(), it));
    let own = own_faults(target).filter(|it| target.fault.contains_key(it.family()));
    usual
        .chain(own.map(|it| fault(it.family().to_owned(), it)))
        .collect()
}

/// The faults and the maintenance of the target file. If one is invalid, so is every plan.
pub(super) fn own_faults(target: &Description) -> impl Iterator<Item = Request> {
    target.custom_faults().into_iter().flatten()
}

/// The single faults of a target with roles: on the links between them, and on each of them.
fn at_roles(topology: &Topology) -> Vec<Request> {
    let roles = topology.roles().iter().filter(|role| role.is_exposed());
    let victim = |role: &Role| {
        let choice = if role.has_leader { &LEADER } else { &ONE };
        Places::Choice(choice, Some(role.name.clone()))
    };
    let victims = Vec::from_iter(roles.map(victim));
    let borders = topology.borders().into_iter().map(Places::Named);
    let mut faults = Vec::from_iter(borders.clone().map(|it| Request::of(&PARTITION).on(it)));
    // An answer that comes late makes the caller try again.
    let delay = Request::of(&DELAY)
        .with_strength(SLOW_LINK)
        .expect("it is a valid delay");
    faults.extend(
        borders
            .filter(Places::has_two_sides)
            .map(|it| delay.clone().on(it)),
    );
    for family in [&PARTITION, &KILL, &PAUSE] {
        faults.extend(victims.iter().map(|it| Request::of(family).on(it.clone())));
    }
    faults
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::series::campaign::Space;

    #[test]
    fn each_role_and_each_link_between_roles_gets_faults() {
        let faults = Matrix::of(&crate::targets::describe("seaweedfs").unwrap(), &[]).faults;
        for fault in [
            "partition:filer/volume",
            "delay=150ms:volume/master",
            "kill:leader@master",
            "pause:one@volume",
            "kill:one@filer",
        ] {
            assert!(faults.iter().any(|it| it.name == fault), "{fault}");
        }
    }

    #[test]
    fn all_custom_faults_are_included() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/extending/redis.toml");
        let faults = Matrix::of(&crate::targets::describe(path).unwrap(), &[]).faults;
        assert!(faults.iter().any(|it| it.name == "stray-write"));
    }

    #[test]
    fn weak_settings_run_only_as_controls() {
        let (controls, others): (Vec<_>, Vec<_>) = Space::of_built_in("etcd")
            .singles(&[1, 2])
            .into_iter()
            .partition(|it| it.strategy == Strategy::Control);
        let controls = controls
            .iter()
            .map(|it| format!("{}: {}", it.case.name, it.case.seeds));
        assert!(controls.eq([
            "fencing=off, lock, partition:leader: 1",
            "reads=serializable, set, partition:leader: 1"
        ]));
        for it in others {
            let expected = (it.workload == "lock").then(|| ("fencing".into(), "on".into()));
            assert_eq!(
                it.case.spec.options,
                BTreeMap::from_iter(expected),
                "{}",
                it.case.name
            );
        }
    }
}
