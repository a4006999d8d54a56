//! The request for one function of a workload, and the meaning of its response.

use faultbench_workloads::{Call, Outcome};
use prost_reflect::{Kind, MethodDescriptor};
use serde_json::Value as Json;

use super::channel::{Channel, Status};
use super::messages::{self, Type};
use super::schema::{Schema, full_name};
use crate::targets::description::grpc::{GrpcOp, StatusCode};
use crate::targets::description::http::CALL_PLACEHOLDERS;
use crate::targets::json_calls::{self, Pointers, argument, error_in};
use crate::targets::outcomes::{declined, in_doubt, unavailable};
use crate::targets::responses::NoResponse;
use crate::text::shell::excerpt;

/// By `grpc/doc/statuscodes.md`, these say that the server has rejected or aborted a call. A
/// library or a proxy can give any other code to a call that took effect.
pub const REJECTED: [StatusCode; 9] = [
    StatusCode::InvalidArgument,
    StatusCode::NotFound,
    StatusCode::AlreadyExists,
    StatusCode::PermissionDenied,
    StatusCode::FailedPrecondition,
    StatusCode::Aborted,
    StatusCode::OutOfRange,
    StatusCode::Unimplemented,
    StatusCode::Unauthenticated,
];

pub struct Route {
    method: MethodDescriptor,
    op: GrpcOp,
}

fn wrong(f: &str, field: &str, problem: &str) -> String {
    format!("the `{field}` of `{f}` in [client.grpc]: {problem}")
}

impl Route {
    pub fn new(f: &str, op: &GrpcOp, schema: &Schema) -> Result<Route, String> {
        let name = op
            .method
            .as_deref()
            .ok_or_else(|| "expected \"Service/Method\"".to_owned());
        let method = name
            .and_then(|it| schema.method(it))
            .map_err(|it| wrong(f, "method", &it))?;
        let response = Type::of_response(&method);
        for (field, pointer) in [
            ("pointer", &op.pointer),
            ("found", &op.found),
            ("error", &op.error),
        ] {
            response
                .at(pointer.as_deref().unwrap_or_default())
                .map_err(|it| wrong(f, field, &it))?;
        }
        let rows = op.pointer.as_deref().unwrap_or_default();
        for (field, pointer) in [("row-key", &op.row_key), ("row-value", &op.row_value)] {
            let found = pointer.as_ref().map(|pointer| match response.at(rows)? {
                Type::List(row) => row.at(pointer),
                _ => Err("`pointer` must lead to a list".to_owned()),
            });
            found.transpose().map_err(|it| wrong(f, field, &it))?;
        }
        if let Some(Ok(Type::Scalar(Kind::Enum(_)))) = op.found.as_ref().map(|it| response.at(it)) {
            return Err(wrong(
                f,
                "found",
                "it leads to an enum; expected a flag, a count or a message",
            ));
        }
        // An option can stand for any part of the body, so its check waits until that is filled in.
        if let Some(body) = &op.body
            && body
                .placeholders()
                .all(|it| CALL_PLACEHOLDERS.contains(&it))
        {
            let checked = messages::check_fields(&method, &body.render_json(|_| Some(0.into())));
            checked.map_err(|it| wrong(f, "body", &it))?;
        }
        let op = op.clone();
        Ok(Route { method, op })
    }

    pub async fn make(&self, channel: &mut Channel, call: &Call) -> Result<Outcome, NoResponse> {
        let mut names = self.op.body.iter().flat_map(|it| it.placeholders());
        if let Some(name) =
            names.find(|it| CALL_PLACEHOLDERS.contains(it) && argument(call, it).is_none())
        {
            let problem = format!("this function has no {{{name}}}; remove it");
            return Err(NoResponse::Invalid(wrong(call.f(), "body", &problem)));
        }
        let body = self
            .op
            .body
            .as_ref()
            .map(|it| it.render_json(|name| argument(call, name)));
        let request = messages::encode(&self.method, &body.unwrap_or_default())
            .map_err(|it| NoResponse::Invalid(wrong(call.f(), "body", &it)))?;
        Ok(
            match channel.call(&full_name(&self.method), &request).await? {
                Ok(response) => self.succeeded(call, &messages::decode(&self.method, response)?),
                Err(status) => self.failed(call, &status),
            },
        )
    }

    fn succeeded(&self, call: &Call, response: &Json) -> Outcome {
        let op = &self.op;
        if let Some(error) = op
            .error
            .as_ref()
            .and_then(|it| messages::error_in(&self.method, response, it))
        {
            return in_doubt(call, excerpt(&error));
        }
        // The pointer fits the response's type, so what it does not find is unset.
        let result = response
            .pointer(op.pointer.as_deref().unwrap_or_default())
            .unwrap_or(&Json::Null);
        if *result == 0 && call.contrary().is_some() {
            return declined("the store answered 0");
        }
        let pointers = Pointers {
            result: op.pointer.as_ref().map(|_| ""),
            error: None,
            row_key: op.row_key.as_deref(),
            row_value: op.row_value.as_deref(),
        };
        let outcome = json_calls::outcome(call, pointers, Some(result));
        let is_missing = match &op.found {
            Some(found) => error_in(response, found).is_none(),
            // An unset string is empty, and no number is.
            None => outcome.is_err() && result == "",
        };
        let outcome = if is_missing { json_calls::missing(call) } else { outcome };
        outcome.unwrap_or_else(|it| Outcome::Malformed(it.problem(&response.to_string())))
    }

    fn failed(&self, call: &Call, status: &Status) -> Outcome {
        let op = &self.op;
        let is_in = |codes: &Option<Vec<StatusCode>>, default: &[StatusCode]| {
            codes.as_deref().unwrap_or(default).contains(&status.code)
        };
        if op.declined.contains(&status.code) {
            declined(status)
        } else if is_in(
            &op.missing,
            if json_calls::may_be_missing(call) { &[StatusCode::NotFound] } else { &[] },
        ) {
            let outcome = json_calls::missing(call);
            outcome.unwrap_or_else(|it| Outcome::Malformed(it.problem(&status.to_string())))
        } else if is_in(&op.unavailable, &REJECTED) {
            unavailable(status)
        } else {
            in_doubt(call, status)
        }
    }
}
