//! Documented limits of a store's promise, and the links to the manual that documents them.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::{Description, Survives};
use crate::faults::FAMILIES;
use crate::faults::request::Request;
use crate::faults::{KILL, PARTITION};
use crate::plan::Setting;
use crate::runner::client::EndingRules;
use crate::text::{names, typed};

/// A `[[caveat]]` table. A violation in a run that it applies to is shown with its text, and is not
/// called a broken promise.
#[derive(Debug, Clone, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Caveat {
    /// The fault families that it applies to. An empty list means any fault but maintenance.
    #[serde(default, deserialize_with = "typed::list")]
    #[cfg_attr(feature = "schemas", schemars(with = "typed::OneOrMore"))]
    pub faults: Vec<String>,
    pub text: String,
    /// The store may lose writes and serve stale data. It must not crash, and must recover.
    #[serde(default)]
    pub(crate) recovers: bool,
}

/// The keys of `[manual]` for the consistency models and for the caveats.
const PROMISES: &str = "promises";
const CAVEAT: &str = "caveat";

impl Description {
    /// The caveats for a run with these options, and with faults of these families.
    pub fn caveats(&self, options: &BTreeMap<String, String>, families: &[&str]) -> Vec<String> {
        let promised = self.promises_with(|name| options.get(name));
        let whole = self.despite_caveats(promised);
        let is_lifted = |family: &str| whole.iter().any(|it| it.family() == family);
        let applies = |it: &&Caveat| {
            let mut covered = families.iter().filter(|family| self.covers(it, family));
            covered.any(|family| !(it.recovers && is_lifted(family)))
        };
        let caveats = self.caveat.iter().filter(applies);
        caveats.map(|it| self.with_link(&it.text, CAVEAT)).collect()
    }

    /// Whether a caveat names this fault, and promises nothing under it.
    pub(crate) fn disclaims(&self, family: &str) -> bool {
        let caveats = self.caveat.iter().filter(|it| !it.recovers);
        caveats
            .flat_map(|it| &it.faults)
            .any(|it| names::same(it, family))
    }

    /// Whether a caveat that promises nothing applies to this fault, by its name or to any.
    pub(crate) fn may_fail_under(&self, family: &str) -> bool {
        self.caveat
            .iter()
            .any(|it| !it.recovers && self.covers(it, family))
    }

    pub(crate) fn ending_rules(&self) -> EndingRules {
        let assumed = self.assumed();
        EndingRules {
            may_kill_all: !self.in_memory && !self.disclaims(KILL.name),
            may_cut_off: !self.disclaims(PARTITION.name),
            orders_writes: assumed.linearizable_writes || assumed.linearizable_keys,
        }
    }

    pub(crate) fn may_lose_writes(&self) -> bool {
        self.caveat.iter().any(|it| it.recovers)
    }

    /// The faults under which the file's `survives` promises all writes. It overrules a caveat on
    /// every fault, but not one that names the fault.
    pub(crate) fn despite_caveats(&self, promised: Survives) -> Vec<Request> {
        let caveats = self.caveat.iter().filter(|it| it.recovers);
        let named = Vec::from_iter(caveats.flat_map(|it| &it.faults));
        let mut faults = promised.faults;
        faults.retain(|fault| !named.iter().any(|it| names::same(it, fault.family())));
        faults
    }

    /// The caveat that leaves only the store's recovery promised under this fault.
    pub(crate) fn caveat_on_answers(&self, family: &str) -> Option<String> {
        let mut caveats = self.caveat.iter();
        let caveat = caveats.find(|it| it.recovers && self.covers(it, family))?;
        Some(self.with_link(&caveat.text, CAVEAT))
    }

    /// A sentence for each weak setting of a run, and for its workload if that is weak.
    pub(crate) fn weaknesses(&self, setting: &Setting) -> Vec<String> {
        let workload = &setting.workload;
        let options = self.options.iter().filter(|(_, it)| it.affects(workload));
        let of_options = options.filter_map(|(name, option)| {
            let value = setting.options.get(name).unwrap_or(&option.default);
            let has_own_promise = option.promises.get(value) == Some(&setting.consistency)
                && !option.is_too_weak(value, workload);
            let text =
                format!("With {name}={value}, the store promises less than this run checks.");
            (option.weak.contains(value) && !has_own_promise).then(|| self.with_link(&text, name))
        });
        let text = format!("The workload {workload} checks more than the store promises.");
        let of_workload = self.weak_workloads.contains(workload);
        let of_workload = of_workload.then(|| self.with_link(&text, workload));
        let mut all = Vec::from_iter(of_options.chain(of_workload));
        if self.allows_stale_reads(workload) && setting.eventual().is_none() {
            let text = "With `stale-reads = true`, the store promises less than this run checks.";
            all.push(text.to_owned());
        }
        all
    }

    /// The keys that `[manual]` may have.
    fn claims(&self) -> Vec<&str> {
        let of_options = self.options.values().flat_map(|it| it.survives.values());
        let weak = self.options.iter().filter(|(_, it)| !it.weak.is_empty());
        let named = (self.survives.iter().chain(of_options.flatten()))
            .chain(weak.map(|(name, _)| name))
            .chain(&self.weak_workloads);
        let caveat = (!self.caveat.is_empty()).then_some(CAVEAT);
        let named = named.map(String::as_str);
        [PROMISES].into_iter().chain(named).chain(caveat).collect()
    }

