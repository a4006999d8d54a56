//! Runs the commands in the README and in the manual.
//!
//! In a `console` block, a line that starts with `$` is a shell command. It must exit with 0,
//! unless a trailing comment such as `# exit 1 or 3` lists other codes. The lines below it must
//! appear in its output, in order. Spacing and punctuation are ignored, `…` matches any text, and a
//! number matches any number.
//!
//! To check the figures in the output of a block's last command, put a comment such as `<!--
//! expect: served 40..60 % -->` after the block. Durations in its ranges are in milliseconds. If
//! the wording of the output varies between runs, write `expect only:`, which replaces the shown
//! lines as the pattern.

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::process::Command;

use crate::faults::needs;
use crate::hosts::site::Site;
use crate::lab::Lab;
use crate::real::lab;
use crate::trials::{Outcome, Test, skip, tests};

const README: &str = include_str!("../../README.md");
const INSTALL: &str = include_str!("../../docs/start/install.md");
const TUTORIAL: &str = include_str!("../../docs/start/tutorial.md");
const YOUR_STORE: &str = include_str!("../../docs/start/your-store.md");
const RESULTS: &str = include_str!("../../docs/guide/results.md");
const CAMPAIGNS: &str = include_str!("../../docs/guide/campaigns.md");
const CI: &str = include_str!("../../docs/guide/ci.md");
const DEBUGGING: &str = include_str!("../../docs/guide/debugging.md");
const WHOLE_API: &str = include_str!("../../docs/guide/whole-api.md");
const GRPC: &str = include_str!("../../docs/guide/grpc.md");
const DURABILITY: &str = include_str!("../../docs/guide/durability.md");
const APPLICATIONS: &str = include_str!("../../docs/guide/applications.md");
const OWN_TESTS: &str = include_str!("../../docs/guide/own-tests.md");
const DETERMINISTIC: &str = include_str!("../../docs/guide/deterministic-runs.md");
const HISTORIES: &str = include_str!("../../docs/guide/checking-histories.md");
const HOSTS: &str = include_str!("../../docs/guide/existing-hosts.md");
const MAELSTROM: &str = include_str!("../../docs/guide/maelstrom.md");
const TROUBLESHOOTING: &str = include_str!("../../docs/guide/troubleshooting.md");
const LESSONS: &str = include_str!("../../docs/examples/textbook-claims.md");

/// The examples of these pages are run, if they have any. A tidy test names a page that is missing.
const REFERENCE: &[&str] = &[
    "docs/reference/assertions.md",
    "docs/reference/built-in-clients.md",
    "docs/reference/built-in-grammars.md",
    "docs/reference/built-in-targets.md",
    "docs/reference/campaigns.md",
    "docs/reference/checkers.md",
    "docs/reference/clients.md",
    "docs/reference/commands.md",
    "docs/reference/compose.md",
    "docs/reference/consistency-models.md",
    "docs/reference/disks.md",
    "docs/reference/drafts.md",
    "docs/reference/embedded-stores.md",
    "docs/reference/environment.md",
    "docs/reference/extending.md",
    "docs/reference/faults.md",
    "docs/reference/gate-files.md",
    "docs/reference/glossary.md",
    "docs/reference/grammars.md",
    "docs/reference/grpc.md",
    "docs/reference/history-formats.md",
    "docs/reference/images.md",
    "docs/reference/key-value.md",
    "docs/reference/layouts.md",
    "docs/reference/logs.md",
    "docs/reference/other-checkers.md",
    "docs/reference/platforms.md",
    "docs/reference/promises.md",
    "docs/reference/roles.md",
    "docs/reference/runs.md",
    "docs/reference/size-limits.md",
    "docs/reference/stability.md",
    "docs/reference/target-files.md",
    "docs/reference/test-programs.md",
    "docs/reference/tls.md",
    "docs/reference/verdicts.md",
    "docs/reference/virtual-time.md",
    "docs/reference/workloads.md",
];

/// The sections that have tests of their own, because they take long or need further programs.
const SECTIONS: [&str; 7] = [
    WHY,
    BUG_REPORT,
    ENGINE,
    WEB_STACK,
    S3,
    PYTEST,
    REPEATED_CALL,
];
const WHY: &str = "Find the moment of the failure";
const BUG_REPORT: &str = "Report the bug";
const ENGINE: &str = "Test a storage engine";
const WEB_STACK: &str = "A web stack";
const S3: &str = "A store on S3";
const REPEATED_CALL: &str = "Find a repeated call";
const PYTEST: &str = "With pytest";

