//! Finds the files that a target names, and those that these name in turn.
//!
//! No language is parsed. A word counts if it looks like a path, and there is such a file.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs;
use std::io::Read;
use std::os::unix::fs::PermissionsExt;
use std::path::{Component, Path, PathBuf};

use crate::plan::Setting;
use crate::plan::digest::FILE_BYTES_MAX;
use crate::targets::{Target, programs};
use crate::text::secret::files;
use crate::text::secret::names::{is_in_name, is_secret_name};
use crate::text::secret::syntax::Syntax;

const ALL_BYTES_MAX: usize = 16 << 20;
/// A directory with more entries below it is left out as a whole.
const DIRECTORY_ENTRIES_MAX: usize = 200;
/// The most different words of one file that are looked up as paths.
const FILE_WORDS_MAX: usize = 5000;
const ENTERED_DIRS_MAX: usize = 8;
const WORD_BYTES_MAX: usize = 512;
/// No further files are read once the list has this many.
const FILES_MAX: usize = 2000;
/// The tools that scripts use, such as `sed`, are no part of a store.
const SYSTEM_DIRS: [&str; 4] = ["/bin", "/sbin", "/usr/bin", "/usr/sbin"];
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
pub(in crate::backend) struct Named {
    /// The contents of each, or why they were not read.
    pub files: BTreeMap<PathBuf, Result<Vec<u8>, String>>,
    /// The files that the target uses as keys, secrets or environment values.
    pub secrets: BTreeSet<PathBuf>,
    /// The directory of a test program whose command names none of its files.
    pub unknown_tests: Option<PathBuf>,
    /// The directories against which relative paths are resolved, beside that of the naming file.
    pub bases: Vec<PathBuf>,
    unread: VecDeque<PathBuf>,
    bytes: usize,
}

impl Named {
    /// What the copy of one of its files has, or why there is none.
    pub fn cleaned(&self, path: &Path) -> Result<files::Cleaned, String> {
        if self.secrets.contains(path) {
            return Err(files::NAMED_AS_SECRET.to_owned());
        }
        let bytes = self.files[path].as_ref()?;
        files::check_place(path, &self.bases)?;
        files::clean(path, bytes)
    }