    fn covers(&self, caveat: &Caveat, family: &str) -> bool {
        match caveat.faults.is_empty() {
            true => !self.maintenance.contains_key(family),
            false => caveat.faults.iter().any(|it| names::same(it, family)),
        }
    }

    fn with_link(&self, text: &str, claim: &str) -> String {
        match self.manual.get(claim) {
            Some(link) => format!("{text} See {link}"),
            None => text.to_owned(),
        }
    }

    pub(super) fn check_manual(&self) -> Result<(), String> {
        let claims = self.claims();
        let unknown = self.manual.keys().find(|it| !claims.contains(&it.as_str()));
        let missing = unknown.map(|key| names::missing("promise", key, claims));
        missing.map_or(Ok(()), |missing| Err(format!("[manual]: {missing}")))
    }

    pub(super) fn check_caveats(&self) -> Result<(), String> {
        let built_in = FAMILIES.iter().map(|family| family.name);
        let known = built_in.chain(self.fault.keys().map(String::as_str));
        let mut named = self.caveat.iter().flat_map(|caveat| &caveat.faults);
        let unknown = named.find(|name| names::find(name, known.clone()).is_none());
        let missing = unknown.map(|name| names::missing("fault", name, known.clone()));
        missing.map_or(Ok(()), |missing| Err(format!("[[caveat]]: {missing}")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_caveat_applies_only_to_its_faults() {
        let count = |target, families: &[&str]| {
            let target = crate::targets::describe(target).unwrap();
            target.caveats(&BTreeMap::new(), families).len()
        };
        assert_eq!(count("rabbitmq-streams", &["kill", "power"]), 1);
        assert_eq!(count("rabbitmq-streams", &["kill"]), 0);
        assert_eq!(count("redis-sentinel", &[]), 0);
        assert_eq!(count("redis-sentinel", &["kill"]), 1);
    }

    #[test]
    fn the_options_of_a_run_decide_whether_a_promise_overrules_a_caveat() {
        let target: Description = toml::from_str(
            "nodes = 1
            workloads = ['set']
            client.command = ['x']
            process = [{ command = ['x'] }]
            caveat = [{ recovers = true, text = 'x' }]
            options.sync = { default = 'on', survives.on = ['power'] }",
        )
        .unwrap();
        let count = |sync: &str, family| {
            let options = BTreeMap::from([("sync".to_owned(), sync.to_owned())]);
            target.caveats(&options, &[family]).len()
        };
        assert_eq!(count("on", "power"), 0);
        assert_eq!(count("on", "kill"), 1);
        assert_eq!(count("off", "power"), 1);
    }

    /// A slow disk needs no promise of its own, because none of these stores relies on timing.
    #[test]
    fn each_promise_of_a_database_links_to_its_manual() {
        for kind in crate::targets::TARGETS {
            let target = crate::targets::describe(kind.name).unwrap();
            let mut claims = target.claims();
            claims.retain(|it| *it != "disk:slow" && !target.manual.contains_key(*it));
            assert!(
                target.tried.is_empty() || claims.is_empty(),
                "{}: {claims:?}",
                kind.name
            );
        }
    }

    #[test]
    fn a_caveat_on_answers_leaves_out_maintenance_and_no_fault() {
        let redis = crate::targets::describe("redis-sentinel").unwrap();
        assert!(
            redis
                .caveat_on_answers("pause")
                .unwrap()
                .contains("https://redis.io/")
        );
        assert_eq!(redis.caveat_on_answers("rewrite"), None);
        assert!(!redis.disclaims("pause"));
    }

    #[test]
    fn a_weak_value_is_named_even_if_it_is_the_default() {
        let named = |target: &str, workload: &str, option: Option<[&str; 2]>| {
            let mut setting = crate::plan::tests::setting();
            setting.workload = workload.to_owned();
            setting
                .options
                .extend(option.map(|[name, it]| (name.to_owned(), it.to_owned())));
            crate::targets::describe(target)
                .unwrap()
                .weaknesses(&setting)
                .concat()
        };
        assert!(named("etcd", "lock", None).contains("fencing=off"));
        assert_eq!(named("etcd", "register", None), "");
        assert_eq!(named("zookeeper", "register", None), "");
        assert!(named("zookeeper", "register", Some(["sync", "on"])).contains("sync=on"));
        assert!(named("nats", "set", None).contains("workload set"));
    }

    #[test]
    fn a_bank_checks_more_than_read_committed() {
        let postgres = crate::targets::describe("postgres").unwrap();
        let mut setting = crate::plan::tests::setting();
        setting.options = [("isolation".to_owned(), "read-committed".to_owned())].into();
        setting.consistency = vec!["read-committed".to_owned()];
        setting.workload = "list-append".to_owned();
        assert!(postgres.weaknesses(&setting).is_empty());
        setting.workload = "bank".to_owned();
        assert!(postgres.weaknesses(&setting)[0].contains("promises less"));
    }
}
