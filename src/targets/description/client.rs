//! The client settings of a target file.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::marker::PhantomData;

use faultbench_workloads::storage::StorageCall;
use faultbench_workloads::{Call, WORKLOADS, workload_named};
use serde::de::value::{MapAccessDeserializer, MapDeserializer};
use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer};

use super::grpc::GrpcApi;
use super::http::{HttpApi, REQUESTS};
use super::responses::Responses;
use super::text::TextApi;
use super::{Argv, Description, STOP};
use crate::targets::template::Template;
use crate::text::names;
use crate::topology::node::NodeId;

/// Where clients are attached to the network.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum ClientPlacement {
    /// On a separate network. Each client uses one node, which stays reachable during partitions.
    #[default]
    Outside,
    /// Next to a node. A partition that isolates the node also isolates its clients.
    Beside,
    /// On a separate network, switching nodes after each operation. Embedded clients only.
    Moving,
}

impl ClientPlacement {
    pub fn moves(self) -> bool {
        self == ClientPlacement::Moving
    }
}

/// The kind of client that talks to the store.
#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum ClientKind {
    /// The driver of a built-in target. The driver may define a `{config}` placeholder.
    Embedded,
    /// Redis commands.
    Resp,
    /// Redis commands, sent to this `redis://` or `rediss://` URL.
    Redis(Template),
    /// The client of the built-in target with this name.
    BuiltIn(String),
    /// One HTTP request per call.
    #[serde(deserialize_with = "url_or_table")]
    #[cfg_attr(feature = "schemas", schemars(with = "UrlOr<HttpApi>"))]
    Http(HttpApi),
    /// One gRPC call per call.
    #[serde(deserialize_with = "url_or_table")]
    #[cfg_attr(feature = "schemas", schemars(with = "UrlOr<GrpcApi>"))]
    Grpc(GrpcApi),
    /// A program that reads requests and writes responses as JSON lines.
    Command(Argv),
    /// The same lines, on the standard streams of the node itself: the driver of a library.
    Stdio,
    /// SQL in PostgreSQL's dialect and protocol.
    #[serde(deserialize_with = "url_or_table")]
    #[cfg_attr(feature = "schemas", schemars(with = "UrlOr<Database>"))]
    Postgres(Database),
    /// SQL in MySQL's dialect and protocol.
    #[serde(deserialize_with = "url_or_table")]
    #[cfg_attr(feature = "schemas", schemars(with = "UrlOr<Database>"))]
    Mysql(Database),
    /// No client. Each call runs a node's readiness probe.
    #[default]
    #[serde(skip)]
    Health,
    /// One line over TCP, or one run of a program, per call.
    Text(TextApi),
}

/// The settings of an SQL client: `postgres = "URL"`, or a table.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Database {
    /// The connection URL, including the user and the database name.
    pub url: Template,
    /// The URL for read-only operations. Defaults to `url`.
    #[serde(default)]
    pub reads: Option<Template>,
    /// The isolation level of transactions. `None` uses the database's default.
    #[serde(default)]
    pub isolation: Option<Template>,
    /// How read-write transactions lock the rows that they read: `share`, `update` or `none`.
    #[serde(default)]
    pub row_locks: Option<Template>,
    /// Statements to run on each new connection.
    #[serde(default)]
    pub session: Vec<Template>,
}

/// Accepts a table or a bare URL string. An untagged enum would lose the detailed errors.
fn url_or_table<'de, D: Deserializer<'de>, T: Deserialize<'de>>(from: D) -> Result<T, D::Error> {
    from.deserialize_any(UrlOrTable(PhantomData))
}

#[cfg(feature = "schemas")]
#[derive(schemars::JsonSchema)]
#[schemars(untagged, rename = "UrlOr{T}")]
#[expect(dead_code, reason = "it only describes what `url_or_table` accepts")]
enum UrlOr<T> {
    Url(String),
    Table(T),
}

struct UrlOrTable<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for UrlOrTable<T> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a URL, or a table with a `url` field")
    }

    fn visit_str<E: serde::de::Error>(self, url: &str) -> Result<T, E> {
        T::deserialize(MapDeserializer::new([("url", url)].into_iter()))
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<T, A::Error> {
        T::deserialize(MapAccessDeserializer::new(map))
    }
}

impl Description {
    #[cfg(can_run)]
    pub(crate) fn is_embedded_store(&self) -> bool {
        self.client == ClientKind::Embedded && faultbench_stores::store_named(&self.name).is_some()
    }

    pub fn is_library(&self) -> bool {
        self.client == ClientKind::Stdio
    }

    /// Whether each call goes through a program of the user, and from there over the network.
    pub fn has_slow_calls(&self) -> bool {
        self.client.program().is_some() || self.is_library() && self.role.len() > 1
    }

