//! What a cluster must have from its start for the faults of a plan.

use std::collections::BTreeSet;

use super::Plan;
use super::PlanError;
use faultbench_checkers::check::spelling::Spelling;
use faultbench_checkers::consistency::Model;
use faultbench_checkers::eventual;
use faultbench_workloads::eventual::Eventual;
use faultbench_workloads::grammar::{Generator, Grammar};

use super::Setting;
use super::program::Device;
use super::schedule::PlannedFault;
use crate::faults::Needs;
use crate::faults::link::{Link, one_way};
use crate::faults::trigger::{Event, FileEvent, Operation};
use crate::topology::node::NodeId;

impl Setting {
    /// The calls that take the place of the workload's own, if the model lets reads lag.
    pub(crate) fn eventual(&self) -> Option<Eventual> {
        if self.model.as_deref() != Some(eventual::NAME) || self.custom_workload.is_some() {
            return None;
        }
        Eventual::instead_of(&self.workload)
    }

    /// The model that judges the history: a built-in one, or the path of a program.
    pub(crate) fn model_name(&self) -> String {
        let own = || Some(self.workload().ok()?.claim().model.to_owned());
        self.model.clone().or_else(own).unwrap_or_default()
    }

    /// Whether a read of a built-in workload may lack an update that was acknowledged before it.
    /// The last reads of a run must still show all of them.
    pub(crate) fn lets_reads_lag(&self) -> bool {
        let claims = self.claims().unwrap_or_default();
        if self.custom_workload.is_some() || self.is_maelstrom() {
            false
        } else if claims.is_empty() {
            ["bank", "monotonic", eventual::NAME].contains(&&*self.model_name())
        } else {
            !(claims.iter()).any(|it| it.keeps_real_time() || *it == Model::Linearizable)
        }
    }

    pub fn grammar(&self) -> Option<&Grammar> {
        self.custom_workload.as_ref()?.grammar.as_ref()
    }

    pub(crate) fn grammar_generator(&self) -> Result<Option<Generator>, PlanError> {
        let generator = self
            .custom_workload
            .as_ref()
            .map_or(Ok(None), |it| it.grammar_generator());
        generator.map_err(PlanError::Workload)
    }

    /// How the store gets the keys and values of the history.
    pub(crate) fn spelling(&self) -> Spelling {
        let is_engine =
            self.custom_workload.is_none() && self.workload().is_ok_and(|it| it.needs_library());
        if is_engine { Spelling::Text } else { Spelling::Numbers }
    }
}

impl Plan {
    /// The virtual devices that the faults and their triggers need, or that the plan keeps.
    pub fn needs(&self) -> Needs {
        let mut needs = Needs::of(self.faults.iter().map(|planned| &planned.fault));
        needs.disks |= self.watches_files() || self.setting.lists_changed_files;
        needs.clocks |= self.holds_clock();
        needs.reads = self.file_events().any(|it| it.operation == Operation::Read);
        if let Some(program) = &self.setting.program {
            program.add_to(&mut needs);
        }
        if let Some(kept) = self.setting.virtual_time.as_ref().map(|it| it.devices) {
            needs.clocks |= kept.clocks;
            needs.disks |= kept.disks;
            needs.strict_names |= kept.strict_names;
            needs.reads |= kept.reads;
            needs.refusals |= kept.refusals;
        }
        needs
    }

    /// Lets its run list the files that the nodes change.
    pub(crate) fn with_changed_files(mut self) -> Plan {
        if !self.needs().disks {
            self.setting.disk_model = super::DiskModel::LATEST;
        }
        self.setting.lists_changed_files = true;
        self
    }

    /// Whether the wall clocks stand still, and advance only in steps.
    pub(crate) fn holds_clock(&self) -> bool {
        let mut faults = self.faults.iter().map(|it| &it.fault);
        self.setting
            .grammar()
            .is_some_and(|it| !it.clock_steps_ms.is_empty())
            && !Needs::of(faults.clone()).clocks
            && !faults.any(|it| it.effects().is_after_the_run())
    }

    /// Whether a fault may crash a real node, replace it or fail its disk.
    pub(crate) fn may_have_sequel(&self) -> bool {
        let harms = |it: &PlannedFault| {
            it.fault.effects().needs_post_recovery_check()
                || it.fault.action.fails_file_operations()
        };
        let setting = &self.setting;
        !setting.simulated && !setting.is_maelstrom() && self.faults.iter().any(harms)
    }

    pub(crate) fn without_calls(&self) -> Plan {
        Plan {
            setting: self.setting.clone(),
            faults: self.faults.clone(),
            ops: Vec::new(),
        }
    }

    /// Whether it has several bursts, none of which is made under a fault.
    pub(crate) fn has_faults_between_bursts(&self) -> bool {
        let bursts = &self.setting.bursts;
        let spans_burst = |fault: &PlannedFault| {
            let span = fault.start_ms..fault.end_ms;
            bursts.iter().any(|burst| span.contains(&burst.at_ms))
        };
        bursts.len() > 1 && !self.faults.iter().any(spans_burst)
    }

    /// Whether it has the crash states of several nodes.
    pub(crate) fn records_a_cluster(&self) -> bool {
        let records = |it: &PlannedFault| it.fault.action.crash_states().is_some();
        self.setting.nodes > 1 && self.faults.iter().any(records)
    }

    /// Whether a fault is on a link between the clients and a node.
    pub fn faults_clients(&self) -> bool {
        let mut named = self.faults.iter().flat_map(PlannedFault::nodes);
        named.any(|node| node == NodeId::CLIENTS)
    }

    /// Whether a fault waits for a file operation.
    pub fn watches_files(&self) -> bool {
        self.file_events().next().is_some()
    }

    fn file_events(&self) -> impl Iterator<Item = &FileEvent> {
        let triggers = self.faults.iter().flat_map(|planned| &planned.when);
        triggers.filter_map(|trigger| match &trigger.event {
            Event::File(event) => Some(event),
            Event::Log(_) | Event::Leader | Event::Error | Event::Request(_) => None,
        })
    }

    /// The links on which a fault waits for a request, or that the plan keeps.
    pub fn relayed(&self) -> BTreeSet<Link> {
        let topology = self.setting.topology();
        let mut program = self.setting.program.iter();
        if program.any(|it| it.devices.contains(&Device::Relay)) {
            let ends = Vec::from_iter(topology.nodes().chain([NodeId::CLIENTS]));
            return one_way(&ends, &ends)
                .filter(|it| it.from != it.to)
                .collect();
        }
        let of_fault = |it: &PlannedFault| Some(it.when.as_ref()?.links(&it.fault, &topology));
        let links = self.faults.iter().filter_map(of_fault).flatten();
        if let Some(kept) = self
            .setting
            .virtual_time
            .as_ref()
            .filter(|it| !it.relayed.is_empty())
        {
            let exists =
                |node: NodeId| node == NodeId::CLIENTS || topology.position(node).is_some();
            let kept = kept.relayed.iter().copied();
            return kept
                .filter(|it| exists(it.from) && exists(it.to))
                .chain(links)
                .collect();
        }
        // Such a plan renames its nodes once it knows who leads.
        let follows_leader = self.first_leader().is_some();
        let leading = Vec::from_iter(topology.leading().nodes().filter(|_| follows_leader));
        let names =
            |node: NodeId| if leading.contains(&node) { leading.clone() } else { vec![node] };
        links
            .flat_map(|it| Vec::from_iter(one_way(&names(it.from), &names(it.to))))
            .collect()
    }
}
