//! `faultbench check`: checks recorded histories.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use clap::builder::PossibleValuesParser;
use faultbench_checkers::Value;
use faultbench_checkers::check::{Assume, Params};
use faultbench_checkers::consistency::Model as Consistency;
use faultbench_checkers::formats::{FORMATS, Format, Map, ReadOptions};
use faultbench_checkers::registry::{Asked, TIME_UNITS, TimeUnit};

use super::input::{self, History, histories};
use super::map_args::MapArgs;
use super::preview::preview;
use super::{CommandResult, Failure, folder, own_run, typed};
use crate::report::diagram;
use crate::report::html::collect::Collector;
use crate::report::html::{self, PageContent};
use crate::report::layout::fitted;
use crate::report::reading::Reading;
use crate::report::text;
use crate::verdict::analysis::{
    Analysis, AnalysisError, Examples, Limits, Request, Source, analyse_source,
};
use crate::verdict::explanation::{Context, Explanation};
use crate::verdict::sentence;
use crate::verdict::{Exit, Verdict};

/// Check histories recorded by faultbench, Jepsen or other tools
///
/// By default, the layout and the model are inferred from the whole history. With several
/// files, the worst verdict determines the exit code.
#[derive(Args)]
#[command(after_help = "\
Examples:
  faultbench check history.edn
  faultbench check --model bank history.jsonl --json
  faultbench check calls.csv --preview    # how the file is understood
  faultbench check calls.csv --map 'value=sent,result=got,status:busy=fail'
  faultbench check store/latest
  faultbench check store                  # every run below it, with a table
  faultbench check store/latest --html picture.html
  faultbench check --model list-append history.edn --pictures drawn
  faultbench check registers.edn --consistency read-your-writes,monotonic-reads
  faultbench check registers.edn --witness --json | jq .report.witness
  zcat history.edn.gz | faultbench check --model cas-register --init 0 -")]
pub struct CheckArgs {
    /// History files, run directories, directories to search, or - for standard input
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,

    /// The data model of the operations: a name from `faultbench list checkers`, or the path of
    /// your own model program
    #[arg(long, short, value_parser = typed::model())]
    model: Option<String>,

    /// Consistency models to check [default: strict-serializable for transactions, linearizable for
    /// single objects]
    #[arg(long, value_delimiter = ',', value_name = "MODEL", value_parser = typed::consistency)]
    consistency: Vec<Consistency>,

    /// Assumptions that help the checker infer the order of writes to a register. Use
    /// linearizable-writes or one-order to check session guarantees; use the other values to check
    /// transactions
    #[arg(long, value_delimiter = ',',
          value_parser = PossibleValuesParser::new(Assume::NAMES))]
    assume: Vec<String>,

    /// The format of the files
    #[arg(long, value_parser = PossibleValuesParser::new(FORMATS.iter().map(|f| f.name)))]
    format: Option<String>,

    #[command(flatten)]
    map: MapArgs,

    /// Check all files as one history, such as one file for each client; their times must come from
    /// one clock [default: detect]
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    join: Option<bool>,

    /// Show the first operations of each kind as they were understood, and do not check them
    #[arg(long, conflicts_with_all = ["json", "html", "pictures"])]
    preview: bool,

    /// The initial value of each register, or `unknown` to allow any. For the bank model,
    /// the total balance of all accounts
    #[arg(long, value_name = "VALUE", allow_hyphen_values = true)]
    init: Option<String>,

    /// Treat values as [key, value] pairs, and check each key separately [default: detect]
    #[arg(long, value_name = "BOOL", num_args = 0..=1, default_missing_value = "true")]
    independent: Option<bool>,

    /// Treat strings such as "4" as numbers [default: detect]
    #[arg(long, value_name = "BOOL", num_args = 0..=1, default_missing_value = "true")]
    numbers_in_text: Option<bool>,

    /// The unit of timestamps [default: detect]
    #[arg(long, value_name = "UNIT",
          value_parser = PossibleValuesParser::new(TIME_UNITS.iter().map(|unit| unit.name)))]
    time_unit: Option<String>,

    /// Treat a read of nil as an unknown result, as Knossos does
    #[arg(long)]
    nil_read_is_unknown: bool,

    /// Treat a failed compare-and-set as proof that the register did not hold the expected value.
    /// Use this only if the store gives failed operations the same guarantees as reads
    /// [default: check both ways if the store reports a mismatch]
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    failed_cas_informs: Option<bool>,

    /// Ignore real time, and require session order in every transactional model. Always on for the
    /// formats plume, awdit, dbcop, dbcop-yaml and cobra
    #[arg(long)]
    sessions_only: bool,

    /// If the history is valid, print a legal order of its operations (in full with --json)
    #[arg(long)]
    witness: bool,

    /// Measure how stale register reads are (writes missed and time elapsed), by node and by fault
    #[arg(long)]
    staleness: bool,

    /// Emulate another tool's options, output and exit codes; put that tool's options after TOOL
    #[arg(long = "as", value_name = "TOOL", value_parser = ["elle-cli"])]
    tool: Option<String>,

    /// Time limit for checking each file; if it runs out, the verdict is unknown
    #[arg(long, default_value = "60s", value_name = "TIME",
          value_parser = crate::text::duration::parse)]
    budget: Duration,

    /// Skip and report unreadable lines; if any are skipped, the verdict is at best `unknown`
    #[arg(long)]
    skip_bad_lines: bool,

    /// Ignore the last line if it is truncated, which can happen when a run is killed
    #[arg(long)]
    drop_torn_line: bool,

    /// Accept operations that lack a process id, and completions that lack an invocation
    #[arg(long)]
    lenient: bool,

    /// Print JSON
    #[arg(long)]
    json: bool,

    /// Print more findings, their proofs, and all statistics
    #[arg(long, short)]
    verbose: bool,

    /// Write SVG and DOT diagrams of dependency cycles and consistency models
    #[arg(long, value_name = "DIR")]
    pictures: Option<PathBuf>,

    /// Write an HTML report page with the history and the findings
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
}

