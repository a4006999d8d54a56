//! The recorder: writes the history as it happens.
//!
//! Events are numbered and timestamped under one lock, so line order matches time order. Whole
//! lines are written every [`FLUSH_EVERY`]. Written lines survive a SIGKILL of the controller, but
//! not a power failure of the host. If the controller dies, buffered lines are lost. The loss is
//! harmless: the nodes die too, so no later operation can observe an unrecorded operation.

use std::fs::File;
use std::io::{self, Write};
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::thread::JoinHandle;
use std::time::Duration;

use faultbench_checkers::formats::json_lines;
use faultbench_checkers::history::events::HARNESS;
use faultbench_checkers::history::json;
use faultbench_checkers::{Op, OpType, Process, Value};
use faultbench_workloads::{Call, Failure, Outcome};
use parking_lot::{Condvar, Mutex, MutexGuard};
use tokio::time::Instant;

use super::written::Written;
use crate::topology::Topology;
use crate::topology::node::NodeId;

/// How long a recorded line may wait in the controller's memory.
const FLUSH_EVERY: Duration = Duration::from_millis(5);

pub struct Recorder {
    shared: Arc<Shared>,
    start: Instant,
    topology: OnceLock<Topology>,
    /// `None` for an in-memory history.
    writer: Mutex<Option<JoinHandle<()>>>,
}

struct Shared {
    pending: Mutex<PendingLines>,
    closed: Condvar,
}

#[derive(Default)]
struct PendingLines {
    bytes: Vec<u8>,
    next_index: u64,
    are_calls_final: bool,
    written: Written,
    closing: bool,
    failure: Option<io::Error>,
}

struct Appended {
    index: u64,
    time_ns: i64,
    lags: bool,
}

/// Records events of the harness from any thread, also while the cluster starts.
pub struct EventWriter {
    shared: Arc<Shared>,
    start: Instant,
}

impl EventWriter {
    pub fn write(&self, f: &str, value: &serde_json::Value) {
        let value = json::value(value).unwrap_or_default();
        let op = event(Process::Named(HARNESS.into()), f, value);
        self.shared.append(op, self.start);
    }
}

pub(crate) fn invocation(process: i64, call: &Call) -> Op {
    client_op(process, call, OpType::Invoke, call.value(), None)
}

/// An unsuccessful completion repeats the call's arguments.
pub(crate) fn completion(process: i64, call: &Call, outcome: Outcome) -> Op {
    let (kind, value, error) = match outcome {
        Outcome::Ok(returned) => (OpType::Ok, call.ok_value(returned), None),
        Outcome::Fail(failure) => (OpType::Fail, call.value(), Some(failed(failure))),
        Outcome::Info(reason)
        | Outcome::Malformed(reason)
        | Outcome::ClientEnded(reason)
        | Outcome::ClientBroken(reason) => (
            OpType::Info,
            call.value(),
            Some(error_value("indefinite", &reason)),
        ),
    };
    client_op(process, call, kind, value, error)
}

fn client_op(process: i64, call: &Call, kind: OpType, value: Value, error: Option<Value>) -> Op {
    Op {
        kind,
        process: Process::Client(process),
        f: call.f().into(),
        value,
        key: call.key(),
        error,
        ..Op::default()
    }
}

pub(crate) fn event(process: Process, f: &str, value: Value) -> Op {
    Op {
        kind: OpType::Info,
        process,
        f: f.to_owned().into(),
        value,
        ..Op::default()
    }
}

/// The process that makes a call, and the node it calls.
#[derive(Debug, Clone, Copy)]
pub struct Caller {
    pub process: i64,
    pub node: NodeId,
}

impl Recorder {
    /// Creates the history file. Event times are measured from this moment.
    pub fn create(path: &Path) -> io::Result<Recorder> {
        Recorder::flushing_every(FLUSH_EVERY, path)
    }

    /// Like [`Recorder::create`], with another limit on how long a line may wait in memory.
    pub fn flushing_every(interval: Duration, path: &Path) -> io::Result<Recorder> {
        let file = File::create_new(path)?;
        let shared = Arc::new(Shared {
            pending: Mutex::default(),
            closed: Condvar::new(),
        });
        let for_writer = Arc::clone(&shared);
        let writer = std::thread::Builder::new()
            .name("recorder".into())
            .spawn(move || for_writer.write_until_closed(file, interval))?;
        Ok(Recorder {
            shared,
            start: Instant::now(),
            topology: OnceLock::new(),
            writer: Mutex::new(Some(writer)),
        })
    }

    /// Keeps the history in memory for [`Recorder::take`]. Uses simulated time in a simulation.
    pub fn in_memory() -> Recorder {
        Recorder {
            shared: Arc::new(Shared {
                pending: Mutex::default(),
                closed: Condvar::new(),
            }),
            start: Instant::now(),
            topology: OnceLock::new(),
            writer: Mutex::new(None),
        }
    }

