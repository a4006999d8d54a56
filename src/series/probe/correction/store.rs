//! Sends sequences of a grammar's operations to a running store, each on a new group.

use std::time::Duration;

use faultbench_checkers::dumps::{self, ERROR};
use faultbench_checkers::history::json;
use faultbench_workloads::grammar::{Generator, GrammarCall, Group, Operation, Remembered};
use faultbench_workloads::{Call, Outcome};
use serde_json::Value as Json;
use tokio::time::{Instant, sleep, timeout};

use crate::runner::client::Client;
use crate::text::clip::clipped;

const RETRY_PAUSE: Duration = Duration::from_millis(50);
const QUOTED_CHARS_MAX: usize = 140;
const TIME_MAX: Duration = Duration::from_secs(900);

pub(crate) type Connect = Box<dyn Fn() -> Box<dyn Client> + Send + Sync>;

pub(super) struct Store {
    connect: Connect,
    client: Box<dyn Client>,
    /// It has all reads, also those that are switched off.
    pub generator: Generator,
    op_timeout: Duration,
    recovery_deadline: Duration,
    last_group: u32,
    began: Instant,
    /// A call that the store answers as long as it serves.
    pub sign_of_life: Option<Call>,
}

/// A request that has not succeeded.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Failure {
    pub kind: FailureKind,
    pub text: String,
}

/// The gravest comes last.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum FailureKind {
    Unsent,
    Refused,
    /// The store has given an error that a fault could also cause.
    Unanswered,
    Late,
}

/// One group and what it has got.
pub(super) struct Used {
    group: Group,
    remembered: Remembered,
    texts: String,
}

/// An error ends the correction.
pub(super) type Sent<T> = Result<Result<T, Failure>, String>;

pub(super) fn describe(request: &str, problem: &str) -> String {
    let [request, problem] =
        [request, problem].map(|text| clipped(&text.replace('\n', "; "), QUOTED_CHARS_MAX));
    format!("`{request}` got: {problem}")
}

impl Failure {
    fn new(kind: FailureKind, request: &str, problem: &str) -> Failure {
        let text = describe(request, problem);
        Failure { kind, text }
    }
}

fn refusal(response: &Json) -> Option<String> {
    let error = response
        .as_object()
        .filter(|fields| fields.len() == 1)?
        .get(ERROR)?;
    Some(
        error
            .as_str()
            .map_or_else(|| error.to_string(), str::to_owned),
    )
}

fn strings<'a>(json: &'a Json, found: &mut Vec<&'a str>) {
    match json {
        Json::String(text) => found.push(text),
        Json::Array(items) => items.iter().for_each(|item| strings(item, found)),
        Json::Object(fields) => fields.values().for_each(|field| strings(field, found)),
        _ => {}
    }
}

impl Used {
    /// The responses as any other group with the same operations would have them.
    pub fn without_name(&self, responses: &[Json]) -> String {
        Json::from(responses)
            .to_string()
            .replace(&self.group.to_string(), dumps::GROUP)
    }

    /// The written words in each response, or `None` for a refusal. Ids and times leave this alone.
    pub fn data(&self, responses: &[Json]) -> Vec<Option<Vec<String>>> {
        let words = |response: &Json| {
            let mut all = Vec::new();
            strings(response, &mut all);
            let all = all
                .iter()
                .map(|text| text.replace(&self.group.to_string(), dumps::GROUP));
            let mut words = Vec::from_iter(
                all.filter(|text| dumps::is_word(text) && self.texts.contains(text)),
            );
            words.sort_unstable();
            refusal(response).is_none().then_some(words)
        };
        responses.iter().map(words).collect()
    }

    /// Whether a response names another group.
    pub fn sees_others(&self, responses: &[Json]) -> bool {
        let text = self.without_name(responses);
        let length = self.group.to_string().len();
        text.match_indices("g0").any(|(at, _)| {
            !text[..at].ends_with(char::is_alphanumeric)
                && text
                    .get(at..at + length)
                    .and_then(Group::from_name)
                    .is_some()
        })
    }
}

impl Store {
    pub fn new(
        connect: Connect,
        generator: Generator,
        op_timeout: Duration,
        recovery_deadline: Duration,
    ) -> Store {
        Store {
            client: connect(),
            connect,
            generator,
            op_timeout,
            recovery_deadline,
            last_group: 0,
            began: Instant::now(),
            sign_of_life: None,
        }
    }

    pub fn new_group(&mut self) -> Used {
        self.last_group += 1;
        Used {
            group: Group(self.last_group),
            remembered: self.generator.remembered(),
            texts: String::new(),
        }
    }

    /// Whether a store that has just started may still begin to serve.
    pub async fn is_worth_retry(&mut self, since: Instant) -> bool {
        sleep(RETRY_PAUSE).await;
        since.elapsed() < self.recovery_deadline
    }

