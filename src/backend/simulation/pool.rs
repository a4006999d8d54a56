//! Processes many seeds in parallel.

use std::collections::HashMap;
use std::num::NonZero;
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;
use std::thread;

/// Runs `work` for each seed on all cores. Passes the results to `take` in seed order, until `take`
/// returns `Break`.
pub fn in_order<T: Send>(
    seeds: &[u64],
    work: impl Fn(u64) -> T + Sync,
    mut take: impl FnMut(T) -> ControlFlow<()>,
) {
    let next = AtomicUsize::new(0);
    let (answer, answers) = mpsc::channel();
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(1, NonZero::get) {
            let (answer, next, work) = (answer.clone(), &next, &work);
            scope.spawn(move || {
                loop {
                    let place = next.fetch_add(1, Ordering::Relaxed);
                    let Some(seed) = seeds.get(place) else { break };
                    // Sending fails once `take` has returned `Break`.
                    if answer.send((place, work(*seed))).is_err() {
                        break;
                    }
                }
            });
        }
        drop(answer);
        let mut early = HashMap::new();
        let mut due = 0;
        for (place, answer) in answers {
            early.insert(place, answer);
            while let Some(answer) = early.remove(&due) {
                due += 1;
                if take(answer).is_break() {
                    return;
                }
            }
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_arrive_in_order_until_break() {
        let seeds: Vec<u64> = (0..200).rev().collect();
        let mut taken = Vec::new();
        in_order(
            &seeds,
            |seed| seed * 2,
            |answer| {
                taken.push(answer);
                match answer {
                    100 => ControlFlow::Break(()),
                    _ => ControlFlow::Continue(()),
                }
            },
        );
        assert_eq!(
            taken,
            (50..200).rev().map(|seed| seed * 2).collect::<Vec<u64>>()
        );
    }
}
