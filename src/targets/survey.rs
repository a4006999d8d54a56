//! Writes and reads through every node of a fresh cluster, and keeps the responses as they came.
//! `series::probe::learning` works out from them what they mean.

use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use faultbench_workloads::key_value::Payload;
use faultbench_workloads::{Call, Failure, Outcome};
use futures_util::future::join_all;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep, timeout};

use super::Target;
use super::json_calls::{argument, plain};
use super::location::ClientLocation;
use super::reading::response::Response;
use super::routing::response_of;
use crate::runner::client::spare_keys::SpareKeys;
use crate::topology::node::NodeId;

const ELECTION_POLL: Duration = Duration::from_millis(200);
/// A write has this long to reach all nodes, once one node shows it.
const SPREAD_PAUSE: Duration = Duration::from_millis(300);
/// Some stores apply a write only with their next heartbeat.
const SHOWN_WITHIN: Duration = Duration::from_secs(5);
/// A program may have to start first.
const CALL_TIMEOUT_MIN: Duration = Duration::from_secs(3);
/// Each node writes this many keys, so that one odd response is outnumbered.
const KEYS_PER_NODE: usize = 2;
/// A response has such a number only if it was written.
const FIRST_VALUE: i64 = 73_400_001;

/// One call and what came of it.
#[derive(Debug, Clone)]
pub(crate) struct Sample {
    pub node: NodeId,
    pub call: Call,
    /// The outcome under the rules that the target file has now.
    pub outcome: Outcome,
    pub response: Option<Response>,
    /// False until some node has shown a write.
    pub is_after_election: bool,
}

/// An update other than a plain write, on a node that took writes before and after it.
#[derive(Debug, Clone)]
pub(crate) struct Try {
    pub sample: Sample,
    pub effect: Effect,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Effect {
    Shown,
    /// Its condition was false.
    Impossible,
    /// It should have had one, so its request is probably wrong.
    Missing,
}

#[derive(Debug, Default)]
pub(crate) struct Samples {
    /// The plain writes and reads. Those of each node are in the order of its calls.
    pub samples: Vec<Sample>,
    pub tries: Vec<Try>,
    /// The read of an empty value that the text client has written.
    pub empty: Option<Sample>,
}

impl Sample {
    pub fn key(&self) -> String {
        self.argument("key")
    }

    /// The text of the value that an update has sent.
    pub fn value(&self) -> String {
        self.argument(if self.call.f() == "cas" { "new" } else { "value" })
    }

    fn argument(&self, name: &str) -> String {
        plain(&argument(&self.call, name).unwrap_or_default()).into_owned()
    }

    /// Whether this is a read whose response has the write's value.
    pub fn shows(&self, write: &Sample) -> bool {
        if !self.call.is_read() || write.call.is_read() || self.call.key() != write.call.key() {
            return false;
        }
        match &self.response {
            Some(response) => {
                let spellings = [write.value(), BASE64_STANDARD.encode(write.value())];
                spellings.iter().any(|value| response.text.contains(value))
            }
            None => self.outcome == Outcome::Ok(Some(write.call.value())),
        }
    }
}

pub(crate) struct Survey<'a> {
    target: &'a Target,
    /// One for each node that serves clients.
    locations: Vec<ClientLocation>,
    keys: SpareKeys,
    op_timeout: Duration,
    samples: Mutex<Vec<Sample>>,
    last_value: Mutex<i64>,
    is_after_election: bool,
}

