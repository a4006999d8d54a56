//! Correct stores whose responses are cut off, unexplained or late. None may be accused.

use std::fs;

use crate::blame::expect;
use crate::lab::{Ended, Lab, until_covered};
use crate::real;
use crate::trials::{Outcome, Skipped, Test, tests};

pub const TESTS: &[Test] = tests![
    [slow]
    a_number_that_a_kill_cuts_off_is_no_value,
    an_unexplained_response_needs_a_rule,
    several_versions_of_a_key_are_no_failure,
    the_text_client_reads_its_unusual_values_back,
    a_replica_has_until_the_recovery_deadline,
    a_default_lifetime_is_no_finding,
];

const HTTP: &str = "client.http = 'http://{ip}:{port}/{key}'";
const TEXT: &str = "client.text.ops = { read = 'GET {key}', write = 'PUT {key} {value}' }
    responses.missing.text = '^None$'";
const API: &str = "client.http = 'http://{ip}:{port}/'
    workload.api.grammar = { ops = ['PUT /{group} {letters:5..9}'], dump = ['GET /{group}'] }";

fn store(habit: &str, workload: &str, client: &str) -> Result<Lab, Skipped> {
    let lab = real::lab(&["python3"])?;
    fs::write(lab.path("store.py"), include_str!("responses/store.py")).unwrap();
    let file = format!(
        "nodes = {{ default = 1, min = 1, max = 2 }}\nport = 7000\nworkloads = ['{workload}']
        op-timeout = '60s'\n{client}\n[[process]]\nready.tcp = '{{ip}}:{{port}}'
        command = ['python3', '{{dir}}/store.py', '{habit}', '{{ip}}', '{{first}}']"
    );
    fs::write(lab.path("store.toml"), file).unwrap();
    Ok(lab)
}

fn run(lab: &Lab, seconds: u32, args: &[&str]) -> Ended {
    let limit = format!("--time-limit={seconds}s");
    lab.run(&[&["store.toml", "--rate=100", &limit], args].concat())
}

/// On a busy machine, a short run may end before the calls that matter.
fn until_shown(run: impl Fn(u32) -> Ended, has_shown: impl Fn(&Ended) -> bool) -> Ended {
    let shown = [1, 3].into_iter().map(&run).find(has_shown);
    shown.unwrap_or_else(|| run(9))
}

fn a_number_that_a_kill_cuts_off_is_no_value() -> Outcome {
    let lab = store("stalls", "register", HTTP)?;
    let has_cut = || {
        let history = fs::read_to_string(lab.latest().join("history.jsonl")).unwrap();
        history.contains("may be cut off")
    };
    let killed = |factor| {
        let schedule = format!("--schedule=kill at {factor}s for 50ms");
        run(&lab, 2 * factor, &[&schedule])
    };
    let ended = until_shown(killed, |ended| ended.code != Some(4) && has_cut());
    expect(&ended, 0, "valid");
    assert!(has_cut(), "{ended}");
    Ok(())
}

fn an_unexplained_response_needs_a_rule() -> Outcome {
    let lab = store("moody", "register", TEXT)?;
    let advice = "responses.error";
    let has_advice = |ended: &Ended| ended.stdout.contains(advice);
    let ended = until_shown(|factor| run(&lab, factor, &[]), has_advice);
    expect(&ended, 4, advice);
    let ruled = format!("{TEXT}\nresponses.error.text = '^later$'");
    let lab = store("moody", "register", &ruled)?;
    expect(&until_covered(|factor| run(&lab, factor, &[])), 0, "valid");
    Ok(())
}

fn several_versions_of_a_key_are_no_failure() -> Outcome {
    let lab = store("siblings", "register", HTTP)?;
    let ended = run(&lab, 1, &["--recovery-deadline=5s"]);
    expect(&ended, 4, "conflict");
    Ok(())
}

fn the_text_client_reads_its_unusual_values_back() -> Outcome {
    let lab = store("plain", "key-value", TEXT)?;
    let probed = lab.faultbench(&["probe", "store.toml", "--json"]);
    assert_eq!(probed.code, Some(0), "{probed}");
    let calls = probed.json()[0]["calls"].as_array().unwrap().clone();
    let is_empty = |call: &serde_json::Value| call["answer"]["value"] == 0;
    assert!(calls.iter().any(is_empty), "{probed}");
    Ok(())
}

fn a_replica_has_until_the_recovery_deadline() -> Outcome {
    let lab = store("lags", "api", API)?;
    let args = ["--nodes=2", "--recovery-deadline=60s"];
    expect(
        &until_covered(|factor| run(&lab, factor, &args)),
        0,
        "valid",
    );
    Ok(())
}

fn a_default_lifetime_is_no_finding() -> Outcome {
    let lab = store("expires", "api", API)?;
    let ended = until_shown(
        |factor| run(&lab, 2 * factor, &[]),
        |ended| ended.code != Some(4),
    );
    expect(&ended, 2, "waited");
    Ok(())
}
