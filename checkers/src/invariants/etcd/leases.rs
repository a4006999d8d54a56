//! A put or a revocation succeeds only with a lease that exists. A lease may expire at any time.

use rustc_hash::FxHashMap;
use serde_json::json;

use super::replay::{Expiry, UNASKED};
use super::request::{Action, Lease, Request};
use super::{Call, Found};
use crate::check::report::Finding;
use crate::history::plural::counted;

const NO_LEASE: &str = "missing-lease";

#[derive(Default)]
struct Life<'a> {
    grants: Vec<&'a Call>,
    /// Those that were acknowledged.
    revocations: Vec<&'a Call>,
    /// The acknowledged puts and revocations, which needed the lease.
    uses: Vec<&'a Call>,
}

impl<'a> Life<'a> {
    /// Why the lease cannot have existed during `call`.
    fn excludes(&self, call: &Call) -> Option<&'static str> {
        let grants = self.grants.iter().filter(|it| it.began < call.ended);
        let Some(granted) = grants.map(|it| it.ended).max() else {
            return Some("which no client had been granted");
        };
        let is_between = |it: &&Call| granted < it.began && it.ended < call.began;
        let is_revoked = self.revocations.iter().any(is_between);
        is_revoked.then_some("whose revocation had been acknowledged")
    }

    /// A request that found the lease after `expiry`, although nobody had granted it again.
    fn outlives(&self, expiry: &Expiry) -> Option<&'a Call> {
        self.uses.iter().copied().find(|call| {
            let is_later = call.began > expiry.known
                || matches!(call.rank(), Some((made, false)) if made > expiry.revision);
            let grants = self.grants.iter().filter(|it| it.began < call.ended);
            is_later && grants.count() <= 1
        })
    }
}

/// The leases without which a request would not have got its answer.
fn needed(call: &Call) -> impl Iterator<Item = Lease> {
    let revoked = match call.request {
        Request::Revoke(lease) if lease != 0 && call.answer.is_some() => Some(lease),
        _ => None,
    };
    let actions = call.actions().filter(|_| call.whole_answer().is_some());
    actions.filter_map(Action::lease).chain(revoked)
}

fn lives(calls: &[Call]) -> FxHashMap<Lease, Life<'_>> {
    let mut lives = FxHashMap::<Lease, Life>::default();
    for call in calls.iter().filter(|it| !it.has_failed) {
        match call.request {
            Request::Grant(lease) => lives.entry(lease).or_default().grants.push(call),
            Request::Revoke(lease) if call.answer.is_some() => {
                lives.entry(lease).or_default().revocations.push(call);
            }
            _ => {}
        }
        needed(call).for_each(|lease| lives.entry(lease).or_default().uses.push(call));
    }
    lives
}

fn deed(call: &Call) -> &'static str {
    match call.request {
        Request::Revoke(_) => "revoked",
        _ => "put a key with",
    }
}

pub(super) fn judge(calls: &[Call], found: &mut Found) {
    let mut lives = lives(calls);
    for call in calls {
        for lease in needed(call) {
            if let Some(why) = lives.entry(lease).or_default().excludes(call) {
                found.add(NO_LEASE, || {
                    let process = call.process;
                    let summary = format!("process {process} {} lease {lease}, {why}", deed(call));
                    let details = json!({ "lease": lease });
                    Finding::new(NO_LEASE, summary, &[call.begin, call.end], details)
                        .with_title("Missing lease")
                });
            }
        }
    }
}

/// Finds the expiries of leases that lived on, and returns a warning about the others. `is_whole`
/// says that no client is missing.
pub(super) fn judge_expiries(
    calls: &[Call],
    expiries: &[Expiry],
    is_whole: bool,
    found: &mut Found,
) -> Option<String> {
    expiries.first()?;
    let lives = lives(calls);
    let mut unanswered = FxHashMap::<&str, Vec<&Call>>::default();
    for call in calls.iter().filter(|it| it.whole_answer().is_none()) {
        for action in call.actions() {
            if let Action::Change(change, _) = action {
                unanswered.entry(&change.key).or_default().push(call);
            }
        }
    }
    let mut assumed = Vec::new();
    for expiry in expiries {
        let Expiry {
            lease, revision, ..
        } = *expiry;
        let key = &*expiry.put.key;
        // The replay has guessed which unanswered request made which revision.
        let is_rival = |action: &Action| match action {
            Action::Change(it, _) if it.value.is_none() => *it.key == *key,
            Action::Change(it, other) => *it == expiry.put && *other != lease,
            Action::Range(_) => false,
        };
        let is_guess = (unanswered.get(key).into_iter().flatten())
            .any(|it| it.began < expiry.known && it.actions().any(is_rival));
        let life = lives.get(&lease).filter(|_| is_whole && !is_guess);
        let Some(call) = life.and_then(|it| it.outlives(expiry)) else {
            assumed.push(expiry);
            continue;
        };
        found.add(UNASKED, || {
            let summary = format!(
                "a watch reported a delete of {key} at revision {revision}, but no request could \
                 have made it, and its lease had not expired: process {} {} lease {lease} later",
                call.process,
                deed(call)
            );
            let details = json!({ "revision": revision, "lease": lease });
            Finding::new(UNASKED, summary, &[call.begin, call.end], details)
                .with_title("Unrequested change")
        });
    }
    let first = assumed.first()?;
    Some(format!(
        "the unrequested deletion of {} was taken for the expiry of a lease, whose time was not \
         judged; the first is {} at revision {}, with lease {}",
        counted(assumed.len(), "key"),
        first.put.key,
        first.revision,
        first.lease
    ))
}
