//! Keeps one watch open in the background, and holds its events until a call collects them.
//!
//! Events are kept exactly as they arrive. After a disconnect, the watch resumes after its highest
//! revision. If that has been compacted, it goes on from the compaction revision as a new stream,
//! because the store no longer owes the events in between.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use faultbench_checkers::Value;
use faultbench_workloads::watch::part;
use http_body_util::BodyExt;
use serde_json::{Value as Json, json};
use tokio::sync::watch::Sender;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout_at};

use super::gateway::{self, Gateway, number};
use crate::targets::ANSWER_BYTES_MAX;
use crate::targets::location::ClientLocation;
use crate::targets::outcomes::stored;

const RECONNECT_PAUSE: Duration = Duration::from_millis(50);
/// A feed stops reading while this many events wait for a call.
const WAITING_EVENTS_MAX: usize = 200_000;

/// Hands out the names of a run's streams.
#[derive(Clone, Default)]
pub struct StreamNames(Arc<AtomicI64>);

impl StreamNames {
    fn next(&self) -> i64 {
        self.0.fetch_add(1, Ordering::Relaxed)
    }
}

/// When a short-lived feed ends: at a time, or after a number of events.
#[derive(Debug, Clone, Copy)]
pub struct End {
    pub at: Instant,
    pub events: usize,
}

/// A watch of one key through one node. Dropping it ends the watch.
pub struct Feed {
    reader: Reader,
    task: JoinHandle<()>,
}

#[derive(Clone)]
struct Reader {
    location: ClientLocation,
    key: String,
    end: Option<End>,
    received: Sender<Received>,
}

struct Received {
    names: StreamNames,
    stream: i64,
    from: i64,
    /// The revision at which the watch would resume.
    next: i64,
    /// How many of the stream's events came before `events`.
    offset: usize,
    events: Vec<Value>,
    /// The parts that are ready for a call.
    parts: Vec<Value>,
    /// Since when a call has known of an event that is due, without any response arriving.
    silent_since: Option<Instant>,
}

impl Feed {
    pub fn start(
        location: &ClientLocation,
        key: String,
        from: i64,
        end: Option<End>,
        names: &StreamNames,
    ) -> Feed {
        let reader = Reader {
            location: location.clone(),
            key,
            end,
            received: Sender::new(Received::new(from, names)),
        };
        let task = tokio::spawn(reader.clone().run());
        Feed { reader, task }
    }

    /// Resolves when the events up to `revision` have arrived, or are no longer owed.
    pub fn until_past(&self, revision: i64) -> impl Future<Output = ()> + use<> {
        let mut received = self.reader.received.subscribe();
        async move { drop(received.wait_for(|it| it.next > revision).await) }
    }

    /// Notes that an event is overdue, and reconnects if nothing has arrived for `patience`. A
    /// connection can die without a trace, as when its host restarts.
    pub fn hurry(&mut self, patience: Duration) {
        let mut is_dead = false;
        self.reader.received.send_modify(|received| {
            is_dead = received
                .silent_since
                .get_or_insert_with(Instant::now)
                .elapsed()
                >= patience;
            received.silent_since.take_if(|_| is_dead);
        });
        if is_dead {
            // The old task may be in the middle of a response, so it keeps the old state.
            self.task.abort();
            let mut state = None;
            self.reader.received.send_modify(|old| {
                let unused = Received::new(old.next, &old.names);
                state = Some(std::mem::replace(old, unused));
            });
            if let Some(state) = state {
                self.reader.received = Sender::new(state);
                self.task = tokio::spawn(self.reader.clone().run());
            }
        }
    }

    /// Whether a short-lived feed has had its time.
    pub fn is_over(&self) -> bool {
        self.reader.end.is_some_and(|end| end.at <= Instant::now())
    }

    /// Takes the parts that have arrived since the last call.
    pub fn collect(&self) -> Vec<Value> {
        let mut parts = Vec::new();
        self.reader.received.send_modify(|received| {
            received.close_part();
            parts = std::mem::take(&mut received.parts);
        });
        parts
    }
}

impl Drop for Feed {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Reader {
    async fn run(self) {
        let watch = async {
            while !self.has_enough() {
                if let Err(why) = self.read().await {
                    tracing::trace!("the watch through {} ended: {why}", self.location.node);
                    sleep(RECONNECT_PAUSE).await;
                }
            }
        };
        match self.end {
            Some(end) => drop(timeout_at(end.at, watch).await),
            None => watch.await,
        }
    }

    fn has_enough(&self) -> bool {
        let received = self.received.borrow();
        let count = received.offset + received.events.len();
        self.end.is_some_and(|end| count >= end.events)
    }

