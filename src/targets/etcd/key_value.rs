//! The workload `key-value` on etcd. Each write that expires gets a lease of its own.

use faultbench_workloads::Outcome;
use faultbench_workloads::key_value::{KeyValueCall, NAME};
use serde_json::{Value as Json, json};

use super::gateway::{self, GatewayError};
use super::kv::{Kv, put};
use crate::targets::outcomes::declined;

pub async fn make(kv: &mut Kv, call: &KeyValueCall) -> Result<Outcome, GatewayError> {
    let prefix = kv.gateway.key(NAME, "");
    let name = |key: &str| format!("{prefix}{key}");
    match call {
        KeyValueCall::Read { key } => read(kv, call, &name(key), None).await,
        KeyValueCall::Scan { from, to } => read(kv, call, &name(from), Some(name(to))).await,
        KeyValueCall::Write { key, value } => kv.put(&name(key), &value.text()).await,
        KeyValueCall::Delete { key } => {
            let request = json!({ "key": gateway::bytes(&name(key)) });
            kv.gateway.ask("/v3/kv/deleterange", &request).await?;
            Ok(Outcome::Ok(None))
        }
        KeyValueCall::PutIfAbsent { key, value } => {
            let is_absent = gateway::unchanged(&name(key), 0);
            change_if(kv, is_absent, put(&name(key), &value.text())).await
        }
        KeyValueCall::Cas { key, old, new } => {
            let holds = gateway::holds(&name(key), &old.text());
            change_if(kv, holds, put(&name(key), &new.text())).await
        }
        KeyValueCall::PutWithTtl { key, value, ttl_s } => {
            let lease = kv.gateway.grant(u64::from(*ttl_s)).await;
            // A lease without its key changes nothing.
            let lease = lease.map_err(|error| GatewayError::NotSent(error.reason()))?;
            let mut request = gateway::put(&name(key), &value.text());
            request["lease"] = lease.id.into();
            kv.gateway.ask("/v3/kv/put", &request).await?;
            Ok(Outcome::Ok(call.granted(lease.ttl)))
        }
    }
}

async fn read(
    kv: &mut Kv,
    call: &KeyValueCall,
    key: &str,
    end: Option<String>,
) -> Result<Outcome, GatewayError> {
    let request = gateway::up_to(gateway::get(key, kv.serializable), &end);
    let found = kv.range(&request).await?;
    let rows = found.iter().map(|it| (&*it.key, &*it.value));
    Ok(Outcome::Ok(Some(call.found(rows))))
}

async fn change_if(kv: &mut Kv, condition: Json, change: Json) -> Result<Outcome, GatewayError> {
    Ok(match kv.commit(vec![condition], vec![change]).await? {
        true => Outcome::Ok(None),
        false => declined(faultbench_checkers::expiring::COMPARISON_FAILED),
    })
}

#[cfg(test)]
mod tests {
    use faultbench_workloads::key_value::Payload;

    use super::*;
    use crate::targets::mock_server::{http, location};

    #[tokio::test]
    async fn a_write_records_the_lifetime_that_was_granted() {
        let call = KeyValueCall::PutWithTtl {
            key: "kv-0".to_owned(),
            value: Payload(5),
            ttl_s: 2,
        };
        for (lease, expected) in [
            (r#"{"ID":"9","TTL":"2"}"#, Some(None)),
            (r#"{"ID":"9","TTL":"7"}"#, Some(Some("[5 2 7]".to_owned()))),
            (r#"{"ID":"9"}"#, None),
            (r#"{"TTL":"2"}"#, None),
        ] {
            let answers = [lease, "{}"].map(|answer| http("200 OK", answer));
            let location = location(vec![answers.into()]).await;
            let mut kv = Kv {
                gateway: gateway::Gateway::new(location.clone(), location.server()),
                serializable: false,
            };
            let recorded = match make(&mut kv, &call).await {
                Ok(Outcome::Ok(value)) => Some(value.map(|value| value.to_string())),
                Err(GatewayError::NotSent(_)) => None,
                other => panic!("{other:?}"),
            };
            assert_eq!(recorded, expected, "{lease}");
        }
    }
}
