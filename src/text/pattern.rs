//! Patterns for file names and log lines, in which `*` stands for any text. Patterns are typed by
//! users, or derived from a name or a line by leaving out the parts that vary.

/// A log message is identified by this many words. The rest is mostly data.
pub(crate) const MESSAGE_WORDS_MAX: usize = 24;
/// The words of a timestamp.
const DATE_WORDS: [&str; 21] = [
    "Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec", "Mon",
    "Tue", "Wed", "Thu", "Fri", "Sat", "Sun", "AM", "PM",
];

/// Whether the pattern covers all of `text`.
pub(crate) fn covers(pattern: &str, text: &str) -> bool {
    let Some((first, rest)) = pattern.split_once('*') else {
        return pattern == text;
    };
    let (middle, last) = rest.rsplit_once('*').unwrap_or(("", rest));
    let between = text
        .strip_prefix(first)
        .and_then(|it| it.strip_suffix(last));
    between.is_some_and(|between| occurs_in(middle, between))
}

/// Whether the pattern covers some part of `line`.
pub fn occurs_in(pattern: &str, line: &str) -> bool {
    let mut parts = pattern.split('*');
    let rest = parts.try_fold(line, |rest, part| Some(rest.split_once(part)?.1));
    rest.is_some()
}

/// Whether the pattern covers the last components of a relative path, or all of them if it begins
/// with `./`. A `*` stays within its component.
pub fn matches_path(pattern: &str, path: &str) -> bool {
    let whole = pattern.strip_prefix("./");
    let mut components = path.rsplit('/');
    let mut wanted = whole.unwrap_or(pattern).rsplit('/');
    wanted.all(|part| components.next().is_some_and(|it| covers(part, it)))
        && (whole.is_none() || components.next().is_none())
}

/// The pattern for a relative path and others of its kind: `wal/0007.log` gives `./wal/*.log`.
pub fn file_class(path: &str) -> String {
    let mut class = String::from("./");
    let mut push = |c: char| {
        if c != '*' || !class.ends_with('*') {
            class.push(c);
        }
    };
    let mut is_in_id = false;
    for piece in path.split_inclusive(|c: char| !c.is_ascii_alphanumeric()) {
        let word = piece.trim_end_matches(|c: char| !c.is_ascii_alphanumeric());
        // A group of a UUID may have no digit.
        let is_group = is_in_id && word.len() == 4 && word.bytes().all(|c| c.is_ascii_hexdigit());
        let varies = is_generated(word) || is_group;
        is_in_id = varies && piece.ends_with('-');
        for (at, c) in piece.char_indices() {
            // A class must fit into a schedule without quotes.
            let is_plain = c.is_ascii_alphabetic() || "/.-_$+=@".contains(c);
            push(if is_plain && !(varies && at < word.len()) { c } else { '*' });
        }
    }
    class
}

/// Whether a word looks like a hexadecimal number or a random name.
fn is_generated(word: &str) -> bool {
    let has = |text: &str, is: fn(&u8) -> bool| text.as_bytes().iter().any(is);
    let is_number = has(word, u8::is_ascii_digit) && word.bytes().all(|c| c.is_ascii_hexdigit());
    let stem = word.trim_end_matches(|c: char| c.is_ascii_digit());
    let has_mixed_case = has(word, u8::is_ascii_lowercase) && has(word, u8::is_ascii_uppercase);
    is_number || word.len() >= 6 && (has(stem, u8::is_ascii_digit) || has_mixed_case)
}

