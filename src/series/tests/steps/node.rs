//! A correct store of one node in memory. It counts all that a run asks of it, so that a test can
//! disturb the run at any of these requests.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use faultbench_workloads::{Call, Failure, Outcome, ints};
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::backend::drive::{Deployment, Ending};
use crate::faults::disk_fault::DiskFault;
use crate::faults::link::Link;
use crate::faults::link::conditions::Conditions;
use crate::faults::link::counters::LinkCounters;
use crate::faults::link::impositions::Imposed;
use crate::faults::testbed::{
    CustomFaults, DiskReport, FaultStep, Files, Links, Moment, Pause, Processes, Restarts,
    StartMode, Testbed,
};
use crate::runner::checks::{CheckNodes, CheckRules};
use crate::runner::client::{Client, System};
use crate::runner::stop::Stopper;
use crate::text::shell::Output;
use crate::topology::Topology;
use crate::topology::node::NodeId;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Request {
    BringUp,
    Read,
    Update,
    Kill,
    Hook,
    Heal,
    Settle,
    Check,
    Maintain,
    Restart,
    Finish,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Disturbance {
    Interrupt,
    /// The backend drops the run, and gives no reason.
    Abandon,
    /// So many requests of this one's kind fail.
    Refuse(usize),
    RefuseUntilRestart,
    /// No request of this one's kind is answered any more.
    Hang,
}

#[derive(Clone)]
pub struct Node(Arc<Shared>);

struct Shared {
    /// With the index of the request at which it begins.
    disturbance: Option<(usize, Disturbance)>,
    user: Stopper,
    abandoned: Notify,
    requests: Mutex<Vec<Request>>,
    elements: Mutex<Vec<i64>>,
}

const HANGS: &str = "hangs";

fn unused<T>() -> Result<T, String> {
    Err("the node in memory lacks this".to_owned())
}

impl Node {
    pub fn new(disturbance: Option<(usize, Disturbance)>, user: Stopper) -> Node {
        Node(Arc::new(Shared {
            disturbance,
            user,
            abandoned: Notify::new(),
            requests: Mutex::default(),
            elements: Mutex::default(),
        }))
    }

    pub fn requests(&self) -> Vec<Request> {
        self.0.requests.lock().clone()
    }

    fn take(&self, request: Request) -> Result<(), String> {
        let mut all = self.0.requests.lock();
        all.push(request);
        let Some((at, disturbance)) = self
            .0
            .disturbance
            .filter(|(at, _)| all.get(*at) == Some(&request))
        else {
            return Ok(());
        };
        let count = |kind| all[at..].iter().filter(|it| **it == kind).count();
        match disturbance {
            Disturbance::Interrupt => self.0.user.request(),
            Disturbance::Abandon => self.0.abandoned.notify_one(),
            Disturbance::Hang => return Err(HANGS.to_owned()),
            Disturbance::Refuse(times) if count(request) > times => {}
            Disturbance::RefuseUntilRestart if count(Request::Restart) > 0 => {}
            Disturbance::Refuse(_) | Disturbance::RefuseUntilRestart => {
                return Err("was refused".to_owned());
            }
        }
        Ok(())
    }

    fn answer<T: Send + 'static>(
        &self,
        request: Request,
        value: T,
    ) -> BoxFuture<'_, Result<T, String>> {
        Box::pin(async move {
            let taken = self.take(request);
            if taken.as_ref().is_err_and(|why| why == HANGS) {
                std::future::pending::<()>().await;
            }
            tokio::time::sleep(Duration::from_millis(1)).await;
            taken.map(|()| value)
        })
    }
}

impl Client for Node {
    fn call<'a>(&'a mut self, call: &'a Call) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            let request = if call.is_read() { Request::Read } else { Request::Update };
            match (self.answer(request, ()).await, call) {
                (Err(why), _) => Outcome::Fail(Failure::Unavailable(why)),
                (Ok(()), Call::Add { element }) => {
                    self.0.elements.lock().push(*element);
                    Outcome::Ok(None)
                }
                (Ok(()), _) => Outcome::Ok(Some(ints(&self.0.elements.lock()))),
            }
        })
    }
}

impl Deployment for Node {
    fn until_ready(&self, _: Duration) -> BoxFuture<'_, Result<Duration, String>> {
        self.answer(Request::BringUp, Duration::ZERO)
    }

    fn supervise(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.0.abandoned.notified())
    }

    fn finish(&self) -> Ending {
        Ending {
            crashes: Vec::new(),
            noticed: Vec::new(),
            failure_output: Default::default(),
            damage: self.take(Request::Finish).err(),
            stop_command: None,
        }
    }
}

