//! Looks for the model's choices that leave given files. One last crash with all of them is the
//! proof.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::path::PathBuf;

use super::device::FileSystem;
use super::program::TOP;
use crate::faults::loss::{LeftBy, Reason};
use crate::host::disk::Image;
use crate::host::disk::model::{
    Change, Choice, CrashState, Entry, Inode, PAGE_BYTES, Relink, SECTOR_BYTES, Subject,
};
use crate::host::disk::restore::Restore;
use crate::host::disk::trace::Replay;

const CREATION: &str = "a new name is lost";
const REMOVAL: &str = "a removed name is back";
const RENAME: &str = "a rename is lost";
const RESIZE: &str = "a resize is lost";
const ATTRIBUTE: &str = "a new mode is lost";
const DESPITE_SYNC: &str = "a name is lost despite a later sync of something else";
const ONLY_EXT4: &str = "only ext4 can leave it";
const ONLY_XFS: &str = "only XFS can leave it";
const END: &str = "a file's end is lost";
const WITHIN_WRITE: &str = "a file ends within a write";
const HOLE: &str = "a new page holds zeros";
const SECTOR: &str = "a sector has an older version";
const TORN: &str = "a page is torn";
const REPLACED: &str = "a renamed file lacks data";
const ZEROS: &str = "a file has its new size, and zeros at its end";
const TAIL: &str = "bytes that a truncation has cut off are back";
pub const RULES: [&str; 16] = [
    CREATION,
    REMOVAL,
    RENAME,
    RESIZE,
    ATTRIBUTE,
    DESPITE_SYNC,
    ONLY_EXT4,
    ONLY_XFS,
    END,
    WITHIN_WRITE,
    HOLE,
    SECTOR,
    TORN,
    REPLACED,
    ZEROS,
    TAIL,
];

pub struct Explanation {
    /// Those that it needs, although it loses as little as it can.
    pub rules: BTreeSet<&'static str>,
    pub has_renamed_loss: bool,
}

#[derive(Clone, Default)]
struct Answers {
    /// How many of the latest entries of the journal are lost.
    undone: u64,
    /// The others lose nothing. An answer that is too high counts as the highest.
    given: HashMap<Subject, u64>,
}

struct Crashed {
    image: Image,
    state: CrashState,
    asked: HashMap<Subject, u64>,
}

#[derive(PartialEq)]
struct Found {
    mode: u32,
    contents: Vec<u8>,
}

fn files(image: &Image, top: &str) -> BTreeMap<PathBuf, Found> {
    let found = |(path, inode): (PathBuf, Inode)| {
        let path = path
            .strip_prefix(top)
            .ok()
            .filter(|it| !it.as_os_str().is_empty())?;
        Some((
            path.to_owned(),
            Found {
                mode: image.mode(inode),
                contents: image.contents(inode),
            },
        ))
    };
    image.paths().into_iter().filter_map(found).collect()
}

pub fn in_words(image: &Image) -> String {
    let run = |run: &[u8]| format!("{}{}", char::from(run[0].max(b'.')), run.len());
    let file = |(path, it): (PathBuf, Found)| {
        let runs = Vec::from_iter(it.contents.chunk_by(u8::eq).map(run));
        format!(
            "{} {:o} [{}]",
            path.display(),
            it.mode & 0o777,
            runs.join(" ")
        )
    };
    Vec::from_iter(files(image, "").into_iter().map(file)).join("; ")
}

impl Answers {
    fn crash(&self, replay: &Replay<'_>) -> Crashed {
        let mut asked = HashMap::new();
        let mut names = 0;
        let is_strict = replay.model.rules().is_strict;
        let choose = &mut |Choice { subject, among }| {
            asked.insert(subject, among);
            names += u64::from(subject == Subject::Names);
            match subject {
                Subject::Names if is_strict => u64::from(names > self.undone),
                Subject::Names => (among - 1).saturating_sub(self.undone),
                Subject::Tear(_) => 0,
                _ => self
                    .given
                    .get(&subject)
                    .map_or(among - 1, |it| *it.min(&(among - 1))),
            }
        };
        let state = replay.model.crash(choose);
        let mut image = replay.image.clone();
        let Ok(_) = image.restore(state.clone());
        Crashed {
            image,
            state,
            asked,
        }
    }