pub const TESTS: &[Test] = tests![
    matching_rejects_wrong_words_figures_and_order,
    the_nightly_pages_have_only_tested_commands,
    histories => with_fixtures(HISTORIES),
    [slow]
    reference_without_clusters => reference(false),
    doctor => run(&Lab::new()?, steps(&[INSTALL, TROUBLESHOOTING].concat())),
    maelstrom,
    faults_on_demand,
    web_stack,
    a_store_on_s3,
    grpc_calls => with_grpcio(&other_sections(GRPC)),
    readme => with_fixtures(README),
    [nightly]
    reference_with_clusters => reference(true),
    lessons_on_real_clusters => run(&Lab::new()?, lessons(false)),
    simulated_lessons => run(&Lab::anywhere(), lessons(true)),
    deterministic_runs => run(&Lab::anywhere(), steps(DETERMINISTIC)),
    tutorial => with_fixtures(TUTORIAL),
    your_store => with_fixtures(YOUR_STORE),
    results => with_fixtures(RESULTS),
    campaigns => with_disks(CAMPAIGNS),
    whole_api => with_fixtures(WHOLE_API),
    grpc_campaigns => with_grpcio(section(GRPC, REPEATED_CALL)),
    gates => with_fixtures(CI),
    logs => with_fixtures(&other_sections(DEBUGGING)),
    existing_hosts,
    debugging,
    bug_reports => with_disks(section(DEBUGGING, BUG_REPORT)),
    disks => with_disks(&other_sections(DURABILITY)),
    storage_engines => with_disks(section(DURABILITY, ENGINE)),
    lost_answers => with_fixtures(&other_sections(APPLICATIONS)),
    own_tests => lab(&["curl"]).and_then(|_| with_disks(&other_sections(OWN_TESTS))),
];

fn section<'a>(page: &'a str, heading: &str) -> &'a str {
    let mut sections = page.split("\n## ");
    sections.find(|it| it.starts_with(heading)).expect(heading)
}

/// The page without its [`SECTIONS`].
fn other_sections(page: &str) -> String {
    let is_other = |it: &&str| !SECTIONS.iter().any(|heading| it.starts_with(heading));
    page.split("\n## ").filter(is_other).collect()
}

#[derive(Default)]
struct Step {
    command: String,
    /// The output shown on the page.
    shown: Vec<String>,
    /// The patterns in `expect` comments.
    expected: Vec<String>,
}

fn steps(page: &str) -> Vec<Step> {
    let mut steps: Vec<Step> = Vec::new();
    let mut in_console = false;
    for line in page.replace("\\\n", "").lines() {
        if line.starts_with("```") {
            in_console = line == "```console";
        } else if let Some(pattern) = line.strip_prefix("<!-- expect:") {
            steps.last_mut().unwrap().expected.push(pattern.to_owned());
        } else if let Some(pattern) = line.strip_prefix("<!-- expect only:") {
            steps.last_mut().unwrap().shown = vec![pattern.to_owned()];
        } else if !in_console {
            let code = line.trim_start_matches([' ', '$']);
            let untested = code != line && code.starts_with("faultbench ");
            assert!(!untested, "move this into a console block: {line}");
        } else if let Some(command) = line.strip_prefix("$ ") {
            let command = command.to_owned();
            steps.push(Step {
                command,
                ..Step::default()
            });
        } else {
            steps.last_mut().unwrap().shown.push(line.to_owned());
        }
    }
    steps
}

/// [`steps`] refuses any other command, and that should not wait for the night.
fn the_nightly_pages_have_only_tested_commands() -> Outcome {
    let starts = [TUTORIAL, YOUR_STORE, RESULTS, LESSONS];
    let guides = [CAMPAIGNS, CI, DEBUGGING, WHOLE_API, GRPC, DURABILITY];
    let others = [APPLICATIONS, OWN_TESTS, DETERMINISTIC, HOSTS];
    for page in [&starts[..], &guides, &others].concat() {
        assert!(!steps(page).is_empty());
    }
    Ok(())
}

fn lessons(simulated: bool) -> Vec<Step> {
    let mut steps = steps(LESSONS);
    steps.retain(|step| step.command.starts_with("faultbench sim ") == simulated);
    steps
}

