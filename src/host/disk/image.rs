//! The files of a disk, in memory. A copy shares all pages with the original, so it is cheap to
//! make one for each crash state, and to tell whether two are equal.

mod form;

use std::collections::{BTreeMap, HashMap};
use std::ffi::OsString;
use std::fs::{self, File};
use std::hash::{BuildHasher, Hash};
use std::io::{self, IoSlice};
use std::os::unix::fs::{FileExt, MetadataExt, symlink};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use rustc_hash::FxBuildHasher;
use sha2::{Digest, Sha256};

use super::model::{Attribute, FileState, Inode, Link, ROOT, Relink, Repair};
use super::restore::Restore;
pub use form::{EXTENDED_BYTES_MAX, Form, Times, set_times};

const PAGE_BYTES: usize = 4096;
const ZEROS: [u8; PAGE_BYTES] = [0; _];
/// The most bytes in one write to the host.
const WRITE_BYTES_MAX: usize = 256 << 10;

#[derive(Clone, Default)]
pub struct Image {
    nodes: BTreeMap<Inode, Arc<Node>>,
    names: Arc<Names>,
}

#[derive(Clone, Default)]
struct Names {
    entries: BTreeMap<Inode, BTreeMap<OsString, Inode>>,
    links: HashMap<Inode, Vec<Link>>,
}

#[derive(Clone, Default)]
struct Node {
    form: Form,
    times: Option<Times>,
    /// The store has chosen its time, so that tells states apart.
    is_dated: bool,
    size: u64,
    /// By their numbers. One that is missing holds zeros.
    pages: BTreeMap<u64, Arc<Page>>,
    hash: OnceLock<u64>,
}

#[derive(Clone)]
struct Page {
    bytes: [u8; PAGE_BYTES],
    hash: OnceLock<u64>,
}

impl Page {
    /// 0 for a page of zeros. A page never changes its number.
    fn digest(&self, number: u64) -> u64 {
        let compute = || {
            if self.bytes == ZEROS {
                0
            } else {
                hash((number, &Sha256::digest(self.bytes)[..]))
            }
        };
        *self.hash.get_or_init(compute)
    }
}

/// The hasher is almost linear, so sums of its results would cancel out without the last steps.
fn hash(value: impl Hash) -> u64 {
    let hash = FxBuildHasher.hash_one(value);
    let hash = (hash ^ hash >> 31).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    hash ^ hash >> 29
}

impl Node {
    fn digest(&self) -> u64 {
        *self.hash.get_or_init(|| {
            let pages = self.pages.iter().map(|(number, page)| page.digest(*number));
            let date = self.times.filter(|_| self.is_dated).map(|it| it.modified);
            hash((
                &self.form,
                date,
                self.size,
                pages.fold(0, u64::wrapping_add),
            ))
        })
    }

    fn write(&mut self, mut offset: u64, mut data: &[u8]) {
        self.size = self.size.max(offset + data.len() as u64);
        while !data.is_empty() {
            let number = offset / PAGE_BYTES as u64;
            let start = offset as usize % PAGE_BYTES;
            let piece = &data[..data.len().min(PAGE_BYTES - start)];
            if self.pages.contains_key(&number) || !ZEROS.starts_with(piece) {
                let new = || {
                    Arc::new(Page {
                        bytes: ZEROS,
                        hash: OnceLock::new(),
                    })
                };
                let page = Arc::make_mut(self.pages.entry(number).or_insert_with(new));
                page.bytes[start..][..piece.len()].copy_from_slice(piece);
                page.hash.take();
            }
            offset += piece.len() as u64;
            data = &data[piece.len()..];
        }
    }

    fn resize(&mut self, size: u64) {
        if size < self.size {
            self.write(size, &ZEROS[size as usize % PAGE_BYTES..]);
            self.pages.split_off(&size.div_ceil(PAGE_BYTES as u64));
        }
        self.size = size;
    }

    /// Leaves holes for the zeros.
    fn save(&self, path: &Path) -> io::Result<()> {
        let file = File::create_new(path)?;
        let mut run = Vec::new();
        let mut pages = self.pages.iter().peekable();
        while let Some((number, page)) = pages.next() {
            run.push(IoSlice::new(&page.bytes));
            let goes_on = pages.peek().is_some_and(|(next, _)| **next == number + 1);
            if !goes_on || run.len() * PAGE_BYTES == WRITE_BYTES_MAX {
                let first = number + 1 - run.len() as u64;
                write_all_at(&file, &mut run, first * PAGE_BYTES as u64)?;
                run.clear();
            }
        }
        file.set_len(self.size)
    }
}

