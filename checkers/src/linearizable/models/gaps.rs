//! Tracks the history positions at which a container may be empty.
//!
//! An element *occupies* the positions at which it must be in the container: after its latest
//! possible insertion and before its earliest possible removal. A union-find forest with path
//! compression (Tarjan) finds the next free position, so n queries and updates take O(n α(n)).

use crate::linearizable::vocabulary::{Contradiction, Piece, UNEXPLAINED};

pub(super) struct Gaps {
    /// A free position points to itself. An occupied position points towards the next free one.
    next: Vec<u32>,
}

impl Gaps {
    /// All positions up to `last` are free.
    pub fn new(last: u32) -> Gaps {
        Gaps {
            next: (0..=last + 1).collect(),
        }
    }

    /// Returns the first free position at or after `from`.
    pub fn first(&mut self, from: u32) -> Option<u32> {
        let end = self.next.len() as u32 - 1;
        let mut at = from.min(end);
        while self.next[at as usize] != at {
            let after = self.next[at as usize];
            self.next[at as usize] = self.next[after as usize];
            at = after;
        }
        (at < end).then_some(at)
    }

    /// Occupies the positions strictly between `after` and `before`.
    pub fn occupy(&mut self, after: u32, before: u32) {
        let before = before.min(self.next.len() as u32 - 1);
        let mut at = after.saturating_add(1);
        while at < before {
            match self.first(at) {
                Some(free) if free < before => {
                    self.next[free as usize] = free + 1;
                    at = free + 1;
                }
                _ => return,
            }
        }
    }
}

/// Builds a contradiction that blames `about`. The message lists `others` after `reason`.
pub(super) fn unexplained(about: u32, others: &[u32], reason: &str) -> Contradiction {
    let mut pieces = vec![Piece::text(reason)];
    for (i, other) in others.iter().enumerate() {
        pieces.push(Piece::text(if i == 0 { " the " } else { " and the " }));
        pieces.push(Piece::Operation(*other));
    }
    Contradiction {
        about,
        story: [&[about], others].concat(),
        fault: UNEXPLAINED,
        reason: pieces,
    }
}

/// Reports that `late` began after `early` had finished, although `evidence` puts `late` first.
pub(super) fn out_of_order(late: u32, early: u32, evidence: &str) -> Contradiction {
    let mut found = unexplained(late, &[early], "it began after");
    let rest = format!(" had finished, but {evidence} the opposite order");
    found.reason.push(Piece::Text(rest));
    found
}

/// Blames the read that puts the update `late` ahead of `early`, which had finished before.
pub(super) fn read_out_of_order(read: u32, late: u32, early: u32) -> Contradiction {
    let mut found = unexplained(read, &[late], "it puts");
    found.story.push(early);
    found.reason.extend([
        Piece::text(" ahead of the "),
        Piece::Operation(early),
        Piece::text(", which had finished before the former began"),
    ]);
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn occupy_excludes_both_endpoints() {
        let mut gaps = Gaps::new(10);
        gaps.occupy(2, 5);
        assert_eq!(gaps.first(2), Some(2));
        assert_eq!(gaps.first(3), Some(5));
        gaps.occupy(1, 4);
        gaps.occupy(4, 7);
        assert_eq!(gaps.first(2), Some(7));
        gaps.occupy(6, u32::MAX);
        assert_eq!(gaps.first(2), None);
        assert_eq!(gaps.first(0), Some(0));
        gaps.occupy(5, 5);
        gaps.occupy(u32::MAX, u32::MAX);
        assert_eq!(gaps.first(1), Some(1));
    }

    #[test]
    fn an_order_against_real_time_names_both_operations() {
        let mut recording = crate::testing::recording::Recording::default();
        recording.call(0, "append", 1);
        recording.call(1, "append", 2);
        recording.call(2, "read", crate::Value::List(vec![2.into(), 1.into()]));
        let summary = &recording.check("log").findings[0].summary;
        assert!(
            summary.contains("ahead of the append of 1 by process 0"),
            "{summary}"
        );
        assert!(summary.starts_with("process 2 read [2 1]"), "{summary}");
        assert!(summary.contains("it puts the append of 2"), "{summary}");
    }
}
