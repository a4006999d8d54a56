//! Presents a shrunk plan: its operations and faults, and how to rerun it.

use std::fmt::Write;

use maud::html;

use crate::faults::link::conditions::Conditions;
use crate::plan::Plan;
use crate::report::explanation;
use crate::report::html::words;
use crate::report::layout::{Text, counted, field};
use crate::report::markup::row;
use crate::series::shrink::example::CALLS_MAX;
use crate::series::shrink::of_run::Shrunk;
use crate::series::shrink::reruns::Reproduction;
use crate::verdict::Symptom;
use crate::verdict::run_dir::SMALLEST;

/// The seeds of the suggested gate case. At least one of three runs should show the anomaly.
const GATE_SEEDS: &str = "1-3";

/// The result for the terminal.
pub fn text(shrunk: &Shrunk) -> Text {
    let mut out = Text::from(format!("{}\n\n", sizes(shrunk)));
    explanation::write(&mut out, &shrunk.example);
    for (name, what) in known(shrunk) {
        field(&mut out, name, &what);
    }
    out.copyable("again", [again(shrunk)]);
    out.copyable("in a gate", gate_case(shrunk));
    out
}

/// The result as a section of the report page.
pub fn section(shrunk: &Shrunk) -> String {
    let case = gate_case(shrunk).join("\n");
    let section = html! {
        h2 { "The smallest failing plan" }
        p { (sizes(shrunk)) " (" a href=(SMALLEST) { "the plan" } ")" }
        (words::explained(&shrunk.example))
        details {
            summary { "How to run this plan again" }
            .table tabindex="0" {
                table {
                    @for (name, what) in known(shrunk) { (row(name, [what])) }
                    (row("again", [again(shrunk)]))
                }
            }
            @if !case.is_empty() { p { "In a gate:" } pre { (case) } }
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
    let before = size(shrunk.calls_before, shrunk.faults_before);
    let mut text = format!(
        "Shrunk from {before} to {}.",
        size(shrunk.calls, shrunk.faults)
    );
    if shrunk.calls > CALLS_MAX {
        text += &format!(" The table shows the finding and the first {CALLS_MAX} operations.");
    }
    text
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
    format!("faultbench replay {}", shrunk.file)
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

/// The lines of a gate case that runs the plan and expects its anomalies.
fn gate_case(shrunk: &Shrunk) -> Vec<String> {
    // A gate cannot expect a liveness failure.
    if shrunk.symptom.is_of_liveness() {
        return Vec::new();
    }
    let mut anomalies = shrunk.reproduction.anomalies.clone();
    anomalies.insert(shrunk.violation.anomaly.clone());
    for symptom in shrunk.reproduction.symptoms.iter().chain([&shrunk.symptom]) {
        if let Symptom::Anomaly {
            name,
            subject: Some(_),
        } = symptom
        {
            anomalies.remove(name);
            anomalies.insert(symptom.to_string());
        }
    }
    let anomalies: Vec<String> = anomalies
        .into_iter()
        .map(toml::Value::String)
        .map(|a| a.to_string())
        .collect();
    let file = toml::Value::String(shrunk.file.clone());
    let setting = &shrunk.plan.setting;
    // Where runs repeat, only the plan's own seed is known to fail.
    let seeds = if crate::backend::of(setting).repeats() {
        setting.seed.to_string()
    } else {
        GATE_SEEDS.to_owned()
    };
    vec![
        "[[case]]".to_owned(),
        format!("plan = {file}"),
        format!("expect = [{}]", anomalies.join(", ")),
        format!("seeds = \"{seeds}\""),
        "at-least = 1".to_owned(),
    ]
}

#[cfg(test)]
mod tests {
    use crate::plan::origin::{AssignedClient, Origin};
    use crate::plan::tests::setting;
    use crate::plan::{PlannedOp, Setting};
    use crate::series::shrink::label::Violation;
    use crate::topology::node::NodeId;
    use faultbench_workloads::Call;

    use super::*;

    fn shrunk() -> Shrunk {
        let op = |at_us, node, call| PlannedOp {
            at_us,
            by: Some(AssignedClient {
                client: node as u64,
                node: NodeId(node),
            }),
            call,
        };
        let fault = r#"{"id": 3, "start_ms": 10, "end_ms": 800, "fault": "partition", "on": {"nodes": ["n1"]}}"#;
        let plan = Plan {
            setting: Setting {
                workload: "set".into(),
                nodes: 3,
                origin: Some(Origin {
                    leader: Some(NodeId(0)),
                    calls: 1998,
                }),
                ..setting()
            },
            faults: vec![serde_json::from_str(fault).unwrap()],
            ops: vec![
                op(20_000, 0, Call::Add { element: 7 }),
                op(500_000, 1, Call::ReadSet),
            ],
        };
        Shrunk {
            run: "store/run".into(),
            file: "store/run/smallest.json".into(),
            plan,
            symptom: Symptom::anomaly("lost", None),
            violation: Violation {
                checker: "set".into(),
                anomaly: "lost".into(),
                subject: None,
            },
            example: Default::default(),
            calls_before: 1998,
            faults_before: 4,
            calls: 2,
            faults: 1,
            reproduction: Reproduction {
                shown: 19,
                runs: 20,
                anomalies: ["stale".to_owned(), "failed-assertion".to_owned()].into(),
                symptoms: [Symptom::anomaly("failed-assertion", Some("a \"b\""))].into(),
            },
            is_least: true,
            runs: 60,
            seconds: 99.7,
        }
    }

    #[test]
    fn suggested_gate_case_parses() {
        let case = gate_case(&shrunk()).join("\n");
        let cases = crate::series::gate::file::parse(&case).unwrap().cases;
        assert_eq!(cases[0].spec.file, Some("store/run/smallest.json".into()));
        assert_eq!(
            cases[0].expectation.text(),
            "lost or stale or failed-assertion: a \"b\""
        );
    }
}
