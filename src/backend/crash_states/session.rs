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
use crate::runner::convergence::{POLL_PAUSE, Writes};
use crate::runner::sequel::maintenance::MAINTENANCE_PAUSE;
use crate::runner::sequel::{LAG_MAX, Step, reads_after};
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

pub struct Session<'a> {
    cluster: &'a Cluster,
    client: Box<dyn Client>,
    story: Story,
    /// Has the fields that all calls share.
    like: Op,
    within: Duration,
    /// No call has followed the last restart. A library fails the first, to show it to the checker.
    is_restarted: bool,
    /// After each start, the store gets time to apply what it has recovered.
    pub is_patient: bool,
    /// That time is the whole deadline, if its reads need it.
    converges: bool,
    /// The words of the refusals that a library has not taken back in an earlier session. To wait
    /// for each again would cost a deadline for every state that has the same damage.
    lasting: &'a mut BTreeSet<String>,
}

impl<'a> Session<'a> {
    pub fn new(
        cluster: &'a Cluster,
        setting: &Setting,
        story: &Story,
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
            is_patient: false,
            converges: setting.eventual().is_some(),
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
        steps: &[Step],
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
        let mut updated = Instant::now();
        for (at, step) in steps.iter().enumerate() {
            let is_read = matches!(step, Step::Read(_) | Step::ReadBack(_));
            self.like.is_final = is_read && workload.converges();
            match step {
                Step::Recovered => {
                    if self.is_patient && self.converges {
                        self.converge(&reads_after(&steps[at..])).await?;
                    } else if self.is_patient {
                        self.call(&workload.probe()).await?;
                        sleep(LAG_MAX).await;
                    }
                    self.story.note_recovery();
                }
                Step::Read(call) | Step::ReadBack(call) | Step::Update(call) => {
                    self.call(call).await?
                }
                Step::Updated => updated = Instant::now(),
                Step::Maintain(name) => self.maintain(name).await?,
                Step::Restart => self.restart().await?,
            }
        }
        Ok(updated)
    }

    /// Repeats each read until it is up to date, or the time is up.
    async fn converge(&mut self, reads: &[Call]) -> Result<(), Unserved> {
        let (began, writes) = (Instant::now(), Writes::of(self.story.ops()));
        for read in reads {
            while !self.is_over(began) {
                self.call(read).await?;
                let answer = self.story.ops().last().and_then(|op| op.value.as_int());
                if writes.are_settled(read, &[answer]) {
                    break;
                }
                sleep(POLL_PAUSE).await;
            }
        }
        Ok(())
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
