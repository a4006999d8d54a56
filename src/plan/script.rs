//! A schedule of faults that a user or a campaign has written.
//!
//! ```text
//! partition:halves 5s every 10s; clock:jump=30s on leader at 12s; kill:minority at 20s for 3s
//! power on n1 when sync:*.wal #30 hold 5ms at 2s within 4s
//! ```
//!
//! Each entry is a fault in `--nemesis` syntax, followed by its start time (`at`), its period
//! (`every`) and its duration (`for`). With `when`, the fault waits for an event from that time on.

mod entry;

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use super::schedule::PlannedFault;
use crate::faults::in_place::{InPlace, Members};
use crate::faults::request::Request;
use crate::seed::Seed;
use crate::topology::Topology;
pub use entry::Entry;

/// Guards against mistakes such as `every 1ms`.
const FAULTS_MAX: usize = 10_000;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Script {
    pub entries: Vec<Entry>,
}

impl Script {
    pub fn requests(&self) -> Vec<Request> {
        let entries = self.entries.iter();
        entries.map(|entry| entry.request.clone()).collect()
    }

    /// Speeds up a schedule for a load of `planned_ms`, if the load is in fact shorter.
    #[must_use]
    pub fn squeezed(mut self, planned_ms: u64, load_ms: u64) -> Script {
        let scaled = |ms: u128| (ms * u128::from(load_ms) / u128::from(planned_ms)) as u64;
        for entry in self.entries.iter_mut().filter(|_| load_ms < planned_ms) {
            let times = [&mut entry.at, &mut entry.lasts]
                .into_iter()
                .chain(&mut entry.every);
            for time in times.filter(|time| **time != Duration::MAX) {
                *time = Duration::from_millis(scaled(time.as_millis()));
            }
            if let Some(trigger) = &mut entry.when {
                trigger.for_ms = scaled(trigger.for_ms.into());
            }
        }
        self
    }

    /// Expands the schedule into faults, using `seed` to choose nodes. Fails if a fault does not
    /// fit the cluster, conflicts with an active fault, or starts after the load ends.
    pub fn faults(
        &self,
        members: Members<'_>,
        load: Duration,
        seed: Seed,
    ) -> Result<Vec<PlannedFault>, String> {
        let mut due = Vec::new();
        let mut sources = Vec::new();
        for (n, entry) in self.entries.iter().enumerate() {
            let request = &entry.request;
            sources.push(request.faults(members, seed.stream("fault", n as u64))?);
            let times = entry.times(load);
            if times.is_empty() {
                let at = entry.at;
                return Err(format!(
                    "{request} at {at:?} starts too late: the load ends at {load:?}"
                ));
            }
            due.extend(times.into_iter().map(|at| (at, n)));
        }
        due.sort();
        if due.len() > FAULTS_MAX {
            return Err(format!("a schedule can have at most {FAULTS_MAX} faults"));
        }
        let mut in_place = InPlace::nothing(members.nodes);
        let mut faults = Vec::new();
        for (id, (at, n)) in (1..).zip(due) {
            let Entry {
                request,
                lasts,
                when,
                ..
            } = &self.entries[n];
            let start_ms = at.as_millis() as u64;
            let end_ms = at.saturating_add(*lasts).min(load).as_millis() as u64;
            in_place.lift_until(start_ms);
            let fault = sources[n](&in_place).ok_or_else(|| {
                format!("{request} at {at:?} cannot happen while the earlier faults are active")
            })?;
            // The time of a fault with a trigger is unknown.
            if when.is_none() {
                in_place.put(fault.clone(), end_ms);
            }
            faults.push(PlannedFault {
                before: Default::default(),
                id,
                start_ms,
                end_ms,
                kind: Some(request.clone()),
                fault,
                when: when.clone(),
            });
        }
        Ok(faults)
    }
}

impl Entry {
    /// The entry's start times within the load.
    fn times(&self, load: Duration) -> Vec<Duration> {
        let every = self.every.unwrap_or(load).max(Duration::from_millis(1));
        let times = std::iter::successors(Some(self.at), |at| at.checked_add(every));
        let within = times.take_while(|at| *at < load);
        within.take(FAULTS_MAX + 1).collect()
    }
}

