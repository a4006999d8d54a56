//! Single faults: settings × workloads × faults, ordered so that the first minutes cover the
//! combinations that most often reveal a bug.

use std::collections::BTreeMap;
use std::time::Duration;

use faultbench_workloads::{suite, workload_named};

use super::{Combination, Strategy, case};
use crate::plan::HEALTH;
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

/// The request rate. It is low enough that a cluster and its client programs can share a few cores.
const RATE_PER_S: u32 = 40;
/// Each health check may start a program.
pub(super) const HEALTH_RATE_PER_S: u32 = 8;

/// The delay on the links between two roles.
const SLOW_LINK: &str = "150ms";

/// The controls come after the combinations of this rank.
const CONTROL_RANK: usize = 2;

/// The combinations to test. Each list starts with its most promising entry.
pub struct Matrix {
    /// Each entry overrides one target option, as `NAME=VALUE`. `None` keeps the defaults.
    pub settings: Vec<Option<String>>,
    pub workloads: Vec<String>,
    /// Each runs once, as a control.
    pub weak_workloads: Vec<String>,
    pub faults: Vec<String>,
    pub rate_per_s: Option<u32>,
    /// The fault for weak settings. By default, the first of `faults`.
    pub control_fault: Option<String>,
    /// The options that the user has left open.
    pub(super) options: BTreeMap<String, Choices>,
    notices: Duration,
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
            settings.extend(others.map(|choice| Some(format!("{name}={choice}"))));
        }
        let mut workloads = target.workloads.clone();
        workloads.retain(|name| !target.weak_workloads.contains(name));
        workloads.sort_by_key(|name| {
            FIRST_WORKLOADS
                .iter()
                .position(|first| first == name)
                .unwrap_or(usize::MAX)
        });
        let victim = if target.is_leaderless() { "one" } else { "leader" };
        let mut faults = ["partition", "pause", "kill"]
            .map(|family| format!("{family}:{victim}"))
            .to_vec();
        if !target.role.is_empty() {
            faults = at_roles(&target.topology(0));
        }
        faults.push("kill:all".to_owned());
        faults.extend(target.fault.keys().cloned());
        Matrix {
            settings,
            workloads,
            weak_workloads: target.weak_workloads.clone(),
            faults,
            rate_per_s: None,
            control_fault: None,
            options,
            has_roles: !target.role.is_empty(),
            notices: target.notices.unwrap_or_default(),
        }
    }

    /// The `--with` arguments for the `chosen` settings. Any other option with a weak default gets
    /// its first safe value.
    pub(super) fn with(&self, workload: &str, chosen: &[String]) -> Vec<String> {
        let is_chosen = |name: &str| chosen.iter().any(|it| option_of(it) == name);
        let open = self.options.iter();
        let open = open.filter(|(name, option)| option.affects(workload) && !is_chosen(name));
        let safer = open.filter_map(|(name, option)| {
            let first = option.safe().into_iter().next();
            first
                .filter(|it| **it != option.default)
                .map(|it| format!("{name}={it}"))
        });
        let all = chosen.iter().cloned().chain(safer);
        all.map(|setting| format!("--with={setting}")).collect()
    }

    /// All combinations, most promising first. `common` holds the arguments that all runs share.
    pub fn combinations(&self, common: &[String], seeds: &[u64]) -> Vec<Combination> {
        let combination = |strategy, setting: &Option<String>, workload: &str, fault: &str| {
            let with = self.with(workload, setting.as_slice());
            let args = [common, &with, &self.args(workload, fault)].concat();
            let label = setting.as_deref().unwrap_or("defaults");
            let seeds = if strategy == Strategy::Control { &seeds[..1] } else { seeds };
            Combination {
                strategy,
                setting: setting.clone(),
                workload: workload.to_owned(),
                fault: fault.to_owned(),
                during: None,
                case: case(format!("{label}, {workload}, {fault}"), args, seeds),
                runs: Vec::new(),
            }
        };
        let affects = |setting: &str, workload: &str| {
            let option = self.options.get(option_of(setting));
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
                            combination(Strategy::Single, setting, workload, fault),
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
                    .map(move |it| (Some(format!("{name}={it}")), workload)),
            )
        });
        let weak = weak_settings
            .flatten()
            .chain(self.weak_workloads.iter().map(|it| (None, it)));
        if let Some(fault) = self.control_fault.as_ref().or(self.faults.first()) {
            let control = |(setting, workload): (_, &String)| {
                combination(Strategy::Control, &setting, workload, fault)
            };
            ranked.extend((CONTROL_RANK..).zip(weak.map(control)));
        }
        ranked.sort_by_key(|(rank, _)| *rank);
        ranked
            .into_iter()
            .map(|(_, combination)| combination)
            .collect()
    }

    /// Lower ranks run first. New workloads and settings come sooner than new faults. With roles it
    /// is the other way round, because each fault reaches another part of the system.
    fn rank(&self, fault: usize, workload: usize, has_setting: bool) -> usize {
        match self.has_roles {
            true => fault + 2 * workload + self.faults.len() * usize::from(has_setting),
            false => 2 * fault + workload + usize::from(has_setting),
        }
    }

    /// Each run has one fault, which lasts long enough for the target to detect it. The load
    /// continues afterwards, because many bugs appear when a node rejoins.
    fn args(&self, workload: &str, fault: &str) -> [String; 4] {
        let notices_s = self.notices.as_millis().div_ceil(1000);
        let (before_s, after_s) = (2, notices_s.clamp(2, 12));
        let fault_s = notices_s + notices_s.clamp(3, 6);
        let own = match workload {
            HEALTH => HEALTH_RATE_PER_S,
            _ if suite::is_suite(workload) => suite::RATE_PER_S,
            _ => RATE_PER_S,
        };
        let usual = workload_named(workload).map_or(own, |kind| (kind.build)().rate_per_s());
        [
            format!("--workload={workload}"),
            format!("--schedule={fault} at {before_s}s for {fault_s}s"),
            format!("--time-limit={}s", before_s + fault_s + after_s),
            format!(
                "--rate={}",
                self.rate_per_s.unwrap_or(usual.min(RATE_PER_S))
            ),
        ]
    }
}