    pub(super) fn check_library(&self) -> Result<(), String> {
        let needs_one = |name: &&String| {
            !self.workload.contains_key(*name)
                && workload_named(name).is_some_and(|kind| (kind.build)().needs_library())
        };
        let drivers = self.nodes_of(None, self.nodes.max.min(2));
        let is_plain =
            |node: &NodeId| self.processes(*node).len() == 1 && self.container(*node).is_none();
        // Without roles, several drivers would have nothing in common.
        let can_drive = drivers.iter().all(is_plain)
            && !self.has_hosts()
            && (drivers.len() == 1 || !self.role.is_empty());
        match self.workloads.iter().find(needs_one) {
            _ if self.is_library() && !can_drive => Err(
                "the client `stdio` needs one local node with one [[process]], which is the \
                 driver, or a role whose `command` is"
                    .to_owned(),
            ),
            Some(name) if self.is_library() && drivers.len() > 1 => Err(format!(
                "workload {name} needs a single driver; for several, use `set` or `register`"
            )),
            Some(name) if !self.is_library() => Err(format!(
                "workload {name} needs the driver of a library; see `faultbench new driver`"
            )),
            _ => Ok(()),
        }
    }

    /// Whether each client talks only to its own node. This holds if clients run outside the
    /// cluster and know no other node's address.
    pub fn clients_keep_to_their_node(&self) -> bool {
        let client = self.client.templates().into_iter();
        let mut templates = client.chain(self.env.values());
        let names = Vec::from_iter(self.names_of_roles_and_nodes());
        let of_others = |text: &Template| {
            self.lists_nodes(text) || text.names(&["first"]) || text.names(&names)
        };
        self.clients == ClientPlacement::Outside
            && self.client != ClientKind::Health
            && !self.client_finds_primary
            && !templates.any(of_others)
    }

    /// Whether the client is a program that gets a list of nodes, and not its own node.
    pub(crate) fn program_chooses_node(&self) -> bool {
        let Some(argv) = self.client.program() else {
            return false;
        };
        argv.iter().any(|it| self.lists_nodes(it))
            && !argv.iter().any(|it| it.names(&["ip", "host", "node", "n"]))
    }

    /// Whether programs of the user run as clients, outside the nodes.
    pub fn has_client_programs(&self) -> bool {
        matches!(self.client, ClientKind::Command(_)) || self.tests.is_some() || self.has_program
    }

    /// A custom function without a request is a mistake, which the client reports.
    pub fn supports(&self, call: &Call) -> bool {
        let f = call.f();
        let has_request = match (&self.client, call) {
            (_, Call::Custom { .. } | Call::Grammar { .. }) => true,
            (ClientKind::Http(api), _) => ["read", "write"].contains(&f) || api.ops.contains_key(f),
            (ClientKind::Grpc(api), _) => api.ops.contains_key(f),
            (ClientKind::Text(api), _) => api.ops.contains_key(f),
            _ => true,
        };
        let is_named =
            |name: &String| name == f || name == STOP && *call == StorageCall::Reopen.into();
        has_request && !self.unsupported.iter().any(is_named)
    }

    /// Checks the requests and the rules for their responses.
    pub(super) fn check_responses(&self) -> Result<(), String> {
        let calls = WORKLOADS.iter().flat_map(|kind| {
            let workload = (kind.build)();
            [
                workload.setup(),
                workload.examples(),
                workload.final_reads(1),
            ]
            .concat()
        });
        let known =
            LazyCell::new(|| BTreeSet::from_iter(calls.map(|call| call.f()).chain([REQUESTS])));
        // A misspelled function would only go untested. Those of a custom workload are unknown.
        let check_function = |f: &str| {
            let has_custom_calls = self.workload.values().any(|own| own.grammar.is_none());
            if has_custom_calls || known.contains(f) {
                return Ok(());
            }
            Err(names::missing("function", f, known.iter().copied()))
        };
        let (table, functions) = match &self.client {
            ClientKind::Grpc(api) => ("grpc", api.functions()),
            ClientKind::Text(api) => ("text", api.check().map(|()| api.ops.keys().collect())?),
            _ => ("", Vec::new()),
        };
        for f in functions {
            check_function(f).map_err(|problem| format!("[client.{table}]: {problem}"))?;
        }
        self.responses.check(check_function)?;
        let beyond_refusals = Responses {
            not_leader: Vec::new(),
            unavailable: Vec::new(),
            ..self.responses.clone()
        };
        if !self.client.can_follow_leader() && self.responses != Responses::default() {
            Err("`responses` does not apply to this client; remove it".to_owned())
        } else if !self.client.has_ops() && beyond_refusals != Responses::default() {
            Err(
                "with this client, `responses` takes only `not-leader` and `unavailable`"
                    .to_owned(),
            )
        } else {
            Ok(())
        }
    }

    /// Whether the leader is the node that acknowledges updates, for lack of a `leader` command.
    pub(crate) fn learns_leader(&self) -> bool {
        !self.responses.not_leader.is_empty() && self.leader_of(NodeId(0)).is_empty()
    }

