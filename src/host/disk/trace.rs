//! A recording of all changes to a disk, with their data and times, and its replay in memory.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Instant;

use super::image::{Form, Image, Times};
use super::model::{Attribute, Change, Inode, Model, Relink, Rules};
use super::restore::Restore;
use crate::faults::trigger::Operation;
use crate::text::pattern::file_class;

/// A recording ends when it takes this much memory.
const TRACE_BYTES_MAX: usize = 256 << 20;

pub struct Trace {
    first: Image,
    pub(super) steps: Vec<Step>,
    /// When the kernel was made to write all mapped pages back, in the order of the ends.
    pub(super) flushes: Vec<Range<Instant>>,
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
    /// The node has made this write through a memory map, at some time since the last sync.
    pub is_mapped: bool,
    /// Of an inode that is new, or whose attributes have changed.
    pub form: Option<Form>,
    pub times: Vec<Touched>,
}

pub struct Touched {
    pub inode: Inode,
    pub times: Times,
}

/// How the disk behaves in a replay.
#[derive(Debug, Clone, Default)]
pub struct Conduct {
    pub rules: Rules,
    /// The class of files whose syncs do nothing.
    pub ignored: Option<String>,
    /// The node is only killed, and so keeps what a failed sync has dropped.
    pub are_kills: bool,
    pub remedies: Remedies,
}

/// What the disk does in the store's place, so that a bug does not hide the next one.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Remedies {
    /// The classes of the files that are synced after each write.
    pub synced: BTreeSet<String>,
    /// The classes of the files that keep all their unsynced data, or none.
    pub whole: BTreeSet<String>,
    /// Each change of names is synced.
    pub names: bool,
}

/// A sync that a remedy adds.
enum Pending {
    File(Inode),
    Names,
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
            flushes: Vec::new(),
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

    /// The commonest numbers of writes between two neighbours among these moments.
    pub(crate) fn commonest_writes(&self, moments: &[Instant], most: usize) -> Vec<u32> {
        let is_write =
            |it: &&Step| matches!(&it.change, Change::Data { edit, .. } if !edit.is_resize());
        let times = Vec::from_iter(self.steps.iter().filter(is_write).map(|it| it.at));
        let before = |moment: Instant| times.partition_point(|it| *it < moment) as u32;
        let mut counts = Vec::from_iter(moments.windows(2).map(|it| before(it[1]) - before(it[0])));
        counts.retain(|it| *it > 0);
        counts.sort_unstable();
        let mut runs = Vec::from_iter(counts.chunk_by(u32::eq));
        runs.sort_by_key(|it| std::cmp::Reverse(it.len()));
        runs.iter().take(most).map(|it| it[0]).collect()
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

    /// What a kill at this instant leaves.
    pub(crate) fn image_at(&self, instant: Instant) -> Image {
        let mut replay = self.replay(Conduct {
            are_kills: true,
            ..Conduct::default()
        });
        for _ in self.steps.iter().take_while(|it| it.at < instant) {
            replay.step();
        }
        replay.image
    }

    /// The writes through a memory map that the disk sees only between a point, which is `at` this
    /// instant, and the next sync. The node may have made them before, and then a kill keeps them.
    /// A sync that began before the store last `answered` may lack the writes of that call.
    pub(super) fn unseen(
        &self,
        point: usize,
        at: Instant,
        answered: Option<Instant>,
    ) -> impl Iterator<Item = &Step> {
        let mut flushes = self.flushes.iter();
        let flush = flushes.find(|it| it.end >= at && Some(it.start) > answered);
        let until = flush.map_or(at, |it| it.end);
        let later = self.steps.iter().skip(point);
        let later = later.take_while(move |it| it.at < until || !it.change.is_sync());
        later.filter(|it| it.is_mapped)
    }

    /// Adds these writes to the [image](Self::image_at) of an instant. False if there are none.
    pub(crate) fn add_unseen(
        &self,
        image: &mut Image,
        at: Instant,
        answered: Option<Instant>,
    ) -> bool {
        let point = self.steps.iter().take_while(|it| it.at < at).count();
        !write_unseen(self.unseen(point, at, answered), image).is_empty()
    }

    pub(super) fn replay(&self, conduct: Conduct) -> Replay<'_> {
        Replay {
            steps: &self.steps,
            done: 0,
            image: self.first.clone(),
            model: Model::new(conduct.rules),
            pending: None,
            conduct,
        }
    }
}

/// Leaves out the writes that do not fit the image yet. Returns the bytes written to each file.
pub(super) fn write_unseen<'a>(
    steps: impl Iterator<Item = &'a Step>,
    image: &mut Image,
) -> BTreeMap<String, u64> {
    let mut bytes = BTreeMap::<String, u64>::new();
    for step in steps {
        if let Change::Data { file, edit } = &step.change
            && edit.range.end <= image.size(*file)
            && let Some(name) = image.name(*file)
        {
            *bytes.entry(name.to_string_lossy().into()).or_default() += step.data.len() as u64;
            image.write(*file, edit.range.start, &step.data);
        }
    }
    bytes
}

pub(super) struct Replay<'a> {
    steps: &'a [Step],
    pub done: usize,
    /// What the node sees.
    pub image: Image,
    pub model: Model,
    conduct: Conduct,
    pending: Option<Pending>,
}

impl Replay<'_> {
    #[cfg(test)]
    pub fn done_steps(&self) -> &[Step] {
        &self.steps[..self.done]
    }

    /// Whether a remedy syncs the last change before the node learns of it.
    pub fn is_about_to_sync(&self) -> bool {
        self.pending.is_some()
    }

    /// The class of the file's name, if it has one.
    pub fn class_of(&self, file: Inode) -> Option<String> {
        Some(file_class(&self.image.name(file)?.to_string_lossy()))
    }

    /// What the model hears of a change to the file of this name.
    fn conducted(&mut self, change: &Change, name: Option<&str>) -> Change {
        let Conduct {
            ignored, remedies, ..
        } = &self.conduct;
        let class = || name.map(file_class);
        match change {
            Change::Sync(it) if ignored.is_some() && *ignored == class() => {
                return Change::IgnoredSync(it.file);
            }
            Change::FailedSync(file) if self.conduct.are_kills => return Change::sync(*file),
            Change::Data { file, .. } | Change::Attribute { inode: file, .. }
                if !remedies.synced.is_empty()
                    && class().is_some_and(|it| remedies.synced.contains(&it)) =>
            {
                self.pending = Some(Pending::File(*file));
            }
            Change::Names(_) | Change::Attribute { .. } if remedies.names => {
                self.pending = Some(Pending::Names);
            }
            _ => {}
        }
        change.clone()
    }

    /// Makes the next change. Returns `None` if it is not worth naming.
    pub fn step(&mut self) -> Option<FileOperation> {
        let step = self.steps.get(self.done)?;
        self.done += 1;
        match self.pending.take() {
            Some(Pending::File(file)) => self.model.record(Change::sync(file)),
            Some(Pending::Names) => self.model.sync_names(),
            None => {}
        }
        let inode = step.change.inode();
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
            Change::Sync(_)
            | Change::SyncDirectory(_)
            | Change::FailedSync(_)
            | Change::IgnoredSync(_) => Some(Operation::Sync),
            Change::Attribute {
                inode,
                old: Attribute::Modified(_),
            } => {
                self.image.set_dated(*inode);
                None
            }
            _ => None,
        };
        for it in &step.times {
            self.image.set_times(it.inode, it.times);
        }
        let change = self.conducted(&step.change, before.as_deref());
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
