//! Finds the files that a target names, and those that these name in turn.
//!
//! No language is parsed. A word counts if it looks like a path, and there is such a file.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs;
use std::path::{Component, Path, PathBuf};

use super::secrets;
use crate::plan::Setting;
use crate::targets::Target;

const FILE_BYTES_MAX: u64 = 1 << 20;
const ALL_BYTES_MAX: usize = 16 << 20;
/// A directory with more entries below it is left out as a whole.
const DIRECTORY_ENTRIES_MAX: usize = 200;
const CACHES: [&str; 2] = ["__pycache__", "node_modules"];
/// Files that are read along with a test, although nothing names them.
const BESIDE_TESTS: [&str; 5] = [
    "conftest.py",
    "pytest.ini",
    "pyproject.toml",
    "go.mod",
    "go.sum",
];

#[derive(Default)]
pub(super) struct Named {
    pub files: BTreeMap<PathBuf, Vec<u8>>,
    /// With the reason for each.
    pub left_out: BTreeMap<PathBuf, String>,
    /// The directories against which relative paths are resolved, beside that of the naming file.
    bases: Vec<PathBuf>,
    unread: VecDeque<PathBuf>,
    bytes: usize,
}

impl Named {
    pub fn of(setting: &Setting, target: Option<&Target>) -> Named {
        let mut named = Named::default();
        let mut descriptions =
            Vec::from_iter(Some(PathBuf::from(&setting.target)).filter(|it| it.is_absolute()));
        let composed = target.and_then(|it| it.description.composed.as_ref());
        descriptions.extend(composed.map(|it| tidied(&it.file)));
        named.bases.extend(
            descriptions
                .iter()
                .filter_map(|it| Some(it.parent()?.to_owned())),
        );
        if let Some(compose) = composed {
            named.add(&compose.file.with_file_name(".env"));
        }
        descriptions.iter().for_each(|it| named.add(it));
        let custom = setting
            .custom_workload
            .iter()
            .flat_map(|it| it.model.iter().chain(&it.generator));
        let suite = setting
            .suite
            .iter()
            .filter(|it| !it.is_in_containers())
            .map(|it| &it.dir);
        for path in setting
            .model
            .iter()
            .chain(custom)
            .chain(suite)
            .map(Path::new)
        {
            if path.is_absolute() {
                named.add(path);
            }
        }
        let of_options = setting.options.values().map(Path::new);
        of_options
            .filter(|it| it.is_absolute() && it.is_file())
            .for_each(|it| named.add(it));
        if let Some(program) = &setting.program {
            named.add_test_program(Path::new(&program.dir), &program.argv);
        }
        while let Some(file) = named.unread.pop_front() {
            named.read(&file, descriptions.contains(&file));
        }
        named
    }

    fn add_test_program(&mut self, dir: &Path, argv: &[String]) {
        self.bases.push(dir.to_owned());
        let before = self.files.len();
        let words = argv.iter().flat_map(|it| words(it));
        for path in words
            .map(|it| tidied(&dir.join(it)))
            .filter(|it| it.starts_with(dir) && it != dir)
        {
            self.add(&path);
            for above in path
                .ancestors()
                .skip(1)
                .take_while(|it| path.exists() && it.starts_with(dir))
            {
                BESIDE_TESTS.iter().for_each(|it| self.add(&above.join(it)));
            }
        }
        let is_script = argv.iter().any(|it| it.contains(char::is_whitespace));
        if self.files.len() == before && !is_script {
            let why = "the test program's command names none of its files";
            self.left_out.insert(dir.join("*"), why.to_owned());
        }
    }

    /// The nearest directory that has all of them.
    pub fn root(&self) -> PathBuf {
        let dirs = self.files.keys().filter_map(|it| it.parent());
        let mut dirs = dirs.chain(self.bases.iter().map(PathBuf::as_path));
        let first = dirs.next().unwrap_or(Path::new("/"));
        let shared = dirs.fold(first, |shared, dir| {
            shared
                .ancestors()
                .find(|it| dir.starts_with(it))
                .unwrap_or(shared)
        });
        shared.to_owned()
    }