    /// Like [`Recorder::in_memory`], for the events that follow so many others, from this time on.
    pub(crate) fn going_on(events: u64, time: Duration) -> Recorder {
        let mut recorder = Recorder::in_memory();
        recorder.shared.lock().next_index = events;
        recorder.start = recorder.start.checked_sub(time).unwrap_or(recorder.start);
        recorder
    }

    /// The moment from which event times are measured.
    pub fn zero(&self) -> Instant {
        self.start
    }

    /// Makes the history use this cluster's names for nodes. Must come before the first call.
    pub fn name_nodes(&self, topology: Topology) {
        self.topology.get_or_init(|| topology);
    }

    /// Takes the unwritten lines. For an in-memory recorder, that is the whole history.
    pub fn take(&self) -> Vec<u8> {
        std::mem::take(&mut self.shared.lock().bytes)
    }

    /// Records an invocation. Returns its time, in nanoseconds since the start.
    pub fn invoke(&self, caller: Caller, call: &Call) -> i64 {
        self.invoke_numbered(caller, call).1
    }

    /// Records an invocation. Returns its index and its time.
    pub(super) fn invoke_numbered(&self, caller: Caller, call: &Call) -> (u64, i64) {
        let appended = self.append_at(caller.node, invocation(caller.process, call));
        (appended.index, appended.time_ns)
    }

    /// Records a completion. An unsuccessful completion repeats the call's arguments. Returns true
    /// if it is a read that [lags](Written::take).
    pub fn complete(&self, caller: Caller, call: &Call, outcome: Outcome) -> bool {
        let op = completion(caller.process, call, outcome);
        self.append_at(caller.node, op).lags
    }

    /// Records a nemesis or harness event; see [`faultbench_checkers::history::events`]. Returns
    /// its time, in nanoseconds since the start.
    pub fn event(&self, process: Process, f: &str, value: Value) -> i64 {
        self.append(event(process, f, value)).time_ns
    }

    pub fn events(&self) -> EventWriter {
        EventWriter {
            shared: Arc::clone(&self.shared),
            start: self.start,
        }
    }

    /// Sets whether the following calls are marked as final reads.
    pub fn mark_calls_final(&self, are_final: bool) {
        self.shared.lock().are_calls_final = are_final;
    }

    /// Gives access to what the history has written so far.
    pub(super) fn with_written<T>(&self, work: impl FnOnce(&mut Written) -> T) -> T {
        work(&mut self.shared.lock().written)
    }

    fn append_at(&self, node: NodeId, mut op: Op) -> Appended {
        op.node = Some(
            self.topology
                .get_or_init(Topology::default)
                .name(node)
                .into(),
        );
        self.append(op)
    }

    fn append(&self, op: Op) -> Appended {
        self.shared.append(op, self.start)
    }

    /// Flushes and closes the history, and returns the number of events. Fails if any write failed,
    /// in which case the history is incomplete.
    pub fn close(&self) -> io::Result<u64> {
        self.stop_writer();
        let mut lines = self.shared.lock();
        match lines.failure.take() {
            Some(error) => Err(error),
            None => Ok(lines.next_index),
        }
    }

    /// Whether a write has failed, which makes continuing the run pointless.
    pub fn has_failed(&self) -> bool {
        self.shared.lock().failure.is_some()
    }

    fn stop_writer(&self) {
        self.shared.lock().closing = true;
        self.shared.closed.notify_one();
        let writer = self.writer.lock().take();
        if let Some(writer) = writer {
            writer.join().expect("the recorder's writer does not panic");
        }
    }
}

impl Drop for Recorder {
    fn drop(&mut self) {
        self.stop_writer();
    }
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, PendingLines> {
        self.pending.lock()
    }

    fn append(&self, mut op: Op, start: Instant) -> Appended {
        let mut lines = self.lock();
        let time = start.elapsed().as_nanos() as i64;
        op.index = lines.next_index;
        op.time = Some(time);
        op.is_final = lines.are_calls_final && op.process.client().is_some();
        lines.next_index += 1;
        json_lines::write(&op, &mut lines.bytes);
        Appended {
            index: op.index,
            time_ns: time,
            lags: lines.written.take(&op),
        }
    }

    fn write_until_closed(&self, mut file: File, interval: Duration) {
        let mut batch = Vec::new();
        loop {
            let mut lines = self.lock();
            if !lines.closing {
                self.closed.wait_for(&mut lines, interval);
            }
            let closing = lines.closing;
            std::mem::swap(&mut lines.bytes, &mut batch);
            drop(lines);
            if let Err(error) = file.write_all(&batch) {
                self.lock().failure.get_or_insert(error);
                return;
            }
            batch.clear();
            if closing {
                return;
            }
        }
    }
}

fn failed(failure: Failure) -> Value {
    let kind = match failure {
        Failure::Declined(_) => "declined",
        Failure::Unavailable(_) => "unavailable",
        Failure::Unsupported(_) => "unsupported",
    };
    error_value(kind, failure.reason())
}

fn error_value(kind: &str, reason: &str) -> Value {
    Value::List(vec![Value::keyword(kind), Value::str(reason)])
}
