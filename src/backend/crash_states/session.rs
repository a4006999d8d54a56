//! Starts the node on a crash state, and makes the calls after its recovery.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use faultbench_checkers::Op;
use faultbench_checkers::history::events::Phase;
use faultbench_workloads::{Call, Failure, Outcome, Workload};
use tokio::time::{sleep, timeout};

use super::story::Story;
use crate::backend::cluster::Cluster;
use crate::faults::testbed::{CustomFaults, FaultStep};
use crate::plan::Setting;
use crate::runner::client::{Client, System};
use crate::runner::ending::POLL_PAUSE;
use crate::runner::ending::maintenance::MAINTENANCE_PAUSE;
use crate::runner::sequel::Step;
use crate::runner::written::{Extent, Written};
use crate::targets::library::Library;
use crate::text::pattern;
use crate::topology::node::NodeId;

const RETRY_PAUSE: Duration = Duration::from_millis(20);

#[derive(Clone)]
pub enum Unserved {
    NotReady(String),
    Refused { f: &'static str, why: String },
    Malformed(String),
}

/// What a session does once its node has started.
pub struct Script {
    /// How much is read after each start.
    pub extent: Extent,
    /// The reads of a grammar.
    pub dumps: Option<Vec<Call>>,
    /// They follow the first reads.
    pub steps: Vec<Step>,
}

pub struct Session<'a> {
    cluster: &'a Cluster,
    client: Box<dyn Client>,
    story: Story,
    /// Has the fields that all calls share.
    like: Op,
    within: Duration,
    /// No call has followed the last restart. A library fails the first, to show it to the checker.
    is_restarted: bool,
    /// After each start, the store gets the recovery deadline to apply what it has recovered.
    is_patient: bool,
    /// It has seen the first `seen` events of the story.
    written: Written,
    seen: usize,
    /// The words of the refusals that a library has not taken back in an earlier session. To wait
    /// for each again would cost a deadline for every state that has the same damage.
    lasting: &'a mut BTreeSet<String>,
}

