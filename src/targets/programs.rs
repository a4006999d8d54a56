//! Locates the programs that a target runs.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::env;
use std::ffi::OsString;
use std::fs;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use faultbench_checkers::history::sorting::sort_few;

use super::description::Description;
use super::{NodeCommand, Target};
use crate::text::secret;
use crate::topology::node::NodeId;

/// Directories that contain server programs but are often missing from PATH, even for root.
const SERVERS: &[&str] = &[
    "/usr/local/sbin",
    "/usr/sbin",
    "/sbin",
    "/usr/share/zookeeper/bin",
];

/// Directories that contain one subdirectory for each installed version of a server.
const VERSIONS: &[(&str, &str)] = &[("/usr/lib/postgresql", "bin")];

/// Packages put a wrapper on PATH that runs this server as the host's own, under another user.
const RABBITMQ_WRAPPER: &str = "/usr/sbin/rabbitmq-server";
const RABBITMQ_SERVER: &str = "/usr/lib/rabbitmq/bin/rabbitmq-server";

fn without_wrapper(program: PathBuf) -> PathBuf {
    let server = Path::new(RABBITMQ_SERVER);
    let is_wrapper = program.file_name() == server.file_name()
        && server.is_file()
        && program.canonicalize().ok() == fs::canonicalize(RABBITMQ_WRAPPER).ok();
    if is_wrapper { server.to_owned() } else { program }
}

/// The paths given with `--binary`, by program name.
type Given = BTreeMap<String, PathBuf>;

/// Programs that need no search. Set only in a guest, where a search would change the history.
static FOUND: OnceLock<Given> = OnceLock::new();

pub fn assume_found(programs: Given) {
    FOUND.get_or_init(|| programs);
}

/// The directories to search, in order. Directories of `--binary` programs come first, because a
/// database's tools must have the same version as its server.
fn search_dirs(given: &Given) -> Vec<PathBuf> {
    let beside = given.values().filter_map(|path| {
        let path = std::path::absolute(path).ok()?;
        path.parent().map(Path::to_path_buf)
    });
    let mut search_dirs: Vec<PathBuf> = beside.collect();
    let path = env::var_os("PATH").unwrap_or_default();
    search_dirs.extend(env::split_paths(&path));
    search_dirs.extend(SERVERS.iter().map(PathBuf::from));
    for (versions, below) in VERSIONS {
        let versions = fs::read_dir(versions).into_iter().flatten().flatten();
        let mut versions: Vec<PathBuf> = versions.map(|version| version.path()).collect();
        // Newest first. Compare numerically, so that `15` is newer than `9.6`.
        sort_few(&mut versions, |version| Reverse(number(version)));
        search_dirs.extend(versions.into_iter().map(|version| version.join(below)));
    }
    search_dirs
}

/// Parses the major version from a directory's name. Returns 0 if the name is not a version.
fn number(version: &Path) -> u32 {
    let name = version.file_name().unwrap_or_default().to_string_lossy();
    let major = name.split('.').next().unwrap_or_default();
    major.parse().unwrap_or(0)
}

/// The search directories, formatted for `PATH`.
pub fn path(given: &Given) -> OsString {
    env::join_paths(search_dirs(given)).unwrap_or_default()
}

/// Finds a program. `--binary` takes precedence. Otherwise, a path is resolved against `dir` and a
/// bare name is looked up in the search directories.
pub fn find(
    program: &str,
    install: Option<&str>,
    dir: &Path,
    given: &Given,
) -> Result<PathBuf, String> {
    let is_file = |path: &PathBuf| path.is_file();
    // `--binary` may name a program by its file name, even if the target file gives a full path.
    let name = program.rsplit('/').next().unwrap_or(program);
    if let Some(path) = given.get(program).or_else(|| given.get(name)) {
        let named = format!("--binary {name}={}: there is no such file", path.display());
        return Some(path.clone()).filter(is_file).ok_or(named);
    }
    if let Some(path) = FOUND.get().and_then(|found| found.get(program)) {
        return Ok(path.clone());
    }
    if program.contains('/') {
        let path = dir.join(program);
        let path_shown = path.display();
        let problem = format!(
            "cannot find the target's program {path_shown}: correct the target file, or \
             pass --binary {program}=PATH"
        );
        return Some(path).filter(is_file).ok_or(problem);
    }
    search_dirs(given)
        .into_iter()
        .find_map(|place| Some(place.join(program)).filter(is_file))
        .map(without_wrapper)
        .ok_or_else(|| {
            let install = match install {
                Some(command) => format!("install it (`{command}`)"),
                None => "install it".to_owned(),
            };
            format!("cannot find {program}: {install}, or pass --binary {program}=PATH")
        })
}

