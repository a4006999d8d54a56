//! Corrects a grammar on a store in memory, which has one request for each kind of trouble.

use std::collections::BTreeMap;
use std::sync::Arc;

use faultbench_checkers::Value;
use faultbench_workloads::grammar::refusal;
use faultbench_workloads::{Call, Outcome};
use futures_util::future::BoxFuture;
use parking_lot::Mutex;

use super::*;
use crate::runner::client::Client;

const GRAMMAR: &str = r#"
ops = ["PUT {key} {letters:6}{option}", "FORK {key}", "WAIT {key}", "TAG {key}{tag}", "NEIGHBOR {key}"]
dump = ["GET {key}", "VIEWS {key}", "VERSION {key}", "POP {key}", "DESTROY {key}", "TOUCH {key}", "ALL {key}"]
rules = { key = ["{group}a"], option = [""], tag = [""] }
off = { option = [" sync", " unknown", " ttl", " everywhere", " late"], tag = [" red"] }
"#;

/// Each value with the times at which it shows and expires.
type Values = BTreeMap<String, (String, Instant, Instant)>;

#[derive(Clone, Default)]
struct Shelf {
    values: Arc<Mutex<Values>>,
    delay: Duration,
}

impl Shelf {
    fn respond(&self, request: &str) -> Result<Value, Outcome> {
        let (words, now, values) = (
            Vec::from_iter(request.split(' ')),
            Instant::now(),
            &mut *self.values.lock(),
        );
        let key = words[1].to_owned();
        let live = values
            .get(&key)
            .filter(|(_, from, until)| (*from..*until).contains(&now));
        let found = live.map_or(refusal("absent"), |(value, ..)| Value::str(value));
        let after = |seconds| now + Duration::from_secs(seconds);
        Ok(match words[..] {
            ["PUT", _, _, "unknown"] | ["FORK", _] | ["TAG", _] => refusal("no such thing"),
            ["PUT", _, value, ref option @ ..] => {
                if option == ["everywhere"] {
                    values.clear();
                }
                let from = if option == ["late"] { after(2) } else { now + self.delay };
                values.insert(
                    key,
                    (
                        value.to_owned(),
                        from,
                        after(if option == ["ttl"] { 4 } else { 9999 }),
                    ),
                );
                Value::Nil
            }
            ["GET", _] => found,
            ["VIEWS", _] => return Err(Outcome::Info("501".to_owned())),
            ["POP", _] => values.remove(&key).map_or(Value::Nil, |_| found),
            ["DESTROY", _] => values.remove(&key).map_or(Value::Nil, |_| Value::Nil),
            ["TOUCH", _] => values.get_mut(&key).map_or(Value::Nil, |(value, ..)| {
                value.clear();
                Value::Bool(true)
            }),
            ["ALL" | "NEIGHBOR", _] => {
                Value::List(values.keys().take(2).map(|key| Value::str(key)).collect())
            }
            _ => Value::Int(1),
        })
    }
}

impl Client for Shelf {
    fn call<'a>(&'a mut self, call: &'a Call) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            let Call::Grammar { call } = call else {
                unreachable!()
            };
            if call.requests()[0].starts_with("WAIT") {
                return std::future::pending().await;
            }
            let responses = call
                .requests()
                .into_iter()
                .map(|request| self.respond(request));
            responses
                .collect::<Result<_, _>>()
                .map_or_else(|outcome| outcome, |all| Outcome::Ok(Some(Value::List(all))))
        })
    }
}

async fn corrected(grammar: &str, delay: Duration) -> Result<Correction, String> {
    let (shelf, second) = (
        Shelf {
            delay,
            ..Shelf::default()
        },
        Duration::from_secs(1),
    );
    correct(
        toml::from_str(grammar).unwrap(),
        Box::new(move || Box::new(shelf.clone())),
        second,
        second,
    )
    .await
}

#[tokio::test(start_paused = true)]
async fn each_alternative_is_off_for_its_own_reason() {
    let correction = corrected(GRAMMAR, Duration::ZERO).await.unwrap();
    let expected = [
        "",
        "never succeeded; `FORK g0",
        "it waits",
        "",
        "shows other groups",
        "",
        "501",
        "no write",
        "changes what it reads",
        "no write",
        "another read",
        "shows other groups",
        "",
        "no such thing",
        "changes later",
        "changes other groups",
        "changes later",
        "",
    ];
    assert_eq!(correction.decisions.len(), expected.len());
    for (decision, expected) in correction.decisions.iter().zip(expected) {
        let problem = decision.problem.clone().unwrap_or_default();
        assert!(
            problem.contains(expected) && problem.is_empty() == expected.is_empty(),
            "{decision:?}"
        );
    }
    assert_eq!(
        (correction.required_rules, correction.settle_ms),
        (vec!["tag".to_owned()], None)
    );
}

#[tokio::test(start_paused = true)]
async fn late_writes_get_their_time_and_no_operation_may_depend_on_it() {
    let grammar = "ops = ['PUT {group} {letters:6}', 'GET {group}']\ndump = ['GET {group}']\nsettle-ms = 200\noff = {}";
    let correction = corrected(grammar, Duration::from_millis(100))
        .await
        .unwrap();
    assert!(
        (Some(200)..Some(1000)).contains(&correction.settle_ms),
        "{correction:?}"
    );
    let on = Vec::from_iter(
        correction
            .decisions
            .iter()
            .map(|decision| decision.problem.is_none()),
    );
    assert_eq!(on, [true, false, true], "{correction:?}");
}

#[tokio::test(start_paused = true)]
async fn a_draft_that_stores_nothing_names_the_request() {
    let error = corrected(
        "ops = ['FORK {group}']\ndump = ['GET {group}']",
        Duration::ZERO,
    )
    .await
    .unwrap_err();
    assert!(
        error.contains("FORK g0") && error.contains("no such thing"),
        "{error}"
    );
}
