//! Counts and latencies of one part of a run.

use hdrhistogram::Histogram;
use serde::{Deserialize, Serialize};

use crate::OpType;
use crate::history::by_int::slot;
use crate::history::names::{NameId, Names};
use crate::history::sorting::sort_few;
use crate::statistics::Scope;
use crate::statistics::availability::Availability;

/// Latencies have a precision of 1 %.
const SIGNIFICANT_DIGITS: u8 = 2;

/// Latencies are capped at one hour.
const NS_MAX: u64 = 3_600_000_000_000;

/// Percentiles of a duration, such as operation latency, in nanoseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Latency {
    pub p50: u64,
    pub p95: u64,
    pub p99: u64,
    pub p999: u64,
    pub max: u64,
}

impl Latency {
    pub(super) fn of(histogram: &Histogram<u64>) -> Latency {
        Latency {
            p50: histogram.value_at_quantile(0.5),
            p95: histogram.value_at_quantile(0.95),
            p99: histogram.value_at_quantile(0.99),
            p999: histogram.value_at_quantile(0.999),
            max: histogram.max(),
        }
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct FunctionStatistics {
    pub f: String,
    pub invoked: u64,
    pub ok: u64,
    pub fail: u64,
    /// Operations with an unknown outcome, including any that never completed.
    pub info: u64,
    /// Invocations per second, or `None` if the history has no times.
    pub rate: Option<f64>,
    /// The latency of successful operations, if any were timed.
    pub latency: Option<Latency>,
    pub availability: Availability,
}

impl FunctionStatistics {
    /// `read: 1200 ok, 3 failed, 1 unknown, 40.1/s, p50 1.2 ms, p99 8.0 ms, max 20.1 ms`.
    pub fn text(&self) -> String {
        let mut text = format!(
            "{}: {} ok, {} failed, {} unknown",
            self.f, self.ok, self.fail, self.info
        );
        if let Some(rate) = self.rate {
            text += &format!(", {rate:.1}/s");
        }
        if let Some(latency) = self.latency {
            let ms = |ns: u64| ns as f64 / 1e6;
            text += &format!(
                ", p50 {:.1} ms, p99 {:.1} ms, max {:.1} ms",
                ms(latency.p50),
                ms(latency.p99),
                ms(latency.max)
            );
        }
        text
    }
}

#[derive(Default)]
pub(super) struct Tally {
    /// Indexed by function id.
    functions: Vec<Counts>,
}

#[derive(Default)]
struct Counts {
    invoked: u64,
    ok: u64,
    fail: u64,
    served: u64,
    /// See [`Availability`].
    client_ns: u64,
    served_ns: u64,
    latency: Option<Histogram<u64>>,
}

impl Tally {
    pub fn invoke(&mut self, f: NameId) {
        self.counts(f).invoked += 1;
    }

    pub fn complete(&mut self, f: NameId, kind: OpType, served: bool, latency: Option<i64>) {
        let counts = self.counts(f);
        counts.served += u64::from(served);
        counts.ok += u64::from(kind == OpType::Ok);
        counts.fail += u64::from(kind == OpType::Fail);
        if let (OpType::Ok, Some(Ok(latency))) = (kind, latency.map(u64::try_from)) {
            record(&mut counts.latency, latency);
        }
    }

    /// Records an operation's client time.
    pub fn spend(&mut self, f: NameId, ns: u64, served: bool) {
        let counts = self.counts(f);
        counts.client_ns += ns;
        counts.served_ns += if served { ns } else { 0 };
    }

    pub fn add(&mut self, other: &Tally) {
        for (f, counts) in (0..).zip(&other.functions) {
            self.counts(f).add(counts);
        }
    }

    pub fn scope(
        &self,
        name: String,
        functions: &Names,
        begin: Option<i64>,
        end: Option<i64>,
    ) -> Scope {
        let seconds = end
            .zip(begin)
            .map(|(end, begin)| end.saturating_sub(begin) as f64 / 1e9);
        let counted = functions.iter().zip(&self.functions);
        let mut functions: Vec<FunctionStatistics> = counted
            .filter(|(_, counts)| counts.invoked > 0 || counts.client_ns > 0)
            .map(|(f, counts)| counts.statistics(f, seconds))
            .collect();
        sort_few(&mut functions, |function| function.f.clone());
        let each = functions.iter().map(|function| function.availability);
        Scope {
            name,
            begin,
            end,
            availability: Availability::sum(each),
            functions,
        }
    }

    fn counts(&mut self, f: NameId) -> &mut Counts {
        slot(&mut self.functions, f as usize)
    }
}

/// Adds a duration to the histogram, which is created on first use.
#[inline(never)]
pub(super) fn record(histogram: &mut Option<Histogram<u64>>, ns: u64) {
    if histogram.is_none() {
        *histogram = Histogram::new_with_max(NS_MAX, SIGNIFICANT_DIGITS).ok();
    }
    if let Some(histogram) = histogram {
        histogram.saturating_record(ns);
    }
}

impl Counts {
    fn add(&mut self, other: &Counts) {
        self.invoked += other.invoked;
        self.ok += other.ok;
        self.fail += other.fail;
        self.served += other.served;
        self.client_ns += other.client_ns;
        self.served_ns += other.served_ns;
        match (&mut self.latency, &other.latency) {
            (Some(all), Some(more)) => {
                let added = all.add(more);
                debug_assert!(added.is_ok(), "both have the same bounds");
            }
            (all @ None, more) => all.clone_from(more),
            (Some(_), None) => {}
        }
    }

    fn statistics(&self, f: &str, seconds: Option<f64>) -> FunctionStatistics {
        FunctionStatistics {
            f: f.to_owned(),
            invoked: self.invoked,
            ok: self.ok,
            fail: self.fail,
            info: self.invoked.saturating_sub(self.ok + self.fail),
            rate: seconds
                .filter(|s| *s > 0.0)
                .map(|s| self.invoked as f64 / s),
            latency: self.latency.as_ref().map(Latency::of),
            availability: Availability::new(
                self.served,
                self.invoked,
                self.client_ns,
                self.served_ns,
            ),
        }
    }
}
