//! Only `series/reruns` changes a plan to run it again.

use super::{is_test, none, sources};

#[test]
fn only_one_module_makes_the_plans_of_reruns() {
    let mut found = Vec::new();
    for (path, text) in sources() {
        let is_own = path.with_extension("").starts_with("src/series/reruns");
        if path.starts_with("src/series") && !is_own && !is_test(&path) {
            let names = ["edit::vary", "vary::", "contrast::without"];
            let used = names.into_iter().filter(|name| text.contains(name));
            found.extend(used.map(|name| format!("{}: {name}", path.display())));
        }
    }
    none("call `reruns::plan` with a `Change` instead", found);
}
