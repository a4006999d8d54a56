//! The page's diagrams of the messages between Maelstrom nodes.

mod diagram;
mod journal;

use super::{PageError, fill_section};
use crate::verdict::Exit;
use crate::verdict::results::Results;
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
    let kept = original.path().join(SMALLEST_MESSAGES);
    let moved = std::fs::rename(std::path::Path::new(&rerun.dir).join(MESSAGES), &kept);
    moved.map_err(|error| PageError::Write(kept, error))?;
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
