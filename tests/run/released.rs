//! Every command must still read the files that released versions wrote.
//!
//! `fixtures/released` has one directory per version, written by that version's binary.

pub mod findings;

use std::collections::BTreeSet;
use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use faultbench::report::html::write_run_page;
use faultbench::verdict::results::{ReadError, Results};
use faultbench::verdict::run_dir::RunDir;
use serde_json::Value;

use crate::lab::{Ended, Lab};
use crate::trials::{Outcome, Skipped, Test, skip, tests};

pub const TESTS: &[Test] = tests![
    runs_of_released_versions_are_read,
    stores_of_released_versions_are_served,
    results_of_released_versions_lose_nothing,
    unreadable_results_say_why,
    every_released_run_is_checked_listed_and_drawn,
    released_simulations_repeat_exactly,
    a_released_crash_has_its_symptom_and_its_logs,
    [slow]
    gates_of_released_versions_are_resumed,
    released_triggers_roles_and_suites_are_replayed,
    released_searches_go_on_where_they_stopped,
    plans_of_released_versions_are_run,
    runs_of_released_versions_are_shrunk,
    released_maelstrom_runs_are_replayed,
    released_runs_of_a_target_file_are_replayed_and_resumed,
    released_virtual_runs_are_replayed,
];

const RELEASED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/released");
/// How every version begins its verdict on the run that is [`kept`].
const SENTENCE: &str = "split-transfer broke its promise of a";
/// The directory in which all samples were made.
const HOME: &str = "/srv/faultbench";

/// Runs `test` on a copy of each version's files.
fn with_each(lab: &Lab, test: impl Fn(&Lab, &Path)) {
    let mut versions = 0;
    for entry in fs::read_dir(RELEASED).unwrap() {
        let from = entry.unwrap().path();
        if from.is_dir() {
            test(
                lab,
                &version(lab, from.file_name().unwrap().to_str().unwrap()),
            );
            versions += 1;
        }
    }
    assert!(versions >= 2);
}

/// Copies one version's files into the lab.
pub fn version(lab: &Lab, name: &str) -> PathBuf {
    let to = lab.path(name);
    copy(&Path::new(RELEASED).join(name), &to, text(&to));
    to
}

/// Copies a directory, and makes the paths in its files point into `home`.
pub fn copy(from: &Path, to: &Path, home: &str) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let (from, to) = (entry.path(), to.join(entry.file_name()));
        if from.is_dir() {
            copy(&from, &to, home);
        } else {
            fs::write(&to, fs::read_to_string(&from).unwrap().replace(HOME, home)).unwrap();
            fs::set_permissions(&to, entry.metadata().unwrap().permissions()).unwrap();
        }
    }
}

/// The directories of a version's runs, sorted by name.
fn runs(version: &Path) -> Vec<PathBuf> {
    let inside = |dir: PathBuf| {
        fs::read_dir(dir)
            .into_iter()
            .flatten()
            .map(|it| it.unwrap().path())
    };
    let mut runs: Vec<PathBuf> = inside(version.join("store")).flat_map(inside).collect();
    runs.retain(|run| run.join("plan.json").exists());
    runs.sort();
    assert!(!runs.is_empty());
    runs
}

/// The first run of a target and workload, such as `raft-bank`.
pub fn run_of(version: &Path, family: &str) -> PathBuf {
    let is_of_family = |run: &PathBuf| run.parent().unwrap().ends_with(family);
    runs(version).into_iter().find(is_of_family).expect(family)
}

/// The run that every version has: a bank with non-atomic transfers.
fn kept(version: &Path) -> PathBuf {
    run_of(version, "raft-bank")
}

fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

fn assert_code(ended: &Ended, code: i32) {
    assert_eq!(ended.code, Some(code), "{ended}");
}

