//! Checks the placeholders of a target file.

use std::collections::BTreeSet;

use super::layout::NodeKind;
use super::{ClientKind, Description, ProcessKind, http};
use crate::targets::template::Template;

/// What can follow a role's name, as in `{db.peers}`. So can the name of a list.
pub const OF_ROLES: [&str; 5] = ["peers", "port", "nodes", "first", "quorum"];

impl Description {
    pub(super) fn check_placeholders(&self) -> Result<(), String> {
        let mut known: Vec<&str> = self.options.keys().map(String::as_str).collect();
        self.check_lists(&known)?;
        known.extend(self.lists.keys().map(String::as_str));
        if self.client == ClientKind::Embedded {
            known.push("config");
        }
        for name in self.names_of_roles_and_nodes() {
            if known.contains(&name) && self.templates().any(|text| text.names(&[name])) {
                return Err(format!(
                    "{{{name}}} could mean a role or node, or an option or list; rename one"
                ));
            }
            known.push(name);
        }
        let client = self.client.templates();
        let of_call = |text| self.client.has_ops() && client.contains(&text);
        let with_call = [&known[..], &http::CALL_PLACEHOLDERS].concat();
        self.templates().try_for_each(|text| {
            self.check_parts_of_roles(text)?;
            text.check(if of_call(text) { &with_call } else { &known })
        })?;
        let mut peers = self
            .role
            .values()
            .flat_map(|role| &role.peers)
            .chain([&self.peers]);
        let each = self.lists.values().map(|list| &list.each);
        let means = self
            .options
            .values()
            .flat_map(|option| option.means.values());
        let has_part = |text: &Template| self.parts_of_roles(text).next().is_some();
        if peers.any(has_part) || each.chain(means).any(has_part) {
            return Err(
                "`peers`, lists and options cannot use {ROLE.NAME} placeholders".to_owned(),
            );
        }
        Ok(())
    }

    pub(super) fn names_of_roles_and_nodes(&self) -> BTreeSet<&str> {
        let names = self.layout.iter().flat_map(|it| [&*it.role, &*it.name]);
        names.collect()
    }

    /// The role and the part of each placeholder such as `{db.peers}`.
    pub(super) fn parts_of_roles<'a>(
        &'a self,
        text: &'a Template,
    ) -> impl Iterator<Item = (&'a str, &'a str)> {
        let parts = text.placeholders().filter_map(|name| name.split_once('.'));
        parts.filter(|(role, _)| self.role.contains_key(*role))
    }

    fn check_parts_of_roles(&self, text: &Template) -> Result<(), String> {
        for (role, part) in self.parts_of_roles(text) {
            if !OF_ROLES.contains(&part) && !self.lists.contains_key(part) {
                let known = OF_ROLES.map(|part| format!("{{{role}.{part}}}")).join(", ");
                return Err(format!(
                    "there is no placeholder {{{role}.{part}}}; choose from {known}"
                ));
            }
            if part == "port" && self.role[role].port.is_none() {
                return Err(format!("{{{role}.port}} needs a `port` in [role.{role}]"));
            }
        }
        Ok(())
    }

    /// Everything that may hold placeholders.
    pub(super) fn templates(&self) -> impl Iterator<Item = &Template> {
        let client = self.client.templates().into_iter();
        let processes = self.process.iter().flat_map(ProcessKind::templates);
        self.helpers()
            .flatten()
            .chain(client)
            .chain(self.env.values())
            .chain([&self.peers])
            .chain(self.role.values().flat_map(|role| &role.peers))
            .chain(&self.shell)
            .chain(&self.unit)
            .chain(self.tls.iter().flat_map(|tls| &tls.name))
            .chain(processes)
            .chain(self.layout.iter().flat_map(NodeKind::templates))
    }
}
