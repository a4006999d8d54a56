//! `faultbench new workload`: drafts a grammar from the description of an API.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use faultbench_workloads::workload_named;

use crate::cli::{CommandResult, Failure};
use crate::targets::description::custom::check_name;
use crate::targets::draft::{self, Draft};
use crate::text::file::replace;
use crate::text::shell::typed_path;
use crate::verdict::Exit;

const DESCRIBES_WITHIN: Duration = Duration::from_secs(10);

#[derive(Args)]
pub struct WorkloadArgs {
    /// An OpenAPI file (.json, .yaml), .proto files or descriptor sets, or the URL of a running
    /// Redis-compatible server
    #[arg(required = true)]
    source: Vec<PathBuf>,

    /// Add the draft to the end of this target file, instead of printing it
    #[arg(long, value_name = "FILE")]
    append_to: Option<PathBuf>,

    /// The name of the workload
    #[arg(long, default_value = "api")]
    name: String,
}

pub fn main(args: &WorkloadArgs) -> CommandResult {
    let name = &args.name;
    check_name("workload", name, workload_named(name).is_some()).map_err(Failure::usage)?;
    let draft = drafted(&args.source).map_err(Failure::usage)?;
    let mut problem = draft.lacks().map(str::to_owned);
    match &args.append_to {
        None => out!("{}", draft.text(name)),
        Some(target) => {
            let file = typed_path(target);
            append(target, name, &draft).map_err(|it| Failure::usage(format!("{file}: {it}")))?;
            outln!(
                "added the workload {name} to {file}\n\
                 It needs a client such as this: {}\n\
                 Review each guess, and then run `faultbench probe {file} --workload {name} --update`.",
                draft.client
            );
            problem = problem.or_else(|| crate::targets::describe(&target.to_string_lossy()).err());
        }
    }
    if let Some(problem) = problem {
        errln!("warning: the draft needs a change before it can run: {problem}");
    }
    Ok(Exit::Valid)
}

fn drafted(sources: &[PathBuf]) -> Result<Draft, String> {
    let is_url = |it: &PathBuf| it.to_string_lossy().contains("://");
    let is_openapi = |it: &PathBuf| {
        it.extension()
            .map(|it| it.to_ascii_lowercase())
            .is_some_and(|it| it == "json" || it == "yaml" || it == "yml")
    };
    match sources {
        [url] if is_url(url) => of_server(&url.to_string_lossy()),
        [file] if is_openapi(file) => draft::of_openapi(file),
        _ if sources.iter().any(|it| is_url(it) || is_openapi(it)) => {
            Err("only .proto files can be combined; give one OpenAPI file or one URL".to_owned())
        }
        _ => draft::of_proto(sources),
    }
}

fn of_server(url: &str) -> Result<Draft, String> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build();
    let asked = async { tokio::time::timeout(DESCRIBES_WITHIN, draft::of_redis(url)).await };
    let asked = runtime.map_err(|it| it.to_string())?.block_on(asked);
    asked.map_err(|_| {
        format!("the server did not reply within {DESCRIBES_WITHIN:?}; check the URL")
    })?
}

fn append(target: &Path, name: &str, draft: &Draft) -> Result<(), String> {
    let old = fs::read_to_string(target)
        .map_err(|it| format!("{it}; `faultbench new target` writes a target file"))?;
    let table: toml::Table = old.parse().map_err(|it: toml::de::Error| it.to_string())?;
    if table
        .get("workload")
        .is_some_and(|it| it.get(name).is_some())
    {
        return Err(format!(
            "it already has a workload {name}; choose another with --name"
        ));
    }
    let new = format!("{}\n\n{}", old.trim_end(), draft.text(name));
    replace(target, new).map_err(|it| it.to_string())
}
