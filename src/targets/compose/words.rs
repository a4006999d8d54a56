//! Splits a command that is written as one string. Compose does this itself, without a shell.

/// The words of a command, and what Compose drops: everything from an unquoted `;`, `&`, `|`, `<`
/// or `>`.
pub fn split(text: &str) -> Result<(Vec<String>, &str), String> {
    let mut words = Vec::new();
    let mut word: Option<String> = None;
    // The character that ends the current quotation.
    let mut closing = None;
    let mut chars = text.char_indices();
    let mut dropped = "";
    while let Some((at, c)) = chars.next() {
        let kept = match (closing, c) {
            (Some('\'' | '"'), _) if closing == Some(c) => {
                closing = None;
                continue;
            }
            (Some('\''), _) => c,
            (_, '\\') => match chars.next().ok_or("it ends with a backslash")?.1 {
                'n' => '\n',
                't' => '\t',
                escaped => escaped,
            },
            (Some(_), _) => {
                closing = closing.filter(|closing| *closing != c);
                c
            }
            (None, ' ' | '\t' | '\r' | '\n') => {
                words.extend(word.take());
                continue;
            }
            (None, '\'' | '"') => {
                closing = Some(c);
                word.get_or_insert_default();
                continue;
            }
            (None, '`') => *closing.insert(c),
            (None, '(') if text[..at].ends_with('$') => {
                closing = Some(')');
                c
            }
            (None, '(' | ')') => return Err(format!("the {c} needs quotes")),
            (None, ';' | '&' | '|' | '<' | '>') => {
                // In `2>file`, the digit belongs to the redirection.
                word.take_if(|word| c == '>' && word.starts_with(|c: char| c.is_ascii_digit()));
                dropped = &text[at..];
                break;
            }
            (None, _) => c,
        };
        word.get_or_insert_default().push(kept);
    }
    if let Some(closing) = closing {
        return Err(format!("the closing {closing} is missing"));
    }
    words.extend(word);
    Ok((words, dropped))
}
