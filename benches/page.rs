//! Compares the cost of the report page with the cost of the analysis: `cargo bench --bench page`.

use std::fs::File;
use std::io::{BufReader, BufWriter, Write};
use std::path::Path;
use std::time::{Duration, Instant};

use faultbench::report::html::{self, PageContent, lookup};
use faultbench::verdict::analysis::{Analysis, Limits, Request, analyse};
use faultbench_checkers::check::Params;
use faultbench_checkers::formats::{Format, Map, ReadOptions, json_lines};
use faultbench_checkers::registry::{Asked, model_named};
use faultbench_checkers::{Op, OpType, Process, Value};

const ROUNDS: usize = 7;
const CALLS: u64 = 1_000_000;
const KEYS: u64 = 2000;
const CLIENTS: u64 = 20;
const NODES: u64 = 5;
/// An operation starts every `EVERY_NS` (across all clients) and takes at least `TAKES_NS`.
const EVERY_NS: u64 = 50_000;
const TAKES_NS: u64 = 300_000;

fn main() {
    // Exit early under `cargo test --benches`, which does not pass `--bench`.
    if !std::env::args().any(|argument| argument == "--bench") {
        return println!("skipped: run by `cargo bench`");
    }
    let dir = tempfile::tempdir().expect("a directory");
    let history = dir.path().join("history.jsonl");
    record(&history).expect("a history is written");
    let request = request();
    let open = || {
        Box::new(BufReader::with_capacity(
            1 << 18,
            File::open(&history).unwrap(),
        ))
    };

    let page = dir.path().join("report.html");
    let [mut plain, mut written] = [Duration::MAX; 2];
    // Interleave the measurements and keep the best of each, to reduce noise from other processes.
    for _ in 0..ROUNDS {
        let begun = Instant::now();
        let analysis = analyse(open(), "", &request).expect("a history");
        plain = plain.min(begun.elapsed());
        let begun = Instant::now();
        write(&page, &history, &analysis);
        written = written.min(begun.elapsed());
    }

    let ms = |time: Duration| time.as_secs_f64() * 1e3;
    println!("{CALLS} calls: analysis {:.0} ms", ms(plain));
    println!(
        "page of {} bytes: {:.0} ms",
        page.metadata().unwrap().len(),
        ms(written)
    );
    println!("{:.1} % of the analysis", 100.0 * ms(written) / ms(plain));
}

fn request() -> Request {
    Request {
        asked: Asked {
            model: model_named("register"),
            ..Asked::default()
        },
        map: Map::default(),
        is_recorded: true,
        may_lose_writes: false,
        model_program: None,
        is_init_unknown: false,
        params: Params::default(),
        read: ReadOptions {
            format: Format::from_name("json-lines"),
            ..ReadOptions::default()
        },
        // Match a real run of the register workload, which also measures staleness.
        staleness: true,
        is_drawn: false,
        on_violation: Box::new(|| ()),
        threads_max: usize::MAX,
        budget: Limits::default(),
    }
}

fn write(page: &Path, history: &Path, analysis: &Analysis) {
    let verdict = analysis.verdict();
    let content = PageContent {
        title: "bench",
        sentence: "bench",
        verdict: Some(&verdict),
        report: Some(&analysis.report),
        statistics: Some(&analysis.statistics),
        warnings: &analysis.warnings,
        setting: None,
        run: None,
        explanations: &[],
    };
    let details = lookup::of_run(history, content.report).expect("the history is readable");
    html::write(page, &content, details).expect("a page is written");
}

/// Writes a register history in the native format. Clients take turns, and each client has at most
/// one open operation.
fn record(path: &Path) -> std::io::Result<()> {
    let mut file = BufWriter::new(File::create(path)?);
    let mut values = vec![Value::Nil; KEYS as usize];
    let mut lines = Vec::new();
    let mut index = 0;
    let mut note = |kind, n: u64, time: u64, value: &Value| {
        let op = Op {
            index,
            time: Some(time as i64),
            kind,
            process: Process::Client((n % CLIENTS) as i64),
            f: if n.is_multiple_of(3) { "write" } else { "read" }.into(),
            value: value.clone(),
            key: Some(Value::Int((n % KEYS) as i64)),
            node: Some(format!("n{}", n % NODES + 1).into()),
            ..Op::default()
        };
        index += 1;
        json_lines::write(&op, &mut lines);
        if lines.len() > 1 << 16 {
            let written = file.write_all(&lines);
            lines.clear();
            return written;
        }
        Ok(())
    };
    // Operation `n` completes just before operation `n + OPEN` starts.
    const OPEN: u64 = TAKES_NS / EVERY_NS;
    for n in 0..CALLS + OPEN {
        let time = n * EVERY_NS;
        if n >= OPEN {
            let ended = n - OPEN;
            let value = values[(ended % KEYS) as usize].clone();
            note(OpType::Ok, ended, time, &value)?;
        }
        if n < CALLS {
            let slot = &mut values[(n % KEYS) as usize];
            let is_write = n.is_multiple_of(3);
            if is_write {
                *slot = Value::Int(n as i64);
            }
            let value = if is_write { slot.clone() } else { Value::Nil };
            note(OpType::Invoke, n, time + 1, &value)?;
        }
    }
    file.write_all(&lines)?;
    file.flush()
}
