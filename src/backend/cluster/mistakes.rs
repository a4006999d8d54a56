//! Tells a mistake in the set-up of a test command from a test that has failed.

use std::ops::RangeInclusive;

use faultbench_checkers::check::suite::FAILED_BY_ITSELF;

use super::command::NOT_EXECUTED;

const NO_PROGRAM: &str = "could not start a program";
const NO_FILE: &str = "could not open a file or start a program";
const NOT_LOADED: &str = "could not load its tests";
const NO_TESTS: &str = "found no tests";
const USAGE: &str = "was called wrongly";
const INTERNAL: &str = "had an internal error";
const BROKEN: &str = "has an error in its own code";
const SKIPPED: &str = "skipped all its tests";
const LISTED: &str = "only listed its tests";
const UNFINISHED: &str = "did not get through its tests";
const UNNAMED: &str = "had errors in its fixtures, and printed no reason for them";

/// How the last line of faultbench's plugin begins if all failures lie in the tests themselves.
const OF_PLUGIN: &str = "faultbench: the tests have only errors of their own";

/// A wrapper such as `make` adds a line to the last words of a tool.
const LAST_LINES: usize = 3;
/// What a tool says in its last lines if it has not got as far as a test.
const LAST_WORDS: [(&str, &str); 17] = [
    ("For more information, try '--help'.", USAGE),
    (": error: unrecognized arguments: ", USAGE),
    (": Syntax error: ", BROKEN),
    (": syntax error near unexpected token ", BROKEN),
    (": syntax error: unexpected end of file", BROKEN),
    (": parameter not set", BROKEN),
    (": unbound variable", BROKEN),
    (": .: ", NO_PROGRAM),
    (": No module named ", NOT_LOADED),
    (": can't open file '", NO_PROGRAM),
    ("sh: 0: cannot open ", NO_PROGRAM),
    ("ImportError: ", NOT_LOADED),
    ("error: could not compile `", NOT_LOADED),
    (" [build failed]", NOT_LOADED),
    (" [setup failed]", NOT_LOADED),
    ("NO TESTS RAN", NO_TESTS),
    ("No such file or directory", NO_FILE),
];

/// pytest exits with 1 if a test has failed, and with these codes for other reasons.
const PYTEST_CODES: RangeInclusive<i32> = 2..=5;
/// What shows such a reason if another program has started pytest.
const PYTEST_WORDS: [(&str, &str); 8] = [
    ("INTERNALERROR>", INTERNAL),
    (" during collection !", NOT_LOADED),
    (" while loading conftest '", NOT_LOADED),
    ("ERROR: usage: ", USAGE),
    ("ERROR: file or directory not found: ", USAGE),
    ("\n  rootdir: ", USAGE),
    ("no tests ran in ", NO_TESTS),
    (" deselected in ", NO_TESTS),
];

/// How pytest's summary begins the reason of a failure that no store can cause.
const OWN_ERRORS: [&str; 11] = [
    "FileNotFoundError",
    "PermissionError",
    "AttributeError: 'Cluster' object",
    "AttributeError: module",
    "ModuleNotFoundError",
    "ImportError",
    "NameError",
    "SyntaxError",
    "Failed: ScopeMismatch",
    "Failed: Fixture \"",
    "Failed: async def functions",
];
/// How a shell ends its message about a file or a program that a script names.
const SHELL_ERRORS: [&str; 4] = [
    ": No such file",
    ": not found",
    ": command not found",
    ": Permission denied",
];
/// pytest cuts a reason off at the end of the line. These are the least characters that tell one.
const REASON_CHARS_MIN: usize = 10;
/// A shorter line of its summary has room for a reason. Only a missing fixture then gives none.
const ROOMY_LINE_CHARS_MAX: usize = 70;

/// Like [`find`], for a command that has exited with 0.
pub(super) fn find_in_success(output: &str) -> Option<&'static str> {
    let mut summaries = output.lines().filter(|line| line.contains(" in "));
    let last = output.lines().rfind(|line| !line.trim().is_empty())?;
    let has_run = |line: &str| {
        ["passed", "xfailed", "xpassed"]
            .iter()
            .any(|word| counts(line, word))
    };
    let has_none_run = !summaries.any(has_run);
    if has_none_run
        && [" test collected ", " tests collected "]
            .iter()
            .any(|words| last.contains(words))
    {
        return Some(LISTED);
    }
    let is_summary = counts(last, "skipped") && last.contains(" in ");
    let marks = marks(&Vec::from_iter(output.lines()));
    let is_progress =
        last.ends_with("[100%]") && marks.chars().all(|mark| mark == 's') && !marks.is_empty();
    (is_progress || is_summary && has_none_run).then_some(SKIPPED)
}

