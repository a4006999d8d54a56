//! Tests of file contents after a power cut.

use std::collections::BTreeSet;
use std::fs::OpenOptions;
use std::os::unix::fs::FileExt;

use rand::SeedableRng;

use super::changed::SECTOR_BYTES;
use super::*;

struct Disk {
    dir: tempfile::TempDir,
    unsynced: Unsynced,
}

impl Disk {
    fn new() -> Disk {
        Disk::with_names(false)
    }

    fn with_names(strict: bool) -> Disk {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("aside")).unwrap();
        let unsynced = Unsynced::new(dir.path().join("aside"), strict);
        Disk { dir, unsynced }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn open(&mut self, name: &str) -> File {
        let path = self.path(name);
        if !path.exists() {
            self.unsynced.made(&path);
        }
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true).truncate(false);
        options.open(path).unwrap()
    }

    fn write(&mut self, name: &str, offset: u64, text: &str) {
        let file = self.open(name);
        let bytes = text.len() as u64;
        self.unsynced.before_write(&file, offset, bytes).unwrap();
        file.write_all_at(text.as_bytes(), offset).unwrap();
    }

    /// Truncates a file as `O_TRUNC` does, then writes `text` and closes the file.
    fn rewrite(&mut self, name: &str, text: &str) {
        let file = self.open(name);
        self.unsynced.before_resize(&file, 0).unwrap();
        file.set_len(0).unwrap();
        self.write(name, 0, text);
        self.unsynced.closed(&file).unwrap();
    }

    fn sync(&mut self, name: &str) {
        let ino = fs::metadata(self.path(name)).unwrap().ino();
        self.unsynced.synced(ino);
    }

    fn text(&self, name: &str) -> Option<String> {
        fs::read_to_string(self.path(name)).ok()
    }
}

#[test]
fn only_synced_data_survives() {
    let mut disk = Disk::new();
    disk.write("log", 0, "synced ");
    disk.sync("log");
    disk.write("log", 7, "lost");
    disk.write("log", 0, "SYNCED");
    disk.write("new", 0, "never synced");
    assert_eq!(disk.text("log").unwrap(), "SYNCED lost");
    let forgotten = disk.unsynced.forget(None).unwrap();
    assert_eq!(disk.text("log").unwrap(), "synced ");
    assert_eq!(disk.text("new"), None);
    assert_eq!((forgotten.files, forgotten.names), (2, 1));
    assert_eq!(disk.unsynced.forget(None).unwrap(), Forgotten::NOTHING);
}

#[test]
fn everything_survives_after_a_full_sync() {
    let mut disk = Disk::with_names(true);
    disk.write("installed", 0, "by hand");
    disk.unsynced.all_synced();
    assert_eq!(disk.unsynced.forget(None).unwrap(), Forgotten::NOTHING);
    assert_eq!(disk.text("installed").as_deref(), Some("by hand"));
}

#[test]
fn unsynced_truncation_is_undone() {
    let mut disk = Disk::new();
    let long = "x".repeat(10_000);
    disk.write("file", 0, &long);
    disk.sync("file");
    let file = disk.open("file");
    disk.unsynced.before_resize(&file, 5_000).unwrap();
    file.set_len(5_000).unwrap();
    disk.write("file", 5_000, &"y".repeat(7_000));
    disk.unsynced.forget(None).unwrap();
    assert_eq!(disk.text("file").unwrap(), long);
}

#[test]
fn a_torn_file_mixes_old_and_new_sectors() {
    let mut seen = std::collections::BTreeSet::new();
    for seed in 0..8 {
        let mut disk = Disk::new();
        disk.write("file", 0, &"o".repeat(3 * SECTOR_BYTES));
        disk.sync("file");
        disk.write("file", 0, &"n".repeat(4 * SECTOR_BYTES));
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        disk.unsynced.forget(Some(&mut rng)).unwrap();
        let text = disk.text("file").unwrap();
        let (old, appended) = text.split_at(3 * SECTOR_BYTES);
        let sectors = old.as_bytes().chunks(SECTOR_BYTES);
        assert!(
            sectors
                .clone()
                .all(|sector| sector.iter().all(|byte| *byte == sector[0]))
        );
        assert!(appended.len() <= SECTOR_BYTES && appended.bytes().all(|byte| byte == b'n'));
        seen.insert(sectors.map(|sector| sector[0]).collect::<Vec<_>>());
    }
    assert!(seen.len() > 2, "{seen:?}");
}

#[test]
fn strict_names_need_a_directory_sync() {
    let mut disk = Disk::with_names(true);
    disk.write("kept", 0, "kept");
    let dir = disk.dir.path().to_owned();
    disk.unsynced.dir_synced(&dir);
    disk.sync("kept");
    disk.write("new", 0, "new");
    disk.sync("new");
    disk.unsynced.dir_synced(&dir.join("elsewhere"));
    disk.unsynced.forget(None).unwrap();
    assert_eq!(disk.text("kept").as_deref(), Some("kept"));
    assert_eq!(disk.text("new"), None);
}

