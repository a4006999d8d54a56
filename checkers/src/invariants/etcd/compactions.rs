//! Holds answers to the compactions. One at revision N forgets the revisions below N.

use serde_json::json;

use super::request::Request;
use super::{Call, Etcd, Found};
use crate::Op;
use crate::check::report::Finding;
use crate::check::words::Moment;

const FORGOTTEN: &str = "compacted-read";
const UNASKED: &str = "unasked-compaction";

/// Something that only a compaction above `revision` explains.
pub(super) struct Loss {
    pub what: String,
    pub revision: i64,
    pub at: Moment,
    /// In the event order.
    pub position: u32,
}

/// Whether the event's error says that a revision is forgotten.
pub(super) fn is_compacted(op: &Op) -> bool {
    let error = op.error.as_ref().and_then(|it| it.as_name());
    error.is_some_and(|it| it.contains("revision has been compacted"))
}

impl Request {
    /// The oldest revision that the store must still have to serve the request.
    pub(super) fn needs(&self) -> Option<i64> {
        match self {
            Request::Range { revision, .. } => Some(*revision),
            Request::Compact(revision) => Some(revision.saturating_sub(1)),
            _ => None,
        }
    }
}

struct Compaction<'a> {
    revision: i64,
    call: &'a Call,
}

impl Etcd {
    fn compactions(&self) -> impl Iterator<Item = Compaction<'_>> {
        self.calls.iter().filter_map(|call| match call.request {
            Request::Compact(revision) if !call.has_failed => Some(Compaction { revision, call }),
            _ => None,
        })
    }

    pub(super) fn has_compacted_above(&self, revision: i64) -> bool {
        self.compactions()
            .any(|it| it.call.answer.is_some() && it.revision > revision)
    }

    /// Finds requests that were served although an acknowledged compaction had preceded them.
    pub(super) fn find_forgotten(&self, found: &mut Found) {
        let mut done = Vec::from_iter(self.compactions().filter(|it| it.call.answer.is_some()));
        done.sort_by_key(|it| it.call.ended);
        let mut done = done.into_iter().peekable();
        let mut highest: Option<Compaction> = None;
        for call in self.calls.iter().filter(|it| it.answer.is_some()) {
            while let Some(next) = done.next_if(|it| it.call.ended < call.began) {
                highest = highest
                    .filter(|it| it.revision > next.revision)
                    .or(Some(next));
            }
            let asked = match call.request {
                Request::Range {
                    revision: asked @ 1..,
                    ..
                }
                | Request::Compact(asked) => asked,
                _ => continue,
            };
            let forgets = |it: &&Compaction| call.request.needs() < Some(it.revision);
            if let Some(compaction) = highest.as_ref().filter(forgets) {
                found.add(FORGOTTEN, || {
                    let summary = format!(
                        "the {} by process {} at revision {asked} succeeded, though a compaction \
                         at revision {} had been acknowledged before it began",
                        call.request.name(),
                        call.process,
                        compaction.revision
                    );
                    let events = [compaction.call.end, call.begin, call.end];
                    Finding::new(FORGOTTEN, summary, &events, json!({ "revision": asked }))
                        .with_title("Compacted revision served")
                });
            }
        }
    }

    /// Finds the losses that no request explains. Returns a warning instead if the report may lack
    /// such requests.
    pub(super) fn find_unasked(&self, mut losses: Vec<&Loss>, found: &mut Found) -> Option<String> {
        let has_all = self.records_compactions || self.compactions().next().is_some();
        losses.sort_by_key(|it| it.position);
        let mut asked = self.compactions().peekable();
        let mut highest = None;
        for loss in losses {
            while let Some(next) = asked.next_if(|it| it.call.began < loss.position) {
                highest = highest.max(Some(next.revision));
            }
            if highest > Some(loss.revision) {
                continue;
            }
            if !has_all {
                return Some(format!(
                    "signs of a compaction were not judged, because this report may not record \
                     compactions: {}",
                    loss.what
                ));
            }
            found.add(UNASKED, || {
                let summary = format!(
                    "{}, but no client had asked for a compaction above revision {}",
                    loss.what, loss.revision
                );
                let details = json!({ "revision": loss.revision });
                Finding::new(UNASKED, summary, &[loss.at], details)
                    .with_title("Unrequested compaction")
            });
        }
        None
    }
}
