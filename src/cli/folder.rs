//! Checks many histories at once.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};

use parking_lot::Mutex;

use super::input::open;
use crate::report::folder::{self, Row};
use crate::verdict::Exit;
use crate::verdict::analysis::{Analysis, AnalysisError, Request, analyse};

/// Checks the histories in parallel. Prints a line for each history, and then a summary table.
pub fn judge_all(histories: &[PathBuf], mut request: Request) -> Exit {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    request.threads_max = 1;
    let next = AtomicUsize::new(0);
    let rows = Mutex::new(Vec::with_capacity(histories.len()));
    std::thread::scope(|scope| {
        for _ in 0..cores.min(histories.len()) {
            scope.spawn(|| {
                while let Some(history) = histories.get(next.fetch_add(1, Ordering::Relaxed)) {
                    let row = row(history, &request);
                    outln!("{}", folder::line(&row));
                    rows.lock().push(row);
                }
            });
        }
    });
    let rows = rows.into_inner();
    out!("{}", folder::table(&rows));
    let exits = rows.iter().map(|row| row.exit);
    exits.fold(Exit::Valid, Exit::worse)
}

fn row(history: &Path, request: &Request) -> Row {
    let source = history.display().to_string();
    let judged: Result<Analysis, AnalysisError> =
        open(history, None).and_then(|input| analyse(input, &source, request));
    Row::new(source, judged)
}
