//! Tests of reading and ranking, on logs that are written here.

use std::io::Write;

use super::baseline::Baseline;
use super::window::Window;
use super::*;

/// Appends text to the `stderr.log` of nodes, each piece at its time.
pub(crate) fn logged(dir: &Path, pieces: &[(i64, &str, &str)]) -> RunDir {
    let run = RunDir::open(dir);
    let append = |path: &Path| File::options().create(true).append(true).open(path);
    for (time_ns, node, text) in pieces.iter().copied() {
        let log = run.nodes().join(node).join("stderr.log");
        fs::create_dir_all(stamps::path(&log).parent().unwrap()).unwrap();
        append(&log).unwrap().write_all(text.as_bytes()).unwrap();
        let bytes = log.metadata().unwrap().len();
        let mut times = append(&stamps::path(&log)).unwrap();
        write!(times, "{}", Stamp { time_ns, bytes }).unwrap();
    }
    run
}

fn shown(logs: &Logs, span: Span) -> Vec<String> {
    let show = |it: Line| {
        format!(
            "{} {}:{} {}",
            it.time_ns, it.source.node, it.number, it.text
        )
    };
    logs.lines(span).map(show).collect()
}

#[test]
fn lines_are_merged_by_the_arrival_of_their_ends() {
    let dir = tempfile::tempdir().unwrap();
    let pieces = [
        (1, "n1", "a\nb\nbegun"),
        (2, "n2", "c\n"),
        (3, "n1", " and ended\n"),
        (4, "n2", "torn"),
    ];
    let logs = Logs::open(&logged(dir.path(), &pieces));
    let all = [
        "1 n1:1 a",
        "1 n1:2 b",
        "2 n2:1 c",
        "3 n1:3 begun and ended",
        "4 n2:2 torn",
    ];
    assert_eq!(shown(&logs, WHOLE_RUN), all);
    assert_eq!(shown(&logs, 2..=3), all[2..4]);
    assert_eq!(logs.untimed().count(), 0);
    assert_eq!(logs.end_of(WHOLE_RUN, 15), 3..=i64::MAX);
    assert_eq!(logs.end_of(0..=3, 100), 0..=3);
}

#[test]
fn a_line_without_a_stamp_gets_no_time() {
    let dir = tempfile::tempdir().unwrap();
    let run = logged(dir.path(), &[(1, "n1", "early\nhalf")]);
    fs::write(run.nodes().join("n1/stderr.log"), "early\nhalf way\nlate\n").unwrap();
    let logs = Logs::open(&run);
    assert_eq!(shown(&logs, WHOLE_RUN), ["1 n1:1 early"]);
    let untimed = Vec::from_iter(logs.untimed().map(|(_, number, text)| (number, text)));
    assert_eq!(untimed, [(2, "half way".into()), (3, "late".into())]);
}

#[test]
fn a_gigantic_line_is_cut_and_says_so() {
    let dir = tempfile::tempdir().unwrap();
    let long = "x".repeat(LINE_BYTES_MAX + 99) + "\n";
    let logs = Logs::open(&logged(
        dir.path(),
        &[(1, "n1", &long), (2, "n1", "next\n")],
    ));
    let lines = shown(&logs, WHOLE_RUN);
    assert!(lines[0].ends_with("x… [100 more bytes]"));
    assert_eq!(lines[1], "2 n1:2 next");
}

#[test]
fn telling_lines_outrank_the_echoes_of_a_fault() {
    let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let pieces = [
        (1, "n1", "ERROR no license for 3 users\n"),
        (11, "n1", "WARN cannot dial peer 2: connection refused\n"),
        (11, "n3", "WARN cannot dial peer 2: connection refused\n"),
        (12, "n1", "ERROR heartbeat to peer 2 timed out\n"),
        (13, "n1", "ERROR no license for 4 users\n"),
        (14, "n1", "ERROR election lost\n"),
        (15, "n2", "INFO truncating the log to entry 7\n"),
        (16, "n2", "ERROR entry 8 is absent\n\tat a.B.c(B.java:1)\n"),
        (30, "n2", "ERROR entry 9 is absent\n"),
    ];
    let logs = Logs::open(&logged(dirs[0].path(), &pieces));
    let mut baseline = Baseline::of_quiet_periods(&logs, std::slice::from_ref(&(10..=20)));
    let passing = logged(dirs[1].path(), &[(1, "n3", "ERROR election lost\n")]);
    baseline.add([passing].into_iter());
    let window = Window {
        span: 10..=40,
        nodes: Vec::new(),
    };
    let top = |count| {
        let lines = unusual::within(&logs, &baseline, &window, count);
        Vec::from_iter(lines.iter().map(|line| (line.time_ns, line.count)))
    };
    assert_eq!(top(2), [(15, 1), (30, 2)]);
    assert_eq!(top(9), [(11, 2), (12, 1), (15, 1), (30, 2)]);
}