    /// Reads from one connection, until it breaks or the watch has to start anew.
    async fn read(&self) -> Result<(), String> {
        let mut gateway = Gateway::new(self.location.clone(), self.location.server());
        if self.location.access.login.is_some() {
            // A stream cannot log in by itself.
            let read = gateway::get(&self.key, true);
            let read = gateway.ask("/v3/kv/range", &read).await;
            read.map_err(gateway::GatewayError::reason)?;
        }
        let start = self.received.borrow().next;
        let watch = json!({ "key": gateway::bytes(&self.key), "start_revision": start });
        let request = json!({ "create_request": watch });
        let body = gateway.stream("/v3/watch", &request).await;
        let mut body = body.map_err(|error| error.to_string())?;
        let mut line = Vec::new();
        while line.len() <= ANSWER_BYTES_MAX {
            while self.received.borrow().events.len() >= WAITING_EVENTS_MAX {
                sleep(RECONNECT_PAUSE).await;
            }
            let frame = body.frame().await.ok_or("the node closed it")?;
            let data = frame.map_err(|error| error.to_string())?.into_data();
            for piece in data
                .unwrap_or_default()
                .split_inclusive(|byte| *byte == b'\n')
            {
                line.extend(piece);
                if line.ends_with(b"\n") && !self.take(&std::mem::take(&mut line))? {
                    return Ok(());
                }
            }
        }
        Err(format!("a response has more than {ANSWER_BYTES_MAX} bytes"))
    }

    /// Takes one response. Returns whether to read on.
    fn take(&self, line: &[u8]) -> Result<bool, String> {
        let line: Json = serde_json::from_slice(line)
            .map_err(|error| format!("the node sent invalid JSON: {error}"))?;
        let response = &line["result"];
        let mut has_skipped = false;
        self.received
            .send_modify(|received| has_skipped = received.take(response));
        if !has_skipped && (response.is_null() || response["canceled"] == true) {
            return Err(line.to_string());
        }
        Ok(!has_skipped && !self.has_enough())
    }
}

impl Received {
    fn new(from: i64, names: &StreamNames) -> Received {
        Received {
            names: names.clone(),
            stream: names.next(),
            from,
            next: from,
            offset: 0,
            events: Vec::new(),
            parts: Vec::new(),
            silent_since: None,
        }
    }

    /// Takes a response. Returns whether the watch has to skip to a compaction revision.
    fn take(&mut self, response: &Json) -> bool {
        self.silent_since = None;
        for event in response["events"].as_array().into_iter().flatten() {
            let revision = number(&event["kv"]["mod_revision"]).unwrap_or(0);
            let value = match event["type"] == "DELETE" {
                true => Value::Nil,
                false => stored(&gateway::text(&event["kv"]["value"]).unwrap_or_default()),
            };
            self.next = self.next.max(revision.saturating_add(1));
            self.events.push(Value::List(vec![revision.into(), value]));
        }
        let compacted = number(&response["compact_revision"]).unwrap_or(0);
        let skips = compacted > self.next;
        if skips {
            self.close_part();
            *self = Received {
                parts: std::mem::take(&mut self.parts),
                ..Received::new(compacted, &self.names)
            };
        }
        skips
    }

    fn close_part(&mut self) {
        let (events, offset) = (std::mem::take(&mut self.events), self.offset);
        if !events.is_empty() {
            self.offset += events.len();
            self.parts
                .push(part(self.stream, self.from, offset, events));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::targets::mock_server::{Answer, http, location};

    /// Sends these responses to a watch from `start`. A watch from elsewhere gets a wrong event.
    fn watch_from(start: i64, responses: &[Json]) -> Vec<Answer> {
        let line = |response| format!("{}\n", json!({ "result": response }));
        let right = http("200 OK", &String::from_iter(responses.iter().map(line)));
        let wrong = http("200 OK", &format!("{}\n", json!({ "result": puts(&[99]) })));
        let asked = format!("\"start_revision\":{start}");
        let answer = move |request: &str| match request.contains(&asked) {
            true => right(request),
            false => wrong(request),
        };
        vec![Box::new(answer)]
    }

    fn puts(revisions: &[i64]) -> Json {
        let put = |at: &i64| json!({ "kv": { "mod_revision": at.to_string(), "value": "Nw==" } });
        json!({ "events": Vec::from_iter(revisions.iter().map(put)) })
    }

    async fn parts_through(last: i64, connections: Vec<Vec<Answer>>) -> String {
        let location = location(connections).await;
        let feed = Feed::start(&location, "k".into(), 2, None, &StreamNames::default());
        feed.until_past(last).await;
        Value::List(feed.collect()).to_string()
    }

    #[tokio::test]
    async fn repeats_are_kept_and_a_broken_watch_resumes_after_its_highest_revision() {
        let delete = json!({ "events": [{ "type": "DELETE", "kv": { "mod_revision": "4" } }] });
        let first = watch_from(2, &[json!({ "created": true }), puts(&[2, 3]), puts(&[2])]);
        let parts = parts_through(4, vec![first, watch_from(4, &[delete])]).await;
        let expected = "[{:stream 0, :from 2, :offset 0, :events [[2 7] [3 7] [2 7] [4 nil]]}]";
        assert_eq!(parts, expected);
    }

    #[tokio::test]
    async fn a_compacted_watch_goes_on_as_a_new_stream() {
        let compacted = json!({ "canceled": true, "compact_revision": "8" });
        let first = watch_from(2, &[puts(&[2]), compacted]);
        let parts = parts_through(9, vec![first, watch_from(8, &[puts(&[9])])]).await;
        let expected = "[{:stream 0, :from 2, :offset 0, :events [[2 7]]} \
                        {:stream 1, :from 8, :offset 0, :events [[9 7]]}]";
        assert_eq!(parts, expected);
    }
}
