//! Enforces project rules that the compiler cannot check. See `ARCHITECTURE.md`.

#[cfg(target_os = "linux")]
#[path = "tidy/effects.rs"]
mod effects;
#[path = "tidy/fields.rs"]
mod fields;
#[path = "tidy/findings.rs"]
mod findings;
#[cfg(target_os = "linux")]
#[path = "tidy/help.rs"]
mod help;
#[path = "tidy/layers.rs"]
mod layers;
#[cfg(target_os = "linux")]
#[path = "tidy/manual.rs"]
mod manual;
#[path = "tidy/pages.rs"]
mod pages;
#[cfg(target_os = "linux")]
#[path = "tidy/reference.rs"]
mod reference;
#[path = "tidy/reruns.rs"]
mod reruns;
#[path = "tidy/schemas.rs"]
mod schemas;
#[path = "tidy/surface.rs"]
mod surface;

use std::fs;
use std::path::{Path, PathBuf};

const FILE_LINES_MAX: usize = 500;
const FUNCTION_LINES_MAX: usize = 70;
/// The maximum line length. Lines with a string or a URL are exempt.
const COLUMNS_MAX: usize = 100;

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// The relative path and contents of every Rust file in the workspace.
fn sources() -> Vec<(PathBuf, String)> {
    let mut found = Vec::new();
    for top in [
        "src",
        "checkers",
        "workloads",
        "fixtures",
        "tests",
        "benches",
        "fuzz",
    ] {
        collect(&root().join(top), &mut found);
    }
    found.sort();
    assert!(found.len() > 50, "found only {} files", found.len());
    found
}

fn collect(dir: &Path, found: &mut Vec<(PathBuf, String)>) {
    let Ok(entries) = fs::read_dir(dir) else {
        return;
    };
    for entry in entries {
        let path = entry.expect("a readable directory").path();
        if path.is_dir() && !path.ends_with("target") {
            collect(&path, found);
        } else if path.extension().is_some_and(|ending| ending == "rs") {
            let text = fs::read_to_string(&path).expect("source is UTF-8");
            let path = path
                .strip_prefix(root())
                .expect("below the root")
                .to_owned();
            found.push((path, text));
        }
    }
}

/// Asserts that `broken` is empty, and lists all its entries otherwise.
fn none(rule: &str, broken: Vec<String>) {
    assert!(broken.is_empty(), "{rule}:\n  {}", broken.join("\n  "));
}

/// Lines that match the predicate `wrong`, as `file:line: text`.
fn lines_where(wrong: impl Fn(&Path, &str) -> bool) -> Vec<String> {
    let mut broken = Vec::new();
    for (path, text) in sources() {
        for (n, line) in text.lines().enumerate() {
            if wrong(&path, line) {
                broken.push(format!("{}:{}: {}", path.display(), n + 1, line.trim()));
            }
        }
    }
    broken
}

fn is_test(path: &Path) -> bool {
    path.iter()
        .any(|part| part == "tests" || part == "tests.rs")
}

#[test]
fn unsafe_code_lives_in_host_only() {
    let broken = lines_where(|path, line| {
        let code = line.split("//").next().unwrap_or_default();
        let named = code.contains("unsafe ") && !code.contains("unsafe_code");
        named && !path.starts_with("src/host") && !path.starts_with("src/host.rs") && !is_test(path)
    });
    none("unsafe outside src/host", broken);
}

/// GitHub's runner starts each step in a container with its own `docker exec`, which gets the
/// variables of the job and of the step.
#[test]
fn no_workflow_redirects_the_runners_docker_client() {
    let mut broken = Vec::new();
    for entry in fs::read_dir(root().join(".github/workflows")).unwrap() {
        let path = entry.unwrap().path();
        let text = fs::read_to_string(&path).unwrap();
        let wrong = text.lines().filter(|line| {
            line.trim_start().starts_with("DOCKER_")
                || line.contains("DOCKER_") && line.contains("GITHUB_ENV")
        });
        broken.extend(wrong.map(|line| format!("{}: {line}", path.display())));
    }
    none("export this variable inside the step's script", broken);
}

#[test]
fn processors_differ_in_one_place() {
    let broken = lines_where(|path, line| {
        let is_allowed = is_test(path) || path == Path::new("src/host/processor.rs");
        line.contains("target_arch") && !is_allowed
    });
    none(
        "depends on the processor outside src/host/processor.rs",
        broken,
    );
}

#[test]
fn imports_run_one_way() {
    let forbidden = |top: &str| -> &[&str] {
        match top {
            "checkers" => &["faultbench_workloads", "faultbench_stores", "faultbench::"],
            "workloads" => &["faultbench_stores", "faultbench::"],
            "fixtures" => &[
                "faultbench_checkers",
                "faultbench_workloads",
                "faultbench::",
            ],
            _ => &[],
        }
    };
    let broken = lines_where(|path, line| {
        let top = path.iter().next().and_then(|first| first.to_str());
        let code = line.split("//").next().unwrap_or_default();
        forbidden(top.unwrap_or_default())
            .iter()
            .any(|name| code.contains(name))
    });
    none(
        "an import against the direction src → workloads → checkers",
        broken,
    );
}

#[test]
fn every_file_has_module_docs() {
    let silent = sources()
        .into_iter()
        .filter(|(_, text)| !text.starts_with("//!"));
    none(
        "files without module documentation",
        silent.map(|(path, _)| path.display().to_string()).collect(),
    );
}

#[test]
fn files_and_lines_are_short() {
    let long = sources().into_iter().filter_map(|(path, text)| {
        let lines = text.lines().count();
        (lines > FILE_LINES_MAX).then(|| format!("{}: {lines} lines", path.display()))
    });
    none("long files", long.collect());
    let wide = lines_where(|path, line| {
        let wide = line.chars().count() > COLUMNS_MAX;
        wide && !is_test(path) && !line.contains("http") && !line.contains('"')
    });
    none("wide lines", wide);
}

