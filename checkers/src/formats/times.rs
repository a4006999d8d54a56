//! Parses times as other tools write them: numbers, quoted numbers and dates.

use chrono::{DateTime, NaiveDateTime};

use crate::history::Value;

/// The number of seconds in a day. A float without a unit is normally read as seconds. But some
/// languages also write nanoseconds as floats. A float with no fractional part is therefore read as
/// nanoseconds if it is at least `SECONDS_MAX` and lies outside [`DATES`].
const SECONDS_MAX: f64 = 86_400.0;
/// The range of Unix timestamps from 2010 to 2050, in seconds.
const DATES: std::ops::Range<f64> = 1.262_304e9..2.524_608e9;

/// Strips a unit suffix such as `ms` from a normalized name. Also returns the number of nanoseconds
/// per unit, or 0 if there is no suffix.
pub(super) fn named(name: &str) -> (&str, i64) {
    const UNITS: [(&str, i64); 11] = [
        ("nanoseconds", 1),
        ("nanos", 1),
        ("nano", 1),
        ("microseconds", 1000),
        ("micros", 1000),
        ("milliseconds", 1_000_000),
        ("millis", 1_000_000),
        ("ns", 1),
        ("us", 1000),
        ("ms", 1_000_000),
        ("seconds", 1_000_000_000),
    ];
    UNITS
        .iter()
        .find_map(|(unit, nanos)| Some((name.strip_suffix(unit)?, *nanos)))
        .unwrap_or((name, 0))
}

/// Converts a value to nanoseconds. `unit` is the number of nanoseconds per unit, or 0 if unknown.
/// An integer with an unknown unit is left unchanged.
pub(super) fn time(value: &Value, unit: i64) -> Option<i64> {
    match value {
        Value::Int(time) => Some(time.saturating_mul(unit.max(1))),
        Value::Float(time) if unit > 0 => Some((time * unit as f64) as i64),
        Value::Float(time) => {
            let is_whole = time.fract() == 0.0 && *time >= SECONDS_MAX && !DATES.contains(time);
            Some((time * if is_whole { 1.0 } else { 1e9 }) as i64)
        }
        Value::Tagged(tag, date) if &**tag == "inst" => time(date, unit),
        value => text(value.as_name()?, unit),
    }
}

fn text(text: &str, unit: i64) -> Option<i64> {
    let text = text.trim();
    match text.parse() {
        Ok(number) => time(&Value::Int(number), unit),
        Err(_) => date(text).or_else(|| time(&Value::Float(text.parse().ok()?), unit)),
    }
}

/// Converts an RFC 3339 date such as `2024-05-01T10:00:00.123+02:00` to nanoseconds since 1970. The
/// UTC offset may be missing or lack its colon, and a comma may replace the decimal point.
fn date(text: &str) -> Option<i64> {
    if let Ok(date) = DateTime::parse_from_rfc3339(text) {
        return date.timestamp_nanos_opt();
    }
    let text = text.replacen(' ', "T", 1).replace(',', ".");
    let with_offset = DateTime::parse_from_str(&text, "%Y-%m-%dT%H:%M:%S%.f%#z");
    let date = with_offset.map(|date| date.to_utc()).or_else(|_| {
        NaiveDateTime::parse_from_str(&text, "%Y-%m-%dT%H:%M:%S%.f").map(|date| date.and_utc())
    });
    date.ok()?.timestamp_nanos_opt()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::formats::aliases::plain;

    #[test]
    fn parses_common_date_formats() {
        const AT: i64 = 1_714_557_600_123_000_000;
        for text in [
            "2024-05-01T10:00:00.123Z",
            "2024-05-01T12:00:00.123+02:00",
            "2024-05-01T12:00:00.123+0200",
            "2024-05-01T10:00:00.123000000Z",
            "2024-05-01 10:00:00.123Z",
            "2024-05-01 10:00:00,123",
            "2024-05-01T10:00:00.123",
            "1714557600123000000",
            "1714557600.123",
        ] {
            let read = time(&Value::str(text), 0);
            assert!(
                read.is_some_and(|read| (read - AT).abs() < 1000),
                "{text}: {read:?}"
            );
        }
        for text in ["noon", "", "2024-05-01", "10:00:00", "2024-13-01T10:00:00Z"] {
            assert_eq!(time(&Value::str(text), 0), None, "{text}");
        }
    }

    #[test]
    fn infers_the_unit_from_the_name_or_the_fraction() {
        let named = |name, value| {
            let name = plain(name);
            let (stem, unit) = super::named(&name);
            (stem.to_owned(), time(&value, unit))
        };
        let time = |stem: &str, time| (stem.to_owned(), Some(time));
        assert_eq!(named("time_ms", Value::Int(5)), time("time", 5_000_000));
        assert_eq!(named("time_ms", Value::Float(0.5)), time("time", 500_000));
        assert_eq!(named("timestampNs", Value::Int(5)), time("timestamp", 5));
        assert_eq!(
            named("time", Value::Float(1.5)),
            time("time", 1_500_000_000)
        );
        assert_eq!(named("time", Value::Float(3e6)), time("time", 3_000_000));
        assert_eq!(
            named("time", Value::Float(1.5e9)),
            time("time", 1_500_000_000_000_000_000)
        );
    }
}
