//! Generates the manual's pages on commands and on environment variables. To update them, run
//! `DOCS=overwrite cargo test --workspace --test tidy`.

use std::collections::{BTreeMap, BTreeSet};

use clap::{Arg, Command};
use faultbench::verdict::Exit;

use super::manual::{code, read, table, update};
use super::{is_test, none, sources};

/// The variables that faultbench reads, apart from those that stand in for an option.
#[rustfmt::skip]
const READ: &[(&str, &str)] = &[
    ("FAULTBENCH_KERNEL", "The kernel for virtual time. By default, faultbench looks beside its own program, and then in its cache."),
    ("FAULTBENCH_BIN", "The program that `faultbench::Run` starts [from `cargo test`](extending.md#from-cargo-test), if it is not on `PATH`."),
    ("FAULTBENCH_SECRET_NAME", "The value of the [secret](runs.md#secrets) `{secret:name}`. Write the name in capitals, with `_` for `-`."),
    ("COMPOSE_PROFILES", "The profiles to enable in a compose file, unless the target file names some."),
    ("COMPOSE_PROJECT_NAME", "The name of a compose project, as in Docker Compose."),
    ("NO_COLOR", "Turns colours off."),
    ("PATH", "Where the target's programs are looked up, unless `--binary` names them."),
    ("RUST_LOG", "What faultbench itself logs, such as `warn,faultbench=debug`."),
    ("TERM", "The type of terminal, which is passed on to a shell on a node."),
    ("TMPDIR", "The directory for temporary files."),
    ("XDG_CACHE_HOME", "Holds the cache `faultbench/`, with images, client programs and the kernel."),
    ("HOME", "Without `XDG_CACHE_HOME`, the cache is in `$HOME/.cache`."),
    ("KUBERNETES_SERVICE_HOST", "If it is set, the remedy for a refused feature is one for a pod."),
];

const TESTS: &str = "test programs, and test commands outside containers";
const TESTS_AND_EXEC: &str = "the same, and `exec`";
const ALL: &str = "nodes, client programs and tests, except with an embedded store";

/// The variables that faultbench sets, who gets them, and their values.
#[rustfmt::skip]
const SET: &[(&str, &str, &str)] = &[
    ("FAULTBENCH_ADDRESSES", TESTS, "every node, as in `n1=10.77.0.1 n2=10.77.0.2`"),
    ("FAULTBENCH_RUN_DIR", TESTS, "the run's directory, by which `faultbench fault` and `faultbench exec` find the cluster"),
    ("FAULTBENCH_BINARY", TESTS, "the path of faultbench, which is also on `PATH`"),
    ("FAULTBENCH_NODE FAULTBENCH_IP FAULTBENCH_PORT FAULTBENCH_PEERS", TESTS_AND_EXEC, "the [placeholders](target-files.md#placeholders) of these names, for one node"),
    ("FAULTBENCH_DATA FAULTBENCH_PID", "`exec`", "the node's data directory, and the ID of its first process"),
    ("FAULTBENCH_SEED", "test programs and test commands", "a seed for this execution of the command"),
    ("FAULTBENCH_FAULT", "[hooks](target-files.md#hooks)", "the family of the fault"),
    ("FAULTBENCH_STRUCK", "hooks, `replace` and `remove`", "the affected nodes, as in `n1 n3`"),
    ("ANTITHESIS_OUTPUT_DIR ANTITHESIS_SDK_LOCAL_OUTPUT", ALL, "where to write [assertions](assertions.md#outputs-and-randomness)"),
    ("ANTITHESIS_STOP_FAULTS", ALL, "a program that asks for a [quiet period](assertions.md#quiet-periods)"),
    ("AWS_ENDPOINT_URL", "every command of a target with a `bucket`", "the address of the [S3 server](roles.md#an-s3-server)"),
    ("FAULTBENCH_SDK_OUTPUT FAULTBENCH_SDK_RANDOM", ALL, "internal: the settings of the SDKs' library"),
    ("FAULTBENCH_RUN FAULTBENCH_NODE_PROCESS", "the processes of a run", "internal: these identify the processes on a machine without namespaces"),
];

/// The first groups of the shared options.
const HEADINGS: [&str; 6] = [
    "System under test",
    "Workload",
    "Faults",
    "Verdict",
    "Runs",
    "Output",
];

fn update_rest(page: &str, generated: &str) {
    let marker = "<!-- tests/tidy/reference.rs generates the rest -->\n";
    let text = read(page);
    let (written, _) = text.split_once(marker).expect(marker);
    update(page, &[written, marker, "\n", generated].concat());
}

