//! Walks through all crash states of small histories.

use std::collections::{BTreeMap, BTreeSet};

use super::contents::{PAGE_BYTES, Patch, SECTOR_BYTES};
use super::*;

const SECTOR: usize = SECTOR_BYTES as usize;
const PAGE: usize = PAGE_BYTES as usize;
const OTHER: Inode = Inode(2);

const USUAL: Rules = Rules {
    is_strict: false,
    is_first: false,
};
const STRICT: Rules = Rules {
    is_strict: true,
    ..USUAL
};
const FIRST: Rules = Rules {
    is_first: true,
    ..USUAL
};

mod first;

/// Files in memory. A name with a `/` is in a second directory.
struct Memory {
    model: Model,
    names: BTreeMap<String, Inode>,
    data: BTreeMap<Inode, Vec<u8>>,
}

fn link(name: &str) -> Link {
    Link {
        dir: if name.contains('/') { OTHER } else { ROOT },
        name: name.into(),
    }
}

impl Memory {
    fn new(rules: Rules) -> Memory {
        Memory {
            model: Model::new(rules),
            names: BTreeMap::new(),
            data: BTreeMap::new(),
        }
    }

    /// Has the durable file `f`.
    fn with_old(rules: Rules, bytes: usize) -> Memory {
        let mut disk = Memory::new(rules);
        disk.write("f", 0, b'A', bytes);
        disk.model.record(Change::SyncAll);
        disk
    }

    fn open(&mut self, name: &str) -> Inode {
        *self.names.entry(name.to_owned()).or_insert_with(|| {
            let inode = Inode(10 + self.data.len() as u64);
            self.data.insert(inode, Vec::new());
            self.model.record(Change::Names(Relink::Create {
                inode,
                at: link(name),
            }));
            inode
        })
    }

    /// Without bytes, resizes the file to `start`.
    fn write(&mut self, name: &str, start: usize, byte: u8, bytes: usize) {
        let file = self.open(name);
        let data = self.data.get_mut(&file).unwrap();
        let end = start + bytes;
        let taken = if bytes == 0 { usize::MAX } else { bytes };
        let edit = Edit {
            range: start as u64..end as u64,
            size_before: data.len() as u64,
            replaced: data.iter().skip(start).take(taken).copied().collect(),
            fresh: vec![
                data.len().div_ceil(PAGE) as u64..end.div_ceil(PAGE) as u64;
                usize::from(bytes > 0 && end > data.len().next_multiple_of(PAGE))
            ],
        };
        data.resize(if bytes == 0 { end } else { end.max(data.len()) }, 0);
        data[start..end].fill(byte);
        self.model.record(Change::Data { file, edit });
    }

    fn resize(&mut self, name: &str, size: usize) {
        self.write(name, size, 0, 0);
    }

    fn call(&mut self, change: fn(Inode) -> Change, name: &str) {
        let file = self.open(name);
        self.model.record(change(file));
    }

    fn rename(&mut self, from: &str, to: &str) {
        let inode = self.names.remove(from).unwrap();
        self.model.record(Change::Names(Relink::Rename {
            inode,
            is_directory: false,
            from: link(from),
            to: link(to),
            replaced: self.names.insert(to.to_owned(), inode),
            removed_bytes: 0,
        }));
    }

    /// Describes each file by its runs of equal bytes, as in `f=A200,B3`.
    fn after(&self, state: &CrashState) -> String {
        let mut data = self.data.clone();
        for file in &state.files {
            let data = data.get_mut(&file.file).unwrap();
            for repair in &file.repairs {
                match repair {
                    Repair::Resize(size) => data.resize(*size as usize, 0),
                    Repair::Overwrite(Patch { offset, bytes }) => {
                        let old = data.iter_mut().skip(*offset as usize);
                        old.zip(bytes).for_each(|(old, new)| *old = *new);
                    }
                }
            }
        }
        let mut names = self.names.clone();
        for entry in &state.undone {
            let Entry::Names(relink) = entry else {
                continue;
            };
            let name = |link: &Link| link.name.to_string_lossy().into_owned();
            for it in relink.moves() {
                assert_eq!(
                    it.after.map(|at| names.remove(&name(at)).unwrap()),
                    it.after.map(|_| it.inode)
                );
            }
            names.extend(
                relink
                    .moves()
                    .iter()
                    .filter_map(|it| Some((name(it.before?), it.inode))),
            );
        }
        let run = |run: &[u8]| format!("{}{}", char::from(run[0].max(b'.')), run.len());
        let runs = |inode| Vec::from_iter(data[inode].chunk_by(u8::eq).map(run)).join(",");
        Vec::from_iter(
            names
                .iter()
                .map(|(name, inode)| format!("{name}={}", runs(inode))),
        )
        .join(" ")
    }

