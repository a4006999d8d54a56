//! Follows a field that some requests leave out or empty. A writer may do so with a part of the
//! key, such as the default tenant or a flag that is false.

use std::hash::BuildHasher;

use rustc_hash::{FxBuildHasher, FxHashMap};

use super::{End, Event};

/// A request, among those of its client.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct Request {
    pub number: usize,
    pub time: Option<i128>,
}

/// Counts requests by their functions and their clients.
#[derive(Debug, Default)]
pub(super) struct Tally {
    of_functions: FxHashMap<u64, usize>,
    /// The last request of each client.
    of_clients: FxHashMap<i64, Request>,
}

/// The requests that have one field.
#[derive(Debug, Default)]
pub(super) struct Omissions {
    having: Tally,
    pub given: usize,
    failed: usize,
    /// The number of each client's last request with the field.
    last: FxHashMap<i64, usize>,
    /// Whether a client has left the field out between two requests with it.
    has_gap: bool,
}

impl Tally {
    fn add(&mut self, event: Event) -> Request {
        let function = FxBuildHasher.hash_one(event.f);
        *self.of_functions.entry(function).or_default() += 1;
        let last = self.of_clients.entry(event.client).or_default();
        last.number += 1;
        last.time = event.time;
        *last
    }

    /// Returns the request that the event begins or completes, and counts a new one.
    pub fn request_of(&mut self, event: Event) -> Request {
        if event.begins {
            return self.add(event);
        }
        let last = self.of_clients.get(&event.client);
        last.copied().unwrap_or_default()
    }
}

impl Omissions {
    /// Notes a request with the field, which has this number among those of its client.
    pub fn see(&mut self, event: Event, number: usize) {
        self.having.add(event);
        self.given += 1;
        self.failed += usize::from(event.end == End::NoSuccess);
        let last = self.last.insert(event.client, number);
        self.has_gap |= last.is_some_and(|last| last + 1 < number);
    }

    /// Whether only some calls have it, and not because they have failed.
    pub fn is_optional(&self, calls: usize) -> bool {
        self.given < calls && 2 * self.failed < self.given
    }

    /// Whether two functions come with and without it, and not only in one phase of a test. A
    /// transaction counts as two.
    pub fn is_chosen(&self, all: &Tally) -> bool {
        let (functions, clients) = (&self.having.of_functions, &self.having.of_clients);
        let mixed = functions
            .iter()
            .filter(|(f, count)| all.of_functions.get(f) > Some(*count));
        let is_kept = clients.iter().all(|(client, own)| {
            all.of_clients
                .get(client)
                .is_some_and(|last| last.number == own.number)
        });
        let weights = mixed.map(|(f, _)| if *f == FxBuildHasher.hash_one("txn") { 2 } else { 1 });
        weights.sum::<usize>() >= 2 && (self.has_gap || is_kept)
    }
}
