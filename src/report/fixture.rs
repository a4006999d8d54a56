//! Turns a run into a regression test: a minimal history with the same verdict.
//!
//! A fixture is two files. `NAME.jsonl` is the history. `NAME.md` describes the run and contains
//! the check command with its expected output. A test runs that command.

mod part;

use std::collections::{BTreeSet, HashSet};
use std::io::Cursor;
use std::time::{Duration, Instant};

use faultbench_checkers::Op;
use faultbench_checkers::check::report::{Claim, Finding, Report, Validity};
use faultbench_checkers::check::shrink::least;
use faultbench_checkers::formats::{self, OpReader, json_lines};

use crate::plan::Setting;
use crate::report::text;
use crate::text::shell::command;
use crate::verdict::analysis::{Analysis, Examples, Limits, Request, analyse};
use crate::verdict::explanation::{Context, Explanation};
use crate::verdict::run_dir::RunDir;
use crate::verdict::{VerdictInputs, judge};
use part::SplitHistory;

/// The time limit for shrinking. When it expires, the smallest history found so far is kept.
pub const SHRINK_FOR_MAX: Duration = Duration::from_secs(60);

/// Time limit for checking one candidate history.
const JUDGE_FOR_MAX: Duration = Duration::from_secs(10);

/// A minimized history.
pub struct Fixture {
    /// In the `json-lines` format.
    pub history: Vec<u8>,
    /// The description, in Markdown.
    pub document: String,
    /// The number of operations before and after shrinking.
    pub calls: usize,
    pub left: usize,
    /// Whether the history is known to be minimal. False if shrinking timed out.
    pub is_least: bool,
}

/// The parts of a report that shrinking must preserve.
#[derive(PartialEq)]
struct Signature {
    validity: Validity,
    claims: Vec<Claim>,
    anomalies: HashSet<&'static str>,
    /// With fewer key groups, less is known to vary by itself, so another difference could show.
    difference: Option<String>,
}

impl Signature {
    fn of(report: &Report) -> Signature {
        let anomalies = report.findings.iter().map(|finding| finding.anomaly);
        Signature {
            validity: report.validity,
            claims: report.claims.clone(),
            anomalies: anomalies.collect(),
            difference: report
                .findings
                .first()
                .filter(|it| it.is_of_dumps())
                .map(|it| it.summary.clone()),
        }
    }
}

/// Creates a fixture from a run. `path` is where the caller will save the history. While the
/// history shrinks, `watch` receives the number of operations left. Fails without a violation.
pub fn make(
    run: &RunDir,
    setting: &Setting,
    path: &str,
    watch: &dyn Fn(usize),
) -> Result<Fixture, String> {
    let ops = run.read_history()?;
    let request = |examples| {
        let limits = Limits {
            wall: JUDGE_FOR_MAX,
            examples,
            ..Limits::default()
        };
        let request = Request::of_run(setting, limits);
        request.map(|request| Request {
            staleness: false,
            ..request
        })
    };
    let (tried, request) = (request(Examples::Unseen)?, request(Examples::Kept)?);
    let parts = match setting.grammar() {
        Some(_) => SplitHistory::by_groups(&ops),
        None => SplitHistory::of(&ops).map_err(|error| error.to_string())?,
    };
    let check = |kept: &[u32], request: &Request| check(&parts.history(kept), path, request);
    let all = parts.all();
    let whole = check(&all, &request)?.report;
    let shown = Signature::of(&whole);
    if shown.validity != Validity::Invalid {
        return Err(format!(
            "{} has no violation to minimize: its verdict is `{}`; use `faultbench convert` to \
             save the whole history",
            run.path().display(),
            shown.validity.name()
        ));
    }
    let started = Instant::now();
    let mut shows = |kept: &[u32]| {
        watch(parts.count(kept));
        let is_in_time = started.elapsed() < SHRINK_FOR_MAX;
        is_in_time
            .then(|| check(kept, &tried).is_ok_and(|found| Signature::of(&found.report) == shown))
    };
    // Start from the operations that the findings cite. They almost always show the violation.
    let mut kept = parts.with_sources(&named(&whole));
    if shows(&kept) != Some(true) {
        kept = all.clone();
    }
    let is_least = least(&mut kept, &mut shows).is_some();
    let kept = parts.closed(&kept);
    let analysis = check(&kept, &request)?;
    let history = written(&parts.history(&kept));
    let reader = read(&history, path, &request)?.map_while(Result::ok);
    let explained = Context::of(&analysis).explain(&analysis.report.findings, reader);
    let lengths = [parts.count(&kept), parts.count(&all)];
    Ok(Fixture {
        document: document(setting, path, &request, &analysis, &explained, lengths),
        history,
        calls: lengths[1],
        left: lengths[0],
        is_least,
    })
}