impl System for Node {
    fn connect(&self, _: NodeId) -> Box<dyn Client> {
        Box::new(self.clone())
    }

    fn maintenance(&self) -> Vec<&'static str> {
        vec!["compact"]
    }

    fn checks(&self) -> Vec<CheckRules> {
        vec![CheckRules {
            name: "intact".to_owned(),
            on: CheckNodes::Every,
            role: None,
            every: None,
            agree: false,
            may_have_peers: false,
            violated: vec![1],
            unknown: vec![2],
        }]
    }

    fn run_check<'a>(&'a self, _: &'a str, _: NodeId) -> BoxFuture<'a, Result<Output, String>> {
        self.answer(
            Request::Check,
            Output {
                status: 0,
                stdout: String::new(),
                stderr: String::new(),
            },
        )
    }

    fn settle(&self, _: Duration) -> BoxFuture<'_, Result<(), String>> {
        self.answer(Request::Settle, ())
    }
}

impl Testbed for Node {
    fn topology(&self) -> Topology {
        Topology::of(1)
    }

    fn clients_keep_to_their_node(&self) -> bool {
        false
    }

    fn recovery_deadline(&self) -> Duration {
        Duration::from_secs(1)
    }

    fn heal_all(&self) -> Result<(), String> {
        self.take(Request::Heal)
    }

    fn hooks<'a>(
        &'a self,
        _: Moment,
        _: &'a str,
        _: &'a [NodeId],
    ) -> BoxFuture<'a, Result<(), String>> {
        self.answer(Request::Hook, ())
    }

    fn restarts(&self) -> Result<&dyn Restarts, String> {
        Ok(self)
    }

    fn files(&self) -> Result<&dyn Files, String> {
        Ok(self)
    }

    fn custom_faults(&self) -> Result<&dyn CustomFaults, String> {
        Ok(self)
    }
}

impl Processes for Node {
    fn kill(&self, _: NodeId) -> Result<Option<String>, String> {
        self.take(Request::Kill).map(|()| Some("killed".to_owned()))
    }

    fn start(&self, _: NodeId) -> Result<(), String> {
        Ok(())
    }

    fn pause(&self, _: NodeId) -> Result<Option<Pause>, String> {
        unused()
    }

    fn is_paused(&self, _: NodeId, _: &Pause) -> bool {
        false
    }

    fn resume(&self, _: NodeId, _: &Pause) -> Result<bool, String> {
        unused()
    }
}

impl Restarts for Node {
    fn stop(&self, _: NodeId) -> Result<Option<String>, String> {
        Ok(None)
    }

    fn start_as(&self, _: NodeId, _: StartMode) -> Result<(), String> {
        unused()
    }

    fn until_serves(&self, _: NodeId) -> BoxFuture<'_, Result<(), String>> {
        self.answer(Request::Restart, ())
    }

    fn commands(&self, _: NodeId) -> Result<Vec<String>, String> {
        unused()
    }
}

impl CustomFaults for Node {
    fn run_fault_step<'a>(
        &'a self,
        _: &'a str,
        _: FaultStep,
        _: NodeId,
    ) -> BoxFuture<'a, Result<String, String>> {
        self.answer(Request::Maintain, String::new())
    }

    fn shows_its_end(&self, _: &str) -> bool {
        false
    }

    fn is_maintenance(&self, fault: &str) -> bool {
        self.maintenance().contains(&fault)
    }
}

impl Files for Node {
    fn data(&self, _: NodeId) -> Result<PathBuf, String> {
        unused()
    }

    fn trouble_disk(&self, _: NodeId, _: Option<DiskFault>) -> Result<u64, String> {
        unused()
    }

    fn note_damage(&self, _: NodeId) {}

    fn disk_report(&self, _: NodeId) -> DiskReport {
        DiskReport::default()
    }

    fn restart(&self, _: NodeId) -> bool {
        false
    }

    fn leave_out(&self, _: NodeId) {}
}

impl Links for Node {
    fn impose(&self, _: &[Link], _: &Conditions) -> Result<Imposed, String> {
        unused()
    }

    fn lift(&self, _: Imposed) {}

    fn is_cut(&self, _: Link) -> bool {
        false
    }

    fn counters(&self, _: Link) -> LinkCounters {
        LinkCounters::default()
    }
}