fn write_all_at(file: &File, mut pages: &mut [IoSlice<'_>], mut offset: u64) -> io::Result<()> {
    while !pages.is_empty() {
        let bytes = rustix::io::retry_on_intr(|| rustix::io::pwritev(file, pages, offset))?;
        IoSlice::advance_slices(&mut pages, bytes);
        offset += bytes as u64;
    }
    Ok(())
}

impl Image {
    /// The files below a directory, under the host's inode numbers.
    pub fn read(top: &Path) -> io::Result<Image> {
        let mut image = Image::default();
        image.read_below(ROOT, top)?;
        Ok(image)
    }

    fn read_below(&mut self, inode: Inode, path: &Path) -> io::Result<()> {
        let form = Form::read(path)?;
        self.set_times(inode, Times::read(path)?);
        match form.mode & libc::S_IFMT {
            libc::S_IFDIR => {
                for entry in fs::read_dir(path)? {
                    let entry = entry?;
                    let child = Inode(entry.metadata()?.ino());
                    self.attach(
                        child,
                        &Link {
                            dir: inode,
                            name: entry.file_name(),
                        },
                    );
                    self.read_below(child, &entry.path())?;
                }
            }
            libc::S_IFREG => {
                let file = File::open(path)?;
                let mut piece = vec![0; WRITE_BYTES_MAX];
                let mut offset = 0;
                while let Ok(start) = rustix::fs::seek(&file, rustix::fs::SeekFrom::Data(offset))
                    && let bytes @ 1.. = file.read_at(&mut piece, start)?
                {
                    self.write(inode, start, &piece[..bytes]);
                    offset = start + bytes as u64;
                }
                self.resize(inode, file.metadata()?.len());
            }
            _ => {}
        }
        self.set_form(inode, form);
        Ok(())
    }

    /// Writes the files into an empty directory. Sockets, pipes and devices are left out.
    pub fn save(&self, top: &Path) -> io::Result<()> {
        self.save_below(ROOT, top, &mut HashMap::new())
    }

    fn save_below(
        &self,
        inode: Inode,
        path: &Path,
        saved: &mut HashMap<Inode, PathBuf>,
    ) -> io::Result<()> {
        if let Some(first) = saved.get(&inode) {
            return fs::hard_link(first, path);
        }
        let Some(node) = self.nodes.get(&inode) else {
            return Ok(());
        };
        match node.form.mode & libc::S_IFMT {
            libc::S_IFDIR => {
                fs::create_dir_all(path)?;
                for (name, child) in self.entries(inode) {
                    self.save_below(*child, &path.join(name), saved)?;
                }
            }
            libc::S_IFREG => node.save(path)?,
            libc::S_IFLNK => symlink(&node.form.target, path)?,
            _ => return Ok(()),
        }
        saved.insert(inode, path.to_owned());
        node.form.save(path)?;
        node.times.map_or(Ok(()), |it| it.save(path))
    }

    /// Does nothing if the file is missing or is not text.
    pub(crate) fn replace_text(&mut self, file: &Path, old: &str, new: &str) {
        let below = |dir, name| self.names.entries.get(&dir)?.get(name).copied();
        if let Some(file) = file.iter().try_fold(ROOT, below)
            && let Ok(text) = String::from_utf8(self.bytes(file, &(0..self.size(file))))
            && text.contains(old)
        {
            self.resize(file, 0);
            self.write(file, 0, text.replace(old, new).as_bytes());
        }
    }

    /// Equal for images that differ at most in times that the kernel has chosen.
    pub fn digest(&self) -> u64 {
        self.digest_below(ROOT)
    }

    fn digest_below(&self, inode: Inode) -> u64 {
        let own = self.nodes.get(&inode).map_or(0, |it| it.digest());
        self.entries(inode).fold(own, |sum, (name, child)| {
            hash((sum, name, self.digest_below(*child)))
        })
    }

    fn entries(&self, dir: Inode) -> impl Iterator<Item = (&OsString, &Inode)> {
        self.names.entries.get(&dir).into_iter().flatten()
    }

    fn node(&mut self, inode: Inode) -> &mut Node {
        let node = Arc::make_mut(self.nodes.entry(inode).or_default());
        node.hash.take();
        node
    }

    pub(super) fn set_form(&mut self, inode: Inode, form: Form) {
        self.node(inode).form = form;
    }

    pub(super) fn set_dated(&mut self, inode: Inode) {
        self.node(inode).is_dated = true;
    }

    pub(super) fn set_times(&mut self, inode: Inode, times: Times) {
        self.node(inode).times = Some(times);
    }

    pub(super) fn write(&mut self, file: Inode, offset: u64, data: &[u8]) {
        self.node(file).write(offset, data);
    }

    pub(super) fn size(&self, file: Inode) -> u64 {
        self.nodes.get(&file).map_or(0, |it| it.size)
    }

    /// Returns fewer bytes at the end of the file.
    pub(super) fn bytes(&self, file: Inode, range: &std::ops::Range<u64>) -> Vec<u8> {
        let Some(node) = self.nodes.get(&file) else {
            return Vec::new();
        };
        let mut bytes = Vec::new();
        let end = range.end.min(node.size);
        let mut at = range.start;
        while at < end {
            let page = node
                .pages
                .get(&(at / PAGE_BYTES as u64))
                .map_or(&ZEROS, |it| &it.bytes);
            let rest = &page[at as usize % PAGE_BYTES..];
            bytes.extend_from_slice(&rest[..rest.len().min((end - at) as usize)]);
            at += rest.len() as u64;
        }
        bytes
    }

    pub(super) fn resize(&mut self, file: Inode, size: u64) {
        self.node(file).resize(size);
    }

    pub(super) fn relink(&mut self, relink: &Relink) {
        let moves = relink.moves();
        for it in &moves {
            it.before.inspect(|at| self.detach(it.inode, at));
        }
        for it in &moves {
            it.after.inspect(|at| self.attach(it.inode, at));
        }
    }

    /// Forgets an inode and returns true, unless it has a name.
    pub(super) fn free(&mut self, inode: Inode) -> bool {
        inode != ROOT
            && !self.names.links.contains_key(&inode)
            && self.nodes.remove(&inode).is_some()
    }

    fn attach(&mut self, inode: Inode, at: &Link) {
        let names = Arc::make_mut(&mut self.names);
        names
            .entries
            .entry(at.dir)
            .or_default()
            .insert(at.name.clone(), inode);
        names.links.entry(inode).or_default().push(at.clone());
    }

    fn detach(&mut self, inode: Inode, at: &Link) {
        let names = Arc::make_mut(&mut self.names);
        names.entries.entry(at.dir).or_default().remove(&at.name);
        let links = names.links.entry(inode).or_default();
        links.retain(|it| it != at);
        if links.is_empty() {
            names.links.remove(&inode);
        }
    }
}

#[cfg(test)]
impl Image {
    /// The inode of each path below the top.
    pub(super) fn paths(&self) -> BTreeMap<PathBuf, Inode> {
        let links = self
            .names
            .links
            .iter()
            .flat_map(|(inode, links)| links.iter().map(move |it| (inode, it)));
        links
            .filter_map(|(inode, it)| Some((self.name(it.dir)?.join(&it.name), *inode)))
            .collect()
    }

    pub(super) fn mode(&self, inode: Inode) -> u32 {
        self.nodes[&inode].form.mode
    }

    pub(super) fn contents(&self, file: Inode) -> Vec<u8> {
        let node = &self.nodes[&file];
        let mut bytes = vec![0; (node.size as usize).next_multiple_of(PAGE_BYTES)];
        for (number, page) in &node.pages {
            bytes[*number as usize * PAGE_BYTES..][..PAGE_BYTES].copy_from_slice(&page.bytes);
        }
        bytes.truncate(node.size as usize);
        bytes
    }
}

impl Restore for Image {
    type Error = std::convert::Infallible;

    fn name(&self, inode: Inode) -> Option<PathBuf> {
        if inode == ROOT {
            return Some(PathBuf::new());
        }
        let link = self.names.links.get(&inode)?.last()?;
        Some(self.name(link.dir)?.join(&link.name))
    }

    fn repair(&mut self, state: &FileState) -> Result<(), Self::Error> {
        let node = self.node(state.file);
        for repair in &state.repairs {
            match repair {
                Repair::Resize(size) => node.resize(*size),
                Repair::Overwrite(patch) if patch.offset < node.size => {
                    node.write(patch.offset, patch.below(node.size))
                }
                Repair::Overwrite(_) => {}
            }
        }
        Ok(())
    }

    fn unname(&mut self, inode: Inode, at: &Link) -> Result<(), Self::Error> {
        self.detach(inode, at);
        Ok(())
    }

    fn name_again(&mut self, inode: Inode, at: &Link) -> Result<(), Self::Error> {
        self.attach(inode, at);
        Ok(())
    }

    fn reset(&mut self, inode: Inode, old: &Attribute) -> Result<(), Self::Error> {
        let node = self.node(inode);
        node.form.reset(old);
        if let (Attribute::Modified(old), Some(times)) = (old, &mut node.times) {
            times.modified = *old;
        }
        Ok(())
    }
}
