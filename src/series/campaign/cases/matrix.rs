//! Single faults: settings × workloads × faults, ordered so that the first minutes cover the
//! combinations that most often reveal a bug.

use std::collections::BTreeMap;
use std::fmt;

use faultbench_checkers::history::sorting::sort_few;
use faultbench_workloads::key_value;

use crate::faults::choice::{ALL, LEADER, ONE};
use crate::faults::places::Places;
use crate::faults::request::Request;
use crate::faults::{
    CLOCK, CLOCK_JUMP, DELAY, KILL, PARTITION, PAUSE, POWER, POWER_CLEAN, RESTART, Scope,
};
use crate::plan::script::Entry;
use crate::series::campaign::Strategy;
use crate::targets::description::{Choices, Description};
use crate::topology::{Role, Topology};

/// These workloads run first. They reveal lost writes, stale reads and broken isolation.
pub(crate) const FIRST_WORKLOADS: [&str; 7] = [
    "set",
    "register",
    "list-append",
    // A queue cannot lose what was dequeued, so it has few writes at risk.
    "broadcast",
    "queue",
    "watch",
    "bank",
];

/// The delay on the links between two roles.
const SLOW_LINK: &str = "150ms";

/// Longer than any lifetime of a key.
const EXPIRING_JUMP: &str = "+30s";

/// The controls come after the combinations of this rank.
const CONTROL_RANK: usize = 2;
/// A control's next fault comes this many ranks later.
const CONTROL_RANK_STEP: usize = 2;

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

impl SingleFault {
    fn of(request: Request) -> SingleFault {
        SingleFault {
            name: request.to_string(),
            entry: Entry::new(request),
        }
    }
}

/// One cell of the matrix.
pub(crate) struct Cell<'a> {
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
    /// Left out, because they check more than a pinned value promises.
    pub(crate) unfair_workloads: Vec<String>,
    pub faults: Vec<SingleFault>,
    /// A weak setting runs under each of these in turn, until one exposes it.
    pub control_faults: Vec<SingleFault>,
    /// The workload `key-value` gets these before the other faults.
    pub(crate) key_value_faults: Vec<SingleFault>,
    /// The options that the user has set.
    pub(crate) pinned: BTreeMap<String, String>,
    /// The options that the user has left open.
    pub(crate) options: BTreeMap<String, Choices>,
    has_roles: bool,
    /// For each workload with a grammar, the options that it draws by itself.
    drawn: BTreeMap<String, Vec<String>>,
}

impl Matrix {
    /// The full matrix. The `pinned` options do not vary.
    pub fn of(target: &Description, pinned: &BTreeMap<String, String>) -> Matrix {
        let mut options = target.options.clone();
        options.retain(|name, _| !pinned.contains_key(name));
        let is_any_pinned = |is_such: &dyn Fn(&Choices, &String) -> bool| {
            let mut all = target.options.iter();
            all.any(|(name, option)| pinned.get(name).is_some_and(|it| is_such(option, it)))
        };
        // Two weak values together need not keep the promise of either.
        if is_any_pinned(&|option, value| option.promises.contains_key(value)) {
            options.values_mut().for_each(|it| it.promises.clear());
        }
        let mut settings = vec![None];
        for (name, option) in &options {
            let others = option
                .safe()
                .into_iter()
                .skip(1)
                .chain(option.promises.keys());
            settings.extend(others.map(|choice| Some(OptionValue::new(name, choice))));
        }
        let mut workloads = target.workloads.clone();
        workloads.retain(|name| !target.weak_workloads.contains(name));
        let is_fair = |it: &String| !is_any_pinned(&|option, value| option.is_too_weak(value, it));
        let is_any_fair = workloads.iter().any(is_fair);
        let unfair_workloads =
            Vec::from_iter(workloads.extract_if(.., |it| is_any_fair && !is_fair(it)));
        sort_few(&mut workloads, |name| {
            FIRST_WORKLOADS
                .iter()
                .position(|first| first == name)
                .unwrap_or(FIRST_WORKLOADS.len() + usize::from(target.has_grammar(name)))
        });
        let drawn = target.workload.iter().filter_map(|(name, it)| {
            Some((
                name.clone(),
                it.grammar.as_ref()?.options.keys().cloned().collect(),
            ))
        });
        Matrix {
            settings,
            workloads,
            weak_workloads: target.weak_workloads.clone(),
            unfair_workloads,
            faults: single_faults(target),
            control_faults: control_faults(target),
            key_value_faults: key_value_faults(target),
            pinned: pinned.clone(),
            options,
            has_roles: !target.role.is_empty(),
            drawn: drawn.collect(),
        }
    }

