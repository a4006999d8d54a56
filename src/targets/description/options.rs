//! The options of a target, which `--with` sets.

use std::collections::BTreeMap;

use faultbench_checkers::consistency::{Anomaly, Model, breaks};
use faultbench_checkers::registry::{Judged, ModelKind, model_named};
use faultbench_workloads::workload_named;
use serde::Deserialize;

use super::Description;
use crate::targets::template::Template;
use crate::text::typed;

#[derive(Debug, Clone, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Choices {
    pub default: String,
    /// The allowed values. An empty list allows any value.
    #[serde(default)]
    pub choices: Vec<String>,
    /// The placeholder's expansion for each value. Unlisted values expand to themselves.
    #[serde(default)]
    pub means: BTreeMap<String, Template>,
    #[serde(default)]
    pub about: String,
    /// Values that keep the promise, and make rare work frequent. Campaigns prefer them.
    #[serde(default)]
    pub stress: Vec<String>,
    /// Values that give up the promise. A campaign runs each of them once, as a control.
    #[serde(default)]
    pub weak: Vec<String>,
    /// For a value, what the store survives with it, beyond the target's own `survives`.
    #[serde(default)]
    pub survives: BTreeMap<String, Vec<String>>,
    /// For a weak value, the consistency models that it does promise. Campaigns hold it to them.
    #[serde(default)]
    pub promises: BTreeMap<String, Vec<String>>,
    /// For a value in `promises`, the workloads that check more than it promises.
    #[serde(default, rename = "weak-workloads")]
    pub(crate) weak_workloads: BTreeMap<String, Vec<String>>,
    /// The workloads that the option affects. An empty list means all workloads.
    #[serde(default, deserialize_with = "typed::list")]
    #[cfg_attr(feature = "schemas", schemars(with = "typed::OneOrMore"))]
    pub workloads: Vec<String>,
}

impl Choices {
    /// The values that are claimed to keep the promise, without the stress values. The default
    /// comes first if it is one of them.
    pub fn safe(&self) -> Vec<&String> {
        let unlisted = self.survives.keys().filter(|it| !self.choices.contains(it));
        let others = self.choices.iter().chain(unlisted);
        let others = others.filter(|it| **it != self.default);
        let all = [&self.default].into_iter().chain(others);
        let is_stress = |value: &String| self.stress.contains(value) && *value != self.default;
        all.filter(|it| !self.weak.contains(it) && !is_stress(it))
            .collect()
    }

    pub fn affects(&self, workload: &str) -> bool {
        self.workloads.is_empty() || self.workloads.iter().any(|name| name == workload)
    }

    /// What a weak value promises for a workload, if the workload's checker can check that.
    pub(crate) fn promise(&self, value: &str, workload: &str) -> Option<&Vec<String>> {
        let names = self
            .promises
            .get(value)
            .filter(|_| self.affects(workload))?;
        checker_of(workload)?.fits(&models(names)).ok()?;
        Some(names)
    }

    /// Whether a store could keep the promise of a weak value, and still fail the workload.
    /// A bank's total is checked under every model, but lost updates and read skew change it.
    pub(crate) fn is_too_weak(&self, value: &str, workload: &str) -> bool {
        let keeps_total = |it: Model| it == Model::Linearizable || breaks(Anomaly::GSingleItem, it);
        let promise = self.promise(value, workload);
        let mut listed = self.weak_workloads.get(value).into_iter().flatten();
        listed.any(|it| it == workload)
            || checker_of(workload).is_some_and(|it| it.judged == Judged::Bank)
                && promise.is_some_and(|it| !models(it).into_iter().any(keeps_total))
    }
}

fn checker_of(workload: &str) -> Option<&'static ModelKind> {
    model_named((workload_named(workload)?.build)().claim().model)
}

fn models(names: &[String]) -> Vec<Model> {
    names.iter().filter_map(|it| Model::from_name(it)).collect()
}

impl Description {
    /// `None` for the target's own workload, even if it has the name of a built-in one.
    pub(crate) fn built_in_checker(&self, workload: &str) -> Option<&'static ModelKind> {
        checker_of(workload).filter(|_| !self.workload.contains_key(workload))
    }

    fn check_promises_of(&self, option: &Choices) -> Result<(), String> {
        for survives in option.survives.values() {
            self.promises_in(survives)?;
        }
        for (value, workloads) in &option.weak_workloads {
            if !option.promises.contains_key(value) {
                return Err(format!(
                    "{value:?} is in `weak-workloads` but not in `promises`"
                ));
            }
            self.check_workloads_named(workloads)?;
        }
        for (value, models) in &option.promises {
            if !option.weak.contains(value) || models.is_empty() {
                return Err(format!(
                    "`promises` is for values in `weak`, and needs a model for each; see {value:?}"
                ));
            }
            if let Some(unknown) = models.iter().find(|it| Model::from_name(it).is_none()) {
                return Err(format!(
                    "{unknown:?} is not a consistency model; `faultbench list consistency` shows them"
                ));
            }
        }
        Ok(())
    }

    pub(super) fn check_options(&self) -> Result<(), String> {
        for (name, option) in &self.options {
            let is_choice = |choice: &String| option.choices.contains(choice);
            if !option.choices.is_empty() && !is_choice(&option.default) {
                let default = &option.default;
                return Err(format!(
                    "option {name}: the default {default:?} is not in `choices`"
                ));
            }
            let marked = option.stress.iter().chain(&option.weak);
            let mut marked = marked.chain(option.survives.keys());
            if let Some(value) = marked.find(|it| !option.choices.is_empty() && !is_choice(it)) {
                return Err(format!("option {name}: {value:?} is not in `choices`"));
            }
            if let Some(value) = option.stress.iter().find(|it| option.weak.contains(it)) {
                return Err(format!(
                    "option {name}: {value:?} is in both `stress` and `weak`"
                ));
            }
            let named = self.check_workloads_named(&option.workloads);
            let named = named.and_then(|()| self.check_promises_of(option));
            named.map_err(|problem| format!("option {name}: {problem}"))?;
            for (choice, meaning) in &option.means {
                if !is_choice(choice) {
                    return Err(format!(
                        "option {name}: {choice:?} is in `means` but not in `choices`"
                    ));
                }
                // Prevent a cycle: `{peers}` and `{others}` expand the `peers` template, which may
                // use this option.
                if meaning.names(&["peers", "others"]) {
                    return Err(format!(
                        "option {name}: the `means` entry for {choice:?} cannot use {{peers}} or \
                         {{others}}"
                    ));
                }
                meaning.check(&[])?;
            }
        }
        Ok(())
    }
}
