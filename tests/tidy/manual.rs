//! Keeps the manual in sync with the code.
//!
//! A table below `<!-- generated: NAME -->` comes from the code. To update these tables, run
//! `DOCS=overwrite cargo test --test tidy`. A table below `<!-- checked: NAME -->` is edited
//! directly, and must have exactly one row for each name in the code.

use std::fs;

use faultbench::analysis::room::MEMORY_PERCENT_MAX;
use faultbench::backend::{BACKENDS, Parallelism};
use faultbench::faults::FAMILIES;
use faultbench::gate::file::Case;
use faultbench::gate::seeds::RUNS_MAX;
use faultbench::gate::selftest;
use faultbench::host::fabric::{Backend, CAPTURE_BYTES_MAX};
use faultbench::plan;
use faultbench::serve::REQUEST_WITHIN;
use faultbench::targets::description::FILE_BYTES_MAX;
use faultbench::targets::template::PLACEHOLDERS;
use faultbench::targets::{self, TARGETS, TargetKind};
use faultbench::verdict::Exit;
use faultbench_checkers::consistency;
use faultbench_checkers::formats::{self, FORMATS};
use faultbench_checkers::registry::{MODELS, ModelKind};
use faultbench_stores::protocol;
use faultbench_workloads::WORKLOADS;

use super::{effects, none, root};

pub fn read(page: &str) -> String {
    fs::read_to_string(root().join("docs").join(page)).expect(page)
}

/// Asserts that `page` has this text, or with `DOCS=overwrite` writes it.
pub fn update(page: &str, text: &str) {
    if read(page) == text {
        return;
    }
    assert!(
        std::env::var("DOCS").is_ok_and(|mode| mode == "overwrite"),
        "docs/{page} is out of date; run `DOCS=overwrite cargo test --workspace --test tidy`"
    );
    // Other tests read the page concurrently, so replace it atomically.
    let path = root().join("docs").join(page);
    fs::write(path.with_extension("new"), text).expect(page);
    fs::rename(path.with_extension("new"), path).expect(page);
}

/// Formats names as comma-separated code spans.
pub fn code(names: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    let span = |name| format!("`{}`", AsRef::<str>::as_ref(&name));
    names.into_iter().map(span).collect::<Vec<_>>().join(", ")
}

pub fn table(header: &str, rows: impl IntoIterator<Item = String>) -> String {
    let rule = "|---".repeat(header.split('|').count());
    let head = format!("| {header} |\n{rule}|\n");
    rows.into_iter()
        .fold(head, |text, row| text + "| " + &row + " |\n")
}

/// Turns `(name, other cells)` pairs into rows. Names with equal cells share a row.
fn merged(pairs: Vec<(&str, String)>) -> Vec<String> {
    let mut rows: Vec<(Vec<&str>, String)> = Vec::new();
    for (name, cells) in pairs {
        match rows.iter_mut().find(|(_, other)| *other == cells) {
            Some((names, _)) => names.push(name),
            None => rows.push((vec![name], cells)),
        }
    }
    let row = |(names, cells)| format!("{} | {cells}", code(names));
    rows.into_iter().map(row).collect()
}

fn with_commas(number: u64) -> String {
    match number {
        0..1000 => number.to_string(),
        _ => format!("{},{:03}", with_commas(number / 1000), number % 1000),
    }
}

fn exit_codes() -> String {
    let rows = Exit::TABLE.map(|(exit, meaning)| format!("{} | {meaning}", exit.code()));
    table("code | meaning", rows)
}

fn placeholders() -> String {
    let rows = PLACEHOLDERS
        .iter()
        .map(|(name, about)| format!("`{{{name}}}` | {about}"));
    table("placeholder | value", rows)
}

fn fabrics() -> String {
    let mut rows = Vec::new();
    for family in FAMILIES {
        let lacks = [Backend::Tun, Backend::Kernel, Backend::Loopback]
            .map(|backend| backend.lacks().conditions.contains(&family.name));
        if lacks.contains(&true) {
            let marks = lacks.map(|lacks| if lacks { "–" } else { "✓" });
            rows.push((family.name, marks.join(" | ")));
        }
    }
    let mut rows = merged(rows);
    rows.push("other network faults | ✓ | ✓ | ✓".to_owned());
    table("fault | `user` | `kernel` | `loopback`", rows)
}

