//! What the HTTP, gRPC and text clients keep from one call to the next.

use std::sync::Arc;

use faultbench_workloads::{Call, Outcome};
use serde_json::Value as Json;

use super::json_calls::argument;
use super::reading::Rules;
use super::reading::response::Response;
use super::responses::NoResponse;
use crate::runner::client::Client;

/// A client of one node, whose responses can say that another node leads.
pub(crate) trait NodeClient: Client {
    /// The response to the last call, if it has got one and the client keeps it.
    fn take_response(&mut self) -> Option<Response> {
        None
    }

    /// False if the client reads its protocol without rules, so that rules see only its errors.
    fn keeps_responses(&self) -> bool {
        false
    }
}

#[derive(Default)]
pub(super) struct Session {
    pub rules: Arc<Rules>,
    /// The value of `{client}`.
    id: u64,
    /// The value of `{seq}`: the number of calls so far.
    calls: u64,
    pub response: Option<Response>,
}

impl Session {
    pub fn new(rules: Arc<Rules>, id: u64) -> Session {
        Session {
            rules,
            id,
            ..Session::default()
        }
    }

    pub fn begin_call(&mut self) {
        self.calls += 1;
        self.response = None;
    }

    /// The value of a placeholder of the current call.
    pub fn argument(&self, call: &Call, placeholder: &str) -> Option<Json> {
        match placeholder {
            "client" => Some(self.id.into()),
            "seq" => Some(self.calls.into()),
            _ => argument(call, placeholder),
        }
    }

    pub fn outcome(&mut self, call: &Call, response: Response) -> Outcome {
        self.rules.outcome(call, self.response.insert(response))
    }

    /// Fails if the response to a grammar's request says that the node does not lead.
    pub fn check_leader(&mut self, call: &Call, response: Response) -> Result<(), NoResponse> {
        let response = self.response.insert(response);
        if !self.rules.says_not_leader(call, response) {
            Ok(())
        } else if self.rules.says_unavailable(call, response) {
            Err(NoResponse::NoEffect(response.to_string()))
        } else {
            Err(NoResponse::InDoubt(response.to_string()))
        }
    }
}
