//! Makes JSON of what encoders write in its place: raw bytes in strings, half of a surrogate pair,
//! and numbers that are not finite.

/// Turns those values into text, and leaves everything else as it is.
pub(super) fn repaired(line: &[u8]) -> String {
    let line = String::from_utf8_lossy(line);
    let mut rest = &*line;
    let mut json = String::new();
    let mut is_in_string = false;
    while let Some(first) = rest.chars().next() {
        let (token, after) = rest.split_at(token_bytes(rest, is_in_string).max(first.len_utf8()));
        let is_odd = match first {
            '\\' => {
                is_in_string && serde_json::from_str::<String>(&format!("\"{token}\"")).is_err()
            }
            _ if is_in_string => first < ' ',
            _ => token.parse::<f64>().is_ok_and(|it| !it.is_finite()),
        };
        if is_odd {
            let quoted = serde_json::Value::from(token).to_string();
            json += if is_in_string { &quoted[1..quoted.len() - 1] } else { &quoted };
        } else {
            json += token;
        }
        is_in_string ^= first == '"';
        rest = after;
    }
    json
}

/// The length of the escape or the bare word with which the text begins, or else 0.
fn token_bytes(text: &str, is_in_string: bool) -> usize {
    if !is_in_string {
        let is_of_word = |c: &u8| c.is_ascii_alphanumeric() || b"+-.".contains(c);
        return text.bytes().take_while(is_of_word).count();
    }
    let unit = |at: usize| u16::from_str_radix(text.get(at..at + 6)?.strip_prefix("\\u")?, 16).ok();
    match text.as_bytes() {
        [b'\\', next, ..] if next.is_ascii() => match (unit(0), unit(6)) {
            (Some(0xd800..0xdc00), Some(0xdc00..0xe000)) => 12,
            (Some(_), _) => 6,
            (None, _) => 2,
        },
        _ => 0,
    }
}
