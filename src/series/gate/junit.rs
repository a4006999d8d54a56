//! Renders a gate as JUnit XML for CI systems: one suite per case, one test per run.

use std::time::Duration;

use quick_junit::{NonSuccessKind, Report, TestCase, TestCaseStatus, TestSuite};

use super::expect::Surprise;
use super::summary::{CaseOutcome, RunOutcome, Summary};
use crate::verdict::Exit;

pub fn document(summary: &Summary) -> Result<String, String> {
    let mut report = Report::new("faultbench gate");
    for case in &summary.cases {
        report.add_test_suite(suite(case));
    }
    serialized(&report)
}

/// The report as well-formed XML, whatever its texts hold.
pub(crate) fn serialized(report: &Report) -> Result<String, String> {
    // XML 1.0 cannot hold any other character, not even as a reference.
    let is_allowed = |c| matches!(c, '\t' | '\n' | '\r' | ' '..='\u{fffd}' | '\u{10000}'..);
    let xml = report.to_string().map_err(|error| error.to_string())?;
    Ok(xml.replace(|c| !is_allowed(c), "\u{fffd}"))
}

fn suite(case: &CaseOutcome) -> TestSuite {
    let mut suite = TestSuite::new(&*case.name);
    suite.set_time(Duration::from_secs_f64(case.seconds()));
    suite.add_property(("expected", &*case.expected));
    for run in &case.runs {
        suite.add_test_case(test(&case.name, run));
    }
    if let Some(missing) = &case.missing {
        let mut test = TestCase::new("all seeds", failure(missing, &missing.problem));
        test.set_classname(&*case.name);
        suite.add_test_case(test);
    }
    if let Some(shortfall) = case.shortfall() {
        let mut test = TestCase::new(
            "other seeds",
            failed(Exit::Coverage, &shortfall, &shortfall),
        );
        test.set_classname(&*case.name);
        suite.add_test_case(test);
    }
    suite
}

fn test(case: &str, run: &RunOutcome) -> TestCase {
    let record = &run.record;
    let status = match &run.surprise {
        None if run.is_known => skipped("a known finding"),
        None => TestCaseStatus::success(),
        Some(surprise) => {
            let kept = record.dir.iter().map(|dir| format!("\nkept in {dir}"));
            let kept: String = kept.collect();
            let command = record.command();
            failure(surprise, &format!("{}\n{command}{kept}", surprise.problem))
        }
    };
    let mut test = TestCase::new(format!("seed {}", record.seed), status);
    test.set_classname(case);
    test.set_time(Duration::from_secs_f64(record.seconds));
    test.set_system_out(&*record.sentence);
    test
}

fn failure(surprise: &Surprise, text: &str) -> TestCaseStatus {
    let exit = Exit::from_code(surprise.exit_code).unwrap_or(Exit::Harness);
    failed(exit, &surprise.problem, text)
}

pub fn skipped(why: &str) -> TestCaseStatus {
    let mut status = TestCaseStatus::skipped();
    status.set_message(why);
    status
}

/// Reports a harness failure as a JUnit error, and other unexpected results as JUnit failures.
pub fn failed(exit: Exit, message: &str, text: &str) -> TestCaseStatus {
    let kind = match exit {
        Exit::Harness | Exit::Usage => NonSuccessKind::Error,
        _ => NonSuccessKind::Failure,
    };
    let mut status = TestCaseStatus::non_success(kind);
    status
        .set_type(exit.word())
        .set_message(message)
        .set_description(text);
    status
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::series::gate::summary::tests::summary;

    #[test]
    fn unexpected_results_become_test_failures() {
        let xml = document(&summary()).unwrap();
        for part in [
            r#"<testsuites name="faultbench gate" tests="4" skipped="0" failures="2" errors="0">"#,
            r#"<testsuite name="raft &lt;set&gt;" tests="2" skipped="0" errors="0" failures="1" time="3.000">"#,
            r#"<testcase name="seed 2" classname="raft &lt;set&gt;" time="1.500">"#,
            r#"<failure message="2 of 9 elements were lost" type="VIOLATION">"#,
            "kept in store/raft-bank/run",
            r#"<testcase name="all seeds" classname="raft bank">"#,
        ] {
            assert!(xml.contains(part), "no {part} in\n{xml}");
        }
    }

    #[test]
    fn a_gate_that_has_stopped_early_is_not_green() {
        let mut summary = crate::series::gate::summary::tests::summary();
        summary.cases.truncate(1);
        summary.cases[0].runs.truncate(1);
        let xml = document(&summary).unwrap();
        assert_eq!(Report::deserialize_from_str(&xml).unwrap().failures, 1);
        assert!(!crate::series::gate::markdown::document(&summary).contains('✅'));
    }

    proptest::proptest! {
        #[test]
        fn any_text_is_well_formed(text in r#"([\x00-\x20<>&"'\x{fffe}\x{ffff}]|\]\]>|.){0,20}"#) {
            let mut test = TestCase::new(&*text, failed(Exit::Safety, &text, &text));
            test.set_classname(&*text).set_system_out(&*text);
            let mut suite = TestSuite::new(&*text);
            suite.add_property((&*text, &*text)).add_test_case(test);
            let xml = serialized(Report::new(&*text).add_test_suite(suite)).unwrap();
            assert_eq!(Report::deserialize_from_str(&xml).unwrap().failures, 1);
            // That reader is lenient about these.
            assert!(!xml.contains(['\u{fffe}', '\u{ffff}']) && !xml.contains("]]>"));
            assert!(xml.chars().all(|c| c >= ' ' || "\t\n\r".contains(c)));
        }
    }
}
