//! A put succeeds only with a lease that exists.

use rustc_hash::FxHashMap;
use serde_json::json;

use super::request::{Action, Lease, Request};
use super::{Call, Found};
use crate::check::report::Finding;

const NO_LEASE: &str = "missing-lease";

#[derive(Default)]
struct Life<'a> {
    grants: Vec<&'a Call>,
    /// Those that were acknowledged.
    revocations: Vec<&'a Call>,
}

impl Life<'_> {
    /// Why the lease cannot have existed during `put`.
    fn excludes(&self, put: &Call) -> Option<&'static str> {
        let grants = self.grants.iter().filter(|it| it.began < put.ended);
        let Some(granted) = grants.map(|it| it.ended).max() else {
            return Some("which no client had been granted");
        };
        let is_between = |it: &&Call| granted < it.began && it.ended < put.began;
        let is_revoked = self.revocations.iter().any(is_between);
        is_revoked.then_some("whose revocation had been acknowledged")
    }
}

pub(super) fn judge(calls: &[Call], found: &mut Found) {
    let mut lives = FxHashMap::<Lease, Life>::default();
    for call in calls.iter().filter(|it| !it.has_failed) {
        match call.request {
            Request::Grant(lease) => lives.entry(lease).or_default().grants.push(call),
            Request::Revoke(lease) if call.answer.is_some() => {
                lives.entry(lease).or_default().revocations.push(call);
            }
            _ => {}
        }
    }
    for call in calls.iter().filter(|it| it.answer.is_some()) {
        for lease in call.actions().filter_map(Action::lease) {
            if let Some(why) = lives.entry(lease).or_default().excludes(call) {
                found.add(NO_LEASE, || {
                    let process = call.process;
                    let summary = format!("process {process} put a key with lease {lease}, {why}");
                    let details = json!({ "lease": lease });
                    Finding::new(NO_LEASE, summary, &[call.begin, call.end], details)
                        .with_title("Put with a missing lease")
                });
            }
        }
    }
}