/// Collects field paths recursively, except inside objects whose fields vary between runs.
fn fields(value: &Value, place: &str, found: &mut BTreeSet<String>) {
    const OPEN_ENDED: [&str; 4] = ["details", "figures", "observed", "reason"];
    match value {
        Value::Object(fields_here) => {
            for (name, value) in fields_here {
                let place = format!("{place}.{name}");
                if !OPEN_ENDED.contains(&name.as_str()) {
                    fields(value, &place, found);
                }
                found.insert(place);
            }
        }
        Value::Array(items) => items.iter().for_each(|item| fields(item, place, found)),
        _ => {}
    }
}

fn plans_of_released_versions_are_run() -> Outcome {
    const REPLAYS_MAX: usize = 10;
    let lab = Lab::new()?;
    with_each(&lab, |lab, version| {
        let plan = format!("--plan={}", text(&version.join("with-faults.json")));
        let ran = lab.run(&[&plan, "--seed=3", "--quiet"]);
        // On a busy machine, the run may complete too few calls for a verdict.
        assert!(matches!(ran.code, Some(0 | 4)), "{ran}");
        assert_eq!(ran.results()["faults"][1]["family"], "partition", "{ran}");

        // The stored run is so short that a busy machine may serve too few calls to show its race.
        let replay = || lab.faultbench(&["replay", text(&kept(version)), "--quiet"]);
        let replayed = (1..REPLAYS_MAX)
            .map(|_| replay())
            .find(|it| !matches!(it.code, Some(0 | 4)))
            .unwrap_or_else(replay);
        assert_code(&replayed, 1);
        let results = replayed.results();
        assert_eq!(results["report"]["findings"][0]["anomaly"], "wrong-total");

        let (mut then, mut now) = (BTreeSet::new(), BTreeSet::new());
        let before = fs::read(kept(version).join("results.json")).unwrap();
        fields(&serde_json::from_slice(&before).unwrap(), "", &mut then);
        fields(&results, "", &mut now);
        // Only a problem has a cause, and whether enough calls succeed depends on timing.
        if results["verdict"]["coverage"]["problems"] == serde_json::json!([]) {
            then.remove(".verdict.coverage.cause");
        }
        let gone: Vec<&String> = then.difference(&now).collect();
        assert!(gone.is_empty(), "missing result fields: {gone:?}");
    });
    Ok(())
}

fn runs_of_released_versions_are_shrunk() -> Outcome {
    let lab = Lab::new()?;
    let smallest = kept(&version(&lab, "b2d7c7a")).join("smallest.json");
    let replayed = lab.faultbench(&["replay", text(&smallest)]);
    // The smallest plan need not show its race in every run.
    assert!(matches!(replayed.code, Some(0 | 1)), "{replayed}");
    with_each(&lab, |lab, version| {
        let shrunk = lab.faultbench(&["shrink", text(&kept(version)), "--within=4s", "--json"]);
        // On a busy machine, time may run out before the reproduction rate is known.
        assert!(matches!(shrunk.code, Some(0 | 2)), "{shrunk}");
    });
    Ok(())
}

fn gates_of_released_versions_are_resumed() -> Outcome {
    let lab = Lab::new()?;
    with_each(&lab, |lab, version| {
        let (gate, store) = (version.join("gate.toml"), version.join("store"));
        let args = ["gate", text(&gate), "--resume", "--store", text(&store)];
        let resumed = lab.faultbench(&args);
        assert_code(&resumed, 0);
        let reused = resumed.stderr.matches("reused result").count();
        // These journals name the build of their target, which is that version's own binary.
        let is_of_another_build = ["d1323bae", "9164b68c"]
            .iter()
            .any(|it| version.ends_with(it));
        assert_eq!(reused, if is_of_another_build { 0 } else { 3 }, "{resumed}");
    });
    Ok(())
}

