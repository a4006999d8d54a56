//! Processes many seeds in parallel.

use std::num::NonZero;
use std::ops::ControlFlow;
use std::sync::mpsc;
use std::thread;

/// How many results a thread may have waiting.
const AHEAD_MAX: usize = 64;

/// Runs `work` for each seed on all cores. Passes the results to `take` in seed order, until `take`
/// returns `Break`.
#[deprecated = "use `Series::each`"]
pub fn in_order<T: Send>(
    seeds: &[u64],
    work: impl Fn(u64) -> T + Sync,
    take: impl FnMut(T) -> ControlFlow<()>,
) {
    let cores = thread::available_parallelism().map_or(1, NonZero::get);
    let work = &work;
    thread::scope(|scope| {
        let start = |first| {
            let (sender, receiver) = mpsc::sync_channel(AHEAD_MAX);
            let mut share = seeds.iter().skip(first).step_by(cores);
            // Sending fails once `take` has returned `Break`.
            scope.spawn(move || share.all(|seed| sender.send(work(*seed)).is_ok()));
            receiver
        };
        let threads = Vec::from_iter((0..cores).map(start));
        let mut results = threads.iter().cycle().map_while(|it| it.recv().ok());
        let _ = results.try_for_each(take);
    });
}