/// What a log line has in common with other lines from the same statement.
pub fn message(line: &str) -> String {
    // The line may be cut off, so it is not parsed as JSON.
    let field = |name: &&str| line.split_once(name)?.1.split('"').next();
    let fields = [r#""msg":""#, r#""message":""#, r#" msg=""#];
    let text = fields.iter().find_map(field).unwrap_or(line);
    let pieces = text.split([' ', '"']).filter(|piece| !is_path(piece));
    let words = pieces.flat_map(|piece| piece.split(|c: char| !c.is_alphanumeric() && c != '_'));
    Vec::from_iter(words.filter(|word| is_fixed(word)).take(MESSAGE_WORDS_MAX)).join(" ")
}

/// A path has the name of the run in it.
fn is_path(piece: &str) -> bool {
    piece.find('/') != piece.rfind('/')
}

/// The line with an ellipsis for each path. It still has the same [`message`].
#[cfg(can_run)]
pub(crate) fn without_paths(line: &str) -> String {
    let pieces = line.split_inclusive([' ', '"']).flat_map(|piece| {
        let word = piece.trim_end_matches([' ', '"', ':', ',']);
        [if is_path(word) { "…" } else { word }, &piece[word.len()..]]
    });
    pieces.collect()
}

/// False for a number, a part of a date, or a random name such as `kPqXbTw`.
fn is_fixed(word: &str) -> bool {
    let (mut has_upper, mut lower, mut lower_max) = (false, 0, 0);
    for byte in word.bytes() {
        if byte.is_ascii_digit() {
            return false;
        }
        has_upper |= byte.is_ascii_uppercase();
        lower = if byte.is_ascii_lowercase() { lower + 1 } else { 0 };
        lower_max = lower_max.max(lower);
    }
    let vowels = || word.matches(|c| "aeiouyAEIOUY".contains(c)).count();
    match word.len() {
        0 => false,
        2 | 3 if has_upper => !DATE_WORDS.contains(&word),
        6.. if has_upper && lower_max > 0 => lower_max >= 4 && 6 * vowels() >= word.len(),
        _ => true,
    }
}

#[cfg(test)]
#[cfg(can_run)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn by_backtracking(pattern: &[u8], text: &[u8]) -> bool {
        match pattern.split_first() {
            None => text.is_empty(),
            Some((b'*', rest)) => (0..=text.len()).any(|at| by_backtracking(rest, &text[at..])),
            Some((c, rest)) => text.first() == Some(c) && by_backtracking(rest, &text[1..]),
        }
    }

    proptest! {
        #[test]
        fn matching_agrees_with_backtracking(pattern in "[ab*]{0,6}", text in "[ab]{0,7}") {
            let expected = |pattern: &str| by_backtracking(pattern.as_bytes(), text.as_bytes());
            prop_assert_eq!(covers(&pattern, &text), expected(&pattern));
            prop_assert_eq!(occurs_in(&pattern, &text), expected(&format!("*{pattern}*")));
        }

        #[test]
        fn a_class_matches_its_file(path in "[a-cX0-9 ;'é*./-]{0,16}") {
            let class = file_class(&path);
            prop_assert!(matches_path(&class, &path), "{}", class);
            prop_assert!(!class.contains([' ', ';', '\'']));
        }
    }

    #[test]
    fn a_pattern_names_the_end_of_a_path() {
        let matches = |pattern| matches_path(pattern, "db/wal/7.wal");
        assert_eq!(["*.wal", "wal/*", "./db/*/*"].map(matches), [true; 3]);
        assert_eq!(
            ["wal", "./*.wal", "db/*", "x/db/wal/*"].map(matches),
            [false; 4]
        );
    }

    #[test]
    fn classes_leave_out_numbers_and_random_names() {
        for (path, class) in [
            ("wal/00000000000000a1-000000000000000f.wal", "./wal/*-*.wal"),
            ("version-2/log.10000000b", "./version-*/log.*"),
            ("snap/tmp48213", "./snap/tmp*"),
            (
                "groups/S-R3F-kPq9XbTw/msgs/1.blk",
                "./groups/S-R*F-*/msgs/*.blk",
            ),
            ("1b9d6bcd-bbfd-4b2d.feed", "./*-*-*.feed"),
            ("snap/db", "./snap/db"),
        ] {
            assert_eq!(file_class(path), class);
        }
    }

    #[test]
    fn lines_of_one_statement_have_one_message() {
        let line = "12:00:01.5 INFO 8e9e05c5 became leader at term 12";
        assert_eq!(message(line), "INFO became leader at term");
        let json = r#"{"level":"info","msg":"saved snapshot","path":"/a/b"}"#;
        assert_eq!(message(json), "saved snapshot");
        let java =
            "Sat Dec 26 kPqXbTw oxrbCjkq Unable to read /store/a-b/log: java.io.EOFException";
        assert_eq!(message(java), "Unable to read java io EOFException");
    }
}
