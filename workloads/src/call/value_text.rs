//! The text that a store gets for a value. The value's number decides its size and its content, so
//! each byte that returns is verified.

use std::sync::LazyLock;

use faultbench_checkers::Value;

/// More than a block of LevelDB's log, and than a length of 16 bits.
const FILLING_BYTES_MAX: usize = 70_000;
const OFFSETS: usize = 1 << 16;
const QUOTED_CHARS_MAX: usize = 20;

/// SplitMix64. Stored plans depend on it.
fn mixed(number: u64) -> u64 {
    let mut it = number.wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    it = (it ^ it >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    it = (it ^ it >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
    it ^ it >> 31
}

fn filling(value: i64) -> &'static str {
    static LETTERS: LazyLock<String> = LazyLock::new(|| {
        let letter = |at| char::from(b'a' + (mixed(at as u64) % 26) as u8);
        (0..OFFSETS + FILLING_BYTES_MAX).map(letter).collect()
    });
    let draw = |nth: u64, below: usize| (mixed(mixed(value as u64) ^ nth) % below as u64) as usize;
    let sizes = match draw(0, 100) {
        0..60 => 0..64,
        60..91 => 64..1_000,
        91..99 => 1_000..9_000,
        _ => 30_000..FILLING_BYTES_MAX,
    };
    &LETTERS[draw(1, OFFSETS)..][..sizes.start + draw(2, sizes.len())]
}

pub(super) fn of_value(value: i64) -> String {
    format!("{value}:{}", filling(value))
}

/// The value's number, or else a description that equals no value.
pub(super) fn value_in(text: &str) -> Value {
    let number = text.split_once(':').and_then(|(digits, rest)| {
        digits
            .parse()
            .ok()
            .filter(|it: &i64| filling(*it) == rest && it.to_string() == digits)
    });
    number.map_or_else(
        || {
            let start = String::from_iter(text.chars().take(QUOTED_CHARS_MAX));
            Value::str(&format!("{} damaged bytes: {start}", text.len()))
        },
        Value::Int,
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_exact_text_is_a_value() {
        for value in 0..300 {
            let text = of_value(value);
            assert_eq!(value_in(&text), Value::Int(value));
            let cut = &text[..text.len() - 1];
            for damaged in [cut.to_owned(), format!("{cut}\0"), format!("0{text}")] {
                assert_eq!(value_in(&damaged).as_int(), None);
            }
        }
    }

    #[test]
    fn values_range_from_a_few_bytes_to_beyond_a_log_block() {
        let sizes = (0..300).map(|it| of_value(it).len());
        assert!(sizes.clone().min() < Some(8) && sizes.max() > Some(32 << 10));
    }
}
