//! Tests the checker against naive implementations of the definitions, under each assumption. The
//! random histories include failed calls, unknown outcomes, overlapping calls and reads of nil.

mod skipped;
mod transactions;

use std::collections::BTreeMap;

use super::together::judged_together;
use super::*;
use crate::check::Assume;
use crate::history::Span;
use crate::sessions::causal::history::{Outcome, Read, Recorder};
use crate::{OpType, Process, Value};

const PROCESSES: i64 = 4;
const KEYS: i64 = 2;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Does {
    Write,
    /// Holds an index that selects the value to return, which may be the initial value.
    Read(usize),
    Cas(usize),
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Drawn {
    process: i64,
    key: i64,
    does: Does,
    /// `Invoke` means that the call never completes.
    end: OpType,
    /// The duration, as the number of later calls that this call overlaps.
    length: u64,
}

pub(super) fn drawn() -> impl Strategy<Value = Vec<Drawn>> {
    let does = prop_oneof![
        8 => Just(Does::Write),
        12 => (0..6usize).prop_map(Does::Read),
        1 => (0..6usize).prop_map(Does::Cas),
    ];
    let end = prop_oneof![
        20 => Just(OpType::Ok),
        1 => Just(OpType::Info),
        1 => Just(OpType::Invoke),
        1 => Just(OpType::Fail),
    ];
    let key = prop_oneof![3 => Just(0), 1 => Just(1)];
    let call =
        (0..PROCESSES, key, does, end, 0..4u64).prop_map(|(process, key, does, end, length)| {
            Drawn {
                process,
                key,
                does,
                end,
                length,
            }
        });
    prop::collection::vec(call, 4..=9)
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Call {
    /// A client keeps its process after a read that timed out, but not after such a write.
    process: i64,
    key: i64,
    read: Option<Option<i64>>,
    write: Option<i64>,
    pub end: OpType,
    begin: u64,
    finish: u64,
}

/// Schedules the calls so that each process runs one call at a time.
pub(super) fn timeline(drawn: &[Drawn]) -> Vec<Call> {
    let mut values = vec![Vec::new(); KEYS as usize];
    for (at, call) in drawn.iter().enumerate() {
        if !matches!(call.does, Does::Read(_)) {
            values[call.key as usize].push(at as i64 + 1);
        }
    }
    // Per client: when it is free, and how often it got a new process id.
    let mut lanes = [(0, 0); PROCESSES as usize];
    let mut calls = Vec::new();
    for (at, call) in (0..).zip(drawn) {
        let (free, gone) = &mut lanes[call.process as usize];
        let process = call.process + PROCESSES * *gone;
        let begin = (*free).max(100 * at) + 1;
        let finish = begin + 100 * call.length + 50;
        *free = finish;
        let may_write_late = call.end == OpType::Info && !matches!(call.does, Does::Read(_));
        let own = at as i64 + 1;
        let pick = |choice: usize| {
            let others: Vec<i64> = values[call.key as usize]
                .iter()
                .copied()
                // A read may also return the next write, which is concurrent or in the future.
                .filter(|v| *v != own && *v <= own + 1)
                .collect();
            others.get(choice % (others.len() + 1)).copied()
        };
        calls.push(Call {
            process,
            key: call.key,
            read: match call.does {
                Does::Write => None,
                Does::Read(choice) | Does::Cas(choice) => Some(pick(choice)),
            },
            write: (!matches!(call.does, Does::Read(_))).then_some(own),
            end: call.end,
            begin: begin * 10 + call.process as u64,
            finish: finish * 10 + call.process as u64,
        });
        *gone += i64::from(may_write_late || call.end == OpType::Invoke);
    }
    calls
}

/// The calls as events of a history; reads of the initial value return `initial`.
pub(super) fn events(calls: &[Call], initial: &Value) -> Recording {
    let value = |read: Option<i64>| read.map_or(initial.clone(), Value::Int);
    let mut events = Vec::new();
    for call in calls {
        let (f, asked, answer) = match (call.read, call.write) {
            (Some(read), None) => ("read", Value::Nil, value(read)),
            (Some(read), Some(new)) => {
                let pair = Value::List(vec![value(read), Value::Int(new)]);
                ("cas", pair.clone(), pair)
            }
            (None, write) => {
                let write = write.map_or(Value::Nil, Value::Int);
                ("write", write.clone(), write)
            }
        };
        events.push((call.begin, OpType::Invoke, call, f, asked));
        if call.end != OpType::Invoke {
            events.push((call.finish, call.end, call, f, answer));
        }
    }
    events.sort_by_key(|(at, ..)| *at);
    let mut recording = Recording::default();
    for (_, kind, call, f, value) in events {
        let op = recording.event(Process::Client(call.process), kind, f, value);
        op.key = Some(Value::Int(call.key));
    }
    recording
}

/// The calls that took effect, with their timing.
pub(super) struct Meant {
    pub history: History,
    /// For each unit, its start time and the time by which its write must have taken effect.
    pub times: Vec<(u64, u64)>,
    /// Whether some read returned a value that was written only by failed calls.
    is_impossible: bool,
}

pub(super) fn meant(calls: &[Call]) -> Meant {
    let is_read = |write: &Call| {
        let mut readers = calls.iter().filter(|call| call.end == OpType::Ok);
        readers.any(|reader| reader.key == write.key && reader.read == Some(write.write))
    };
    let happened = |call: &&Call| match call.end {
        OpType::Ok => true,
        OpType::Fail => false,
        _ => call.write.is_some() && is_read(call),
    };
    let mut units: Vec<&Call> = calls.iter().filter(happened).collect();
    units.sort_by_key(|call| call.begin);
    let mut recorder = Recorder::new(&Value::Nil);
    let mut is_impossible = false;
    for call in &units {
        let key = Value::Int(call.key);
        let mut accesses = Vec::new();
        if let (OpType::Ok, Some(read)) = (call.end, call.read) {
            is_impossible |=
                read.is_some_and(|read| !units.iter().any(|writer| writer.write == Some(read)));
            accesses.push(recorder.read(&key, &read.map_or(Value::Nil, Value::Int)));
        }
        if let Some(write) = call.write {
            accesses.push(recorder.write(&key, &Value::Int(write)));
        }
        let span = Span {
            invoked: call.begin,
            completed: call.finish,
            time: None,
        };
        recorder.unit(call.process, span, Outcome::Committed, &accesses);
    }
    let history = recorder.finish();
    let times = (0..history.units() as UnitId).map(|unit| {
        let begin = history.span(unit).invoked;
        let call = units
            .iter()
            .find(|call| call.begin == begin)
            .expect("a call starts at this event");
        let readers = units.iter().filter(|reader| {
            reader.end == OpType::Ok && reader.key == call.key && reader.read == Some(call.write)
        });
        let read = readers.map(|reader| reader.finish.max(begin)).min();
        let acknowledged = (call.end == OpType::Ok).then_some(call.finish);
        let taken = read.into_iter().chain(acknowledged).min();
        (begin, taken.unwrap_or(u64::MAX))
    });
    Meant {
        times: times.collect(),
        history,
        is_impossible,
    }
}

impl Meant {
    pub fn units(&self) -> std::ops::Range<UnitId> {
        0..self.history.units() as UnitId
    }

    pub fn writes(&self, unit: UnitId, key: u32) -> bool {
        self.history
            .writes(unit)
            .iter()
            .any(|write| write.key == key)
    }

    /// Whether the guarantee holds when each session's view is checked separately.
    fn is_kept(&self, guarantee: Model) -> bool {
        !self.is_impossible && minimal::keeps(&self.history, guarantee)
    }

    /// Whether `reader` read `key` from `writer`.
    fn read(&self, reader: UnitId, key: u32, writer: UnitId) -> bool {
        let reads = self.history.reads(reader);
        reads
            .iter()
            .any(|read| (read.key, read.source) == (key, writer))
    }

    /// Whether the session of `unit` had already read `key` from `writer`.
    fn had_read(&self, unit: UnitId, key: u32, writer: UnitId) -> bool {
        let mut session = self.history.session(self.history.session_of(unit));
        session.any(|earlier| earlier < unit && self.read(earlier, key, writer))
    }

    /// Whether the given write must be visible to the unit.
    fn must_see(
        &self,
        naive: &Naive<'_>,
        guarantee: Model,
        key: u32,
        (unit, other): (UnitId, UnitId),
    ) -> bool {
        let own = &naive.own[self.history.session_of(unit) as usize];
        match guarantee {
            ReadYourWrites => naive.wrote(unit, other),
            MonotonicReads => self.had_read(unit, key, other),
            MonotonicWrites | Pram => own[other as usize][unit as usize],
            WritesFollowReads => {
                let is_read = |reader: UnitId| {
                    naive.causality[reader as usize][unit as usize] && self.read(reader, key, other)
                };
                naive.wrote(unit, other) || self.units().any(is_read)
            }
            _ => naive.causality[other as usize][unit as usize],
        }
    }

    /// Whether one write must precede another write to the same key, regardless of reads.
    fn is_older(
        &self,
        naive: &Naive<'_>,
        guarantee: Model,
        real_time: bool,
        (older, newer): (UnitId, UnitId),
    ) -> bool {
        let (older, newer) = (older as usize, newer as usize);
        let in_time = real_time && self.times[older].1 < self.times[newer].0;
        in_time
            || match guarantee {
                ReadYourWrites | MonotonicReads | MonotonicWrites => {
                    naive.wrote(newer as UnitId, older as UnitId)
                }
                Pram => naive.own.iter().any(|own| own[older][newer]),
                _ => naive.causality[older][newer],
            }
    }

    /// The write-order constraints that a key's reads imply, as `(reader, older, newer)`.
    fn reasons(
        &self,
        key: u32,
        except: &[u32],
        must_see: impl Fn(UnitId, UnitId) -> bool,
    ) -> Vec<(UnitId, UnitId, UnitId)> {
        let mut reasons = Vec::new();
        for unit in self.units() {
            if except.contains(&self.history.session_of(unit)) {
                continue;
            }
            let reads = self.history.reads(unit).iter();
            for read in reads.filter(|read| read.key == key && read.source != INIT) {
                let older = self.units().filter(|other| {
                    ![unit, read.source].contains(other)
                        && self.writes(*other, key)
                        && must_see(unit, *other)
                });
                reasons.extend(older.map(|older| (unit, older, read.source)));
            }
        }
        reasons
    }

    /// Whether all sessions can share one write order per key that explains every read.
    fn has_one_order(&self, guarantee: Model, real_time: bool) -> bool {
        let naive = Naive::new(&self.history);
        let except = match guarantee {
            MonotonicWrites => self.contradicted(&naive, real_time),
            WritesFollowReads => self.overlooking(&naive, real_time),
            _ => Vec::new(),
        };
        (0..self.history.keys() as u32).all(|key| {
            let must_see = |unit, other| self.must_see(&naive, guarantee, key, (unit, other));
            let reasons = self.reasons(key, &except, must_see);
            let writers = self.history.writers(key);
            let n = self.history.units();
            let nothing = vec![vec![false; n]; n];
            oracle::any_order(writers, &nothing, &mut |order| {
                let place = |unit: UnitId| order.iter().position(|other| *other == unit);
                let fits = |older, newer| place(older) < place(newer);
                let pairs = order
                    .iter()
                    .flat_map(|a| order.iter().map(move |b| (*a, *b)));
                pairs
                    .filter(|ends| self.is_older(&naive, guarantee, real_time, *ends))
                    .all(|(older, newer)| fits(older, newer))
                    && reasons.iter().all(|(_, older, newer)| fits(*older, *newer))
            })
        })
    }

    /// Whether causal convergence holds with each key's writes in real-time order.
    fn converges_in_time(&self) -> bool {
        let keys = 0..self.history.keys() as u32;
        let before = |a: UnitId, b: UnitId| {
            let in_time = self.times[a as usize].1 < self.times[b as usize].0;
            in_time
                && keys
                    .clone()
                    .any(|key| self.writes(a, key) && self.writes(b, key))
        };
        oracle::is_convergent_within(&self.history, before)
    }
}

/// Whether a session reads one of its own writes, and later an earlier one of the same key.
fn reverses_own_writes(history: &History) -> bool {
    (0..history.sessions() as u32).any(|session| {
        let units = history.session(session);
        let own = units.clone().flat_map(|unit| history.reads_from(unit));
        let own: Vec<(u32, UnitId)> = own.filter(|(_, source)| units.contains(source)).collect();
        (0..own.len()).any(|n| {
            own[..n]
                .iter()
                .any(|it| it.0 == own[n].0 && it.1 > own[n].1)
        })
    })
}

pub(super) fn assume(agreement: Agreement) -> Assume {
    Assume {
        linearizable_writes: agreement == Agreement::RealTime,
        one_order: agreement == Agreement::OneOrder,
        ..Assume::default()
    }
}

pub(super) const AGREEMENTS: [Agreement; 3] =
    [Agreement::None, Agreement::OneOrder, Agreement::RealTime];

proptest! {
    #[test]
    fn calls_are_checked_as_defined(drawn in drawn(), begins_at_zero: bool, returns_nil: bool) {
        let calls = timeline(&drawn);
        let meant = meant(&calls);
        let zero = begins_at_zero.then_some(Value::Int(0));
        let initial = zero.clone().filter(|_| !returns_nil).unwrap_or_default();
        let recording = events(&calls, &initial);
        let is_cyclic = oracle::is_cyclic(&oracle::causality(&meant.history));
        if is_cyclic || !calls.iter().any(|call| call.end == OpType::Ok) {
            return Ok(());
        }
        let mut answers = BTreeMap::new();
        for agreement in AGREEMENTS {
            let params = Params {
                init: zero.clone(),
                assume: assume(agreement),
                ..Params::default()
            };
            for guarantee in GUARANTEES {
let name = guarantee.name();
                if guarantee == Prefix {
                    continue;
                }
                let report = given(&recording, guarantee, &params);
                let mut needed = UNITED[..2].to_vec();
                needed.extend((guarantee == WritesFollowReads && agreement != Agreement::None).then_some(guarantee));
                let skips = matches!(guarantee, MonotonicWrites | WritesFollowReads)
                    && judged_together(&recording, &needed, &params).validity != Validity::Valid;
                prop_assert!(!skips || report.validity != Validity::Valid);
                let is_kept = report.validity == if skips { Validity::Unknown } else { Validity::Valid };
                let real_time = agreement == Agreement::RealTime;
                let expected = meant.is_kept(guarantee)
                    && !(guarantee == MonotonicWrites && reverses_own_writes(&meant.history))
                    && (agreement == Agreement::None || meant.has_one_order(guarantee, real_time))
                    && (!real_time || guarantee != CausalConvergence || meant.converges_in_time());
                prop_assert_eq!(is_kept, expected, "{} {:?} {:#?}", name, agreement, report);
                answers.insert((guarantee, agreement as u8), is_kept);
            }
            for guarantee in GUARANTEES {
let name = guarantee.name();
                let answer = |guarantee| answers.get(&(guarantee, agreement as u8));
                let weaker = guarantee.kind().weaker;
for implied in weaker.iter().filter(|weaker| GUARANTEES.contains(weaker)) {
                    prop_assert!(
                        answer(guarantee) != Some(&true) || answer(*implied) == Some(&true),
                        "{} holds with {:?}, {} does not", name, agreement, implied.name()
                    );
                }
            }
        }
        for ((guarantee, agreement), is_kept) in &answers {
            let by_itself = answers[&(*guarantee, Agreement::None as u8)];
            prop_assert!(!is_kept || by_itself, "{guarantee:?} {agreement}");
        }
    }
}
