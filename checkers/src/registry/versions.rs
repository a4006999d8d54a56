//! Recognizes histories of registers whose answers carry versions.

use rustc_hash::FxHashMap;

use crate::check::versions::version_and_value;
use crate::linearizable::models::versioned::is_mismatch;
use crate::{Op, OpType, Value};

const INCREASING: (&str, &str) = (
    "versioned-register",
    "[version value] pairs, where each write gets a greater version; use --model \
     counting-register if a version is the number of writes, or --model cas-register if each pair \
     is one value",
);
const COUNTING: (&str, &str) = (
    "counting-register",
    "[version value] pairs, where a version is the number of writes, as in the MIT 6.5840 labs; \
     use --model versioned-register to allow gaps",
);

/// The model for the operations of a register's clients and a note for the user, if the operations
/// show versions. They do if the store added a version to a value that it was given without one.
pub(super) fn model(ops: &[Op]) -> Option<(&'static str, &'static str)> {
    let mut invoked: FxHashMap<Option<i64>, &Value> = FxHashMap::default();
    let (mut answers, mut revealing, mut is_counted) = (0, 0, false);
    let mut written = Vec::new();
    let mut read = Vec::new();
    // Beside such reads, a `cas [1 2]` that answers `[4 2]` has found the value 4.
    let is_bare_read =
        |op: &Op| op.kind == OpType::Ok && op.f == "read" && op.value.as_int().is_some();
    let may_swap_versions = !ops.iter().any(is_bare_read);
    for op in ops {
        if op.kind == OpType::Invoke {
            invoked.insert(op.process.client(), &op.value);
            written.extend((op.f == "write").then_some(&op.value));
            continue;
        }
        is_counted |= is_mismatch(op);
        let answer = version_and_value(&op.value).filter(|_| op.kind == OpType::Ok);
        let (Some((Some(_), value)), Some(asked)) = (answer, invoked.get(&op.process.client()))
        else {
            continue;
        };
        if op.f == "read" {
            read.push((&op.value, value));
        } else if **asked != op.value && (op.f != "cas" || may_swap_versions) {
            let bare = version_and_value(asked).map(|(_, bare)| bare);
            let is_alone = value.is_nil() && matches!(op.value, Value::Map(_));
            answers += 1;
            revealing += usize::from(value == *asked || Some(value) == bare || is_alone);
        }
    }
    // An answer such as `[term index]` may end with its argument by chance.
    let is_revealed = revealing > 0 && (may_swap_versions || 2 * revealing >= answers);
    let is_declined = is_counted
        && written
            .iter()
            .all(|value| version_and_value(value).is_some());
    let has_versions = is_revealed || is_declined || reads_reveal(&written, &read);
    has_versions.then_some(if is_counted { COUNTING } else { INCREASING })
}

/// Whether reads return written values with a version that was not written. `read` holds each
/// result that looks like it has a version, whole and without the version.
fn reads_reveal(written: &[&Value], read: &[(&Value, &Value)]) -> bool {
    if read.is_empty() {
        return false;
    }
    // For each value, whether it was written with the version that it replaces.
    let mut known: FxHashMap<String, Vec<Option<i64>>> = FxHashMap::default();
    for value in written {
        let (version, bare) = version_and_value(value).unwrap_or((None, value));
        known.entry(bare.identity()).or_default().push(version);
    }
    // Two different values that were each written once are two rows of a set.
    let is_row = |item: &Value| known.get(&item.identity()).is_some_and(|it| it.len() == 1);
    let are_rows = |whole: &Value| match whole.as_items() {
        Some([a, b]) => a != b && is_row(a) && is_row(b),
        _ => false,
    };
    if read.iter().all(|(whole, _)| are_rows(whole)) {
        return false;
    }
    let mut is_any = false;
    for (whole, bare) in read {
        let version = version_and_value(whole).and_then(|(version, _)| version);
        let Some(versions) = known.get(&bare.identity()) else {
            continue;
        };
        is_any |= versions
            .iter()
            .any(|asked| asked.is_none_or(|asked| Some(asked) < version));
        if versions.iter().all(|asked| *asked == version) {
            // The pair was read as it was written, so it is an ordinary value.
            return false;
        }
    }
    is_any
}

#[cfg(test)]
mod tests {
    use crate::formats::{self, ReadOptions};
    use crate::registry::{Asked, understand};

