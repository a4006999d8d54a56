//! Checks that there are no import cycles between a crate's top-level modules or between its files.
//!
//! The test reads every `use` and every path that starts with `crate`, `self` or `super`, and
//! follows re-exports to the defining file. It ignores test code and imports from a parent module.

use std::collections::{BTreeMap, BTreeSet};

use super::{none, sources};

/// The top-level modules of two crates. Each module may import only the modules listed before it.
const LAYERS: [(&str, &str); 2] = [
    (
        "checkers/src",
        "history formats statistics consistency check graph sessions linearizable transactions \
         invariants registry testing",
    ),
    (
        "src",
        "text seed topology faults plan runner targets verdict host backend series report in_tests \
         cli compat main",
    ),
];

/// The segments of a path, relative to the crate root.
type Module = Vec<String>;

#[derive(Default)]
struct Modules {
    text: BTreeMap<Module, String>,
    /// Maps the path of each re-export to the original path.
    reexports: BTreeMap<Module, Module>,
}

impl Modules {
    fn read(root: &str) -> Modules {
        let mut modules = Modules::default();
        for (path, text) in sources() {
            let Ok(below) = path.strip_prefix(root) else {
                continue;
            };
            let below = below.with_extension("");
            let names = below.iter().map(|name| name.to_string_lossy().into_owned());
            let module: Module = names.filter(|name| name != "lib").collect();
            modules.text.insert(module, without_tests(&text));
        }
        let is_tested_only = |module: &Module| {
            let declared = format!("#[cfg(test)]mod {};", module.last().map_or("", |name| name));
            let parent = module.split_last().map(|(_, parent)| parent.to_vec());
            let text = parent.and_then(|parent| modules.text.get(&parent));
            text.is_some_and(|text| joined(text).contains(&declared))
        };
        let tests: Vec<Module> = modules
            .text
            .keys()
            .filter(|m| is_tested_only(m))
            .cloned()
            .collect();
        modules
            .text
            .retain(|module, _| !tests.iter().any(|test| module.starts_with(test)));
        for (module, text) in &modules.text {
            for path in uses(text)
                .filter(|(is_public, _)| *is_public)
                .flat_map(|(_, tree)| leaves(tree))
            {
                let (Some(from), Some(name)) = (modules.absolute(&path, module), path.last())
                else {
                    continue;
                };
                let given = [&module[..], std::slice::from_ref(name)].concat();
                modules.reexports.insert(given, from);
            }
        }
        modules
    }

    /// The path from the root of the crate; `None` for a path into another crate.
    fn absolute(&self, path: &[String], here: &Module) -> Option<Module> {
        let ups = path.iter().take_while(|name| *name == "super").count();
        match path.first()?.as_str() {
            "crate" => Some(path[1..].to_vec()),
            "self" => Some([here, &path[1..]].concat()),
            "super" => Some([&here[..here.len() - ups], &path[ups..]].concat()),
            child => {
                let child = [&here[..], &[child.to_owned()]].concat();
                let is_child = self.text.contains_key(&child);
                is_child.then(|| [here, path].concat())
            }
        }
    }

    /// The file that defines the item at `path`.
    fn definer(&self, path: &Module) -> Module {
        let mut at = Module::new();
        for (depth, name) in path.iter().enumerate() {
            at.push(name.clone());
            if self.text.contains_key(&at) {
                continue;
            }
            let given_on = self.reexports.get(&at).filter(|from| **from != at);
            return match given_on {
                Some(from) => self.definer(&[&from[..], &path[depth + 1..]].concat()),
                None => at[..depth].to_vec(),
            };
        }
        at
    }

    fn imports(&self, module: &Module) -> BTreeSet<Module> {
        let text = &self.text[module];
        let used = uses(text).filter(|(is_public, _)| !is_public);
        let used = used.flat_map(|(_, tree)| leaves(tree));
        let paths = used.chain(inline_paths(text));
        let absolute = paths.filter_map(|path| self.absolute(&path, module));
        let definers = absolute.map(|path| self.definer(&path));
        definers
            // Old names are only re-exported.
            .filter(|other| {
                !module.starts_with(other) && other.first().is_none_or(|top| top != "compat")
            })
            .collect()
    }
}

/// Text without comments and without the tests at its end.
fn without_tests(text: &str) -> String {
    let code = text
        .lines()
        .map(|line| line.split("//").next().unwrap_or_default());
    let code: Vec<&str> = code.collect();
    let code = code.join("\n");
    let end = code.find("#[cfg(test)]\nmod tests {").unwrap_or(code.len());
    code[..end].to_owned()
}

