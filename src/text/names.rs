//! Lenient name matching, suggestions for unknown names, and lists and counts in messages.

pub use faultbench_workloads::name::{Name, deserialize, intern};

/// Minimum Jaro similarity, from 0 to 1, for a "did you mean" suggestion.
const SIMILARITY_MIN: f64 = 0.8;

/// Compares names, ignoring case and surrounding spaces. Treats `-`, `_` and a space as equal.
pub fn same(typed: &str, name: &str) -> bool {
    typed == name || plain(typed) == plain(name)
}

pub fn find<'a>(typed: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    known.into_iter().find(|name| same(typed, name))
}

/// Normalizes a name to lowercase with hyphens, such as `list-append`.
fn plain(typed: &str) -> String {
    typed.trim().to_lowercase().replace(['_', ' '], "-")
}

/// The error for an unknown name. Suggests a close match, or else lists all known names.
pub fn missing<'a>(what: &str, typed: &str, known: impl IntoIterator<Item = &'a str>) -> String {
    let known: Vec<&str> = known.into_iter().collect();
    let choose = match closest(typed, known.iter().copied()) {
        Some(name) => format!("did you mean {name:?}?"),
        None if known.is_empty() => "there are none".to_owned(),
        None => format!("choose from {}", known.join(", ")),
    };
    format!("there is no {what} {typed:?}; {choose}")
}

/// The name that was probably meant, if any is close.
pub fn closest<'a>(typed: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let meant = plain(typed);
    let likeness = |name: &str| strsim::jaro(&meant, &plain(name));
    let close = known
        .into_iter()
        .filter(|it| likeness(it) >= SIMILARITY_MIN);
    close.max_by(|a, b| likeness(a).total_cmp(&likeness(b)))
}

/// The names that are close to `typed` or contain it, the closest first.
pub(crate) fn similar<'a>(typed: &str, known: impl Iterator<Item = &'a str>) -> Vec<&'a str> {
    let meant = plain(typed);
    let likeness = |name: &str| strsim::jaro(&meant, &plain(name));
    let mut close = Vec::from_iter(
        known.filter(|it| likeness(it) >= SIMILARITY_MIN || plain(it).contains(&meant)),
    );
    close.sort_by(|a, b| likeness(b).total_cmp(&likeness(a)).then(a.cmp(b)));
    close.dedup();
    close
}

/// Splits a comma-separated list, ignoring spaces and empty entries.
pub fn list(text: &str) -> impl Iterator<Item = &str> {
    text.split(',')
        .map(str::trim)
        .filter(|entry| !entry.is_empty())
}

/// Formats a count with its noun, as in `1 fault` or `2 faults`.
pub fn counted(count: usize, noun: &str) -> String {
    let plural = if noun.ends_with("sh") { "es" } else { "s" };
    format!("{count} {noun}{}", if count == 1 { "" } else { plural })
}

/// Joins names as in "n1, n2 and n4". Returns `None` if there are none.
pub fn joined(names: &[&str]) -> Option<String> {
    Some(match names.split_last()? {
        (only, []) => (*only).to_owned(),
        (last, others) => format!("{} and {last}", others.join(", ")),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_found_however_they_are_typed() {
        let known = ["bank", "list-append", "G1c"];
        for typed in ["list-append", "List_Append", " list append "] {
            assert_eq!(find(typed, known), Some("list-append"), "{typed}");
        }
        assert_eq!(find("g1C", known), Some("G1c"));
        assert_eq!(find("listappend", known), None);
        assert!(list("kill, pause,,").eq(["kill", "pause"]));
    }

    #[test]
    fn only_close_matches_are_suggested() {
        let message = |typed: &str| missing("anomaly", typed, ["lost", "wrong-total"]);
        let misspelt = r#"there is no anomaly "wrong-totl"; did you mean "wrong-total"?"#;
        assert_eq!(message("wrong-totl"), misspelt);
        let unknown = r#"there is no anomaly "Quux"; choose from lost, wrong-total"#;
        assert_eq!(message("Quux"), unknown);
        assert!(missing("bug", "x", []).ends_with("there are none"));
    }
}
