//! `[lists]`: placeholders like `{peers}`, each with its own format.

use serde::Deserialize;

use super::Description;
use crate::targets::template::{PLACEHOLDERS, Template};

#[derive(Debug, Clone, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct NodeList {
    /// The template for each node.
    pub each: Template,
    /// Defaults to a comma.
    pub separator: Option<String>,
    /// Leaves out the node itself, as `{others}` does.
    #[serde(default)]
    pub others: bool,
}

impl Description {
    /// Whether `text` has a placeholder that lists nodes.
    pub(super) fn lists_nodes(&self, text: &Template) -> bool {
        let mut parts = self.parts_of_roles(text);
        parts.any(|(_, part)| !["port", "nodes", "quorum"].contains(&part))
            || text.names(&["peers", "others"])
            || self.lists.keys().any(|name| text.names(&[name]))
    }

    pub(super) fn check_lists(&self, options: &[&str]) -> Result<(), String> {
        for (name, list) in &self.lists {
            let is_taken = PLACEHOLDERS.iter().any(|(taken, _)| taken == name)
                || self.options.contains_key(name);
            if is_taken || !Template::of(&format!("{{{name}}}")).names(&[name]) {
                return Err(format!(
                    "list {name}: choose an unused name that contains only lowercase letters, \
                     digits and dashes"
                ));
            }
            if self.lists_nodes(&list.each) || self.peers.names(&[name]) {
                return Err(format!("list {name}: lists of nodes cannot be nested"));
            }
            list.each.check(options)?;
        }
        Ok(())
    }
}
