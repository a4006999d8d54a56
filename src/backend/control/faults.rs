//! The questions of `faultbench fault`, and their answers.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::backend::cluster::Cluster;
use crate::faults::testbed::Testbed;
use crate::runner::demands::{Asker, Demands, FaultState, Unmet};

#[derive(Serialize, Deserialize)]
pub(crate) enum Question {
    Start(String, Asker),
    /// All faults, or one.
    End(Option<u32>, Asker),
    Fired {
        fault: u32,
        within: Option<Duration>,
    },
    Recovered,
    Leader {
        role: Option<String>,
        not: Option<String>,
        within: Option<Duration>,
    },
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Answer {
    Fault(FaultState),
    Ended(Vec<FaultState>),
    Recovered { after_ms: u64 },
    Leader(Leader),
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Leader {
    pub node: String,
    pub ip: Ipv4Addr,
}

pub(super) fn answer(cluster: &Arc<Cluster>, question: Question) -> Result<Answer, Unmet> {
    let own = Arc::clone(cluster);
    let fault = match &question {
        Question::Start(text, _) => Some(text.clone()),
        _ => None,
    };
    cluster.desk.ask(move |demands| async move {
        let answer = work(&own, &demands, question).await;
        answer.inspect_err(|unmet| demands.note(unmet, fault.as_deref()))
    })
}

async fn work(cluster: &Cluster, demands: &Demands, question: Question) -> Result<Answer, Unmet> {
    Ok(match question {
        Question::Start(text, by) => {
            let started = demands.start(by, |plan, active, id| {
                cluster.plan_fault(&text, plan, active, id)
            });
            Answer::Fault(started.await?)
        }
        Question::End(fault, by) => Answer::Ended(demands.end(fault, &by).await?),
        Question::Fired { fault, within } => Answer::Fault(demands.fired(fault, within).await?),
        Question::Recovered => Answer::Recovered {
            after_ms: demands.recovered().await?.as_millis() as u64,
        },
        Question::Leader { role, not, within } => {
            let not = not.map(|it| cluster.node_named(&it)).transpose();
            let node = demands
                .leader(role.as_deref(), not.map_err(Unmet::Refused)?, within)
                .await?;
            Answer::Leader(Leader {
                node: cluster.topology().name(node),
                ip: cluster.address(node),
            })
        }
    })
}
