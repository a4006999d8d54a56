//! A scheduled call, and its form in a plan file.
//!
//! The fields of the call stand beside those of the schedule. `by` names both an increment's amount
//! and the assigned client. The amount is a number, which tells them apart. Where both are present,
//! the client is written as `client`; earlier versions wrote `by` twice.

use std::fmt;

use faultbench_workloads::Call;
use serde::de::{Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Map, Value as Json};

use super::origin::AssignedClient;

/// A scheduled call. Its time is in microseconds from the start of the load phase.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlannedOp {
    pub at_us: u64,
    /// The client that makes the call; `None` means any free client.
    pub by: Option<AssignedClient>,
    pub call: Call,
}

impl Serialize for PlannedOp {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        #[derive(Serialize)]
        struct Written<'a> {
            at_us: u64,
            #[serde(skip_serializing_if = "Option::is_none")]
            by: Option<AssignedClient>,
            #[serde(skip_serializing_if = "Option::is_none")]
            client: Option<AssignedClient>,
            #[serde(flatten)]
            call: &'a Call,
        }
        let has_amount = matches!(self.call, Call::Increment { .. });
        let written = Written {
            at_us: self.at_us,
            by: self.by.filter(|_| !has_amount),
            client: self.by.filter(|_| has_amount),
            call: &self.call,
        };
        written.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for PlannedOp {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<PlannedOp, D::Error> {
        deserializer.deserialize_map(Fields)
    }
}

struct Fields;

impl<'de> Visitor<'de> for Fields {
    type Value = PlannedOp;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an operation with the fields `at_us` and `f`")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<PlannedOp, A::Error> {
        let (mut at_us, mut by, mut call) = (None, None, Map::new());
        while let Some(name) = fields.next_key::<String>()? {
            if name == "at_us" {
                at_us = Some(fields.next_value()?);
                continue;
            }
            let value: Json = fields.next_value()?;
            if name == "client" || name == "by" && !value.is_number() {
                by = Deserialize::deserialize(value).map_err(Error::custom)?;
            } else if call.insert(name, value).is_some() {
                return Err(Error::custom("an operation has the same field twice"));
            }
        }
        Ok(PlannedOp {
            at_us: at_us.ok_or_else(|| Error::missing_field("at_us"))?,
            by,
            call: Call::deserialize(Json::Object(call)).map_err(Error::custom)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::topology::node::NodeId;

    const CLIENT: AssignedClient = AssignedClient {
        client: 4,
        node: NodeId(0),
    };

    #[test]
    fn every_call_of_every_workload_is_read_back() {
        let maelstrom = faultbench_workloads::maelstrom::WORKLOADS;
        for kind in faultbench_workloads::WORKLOADS.iter().chain(maelstrom) {
            let workload = (kind.build)();
            for call in [workload.setup(), workload.examples()].concat() {
                for by in [None, Some(CLIENT)] {
                    let (at_us, call) = (7, call.clone());
                    let op = PlannedOp { at_us, by, call };
                    let text = serde_json::to_string(&op).unwrap();
                    assert_eq!(serde_json::from_str::<PlannedOp>(&text).unwrap(), op);
                }
            }
        }
    }

    #[test]
    fn a_shrunk_increment_of_an_earlier_version_is_read() {
        let text = r#"{"at_us":7,"by":{"client":4,"node":"n1"},"f":"increment","by":2}"#;
        let op: PlannedOp = serde_json::from_str(text).unwrap();
        assert_eq!((op.by, op.call), (Some(CLIENT), Call::Increment { by: 2 }));
    }
}
