//! Follows when the store accepts and declines updates, from the start of the load.

use std::collections::BTreeMap;
use std::ops::Range;

use faultbench_workloads::{Call, Driver, Failure, Outcome, Workload};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use crate::text::names::Name;

/// A function that the store has declined since its last success.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Lapse {
    /// The successes before the function was declined for the first time.
    pub successes_at_first: u64,
    pub first_declined_ns: i64,
    /// From the invocation of the last success to the answer of the next declined call.
    pub between_ns: Range<i64>,
    /// Since the last success.
    pub declines: u64,
}

#[derive(Default)]
pub(super) struct Updates {
    noted: Mutex<Option<Noted>>,
}

#[derive(Default)]
struct Noted {
    /// The functions of the final reads, which a custom workload may name as it likes.
    reads: Vec<Name>,
    first_ns: Option<i64>,
    functions: BTreeMap<Name, Function>,
}

#[derive(Default)]
struct Function {
    was_declined: bool,
    lapse: Lapse,
}

impl Updates {
    pub fn load_begins(&self, workload: &dyn Workload) {
        *self.noted.lock() = (workload.driver() == Driver::Client).then(|| {
            let reads = workload.final_reads(1);
            let reads = reads.iter().filter(|it| !it.is_read());
            Noted {
                reads: reads.map(Call::f).collect(),
                ..Noted::default()
            }
        });
    }

    /// `span_ns` lasts from the invocation to the answer.
    pub fn note(&self, call: &Call, outcome: &Outcome, span_ns: impl Fn() -> Range<i64>) {
        // Maintenance and flushes store nothing new, and a dequeue may have found nothing.
        let stores_nothing = matches!(
            call.f(),
            "maintain" | "reopen" | "flush" | "dequeue" | "poll"
        );
        if call.is_read() || stores_nothing {
            return;
        }
        let mut noted = self.noted.lock();
        let Some(noted) = noted.as_mut().filter(|it| !it.reads.contains(&call.f())) else {
            return;
        };
        // Only a custom workload has functions whose preconditions are unknown.
        if noted.first_ns.is_some() && !matches!(call, Call::Custom { .. }) {
            return;
        }
        let span_ns = span_ns();
        let function = noted.functions.entry(call.f()).or_default();
        let lapse = &mut function.lapse;
        match outcome {
            Outcome::Ok(_) => {
                noted.first_ns.get_or_insert(span_ns.end);
                lapse.successes_at_first += u64::from(!function.was_declined);
                lapse.between_ns.start = lapse.between_ns.start.max(span_ns.start);
                lapse.declines = 0;
            }
            Outcome::Fail(Failure::Declined(_)) => {
                if !std::mem::replace(&mut function.was_declined, true) {
                    lapse.first_declined_ns = span_ns.end;
                }
                if lapse.declines == 0 {
                    lapse.between_ns.end = span_ns.end;
                }
                lapse.declines += 1;
            }
            _ => {}
        }
    }

    /// When the first update was acknowledged.
    pub fn first_ns(&self) -> Option<i64> {
        self.noted.lock().as_ref()?.first_ns
    }

    pub fn lapses(&self) -> Vec<Lapse> {
        let noted = self.noted.lock();
        let functions = noted.iter().flat_map(|it| it.functions.values());
        let lapses = functions.map(|it| it.lapse.clone());
        lapses.filter(|it| it.declines > 0).collect()
    }
}
