//! Sends the requests of a grammar, each of which is `Service/Method body`.

use faultbench_checkers::Value;
use faultbench_workloads::grammar::refusal;

use super::channel::{Channel, Status};
use super::schema::{Schema, full_name};
use super::{messages, shown};
use crate::targets::description::grpc::{GrpcOp, StatusCode};
use crate::targets::json_calls::is_set;
use crate::targets::reading::GRPC_REJECTED;
use crate::targets::reading::response::Response;
use crate::targets::responses::{NoResponse, document, first_word, record};

/// Stores also give these for a conflict, or if the node does not lead.
const TEMPORARY: [StatusCode; 2] = [StatusCode::FailedPrecondition, StatusCode::Aborted];

pub async fn ask(
    channel: &mut Channel,
    schema: &Schema,
    rules: &GrpcOp,
    requests: &[&str],
    mut check_leader: impl FnMut(Response) -> Result<(), NoResponse>,
) -> Result<Vec<Value>, NoResponse> {
    let mut responses = Vec::new();
    for request in requests {
        let response = response(channel, schema, rules, request, &mut check_leader).await;
        responses.push(response.map_err(|lack| {
            lack.after(&responses)
                .of_one_among(requests, responses.len())
        })?);
    }
    Ok(responses)
}

async fn response(
    channel: &mut Channel,
    schema: &Schema,
    rules: &GrpcOp,
    request: &str,
    check_leader: &mut impl FnMut(Response) -> Result<(), NoResponse>,
) -> Result<Value, NoResponse> {
    let invalid = |problem: String| NoResponse::invalid(request, &problem);
    let (method, body) = first_word(request);
    let method = schema.method(method).map_err(invalid)?;
    let sent = messages::encode(&method, body, &[]).map_err(invalid)?;
    let body = match channel.call(&full_name(&method), &sent).await? {
        Ok(received) => shown::decode(&method, received)?,
        Err(status) => {
            return match check_leader((&status).into()).and_then(|()| refused(rules, &status)) {
                // The status may be about a later message of the stream than the first.
                Err(NoResponse::NoEffect(why)) if sent.len() > 1 => Err(NoResponse::InDoubt(why)),
                ended => ended,
            };
        }
    };
    let response = Response::of_message(body.clone());
    let is_error = |pointer: &String| {
        let success = messages::success_at(&method, pointer).map(Into::into);
        let field = body.pointer(pointer);
        field.is_some_and(is_set) && field != success.as_ref()
    };
    check_leader(response.clone())?;
    if rules.error.as_ref().is_some_and(is_error) {
        return Err(NoResponse::InDoubt(response.to_string()));
    }
    // By itself, a message whose only field is `error` would look like a refusal.
    Ok(record([("body", document(&body))]))
}

fn refused(rules: &GrpcOp, status: &Status) -> Result<Value, NoResponse> {
    let (code, why) = (&status.code, status.to_string());
    if rules.declined.contains(code) {
        Ok(refusal(&why))
    } else if rules
        .unavailable
        .as_deref()
        .unwrap_or(&TEMPORARY)
        .contains(code)
    {
        Err(NoResponse::NoEffect(why))
    } else if GRPC_REJECTED.contains(code) && !TEMPORARY.contains(code) {
        Ok(refusal(&why))
    } else {
        Err(NoResponse::InDoubt(why))
    }
}
