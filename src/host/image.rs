//! Container images, flattened once into the user's cache. A run only reads the cache.
//!
//! ```text
//! HEX/root/         the image's files, all owned by the user
//! HEX/owners        the owners and modes that those files have in the image
//! HEX/config.json   the image's configuration, whose SHA-256 is HEX
//! names/HASH        the digest that a name, or an engine's image id, last stood for
//! ```
//!
//! `sources` gets an archive, `archive` finds an image in it, and `layers` unpacks that image.

mod archive;
mod config;
mod layers;
mod owners;
mod sources;

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use archive::Archive;
pub use config::Config;
use layers::Flattener;

use crate::text::digest::sha256;
use crate::text::file::replace;
pub use owners::{Owner, Owners};
pub use sources::Source;

/// Limits on all layers of an image together, uncompressed.
pub const IMAGE_BYTES_MAX: u64 = 32 << 30;
pub const IMAGE_FILES_MAX: u64 = 2_000_000;

const ROOT: &str = "root";
const OWNERS: &str = "owners";
const CONFIG: &str = "config.json";

/// An image in the cache.
#[derive(Debug, Clone)]
pub struct Image {
    /// `sha256:` and the hash of the configuration, which covers the files too.
    pub digest: String,
    pub config: Config,
    dir: PathBuf,
}

impl Image {
    pub fn root(&self) -> PathBuf {
        self.dir.join(ROOT)
    }

    pub fn owners(&self) -> Result<Owners, String> {
        let path = self.dir.join(OWNERS);
        let owners = fs::read(&path).and_then(|bytes| Owners::parse(&bytes));
        owners.map_err(|error| damaged(&self.dir, &error))
    }
}

/// Whether two names mean the same, as `redis` and `library/redis:latest` do.
pub fn is_same_name(one: &str, other: &str) -> bool {
    archive::full_name(one) == archive::full_name(other)
}

fn damaged(dir: &Path, error: &dyn std::fmt::Display) -> String {
    let dir = dir.display();
    format!("the cached image {dir} is damaged ({error}); delete that directory")
}

/// A directory of images. Any number of processes may use it at once.
#[derive(Debug, Clone)]
pub struct Store {
    dir: PathBuf,
}

impl Store {
    pub fn at(dir: PathBuf) -> Store {
        Store { dir }
    }

    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// The image with this digest; `None` if it is not in the cache.
    pub fn get(&self, digest: &str) -> Result<Option<Image>, String> {
        let dir = self.dir.join(hex_of(digest)?);
        if !dir.exists() {
            return Ok(None);
        }
        let bytes = fs::read(dir.join(CONFIG)).map_err(|error| damaged(&dir, &error))?;
        let (config, _) = config::parse(&bytes).map_err(|error| damaged(&dir, &error))?;
        let digest = digest.to_owned();
        Ok(Some(Image {
            digest,
            config,
            dir,
        }))
    }

    /// Adds the image `name` from a Docker or OCI archive, or from an OCI directory. The only image
    /// in an archive may have any name.
    pub fn import(&self, path: &Path, name: &str) -> Result<Image, String> {
        let archive = Archive::open(path, &self.dir).map_err(|error| error.to_string());
        let image = archive.and_then(|archive| self.add(&archive, name));
        image.map_err(|problem| format!("{}: {problem}", path.display()))
    }

    fn add(&self, archive: &Archive, name: &str) -> Result<Image, String> {
        let listed = archive.image(name)?;
        let (_, layers) = config::parse(&listed.config)?;
        let digest = format!("sha256:{}", sha256(&listed.config));
        if layers.len() != listed.layers.len() {
            return Err(format!(
                "the manifest lists {} layers, but the configuration lists {}",
                listed.layers.len(),
                layers.len()
            ));
        }
        let dir = self.dir.join(hex_of(&digest)?);
        let cannot = |error: io::Error| format!("cannot write to {}: {error}", self.dir.display());
        // Whoever gets the lock first unpacks the image, and the others find it there.
        let lock = File::create(dir.with_extension("lock")).map_err(cannot)?;
        lock.lock().map_err(cannot)?;
        if !dir.exists() {
            errln!("unpacking image {name}, which later runs will find in the cache");
            let partial = dir.with_extension("partial");
            // A process that was killed may have left it.
            let _ = fs::remove_dir_all(&partial);
            let unpacked = unpack(archive, &listed, &layers, &partial);
            let added = unpacked.and_then(|()| fs::rename(&partial, &dir).map_err(cannot));
            added.inspect_err(|_| drop(fs::remove_dir_all(&partial)))?;
        }
        self.remember(name, &digest).map_err(cannot)?;
        let image = self.get(&digest)?;
        image.ok_or_else(|| format!("{} was deleted while in use", dir.display()))
    }

    fn note_of(&self, name: &str) -> PathBuf {
        let hash = sha256(archive::full_name(name));
        self.dir.join("names").join(hash)
    }

    fn remember(&self, name: &str, digest: &str) -> io::Result<()> {
        if fs::read_to_string(self.note_of(name)).is_ok_and(|noted| noted == digest) {
            return Ok(());
        }
        fs::create_dir_all(self.dir.join("names"))?;
        replace(&self.note_of(name), digest)
    }

    /// The image that `name` last stood for.
    fn recall(&self, name: &str) -> Result<Option<Image>, String> {
        match fs::read_to_string(self.note_of(name)) {
            Ok(digest) if hex_of(&digest).is_ok() => self.get(&digest),
            _ => Ok(None),
        }
    }
}

fn unpack(
    archive: &Archive,
    listed: &archive::Listed,
    digests: &[String],
    dir: &Path,
) -> Result<(), String> {
    let cannot = |error: io::Error| format!("cannot write to {}: {error}", dir.display());
    let mut flattener = Flattener::new(dir.join(ROOT)).map_err(cannot)?;
    for (layer, digest) in listed.layers.iter().zip(digests) {
        let applied = (archive.file(layer)).and_then(|packed| flattener.apply(packed, digest));
        applied.map_err(|error| format!("layer {layer}: {error}"))?;
    }
    let owners = flattener.finish().map_err(cannot)?;
    fs::write(dir.join(OWNERS), owners.to_bytes()).map_err(cannot)?;
    fs::write(dir.join(CONFIG), &listed.config).map_err(cannot)?;
    // Otherwise a crash of the host could leave an image with empty files.
    let synced = File::open(dir).and_then(|dir| Ok(nix::unistd::syncfs(&dir)?));
    synced.map_err(cannot)
}

fn hex_of(digest: &str) -> Result<&str, String> {
    let is_hash = |hex: &&str| hex.len() == 64 && hex.bytes().all(|c| c.is_ascii_hexdigit());
    let hex = digest.strip_prefix("sha256:").filter(is_hash);
    hex.ok_or_else(|| format!("{digest:?} is not a digest: expected `sha256:` and 64 hex digits"))
}

#[cfg(test)]
mod tests;
