//! Sends the requests of a grammar, which are in the syntax of `redis-cli`.

mod replies;
mod words;

use faultbench_checkers::{Value, dumps};
use faultbench_workloads::Call;

use super::wire::Wire;
use crate::targets::json;
use crate::targets::reading::Rules;
use crate::targets::reading::response::{Ending, Response};
use crate::targets::responses::NoResponse;
use crate::text::shell::excerpt;
use replies::{END, Replies, is_temporary};

const QUEUED: Option<&str> = Some("QUEUED");

/// What the rules of the target file say about the errors of one call.
#[derive(Clone, Copy)]
pub(super) struct Declared<'a> {
    pub rules: &'a Rules,
    pub call: &'a Call,
}

impl Declared<'_> {
    fn had_no_effect(self, error: &str) -> bool {
        let response = Response::new(Ending::Error, error);
        self.rules.says_unavailable(self.call, &response)
    }

    fn is_temporary(self, error: &str) -> bool {
        let response = Response::new(Ending::Error, error);
        self.rules.says_not_leader(self.call, &response) || self.had_no_effect(error)
    }
}

fn error_of(response: &Value) -> Option<&str> {
    response.get(dumps::ERROR).and_then(Value::as_name)
}

/// Sends all requests at once. Do not reuse the connection after an error.
pub(super) async fn ask(
    wire: &mut Wire,
    requests: &[&str],
    declared: Declared<'_>,
) -> Result<Vec<Value>, NoResponse> {
    if wire.echoes.is_none() {
        // A server that refuses HELLO goes on with RESP2.
        let greeted = exchange(wire, &["HELLO 3", "ECHO 1"], declared).await;
        let greeted = greeted.map_err(|why| match why {
            NoResponse::InDoubt(why) => NoResponse::NoEffect(why),
            other => other,
        })?;
        wire.echoes = Some(greeted[1].as_name() == Some("1"));
    }
    if !leaves_transaction_open(requests) {
        return exchange(wire, requests, declared).await;
    }
    let mut responses = exchange(wire, &[requests, &["DISCARD"]].concat(), declared).await?;
    responses.pop();
    Ok(responses)
}

fn is(request: &str, command: &str) -> bool {
    request.trim().eq_ignore_ascii_case(command)
}

fn leaves_transaction_open(requests: &[&str]) -> bool {
    let since_last_end = requests.iter().rev();
    since_last_end
        .take_while(|it| !is(it, "EXEC") && !is(it, "DISCARD"))
        .any(|it| is(it, "MULTI"))
}

async fn exchange(
    wire: &mut Wire,
    requests: &[&str],
    declared: Declared<'_>,
) -> Result<Vec<Value>, NoResponse> {
    let echo = (wire.echoes == Some(true)).then(|| format!("ECHO {END}"));
    let mut sent = Vec::new();
    for request in requests.iter().copied().chain(echo.as_deref()) {
        words::encode(request, &mut sent).map_err(|it| NoResponse::invalid(request, it))?;
    }
    wire.send(&sent)
        .await
        .map_err(|it| NoResponse::InDoubt(it.reason()))?;
    let (mut replies, mut responses) = (Replies::new(&mut wire.stream), Vec::new());
    for _ in requests {
        let response = replies.next().await?;
        if response.as_name() == Some(END) {
            let problem = "the server left out a reply, or a part of one";
            return Err(NoResponse::Malformed(problem.to_owned()));
        }
        responses.push(response);
    }
    let last = if echo.is_some() { Some(replies.next().await?) } else { None };
    let mut errors = responses.iter().chain(&last).filter_map(error_of);
    let refusal = errors.find(|error| declared.is_temporary(error));
    match (replies.temporary.or(refusal.map(str::to_owned)), last) {
        (Some(why), _) if had_no_effect(requests, &responses, declared) => {
            Err(NoResponse::NoEffect(why))
        }
        (Some(why), _) => Err(NoResponse::InDoubt(why)),
        (None, Some(extra)) if extra.as_name() != Some(END) => Err(NoResponse::Malformed(format!(
            "the server sent more replies than it got requests; the next was {}",
            excerpt(&json::of(&extra).to_string())
        ))),
        (None, _) => Ok(responses),
    }
}