/// The visible commands below `parent`, each with its full name, such as `gate add`.
fn below(parent: &Command, prefix: &str) -> Vec<(String, Command)> {
    let mut found = Vec::new();
    for command in parent.get_subcommands() {
        if !command.is_hide_set() && command.get_name() != "help" {
            let name = format!("{prefix}{}", command.get_name());
            found.push((name.clone(), command.clone()));
            found.extend(below(command, &format!("{name} ")));
        }
    }
    found
}

pub fn commands() -> Vec<(String, Command)> {
    let mut program = faultbench::cli::command();
    program.build();
    below(&program, "")
}

/// Escapes the characters that Markdown would interpret, outside the text's code spans.
fn markdown(text: Option<impl ToString>) -> String {
    let text = text.map(|it| it.to_string()).unwrap_or_default();
    let parts = text.split('`').enumerate().map(|(n, part)| match n % 2 {
        0 => ["\\", "<", "*", "~"]
            .iter()
            .fold(part.to_owned(), |part, sign| {
                part.replace(sign, &format!("\\{sign}"))
            }),
        _ => part.to_owned(),
    });
    Vec::from_iter(parts).join("`")
}

fn link(command: &str) -> String {
    format!("[`{command}`](#{})", command.replace(' ', "-"))
}

/// `None` unless the help lists them.
fn values(arg: &Arg) -> Option<String> {
    let mut values = arg.get_possible_values();
    values.retain(|it| !it.is_hide_set());
    if !arg.get_action().takes_values() || values.is_empty() || arg.is_hide_possible_values_set() {
        return None;
    }
    let values = values.iter().map(|it| match it.get_help() {
        None => code([it.get_name()]),
        help => format!("`{}` ({})", it.get_name(), markdown(help)),
    });
    Some(Vec::from_iter(values).join(", "))
}

/// `shared` is the shared option of the same name, whose values are not listed again.
fn row(arg: &Arg, shared: Option<&Arg>) -> String {
    let short = arg.get_long().and(arg.get_short());
    let names = short.map(|it| format!("-{it}")).into_iter();
    let help = markdown(arg.get_long_help().or(arg.get_help()));
    let mut text = format!("{}.", help.trim_end().trim_end_matches('.'));
    match values(arg) {
        own @ Some(_) if own == shared.and_then(values) => text += " Values: as shared.",
        Some(values) => text += &format!(" Values: {values}."),
        None => {}
    }
    let defaults = arg.get_default_values();
    if arg.get_action().takes_values() && !defaults.is_empty() && !arg.is_hide_default_value_set() {
        let defaults = code(defaults.iter().map(|it| it.to_string_lossy()));
        text += &format!(" Default: {defaults}.");
    }
    let text = Vec::from_iter(text.split_whitespace()).join(" ");
    let cells = [code(names.chain([arg.to_string()])), text];
    cells.map(|cell| cell.replace('|', "\\|")).join(" | ")
}

fn listed(command: &Command) -> impl Iterator<Item = &Arg> {
    let args = command.get_arguments();
    args.filter(|arg| !arg.is_hide_set() && arg.get_long() != Some("help"))
}

fn name_of(arg: &Arg) -> String {
    let flag = arg.get_long().map(|long| format!("--{long}"));
    flag.unwrap_or_else(|| arg.to_string())
}

/// For each name, the first form of an argument that several commands have.
fn shared(commands: &[(String, Command)]) -> Vec<&Arg> {
    let all = Vec::from_iter(commands.iter().flat_map(|(_, command)| listed(command)));
    let rows = Vec::from_iter(all.iter().map(|arg| row(arg, None)));
    let mut names = BTreeSet::new();
    let is_shared = |arg: &&Arg| {
        let own = row(arg, None);
        rows.iter().filter(|other| **other == own).count() > 1 && names.insert(name_of(arg))
    };
    all.into_iter().filter(is_shared).collect()
}

fn shared_section(shared: &[&Arg]) -> String {
    let mut groups = BTreeMap::<&str, Vec<String>>::new();
    for arg in shared {
        let heading = arg.get_help_heading().unwrap_or("Others");
        groups.entry(heading).or_default().push(row(arg, None));
    }
    let mut groups = Vec::from_iter(groups);
    let position = |heading| HEADINGS.iter().position(|known| *known == heading);
    groups.sort_by_key(|(heading, _)| position(*heading).unwrap_or(HEADINGS.len()));
    let tables = groups
        .into_iter()
        .map(|(heading, rows)| format!("\n### {heading}\n\n{}", table("argument | meaning", rows)));
    format!("\n## Shared options\n{}", String::from_iter(tables))
}

