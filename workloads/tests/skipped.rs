//! Says which tests this machine could not run. It stands in this crate, because
//! `cargo test --workspace` runs this crate's tests last. `tests/run/trials.rs` writes the lists.

use std::collections::BTreeMap;
use std::fs;

fn main() {
    if std::env::args().any(|it| it == "--list") {
        return;
    }
    let mut by_reason = BTreeMap::<String, Vec<String>>::new();
    let lists = fs::read_dir(concat!(env!("CARGO_TARGET_TMPDIR"), "/skipped"));
    for list in lists.into_iter().flatten().flatten() {
        let text = fs::read_to_string(list.path()).unwrap_or_default();
        for (test, reason) in text.lines().filter_map(|line| line.split_once(' ')) {
            let tests = by_reason.entry(reason.to_owned()).or_default();
            tests.push(test.to_owned());
        }
        // A later run may leave that suite out.
        let _ = fs::remove_file(list.path());
    }
    if !by_reason.is_empty() {
        println!("\nSKIPPED: these tests could not run here, and so have not passed.");
    }
    for (reason, tests) in by_reason {
        match &tests[1..] {
            [] => println!("  {}: {reason}", tests[0]),
            more => println!("  {} and {} more: {reason}", tests[0], more.len()),
        }
    }
}