impl fmt::Display for Script {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&Vec::from_iter(self.entries.iter().map(Entry::to_string)).join("; "))
    }
}

impl FromStr for Script {
    type Err = String;

    fn from_str(text: &str) -> Result<Script, String> {
        Script::parse(text, &[])
    }
}

impl Script {
    /// Parses a schedule that may use the `custom` faults.
    pub fn parse(text: &str, custom: &[Request]) -> Result<Script, String> {
        Script::parse_in(text, custom, &Topology::default())
    }

    /// Like [`Script::parse`], for a cluster that may have roles.
    pub fn parse_in(text: &str, custom: &[Request], topology: &Topology) -> Result<Script, String> {
        let entries: Vec<Entry> = entry::split(text, |c| c == ';')?
            .into_iter()
            .map(|entry| Entry::parse(entry, custom, topology))
            .collect::<Result<_, _>>()?;
        if entries.is_empty() {
            Err("expected at least one fault, such as `kill:one at 5s for 3s`".into())
        } else {
            Ok(Script { entries })
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn members() -> Members<'static> {
        Members {
            nodes: Box::leak(Box::new(crate::topology::Topology::of(5))),
            leaderless: false,
        }
    }

    fn faults(text: &str) -> Result<Vec<PlannedFault>, String> {
        let script: Script = text.parse()?;
        script.faults(members(), Duration::from_secs(30), Seed(1))
    }

    #[test]
    fn faults_start_at_the_given_times() {
        let faults =
            faults("partition:halves 5 s every 10s; Kill:leader AT 12s; pause on n2+n4 at 1")
                .unwrap();
        let expected: Vec<_> = faults
            .iter()
            .map(|f| (f.start_ms, f.end_ms, f.fault.family()))
            .collect();
        assert_eq!(
            expected,
            [
                (1_000, 4_000, "pause"),
                (10_000, 15_000, "partition"),
                (12_000, 15_000, "kill"),
                (20_000, 25_000, "partition"),
            ]
        );
        assert_eq!(faults[0].fault.to_string(), "pause n2 n4");
    }

    #[test]
    fn a_trigger_is_armed_from_its_start() {
        let faults = faults(
            "power on n1 when sync:*.wal #30 hold 5ms; \
             kill on same when log:'became; leader, now' after 2s for 1s within 4s; \
             pause:n2 when after rename:db of n3+n4 every 20s; kill:one when create:* at start-up",
        )
        .unwrap();
        let shown = faults.iter().map(|planned| {
            let when = planned.when.as_ref().unwrap();
            format!(
                "{}-{} {when} for {}",
                planned.start_ms, planned.end_ms, when.for_ms
            )
        });
        assert_eq!(
            Vec::from_iter(shown),
            [
                "0-30000 when before sync:*.wal #30 hold 5ms for 3000",
                "0-0 when before create:* at start-up for 3000",
                "2000-6000 when log:'became; leader, now' for 1000",
                "20000-30000 when after rename:db of n3+n4 for 3000",
            ]
        );
        for planned in faults {
            let stored = serde_json::to_string(&planned).unwrap();
            assert_eq!(
                serde_json::from_str::<PlannedFault>(&stored).unwrap(),
                planned
            );
        }
    }

    #[test]
    fn invalid_schedules_are_rejected() {
        for (text, expected) in [
            ("", "at least one"),
            ("earthquake at 3s", "earthquake"),
            ("kill at", "needs a time after `at`"),
            ("kill soon", "\"soon\""),
            ("kill 3s 4s", "twice"),
            ("kill at 31s", "starts too late"),
            ("kill:all at 5s; pause:one at 6s", "cannot happen"),
            ("pause 1ms every 1ms", "at most"),
            ("kill on n9 at 1s", "n5"),
            ("kill when", "needs an event"),
            ("kill when log:'open", "never closed"),
            ("kill when sync:* #x", "#30"),
            ("kill when leader when leader", "twice"),
            ("kill at 1s hold 5ms", "needs `when`"),
            ("kill at start-up", "needs `when`"),
            ("kill when sync:* at start-up every 1s", "start-up"),
        ] {
            let refused = faults(text).unwrap_err();
            assert!(refused.contains(expected), "{text}: {refused}");
        }
    }
}