fn runs_of_released_versions_are_read() -> Outcome {
    let lab = Lab::anywhere();
    with_each(&lab, |lab, version| {
        let (store, run) = (version.join("store"), kept(version));
        let checked = lab.faultbench(&["check", text(&run), "--json"]);
        assert_code(&checked, 1);
        assert_eq!(
            checked.json()["report"]["findings"][0]["anomaly"],
            "wrong-total"
        );

        let into = version.join("histories");
        let args = ["fixture", "add", text(&run), "--into", text(&into)];
        assert_code(&lab.faultbench(&args), 0);
        let args = ["convert", text(&run), "--to", "edn"];
        assert!(lab.faultbench(&args).stdout.starts_with("{:"));

        let page = version.join("index.html");
        let args = ["index", "--store", text(&store), "--html", text(&page)];
        assert_code(&lab.faultbench(&args), 0);
        let page = fs::read_to_string(page).unwrap();
        assert!(page.contains(SENTENCE), "{page}");

        let gate = version.join("plan.toml");
        let plan = version.join("with-faults.json");
        fs::write(&gate, format!("[[case]]\nplan = '{}'\n", text(&plan))).unwrap();
        assert_code(&lab.faultbench(&["gate", text(&gate), "--list"]), 0);
    });
    Ok(())
}

/// URLs that existing links and scripts depend on.
const ROUTES: [&str; 6] = [
    "/",
    "/raft-bank/",
    "/raft-bank/RUN/",
    "/raft-bank/RUN/plan.json",
    "/raft-bank/RUN/report.html",
    "/raft-bank/RUN.tar.gz",
];

fn stores_of_released_versions_are_served() -> Outcome {
    let lab = Lab::anywhere();
    with_each(&lab, |_, version| {
        let run = kept(version);
        fs::write(run.join("report.html"), "<!doctype html>").unwrap();
        let run = run.file_name().unwrap().to_str().unwrap();
        let mut server = Command::new(env!("CARGO_BIN_EXE_faultbench"))
            .args(["serve", "--listen=127.0.0.1:0", "--store"])
            .arg(version.join("store"))
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut told = String::new();
        let mut output = BufReader::new(server.stdout.take().unwrap());
        output.read_line(&mut told).unwrap();
        let address = told.trim_start_matches("http://");
        let (address, _) = address.split_once('/').unwrap();
        let answers = ROUTES.map(|route| get(address, &route.replace("RUN", run)));
        server.kill().unwrap();
        server.wait().unwrap();
        for (route, answer) in ROUTES.iter().zip(&answers) {
            assert!(answer.starts_with("HTTP/1.1 200"), "{route}: {answer}");
        }
        assert!(answers[0].contains(SENTENCE), "{}", answers[0]);
    });
    Ok(())
}

fn get(address: &str, path: &str) -> String {
    let mut server = TcpStream::connect(address).unwrap();
    let host = "Host: localhost\r\nConnection: close";
    write!(server, "GET {path} HTTP/1.1\r\n{host}\r\n\r\n").unwrap();
    let mut answer = Vec::new();
    server.read_to_end(&mut answer).unwrap();
    String::from_utf8_lossy(&answer).into_owned()
}

/// Asserts that `now` has everything that `then` has. It may have more fields.
fn assert_holds(now: &Value, then: &Value, place: &str) {
    match (now, then) {
        (Value::Object(now), Value::Object(then)) => {
            for (name, then) in then {
                let place = format!("{place}.{name}");
                assert_holds(now.get(name).expect(&place), then, &place);
            }
        }
        (Value::Array(now), Value::Array(then)) if now.len() == then.len() => {
            now.iter()
                .zip(then)
                .for_each(|(now, then)| assert_holds(now, then, place));
        }
        _ => assert_eq!(now, then, "{place}"),
    }
}

fn results_of_released_versions_lose_nothing() -> Outcome {
    with_each(&Lab::anywhere(), |_, version| {
        for path in runs(version).iter().map(|run| run.join("results.json")) {
            let then: Value = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
            let results = Results::read(&path).unwrap();
            assert_holds(&serde_json::to_value(&results).unwrap(), &then, text(&path));
        }
    });
    Ok(())
}

