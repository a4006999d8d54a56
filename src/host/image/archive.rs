//! Finds an image's configuration and layers in the output of `docker save`, or in an OCI image
//! layout (OCI image specification, `image-layout.md`).

use std::cell::Cell;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom};
use std::path::{Component, Path, PathBuf};

use faultbench_checkers::formats::zstd;
use flate2::bufread::MultiGzDecoder;
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::config;
use super::{IMAGE_BYTES_MAX, IMAGE_FILES_MAX};
use crate::host::processor::IMAGE_ARCHITECTURE;

/// The largest manifest, index or configuration, and the largest header of a tar entry.
const METADATA_BYTES_MAX: u64 = 8 << 20;
/// How many links, or nested indexes, may lead to a file.
const HOPS_MAX: usize = 8;
/// The most manifests that are read to find an image.
const MANIFESTS_MAX: usize = 4096;
const GZIP: &[u8] = &[0x1f, 0x8b];
const NAME_ANNOTATIONS: [&str; 2] = [
    "io.containerd.image.name",
    "org.opencontainers.image.ref.name",
];

pub(super) enum Archive {
    Dir(PathBuf),
    Tar(File, BTreeMap<PathBuf, Member>),
}

pub(super) enum Member {
    File {
        offset: u64,
        bytes: u64,
    },
    /// `docker save` stores a repeated layer as a link.
    Link(PathBuf),
}

/// An image as its archive lists it.
pub(super) struct Listed {
    pub config: Vec<u8>,
    /// The layers' files, the lowest first.
    pub layers: Vec<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Saved {
    config: String,
    repo_tags: Option<Vec<String>>,
    layers: Option<Vec<String>>,
}

/// An OCI index, which has `manifests`, or an OCI manifest.
#[derive(Deserialize)]
struct Manifest {
    manifests: Option<Vec<Descriptor>>,
    config: Option<Descriptor>,
    layers: Option<Vec<Descriptor>>,
}

#[derive(Deserialize)]
struct Descriptor {
    digest: String,
    annotations: Option<BTreeMap<String, String>>,
    platform: Option<Platform>,
}

#[derive(Deserialize)]
struct Platform {
    os: String,
    architecture: String,
}

impl Descriptor {
    fn file(&self) -> String {
        format!("blobs/{}", self.digest.replacen(':', "/", 1))
    }
}

impl Archive {
    /// A compressed archive is first decompressed to a nameless file in `scratch`.
    pub fn open(path: &Path, scratch: &Path) -> io::Result<Archive> {
        if path.is_dir() {
            return Ok(Archive::Dir(path.to_owned()));
        }
        let mut file = File::open(path)?;
        let is_seekable = file.metadata()?.is_file();
        if is_seekable && !is_compressed(BufReader::new(&file).fill_buf()?) {
            return Archive::of_tar(file);
        }
        if is_seekable {
            file.rewind()?;
        }
        let mut plain = tempfile::tempfile_in(scratch)?;
        if io::copy(&mut decompressed(file)?.take(IMAGE_BYTES_MAX), &mut plain)? == IMAGE_BYTES_MAX
        {
            let limit = IMAGE_BYTES_MAX >> 30;
            return Err(io::Error::other(format!("it is larger than {limit} GiB")));
        }
        Archive::of_tar(plain)
    }

    pub fn of_tar(mut file: File) -> io::Result<Archive> {
        file.rewind()?;
        let (length, left) = (file.metadata()?.len(), Cell::new(METADATA_BYTES_MAX));
        let mut members = BTreeMap::new();
        let mut tar = tar::Archive::new(Rationed(&file, &left));
        for entry in tar.entries_with_seek()? {
            // The library's message would quote the bytes of whatever this file is.
            let entry = entry.map_err(|_| io::Error::other(NOT_AN_ARCHIVE))?;
            left.set(METADATA_BYTES_MAX);
            let (name, bytes) = (normalized(&entry.path()?), entry.size());
            let offset = entry.raw_file_position();
            if offset.saturating_add(bytes) > length {
                return Err(io::Error::other("it is cut short; save the image again"));
            }
            let member = match entry.link_name()? {
                Some(to) if entry.header().entry_type().is_symlink() => {
                    Member::Link(normalized(&name.with_file_name("").join(to)))
                }
                Some(to) => Member::Link(normalized(&to)),
                None => Member::File { offset, bytes },
            };
            members.insert(name, member);
            if members.len() as u64 > IMAGE_FILES_MAX {
                let problem = format!("it has more than {IMAGE_FILES_MAX} files");
                return Err(io::Error::other(problem));
            }
        }
        Ok(Archive::Tar(file, members))
    }