    fn clean(&self) -> String {
        self.after(&self.model.crash(&mut |_| 0))
    }

    fn reasons(&self) -> Vec<(u64, Reason)> {
        let files = self.model.crash(&mut |_| 0).files.into_iter();
        files.map(|it| (it.lost_bytes, it.reason)).collect()
    }

    /// Counts through all sequences of answers.
    fn states(&self) -> BTreeSet<String> {
        let mut states = BTreeSet::new();
        let mut prefix = Vec::new();
        loop {
            let mut asked = Vec::new();
            states.insert(self.after(&self.model.crash(&mut |choice| {
                let answer = prefix.get(asked.len()).copied().unwrap_or(0);
                asked.push((answer, choice.among));
                answer
            })));
            let Some(last) = asked.iter().rposition(|(answer, n)| answer + 1 < *n) else {
                return states;
            };
            prefix = asked[..=last].iter().map(|(answer, _)| *answer).collect();
            prefix[last] += 1;
        }
    }

    #[track_caller]
    fn assert_states(&self, expected: &[&str]) {
        assert_eq!(
            self.states(),
            expected.iter().map(|it| it.to_string()).collect()
        );
    }
}

fn data_sync(file: Inode) -> Change {
    Change::Sync(Synced {
        file,
        is_data: true,
        range: None,
    })
}

impl Memory {
    fn left_by(&self) -> LeftBy {
        self.model.crash(&mut |_| 0).left_by.unwrap()
    }
}

#[test]
fn an_append_ends_where_a_write_did_and_may_hold_zeros() {
    let mut disk = Memory::with_old(USUAL, 5);
    disk.write("f", 5, b'B', 1);
    disk.write("f", 6, b'C', 2);
    disk.assert_states(&[
        "f=A5",
        "f=A5,.1",
        "f=A5,B1",
        "f=A5,.3",
        "f=A5,B1,.2",
        "f=A5,B1,C2",
    ]);
    assert_eq!(disk.reasons(), [(3, Reason::NotSynced)]);
    disk.call(Change::sync, "f");
    disk.assert_states(&["f=A5,B1,C2"]);
}

#[test]
fn a_new_page_is_whole_or_missing_and_an_old_one_may_be_torn() {
    let mut disk = Memory::with_old(USUAL, PAGE);
    disk.write("f", PAGE, b'B', 2 * PAGE);
    disk.assert_states(&[
        "f=A4096",
        "f=A4096,.4096",
        "f=A4096,B4096",
        "f=A4096,.8192",
        "f=A4096,.4096,B4096",
        "f=A4096,B4096,.4096",
        "f=A4096,B8192",
    ]);
    let mut disk = Memory::with_old(USUAL, 2 * SECTOR);
    disk.write("f", 0, b'B', 2 * SECTOR);
    disk.assert_states(&["f=A1024", "f=A512,B512", "f=B512,A512", "f=B1024"]);
}

#[test]
fn xfs_can_leave_a_replaced_file_empty() {
    let mut disk = Memory::with_old(USUAL, 3);
    disk.write("tmp", 0, b'B', 2);
    disk.rename("tmp", "f");
    disk.model.record(Change::SyncDirectory(ROOT));
    disk.assert_states(&["f=", "f=B2"]);
    assert_eq!(disk.left_by(), LeftBy::Xfs);
    assert_eq!(
        disk.reasons(),
        [(2, Reason::RenamedFirst { from: "tmp".into() })]
    );
}

