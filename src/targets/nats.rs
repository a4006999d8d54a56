//! The NATS JetStream driver (`docs.nats.io/reference`). It uses one stream with a replica on every
//! node. Adding to a set or queue publishes a message. Each read of the set creates a new consumer.
//! For the queue, all clients share one consumer.

mod digest;
mod maintenance;
mod monitoring;
mod requests;
mod wire;

use std::time::Duration;

use faultbench_checkers::Value;
use faultbench_workloads::{Call, Outcome};
use futures_util::future::BoxFuture;
use serde_json::{Value as Json, json};

use super::drained::{Drained, in_time};
use super::location::ClientLocation;
use super::outcomes::{declined, in_doubt, stored, unavailable, unsupported};
use super::responses::answered;
use super::status::MemberNames;
use super::{Driver, NodeStatus, Options};
use crate::plan::Setting;
use crate::runner::client::Client;
use monitoring::Monitor;
use wire::{Message, Wire};

/// JetStream's limit on replicas per stream.
const REPLICAS_MAX: usize = 5;
const QUEUE: &str = "queue";
/// An unacknowledged message is redelivered after this time.
const ACK_WAIT: Duration = Duration::from_secs(2);
/// How often a drain polls for outstanding acknowledgements.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

const DRAIN_BATCH_SIZE: usize = 500;

const NO_MESSAGES: u16 = 404;
const NO_MORE_MESSAGES: u16 = 408;
const NO_RESPONDERS: u16 = 503;
/// An error code of the JetStream API.
const NO_MESSAGE_FOUND: u64 = 10037;

#[derive(Default)]
struct Nats {
    members: MemberNames,
    drained: Drained,
}

pub fn driver(_setting: &Setting, _options: &Options) -> Result<Box<dyn Driver>, String> {
    Ok(Box::new(Nats::default()))
}

impl Driver for Nats {
    fn connect(&self, location: ClientLocation) -> Box<dyn Client> {
        let servers = location.addresses.iter();
        Box::new(Connection {
            monitors: servers.map(|it| Monitor::new(&location, *it)).collect(),
            location,
            open: None,
            drained: self.drained.clone(),
        })
    }

    /// Creates the stream up front. If it were created on demand, its loss would go unnoticed.
    fn prepare<'a>(&'a self, location: &'a ClientLocation) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            let mut wire = Wire::open(location, location.server()).await?;
            match stream_info(&mut wire).await {
                Ok(_) => Ok(()),
                Err(_) => create(&mut wire, location.addresses.len()).await,
            }
        })
    }

    fn offers(&self) -> &'static [&'static str] {
        maintenance::OFFERED
    }

    fn maintain<'a>(
        &'a self,
        location: &'a ClientLocation,
        name: &'a str,
    ) -> BoxFuture<'a, Result<String, String>> {
        Box::pin(maintenance::maintain(location, name))
    }

    fn digest<'a>(&'a self, location: &'a ClientLocation) -> BoxFuture<'a, Result<String, String>> {
        Box::pin(digest::digest(location))
    }

    fn says_leader(&self) -> bool {
        true
    }

    /// Reports the stream's leader. Uses the time of the leader's election as the term.
    fn status<'a>(&'a self, location: &'a ClientLocation) -> BoxFuture<'a, Option<NodeStatus>> {
        Box::pin(async move {
            let mut wire = Wire::open(location, location.server()).await.ok()?;
            let stream = stream_info(&mut wire).await.ok()?;
            let cluster = &stream["cluster"];
            // A standalone server reports no cluster.
            let leader = if cluster.is_null() {
                Some(&*wire.server_name)
            } else {
                cluster["leader"].as_str()
            };
            Some(NodeStatus {
                leader: self
                    .members
                    .resolve(location.node, &wire.server_name, leader),
                term: cluster["leader_since"].as_str().map_or(0, milliseconds),
            })
        })
    }

    fn has_caught_up<'a>(&'a self, location: &'a ClientLocation) -> BoxFuture<'a, bool> {
        Box::pin(async move {
            let Ok(mut wire) = Wire::open(location, location.server()).await else {
                return false;
            };
            let stream = stream_info(&mut wire).await;
            stream.is_ok_and(|it| is_current(&it, &wire.server_name))
        })
    }
}

/// The leader answers for any server, and lists only its followers.
fn is_current(stream: &Json, server: &str) -> bool {
    let replicas = stream["cluster"]["replicas"].as_array().into_iter();
    let mut own = replicas.flatten().filter(|it| it["name"] == server);
    own.all(|it| it["current"] == true && it["lag"].is_null())
}

/// Converts a timestamp such as `2026-12-19T17:52:36.438Z` to a number with the same ordering.
fn milliseconds(moment: &str) -> u64 {
    let (second, fraction) = moment.split_once('.').unwrap_or((moment, ""));
    let digits = |text: &str| {
        text.chars()
            .filter(char::is_ascii_digit)
            .collect::<String>()
    };
    let fraction = format!("{:0<3}", digits(fraction));
    format!("{}{}", digits(second), &fraction[..3])
        .parse()
        .unwrap_or(0)
}