fn unreadable_results_say_why() -> Outcome {
    let lab = Lab::anywhere();
    let path = kept(&version(&lab, "b2d7c7a")).join("results.json");
    let good = fs::read_to_string(&path).unwrap();
    let error = |text: &str| {
        fs::write(&path, text).unwrap();
        Results::read(&path).unwrap_err()
    };
    let newer = error(&good.replacen("\"version\": 1", "\"version\": 9", 1));
    assert!(
        matches!(newer, ReadError::Newer { version: 9, .. }),
        "{newer}"
    );
    let unknown_exit = good.replace("\"exit_code\": 1", "\"exit_code\": 77");
    for text in [&good[..100], "[]", &unknown_exit] {
        let error = error(text);
        assert!(matches!(error, ReadError::Malformed { .. }), "{error}");
        assert!(error.to_string().contains("results.json: "), "{error}");
    }
    let missing = Results::read(&lab.path("nothing")).unwrap_err();
    assert!(matches!(missing, ReadError::Open { .. }), "{missing}");
    Ok(())
}

fn every_released_run_is_checked_listed_and_drawn() -> Outcome {
    with_each(&Lab::anywhere(), |lab, version| {
        let (store, index) = (version.join("store"), version.join("index.html"));
        let args = ["index", "--store", text(&store), "--html", text(&index)];
        assert_code(&lab.faultbench(&args), 0);
        let index = fs::read_to_string(index).unwrap();
        assert_eq!(index.matches("{\"ended\":").count(), runs(version).len());

        for run in runs(version) {
            let dir = RunDir::open(&run);
            let results = Results::read(&dir.results()).unwrap();
            let (model, mut args) = (results.setting.model.as_ref(), vec!["check", text(&run)]);
            args.extend(model.into_iter().flat_map(|model| ["--model", model]));
            let checked = lab.faultbench(&args);
            // A history alone shows neither a crash nor all that a run lacked.
            let code = results.verdict.exit_code;
            assert_code(&checked, if code > 2 { 0 } else { code.into() });

            write_run_page(&dir, &results).unwrap();
            let page = fs::read_to_string(dir.page()).unwrap();
            assert!(page.contains(&format!("<title>{}: ", results.verdict.exit().word())));
            assert_eq!(
                page.contains("class=\"findings\""),
                !results.anomalies().is_empty()
            );
            assert_eq!(
                page.contains("dropped: partition"),
                results.messages.is_some()
            );
        }
    });
    Ok(())
}

fn released_simulations_repeat_exactly() -> Outcome {
    let lab = Lab::anywhere();
    let run = run_of(&version(&lab, "b2d7c7a"), "raft-set");
    assert_code(&lab.faultbench(&["replay", text(&run)]), 0);
    let history = |run: &Path| fs::read_to_string(run.join("history.jsonl")).unwrap();
    // That version had another ending.
    let until_ending = |run: &Path| Some(history(run).split_once("final-reads")?.0.to_owned());
    assert_eq!(
        until_ending(&lab.latest()).unwrap(),
        until_ending(&run).unwrap()
    );
    Ok(())
}

fn released_maelstrom_runs_are_replayed() -> Outcome {
    let lab = with_python()?;
    let run = run_of(&version(&lab, "b2d7c7a"), "maelstrom-broadcast");
    for plan in ["plan.json", "smallest.json"] {
        let replayed = lab.faultbench(&["replay", text(&run.join(plan))]);
        assert_code(&replayed, 1);
        assert_eq!(
            replayed.results()["report"]["findings"][0]["anomaly"],
            "lost"
        );
    }
    Ok(())
}

fn with_python() -> Result<Lab, Skipped> {
    match Command::new("python3").arg("--version").output() {
        Ok(_) => Lab::new(),
        Err(_) => skip("python3 is not installed"),
    }
}

