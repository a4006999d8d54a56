//! Maelstrom's wire format: addresses, messages and error codes.

use std::fmt;

use serde_json::Value as Json;

use crate::text::clip::clipped;
use crate::topology::Topology;
use crate::topology::node::NodeId;

pub const NOT_SUPPORTED: i64 = 10;
pub const KEY_DOES_NOT_EXIST: i64 = 20;
pub const PRECONDITION_FAILED: i64 = 22;
/// Error codes for definite failures: the node cannot serve the request.
pub const UNAVAILABLE: [i64; 4] = [1, NOT_SUPPORTED, 11, 12];
/// Error codes for definite failures: the node evaluated the request and refused it.
pub const DECLINED: [i64; 5] = [14, KEY_DOES_NOT_EXIST, 21, PRECONDITION_FAILED, 30];

/// The maximum length of a message that is quoted in an error.
const QUOTED_CHARS_MAX: usize = 200;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Service {
    LinKv,
    SeqKv,
    LwwKv,
    LinTso,
}

const SERVICES: [(Service, &str); 4] = [
    (Service::LinKv, "lin-kv"),
    (Service::SeqKv, "seq-kv"),
    (Service::LwwKv, "lww-kv"),
    (Service::LinTso, "lin-tso"),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Address {
    Client(u64),
    Node(NodeId),
    Service(Service),
}

impl Address {
    /// The client that sends `init` and `topology`.
    pub const SETUP: Address = Address::Client(0);

    pub fn parse(name: &str, nodes: &Topology) -> Option<Address> {
        match name.split_at_checked(1)? {
            ("c", number) => number.parse().ok().map(Address::Client),
            ("n", _) => name
                .parse()
                .ok()
                .filter(|node| nodes.position(*node).is_some())
                .map(Address::Node),
            _ => Some(Address::Service(
                SERVICES.iter().find(|service| service.1 == name)?.0,
            )),
        }
    }

    pub fn is_client(self) -> bool {
        matches!(self, Address::Client(_))
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Address::Client(number) => write!(f, "c{number}"),
            Address::Node(node) => node.fmt(f),
            Address::Service(service) => f.write_str(SERVICES[*service as usize].1),
        }
    }
}

#[derive(Debug, Clone)]
pub struct Message {
    /// The actual sender.
    pub from: Address,
    /// The `src` field. In a forwarded request, it may still name the original client.
    pub reply_to: Address,
    pub to: Address,
    pub body: Json,
    /// The message as it was written. Forwarding this text preserves big numbers and key order.
    pub line: String,
    pub has_id: bool,
}

/// Why a node's output line cannot be delivered. The reason is printed after the node's name.
#[derive(Debug, PartialEq, Eq)]
pub enum Undeliverable {
    Malformed(String),
    UnknownDestination(String),
}

impl Message {
    pub fn new(from: Address, to: Address, body: Json) -> Message {
        let line = format!(r#"{{"src":"{from}","dest":"{to}","body":{body}}}"#);
        Message {
            from,
            reply_to: from,
            to,
            body,
            line,
            has_id: false,
        }
    }

    pub fn parse(line: &str, from: NodeId, nodes: &Topology) -> Result<Message, Undeliverable> {
        let (line, from) = (line.trim(), Address::Node(from));
        let Ok(Json::Object(mut fields)) = serde_json::from_str(line) else {
            return Err(Undeliverable::Malformed(format!(
                "wrote a line to stdout that is not a JSON object: {}. Write one message per line to \
                 stdout, and log to stderr",
                quoted(line)
            )));
        };
        let lacks = |field: &str| {
            Undeliverable::Malformed(format!(
                "sent a message without a valid `{field}`: {}. A message needs the strings `src` and \
                 `dest`, and the object `body`",
                quoted(line)
            ))
        };
        let body = fields
            .remove("body")
            .filter(Json::is_object)
            .ok_or_else(|| lacks("body"))?;
        let address = |field| {
            let name = fields
                .get(field)
                .and_then(Json::as_str)
                .ok_or_else(|| lacks(field))?;
            Ok(Address::parse(name, nodes))
        };
        let reply_to = address("src")?.unwrap_or(from);
        let to = address("dest")?.ok_or_else(|| {
            Undeliverable::UnknownDestination(format!(
                "sent a message whose `dest` is not a node, client or service, so it was dropped: {}",
                quoted(line)
            ))
        })?;
        Ok(Message {
            from,
            reply_to,
            to,
            body,
            line: line.to_owned(),
            has_id: fields.contains_key("id"),
        })
    }

    pub fn kind(&self) -> &str {
        self.body["type"].as_str().unwrap_or_default()
    }
}

pub fn quoted(text: &str) -> String {
    format!("`{}`", clipped(&text, QUOTED_CHARS_MAX))
}
