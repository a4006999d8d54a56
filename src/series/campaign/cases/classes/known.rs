//! The classes of the built-in faults, the mildest first. A fault that none of them names becomes a
//! class of its own.

use crate::faults::trigger::START_UP;

pub const LOAD: &str = "load";
pub const MAINTENANCE: &str = "maintenance";
pub const PARTITION: &str = "partition";
pub const CPU: &str = "cpu";
pub const KILL: &str = "kill";
pub const REQUEST: &str = "request";
pub const CLOCK: &str = "clock";
pub const UPGRADE: &str = "upgrade:rolling";
pub const ROLLBACK: &str = "upgrade";

pub struct Known {
    /// In `survives`, this word promises the class.
    pub name: &'static str,
    pub title: &'static str,
    /// Its faults in `--nemesis` syntax, the most revealing first.
    pub kinds: &'static [&'static str],
    /// More faults, which a store can survive only with an intact copy on another node.
    pub kinds_with_copies: &'static [&'static str],
    /// Another word that promises the class.
    pub implied_by: Option<&'static str>,
    /// What is missing if a target cannot have its faults.
    pub needs: Option<&'static str>,
}

const MEMBERS: &str = "the target file does not say how to change members";
const NEWER: &str = "pass --upgrade-to";

const fn class(name: &'static str, title: &'static str) -> Known {
    Known {
        name,
        title,
        kinds: &[],
        kinds_with_copies: &[],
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
    class(LOAD, "load without faults"),
    class(MAINTENANCE, "maintenance").needs("the target file declares none"),
    // The other faults on links that every store must bear join this class.
    class(PARTITION, "partitions and packet faults").of(&["partition"]),
    class(KILL, "kills, pauses and restarts").of(&[
        "kill",
        "pause",
        "restart",
        "kill:all",
        "rolling-restart:all",
    ]),
    class(REQUEST, "one failed or late request").of(&[REQUEST]),
    class(CPU, "slow CPU").of(&["cpu=2%", "cpu"]),
    class(CLOCK, "clock faults").of(&["clock:jump", "clock"]),
    class("disk:slow", "slow disk").of(&["disk:slow"]),
    class("memory", "no free memory").of(&["memory"]),
    class(START_UP, "kill in the first start"),
    class("power:minority", "power cut of a minority")
        .with_copies(&["power:clean", "power:torn"])
        .implied_by("power"),
    class("power", "power cut of all nodes").of(&["power:clean:all", "power:torn:all"]),
    class("strict-power", "power cut that loses unsynced names")
        .of(&["strict-power:all", "strict-power"]),
    class(UPGRADE, "upgrade")
        .of(&["upgrade:rolling", "upgrade:at-once:all"])
        .needs(NEWER),
    class(ROLLBACK, "rollback of an upgrade")
        .of(&["upgrade"])
        .needs(NEWER),
    class("replace", "replaced member")
        .with_copies(&["replace"])
        .needs(MEMBERS),
    class("shrink", "removed member")
        .with_copies(&["shrink"])
        .needs(MEMBERS),
    class("grow", "added member")
        .with_copies(&["grow"])
        .needs(MEMBERS),
    class("config-drift", "mismatched settings")
        .of(&["config-drift"])
        .needs("the target file has no `drift`"),
    class("tamper", "altered packets").of(&["tamper"]),
    class("disk:read-only", "read-only disk").of(&["disk:read-only"]),
    class("disk:full", "full disk").of(&["disk:full"]),
    class("disk:fail-once", "one failed write")
        .of(&[
            "disk:fail-once=eio",
            "disk:fail-once=short-write",
            "disk:fail-once=enospc",
        ])
        .implied_by("disk:errors"),
    class("disk:errors", "many I/O errors").of(&["disk:errors"]),
    class("disk:fail-once=drop-pages", "one failed sync").of(&["disk:fail-once=drop-pages"]),
    class("disk:lying-sync", "ignored syncs on one node").with_copies(&["disk:lying-sync"]),
    // A lone node cannot tell a shorter log from one that was never written.
    class("corrupt-file", "damaged file on one node")
        .of(&[
            "corrupt-file",
            "corrupt-file:flip-bit",
            "corrupt-file:zero-block",
        ])
        .with_copies(&["corrupt-file:cut-tail", "corrupt-file:remove-file"]),
    class("lose-disk", "lost disk on one node").with_copies(&["lose-disk"]),
];

/// How the title of a finding names its fault. Any other fault goes by its own name.
pub const OCCASIONS: &[(&str, &str)] = &[
    (START_UP, "after a kill in the first start"),
    ("partition", "under a partition"),
    ("kill", "after a kill"),
    ("pause", "after a pause"),
    ("restart", "after a restart"),
    ("rolling-restart", "after a rolling restart"),
    ("request", "after a failed or late request"),
    ("cpu", "on a slow CPU"),
    ("clock", "under a clock fault"),
    ("memory", "under a lack of memory"),
    ("power", "after a power cut"),
    ("strict-power", "after a strict power cut"),
    ("upgrade", "after an upgrade"),
    ("replace", "after a member was replaced"),
    ("shrink", "after a member was removed"),
    ("grow", "after a member was added"),
    ("config-drift", "under mismatched settings"),
    ("delay", "under packet delay"),
    ("loss", "under packet loss"),
    ("duplicate", "under duplicated packets"),
    ("reorder", "under reordered packets"),
    ("corrupt", "under corrupted packets"),
    ("tamper", "under altered packets"),
    ("rate", "under limited bandwidth"),
    ("mtu", "under the loss of large packets"),
    ("reset", "under connection resets"),
    ("hold", "after packets were held back"),
    ("disk:slow", "on a slow disk"),
    ("disk:read-only", "on a read-only disk"),
    ("disk:full", "on a full disk"),
    ("disk:fail-once", "after one I/O error"),
    ("disk:errors", "after I/O errors"),
    ("disk:lying-sync", "after ignored syncs"),
    ("corrupt-file", "after damage to a file"),
    ("lose-disk", "after the loss of a disk"),
];
