//! The classes of the built-in faults, the mildest first. A fault that none of them names becomes a
//! class of its own.

use crate::faults::trigger::START_UP;

pub const LOAD: &str = "load";
pub const MAINTENANCE: &str = "maintenance";
pub const PARTITION: &str = "partition";
pub const KILL: &str = "kill";
pub const REQUEST: &str = "request";
pub const CLOCK: &str = "clock";
pub const UPGRADE: &str = "upgrade:rolling";
pub const ROLLBACK: &str = "upgrade";

/// How the faults of a class act, which decides where they fit in a sequence.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Nature {
    /// The fault does its harm at once. Otherwise it needs calls while it lasts.
    pub is_instant: bool,
    pub trace: Trace,
    pub sequel: Sequel,
}

/// What a fault can leave behind on a node of a correct store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Trace {
    Nothing,
    /// The node lacks what it had not synced.
    Unsynced,
    /// The node's data or its identity may be gone. A run has one such fault, on a minority.
    Wound,
}

/// What must follow a fault to bring its harm to light.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sequel {
    Nothing,
    /// More writes, and then the node must read its files again.
    Restart,
    /// The node loses its page cache before the fault ends.
    PowerCut,
    /// All nodes come back, so that the members can agree on the change.
    Reunion,
    /// A restart, and later the same fault on the other nodes.
    Rollout,
}

pub struct Known {
    /// In `survives`, this word promises the class.
    pub name: &'static str,
    pub title: &'static str,
    /// Its faults in `--nemesis` syntax, the most revealing first.
    pub kinds: &'static [&'static str],
    /// More faults, which a store can survive only with an intact copy on another node.
    pub kinds_with_copies: &'static [&'static str],
    pub nature: Nature,
    /// Another word that promises the class.
    pub implied_by: Option<&'static str>,
    /// What is missing if a target cannot have its faults.
    pub needs: Option<&'static str>,
}

pub const PASSING: Nature = Nature {
    is_instant: false,
    trace: Trace::Nothing,
    sequel: Sequel::Nothing,
};
const CUT: Nature = Nature {
    is_instant: true,
    trace: Trace::Unsynced,
    ..PASSING
};
pub const WOUND: Nature = wound(Sequel::Restart);
const MEMBERS: &str = "the target file does not say how to change members";
const NEWER: &str = "pass --upgrade-to";

const fn wound(sequel: Sequel) -> Nature {
    Nature {
        trace: Trace::Wound,
        sequel,
        ..PASSING
    }
}

const fn instant(nature: Nature) -> Nature {
    Nature {
        is_instant: true,
        ..nature
    }
}

const fn class(name: &'static str, title: &'static str, nature: Nature) -> Known {
    Known {
        name,
        title,
        kinds: &[],
        kinds_with_copies: &[],
        nature,
        implied_by: None,
        needs: None,
    }
}

impl Known {
    const fn of(self, kinds: &'static [&'static str]) -> Known {
        Known { kinds, ..self }
    }

    const fn with_copies(self, kinds_with_copies: &'static [&'static str]) -> Known {
        Known {
            kinds_with_copies,
            ..self
        }
    }

    const fn implied_by(self, word: &'static str) -> Known {
        Known {
            implied_by: Some(word),
            ..self
        }
    }

    const fn needs(self, what: &'static str) -> Known {
        Known {
            needs: Some(what),
            ..self
        }
    }
}

pub const KNOWN: &[Known] = &[
    class(LOAD, "load without faults", PASSING),
    class(MAINTENANCE, "maintenance", PASSING).needs("the target file declares none"),
    // The other faults on links that every store must bear join this class.
    class(PARTITION, "partitions and packet faults", PASSING).of(&["partition"]),
    class(KILL, "kills, pauses and restarts", instant(PASSING)).of(&[
        "kill",
        "pause",
        "restart",
        "kill:all",
        "rolling-restart:all",
    ]),
    class(REQUEST, "one failed or late request", PASSING).of(&[REQUEST]),
    class("cpu", "slow CPU", PASSING).of(&["cpu=2%", "cpu"]),
    class(CLOCK, "clock faults", PASSING).of(&["clock:jump", "clock"]),
    class("disk:slow", "slow disk", PASSING).of(&["disk:slow"]),
    class("memory", "no free memory", PASSING).of(&["memory"]),
    class(START_UP, "kill in the first start", PASSING),
    class("power:minority", "power cut of a minority", CUT)
        .with_copies(&["power:clean", "power:torn"])
        .implied_by("power"),
    class("power", "power cut of all nodes", CUT).of(&["power:clean:all", "power:torn:all"]),
    class("strict-power", "power cut that loses unsynced names", CUT)
        .of(&["strict-power:all", "strict-power"]),
    class(UPGRADE, "upgrade", wound(Sequel::Rollout))
        .of(&["upgrade:rolling", "upgrade:at-once:all"])
        .needs(NEWER),
    class(ROLLBACK, "rollback of an upgrade", wound(Sequel::Nothing))
        .of(&["upgrade"])
        .needs(NEWER),
    class("replace", "replaced member", wound(Sequel::Reunion))
        .with_copies(&["replace"])
        .needs(MEMBERS),
    class("shrink", "removed member", wound(Sequel::Reunion))
        .with_copies(&["shrink"])
        .needs(MEMBERS),
    class("grow", "added member", wound(Sequel::Reunion))
        .with_copies(&["grow"])
        .needs(MEMBERS),
    class(
        "config-drift",
        "mismatched settings",
        wound(Sequel::Nothing),
    )
    .of(&["config-drift"])
    .needs("the target file has no `drift`"),
    class("tamper", "altered packets", WOUND).of(&["tamper"]),
    class("disk:read-only", "read-only disk", WOUND).of(&["disk:read-only"]),
    class("disk:full", "full disk", WOUND).of(&["disk:full"]),
    class("disk:fail-once", "one failed write", WOUND)
        .of(&[
            "disk:fail-once=eio",
            "disk:fail-once=short-write",
            "disk:fail-once=enospc",
        ])
        .implied_by("disk:errors"),
    class("disk:errors", "many I/O errors", WOUND).of(&["disk:errors"]),
    class(
        "disk:fail-once=drop-pages",
        "one failed sync",
        wound(Sequel::PowerCut),
    )
    .of(&["disk:fail-once=drop-pages"]),
    class(
        "disk:lying-sync",
        "ignored syncs on one node",
        wound(Sequel::PowerCut),
    )
    .with_copies(&["disk:lying-sync"]),
    // A lone node cannot tell a shorter log from one that was never written.
    class(
        "corrupt-file",
        "damaged file on one node",
        instant(wound(Sequel::Nothing)),
    )
    .of(&[
        "corrupt-file",
        "corrupt-file:flip-bit",
        "corrupt-file:zero-block",
    ])
    .with_copies(&["corrupt-file:cut-tail", "corrupt-file:remove-file"]),
    class(
        "lose-disk",
        "lost disk on one node",
        instant(wound(Sequel::Nothing)),
    )
    .with_copies(&["lose-disk"]),
];
