//! Finds the classes of fault that this host or target cannot have, and says why.

use super::classes::{Class, Kind, is_for_many, known};
use super::matrix::SingleFault;
use super::space::Space;
use crate::backend::check_faults;
use crate::faults::places::Places;
use crate::faults::request::Request;
use crate::faults::trigger::START_UP;
use crate::faults::{KILL, POWER, RESTART, families};
use crate::plan::script::{Entry, Script};
use crate::series::spec::RunSpec;

const TRIAL_MS: u64 = 10_000;
const IN_MEMORY: &str = "the store keeps its data only in memory";
const NOT_HERE: &str = "it cannot be injected here; see `faultbench doctor`";

impl Space {
    /// Power cuts are excluded where there are no virtual disks.
    pub(crate) fn has_disks(&self) -> bool {
        !self.excluded.contains(&POWER.name) && !self.target.in_memory
    }

    /// Whether all nodes can be killed at once here, and the store promises to lose nothing then.
    pub(crate) fn survives_restart_of_all(&self) -> bool {
        let class = &self.classes[self.classes.named(known::KILL)];
        class.is_promised
            && class.caveat.is_none()
            && class.obstacle.is_none()
            && [KILL.name, RESTART.name]
                .iter()
                .all(|family| self.allows(family))
            && self.given.why_no_final_restart(&self.target).is_none()
    }

    /// Whether the nodes have no disks, and the fault needs one or may leave no copy of the data.
    fn exceeds_memory(&self, request: &Request) -> bool {
        let (target, effects) = (&self.target, request.effects());
        let topology = target.topology(self.sizes()[0]);
        let hits_all = match request.places() {
            Some(Places::Choice(choice, _)) if is_for_many(choice) => true,
            Some(Places::Choice(_, Some(role))) => {
                topology.only(role).unwrap_or_default().size() == 1
            }
            _ => topology.size() == 1 || effects.is_upgrade(),
        };
        !target.defines(request.family())
            && (target.lacks_disk_for(effects) || target.is_emptied_by(effects) && hits_all)
    }

    /// Call this once [`Space::excluded`] is known.
    pub fn find_obstacles(&mut self) {
        if !self.has_disks() && !self.target.in_memory {
            let of_disks = families().filter(|it| Request::of(it).effects().needs_disk());
            let built_in = of_disks
                .map(|it| it.name)
                .filter(|it| !self.target.defines(it));
            self.excluded.extend(built_in);
        }
        for id in self.classes.ids() {
            let class = &self.classes[id];
            let problems =
                Vec::from_iter(class.kinds.iter().map(|it| self.try_kind(class, it).err()));
            let obstacle = match class.name {
                known::LOAD => None,
                START_UP if self.target.in_memory => Some(IN_MEMORY.to_owned()),
                START_UP if !self.has_disks() => Some(NOT_HERE.to_owned()),
                START_UP => (self.target.has_several_processes_on_a_node())
                    .then(|| "a node has several processes".to_owned()),
                _ if problems.is_empty() => class.needs.map(str::to_owned),
                _ if problems.iter().all(Option::is_some) => problems[0].clone(),
                // Few stores can read what a newer version has written.
                known::ROLLBACK if !class.is_promised => {
                    Some("promise it with --survives upgrade".to_owned())
                }
                _ => None,
            };
            let is_refused = |kind: &Kind| {
                self.excluded.contains(&kind.request.family()) && self.size_for(kind).is_some()
            };
            let is_refused_here =
                class.kinds.iter().any(is_refused) || class.name == START_UP && !self.has_disks();
            let class = &mut self.classes[id];
            class.is_refused_here = is_refused_here && obstacle.as_deref() != Some(IN_MEMORY);
            for (kind, problem) in class.kinds.iter_mut().zip(problems) {
                kind.is_possible = problem.is_none() && obstacle.is_none();
            }
            class.obstacle = obstacle;
        }
    }

    /// Leaves a store without disks only the single faults that it promises to survive.
    pub(in crate::series::campaign) fn fit_to_memory(&mut self) {
        let fitting = |faults: &[SingleFault]| {
            let mut faults = faults.to_vec();
            faults.retain(|fault| !self.exceeds_memory(&fault.entry.request));
            faults
        };
        let matrix = &self.matrix;
        let all = [
            &matrix.faults,
            &matrix.control_faults,
            &matrix.key_value_faults,
        ];
        [
            self.matrix.faults,
            self.matrix.control_faults,
            self.matrix.key_value_faults,
        ] = all.map(|faults| fitting(faults));
    }

    fn size_for(&self, kind: &Kind) -> Option<usize> {
        let fits = |nodes: &usize| !kind.groups(&self.target.topology(*nodes)).is_empty();
        self.sizes().into_iter().find(fits)
    }

    /// Makes a plan with one such fault.
    fn try_kind(&self, class: &Class, kind: &Kind) -> Result<(), String> {
        if self.exceeds_memory(&kind.request) {
            return Err(IN_MEMORY.to_owned());
        }
        if self.excluded.contains(&kind.request.family()) {
            return Err(match self.target.has_hosts() {
                true => "the target file does not `allow` it".to_owned(),
                false => NOT_HERE.to_owned(),
            });
        }
        let nodes = self.size_for(kind).ok_or("it needs more nodes")?;
        let workload = self
            .matrix
            .workloads
            .first()
            .ok_or("there is no workload")?;
        let entries = vec![Entry::new(kind.request.clone())];
        let chosen = RunSpec {
            nodes: Some(nodes),
            ..self.chosen(
                workload,
                class.setting.as_slice(),
                Script { entries },
                TRIAL_MS,
            )
        };
        let plan = self.given.clone().over(chosen).outline(1);
        let plan = plan.map_err(|error| class.needs.map_or(error.to_string(), str::to_owned))?;
        self.target.check_plan(&plan)?;
        check_faults(&plan).map_err(|error| error.to_string())
    }
}
