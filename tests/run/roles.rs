//! Targets with roles. Two `app` nodes forward each connection to `db`, which holds the data.

use std::collections::BTreeSet;
use std::fs;

use faultbench::plan::Plan;
use faultbench::series::shrink::recorded::Recorded;
use faultbench::verdict::run_dir::RunDir;
use serde_json::Value as Json;

use crate::lab::{Ended, Lab, THIS_PROGRAM};
use crate::saboteurs::programs::FLAG;
use crate::trials::{Outcome, Skipped, Test, tests};

pub const TESTS: &[Test] = tests![
    [slow]
    faults_hit_only_the_selected_roles_and_links,
    a_gate_finds_a_violation_that_names_its_nodes,
    roles_start_in_order_and_only_health_is_checked,
    a_health_check_that_fails_after_a_fault_fails_the_run => stays_unhealthy("false"),
    a_health_check_that_hangs_after_a_fault_fails_the_run => stays_unhealthy("sleep 1000"),
    a_failing_one_shot_is_not_live,
    a_role_that_clients_do_not_call_must_recover,
    a_crash_is_reported_although_the_node_restarts,
];

const STACK: &str = r#"
serves = "app"
workloads = ["set"]
client.command = ["PROGRAM", "client", "{ip}:{port}"]
options.way.default = "honest"
recovery-deadline = "60s"

[role.db]
port = 7000
command = ["PROGRAM", "server", "{data}/log", "{way}", "set", "2", "{ip}:{port}"]

[role.app]
nodes = 2
port = 80
after = "db"
command = ["PROGRAM", "proxy", "{ip}:{port}", "{db.peers}"]

[role.idle]
command = ["sleep", "1000"]
"#;

fn lab(file: &str) -> Result<Lab, Skipped> {
    let lab = Lab::new()?;
    let program = format!("{THIS_PROGRAM:?}, {FLAG:?}");
    fs::write(
        lab.path("stack.toml"),
        file.replace("\"PROGRAM\"", &program),
    )
    .unwrap();
    Ok(lab)
}

fn run(lab: &Lab, code: i32, options: &[&str]) -> Ended {
    let run = lab.run(&[&["--target=stack.toml"], options].concat());
    assert_eq!(run.code, Some(code), "{run}");
    run
}

/// Whether a call through the node began and succeeded while the first fault lasted.
fn is_served_during_the_first_fault(history: &[Json], node: &str) -> bool {
    let is_call = |op: &&Json| op["process"] != "nemesis";
    let during = history
        .iter()
        .skip_while(is_call)
        .skip(1)
        .take_while(is_call);
    let mut callers = Vec::new();
    during.filter(|op| op["node"] == node).any(|op| {
        callers.extend((op["type"] == "invoke").then_some(&op["process"]));
        op["type"] == "ok" && callers.contains(&&op["process"])
    })
}

fn faults_hit_only_the_selected_roles_and_links() -> Outcome {
    let lab = lab(STACK)?;
    let schedule = "--schedule=partition:app-1/db at 1s for 3s; partition:app/idle at 5s for 1s; \
                    partition:clients/app-2 at 7s for 2s; kill:idle at 9s for 100ms";
    // Nothing talks to the idle role, so its partition shows nothing.
    let results = run(&lab, 4, &[schedule, "--time-limit=10s", "--op-timeout=20s"]).results();
    let shown = |n: usize| {
        let fault = &results["faults"][n];
        format!("{}: {}", fault["what"], fault["evidence"])
    };
    for (n, what, evidence) in [
        (0, "between app-1 and db", "dropped, on"),
        (
            1,
            "between app-1 app-2 and idle",
            "no traffic on its 4 links",
        ),
        (2, "between clients and app-2", "dropped, on"),
        (3, "kill idle", "idle (pid"),
    ] {
        let shown = shown(n);
        assert!(shown.contains(what) && shown.contains(evidence), "{shown}");
    }
    assert!(is_served_during_the_first_fault(
        &lab.latest_history(),
        "app-2"
    ));
    assert!(
        results["warnings"]
            .to_string()
            .contains("recovery of idle;")
    );
    assert!(lab.latest().join("nodes/app-2/stderr.log").exists());
    Ok(())
}

fn a_gate_finds_a_violation_that_names_its_nodes() -> Outcome {
    let lab = lab(STACK)?;
    let case = "[[case]]\ntarget = './stack.toml'\nworkload = 'set'\nwith.way = 'loses-the-tail'\n\
                schedule = 'pause:idle at 100ms for 200ms'\ntime-limit = '2s'\nrate = 100\n\
                op-timeout = '20s'\nseeds = '1'\nexpect = ['lost']";
    fs::write(lab.path("gate.toml"), case).unwrap();
    let gate = lab.faultbench(&["gate", "gate.toml"]);
    assert_eq!(gate.code, Some(0), "{gate}");
    let options = [
        "--with=way=loses-the-tail",
        "--time-limit=2s",
        "--op-timeout=20s",
    ];
    let found = run(&lab, 1, &options);
    assert!(found.stdout.contains("Lost write on app-"), "{found}");
    // Shrinking begins by giving each call to the node that the history names.
    let run = RunDir::open(&lab.latest());
    let (plan, history) = (Plan::load(&run.plan()), run.read_history());
    let recorded = Recorded::of(&plan.unwrap(), &history.unwrap()).unwrap();
    let nodes = recorded.plan.ops.iter().map(|op| op.by.unwrap().node.0);
    assert_eq!(BTreeSet::from_iter(nodes), [0, 1].into());
    Ok(())
}

