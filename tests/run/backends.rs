//! Takes every backend through the same commands, and expects the same behaviour or a refusal.

use std::fs;
use std::process::Command;

use faultbench::backend::{self, BACKENDS, Backend, Parallelism};
use faultbench::plan::Plan;
use faultbench::results::Results;

use crate::hosts::site::{NSENTER, Site};
use crate::lab::Lab;
use crate::maelstrom;
use crate::saboteurs::programs::FLAG;
use crate::trials::{Outcome, Skipped, Test, skip, tests};

pub const TESTS: &[Test] = tests![
    one_run_in_the_guest_kernel => tells_broken_from_correct(&GUEST_KERNEL).map(drop),
    one_local_run => tells_broken_from_correct(&LOCAL).map(drop),
    one_run_on_existing_hosts => tells_broken_from_correct(&EXISTING_HOSTS).map(drop),
    one_simulation => tells_broken_from_correct(&SIMULATION).map(drop),
    one_run_of_maelstrom_nodes => tells_broken_from_correct(&MAELSTROM).map(drop),
    every_backend_has_a_row,
    [slow]
    local => behaves(&LOCAL),
    a_gate_mixes_backends,
    workers_die_with_their_series,
    [nightly]
    simulation => behaves(&SIMULATION),
    guest_kernel => behaves(&GUEST_KERNEL),
    existing_hosts => behaves(&EXISTING_HOSTS),
    maelstrom => behaves(&MAELSTROM),
];

/// How to test a generator of unique ids, or a bank, on one backend.
struct Row {
    backend: &'static str,
    place: fn() -> Result<Place, Skipped>,
    /// The command for a correct system, without a time limit. `{}` stands for more options.
    correct: &'static str,
    /// The command for a system that fails in every run.
    broken: &'static str,
    anomaly: &'static str,
}

const LOCAL: Row = Row {
    backend: "local",
    place: || Ok(Place::local(Lab::new()?)),
    correct: "run -t ./ids.toml -w unique-ids -c 2 --rate 40 --op-timeout 60s {}",
    broken: "run -t ./ids.toml -w unique-ids -c 2 --rate 40 --op-timeout 60s {} --with id=same",
    anomaly: "duplicated",
};

const GUEST_KERNEL: Row = Row {
    backend: "guest kernel",
    place: || {
        backend::guest::kernel().or_else(skip)?;
        Ok(Place::local(Lab::anywhere()))
    },
    correct: "run --virtual -t ./ids.toml -w unique-ids -c 2 --rate 40 {}",
    broken: "run --virtual -t ./ids.toml -w unique-ids -c 2 --rate 40 {} --with id=same",
    ..LOCAL
};

const EXISTING_HOSTS: Row = Row {
    backend: "existing hosts",
    place: || {
        // The client calls no server, so any program that listens will do.
        let program = std::env::current_exe().unwrap().display().to_string();
        let server = format!("exec {program} {FLAG} proxy 0.0.0.0:7000 127.0.0.1:1");
        let site = Site::new("setsid", &format!("hosts; echo '{server}' | deploy 7000"))?;
        site.write(
            "ids.toml",
            &format!("nodes = ['db1', 'db2']\nport = 7000\n{NSENTER}\n{IDS}"),
        );
        site.write("client.sh", CLIENT);
        Ok(Place::Site(site))
    },
    ..LOCAL
};

const SIMULATION: Row = Row {
    backend: "simulation",
    place: || Ok(Place::local(Lab::anywhere())),
    correct: "sim -w bank -n 3 --rate 50 {}",
    broken: "sim -w bank -n 3 --rate 200 {} --bug split-transfer",
    anomaly: "wrong-total",
};

const MAELSTROM: Row = Row {
    backend: "Maelstrom",
    place: || Ok(Place::local(maelstrom::lab()?)),
    correct: "maelstrom -w unique-ids --node-count 2 --rate 40 {} --bin \"$TESTS\" -- $NODE ''",
    broken: "maelstrom -w unique-ids --node-count 2 --rate 40 {} --bin \"$TESTS\" -- $NODE constant",
    ..LOCAL
};

const ROWS: [&Row; 5] = [
    &LOCAL,
    &GUEST_KERNEL,
    &EXISTING_HOSTS,
    &SIMULATION,
    &MAELSTROM,
];

/// The client makes up the ids itself, so the outcome does not depend on timing.
const IDS: &str = "workloads = ['unique-ids']
client = { command = ['sh', '{dir}/client.sh', '{id}'] }
options.id = { default = 'new', choices = ['new', 'same'], about = 'which ids to answer' }
";

