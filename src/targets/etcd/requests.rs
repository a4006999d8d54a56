//! Sends the requests of a grammar to the JSON gateway. Their keys and values are plain text,
//! because a grammar cannot write its group's name in base64.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use faultbench_checkers::Value;
use faultbench_workloads::grammar::{GrammarCall, refusal};
use hyper::Method;
use serde_json::Value as Json;

use super::gateway::{self, Gateway, GatewayError};
use crate::targets::http::parse_request;
use crate::targets::responses::{NoResponse, document, text};

const IN_BASE64: [&str; 5] = ["key", "keys", "range_end", "rangeEnd", "value"];
/// The statuses of a wrong argument, a missing object and a false precondition.
const REFUSED: [&str; 3] = ["400 ", "404 ", "412 "];
/// With these words, such an error depends on compactions, elections or logins.
const TEMPORARY: [&str; 5] = ["revision", "leader", "learner", "not capable", "user name"];

/// A member serves every read from its own copy, so a local dump needs nothing special.
pub async fn ask(gateway: &mut Gateway, call: &GrammarCall) -> Result<Vec<Value>, NoResponse> {
    let mut responses = Vec::new();
    for request in call.requests() {
        let (path, body) = parse(request).map_err(|it| NoResponse::invalid(request, &it))?;
        let response = match gateway.ask(path, &body).await {
            // Nothing compares the response to an admin action.
            Err(it) if it.is_compacted() && matches!(call, GrammarCall::Admin(_)) => {
                Ok(refusal(&it.reason()))
            }
            answer => response(answer),
        };
        responses.push(response.map_err(|it| it.after(&responses))?);
    }
    Ok(responses)
}

fn parse(request: &str) -> Result<(&str, Json), String> {
    let (Method::POST, path, body) = parse_request(request)? else {
        return Err("etcd takes only the method POST".to_owned());
    };
    let mut body =
        serde_json::from_str(body).map_err(|it| format!("its body is not JSON: {it}"))?;
    convert(&mut body, "", gateway::bytes);
    Ok((path, body))
}

fn response(answer: Result<Json, GatewayError>) -> Result<Value, NoResponse> {
    match answer {
        Ok(mut answer) => {
            convert(&mut answer, "", |it| {
                STANDARD
                    .decode(it)
                    .map_or_else(|_| it.to_owned(), |bytes| text(&bytes).into_owned())
            });
            Ok(document(&answer))
        }
        Err(GatewayError::NotSent(why)) => Err(NoResponse::NoEffect(why)),
        Err(GatewayError::InDoubt(why)) if REFUSED.iter().any(|it| why.starts_with(it)) => {
            match TEMPORARY.iter().any(|it| why.contains(it)) {
                true => Err(NoResponse::NoEffect(why)),
                false => Ok(refusal(&why)),
            }
        }
        Err(GatewayError::InDoubt(why)) => Err(NoResponse::InDoubt(why)),
    }
}

/// Converts each key and value in the field `name`.
fn convert(json: &mut Json, name: &str, to: fn(&str) -> String) {
    match json {
        Json::String(text) if IN_BASE64.contains(&name) => *text = to(text),
        Json::Array(items) => items.iter_mut().for_each(|it| convert(it, name, to)),
        Json::Object(fields) => fields
            .iter_mut()
            .for_each(|(name, it)| convert(it, name, to)),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn keys_and_values_are_plain_text_in_both_directions() {
        let plain = json!({ "compare": [{ "key": "a/1", "target": "VALUE" }] });
        let (_, sent) = parse(&format!("POST /v3/kv/txn {plain}")).unwrap();
        assert_eq!(
            sent["compare"][0],
            json!({ "key": "YS8x", "target": "VALUE" })
        );
        assert_eq!(response(Ok(sent)), Ok(document(&plain)));
    }

    #[test]
    fn only_a_repeatable_error_is_a_response() {
        let of = |why: &str| response(Err(GatewayError::InDoubt(why.to_owned())));
        assert!(of("404 Not Found: etcdserver: requested lease not found").is_ok());
        let compacted = of("400 Bad Request: required revision has been compacted");
        assert!(matches!(compacted, Err(NoResponse::NoEffect(_))));
        assert!(matches!(
            of("503 Service Unavailable: timed out"),
            Err(NoResponse::InDoubt(_))
        ));
    }
}
