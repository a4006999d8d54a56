//! `faultbench check --as elle-cli`: a drop-in replacement for elle-cli in scripts.
//!
//! Prints `FILE \t true` (or `false` or `unknown`) for each history. Exits with 1 if a history is
//! invalid or the options are wrong, 255 if a history cannot be read, and 0 otherwise. Elle's
//! search and plot options are accepted and ignored.
//!
//! Source: `src/elle_cli/cli.clj` (github.com/ligurio/elle-cli).

use std::ffi::OsString;
use std::path::PathBuf;

use clap::builder::PossibleValuesParser;
use clap::{Parser, ValueEnum};
use faultbench_checkers::Value;
use faultbench_checkers::check::Params;
use faultbench_checkers::check::report::{Report, Validity};
use faultbench_checkers::consistency::Model as Consistency;
use faultbench_checkers::formats::{Map, ReadOptions};
use faultbench_checkers::registry::{Asked, model_named};
use serde_json::json;

use super::input;
use crate::verdict::Exit;
use crate::verdict::analysis::{AnalysisError, Examples, Limits, Request, analyse_source};

/// Maps elle-cli's model names to faultbench's model names.
const MODELS: [(&str, &str); 11] = [
    ("rw-register", "rw-register"),
    ("list-append", "list-append"),
    ("bank", "bank"),
    ("counter", "counter-bounds"),
    ("set", "set"),
    ("set-full", "set"),
    ("long-fork", "long-fork"),
    ("cas-register", "cas-register"),
    ("mutex", "mutex"),
    ("comments", "comments"),
    ("sequential", "sequential-keys"),
];

/// Check histories as elle-cli does
#[derive(Parser)]
#[command(name = "elle-cli", version, max_term_width = 100)]
struct ElleCli {
    /// History files, in EDN or JSON
    files: Vec<PathBuf>,

    /// The data model of the operations
    #[arg(short, long, value_parser = PossibleValuesParser::new(MODELS.map(|(name, _)| name)))]
    model: Option<String>,

    /// Ignored, because the file format is always detected from the content
    #[arg(short, long, value_parser = ["edn", "json"])]
    format: Option<String>,

    /// Output format
    #[arg(short = 'v', long, value_enum, default_value = "text")]
    output: Output,

    /// Same as --output json
    #[arg(long)]
    verbose: bool,

    /// The consistency models to check transactions against
    #[arg(short, long, value_delimiter = ',', default_value = "strict-serializable",
          value_parser = consistency)]
    consistency_models: Vec<Consistency>,

    /// Allow bank accounts to be overdrawn
    #[arg(short = 'n', long)]
    allow_negative_balances: bool,

    /// The total balance of all bank accounts
    #[arg(short = 'o', long)]
    total_amount: Option<i64>,

    /// Ignored: all anomalies are checked
    #[arg(short, long)]
    anomalies: Option<String>,

    /// Ignored
    #[arg(short = 's', long)]
    cycle_search_timeout: Option<String>,

    /// Ignored
    #[arg(short, long)]
    directory: Option<String>,

    /// Ignored
    #[arg(short, long)]
    plot_format: Option<String>,

    /// Ignored
    #[arg(short = 't', long)]
    plot_timeout: Option<String>,

    /// Ignored
    #[arg(short = 'b', long)]
    max_plot_bytes: Option<String>,

    /// Ignored: groups are detected automatically
    #[arg(short, long)]
    group_size: Option<String>,

    /// Ignored
    #[arg(long)]
    max_transfer: Option<String>,
}

#[derive(Clone, Copy, PartialEq, ValueEnum)]
enum Output {
    Text,
    Json,
}

fn consistency(name: &str) -> Result<Consistency, String> {
    let name = name.trim_start_matches(':');
    Consistency::from_name(name).ok_or_else(|| format!("there is no consistency model {name}"))
}

