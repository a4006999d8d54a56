//! Holds the disk against a plain directory, and its power cuts against the history before them.

use std::collections::{BTreeMap, HashMap};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use faultbench::host::disk::Rules;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::OnDisk;
use super::calls::{Call, Node, Place, Tree, contents};
use crate::harness;

/// The nightly checks ask for more cases.
fn seeds(usual: u64) -> std::ops::Range<u64> {
    0..std::env::var("PROPTEST_CASES").map_or(usual, |cases| cases.parse().unwrap())
}

pub fn like_a_plain_directory() -> i32 {
    harness::enter();
    for seed in seeds(25) {
        let on = OnDisk::another(Rules::default());
        let plain = on.dir.path().join("plain");
        std::fs::create_dir(&plain).unwrap();
        let mut places = [Place::new(&on.data), Place::new(&plain)];
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        for step in 1..=200 {
            let call = Call::draw(&mut rng, step);
            // A real sync changes nothing that could be compared, and is slow.
            let is_sync = matches!(call, Call::Sync { .. } | Call::SyncDirectory { .. });
            let ours = places[0].make(&call);
            assert!(
                is_sync || ours == places[1].make(&call),
                "seed {seed}, step {step}: {call:?} gave {ours:?}"
            );
            if step % 10 == 0 {
                let [ours, theirs] = places.each_ref().map(|it| without_inodes(it.tree()));
                assert!(ours == theirs, "seed {seed}, step {step}: the files differ");
            }
        }
        // Read again without the kernel's caches.
        let [_, theirs] = places.map(|it| without_inodes(it.tree()));
        on.disk.sync_all().unwrap();
        assert_eq!(on.disk.lose_power(None).unwrap(), []);
        assert!(
            without_inodes(Place::new(&on.data).tree()) == theirs,
            "seed {seed}: the stored files differ"
        );
    }
    0
}

fn without_inodes(mut tree: Tree) -> Tree {
    tree.values_mut().for_each(|node| node.inode = 0);
    tree
}

/// What the node could see since the disk last made a promise about it.
#[derive(Default)]
struct Past {
    /// Each tree since the last sync that commits all names.
    trees: Vec<Tree>,
    /// The contents of each inode since its last sync.
    versions: HashMap<u64, Vec<Vec<u8>>>,
    /// The inodes of each name in the root since the root's last sync.
    in_root: Vec<BTreeMap<PathBuf, u64>>,
}

impl Past {
    fn note(&mut self, place: &Place, synced: Option<&Call>, rules: Rules) {
        let tree = place.tree();
        if let Some(Call::Sync { slot }) = synced {
            self.versions.remove(
                &place.slots[*slot]
                    .as_ref()
                    .unwrap()
                    .metadata()
                    .unwrap()
                    .ino(),
            );
        }
        if synced.is_some() && rules.is_first && !rules.is_strict {
            self.trees.clear();
        }
        if matches!(synced, Some(Call::SyncDirectory { name: "." })) {
            self.in_root.clear();
        }
        let open = place
            .slots
            .iter()
            .flatten()
            .map(|it| (it.metadata().unwrap().ino(), contents(it)));
        for (inode, data) in open.chain(tree.values().map(|it| (it.inode, it.data.clone()))) {
            let versions = self.versions.entry(inode).or_default();
            if versions.last() != Some(&data) {
                versions.push(data);
            }
        }
        self.in_root.push(in_root(&tree));
        self.trees.push(tree);
    }

    fn check(&self, left: &Tree, rules: Rules) -> Result<(), String> {
        let names = |tree: &Tree| {
            let without_data = |(path, node): (&PathBuf, &Node)| {
                (path.clone(), node.inode, node.mode, node.tag, node.links)
            };
            Vec::from_iter(tree.iter().map(without_data))
        };
        if !rules.is_strict && !self.trees.iter().any(|tree| names(tree) == names(left)) {
            return Err(format!("the names were never {:?}", names(left)));
        }
        let root = in_root(left);
        for name in root.keys().chain(self.in_root[0].keys()) {
            if self.in_root.iter().all(|it| it.get(name) != root.get(name)) {
                return Err(format!("{name:?} was never {:?}", root.get(name)));
            }
        }
        for (path, Node { inode, data, .. }) in left {
            let versions = self
                .versions
                .get(inode)
                .ok_or(format!("{path:?} is invented"))?;
            let sizes = || versions.iter().map(Vec::len);
            if !(sizes().min()..=sizes().max()).contains(&Some(data.len())) {
                return Err(format!(
                    "{path:?} has {} bytes, after {:?}",
                    data.len(),
                    Vec::from_iter(sizes())
                ));
            }
            if !rules.is_first {
                let is_agreed =
                    |at: usize| versions.iter().all(|it| it.get(at) == versions[0].get(at));
                let mut synced = (0..data.len().min(versions[0].len())).filter(|it| is_agreed(*it));
                match synced.find(|it| data[*it] != versions[0][*it]) {
                    Some(at) => return Err(format!("byte {at} of {path:?} was synced")),
                    None => continue,
                }
            }
            for (sector, bytes) in data.chunks(512).enumerate() {
                // A durable resize may have cut an old version of the sector, and filled it up.
                let holds = |version: &Vec<u8>, cut: usize| {
                    let old = version[..cut.min(version.len())].iter().skip(sector * 512);
                    old.chain(std::iter::repeat(&0))
                        .zip(bytes)
                        .all(|(old, byte)| old == byte)
                };
                if !versions.iter().any(|it| sizes().any(|cut| holds(it, cut))) {
                    return Err(format!("sector {sector} of {path:?} never held {bytes:?}"));
                }
            }
        }
        Ok(())
    }
}

fn in_root(tree: &Tree) -> BTreeMap<PathBuf, u64> {
    let top = tree
        .iter()
        .filter(|(path, _)| path.parent() == Some(Path::new("")));
    top.map(|(path, node)| (path.clone(), node.inode)).collect()
}

pub fn cut_anywhere() -> i32 {
    harness::enter();
    let mut losses = 0;
    for seed in seeds(56) {
        let rules = Rules {
            is_strict: seed % 2 == 1,
            is_first: seed % 8 >= 4,
        };
        let on = OnDisk::another(rules);
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        for cut in 0..3 {
            let mut place = Place::new(&on.data);
            let mut past = Past::default();
            past.note(&place, None, rules);
            // The oracle knows files by their inode numbers, which must not be used twice.
            let mut pinned = HashMap::new();
            for step in 1..rng.random_range(2..70) {
                for (path, node) in past.trees.last().unwrap() {
                    let pin = || {
                        rustix::fs::open(on.data.join(path), PIN, rustix::fs::Mode::empty())
                            .unwrap()
                    };
                    pinned.entry(node.inode).or_insert_with(pin);
                }
                let call = Call::draw(&mut rng, step);
                let is_sync = matches!(call, Call::Sync { .. } | Call::SyncDirectory { .. });
                let has_synced = place.make(&call).is_ok() && is_sync;
                past.note(&place, has_synced.then_some(&call), rules);
            }
            drop((place, pinned));
            let tear = (seed % 4 >= 2).then(|| rng.random());
            losses += on.disk.lose_power(tear).unwrap().len();
            let left = Place::new(&on.data).tree();
            if let Err(problem) = past.check(&left, rules) {
                panic!("seed {seed}, cut {cut}: {problem}");
            }
        }
    }
    assert!(losses > 100, "{losses}");
    0
}

const PIN: rustix::fs::OFlags = rustix::fs::OFlags::PATH.union(rustix::fs::OFlags::NOFOLLOW);