/// What the command's long help says about its exit codes, unless they are the usual ones.
fn exit_codes(command: &Command) -> Vec<String> {
    let after = command.get_after_long_help().or(command.get_after_help());
    let texts = [command.get_long_about(), after].into_iter().flatten();
    let text = Vec::from_iter(texts.map(ToString::to_string)).join("\n\n");
    let text = text.replace(&Exit::help(), "");
    let tells = |part: &&str| {
        ["xit code", "Exits with"]
            .iter()
            .any(|words| part.contains(words))
    };
    let paragraph = |part: &str| {
        let is_list = part.starts_with("Exit codes:\n");
        let lines = Vec::from_iter(
            part.lines()
                .map(|line| Vec::from_iter(line.split_whitespace()).join(" ")),
        );
        markdown(Some(
            lines
                .join(if is_list { "\n- " } else { " " })
                .replacen(":\n", ":\n\n", 1),
        ))
    };
    text.split("\n\n").filter(tells).map(paragraph).collect()
}

fn section(name: &str, command: &Command, shared: &[&Arg]) -> String {
    let usage = command.clone().render_usage().to_string();
    let usage = usage.trim_start_matches("Usage:").lines().map(str::trim);
    let about = markdown(command.get_about());
    let mut text = format!("\n## {name}\n\n{about}: {}.\n", code(usage));
    let (mut rows, mut common) = (Vec::new(), Vec::new());
    for arg in listed(command) {
        let namesake = shared
            .iter()
            .copied()
            .find(|other| name_of(other) == name_of(arg));
        if namesake.is_some_and(|other| row(other, None) == row(arg, None)) {
            common.push(name_of(arg));
        } else {
            rows.push(row(arg, namesake));
        }
    }
    if !rows.is_empty() {
        text += &format!("\n{}", table("argument | meaning", rows));
    }
    if !common.is_empty() {
        text += &format!("\n[Shared](#shared-options): {}.\n", code(common));
    }
    text.extend(exit_codes(command).iter().map(|part| format!("\n{part}\n")));
    text
}

#[test]
fn the_page_on_commands_is_up_to_date() {
    let commands = commands();
    let shared = shared(&commands);
    let top = commands.iter().filter(|(name, _)| !name.contains(' '));
    let mut text = Vec::from_iter(top.map(|(name, _)| link(name))).join(", ") + "\n";
    text += &shared_section(&shared);
    for (name, command) in &commands {
        text += &section(name, command, &shared);
    }
    update_rest("reference/commands.md", &text);
}

fn variables() -> String {
    let commands = commands();
    let args = commands.iter().flat_map(|(_, it)| it.get_arguments());
    let options = BTreeSet::from_iter(args.filter_map(|arg| {
        let (name, long) = (arg.get_env()?.to_string_lossy(), arg.get_long()?);
        Some(format!("`{name}` | The default for `--{long}`."))
    }));
    let read = READ
        .iter()
        .map(|(name, about)| format!("`{name}` | {about}"));
    let set = SET
        .iter()
        .map(|(names, users, value)| format!("{} | {users} | {value}", code(names.split(' '))));
    format!(
        "## Variables that faultbench reads\n\n{}\n## Variables that faultbench sets\n\n{}",
        table("variable | meaning", options.into_iter().chain(read)),
        table("variable | set for | value", set)
    )
}

#[test]
fn the_page_on_variables_is_up_to_date() {
    update_rest("reference/environment.md", &variables());
}

#[test]
fn every_variable_in_the_code_is_documented() {
    let page = variables();
    let mut missing = Vec::new();
    for (path, text) in sources() {
        if !path.starts_with("src") || is_test(&path) {
            continue;
        }
        for pair in Vec::from_iter(text.split('"')).windows(2) {
            let (before, name) = (pair[0], pair[1]);
            let is_name = name.chars().all(|c| c.is_ascii_uppercase() || c == '_');
            let is_ours = name.starts_with("FAULTBENCH_") || name.starts_with("ANTITHESIS_");
            let is_read = before.ends_with("var(") || before.ends_with("var_os(");
            let is_variable = is_name && (is_ours || is_read) && !before.ends_with("env!(");
            if is_variable && !page.contains(&code([name])) {
                missing.push(format!("{name} in {}", path.display()));
            }
        }
    }
    none("add these to a table in tests/tidy/reference.rs", missing);
}