/// Extracts the elle-cli arguments if the command is `faultbench check --as elle-cli …`.
pub fn asked(args: &[OsString]) -> Option<Vec<OsString>> {
    let [program, check, rest @ ..] = args else {
        return None;
    };
    let at = rest
        .iter()
        .position(|arg| arg == "--as" || arg == "--as=elle-cli")?;
    let is_split = rest[at] == "--as";
    if check != "check" || (is_split && rest.get(at + 1)? != "elle-cli") {
        return None;
    }
    let after = &rest[at + 1 + usize::from(is_split)..];
    Some([std::slice::from_ref(program), &rest[..at], after].concat())
}

pub fn main(args: Vec<OsString>) -> Exit {
    let args = match ElleCli::try_parse_from(args) {
        Ok(args) => args,
        Err(error) => {
            let _ = error.print();
            return if error.use_stderr() { Exit::Safety } else { Exit::Valid };
        }
    };
    let Some(request) = args.request() else {
        let mut command = <ElleCli as clap::CommandFactory>::command();
        let _ = command.print_help();
        return Exit::Valid;
    };
    let mut exit = Exit::Valid;
    for file in &args.files {
        let source = file.display().to_string();
        match input::source(file, &source, None).and_then(|input| analyse_source(&input, &request))
        {
            Ok(analysis) => {
                if analysis.report.validity == Validity::Invalid {
                    exit = Exit::Safety;
                }
                args.print(&source, &analysis.report);
            }
            Err(error) => {
                errln!("{error}");
                return match error {
                    AnalysisError::Model { .. } | AnalysisError::Op { .. } => Exit::Safety,
                    AnalysisError::Read(_) | AnalysisError::Open { .. } => Exit::Harness,
                };
            }
        }
    }
    exit
}

impl ElleCli {
    /// Returns `None` if no model was given.
    fn request(&self) -> Option<Request> {
        let asked = self.model.as_deref()?;
        let (_, ours) = MODELS.iter().find(|(name, _)| *name == asked)?;
        let model = model_named(ours)?;
        let claims = self.consistency_models.iter().copied();
        Some(Request {
            asked: Asked {
                model: Some(model),
                ..Asked::default()
            },
            // Elle goes by the order of the file.
            map: Map::of_order(false),
            is_recorded: false,
            may_lose_writes: false,
            model_program: None,
            is_init_unknown: false,
            params: Params {
                total: self.total_amount,
                init: self
                    .total_amount
                    .map(Value::Int)
                    .filter(|_| asked == "bank"),
                negative_balances: self.allow_negative_balances,
                linearizable: false,
                consistency: claims.filter(|claim| model.judges(*claim)).collect(),
                nil_read_is_unknown: asked == "cas-register",
                lenient: true,
                ..Params::default()
            },
            read: ReadOptions {
                lenient: true,
                ..ReadOptions::default()
            },
            staleness: false,
            is_drawn: false,
            on_violation: Box::new(|| {}),
            threads_max: usize::MAX,
            budget: Limits {
                examples: Examples::Told,
                ..Limits::default()
            },
        })
    }

    fn print(&self, source: &str, report: &Report) {
        let valid = match report.validity {
            Validity::Valid => "true",
            Validity::Invalid => "false",
            Validity::Unknown => "unknown",
        };
        if self.output == Output::Text && !self.verbose {
            outln!("{source} \t {valid}");
            return;
        }
        let valid = match report.validity {
            Validity::Unknown => json!("unknown"),
            known => json!(known == Validity::Valid),
        };
        let mut document = json!({ "valid?": valid });
        for finding in &report.findings {
            match &mut document["anomalies"][finding.anomaly] {
                serde_json::Value::Array(known) => known.push(json!(finding.summary)),
                missing => *missing = json!([finding.summary]),
            }
        }
        for (name, figure) in [
            ("anomaly-types", "anomalies"),
            ("not", "weakest_ruled_out"),
            ("also-not", "ruled_out"),
        ] {
            let figure = match report.figures.get(figure) {
                Some(serde_json::Value::Object(by_model)) => by_model.keys().cloned().collect(),
                Some(figure) => figure.clone(),
                None => continue,
            };
            document[name] = figure;
        }
        outln!("{document:#}");
    }
}
