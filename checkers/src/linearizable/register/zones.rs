//! Decides linearizability of registers with unique values in O(n log n).
//!
//! Follows Gibbons & Korach, *Testing Shared Memories* (SIAM J. Computing 26, 1997), §4. The write
//! and the reads of a value form a *cluster*, which must be contiguous in a linearization. A
//! cluster's *zone* lies between its earliest finish and its latest start. The zone is *forward* if
//! the finish comes first, and *backward* otherwise. A linearization exists if and only if no two
//! forward zones overlap and no backward zone lies within a forward zone.
//!
//! A compare-and-set from v to w forces the cluster of w to follow the cluster of v immediately.
//! Such chains of clusters form *blocks*, whose zones are defined in the same way. The order within
//! a block is fixed, so it only needs to be checked against real time.

use rustc_hash::FxHashMap;

use crate::history::intern::ValueId;
use crate::history::sorting::sort_ids;
use crate::linearizable::model::{Decision, Interval};
use crate::linearizable::register::RegisterOp;

type Op = Interval<RegisterOp>;

/// Why a register history is not linearizable. Fields are operation indices.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Conflict {
    /// `op` observed a value that was never written.
    Unwritten { op: u32 },
    /// Two compare-and-sets replaced the same value.
    Replaced { first: u32, second: u32 },
    /// `op` is in a cycle of compare-and-sets, where each reads the value its predecessor wrote.
    Circular { op: u32 },
    /// The values require `earlier` to precede `later`, but `later` finished before `earlier`
    /// started.
    Early { earlier: u32, later: u32 },
    /// Blocks A and B must each precede the other: `a_end` finished before `b_begin` started, and
    /// `b_end` finished before `a_begin` started. `a_end` is `None` if A holds the initial value.
    Crossed {
        a_end: Option<u32>,
        b_begin: u32,
        b_end: u32,
        a_begin: u32,
    },
}

/// An event as `(position, operation)`.
type At = (u32, u32);

const NONE: u32 = u32::MAX;

#[derive(Clone, Copy)]
struct Cluster {
    /// The operation that wrote the value, or `NONE` for the initial value.
    writer: u32,
    reads_finish: At,
    reads_start: At,
    /// The compare-and-set that replaced the value.
    consumer: u32,
    block: u32,
    /// The cluster's index within its block.
    place: u32,
}

impl Cluster {
    fn written_by(writer: u32) -> Cluster {
        Cluster {
            writer,
            reads_finish: (u32::MAX, NONE),
            reads_start: (0, NONE),
            consumer: NONE,
            block: NONE,
            place: 0,
        }
    }
}

struct Zone {
    finish: At,
    start: At,
}

/// The clusters and blocks of one register's operations.
pub struct Zones<'a> {
    ops: &'a [Op],
    clusters: Vec<Cluster>,
    by_value: FxHashMap<ValueId, u32>,
    zones: Vec<Zone>,
}

/// The initial value's cluster.
const INITIAL: usize = 0;

impl<'a> Zones<'a> {
    /// Upper bound on memory per operation: a cluster, a map entry and a zone.
    pub const BYTES_PER_OP: u64 =
        (size_of::<Cluster>() + 2 * size_of::<(ValueId, u32)>() + 2 * size_of::<Zone>()) as u64;

