//! A recording of all changes to a disk, with their data and times, and its replay in memory.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Instant;

use super::image::{Form, Image};
use super::model::{Change, Inode, Model, Relink, Rules};
use super::restore::Restore;
use crate::faults::trigger::Operation;
use crate::text::pattern::file_class;

/// A recording ends when it takes this much memory.
const TRACE_BYTES_MAX: usize = 256 << 20;

pub struct Trace {
    first: Image,
    pub(super) steps: Vec<Step>,
    bytes: usize,
    /// Set if the recording has ended early.
    pub cut: Option<Cut>,
}

pub struct Cut {
    pub at: Instant,
    pub why: String,
}

pub struct Step {
    /// The node learns of the change only later.
    pub at: Instant,
    pub change: Change,
    /// What a write has written.
    pub data: Vec<u8>,
    /// Of an inode that is new, or whose mode has changed.
    pub form: Option<Form>,
}

/// How the disk behaves in a replay.
#[derive(Debug, Clone, Default)]
pub struct Conduct {
    /// See [`Rules::Posix`].
    pub strict_names: bool,
    /// The class of files whose syncs do nothing.
    pub ignored: Option<String>,
}

/// A change as people name it.
#[derive(Debug, Clone)]
pub struct FileOperation {
    pub operation: Operation,
    pub file: String,
}

impl Trace {
    /// All of `first` is durable.
    pub(super) fn new(first: Image) -> Trace {
        Trace {
            first,
            steps: Vec::new(),
            bytes: 0,
            cut: None,
        }
    }

    /// An error says why the recording cannot go on.
    pub(super) fn push(&mut self, step: Result<Step, String>) {
        let why = match step {
            Ok(step) if self.bytes <= TRACE_BYTES_MAX => {
                self.bytes += size_of::<Step>() + step.data.len();
                if let Change::Data { edit, .. } = &step.change {
                    self.bytes += edit.replaced.len();
                }
                return self.steps.push(step);
            }
            Ok(_) => format!("it reached its limit of {} MiB", TRACE_BYTES_MAX >> 20),
            Err(why) => why,
        };
        self.cut = Some(Cut {
            at: Instant::now(),
            why,
        });
    }

    pub fn has_writes(&self, within: &Range<Instant>) -> bool {
        let is_write = |it: &Step| matches!(it.change, Change::Data { .. } | Change::Names(_));
        self.steps
            .iter()
            .any(|it| within.contains(&it.at) && is_write(it))
    }

    /// The classes of the files that were synced within a time.
    pub fn synced(&self, within: &Range<Instant>) -> BTreeSet<String> {
        let mut replay = self.replay(Conduct::default());
        let synced = self.steps.iter().filter_map(|step| {
            replay
                .step()
                .filter(|_| matches!(step.change, Change::Sync(_)) && within.contains(&step.at))
        });
        synced.map(|it| file_class(&it.file)).collect()
    }

    pub(super) fn replay(&self, conduct: Conduct) -> Replay<'_> {
        Replay {
            steps: &self.steps,
            done: 0,
            image: self.first.clone(),
            model: Model::new(if conduct.strict_names { Rules::Posix } else { Rules::Ext4 }),
            conduct,
        }
    }
}

pub(super) struct Replay<'a> {
    steps: &'a [Step],
    pub done: usize,
    /// What the node sees.
    pub image: Image,
    pub model: Model,
    conduct: Conduct,
}

impl Replay<'_> {
    /// Makes the next change. Returns `None` if it is not worth naming.
    pub fn step(&mut self) -> Option<FileOperation> {
        let step = self.steps.get(self.done)?;
        self.done += 1;
        let mut change = step.change.clone();
        let inode = change.inode();
        let name = |image: &Image, inode: Option<Inode>| {
            Some(image.name(inode?)?.to_string_lossy().into_owned())
        };
        let before = name(&self.image, inode);
        if let Some((inode, form)) = inode.zip(step.form.clone()) {
            self.image.set_form(inode, form);
        }
        let operation = match &step.change {
            Change::Names(relink) => {
                self.image.relink(relink);
                Some(match relink {
                    Relink::Create { .. } | Relink::Link { .. } => Operation::Create,
                    Relink::Remove { .. } => Operation::Remove,
                    Relink::Rename { .. } | Relink::Exchange { .. } => Operation::Rename,
                })
            }
            Change::Data { file, edit } if edit.is_resize() => {
                self.image.resize(*file, edit.range.start);
                Some(Operation::Truncate)
            }
            Change::Data { file, edit } => {
                self.image.write(*file, edit.range.start, &step.data);
                Some(Operation::Write)
            }
            Change::Sync(file) => {
                let ignored = self.conduct.ignored.as_ref().zip(before.as_ref());
                if ignored.is_some_and(|(class, name)| *class == file_class(name)) {
                    change = Change::IgnoredSync(*file);
                }
                Some(Operation::Sync)
            }
            Change::SyncDirectory(_) | Change::FailedSync(_) | Change::IgnoredSync(_) => {
                Some(Operation::Sync)
            }
            _ => None,
        };
        let file = before.or_else(|| name(&self.image, inode));
        self.model.record(change);
        for inode in self.model.take_released() {
            if self.image.free(inode) {
                self.model.record(Change::Free(inode));
            }
        }
        Some(FileOperation {
            operation: operation?,
            file: file.map(|it| if it.is_empty() { ".".to_owned() } else { it })?,
        })
    }
}