/// Continues a sentence about a command that has exited with an error. `argv` is empty unless the
/// command is a test program, and `output` is the end of what it has printed.
pub(super) fn find(argv: &[String], code: i32, output: &str) -> Option<&'static str> {
    let lines = Vec::from_iter(output.lines().filter(|line| !line.trim().is_empty()));
    let last = &lines[lines.len().saturating_sub(LAST_LINES)..];
    if last.iter().any(|line| line.starts_with(FAILED_BY_ITSELF)) {
        return None;
    } else if last.iter().any(|line| line.starts_with(OF_PLUGIN)) || has_only_own_errors(&lines) {
        return Some(BROKEN);
    } else if lines.iter().any(|line| reports_failed_test(line)) {
        return None;
    } else if has_only_unnamed_errors(&lines) {
        return Some(UNNAMED);
    } else if lines.iter().any(|line| is_crash_of_pytest(line)) {
        return Some(INTERNAL);
    }
    // A script of a shell may run other tools too, which would have printed something.
    let is_named = |word: &String| {
        is_pytest(word) || lines.is_empty() && word.split_whitespace().any(is_pytest)
    };
    if NOT_EXECUTED.contains(&code) {
        Some(NO_PROGRAM)
    } else if last.iter().any(|line| is_shell_error(line)) {
        Some(NO_FILE)
    } else if PYTEST_CODES.contains(&code) && argv.iter().any(is_named) {
        meaning(&PYTEST_WORDS, output).or(Some(UNFINISHED))
    } else if has_pytest_errors(last) && lacks_test_or_fixture(&lines) || is_syntax_error(&lines) {
        Some(NOT_LOADED)
    } else {
        let has_passed = lines.iter().any(|line| counts(line, "passed"));
        let of_pytest = meaning(&PYTEST_WORDS, output).filter(|mistake| {
            PYTEST_CODES.contains(&code) && !(*mistake == NO_TESTS && has_passed)
        });
        of_pytest.or_else(|| meaning(&LAST_WORDS, &last.join("\n")))
    }
}

/// Whether pytest, without faultbench's plugin, shows one test that has failed on a refused fault,
/// and another that has failed an assertion.
pub(super) fn has_assertion_beside_fault(output: &str) -> bool {
    let listed = output.lines().filter(|line| reports_failed_test(line));
    let reasons = Vec::from_iter(listed.filter_map(|line| Some(line.split_once(" - ")?.1)));
    let has_reason = |starts: &[&str]| {
        let mut all = reasons.iter();
        all.any(|reason| starts.iter().any(|start| reason.starts_with(start)))
    };
    // An assertion may be about the exit code of `faultbench fault`.
    has_reason(&["faultbench.Fault", "subprocess.Called"])
        && has_reason(&["assert", "Assert", "Failed: DID"])
        && !output.contains("CompletedProcess(")
        && !output.contains(FAILED_BY_ITSELF)
}

