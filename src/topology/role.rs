//! A role: the nodes of a cluster that do the same job.

use std::ops::Not;

use serde::{Deserialize, Serialize};

/// A role, as a plan records it. The nodes of a cluster are numbered role by role.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Role {
    pub name: String,
    /// The names of its nodes.
    pub nodes: Vec<String>,
    /// Clients call these nodes. Such roles come first.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub serves_clients: bool,
    /// One of the nodes can be found to be the leader.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub has_leader: bool,
    /// The nodes finish while the cluster starts, and get no faults. Such roles come last.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub once: bool,
    /// Faults choose these nodes only if they name them.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub exempt: bool,
    /// The other roles that it is known to talk to.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub calls: Vec<String>,
}

impl Role {
    /// Whether a fault that names no role may choose this one.
    pub fn is_exposed(&self) -> bool {
        !self.once && !self.exempt
    }
}

#[cfg(test)]
impl Role {
    /// Two serving `app` nodes, a `cache`, three `db` nodes with a leader, and `migrate`.
    pub fn examples() -> Vec<Role> {
        let role = |name: &str, nodes: &str| Role {
            name: name.to_owned(),
            nodes: nodes.split(' ').map(str::to_owned).collect(),
            serves_clients: name == "app",
            has_leader: name == "db",
            once: name == "migrate",
            exempt: false,
            calls: Vec::from_iter((name == "app").then(|| "db".to_owned())),
        };
        vec![
            role("app", "app-1 app-2"),
            role("cache", "cache"),
            role("db", "db-1 db-2 db-3"),
            role("migrate", "migrate"),
        ]
    }
}
