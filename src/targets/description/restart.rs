//! When a process that has ended by itself starts again.

use std::fmt;
use std::str::FromStr;

use serde::Deserialize;

/// `true`, `false`, or one of Docker's policies, such as `"on-failure:3"`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(try_from = "Written")]
pub enum Restart {
    #[default]
    Never,
    Always,
    /// Unless it has exited with 0. As in Docker, 0 times means without a limit.
    OnFailure {
        times_max: u32,
    },
}

#[derive(Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema), schemars(inline))]
#[serde(untagged, expecting = "expected true, false or \"on-failure[:TIMES]\"")]
enum Written {
    Flag(bool),
    Policy(String),
}

impl Restart {
    /// Whether a process that was restarted so many `times` starts again after this exit.
    pub fn follows(self, has_succeeded: bool, times: u32) -> bool {
        match self {
            Restart::Never => false,
            Restart::Always => true,
            Restart::OnFailure { times_max } => {
                !has_succeeded && (times_max == 0 || times < times_max)
            }
        }
    }
}

impl TryFrom<Written> for Restart {
    type Error = String;

    fn try_from(written: Written) -> Result<Restart, String> {
        match written {
            Written::Flag(true) => Ok(Restart::Always),
            Written::Flag(false) => Ok(Restart::Never),
            Written::Policy(text) => text.parse(),
        }
    }
}

impl FromStr for Restart {
    type Err = String;

    fn from_str(text: &str) -> Result<Restart, String> {
        let (policy, times) = text.split_once(':').unwrap_or((text, "0"));
        match (policy, times.parse()) {
            ("no" | "none" | "false" | "", _) => Ok(Restart::Never),
            ("always" | "any" | "unless-stopped", _) => Ok(Restart::Always),
            ("on-failure", Ok(times_max)) => Ok(Restart::OnFailure { times_max }),
            _ => Err(format!(
                "expected no, always, on-failure[:TIMES] or unless-stopped, not {text:?}"
            )),
        }
    }
}

impl fmt::Display for Restart {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Restart::Never => f.write_str("no"),
            Restart::Always => f.write_str("always"),
            Restart::OnFailure { times_max: 0 } => f.write_str("on-failure"),
            Restart::OnFailure { times_max } => write!(f, "on-failure:{times_max}"),
        }
    }
}