fn had_no_effect(requests: &[&str], responses: &[Value], declared: Declared<'_>) -> bool {
    let mut is_queued = false;
    requests.iter().zip(responses).all(|(request, response)| {
        let is_discarded = is(request, "DISCARD");
        is_queued = is(request, "MULTI") || is_queued && !is_discarded && !is(request, "EXEC");
        match error_of(response) {
            // A script may have written before it failed.
            Some(error) if error.contains("@user_") || error.starts_with("IOERR") => false,
            Some(error) => {
                is_queued
                    || is_temporary(error)
                    || error.starts_with("EXECABORT")
                    || declared.had_no_effect(error)
            }
            None => {
                is(request, "MULTI") || is_discarded || is_queued && response.as_name() == QUEUED
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value as Json, json};

    use super::*;
    use crate::targets::mock_server::{fixed, location};

    async fn asked(requests: &[&str], replies: &str) -> Result<Json, NoResponse> {
        let replies = format!("{replies} +{END} ").replace(' ', "\r\n");
        let greeting = fixed("-ERR unknown command\r\n$1\r\n1\r\n");
        let location = location(vec![vec![greeting, fixed(replies)]]).await;
        let mut wire = Wire::open(&location, location.server()).await.unwrap();
        let mut rules = Rules::default();
        let given = "not-leader = { text = 'FOLLOWER' }\nunavailable = { text = 'STARTING' }";
        rules.given = toml::from_str(given).unwrap();
        let responses = ask(
            &mut wire,
            requests,
            Declared {
                rules: &rules,
                call: &Call::ReadSet,
            },
        )
        .await?;
        Ok(crate::targets::json::of(&Value::List(responses)))
    }

    #[tokio::test]
    async fn replies_become_responses() {
        let replies = "%1 +a ~2 $1 y $1 x >1 +pushed *4 _ ,1.5 -WRONGTYPE *0";
        let expected = json!([{ "a": ["x", "y"] }, [null, "1.5", { "error": "WRONGTYPE" }, []]]);
        assert_eq!(asked(&["A", "B"], replies).await, Ok(expected));
        let discarded = asked(&["MULTI", "A"], "+OK +QUEUED +OK").await;
        assert_eq!(discarded, Ok(json!(["OK", "QUEUED"])));
    }

    #[tokio::test]
    async fn an_error_that_a_fault_causes_is_no_response() {
        let transaction = ["MULTI", "A", "EXEC"];
        let aborted = asked(&transaction, "+OK -LOADING -EXECABORT").await;
        assert_eq!(aborted, Err(NoResponse::NoEffect("LOADING".into())));
        let discarded = asked(&["MULTI", "A", "B", "DISCARD"], "+OK -ERR -MOVED +OK").await;
        assert_eq!(discarded, Err(NoResponse::NoEffect("MOVED".into())));
        let begun = asked(&transaction, "+OK +QUEUED *1 -OOM").await;
        assert_eq!(begun, Err(NoResponse::InDoubt("OOM".into())));
        assert!(asked(&transaction, "+OK -ERR -EXECABORT").await.is_ok());
        assert!(is_temporary(
            "EXECABORT Transaction discarded because of: MISCONF Errors"
        ));
        assert!(!is_temporary(
            "BUSYGROUP Consumer Group name already exists"
        ));
    }

    #[tokio::test]
    async fn an_error_that_the_target_file_declares_is_no_response() {
        let refused = asked(&["A", "B"], "-STARTING -STARTING").await;
        assert_eq!(refused, Err(NoResponse::NoEffect("STARTING".into())));
        let begun = asked(&["A", "B"], "+OK -STARTING").await;
        assert_eq!(begun, Err(NoResponse::InDoubt("STARTING".into())));
        let deposed = asked(&["A"], "-FOLLOWER").await;
        assert_eq!(deposed, Err(NoResponse::InDoubt("FOLLOWER".into())));
        assert!(asked(&["A"], "-OTHER").await.is_ok());
    }

    #[tokio::test]
    async fn a_broken_stream_of_replies_is_malformed() {
        for replies in ["*3 :1", ":1 :2", "-ERR -ERR", "HTTP/1.1", "$1 abc", "*x"] {
            let broken = asked(&["A"], replies).await;
            assert!(matches!(broken, Err(NoResponse::Malformed(_))), "{replies}");
        }
    }
}
