//! Sends the requests of a grammar, each of which is `METHOD /path body`.

use faultbench_checkers::Value;
use faultbench_workloads::grammar::refusal;
use hyper::StatusCode;

use crate::targets::description::http::HttpOp;
use crate::targets::http::{Answer, Http, HttpError, parse_request};
use crate::targets::json_calls::is_set;
use crate::targets::reading::response::Response;
use crate::targets::responses::{NoResponse, body, record, text};

/// The 4xx codes that depend on timing: timeouts, locks and quotas.
const IN_DOUBT: [u16; 6] = [408, 421, 423, 425, 429, 499];

pub async fn ask(
    http: &mut Http,
    rules: &HttpOp,
    requests: &[&str],
    mut check_leader: impl FnMut(Response) -> Result<(), NoResponse>,
) -> Result<Vec<Value>, NoResponse> {
    let mut responses = Vec::new();
    for request in requests {
        let (method, path, body) =
            parse_request(request).map_err(|it| NoResponse::invalid(request, it))?;
        let response = match http.ask(method, path, body.into()).await {
            Ok(answer) => {
                check_leader(Response::of_http(&answer)).and_then(|()| response(rules, &answer))
            }
            Err(HttpError::NotSent(why)) => Err(NoResponse::NoEffect(why)),
            Err(HttpError::InDoubt(why)) => Err(NoResponse::InDoubt(why)),
        };
        responses.push(response.map_err(|lack| {
            lack.after(&responses)
                .of_one_among(requests, responses.len())
        })?);
    }
    Ok(responses)
}

fn response(rules: &HttpOp, answer: &Answer) -> Result<Value, NoResponse> {
    let (status, code) = (answer.status, answer.status.as_u16());
    let document = || serde_json::from_slice::<serde_json::Value>(&answer.body).ok();
    let has_error = |pointer: &String| {
        document().is_some_and(|document| document.pointer(pointer).is_some_and(is_set))
    };
    let described = || Response::of_http(answer).to_string();
    // With 303, a follower may also point to the result of a write that it has passed on.
    let is_sent_away = answer.is_redirect && status != StatusCode::SEE_OTHER;
    if (rules.unavailable.as_ref()).map_or(is_sent_away, |codes| codes.contains(&code)) {
        Err(NoResponse::NoEffect(described()))
    } else if rules.declined.contains(&code)
        || status.is_client_error() && !IN_DOUBT.contains(&code)
    {
        Ok(refusal(
            format!("{status} {}", text(&answer.body)).trim_end(),
        ))
    } else if !status.is_success() && !status.is_redirection()
        || answer.is_redirect && !is_sent_away
        || rules.error.as_ref().is_some_and(has_error)
    {
        Err(NoResponse::InDoubt(described()))
    } else {
        let fields = [
            ("status", Value::Int(code.into())),
            ("body", body(&answer.body)),
        ];
        // Its start may name the node, and its end is the id of what was created.
        let location = answer.location.as_deref().filter(|_| status.is_success());
        let id = location.and_then(|url| {
            url.split(['?', '#'])
                .next()?
                .rsplit('/')
                .find(|part| !part.is_empty())
        });
        Ok(record(
            fields
                .into_iter()
                .chain(id.map(|id| (super::LOCATION, Value::str(id)))),
        ))
    }
}

#[cfg(test)]
mod tests {
    use hyper::Method;
    use serde_json::json;

    use super::*;
    use crate::targets::mock_server::{http, location};

    async fn asked(requests: &[&str], statuses: &[&str]) -> Result<Vec<Value>, NoResponse> {
        let location = location(vec![statuses.iter().map(|it| http(it, "[1]")).collect()]).await;
        let mut client = Http::new(location.clone(), location.server());
        ask(&mut client, &HttpOp::default(), requests, |_| Ok(())).await
    }

    #[tokio::test]
    async fn only_a_repeatable_status_is_a_response() {
        let two = ["DELETE /a", "GET /a?b"];
        let responses = Value::List(asked(&two, &["200 OK", "404 No"]).await.unwrap());
        let expected = json!([{ "status": 200, "body": [1] }, { "error": "404 Not Found [1]" }]);
        assert_eq!(crate::targets::json::of(&responses), expected);
        for status in ["307 Go", "302 Go\r\nLocation: http://n1:1/a"] {
            assert!(matches!(
                asked(&two, &[status]).await,
                Err(NoResponse::NoEffect(_))
            ));
        }
        for statuses in [&["200 OK", "307 Go"][..], &["503 No"], &["429 No"]] {
            assert!(matches!(
                asked(&two, statuses).await,
                Err(NoResponse::InDoubt(_))
            ));
        }
    }

    #[test]
    fn a_request_cannot_name_a_host() {
        assert_eq!(parse_request("PUT  /a b c"), Ok((Method::PUT, "/a", "b c")));
        for wrong in [
            "GET http://a.invalid/",
            "GET //a.invalid/",
            "CONNECT a.invalid:1",
            "GET",
        ] {
            assert!(parse_request(wrong).is_err(), "{wrong}");
        }
    }
}
