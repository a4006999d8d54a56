//! Histories of a simulated store, which is correct unless a fault is planted.

use proptest::prelude::*;

use super::tests::part;
use crate::Value;
use crate::check::report::Validity;
use crate::testing::recording::{Recording, anomalies, ints};

const CLIENTS: usize = 4;
const WATCHERS: usize = 3;
const KEYS: i64 = 2;

#[derive(Debug, Clone, Copy)]
enum Step {
    /// Moves a client's call on: it begins, takes effect, or is answered.
    Advance {
        client: usize,
        f: &'static str,
        key: i64,
    },
    /// The client stops waiting. A call that has not taken effect may still do so.
    TimeOut {
        client: usize,
    },
    /// A call that has timed out takes effect.
    Straggle,
    Compact,
    Rewind {
        watcher: usize,
        key: i64,
        back: i64,
    },
    /// A call collects events. Its completion may be recorded after the next one's.
    Collect {
        watcher: usize,
        count: usize,
        is_late: bool,
    },
}

#[derive(Debug, Clone, Copy)]
enum Fault {
    SkipsFirst,
    SkipsSecond,
    Repeats,
    Swaps,
    ReusesRevision,
}

#[derive(Clone, Copy)]
struct Request {
    f: &'static str,
    key: i64,
    value: Option<i64>,
    process: i64,
    /// Set once the call has taken effect. A delete of an unset key has no revision.
    revision: Option<Option<i64>>,
}

#[derive(Default, Clone, Copy)]
struct Watcher {
    key: i64,
    stream: i64,
    from: i64,
    next: i64,
    offset: i64,
}

type Events = Vec<(i64, Option<i64>)>;

#[derive(Default)]
struct World {
    recording: Recording,
    /// The revision, key and value of each change.
    log: Vec<(i64, i64, Option<i64>)>,
    revision: i64,
    compacted: i64,
    /// The last number used as a process, a value or the name of a stream.
    numbers: i64,
    pending: [Option<Request>; CLIENTS],
    stragglers: Vec<Request>,
    watchers: [Watcher; WATCHERS],
    late: Vec<(i64, i64, Value)>,
}

impl World {
    fn number(&mut self) -> i64 {
        self.numbers += 1;
        self.numbers
    }

    fn step(&mut self, step: Step) {
        match step {
            Step::Advance { client, f, key } => {
                self.pending[client] = match self.pending[client] {
                    None => Some(self.begin(f, key)),
                    Some(request) if request.revision.is_none() => Some(self.apply(request)),
                    Some(request) => {
                        self.answer(request);
                        None
                    }
                };
            }
            Step::TimeOut { client } => {
                if let Some(request) = self.pending[client].take() {
                    let op = self
                        .recording
                        .info(request.process, request.f, value(request.value));
                    op.key = Some(request.key.into());
                    self.stragglers
                        .extend(Some(request).filter(|it| it.revision.is_none()));
                }
            }
            Step::Straggle => {
                if let Some(request) = self.stragglers.pop() {
                    self.apply(request);
                }
            }
            Step::Compact => self.compacted = self.revision,
            Step::Rewind { watcher, key, back } => self.open(watcher, key, self.revision - back),
            Step::Collect {
                watcher,
                count,
                is_late,
            } => self.collect(watcher, count, is_late, |_| {}),
        }
    }

    fn begin(&mut self, f: &'static str, key: i64) -> Request {
        let process = self.number();
        let written = (f == "write").then_some(process);
        self.recording.invoke(process, f, value(written)).key = Some(key.into());
        Request {
            f,
            key,
            value: written,
            process,
            revision: None,
        }
    }

    fn apply(&mut self, mut request: Request) -> Request {
        let last = self.log.iter().rfind(|(_, key, _)| *key == request.key);
        let is_set = last.is_some_and(|(_, _, value)| value.is_some());
        request.revision = Some(match request.f {
            "revision" => Some(self.revision),
            "delete" if !is_set => None,
            _ => {
                self.revision += 1;
                self.log.push((self.revision, request.key, request.value));
                Some(self.revision)
            }
        });
        request
    }

    fn answer(
        &mut self,
        Request {
            f,
            key,
            value,
            process,
            revision,
        }: Request,
    ) {
        let op = match (revision.flatten(), value) {
            (None, _) => self.recording.fail(process, f, Value::Nil),
            (Some(revision), None) => self.recording.ok(process, f, revision),
            (Some(revision), Some(value)) => {
                self.recording.ok(process, f, ints(&[value, revision]))
            }
        };
        op.key = Some(key.into());
    }