/// Returns the first line number and the length of each function. Relies on rustfmt, which puts the
/// closing brace in the column where the function starts.
fn function_lengths(text: &str) -> Vec<(usize, usize)> {
    let is_qualifier = |word: &str| {
        ["pub", "const", "async", "unsafe", "extern", "\"C\""].contains(&word)
            || word.starts_with("pub(")
            || word.starts_with("crate::")
    };
    let lines: Vec<&str> = text.lines().collect();
    let mut lengths = Vec::new();
    for (n, line) in lines.iter().enumerate() {
        if line.split_whitespace().find(|word| !is_qualifier(word)) != Some("fn") {
            continue;
        }
        let indent = &line[..line.len() - line.trim_start().len()];
        // A trait method without a body ends with a semicolon.
        let is_last = |line: &&str| {
            line.strip_prefix(indent)
                .is_some_and(|rest| !rest.starts_with(' ') && rest.ends_with(['}', ';']))
        };
        lengths.extend(
            lines[n..]
                .iter()
                .position(is_last)
                .map(|last| (n + 1, last + 1)),
        );
    }
    lengths
}

#[test]
fn functions_are_measured_with_any_qualifier() {
    for qualifier in [
        "",
        "pub(super) ",
        "pub(in crate::a) const ",
        "pub(crate) async ",
        "unsafe extern \"C\" ",
    ] {
        let text = format!("{qualifier}fn a() {{\n    b();\n}}\n// fn c() {{\nfn d();\n");
        assert_eq!(function_lengths(&text), [(1, 3), (5, 1)], "{text}");
    }
}

/// Tests are exempt, because they may hold long tables.
#[test]
fn functions_are_short() {
    let mut long = Vec::new();
    for (path, text) in sources().into_iter().filter(|(path, _)| !is_test(path)) {
        for (line, length) in function_lengths(&text) {
            if length > FUNCTION_LINES_MAX {
                long.push(format!("{}:{line}: {length} lines", path.display()));
            }
        }
    }
    none("long functions", long);
}

#[test]
fn nothing_is_postponed_or_silenced() {
    // The strings are split so that this file does not break its own rule.
    let marks = [
        concat!("to", "do!("),
        concat!("unimpl", "emented!("),
        concat!("db", "g!("),
        concat!("TO", "DO"),
        concat!("FIX", "ME"),
        concat!("#[ig", "nore"),
        concat!("#[al", "low("),
        concat!("#![al", "low("),
    ];
    let second_tier = concat!("#[ig", "nore = \"slow: run with `-- --ignored`\"]");
    let is_marked = |line: &str| marks.iter().any(|mark| line.contains(mark));
    let broken = lines_where(|_, line| is_marked(line) && line.trim() != second_tier);
    none("postponed or silenced", broken);
}

#[test]
fn printing_cannot_panic_on_a_closed_pipe() {
    let panics = concat!("print", "ln!(");
    let is_ours = |path: &Path| path.starts_with("src") && !path.ends_with("terminal.rs");
    let broken = lines_where(|path, line| is_ours(path) && line.contains(panics));
    none(
        "use the macros in src/text/terminal.rs instead of println! and eprintln!",
        broken,
    );
}

#[test]
fn module_names_are_specific() {
    let vague = [
        "mod.rs",
        "utils.rs",
        "util.rs",
        "common.rs",
        "helpers.rs",
        "manager.rs",
        "misc.rs",
    ];
    let broken = sources().into_iter().filter_map(|(path, _)| {
        let name = path.file_name()?.to_str()?.to_owned();
        vague
            .contains(&name.as_str())
            .then(|| path.display().to_string())
    });
    none("vague or old-style module files", broken.collect());
}

/// The compiler silently ignores a file that no `mod` declares.
#[test]
fn no_source_file_is_dead() {
    let all = sources();
    let text_of = |wanted: &Path| {
        all.iter()
            .find(|(path, _)| path == wanted)
            .map(|(_, text)| text)
    };
    let mut dead = Vec::new();
    for (path, _) in &all {
        let dir = path.parent().expect("a file has a directory");
        let stem = path
            .file_stem()
            .and_then(|stem| stem.to_str())
            .expect("an ASCII name");
        let is_root = ["lib", "main", "build"].contains(&stem)
            || ["tests", "benches", "examples", "fuzz_targets", "bin"]
                .iter()
                .any(|top| dir.ends_with(top));
        let parents = [
            dir.with_extension("rs"),
            dir.join("lib.rs"),
            dir.join("main.rs"),
        ];
        let declared = parents
            .iter()
            .filter_map(|parent| text_of(parent))
            .any(|text| {
                text.lines().any(|line| {
                    let line = line
                        .trim_start_matches("pub(crate) ")
                        .trim_start_matches("pub(super) ")
                        .trim_start_matches("pub ");
                    line.trim() == format!("mod {stem};")
                })
            });
        if !is_root && !declared {
            dead.push(path.display().to_string());
        }
    }
    none("files no module declares", dead);
}

#[test]
fn ci_runs_the_readme_commands() {
    let readme = fs::read_to_string(root().join("README.md")).expect("README.md");
    let ci = fs::read_to_string(root().join(".ci/run")).expect(".ci/run");
    for command in [
        " run --workload bank --nemesis partition",
        "cargo test --workspace",
    ] {
        assert!(readme.contains(command), "README.md lacks `{command}`");
        assert!(ci.contains(command), ".ci/run lacks `{command}`");
    }
}
