//! The request for one function of a workload.

use faultbench_workloads::Call;
use prost_reflect::{Kind, MethodDescriptor};

use super::channel::{Channel, Status};
use super::messages::{self, Type};
use super::schema::{Schema, full_name};
use super::shown;
use crate::targets::description::grpc::GrpcOp;
use crate::targets::description::http::CALL_PLACEHOLDERS;
use crate::targets::reading::Rules;
use crate::targets::reading::response::{Ending, Response};
use crate::targets::responses::NoResponse;
use crate::targets::session::Session;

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

    /// Checks the place of the result against the response's type, and tells the rules its enums.
    pub fn fit(&self, call: &Call, rules: &mut Rules) -> Result<(), String> {
        if let Some(pointer) = rules.selector(call).and_then(|value| value.field.as_ref()) {
            let found = Type::of_response(&self.method).at(pointer);
            found.map_err(|problem| format!("`responses.value`: {problem}"))?;
        }
        rules.set_unset_members(call.f(), |pointer| {
            messages::success_at(&self.method, pointer)
        });
        Ok(())
    }

    pub async fn ask(
        &self,
        channel: &mut Channel,
        call: &Call,
        session: &Session,
    ) -> Result<Response, NoResponse> {
        let argument = |name: &str| session.argument(call, name);
        let invalid =
            |field, problem: String| NoResponse::Invalid(wrong(call.f(), field, &problem));
        let mut arguments = Vec::new();
        let names = self.op.body.iter().flat_map(|body| body.placeholders());
        for name in names.filter(|name| CALL_PLACEHOLDERS.contains(name)) {
            let lack = || {
                invalid(
                    "body",
                    format!("this function has no {{{name}}}; remove it"),
                )
            };
            arguments.push(argument(name).ok_or_else(lack)?);
        }
        let body = self.op.body.as_ref().map(|it| it.render_json(argument));
        let request = messages::encode(&self.method, &body.unwrap_or_default(), &arguments)
            .map_err(|problem| invalid("body", problem))?;
        let message = match channel.call(&full_name(&self.method), &request).await? {
            Ok(received) => shown::decode(&self.method, received)?,
            Err(status) => return Ok((&status).into()),
        };
        let selector = session.rules.selector(call);
        for (field, pointer) in [
            ("pointer", selector.and_then(|value| value.field.as_ref())),
            ("found", self.op.found.as_ref()),
            ("error", self.op.error.as_ref()),
        ] {
            shown::check_reach(&message, pointer.map_or("", String::as_str))
                .map_err(|problem| invalid(field, problem))?;
        }
        Ok(Response::of_message(message))
    }
}

impl From<&Status> for Response {
    fn from(status: &Status) -> Response {
        Response::new(Ending::Grpc(Some(status.code)), &status.message)
    }
}
