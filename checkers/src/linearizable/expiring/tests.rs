//! Small histories with known findings.

mod oracle;

use super::*;
use crate::check::Params;
use crate::check::report::Validity;
use crate::testing::recording::Recording;

/// Events as EDN fields, with their times in milliseconds.
#[derive(Debug, Clone, Default)]
struct History(Vec<(i64, String)>);

impl History {
    fn tolerating(early_ms: i64, late_ms: i64, after_faults: &str) -> History {
        let [early, late] = [early_ms, late_ms].map(|it| it * 1_000_000);
        let value = format!("{{:early_ns {early} :late_ns {late} :after_faults {after_faults:?}}}");
        History::default().event(0, "harness", Tolerance::EVENT, &value)
    }

    /// The key "a" has got the value 1 at 1 s, with a lifetime of 2 s.
    fn expiring(after_faults: &str) -> History {
        History::tolerating(100, 100, after_faults).ok(1000, PUT_WITH_TTL, "[1 2]")
    }

    fn event(mut self, ms: i64, process: &str, f: &str, value: &str) -> History {
        self.0.push((
            ms,
            format!(":process :{process} :type :info :f :{f} :value {value}"),
        ));
        self
    }

    fn fault(self, begin: i64, end: i64) -> History {
        self.event(begin, "nemesis", "any", "{:fault 1 :event :begin}")
            .event(end, "nemesis", "any", "{:fault 1 :event :end}")
    }

    fn skew(self, begin: i64, end: i64, offset_ms: i64, rate: f64) -> History {
        let [since, offset] = [begin, offset_ms].map(|it| it * 1_000_000);
        let value = format!("{{:fault 1 :since_ns {since} :offset_ns {offset} :rate {rate:?}}}");
        self.event(begin, "harness", ClockSkew::EVENT, &value)
            .fault(begin, end)
    }

