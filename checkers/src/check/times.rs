//! Gives the times in a finding as many digits as they need to differ.
//!
//! A sentence is put together from parts that know nothing of each other. So each time is first
//! written in full, with a mark that sets it apart from the client's own text.

use std::collections::BTreeSet;

use serde_json::Value as Json;

/// A narrow space, and the unit.
const MARK: &str = "\u{202f}s";
const DIGITS_MIN: usize = 3;
const DIGITS_MAX: usize = 9;
const NS_PER_S: i128 = 1_000_000_000;

/// Formats nanoseconds as seconds, to be [rounded](round) later.
pub(crate) fn seconds(nanoseconds: i64) -> String {
    format!("{}{MARK}", with_digits(nanoseconds, DIGITS_MAX))
}

/// The fewest digits, but at least those of milliseconds, with which distinct times differ.
pub fn digits_for(nanoseconds: impl IntoIterator<Item = i64>) -> usize {
    let times = BTreeSet::from_iter(nanoseconds);
    let differ = |digits: &usize| {
        BTreeSet::from_iter(times.iter().map(|it| with_digits(*it, *digits))).len() == times.len()
    };
    (DIGITS_MIN..DIGITS_MAX).find(differ).unwrap_or(DIGITS_MAX)
}

/// Formats nanoseconds as a number of seconds, with at most nine `digits` after the point.
pub fn with_digits(nanoseconds: i64, digits: usize) -> String {
    let digits = digits.min(DIGITS_MAX);
    let per_s = 10i128.pow(digits as u32);
    let units = (i128::from(nanoseconds).abs() * per_s + NS_PER_S / 2) / NS_PER_S;
    let sign = if nanoseconds < 0 && units > 0 { "-" } else { "" };
    format!("{sign}{}.{:0digits$}", units / per_s, units % per_s)
}

/// Splits a text that ends with a time in full.
fn split_time(text: &str) -> Option<(&str, i64)> {
    let (whole, fraction) = text.rsplit_once('.')?;
    let before = whole.trim_end_matches(|it: char| it.is_ascii_digit());
    let before = before.strip_suffix('-').unwrap_or(before);
    let digits = [&whole[before.len()..], fraction].concat();
    (fraction.len() == DIGITS_MAX).then_some((before, digits.parse().ok()?))
}

/// The digits that keep a time below a millisecond from looking like zero. It gets two that count.
fn digits_to_show(nanoseconds: i64) -> usize {
    let Some(lead) = nanoseconds.checked_ilog10() else {
        return DIGITS_MIN;
    };
    match DIGITS_MAX.saturating_sub(lead as usize) {
        ..=DIGITS_MIN => DIGITS_MIN,
        first => (first + 1).min(DIGITS_MAX),
    }
}

/// Rounds all times in these texts alike.
pub(super) fn round(texts: Vec<&mut String>) {
    let parts = texts.iter().flat_map(|it| it.split_inclusive(MARK));
    let times = parts.filter_map(|it| split_time(it.strip_suffix(MARK)?));
    let times = Vec::from_iter(times.map(|(_, time)| time));
    let least = times.iter().map(|it| digits_to_show(*it)).max();
    let digits = digits_for(times).max(least.unwrap_or(0));
    let rounded = |part: &str| match part.strip_suffix(MARK).and_then(split_time) {
        Some((before, time)) => format!("{before}{} s", with_digits(time, digits)),
        None => part.to_owned(),
    };
    for text in texts.into_iter().filter(|it| it.contains(MARK)) {
        *text = text.split_inclusive(MARK).map(rounded).collect();
    }
}

/// Collects the strings in `json`.
pub(super) fn strings<'a>(json: &'a mut Json, all: &mut Vec<&'a mut String>) {
    match json {
        Json::String(text) => all.push(text),
        Json::Array(items) => items.iter_mut().for_each(|it| strings(it, all)),
        Json::Object(fields) => fields.values_mut().for_each(|it| strings(it, all)),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_get_the_digits_that_tell_them_apart() {
        for (times, expected) in [
            ([12_481_000_000, 12_481_000_000], "12.481 s, 12.481 s"),
            ([999_600_000, 0], "1.000 s, 0.000 s"),
            ([41_300, 41_300], "0.000041 s, 0.000041 s"),
            ([1_000_100, 1_000_200], "0.0010001 s, 0.0010002 s"),
            ([-1, 1], "-0.000000001 s, 0.000000001 s"),
            ([i64::MIN, 0], "-9223372036.855 s, 0.000 s"),
        ] {
            let mut text = format!("1.000000001 s: {}", times.map(seconds).join(", "));
            round(vec![&mut text]);
            assert_eq!(text, format!("1.000000001 s: {expected}"));
        }
    }
}
