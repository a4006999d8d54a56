//! Documented limits of a store's promise.

use serde::Deserialize;

use super::Description;
use crate::faults::FAMILIES;
use crate::text::{names, typed};

/// A `[[caveat]]` table. A violation in a run that it applies to is shown with its text, and is not
/// called a broken promise.
#[derive(Debug, Clone, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Caveat {
    /// The fault families that it applies to. An empty list means any fault.
    #[serde(default, deserialize_with = "typed::list")]
    #[cfg_attr(feature = "schemas", schemars(with = "typed::OneOrMore"))]
    pub faults: Vec<String>,
    pub text: String,
}

impl Description {
    /// The caveats for a run with faults of these families.
    pub fn caveats(&self, families: &[&str]) -> Vec<String> {
        let covers = |caveat: &Caveat, family: &str| {
            caveat.faults.is_empty() || caveat.faults.iter().any(|it| names::same(it, family))
        };
        let caveats = self.caveat.iter();
        let caveats = caveats.filter(|it| families.iter().any(|family| covers(it, family)));
        caveats.map(|caveat| caveat.text.clone()).collect()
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
    #[test]
    fn a_caveat_applies_only_to_its_faults() {
        let streams = crate::targets::describe("rabbitmq-streams").unwrap();
        assert_eq!(streams.caveats(&["kill", "power"]).len(), 1);
        assert_eq!(streams.caveats(&["kill"]), [""; 0]);
        let patroni = crate::targets::describe("patroni").unwrap();
        assert_eq!(
            (patroni.caveats(&[]).len(), patroni.caveats(&["kill"]).len()),
            (0, 1)
        );
    }
}