    /// Opens one of the archive's files. Only one can be read at a time.
    pub fn file(&self, name: &str) -> io::Result<io::Take<File>> {
        let mut name = normalized(Path::new(name));
        let (file, members) = match self {
            Archive::Dir(dir) => return Ok(File::open(dir.join(name))?.take(u64::MAX)),
            Archive::Tar(file, members) => (file, members),
        };
        for _ in 0..HOPS_MAX {
            match members.get(&name) {
                Some(Member::Link(to)) => name.clone_from(to),
                Some(Member::File { offset, bytes }) => {
                    let mut file = file.try_clone()?;
                    file.seek(SeekFrom::Start(*offset))?;
                    return Ok(file.take(*bytes));
                }
                None => break,
            }
        }
        Err(io::Error::other(format!(
            "the archive lists this file, but lacks it; pull the image with `--platform linux/{}` \
             and save it again, or write the archive with `skopeo copy`",
            IMAGE_ARCHITECTURE
        )))
    }

    fn bytes(&self, name: &str) -> Result<Vec<u8>, String> {
        let mut bytes = Vec::new();
        let file = self.file(name);
        let read = file.and_then(|file| file.take(METADATA_BYTES_MAX + 1).read_to_end(&mut bytes));
        if read.map_err(|error| format!("{name}: {error}"))? as u64 > METADATA_BYTES_MAX {
            return Err(format!("{name} is larger than {METADATA_BYTES_MAX} bytes"));
        }
        Ok(bytes)
    }

    fn json<T: DeserializeOwned>(&self, name: &str) -> Result<T, String> {
        let bytes = self.bytes(name)?;
        let text = bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&bytes);
        serde_json::from_slice(text).map_err(|error| format!("{name}: {error}"))
    }

    pub fn image(&self, name: &str) -> Result<Listed, String> {
        if self.file("manifest.json").is_err() {
            return self.in_index(name);
        }
        let saved = self.in_manifest(name)?;
        match config::parse(&saved.config) {
            Ok(_) => Ok(saved),
            // containerd lists only the platform of its own machine there, and all in the index.
            Err(_) => self.in_index(name).or(Ok(saved)),
        }
    }

    fn in_manifest(&self, name: &str) -> Result<Listed, String> {
        let saved: Vec<Saved> = self.json("manifest.json")?;
        let tags = |one: &Saved| one.repo_tags.clone().unwrap_or_default();
        let one = chosen(saved, name, tags)?.swap_remove(0);
        Ok(Listed {
            config: self.bytes(&one.config)?,
            layers: one.layers.unwrap_or_default(),
        })
    }

    fn in_index(&self, name: &str) -> Result<Listed, String> {
        if self.file("index.json").is_err() {
            return Err(NOT_AN_ARCHIVE.to_owned());
        }
        let index: Manifest = self.json("index.json")?;
        let names = |one: &Descriptor| {
            let annotation = |key: &&str| one.annotations.as_ref()?.get(*key).cloned();
            NAME_ANNOTATIONS.iter().filter_map(annotation).collect()
        };
        self.for_this_machine(chosen(index.manifests.unwrap_or_default(), name, names)?)
    }

    /// Follows indexes to the first manifest for this platform.
    fn for_this_machine(&self, mut candidates: Vec<Descriptor>) -> Result<Listed, String> {
        let fits = |it: &Platform| it.os == "linux" && it.architecture == IMAGE_ARCHITECTURE;
        candidates.reverse();
        for _ in 0..MANIFESTS_MAX {
            candidates.retain(|one| one.platform.as_ref().is_none_or(fits));
            let Some(candidate) = candidates.pop() else {
                break;
            };
            let manifest: Manifest = self.json(&candidate.file())?;
            if let Some(config) = manifest.config {
                let layers = manifest.layers.iter().flatten();
                return Ok(Listed {
                    config: self.bytes(&config.file())?,
                    layers: layers.map(Descriptor::file).collect(),
                });
            }
            candidates.extend(manifest.manifests.into_iter().flatten().rev());
            candidates.truncate(MANIFESTS_MAX);
        }
        Err(format!("it has no image for linux/{IMAGE_ARCHITECTURE}"))
    }
}

