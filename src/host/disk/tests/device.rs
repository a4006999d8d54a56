//! A real file system in an image file, on a loop device with a volatile cache.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::mount::umount;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::program::{PAGE, Program, TOP};
use super::virtual_disk;
use crate::host::disk::model::{Change, SECTOR_BYTES};
use crate::host::disk::{Conduct, Image, Trace};

const IMAGE: &str = "image";
/// XFS takes no less.
const DEVICE_BYTES: u64 = 320 << 20;
const BUSY_MAX: Duration = Duration::from_secs(30);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileSystem {
    Ext4,
    Xfs,
}

impl FileSystem {
    pub const ALL: [FileSystem; 2] = [FileSystem::Ext4, FileSystem::Xfs];
}

pub fn run(program: &str, arguments: &[&OsStr]) {
    let output = Command::new(program).args(arguments).output().unwrap();
    assert!(
        output.status.success(),
        "{program}: {}",
        String::from_utf8_lossy(&output.stderr)
    );
}

pub struct Mounted(pub PathBuf);

impl Drop for Mounted {
    /// Another test's child holds this test's open files until its `exec`.
    fn drop(&mut self) {
        let until = Instant::now() + BUSY_MAX;
        while let Err(error) = umount(&self.0) {
            let may_end = error == Errno::EBUSY && Instant::now() < until;
            assert!(may_end, "umount: {error}");
            sleep(Duration::from_millis(10));
        }
    }
}

pub struct Device {
    pub kind: FileSystem,
    dir: tempfile::TempDir,
    /// A directory with the image of an empty file system.
    blank: Image,
}

pub struct Recording {
    trace: Trace,
    /// See [`Ran::ends`](super::program::Ran::ends).
    pub ends: Vec<Instant>,
}

pub struct Cut {
    pub image: Image,
    /// The time of the device's next request, if it has had one.
    pub until: Option<Instant>,
}

impl Device {
    pub fn new(kind: FileSystem) -> Device {
        let dir = tempfile::tempdir().unwrap();
        let blank = tempfile::tempdir().unwrap();
        let image = blank.path().join(IMAGE);
        File::create(&image).unwrap().set_len(DEVICE_BYTES).unwrap();
        // ext4 gets the layout of a large disk, and has nothing left to do in the background.
        let (tool, options) = match kind {
            FileSystem::Ext4 => (
                "mkfs.ext4",
                "-q -T default -E lazy_itable_init=0,lazy_journal_init=0",
            ),
            FileSystem::Xfs => ("mkfs.xfs", "-q"),
        };
        run(
            tool,
            &Vec::from_iter(options.split(' ').map(OsStr::new).chain([image.as_ref()])),
        );
        fs::create_dir(dir.path().join("mount")).unwrap();
        Device {
            kind,
            dir,
            blank: Image::read(blank.path()).unwrap(),
        }
    }

    fn mount(&self, holder: &Path) -> Mounted {
        let at = self.dir.path().join("mount");
        run(
            "mount",
            &["-oloop".as_ref(), holder.join(IMAGE).as_ref(), at.as_ref()],
        );
        Mounted(at)
    }

    pub fn with_blank<T>(&self, work: impl FnOnce(&Path) -> T) -> T {
        self.with(&self.blank, work)
    }

    fn with<T>(&self, image: &Image, work: impl FnOnce(&Path) -> T) -> T {
        let holder = tempfile::tempdir_in("/dev/shm").unwrap();
        image.save(holder.path()).unwrap();
        let mounted = self.mount(holder.path());
        work(&mounted.0)
    }

    /// The program's files after a mount of the image.
    pub fn recover(&self, image: &Image) -> Image {
        self.with(image, |mount| Image::read(&mount.join(TOP)).unwrap())
    }

    /// The virtual disk only records here. Its model has no part in a cut.
    pub fn record(&self, program: &Program) -> Recording {
        let top = tempfile::tempdir_in("/dev/shm").unwrap();
        let disk = virtual_disk(top.path());
        self.blank.save(disk.backing()).unwrap();
        disk.begin_trace().unwrap();
        let mounted = self.mount(&top.path().join("mount"));
        program.prepare(&mounted.0);
        let outside = File::create(mounted.0.join("outside")).unwrap();
        nix::unistd::syncfs(&outside).unwrap();
        let ran = program.run(&mounted.0, Some(&outside));
        let trace = disk.take_trace().unwrap();
        assert!(trace.cut.is_none());
        Recording {
            trace,
            ends: ran.ends.clone(),
        }
    }
}

impl Recording {
    /// After a random request, the device keeps all, some or none of the writes since its last flush.
    pub fn cut(&self, seed: u64) -> Cut {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let steps = &self.trace.steps;
        let [first, last] = [self.ends[0], self.ends[self.ends.len() - 1]]
            .map(|end| steps.partition_point(|it| it.at < end));
        let point = rng.random_range(first..=last);
        let flushed = steps[..point]
            .iter()
            .rposition(|it| matches!(it.change, Change::Sync(_)))
            .unwrap();
        let mut replay = self.trace.replay(Conduct::default());
        while replay.done < flushed {
            replay.step();
        }
        let mut image = replay.image;
        let share = [0.0, 0.5, 0.5, 0.9, 1.0][rng.random_range(0..5)];
        let unit = [SECTOR_BYTES, 8 * SECTOR_BYTES, 1 << 20][rng.random_range(0..3)];
        for step in &steps[flushed..point] {
            let Change::Data { file, edit } = &step.change else {
                continue;
            };
            // ext4 needs a repair by hand if its superblock is torn.
            let unit = if edit.range.start == 0 { unit.max(PAGE) } else { unit };
            for (offset, piece) in (edit.range.start..)
                .step_by(unit as usize)
                .zip(step.data.chunks(unit as usize))
            {
                if rng.random_bool(share) {
                    image.write(*file, offset, piece);
                }
            }
        }
        Cut {
            image,
            until: steps.get(point).map(|it| it.at),
        }
    }
}
