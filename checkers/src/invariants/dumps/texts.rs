//! Splits a text that holds several items, as `a,b`, `{a, b}` or `id=7 value=abc` do.

const SEPARATORS: &str = ",;|&{}[]()\"'";
/// What follows a name, as in `members=a,b`.
const SIGNS: [char; 2] = ['=', ':'];

/// Binary data has no items, since any of its bytes may look like a separator.
pub(super) fn items(text: &str) -> Vec<&str> {
    let is_binary = |c: char| c.is_control() && !c.is_whitespace() || c == '\u{fffd}';
    if text.contains(is_binary) {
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

pub(super) fn sorted_items(text: &str) -> Vec<&str> {
    let mut items = items(text);
    items.sort_unstable();
    items
}

pub(super) fn differ_only_in_order(one: &str, other: &str) -> bool {
    one.len() == other.len()
        && items(one) != items(other)
        && sorted_items(one) == sorted_items(other)
}

/// The names and values within the items that begin with a letter, unlike the parts of a date.
pub(super) fn words(text: &str) -> impl Iterator<Item = &str> {
    let parts = items(text).into_iter().flat_map(|item| item.split(SIGNS));
    parts.filter(|part| part.starts_with(char::is_alphabetic))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_items_change_their_order() {
        for (one, other) in [
            ("a,b", "b,a"),
            ("OK a b", "OK b a"),
            ("{'a', 'bc'}", "{'bc', 'a'}"),
            ("user:1\nuser:2\n", "user:2\nuser:1\n"),
            ("members=a:1,b:2", "members=b:2,a:1"),
        ] {
            assert!(differ_only_in_order(one, other), "{one}");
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