fn joined(text: &str) -> String {
    let lines = text.lines().map(str::trim);
    lines
        .collect::<String>()
        .replace("]pub(crate) mod", "]mod")
        .replace("]pub mod", "]mod")
}

/// Each `use` statement: whether it is public, and its tree of paths.
fn uses(text: &str) -> impl Iterator<Item = (bool, &str)> {
    text.split(';').filter_map(|statement| {
        let begin = statement.rfind("use ").filter(|at| {
            let before = statement[..*at].chars().next_back();
            before.is_none_or(|c| c.is_whitespace())
        })?;
        let line = statement[..begin].rsplit('\n').next().unwrap_or_default();
        Some((
            line.trim_start().starts_with("pub"),
            &statement[begin + 4..],
        ))
    })
}

/// The paths of a tree `a::{b, c::{self, d}}`.
fn leaves(tree: &str) -> Vec<Vec<String>> {
    let tree = tree.trim();
    let Some((head, rest)) = tree.split_once('{') else {
        let path = tree.split(" as ").next().unwrap_or_default();
        let names = path.split("::").map(|name| name.trim().to_owned());
        return vec![names.filter(|name| !name.is_empty()).collect()];
    };
    let inner = rest.strip_suffix('}').unwrap_or(rest);
    let mut depth = 0;
    let members = inner.split(|c| {
        depth += i32::from(c == '{') - i32::from(c == '}');
        c == ',' && depth == 0
    });
    let members = members.filter(|member| !member.trim().is_empty());
    members
        .flat_map(|member| match member.trim() {
            "self" => leaves(head.trim_end_matches("::")),
            member => leaves(&format!("{head}{member}")),
        })
        .collect()
}

/// Paths in code that start with `crate`, `self` or `super`.
fn inline_paths(text: &str) -> impl Iterator<Item = Vec<String>> {
    let words = text.split(|c: char| !c.is_alphanumeric() && c != '_' && c != ':');
    let paths = words.filter(|word| {
        ["crate::", "self::", "super::"]
            .iter()
            .any(|head| word.starts_with(head))
    });
    paths.flat_map(leaves)
}

#[test]
fn top_level_modules_import_one_way() {
    let mut upwards = Vec::new();
    for (root, layers) in LAYERS {
        let modules = Modules::read(root);
        let layer = |module: &Module| {
            let position = layers.split_whitespace().position(|name| name == module[0]);
            position.unwrap_or_else(|| panic!("{root}/{} is missing in LAYERS", module[0]))
        };
        for module in modules.text.keys().filter(|module| !module.is_empty()) {
            for other in modules.imports(module) {
                if layer(&other) > layer(module) {
                    upwards.push(format!(
                        "{root}: {} imports {}",
                        module.join("/"),
                        other.join("/")
                    ));
                }
            }
        }
    }
    none("imports from a later module of LAYERS", upwards);
}

#[test]
fn no_modules_import_each_other() {
    let mut in_circles = Vec::new();
    for (root, least_imports) in [
        ("checkers/src", 500),
        ("workloads/src", 20),
        ("fixtures/stores/src", 50),
        ("src", 500),
    ] {
        let modules = Modules::read(root);
        let imports = modules.text.keys().map(|m| (m, modules.imports(m)));
        let imports: BTreeMap<&Module, BTreeSet<Module>> = imports.collect();
        let count = imports.values().map(BTreeSet::len).sum::<usize>();
        assert!(count > least_imports, "{root}: only {count} imports seen");
        let told = circles(imports).into_iter().map(|(module, others)| {
            let others: Vec<String> = others.iter().map(|other| other.join("/")).collect();
            format!("{root}: {} imports {}", module.join("/"), others.join(", "))
        });
        in_circles.extend(told);
    }
    none("modules that import each other", in_circles);
}

/// Finds cycles by repeatedly removing modules that have no imports or no importers.
fn circles(mut left: BTreeMap<&Module, BTreeSet<Module>>) -> BTreeMap<&Module, BTreeSet<Module>> {
    loop {
        let imported: BTreeSet<Module> = left.values().flatten().cloned().collect();
        let before = left.len();
        left.retain(|module, others| !others.is_empty() && imported.contains(*module));
        let known: BTreeSet<Module> = left.keys().map(|module| (*module).clone()).collect();
        for others in left.values_mut() {
            others.retain(|other| known.contains(other));
        }
        if left.len() == before {
            return left;
        }
    }
}