#[test]
fn unsynced_renames_and_removals_are_undone() {
    let mut disk = Disk::new();
    disk.write("old", 0, "old");
    disk.write("gone", 0, "gone");
    disk.sync("old");
    disk.sync("gone");
    disk.write("tmp", 0, "new");
    disk.sync("tmp");
    let [tmp, old, gone] = ["tmp", "old", "gone"].map(|name| disk.path(name));
    disk.unsynced.rename(&tmp, &old).unwrap();
    disk.unsynced.remove(&gone).unwrap();
    assert_eq!(disk.text("old").unwrap(), "new");
    disk.unsynced.forget(None).unwrap();
    for (name, text) in [("old", "old"), ("tmp", "new"), ("gone", "gone")] {
        assert_eq!(disk.text(name).as_deref(), Some(text), "{name}");
    }
    disk.unsynced.rename(&tmp, &old).unwrap();
    disk.sync("gone");
    assert_eq!(disk.unsynced.forget(None).unwrap(), Forgotten::NOTHING);
    assert_eq!(disk.text("old").unwrap(), "new");
}

/// Run-length encodes text, as in `A2000 B3`.
fn run_lengths(text: &str) -> String {
    text.as_bytes()
        .chunk_by(|one, next| one == next)
        .map(|run| format!("{}{}", char::from(run[0]), run.len()))
        .collect::<Vec<_>>()
        .join(" ")
}

/// Cuts the power during writeback, once per seed, and returns all resulting file contents.
fn torn(name: &str, change: impl Fn(&mut Disk)) -> BTreeSet<String> {
    let left = |seed| {
        let mut disk = Disk::new();
        change(&mut disk);
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        disk.unsynced.forget(Some(&mut rng)).unwrap();
        disk.text(name)
            .map_or("none".to_owned(), |text| run_lengths(&text))
    };
    (0..64).map(left).collect()
}

const OLD: usize = 2000;

/// Creates a synced file filled with `A`.
fn with_old(disk: &mut Disk) {
    disk.write("file", 0, &"A".repeat(OLD));
    disk.sync("file");
}

/// ext4 guarantees atomicity with `auto_da_alloc`. XFS flushes a truncated file on close.
#[test]
fn replace_via_truncate_is_atomic() {
    for length in [900, 3000] {
        let left = torn("file", |disk| {
            with_old(disk);
            disk.rewrite("file", &"B".repeat(length));
        });
        assert_eq!(left, ["A2000".to_owned(), format!("B{length}")].into());
    }
}

/// ext4 and XFS do not reuse truncated blocks until the truncation commits.
#[test]
fn an_open_truncated_file_never_mixes_old_and_new_data() {
    let left = torn("file", |disk| {
        with_old(disk);
        let file = disk.open("file");
        disk.unsynced.before_resize(&file, 0).unwrap();
        file.set_len(0).unwrap();
        disk.write("file", 0, &"B".repeat(3000));
    });
    let is_whole = |text: &String| text == "A2000" || !text.contains('A');
    assert!(left.iter().all(is_whole), "{left:?}");
    assert!(left.len() > 3, "{left:?}");
}

/// With `auto_da_alloc`, ext4 guarantees that replacing a file by renaming is atomic.
#[test]
fn replace_via_rename_is_atomic() {
    let left = torn("file", |disk| {
        with_old(disk);
        disk.write("tmp", 0, &"B".repeat(700));
        let [tmp, file] = ["tmp", "file"].map(|name| disk.path(name));
        disk.unsynced.rename(&tmp, &file).unwrap();
    });
    assert_eq!(left, ["A2000", "B700"].map(str::to_owned).into());
}

/// Both ext4 (with delayed allocation) and XFS write the data before they update the file size.
#[test]
fn a_prefix_of_appended_data_survives() {
    let left = torn("file", |disk| {
        with_old(disk);
        disk.write("file", OLD as u64, &"B".repeat(1000));
    });
    let is_prefix = |text: &String| text == "A2000" || text.starts_with("A2000 B");
    assert!(left.iter().all(is_prefix), "{left:?}");
    assert!(left.len() > 30, "{left:?}");
}

/// All files share one journal, so syncing any file commits all sizes and names.
#[test]
fn syncing_another_file_commits_a_truncation() {
    let mut disk = Disk::new();
    with_old(&mut disk);
    let file = disk.open("file");
    disk.unsynced.before_resize(&file, 100).unwrap();
    file.set_len(100).unwrap();
    disk.write("file", 100, "lost");
    disk.rewrite("config", "written when it was closed");
    disk.write("log", 0, "synced");
    disk.sync("log");
    disk.write("config", 0, "WRITTEN");
    disk.unsynced.forget(None).unwrap();
    assert_eq!(disk.text("file").unwrap(), "A".repeat(100));
    assert_eq!(disk.text("config").unwrap(), "written when it was closed");
}
