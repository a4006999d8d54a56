//! Keeps the numbers in a message exact.
//!
//! Parsing turns a whole number beyond 64 bits into a float, and may miss the last digit of a
//! float. Such numbers are therefore parsed as marked strings, and written back as numbers.

use serde_json::Value as Json;

use super::protocol::Message;

/// Starts a string that stands for a number. Unicode reserves this character for internal use.
const MARK: char = '\u{fdd0}';

/// The message's body, with its inexact numbers as marked strings.
pub fn body(message: &Message) -> Json {
    let parsed = serde_json::from_str::<Json>(&marked(&message.line));
    parsed.map_or_else(|_| message.body.clone(), |mut whole| whole["body"].take())
}

/// Turns the marked strings in a message's line back into numbers.
pub fn restore(message: &mut Message) {
    if message.line.contains(MARK) {
        message.line = unmarked(&message.line);
        let whole = serde_json::from_str::<Json>(&message.line);
        message.body = whole.map_or(Json::Null, |mut whole| whole["body"].take());
    }
}

fn marked(json: &str) -> String {
    let (mut out, mut number) = (String::new(), String::new());
    let (mut in_string, mut is_escaped) = (false, false);
    for c in json.chars() {
        let goes_on = !number.is_empty() && "+.eE".contains(c);
        if !in_string && (c.is_ascii_digit() || c == '-' || goes_on) {
            number.push(c);
            continue;
        }
        match std::mem::take(&mut number) {
            whole if whole.is_empty() || whole.parse::<i64>().is_ok() => out += &whole,
            // Equal floats get equal text, however the node wrote them.
            other => match other.parse::<f64>() {
                Ok(float) if other.contains(['.', 'e', 'E']) => {
                    out += &format!("\"{MARK}{float:?}\"");
                }
                _ => out += &format!("\"{MARK}{other}\""),
            },
        }
        out.push(c);
        in_string ^= c == '"' && !is_escaped;
        is_escaped = c == '\\' && !is_escaped;
    }
    out
}

/// Also handles JSON that is quoted within a string, such as the value in an error's text.
pub fn unmarked(json: &str) -> String {
    let mut parts = json.split(MARK);
    let mut out = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (number, rest) = part.split_at(part.find(['"', '\\']).unwrap_or(0));
        let quote = if rest.starts_with('"') { "\"" } else { "\\\"" };
        match (out.strip_suffix(quote), rest.strip_prefix(quote)) {
            (Some(before), Some(after)) if number.parse::<f64>().is_ok() => {
                out.truncate(before.len());
                out.extend([number, after]);
            }
            _ => out.extend([MARK.to_string().as_str(), part]),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn parsed_and_written(json: &str) -> String {
        let parsed: Json = serde_json::from_str(&marked(json)).unwrap();
        unmarked(&parsed.to_string())
    }

    proptest! {
        #[test]
        fn numbers_survive(float in prop::num::f64::NORMAL, whole: i128, text in "[a-e0-9.\"\\\\]*") {
            let json = format!("[{float:?},{{\"a\":{whole}}},{},true,false]", Json::from(text));
            prop_assert_eq!(parsed_and_written(&json), json);
        }
    }

    #[test]
    fn equal_floats_are_equal() {
        assert_eq!(marked("[1.50]"), marked("[15e-1]"));
    }

    #[test]
    fn a_number_in_an_error_text_is_plain() {
        let value: Json = serde_json::from_str(&marked("[0.5]")).unwrap();
        let text = Json::from(format!("{value} differs")).to_string();
        assert_eq!(unmarked(&text), r#""[0.5] differs""#);
    }
}