    async fn call(&mut self, call: &Call) -> Result<Vec<Json>, (FailureKind, String)> {
        let failure = match timeout(self.op_timeout, self.client.call(call)).await {
            Ok(Outcome::Ok(responses)) => {
                let responses = responses.iter().flat_map(|list| list.as_items()).flatten();
                return Ok(responses.map(json::of).collect());
            }
            Ok(Outcome::Fail(failure)) if !call.is_read() => {
                (FailureKind::Refused, failure.reason().to_owned())
            }
            Ok(Outcome::Fail(failure)) => (FailureKind::Unanswered, failure.reason().to_owned()),
            Ok(
                Outcome::Info(why)
                | Outcome::Malformed(why)
                | Outcome::ClientEnded(why)
                | Outcome::ClientBroken(why),
            ) => (FailureKind::Unanswered, why),
            Err(_) => (
                FailureKind::Late,
                format!("no response within {:?}", self.op_timeout),
            ),
        };
        self.client = (self.connect)();
        Err(failure)
    }

    async fn send(&mut self, call: GrammarCall) -> Sent<Vec<Json>> {
        if self.began.elapsed() > TIME_MAX {
            return Err(format!(
                "it takes more than {TIME_MAX:?}; comment out some of the operations"
            ));
        }
        let request = call
            .requests()
            .first()
            .copied()
            .unwrap_or_default()
            .to_owned();
        let failure = match self.call(&call.into()).await {
            Ok(responses) => return Ok(Ok(responses)),
            Err((kind, why)) => Failure::new(kind, &request, &why),
        };
        let since = Instant::now();
        while let Some(sign) = self.sign_of_life.clone()
            && self.call(&sign).await.is_err()
        {
            if !self.is_worth_retry(since).await {
                return Err(format!(
                    "the store stopped answering after {}. Try that request without faultbench, and \
                     comment out its rule if it is meant to stop the store",
                    failure.text
                ));
            }
        }
        Ok(Err(failure))
    }

    /// A refusal is a response.
    pub async fn operation(&mut self, used: &mut Used, operation: &Operation) -> Sent<Vec<Json>> {
        let own = Operation {
            group: used.group,
            ..operation.clone()
        };
        let Some(sent) = used.remembered.fill(&own) else {
            let problem = "no response had the id that it needs; check `remember`";
            return Ok(Err(Failure::new(FailureKind::Unsent, &own.text, problem)));
        };
        used.texts += &own.text;
        let responses = self.send(GrammarCall::Op(sent)).await?;
        if let Some(responses) = responses
            .as_ref()
            .ok()
            .and_then(|all| json::value(&Json::from(&all[..])))
        {
            used.remembered.note(&own, &responses);
        }
        Ok(responses)
    }

    /// A refusal is a failure.
    pub async fn successful(&mut self, used: &mut Used, operation: &Operation) -> Sent<()> {
        let own = Operation {
            group: used.group,
            ..operation.clone()
        };
        let request = used.remembered.fill(&own).unwrap_or_default().sent;
        let responses = self.operation(used, operation).await?;
        Ok(
            responses.and_then(|all| match all.iter().find_map(refusal) {
                Some(error) => Err(Failure::new(FailureKind::Refused, &request, &error)),
                None => Ok(()),
            }),
        )
    }

    /// The reads of these entries under `dump`.
    pub fn reads(&self, used: &Used, entries: &[usize]) -> GrammarCall {
        let is_wanted = |entry| entries.contains(&entry);
        GrammarCall::Dump(
            self.generator
                .part_of_dump(is_wanted, used.group, &used.remembered),
        )
    }

    pub async fn read(&mut self, used: &Used, entries: &[usize]) -> Sent<Vec<Json>> {
        let reads = self.reads(used, entries);
        if reads.requests().is_empty() {
            Ok(Ok(Vec::new()))
        } else {
            self.send(reads).await
        }
    }

    /// Gives each sequence a new group. They share the pause after each operation of `first`.
    pub async fn groups_after(
        &mut self,
        sequences: &[&[Operation]],
        pause: Duration,
    ) -> Result<Vec<Used>, String> {
        let mut groups = Vec::from_iter(sequences.iter().map(|_| self.new_group()));
        for step in 0..sequences
            .iter()
            .map(|sequence| sequence.len())
            .max()
            .unwrap_or(0)
        {
            let has_created = (1..=self.generator.grammar.first.len()).contains(&step);
            pause_for(if has_created { pause } else { Duration::ZERO }).await;
            for (used, sequence) in groups.iter_mut().zip(sequences) {
                if let Some(operation) = sequence.get(step) {
                    // Whether it succeeds is judged where it is the last of its sequence.
                    let _ = self.operation(used, operation).await?;
                }
            }
        }
        Ok(groups)
    }
}

/// Even a pause of zero would cost a tick of the timer.
pub(super) async fn pause_for(time: Duration) {
    if !time.is_zero() {
        sleep(time).await;
    }
}

pub(super) fn first_refusal(responses: &[Json]) -> Option<String> {
    responses.iter().find_map(refusal)
}
