//! The settings of the HTTP client. See `docs/reference/built-in-clients.md`.

use std::collections::BTreeMap;

use serde::Deserialize;

use crate::targets::template::Template;

/// The entry of `ops` whose status codes apply to the requests of a grammar.
pub const REQUESTS: &str = "requests";
/// The placeholders that are filled in for each call.
pub const CALL_PLACEHOLDERS: [&str; 11] = [
    "key", "value", "old", "new", "from", "to", "ttl", "ttl-ms", "length", "client", "seq",
];

/// `http = "URL"`, or a table.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct HttpApi {
    pub url: Template,
    #[serde(default)]
    pub headers: BTreeMap<String, Template>,
    /// The request for each operation, by name. `read` and `write` have defaults.
    #[serde(default)]
    pub ops: BTreeMap<String, HttpOp>,
    /// Requests that replace those of `ops` in one workload, by workload and operation.
    #[serde(default, rename = "for")]
    pub by_workload: BTreeMap<String, BTreeMap<String, HttpOp>>,
}

#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct HttpOp {
    pub method: Option<String>,
    /// Replaces the path of `url`. A path that starts with `?` replaces only the query.
    pub path: Option<Template>,
    pub body: Option<Template>,
    /// The JSON pointer to the result in the response.
    pub pointer: Option<String>,
    /// The JSON pointer to the key within each row of a scan.
    pub row_key: Option<String>,
    /// The JSON pointer to the value within each row of a scan or a set.
    pub row_value: Option<String>,
    /// The JSON pointer to an error in a successful response. A write's outcome is then unknown.
    pub error: Option<String>,
    /// The status codes that mean "there is no such key".
    pub missing: Option<Vec<u16>>,
    /// The status codes that mean "a precondition was false".
    pub declined: Vec<u16>,
    /// Other status codes that mean "the call had no effect".
    pub unavailable: Option<Vec<u16>>,
}

impl HttpApi {
    /// Makes `ops` hold the requests of this workload.
    pub fn choose(&mut self, workload: &str) {
        self.ops
            .extend(self.by_workload.remove(workload).unwrap_or_default());
    }

    pub(super) fn templates(&self) -> impl Iterator<Item = &Template> {
        let ops = self
            .ops
            .values()
            .chain(self.by_workload.values().flat_map(BTreeMap::values))
            .flat_map(|op| op.path.iter().chain(&op.body));
        [&self.url]
            .into_iter()
            .chain(self.headers.values())
            .chain(ops)
    }
}