pub fn main(args: &CheckArgs) -> CommandResult {
    let paths: Vec<PathBuf> = args.files.iter().flat_map(|file| histories(file)).collect();
    let is_searched = paths.len() > args.files.len();
    let histories = input::grouped(paths, args.join, &args.request());
    let draws = args.html.is_some() || args.pictures.is_some();
    if draws && histories.len() > 1 {
        let count = histories.len();
        return Err(Failure::usage(format!(
            "--html and --pictures need a single history, but got {count}; check each separately"
        )));
    }
    if is_searched && histories.len() > 1 && !args.json && !args.preview {
        return Ok(folder::judge_all(&histories, &|file| {
            args.request_for(file)
        }));
    }
    let mut exit = Exit::Valid;
    let mut failures = Vec::new();
    for file in &histories {
        match check(args, file, &mut failures) {
            Ok(one) => exit = exit.worse(one),
            Err(error) => failures.push(error.to_string()),
        }
    }
    if failures.is_empty() {
        return Ok(exit);
    }
    Err(Failure {
        exit: exit.worse(Exit::Usage),
        message: failures.join("\n"),
    })
}

/// Checks one history and prints the result. If the report page or a diagram cannot be written, the
/// error is added to `failures`.
fn check(
    args: &CheckArgs,
    file: &History,
    failures: &mut Vec<String>,
) -> Result<Exit, AnalysisError> {
    let name = file.name.clone();
    let mut request = args.request_for(file)?;
    if args.preview {
        let (text, exit) = preview(&file.source(None)?, request)?;
        out!("{}", fitted(&text));
        return Ok(exit);
    }
    let progress = Reading::begin(&name);
    request.on_violation = progress.on_violation();
    let history = file.source(Some(&progress))?;
    let mut analysis = analyse_source(&history, &request)?;
    own_run::require_complete(file.path(), &mut analysis);
    let mut collector = args
        .html
        .as_ref()
        .map(|_| Collector::for_report(&analysis.report));
    if let Some(collector) = &mut collector {
        analysis.replay(&history, &request, &mut |op, paired| {
            collector.push(op, paired)
        })?;
    }
    let verdict = analysis.verdict();
    let explanations = explain(args, &history, &request, &analysis);
    drop(history);
    drop(progress);
    let source = name;
    if let Some(dir) = &args.pictures {
        failures.extend(pictures(dir, &analysis).err());
    }
    if let (Some(path), Some(collector)) = (&args.html, collector) {
        failures.extend(draw(path, &source, &analysis, &explanations, collector).err());
    }
    if !args.witness {
        // The witness was computed only for the report page, so do not print it.
        analysis.report.witness.clear();
    }
    print_analysis(args, &source, &analysis, &explanations, &verdict);
    Ok(verdict.exit())
}

/// Explains the findings that will be displayed. Rereads the history to look up their operations.
fn explain(
    args: &CheckArgs,
    history: &Source,
    request: &Request,
    analysis: &Analysis,
) -> Vec<Explanation> {
    let findings = &analysis.report.findings;
    let shown = findings.len().min(match args {
        CheckArgs { html: Some(_), .. } => usize::MAX,
        CheckArgs { json: true, .. } => 0,
        CheckArgs { verbose: true, .. } => text::FINDINGS_SHOWN,
        _ => 1,
    });
    if shown == 0 {
        return Vec::new();
    }
    let events = analysis.reading.events(history, request);
    Context::of(analysis).explain(&findings[..shown], events)
}