    /// What the report says about the workloads that are left out.
    pub(crate) fn notes(&self) -> impl Iterator<Item = String> {
        self.unfair_workloads.iter().map(|name| {
            format!(
                "Left out: the workload {name}, which checks more than the store promises with \
                 these options; `--workload {name}` runs it."
            )
        })
    }

    /// The target options for the `chosen` settings. Any other option with a weak default gets
    /// its first safe value.
    pub(crate) fn with(&self, workload: &str, chosen: &[OptionValue]) -> BTreeMap<String, String> {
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

    /// The values of an open option that promise something for a workload, without the usual one.
    pub(crate) fn others(&self, name: &str, workload: &str) -> Vec<&String> {
        let Some(option) = self
            .options
            .get(name)
            .filter(|_| self.may_choose(name, workload))
        else {
            return Vec::new();
        };
        let weaker = option.promises.keys().filter(|it| {
            option.promise(it, workload).is_some() && !option.is_too_weak(it, workload)
        });
        option.safe().into_iter().skip(1).chain(weaker).collect()
    }

    /// Whether the option affects the workload, and the workload's grammar does not draw it.
    pub(crate) fn may_choose(&self, option: &str, workload: &str) -> bool {
        let mut drawn = self.drawn.get(workload).into_iter().flatten();
        self.options
            .get(option)
            .is_some_and(|it| it.affects(workload))
            && drawn.all(|it| it != option)
    }

    /// All cells, most promising first.
    pub(crate) fn cells(&self) -> Vec<Cell<'_>> {
        let cell = |strategy, setting, workload, fault| Cell {
            strategy,
            setting,
            workload,
            fault,
        };
        let affects = |setting: &OptionValue, workload: &str| {
            self.others(&setting.name, workload)
                .contains(&&setting.value)
        };
        let mut ranked = Vec::new();
        for (f, fault) in self.faults.iter().enumerate() {
            for (w, workload) in self.workloads.iter().enumerate() {
                // Most bugs that a grammar finds show when a node reads its files again.
                let f = match self.drawn.contains_key(workload) {
                    true if fault.entry.request.effects().restarts() => 0,
                    true => f + 1,
                    false => f,
                };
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
        if let Some(workload) = self.workloads.iter().find(|it| *it == key_value::NAME) {
            for (rank, fault) in (1..).zip(&self.key_value_faults) {
                ranked.retain(|(_, it)| {
                    it.workload != workload || it.setting.is_some() || it.fault.name != fault.name
                });
                ranked.push((rank, cell(Strategy::Single, None, workload, fault)));
            }
        }
        for (step, fault) in self.control_faults.iter().enumerate() {
            let first_rank = CONTROL_RANK + step * CONTROL_RANK_STEP;
            ranked.extend((first_rank..).zip(self.controls(fault)));
        }
        sort_few(&mut ranked, |(rank, _)| *rank);
        ranked.into_iter().map(|(_, cell)| cell).collect()
    }

    /// Each weak setting and workload under one fault.
    fn controls<'a>(&'a self, fault: &'a SingleFault) -> Vec<Cell<'a>> {
        let cell = |setting, workload: &'a String| Cell {
            strategy: Strategy::Control,
            setting,
            workload,
            fault,
        };
        // Faults on links make reads stale, which a register shows best.
        let is_best =
            |it: &&String| *it == "register" && fault.entry.request.scope() == Scope::Links;
        let mut cells = Vec::new();
        for (name, option) in &self.options {
            let mut affected = self.workloads.iter().filter(|it| option.affects(it));
            if let Some(workload) = affected.clone().find(is_best).or(affected.next()) {
                let settings = option.weak.iter().map(|it| OptionValue::new(name, it));
                cells.extend(settings.map(|it| cell(Some(it), workload)));
            }
        }
        cells.extend(self.weak_workloads.iter().map(|it| cell(None, it)));
        cells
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

/// A weak setting gives up fresh reads, or durability, or safety in a failover.
fn control_faults(target: &Description) -> Vec<SingleFault> {
    let victim = if target.is_leaderless() { &ONE } else { &LEADER };
    let delay = Request::of(&DELAY).with_strength(SLOW_LINK);
    let requests = [
        delay.expect("it is a valid delay").on(victim),
        Request::of(&POWER).in_mode(&POWER_CLEAN).on(&ALL),
        Request::of(&PARTITION).on(victim),
        Request::of(&PAUSE).on(&ALL),
    ];
    requests.map(SingleFault::of).into()
}

/// Deletes and lifetimes go wrong when the leader has read them from its files, and when clocks
/// disagree. A target's own workload of that name need have neither.
fn key_value_faults(target: &Description) -> Vec<SingleFault> {
    if target.workload.contains_key(key_value::NAME) {
        return Vec::new();
    }
    let kill = (target.nodes.max > 1).then(|| Request::of(&KILL).on(&ALL));
    let jump = Request::of(&CLOCK)
        .in_mode(&CLOCK_JUMP)
        .with_strength(EXPIRING_JUMP);
    let jump = jump.expect("it is a valid jump").on(&ONE);
    kill.into_iter()
        .chain([jump])
        .map(SingleFault::of)
        .collect()
}

fn single_faults(target: &Description) -> Vec<SingleFault> {
    let victim = if target.is_leaderless() { &ONE } else { &LEADER };
    let mut usual = match target.role.is_empty() {
        true => [&PARTITION, &PAUSE, &KILL]
            .map(|it| Request::of(it).on(victim))
            .into(),
        false => at_roles(&target.topology(0)),
    };
    if target.nodes.max > 1 {
        usual.push(Request::of(&KILL).on(&ALL));
    }
    // No sequence restarts such nodes.
    if target.in_memory && target.role.is_empty() {
        usual.push(Request::of(&RESTART).on(&ONE));
    }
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
pub(crate) fn own_faults(target: &Description) -> impl Iterator<Item = Request> {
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
        let faults = Matrix::of(
            &crate::targets::describe("seaweedfs").unwrap(),
            &BTreeMap::new(),
        )
        .faults;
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
    fn each_isolation_level_gets_only_the_workloads_that_it_can_pass() {
        let postgres = crate::targets::describe("postgres").unwrap();
        let matrix = Matrix::of(&postgres, &BTreeMap::new());
        let levels = |workload| matrix.others("isolation", workload);
        assert_eq!(levels("bank"), ["repeatable-read"]);
        assert_eq!(levels("rw-range"), ["read-committed"]);
        assert_eq!(levels("rw-register"), ["read-committed", "repeatable-read"]);
    }

    #[test]
    fn deletes_and_lifetimes_first_meet_a_restart_and_a_wrong_clock() {
        let matrix = Matrix::of(&crate::targets::describe("raft").unwrap(), &BTreeMap::new());
        let mut cells = matrix.cells();
        cells.retain(|it| it.workload == key_value::NAME);
        let faults = Vec::from_iter(cells.iter().map(|it| &*it.fault.name));
        assert_eq!(faults[..2], ["kill:all", "clock:jump=+30s:one"]);
        assert_eq!(faults.len(), matrix.faults.len() + 1);
    }

    #[test]
    fn an_own_workload_named_key_value_is_like_any_other() {
        let cells = |name: &str| {
            let text = format!(
                "nodes = 3
                client.command = ['client']
                process = [{{ command = ['store'] }}]
                workloads = ['{name}']
                promises.{name} = ['sequential']
                [workload.{name}]
                model = 'register'
                ops = [{{ f = 'read' }}]
                final-reads = [{{ f = 'read' }}]"
            );
            let target = Description::parse(&text, "own", ".".into()).unwrap();
            let matrix = Matrix::of(&target, &BTreeMap::new());
            Vec::from_iter(matrix.cells().iter().map(|it| it.fault.name.clone()))
        };
        assert_eq!(cells("key-value"), cells("other"));
    }

    #[test]
    fn all_custom_faults_are_included() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/extending/redis.toml");
        let faults = Matrix::of(&crate::targets::describe(path).unwrap(), &BTreeMap::new()).faults;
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
        let controls = Vec::from_iter(controls);
        assert_eq!(controls.len(), 8);
        assert!(controls.contains(&"reads=serializable, register, partition:leader: 1".to_owned()));
        assert!(controls.contains(&"reads=serializable, set, power:clean:all: 1".to_owned()));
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
