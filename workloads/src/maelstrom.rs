//! The workloads of Jepsen's Maelstrom, with the same mix of operations as the originals.
//!
//! The mix matters, because Maelstrom's challenges cap the number of messages per operation.

use faultbench_checkers::check::Assume;
use proptest::prelude::*;
use proptest::strategy::BoxedStrategy;

use crate::call::Call;
use crate::transactions::Transactions;
use crate::workload::{Claim, Workload, WorkloadKind};

/// The target name that a plan uses for Maelstrom nodes.
pub const TARGET: &str = "maelstrom";

macro_rules! kinds {
    ($($kind:ident $name:literal $about:literal,)+) => {
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Kind {
            $(#[doc = $about] $kind,)+
        }

        impl Kind {
            pub fn named(name: &str) -> Option<Kind> {
                match name {
                    $($name => Some(Kind::$kind),)+
                    _ => None,
                }
            }
        }

        /// Each workload with its default keys.
        pub const WORKLOADS: &[WorkloadKind] = &[$(WorkloadKind {
            name: $name,
            about: $about,
            build: || Box::new(Exercise { kind: Kind::$kind, keys: Keys::DEFAULT }),
        }),+];
    };
}

kinds! {
    Echo "echo" "replies repeat their requests",
    UniqueIds "unique-ids" "no id is issued twice",
    Broadcast "broadcast" "every message eventually reaches every node",
    GSet "g-set" "an eventually consistent set",
    GCounter "g-counter" "an eventually consistent counter that only grows",
    PnCounter "pn-counter" "an eventually consistent counter that grows and shrinks",
    LinKv "lin-kv" "a linearizable key-value store",
    TxnListAppend "txn-list-append" "transactions on lists",
    TxnRwRegister "txn-rw-register" "transactions on registers",
    Kafka "kafka" "append-only logs with offsets",
}

impl Kind {
    /// Whether the run ends by letting the nodes converge and then performing final reads.
    pub fn converges(self) -> bool {
        self.is_set() || matches!(self, Kind::GCounter | Kind::PnCounter | Kind::Kafka)
    }

    pub fn is_set(self) -> bool {
        matches!(self, Kind::Broadcast | Kind::GSet)
    }

    pub fn has_transactions(self) -> bool {
        matches!(self, Kind::TxnListAppend | Kind::TxnRwRegister)
    }
}

/// Maelstrom assumes that a transaction's write to a key is newer than the value it read before.
pub fn assumed() -> Assume {
    Assume {
        wfr_keys: true,
        ..Assume::default()
    }
}

/// How operations are spread over keys. No field may be zero.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Keys {
    /// Keys in use at a time.
    pub active: u16,
    /// The average number of writes after which a key is replaced.
    pub writes: u16,
    /// The maximum number of steps per transaction.
    pub steps_max: u16,
}

impl Keys {
    pub const DEFAULT: Keys = Keys {
        active: 4,
        writes: 16,
        steps_max: 4,
    };
}

#[derive(Debug, Clone, Copy)]
pub struct Exercise {
    pub kind: Kind,
    pub keys: Keys,
}

impl Exercise {
    /// The number of steps after which the active keys are replaced. Half of all steps are writes.
    fn steps_per_generation(&self) -> u64 {
        2 * u64::from(self.keys.active) * u64::from(self.keys.writes)
    }

    fn keys_of(&self, n: u64) -> std::ops::Range<i64> {
        let active = i64::from(self.keys.active);
        let first = (n / self.steps_per_generation()) as i64 * active;
        first..first + active
    }

    fn transactions(&self) -> Transactions {
        let mut txns = match self.kind {
            Kind::TxnListAppend => Transactions::on_lists(),
            _ => Transactions::on_registers(),
        };
        txns.active_keys = self.keys.active.into();
        txns.steps_max = self.keys.steps_max.into();
        let steps_of_two = u64::from(self.keys.steps_max) + 1;
        txns.txns_per_generation = (2 * self.steps_per_generation()).div_ceil(steps_of_two);
        txns
    }
}

