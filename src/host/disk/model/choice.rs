//! The choices that lead to one crash state, and ways to make them.

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::{CrashState, Inode, Model};

/// Picks one possibility, from 0 to `among - 1`. The answer 0 loses the most. Each sequence of
/// answers leads to one state, so a caller can draw a state or walk through all of them.
pub type Choose<'a> = &'a mut dyn FnMut(Choice) -> u64;

#[derive(Debug, Clone, Copy)]
pub struct Choice {
    pub subject: Subject,
    pub among: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Subject {
    Names,
    /// XFS or ext4, if both can lose those names.
    FileSystem,
    /// How many of them survive, if the file has a journal of its own.
    Resizes(Inode),
    Size(Inode),
    /// The version with which a new page has first reached the disk, if it has.
    Page {
        file: Inode,
        offset: u64,
    },
    /// Its version.
    Sector {
        file: Inode,
        offset: u64,
    },
    /// What becomes of the first write that a sector lacks: nothing, a part of it, or garbage.
    Tear(Inode),
}

/// How much of what is not durable survives.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Shape {
    /// A random part of each change.
    Torn,
    /// Everything but one sector, one file's end, or the latest changes of names.
    AllButOne,
    /// Only one of those.
    OnlyOne,
    Nothing,
    All,
    /// Files end at random places, and lack nothing before them.
    Short,
}

impl Subject {
    pub(super) fn among(self, among: u64) -> Choice {
        Choice {
            subject: self,
            among,
        }
    }

    pub fn file(self) -> Option<Inode> {
        match self {
            Subject::Names | Subject::FileSystem => None,
            Subject::Resizes(file)
            | Subject::Size(file)
            | Subject::Page { file, .. }
            | Subject::Sector { file, .. }
            | Subject::Tear(file) => Some(file),
        }
    }
}

/// All and nothing are likelier than the others, as on a real disk.
fn draw(rng: &mut ChaCha8Rng, among: u64) -> u64 {
    match rng.random_range(0..8) {
        0 => 0,
        1 => among - 1,
        _ => rng.random_range(0..among),
    }
}

impl Shape {
    /// That of `power:torn` with this seed.
    pub fn of_tear(seed: u64, model: &Model) -> Shape {
        if seed % 3 == 2 && !model.rules().is_first {
            Shape::Short
        } else {
            Shape::Torn
        }
    }

    /// A state of this shape. The files in `whole` lose as little as they can.
    pub fn crash(self, model: &Model, seed: u64, whole: &[Inode]) -> CrashState {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let mut crash = |odd_one: Option<u64>| {
            let mut choices = 0;
            let state = model.crash(&mut |choice| {
                if choice.subject == Subject::FileSystem {
                    return u64::from(self != Shape::Nothing && seed.is_multiple_of(2));
                } else if choice.subject.file().is_some_and(|it| whole.contains(&it)) {
                    return if matches!(choice.subject, Subject::Tear(_)) {
                        0
                    } else {
                        choice.among - 1
                    };
                }
                choices += 1;
                self.answer(choice, odd_one == Some(choices), rng)
            });
            Counted { state, choices }
        };
        let plain = crash(None);
        if plain.choices == 0 || !matches!(self, Shape::AllButOne | Shape::OnlyOne) {
            return plain.state;
        }
        let odd_one = ChaCha8Rng::seed_from_u64(!seed).random_range(1..=plain.choices);
        crash(Some(odd_one)).state
    }

    fn answer(self, choice: Choice, is_odd_one: bool, rng: &mut ChaCha8Rng) -> u64 {
        let most = choice.among - 1;
        match (self, choice.subject) {
            (Shape::Torn | Shape::AllButOne, Subject::Tear(_)) if rng.random() => {
                draw(rng, choice.among)
            }
            (_, Subject::Tear(_)) => 0,
            (Shape::Short, Subject::Page { .. } | Subject::Sector { .. }) => most,
            (Shape::Torn | Shape::Short, _) => draw(rng, choice.among),
            (Shape::AllButOne, _) if is_odd_one => draw(rng, most),
            (Shape::OnlyOne, _) if is_odd_one => most,
            (Shape::AllButOne | Shape::All, _) => most,
            (Shape::OnlyOne | Shape::Nothing, _) => 0,
        }
    }
}

struct Counted {
    state: CrashState,
    choices: u64,
}
