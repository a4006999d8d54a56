//! Names the characters that text from a web page or a word processor has in place of plain ones.

/// What a character is, and what to do about it.
fn described(c: char) -> Option<[&'static str; 2]> {
    Some(match c {
        '\u{a0}' | '\u{202f}' => ["a no-break space", "replace it with a plain space"],
        '\u{200b}'..='\u{200d}' | '\u{2060}' => ["an invisible character", "delete it"],
        '‘' | '’' | '“' | '”' | '„' => {
            ["a curly quote", "replace it with a straight one"]
        }
        _ if c.is_whitespace() && !c.is_ascii() => {
            ["a special space", "replace it with a plain space"]
        }
        _ => return None,
    })
}

/// The error for a TOML text whose syntax breaks at such a character.
pub(crate) fn in_toml(text: &str) -> Option<String> {
    let span = text.parse::<toml::Table>().err()?.span()?;
    // The parser points at the word with the character, or just behind it.
    let before = text.get(..span.start)?;
    let start = before.trim_end_matches(|c| described(c).is_some()).len();
    let next = text[span.start..].chars().next().map_or(0, char::len_utf8);
    let word = text.get(start..span.end.max(span.start + next))?;
    let mut characters = word.char_indices();
    let (at, c, [what, advice]) = characters.find_map(|(at, c)| Some((at, c, described(c)?)))?;
    let before = &text[..start + at];
    let line = before.matches('\n').count() + 1;
    let column = before.chars().rev().take_while(|c| *c != '\n').count() + 1;
    Some(format!(
        "line {line}, column {column} has {what} (U+{:04X}), which TOML allows only inside a \
         string; {advice}",
        u32::from(c)
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_character_that_breaks_the_syntax_is_named() {
        for (line, expected) in [
            ("nodes =\u{a0}3", "column 8 has a no-break space"),
            ("name =\u{a0}\"a\"", "column 7 has a no-break space"),
            ("nodes\u{a0}= 3", "column 6 has a no-break space"),
            ("name = \"a\"\u{a0}", "column 11 has a no-break space"),
            ("\u{a0}nodes = 3", "column 1 has a no-break space"),
            ("name = “a”", "column 8 has a curly quote"),
        ] {
            let error = in_toml(&format!("[[case]]\n{line}\n")).unwrap_or_default();
            assert!(
                error.starts_with(&format!("line 2, {expected}")),
                "{line}: {error}"
            );
        }
        assert_eq!(in_toml("name = \"a\u{a0}b\"\n"), None);
        assert_eq!(in_toml("name = \"a\u{a0}b\"\nnodes = = 3\n"), None);
    }
}