impl Workload for Exercise {
    fn call(&self, n: u64) -> BoxedStrategy<Call> {
        let (element, keys) = (n as i64, || self.keys_of(n));
        let or_read = |add| prop_oneof![Just(add), Just(Call::ReadSet)].boxed();
        let add = |least| (least..5_i64).prop_map(|by| Call::Increment { by });
        match self.kind {
            Kind::Echo => (0..128_i64)
                .prop_map(|number| Call::Echo { number })
                .boxed(),
            Kind::UniqueIds => Just(Call::Generate).boxed(),
            Kind::Broadcast => or_read(Call::Broadcast { element }),
            Kind::GSet => or_read(Call::Add { element }),
            Kind::GCounter => prop_oneof![1 => add(0), 2 => Just(Call::ReadCounter)].boxed(),
            Kind::PnCounter => prop_oneof![add(-5), Just(Call::ReadCounter)].boxed(),
            Kind::LinKv => (0..6, keys(), 0..5_i64, 0..5_i64)
                .prop_map(|(choice, key, old, new)| match choice {
                    0 => Call::Write { key, value: new },
                    1 | 2 => Call::Cas { key, old, new },
                    _ => Call::Read { key },
                })
                .boxed(),
            Kind::TxnListAppend | Kind::TxnRwRegister => self.transactions().call(n),
            Kind::Kafka => {
                let send = keys().prop_map(move |key| Call::Send {
                    key,
                    message: element,
                });
                prop_oneof![send, keys().prop_map(|key| Call::Poll { key })].boxed()
            }
        }
    }

    fn examples(&self) -> Vec<Call> {
        let updates = match self.kind {
            Kind::Echo | Kind::UniqueIds => Vec::new(),
            Kind::Broadcast => vec![Call::Broadcast { element: 1 }],
            Kind::GSet => vec![Call::Add { element: 1 }],
            Kind::GCounter | Kind::PnCounter => vec![Call::Increment { by: 1 }],
            Kind::LinKv => return crate::register::Registers::default().examples(),
            Kind::TxnListAppend | Kind::TxnRwRegister => return self.transactions().examples(),
            Kind::Kafka => vec![Call::Send { key: 0, message: 1 }],
        };
        [updates, vec![self.probe()]].concat()
    }

    fn final_reads(&self, issued: u64) -> Vec<Call> {
        match self.kind {
            Kind::Kafka => {
                let keys = 0..self.keys_of(issued.saturating_sub(1)).end;
                keys.step_by(2).map(|key| Call::Poll { key }).collect()
            }
            kind if kind.converges() => vec![self.probe()],
            _ => Vec::new(),
        }
    }

    fn converges(&self) -> bool {
        self.kind.converges()
    }

    fn probe(&self) -> Call {
        match self.kind {
            Kind::Echo => Call::Echo { number: 0 },
            Kind::UniqueIds => Call::Generate,
            Kind::Broadcast | Kind::GSet => Call::ReadSet,
            Kind::GCounter | Kind::PnCounter => Call::ReadCounter,
            Kind::LinKv => Call::Read { key: 0 },
            Kind::TxnListAppend | Kind::TxnRwRegister => self.transactions().probe(),
            Kind::Kafka => Call::Poll { key: 0 },
        }
    }

    fn claim(&self) -> Claim {
        match self.kind {
            Kind::Echo => Claim::of("echo"),
            Kind::UniqueIds => Claim::of("unique-ids"),
            Kind::Broadcast | Kind::GSet => Claim::of("set"),
            Kind::GCounter | Kind::PnCounter => Claim::of("counter-bounds"),
            Kind::LinKv => Claim::of("cas-register"),
            Kind::TxnListAppend | Kind::TxnRwRegister => self.transactions().claim(),
            Kind::Kafka => Claim::of("kafka"),
        }
    }
}