impl CheckArgs {
    fn request_for(&self, history: &History) -> Result<Request, AnalysisError> {
        match history.path() {
            Some(path) => own_run::follow_plan(path, self.request()),
            None => Ok(self.request()),
        }
    }

    fn request(&self) -> Request {
        let (model, model_program) = self.model.as_deref().map(Request::model).unzip();
        let mut assume = Assume::default();
        for name in &self.assume {
            let known = assume.add(name);
            debug_assert!(known, "clap validated the name");
        }
        let is_init_unknown = self.init.as_deref() == Some("unknown");
        let init = self.init.as_deref().filter(|_| !is_init_unknown);
        let init = init.map(parse_init);
        let unit = self.time_unit.iter().map(|unit| format!("unit={unit}"));
        let mut map = self.map.joined();
        unit.flat_map(|entry| entry.parse())
            .for_each(|unit| map.add(&unit));
        if let Some(informs) = self.failed_cas_informs {
            map.add(&Map::of_failed_cas(informs));
        }
        Request {
            asked: Asked {
                model,
                independent: self.independent,
                numbers_in_text: self.numbers_in_text,
                time_unit: self.time_unit.as_deref().and_then(TimeUnit::from_name),
            },
            map,
            is_recorded: false,
            may_lose_writes: false,
            is_init_unknown,
            model_program: model_program.flatten(),
            params: Params {
                total: init.as_ref().and_then(Value::as_int),
                init,
                consistency: self.consistency.clone(),
                assume,
                lenient: self.lenient,
                nil_read_is_unknown: self.nil_read_is_unknown,
                failed_cas_informs: self.failed_cas_informs == Some(true),
                sessions_only: self.sessions_only,
                witness: self.witness,
                ..Params::default()
            },
            read: ReadOptions {
                format: self.format.as_deref().and_then(Format::from_name),
                skip_bad_lines: self.skip_bad_lines,
                drop_torn_tail: self.drop_torn_line,
                lenient: self.lenient,
            },
            staleness: self.staleness,
            is_drawn: self.html.is_some(),
            on_violation: Box::new(|| {}),
            threads_max: usize::MAX,
            budget: Limits {
                wall: self.budget,
                examples: if self.json || self.html.is_some() || self.pictures.is_some() {
                    Examples::Kept
                } else {
                    Examples::Told
                },
                ..Limits::default()
            },
        }
    }
}

/// Parses `--init` as an integer, nil or a `:keyword`. Any other text becomes a string.
fn parse_init(text: &str) -> Value {
    match (text, text.strip_prefix(':'), text.parse()) {
        ("nil" | "null", _, _) => Value::Nil,
        (_, Some(name), _) if !name.is_empty() => Value::keyword(name),
        (_, _, Ok(n)) => Value::Int(n),
        _ => Value::str(text),
    }
}

fn draw(
    path: &Path,
    source: &str,
    analysis: &Analysis,
    explanations: &[Explanation],
    collector: Collector,
) -> Result<(), String> {
    let sentence = format!("{source}: {}", sentence::of_history(&analysis.report));
    let content = PageContent {
        title: source,
        sentence: &sentence,
        verdict: Some(&analysis.verdict()),
        explanations,
        report: Some(&analysis.report),
        statistics: Some(&analysis.statistics),
        warnings: &analysis.warnings,
        setting: None,
        run: None,
    };
    html::write(path, &content, collector)
        .map_err(|error| format!("{}: cannot write the page: {error}", path.display()))
}

/// Writes the diagrams. If there is nothing to draw, prints a note to standard error.
fn pictures(dir: &Path, analysis: &Analysis) -> Result<(), String> {
    let written = diagram::write(dir, &analysis.report);
    let written = written.map_err(|error| format!("cannot write the pictures: {error}"))?;
    if written.is_empty() {
        errln!("nothing to draw: no cycle was found and no consistency model was checked");
    }
    Ok(())
}

fn print_analysis(
    args: &CheckArgs,
    source: &str,
    analysis: &Analysis,
    explanations: &[Explanation],
    verdict: &Verdict,
) {
    let text = if args.json {
        let document = serde_json::json!({
            "version": crate::verdict::results::RESULTS_VERSION,
            "file": source,
            "verdict": verdict,
            "report": analysis.report,
            "notes": analysis.notes,
            "map": analysis.reading.layout.as_ref().map(ToString::to_string),
            "statistics": analysis.statistics,
            "warnings": analysis.warnings,
        });
        format!("{document}\n")
    } else {
        fitted(&text::checked(
            source,
            analysis,
            explanations,
            verdict,
            args.verbose,
        ))
    };
    out!("{text}");
}