fn meaning(table: &[(&str, &'static str)], text: &str) -> Option<&'static str> {
    let found = table.iter().find(|(words, _)| text.contains(words));
    found.map(|(_, meaning)| *meaning)
}

fn is_pytest(word: &str) -> bool {
    let program = word.rsplit('/').next().unwrap_or_default();
    ["pytest", "pytest-3", "py.test"].contains(&program)
}

/// Whether the line has a number above 0 before this word, as in `2 failed`.
fn counts(line: &str, word: &str) -> bool {
    line.match_indices(&format!(" {word}")).any(|(at, _)| {
        let count = line[..at]
            .rsplit(|sign: char| !sign.is_ascii_digit())
            .next();
        count.and_then(|count| count.parse::<u64>().ok()) > Some(0)
    })
}

/// Whether pytest or unittest lists all its failures, and each lies in the tests themselves.
fn has_only_own_errors(lines: &[&str]) -> bool {
    let is_own = |line: &str| match line.split_once(" - ") {
        _ if line.starts_with("ERROR: ") => line.contains("unittest.loader._FailedTest"),
        Some((_, reason)) => {
            let shown = reason.trim_end_matches('.');
            // The kind alone does not tell an error that the table knows by its message.
            let begins = |error: &&str| {
                let least = error
                    .find(": ")
                    .map_or(0, |at| at + 4)
                    .max(REASON_CHARS_MIN);
                shown.starts_with(error) || shown.len() >= least && error.starts_with(shown)
            };
            // With parallel tests, the reason for a missing fixture begins with its file.
            OWN_ERRORS.iter().any(begins) || shown.starts_with("file /") || lacks_variable(shown)
        }
        None => line.starts_with("ERROR ") && line.len() <= ROOMY_LINE_CHARS_MAX,
    };
    let is_listed = |line: &&str| {
        line.contains("::") && (line.starts_with("FAILED ") || line.starts_with("ERROR "))
            || line.starts_with("ERROR: ")
            || line.starts_with("FAIL: ")
    };
    let listed = Vec::from_iter(lines.iter().copied().filter(is_listed));
    // The start of a long list may have been cut off.
    let is_whole = lines
        .iter()
        .any(|line| line.contains(" short test summary info "))
        || lines.last() == Some(&&*format!("FAILED (errors={})", listed.len()));
    // A long name leaves no room for the reason, but each traceback ends with its place and kind.
    let raised = Vec::from_iter(lines.iter().filter_map(|line| raised_at(line)));
    let is_own_kind = |(file, kind): &(&str, &str)| {
        let is_of_environment =
            *kind == "KeyError" && (*file == "<frozen os>" || file.ends_with("/os.py"));
        OWN_ERRORS.contains(kind) || is_of_environment
    };
    let are_own_kinds = raised.len() >= listed.len() && raised.iter().all(is_own_kind);
    let has_assertion = raised.iter().any(|(_, kind)| *kind == "AssertionError");
    is_whole
        && !has_assertion
        && !listed.is_empty()
        && (are_own_kinds || listed.into_iter().all(is_own))
}

/// Whether a reason is like `KeyError: 'STORE_URL'`.
fn lacks_variable(reason: &str) -> bool {
    let name = reason
        .strip_prefix("KeyError: '")
        .and_then(|rest| rest.strip_suffix('\''));
    name.is_some_and(|name| name.contains('_') && name == name.to_uppercase())
}

/// The mark of each test in pytest's lines of progress, such as `..E [100%]`.
fn marks(lines: &[&str]) -> String {
    let progress = lines.iter().filter(|line| line.ends_with("%]"));
    let marks = progress.filter_map(|line| line.rsplit_once('[')?.0.split_whitespace().last());
    marks.collect()
}

/// Whether the line is a frame of an error that has kept pytest from printing its results, such
/// as one about the path of a report.
fn is_crash_of_pytest(line: &str) -> bool {
    line.contains("/_pytest/") && line.ends_with(", in pytest_sessionfinish")
}

/// Whether pytest shows no more than its progress, with errors and no failures.
fn has_only_unnamed_errors(lines: &[&str]) -> bool {
    let marks = marks(lines);
    marks.contains('E')
        && marks.chars().all(|mark| ".sxXE".contains(mark))
        && !lines
            .iter()
            .any(|line| line.starts_with("ERROR ") || line.starts_with("E "))
}

fn is_number(text: &str) -> bool {
    text.parse::<u32>().is_ok()
}

/// The file and the kind of error in a line such as `a.py:7: KeyError`.
fn raised_at(line: &str) -> Option<(&str, &str)> {
    let (place, kind) = line.trim_end().split_once(": ")?;
    let (file, number) = place.rsplit_once(':')?;
    let kind = kind.split_once(": ").map_or(kind, |(kind, _)| kind);
    (is_number(number) && !kind.contains(' ')).then_some((file, kind))
}

/// Whether the line is like `a.sh: line 3: b: No such file or directory`. dash has no word `line`.
fn is_shell_error(line: &str) -> bool {
    let parts = Vec::from_iter(line.split(": "));
    matches!(parts[..], [_, place, _, _, ..] if is_number(place.trim_start_matches("line ")))
        && SHELL_ERRORS.iter().any(|end| line.ends_with(end))
}

/// Such a line outweighs any mistake. A fixture that raises an error may have checked the store.
fn reports_failed_test(line: &str) -> bool {
    let is_of_fixture = line.starts_with("ERROR ") && line.contains("::") && line.contains(" - ");
    let is_named = ["FAILED ", "--- FAIL"]
        .iter()
        .any(|start| line.starts_with(start));
    is_of_fixture || is_named || counts(line, "failed") && line.contains(" in ")
}

/// pytest exits with 1 for an error in a fixture, and with parallel tests also for one in a file.
fn has_pytest_errors(last: &[&str]) -> bool {
    last.iter().any(|line| {
        counts(line, "error") && line.contains(" in ")
            || line.starts_with("ERROR ") && line.contains(".py")
    })
}

fn lacks_test_or_fixture(lines: &[&str]) -> bool {
    let mut errors = lines
        .iter()
        .filter(|line| line.starts_with("ERROR "))
        .peekable();
    let are_of_files = errors.peek().is_some() && errors.all(|line| !line.contains("::"));
    let lacks_fixture = |line: &&str| line.contains(" fixture '") && line.ends_with("' not found");
    are_of_files || lines.iter().any(lacks_fixture)
}

/// Python prints no traceback if the program itself has the error.
fn is_syntax_error(lines: &[&str]) -> bool {
    let kind = lines.last().and_then(|line| line.split_once(": "));
    kind.is_some_and(|(kind, _)| ["SyntaxError", "IndentationError"].contains(&kind))
        && !lines.iter().any(|line| line.starts_with("Traceback "))
}

#[cfg(test)]
mod tests;
