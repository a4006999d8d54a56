//! Holds the states of a recording against the power cuts of a real directory.

use proptest::collection::vec;
use proptest::prelude::{Strategy, any, prop_assert_eq, prop_oneof, proptest};

use super::*;
use crate::host::disk::backing::{Backing, Kind, NewInode, ROOT};
use crate::host::disk::model::{Inode, Link, Rules};

#[derive(Debug, Clone)]
enum Act {
    Write { offset: u64, bytes: usize, byte: u8 },
    Resize(u64),
    Rename(u8),
    Link(u8),
    Remove,
    Sync,
    FailSync,
    SyncDirectory,
}

fn act() -> impl Strategy<Value = Act> {
    prop_oneof![
        4 => (0..9_000u64, 1..6_000usize, 0..4u8).prop_map(|(offset, bytes, byte)| Act::Write { offset, bytes, byte }),
        1 => (0..9_000u64).prop_map(Act::Resize),
        1 => (0..3u8).prop_map(Act::Rename),
        1 => (0..3u8).prop_map(Act::Link),
        3 => proptest::sample::select(vec![Act::Remove, Act::Sync, Act::FailSync, Act::SyncDirectory]),
    ]
}

fn recorded(top: &std::path::Path, rules: Rules, acts: &[(u8, Act)]) -> Backing {
    let mut disk = Backing::new(&top.join("files"), &top.join("removed"), rules).unwrap();
    disk.begin_trace().unwrap();
    let link = |name: u8| Link {
        dir: ROOT,
        name: char::from(b'x' + name).to_string().into(),
    };
    let new = NewInode {
        kind: Kind::Other { device: 0 },
        mode: libc::S_IFREG | 0o640,
        uid: nix::unistd::getuid().as_raw(),
        gid: nix::unistd::getgid().as_raw(),
    };
    for (name, act) in acts.iter().cloned() {
        let found = disk
            .look_up(&link(name))
            .or_else(|_| disk.create(link(name), &new))
            .unwrap();
        let file = Inode(found.ino.0);
        match act {
            Act::Write {
                offset,
                bytes,
                byte,
            } => disk.write(file, offset, &vec![byte; bytes]).unwrap(),
            Act::Resize(size) => disk.resize(file, size).unwrap(),
            Act::Rename(to) if disk.look_up(&link(to)).is_ok_and(|it| it.ino == found.ino) => {}
            Act::Rename(to) => disk.rename(link(name), link(to)).unwrap(),
            Act::Link(to) => drop(disk.link(file, link(to))),
            Act::Remove => disk.remove(link(name)).unwrap(),
            Act::Sync => disk.record(Change::Sync(file)),
            Act::FailSync => disk.record(Change::FailedSync(file)),
            Act::SyncDirectory => disk.record(Change::SyncDirectory(ROOT)),
        }
    }
    disk
}

proptest! {
    #[test]
    fn a_state_is_what_a_power_cut_leaves(acts in vec((0..3u8, act()), 1..16), salt in any::<u32>(), strict_names: bool) {
        let top = tempfile::tempdir().unwrap();
        let mut disk = recorded(top.path(), if strict_names { Rules::Posix } else { Rules::Ext4 }, &acts);
        let trace = disk.take_trace().unwrap();
        let mut replay = trace.replay(Conduct { strict_names, ignored: None });
        trace.steps.iter().for_each(|_| drop(replay.step()));
        let choose = &mut |n| u64::from(salt) % n;
        let state = restored(&replay, replay.model.crash(choose));
        disk.crash(choose).unwrap();
        state.image.save(&top.path().join("saved")).unwrap();
        for name in ["x", "y", "z"] {
            let [real, derived] = ["files", "saved"].map(|dir| std::fs::read(top.path().join(dir).join(name)).ok());
            prop_assert_eq!(real, derived);
        }
        prop_assert_eq!(Image::read(&top.path().join("files")).unwrap().digest(), state.image.digest());
    }
}

#[test]
fn equal_states_count_once_and_kinds_take_turns() {
    let top = tempfile::tempdir().unwrap();
    let append = |offset| {
        [
            (
                0,
                Act::Write {
                    offset,
                    bytes: 1,
                    byte: 1,
                },
            ),
            (0, Act::Sync),
        ]
    };
    let acts = Vec::from_iter((0..20).flat_map(append).chain([(0, Act::Rename(1))]));
    let began = Instant::now();
    let trace = &recorded(top.path(), Rules::Ext4, &acts)
        .take_trace()
        .unwrap();
    let states = States {
        trace,
        conduct: Conduct::default(),
    };
    let end = Instant::now() + std::time::Duration::from_secs(1);
    let all = states.derive(began..end, &mut ChaCha8Rng::seed_from_u64(1));
    // No file, a file of each length, and the renamed one.
    assert_eq!(all.len(), 1 + 21 + 1);
    let is_rename = |it: &&Recipe| it.after.as_ref().unwrap().operation == Operation::Rename;
    assert_eq!(all[..5].iter().filter(is_rename).count(), 2);
    for (recipe, state) in all.iter().zip(states.make(&all)) {
        assert_eq!(recipe.digest, state.image.digest());
    }
}
