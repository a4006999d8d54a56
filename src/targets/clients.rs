//! Creates the clients of a target.

use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use faultbench_workloads::{Call, Outcome};
use futures_util::future::BoxFuture;

use super::description::grammar_secrets::GrammarSecrets;
use super::description::{ClientKind, Description};
use super::location::ClientLocation;
use super::reading::Rules;
use super::redis::resp::{self, RespClient};
use super::routing::{Routed, Routes, toward};
use super::session::{NodeClient, Session};
use super::sql::client::SqlClient;
use super::template::Template;
use super::{Target, grpc, http_kv, sql, stdio, text};
use crate::runner::client::{Client, Refusals, Silence};
use crate::topology::node::NodeId;

/// What all clients of one cluster have in common.
pub(super) struct Shared {
    pub rules: Arc<Rules>,
    /// Made by the first client, which knows the nodes' addresses.
    routes: OnceLock<Arc<Routes>>,
    first_id: u64,
}

impl Shared {
    /// The ids of clients begin at random, because existing hosts remember those of earlier runs.
    /// They fit into a signed integer of 32 bits.
    pub fn new(description: &Description, random: u64) -> Shared {
        Shared {
            rules: Arc::new(Rules::of(description)),
            routes: OnceLock::new(),
            first_id: 1 + random % (1 << 30),
        }
    }

    pub fn leader(&self) -> Option<NodeId> {
        self.routes.get()?.leader()
    }

    fn new_session(&self) -> Session {
        static SESSIONS: AtomicU64 = AtomicU64::new(0);
        let id = self.first_id + SESSIONS.fetch_add(1, Ordering::Relaxed);
        Session::new(Arc::clone(&self.rules), id)
    }
}

impl Target {
    pub fn connect(&self, location: ClientLocation) -> Box<dyn Client> {
        let client = self.client(location);
        let client = client.unwrap_or_else(|problem| Box::new(NoClient(problem)));
        let secrets = &self.description.grammar_secrets;
        if secrets.is_empty() {
            client
        } else {
            Box::new(WithSecrets(client, secrets.clone()))
        }
    }

    pub(crate) fn refusals(&self) -> Refusals {
        if self.shared.rules.has_leader() {
            Refusals::Declared
        } else if self.description.client.can_follow_leader() && self.is_from_file() {
            Refusals::Undeclared
        } else {
            Refusals::Handled
        }
    }

    fn is_from_file(&self) -> bool {
        #[cfg(can_run)]
        return !self.is_built_in;
        #[cfg(not(can_run))]
        true
    }

    fn client(&self, location: ClientLocation) -> Result<Box<dyn Client>, String> {
        self.client_error.get().cloned().map_or(Ok(()), Err)?;
        sql::check_built(&self.description.client)?;
        if let Some(client) = self.sql_client(&location) {
            return Ok(Box::new(client));
        }
        if let Some(library) = self.libraries.get(location.node.0) {
            return Ok(Box::new(library.clone()));
        }
        if let (ClientKind::Embedded | ClientKind::BuiltIn(_), Some(driver)) =
            (&self.description.client, &self.driver)
        {
            return Ok(driver.connect(self.among_servers(&location)));
        }
        let servers = self.among_servers(&location).addresses.len();
        if location.node.0 >= servers {
            return Ok(self.node_client(location)?);
        }
        let clients = NodeId::all(servers).map(|node| self.node_client(toward(node, &location)));
        let routes = self.shared.routes.get_or_init(|| {
            let names = NodeId::all(servers).map(|node| self.names_of(node, &location));
            Arc::new(Routes::new(names.collect()))
        });
        Ok(Box::new(Routed::new(
            location.node,
            clients.collect::<Result<_, _>>()?,
            Arc::clone(routes),
            Arc::clone(&self.shared.rules),
        )))
    }