async fn stream_info(wire: &mut Wire) -> Result<Json, String> {
    request(wire, &format!("STREAM.INFO.{}", wire.subject), &Json::Null).await
}

/// Creates the stream and the queue's consumer if they do not exist.
async fn create(wire: &mut Wire, nodes: usize) -> Result<(), String> {
    let replicas = nodes.min(REPLICAS_MAX);
    let stream = json!({
        "name": wire.subject,
        "subjects": [wire.subject],
        "num_replicas": replicas,
        "storage": "file",
    });
    request(wire, &format!("STREAM.CREATE.{}", wire.subject), &stream).await?;
    let queue = json!({
        "stream_name": wire.subject,
        "config": {
            "name": QUEUE,
            "durable_name": QUEUE,
            "ack_policy": "explicit",
            "ack_wait": ACK_WAIT.as_nanos() as u64,
            "max_ack_pending": -1,
            "num_replicas": replicas,
        },
    });
    request(
        wire,
        &format!("CONSUMER.CREATE.{}.{QUEUE}", wire.subject),
        &queue,
    )
    .await?;
    Ok(())
}

/// Sends a JetStream API request.
async fn request(wire: &mut Wire, what: &str, body: &Json) -> Result<Json, String> {
    let body = if body.is_null() { String::new() } else { body.to_string() };
    let answer = wire
        .ask(&format!("$JS.API.{what}"), body.as_bytes())
        .await?;
    document(what, &answer)
}

/// Parses a JSON response. Fails if the response reports an error.
fn document(what: &str, answer: &Message) -> Result<Json, String> {
    if let Some(status) = answer.status {
        return Err(format!("{what} failed with status {status}"));
    }
    let document: Json = serde_json::from_slice(&answer.body)
        .map_err(|error| format!("{what} returned invalid JSON: {error}"))?;
    match document["error"]["description"].as_str() {
        Some(error) => Err(format!("{what}: {error}")),
        None => Ok(document),
    }
}

/// A client of one node.
struct Connection {
    location: ClientLocation,
    open: Option<Wire>,
    monitors: Vec<Monitor>,
    drained: Drained,
}

impl Client for Connection {
    fn call<'a>(&'a mut self, call: &'a Call) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            let servers = self.location.addresses.len();
            if servers > 1 && matches!(call, Call::Grammar { call } if call.is_local()) {
                return declined("only the leader of a stream answers");
            }
            let mut wire = match self.open.take() {
                Some(wire) => wire,
                None => match Wire::open(&self.location, self.location.server()).await {
                    Ok(wire) => wire,
                    Err(reason) => return unavailable(reason),
                },
            };
            let outcome = if let Call::Grammar { call: drawn } = call {
                let asked = requests::ask(&mut wire, drawn, &mut self.monitors).await;
                asked.map_or_else(|it| it.outcome(call), answered)
            } else {
                let made = make(&mut wire, call, &self.drained).await;
                made.unwrap_or_else(|reason| in_doubt(call, reason))
            };
            // Disconnect after reading the set, or the consumer would keep delivering messages.
            if matches!(outcome, Outcome::Ok(_)) && *call != Call::ReadSet {
                self.open = Some(wire);
            }
            outcome
        })
    }
}

async fn make(wire: &mut Wire, call: &Call, drained: &Drained) -> Result<Outcome, String> {
    match call {
        Call::Add { element } | Call::Broadcast { element } | Call::Enqueue { element } => {
            let answer = wire
                .ask(&wire.subject.clone(), element.to_string().as_bytes())
                .await?;
            if answer.status == Some(NO_RESPONDERS) {
                return Ok(unavailable("no node accepts messages for the stream"));
            }
            let stored = document("the publish request", &answer)?;
            match stored["seq"].as_u64() {
                Some(_) => Ok(Outcome::Ok(None)),
                None => Err(format!("the publish request returned {stored}")),
            }
        }
        Call::ReadSet => Ok(Outcome::Ok(Some(Value::List(read_all(wire).await?)))),
        Call::Dequeue => {
            // An error here is a definite failure, because unacknowledged messages are redelivered.
            let taken = match in_time(take(wire, 1)).await {
                Ok(taken) => taken,
                Err(reason) => return Ok(unavailable(reason)),
            };
            let is_empty = taken.is_empty();
            match acknowledge(wire, taken).await?.first() {
                Some(taken) => Ok(Outcome::Ok(Some(Value::Int(*taken)))),
                None if is_empty => Ok(Outcome::Ok(Some(Value::Nil))),
                None => Ok(unavailable("no server received the acknowledgement")),
            }
        }
        // If this drain fails partway, the next drain reports the elements removed so far.
        Call::Drain => Ok(match in_time(drain(wire, drained)).await {
            Ok(()) => Outcome::Ok(Some(drained.take_all())),
            Err(reason) => unavailable(reason),
        }),
        _ => Ok(unsupported(call)),
    }
}