    /// Finds the writer of every value. Returns `None` if a value is written twice or there is a
    /// [`RegisterOp::Differs`]. Call [`super::register::drop_unobserved`] first.
    pub fn new(ops: &'a [Op], init: ValueId) -> Option<Zones<'a>> {
        let mut by_value = FxHashMap::default();
        by_value.insert(init, INITIAL as u32);
        let mut clusters = vec![Cluster::written_by(NONE)];
        for (i, op) in ops.iter().enumerate() {
            if matches!(op.op, RegisterOp::Differs(_)) {
                return None;
            }
            if let Some(value) = op.op.written() {
                if by_value.insert(value, clusters.len() as u32).is_some() {
                    return None;
                }
                clusters.push(Cluster::written_by(i as u32));
            }
        }
        Some(Zones {
            ops,
            clusters,
            by_value,
            zones: Vec::new(),
        })
    }

    pub fn decide(&mut self) -> Decision<Conflict> {
        let conflict = self
            .assign_readers()
            .and_then(|()| self.form_blocks())
            .and_then(|()| self.compare_zones());
        match conflict {
            Ok(()) => Decision::Linearizable,
            Err(conflict) => Decision::Impossible(conflict),
        }
    }

    fn assign_readers(&mut self) -> Result<(), Conflict> {
        for (i, op) in self.ops.iter().enumerate() {
            let i = i as u32;
            let Some(found) = op.op.found() else { continue };
            let Some(&cluster) = self.by_value.get(&found) else {
                return Err(Conflict::Unwritten { op: i });
            };
            let cluster = &mut self.clusters[cluster as usize];
            if op.op.written().is_none() {
                cluster.reads_finish = cluster.reads_finish.min((op.finish, i));
                if cluster.reads_start.1 == NONE || op.start > cluster.reads_start.0 {
                    cluster.reads_start = (op.start, i);
                }
            } else if cluster.consumer == NONE {
                cluster.consumer = i;
            } else {
                return Err(Conflict::Replaced {
                    first: cluster.consumer,
                    second: i,
                });
            }
        }
        Ok(())
    }

    /// Chains clusters into blocks. Each block starts with the initial value or a plain write.
    fn form_blocks(&mut self) -> Result<(), Conflict> {
        for head in 0..self.clusters.len() {
            let writer = self.clusters[head].writer;
            if writer == NONE || self.ops[writer as usize].op.found().is_none() {
                self.form_block(head)?;
            }
        }
        match self.clusters.iter().find(|cluster| cluster.block == NONE) {
            Some(cluster) => Err(Conflict::Circular { op: cluster.writer }),
            None => Ok(()),
        }
    }

    fn form_block(&mut self, head: usize) -> Result<(), Conflict> {
        let mut zone = Zone {
            finish: (u32::MAX, NONE),
            start: (0, NONE),
        };
        if head == INITIAL {
            zone.finish = (0, NONE);
        }
        let (mut next, mut place) = (head, 0);
        loop {
            let cluster = &mut self.clusters[next];
            cluster.block = self.zones.len() as u32;
            cluster.place = place;
            place += 1;
            let cluster = *cluster;
            if cluster.writer != NONE {
                let writer = &self.ops[cluster.writer as usize];
                zone.extend(
                    (writer.finish, cluster.writer),
                    (writer.start, cluster.writer),
                )?;
            }
            if cluster.reads_start.1 != NONE {
                zone.extend(cluster.reads_finish, cluster.reads_start)?;
            }
            if cluster.consumer == NONE {
                break;
            }
            let written = self.ops[cluster.consumer as usize].op.written();
            match written.and_then(|value| self.by_value.get(&value)) {
                Some(&cluster) => next = cluster as usize,
                None => break,
            }
        }
        self.zones.push(zone);
        Ok(())
    }

    fn compare_zones(&self) -> Result<(), Conflict> {
        let forward = self.forward();
        for pair in forward.windows(2) {
            let (a, b) = (&self.zones[pair[0] as usize], &self.zones[pair[1] as usize]);
            if b.finish.0 < a.start.0 {
                return Err(crossed(a, b));
            }
        }
        for b in self
            .zones
            .iter()
            .filter(|zone| !zone.is_forward() && zone.start.1 != NONE)
        {
            let after = forward.partition_point(|&a| self.zones[a as usize].finish.0 < b.start.0);
            if let Some(&a) = after.checked_sub(1).and_then(|at| forward.get(at)) {
                let a = &self.zones[a as usize];
                if b.finish.0 < a.start.0 {
                    return Err(crossed(a, b));
                }
            }
        }
        Ok(())
    }

    /// The blocks with a forward zone, sorted by their earliest finish.
    fn forward(&self) -> Vec<u32> {
        let mut forward: Vec<u32> = (0..self.zones.len() as u32)
            .filter(|&zone| self.zones[zone as usize].is_forward())
            .collect();
        sort_ids(&mut forward, |zone| self.zones[zone as usize].finish.0);
        forward
    }

    /// Returns a linearization as operation indices. [`Zones::decide`] must have succeeded.
    ///
    /// Blocks are ordered by the left end of their zone. If the left end of a backward zone lies
    /// inside a forward zone, the forward zone goes first.
    pub fn linearization(&self) -> Vec<u32> {
        let forward = self.forward();
        let rank: Vec<(u32, bool)> = self
            .zones
            .iter()
            .map(|zone| {
                if zone.is_forward() {
                    return (zone.finish.0, false);
                }
                let begin = zone.start.0;
                let after = forward.partition_point(|&f| self.zones[f as usize].finish.0 < begin);
                match after
                    .checked_sub(1)
                    .map(|at| &self.zones[forward[at] as usize])
                {
                    Some(around) if begin < around.start.0 => (around.start.0, true),
                    _ => (begin, true),
                }
            })
            .collect();
        let mut order: Vec<u32> = (0..self.ops.len() as u32).collect();
        order.sort_by_cached_key(|&i| {
            let op = &self.ops[i as usize];
            // A compare-and-set belongs to the cluster of the value it writes.
            let value = op.op.written().or(op.op.found()).unwrap_or_default();
            let cluster = &self.clusters[self.by_value[&value] as usize];
            let is_read = op.op.written().is_none();
            let block = cluster.block;
            (
                rank[block as usize],
                block,
                cluster.place,
                is_read,
                op.start,
            )
        });
        order
    }
}

impl Zone {
    /// Appends a group of operations, given its earliest finish and latest start.
    fn extend(&mut self, finish: At, start: At) -> Result<(), Conflict> {
        if self.start.1 != NONE && finish.0 < self.start.0 {
            return Err(Conflict::Early {
                earlier: self.start.1,
                later: finish.1,
            });
        }
        self.finish = self.finish.min(finish);
        if self.start.1 == NONE || start.0 > self.start.0 {
            self.start = start;
        }
        Ok(())
    }

    fn is_forward(&self) -> bool {
        self.start.1 != NONE && self.finish.0 < self.start.0
    }
}

fn crossed(a: &Zone, b: &Zone) -> Conflict {
    Conflict::Crossed {
        a_end: (a.finish.1 != NONE).then_some(a.finish.1),
        b_begin: b.start.1,
        b_end: b.finish.1,
        a_begin: a.start.1,
    }
}