    /// Takes the highest answer that fits, if one does.
    fn settle(
        &mut self,
        replay: &Replay<'_>,
        subject: Subject,
        fits: &mut dyn FnMut(&mut Answers, &Crashed) -> bool,
    ) -> bool {
        self.given.remove(&subject);
        let crashed = self.crash(replay);
        let lower = (0..crashed.asked.get(&subject).map_or(0, |it| it - 1)).rev();
        fits(self, &crashed)
            || lower.into_iter().any(|answer| {
                self.given.insert(subject, answer);
                let crashed = self.crash(replay);
                fits(self, &crashed)
            })
    }

    fn settle_size(&mut self, replay: &Replay<'_>, file: Inode, size: usize) -> bool {
        let subject = Subject::Size(file);
        if !replay.model.rules().is_strict {
            return self.settle(replay, subject, &mut |_, it| {
                it.image.contents(file).len() == size
            });
        }
        // Each byte is a possibility.
        self.given.insert(subject, 0);
        let least = self.crash(replay).image.contents(file).len();
        self.given
            .insert(subject, size.saturating_sub(least) as u64);
        self.crash(replay).image.contents(file).len() == size
    }

    fn settle_page(&mut self, replay: &Replay<'_>, file: Inode, page: u64, wanted: &[u8]) -> bool {
        let end = (page + PAGE_BYTES).min(wanted.len() as u64);
        let holds = |crashed: &Crashed, from: u64, bytes: u64| {
            let range = from as usize..end.min(from + bytes) as usize;
            crashed.image.contents(file)[range.clone()] == wanted[range]
        };
        let sectors = (page..end).step_by(SECTOR_BYTES as usize);
        let forget = |answers: &mut Answers| {
            sectors
                .clone()
                .for_each(|offset| _ = answers.given.remove(&Subject::Sector { file, offset }))
        };
        let subject = Subject::Page { file, offset: page };
        forget(self);
        self.settle(replay, subject, &mut |_, it| holds(it, page, PAGE_BYTES))
            || self.settle(replay, subject, &mut |answers, _| {
                forget(answers);
                sectors.clone().all(|offset| {
                    answers.settle(replay, Subject::Sector { file, offset }, &mut |_, it| {
                        holds(it, offset, SECTOR_BYTES)
                    })
                })
            })
    }

    fn settle_file(&mut self, replay: &Replay<'_>, file: Inode, wanted: &[u8]) -> bool {
        self.settle(replay, Subject::Resizes(file), &mut |answers, _| {
            let mut pages = (0..wanted.len() as u64).step_by(PAGE_BYTES as usize);
            answers.settle_size(replay, file, wanted.len())
                && pages.all(|page| answers.settle_page(replay, file, page, wanted))
        })
    }
}

pub fn explain(replay: &Replay<'_>, left: &Image, by: FileSystem) -> Option<Explanation> {
    let wanted = files(left, "");
    let modes = |files: &BTreeMap<PathBuf, Found>| {
        Vec::from_iter(files.iter().map(|(path, it)| (path.clone(), it.mode)))
    };
    let entries = replay.model.crash(&mut |_| 0).undone.len() as u64;
    (0..=entries).find_map(|undone| {
        let mut answers = Answers {
            undone,
            given: [(Subject::FileSystem, u64::from(by == FileSystem::Ext4))].into(),
        };
        let image = answers.crash(replay).image;
        let inodes = image.paths();
        let mut settle = |(path, it): (&PathBuf, &Found)| {
            answers.settle_file(replay, inodes[&PathBuf::from(TOP).join(path)], &it.contents)
        };
        if modes(&files(&image, TOP)) != modes(&wanted) || !wanted.iter().all(&mut settle) {
            return None;
        }
        let crashed = answers.crash(replay);
        let other = if by == FileSystem::Ext4 { LeftBy::Xfs } else { LeftBy::Ext4 };
        let is_proof = files(&crashed.image, TOP) == wanted && crashed.state.left_by != Some(other);
        is_proof.then(|| Explanation {
            rules: rules(replay, &answers, &crashed),
            has_renamed_loss: has_renamed_loss(&crashed.state),
        })
    })
}

