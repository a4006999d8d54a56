//! A saboteur that misbehaves in one run of several must fail a gate and a campaign.

use std::fs;

use super::store::{HONEST, WAYS};
use super::{Cell, options, target};
use crate::lab::Lab;
use crate::trials::Outcome;

/// The ways whose runs have no verdict, or none that is a violation.
const SAMPLED: [&str; 2] = ["refuses-cas", "crashes-once"];

/// Gives each run its own log. Only the first run has the way that was asked for.
const WRAPPER: &str = r#"run=$1; shift
ln -sn "$run" "$4.first" 2>/dev/null
test "$(readlink "$4.first")" = "$run" && way=$5 || way=honest
exec "$1" "$2" "$3" "$4.$run" "$way" "$6" "$7" "$8""#;

fn exit_code(lab: &Lab, way: &'static str, is_gate: bool) -> Option<i32> {
    let workload = if way == "applies-twice" { "counter" } else { "register" };
    let cell = Cell {
        way,
        workload,
        seconds: 4,
    };
    let file = target(cell).replace(
        "\ncommand = [",
        "\ncommand = ['sh', '{dir}/once', '{run}', ",
    );
    fs::write(
        lab.path("s.toml"),
        format!("nodes = 2\n{file}ready.tcp = '{{ip}}:7000'"),
    )
    .unwrap();
    fs::write(lab.path("once"), WRAPPER).unwrap();
    let options = options(cell);
    if is_gate {
        let lines = options.map(|it| format!("{}'\n", it[2..].replacen('=', " = '", 1)));
        let gate = format!(
            "[[case]]\ntarget = 's.toml'\nseeds = '1-2'\n{}",
            lines.concat()
        );
        fs::write(lab.path("gate.toml"), gate).unwrap();
        return lab.faultbench(&["gate", "gate.toml"]).code;
    }
    // On a busy machine, the reruns that confirm a cause could outlast the test's patience.
    let words = "campaign s.toml --nemesis=kill:n2 --no-shrink --jobs=3 --time-limit=3m --";
    let words = words.split(' ');
    let options = options
        .iter()
        .map(String::as_str)
        .filter(|it| !it.starts_with("--schedule"));
    let run = lab.faultbench(&Vec::from_iter(words.chain(options)));
    let blames_store = run.stdout.contains("The store may have prevented");
    assert!(
        run.code != Some(4) || blames_store,
        "{way} must fail by its sabotage, not for lack of time: {run}"
    );
    run.code
}

pub fn none_passes() -> Outcome {
    let is_full = std::env::var_os("FAULTBENCH_FULL_MATRIX").is_some();
    let mut wrong = Vec::new();
    for way in WAYS
        .into_iter()
        .chain([HONEST])
        .filter(|it| is_full || SAMPLED.contains(it))
    {
        for is_gate in [true, false] {
            let code = exit_code(&Lab::new()?, way, is_gate);
            let passes = way == HONEST;
            if (code == Some(0)) != passes || code == Some(254) {
                wrong.push(format!("{way}, gate: {is_gate}, exit {code:?}"));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:?}");
    Ok(())
}
