//! A shrunk plan makes its last calls however late they are, or else is not covered.

use std::sync::Arc;
use std::time::Duration;

use faultbench_workloads::Call;
use futures_util::future::BoxFuture;
use tokio::time::{Instant, sleep_until};

use super::steps::node::{Disturbance, Node, Request};
use crate::plan::origin::{AssignedClient, Origin};
use crate::plan::steps::Step;
use crate::plan::{Plan, PlannedOp, edit};
use crate::runner::feed::Feed;
use crate::runner::recorder::Recorder;
use crate::runner::stop::stop_pair;
use crate::runner::{self, RunContext, RunFacts, RunInputs};
use crate::series::spec::RunSpec;
use crate::topology::node::NodeId;

/// Gives each step when it is due, as the host does in virtual time.
struct Steps(std::vec::IntoIter<(u64, Step)>, Option<Instant>);

impl Feed for Steps {
    fn next(&mut self) -> BoxFuture<'_, Step> {
        Box::pin(async {
            let Some((at_us, step)) = self.0.next() else {
                return std::future::pending().await;
            };
            let start = *self.1.get_or_insert_with(Instant::now);
            sleep_until(start + Duration::from_micros(at_us)).await;
            step
        })
    }
}

const OWN: Option<AssignedClient> = Some(AssignedClient {
    client: 0,
    node: NodeId(0),
});

/// All calls are due in the plan's only millisecond, and the node needs that long for each.
fn shrunk(clients: &[(Option<AssignedClient>, usize)]) -> Plan {
    let spec = RunSpec::parse(&["-wset", "-n1", "-c1", "--recovery-deadline=3s"]).unwrap();
    let makers = clients.iter().flat_map(|(by, calls)| vec![*by; *calls]);
    let ops = makers.zip(0..).map(|(by, element)| PlannedOp {
        at_us: 0,
        by,
        call: Call::Add { element },
    });
    let ops = Vec::from_iter(ops);
    let mut plan = edit::with_ops(&edit::with_faults(&spec.plan(1).unwrap(), &[]), &ops);
    plan.setting.origin = Some(Origin {
        leader: None,
        calls: ops.len() as u64,
    });
    assert_eq!(plan.setting.time_limit_ms, 1);
    plan
}

/// Runs the plan as a whole, and then step by step.
async fn runs(plan: &Plan, disturbance: Option<(usize, Disturbance)>) -> Vec<(RunFacts, Node)> {
    let mut all = Vec::new();
    for is_fed in [false, true] {
        let (user, stop) = stop_pair();
        let node = Node::new(disturbance, user);
        let inputs = RunInputs {
            system: Arc::new(node.clone()),
            testbed: Some(Arc::new(node.clone())),
            progress: (crate::backend::Options::default().progress)(),
        };
        let known = if is_fed { plan.opening() } else { plan.clone() };
        let context = RunContext::new(known, inputs, Recorder::in_memory(), stop).unwrap();
        if is_fed {
            *context.feed.lock() = Some(Box::new(Steps(plan.steps().into_iter(), None)));
        }
        all.push((runner::run(&Arc::new(context)).await, node));
    }
    all
}

#[tokio::test(start_paused = true)]
async fn a_shrunk_plan_makes_its_calls_but_a_generated_load_ends_in_time() {
    let mut generated = shrunk(&[(None, 20)]);
    generated.setting.origin = None;
    for (plan, made) in [
        (shrunk(&[(None, 20)]), 20..=20),
        // The node answers all the time, although it needs more than the recovery deadline in all.
        (shrunk(&[(OWN, 3100)]), 3100..=3100),
        (shrunk(&[(None, 500), (OWN, 20)]), 20..=22),
        (generated, 0..=2),
    ] {
        for (facts, _) in runs(&plan, None).await {
            assert!(made.contains(&facts.issued), "{} of {made:?}", facts.issued);
            assert!(!facts.has_missed_a_call);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_shrunk_plan_that_gives_up_on_a_silent_store_has_missed_a_call() {
    let plan = shrunk(&[(OWN, 50)]);
    let requests = runs(&plan, None).await[0].1.requests();
    let first = requests.iter().position(|it| *it == Request::Update);
    for (facts, _) in runs(&plan, Some((first.unwrap(), Disturbance::Hang))).await {
        assert!((2..10).contains(&facts.issued), "{}", facts.issued);
        assert!(facts.has_missed_a_call);
    }
}