    /// Whether the file is not copied, and someone might guess its contents.
    pub fn may_be_secret(&self, path: &Path) -> bool {
        matches!(self.files.get(path), Some(Ok(bytes)) if !bytes.starts_with(b"\x7fELF"))
            && self.cleaned(path).is_err()
    }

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
        target
            .into_iter()
            .flat_map(Target::proto_files)
            .for_each(|it| named.add(it));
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
        named.followed(&descriptions)
    }

    /// Those of these files that are scripts, and what they name.
    pub fn of_scripts<'a>(files: impl Iterator<Item = &'a PathBuf>) -> Named {
        let mut named = Named::default();
        for file in files.filter(|it| !is_of_system(it) && it.is_file()) {
            let mut start = [0; 2];
            let read = fs::File::open(file).and_then(|mut it| it.read_exact(&mut start));
            if read.is_ok() && Syntax::of(file, &String::from_utf8_lossy(&start)).is_program() {
                named.add(file);
            }
        }
        named.followed(&[])
    }

    fn followed(mut self, descriptions: &[PathBuf]) -> Named {
        while let Some(file) = self.unread.pop_front() {
            self.read(&file, descriptions.contains(&file));
        }
        self
    }

    /// The programs that shell scripts name by an absolute path, or find on `PATH`.
    pub fn programs(&self, setting: &Setting) -> impl Iterator<Item = PathBuf> {
        let dirs = Vec::from_iter(std::env::split_paths(&programs::path(&setting.binaries)));
        let mut found = BTreeSet::new();
        for (path, contents) in &self.files {
            let text = String::from_utf8_lossy(contents.as_deref().unwrap_or_default());
            if Syntax::of(path, &text) != Syntax::Shell {
                continue;
            }
            let all = Vec::from_iter(code_lines(&text).flat_map(words).take(FILE_WORDS_MAX));
            let executed =
                BTreeSet::from_iter(all.windows(2).filter(|it| it[0] == "exec").map(|it| it[1]));
            for word in BTreeSet::from_iter(all) {
                let program = dirs
                    .iter()
                    .map(|it| it.join(word))
                    .find(|it| is_program(it));
                found.extend(program.filter(|it| {
                    word != "faultbench" && (executed.contains(word) || !is_of_system(it))
                }));
            }
        }
        found.into_iter()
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
            self.unknown_tests = Some(dir.to_owned());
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
        if self.files.contains_key(&path) || is_of_kernel(&path) {
            return;
        }
        if found.is_file() {
            let contents = self.contents(&path, found.len());
            self.files.insert(path, contents);
        } else if found.is_dir() {
            match below(&path, DIRECTORY_ENTRIES_MAX) {
                (files, true) => files.iter().for_each(|it| self.add(it)),
                (_, false) => {
                    let why = format!("it has more than {DIRECTORY_ENTRIES_MAX} files");
                    self.files.insert(path, Err(why));
                }
            }
        }
    }

    fn contents(&mut self, path: &Path, bytes: u64) -> Result<Vec<u8>, String> {
        if self.files.len() >= FILES_MAX {
            return Err(format!("the copies are limited to {FILES_MAX} files"));
        }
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
        self.bytes += contents.len();
        self.unread.push_back(path.to_owned());
        Ok(contents)
    }

    /// Only a target file or compose file can name a directory.
    fn read(&mut self, file: &Path, is_description: bool) {
        let is_prose = file.extension().is_some_and(|it| it == "md" || it == "txt");
        let bytes = self.files[file].as_deref().unwrap_or_default();
        if is_prose || bytes.contains(&0) {
            return;
        }
        let text = String::from_utf8_lossy(bytes).into_owned();
        let dirs = BTreeSet::from_iter(
            file.parent()
                .map(Path::to_owned)
                .into_iter()
                .chain(self.bases.clone()),
        );
        let entered = entered_dirs(&dirs, &text);
        let (mut heading, mut seen) = ("", BTreeSet::new());
        for line in code_lines(&text) {
            // The items of a list in YAML belong to the line above.
            if !line.starts_with("- ") {
                heading = line;
            }
            let paths =
                words(line).filter(|it| it.len() <= WORD_BYTES_MAX && it.contains(['.', '/']));
            for word in paths.map(str::to_owned).chain(imports(line)) {
                if seen.len() >= FILE_WORDS_MAX {
                    return;
                } else if !seen.insert(word.clone()) && !is_description {
                    continue;
                }
                for path in dirs
                    .iter()
                    .chain(&entered)
                    .flat_map(|dir| places(dir, &word))
                {
                    let is_own = dirs.iter().any(|it| it.starts_with(&path));
                    if path.is_file() || is_description && !is_own && is_marked_as_path(&word) {
                        self.add(&path);
                    }
                    if is_description && path.is_file() && introduces_a_secret(heading, &word) {
                        self.secrets.insert(path);
                    }
                }
            }
        }
    }
}

/// Whether a line of a target file or compose file names this file as a secret.
fn introduces_a_secret(line: &str, file: &str) -> bool {
    let before = line.split_once(file).map_or(line, |(before, _)| before);
    let name = before
        .rsplit(|c| !is_in_name(c))
        .find(|it| it.contains(char::is_alphabetic));
    let name = name.unwrap_or_default().to_lowercase();
    let plain = name.trim_end_matches("file").trim_end_matches(['_', '-']);
    name == "file"
        || name.ends_with("key")
        || ["env", "key"].contains(&plain.trim_start_matches('-'))
        || before.contains("env_file")
        || is_secret_name(plain)
}