const SCRIPTS: &str = r#"
recovery-deadline = "60s"

[role.db]
command = ["sh", "-c", "sleep 0.3; echo db >>{dir}/order; echo up; exec sleep 1000"]
ready.log = "up"

[role.migrate]
once = true
after = "db"
command = ["sh", "-c", "sleep 0.3; echo migrate >>{dir}/order"]

[role.web]
after = { migrate = "finished" }
command = ["sh", "-c", "echo $WHO >>{dir}/order; exec sleep 1000"]
env.WHO = "{node}"
"#;

fn roles_start_in_order_and_only_health_is_checked() -> Outcome {
    let lab = lab(SCRIPTS)?;
    let run = run(
        &lab,
        0,
        &["--schedule=kill:db at 500ms for 200ms", "--time-limit=1s"],
    );
    assert!(run.stdout.contains("That is all"), "{run}");
    let order = fs::read_to_string(lab.path("order")).unwrap();
    // The first start, the fault, and the final restart.
    assert_eq!(order, ["db\nmigrate\nweb\n", "db\n", "db\nweb\n"].concat());
    Ok(())
}

/// From the node's second start on, its health check runs `command`.
fn stays_unhealthy(command: &str) -> Outcome {
    // The hook holds the run until the second start has left its mark.
    let lab = lab(&format!(
        "[role.db]
        command = ['sh', '-c', 'mkdir first || touch again; exec sleep 1000']
        ready.command = ['sh', '-c', 'test -d first || exit; test ! -e again || {command}']
        [[hook]]
        when = 'end'
        command = ['sh', '-c', 'until [ -e again ]; do sleep 0.1; done']"
    ))?;
    let limits = [
        "--time-limit=2s",
        "--op-timeout=1s",
        "--recovery-deadline=5s",
    ];
    let kill = [
        "--target=stack.toml",
        "--schedule=kill:db at 200ms for 200ms",
    ];
    let run = lab.run(&[&kill[..], &limits].concat());
    // On an overloaded machine, a missed deadline is `unknown`.
    assert!(matches!(run.code, Some(2 | 3)), "{run}");
    assert!(run.stdout.contains("db did not serve again"), "{run}");
    Ok(())
}

fn a_failing_one_shot_is_not_live() -> Outcome {
    let lab = lab(&SCRIPTS.replace("echo migrate", "echo no such table; exit 7; echo"))?;
    let run = run(&lab, 3, &["--time-limit=1s"]);
    let is_told = |text| run.stdout.contains(text);
    assert!(
        is_told("migrate exited") && is_told("no such table"),
        "{run}"
    );
    assert_eq!(fs::read_to_string(lab.path("order")).unwrap(), "db\n");
    Ok(())
}

fn a_role_that_clients_do_not_call_must_recover() -> Outcome {
    let once = r#"["sh", "-c", "mkdir first && echo up; exec sleep 1000"]
ready.log = "up""#;
    let lab = lab(&STACK.replace(r#"["sleep", "1000"]"#, once))?;
    let kill = "--schedule=kill:idle at 500ms for 200ms";
    let run = lab.run(&[
        "--target=stack.toml",
        kill,
        "--time-limit=1s",
        "--recovery-deadline=10s",
    ]);
    // On an overloaded machine, a missed deadline is `unknown`.
    assert!(matches!(run.code, Some(2 | 3)), "{run}");
    assert!(
        run.stdout.contains("idle did not become ready again"),
        "{run}"
    );
    Ok(())
}

fn a_crash_is_reported_although_the_node_restarts() -> Outcome {
    let file = r#"
        [role.web]
        restart = true
        command = ["sh", "-c", """
            mkdir first && exit 1
            echo up
            mkdir second || exec sleep 1000
            until [ -e {dir}/crash ]; do sleep 0.1; done; exit 9"""]
        ready.log = "up"
        [[hook]]
        when = "begin"
        command = ["sh", "-c", "touch {dir}/crash; until grep -q second ../stderr.log; do sleep 0.1; done"]
        [role.x]
        command = ["sleep", "1000"]
    "#;
    let lab = lab(file)?;
    let run = run(
        &lab,
        3,
        &["--schedule=pause:x at 100ms for 100ms", "--time-limit=1s"],
    );
    let problems = &run.results()["verdict"]["liveness"]["problems"];
    assert_eq!(problems.as_array().unwrap().len(), 1, "{run}");
    assert!(problems[0].as_str().unwrap().contains("status: 9"), "{run}");
    Ok(())
}
