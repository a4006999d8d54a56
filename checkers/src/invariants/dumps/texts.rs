//! Splits a text that holds several items, as `a,b`, `{a, b}` or `id=7 value=abc` do.

/// A text or a list is judged by this many of its tokens or members.
pub(super) const TOKENS_MAX: usize = 32;
const SEPARATORS: &str = ",;|&{}[]()\"'";
/// What follows a name, as in `members=a,b`.
const SIGNS: [char; 2] = ['=', ':'];

/// Binary data has no parts, since any of its bytes may look like a separator.
fn is_binary(text: &str) -> bool {
    text.contains(|c: char| c.is_control() && !c.is_whitespace() || c == '\u{fffd}')
}

pub(super) fn items(text: &str) -> Vec<&str> {
    if is_binary(text) {
        return vec![text];
    }
    let pieces = text.split(|c: char| c.is_whitespace() || SEPARATORS.contains(c));
    let mut items = Vec::from_iter(pieces.filter(|piece| !piece.is_empty()));
    let signs = |item: &&str| item.matches(SIGNS).count();
    if let [first, others @ ..] = items.as_slice()
        && others.iter().all(|other| signs(other) < signs(first))
        && let Some((name, item)) = first.split_once(SIGNS)
    {
        items.splice(..1, [name, item]);
    }
    items
}

/// The runs of letters and digits.
pub(super) fn tokens(text: &str) -> impl Iterator<Item = &str> {
    let is_whole = is_binary(text);
    text.split(move |c: char| !is_whole && !c.is_alphanumeric())
        .filter(|token| !token.is_empty())
}

/// What is before, between and after the first tokens.
pub(super) fn separators(text: &str) -> Vec<&str> {
    let start = |token: &str| token.as_ptr().addr() - text.as_ptr().addr();
    let (mut separators, mut end) = (Vec::new(), 0);
    for token in tokens(text).take(TOKENS_MAX + 1) {
        separators.push(&text[end..start(token)]);
        end = start(token) + token.len();
    }
    separators.extend((separators.len() <= TOKENS_MAX).then(|| &text[end..]));
    separators
}

/// Where a text has a whole word.
pub(super) fn positions<'a>(text: &'a str, word: &'a str) -> impl Iterator<Item = usize> + 'a {
    text.match_indices(word).map(|(at, _)| at).filter(|at| {
        !text[..*at].ends_with(char::is_alphanumeric)
            && !text[at + word.len()..].starts_with(char::is_alphanumeric)
    })
}

fn sorted<'t>(parts: impl IntoIterator<Item = &'t str>) -> Vec<&'t str> {
    let mut parts = Vec::from_iter(parts);
    parts.sort_unstable();
    parts
}

fn names(text: &str) -> impl Iterator<Item = &str> {
    tokens(text).filter(|token| token.starts_with(char::is_alphabetic))
}

/// The same for two texts that [`differ_only_in_order`], but not for `-1` and `1`.
pub(super) fn without_order(text: &str) -> String {
    let parts = if names(text).count() > 1 { sorted(tokens(text)) } else { sorted(items(text)) };
    let mut bytes = text.as_bytes().to_vec();
    bytes.sort_unstable();
    format!("{} {}", parts.join(","), bytes.escape_ascii())
}

/// Words may change places whatever is between them, as in `a/b` or `<i>a</i><i>b</i>`.
pub(super) fn differ_only_in_order(one: &str, other: &str) -> bool {
    one.len() == other.len()
        && sorted(tokens(one)) == sorted(tokens(other))
        && (names(one).ne(names(other))
            || items(one) != items(other) && sorted(items(one)) == sorted(items(other)))
}

/// The names and values within a text that begin with a letter, unlike the parts of a date. The
/// hexadecimal parts of an id are too short to count by themselves.
pub(super) fn words(text: &str) -> impl Iterator<Item = &str> {
    let parts = items(text).into_iter().flat_map(|item| item.split(SIGNS));
    let with_tokens = parts.flat_map(|part| {
        let is_word =
            move |token: &&str| *token != part && !token.chars().all(|c| c.is_ascii_hexdigit());
        tokens(part).filter(is_word).chain([part])
    });
    with_tokens.filter(|part| part.starts_with(char::is_alphabetic))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_items_or_words_change_their_order() {
        for (one, other) in [
            ("a,b", "b,a"),
            ("OK 1 2", "OK 2 1"),
            ("2 tags: a, b.", "2 tags: b, a."),
            ("<i>a</i><i>b</i>", "<i>b</i><i>a</i>"),
            ("{'a', 'bc'}", "{'bc', 'a'}"),
            ("user:1\nuser:2\n", "user:2\nuser:1\n"),
            ("members=a:1,b:2", "members=b:2,a:1"),
        ] {
            assert!(differ_only_in_order(one, other), "{one}");
            assert_eq!(without_order(one), without_order(other));
        }
        for (one, other) in [
            ("a=1,b=2", "a=2,b=1"),
            ("a,b", "a;b"),
            ("a,b", "\"b,a\""),
            ("a,a,b", "a,b,b"),
            ("ab", "ba"),
            ("\0,a,b", "\0,b,a"),
        ] {
            assert!(!differ_only_in_order(one, other), "{one}");
        }
    }
}
