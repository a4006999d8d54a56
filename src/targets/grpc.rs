//! A client that turns each call into one gRPC call, as configured in the target file.

mod channel;
pub(super) mod messages;
mod metadata;
mod reflection;
mod requests;
mod route;
pub(super) mod schema;
mod shown;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use faultbench_workloads::{Call, Outcome};
use futures_util::future::BoxFuture;

use super::Target;
use super::description::ClientKind;
use super::description::grpc::{GrpcApi, GrpcOp};
use super::description::http::REQUESTS;
use super::location::ClientLocation;
use super::outcomes::{declined, unsupported};
use super::reading::function_of;
use super::reading::response::Response;
use super::responses::{NoResponse, answered};
use super::session::{NodeClient, Session};
use super::template::Template;
use crate::runner::client::Client;
use crate::topology::node::NodeId;
use channel::Channel;
use metadata::Metadata;
use route::Route;
use schema::Schema;

/// All clients of a run share it. With reflection, the first one that gets an answer sets it.
pub(super) type SharedSchema = Arc<OnceLock<Schema>>;

pub(super) struct GrpcClient {
    channel: Channel,
    schema: SharedSchema,
    node: Option<NodeId>,
    is_own_node: bool,
    /// In these, only the placeholders of a call remain.
    ops: BTreeMap<String, GrpcOp>,
    metadata: Vec<Metadata>,
    routes: BTreeMap<&'static str, Route>,
    session: Session,
}

impl Target {
    /// Reads the gRPC client's files, if there are any, and checks its requests against them.
    pub(super) fn read_grpc_schema(&self) -> Result<(), String> {
        let ClientKind::Grpc(api) = &self.description.client else {
            return Ok(());
        };
        for (name, value) in &api.metadata {
            Metadata::new(name, value.clone())?;
        }
        if !api.proto.is_empty() && self.grpc_schema.get().is_none() {
            let path = |it: &PathBuf| {
                self.description
                    .dir
                    .join(it.strip_prefix("{dir}").unwrap_or(it))
            };
            let schema = Schema::read(&Vec::from_iter(api.proto.iter().map(path)))
                .map_err(|problem| format!("`proto` in [client.grpc]: {problem}"))?;
            for (f, op) in api.ops.iter().filter(|it| it.0 != REQUESTS) {
                Route::new(f, op, &schema)?;
            }
            let _ = self.grpc_schema.set(schema);
        }
        Ok(())
    }

    /// The files from which the gRPC client has its services.
    pub fn proto_files(&self) -> &[PathBuf] {
        let schema = self
            .read_grpc_schema()
            .ok()
            .and_then(|()| self.grpc_schema.get());
        schema.map_or(&[], |it| &it.files)
    }
}

impl GrpcClient {
    pub fn new(
        location: ClientLocation,
        api: &GrpcApi,
        schema: SharedSchema,
        session: Session,
        render: impl Fn(&Template) -> String,
    ) -> Result<GrpcClient, String> {
        let url = render(&api.url);
        let server = url.strip_prefix("http://").or(url.strip_prefix("https://"));
        let server = server.unwrap_or(&url).trim_end_matches('/').parse().map_err(|_| {
            "the `url` in [client.grpc] must have the form http://IP:PORT or https://IP:PORT"
        })?;
        let mut ops = api.ops.clone();
        ops.entry(REQUESTS.to_owned()).or_default();
        for body in ops.values_mut().flat_map(|op| &mut op.body) {
            *body = render(body).into();
        }
        let metadata = api.metadata.iter();
        let metadata = metadata.map(|(name, value)| Metadata::new(name, render(value).into()));
        let node = location.node_of(server);
        Ok(GrpcClient {
            is_own_node: node == Some(location.node),
            channel: Channel::new(location, server),
            metadata: metadata.collect::<Result<_, String>>()?,
            routes: BTreeMap::new(),
            schema,
            session,
            node,
            ops,
        })
    }

    async fn make(&mut self, call: &Call) -> Result<Outcome, NoResponse> {
        self.session.begin_call();
        let f = function_of(call);
        let op = match (self.ops.get(f), call) {
            (_, Call::Grammar { call }) if call.is_local() && !self.is_own_node => {
                return Ok(declined("the URL does not lead to this node"));
            }
            (Some(op), _) => op,
            (None, Call::Custom { .. }) => {
                let problem = format!("the target file has no [client.grpc.ops.{f}]");
                return Err(NoResponse::Invalid(problem));
            }
            (None, _) => return Ok(unsupported(call)),
        };
        for metadata in &self.metadata {
            let value = metadata.value(|name| self.session.argument(call, name));
            let value = value.map_err(NoResponse::Invalid)?;
            self.channel.metadata.insert(&metadata.name, value);
        }
        let schema = match self.schema.get() {
            Some(schema) => schema,
            None => {
                let reflected = reflection::schema(&mut self.channel).await?;
                self.schema.get_or_init(|| reflected)
            }
        };
        if let Call::Grammar { call: drawn } = call {
            let check = |response| self.session.check_leader(call, response);
            let requests = drawn.requests();
            let asked = requests::ask(&mut self.channel, schema, op, &requests, check).await;
            return asked.map(answered);
        }
        if !self.routes.contains_key(f) {
            let route = Route::new(f, op, schema).map_err(NoResponse::Invalid)?;
            let rules = Arc::make_mut(&mut self.session.rules);
            route.fit(call, rules).map_err(NoResponse::Invalid)?;
            self.routes.insert(f, route);
        }
        let response = self.routes[f].ask(&mut self.channel, call, &self.session);
        let response = response.await?;
        Ok(self.session.outcome(call, response))
    }
}

impl Client for GrpcClient {
    fn contacted(&self) -> Option<NodeId> {
        self.node
    }

    fn call<'a>(&'a mut self, call: &'a Call) -> BoxFuture<'a, Outcome> {
        Box::pin(async { self.make(call).await.unwrap_or_else(|it| it.outcome(call)) })
    }
}

impl NodeClient for GrpcClient {
    fn take_response(&mut self) -> Option<Response> {
        self.session.response.take()
    }

    fn keeps_responses(&self) -> bool {
        true
    }
}

#[cfg(test)]
mod tests;
