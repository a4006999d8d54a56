//! Holds the states of a recording against the power cuts of a real directory.

use proptest::collection::vec;
use proptest::prelude::{Strategy, any, prop_assert_eq, prop_oneof, proptest};

use rand::SeedableRng;

use super::*;
use crate::faults::fate::Fate;
use crate::host::disk::backing::{Backing, Kind, NewInode, ROOT};
use crate::host::disk::model::{Choice, Inode, Link, Rules};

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
    carry_out(&mut disk, acts);
    disk
}

fn carry_out(disk: &mut Backing, acts: &[(u8, Act)]) {
    let link = |name: u8| Link {
        dir: ROOT,
        name: char::from(b'x' + name).to_string().into(),
    };
    let new = NewInode {
        kind: Kind::REGULAR_FILE,
        mode: 0o640,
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
            Act::Sync => disk.record(Change::sync(file)),
            Act::FailSync => disk.record(Change::FailedSync(file)),
            Act::SyncDirectory => disk.record(Change::SyncDirectory(ROOT)),
        }
    }
}

proptest! {
    /// Each write has its own byte, so the state tells whose bytes it has.
    #[test]
    fn a_fate_agrees_with_the_bytes_of_the_state(writes in vec((0..5_000u64, 1..2_000usize, any::<bool>()), 1..8), seed: u64, is_strict: bool) {
        let rules = Rules { is_strict, is_first: false };
        let mut acts = Vec::new();
        for (byte, (offset, bytes, syncs)) in (1..).zip(&writes) {
            acts.push((0, Act::Write { offset: *offset, bytes: *bytes, byte }));
            acts.extend((*syncs && byte % 2 == 1).then_some((0, Act::Sync)));
        }
        let top = tempfile::tempdir().unwrap();
        let began = Instant::now();
        let trace = &recorded(top.path(), rules, &acts).take_trace().unwrap();
        let states = States { trace, conduct: Conduct { rules, ..Conduct::default() } };
        let recipes = states.derive(began..Instant::now(), &mut ChaCha8Rng::seed_from_u64(seed));
        for (recipe, state) in states.make(&recipes[..recipes.len().min(6)]) {
            let file = state.image.paths().into_values().next();
            let left = file.map(|it| state.image.contents(it)).unwrap_or_default();
            let steps = states.all_operations(recipe, &state);
            prop_assert_eq!(steps.first().is_some_and(|it| it.fate == Fate::Kept), file.is_some());
            let made = Vec::from_iter(steps.iter().filter_map(|it| Some((it, it.bytes.clone()?))));
            for (byte, (step, range)) in (1u8..).zip(&made) {
                let is_last = |at: &u64| made[usize::from(byte)..].iter().all(|(_, it)| !it.contains(at));
                for at in range.clone().filter(is_last) {
                    let is_lost = step.fate == Fate::Lost || step.lost.iter().any(|it| it.contains(&at));
                    let has = |at: u64| left.get(at as usize) == Some(&byte);
                    // A loss may be drawn to the end of its sector.
                    let mut sector = range.start.max(at / 512 * 512)..=at;
                    proptest::prop_assert!(if is_lost { !sector.all(has) } else { has(at) }, "{step:?} at {at}");
                }
            }
        }
    }

    #[test]
    fn a_peer_has_all_changes_before_an_instant_and_none_after_it(acts in vec((0..3u8, act()), 2..16), at in any::<proptest::sample::Index>()) {
        let top = tempfile::tempdir().unwrap();
        let (before, after) = acts.split_at(at.index(acts.len()));
        let mut disk = recorded(top.path(), Rules::default(), before);
        let real = Image::read(&top.path().join("files")).unwrap();
        let instant = Instant::now();
        carry_out(&mut disk, after);
        prop_assert_eq!(disk.take_trace().unwrap().image_at(instant).digest(), real.digest());
    }

    #[test]
    fn a_state_is_what_a_power_cut_leaves(acts in vec((0..3u8, act()), 1..16), salt in any::<u32>(), is_strict: bool, is_first: bool) {
        let rules = Rules { is_strict, is_first };
        let top = tempfile::tempdir().unwrap();
        let mut disk = recorded(top.path(), rules, &acts);
        let trace = disk.take_trace().unwrap();
        let mut replay = trace.replay(Conduct { rules, ..Conduct::default() });
        trace.steps.iter().for_each(|_| drop(replay.step()));
        let choose = &mut |it: Choice| u64::from(salt) % it.among;
        let state = restored(&replay, replay.model.crash(choose));
        disk.crash(is_strict, |model| model.crash(choose)).unwrap();
        state.image.save(&top.path().join("saved")).unwrap();
        for name in ["x", "y", "z"] {
            let [real, derived] = ["files", "saved"].map(|dir| std::fs::read(top.path().join(dir).join(name)).ok());
            prop_assert_eq!(real, derived);
        }
        prop_assert_eq!(Image::read(&top.path().join("files")).unwrap().digest(), state.image.digest());
    }
}

#[test]
fn kinds_take_turns_and_each_recipe_makes_one_state() {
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
    let trace = &recorded(top.path(), Rules::default(), &acts)
        .take_trace()
        .unwrap();
    let states = States {
        trace,
        conduct: Conduct::default(),
    };
    let end = Instant::now() + std::time::Duration::from_secs(1);
    let all = states.derive(began..end, &mut ChaCha8Rng::seed_from_u64(1));
    let first = Vec::from_iter(all.iter().take_while(|it| it.rank == 0));
    assert_eq!(
        first.len(),
        BTreeSet::from_iter(all.iter().map(|it| (&it.kind, &it.context))).len()
    );
    assert!(
        first
            .iter()
            .any(|it| it.after.as_ref().unwrap().operation == Operation::Rename)
    );
    let mut digests = BTreeSet::new();
    for (recipe, state) in states.make(&all) {
        assert_eq!(
            states.shaped(recipe, recipe.shape).image.digest(),
            state.image.digest()
        );
        digests.insert(state.image.digest());
    }
    // No file, a file of each length, and the renamed one. The others end with a zero.
    assert!(
        (1 + 21 + 1..=1 + 21 + 1 + 20).contains(&digests.len()),
        "{}",
        digests.len()
    );
}

#[test]
fn a_remedy_takes_the_losses_of_its_files_away() {
    let top = tempfile::tempdir().unwrap();
    let write = Act::Write {
        offset: 0,
        bytes: 9,
        byte: 1,
    };
    let began = Instant::now();
    let acts = [(0, write.clone()), (1, write), (2, Act::SyncDirectory)];
    let trace = &recorded(top.path(), Rules::default(), &acts)
        .take_trace()
        .unwrap();
    let mut conduct = Conduct::default();
    conduct.remedies.synced.insert("./x".to_owned());
    let states = States { trace, conduct };
    let all = states.derive(began..Instant::now(), &mut ChaCha8Rng::seed_from_u64(1));
    let is_later = |it: &Recipe| it.after.as_ref().unwrap().file != "x";
    let losses = states
        .make(&all)
        .filter(|it| is_later(it.0))
        .flat_map(|it| it.1.losses.all);
    let files = BTreeSet::from_iter(losses.filter(|it| it.bytes > 0).map(|it| it.file));
    assert_eq!(files, BTreeSet::from(["y".to_owned()]));
}
