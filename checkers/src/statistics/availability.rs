//! The fraction of time during which clients were served.
//!
//! An operation is *served* if it succeeded or if its precondition was false, as in a failed
//! compare-and-set. An operation with an error, an unknown outcome or no response is unserved.
//!
//! Availability is weighted by time. A blocked client sends no requests, so counting operations
//! would hide an outage. This problem is called *coordinated omission*; wrk2 and HdrHistogram
//! address it in latency measurements. [`ClientTime`] assigns each operation its weight.

use serde::{Deserialize, Serialize};

use crate::history::by_int::{ByInt, slot};
use crate::history::names::NameId;
use crate::history::plural::counted;
use crate::{Op, OpType, Value};

/// Operation counts and client time, both in total and for served operations.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Availability {
    pub served: u64,
    pub invoked: u64,
    /// The total time of all clients in nanoseconds, or 0 if the history has no timestamps.
    #[serde(default)]
    pub client_ns: u64,
    /// The part of `client_ns` that belongs to served operations.
    #[serde(default)]
    pub served_ns: u64,
    /// `-log10(1 - share)`, or `None` if nothing was invoked. See [`Availability::share`].
    pub nines: Option<f64>,
    /// Whether no failure was seen, so that `nines` is only a lower bound.
    pub is_lower_bound: bool,
}

/// After n trials with no failures, the failure rate is below 3/n with 95 % confidence (Hanley &
/// Lippman-Hand, *If nothing goes wrong, is everything all right?*, JAMA 1983).
const RULE_OF_THREE: f64 = 3.0;

impl Availability {
    pub fn new(served: u64, invoked: u64, client_ns: u64, served_ns: u64) -> Availability {
        let is_asked = invoked > 0 || client_ns > 0;
        let mut availability = Availability {
            served,
            invoked,
            client_ns,
            served_ns,
            nines: None,
            is_lower_bound: is_asked && (served, served_ns) == (invoked, client_ns),
        };
        let unserved = if availability.is_lower_bound {
            (RULE_OF_THREE / invoked as f64).min(1.0)
        } else {
            // The failed operations may have taken zero time. Avoid log10(0).
            (1.0 - availability.share()).max(f64::EPSILON)
        };
        // If nothing was served, the result is -0.0. Adding zero makes it 0.0.
        availability.nines = is_asked.then(|| -unserved.log10() + 0.0);
        availability
    }

    pub fn sum(parts: impl Iterator<Item = Availability>) -> Availability {
        let (mut calls, mut times) = ((0, 0), (0, 0));
        for part in parts {
            calls = (calls.0 + part.served, calls.1 + part.invoked);
            times = (times.0 + part.client_ns, times.1 + part.served_ns);
        }
        Availability::new(calls.0, calls.1, times.0, times.1)
    }

    /// The fraction of client time spent on served operations. If the history has no times, returns
    /// the fraction of operations that were served. Returns 0 if there were no operations.
    pub fn share(&self) -> f64 {
        match self.client_ns {
            0 => self.served as f64 / self.invoked.max(1) as f64,
            all => self.served_ns as f64 / all as f64,
        }
    }

    /// Formats as `99.950 % of the time (3.3 nines)`, or as a lower bound if nothing failed.
    pub fn text(&self) -> String {
        let Some(nines) = self.nines else {
            return "no requests".to_owned();
        };
        let percent = 100.0 * self.share();
        let invoked = counted(self.invoked, "operation");
        if self.is_lower_bound {
            return format!("100 % of {invoked} (at least {nines:.1} nines at 95 % confidence)");
        }
        match self.client_ns {
            0 => format!("{percent:.3} % of {invoked} ({nines:.1} nines)"),
            _ => format!("{percent:.3} % of the time ({nines:.1} nines)"),
        }
    }
}

/// Weights each operation by the time between its completion and the client's previous completion.
/// This assumes that any operation started in that interval would have had the same outcome.
#[derive(Debug, Default)]
pub struct ClientTime {
    /// The time of each process's last completion.
    answered: ByInt<Option<i64>>,
    /// For each node, the times at which its client processes stopped after an unknown outcome. The
    /// client time of a replacement process begins when its predecessor stopped.
    retired: Vec<Vec<i64>>,
}

impl ClientTime {
    /// Returns when a new operation's client time starts: normally at the previous completion.
    pub fn begin(&mut self, process: i64, time: i64, node: Option<NameId>) -> i64 {
        let idle_since = self.answered.get(process);
        let since = idle_since.or_else(|| self.retired_at(node).pop());
        since.unwrap_or(time).min(time)
    }

