//! The settings of the text client. See `docs/reference/built-in-clients.md`.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::Argv;
use super::responses::Pattern;
use crate::targets::template::Template;

/// The table `[client.text]`.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct TextApi {
    /// The server's `ip:port`. The default is the node's own.
    pub(crate) tcp: Option<Template>,
    /// A program that runs once for each operation. The words of the request follow its arguments.
    #[serde(default)]
    pub(crate) command: Argv,
    /// The request for each operation, by name.
    pub(crate) ops: BTreeMap<String, Template>,
    /// What follows each request over TCP. The default is a newline.
    pub(crate) newline: Option<String>,
    /// A regular expression that is found once a response over TCP is complete. The default is a
    /// newline. It is empty if the responses end with nothing.
    #[cfg_attr(feature = "schemas", schemars(with = "Option<String>"))]
    pub(crate) end: Option<Pattern>,
}

/// In such a request, placeholders expand to JSON, and otherwise to words.
pub(crate) fn is_json(request: &str) -> bool {
    ["{\"", "{ ", "[\""]
        .iter()
        .any(|start| request.starts_with(start))
}

impl TextApi {
    pub(crate) fn sends_words(&self) -> bool {
        let mut requests = self.ops.values();
        requests.any(|request| !is_json(&request.render(|_| None)))
    }

    pub(super) fn check(&self) -> Result<(), String> {
        let uses_tcp = self.tcp.is_some() || self.newline.is_some() || self.end.is_some();
        if uses_tcp && !self.command.is_empty() {
            return Err(
                "[client.text]: `tcp`, `newline` and `end` do not apply to a `command`; remove them"
                    .to_owned(),
            );
        }
        Ok(())
    }

    pub(super) fn templates(&self) -> impl Iterator<Item = &Template> {
        let requests = self.ops.values();
        self.tcp.iter().chain(&self.command).chain(requests)
    }
}