fn number(message: &Message) -> Result<i64, String> {
    let text = String::from_utf8_lossy(&message.body);
    text.parse()
        .map_err(|_| format!("the stream holds {text:?}, which no client published"))
}

/// Every message of the stream, in order.
async fn read_all(wire: &mut Wire) -> Result<Vec<Value>, String> {
    let consumer = json!({
        "stream_name": wire.subject,
        "config": {
            "deliver_subject": wire.subscribe().await?,
            "ack_policy": "none",
            "mem_storage": true,
            "num_replicas": 1,
        },
    });
    let what = format!("$JS.API.CONSUMER.CREATE.{}", wire.subject);
    wire.publish(&what, consumer.to_string().as_bytes()).await?;
    let mut all = Vec::new();
    // Messages may arrive before the response that says how many messages to expect.
    let (mut expected, mut received) = (None, 0);
    loop {
        let message = wire.next().await?;
        if message.reply.is_empty() {
            let consumer = document("the request to create a consumer", &message)?;
            // Those that the server has already sent are no longer pending.
            let sent = consumer["delivered"]["consumer_seq"].as_u64().unwrap_or(0);
            expected = consumer["num_pending"].as_u64().map(|it| it + sent);
        } else {
            received += 1;
            all.push(stored(&String::from_utf8_lossy(&message.body)));
        }
        if expected.is_some_and(|expected| received >= expected) {
            return Ok(all);
        }
    }
}

/// A delivered message. It is redelivered unless it is acknowledged in time.
struct Taken {
    element: i64,
    /// The subject for the acknowledgement.
    at: String,
}

/// Fetches up to `count` messages. Fails if the first response is an error, such as 503 (no
/// responders) or 409 (leader changed).
async fn take(wire: &mut Wire, count: usize) -> Result<Vec<Taken>, String> {
    let next = format!("$JS.API.CONSUMER.MSG.NEXT.{}.{QUEUE}", wire.subject);
    let wanted = json!({ "batch": count, "no_wait": true }).to_string();
    let address = wire.publish(&next, wanted.as_bytes()).await?;
    let mut taken = Vec::new();
    while taken.len() < count {
        let message = wire.next().await?;
        match message.status {
            // This status belongs to an earlier batch.
            Some(_) if message.to != address => continue,
            Some(NO_MESSAGES | NO_MORE_MESSAGES) => break,
            // The batch ended early.
            Some(_) if !taken.is_empty() => break,
            Some(status) => return Err(format!("the fetch failed with status {status}")),
            None => {}
        }
        // The reply subject ends with the number of pending messages.
        let is_last = message.reply.ends_with(".0");
        taken.push(Taken {
            element: number(&message)?,
            at: message.reply,
        });
        if is_last {
            break;
        }
    }
    Ok(taken)
}

/// Acknowledges messages. Returns the elements for which the server confirmed the acknowledgement.
async fn acknowledge(wire: &mut Wire, taken: Vec<Taken>) -> Result<Vec<i64>, String> {
    let mut answers = Vec::new();
    for message in &taken {
        answers.push(wire.publish(&message.at, b"+ACK").await?);
    }
    let mut heard = Vec::new();
    for (address, message) in answers.iter().zip(taken) {
        // A status code in the reply means that no server received the acknowledgement.
        if wire.answer(address).await?.status.is_none() {
            heard.push(message.element);
        }
    }
    Ok(heard)
}

/// The sequence number of the last message that the stream's leader has, or 0. The stream's own
/// `last_seq` also counts messages that it has lost, for which a drain would wait in vain.
async fn last_sequence(wire: &mut Wire) -> Result<u64, String> {
    let what = format!("$JS.API.STREAM.MSG.GET.{}", wire.subject);
    let wanted = json!({ "last_by_subj": wire.subject }).to_string();
    let answer = wire.ask(&what, wanted.as_bytes()).await?;
    if serde_json::from_slice::<Json>(&answer.body)
        .is_ok_and(|it| it["error"]["err_code"] == NO_MESSAGE_FOUND)
    {
        return Ok(0);
    }
    let last = document(&what, &answer)?;
    last["message"]["seq"]
        .as_u64()
        .ok_or_else(|| format!("{what} returned {last}"))
}

/// Empties the queue, including messages that other clients fetched but never acknowledged. The
/// consumer may be on a replica that lags, so an empty fetch does not show that none is left.
async fn drain(wire: &mut Wire, drained: &Drained) -> Result<(), String> {
    let what = format!("CONSUMER.INFO.{}.{QUEUE}", wire.subject);
    let last = last_sequence(wire).await?;
    let is_done = |consumer: Json| {
        consumer["num_ack_pending"] == 0
            && consumer["delivered"]["stream_seq"].as_u64() >= Some(last)
    };
    loop {
        let taken = take(wire, DRAIN_BATCH_SIZE).await?;
        drained.add(taken.iter().map(|message| message.element));
        if !taken.is_empty() {
            acknowledge(wire, taken).await?;
        } else if is_done(request(wire, &what, &Json::Null).await?) {
            return Ok(());
        } else {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

#[cfg(test)]
mod tests;
