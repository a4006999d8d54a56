//! Parses and prints percentages, durations and rates exactly: `1.5%` is 15,000 parts per million.

use std::fmt;
use std::str::FromStr;

const MILLION: u32 = 1_000_000;

/// A share of packets, in millionths.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Share {
    pub ppm: u32,
}

impl Share {
    /// The probability that at least one of two independent events occurs.
    #[must_use]
    pub fn or(self, other: Share) -> Share {
        let [a, b] = [self.ppm, other.ppm].map(|ppm| u64::from(ppm.min(MILLION)));
        let million = u64::from(MILLION);
        let neither = (million - a) * (million - b) / million;
        Share {
            ppm: MILLION - neither as u32,
        }
    }

    /// Halves the share if it is above 1%. At smaller shares, most faults would hit no packets.
    #[must_use]
    pub fn half(self) -> Share {
        if self.ppm <= MILLION / 100 { self } else { Share { ppm: self.ppm / 2 } }
    }

    pub fn fraction(self) -> f64 {
        f64::from(self.ppm) / f64::from(MILLION)
    }
}

/// The maximum number of decimal places in a percentage. One millionth is 0.0001%.
const PERCENT_DECIMALS: usize = 4;

impl FromStr for Share {
    type Err = String;

    fn from_str(text: &str) -> Result<Share, String> {
        let ppm = text
            .trim_end()
            .strip_suffix('%')
            .and_then(|percent| scaled(percent.trim(), PERCENT_DECIMALS))
            .and_then(|ppm| u32::try_from(ppm).ok());
        match ppm {
            Some(ppm @ 1..=MILLION) => Ok(Share { ppm }),
            _ => Err(format!(
                "invalid percentage {text:?}: expected 0.0001% to 100%"
            )),
        }
    }
}

impl fmt::Display for Share {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}%", unscaled(self.ppm.into(), PERCENT_DECIMALS))
    }
}

/// A unit's name and decimal exponent. For example, `ms` is 10^3 microseconds.
type Unit = (&'static str, usize);

/// `s` must come last, because it is a suffix of the other units. Microseconds may be written with
/// either the micro sign or the Greek letter mu.
const DURATIONS: [Unit; 5] = [
    ("ms", 3),
    ("us", 0),
    ("\u{b5}s", 0),
    ("\u{3bc}s", 0),
    ("s", 6),
];
const RATES: [Unit; 4] = [("gbit", 9), ("mbit", 6), ("kbit", 3), ("bit", 0)];

/// Microseconds written as `250us`, `20ms` or `1.5s`.
pub(super) fn parse_us(text: &str) -> Option<u64> {
    with_unit(text, &DURATIONS)
}

pub(super) fn show_us(us: u64) -> String {
    match us {
        0..1_000 => format!("{us}us"),
        1_000..1_000_000 => format!("{}ms", unscaled(us, 3)),
        _ => format!("{}s", unscaled(us, 6)),
    }
}

/// Parses bits per second, such as `10mbit`. As in tc(8), a kilobit is 1000 bits.
pub(super) fn parse_rate(text: &str) -> Option<u64> {
    let rate = text.trim_end();
    with_unit(rate.strip_suffix("/s").unwrap_or(rate), &RATES)
}

pub(super) fn show_rate(bits: u64) -> String {
    let fits = |&&(_, decimals): &&Unit| bits >= 10_u64.pow(decimals as u32);
    let (unit, decimals) = RATES.iter().find(fits).unwrap_or(&("bit", 0));
    format!("{}{unit}", unscaled(bits, *decimals))
}

/// Units are case-insensitive and may follow a space.
fn with_unit(text: &str, units: &[Unit]) -> Option<u64> {
    let text = text.trim().to_lowercase();
    let (number, decimals) = units
        .iter()
        .find_map(|(unit, decimals)| Some((text.strip_suffix(unit)?, *decimals)))?;
    scaled(number.trim_end(), decimals)
}

/// Parses a decimal number and multiplies it by 10^`decimals`. For example, `scaled("1.5", 3)` is
/// 1500. Returns `None` if the number is malformed, too precise or too large.
fn scaled(text: &str, decimals: usize) -> Option<u64> {
    let (whole, part) = text.split_once('.').unwrap_or((text, "0"));
    let digits = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    let part_digits = part.trim_end_matches('0');
    if !digits(whole) || !digits(part) || part_digits.len() > decimals {
        return None;
    }
    format!("{whole}{part_digits:0<decimals$}").parse().ok()
}

/// The inverse of [`scaled`]. Omits trailing zeros.
fn unscaled(value: u64, decimals: usize) -> String {
    let scale = 10_u64.pow(decimals as u32);
    let (whole, part) = (value / scale, value % scale);
    if part == 0 {
        return whole.to_string();
    }
    let part = format!("{part:0decimals$}");
    format!("{whole}.{}", part.trim_end_matches('0'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_and_writes_decimals_exactly() {
        for (text, ppm) in [("1%", 10_000), ("0.5%", 5_000), ("0.0001%", 1)] {
            let share: Share = text.parse().unwrap();
            assert_eq!((share.ppm, share.to_string().as_str()), (ppm, text));
        }
        for (text, us) in [("250us", 250), ("1.5ms", 1_500), ("2.000001s", 2_000_001)] {
            assert_eq!(parse_us(text), Some(us));
            assert_eq!(show_us(us), text);
        }
        for (text, bits) in [("10mbit", 10_000_000), ("1.5kbit", 1_500), ("9bit", 9)] {
            assert_eq!(parse_rate(text), Some(bits));
            assert_eq!(show_rate(bits), text);
        }
        for typed in ["1500\u{b5}s", "1500\u{3bc}s", "1.50 MS"] {
            assert_eq!(parse_us(typed), Some(1_500), "{typed}");
        }
        assert_eq!("10 %".parse(), Ok(Share { ppm: 100_000 }));
        assert_eq!(parse_rate("10 Mbit/s"), Some(10_000_000));
    }

    #[test]
    fn rejects_invalid_numbers() {
        for text in [
            "", "%", "1", "-1%", "+1%", "1.%", ".5%", "0%", "100.1%", "0.00001%",
        ] {
            assert!(text.parse::<Share>().is_err(), "{text}");
        }
        for text in ["", "ms", "20", "0.5us", "1e3ms", "99999999999999999999s"] {
            assert_eq!(parse_us(text), None, "{text}");
        }
    }
}
