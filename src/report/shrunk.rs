//! Presents a shrunk plan: its operations and faults, and how to rerun it.

use std::fmt::Write;

use maud::html;

use crate::faults::link::conditions::Conditions;
use crate::plan::Plan;
use crate::report::explanation;
use crate::report::html::words;
use crate::report::layout::{Text, counted, field};
use crate::report::markup::row;
use crate::report::next_steps::gate_add;
use crate::series::reruns::reliable::Variation;
use crate::series::reruns::runner::Reproduction;
use crate::series::shrink::example::CALLS_MAX;
use crate::series::shrink::of_run::Shrunk;
use crate::text::names::joined;
use crate::text::shell::typed_path;

/// The result for the terminal.
pub fn text(shrunk: &Shrunk) -> Text {
    let mut out = Text::from(format!("{}\n\n", sizes(shrunk)));
    explanation::write_with_requests(&mut out, &shrunk.example);
    for (name, what) in known(shrunk) {
        field(&mut out, name, &what);
    }
    out.copyable("again", [again(shrunk)]);
    out.copyable("as a test", [as_a_test(shrunk)]);
    out
}

/// The result as a section of the report page.
pub fn section(shrunk: &Shrunk) -> String {
    let section = html! {
        h2 { "The smallest failing plan" }
        p { (sizes(shrunk)) " (" a href=(shrunk.file_name()) { "the plan" } ")" }
        (words::explained(&shrunk.example))
        details {
            summary { "How to run this plan again" }
            .table tabindex="0" {
                table {
                    @for (name, what) in known(shrunk) { (row(name, [what])) }
                    (row("again", [again(shrunk)]))
                    (row("as a test", [as_a_test(shrunk)]))
                }
            }
        }
    };
    section.into_string()
}

fn sizes(shrunk: &Shrunk) -> String {
    let size = |calls, faults| {
        format!(
            "{} and {}",
            counted(calls, "operation"),
            counted(faults, "fault")
        )
    };
    let has_grown = shrunk.calls > shrunk.calls_before || shrunk.faults > shrunk.faults_before;
    let before = size(shrunk.calls_before, shrunk.faults_before);
    let mut text = format!(
        "{} from {before} to {}.",
        if has_grown { "Changed" } else { "Shrunk" },
        size(shrunk.calls, shrunk.faults)
    );
    text.extend(varied(&shrunk.variations).map(|it| format!(" {it}")));
    if shrunk.calls > CALLS_MAX && shrunk.example.requests.is_none() {
        text += &format!(" The table shows the finding and the first {CALLS_MAX} operations.");
    }
    text
}

/// A sentence on how a plan was made to fail more often, if it was.
pub(crate) fn varied(variations: &[Variation]) -> Option<String> {
    let ways = joined(&Vec::from_iter(variations.iter().map(|it| it.in_words())))?;
    Some(format!("The failure was made more frequent by {ways}."))
}

/// Labelled details of the plan and the search.
fn known(shrunk: &Shrunk) -> [(&'static str, String); 3] {
    let least = if shrunk.is_least {
        "no operation, fault or node can be removed"
    } else {
        "a smaller plan may exist"
    };
    let took = counted(shrunk.runs, "run");
    [
        ("cluster", cluster(&shrunk.plan)),
        ("fails in", shown_by(&shrunk.reproduction)),
        (
            "search",
            format!("{took} in {:.0} s: {least}", shrunk.seconds),
        ),
    ]
}

fn again(shrunk: &Shrunk) -> String {
    format!("faultbench replay {}", typed_path(&shrunk.file))
}

fn cluster(plan: &Plan) -> String {
    let setting = &plan.setting;
    let mut text = format!(
        "{}, {}",
        setting.target_name(),
        counted(setting.nodes, "node")
    );
    if let Some(bug) = &setting.bug {
        let _ = write!(text, ", with the bug {bug}");
    }
    let leader = setting.origin.as_ref().and_then(|origin| origin.leader);
    if let Some(leader) = leader {
        let _ = write!(text, "; {} leads", setting.topology().name(leader));
    }
    if setting.network != Conditions::default() {
        let _ = write!(text, "; network {}", setting.network);
    }
    text
}

fn shown_by(seen: &Reproduction) -> String {
    match seen.runs {
        0 => "not measured: the search stopped early".to_owned(),
        runs => {
            let percent = 100.0 * seen.share();
            format!(
                "{} of {} ({percent:.0} %)",
                seen.shown,
                counted(runs, "run")
            )
        }
    }
}

fn as_a_test(shrunk: &Shrunk) -> String {
    gate_add(&shrunk.run, (!shrunk.is_main).then_some(&shrunk.symptom))
}
