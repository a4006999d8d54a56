//! Finds the declared effects of a fault, and the fault that a declaration names.

use std::sync::Arc;

use super::effects::{Declaration, Effects, Milder};
use super::request::Request;
use super::{Action, Family, KILL, POWER, POWER_CLEAN, ROLLING_RESTART, custom, declarations};

impl Declaration {
    /// `None` for a target's own fault, even if it has the name of a built-in one.
    fn of(family: &Family) -> Option<&'static Declaration> {
        declarations().find(|it| it.family.name == family.name && !custom::is_own(family))
    }

    /// The entry for a fault in `--nemesis` syntax. If that names no mode, it is the first.
    fn entry(&self, fault: &str) -> &(&'static str, Effects) {
        let mode = fault.split_once(':').map_or("", |(_, mode)| mode);
        let is_named = |(name, _): &&(&str, Effects)| {
            let rest = mode.strip_prefix(name);
            rest.is_some_and(|it| it.is_empty() || it.starts_with([':', '=', ' ']))
        };
        self.effects
            .iter()
            .find(is_named)
            .unwrap_or(&self.effects[0])
    }
}

/// The name of a fault in titles and in known findings.
pub(crate) fn word(action: &dyn Action) -> String {
    let family = action.family();
    match (action.crash_states(), Declaration::of(family)) {
        (Some(states), _) => states.variant.power_cut().family().to_owned(),
        (None, Some(it)) if it.has_separate_modes => {
            format!("{}:{}", family.name, it.entry(&action.to_string()).0)
        }
        _ => family.name.to_owned(),
    }
}

impl Effects {
    /// `fault` is of this family, and in `--nemesis` syntax.
    pub(super) fn of(family: &Family, fault: &str) -> Effects {
        Declaration::of(family).map_or(custom::EFFECTS, |it| it.entry(fault).1)
    }

    /// For a fault that a stored run names, by its family alone or in `--nemesis` syntax.
    pub fn named(fault: &str) -> Effects {
        let fault = fault.split(' ').next().unwrap_or_default();
        let name = fault.split([':', '=']).next().unwrap_or_default();
        match declarations().find(|it| it.family.name == name) {
            Some(it) if !custom::yields(fault) => it.entry(fault).1,
            _ => custom::EFFECTS,
        }
    }
}

impl Milder {
    pub(super) fn action(self) -> Arc<dyn Action> {
        let request = match self {
            Milder::Power | Milder::CleanPower => Request::of(&POWER).in_mode(&POWER_CLEAN),
            Milder::Kill => Request::of(&KILL),
            Milder::RollingRestart => Request::of(&ROLLING_RESTART),
        };
        request
            .only_action()
            .expect("none of these faults has a strength")
    }
}