const CLIENT: &str = r#"while read -r request; do
    id=${request#*'"id":'} id=${id%%[!0-9 ]*}
    [ "$1" = same ] && value=7 || value="$$-$id"
    echo "{\"id\": $id, \"type\": \"ok\", \"value\": \"$value\"}"
done
"#;

/// `until_true` gives up after five minutes, which only detects a hang.
const FUNCTIONS: &str = r#"
until_true() { for _ in $(seq 3000); do eval "$1" && return; sleep 0.1; done; echo "never: $1"; }
"#;

/// A directory in which scripts can run faultbench.
enum Place {
    Lab(Lab),
    Site(Site),
}

impl Place {
    fn local(lab: Lab) -> Place {
        let nodes = "nodes = 2\nprocess = [{ command = ['sleep', '86400'] }]";
        fs::write(lab.path("ids.toml"), format!("{nodes}\n{IDS}")).unwrap();
        fs::write(lab.path("client.sh"), CLIENT).unwrap();
        std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_faultbench"), lab.path("faultbench"))
            .unwrap();
        Place::Lab(lab)
    }

    fn sh(&self, script: &str) -> String {
        let lab = match self {
            Place::Site(site) => return site.sh(&format!("set +e{FUNCTIONS}{script}\ntrue")),
            Place::Lab(lab) => lab,
        };
        let output = Command::new("sh")
            .args([
                "-c",
                &format!("PATH=$PWD:$PATH; exec 2>&1{FUNCTIONS}{script}"),
            ])
            .env("TESTS", std::env::current_exe().unwrap())
            .env("NODE", maelstrom::node::FLAG)
            .current_dir(lab.path(""))
            .output();
        String::from_utf8_lossy(&output.unwrap().stdout).into_owned()
    }

    /// Runs a script whose last command must exit with `code` and whose output must contain `parts`.
    #[track_caller]
    fn expect(&self, script: &str, code: u8, parts: &[&str]) {
        let output = self.sh(&format!("{script}\necho \"exit $?\""));
        let is_right = output.ends_with(&format!("exit {code}\n"))
            && parts.iter().all(|part| output.contains(part))
            && !output.contains("never: ");
        assert!(
            is_right,
            "{script}\nexpected exit {code} and {parts:?}:\n{output}"
        );
    }

    /// The results of all runs in a store. Each run must also have its page.
    fn results(&self, store: &str) -> Vec<Results> {
        let runs = self.sh(&format!("ls -d $PWD/{store}/*-*/2*"));
        let read = |run: &str| {
            assert!(fs::exists(format!("{run}/report.html")).unwrap(), "{run}");
            Results::read(format!("{run}/results.json").as_ref()).unwrap()
        };
        runs.lines().map(read).collect()
    }
}

fn with(command: &str, options: &str) -> String {
    format!(
        "faultbench {}",
        command.replace("{}", &format!("--seed 1 {options}"))
    )
}

/// Leaves the two runs in the stores `good` and `bad`.
fn tells_broken_from_correct(row: &Row) -> Result<Place, Skipped> {
    let place = (row.place)()?;
    place.expect(
        &with(row.correct, "--time-limit 3s --store good"),
        0,
        &["valid: "],
    );
    place.expect(
        &with(row.broken, "--time-limit 1s --store bad"),
        1,
        &["VIOLATION: "],
    );
    Ok(place)
}

fn behaves(row: &Row) -> Outcome {
    let place = tells_broken_from_correct(row)?;
    let plan = place.sh("cat good/latest/plan.json");
    let backend = backend::of(&Plan::read(plan.as_bytes()).unwrap().setting);
    assert_eq!(backend.name(), row.backend);
    for signal in ["INT", "TERM"] {
        is_interrupted(&place, row, signal, 1);
    }
    let mut says = vec!["2 runs: 2 valid"];
    says.extend(
        backend
            .repeats()
            .then_some("repeatable: all histories are identical"),
    );
    place.expect(
        "faultbench replay good/latest --times 2 --store again",
        0,
        &says,
    );
    assert_eq!(place.results("again").len(), 2);
    let twice = "faultbench replay bad/latest --twice";
    match backend.repeats() {
        true => place.expect(twice, 1, &["VIOLATION: "]),
        false => place.expect(twice, 254, &["--twice needs"]),
    }
    is_gated(&place, row);
    runs_in_parallel(&place, row, backend);
    if let Place::Lab(lab) = &place {
        lab.wait_until_no_process_is_left();
    }
    Ok(())
}

/// Stops a series of long runs once `jobs` of them are under way.
fn is_interrupted(place: &Place, row: &Row, signal: &str, jobs: usize) {
    let store = format!("{signal}{jobs}");
    let run = with(
        row.correct,
        &format!("--time-limit 1h --runs 3 --jobs {jobs} --store {store}"),
    );
    // A simulation has no files until it ends, but it has a thread besides those of any series.
    let has_begun = match row.backend {
        "simulation" => format!("[ $(ls /proc/$!/task | wc -l) -ge {} ]", 2 + jobs),
        _ => {
            format!("[ $(grep -ls '\\\"load\\\"' {store}/*-*/*/history.jsonl | wc -l) -ge {jobs} ]")
        }
    };
    let has_begun = has_begun.replace('$', "\\$");
    let script = format!("{run} & until_true \"{has_begun}\"; kill -{signal} $!; wait $!");
    let tally = format!("{jobs} not covered; interrupted, with {} left", 3 - jobs);
    place.expect(&script, 4, &["interrupted: ending the run", &tally]);
    let saved = place.results(&store);
    assert!(saved.len() == jobs && saved.iter().all(|run| run.interrupted));
}

fn is_gated(place: &Place, row: &Row) {
    let anomaly = row.anomaly;
    place.sh(&format!(
        "cat >gate.toml <<END
[[case]]
plan = 'good/latest/plan.json'
[[case]]
plan = 'bad/latest/plan.json'
expect = '{anomaly}'
END
grep -v expect gate.toml >strict.toml"
    ));
    let passes = ["gate: 2 runs, "];
    place.expect("faultbench gate gate.toml --store gated", 0, &passes);
    // The runs were as expected, so they are gone. They are in the journal, and are not repeated.
    let resumed = "faultbench gate gate.toml --store gated --resume --keep && ! ls gated/*-*/2*";
    place.expect(resumed, 0, &passes);
    place.expect(
        "faultbench gate strict.toml --store strict",
        1,
        &["1 unexpected result"],
    );
    let kept = place.results("strict");
    assert!(kept.len() == 1 && kept[0].anomalies() == [anomaly]);
}

fn runs_in_parallel(place: &Place, row: &Row, backend: &dyn Backend) {
    let series = "faultbench run --plan good/latest/plan.json --seeds 1..2 --jobs 2 --store both";
    let shrink = "faultbench shrink bad/latest --jobs 2 --within 1h";
    if backend.parallelism() == Parallelism::Never {
        place.expect(series, 254, &["only one run at a time"]);
        return place.expect(shrink, 254, &["cannot shrink a run on"]);
    }
    place.expect(series, 0, &["2 runs: 2 valid"]);
    let seeds = place
        .results("both")
        .into_iter()
        .map(|run| run.setting.seed);
    assert_eq!(seeds.sum::<u64>(), 1 + 2);
    is_interrupted(place, row, "TERM", 2);
    // The runs beside the first failure are abandoned, and leave nothing.
    let until = "run --plan bad/latest/plan.json --runs 9 --jobs 3 --until-fails --store first";
    let until = format!("faultbench {until} --seed 1; cat first/latest/results.json");
    place.expect(&until, 0, &["1 run: 1 VIOLATION", "\"seed\": 1,"]);
    assert_eq!(place.results("first").len(), 1);
    // An interrupt keeps the smallest plan so far, and spares this test the whole search.
    let stopped = "until_true 'grep -q \"reproduced with\" log'; kill -INT $! 2>/dev/null; wait $!";
    place.expect(&format!("{shrink} >log 2>&1 & {stopped}"), 0, &[]);
    let again = "! ls bad/latest/shrinking && faultbench replay bad/latest/smallest.json";
    place.expect(again, 1, &["VIOLATION: "]);
}

fn every_backend_has_a_row() -> Outcome {
    for backend in BACKENDS {
        let name = backend.name();
        assert!(
            ROWS.iter().any(|row| row.backend == name),
            "{name} has no row"
        );
    }
    Ok(())
}

fn a_gate_mixes_backends() -> Outcome {
    maelstrom::lab()?;
    let place = Place::local(Lab::new()?);
    for (at, row) in [LOCAL, MAELSTROM, SIMULATION].iter().enumerate() {
        place.expect(
            &with(row.broken, &format!("--time-limit 1s --store {at}")),
            1,
            &[],
        );
        let case = format!(
            "[[case]]\nplan = '{at}/latest/plan.json'\nexpect = '{}'",
            row.anomaly
        );
        place.sh(&format!("echo \"{case}\" >>gate.toml"));
    }
    place.expect("faultbench gate gate.toml", 0, &["gate: 3 runs, "]);
    Ok(())
}

fn workers_die_with_their_series() -> Outcome {
    let place = Place::local(Lab::new()?);
    let run = with(LOCAL.correct, "--time-limit 1h --runs 2 --jobs 2");
    let has_begun = "[ $(grep -ls load store/*-*/*/history.jsonl | wc -l) = 2 ]";
    let script = format!("{run} >log 2>&1 & until_true '{has_begun}'; kill -KILL $!; wait $!");
    place.expect(&script, 137, &[]);
    if let Place::Lab(lab) = &place {
        lab.wait_until_no_process_is_left();
    }
    Ok(())
}
