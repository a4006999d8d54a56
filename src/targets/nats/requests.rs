//! Sends the requests of a grammar, each of which is `SUBJECT -H Name:value body`.

use faultbench_checkers::Value;
use faultbench_workloads::grammar::{GrammarCall, refusal};
use serde_json::{Value as Json, json};

use super::monitoring::{Monitor, await_metadata};
use super::wire::{Message, Wire};
use super::{NO_MESSAGES, NO_RESPONDERS};
use crate::targets::responses::{NoResponse, body, document, first_word};

const API: &str = "$JS.API.";
/// JetStream's codes for a lack of leaders, peers or resources, for a stream or consumer that is
/// offline, and for an earlier message that is still on its way.
const TEMPORARY: [u64; 18] = [
    10004, 10005, 10006, 10008, 10009, 10023, 10028, 10039, 10040, 10047, 10076, 10118, 10119,
    10158, 10163, 10164, 10194, 10195,
];
/// The general codes wrap any error. These words mark those of files, shutdowns and Raft.
const TEMPORARY_WORDS: [&str; 10] = [
    " /",
    "input/output",
    "no space",
    "closed",
    "shutting down",
    "invalid stream",
    "leader",
    "raft",
    "timeout",
    "too many requests",
];

#[derive(Debug, PartialEq)]
struct Request<'a> {
    subject: &'a str,
    headers: Vec<&'a str>,
    body: String,
}

/// The reads of a dump are sent at once. The server may answer them in any order.
pub async fn ask(
    wire: &mut Wire,
    call: &GrammarCall,
    monitors: &mut [Monitor],
) -> Result<Vec<Value>, NoResponse> {
    let servers = monitors.len();
    let parsed = |it| parse(it, servers).map_err(|problem| NoResponse::invalid(it, problem));
    let requests = call
        .requests()
        .into_iter()
        .map(parsed)
        .collect::<Result<Vec<_>, _>>()?;
    let at_once = if matches!(call, GrammarCall::Dump(_)) { usize::MAX } else { 1 };
    let mut responses = Vec::new();
    for batch in requests.chunks(at_once) {
        let replies = exchange(wire, batch).await.map_err(NoResponse::InDoubt)?;
        for (request, reply) in batch.iter().zip(replies) {
            let is_unheard = reply.status == Some(NO_RESPONDERS);
            let response = match is_unheard && has_no_stream(wire, request.subject).await {
                true => Ok(refusal("no stream has this subject")),
                false if servers > 1 && lacks_leader(request.subject, &reply.body) => Err(
                    NoResponse::NoEffect("the server knows no leader".to_owned()),
                ),
                false => response(&reply),
            };
            responses.push(response.map_err(|it| it.after(&responses))?);
            if servers > 1 && changes_metadata(request.subject) {
                await_metadata(monitors).await;
            }
        }
    }
    Ok(responses)
}

fn parse(request: &str, servers: usize) -> Result<Request<'_>, &'static str> {
    let ((subject, mut rest), mut headers) = (first_word(request), Vec::new());
    if subject.starts_with("$JS.API.CONSUMER.MSG.NEXT.") {
        return Err("a fetch has no single reply; read with $JS.API.STREAM.MSG.GET");
    }
    while let ("-H", after) = first_word(rest) {
        let (header, after) = first_word(after);
        if !header.contains(':') {
            return Err("expected Name:value after -H");
        }
        headers.push(header);
        rest = after;
    }
    let mut body = rest.to_owned();
    // The reference instance has fewer servers.
    if subject.starts_with(API)
        && let Ok(mut config) = serde_json::from_str::<Json>(rest)
        && config["num_replicas"].as_u64() > Some(servers as u64)
    {
        config["num_replicas"] = servers.into();
        body = config.to_string();
    }
    Ok(Request {
        subject,
        headers,
        body,
    })
}