/// Collects the events of each anomaly's first finding, including those of its minimal example.
fn named(report: &Report) -> BTreeSet<u64> {
    let mut seen = HashSet::new();
    let first = report
        .findings
        .iter()
        .filter(|finding| seen.insert(finding.anomaly));
    first.flat_map(Finding::events).collect()
}

fn written(ops: &[Op]) -> Vec<u8> {
    let mut text = Vec::new();
    for op in ops {
        json_lines::write(op, &mut text);
    }
    text
}

fn read(history: &[u8], path: &str, request: &Request) -> Result<OpReader, String> {
    let input = Box::new(Cursor::new(history.to_vec()));
    formats::open(input, path, request.read).map_err(|error| error.to_string())
}

/// Serializes a history and checks it, exactly as if it came from a file.
fn check(ops: &[Op], path: &str, request: &Request) -> Result<Analysis, String> {
    let input = Box::new(Cursor::new(written(ops)));
    analyse(input, path, request).map_err(|error| error.to_string())
}

/// The `check` command with the same checker options as the run.
fn check_command(path: &str, request: &Request) -> String {
    let mut words = vec!["faultbench check".to_owned(), path.to_owned()];
    let mut option = |name: &str, values: Vec<&str>| {
        if !values.is_empty() {
            words.push(format!("--{name} {}", values.join(",")));
        }
    };
    let params = &request.params;
    let program = request
        .model_program
        .as_ref()
        .map(|path| crate::text::shell::quote(&path.to_string_lossy()));
    let model = program
        .as_deref()
        .or(request.asked.model.map(|model| model.name));
    option("model", model.into_iter().collect());
    let total = params.total.map(|total| total.to_string());
    option("init", total.as_deref().into_iter().collect());
    let models = params.consistency.iter().map(|model| model.name());
    option("consistency", models.collect());
    option("assume", params.assume.names());
    words.join(" ")
}

fn document(
    setting: &Setting,
    path: &str,
    request: &Request,
    analysis: &Analysis,
    explained: &[Explanation],
    [left, calls]: [usize; 2],
) -> String {
    let verdict = judge(&VerdictInputs {
        report: Some(&analysis.report),
        ok_ops: analysis.ok_ops,
        ..VerdictInputs::default()
    });
    let bug = setting
        .bug
        .iter()
        .map(|bug| format!(" with the bug `{bug}`"));
    let faults: Vec<String> = setting
        .nemesis
        .iter()
        .map(|kind| format!("`{kind}`"))
        .collect();
    let faults = if faults.is_empty() {
        "without faults".to_owned()
    } else {
        format!("under {}", faults.join(", "))
    };
    let made = if setting.asked.is_empty() {
        String::new()
    } else {
        format!(
            "    {} --seed {}\n\n",
            command(&setting.asked),
            setting.seed
        )
    };
    let printed = text::checked(path, analysis, explained, &verdict, false);
    format!(
        "`{}`{} {faults}. Minimized to {left} of {calls} operations.\n\n\
         {made}```console\n$ {}\n? {}\n{}\n```\n",
        setting.target_name(),
        bug.collect::<String>(),
        check_command(path, request),
        verdict.exit_code,
        anstream::adapter::strip_str(&printed)
    )
}