fn backends() -> String {
    let backends = || BACKENDS.iter().rev();
    let marks = |has: &dyn Fn(&dyn faultbench::backend::Backend) -> bool| {
        let marks = backends().map(|backend| if has(*backend) { "✓" } else { "–" });
        marks.collect::<Vec<_>>().join(" | ")
    };
    let is_parallel = marks(&|backend| backend.parallelism() != Parallelism::Never);
    let mut rows = vec![
        format!("`replay`, `run --plan`, `gate` | {}", marks(&|_| true)),
        format!("`shrink`, `--shrink`, `--jobs` | {is_parallel}"),
        format!("`--twice` | {}", marks(&|backend| backend.repeats())),
        format!("`--pcap` | {}", marks(&|backend| backend.has_packets())),
        format!(
            "`--keep-running` | {}",
            marks(&|it| it.why_not_kept().is_none())
        ),
    ];
    let supports = |name| (name, marks(&|backend| backend.refusal(name).is_none()));
    let faults = merged(
        FAMILIES
            .iter()
            .map(|family| supports(family.name))
            .collect(),
    );
    rows.extend(faults.into_iter().map(|row| format!("faults: {row}")));
    let names: Vec<&str> = backends().map(|backend| backend.name()).collect();
    table(&format!("command or fault | {}", names.join(" | ")), rows)
}

fn built_in_targets() -> String {
    let row = |kind: &TargetKind| {
        let target = targets::describe(kind.name).unwrap();
        let mut packages: Vec<&str> = target.programs().filter_map(|(_, name)| name).collect();
        packages.sort_unstable();
        packages.dedup();
        assert_eq!(
            packages.is_empty() && target.install.is_none(),
            target.tried.is_empty(),
            "{} needs `tried`",
            kind.name
        );
        let cells = [
            code([kind.name]),
            target.nodes.default.to_string(),
            code(&target.workloads),
            code(target.install_command(packages)),
        ];
        cells.join(" | ")
    };
    let header = "target | nodes | workloads | installation";
    table(header, TARGETS.iter().map(row))
}

/// Describes which transactional models, or which single-object models, a checker supports.
fn supported(checker: &ModelKind, transactional: bool) -> String {
    let (yes, no): (Vec<_>, Vec<_>) = consistency::MODELS
        .iter()
        .filter(|row| row.model.is_transactional() == transactional)
        .partition(|row| checker.judges(row.model));
    match (yes.len(), no.len()) {
        (0, _) => "none".to_owned(),
        (_, 0) => "all".to_owned(),
        (yes, few) if few < yes => format!("all except {}", code(no.iter().map(|row| row.name))),
        _ => code(yes.iter().map(|row| row.name)),
    }
}

fn claims() -> String {
    let rows = MODELS
        .iter()
        .map(|kind| {
            (
                kind.name,
                [true, false]
                    .map(|group| supported(kind, group))
                    .join(" | "),
            )
        })
        .filter(|(_, cells)| cells != "none | none");
    let header = "checker | transactional models | single-object models";
    table(header, merged(rows.collect()))
}

fn bugs() -> String {
    let row = |case: &Case| {
        assert!(!case.about.is_empty(), "{} needs `about`", case.name);
        let cells = [
            code(&case.spec.target),
            code(&case.spec.bug),
            code(&case.expectation.anomalies),
        ];
        cells.join(" | ")
    };
    let mut cases = selftest::bugs();
    cases.sort_by_key(|case| {
        TARGETS
            .iter()
            .position(|kind| case.spec.target() == kind.name)
    });
    let header = "target | bug | anomalies";
    table(header, cases.iter().map(row))
}

fn assertion_limits() -> String {
    use faultbench::runner::sdk;
    let file = faultbench::host::sdk::FILE_BYTES_MAX as usize;
    let limits = [
        ("length of a line", sdk::LINE_BYTES_MAX >> 20, "MiB"),
        ("different assertions", sdk::ASSERTIONS_MAX, "in a run"),
        ("other events that are kept", sdk::EVENTS_MAX, "in a run"),
        (
            "details that are kept",
            sdk::DETAILS_CHARS_MAX,
            "characters",
        ),
        ("size of an output, without FUSE", file >> 20, "MiB"),
        (
            "test commands",
            faultbench::targets::description::suites::COMMANDS_MAX,
            "in a template",
        ),
    ];
    let row = |(name, most, unit)| format!("| {name} | {most} {unit} |\n");
    format!(
        "| limit | maximum |\n|---|---|\n{}",
        limits.map(row).concat()
    )
}

