//! The maintenance that etcd's manual asks of an operator.

use serde_json::{Value as Json, json};

use super::gateway::{self, Gateway, GatewayError};
use super::leadership::Leadership;
use crate::targets::location::ClientLocation;
use crate::text::names;

pub const OFFERED: &[&str] = &["compact", "defragment", "transfer-leader"];

/// Returns what was done.
pub async fn maintain(location: &ClientLocation, name: &str) -> Result<String, String> {
    let mut gateway = Gateway::new(location.clone(), location.server());
    let done = match name {
        "compact" => compact(&mut gateway).await,
        "defragment" => defragment(&mut gateway).await,
        "transfer-leader" => transfer_leader(&mut gateway, location).await,
        _ => return Err(names::missing("maintenance", name, OFFERED.iter().copied())),
    };
    done.map_err(GatewayError::reason)
}

/// Drops all past revisions from every member, and waits until this one has removed them.
async fn compact(gateway: &mut Gateway) -> Result<String, GatewayError> {
    let read = gateway::get(&gateway.key("revision", ""), false);
    let revision = gateway::revision(&gateway.ask("/v3/kv/range", &read).await?)?;
    let request = json!({ "revision": revision, "physical": true });
    match gateway.ask("/v3/kv/compaction", &request).await {
        Ok(_) => Ok(format!("compacted at revision {revision}")),
        Err(error) if error.is_compacted() => {
            Ok(format!("revision {revision} was already compacted"))
        }
        Err(error) => Err(error),
    }
}

/// Rewrites this member's database file.
async fn defragment(gateway: &mut Gateway) -> Result<String, GatewayError> {
    gateway
        .ask("/v3/maintenance/defragment", &json!({}))
        .await?;
    Ok("defragmented the database".to_owned())
}

/// Makes this member the leader, or another one if it leads already. Only the leader takes the
/// request.
async fn transfer_leader(
    gateway: &mut Gateway,
    location: &ClientLocation,
) -> Result<String, GatewayError> {
    let cannot = |why: &str| GatewayError::NotSent(why.to_owned());
    let Leadership { member, leader, .. } = Leadership::reported(gateway).await?;
    let leader = leader.ok_or_else(|| cannot("the node knows of no leader"))?;
    let listed = gateway.ask("/v3/cluster/member/list", &json!({})).await?;
    let members = listed["members"].as_array().into_iter().flatten();
    // A member that has never started has no client URL.
    let node = |member: &Json| {
        let (_, address) = member["clientURLs"][0].as_str()?.split_once("://")?;
        let node = location.node_at(address.split(':').next()?)?;
        Some((member["ID"].as_str()?.to_owned(), node))
    };
    let (leading, following): (Vec<_>, Vec<_>) =
        members.filter_map(node).partition(|(id, _)| *id == leader);
    let (_, from) = leading
        .first()
        .ok_or_else(|| cannot("the leader is not among the nodes"))?;
    let own = following.iter().find(|(id, _)| *id == member);
    let Some((id, to)) = own.or(following.first()) else {
        return Err(cannot("no other member can lead"));
    };
    let server = location.server_at(location.addresses[from.0]);
    let mut gateway = Gateway::new(location.clone(), server);
    let request = json!({ "targetID": id });
    gateway
        .ask("/v3/maintenance/transfer-leadership", &request)
        .await?;
    Ok(format!("moved the leadership from {from} to {to}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::targets::mock_server::{http, location};

    #[tokio::test]
    async fn compacting_an_idle_store_again_is_no_failure() {
        let read = || http("200 OK", r#"{"header":{"revision":"7"}}"#);
        let compacted = r#"{"message":"etcdserver: mvcc: required revision has been compacted"}"#;
        let again = vec![read(), http("400 Bad Request", compacted)];
        let late = vec![
            read(),
            http("503 Service Unavailable", r#"{"message":"timed out"}"#),
        ];
        let location = location(vec![again, late]).await;
        let done = maintain(&location, "compact").await;
        assert_eq!(done.unwrap(), "revision 7 was already compacted");
        assert!(maintain(&location, "compact").await.is_err());
    }
}
