//! Calls a library through its driver: a program that is the node, and that speaks the protocol of
//! client programs on its standard streams. The clients of a node share it, and take turns.

mod sent;

use std::path::Path;
use std::sync::Arc;

use faultbench_workloads::storage::StorageCall;
use faultbench_workloads::{Call, CustomCall, Failure, Outcome};
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use serde_json::Value as Json;

use super::description::{Description, STOP};
use super::encoding::Encoding;
use super::location::Pipes;
use super::outcomes::unavailable;
use super::stdio::Running;
use crate::runner::client::Client;
use crate::topology::Topology;
pub(crate) use sent::Sent;

#[derive(Clone, Default)]
pub struct Library {
    /// The target file says that the driver has no `stop`.
    lacks_stop: bool,
    turn: Arc<tokio::sync::Mutex<Turn>>,
    /// The process that has started since the last request.
    started: Arc<Mutex<Option<Process>>>,
    /// One for each process so far.
    sent: Arc<Mutex<Vec<Arc<Mutex<Sent>>>>>,
}

#[derive(Default)]
struct Turn {
    process: Option<Process>,
    /// The last call has succeeded, so a restart has left no trace in the history yet.
    has_served: bool,
    is_restarted: bool,
}

struct Process {
    running: Running,
    encoding: Encoding,
    data: Json,
    requests: u64,
    sent: Arc<Mutex<Sent>>,
    is_open: bool,
    lacks_stop: bool,
}

enum Request {
    Open,
    Close,
    Call(Call),
}

const ERRORS_PER_CLOSE: u64 = 2;
const START: &str = "start";
pub(crate) const NOT_OPENED: &str = "the engine did not open";
const DOWN: &str = "the driver is not running";

/// One for each node that is a driver.
pub(super) fn all(target: &Description, topology: &Topology) -> Vec<Library> {
    let drivers = topology.servers().filter(|_| target.is_library());
    let lacks_stop = !target.supports(&StorageCall::Reopen.into());
    drivers
        .map(|_| Library {
            lacks_stop,
            ..Library::default()
        })
        .collect()
}

impl Library {
    /// Sends further requests to a new process, which keeps its files in `data`.
    pub fn attach(&self, pipes: Pipes, data: &Path) {
        let sent = Arc::default();
        self.sent.lock().push(Arc::clone(&sent));
        *self.started.lock() = Some(Process {
            sent,
            running: Running::on(pipes),
            encoding: Encoding::default(),
            data: data.to_string_lossy().into(),
            requests: 0,
            is_open: false,
            lacks_stop: self.lacks_stop,
        });
    }

    /// The number of processes so far.
    pub(crate) fn starts(&self) -> usize {
        self.sent.lock().len()
    }

    /// What each process has got since the last call of this.
    pub(crate) fn take_sent(&self) -> Vec<Sent> {
        let all = self.sent.lock();
        all.iter()
            .map(|it| std::mem::take(&mut *it.lock()))
            .collect()
    }

    /// Any call does this first.
    pub async fn open(&self) -> Outcome {
        self.request(Request::Open).await
    }

    pub async fn close(&self) -> Outcome {
        self.request(Request::Close).await
    }

    /// Whether the driver has closed its output.
    pub fn has_ended(&self) -> bool {
        self.turn.try_lock().is_ok_and(|it| it.process.is_none())
    }

    /// A task makes the request, so that a caller who gives up leaves no half of a line behind.
    async fn request(&self, request: Request) -> Outcome {
        let mut turn = Arc::clone(&self.turn).lock_owned().await;
        if let Some(process) = self.started.lock().take() {
            turn.process = Some(process);
            turn.is_restarted = true;
        }
        let task = tokio::spawn(async move { turn.request(request).await });
        task.await
            .unwrap_or_else(|error| Outcome::Info(error.to_string()))
    }
}

impl Client for Library {
    fn call<'a>(&'a mut self, call: &'a Call) -> BoxFuture<'a, Outcome> {
        Box::pin(self.request(Request::Call(call.clone())))
    }
}

impl Turn {
    async fn request(&mut self, request: Request) -> Outcome {
        let is_call = matches!(request, Request::Call(_));
        // A checker learns of a crash from a call that fails.
        let must_fail = is_call && std::mem::take(&mut self.is_restarted) && self.has_served;
        let outcome = match (&mut self.process, request) {
            (None, _) => unavailable(DOWN),
            _ if must_fail => unavailable("the driver was restarted"),
            (Some(process), Request::Open) => process.open().await,
            (Some(process), Request::Close) => process.close().await,
            (Some(process), Request::Call(call)) => process.call(&call).await,
        };
        if is_call {
            self.has_served = matches!(outcome, Outcome::Ok(_));
        }
        if matches!(outcome, Outcome::ClientEnded(_)) {
            self.process = None;
            return Outcome::Info("the driver ended without an answer".to_owned());
        }
        outcome
    }
}

impl Process {
    async fn ask(&mut self, call: &Call) -> Outcome {
        self.requests += 1;
        self.sent.lock().push(call);
        self.running
            .ask(self.requests, call, &self.encoding)
            .await
            .0
    }

    async fn tell(&mut self, f: &'static str, value: Json) -> Outcome {
        match self
            .ask(
                &CustomCall {
                    f,
                    key: None,
                    value,
                }
                .into(),
            )
            .await
        {
            Outcome::Ok(_) => Outcome::Ok(None),
            other => other,
        }
    }

    async fn open(&mut self) -> Outcome {
        if !self.is_open {
            match self.tell(START, self.data.clone()).await {
                // A driver may open its engine by itself.
                Outcome::Ok(_) | Outcome::Fail(Failure::Unsupported(_)) => self.is_open = true,
                Outcome::Info(why)
                | Outcome::Fail(Failure::Declined(why) | Failure::Unavailable(why)) => {
                    return unavailable(format!("{NOT_OPENED}: {why}"));
                }
                other => return other,
            }
        }
        Outcome::Ok(None)
    }

    /// After an error, the engine counts as closed, as a file does.
    async fn close(&mut self) -> Outcome {
        if self.lacks_stop {
            return Outcome::Fail(Failure::Unsupported(format!("the driver has no `{STOP}`")));
        }
        let outcome = self.tell(STOP, Json::Null).await;
        self.is_open &= matches!(outcome, Outcome::Fail(Failure::Unsupported(_)));
        outcome
    }

    async fn call(&mut self, call: &Call) -> Outcome {
        match self.open().await {
            Outcome::Ok(_) if *call == StorageCall::Reopen.into() => match self.close().await {
                Outcome::Ok(_) => self.open().await,
                other => other,
            },
            Outcome::Ok(_) => {
                let outcome = self.ask(call).await;
                // After an error, some applications go on, and others close the engine.
                if matches!(outcome, Outcome::Info(_))
                    && self.requests.is_multiple_of(ERRORS_PER_CLOSE)
                {
                    self.close().await;
                }
                outcome
            }
            other => other,
        }
    }
}
