//! Describes the traffic, latency and duration of a run with Maelstrom nodes.

mod diagram;
mod journal;

use super::html::{PageError, fill_section};
use crate::verdict::Exit;
use crate::verdict::results::{Messages, Results};
use crate::verdict::run_dir::{MESSAGES, RunDir, SMALLEST_MESSAGES};

/// Adds the diagram of a run's messages to its page.
pub fn add(dir: &RunDir, results: &Results) -> Result<(), PageError> {
    draw(dir, MESSAGES, "messages", "Messages", results).map(drop)
}

/// Adds the diagram of [`SMALLEST_MESSAGES`] to the page of the original run, and returns the same
/// messages as text. `rerun` is the run of the smallest plan that sent these messages.
pub fn add_smallest(original: &RunDir, rerun: &Results) -> Result<String, PageError> {
    let mut title = "Messages of the smallest plan".to_owned();
    if rerun.verdict.exit() != Exit::Safety {
        title += ", from a run that did not show the violation";
    }
    let text = draw(
        original,
        SMALLEST_MESSAGES,
        "smallest-messages",
        &title,
        rerun,
    )?;
    Ok(format!("\n{title}:\n\n{text}"))
}

/// Fills the section `id` with the messages in `file`, and returns them as text.
fn draw(
    dir: &RunDir,
    file: &str,
    id: &str,
    title: &str,
    results: &Results,
) -> Result<String, PageError> {
    let (path, page) = (dir.path().join(file), dir.page());
    let entries = journal::read(&path).map_err(|error| PageError::Read(path, error))?;
    let section = diagram::section(title, results, &entries, file).into_string();
    fill_section(&page, id, &section).map_err(|error| PageError::Write(page, error))?;
    Ok(diagram::text(results, &entries))
}

/// Labelled lines for the terminal and the page.
pub fn lines(messages: &Messages) -> Vec<(&'static str, String)> {
    let Messages {
        all,
        between_servers,
        per_op,
        ..
    } = messages;
    let traffic =
        format!("{per_op:.2} per operation ({between_servers} between servers, {all} in all)");
    let mut lines = vec![("messages", traffic)];
    if let Some((median, max)) = messages.latency_median_ms.zip(messages.latency_max_ms) {
        let end = if messages.is_stable_latency {
            "every read returned an element"
        } else {
            "the reply"
        };
        lines.push((
            "latency",
            format!("median {median} ms, maximum {max} ms until {end}"),
        ));
    }
    let [node, real] = [messages.node_time_ms, messages.real_time_ms].map(|ms| ms as f64 / 1e3);
    let time = if messages.virtual_time {
        format!("fast-forwarded through {node:.1} s in {real:.1} s of real time")
    } else {
        format!("{real:.1} s of real time")
    };
    lines.push(("time", time));
    lines
}