impl Target {
    /// Each program that the target file names, and where it is or how to install it.
    pub(super) fn programs(&self) -> Vec<(String, Result<PathBuf, String>)> {
        let nowhere = [Ipv4Addr::LOCALHOST];
        let place = self.place(NodeId(0), &nowhere, Path::new("/"));
        let find = |(program, package)| {
            let name = self.render(program, &place);
            let path = self.program(&name, package);
            (name, path)
        };
        self.description.programs().map(find).collect()
    }

    /// The programs, and the files that their commands name, such as scripts.
    pub fn files(&self) -> BTreeSet<PathBuf> {
        let nowhere = vec![Ipv4Addr::LOCALHOST; self.description.layout.len().max(1)];
        let mut files = BTreeSet::from_iter(self.found_programs().into_values());
        let client = self.description.client.program();
        let client = client.map(|argv| (NodeId(0), argv));
        let processes = self.description.all_processes();
        for (node, argv) in processes
            .map(|(node, it)| (node, &it.command))
            .chain(client)
        {
            let place = self.place(node, &nowhere, Path::new("/dev/null"));
            for argument in argv.iter().map(|it| self.render(it, &place)) {
                // An argument may be a shell script or a class path.
                let words = argument.split([' ', '\n', ';', ':', '=', '"', '\'']);
                files.extend(
                    words
                        .chain([&*argument])
                        .filter_map(|it| self.program(it, None).ok()),
                );
            }
        }
        files.retain(|it| {
            !["/proc", "/sys", "/dev"]
                .iter()
                .any(|dir| it.starts_with(dir))
        });
        files
    }

    /// The user's test program, which finds other programs as it would without faultbench, and
    /// faultbench too.
    pub(crate) fn test_program(&self) -> Option<Result<NodeCommand, String>> {
        let test = self.program.as_ref()?;
        let (name, args) = test.argv.split_first()?;
        let path = env::var_os("PATH").unwrap_or_default();
        let mut dirs = Vec::from_iter(env::split_paths(&path));
        let found = match name.contains('/') {
            true => Some(Path::new(&test.dir).join(name)).filter(|it| it.is_file()),
            false => dirs.iter().map(|it| it.join(name)).find(|it| it.is_file()),
        };
        dirs.extend(self.faultbench.parent().map(Path::to_owned));
        let command = |program| NodeCommand {
            program,
            args: args.iter().map(|it| secret::exposed(it).into()).collect(),
            env: vec![("PATH".into(), env::join_paths(dirs).unwrap_or(path))],
        };
        let missing =
            || format!("cannot find the test program {name}; install it, or give its path");
        Some(found.map(command).ok_or_else(missing))
    }

    /// The argument for [`assume_found`].
    pub fn found_programs(&self) -> Given {
        let found = |(name, path): (_, Result<_, _>)| Some((name, path.ok()?));
        self.programs().into_iter().filter_map(found).collect()
    }
}

impl Description {
    /// The target's `install` command, or else the command that installs these Debian packages.
    pub fn install_command<'a>(
        &self,
        packages: impl IntoIterator<Item = &'a str>,
    ) -> Option<String> {
        let mut packages: Vec<&str> = packages.into_iter().collect();
        packages.sort_unstable();
        packages.dedup();
        let apt = (!packages.is_empty()).then(|| format!("apt-get install {}", packages.join(" ")));
        self.install.clone().or(apt)
    }

    /// Whether the target's programs are on this machine. Ignores names that have placeholders.
    pub fn is_installed(&self) -> bool {
        let mut names = self.programs().map(|(name, _)| name.render(|_| None));
        names.all(|name| name.contains('{') || find(&name, None, &self.dir, &Given::new()).is_ok())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_program_is_reported_with_its_package() {
        let none = BTreeMap::new();
        let dir = Path::new("/");
        let problem = find(
            "no-such-program",
            Some("apt-get install the-package"),
            dir,
            &none,
        )
        .unwrap_err();
        assert!(problem.contains("apt-get install the-package"), "{problem}");
        assert!(
            problem.contains("--binary no-such-program=PATH"),
            "{problem}"
        );
        assert_eq!(
            find("sh", None, dir, &none).unwrap().file_name().unwrap(),
            "sh"
        );
    }

    #[test]
    fn binary_comes_first() {
        let given = BTreeMap::from([("sh".to_owned(), PathBuf::from("/no/such/file"))]);
        assert!(find("sh", None, Path::new("/"), &given).is_err());
    }

    #[test]
    fn the_directory_of_a_given_binary_is_searched_first() {
        let dir = tempfile::tempdir().unwrap();
        let (server, tool) = (dir.path().join("server"), dir.path().join("sh"));
        for file in [&server, &tool] {
            fs::write(file, "").unwrap();
        }
        let given = BTreeMap::from([("server".to_owned(), server)]);
        assert_eq!(find("sh", None, Path::new("/"), &given), Ok(tool));
        assert_eq!(env::split_paths(&path(&given)).next().unwrap(), dir.path());
    }
}
