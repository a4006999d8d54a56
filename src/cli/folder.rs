//! Checks many histories at once.

use std::sync::atomic::{AtomicUsize, Ordering};

use parking_lot::Mutex;

use super::input::History;
use crate::report::folder::{self, Row};
use crate::verdict::Exit;
use crate::verdict::analysis::{AnalysisError, Request, analyse_source};

/// Builds the request for one history.
type Requests<'a> = &'a (dyn Fn(&History) -> Result<Request, AnalysisError> + Sync);

/// Checks the histories in parallel. Prints a line for each history, and then a summary table.
pub fn judge_all(histories: &[History], requests: Requests) -> Exit {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let next = AtomicUsize::new(0);
    let rows = Mutex::new(Vec::with_capacity(histories.len()));
    std::thread::scope(|scope| {
        for _ in 0..cores.min(histories.len()) {
            scope.spawn(|| {
                while let Some(history) = histories.get(next.fetch_add(1, Ordering::Relaxed)) {
                    let row = row(history, requests);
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

fn row(history: &History, requests: Requests) -> Row {
    let judged = requests(history).and_then(|mut request| {
        request.threads_max = 1;
        let mut analysis = analyse_source(&history.source(None)?, &request)?;
        super::own_run::require_complete(history.path(), &mut analysis);
        Ok(analysis)
    });
    Row::new(history.name.clone(), judged)
}
