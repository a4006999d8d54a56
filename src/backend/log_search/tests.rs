//! Searches the real output of runtimes and servers.

use std::fs;
use std::io::Write;

use super::*;

/// What is found in a log that arrives in pieces of this size.
fn found(text: &str, piece_bytes: usize, patterns: &LogPatterns) -> Vec<String> {
    let mut log = tempfile::NamedTempFile::new().unwrap();
    let search = LogSearch::new(patterns, [log.path().to_owned()].into_iter());
    for piece in text.as_bytes().chunks(piece_bytes) {
        log.write_all(piece).unwrap();
        search.catch_up(log.path());
    }
    search.end(log.path());
    search.found(log.path()).unwrap()
}

fn usual(text: &str) -> Vec<String> {
    found(text, usize::MAX, &LogPatterns::default())
}

fn samples(kind: &str) -> BTreeMap<String, String> {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("fixtures/logs")
        .join(kind);
    let files = fs::read_dir(dir).unwrap().map(|it| it.unwrap().path());
    let name = |file: &Path| file.file_stem().unwrap().display().to_string();
    files
        .map(|it| (name(&it), fs::read_to_string(it).unwrap()))
        .collect()
}

#[test]
fn real_reports_are_found_however_they_arrive() {
    // These end a process, which is judged by its exit, or the thread of a lost connection.
    let others = [
        "java-cause",
        "node-uncaught",
        "python-cause",
        "python-peer",
        "python-struct",
    ];
    for (name, text) in samples("failures") {
        let report = usual(&text);
        assert_eq!(
            report.is_empty(),
            others.contains(&&*name),
            "{name}: {report:?}"
        );
        assert_eq!(usual(&format!("50%\r{text}")), report, "{name}");
        assert_eq!(found(&text, 7, &LogPatterns::default()), report, "{name}");
        assert_eq!(
            usual(text.replace('\n', "\r\n").trim_end()),
            report,
            "{name}"
        );
    }
    assert_eq!(
        usual(&samples("failures")["rust-panic"])[1],
        "the log is torn"
    );
}

#[test]
fn the_ordinary_logs_of_servers_have_no_report() {
    for (name, text) in samples("ordinary") {
        assert_eq!(usual(&text), [""; 0], "{name}");
    }
}

#[test]
fn the_words_of_a_report_are_not_a_report() {
    for line in [
        "INFO HtmlSanitizer: loaded 12 rules",
        "ERROR: InputSanitizer: bad tag",
        "built with AddressSanitizer: no",
        "INFO saml: Assertion accepted",
        "INFO nobody panicked at the restart",
        "rules.lua:3:7: runtime error: no such key",
        "server.c:12: runtime error: none",
        "exit on panic: true",
        "[class,load] java.lang.AssertionError source: jrt:/java.base",
        "Exception in thread \"a\" java.lang.RuntimeException: java.net.SocketException: reset",
    ] {
        assert_eq!(usual(line), [""; 0]);
    }
}

#[test]
fn a_report_is_found_across_blocks_and_after_a_long_line() {
    for bytes in [
        BLOCK_BYTES - 4,
        BLOCK_BYTES - 1,
        BLOCK_BYTES,
        2 * BLOCK_BYTES + 9,
    ] {
        let text = format!("{}\npanic: torn\n", "x".repeat(bytes));
        assert_eq!(usual(&text), ["panic: torn"]);
    }
}

#[test]
fn a_target_adds_and_removes_patterns() {
    let patterns = toml::from_str("failures = ['a*is bad']\nharmless = ['drill']").unwrap();
    let text = "panic: drill\nit is bad\npage 7 is bad\n";
    assert_eq!(found(text, 99, &patterns), ["page 7 is bad"]);
}

#[test]
fn a_rewritten_log_is_searched_again_and_its_report_is_kept() {
    let log = tempfile::NamedTempFile::new().unwrap();
    let search = LogSearch::new(&LogPatterns::default(), [log.path().to_owned()].into_iter());
    for text in ["up\n", "panic: torn\n", "up again\n"] {
        fs::write(&log, text).unwrap();
        search.catch_up(log.path());
    }
    assert_eq!(search.found(log.path()).unwrap(), ["panic: torn"]);
}

#[test]
fn a_log_that_is_too_far_ahead_is_not_called_clean() {
    let log = tempfile::NamedTempFile::new().unwrap();
    let search = LogSearch::new(&LogPatterns::default(), [log.path().to_owned()].into_iter());
    log.as_file().set_len(BACKLOG_BYTES_MAX + 1).unwrap();
    search.end(log.path());
    assert!(search.found(log.path()).unwrap_err().contains("1 GiB"));
}

#[test]
fn the_search_goes_on_after_a_report_that_is_excused() {
    let log = tempfile::NamedTempFile::new().unwrap();
    let path = log.path();
    let search = LogSearch::new(&LogPatterns::default(), [path.to_owned()].into_iter());
    fs::write(path, "started\npanic: EIO\npanic: poisoned\n").unwrap();
    search.excuse(path, |it| it == "panic: poisoned");
    assert_eq!(search.found(path).unwrap(), ["panic: EIO"]);
    search.excuse(path, |it| it == "panic: EIO");
    assert!(search.found(path).unwrap().is_empty());
    fs::write(path, "panic: EIO\npanic: poisoned\npanic: later\n").unwrap();
    search.end(path);
    assert_eq!(search.found(path).unwrap(), ["panic: later"]);
}

#[test]
fn a_bare_assertion_has_its_site_whether_or_not_the_process_ends() {
    use crate::backend::cluster::log::{failure_lines, panic_lines};
    use crate::verdict::logs::failure::FailureOutput;
    use crate::verdict::symptom::{Named, Symptom};

    let in_c = format!(
        "db: log.cc:7: void load({}): Assertion `n < 3' failed.",
        "int, ".repeat(30)
    );
    for (text, site) in [
        (
            "  File \"/a/db.py\", line 9, in main\n    load()\n  File \"/a/log.py\", line 7, in load\n    \
             assert n < 3\n           ^^^^^\nAssertionError\n",
            "log.py:load: assert n < 3",
        ),
        (
            "thread 'a' panicked at src/log.rs:7:5:\nassertion `left == right` failed\n  left: 1\n",
            "log.rs:7",
        ),
        (
            "Exception in thread \"a\" java.lang.AssertionError\n\tat db.Log.load(Log.java:7)\n",
            "db.Log.load:7",
        ),
        (&in_c, "n < 3"),
    ] {
        let log = tempfile::NamedTempFile::new().unwrap();
        fs::write(&log, text).unwrap();
        let logs = [PathBuf::new(), log.path().to_owned()];
        let at_exit = panic_lines(&logs, [0, 0]).unwrap_or_else(|| failure_lines(&logs));
        for lines in [
            at_exit,
            usual(text),
            found(text, 7, &LogPatterns::default()),
        ] {
            let reason = FailureOutput::of(lines).reason().unwrap();
            assert!(reason.ends_with(&format!(" @ {site}")), "{reason}");
            let named = Named::parse(&[format!("crash: {reason}")]).unwrap();
            assert!(!named.has(&Symptom::Crash {
                reason: Some(format!("{reason}0"))
            }));
            assert!(named.has(&Symptom::Crash {
                reason: Some(reason)
            }));
        }
    }
}
