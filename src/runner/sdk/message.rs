//! One line of an SDK's output, in version 1 of the SDKs' protocol.

use std::time::Duration;

use faultbench_checkers::check::assertions::{Assertion, Kind};
use serde::Deserialize;
use serde_json::{Map, Value as Json};

use super::lenient::repaired;
use crate::plan::TIME_MS_MAX;
use crate::text::clip::clipped;

/// The name under which `$ANTITHESIS_STOP_FAULTS` asks for a quiet period.
pub const QUIET: &str = "faultbench_quiet";
pub const DETAILS_CHARS_MAX: usize = 2_000;
const NAME_CHARS_MAX: usize = 500;

pub(super) enum Message {
    Assertion(Assertion),
    SetupComplete,
    Quiet(Duration),
    Event {
        name: String,
        details: String,
    },
    /// Continues a sentence about the node.
    Warning(String),
    /// An SDK's version, or guidance for a search.
    Unused,
}

#[derive(Deserialize)]
struct Written {
    assert_type: AssertType,
    message: String,
    condition: Option<bool>,
    hit: Option<bool>,
    must_hit: Option<bool>,
    /// Any value, so that a slip in it does not lose the assertion.
    #[serde(default)]
    location: Json,
    #[serde(default)]
    details: Json,
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum AssertType {
    Always,
    Sometimes,
    Reachability,
}

impl Message {
    pub(super) fn parse(line: &[u8], node: &str) -> Result<Message, String> {
        let object: Map<_, _> = serde_json::from_slice(line)
            .or_else(|_| serde_json::from_str(&repaired(line)))
            .map_err(|it| it.to_string())?;
        if let Some(written) = object.get("antithesis_assert") {
            let written = Written::deserialize(written).map_err(|error| error.to_string())?;
            return written.assertion(node).map(Message::Assertion);
        }
        if let Some(setup) = object.get("antithesis_setup") {
            let is_complete = setup["status"] == "complete";
            let wrong = || "its `status` is not \"complete\"".to_owned();
            return is_complete
                .then_some(Message::SetupComplete)
                .ok_or_else(wrong);
        }
        if object.contains_key("assert_type") {
            return Err("an assertion belongs under `antithesis_assert`".to_owned());
        }
        let Some((name, value)) = object.iter().next() else {
            return Ok(Message::Unused);
        };
        Ok(match name.as_str() {
            "antithesis_sdk" | "antithesis_guidance" => Message::Unused,
            QUIET => Message::Quiet(quiet(value)?),
            _ if value.get("assert_type").is_some() => {
                return Err("an assertion belongs under `antithesis_assert`".to_owned());
            }
            _ if name.starts_with("antithesis_") => {
                let name = clipped(name, NAME_CHARS_MAX);
                Message::Warning(format!("sent `{name}`: {}", details(value)))
            }
            _ if object.len() == 1 => Message::Event {
                name: clipped(name, NAME_CHARS_MAX),
                details: details(value),
            },
            _ => Message::Event {
                name: String::new(),
                details: details(&Json::Object(object)),
            },
        })
    }
}

fn quiet(seconds: &Json) -> Result<Duration, String> {
    let length = seconds.as_str().and_then(|text| text.parse().ok());
    let length = length.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
    let length = length.ok_or("$ANTITHESIS_STOP_FAULTS takes a number of seconds")?;
    Ok(length.min(Duration::from_millis(TIME_MS_MAX)))
}

fn place(location: &Json) -> Option<String> {
    let file = location["file"].as_str().filter(|file| !file.is_empty())?;
    let line = &location["begin_line"];
    let line = line.as_f64().or_else(|| line.as_str()?.parse().ok());
    let line = line.filter(|line| *line > 0.0).map(|it| format!(":{it}"));
    Some(file.to_owned() + &line.unwrap_or_default())
}

fn details(value: &Json) -> String {
    match value.is_null() || value.as_object().is_some_and(Map::is_empty) {
        true => String::new(),
        false => clipped(value, DETAILS_CHARS_MAX),
    }
}

impl Written {
    fn assertion(self, node: &str) -> Result<Assertion, String> {
        let kind = match (self.assert_type, self.must_hit) {
            (AssertType::Always, Some(false)) => Kind::AlwaysOrUnreachable,
            (AssertType::Always, _) => Kind::Always,
            (AssertType::Sometimes, _) => Kind::Sometimes,
            (AssertType::Reachability, Some(true)) => Kind::Reachable,
            (AssertType::Reachability, Some(false)) => Kind::Unreachable,
            (AssertType::Reachability, None) => return Err("missing field `must_hit`".into()),
        };
        let condition = match kind {
            _ if self.hit == Some(false) => None,
            Kind::Reachable | Kind::Unreachable => Some(kind == Kind::Reachable),
            _ => Some(self.condition.ok_or("missing field `condition`")?),
        };
        Ok(Assertion {
            kind,
            message: clipped(&self.message, NAME_CHARS_MAX),
            condition,
            node: node.to_owned(),
            location: clipped(&place(&self.location).unwrap_or_default(), NAME_CHARS_MAX),
            details: details(&self.details),
        })
    }
}
