//! File corruption: kills a node, damages its files, and later restarts the node.

mod damage;

use std::fmt;
use std::sync::Arc;

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::effects::{Data, Declaration, Effects, Links, Members, Milder, Process, StartMode};
use super::evidence::{Evidence, Injected, Injection};
use super::kill::Down;
use super::request::Request;
use super::selector::SelectedNodes;
use super::testbed::{Files, Testbed};
use super::{Action, Family, Mode, Outage, Scope, Strength};
use crate::text::pattern::matches_path;
use crate::topology::node::NodeId;
pub use damage::Harm;
use damage::Victim;

/// A mode that does one harm to one of the files that a pattern names.
macro_rules! aimed {
    ($harm:expr, $about:literal) => {
        Mode {
            name: $harm.name(),
            about: $about,
            is_usual: false,
            strength: Strength::Drawn {
                example: "*.wal#7 (a pattern for the file, and an optional seed)",
                draw: |rng| Aim::action($harm, "*", rng.random_range(0..1000)),
                parse: |text| Aim::parse($harm, text),
            },
        }
    };
}

pub const FAMILY: Family = Family {
    name: "corrupt-file",
    about: "kill nodes, damage their files, then restart them; by default, flip random bits",
    strikes: Scope::Nodes,
    modes: &[
        Mode::unnamed(Strength::Drawn {
            example: "7 (a seed that selects the bits)",
            draw: |rng| {
                Arc::new(CorruptFile {
                    aim: None,
                    seed: rng.random_range(0..1000),
                })
            },
            parse: |text| {
                Ok(Arc::new(CorruptFile {
                    aim: None,
                    seed: seed(text)?,
                }))
            },
        }),
        aimed!(Harm::FlipBit, "flip one bit in one file"),
        aimed!(Harm::ZeroBlock, "fill one block of 4 KiB with zeros"),
        aimed!(Harm::CutTail, "cut up to 4 KiB off the end of one file"),
        aimed!(Harm::RemoveFile, "remove one file"),
    ],
    bearable: false,
    usual: &["one", "minority"],
};

const EFFECTS: Effects = Effects {
    process: Process::Killed,
    restart: Some(StartMode::Usual),
    data: Data::PartsOfFiles,
    members: Members::Unchanged,
    links: Links::Intact,
    includes: &[Milder::Kill],
    device: None,
    follow_up: None,
};

pub const DECLARATION: Declaration = Declaration::new(
    &FAMILY,
    &[
        ("", EFFECTS),
        ("flip-bit", EFFECTS),
        ("zero-block", EFFECTS),
        ("cut-tail", EFFECTS),
        ("remove-file", EFFECTS),
    ],
);

/// The number of bits flipped on each node, unless the damage is aimed.
const FLIPS: usize = 4;

#[derive(Debug)]
struct CorruptFile {
    aim: Option<Aim>,
    /// Selects the files and the places in them.
    seed: u64,
}

#[derive(Debug)]
struct Aim {
    harm: Harm,
    pattern: String,
}

impl Aim {
    fn action(harm: Harm, pattern: &str, seed: u64) -> Arc<dyn Action> {
        let aim = Some(Aim {
            harm,
            pattern: pattern.to_owned(),
        });
        Arc::new(CorruptFile { aim, seed })
    }

    fn parse(harm: Harm, text: &str) -> Result<Arc<dyn Action>, String> {
        let (pattern, number) = text.rsplit_once('#').unwrap_or((text, "0"));
        if pattern.is_empty() || pattern.starts_with('/') {
            return Err("expected a pattern for files, relative to the data directory".to_owned());
        }
        Ok(Aim::action(harm, pattern, seed(number)?))
    }
}

/// The request for one harm to one of the files that the pattern names.
pub fn aimed(harm: Harm, pattern: &str, seed: u64) -> Request {
    // These characters would end the pattern in a schedule.
    let pattern = pattern.replace([':', ';', '=', '#', ' ', '\'', '"'], "*");
    Request::of_action(Aim::action(harm, &pattern, seed))
}