const NOT_AN_ARCHIVE: &str = "expected the output of `docker save`, or an OCI archive, with a \
                              manifest.json or an index.json";

/// The entries called `name`, or all entries if they have the same names. Never empty.
fn chosen<T>(
    mut all: Vec<T>,
    name: &str,
    names: impl Fn(&T) -> Vec<String>,
) -> Result<Vec<T>, String> {
    let wanted = full_name(name);
    // An OCI layout may name an image by its tag alone.
    let is_wanted = |it: &String| full_name(it) == wanted || wanted.ends_with(&format!(":{it}"));
    let known: Vec<Vec<String>> = all.iter().map(&names).collect();
    if known.iter().flatten().any(is_wanted) {
        all.retain(|one| names(one).iter().any(is_wanted));
        return Ok(all);
    }
    match known.first() {
        None => Err("it holds no image".to_owned()),
        Some(first) if known.iter().all(|other| other == first) => Ok(all),
        Some(_) => Err(format!(
            "it holds several images, and none is called {name}: {}",
            known.concat().join(", ")
        )),
    }
}

/// Makes the spellings of one name equal: drops an engine's default prefixes, adds the default tag.
pub(super) fn full_name(name: &str) -> String {
    let prefixes = ["docker.io/", "localhost/", "library/"];
    let short = (prefixes.iter()).fold(name, |name, it| name.strip_prefix(it).unwrap_or(name));
    let has_tag = short.rsplit('/').next().is_some_and(|it| it.contains(':'));
    format!("{short}{}", if has_tag { "" } else { ":latest" })
}

/// A relative path without `.` and `..`.
fn normalized(path: &Path) -> PathBuf {
    let mut plain = PathBuf::new();
    for part in path.components() {
        match part {
            Component::Normal(name) => plain.push(name),
            Component::ParentDir => drop(plain.pop()),
            _ => {}
        }
    }
    plain
}

fn is_compressed(start: &[u8]) -> bool {
    start.starts_with(GZIP) || start.starts_with(zstd::MAGIC)
}

/// Undoes gzip or Zstandard compression, if there is any.
pub(super) fn decompressed<'a>(packed: impl Read + 'a) -> io::Result<Box<dyn Read + 'a>> {
    let mut packed = BufReader::with_capacity(1 << 16, packed);
    Ok(match packed.fill_buf()? {
        start if start.starts_with(GZIP) => Box::new(MultiGzDecoder::new(packed)),
        start if start.starts_with(zstd::MAGIC) => Box::new(zstd::Frames::new(packed)),
        _ => Box::new(packed),
    })
}

/// Fails once the number of bytes in the cell is used up. The library keeps long names and extended
/// headers in memory, whatever their size.
pub(super) struct Rationed<'a, R>(R, &'a Cell<u64>);

impl<R: Read> Read for Rationed<'_, R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let length = self.0.read(into)?;
        let left = self.1.get().checked_sub(length as u64).ok_or_else(|| {
            io::Error::other(format!(
                "a header is longer than {METADATA_BYTES_MAX} bytes"
            ))
        })?;
        self.1.set(left);
        Ok(length)
    }
}

impl<R: Seek> Seek for Rationed<'_, R> {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.0.seek(to)
    }
}

/// Calls `each` for the entries of a tar stream. Refuses headers that would fill the memory.
pub(super) fn limited_headers<R: Read>(
    stream: R,
    mut each: impl FnMut(&mut tar::Entry<'_, Rationed<'_, R>>) -> io::Result<()>,
) -> io::Result<()> {
    let left = Cell::new(METADATA_BYTES_MAX);
    for entry in tar::Archive::new(Rationed(stream, &left)).entries()? {
        left.set(u64::MAX);
        each(&mut entry?)?;
        left.set(METADATA_BYTES_MAX);
    }
    Ok(())
}
