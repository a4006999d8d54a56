//! What a store promises to survive, beyond the faults that every store must, and what a store
//! with stale reads or without disks leaves out.

use faultbench_workloads::eventual::Eventual;

use super::Description;
use crate::faults::effects::{Data, Effects, Members};
use crate::faults::request::Request;
use crate::faults::trigger::START_UP;
use crate::text::names::same;

/// The word for every fault.
const ALL: &str = "all";

/// The parsed form of a `survives` list.
#[derive(Debug, Clone, Default)]
pub struct Survives {
    pub faults: Vec<Request>,
    /// A kill during the cluster's first start.
    pub start_up: bool,
    pub all: bool,
}

impl Survives {
    /// Whether a fault of this kind can harm files, and has no promise.
    pub(crate) fn leaves_out(&self, kind: &str) -> bool {
        let effects = Effects::named(kind);
        // Whoever asks for the usual crash states asks whether the store survives them.
        let is_asked = effects.is_after_the_run() && effects.data == Data::Unsynced;
        if effects.data == Data::Nothing || effects.members != Members::Unchanged || is_asked {
            return false;
        }
        let names_it = |promise: &Request| {
            let promised = promise.effects();
            promise.opened().covers(&kind) && !effects.is_after_the_run()
                || effects.is_power_cut() && promised.data == Data::UnsyncedNames
        };
        !self.all && !self.faults.iter().any(names_it)
    }
}

impl Description {
    /// The limits of `in-memory`, for reports.
    pub(crate) const IN_MEMORY: &str = "With `in-memory = true`, the store promises to keep its data \
        only if a minority of its nodes restart, while the others are up and connected. Disk \
        faults and crash states do not apply.";

    /// Whether `stale-reads` has a meaning for this workload.
    pub(crate) fn can_allow_stale_reads(&self, workload: &str) -> bool {
        Eventual::instead_of(workload).is_some() && !self.workload.contains_key(workload)
    }

    /// An entry in `promises` goes before `stale-reads`.
    pub(crate) fn allows_stale_reads(&self, workload: &str) -> bool {
        self.stale_reads
            && self.can_allow_stale_reads(workload)
            && self.promised(workload).is_none()
    }

    /// Whether the fault is one of a disk or of its files, which the nodes do not have.
    pub(crate) fn lacks_disk_for(&self, effects: Effects) -> bool {
        let harms_files = effects.data != Data::Nothing && effects.members == Members::Unchanged;
        self.in_memory && (effects.needs_disk() || harms_files)
    }

    /// Whether the fault takes all data from its nodes, because they have no disks.
    pub(crate) fn is_emptied_by(&self, effects: Effects) -> bool {
        self.in_memory && effects.restarts()
    }

    /// What the target promises if its options have these values, or else their usual ones.
    pub(crate) fn promises_with<'a>(
        &'a self,
        chosen: impl Fn(&str) -> Option<&'a String>,
    ) -> Survives {
        let mut words = self.survives.clone();
        for (name, option) in &self.options {
            let usual = option.safe().first().copied().unwrap_or(&option.default);
            let value = chosen(name).unwrap_or(usual);
            words.extend(option.survives.get(value).into_iter().flatten().cloned());
        }
        self.promises_in(&words).unwrap_or_default()
    }

    pub fn promises_in(&self, words: &[String]) -> Result<Survives, String> {
        let mut survives = Survives::default();
        for word in words {
            if same(word, START_UP) {
                survives.start_up = true;
            } else if same(word, ALL) {
                survives.all = true;
            } else {
                let request = Request::parse_in(word, &[], &self.topology(0));
                let request = request.map_err(|problem| format!("`survives`: {problem}"))?;
                survives.faults.push(request);
            }
        }
        Ok(survives)
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_harm_to_files_needs_a_promise() {
        let target = crate::targets::describe("etcd").unwrap();
        let survives = |word: &str| target.promises_in(&[word.to_owned()]).unwrap();
        for (word, kind, is_left_out) in [
            ("power", "power:torn", false),
            ("power", "strict-power", true),
            ("power", "crash-states:strict=20", true),
            ("power", "crash-states=20", false),
            ("power", "disk:slow=1ms", false),
            ("power", "disk:full", true),
            ("strict-power", "power:clean", false),
            ("all", "lose-disk", false),
            ("lose-disk", "kill", false),
        ] {
            assert_eq!(
                survives(word).leaves_out(kind),
                is_left_out,
                "{word} {kind}"
            );
        }
    }
}
