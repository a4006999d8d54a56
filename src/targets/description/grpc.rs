//! The settings of the gRPC client. See `docs/reference/grpc.md`.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::targets::template::Template;

/// `grpc = "URL"`, or a table.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct GrpcApi {
    pub url: Template,
    /// `.proto` files or descriptor sets, relative to the target file. Without any, the client
    /// uses the server's reflection.
    #[serde(default)]
    pub proto: Vec<PathBuf>,
    #[serde(default)]
    pub metadata: BTreeMap<String, Template>,
    /// The request for each operation, by name.
    #[serde(default)]
    pub ops: BTreeMap<String, GrpcOp>,
    /// Requests that replace those of `ops` in one workload, by workload and operation.
    #[serde(default, rename = "for")]
    pub by_workload: BTreeMap<String, BTreeMap<String, GrpcOp>>,
}

#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct GrpcOp {
    /// `Method`, `Service/Method` or `package.Service/Method`.
    pub method: Option<String>,
    /// The request as JSON.
    pub body: Option<Template>,
    /// The JSON pointer to the result in the response.
    pub pointer: Option<String>,
    /// The JSON pointer to a field that is false or empty if there is no such key.
    pub found: Option<String>,
    /// The JSON pointer to the key within each row of a scan.
    pub row_key: Option<String>,
    /// The JSON pointer to the value within each row of a scan or a set.
    pub row_value: Option<String>,
    /// The JSON pointer to an error in a successful response. A write's outcome is then unknown.
    pub error: Option<String>,
    /// The status codes that mean "there is no such key".
    pub missing: Option<Vec<StatusCode>>,
    /// The status codes that mean "a precondition was false".
    pub declined: Vec<StatusCode>,
    /// Other status codes that mean "the call had no effect".
    pub unavailable: Option<Vec<StatusCode>>,
}

/// A gRPC status other than `OK`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum StatusCode {
    Cancelled,
    Unknown,
    InvalidArgument,
    DeadlineExceeded,
    NotFound,
    AlreadyExists,
    PermissionDenied,
    ResourceExhausted,
    FailedPrecondition,
    Aborted,
    OutOfRange,
    Unimplemented,
    Internal,
    Unavailable,
    DataLoss,
    Unauthenticated,
}

impl StatusCode {
    /// `None` for `OK`. The variants are declared in the order of their numbers, from 1.
    pub fn numbered(number: u32) -> Option<StatusCode> {
        use serde::de::value::{Error, U32Deserializer};
        let position = U32Deserializer::<Error>::new(number.checked_sub(1)?);
        Some(StatusCode::deserialize(position).unwrap_or(StatusCode::Unknown))
    }

    /// What gRPC's clients make of an HTTP response without a gRPC status.
    pub(crate) fn of_http(status: u16) -> StatusCode {
        match status {
            400 => StatusCode::Internal,
            401 => StatusCode::Unauthenticated,
            403 => StatusCode::PermissionDenied,
            404 => StatusCode::Unimplemented,
            429 | 502..=504 => StatusCode::Unavailable,
            _ => StatusCode::Unknown,
        }
    }

    pub fn number(self) -> u32 {
        self as u32 + 1
    }
}

impl fmt::Display for StatusCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

impl GrpcApi {
    pub(super) fn functions(&self) -> Vec<&String> {
        let ops = self.by_workload.values().chain([&self.ops]);
        ops.flat_map(BTreeMap::keys).collect()
    }

    pub(super) fn templates(&self) -> impl Iterator<Item = &Template> {
        let ops = self
            .by_workload
            .values()
            .chain([&self.ops])
            .flat_map(BTreeMap::values);
        ops.flat_map(|op| &op.body)
            .chain(self.metadata.values())
            .chain([&self.url])
    }
}