/// The same aimed damage in another place. Any other request stays as it is.
pub fn reseeded(request: &Request, seed: u64) -> Request {
    let action = request.only_action().and_then(|it| it.reseeded(seed));
    action.map_or_else(|| request.clone(), Request::of_action)
}

/// The files that the node itself has written, and that are not empty.
pub fn own_files(files: &dyn Files, node: NodeId) -> Result<Vec<Victim>, String> {
    let data = files.data(node)?;
    let all = damage::victims(&data);
    let mut all = all.map_err(|error| format!("cannot list {}: {error}", data.display()))?;
    all.retain(|it| !files.is_supplied(node, &it.path));
    Ok(all)
}

fn seed(text: &str) -> Result<u64, String> {
    text.parse()
        .map_err(|_| "expected a non-negative integer".to_owned())
}

impl fmt::Display for CorruptFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let CorruptFile { aim, seed } = self;
        match aim {
            None => write!(f, "{}={seed}", FAMILY.name),
            Some(Aim { harm, pattern }) => {
                write!(f, "{}:{}={pattern}#{seed}", FAMILY.name, harm.name())
            }
        }
    }
}

impl Action for CorruptFile {
    fn family(&self) -> &'static Family {
        &FAMILY
    }

    fn outage(&self) -> Outage {
        Outage::Nodes
    }

    fn reseeded(&self, seed: u64) -> Option<Arc<dyn Action>> {
        let aim = self.aim.as_ref()?;
        Some(Aim::action(aim.harm, &aim.pattern, seed))
    }

    fn inject(&self, testbed: &Arc<dyn Testbed>, selected: &SelectedNodes) -> Injection {
        let kill = |node| testbed.kill(node);
        let mut down = Down::bring(&self.to_string(), testbed, selected, kill)?;
        let mut rng = ChaCha8Rng::seed_from_u64(self.seed);
        let nodes = down.silenced().into_iter();
        let done: Result<Vec<_>, _> = nodes
            .map(|it| self.damage(&**testbed, it, &mut rng))
            .collect();
        // The evidence should describe the damage rather than the kill.
        down.evidence = match done.map(|it| it.concat()) {
            Err(reason) => Evidence::Indeterminate { reason },
            Ok(done) if done.is_empty() => Evidence::indeterminate(match &self.aim {
                Some(aim) => format!(
                    "no file of the node's own that holds data matches {}",
                    aim.pattern
                ),
                None => "there were no non-empty files to corrupt".to_owned(),
            }),
            Ok(done) => Evidence::installed(done.join(", ")),
        };
        Ok(Box::new(down))
    }
}

impl CorruptFile {
    fn damage(
        &self,
        testbed: &dyn Testbed,
        node: NodeId,
        rng: &mut ChaCha8Rng,
    ) -> Result<Vec<String>, String> {
        let files = testbed.files()?;
        let data = files.data(node)?;
        let cannot = |error| format!("cannot damage a file in {}: {error}", data.display());
        let mut victims = own_files(files, node)?;
        if let Some(aim) = &self.aim {
            victims.retain(|it| matches_path(&aim.pattern, &it.name));
        }
        let harms = self
            .aim
            .as_ref()
            .map_or(vec![Harm::FlipBit; FLIPS], |aim| vec![aim.harm]);
        let mut done = Vec::new();
        for harm in harms {
            let spot = match self.aim {
                Some(_) => damage::in_data(&victims, rng).map_err(cannot)?,
                None => damage::anywhere(&victims, rng),
            };
            if let Some(spot) = spot {
                files.unshare(node, &spot.victim.path).map_err(cannot)?;
                files.note_damage(node);
                let harmed = damage::inflict(harm, &spot, rng).map_err(cannot)?;
                done.push(format!("{harmed} on {}", testbed.name(node)));
            }
        }
        Ok(done)
    }
}