fn run_limits() -> String {
    let frame = protocol::frame::FRAME_BYTES_MAX as u64;
    let operation = protocol::OP_BYTES_MAX as u64;
    let request = REQUEST_WITHIN.as_secs();
    let limits = [
        ("`--nodes`", plan::NODES_MAX, "nodes"),
        ("`--concurrency`", plan::CONCURRENCY_MAX, "clients"),
        ("`--rate`", plan::RATE_PER_S_MAX, "operations per second"),
        ("size of a plan", plan::OPS_MAX, "operations"),
        ("any duration in a plan", plan::TIME_MS_MAX / 1000, "s"),
        ("size of a finite gate", RUNS_MAX, "runs"),
        ("size of a target file", FILE_BYTES_MAX >> 20, "MiB"),
        ("size of a `--pcap` file", CAPTURE_BYTES_MAX >> 20, "MiB"),
        (
            "memory of a run in virtual time",
            faultbench::host::uml::MEMORY_GIB,
            "GiB",
        ),
        (
            "real time in which virtual time stands still",
            faultbench::execute::virtual_time::STALL_MAX.as_secs(),
            "s",
        ),
        (
            "output of a check or a custom fault's command",
            faultbench::shell::OUTPUT_BYTES_MAX >> 20,
            "MiB",
        ),
        (
            "size of a client program's response or an HTTP response",
            faultbench::targets::ANSWER_BYTES_MAX as u64 >> 20,
            "MiB",
        ),
        (
            "size of a node's or client's log",
            faultbench::backend::log_limit::LOG_BYTES_MAX >> 20,
            "MiB",
        ),
        (
            "size of a model program's response",
            faultbench::analysis::model_program::ANSWER_BYTES_MAX >> 20,
            "MiB",
        ),
        (
            "time for a model program's response",
            faultbench::analysis::model_program::ANSWER_WITHIN.as_secs(),
            "s",
        ),
        (
            "one entry of `setup` or `final-reads`",
            faultbench_workloads::custom::KEYS_MAX as u64,
            "keys",
        ),
        ("frame sent to an embedded store", frame >> 20, "MiB"),
        ("operation of an embedded store", operation >> 20, "MiB"),
        ("time to send request headers to `serve`", request, "s"),
    ];
    let rows = limits.map(|(name, max, unit)| format!("{name} | {} {unit}", with_commas(max)));
    table("limit | maximum", rows)
}

fn log_limits() -> String {
    use faultbench::report::html::logs::{PANE_BYTES_MAX, PANE_READ_BYTES_MAX};
    use faultbench::verdict::logs::{baseline, line, unusual};
    let (passing, searched) = (baseline::PASSING_RUNS_MAX, baseline::SEARCHED_RUNS_MAX);
    let rows = [
        format!(
            "part of a line that is shown and searched | {} KiB",
            line::LINE_BYTES_MAX >> 10
        ),
        format!(
            "findings that get unusual lines | the first {}",
            unusual::FAILURES_MAX
        ),
        format!(
            "logs read for a finding | the last {} MiB of its window",
            unusual::WINDOW_BYTES_MAX >> 20
        ),
        format!(
            "logs read for the baseline, and for passing runs | the first {} MiB each",
            baseline::BASELINE_BYTES_MAX >> 20
        ),
        format!("passing runs | {passing} among the target's {searched} newest runs"),
        format!(
            "lines in the page | {} MiB, chosen from {} MiB",
            PANE_BYTES_MAX >> 20,
            PANE_READ_BYTES_MAX >> 20
        ),
    ];
    table("limit | maximum", rows)
}

fn leading_table(text: &str) -> impl Iterator<Item = &str> {
    text.split_inclusive('\n')
        .take_while(|line| line.starts_with('|'))
}

