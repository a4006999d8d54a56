//! Decides which files make up each history.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use faultbench_checkers::formats::{Part, are_parts_of_one_run};

use crate::report::reading::Reading;
use crate::verdict::analysis::{AnalysisError, Request, Source};

struct File {
    path: PathBuf,
    name: String,
}

/// A history in one or more files.
pub struct History {
    /// Its name in messages.
    pub name: String,
    files: Vec<File>,
}

impl History {
    fn of(paths: Vec<PathBuf>) -> History {
        let file = |path: PathBuf| File {
            name: path.display().to_string(),
            path,
        };
        let files: Vec<File> = paths.into_iter().map(file).collect();
        let name = match files.as_slice() {
            [] => String::new(),
            [only] => only.name.clone(),
            [first, others @ ..] => format!("{} and {} more", first.name, others.len()),
        };
        History { name, files }
    }

    /// The path, unless there are several.
    pub fn path(&self) -> Option<&Path> {
        let only = self.files.first().filter(|_| self.files.len() == 1);
        only.map(|only| only.path.as_path())
    }

    pub fn source<'a>(
        &'a self,
        progress: Option<&'a Reading>,
    ) -> Result<Source<'a>, AnalysisError> {
        if let Some(path) = self.path() {
            return super::source(path, &self.name, progress);
        }
        let parts = self
            .files
            .iter()
            .map(|file| super::source(&file.path, &file.name, progress));
        Ok(Source::joined(&self.name, parts.collect::<Result<_, _>>()?))
    }
}

/// Ways to tell which files of a directory could belong together, the widest first: by their
/// extension, and by their name without its last number.
const FAMILIES: [fn(&str) -> String; 2] = [
    |name| name.rsplit('.').take(1).collect(),
    |name| {
        let numbered = name.trim_end_matches(|c: char| !c.is_ascii_digit());
        numbered
            .trim_end_matches(|c: char| c.is_ascii_digit())
            .to_owned()
            + &name[numbered.len()..]
    },
];

/// The histories in `paths`, in their order. If the user has not said whether to `join` them all,
/// joins the files of a directory that are parts of one run.
pub fn grouped(paths: Vec<PathBuf>, join: Option<bool>, request: &Request) -> Vec<History> {
    if join == Some(true) {
        return vec![History::of(paths)];
    }
    // The position of the first file of each file's history, if that has several.
    let mut firsts: Vec<Option<usize>> = vec![None; paths.len()];
    let mut tried: Vec<Vec<usize>> = Vec::new();
    for family in FAMILIES.iter().filter(|_| join.is_none()) {
        let mut families: BTreeMap<PathBuf, Vec<usize>> = BTreeMap::new();
        for (at, path) in paths.iter().enumerate() {
            if firsts[at].is_none() && path.is_file() {
                let name = family(&path.file_name().unwrap_or_default().to_string_lossy());
                families
                    .entry(path.with_file_name(name))
                    .or_default()
                    .push(at);
            }
        }
        for members in families.into_values().filter(|members| members.len() > 1) {
            let parts = members.iter().map(|at| part(&paths[*at]));
            if !tried.contains(&members) && are_parts_of_one_run(parts, request.read, &request.map)
            {
                members.iter().for_each(|at| firsts[*at] = Some(members[0]));
            }
            tried.push(members);
        }
    }
    let mut histories: BTreeMap<usize, Vec<PathBuf>> = BTreeMap::new();
    for (at, path) in paths.into_iter().enumerate() {
        histories
            .entry(firsts[at].unwrap_or(at))
            .or_default()
            .push(path);
    }
    histories.into_values().map(History::of).collect()
}

fn part(path: &Path) -> Option<Part> {
    Some(Part {
        name: path.display().to_string(),
        input: super::open(path, None).ok()?,
    })
}
