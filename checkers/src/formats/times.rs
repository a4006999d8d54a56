//! Parses times as other tools write them: as numbers, or [`spelled`] out. Decimals are parsed
//! digit by digit, because a float cannot tell nanoseconds apart in a time since 1970.

mod spelled;

use crate::history::Value;

/// Each unit that a map can name, with its length in nanoseconds.
pub(super) const UNITS: [(&str, i64); 4] = [
    ("s", 1_000_000_000),
    ("ms", 1_000_000),
    ("us", 1000),
    ("ns", 1),
];

/// Times are compared in attoseconds. This many make a nanosecond.
pub(super) const PER_NANOSECOND: i128 = 1_000_000_000;

pub(super) const HOUR_NS: i64 = 3_600_000_000_000;
/// In seconds since 1970.
pub(super) const YEAR_2010: i64 = 1_262_304_000;

/// Strips a unit suffix such as `ms` from a normalized name. Also returns the number of nanoseconds
/// per unit, or 0 if there is no suffix.
pub(super) fn named(name: &str) -> (&str, i64) {
    const SUFFIXES: [(&str, i64); 13] = [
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
        ("secs", 1_000_000_000),
        ("sec", 1_000_000_000),
    ];
    SUFFIXES
        .iter()
        .find_map(|(unit, nanos)| Some((name.strip_suffix(unit)?, *nanos)))
        .unwrap_or((name, 0))
}

/// The seconds in a length of time such as `1m2.5s`.
pub(crate) fn seconds_in(text: &str) -> Option<f64> {
    spelled::duration(text).map(|nanoseconds| nanoseconds as f64 / 1e9)
}

/// A time as written, before its unit is known.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Written {
    /// `fraction` counts parts of 10^18, and has the sign of the number.
    Number { whole: i64, fraction: i64 },
    /// A date, counted from 1970, or a length of time with its unit.
    Nanoseconds(i64),
    /// Nanoseconds since midnight.
    OfDay(i64),
    /// A date with the year last. Only all dates of a file tell whether the day comes first.
    Unordered(Unordered),
}

/// The order of day and month in a date such as 01/02/2024.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Dates {
    DayFirst,
    MonthFirst,
}

impl Dates {
    pub const ALL: [Dates; 2] = [Dates::DayFirst, Dates::MonthFirst];

    pub fn name(self) -> &'static str {
        match self {
            Dates::DayFirst => "day-first",
            Dates::MonthFirst => "month-first",
        }
    }
}

/// Nanoseconds since 1970 in each order in which the date exists. There is at least one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Unordered {
    day_first: Option<i64>,
    month_first: Option<i64>,
    /// The three numbers of the date, as written.
    pub numbers: [u16; 3],
}

impl Unordered {
    pub fn read(self, dates: Dates) -> Option<i64> {
        match dates {
            Dates::DayFirst => self.day_first,
            Dates::MonthFirst => self.month_first,
        }
    }

    /// With two digits, the year could also be the first number.
    pub fn has_short_year(self) -> bool {
        self.numbers[2] < 100
    }
}

impl Written {
    pub fn of(value: &Value) -> Option<Written> {
        match value {
            Value::Int(whole) => Some(Written::Number {
                whole: *whole,
                fraction: 0,
            }),
            Value::Float(number) => decimal(&number.to_string()),
            Value::BigNumber(digits) => decimal(digits),
            Value::Tagged(tag, date) if &**tag == "inst" => Written::of(date),
            Value::Map(members) => spelled::object(members).map(Written::Nanoseconds),
            Value::List(parts) => match parts.as_slice() {
                [Value::Int(seconds), Value::Int(nanos @ 0..1_000_000_000)] => {
                    let whole = seconds.checked_mul(1_000_000_000)?;
                    whole.checked_add(*nanos).map(Written::Nanoseconds)
                }
                _ => None,
            },
            value => {
                let text = value.as_name()?.trim();
                decimal(text).or_else(|| spelled::text(text))
            }
        }
    }

    /// The time in attoseconds, if a number counts `unit` nanoseconds.
    pub fn exact(self, unit: i64) -> i128 {
        match self {
            Written::Nanoseconds(nanos) | Written::OfDay(nanos) => {
                i128::from(nanos) * PER_NANOSECOND
            }
            Written::Unordered(date) => {
                let nanos = date.day_first.or(date.month_first);
                Written::Nanoseconds(nanos.unwrap_or_default()).exact(unit)
            }
            Written::Number { whole, fraction } => {
                let unit = i128::from(unit);
                i128::from(whole) * unit * PER_NANOSECOND
                    + i128::from(fraction) * unit / PER_NANOSECOND
            }
        }
    }
}

/// Rounds attoseconds down to nanoseconds.
pub(super) fn nanoseconds(exact: i128) -> i64 {
    (exact / PER_NANOSECOND).clamp(i64::MIN.into(), i64::MAX.into()) as i64
}