fn with_fixtures(page: &str) -> Outcome {
    let lab = lab(&["python3"])?;
    let fixtures = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures");
    symlink(fixtures, lab.path("fixtures")).unwrap();
    run(&lab, steps(page))
}

fn with_disks(page: &str) -> Outcome {
    needs(&Lab::new()?, "fuse-device")?;
    with_fixtures(page)
}

/// Runs the pages that start a cluster, or else the others. Each gets a directory of its own.
fn reference(with_clusters: bool) -> Outcome {
    for path in REFERENCE {
        let file = format!("{}/{path}", env!("CARGO_MANIFEST_DIR"));
        let page = fs::read_to_string(file).expect(path);
        if !page.contains("```console") || steps(&page).iter().any(starts_cluster) != with_clusters
        {
            continue;
        }
        if with_clusters {
            with_disks(&page)?;
        } else {
            with_fixtures(&page)?;
        }
    }
    Ok(())
}

fn starts_cluster(step: &Step) -> bool {
    let subcommand = step.command.split(' ').nth(1);
    matches!(subcommand, Some("run" | "gate" | "probe" | "campaign"))
}

fn with_grpcio(page: &str) -> Outcome {
    assert_eq!(
        listing(GRPC, "toml"),
        include_str!("../../fixtures/grpc/counter.toml")
    );
    let modules = Command::new("python3")
        .args(["-c", "import grpc, grpc_tools"])
        .output();
    if !modules.is_ok_and(|it| it.status.success()) {
        return skip("python3 lacks grpcio or grpcio-tools");
    }
    with_fixtures(page)
}

/// The page's first code block in this language.
fn listing<'a>(page: &'a str, language: &str) -> &'a str {
    let (_, rest) = page
        .split_once(&format!("```{language}\n"))
        .expect(language);
    rest.split_once("```").unwrap().0
}

fn maelstrom() -> Outcome {
    let lab = lab(&["python3"])?;
    fs::write(lab.path("node"), listing(MAELSTROM, "python")).unwrap();
    fs::set_permissions(lab.path("node"), fs::Permissions::from_mode(0o755)).unwrap();
    run(&lab, steps(MAELSTROM))
}

fn existing_hosts() -> Outcome {
    let site = Site::new("etcd ssh sshd", "hosts; etcd_cluster; ssh_servers")?;
    site.write("staging.toml", listing(HOSTS, "toml"));
    let probe = &steps(HOSTS)[0];
    let output = site.sh(&adapted(&probe.command));
    assert_eq!(first_missing(&probe.shown, &output), None, "{output}");
    Ok(())
}

/// Takes a minute, so only the nightly checks install what it needs.
fn web_stack() -> Outcome {
    let lab = lab(&["haproxy", "pg_basebackup", "python3", "redis-server"])?;
    let modules = Command::new("python3")
        .args(["-c", "import psycopg2, redis"])
        .output();
    if !modules.unwrap().status.success() {
        return skip("python3 lacks psycopg2 or redis");
    }
    let fixtures = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures");
    symlink(fixtures, lab.path("fixtures")).unwrap();
    run(&lab, steps(section(APPLICATIONS, WEB_STACK)))
}

fn faults_on_demand() -> Outcome {
    needs(
        &lab(&["pytest", "redis-server", "redis-sentinel"])?,
        "fuse-device",
    )?;
    let fixtures = Command::new("pytest")
        .args(["--version", "--version"])
        .output();
    if !String::from_utf8_lossy(&fixtures.unwrap().stdout).contains("faultbench") {
        return skip("faultbench's wheel is not installed beside pytest");
    }
    with_fixtures(section(OWN_TESTS, PYTEST))
}

/// Takes five minutes, so only the nightly checks install what it needs.
fn a_store_on_s3() -> Outcome {
    lab(&["minio", "python3"])?;
    let script = "import lance; assert lance.__version__ == '8.0.0'";
    if !Command::new("python3")
        .args(["-c", script])
        .output()
        .unwrap()
        .status
        .success()
    {
        return skip("python3 lacks pylance 8.0.0");
    }
    with_fixtures(section(APPLICATIONS, S3))
}

fn debugging() -> Outcome {
    let lab = crate::virtual_time::with_kernel(&["etcd", "etcdctl"])?;
    let version = Command::new("etcd").arg("--version").output().unwrap();
    if !String::from_utf8_lossy(&version.stdout).contains("Version: 3.4.23") {
        return skip("the page is about a bug of etcd 3.4.23");
    }
    run(&lab, steps(section(DEBUGGING, WHY)))
}