    /// A call on the key "a", or a scan from "a" to "c".
    fn call(mut self, (begin, end): (i64, i64), outcome: &str, f: &str, value: &str) -> History {
        let (key, argument) =
            if f == "scan" { ("", r#"["a" "c"]"#) } else { (r#":key "a""#, value) };
        let call = format!(":process {} :f :{f} {key}", self.0.len());
        self.0
            .push((begin, format!("{call} :value {argument} :type :invoke")));
        self.0
            .push((end, format!("{call} :value {value} :type :{outcome}")));
        self
    }

    fn ok(self, ms: i64, f: &str, value: &str) -> History {
        self.call((ms, ms + 1), "ok", f, value)
    }

    fn read(&self, ms: i64, value: &str) -> History {
        self.clone().ok(ms, "read", value)
    }

    fn recording(mut self) -> Recording {
        self.0.sort_by_key(|it| it.0);
        let line =
            |(ms, fields): &(i64, String)| format!("{{{fields} :time {}}}\n", ms * 1_000_000);
        Recording::parse(&String::from_iter(self.0.iter().map(line)))
    }

    fn report(self) -> Report {
        self.recording().judge(NAME, &Params::default())
    }

    #[track_caller]
    fn is(self, title: &str) {
        let report = self.report();
        let found = report.findings.first().and_then(Finding::title);
        assert_eq!(found.or(report.unknown.as_deref()).unwrap_or(VALID), title);
    }

    /// The key may have the value 1 until this time, and no longer.
    #[track_caller]
    fn may_stay_until(&self, ms: i64) {
        self.read(ms - 5, "1").is(VALID);
        self.read(ms + 5, "1").is(LATE);
    }

    #[track_caller]
    fn must_stay_until(&self, ms: i64) {
        self.read(ms - 5, "nil").is("Key vanished early");
        self.read(ms + 5, "nil").is(VALID);
    }
}

const VALID: &str = "valid";
const LATE: &str = "Key outlived its lifetime";
const DECLINED: &str = "fail :error :declined";

#[test]
fn a_key_may_have_any_lifetime_that_the_store_has_granted() {
    let granted = |result: &str| {
        let mut history = History::expiring("on-time");
        let (_, completion) = history.0.last_mut().unwrap();
        *completion = completion.replace("[1 2]", result);
        history
    };
    granted("[1 2 5]").must_stay_until(2900);
    granted("[1 2 5]").may_stay_until(6100);
    granted("[1 2 1]").must_stay_until(1900);
    granted("[1 2 1]").may_stay_until(2100);
    granted("[1 5]").may_stay_until(3100);
    let in_doubt = granted("[1 2 5]").call((2000, 2001), "info", PUT_WITH_TTL, "[3 1]");
    in_doubt.read(2010, "3").read(7100, "3").is(VALID);
    in_doubt.read(2010, "3").read(7120, "3").is(LATE);
    let longer = granted("[1 2 5]").ok(2000, PUT_WITH_TTL, "[1 6]");
    longer.may_stay_until(8100);
}

#[test]
fn a_store_that_renews_may_be_late_by_its_least_lifetime() {
    let mut history = History::expiring("renewed");
    let (_, completion) = history.0.last_mut().unwrap();
    *completion = completion.replace("[1 2]", "[1 2 5]");
    history.may_stay_until(11_000);
}

#[test]
fn a_key_expires_within_the_tolerance() {
    let history = History::expiring("on-time");
    history.must_stay_until(2900);
    history.may_stay_until(3100);
    history
        .call((3200, 3201), DECLINED, PUT_IF_ABSENT, "2")
        .is(LATE);
}

#[test]
fn a_key_that_is_gone_stays_gone() {
    let history = History::expiring("on-time").skew(1500, 2500, 60_000, 1.0);
    history
        .read(1600, "nil")
        .read(2600, "1")
        .is("Expired key came back");
    history
        .ok(1600, "delete", "nil")
        .read(2600, "1")
        .is("Deleted key came back");
}

#[test]
fn a_key_that_is_overlooked_is_missing() {
    let history = History::expiring("on-time").call((1500, 1501), DECLINED, "delete", "nil");
    history.read(1600, "1").is("Missing key");
}

#[test]
fn a_write_ends_the_lifetime() {
    let history = History::expiring("on-time").ok(1500, "cas", "[1 2]");
    history.read(9000, "2").is(VALID);
    history.read(9000, "nil").is("Missing key");
    history.read(2000, "1").is("Stale read");
}

#[test]
fn a_finding_names_a_write_that_a_read_has_overtaken() {
    let history = History::default().call((1, 9), "ok", "write", "1");
    history.read(5, "nil").read(20, "nil").is("Missing key");
}

#[test]
fn a_disturbance_delays_expiry_only_as_declared() {
    for (after_faults, until) in [("on-time", 3100), ("delayed", 5100), ("renewed", 7100)] {
        let history = || History::expiring(after_faults);
        history().fault(2000, 5000).may_stay_until(until);
        history()
            .call((2000, 5000), "ok", "read", "1")
            .may_stay_until(until);
        history().fault(3200, 5000).read(5001, "1").is(LATE);
    }
    let elected = History::expiring("renewed").event(2000, "harness", "leader", "{}");
    elected.may_stay_until(4100);
}

#[test]
fn a_refusal_is_no_disturbance_while_other_calls_succeed() {
    let history =
        History::expiring("renewed").call((2000, 2001), "fail :error :unavailable", "write", "2");
    history.may_stay_until(4100);
    history.read(1900, "1").read(2100, "1").may_stay_until(3100);
}

#[test]
fn a_wrong_clock_moves_only_the_end_that_it_can() {
    for (begin, end, offset_ms, rate, earliest, latest) in [
        (1500, 9000, 700, 1.0, 2200, 3100),
        (1500, 9000, -700, 1.0, 2900, 3800),
        (1500, 2000, 700, 1.0, 2900, 3100),
        (1500, 2000, 60_000, 1.0, 1500, 3100),
        (1500, 5000, -60_000, 1.0, 2900, 5100),
        (500, 1500, 700, 1.0, 2900, 3800),
        (500, 1500, -700, 1.0, 2200, 3100),
        (100, 900, 60_000, 1.0, 2900, 3100),
        (2000, 3000, 0, 1.5, 2400, 3100),
    ] {
        let history = History::expiring("on-time").skew(begin, end, offset_ms, rate);
        history.must_stay_until(earliest);
        history.may_stay_until(latest);
    }
}

#[test]
fn a_lifetime_with_an_unknown_outcome_has_begun_once_its_value_is_seen() {
    let history =
        History::tolerating(100, 100, "on-time").call((1, 2), "info", PUT_WITH_TTL, "[1 2]");
    history.read(9000, "1").may_stay_until(11_100);
}

#[test]
fn a_scan_has_exactly_the_keys_of_its_range() {
    for (rows, expected) in [
        (r#"[["a" 1]]"#, VALID),
        ("[]", "Missing key"),
        (r#"[["a" 1] ["a" 1]]"#, "Wrong rows in a scan"),
        (r#"[["a" 1] ["c" 1]]"#, "Wrong rows in a scan"),
        (r#"[["a" 1] ["b" 1]]"#, "Value never written"),
    ] {
        History::default()
            .ok(1, "write", "1")
            .ok(5, "scan", rows)
            .is(expected);
    }
}

fn lack(history: &History) -> String {
    untested(&history.clone().report()).unwrap_or_default()
}

#[test]
fn expiry_is_tested_only_by_a_read_that_could_have_found_it_late() {
    let present = || History::expiring("delayed").read(1500, "1");
    let slow = present().call((2000, 9000), "ok", "read", "1");
    assert_eq!(lack(&slow.read(9200, "nil")), "");
    let gone = || present().read(3000, "nil");
    for history in [
        slow.read(9050, "nil"),
        gone().skew(4000, 6000, -60_000, 1.0).read(5000, "nil"),
        gone()
            .call((3050, 3051), "info", "delete", "nil")
            .read(5000, "nil"),
    ] {
        assert!(lack(&history).contains("had to be gone"), "{history:?}");
    }
}

#[test]
fn faults_that_let_every_key_stay_give_a_warning() {
    let history = History::expiring("on-time").skew(500, 1500, 60_000, 1.0);
    assert!(lack(&history.read(9000, "1")).contains("had to be gone"));
    let report = history.read(9000, "nil").report();
    assert_eq!(untested(&report), None);
    assert!(
        report
            .warnings
            .concat()
            .contains("late expiry was not tested")
    );
}

#[test]
fn deletes_and_expiry_are_tested_only_if_reads_follow() {
    let history = History::expiring("on-time").read(10, "nil");
    assert!(lack(&history).contains("had to be present"));
    let history = history.read(2000, "1");
    assert!(lack(&history).contains("had to be gone"));
    let history = history
        .read(4000, "nil")
        .ok(5000, "write", "2")
        .ok(6000, "delete", "nil");
    assert!(lack(&history).contains("after a delete"));
    assert_eq!(lack(&history.read(7000, "nil")), "");
}

#[test]
fn there_is_no_verdict_without_a_budget_or_a_readable_tolerance() {
    let budget = Budget {
        steps: 0,
        ..Budget::unlimited()
    };
    let recording = History::expiring("on-time").read(2000, "1").recording();
    let report = recording.check_within(NAME, &Params::default(), &budget);
    assert_eq!(report.unwrap().validity, Validity::Unknown);
    let report = History::expiring("sometimes").read(9000, "1").report();
    assert_eq!(report.validity, Validity::Unknown);
}

#[test]
fn a_declined_cas_counts_if_the_store_says_why_and_nothing_is_in_conflict() {
    let declined = |reason: &str| format!("fail :error [:declined {reason:?}]");
    for (reason, conflict_ms, is_wrong) in [
        (COMPARISON_FAILED, 30, true),
        (NO_SUCH_KEY, 30, true),
        ("busy", 30, false),
        (COMPARISON_FAILED, 15, false),
    ] {
        let history = History::default()
            .ok(0, "write", "1")
            .call((10, 20), &declined(reason), "cas", "[1 2]")
            .call((conflict_ms, 40), DECLINED, PUT_IF_ABSENT, "3");
        let report = history.report();
        assert_eq!(report.validity == Validity::Invalid, is_wrong, "{reason}");
        assert!(
            report
                .findings
                .iter()
                .all(|finding| finding.summary.contains("for lack of 1"))
        );
    }
}