/// The directories below `dirs` that a script changes to, or adds to a search path.
fn entered_dirs(dirs: &BTreeSet<PathBuf>, text: &str) -> BTreeSet<PathBuf> {
    let enters = |line: &&str| {
        ["cd ", "PATH", "sys.path"]
            .iter()
            .any(|it| line.contains(it))
    };
    let lines = code_lines(text).take(FILE_WORDS_MAX).filter(enters);
    let names = lines
        .flat_map(words)
        .take(FILE_WORDS_MAX)
        .map(|word| match word.split_once('/') {
            Some((first, rest)) if first.is_empty() || first.starts_with(['$', '{']) => rest,
            _ => word,
        });
    let paths = names.flat_map(|name| dirs.iter().map(move |it| tidied(&it.join(name))));
    let is_below = |path: &PathBuf| dirs.iter().any(|it| path.starts_with(it)) && path.is_dir();
    paths.filter(is_below).take(ENTERED_DIRS_MAX).collect()
}

fn is_of_system(path: &Path) -> bool {
    SYSTEM_DIRS.iter().any(|it| path.starts_with(it))
}

fn is_of_kernel(path: &Path) -> bool {
    path.starts_with("/proc") || path.starts_with("/sys")
}

fn is_program(path: &Path) -> bool {
    let is_code =
        || Syntax::of(path, "").is_program() || path.extension().is_some_and(|it| it == "jar");
    !is_of_kernel(path)
        && path
            .metadata()
            .is_ok_and(|it| it.is_file() && (it.permissions().mode() & 0o111 != 0 || is_code()))
}

fn code_lines(text: &str) -> impl Iterator<Item = &str> {
    text.lines()
        .map(str::trim)
        .filter(|it| !it.starts_with('#') && !it.starts_with("//"))
}

fn words(line: &str) -> impl Iterator<Item = &str> {
    let is_end = |c: char| {
        c.is_whitespace() || matches!(c, '"' | '&'..=')' | '`' | ',' | ':'..='>' | '[' | ']' | '|')
    };
    line.split(is_end).filter(|it| !it.is_empty())
}

fn is_marked_as_path(word: &str) -> bool {
    ["{dir}/", "./", "../"]
        .iter()
        .any(|it| word.starts_with(it))
}

/// The files that a line may import in Python, also as the argument of `-c` or `-m`.
fn imports(line: &str) -> Vec<String> {
    if !line.contains("import") && !line.contains("-m") {
        return Vec::new();
    }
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
    if whole.as_ref().is_some_and(|it| it.exists()) {
        return Vec::from_iter(whole);
    }
    // JavaScript imports a file without its extension.
    let module = tidied(&dir.join(format!("{word}.js")));
    if is_marked_as_path(&word) && module.is_file() {
        return vec![module];
    }
    // As in `$here/bin/start`, or in `/app/main.py` of a container that mounts the directory.
    let is_elsewhere = word.starts_with('/') && Path::new(&word).is_file();
    let ends = word
        .match_indices('/')
        .map(|(at, _)| tidied(&dir.join(word[at..].trim_start_matches('/'))));
    Vec::from_iter(
        ends.filter(|it| it.extension().is_some() || !is_elsewhere)
            .find(|it| it.is_file()),
    )
}

/// The files below a directory, without hidden ones and caches, and whether these are all.
pub(super) fn below(top: &Path, entries_max: usize) -> (Vec<PathBuf>, bool) {
    let mut entries = vec![top.to_owned()];
    let mut next = 0;
    while let Some(dir) = entries.get(next)
        && entries.len() <= entries_max + 1
    {
        let inner = fs::read_dir(dir).into_iter().flatten().flatten();
        let is_wanted = |name: &str| !name.starts_with('.') && !CACHES.contains(&name);
        let inner = inner.filter(|it| is_wanted(&it.file_name().to_string_lossy()));
        entries.extend(BTreeSet::from_iter(
            inner.take(entries_max + 1).map(|it| it.path()),
        ));
        next += 1;
    }
    let is_whole = entries.len() <= entries_max + 1;
    entries.retain(|it| it.is_file());
    entries.sort();
    (entries, is_whole)
}

/// Resolves `.` and `..` by the text alone, so that the copies have the layout that the words
/// expect.
pub(in crate::backend) fn tidied(path: &Path) -> PathBuf {
    let mut tidy = PathBuf::new();
    for part in path.components() {
        match part {
            Component::ParentDir => drop(tidy.pop()),
            other => tidy.push(other),
        }
    }
    tidy
}