    /// The model for calls that run one after another, each as `function invoked returned`.
    fn chosen(calls: &[(&str, &str, &str)]) -> (&'static str, bool) {
        let lines = calls.iter().map(|(f, invoked, returned)| {
            format!(
                "{{:process 0 :type :invoke :f :{f} :value {invoked}}}\n\
                 {{:process 0 :type :ok :f :{f} :value {returned}}}\n"
            )
        });
        let input = Box::new(std::io::Cursor::new(lines.collect::<String>()));
        let reader = formats::open(input, "history.edn", ReadOptions::default()).unwrap();
        let ops: Vec<_> = reader.map(Result::unwrap).collect();
        let understood = understand(&ops, Asked::default()).unwrap();
        (understood.model.name, understood.is_keyed)
    }

    #[test]
    fn a_version_that_only_the_answer_has_selects_the_model() {
        let keyed = [
            ("write", "[5 [nil 3]]", "[5 [1 3]]"),
            ("read", "[5 [nil nil]]", "[5 [1 3]]"),
        ];
        assert_eq!(chosen(&keyed), ("versioned-register", true));
        for calls in [
            [
                ("write", "[nil 3]", "[1 3]"),
                ("read", "[nil nil]", "[1 3]"),
            ],
            [("write", "3", "3"), ("read", "nil", "[8 3]")],
            [("write", "[0 3]", "[0 3]"), ("read", "nil", "[1 3]")],
            [
                ("put", "3", "{:revision 8}"),
                ("get", "nil", "{:value 3 :revision 8}"),
            ],
        ] {
            assert_eq!(chosen(&calls), ("versioned-register", false), "{calls:?}");
        }
    }

    #[test]
    fn the_calls_of_the_mit_labs_are_read_with_their_versions() {
        use crate::check::report::Validity::{Invalid, Valid};
        use crate::check::{Params, budget::Budget};
        let verdict = |calls: &[(u8, &str, i64, &str, i64, &str)]| {
            let line = |(at, (op, value, version, found, at_version, err)): (
                usize,
                &(_, _, _, _, _, _),
            )| {
                format!(
                    "{{\"ClientId\":{at},\"Call\":{at}1,\"Return\":{at}2,\
                     \"Input\":{{\"Op\":{op},\"Key\":\"k\",\"Value\":\"{value}\",\"Version\":{version}}},\
                     \"Output\":{{\"Value\":\"{found}\",\"Version\":{at_version},\"Err\":\"{err}\"}}}}\n"
                )
            };
            let text: String = (1..).zip(calls).map(line).collect();
            let input = Box::new(std::io::Cursor::new(text));
            let reader = formats::open(input, "calls.jsonl", ReadOptions::default()).unwrap();
            let ops: Vec<_> = reader.map(Result::unwrap).collect();
            let understood = understand(&ops, Asked::default()).unwrap();
            let mut check = understood.model.checker(&Params::default());
            for op in &ops {
                check.push(&understood.words.said(op)).unwrap();
            }
            (
                understood.model.name,
                check.finish(&Budget::unlimited()).validity,
            )
        };
        for (declined, validity) in [(0, Valid), (1, Invalid)] {
            let calls = [
                (0, "", 0, "", 0, "ErrNoKey"),
                (1, "a", 0, "", 0, "OK"),
                (1, "b", declined, "", 0, "ErrVersion"),
                (0, "", 0, "a", 1, "OK"),
                (1, "c", 1, "", 0, "ErrMaybe"),
                (0, "", 0, "c", 2, "OK"),
            ];
            assert_eq!(verdict(&calls), ("counting-register", validity));
        }
    }

    #[test]
    fn pairs_that_are_read_as_written_are_values_or_keys() {
        let values = [("write", "[1 3]", "[1 3]"), ("read", "nil", "[1 3]")];
        assert_eq!(chosen(&values), ("cas-register", false));
        let swap = [("cas", "[1 2]", "[4 2]"), ("read", "nil", "2")];
        assert_eq!(chosen(&swap), ("cas-register", false));
        let positions = [
            ("write", "1", "[1 1]"),
            ("write", "7", "[1 2]"),
            ("write", "5", "[1 3]"),
            ("read", "nil", "5"),
        ];
        assert_eq!(chosen(&positions), ("cas-register", false));
        let keys = [("write", "[1 3]", "[1 3]"), ("read", "[2 nil]", "[2 3]")];
        assert_eq!(chosen(&keys), ("cas-register", true));
    }
}
