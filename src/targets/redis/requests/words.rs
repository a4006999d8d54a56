//! Splits a request into its arguments, as `redis-cli` does.

const UNCLOSED: &str = "a quote is not closed";

/// Adds the request to `sent`, in the form of the protocol.
pub fn encode(request: &str, sent: &mut Vec<u8>) -> Result<(), &'static str> {
    let words = split(request)?;
    sent.extend_from_slice(format!("*{}\r\n", words.len()).as_bytes());
    for word in words {
        sent.extend_from_slice(format!("${}\r\n", word.len()).as_bytes());
        sent.extend_from_slice(&word);
        sent.extend_from_slice(b"\r\n");
    }
    Ok(())
}

fn split(request: &str) -> Result<Vec<Vec<u8>>, &'static str> {
    let (mut words, mut rest) = (Vec::new(), request.as_bytes().trim_ascii_start());
    while !rest.is_empty() {
        let ends = |it: &u8| it.is_ascii_whitespace() || matches!(it, b'"' | b'\'');
        let (plain, mut after) = rest.split_at(rest.iter().position(ends).unwrap_or(rest.len()));
        let mut word = plain.to_vec();
        if let [quote @ (b'"' | b'\''), inside @ ..] = after {
            after = unquote(*quote, inside, &mut word)?;
        }
        if after.first().is_some_and(|it| !it.is_ascii_whitespace()) {
            return Err("a space must follow a closing quote");
        }
        words.push(word);
        rest = after.trim_ascii_start();
    }
    if words.is_empty() { Err("it is empty") } else { Ok(words) }
}

/// Returns what follows the closing quote.
fn unquote<'a>(
    quote: u8,
    mut rest: &'a [u8],
    word: &mut Vec<u8>,
) -> Result<&'a [u8], &'static str> {
    let digit = |it: &u8| char::from(*it).to_digit(16).map(|it| it as u8);
    loop {
        let (byte, length) = match (quote, rest) {
            (_, []) => return Err(UNCLOSED),
            (b'"', [b'\\', b'x', high, low, ..]) => {
                let digits = digit(high).zip(digit(low));
                digits.map_or((b'x', 2), |(high, low)| (high * 16 + low, 4))
            }
            (b'"', [b'\\', b'n', ..]) => (b'\n', 2),
            (b'"', [b'\\', b'r', ..]) => (b'\r', 2),
            (b'"', [b'\\', b't', ..]) => (b'\t', 2),
            (b'"', [b'\\', b'a', ..]) => (0x07, 2),
            (b'"', [b'\\', b'b', ..]) => (0x08, 2),
            (b'"', [b'\\', other, ..]) | (_, [b'\\', other @ b'\'', ..]) => (*other, 2),
            (_, [first, after @ ..]) if *first == quote => return Ok(after),
            (_, [first, ..]) => (*first, 1),
        };
        word.push(byte);
        rest = &rest[length..];
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_and_escapes_are_those_of_redis_cli() {
        let words = split(r#" SET  a\n "" "\xff\n\" \xzz" 'b\'\n' c"d e""#).unwrap();
        let expected: [&[u8]; 6] = [b"SET", br"a\n", b"", b"\xff\n\" xzz", br"b'\n", b"cd e"];
        assert_eq!(words, expected);
        for wrong in ["", "GET \"a", "GET 'a'b", "GET \"a\\"] {
            assert!(split(wrong).is_err(), "{wrong}");
        }
    }
}
