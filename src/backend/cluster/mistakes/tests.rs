//! Each mistake is told from a failed test by the output and the exit code.

use super::*;

fn found(argv: &str, code: i32, output: &str) -> Option<&'static str> {
    find(
        &Vec::from_iter(argv.split(' ').map(str::to_owned)),
        code,
        output,
    )
}

fn summary(lines: &str) -> String {
    format!("=== short test summary info ===\n{lines}")
}

#[test]
fn a_suite_that_has_only_skipped_has_not_passed() {
    assert_eq!(find_in_success("s\n= 1 skipped in 0.1s =\n"), Some(SKIPPED));
    assert_eq!(find_in_success("ss   [100%]\n"), Some(SKIPPED));
    for output in [
        "",
        ".s   [100%]",
        "1 passed, 1 skipped in 0.1s",
        "2 passed in 1s\n1 skipped in 1s",
    ] {
        assert_eq!(find_in_success(output), None, "{output}");
    }
}

#[test]
fn a_command_that_has_not_reached_its_tests_has_a_mistake() {
    let no_fixture = "E   fixture 'db' not found\nERROR a.py::test_a\n1 error in 0.1s";
    for (argv, code, output, expected) in [
        ("python3 -m pytest -qq", 5, "", UNFINISHED),
        (
            "venv/bin/pytest",
            4,
            "ERROR: usage: pytest [options]",
            USAGE,
        ),
        ("sh", 5, "\n= no tests ran in 0.01s =", NO_TESTS),
        (
            "make",
            2,
            "3 deselected in 0.1s\nmake: *** Error 5",
            NO_TESTS,
        ),
        ("sh", 3, "INTERNALERROR> KeyError\n1 passed in 1s", INTERNAL),
        ("sh -c pytest\t-qq", 5, "", UNFINISHED),
        (
            "sh",
            2,
            "! Interrupted: 1 error during collection !",
            NOT_LOADED,
        ),
        (
            "pytest -n 2",
            1,
            "ERROR a.py - KeyError\n1 passed, 2 errors in 1s",
            NOT_LOADED,
        ),
        ("pytest", 1, no_fixture, NOT_LOADED),
        ("pytest -qq", 1, "..E    [100%]", UNNAMED),
        ("sh", 127, "sh: 1: pytset: not found", NO_PROGRAM),
        (
            "python3 -m pytest",
            1,
            "python3: No module named pytest",
            NOT_LOADED,
        ),
        (
            "python3 a.py",
            1,
            "  x = (\nSyntaxError: never closed",
            NOT_LOADED,
        ),
        (
            "cargo test",
            101,
            "error: could not compile `a`",
            NOT_LOADED,
        ),
    ] {
        assert_eq!(found(argv, code, output), Some(expected), "{output}");
    }
}

#[test]
fn an_error_in_the_code_of_a_test_is_a_mistake() {
    for output in [
        &summary("ERROR a.py::test_a"),
        &summary("ERROR a.py::test_a - file /a.py, line 2"),
        &summary("FAILED a.py::test_a - KeyError: 'STORE_URL'"),
        &summary("FAILED a.py::test_a - ModuleNotFou..."),
        "ERROR: a (unittest.loader._FailedTest.a)\nFAILED (errors=1)",
        "./a.sh: 3: Syntax error: end of file unexpected",
    ] {
        assert_eq!(found("sh", 1, output), Some(BROKEN), "{output}");
    }
}

#[test]
fn a_missing_file_or_program_is_a_mistake() {
    let in_python = "FileNotFoundError: [Errno 2] No such file or directory: 'a'";
    for (output, expected) in [
        ("./a: line 3: ./b: No such file or directory", NO_FILE),
        ("./a: 3: curll: not found\nwrote 7, read nothing", NO_FILE),
        (in_python, NO_FILE),
        (
            "error: no `begin`\nFor more information, try '--help'.",
            USAGE,
        ),
    ] {
        assert_eq!(found("sh", 1, output), Some(expected), "{output}");
    }
    let failed = summary("FAILED a.py::test_a");
    for (places, expected) in [
        ("lib/subprocess.py:9: FileNotFoundError", Some(BROKEN)),
        ("a.py:9: NameError", Some(BROKEN)),
        ("<frozen os>:9: KeyError", Some(BROKEN)),
        ("a.py:9: KeyError", None),
        ("a.py:8: NameError\na.py:9: AssertionError", None),
    ] {
        let output = format!("{places}\n{failed}");
        assert_eq!(found("pytest", 1, &output), expected, "{output}");
    }
    for output in [
        "get: 404: not found",
        "error: key 7 not found",
        "./a: line 3: /dev/tcp/n1/80: Connection refused",
    ] {
        assert_eq!(found("sh", 1, output), None, "{output}");
    }
}

#[test]
fn a_failed_test_is_no_mistake() {
    for (argv, code, output) in [
        ("sh", 1, ""),
        ("sh", 4, "wrote 7, read 6"),
        ("pytest", 1, ""),
        ("pytest -qq", 1, "F.E    [100%]"),
        (
            "pytest",
            1,
            &summary("ERROR a.py::test_a\nFAILED a.py::test_b - assert 6 == 7"),
        ),
        ("pytest", 1, &summary("FAILED a.py::test_a - Failed: ...")),
        (
            "pytest",
            1,
            &summary("FAILED a.py::test_a - AttributeErr..."),
        ),
        (
            "pytest",
            1,
            &summary(&format!("ERROR a.py::test_{}", "a".repeat(60))),
        ),
        (
            "sh",
            1,
            "ERROR: a (unittest.loader._FailedTest.a)\nFAILED (failures=1, errors=1)",
        ),
        ("sh -c pytest\t-qq;./check", 2, "wrote 7, read 6"),
        ("pytest -x -n 2", 2, "! Interrupted !\n1 failed in 2s"),
        (
            "pytest -qq",
            3,
            "FAILED a.py::test_a\nINTERNALERROR> KeyError",
        ),
        ("pytest -n 2", 1, "ERROR b.py\n1 failed, 1 error in 1s"),
        (
            "pytest",
            1,
            "ERROR a.py::test_a - assert 6 == 7\n1 error in 1s",
        ),
        ("pytest", 1, "ERROR a.py::test_a\n1 passed, 1 error in 1s"),
        ("sh", 1, "no tests ran in 0.01s\nwrote 7, read 6"),
        ("sh", 2, "1 passed, 3 deselected in 1s\nwrote 7, read 6"),
        (
            "python3 a.py",
            1,
            "Traceback (most recent call last):\nSyntaxError: x",
        ),
        ("go test", 1, "--- FAIL: TestA\nFAIL b [build failed]"),
    ] {
        assert_eq!(found(argv, code, output), None, "{output}");
    }
}