#[test]
fn generated_tables_are_up_to_date() {
    for (page, name, table) in [
        ("reference/embedded-stores.md", "bugs", bugs()),
        (
            "reference/built-in-targets.md",
            "targets",
            built_in_targets(),
        ),
        ("reference/consistency-models.md", "claims", claims()),
        (
            "reference/faults.md",
            "effects",
            table(effects::HEADER, merged(effects::rows())),
        ),
        ("reference/platforms.md", "backends", backends()),
        ("reference/platforms.md", "fabrics", fabrics()),
        ("reference/size-limits.md", "run-limits", run_limits()),
        ("reference/size-limits.md", "log-limits", log_limits()),
        (
            "reference/size-limits.md",
            "assertion-limits",
            assertion_limits(),
        ),
        ("reference/target-files.md", "placeholders", placeholders()),
        ("reference/verdicts.md", "exit-codes", exit_codes()),
    ] {
        let (text, marker) = (read(page), format!("<!-- generated: {name} -->\n"));
        let (before, rest) = text.split_once(&marker).expect(&marker);
        let old: String = leading_table(rest).collect();
        update(
            page,
            &[before, &marker, &table, &rest[old.len()..]].concat(),
        );
    }
}

/// Asserts that the checked tables on `page` have exactly one row for each name.
fn assert_rows(page: &str, table: &str, names: impl IntoIterator<Item = impl AsRef<str>>) {
    let text = read(page);
    let mut rows: Vec<&str> = text
        .split(&format!("<!-- checked: {table} -->\n"))
        .skip(1)
        .flat_map(|rest| leading_table(rest).skip(2))
        .collect();
    let mut wrong = Vec::new();
    for name in names {
        let start = format!("| {} |", code([name]));
        match rows.iter().position(|row| row.starts_with(&start)) {
            Some(found) => _ = rows.remove(found),
            None => wrong.push(format!("missing row: {start}")),
        }
    }
    wrong.extend(rows.iter().map(|row| format!("extra row: {}", row.trim())));
    none(page, wrong);
}

#[test]
fn checked_tables_have_one_row_per_name() {
    assert_rows(
        "reference/workloads.md",
        "workloads",
        WORKLOADS.iter().map(|w| w.name),
    );
    assert_rows(
        "reference/checkers.md",
        "checkers",
        MODELS.iter().map(|m| m.name),
    );
    assert_rows(
        "reference/history-formats.md",
        "formats",
        FORMATS.iter().map(|f| f.name),
    );
    let mut nemeses = Vec::new();
    for family in FAMILIES {
        nemeses.push(family.name.to_owned());
        let modes = family.modes.iter().filter(|mode| !mode.name.is_empty());
        nemeses.extend(modes.map(|mode| format!("{}:{}", family.name, mode.name)));
    }
    assert_rows("reference/faults.md", "nemeses", nemeses);
}

#[test]
fn history_limits_match_the_code() {
    let text = read("reference/size-limits.md");
    let (free, ratio) = (formats::UNPACKED_FREE_BYTES, formats::UNPACKED_RATIO_MAX);
    let mut rows = vec![
        format!("lists and maps | {} levels", formats::DEPTH_MAX),
        format!("event or line | {} MiB", formats::OP_BYTES_MAX >> 20),
        format!("event | {} |", with_commas(formats::OP_VALUES_MAX as u64)),
        format!("memory | {MEMORY_PERCENT_MAX}%"),
        format!("size | {} MiB or {ratio} times", free >> 20),
    ];
    rows.retain(|row| !text.contains(row));
    none("missing in docs/reference/size-limits.md", rows);
}

#[test]
fn every_client_operation_is_documented() {
    let text = read("reference/clients.md");
    let rows: Vec<Vec<&str>> = text.lines().map(|line| line.split('|').collect()).collect();
    let mut missing = Vec::new();
    for kind in WORKLOADS {
        let workload = (kind.build)();
        // Custom clients cannot switch nodes.
        if workload.moves_sessions() {
            continue;
        }
        for call in [
            workload.setup(),
            workload.examples(),
            workload.final_reads(1),
        ]
        .concat()
        {
            let (name, f) = (code([kind.name]), code([call.f()]));
            if !rows
                .iter()
                .any(|row| row.len() > 2 && row[1].contains(&name) && row[2].contains(&f))
            {
                missing.push(format!("{f} of {name}"));
            }
        }
    }
    none("missing in docs/reference/clients.md", missing);
}