/// The single faults of a target with roles: on the links between them, and on each of them.
fn at_roles(topology: &Topology) -> Vec<String> {
    let roles = topology.roles().iter().filter(|role| role.is_exposed());
    let victim = |role: &Role| {
        format!(
            "{}@{}",
            if role.has_leader { "leader" } else { "one" },
            role.name
        )
    };
    let victims = Vec::from_iter(roles.map(victim));
    let borders = topology.borders();
    let between = borders.iter().filter(|border| border.contains('/'));
    let mut faults = Vec::from_iter(borders.iter().map(|it| format!("partition:{it}")));
    // An answer that comes late makes the caller try again.
    faults.extend(between.map(|it| format!("delay={SLOW_LINK}:{it}")));
    for family in ["partition", "kill", "pause"] {
        faults.extend(victims.iter().map(|it| format!("{family}:{it}")));
    }
    faults
}

/// The `NAME` of `NAME=VALUE`.
fn option_of(setting: &str) -> &str {
    setting.split('=').next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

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
            assert!(faults.iter().any(|it| it == fault), "{fault}: {faults:?}");
        }
    }

    #[test]
    fn all_custom_faults_are_included() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/extending/redis.toml");
        let faults = Matrix::of(&crate::targets::describe(path).unwrap(), &[]).faults;
        assert!(faults.contains(&"stray-write".to_owned()), "{faults:?}");
    }

    #[test]
    fn weak_settings_run_only_as_controls() {
        let etcd = crate::targets::describe("etcd").unwrap();
        let (controls, others): (Vec<_>, Vec<_>) = Matrix::of(&etcd, &[])
            .combinations(&[], &[1, 2])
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
            let expected = (it.workload == "lock").then_some("fencing=on");
            assert_eq!(it.case.option("with"), expected, "{}", it.case.name);
        }
    }
}
