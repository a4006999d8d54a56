//! Carries out a plan that arrives [step by step](crate::plan::steps).

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use faultbench_workloads::Call;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::RunContext;
use super::faults::{self, Earlier, FaultRecord, Timing, Until};
use super::needed_calls::NeededCalls;
use super::queue::{DueCalls, Tally};
use super::worker::Worker;
use crate::faults::membership;
use crate::faults::past::Past;
use crate::plan::PlannedOp;
use crate::plan::origin::{AssignedClient, swapped};
use crate::plan::schedule::PlannedFault;
use crate::plan::steps::{End, Step};
use crate::topology::node::NodeId;

/// The source of a plan's steps.
pub trait Feed: Send {
    /// Resolves when the next step is due, and never after the last. The load begins with the
    /// first call of this method.
    fn next(&mut self) -> BoxFuture<'_, Step>;
}

/// The tasks of a load in which nothing more begins.
pub(super) struct Begun {
    pub workers: JoinSet<Worker>,
    pub faults: JoinSet<Vec<FaultRecord>>,
    /// The number of calls in the plan.
    pub planned: usize,
    pub end: End,
    pub needed: NeededCalls,
}

struct Load {
    context: Arc<RunContext>,
    tally: Arc<Tally>,
    /// The leader when the load began, and the node that the plan takes for it.
    leader: Option<NodeId>,
    planned_leader: Option<NodeId>,
    clients: usize,
    lanes: BTreeMap<Option<AssignedClient>, mpsc::UnboundedSender<Call>>,
    /// The number of calls without a client of their own.
    shared: usize,
    end: Arc<OnceLock<(Instant, NeededCalls)>>,
    past: Arc<Mutex<Past>>,
    /// One for each fault that was due.
    timings: Vec<Arc<Timing>>,
    begun: Begun,
}

/// Follows the feed for as long as the task lives. Sends what has begun once the load ends.
pub(super) async fn follow(
    mut feed: Box<dyn Feed>,
    (context, tally): (Arc<RunContext>, Arc<Tally>),
    leader: Option<NodeId>,
    ended: oneshot::Sender<Begun>,
) {
    let stop = context.stop.clone();
    let mut load = Load {
        context,
        tally,
        leader,
        planned_leader: None,
        clients: 0,
        lanes: BTreeMap::new(),
        shared: 0,
        end: Arc::default(),
        past: Arc::default(),
        timings: Vec::new(),
        begun: Begun {
            workers: JoinSet::new(),
            faults: JoinSet::new(),
            planned: 0,
            end: End::default(),
            needed: NeededCalls::None,
        },
    };
    loop {
        let step = tokio::select! {
            biased;
            () = stop.requested() => Step::End(End::default()),
            step = feed.next() => step,
        };
        match step {
            Step::Begin { clients, leader } => load.begin(clients, leader),
            Step::Call(op) => load.call(op),
            Step::Inject(planned) => load.inject(&planned),
            Step::Heal(n) => heal(&load.timings, n),
            Step::Reseed(_) => {}
            Step::End(end) => break load.end(end),
        }
    }
    drop(load.lanes);
    let _ = ended.send(load.begun);
    while !stop.is_requested() {
        if let Step::Heal(n) = feed.next().await {
            heal(&load.timings, n);
        }
    }
}

fn heal(timings: &[Arc<Timing>], n: usize) {
    if let Some(timing) = timings.get(n) {
        timing.plan_end(Instant::now());
    }
}

impl Load {
    fn begin(&mut self, clients: usize, planned_leader: Option<NodeId>) {
        // A spare node has already left the cluster, so it cannot trade places.
        let spares = membership::spares(self.context.plan.faults.iter().map(|it| &it.fault));
        self.planned_leader = planned_leader.filter(|leader| !spares.contains(leader));
        self.clients = clients;
    }

    fn end(&mut self, end: End) {
        let needed = NeededCalls::of(&self.context.plan.setting, end, self.shared, self.clients);
        (self.begun.end, self.begun.needed) = (end, needed);
        if !end.makes_late_calls {
            self.end.get_or_init(|| (Instant::now(), needed));
        }
    }

    fn actual(&self, node: NodeId) -> NodeId {
        let leaders = self.leader.zip(self.planned_leader);
        leaders.map_or(node, |leaders| swapped(leaders, node))
    }

    fn call(&mut self, op: PlannedOp) {
        if !self.lanes.contains_key(&op.by) {
            self.open_lane(op.by);
        }
        self.begun.planned += 1;
        self.shared += usize::from(op.by.is_none());
        // The lane's workers have gone if the history cannot be written.
        let _ = self.lanes[&op.by].send(op.call);
    }

    fn open_lane(&mut self, by: Option<AssignedClient>) {
        let (sender, receiver) = mpsc::unbounded_channel();
        let lane = Arc::new(DueCalls {
            calls: receiver.into(),
            is_assigned: by.is_some(),
            end: Arc::clone(&self.end),
        });
        let servers = self.context.topology.servers();
        let nodes = match by {
            Some(by) => vec![self.actual(by.node)],
            None => servers.cycle().take(self.clients).collect(),
        };
        for node in nodes {
            let mut worker = Worker::new(node, &self.context);
            let (lane, tally) = (Arc::clone(&lane), Arc::clone(&self.tally));
            self.begun.workers.spawn(async move {
                worker.work_as_fed(&lane, &tally).await;
                worker
            });
        }
        self.lanes.insert(by, sender);
    }

    fn inject(&mut self, planned: &PlannedFault) {
        let planned = planned.renamed(&|node| Some(self.actual(node)));
        let planned = planned.expect("every node has a name");
        let earlier = Vec::from_iter(self.timings.iter().filter_map(|timing| {
            Some(Earlier {
                pause: timing.since_planned_end()?,
                timing: Arc::clone(timing),
            })
        }));
        let (timing, due) = (Arc::<Timing>::default(), Instant::now());
        self.timings.push(Arc::clone(&timing));
        let (context, past) = (Arc::clone(&self.context), Arc::clone(&self.past));
        self.begun.faults.spawn(async move {
            if !timing.until_start(due, &earlier, &context.stop).await {
                return Vec::new();
            }
            let until = Until::Planned(timing);
            Vec::from_iter(faults::run_fault(&context, &planned, until, &past).await)
        });
    }
}