    /// A generator's functions are not known in advance, so they cannot be listed.
    pub(super) fn check_unsupported(&self) -> Result<(), String> {
        let built_in = self
            .workloads
            .iter()
            .filter_map(|name| workload_named(name));
        let calls = built_in.flat_map(|kind| (kind.build)().examples());
        let custom = self.workload.values().flat_map(|custom| &custom.ops);
        let known = calls.map(|call| call.f()).chain(custom.map(|op| op.f));
        let of_driver = [STOP, "reopen"].into_iter().filter(|_| self.is_library());
        let known = BTreeSet::from_iter(known.chain(of_driver));
        let unknown = self
            .unsupported
            .iter()
            .find(|f| !known.contains(f.as_str()));
        let missing = unknown.map(|f| names::missing("function", f, known.iter().copied()));
        missing.map_or(Ok(()), |missing| Err(format!("`unsupported`: {missing}")))
    }
}

impl ClientKind {
    /// Whether the target file gives the request for each function.
    pub(crate) fn has_ops(&self) -> bool {
        matches!(
            self,
            ClientKind::Http(_) | ClientKind::Grpc(_) | ClientKind::Text(_)
        )
    }

    /// The functions for which the target file gives a request, in any workload.
    pub(crate) fn functions(&self) -> Vec<&str> {
        let names: Vec<&String> = match self {
            ClientKind::Http(api) => {
                let all = api.by_workload.values().chain([&api.ops]);
                let mut names = Vec::from_iter(all.flat_map(BTreeMap::keys).map(String::as_str));
                names.extend(
                    ["read", "write"]
                        .into_iter()
                        .filter(|f| !api.ops.contains_key(*f)),
                );
                return names;
            }
            ClientKind::Grpc(api) => api.functions(),
            ClientKind::Text(api) => api.ops.keys().collect(),
            _ => Vec::new(),
        };
        names.into_iter().map(String::as_str).collect()
    }

    /// Whether it calls the node that faultbench chooses. The others know their store's leader.
    pub(crate) fn can_follow_leader(&self) -> bool {
        self.has_ops()
            || matches!(
                self,
                ClientKind::Resp | ClientKind::Redis(_) | ClientKind::Command(_)
            )
    }

    /// The user's program that makes the calls, with its arguments.
    pub(crate) fn program(&self) -> Option<&Argv> {
        match self {
            ClientKind::Command(argv) => Some(argv),
            ClientKind::Text(api) if !api.command.is_empty() => Some(&api.command),
            _ => None,
        }
    }

    /// Makes `ops` hold the requests of this workload.
    pub fn choose(&mut self, workload: &str) {
        match self {
            ClientKind::Http(api) => api.choose(workload),
            ClientKind::Grpc(api) => api
                .ops
                .extend(api.by_workload.remove(workload).unwrap_or_default()),
            _ => {}
        }
    }

    pub(super) fn check_workloads(&self, known: &[String]) -> Result<(), String> {
        let is_unknown = |name: &&String| !known.contains(name);
        let (client, unknown) = match self {
            ClientKind::Http(api) => ("http", api.by_workload.keys().find(is_unknown)),
            ClientKind::Grpc(api) => ("grpc", api.by_workload.keys().find(is_unknown)),
            _ => return Ok(()),
        };
        unknown.map_or(Ok(()), |name| {
            let missing = names::missing("workload", name, known.iter().map(String::as_str));
            Err(format!("[client.{client}.for]: {missing}"))
        })
    }

    /// The URLs that the client connects to.
    pub fn urls(&self) -> Vec<&Template> {
        match self {
            ClientKind::Http(HttpApi { url, .. })
            | ClientKind::Grpc(GrpcApi { url, .. })
            | ClientKind::Redis(url) => vec![url],
            ClientKind::Postgres(database) | ClientKind::Mysql(database) => {
                [&database.url].into_iter().chain(&database.reads).collect()
            }
            _ => Vec::new(),
        }
    }

    pub(super) fn templates(&self) -> Vec<&Template> {
        match self {
            ClientKind::Command(argv) => argv.iter().collect(),
            ClientKind::Http(api) => api.templates().collect(),
            ClientKind::Grpc(api) => api.templates().collect(),
            ClientKind::Text(api) => api.templates().collect(),
            ClientKind::Redis(url) => vec![url],
            ClientKind::Postgres(database) | ClientKind::Mysql(database) => {
                let choices = [&database.reads, &database.isolation, &database.row_locks];
                let choices = choices.into_iter().flatten();
                [&database.url]
                    .into_iter()
                    .chain(choices)
                    .chain(&database.session)
                    .collect()
            }
            ClientKind::Embedded
            | ClientKind::Resp
            | ClientKind::Stdio
            | ClientKind::BuiltIn(_)
            | ClientKind::Health => Vec::new(),
        }
    }
}
