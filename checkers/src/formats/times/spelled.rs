//! Parses dates, times of day and durations as programming languages print them.

use chrono::{DateTime, NaiveDateTime, NaiveTime, Timelike};

use super::{HOUR_NS, PER_NANOSECOND, UNITS, Unordered, Written, decimal};
use crate::history::Value;

const SECOND_NS: i64 = 1_000_000_000;

/// The hours by which zones are ahead of UTC. CST, CDT, BST and IST each name several zones.
const ZONES: [(i64, &[&str]); 15] = [
    (0, &["", "Z", "UTC", "GMT", "WET"]),
    (1, &["CET", "WEST"]),
    (2, &["CEST", "EET"]),
    (3, &["EEST", "MSK"]),
    (8, &["HKT", "SGT", "AWST"]),
    (9, &["JST", "KST"]),
    (10, &["AEST"]),
    (11, &["AEDT"]),
    (12, &["NZST"]),
    (13, &["NZDT"]),
    (-4, &["EDT"]),
    (-5, &["EST"]),
    (-6, &["MDT"]),
    (-7, &["MST", "PDT"]),
    (-8, &["PST"]),
];

pub(super) fn text(text: &str) -> Option<Written> {
    let nanoseconds = match text {
        _ if text.ends_with('}') => debugged(text),
        _ if text.starts_with(char::is_numeric)
            && text.find('T') == Some(8)
            && !text.contains(' ') =>
        {
            date(text)
        }
        _ if !text.contains(':') => duration(text),
        _ if text.find(':') <= Some(2) => return of_day(text).map(Written::OfDay),
        _ => {
            return date(text)
                .map(Written::Nanoseconds)
                .or_else(|| local_date(text));
        }
    };
    nanoseconds.map(Written::Nanoseconds)
}

/// Seconds and nanoseconds, as serde writes `SystemTime` and `Duration`, and protobuf a timestamp.
pub(super) fn object(members: &[(Value, Value)]) -> Option<i64> {
    let mut sum: Option<i64> = None;
    for (name, count) in members {
        let part = part(name.as_name()?, count.as_int()?)?;
        sum = Some(sum.unwrap_or(0).checked_add(part)?);
    }
    sum
}

fn part(name: &str, count: i64) -> Option<i64> {
    match name {
        "secs" | "seconds" | "secs_since_epoch" | "tv_sec" => count.checked_mul(SECOND_NS),
        "nanos" | "nanos_since_epoch" | "tv_nsec" => Some(count),
        _ => None,
    }
}

/// Rust's `Instant { tv_sec: 5, tv_nsec: 20 }`.
fn debugged(text: &str) -> Option<i64> {
    let (_, members) = text.strip_suffix('}')?.split_once('{')?;
    members.split(',').try_fold(0i64, |sum, member| {
        let (name, count) = member.split_once(':')?;
        sum.checked_add(part(name.trim(), count.trim().parse().ok()?)?)
    })
}

/// `1m2.5s` or `40µs`.
pub(super) fn duration(mut text: &str) -> Option<i64> {
    let mut sum: i64 = 0;
    loop {
        let (number, rest) = text.split_at(text.find(char::is_alphabetic)?);
        text = rest.trim_start_matches(char::is_alphabetic);
        let number = decimal(number.trim())?;
        let of = |unit| number.exact(unit) / PER_NANOSECOND;
        let nanos = match &rest[..rest.len() - text.len()] {
            "h" => of(SECOND_NS) * i128::from(HOUR_NS / SECOND_NS),
            "m" => of(SECOND_NS) * 60,
            // The micro sign, and the Greek letter.
            "\u{b5}s" | "\u{3bc}s" => of(1000),
            name => of(UNITS.iter().find(|(known, _)| *known == name)?.1),
        };
        sum = sum.checked_add(nanos.try_into().ok()?)?;
        if text.is_empty() {
            return Some(sum);
        }
    }
}

fn of_day(text: &str) -> Option<i64> {
    let text = text.trim_end_matches('Z').replace(',', ".");
    let mut forms = ["%H:%M:%S%.f", "%I:%M:%S%.f %p"].into_iter();
    let time = forms.find_map(|form| NaiveTime::parse_from_str(&text, form).ok())?;
    Some(i64::from(time.num_seconds_from_midnight()) * SECOND_NS + i64::from(time.nanosecond()))
}

