//! A campaign for CI systems: JUnit XML, and a job summary in Markdown.

use std::fmt::Write;

use quick_junit::{Report, TestCase, TestCaseStatus, TestSuite};

use super::finding::{again, cause, in_brief, title};
use super::{earlier, headline, left_unchecked, notes, summary, tolerance};
use crate::report::requests;
use crate::series::campaign::{Answer, Campaign, Group};
use crate::series::gate::junit::{failed, serialized, skipped};
use crate::series::gate::markdown::{code, section, text};
use crate::verdict::Exit;

/// One test for the verdict, one for each finding, and one for each class of fault without any.
pub fn junit(campaign: &Campaign) -> Result<String, String> {
    let mut suite = TestSuite::new(&*campaign.target);
    let mut add = |name: &str, status, said: &str| {
        let mut test = TestCase::new(name, status);
        test.set_classname(&*campaign.target).set_system_out(said);
        suite.add_test_case(test);
    };
    let notes = [
        vec![summary(campaign)],
        earlier(campaign),
        tolerance::caveats(campaign),
        tolerance::left_out(campaign),
        notes(campaign),
        left_unchecked(campaign),
    ]
    .concat()
    .join("\n");
    let verdict = match campaign.exit() {
        Exit::Valid => TestCaseStatus::success(),
        exit => failed(exit, &headline(campaign), &notes),
    };
    add("verdict", verdict, &notes);
    for group in campaign.findings.groups() {
        let finding = group.main;
        let story = format!(
            "{}\n{}{}\n{}",
            finding.runs[0].text,
            String::from_iter(finding.runs[0].requests.iter().map(requests::block)),
            causes(campaign, &group),
            again(finding)
        );
        let title = title(campaign, finding);
        let status = match finding.exit {
            Exit::Valid => skipped(&title),
            exit => failed(exit, &title, &story),
        };
        // Several anomalies have the same everyday name.
        add(
            &format!("{} ({})", finding.title, finding.symptom.name()),
            status,
            &story,
        );
    }
    for line in tolerance::lines(campaign) {
        match line.row.answer {
            Answer::Holds => add(line.title, TestCaseStatus::success(), &line.answer),
            Answer::BarelyTested | Answer::Hidden | Answer::NotTested => {
                add(line.title, skipped(&line.answer), "")
            }
            Answer::Fails | Answer::Open => {}
        }
    }
    let mut report = Report::new("faultbench campaign");
    serialized(report.add_test_suite(suite))
}

fn causes(campaign: &Campaign, group: &Group<'_>) -> String {
    let others = group
        .others
        .iter()
        .map(|it| format!(" Also: {}.", in_brief(campaign, it)));
    format!("Cause: {}{}", cause(group.main), String::from_iter(others))
}

pub fn markdown(campaign: &Campaign) -> String {
    let mut out = format!(
        "## {}: {}\n\n{}\n",
        campaign.exit().word(),
        text(&headline(campaign)),
        text(&summary(campaign))
    );
    for group in campaign.findings.groups() {
        let (number, finding) = (group.number, group.main);
        let _ = writeln!(
            out,
            "\n### Finding {number}: {}\n",
            text(&title(campaign, finding))
        );
        let story = finding.runs[0].text.lines().next().unwrap_or_default();
        let causes = text(&causes(campaign, &group));
        let _ = writeln!(
            out,
            "{}\n\n{causes}\n\n{}",
            text(story),
            code(&again(finding))
        );
        out.extend(
            finding.runs[0]
                .requests
                .iter()
                .map(|it| format!("\n{}", requests::block(it))),
        );
    }
    section(&mut out, "Earlier findings", earlier(campaign));
    section(
        &mut out,
        "Known findings",
        campaign.tallies.iter().map(|it| it.text()),
    );
    out.push_str(
        "\n### What the store tolerates\n\n| faults | promise | result |\n|---|---|---|\n",
    );
    for line in tolerance::lines(campaign) {
        let _ = writeln!(
            out,
            "| {} | {} | {} |",
            text(line.title),
            line.promise,
            text(&line.answer)
        );
    }
    section(
        &mut out,
        "Notes",
        [
            tolerance::caveats(campaign),
            notes(campaign),
            left_unchecked(campaign),
            tolerance::left_out(campaign),
        ]
        .concat(),
    );
    out
}