    fn add(&mut self, path: &Path) {
        let path = tidied(path);
        let Ok(found) = path.metadata() else {
            return;
        };
        if self.files.contains_key(&path) || self.left_out.contains_key(&path) {
            return;
        }
        let added = match found.is_dir() {
            true => below(&path).map(|files| files.iter().for_each(|it| self.add(it))),
            false if found.is_file() => self.add_file(&path, found.len()),
            false => Ok(()),
        };
        self.left_out.extend(added.err().map(|why| (path, why)));
    }

    fn add_file(&mut self, path: &Path, bytes: u64) -> Result<(), String> {
        secrets::check_name(path)?;
        if bytes > FILE_BYTES_MAX {
            return Err(format!("it is larger than {} MiB", FILE_BYTES_MAX >> 20));
        }
        if self.bytes + bytes as usize > ALL_BYTES_MAX {
            return Err(format!(
                "the copies are limited to {} MiB",
                ALL_BYTES_MAX >> 20
            ));
        }
        let contents = fs::read(path).map_err(|error| format!("it cannot be read: {error}"))?;
        secrets::check_contents(&contents)?;
        self.bytes += contents.len();
        self.files.insert(path.to_owned(), contents);
        self.unread.push_back(path.to_owned());
        Ok(())
    }

    /// Only a target file or compose file can name a directory.
    fn read(&mut self, file: &Path, is_description: bool) {
        let is_prose = file.extension().is_some_and(|it| it == "md" || it == "txt");
        let text = self.files.get(file).and_then(|it| str::from_utf8(it).ok());
        let Some(text) = text.filter(|_| !is_prose).map(str::to_owned) else {
            return;
        };
        let dirs = BTreeSet::from_iter(
            file.parent()
                .map(Path::to_owned)
                .into_iter()
                .chain(self.bases.clone()),
        );
        let is_comment = |line: &&str| line.starts_with('#') || line.starts_with("//");
        let mut heading = "";
        for line in text.lines().map(str::trim).filter(|it| !is_comment(it)) {
            // The items of a list in YAML belong to the line above.
            if !line.starts_with("- ") {
                heading = line;
            }
            for word in words(line).map(str::to_owned).chain(imports(line)) {
                for path in dirs.iter().flat_map(|dir| places(dir, &word)) {
                    let is_own = dirs.iter().any(|it| it.starts_with(&path));
                    if is_description
                        && path.is_file()
                        && secrets::introduces_a_secret(heading, &word)
                    {
                        self.files.remove(&path);
                        self.left_out
                            .insert(path, secrets::NAMED_AS_SECRET.to_owned());
                    } else if path.is_file()
                        || is_description && !is_own && is_marked_as_path(&word)
                    {
                        self.add(&path);
                    }
                }
            }
        }
    }
}

fn words(line: &str) -> impl Iterator<Item = &str> {
    let is_end = |c: char| c.is_whitespace() || "\"'`=,;:()[]<>|&".contains(c);
    line.split(is_end).filter(|it| !it.is_empty())
}

fn is_marked_as_path(word: &str) -> bool {
    ["{dir}/", "./", "../"]
        .iter()
        .any(|it| word.starts_with(it))
}

/// The files that a line may import in Python, also as the argument of `-c` or `-m`.
fn imports(line: &str) -> Vec<String> {
    let all = Vec::from_iter(words(line).map(|it| it.trim_start_matches('.').replace('.', "/")));
    let after = |word: &str| {
        all.iter()
            .skip_while(move |it| *it != word)
            .skip(1)
            .cloned()
            .collect::<Vec<_>>()
    };
    let mut modules = after("import");
    if let Some(package) = after("from")
        .first()
        .filter(|_| all.iter().any(|it| it == "import"))
    {
        let inner = modules
            .iter()
            .map(|it| Path::new(package).join(it).display().to_string());
        modules = inner.chain([package.clone()]).collect();
    }
    modules.extend(after("-m").into_iter().take(1));
    let files =
        |module: String| ["", "/__init__", "/__main__"].map(|it| format!("{module}{it}.py"));
    modules.into_iter().flat_map(files).collect()
}