fn has_renamed_loss(state: &CrashState) -> bool {
    state
        .files
        .iter()
        .any(|it| matches!(it.reason, Reason::RenamedFirst { .. }))
}

fn rules(replay: &Replay<'_>, answers: &Answers, crashed: &Crashed) -> BTreeSet<&'static str> {
    let state = &crashed.state;
    // The later entries are lost only because the earliest is.
    let mut rules = BTreeSet::from_iter(state.undone.last().map(|it| match it {
        Entry::Names(Relink::Create { .. } | Relink::Link { .. }) => CREATION,
        Entry::Names(Relink::Remove { .. }) => REMOVAL,
        Entry::Names(_) => RENAME,
        Entry::Attribute { .. } => ATTRIBUTE,
        Entry::Size => RESIZE,
    }));
    let changes = || replay.done_steps().iter().map(|it| &it.change);
    if let Some(Entry::Names(lost)) = state.undone.last() {
        let mut later = changes()
            .rev()
            .take_while(|it| !matches!(it, Change::Names(it) if it == lost));
        rules.extend(
            later
                .any(|it| matches!(it, Change::Sync(_)))
                .then_some(DESPITE_SYNC),
        );
    }
    rules.extend((state.left_by == Some(LeftBy::Ext4)).then_some(ONLY_EXT4));
    rules.extend((state.left_by == Some(LeftBy::Xfs)).then_some(ONLY_XFS));
    rules.extend((has_renamed_loss(state) && state.undone.is_empty()).then_some(REPLACED));
    let has_old_tail = |change: &Change| match change {
        Change::Data { file, edit } if edit.is_resize() && state.undone.is_empty() => {
            let byte = |image: &Image| {
                image
                    .contents(*file)
                    .get(edit.range.start as usize)
                    .copied()
            };
            let old = edit.replaced.first().copied().filter(|it| *it != 0);
            old.is_some() && crashed.image.name(*file).is_some() && byte(&crashed.image) == old
        }
        _ => false,
    };
    let has_zeros = |change: &Change| match change {
        Change::Data { file, edit } if edit.range.end > edit.size_before && !edit.is_resize() => {
            let left = crashed
                .image
                .name(*file)
                .map(|_| crashed.image.contents(*file));
            left.is_some_and(|it| it.len() as u64 == edit.range.end && it.last() == Some(&0))
        }
        _ => false,
    };
    let is_ext4_only = state.left_by == Some(LeftBy::Ext4);
    rules.extend((is_ext4_only && changes().any(has_zeros)).then_some(ZEROS));
    rules.extend(changes().any(has_old_tail).then_some(TAIL));
    let is_lost = |subject: &Subject| {
        answers
            .given
            .get(subject)
            .zip(crashed.asked.get(subject))
            .is_some_and(|(given, among)| given + 1 < *among)
    };
    for subject in answers.given.keys().filter(|it| is_lost(it)) {
        match *subject {
            Subject::Size(file) => {
                let size = crashed.image.contents(file).len() as u64;
                let is_end = |it: &Change| matches!(it, Change::Data { file: own, edit } if *own == file && [edit.size_before, edit.size_after()].contains(&size));
                rules.insert(if changes().any(is_end) { END } else { WITHIN_WRITE });
            }
            Subject::Page { .. } if answers.given[subject] == 0 => _ = rules.insert(HOLE),
            Subject::Sector { file, offset } => {
                let page = offset - offset % PAGE_BYTES;
                let others = (page..page + PAGE_BYTES)
                    .step_by(SECTOR_BYTES as usize)
                    .map(|offset| Subject::Sector { file, offset });
                let mut later = others.skip_while(|it| it != subject);
                rules.insert(SECTOR);
                let is_kept = |it: Subject| {
                    crashed.asked.get(&it) == crashed.asked.get(subject) && !is_lost(&it)
                };
                rules.extend(later.any(is_kept).then_some(TORN));
            }
            _ => {}
        }
    }
    rules
}