fn released_runs_of_a_target_file_are_replayed_and_resumed() -> Outcome {
    let lab = with_python()?;
    // The campaign's journal names the target file by a relative path.
    let home = version(&lab, "b2d7c7a");
    copy(&home, &lab.path(""), "");
    let replayed = lab.faultbench(&["replay", text(&run_of(&home, "own-tally"))]);
    // On a busy machine, the run may complete too few calls for a verdict.
    assert!(matches!(replayed.code, Some(0 | 4)), "{replayed}");
    assert_eq!(replayed.results()["faults"][0]["family"], "mark");

    let args = "campaign own.toml --nemesis mark --seeds 1 --no-shrink --resume";
    let before = runs(&lab.path("")).len();
    let resumed = lab.faultbench(&Vec::from_iter(args.split(' ')));
    assert_code(&resumed, 0);
    assert!(resumed.stdout.contains("1 run: 1 valid"), "{resumed}");
    assert_eq!(runs(&lab.path("")).len(), before, "{resumed}");
    Ok(())
}

fn released_virtual_runs_are_replayed() -> Outcome {
    faultbench::execute::virtual_time::kernel().or_else(skip)?;
    let lab = Lab::anywhere();
    let run = run_of(&version(&lab, "b2d7c7a"), "raft-register");
    let replayed = lab.faultbench(&["replay", text(&run)]);
    assert_code(&replayed, 0);
    assert_eq!(replayed.results()["virtual_time"]["kernel_seed"], 2);
    Ok(())
}

fn a_released_crash_has_its_symptom_and_its_logs() -> Outcome {
    let lab = Lab::anywhere();
    let run = run_of(&version(&lab, "eb9101c"), "crash-health");
    let symptoms = Results::read(&run.join("results.json")).unwrap().symptoms;
    assert_eq!(symptoms[0].to_string(), "crash: panic page is torn");
    let logs = lab.faultbench(&["logs", text(&run)]);
    assert_code(&logs, 0);
    let (before, after) = logs.stdout.split_once("page 7 is torn").unwrap();
    assert!(
        before.contains("kill") && after.contains("recover"),
        "{logs}"
    );
    Ok(())
}

fn released_triggers_roles_and_suites_are_replayed() -> Outcome {
    let lab = with_python()?;
    crate::faults::needs(&lab, "fuse-device")?;
    let home = version(&lab, "eb9101c");
    let replay = |family| lab.faultbench(&["replay", text(&run_of(&home, family))]);
    let suite = replay("roles-suite-tests");
    assert_code(&suite, 1);
    assert!(suite.stdout.contains("the shelf is full"), "{suite}");
    assert_code(&replay("crash-health"), 3);
    let triggered = replay("store-set");
    // On a busy machine, the run may complete too few calls for a verdict.
    assert!(matches!(triggered.code, Some(0 | 4)), "{triggered}");
    assert!(!triggered.results()["faults"][0]["when"].is_null());
    Ok(())
}

fn released_searches_go_on_where_they_stopped() -> Outcome {
    let lab = with_python()?;
    crate::faults::needs(&lab, "fuse-device")?;
    let home = lab.path(".");
    copy(&Path::new(RELEASED).join("eb9101c"), &home, text(&home));
    let seeds = || {
        let runs = runs(&home).into_iter();
        let runs = runs.filter(|run| run.parent().unwrap().ends_with("store-set"));
        Vec::from_iter(runs.map(|run| text(&run).rsplit('-').next().unwrap().to_owned()))
    };
    let before = seeds();
    // These runs mostly wait. Without `--jobs`, a busy machine would make them one at a time.
    // The longest stored run took 17 s. With no time for a rerun, the campaign tries only promised
    // faults. The store fails under others, at times so rarely that confirming it takes minutes.
    let args = "campaign store.toml --only swarm,crash-points --rate 10 --no-shrink \
                --resume --jobs 4 --time-limit 34s";
    let resumed = lab.faultbench(&Vec::from_iter(args.split(' ')));
    assert_code(&resumed, 0);
    let after = seeds();
    assert!(after.len() > before.len(), "{resumed}");
    // One of the stored runs is not the campaign's.
    let counted = format!("\n{} runs: ", after.len() - 1);
    assert!(resumed.stdout.contains(&counted), "{resumed}");
    let is_stored = |seed: &&String| before.contains(seed);
    assert_eq!(
        after.iter().filter(is_stored).count(),
        before.len(),
        "{resumed}"
    );
    Ok(())
}
