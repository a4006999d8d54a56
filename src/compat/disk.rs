//! The totals that a power cut reported before it named files.

use std::io;

use crate::host::disk::Disk;

/// Totals of the changes that a power cut discarded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Forgotten {
    /// The number of files whose contents were rolled back.
    pub files: u64,
    /// The number of bytes rolled back, counting both overwrites and appends.
    pub bytes: u64,
    /// The number of creations, renames and removals that were undone.
    pub names: u64,
}

impl Forgotten {
    pub const NOTHING: Forgotten = Forgotten {
        files: 0,
        bytes: 0,
        names: 0,
    };
}

impl Disk {
    #[deprecated = "use `lose_power`, which names the files"]
    pub fn cut_power(&self, tear: Option<u64>) -> io::Result<Forgotten> {
        let losses = self.lose_power(tear)?;
        let names = losses.iter().filter(|it| it.is_of_a_name()).count() as u64;
        Ok(Forgotten {
            files: losses.len() as u64 - names,
            bytes: losses.iter().map(|it| it.bytes).sum(),
            names,
        })
    }
}