#[test]
fn a_sync_commits_the_journal_only_as_far_as_its_file_needs() {
    let renamed = |sync: fn(Inode) -> Change, name| {
        let mut disk = Memory::with_old(USUAL, 1);
        disk.open("log");
        disk.model.record(Change::SyncAll);
        disk.rename("f", "g");
        disk.call(sync, name);
        disk
    };
    assert_eq!(renamed(Change::sync, "log").clean(), "f=A1 log=");
    assert_eq!(renamed(Change::sync, "log").left_by(), LeftBy::Both);
    assert_eq!(renamed(data_sync, "g").left_by(), LeftBy::Ext4);
    renamed(Change::sync, "g").assert_states(&["g=A1 log="]);
    renamed(Change::sync, "new").assert_states(&["g=A1 log= new="]);
}

#[test]
fn a_synchronous_write_leaves_the_other_pages_alone() {
    let mut disk = Memory::with_old(USUAL, 2 * PAGE);
    disk.write("f", 0, b'B', 1);
    disk.write("f", PAGE, b'C', 1);
    let file = disk.open("f");
    disk.model.record(Change::Sync(Synced {
        file,
        is_data: true,
        range: Some(PAGE_BYTES..PAGE_BYTES + 1),
    }));
    disk.assert_states(&["f=A4096,C1,A4095", "f=B1,A4095,C1,A4095"]);
}

#[test]
fn a_sync_of_a_range_keeps_only_the_size_that_its_writes_need() {
    let synced = |pages: Range<u64>| {
        let mut disk = Memory::with_old(USUAL, 1);
        disk.write("f", 0, b'B', 2);
        disk.write("f", 3 * PAGE, b'C', 1);
        let file = disk.open("f");
        disk.model.record(Change::Sync(Synced {
            file,
            is_data: true,
            range: Some(pages.start * PAGE_BYTES..pages.end * PAGE_BYTES),
        }));
        disk.clean()
    };
    assert_eq!(synced(0..2), "f=B2");
    assert_eq!(synced(1..2), "f=A1");
    assert_eq!(synced(9..1 << 40), "f=A1");
    assert_eq!(synced(0..1 << 40), "f=B2,.12286,C1");
}

#[test]
fn posix_loses_any_name_and_tears_a_sector() {
    let mut disk = Memory::new(STRICT);
    disk.open("a");
    disk.call(Change::sync, "b");
    disk.assert_states(&["", "a=", "b=", "a= b="]);
    let mut disk = Memory::with_old(STRICT, 3);
    disk.write("f", 0, b'B', 3);
    disk.assert_states(&["f=A3", "f=B1,A2", "f=B2,A1", "f=B3"]);
}

#[test]
fn dropped_pages_are_lost_unless_they_are_written_again() {
    let mut disk = Memory::with_old(USUAL, PAGE);
    disk.write("f", 0, b'B', 2 * PAGE + 2);
    disk.call(Change::FailedSync, "f");
    disk.call(Change::sync, "f");
    disk.assert_states(&["f=A4096,.4098"]);
    disk.write("f", 2 * PAGE + 2, b'C', 1);
    disk.call(Change::sync, "f");
    disk.assert_states(&["f=A4096,.4096,B2,C1"]);
    assert_eq!(disk.reasons(), [(2 * PAGE_BYTES, Reason::SyncFailed)]);
}

#[test]
fn a_long_history_stays_within_the_limits() {
    let mut disk = Memory::with_old(USUAL, 1);
    disk.write("small", 0, b'B', 1);
    for _ in 0..CHANGES_MAX + 1 {
        disk.write("f", 0, b'C', 1);
    }
    assert!(disk.model.edits < 10, "{}", disk.model.edits);
    assert_eq!(disk.clean(), "f=C1");
    for _ in 0..CHANGES_MAX / 2 + 1 {
        disk.rename("f", "g");
        disk.rename("g", "f");
    }
    assert!(disk.model.journal.len() < 10);
}