    pub fn end(&mut self, process: i64, time: i64, node: Option<NameId>, kind: OpType) {
        match kind {
            OpType::Ok | OpType::Fail => {
                self.answered.replace(process, Some(time));
            }
            OpType::Info | OpType::Invoke => self.retired_at(node).push(time),
        }
    }

    /// Records that all clients have stopped, so later processes count as new clients.
    pub fn clients_leave(&mut self) {
        self.retired.clear();
    }

    fn retired_at(&mut self, node: Option<NameId>) -> &mut Vec<i64> {
        slot(&mut self.retired, node.map_or(0, |node| node as usize + 1))
    }
}

#[inline]
pub fn is_served(op: &Op) -> bool {
    match op.kind {
        OpType::Ok => true,
        OpType::Fail => match &op.error {
            Some(error) => is_declined(error),
            None => op.f == "cas",
        },
        OpType::Info | OpType::Invoke => false,
    }
}

/// Whether the error is `["declined" …]`, which means that a precondition was false.
pub fn is_declined(error: &Value) -> bool {
    let kind = error.as_items().and_then(<[Value]>::first).unwrap_or(error);
    kind.as_name() == Some("declined")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Process;

    fn completion(kind: OpType, f: &'static str, error: Option<Value>) -> Op {
        Op {
            index: 0,
            time: None,
            kind,
            process: Process::Client(0),
            f: f.into(),
            value: Value::Nil,
            key: None,
            node: None,
            error,
            is_final: false,
        }
    }

    #[test]
    fn nines_are_the_logarithm_of_unavailability() {
        let nines = |availability: Availability| availability.nines.map(|n| (n * 100.0).round());
        assert_eq!(nines(Availability::new(999, 1000, 0, 0)), Some(300.0));
        assert_eq!(nines(Availability::new(999, 1000, 50, 45)), Some(100.0));
        assert_eq!(nines(Availability::new(0, 10, 0, 0)), Some(0.0));
        assert_eq!(nines(Availability::new(0, 0, 0, 0)), None);
    }

    #[test]
    fn one_operation_is_singular() {
        assert!(
            Availability::new(1, 1, 0, 0)
                .text()
                .starts_with("100 % of 1 operation (")
        );
        assert!(
            Availability::new(0, 1, 0, 0)
                .text()
                .starts_with("0.000 % of 1 operation (")
        );
        assert!(
            Availability::new(1, 2, 0, 0)
                .text()
                .starts_with("50.000 % of 2 operations (")
        );
    }

    #[test]
    fn client_time_starts_at_the_previous_completion() {
        let mut clients = ClientTime::default();
        assert_eq!(clients.begin(0, 5, Some(0)), 5);
        clients.end(0, 7, Some(0), OpType::Ok);
        assert_eq!(clients.begin(0, 20, Some(0)), 7);
        clients.end(0, 1020, Some(0), OpType::Info);
        // Process 2 replaces process 0. Process 1 uses another node, so it is a new client.
        assert_eq!(clients.begin(1, 1030, Some(1)), 1030);
        assert_eq!(clients.begin(2, 1030, Some(0)), 1020);
        clients.end(2, 1040, Some(0), OpType::Info);
        clients.clients_leave();
        assert_eq!(clients.begin(3, 1050, Some(0)), 1050);
    }

    #[test]
    fn without_failures_the_number_of_tries_bounds_the_nines() {
        let availability = Availability::new(3000, 3000, 10, 10);
        assert!(availability.is_lower_bound);
        assert_eq!(availability.nines.map(|n| (n * 100.0).round()), Some(300.0));
        assert!(
            availability.text().contains("at least 3.0 nines"),
            "{}",
            availability.text()
        );
        assert_eq!(Availability::new(2, 2, 0, 0).nines, Some(0.0));
    }

    #[test]
    fn declined_operations_count_as_served() {
        let declined = |name| Some(Value::List(vec![name, Value::str("no funds")]));
        let down = || Some(Value::keyword("timeout"));
        assert!(is_served(&completion(OpType::Ok, "read", None)));
        assert!(is_served(&completion(OpType::Fail, "cas", None)));
        for name in [Value::str("declined"), Value::keyword("declined")] {
            assert!(is_served(&completion(
                OpType::Fail,
                "transfer",
                declined(name)
            )));
        }
        assert!(!is_served(&completion(OpType::Fail, "cas", down())));
        assert!(!is_served(&completion(OpType::Fail, "write", None)));
        assert!(!is_served(&completion(OpType::Info, "cas", None)));
    }
}
