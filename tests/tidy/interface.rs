//! Uses each documented type as an outside program may: it matches every enum without a wildcard,
//! and names every field of each struct whose fields are all public. So this fails to compile if
//! one of them gains a variant, a field or `#[non_exhaustive]`.
//!
//! Never change an entry. Put what is new into a new type.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use super::{none, root, sources};

macro_rules! enums {
    ($($type:ty {
        $($variant:ident $(($($blank:tt)*))? $({ $($field:ident),* })?),* $(,)?
    })*) => {$(
        const _: fn($type) = |value| {
            type Type = $type;
            match value {
                $(Type::$variant $(($($blank)*))? $({ $($field: _),* })? => {})*
            }
        };
    )*};
}

macro_rules! structs {
    ($($type:ty { $($field:tt),* $(,)? })*) => {$(
        const _: fn($type) -> $type = |_value| {
            type Type = $type;
            Type { $($field: _value.$field),* }
        };
    )*};
}

#[path = "interface/checkers.rs"]
mod checkers;
#[path = "interface/program.rs"]
mod program;
#[path = "interface/stores.rs"]
mod stores;
#[path = "interface/workloads.rs"]
mod workloads;

/// The sources of each crate, and the module that lists its types.
const CRATES: [(&str, &str); 4] = [
    ("checkers/src", "checkers"),
    ("workloads/src", "workloads"),
    ("fixtures/stores/src", "stores"),
    ("src", "program"),
];

/// The items of a file that begin with `start` and have no attribute that exempts them, each with
/// the rest of the file. Relies on rustfmt.
fn items<'a>(text: &'a str, start: &str) -> Vec<&'a str> {
    let is_exempt = |at: usize| {
        let above = text[..at].lines().rev();
        let mut attributes = above.take_while(|line| line.starts_with(['#', '/']));
        attributes.any(|line| line == "#[doc(hidden)]" || line == "#[non_exhaustive]")
    };
    let starts = text.match_indices(start).map(|(at, _)| at);
    starts
        .filter(|at| text[..*at].ends_with('\n') && !is_exempt(*at))
        .map(|at| &text[at + start.len()..])
        .collect()
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|sign: char| !sign.is_alphanumeric() && sign != '_')
}

/// The enums of a file, and its structs without a private field.
fn open_types(text: &str) -> Vec<&str> {
    let is_open = |item: &&str| {
        let first = item.lines().next().unwrap_or_default();
        if first.ends_with(';') {
            return first
                .split(['(', ','])
                .skip(1)
                .all(|field| field.trim().starts_with("pub "));
        }
        let fields = item.lines().skip(1).take_while(|line| *line != "}");
        let mut fields = fields.filter_map(|line| line.strip_prefix("    "));
        fields.all(|line| line.starts_with("pub ") || !line.starts_with(char::is_alphabetic))
    };
    let structs = items(text, "pub struct ").into_iter().filter(is_open);
    let all = structs.chain(items(text, "pub enum "));
    all.filter_map(|item| words(item).next()).collect()
}

/// The open types that the module defines or exports, and those of its documented modules.
fn documented<'a>(
    file: &Path,
    files: &'a BTreeMap<PathBuf, String>,
    of_crate: &[&str],
) -> Vec<&'a str> {
    let text = &files[file];
    let mut names = open_types(text);
    let exports = items(text, "pub use ").into_iter();
    for item in exports.filter(|item| !item.starts_with("faultbench_")) {
        let tree = item.split(';').next().unwrap_or_default();
        names.extend(words(tree).filter(|word| of_crate.contains(word)));
    }
    let dir = if file.ends_with("lib.rs") {
        file.with_file_name("")
    } else {
        file.with_extension("")
    };
    for name in items(text, "pub mod ")
        .into_iter()
        .filter_map(|item| words(item).next())
    {
        let below = dir.join(name).with_extension("rs");
        if files.contains_key(&below) {
            names.extend(documented(&below, files, of_crate));
        }
    }
    names
}

#[test]
fn every_documented_type_is_listed() {
    let files = BTreeMap::from_iter(sources());
    let mut missing = Vec::new();
    for (dir, list) in CRATES {
        let own = files.iter().filter(|(path, _)| path.starts_with(dir));
        let of_crate = Vec::from_iter(own.flat_map(|(_, text)| open_types(text)));
        let names = documented(&Path::new(dir).join("lib.rs"), &files, &of_crate);
        assert!(names.len() >= 3, "found only {names:?} in {dir}");
        let list = format!("tests/tidy/interface/{list}.rs");
        let listed = fs::read_to_string(root().join(&list)).expect("each crate has a list");
        let heads = listed.lines().filter_map(|line| line.split(" {").next());
        let listed = Vec::from_iter(
            heads
                .filter(|head| !head.starts_with("     "))
                .flat_map(words),
        );
        let unlisted = names.into_iter().filter(|name| !listed.contains(name));
        missing.extend(unlisted.map(|name| format!("{name} in {list}")));
    }
    none(
        "make these new types `pub(crate)` or `#[non_exhaustive]`, or else list them",
        missing,
    );
}
