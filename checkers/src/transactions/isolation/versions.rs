//! The versions of each key, with their readers and zones.
//!
//! All accesses to a version precede the write of any later version. So version `a` is older than
//! version `b` if some access to `a` finishes before some access to `b` starts. A version's *zone*
//! stores the two times needed for this comparison (Gibbons & Korach, *Testing Shared Memories*,
//! SIAM J. Computing 1997).

use super::polygraph::{INIT, NOTHING, Polygraph};
use crate::check::budget::{Exhausted, Meter};
use crate::graph::rows::Rows;
use crate::history::sorting::sort_ids;

/// The id of the access that wrote the version. Initial versions use `number of accesses + key`.
pub(super) type Version = u32;

pub(super) const NOBODY: u32 = u32::MAX;

/// The earliest finish and the latest start among a version's accesses.
#[derive(Debug, Clone, Copy)]
pub(super) struct Zone {
    pub finish: u32,
    pub start: u32,
}

const NOWHERE: Zone = Zone {
    finish: u32::MAX,
    start: 0,
};

#[derive(Debug)]
pub(super) struct Versions {
    /// The version that each access read.
    pub found: Vec<Version>,
    /// The number of readers of each version.
    pub read_by: Vec<u32>,
    /// For each version, an access that reads and overwrites it.
    pub updates: Vec<u32>,
    /// The zone of each written version.
    pub zones: Vec<Zone>,
    finishing: Rows,
}

impl Versions {
    /// Indexes the versions. Call `measure` to compute their zones.
    pub fn new(polygraph: &Polygraph, meter: &mut Meter) -> Result<Versions, Exhausted> {
        let accesses = polygraph.accesses;
        let all = accesses.all();
        let versions = all.len() + accesses.keys() as usize;
        let mut found = Vec::with_capacity(all.len());
        let mut read_by = vec![0; versions];
        for same in all.chunk_by(|a, b| (a.key, a.source) == (b.key, b.source)) {
            meter.step(0)?;
            let version = match same[0].source {
                NOTHING => NOBODY,
                INIT => all.len() as u32 + same[0].key,
                source => accesses.written(source, same[0].key).unwrap_or(NOBODY),
            };
            found.resize(found.len() + same.len(), version);
            if version != NOBODY {
                read_by[version as usize] = same.len() as u32;
            }
        }
        let mut updates = vec![NOBODY; versions];
        for (number, access) in (0..).zip(all) {
            let version = found[number as usize];
            if access.writes && version != NOBODY {
                updates[version as usize] = number;
            }
        }
        let writes = (0..).zip(all).filter(|(_, access)| access.writes);
        let writes = writes.map(|(number, access)| (access.key, number));
        Ok(Versions {
            found,
            read_by,
            updates,
            zones: vec![NOWHERE; all.len()],
            finishing: Rows::new(accesses.keys() as usize, writes),
        })
    }

    /// The writes to `key`, sorted by `Zone::finish`.
    #[inline]
    pub fn finishing(&self, key: u32) -> &[u32] {
        self.finishing.of(key)
    }

    /// Computes the zones from the earliest and latest time of each event.
    pub fn measure(&mut self, polygraph: &Polygraph, earliest: &[u32], latest: &[u32]) {
        self.zones.fill(NOWHERE);
        let mut touch = |version: Version, event: u32| {
            if let Some(zone) = self.zones.get_mut(version as usize) {
                zone.finish = zone.finish.min(latest[event as usize]);
                zone.start = zone.start.max(earliest[event as usize]);
            }
        };
        for (number, access) in (0..).zip(polygraph.accesses.all()) {
            let [snapshot, commit] = polygraph.events_of(access.txn);
            touch(self.found[number as usize], snapshot);
            if access.writes {
                touch(number, commit);
            }
        }
        let zones = &self.zones;
        for key in 0..polygraph.accesses.keys() {
            let own = self.finishing.of_mut(key);
            sort_ids(own, |number| zones[number as usize].finish);
        }
    }
}
