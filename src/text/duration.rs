//! Parses and formats durations: `90`, `90s`, `1m 30s`, `250ms`.

use std::time::Duration;

use serde::de::Error;
use serde::{Deserialize, Deserializer};

/// Parses a duration. A number without a unit means seconds.
pub fn parse(text: &str) -> Result<Duration, String> {
    let text = text.trim();
    if let Ok(seconds) = text.parse::<f64>() {
        let time = Duration::try_from_secs_f64(seconds);
        return time
            .map_err(|error| format!("{error}; expected a time such as 90, 250ms or 1m 30s"));
    }
    // Try the original case first, because `1M` is a month and `1m` is a minute.
    humantime::parse_duration(text)
        .or_else(|error| humantime::parse_duration(&text.to_lowercase()).map_err(|_| error))
        .map_err(|error| error.to_string())
}

/// A time such as "90s" or "250ms", or a number of seconds.
#[derive(Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(
    untagged,
    expecting = "expected a time such as \"90s\", \"250ms\" or 90"
)]
pub(crate) enum Time {
    Text(String),
    Seconds(f64),
}

/// Deserializes a string or a number with [`parse`].
pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Duration>, D::Error> {
    let text = match Time::deserialize(from)? {
        Time::Text(text) => text,
        Time::Seconds(seconds) => seconds.to_string(),
    };
    parse(&text).map(Some).map_err(D::Error::custom)
}

/// Formats a duration as one word that [`parse`] reads back exactly: `90s`, `1500ms`.
pub fn exact(time: Duration) -> String {
    match (time.subsec_nanos(), u64::try_from(time.as_millis())) {
        (0, _) => format!("{}s", time.as_secs()),
        (ns, Ok(ms)) if ns % 1_000_000 == 0 => format!("{ms}ms"),
        (ns, _) => format!("{}s{ns}ns", time.as_secs()),
    }
}

/// Parses an optionally signed duration into nanoseconds. The limit is 292 years.
pub fn parse_signed(text: &str) -> Result<i64, String> {
    let (sign, size) = match text.strip_prefix('-') {
        Some(size) => (-1, size),
        None => (1, text.strip_prefix('+').unwrap_or(text)),
    };
    let ns = i64::try_from(parse(size)?.as_nanos());
    ns.map(|ns| sign * ns)
        .map_err(|_| format!("{text} is too long"))
}

/// Formats nanoseconds in the syntax of [`parse_signed`]: `-1h30m`.
pub fn signed(ns: i64) -> String {
    let sign = if ns < 0 { "-" } else { "+" };
    let size = humantime::format_duration(Duration::from_nanos(ns.unsigned_abs()));
    format!("{sign}{}", size.to_string().replace(' ', ""))
}

/// Like [`signed`], but truncated to milliseconds.
pub fn signed_ms(ns: i64) -> String {
    const NS_PER_MS: i64 = 1_000_000;
    signed(ns / NS_PER_MS * NS_PER_MS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bare_numbers_are_seconds() {
        assert_eq!(parse("60"), Ok(Duration::from_secs(60)));
        assert_eq!(parse("0.5"), Ok(Duration::from_millis(500)));
        for typed in ["1m 30s", "90S", "1.5 Min", " 90 sec "] {
            assert_eq!(parse(typed), Ok(Duration::from_secs(90)), "{typed}");
        }
        for ns in [1, -1_500_000_000, 93_784_000_000_000, 0] {
            assert_eq!(parse_signed(&signed(ns)), Ok(ns), "{}", signed(ns));
        }
        for bad in ["-1", "inf", "NaN", "1e300", "soon", ""] {
            assert!(parse(bad).is_err(), "{bad}");
        }
    }
}
