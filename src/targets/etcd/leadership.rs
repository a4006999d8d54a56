//! Asks an etcd node for the leader and its term.
//!
//! A node reports the current leader together with the term of the node's last applied entry. Just
//! after an election, the node may therefore report the new leader with the old term. A
//! linearizable read waits until the node has applied every committed entry. If the status is the
//! same before and after such a read, the reported term is the leader's term.

use std::time::Duration;

use faultbench_checkers::Value;
use faultbench_workloads::Outcome;
use serde_json::json;

use super::gateway::{self, Gateway, GatewayError};
use crate::targets::outcomes::unavailable;

/// The id that etcd reports if there is no leader.
const NO_LEADER: &str = "0";
/// The time limit for confirming the leader. An isolated node can never confirm the leader.
const CONFIRMED_WITHIN: Duration = Duration::from_millis(400);

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Leadership {
    /// The id of the member that answered.
    pub member: String,
    /// `None` if the node knows of no leader.
    pub leader: Option<String>,
    pub term: i64,
}

impl Leadership {
    /// Fetches the leader and term that the node reports, without confirming them.
    pub async fn reported(gateway: &mut Gateway) -> Result<Leadership, GatewayError> {
        let status = gateway.ask("/v3/maintenance/status", &json!({})).await?;
        let leader = status["leader"].as_str().filter(|id| *id != NO_LEADER);
        Ok(Leadership {
            member: status["header"]["member_id"]
                .as_str()
                .unwrap_or_default()
                .to_owned(),
            leader: leader.map(str::to_owned),
            term: gateway::number(&status["raftTerm"]).unwrap_or(0),
        })
    }

    /// Repeats a linearizable read until the status is the same before and after the read. Fails if
    /// a read fails or the `within` timeout expires. A failure may mean that the leader changed.
    pub async fn confirmed(
        mut self,
        gateway: &mut Gateway,
        within: Duration,
    ) -> Result<Leadership, String> {
        let confirm = async {
            loop {
                let read = gateway::get(&gateway.key("leader", ""), false);
                gateway.ask("/v3/kv/range", &read).await?;
                let now = Leadership::reported(gateway).await?;
                if now == self {
                    return Ok(now);
                }
                self = now;
            }
        };
        match tokio::time::timeout(within, confirm).await {
            Ok(confirmed) => confirmed.map_err(GatewayError::reason),
            Err(_) => Err(format!("the read timed out after {within:?}")),
        }
    }
}

/// Returns the confirmed leader and term as the outcome of an operation.
pub async fn inspect(gateway: &mut Gateway) -> Outcome {
    let reported = match Leadership::reported(gateway).await {
        Ok(reported) => reported,
        Err(refusal) => return unavailable(refusal.reason()),
    };
    match reported.confirmed(gateway, CONFIRMED_WITHIN).await {
        Ok(Leadership {
            leader: Some(leader),
            term,
            ..
        }) => Outcome::Ok(Some(Value::List(vec![
            Value::str(&leader),
            Value::Int(term),
        ]))),
        Ok(_) => unavailable("the node reports no leader"),
        Err(why) => unavailable(format!("cannot confirm the leader: {why}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::targets::mock_server::{Answer, http, location};

    fn status(leader: u64, term: u64) -> Answer {
        let status = format!(r#"{{"leader":"{leader}","raftTerm":"{term}"}}"#);
        http("200 OK", &status)
    }

    async fn inspected(answers: Vec<Answer>) -> Outcome {
        let location = location(vec![answers]).await;
        inspect(&mut Gateway::new(location, ([127, 0, 0, 1], 2379).into())).await
    }

    #[tokio::test]
    async fn a_new_leader_is_not_reported_with_the_old_term() {
        let read = || http("200 OK", "{}");
        // etcd 3.4.23 sent these responses just after member 2 became the leader in term 3.
        let new = vec![status(2, 2), read(), status(2, 3), read(), status(2, 3)];
        let led = Value::List(vec![Value::str("2"), Value::Int(3)]);
        assert_eq!(inspected(new).await, Outcome::Ok(Some(led)));
    }

    #[tokio::test]
    async fn a_node_that_cannot_read_confirms_no_leader() {
        let timed_out = r#"{"error":"etcdserver: request timed out","code":14}"#;
        let answers = vec![status(1, 2), http("503 Service Unavailable", timed_out)];
        assert!(matches!(inspected(answers).await, Outcome::Fail(_)));
    }
}
