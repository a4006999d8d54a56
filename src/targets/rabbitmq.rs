//! The RabbitMQ driver. It uses one durable AMQP queue. An enqueue succeeds when the server
//! confirms the message, and a dequeue succeeds when the client acknowledges it.

mod backlog;
mod wire;

use std::time::Duration;

use faultbench_checkers::Value;
use faultbench_workloads::{Call, Outcome};
use futures_util::future::BoxFuture;

use super::drained::{Drained, in_time};
use super::location::ClientLocation;
use super::outcomes::{in_doubt, unavailable, unsupported};
use super::{Driver, Options};
use crate::plan::Setting;
use crate::runner::client::Client;
use backlog::Backlog;
use wire::{Channel, Delivery, Published};

/// The batch is small because every `basic.get` is slow, even on an empty queue. In a quorum queue,
/// each of these requests must reach a majority of nodes.
const DRAIN_BATCH_SIZE: usize = 20;
/// How long the server may take to requeue the messages of a disconnected client.
const REQUEUE_DELAY: Duration = Duration::from_millis(200);

struct RabbitMq {
    /// The type of the queue.
    kind: String,
    drained: Drained,
    backlog: Backlog,
}

pub fn driver(_setting: &Setting, options: &Options) -> Result<Box<dyn Driver>, String> {
    Ok(Box::new(RabbitMq {
        kind: options.get("queue").cloned().unwrap_or_default(),
        drained: Drained::default(),
        backlog: Backlog::default(),
    }))
}

impl Driver for RabbitMq {
    fn connect(&self, location: ClientLocation) -> Box<dyn Client> {
        Box::new(Connection {
            location,
            open: None,
            drained: self.drained.clone(),
            backlog: self.backlog.clone(),
        })
    }

    fn prepare<'a>(&'a self, location: &'a ClientLocation) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            let mut channel = Channel::open(location).await?;
            channel.declare(&self.kind).await
        })
    }
}

/// A client of one node.
struct Connection {
    location: ClientLocation,
    open: Option<Channel>,
    drained: Drained,
    backlog: Backlog,
}

impl Client for Connection {
    fn call<'a>(&'a mut self, call: &'a Call) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            let mut channel = match self.open.take() {
                Some(channel) => channel,
                None => match Channel::open(&self.location).await {
                    Ok(channel) => channel,
                    Err(reason) => return unavailable(reason),
                },
            };
            let outcome = match call {
                Call::Enqueue { element } => {
                    let published = channel.publish(&element.to_string()).await;
                    match published {
                        Ok(Published::Confirmed) => {
                            self.backlog.note_confirmed(*element);
                            Outcome::Ok(None)
                        }
                        Ok(Published::Returned) => unavailable("the queue does not exist"),
                        Ok(Published::Unconfirmed) => {
                            in_doubt(call, "the message was not confirmed")
                        }
                        Err(reason) => in_doubt(call, reason),
                    }
                }
                Call::Dequeue => match in_time(take(&mut channel)).await {
                    Ok(taken) => {
                        self.backlog.note_taken(taken.as_slice());
                        Outcome::Ok(Some(taken.map_or(Value::Nil, Value::Int)))
                    }
                    Err(reason) => unavailable(reason),
                },
                // If this drain fails partway, the next drain reports the elements removed so far.
                Call::Drain => {
                    match in_time(drain(&mut channel, &self.drained, &self.backlog)).await {
                        Ok(()) => Outcome::Ok(Some(self.drained.take_all())),
                        Err(reason) => unavailable(reason),
                    }
                }
                _ => unsupported(call),
            };
            if matches!(outcome, Outcome::Ok(_)) {
                self.open = Some(channel);
            }
            outcome
        })
    }
}

/// Dequeues one element, if any. The element stays queued unless it is acknowledged.
async fn take(channel: &mut Channel) -> Result<Option<i64>, String> {
    let messages = channel.get(1).await?;
    let Some(message) = messages.first() else {
        return Ok(None);
    };
    let element = element(message)?;
    channel.acknowledge(message.tag).await?;
    Ok(Some(element))
}

/// Empties the queue, including unacknowledged messages that are requeued in the meantime.
async fn drain(channel: &mut Channel, drained: &Drained, backlog: &Backlog) -> Result<(), String> {
    let mut was_empty = false;
    loop {
        let messages = channel.get(DRAIN_BATCH_SIZE).await?;
        let elements: Vec<i64> = messages.iter().map(element).collect::<Result<_, _>>()?;
        backlog.note_taken(&elements);
        drained.add(elements);
        match messages.last() {
            Some(last) => channel.acknowledge(last.tag).await?,
            None if was_empty => return backlog.check_empty(),
            None => {
                was_empty = true;
                tokio::time::sleep(REQUEUE_DELAY).await;
            }
        }
    }
}

fn element(delivery: &Delivery) -> Result<i64, String> {
    delivery.body.parse().map_err(|_| {
        format!(
            "the queue holds {:?}, which no client enqueued",
            delivery.body
        )
    })
}