async fn exchange(wire: &mut Wire, requests: &[Request<'_>]) -> Result<Vec<Message>, String> {
    let mut replies = Vec::new();
    for it in requests {
        replies.push((
            wire.publish_with(it.subject, &it.headers, it.body.as_bytes())
                .await?,
            None,
        ));
    }
    while replies.iter().any(|it| it.1.is_none()) {
        let message = wire.next().await?;
        if let Some((_, reply)) = replies.iter_mut().find(|it| it.0 == message.to) {
            reply.get_or_insert(message);
        }
    }
    Ok(replies.into_iter().filter_map(|it| it.1).collect())
}

fn changes_metadata(subject: &str) -> bool {
    let action = subject
        .strip_prefix(API)
        .and_then(|it| it.split('.').nth(1));
    matches!(
        action,
        Some("CREATE" | "DURABLE" | "UPDATE" | "DELETE" | "PAUSE")
    )
}

/// A stream without a leader does not listen either.
async fn has_no_stream(wire: &mut Wire, subject: &str) -> bool {
    let filter = json!({ "subject": subject });
    !subject.starts_with("$JS.")
        && super::request(wire, "STREAM.NAMES", &filter)
            .await
            .is_ok_and(|it| it["total"] == 0)
}

/// A server that is behind may describe a stream or consumer before its leader does.
fn lacks_leader(subject: &str, body: &[u8]) -> bool {
    let is_info = subject.starts_with(API) && subject.split('.').nth(3) == Some("INFO");
    is_info
        && serde_json::from_slice::<Json>(body)
            .is_ok_and(|it| it["config"].is_object() && it["cluster"]["leader"].is_null())
}

fn response(reply: &Message) -> Result<Value, NoResponse> {
    match reply.status {
        Some(NO_RESPONDERS) => return Err(NoResponse::NoEffect("no server listens".to_owned())),
        Some(NO_MESSAGES) => return Ok(refusal("there is no such message")),
        Some(status) => return Err(NoResponse::InDoubt(format!("status {status}"))),
        None => {}
    }
    let Ok(json) = serde_json::from_slice::<Json>(&reply.body) else {
        return Ok(body(&reply.body));
    };
    let Some(why) = json["error"]["description"].as_str() else {
        return Ok(document(&json));
    };
    let [status, code] = ["code", "err_code"].map(|it| json["error"][it].as_u64().unwrap_or(0));
    let is_wrapped =
        status > u64::from(NO_MESSAGES) && TEMPORARY_WORDS.iter().any(|it| why.contains(it));
    match TEMPORARY.contains(&code) || is_wrapped {
        true => Err(NoResponse::InDoubt(why.to_owned())),
        false => Ok(refusal(why)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_has_headers_and_no_more_replicas_than_servers() {
        let expected = Request {
            subject: "a.b",
            headers: vec!["A:1", "B:2"],
            body: "x y".into(),
        };
        assert_eq!(parse("a.b  -H A:1 -H B:2 x y", 1), Ok(expected));
        assert!(parse("a.b -H", 1).is_err());
        let create = parse(r#"$JS.API.STREAM.CREATE.a {"num_replicas":3}"#, 1);
        assert_eq!(create.unwrap().body, r#"{"num_replicas":1}"#);
    }

    #[test]
    fn a_description_needs_a_leader() {
        let lacks = |body: &str| lacks_leader("$JS.API.CONSUMER.INFO.a.c", body.as_bytes());
        assert!(lacks(r#"{"config":{}}"#));
        assert!(!lacks(r#"{"config":{},"cluster":{"leader":"n1"}}"#) && !lacks(r#"{"error":{}}"#));
    }

    #[test]
    fn only_a_repeatable_error_is_a_response() {
        for (code, why, is_response) in [
            (10077, "maximum messages exceeded", true),
            (10077, "write /data/1.blk: input/output error", false),
            (10008, "JetStream system temporarily unavailable", false),
        ] {
            let error = json!({ "error": { "code": 503, "err_code": code, "description": why } });
            let reply = Message {
                body: error.to_string().into(),
                ..Message::default()
            };
            assert_eq!(response(&reply).is_ok(), is_response, "{why}");
        }
    }
}