    fn call(&mut self, f: &'static str) {
        let request = self.begin(f, 0);
        let request = self.apply(request);
        self.answer(request);
    }

    fn open(&mut self, watcher: usize, key: i64, from: i64) {
        let stream = self.number();
        self.watchers[watcher] = Watcher {
            key,
            stream,
            from,
            next: from,
            offset: 0,
        };
    }

    fn collect(&mut self, index: usize, count: usize, is_late: bool, spoil: impl Fn(&mut Events)) {
        let Watcher {
            key, stream, next, ..
        } = self.watchers[index];
        if next < self.compacted || stream == 0 {
            self.open(index, key, self.compacted);
        }
        let (process, watcher) = (self.number(), &mut self.watchers[index]);
        let due = self
            .log
            .iter()
            .filter(|it| it.1 == key && it.0 >= watcher.next);
        let mut events: Events = due.map(|it| (it.0, it.2)).take(count).collect();
        watcher.next = events.last().map_or(watcher.next, |last| last.0 + 1);
        spoil(&mut events);
        let part = part(watcher.stream, watcher.from, watcher.offset, &events);
        watcher.offset += events.len() as i64;
        self.recording.invoke(process, "watch", Value::Nil).key = Some(key.into());
        self.late.push((process, key, part));
        while !is_late && let Some((process, key, part)) = self.late.pop() {
            self.recording.ok(process, "watch", part).key = Some(key.into());
        }
    }

    /// Plays the steps, with three changes in their middle that a new watcher sees.
    fn play(before: &[Step], fault: Option<Fault>, after: &[Step]) -> Recording {
        let mut world = World::default();
        before.iter().for_each(|step| world.step(*step));
        world.call("write");
        world.call("delete");
        world.step(Step::Compact);
        world.open(0, 0, world.revision);
        world.call("write");
        if let Some(Fault::ReusesRevision) = fault {
            world.revision -= 1;
        }
        world.call("write");
        world.call("revision");
        world.collect(0, usize::MAX, false, |events| match fault {
            Some(Fault::SkipsFirst) => drop(events.remove(0)),
            Some(Fault::SkipsSecond) => drop(events.remove(1)),
            Some(Fault::Repeats) => events.extend_from_within(..),
            Some(Fault::Swaps) => events.swap(0, 1),
            Some(Fault::ReusesRevision) | None => {}
        });
        after.iter().for_each(|step| world.step(*step));
        world.recording
    }
}

fn value(value: Option<i64>) -> Value {
    value.map_or(Value::Nil, Value::Int)
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let f = prop::sample::select(&["write", "write", "delete", "revision"][..]);
    let step = prop_oneof![
        20 => (0..CLIENTS, f, 0..KEYS)
            .prop_map(|(client, f, key)| Step::Advance { client, f, key }),
        2 => (0..CLIENTS).prop_map(|client| Step::TimeOut { client }),
        1 => Just(Step::Straggle),
        1 => Just(Step::Compact),
        2 => (0..WATCHERS, 0..KEYS, 0..5i64)
            .prop_map(|(watcher, key, back)| Step::Rewind { watcher, key, back }),
        6 => (0..WATCHERS, 0..4usize, any::<bool>())
            .prop_map(|(watcher, count, is_late)| Step::Collect { watcher, count, is_late }),
    ];
    prop::collection::vec(step, 0..150)
}

proptest! {
    #[test]
    fn a_correct_store_is_never_accused(before in steps(), after in steps()) {
        let report = World::play(&before, None, &after).check("watch");
        prop_assert_eq!(report.validity, Validity::Valid, "{:?}", report.findings);
    }

    #[test]
    fn each_planted_fault_gets_its_own_name(before in steps(), after in steps()) {
        let found = |fault| anomalies(&World::play(&before, Some(fault), &after).check("watch"));
        prop_assert_eq!(found(Fault::SkipsFirst), ["lost-event"]);
        prop_assert_eq!(found(Fault::SkipsSecond), ["lost-event"]);
        prop_assert_eq!(found(Fault::Repeats), ["duplicate-event"; 3]);
        prop_assert_eq!(found(Fault::Swaps), ["out-of-order"]);
        prop_assert!(found(Fault::ReusesRevision).contains(&"old-revision"));
    }
}
