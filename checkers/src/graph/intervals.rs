//! The real-time precedence order of intervals.

/// A start time and, if the interval ended, an end time.
pub(crate) type Interval = (u64, Option<u64>);

/// Calls `before(a, b)` for each pair in the transitive reduction of "`a` ended before `b`
/// started". There are O(intervals × concurrency) such pairs. `intervals` must be sorted by start.
pub(crate) fn precedence(intervals: &[Interval], mut before: impl FnMut(usize, usize)) {
    let ended = intervals.iter().enumerate();
    let mut ended: Vec<(u64, usize)> = ended
        .filter_map(|(number, (_, end))| end.map(|end| (end, number)))
        .collect();
    ended.sort_unstable();
    let mut ended = ended.into_iter().peekable();
    // The completed intervals that do not precede any other completed interval.
    let mut frontier: Vec<(u64, usize)> = Vec::new();
    for (number, (begin, _)) in intervals.iter().enumerate() {
        while let Some(next) = ended.next_if(|(end, _)| end < begin) {
            let (begin_of_next, _) = intervals[next.1];
            frontier.retain(|(end, _)| *end >= begin_of_next);
            frontier.push(next);
        }
        for (_, earlier) in &frontier {
            before(*earlier, number);
        }
    }
}