/// Nanoseconds since 1970. A date without an offset is in UTC.
fn date(text: &str) -> Option<i64> {
    // Go writes its zero time for a call that never returned.
    if text.starts_with("0001-01-01") {
        return Some(0);
    }
    let standard = DateTime::parse_from_rfc3339(text);
    if let Ok(date) = standard.or_else(|_| DateTime::parse_from_rfc2822(text)) {
        return date.timestamp_nanos_opt();
    }
    let text = text.replace(',', ".");
    let mut forms = [
        "%Y-%m-%d %T%.f",
        "%Y-%m-%dT%T%.f",
        "%Y/%m/%d %T%.f",
        "%Y%m%dT%H%M%S%.f",
    ]
    .into_iter();
    // With a short year, the day could be the first number as well as the last.
    text.get(..4)?.parse::<u16>().ok()?;
    let (local, zone) =
        forms.find_map(|form| NaiveDateTime::parse_and_remainder(&text, form).ok())?;
    local
        .and_utc()
        .timestamp_nanos_opt()?
        .checked_sub(offset(zone)?)
}

/// A date as people write it, such as `17.06.2026 14:00:01` or `Jun 17, 2026 2:00:01 PM`.
fn local_date(text: &str) -> Option<Written> {
    const NAMED: [&str; 4] = ["%d %B %Y", "%d-%B-%Y", "%B %d %Y", "%Y.%m.%d"];
    let text = text
        .replace(", ", " ")
        .replace(',', ".")
        .replace('\u{202f}', " ");
    // `date` and Java put the zone before the year.
    let text = match Vec::from_iter(text.split_whitespace())[..] {
        [weekday, month, day, time, zone, year]
            if time.contains(':') && offset(zone).is_some() && offset(year).is_none() =>
        {
            format!("{weekday} {month} {day} {time} {year} {zone}")
        }
        _ => text,
    };
    let read = |form: &str| {
        let (local, zone) = NaiveDateTime::parse_and_remainder(&text, form).ok()?;
        let nanos = local.and_utc().timestamp_nanos_opt()?;
        nanos.checked_sub(offset(zone)?)
    };
    let with_time = |date: &str| {
        let mut times = ["%T%.f", "%I:%M:%S%.f %p", "%R", "%I:%M %p"].into_iter();
        times.find_map(|time| read(&format!("{date} {time}")))
    };
    let day = text.split(' ').next()?;
    let mark = day.chars().find(|c| !c.is_ascii_digit()).unwrap_or(' ');
    let numbers: Option<Vec<u16>> = day.split(mark).map(|part| part.parse().ok()).collect();
    let numbers = numbers.and_then(|numbers| <[u16; 3]>::try_from(numbers).ok());
    let Some(numbers) = numbers.filter(|it| it[0] < 100 && "./-".contains(mark)) else {
        let mut others = ["%d/%B/%Y:%T%.f", "%a %B %e %T%.f %Y"].into_iter();
        let nanos = NAMED.into_iter().find_map(with_time);
        return nanos
            .or_else(|| others.find_map(read))
            .map(Written::Nanoseconds);
    };
    let year = if numbers[2] < 100 { "%y" } else { "%Y" };
    let day_first = with_time(&format!("%d{mark}%m{mark}{year}"));
    // No country puts the month first in a date with dots.
    let month_first = (mark != '.').then(|| with_time(&format!("%m{mark}%d{mark}{year}")));
    let month_first = month_first.flatten();
    day_first.or(month_first)?;
    Some(Written::Unordered(Unordered {
        day_first,
        month_first,
        numbers,
    }))
}

/// The nanoseconds by which a zone is ahead of UTC. Its name and Go's monotonic clock may follow.
fn offset(zone: &str) -> Option<i64> {
    let offset = zone.trim_start().split([' ', '[']).next()?;
    let mut zones = ZONES.iter();
    if let Some((hours, _)) = zones.find(|(_, names)| names.contains(&offset)) {
        return Some(hours * HOUR_NS);
    }
    let digits = offset.strip_prefix(['+', '-'])?.replace(':', "");
    if !matches!(digits.len(), 2 | 4 | 6) {
        return None;
    }
    let clock = i64::from(format!("{digits:0<6}").parse::<u32>().ok()?);
    let seconds = clock / 10_000 * 3600 + clock / 100 % 100 * 60 + clock % 100;
    Some(if offset.starts_with('-') { -seconds } else { seconds } * SECOND_NS)
}
