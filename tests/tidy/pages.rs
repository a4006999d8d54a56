//! Checks the manual as plain files. `ci/site.sh` checks the site that is built from them.

use std::fs;
use std::path::Path;

use super::{lines_where, none, root};

fn read(path: &str) -> String {
    fs::read_to_string(root().join(path)).expect(path)
}

/// The pages below `dir`, relative to the root of the repository.
pub fn pages(dir: &str) -> Vec<String> {
    let mut found = Vec::new();
    for entry in fs::read_dir(root().join(dir)).expect(dir) {
        let path = format!("{dir}/{}", entry.unwrap().file_name().to_string_lossy());
        if root().join(&path).is_dir() {
            found.extend(pages(&path));
        } else if path.ends_with(".md") {
            found.push(path);
        }
    }
    found
}

/// The anchor that GitHub gives a heading.
fn anchor(heading: &str) -> String {
    let mut anchor = heading.trim_start_matches(['#', ' ']).to_lowercase();
    anchor.retain(|c| c.is_alphanumeric() || " -_".contains(c));
    anchor.replace(' ', "-")
}

fn resolves(page: &Path, link: &str) -> bool {
    let (file, section) = link.split_once('#').unwrap_or((link, ""));
    let path = match file {
        "" => page.to_owned(),
        file => page.with_file_name(file),
    };
    let text = fs::read_to_string(&path).unwrap_or_default();
    let mut headings = text.lines().filter(|line| line.starts_with('#'));
    path.exists() && (section.is_empty() || headings.any(|line| anchor(line) == section))
}

#[test]
fn links_resolve() {
    let others = [
        "README.md",
        "CHANGELOG.md",
        "CONTRIBUTING.md",
        "ARCHITECTURE.md",
        "kernel/README.md",
        "fixtures/stores/README.md",
    ];
    let mut broken = Vec::new();
    for page in pages("docs").iter().map(String::as_str).chain(others) {
        for rest in read(page).split("](").skip(1) {
            let link = rest.split(')').next().unwrap_or_default();
            if !link.contains("://") && !resolves(&root().join(page), link) {
                broken.push(format!("{page}: {link}"));
            }
        }
    }
    none("broken links", broken);
}

#[test]
fn the_pages_that_the_code_names_exist() {
    let broken = lines_where(|_, line| {
        let words = line.split(|c: char| !c.is_alphanumeric() && !"/-.".contains(c));
        words.map(|word| word.trim_matches('.')).any(|word| {
            let is_page = word.starts_with("docs/") && word.ends_with(".md");
            // A page outside any folder may be another project's.
            is_page && word.split('/').count() == 3 && !root().join(word).exists()
        })
    });
    none("no such page", broken);
}

#[test]
fn the_contents_list_every_page() {
    let contents = read("docs/SUMMARY.md").replace("](", "](docs/");
    let mut missing = pages("docs");
    missing.retain(|page| page != "docs/SUMMARY.md" && !contents.contains(&format!("({page})")));
    none("missing in docs/SUMMARY.md", missing);
}

#[test]
fn every_page_with_examples_is_tested() {
    let tests = read("tests/run/manual.rs");
    let mut untested = pages("docs");
    untested.retain(|page| read(page).contains("```console") && !tests.contains(page));
    none("missing in tests/run/manual.rs", untested);
}

#[test]
fn listings_match_their_files() {
    for (page, file) in [
        ("README.md", "kv/kv.toml"),
        ("docs/start/your-store.md", "raft/raft.toml"),
        ("docs/guide/own-tests.md", "on_demand/test_redis.py"),
    ] {
        let listing = read(&format!("fixtures/{file}"));
        assert!(read(page).contains(&listing), "{page} differs from {file}");
    }
}
