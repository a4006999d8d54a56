//! Power cuts: kills a node and discards its unsynced writes. After a plain kill, those writes
//! would survive in the kernel's page cache.

use std::cell::RefCell;
use std::fmt;
use std::sync::Arc;

use rand::RngExt;

use super::effects::{
    Data, Declaration, Device, Effects, Links, Members, Milder, Process, StartMode,
};
use super::evidence::{Evidence, Injection};
use super::kill::Down;
use super::selector::SelectedNodes;
use super::testbed::Testbed;
use super::{Action, Family, Mode, Outage, Scope, Strength};

pub const CLEAN: Mode = Mode {
    name: "clean",
    about: "all unsynced writes are lost",
    is_usual: true,
    strength: Strength::Only(|| cut(&FAMILY, "clean", None)),
};

pub const TORN: Mode = Mode {
    name: "torn",
    about: "unsynced writes partly survive: some sectors, and part of the appended data",
    is_usual: true,
    strength: Strength::Drawn {
        example: "7 (a seed that selects the surviving data)",
        draw: |rng| cut(&FAMILY, "torn", Some(rng.random_range(0..1000))),
        parse: |text| torn(&FAMILY, text),
    },
};

pub const FAMILY: Family = Family {
    name: "power",
    about: "kill nodes and discard their unsynced writes, then restart them",
    strikes: Scope::Nodes,
    modes: &[CLEAN, TORN],
    bearable: true,
    usual: &["one", "minority", "majority", "all", "leader"],
};

const STRICT_TORN: Mode = Mode {
    name: "torn",
    about: "unsynced names and writes partly survive, in any order and at any byte",
    is_usual: false,
    strength: Strength::Drawn {
        example: "7 (a seed that selects the surviving data)",
        draw: |rng| cut(&STRICT, "torn", Some(rng.random_range(0..1000))),
        parse: |text| torn(&STRICT, text),
    },
};

/// A power cut that leaves whatever POSIX allows, although ext4 and XFS keep more.
pub const STRICT: Family = Family {
    name: "strict-power",
    about: "like power, but a directory entry survives only if the directory was synced",
    strikes: Scope::Nodes,
    modes: &[
        Mode::unnamed(Strength::Only(|| cut(&STRICT, "", None))),
        STRICT_TORN,
    ],
    bearable: false,
    usual: &["one", "minority", "majority", "all", "leader"],
};

const CUT: Effects = Effects {
    process: Process::Killed,
    restart: Some(StartMode::Usual),
    data: Data::Unsynced,
    members: Members::Unchanged,
    links: Links::Intact,
    includes: &[Milder::Kill],
    device: Some(Device::Disk),
    follow_up: None,
};

const TORN_CUT: Effects = Effects {
    includes: &[Milder::CleanPower, Milder::Kill],
    ..CUT
};

const STRICT_CUT: Effects = Effects {
    data: Data::UnsyncedNames,
    includes: &[Milder::Power, Milder::Kill],
    ..CUT
};

const STRICT_TORN_CUT: Effects = Effects {
    includes: &[Milder::Power, Milder::CleanPower, Milder::Kill],
    ..STRICT_CUT
};

pub const DECLARATION: Declaration =
    Declaration::new(&FAMILY, &[("clean", CUT), ("torn", TORN_CUT)]);
pub const STRICT_DECLARATION: Declaration =
    Declaration::new(&STRICT, &[("", STRICT_CUT), ("torn", STRICT_TORN_CUT)]);

#[derive(Debug)]
struct Cut {
    family: &'static Family,
    mode: &'static str,
    /// The seed that selects which unsynced data survives. With `None`, all of it is lost.
    tear: Option<u64>,
}

fn cut(family: &'static Family, mode: &'static str, tear: Option<u64>) -> Arc<dyn Action> {
    Arc::new(Cut { family, mode, tear })
}

fn torn(family: &'static Family, seed: &str) -> Result<Arc<dyn Action>, String> {
    let seed = seed
        .parse()
        .map_err(|_| "expected a non-negative integer")?;
    Ok(cut(family, "torn", Some(seed)))
}

impl fmt::Display for Cut {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.family.name)?;
        if !self.mode.is_empty() {
            write!(f, ":{}", self.mode)?;
        }
        self.tear.map_or(Ok(()), |seed| write!(f, "={seed}"))
    }
}

impl Action for Cut {
    fn family(&self) -> &'static Family {
        self.family
    }

    fn reduced_to(&self, milder: Milder) -> Arc<dyn Action> {
        match (milder, self.tear) {
            (Milder::Power, Some(_)) => cut(&FAMILY, TORN.name, self.tear),
            _ => milder.action(),
        }
    }

    fn outage(&self) -> Outage {
        Outage::Nodes
    }

    /// Cuts power to the selected nodes. Fails if all are already down.
    fn inject(&self, testbed: &Arc<dyn Testbed>, selected: &SelectedNodes) -> Injection {
        let cuts = RefCell::new(Vec::new());
        let cut = |node| {
            let cut = match self.family.name == STRICT.name {
                true => testbed.disks()?.cut_power_strictly(node, self.tear)?,
                false => testbed.disks()?.cut_power(node, self.tear)?,
            };
            cuts.borrow_mut().extend(cut.clone());
            Ok(cut.map(|cut| cut.observed))
        };
        let mut stopped = Vec::new();
        let mut cut_all = || {
            // Pause all nodes first, so that no node can react to a peer's death by syncing its
            // data.
            if selected.nodes.len() > 1 {
                for &node in &selected.nodes {
                    stopped.extend(testbed.pause(node)?.map(|pause| (node, pause)));
                }
            }
            Down::bring(&self.to_string(), testbed, selected, cut)
        };
        let down = cut_all();
        if down.is_err() {
            for (node, pause) in &stopped {
                testbed.resume(*node, pause)?;
            }
        }
        let mut down = down?;
        let cuts = cuts.into_inner();
        if !cuts.iter().any(|cut| cut.forgot || cut.was_written) {
            let exits = down.evidence.reason();
            let reason = format!(
                "nothing was written to the data directory, so this was just a kill: {exits}"
            );
            down.evidence = Evidence::Indeterminate { reason };
        }
        // A simulated disk does not count a lost size.
        down.lost_nothing = testbed.files().is_ok() && !cuts.iter().any(|cut| cut.forgot);
        down.discarded = cuts.into_iter().filter_map(|cut| cut.discarded).collect();
        Ok(Box::new(down))
    }
}