/// Guesses the unit of times with fractions from the earliest. Such times are seconds, unless they
/// are a time between 2010 and 2050 in another unit, or too large for seconds.
pub(super) fn unit_of_fractions(earliest: i64) -> i64 {
    let fits = |unit: &i64| earliest < 2 * YEAR_2010 * (1_000_000_000 / unit);
    UNITS.iter().map(|unit| unit.1).find(fits).unwrap_or(1)
}

/// Whether a text is a number with thousands separators, such as `1,250,000` or `1 250.5`.
pub(super) fn has_grouped_digits(text: &str) -> bool {
    const MARKS: [char; 8] = [',', '.', ' ', '\'', '’', '_', '\u{a0}', '\u{202f}'];
    let groups = Vec::from_iter(text.trim().split(MARKS));
    let is_number = |group: &&str| !group.is_empty() && group.bytes().all(|it| it.is_ascii_digit());
    groups.iter().all(is_number)
        && matches!(groups.as_slice(), [first, second, ..] if first.len() <= 3 && second.len() == 3)
}

fn decimal(text: &str) -> Option<Written> {
    const DIGITS: usize = 18;
    if text.contains(['e', 'E']) {
        return decimal(&text.parse::<f64>().ok()?.to_string());
    }
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    if !fraction.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let digits = fraction.bytes().chain([b'0'; DIGITS]).take(DIGITS);
    let fraction = digits.fold(0, |sum, digit| sum * 10 + i64::from(digit - b'0'));
    Some(Written::Number {
        whole: whole.parse().ok()?,
        fraction: if text.starts_with('-') { -fraction } else { fraction },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(value: Value, unit: i64) -> Option<i64> {
        Written::of(&value).map(|time| nanoseconds(time.exact(unit)))
    }

    #[test]
    fn parses_common_date_formats() {
        for text in [
            "2024-05-01T10:00:00.123Z",
            "2024-05-01T12:00:00.123+02:00",
            "2024-05-01T12:00:00.123+0200",
            "2024-05-01T10:00:00.123000000Z",
            "2024-05-01 10:00:00.123Z",
            "2024-05-01 10:00:00,123",
            "2024-05-01T10:00:00.123",
            "1714557600.123",
            "2024-05-01 12:00:00.123 +0200 CEST m=+0.004",
            "2024-05-01 07:00:00.123 -0300 -03",
            "2024/05/01 10:00:00.123000",
            "2024-05-01 10:00:00.123 UTC",
            "2024-05-01 12:00:00.123 +02:00",
            "2024-05-01 9:00:00.123 -01:00:00",
            "2024-05-01T12:00:00.123+02:00[Europe/Paris]",
            "SystemTime { tv_sec: 1714557600, tv_nsec: 123000000 }",
            "01.05.2024 10:00:00,123",
            "1.5.2024, 10:00:00.123",
            "2024.05.01 10:00:00.123",
            "1 May 2024 10:00:00.123",
            "01-May-2024 12:00:00.123 +02:00",
            "01/May/2024:10:00:00.123 +0000",
            "May 1, 2024, 10:00:00.123 AM",
            "Wed May  1 10:00:00.123 2024",
            "Wed May 01 12:00:00.123 CEST 2024",
            "2024-05-01 12:00:00.123 CEST",
            "01.05.2024 11:00:00.123 CET",
            "20240501T100000.123Z",
            "20240501T120000.123+02:00",
            "476266h0m0.123s",
            "1714557600123000µs",
        ] {
            let read = read(Value::str(text), 1_000_000_000);
            assert_eq!(read, Some(1_714_557_600_123_000_000), "{text}");
        }
        for text in [
            "noon",
            "",
            "2024-05-01",
            "25:00:00",
            "3 men",
            "2024-05-01 10:00:00 CST",
            "2024-13-01T10:00:00Z",
        ] {
            assert_eq!(read(Value::str(text), 1), None, "{text}");
        }
    }

    #[test]
    fn times_of_day_count_from_midnight() {
        for text in ["13:00:01.5", "13:00:01,500", "1:00:01.5 PM"] {
            assert_eq!(
                read(Value::str(text), 1),
                Some(46_801_500_000_000),
                "{text}"
            );
        }
    }

    #[test]
    fn fractions_keep_every_digit() {
        let long = Value::BigNumber("1750000000.000000001".into());
        assert_eq!(read(long, 1_000_000_000), Some(1_750_000_000_000_000_001));
        assert_eq!(read(Value::Float(-0.5), 1_000_000), Some(-500_000));
        assert_eq!(named("timestampns"), ("timestamp", 1));
        assert_eq!(unit_of_fractions(100), 1_000_000_000);
        assert_eq!(unit_of_fractions(1_750_000_000_000), 1_000_000);
    }
}
