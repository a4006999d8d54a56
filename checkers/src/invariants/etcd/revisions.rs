//! Holds the revision of each answer to what the store had certainly reached by then.

use rustc_hash::FxHashMap;
use serde_json::json;

use super::request::Request;
use super::{Call, Etcd, Found, OLD_REVISION};
use crate::check::report::Finding;
use crate::check::words::Moment;
use crate::history::sorting::sort_by_number;

const FUTURE: &str = "future-read";

/// A proof that the store had reached a revision.
struct Floor {
    /// As in [`Call::rank`].
    rank: (i64, bool),
    witness: Witness,
    at: Moment,
    /// In the event order.
    position: u32,
}

enum Witness {
    Answer { process: i64 },
    Compaction,
    Watch,
}

impl Floor {
    fn of(call: &Call) -> Option<Floor> {
        let process = call.process;
        let (rank, witness) = match call.request {
            Request::Compact(revision) if call.answer.is_some() => {
                ((revision, false), Witness::Compaction)
            }
            _ => (call.rank()?, Witness::Answer { process }),
        };
        Some(Floor {
            rank,
            witness,
            at: call.end,
            position: call.ended,
        })
    }

    fn finding(&self, call: &Call, revision: i64) -> Finding {
        let known = self.rank.0;
        let proof = match self.witness {
            Witness::Answer { process } => format!("process {process} had seen"),
            Witness::Compaction => "a compaction had succeeded at".to_owned(),
            Witness::Watch => "a watch had got".to_owned(),
        };
        let summary = format!(
            "the {} by process {} returned revision {revision}, though {proof} revision {known} \
             before that request began",
            call.request.name(),
            call.process,
        );
        let details = json!({ "revision": revision, "known": known });
        let events = [self.at, call.begin, call.end];
        Finding::new(OLD_REVISION, summary, &events, details).with_title("Stale revision")
    }
}

pub(super) fn judge(etcd: &Etcd, found: &mut Found) {
    let mut floors = Vec::from_iter(etcd.calls.iter().filter_map(Floor::of));
    let writers = etcd.calls.iter().filter_map(|call| match call.rank()? {
        (revision, false) => Some((revision, call.began)),
        _ => None,
    });
    let began = FxHashMap::from_iter(writers);
    for (revision, seen) in &etcd.first_watched {
        // The replay reports an event that precedes its own request.
        let is_in_time = began.get(revision).is_none_or(|it| *it < seen.position);
        floors.extend(is_in_time.then_some(Floor {
            rank: (*revision, false),
            witness: Witness::Watch,
            at: seen.at,
            position: seen.position,
        }));
    }
    sort_by_number(&mut floors, |floor| floor.position.into());
    let mut floors = floors.into_iter().peekable();
    let mut newest: Option<Floor> = None;
    for call in &etcd.calls {
        while let Some(next) = floors.next_if(|it| it.position < call.began) {
            newest = newest.filter(|it| it.rank >= next.rank).or(Some(next));
        }
        if let Some((rank, floor)) = call.rank().zip(newest.as_ref())
            && floor.rank > rank
        {
            found.add(OLD_REVISION, || floor.finding(call, rank.0));
        }
        find_premature(call, found);
    }
}

/// The store refuses a read or a compaction at a revision that it has not reached.
fn find_premature(call: &Call, found: &mut Found) {
    let (Request::Range {
        revision: asked, ..
    }
    | Request::Compact(asked)) = call.request
    else {
        return;
    };
    let current = call.answer.as_ref().map_or(0, |it| it.revision);
    if (1..asked).contains(&current) {
        found.add(FUTURE, || {
            let summary = format!(
                "the {} by process {} at revision {asked} succeeded, though its answer says that \
                 the store was only at revision {current}",
                call.request.name(),
                call.process
            );
            let details = json!({ "revision": asked });
            Finding::new(FUTURE, summary, &[call.begin, call.end], details)
                .with_title("Read from the future")
        });
    }
}