/// Gives every run a seed and every probe time for a busy machine, and ends a search early if it
/// already has a result.
fn adapted(command: &str) -> String {
    if command.starts_with("faultbench shrink ") {
        format!("{command} --within 30s || {command}")
    } else if command == "faultbench gate add" {
        format!("{command} --jobs 10")
    } else if command.starts_with("faultbench probe ") && !command.contains("--op-timeout") {
        format!("{command} --op-timeout 10s")
    } else if command.contains("--seed") {
        command.to_owned()
    } else {
        command.replace("faultbench run ", "faultbench run --seed 1 ")
    }
}

fn run(lab: &Lab, steps: Vec<Step>) -> Outcome {
    assert!(!steps.is_empty(), "the page has no commands");
    symlink(env!("CARGO_BIN_EXE_faultbench"), lab.path("faultbench")).unwrap();
    let mut dir = lab.path("");
    let path = format!("{}:{}", dir.display(), std::env::var("PATH").unwrap());
    let mut failures = Vec::new();
    for Step {
        command,
        shown,
        expected,
    } in steps
    {
        if let Some(subdirectory) = command.strip_prefix("cd ") {
            dir.push(subdirectory);
            continue;
        }
        let output = Command::new("sh")
            .args(["-c", &adapted(&command)])
            .current_dir(&dir)
            .env("PATH", &path)
            .output()
            .unwrap();
        let [stdout, stderr] =
            [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
        let (_, codes) = command.split_once("# exit ").unwrap_or(("", "0"));
        let missing = first_missing(&shown, &stdout).or(first_missing(&expected, &stdout));
        if !codes
            .split(" or ")
            .any(|code| Some(code.parse().unwrap()) == output.status.code())
            || missing.is_some()
        {
            let status = output.status;
            failures.push(format!(
                "$ {command}\n{status}, missing: {missing:?}\n{stdout}{stderr}"
            ));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    Ok(())
}

/// Splits text into words, numbers, ranges and `…`. Converts durations to milliseconds and drops
/// plural endings, because units and plurals vary with the measured value.
fn tokens(text: &str) -> Vec<String> {
    let mut tokens: Vec<String> = Vec::new();
    for word in text.split(|c: char| !c.is_alphanumeric() && !".…".contains(c)) {
        let previous = tokens.last().and_then(|last| last.parse::<f64>().ok());
        match (word.trim_matches('.'), previous) {
            ("" | "ms", _) => {}
            ("s", Some(seconds)) => *tokens.last_mut().unwrap() = (seconds * 1e3).to_string(),
            (word, _) => tokens.push(word.trim_end_matches('s').to_owned()),
        }
    }
    tokens
}

fn token_matches(pattern: &str, token: &str) -> bool {
    match (token.parse::<f64>(), pattern.split_once("..")) {
        (Ok(n), Some((min, max))) => (min.parse().unwrap()..=max.parse().unwrap()).contains(&n),
        (Ok(_), None) => pattern.parse::<f64>().is_ok(),
        (Err(_), _) => pattern == token,
    }
}

/// Searches `output` for the patterns in order, and returns the first pattern that is missing.
fn first_missing<'a>(patterns: &'a [String], output: &str) -> Option<&'a String> {
    let output = tokens(output);
    let mut rest = &output[..];
    for pattern in patterns {
        for piece in tokens(pattern)
            .split(|token| token == "…")
            .filter(|piece| !piece.is_empty())
        {
            let matches =
                |window: &[String]| piece.iter().zip(window).all(|(a, b)| token_matches(a, b));
            let Some(start) = rest.windows(piece.len()).position(matches) else {
                return Some(pattern);
            };
            rest = &rest[start + piece.len()..];
        }
    }
    None
}

fn matching_rejects_wrong_words_figures_and_order() -> Outcome {
    let output = "valid: 2 faults\n  kill n1, outage 1.5 s";
    for (pattern, found) in [
        ("valid: 1 fault … outage 900 ms", true),
        ("outage 1000..2000 ms", true),
        ("outage 0..1000 ms", false),
        ("kill n2", false),
        ("valid kill", false),
        ("kill … valid", false),
    ] {
        let patterns = [pattern.to_owned()];
        assert_eq!(
            first_missing(&patterns, output).is_none(),
            found,
            "{pattern}"
        );
    }
    Ok(())
}
