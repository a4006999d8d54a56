//! Maps request paths to files in the store.

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use futures_util::stream;
use http_body_util::{BodyExt, StreamBody};
use hyper::body::{Bytes, Frame};
use maud::html;
use percent_encoding::percent_decode_str;

use super::Body;
use crate::report::index::campaigns;
use crate::report::markup::{document, encoded};
use crate::text::secret::stored;
use crate::verdict::run_dir::RunDir;

const CHUNK_BYTES: usize = 1 << 16;
/// The suffix that requests a whole run as an archive.
const ARCHIVE: &str = ".tar.gz";

#[derive(Debug, PartialEq, Eq)]
pub enum Found {
    /// The page of a run or a campaign.
    Page(PathBuf),
    /// The report page of an active run. The page does not exist on disk yet.
    Unwritten(PathBuf),
    File(PathBuf),
    Folder(PathBuf),
    /// A whole run.
    Archive(PathBuf),
}

/// Resolves `path` within `store`, which must be canonical. Paths outside it give `NotFound`.
pub fn find(store: &Path, path: &str) -> io::Result<Found> {
    let nothing = || io::Error::from(io::ErrorKind::NotFound);
    let names = path.trim_start_matches('/').trim_end_matches('/');
    let names: Option<Vec<String>> = names.split('/').map(decoded).collect();
    let names = names.ok_or_else(nothing)?;
    let is_name = |name: &String| !["", ".", ".."].contains(&name.as_str());
    if !names.iter().all(is_name) {
        return Err(nothing());
    }
    // A symlink could point outside the store.
    let inside = |path: PathBuf| -> io::Result<PathBuf> {
        let path = path.canonicalize()?;
        let is_public = path
            .strip_prefix(store)
            .is_ok_and(|it| !it.iter().any(|it| it == stored::FOLDER));
        is_public.then_some(path).ok_or_else(nothing)
    };
    let wanted = store.join(names.iter().collect::<PathBuf>());
    if let [family, run] = names.as_slice()
        && let Some(run) = run.strip_suffix(ARCHIVE)
    {
        let run = inside(store.join(family).join(run))?;
        return RunDir::open(&run)
            .plan()
            .is_file()
            .then_some(Found::Archive(run))
            .ok_or_else(nothing);
    }
    let is_page = |run: &RunDir| names.len() <= 3 && run.page() == wanted && run.plan().is_file();
    let run = RunDir::open(wanted.parent().unwrap_or(store));
    if is_page(&run) && !wanted.exists() && run.is_going_on() {
        return Ok(Found::Unwritten(inside(run.path().to_owned())?));
    }
    let found = inside(wanted.clone())?;
    let is_page = is_page(&run) || campaigns::name_of_page(store, &found).is_some();
    match fs::metadata(&found)? {
        kind if kind.is_dir() => Ok(Found::Folder(found)),
        kind if kind.is_file() && is_page => Ok(Found::Page(found)),
        kind if kind.is_file() => Ok(Found::File(found)),
        // Never serve special files, such as a node's pipes and sockets.
        _ => Err(nothing()),
    }
}

/// Percent-decodes a path segment. `None` if the result is not a valid file name.
fn decoded(name: &str) -> Option<String> {
    let name = percent_decode_str(name).decode_utf8().ok()?;
    (!name.contains(['/', '\0'])).then(|| name.into_owned())
}

/// Picks a media type so that browsers display text files and download other files.
pub fn media_type(path: &Path) -> &'static str {
    const TEXT: [&str; 10] = [
        "log", "json", "jsonl", "tsv", "txt", "toml", "conf", "cnf", "edn", "md",
    ];
    let ending = path.extension().and_then(|ending| ending.to_str());
    if ending.is_some_and(|ending| TEXT.contains(&ending)) {
        "text/plain; charset=utf-8"
    } else {
        "application/octet-stream"
    }
}

pub fn content(path: &Path) -> io::Result<Body> {
    let file = File::open(path)?;
    let chunks = stream::unfold(Some(file), |file| async {
        let mut file = file?;
        let read = tokio::task::spawn_blocking(move || {
            let mut chunk = vec![0; CHUNK_BYTES];
            let count = file.read(&mut chunk)?;
            chunk.truncate(count);
            Ok((chunk, file))
        });
        match read.await.map_err(io::Error::other).flatten() {
            Ok((chunk, _)) if chunk.is_empty() => None,
            Ok((chunk, file)) => Some((Ok(Frame::data(Bytes::from(chunk))), Some(file))),
            Err(error) => Some((Err(error), None)),
        }
    });
    Ok(StreamBody::new(chunks).boxed_unsync())
}

/// Renders a directory listing.
pub fn list(folder: &Path, path: &str) -> io::Result<String> {
    let mut names: Vec<String> = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let slash = if entry.file_type()?.is_dir() { "/" } else { "" };
        names.push(entry.file_name().to_string_lossy().into_owned() + slash);
    }
    names.sort();
    let body = html! {
        h1 { (path) }
        ul {
            li { a href="../" { ".." } }
            // The `./` prefix stops a name with a colon from being parsed as a URL scheme.
            @for name in &names { li { a href={ "./" (encoded(name)) } { (name) } } }
        }
    };
    Ok(document(path, &[], body))
}