    /// The words by which a response may name the node.
    fn names_of(&self, node: NodeId, location: &ClientLocation) -> Vec<String> {
        let place = self.place(node, &location.addresses, Path::new("."));
        let names = ["node", "ip", "host", "port"].into_iter();
        let names = names.filter_map(|placeholder| place.value(placeholder));
        names.chain(self.description.host_names_of(node)).collect()
    }

    /// A client that calls only the location's node.
    pub(super) fn node_client(
        &self,
        location: ClientLocation,
    ) -> Result<Box<dyn NodeClient>, String> {
        // Clients have no directory of their own.
        let addresses = Arc::clone(&location.addresses);
        let place = self.place(location.node, &addresses, Path::new("."));
        let render = |text: &Template| self.render(text, &place);
        let session = || self.shared.new_session();
        let rules = || Arc::clone(&self.shared.rules);
        Ok(match &self.description.client {
            ClientKind::Command(argv) => Box::new(stdio::Program::new(
                location,
                self.command(argv, &place)?,
                rules(),
            )),
            ClientKind::Resp => {
                Box::new(RespClient::new(location.server(), location).with_rules(rules()))
            }
            ClientKind::Redis(url) => {
                Box::new(RespClient::new(resp::server(&render(url))?, location).with_rules(rules()))
            }
            ClientKind::Http(api) => {
                Box::new(http_kv::HttpClient::new(location, api, session(), render)?)
            }
            ClientKind::Grpc(api) => {
                self.read_grpc_schema()?;
                let schema = Arc::clone(&self.grpc_schema);
                Box::new(grpc::GrpcClient::new(
                    location,
                    api,
                    schema,
                    session(),
                    render,
                )?)
            }
            ClientKind::Text(api) => Box::new(text::TextClient::new(
                location,
                api,
                session(),
                (self, &place),
            )?),
            _ => return Err("this target has no embedded client".to_owned()),
        })
    }

    pub(super) fn sql_client(&self, location: &ClientLocation) -> Option<SqlClient> {
        let serves = self.description.serves_clients(location.node);
        let (dialect, database) = sql::spoken(&self.description.client).filter(|_| serves)?;
        let place = self.place(location.node, &location.addresses, Path::new("."));
        let render = |text: &Template| self.render(text, &place);
        // A grammar's local dumps must not take a proxy's port for that of the servers.
        let has_grammar = self.description.has_grammar(&self.workload);
        let at = if has_grammar { self.among_servers(location) } else { location.clone() };
        Some(SqlClient::new(at, dialect, database, render))
    }
}

/// Puts the secrets back into a grammar's requests.
struct WithSecrets(Box<dyn Client>, GrammarSecrets);

impl Client for WithSecrets {
    fn call<'a>(&'a mut self, call: &'a Call) -> BoxFuture<'a, Outcome> {
        let mut exposed = call.clone();
        if let Call::Grammar { call } = &mut exposed {
            call.requests_mut()
                .into_iter()
                .for_each(|request| self.1.expose(request));
        }
        Box::pin(async move { self.0.call(&exposed).await })
    }

    fn contacted(&self) -> Option<NodeId> {
        self.0.contacted()
    }

    fn has_left_own_node(&self) -> bool {
        self.0.has_left_own_node()
    }

    fn was_refused(&self) -> bool {
        self.0.was_refused()
    }

    fn has_open_end(&self) -> bool {
        self.0.has_open_end()
    }

    fn until_lock_lost(&mut self) -> BoxFuture<'_, ()> {
        self.0.until_lock_lost()
    }

    fn has_seen_more(&self) -> bool {
        self.0.has_seen_more()
    }

    fn is_started(&self) -> bool {
        self.0.is_started()
    }

    fn silence(&mut self, grace: Duration) -> BoxFuture<'_, Silence> {
        self.0.silence(grace)
    }
}

/// A stub for a client that could not be created. Every operation fails with the original error.
struct NoClient(String);

impl Client for NoClient {
    fn call<'a>(&'a mut self, _call: &'a Call) -> BoxFuture<'a, Outcome> {
        Box::pin(async { Outcome::ClientBroken(format!("cannot create the client: {}", self.0)) })
    }
}