impl<'a> Session<'a> {
    pub fn new(
        cluster: &'a Cluster,
        setting: &Setting,
        story: &Story,
        is_patient: bool,
        lasting: &'a mut BTreeSet<String>,
    ) -> Session<'a> {
        Session {
            cluster,
            client: cluster.connect(NodeId(0)),
            story: story.resumed(),
            like: Op {
                node: Some(setting.topology().name(NodeId(0)).into()),
                ..Op::default()
            },
            within: setting.recovery_deadline(),
            is_restarted: false,
            is_patient,
            written: Written::of(is_patient.then_some(setting), story.ops()),
            seen: story.ops().count(),
            lasting,
        }
    }

    pub fn zero(&self) -> Instant {
        self.story.zero()
    }

    pub fn into_story(self) -> Story {
        self.story
    }

    /// Starts the node, and takes the steps. Returns the time at which the first updates were over.
    pub async fn serve(
        &mut self,
        workload: &dyn Workload,
        script: &Script,
    ) -> Result<Instant, Unserved> {
        self.story.enter(Phase::Recover);
        // This shows the crash to the checker of a buffered engine.
        let down = Outcome::Fail(Failure::Unavailable("the power is off".to_owned()));
        self.story
            .add(&workload.probe(), Instant::now(), down, &self.like);
        self.cluster
            .recover(&[NodeId(0)], self.within)
            .await
            .map_err(Unserved::NotReady)?;
        self.story.enter(Phase::FinalReads);
        self.read(workload, script).await?;
        let mut updated = Instant::now();
        for step in &script.steps {
            match step {
                Step::Call(call) => self.call(call).await?,
                Step::Updated => updated = Instant::now(),
                Step::Maintain(name) => self.maintain(name).await?,
                Step::Restart => {
                    self.restart().await?;
                    self.read(workload, script).await?;
                }
            }
        }
        Ok(updated)
    }

    /// Reads everything, after a start.
    async fn read(&mut self, workload: &dyn Workload, script: &Script) -> Result<(), Unserved> {
        self.has_lagged();
        let mut reads = (self.written).reads(workload, self.story.issued(), script.extent);
        if let Some(dumps) = &script.dumps {
            reads.clone_from(dumps);
        }
        if self.is_patient {
            self.converge(&reads).await?;
        }
        self.story.note_recovery(true);
        self.like.is_final = workload.converges();
        for read in &reads {
            self.call(read).await?;
        }
        self.like.is_final = false;
        Ok(())
    }

    /// Repeats each read until it is up to date, or the time is up.
    async fn converge(&mut self, reads: &[Call]) -> Result<(), Unserved> {
        let began = Instant::now();
        self.story.note_recovery(false);
        self.has_lagged();
        self.written.owe_updates_before(Some(i64::MAX));
        for read in reads {
            while !self.is_over(began) {
                self.call(read).await?;
                if !self.has_lagged() {
                    break;
                }
                sleep(POLL_PAUSE).await;
            }
        }
        Ok(())
    }

    /// Catches up with the story. Returns true if its last event is a read that lags.
    fn has_lagged(&mut self) -> bool {
        let mut has_lagged = false;
        for op in self.story.ops().skip(self.seen) {
            has_lagged = self.written.take(op);
            self.seen += 1;
        }
        has_lagged
    }

    /// A server may refuse while it is doing such work of its own accord.
    async fn maintain(&mut self, name: &'static str) -> Result<(), Unserved> {
        let first = Instant::now();
        let cluster = self.cluster;
        while let Err(why) = cluster
            .run_fault_step(name, FaultStep::Begin, NodeId(0))
            .await
        {
            if self.is_over(first) {
                return Err(Unserved::Refused { f: name, why });
            }
            sleep(MAINTENANCE_PAUSE).await;
        }
        Ok(())
    }

    /// A new client knows nothing of the last one's session.
    fn connect(&mut self) {
        self.client = self.cluster.connect(NodeId(0));
        self.story.change_process();
    }

    async fn restart(&mut self) -> Result<(), Unserved> {
        self.story.note_restart();
        let restarted = self.cluster.restart_alone(self.within).await;
        self.connect();
        self.is_restarted = true;
        restarted.map_err(Unserved::NotReady)
    }

    /// Closes a library's engine. Returns true if its process can go on with other files.
    pub async fn close(&mut self) -> Result<bool, Unserved> {
        let Some(library) = self.cluster.library() else {
            return Ok(false);
        };
        let began = Instant::now();
        let why = match in_time(self.within, library.close()).await {
            Outcome::Ok(_) => return Ok(true),
            Outcome::Fail(Failure::Unsupported(_)) => return Ok(false),
            Outcome::Fail(refusal) => refusal.reason().to_owned(),
            Outcome::Info(why) | Outcome::ClientEnded(why) => why,
            Outcome::Malformed(why) | Outcome::ClientBroken(why) => {
                return Err(Unserved::Malformed(why));
            }
        };
        self.until_exit_is_known(began).await;
        Err(Unserved::Refused { f: "stop", why })
    }

    fn is_over(&self, began: Instant) -> bool {
        self.cluster.has_crashed() || began.elapsed() >= self.within
    }

    /// A driver closes its output a moment before it exits.
    async fn until_exit_is_known(&mut self, began: Instant) {
        while self.cluster.library().is_some_and(Library::has_ended) && !self.is_over(began) {
            sleep(RETRY_PAUSE).await;
        }
    }

    /// A store may be unavailable until the recovery deadline. Any other error of a library is
    /// final, since it has no peers and no network.
    async fn call(&mut self, call: &Call) -> Result<(), Unserved> {
        let first = Instant::now();
        while self.cluster.supports(call) {
            let began = Instant::now();
            let outcome = in_time(self.within, self.client.call(call)).await;
            let is_in_doubt = !call.is_read() && !matches!(outcome, Outcome::Fail(_));
            let may_fail =
                std::mem::take(&mut self.is_restarted) && matches!(outcome, Outcome::Fail(_));
            let is_unavailable = matches!(outcome, Outcome::Fail(Failure::Unavailable(_)));
            let why = match &outcome {
                Outcome::Ok(_) => None,
                Outcome::Fail(Failure::Declined(_) | Failure::Unsupported(_))
                    if !call.is_read() =>
                {
                    None
                }
                Outcome::Fail(refusal) => Some(refusal.reason().to_owned()),
                Outcome::Info(why) | Outcome::ClientEnded(why) => Some(why.clone()),
                Outcome::Malformed(why) | Outcome::ClientBroken(why) => {
                    return Err(Unserved::Malformed(why.clone()));
                }
            };
            self.story.add(call, began, outcome, &self.like);
            let Some(why) = why else {
                break;
            };
            self.until_exit_is_known(first).await;
            let may_end = is_unavailable && !self.lasting.contains(&pattern::message(&why));
            let is_final = self.cluster.library().is_some() && !may_fail && !may_end;
            if is_final || self.is_over(first) {
                if first.elapsed() >= self.within {
                    self.lasting.insert(pattern::message(&why));
                }
                return Err(Unserved::Refused { f: call.f(), why });
            }
            self.connect();
            // Sending it again could apply it twice.
            if is_in_doubt {
                break;
            }
            if !may_fail {
                sleep(RETRY_PAUSE).await;
            }
        }
        Ok(())
    }
}

async fn in_time(within: Duration, answer: impl Future<Output = Outcome>) -> Outcome {
    // These words become a symptom, which known findings and saved states have stored.
    let late = |_| Outcome::Info(format!("no answer within {within:?} (--recovery-deadline)"));
    timeout(within, answer).await.unwrap_or_else(late)
}