/// Where the file may be that a word names.
fn places(dir: &Path, word: &str) -> Vec<PathBuf> {
    let word = word
        .strip_prefix("{dir}/")
        .map_or(word.to_owned(), |it| format!("./{it}"));
    let whole =
        Some(tidied(&dir.join(&word))).filter(|it| !word.starts_with('/') || it.starts_with(dir));
    if !word.contains(['.', '/']) || whole.as_ref().is_some_and(|it| it.exists()) {
        return Vec::from_iter(whole.filter(|_| word.contains(['.', '/'])));
    }
    // As in `$here/start.sh`, or in `/app/main.py` of a container that mounts the directory.
    let name = word.rsplit_once('/').map(|(_, name)| dir.join(name));
    Vec::from_iter(name.filter(|it| it.extension().is_some() && it.is_file()))
}

/// The files below a directory, without hidden ones and caches.
fn below(top: &Path) -> Result<Vec<PathBuf>, String> {
    let mut entries = vec![top.to_owned()];
    let mut next = 0;
    while let Some(dir) = entries.get(next) {
        let inner = fs::read_dir(dir).into_iter().flatten().flatten();
        let is_wanted = |name: &str| !name.starts_with('.') && !CACHES.contains(&name);
        let inner = inner.filter(|it| is_wanted(&it.file_name().to_string_lossy()));
        entries.extend(Vec::from_iter(
            inner.take(DIRECTORY_ENTRIES_MAX + 1).map(|it| it.path()),
        ));
        if entries.len() > DIRECTORY_ENTRIES_MAX + 1 {
            return Err(format!("it has more than {DIRECTORY_ENTRIES_MAX} files"));
        }
        next += 1;
    }
    entries.retain(|it| it.is_file());
    entries.sort();
    Ok(entries)
}

/// Resolves `.` and `..` by the text alone, so that the copies have the layout that the words
/// expect.
fn tidied(path: &Path) -> PathBuf {
    let mut tidy = PathBuf::new();
    for part in path.components() {
        match part {
            Component::ParentDir => drop(tidy.pop()),
            other => tidy.push(other),
        }
    }
    tidy
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_followed_and_secrets_stay_behind() {
        let home = tempfile::tempdir().unwrap();
        let large = "x".repeat(FILE_BYTES_MAX as usize + 1);
        let target = "command = ['sh', '{dir}/start.sh', '{dir}/big', '{dir}/conf', '{dir}']\n\
                      # See notes.py.\nenv_file:\n- settings.list\ntls.key = 'mine.der'";
        for (name, text) in [
            ("t/t.toml", target),
            (
                "t/start.sh",
                "exec python3 \"$(dirname $0)/main.py\" --cert ./a.pem /etc/passwd",
            ),
            (
                "t/main.py",
                "import os, log\nfrom pkg import inner\nopen('../shared/schema.sql')",
            ),
            ("t/log.py", "import main"),
            ("t/pkg/inner.py", ""),
            ("t/conf/a/b", ""),
            ("t/conf/id_rsa", ""),
            ("t/a.pem", "-----BEGIN EC PRIVATE KEY-----"),
            ("t/big", &large),
            ("t/settings.list", "A=1"),
            ("t/mine.der", ""),
            ("t/notes.py", ""),
            ("t/passwd", ""),
            ("shared/schema.sql", ""),
        ] {
            let path = home.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        let mut setting = crate::plan::tests::setting();
        setting.target = home.path().join("t/t.toml").display().to_string();
        let named = Named::of(&setting, None);
        let listed = |paths: Vec<&PathBuf>| {
            let names = paths
                .iter()
                .map(|it| it.strip_prefix(home.path()).unwrap().to_str().unwrap());
            Vec::from_iter(names).join(" ")
        };
        assert_eq!(named.root(), home.path());
        assert_eq!(
            listed(named.files.keys().collect()),
            "shared/schema.sql t/conf/a/b t/log.py t/main.py t/pkg/inner.py t/start.sh t/t.toml"
        );
        assert_eq!(
            listed(named.left_out.keys().collect()),
            "t/a.pem t/big t/conf/id_rsa t/mine.der t/settings.list"
        );
    }
}