impl<'a> Survey<'a> {
    pub fn new(
        target: &'a Target,
        locations: Vec<ClientLocation>,
        keys: SpareKeys,
        op_timeout: Duration,
    ) -> Survey<'a> {
        Survey {
            target,
            locations,
            keys,
            op_timeout: op_timeout.max(CALL_TIMEOUT_MIN),
            samples: Mutex::default(),
            last_value: Mutex::new(FIRST_VALUE),
            is_after_election: false,
        }
    }

    pub async fn take(mut self) -> Samples {
        let (nodes, deadline) = (
            self.locations.len(),
            Instant::now() + self.target.recovery_deadline,
        );
        let mut rounds = 0;
        while !self.is_after_election {
            if Instant::now() >= deadline || rounds > 0 && self.is_hopeless() {
                return Samples {
                    samples: self.samples.into_inner(),
                    ..Samples::default()
                };
            }
            self.write_each(0, 1).await;
            sleep(ELECTION_POLL).await;
            self.read_each(0..nodes).await;
            self.is_after_election = self.is_any_shown_since(0);
            rounds += 1;
        }
        let (written, unwritten) = (
            nodes..nodes * (1 + KEYS_PER_NODE),
            nodes * (1 + KEYS_PER_NODE),
        );
        // The second pass overwrites the keys, which a store may acknowledge in other words.
        for pass in 0..2 {
            let (first, deadline) = (self.samples.lock().len(), Instant::now() + SHOWN_WITHIN);
            self.write_each(written.start, KEYS_PER_NODE).await;
            while !self.is_any_shown_since(first) && Instant::now() < deadline {
                sleep(SPREAD_PAUSE).await;
                self.read_each(written.clone()).await;
            }
            self.read_each(unwritten + pass..unwritten + pass + 1).await;
            self.read_each(written.clone()).await;
        }
        let samples = self.samples.lock().clone();
        let is_shown = |write: &&Sample| samples.iter().any(|read| read.shows(write));
        let (mut tries, mut empty) = (Vec::new(), None);
        if let Some(write) = samples.iter().rfind(is_shown) {
            let leader = &self.locations[write.node.0];
            empty = self.try_empty_value(leader, unwritten + 2).await;
            tries = self.try_other_updates(leader, unwritten + 3).await;
        }
        Samples {
            samples,
            tries,
            empty,
        }
    }

    /// Shows whether the store keeps the quotes that stand for the empty value.
    async fn try_empty_value(&self, location: &ClientLocation, key: usize) -> Option<Sample> {
        let first = self.samples.lock().len();
        if self.keys != SpareKeys::Strings
            || !self.target.shared.rules.encoding.has_stand_in
            || !self
                .write_until_shown(location, key, self.next_value())
                .await
        {
            return None;
        }
        let (old, deadline) = (
            self.samples.lock()[first].clone(),
            Instant::now() + SHOWN_WITHIN,
        );
        let last = || self.samples.lock().last().cloned();
        let write = self.keys.write(key, Payload::EMPTY.0);
        self.make(location, vec![write]).await;
        let is_written = last()?.outcome == Outcome::Ok(None);
        while is_written && Instant::now() < deadline {
            self.make(location, vec![self.keys.read(key)]).await;
            if !last()?.shows(&old) {
                return last();
            }
            sleep(ELECTION_POLL).await;
        }
        None
    }

    /// Uses keys from `key` on. Returns nothing unless the node takes writes throughout.
    async fn try_other_updates(&self, location: &ClientLocation, key: usize) -> Vec<Try> {
        let values = [(); 3].map(|()| self.next_value());
        let mut updates = self.keys.other_updates(key, values);
        let description = &self.target.description;
        updates.retain(|(call, _)| description.client.has_ops() && description.supports(call));
        if updates.is_empty() || !self.write_until_shown(location, key, values[1]).await {
            return Vec::new();
        }
        let mut tries = Vec::new();
        for (call, must_fail) in updates {
            let first = self.samples.lock().len();
            self.make(location, vec![call]).await;
            let sample = self.samples.lock()[first].clone();
            let effect = if must_fail {
                Effect::Impossible
            } else if self.until_shown(location, &sample).await {
                Effect::Shown
            } else {
                Effect::Missing
            };
            tries.push(Try { sample, effect });
        }
        if !self
            .write_until_shown(location, key + 3, self.next_value())
            .await
        {
            return Vec::new();
        }
        tries
    }

    async fn write_until_shown(&self, location: &ClientLocation, key: usize, value: i64) -> bool {
        let first = self.samples.lock().len();
        self.make(location, vec![self.keys.write(key, value)]).await;
        let write = self.samples.lock()[first].clone();
        self.until_shown(location, &write).await
    }

    /// Reads the update's key until that shows its value, or after a delete none of its values.
    async fn until_shown(&self, location: &ClientLocation, update: &Sample) -> bool {
        let deadline = Instant::now() + SHOWN_WITHIN;
        let is_shown = || {
            let samples = self.samples.lock();
            let read = &samples[samples.len() - 1];
            if update.call.f() == "delete" {
                let mut writes = samples.iter().filter(|write| write.call.f() != "delete");
                return !writes.any(|write| read.shows(write));
            }
            read.shows(update)
        };
        loop {
            self.make(location, update.call.reads_back()).await;
            if is_shown() || Instant::now() >= deadline {
                return is_shown();
            }
            sleep(ELECTION_POLL).await;
        }
    }

    /// Whether the client itself cannot write, so that no wait can help.
    fn is_hopeless(&self) -> bool {
        let samples = self.samples.lock();
        let mut writes = samples.iter().filter(|sample| !sample.call.is_read());
        writes.all(|write| {
            matches!(
                write.outcome,
                Outcome::ClientBroken(_)
                    | Outcome::ClientEnded(_)
                    | Outcome::Fail(Failure::Unsupported(_))
            )
        })
    }

    fn is_any_shown_since(&self, first: usize) -> bool {
        let samples = &self.samples.lock()[first..];
        let is_shown = |write| samples.iter().rev().any(|read| read.shows(write));
        samples.iter().any(is_shown)
    }

    /// Gives each node so many keys of its own.
    async fn write_each(&self, first_key: usize, count: usize) {
        let writes = |node: NodeId| {
            let first = first_key + node.0 * count;
            let write = |key| self.keys.write(key, self.next_value());
            (first..first + count).map(write).collect()
        };
        self.on_each_node(writes).await;
    }

    async fn read_each(&self, keys: std::ops::Range<usize>) {
        let reads = |_| keys.clone().map(|key| self.keys.read(key)).collect();
        self.on_each_node(reads).await;
    }

    /// A number decides how long its text is. A short one suits an error message.
    fn next_value(&self) -> i64 {
        let last = &mut *self.last_value.lock();
        *last += 1;
        while self.keys == SpareKeys::Strings && !(12..40).contains(&Payload(*last).text().len()) {
            *last += 1;
        }
        *last
    }

    async fn on_each_node(&self, calls: impl Fn(NodeId) -> Vec<Call>) {
        let locations = self.locations.iter();
        join_all(locations.map(|location| self.make(location, calls(location.node)))).await;
    }

    /// Gives up on a node that does not answer, because each further call would take as long.
    async fn make(&self, location: &ClientLocation, calls: Vec<Call>) {
        let mut client = match self.target.node_client(location.clone()) {
            Ok(client) => client,
            Err(problem) => {
                let broken = Outcome::ClientBroken(problem);
                return self.keep(location.node, calls[0].clone(), broken, None);
            }
        };
        for call in calls {
            let Ok(outcome) = timeout(self.op_timeout, client.call(&call)).await else {
                let late = Outcome::Info(format!("no answer within {:?}", self.op_timeout));
                return self.keep(location.node, call, late, None);
            };
            let response = response_of(&mut *client, &outcome);
            self.keep(location.node, call, outcome, response);
        }
    }

    fn keep(&self, node: NodeId, call: Call, outcome: Outcome, response: Option<Response>) {
        self.samples.lock().push(Sample {
            node,
            call,
            outcome,
            response,
            is_after_election: self.is_after_election,
        });
    }
}
