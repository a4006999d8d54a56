//! The options of a target, which `--with` sets.

use std::collections::BTreeMap;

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
    /// The workloads that the option affects. An empty list means all workloads.
    #[serde(default, deserialize_with = "typed::list")]
    #[cfg_attr(feature = "schemas", schemars(with = "typed::OneOrMore"))]
    pub workloads: Vec<String>,
}

impl Choices {
    /// The values that are claimed to keep the promise, without the stress values. The default
    /// comes first if it is one of them.
    pub fn safe(&self) -> Vec<&String> {
        let others = self.choices.iter().filter(|it| **it != self.default);
        let all = [&self.default].into_iter().chain(others);
        let is_stress = |value: &String| self.stress.contains(value) && *value != self.default;
        all.filter(|it| !self.weak.contains(it) && !is_stress(it))
            .collect()
    }

    pub fn affects(&self, workload: &str) -> bool {
        self.workloads.is_empty() || self.workloads.iter().any(|name| name == workload)
    }
}

impl Description {
    pub(super) fn check_options(&self) -> Result<(), String> {
        for (name, option) in &self.options {
            let is_choice = |choice: &String| option.choices.contains(choice);
            if !option.choices.is_empty() && !is_choice(&option.default) {
                let default = &option.default;
                return Err(format!(
                    "option {name}: the default {default:?} is not in `choices`"
                ));
            }
            let mut marked = option.stress.iter().chain(&option.weak);
            if let Some(value) = marked.find(|it| !option.choices.is_empty() && !is_choice(it)) {
                return Err(format!("option {name}: {value:?} is not in `choices`"));
            }
            if let Some(value) = option.stress.iter().find(|it| option.weak.contains(it)) {
                return Err(format!(
                    "option {name}: {value:?} is in both `stress` and `weak`"
                ));
            }
            let named = self.check_workloads_named(&option.workloads);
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
