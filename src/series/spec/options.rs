//! The table of a run's options. Command lines and gate files are read through it, and commands
//! are printed from it.

mod values;

use clap::ValueEnum;
use clap::builder::PossibleValue;

use super::{RunSpec, Schedule};
use crate::targets;
use crate::text::duration;
use crate::verdict::analysis::model_program;
pub use values::{OpenList, consistency, models, parse_concurrency, tidied};
use values::{
    add_path, ids, list, one, pair, pairs, parse_bug, parse_ids, paths, set, switch, workloads,
};

pub struct RunOption {
    /// The flag without its dashes, and the key in a gate file.
    pub name: &'static str,
    pub(super) short: Option<char>,
    pub(super) takes: Takes,
    pub(super) help: &'static str,
    /// Applies one occurrence of the option.
    pub(super) read: fn(&mut RunSpec, &str) -> Result<(), String>,
    /// The value of each occurrence that a spec needs. That of a switch is `None`.
    pub(super) write: fn(&RunSpec) -> Vec<Option<String>>,
}

/// What follows a flag, with its placeholder in the help.
#[derive(Clone, Copy)]
pub(super) enum Takes {
    Nothing,
    One(&'static str),
    /// One value. These names may be spelled loosely.
    Name(&'static str, fn() -> Vec<PossibleValue>),
    /// Values between commas. The option may be repeated.
    List(&'static str),
    /// One `NAME=VALUE`. The option may be repeated.
    Pairs(&'static str),
}

/// Plans record the options in this order, so it must stay.
pub const OPTIONS: &[RunOption] = &[
    RunOption {
        name: "workload",
        short: Some('w'),
        takes: Takes::Name("WORKLOAD", workloads),
        help: "The operations that clients perform: a name from `faultbench list workloads` or \
               from the target file [default: bank if the target has it, or else its first \
               workload; register for `compare`]",
        read: |spec, text| set(&mut spec.workload, text.parse()),
        write: |spec| one(spec.workload.as_ref()),
    },
    RunOption {
        name: "target",
        short: Some('t'),
        takes: Takes::One("NAME|FILE"),
        help: "The system under test: a name from `faultbench list targets`, or the path of a \
               target file or compose file [default: raft]",
        read: |spec, text| set(&mut spec.target, targets::typed(text)),
        write: |spec| one(spec.target.as_ref()),
    },
    RunOption {
        name: "with",
        short: None,
        takes: Takes::Pairs("OPTION=VALUE"),
        help: "Set a target option; see `faultbench list options`",
        read: |spec, text| {
            let (name, value) = pair(text)?;
            spec.options.insert(name.to_owned(), value.to_owned());
            Ok(())
        },
        write: |spec| pairs(spec.options.iter()),
    },
    RunOption {
        name: "reads",
        short: None,
        takes: Takes::One("KIND"),
        help: "The target's read mode; short for `--with reads=KIND`",
        read: |spec, text| {
            spec.options.insert("reads".to_owned(), text.to_owned());
            Ok(())
        },
        write: |_| Vec::new(),
    },
    RunOption {
        name: "binary",
        short: None,
        takes: Takes::Pairs("PROGRAM=PATH"),
        help: "Use this program instead of the one on PATH",
        read: |spec, text| add_path(&mut spec.binaries, text),
        write: |spec| paths(&spec.binaries),
    },
    RunOption {
        name: "upgrade-to",
        short: None,
        takes: Takes::Pairs("PROGRAM=PATH"),
        help: "The binary that replaces PROGRAM when the `upgrade` nemesis restarts a node",
        read: |spec, text| add_path(&mut spec.upgrades, text),
        write: |spec| paths(&spec.upgrades),
    },
    RunOption {
        name: "reference",
        short: None,
        takes: Takes::Pairs("PROGRAM=PATH"),
        help: "The binary that replaces PROGRAM in the reference instance of a workload with a \
               grammar, to compare two versions",
        read: |spec, text| add_path(&mut spec.references, text),
        write: |spec| paths(&spec.references),
    },
    RunOption {
        name: "image",
        short: None,
        takes: Takes::Pairs("NAME=ARCHIVE"),
        help: "Take a container image from this Docker or OCI archive instead of from Docker or \
               Podman",
        read: |spec, text| add_path(&mut spec.images, text),
        write: |spec| paths(&spec.images),
    },
    RunOption {
        name: "ids",
        short: None,
        takes: Takes::Name("KIND", ids),
        help: "The user ids of containers [default: real as root and with --virtual, otherwise \
               single]",
        read: |spec, text| set(&mut spec.ids, parse_ids(text)),
        write: |spec| {
            let ids = spec.ids.and_then(|it| it.to_possible_value());
            one(ids.as_ref().map(PossibleValue::get_name))
        },
    },
    RunOption {
        name: "bug",
        short: None,
        takes: Takes::One("BUG"),
        help: "Plant a bug in an embedded store; see `faultbench list bugs`",
        read: |spec, text| set(&mut spec.bug, parse_bug(text)),
        write: |spec| one(spec.bug.as_ref()),
    },
    RunOption {
        name: "nodes",
        short: Some('n'),
        takes: Takes::One("N"),
        help: "Number of nodes [default: set by the target]",
        read: |spec, text| set(&mut spec.nodes, text.parse()),
        write: |spec| one(spec.nodes.as_ref()),
    },
    RunOption {
        name: "op-timeout",
        short: None,
        takes: Takes::One("TIME"),
        help: "How long a client waits for a response before it records the outcome as unknown \
               [default: the target's `op-timeout`, or else 1s, 10s for a health check, \
               60s for a test command]",
        read: |spec, text| set(&mut spec.op_timeout, duration::parse(text)),
        write: |spec| one(spec.op_timeout.map(duration::exact)),
    },
    RunOption {
        name: "recovery-deadline",
        short: None,
        takes: Takes::One("TIME"),
        help: "Time limit for the cluster to start serving requests. Applies at startup and again \
               after the faults are healed [default: set by the target, or 20s]",
        read: |spec, text| set(&mut spec.recovery_deadline, duration::parse(text)),
        write: |spec| one(spec.recovery_deadline.map(duration::exact)),
    },
    RunOption {
        name: "model",
        short: None,
        takes: Takes::Name("MODEL", models),
        help: "Override the workload's data model: a name from `faultbench list checkers`, or the \
               path of your own model program",
        read: |spec, text| set(&mut spec.model, model_program::resolve(text)),
        write: |spec| one(spec.model.as_ref()),
    },
    RunOption {
        name: "consistency",
        short: None,
        takes: Takes::List("MODEL"),
        help: "Check against each of these consistency models instead of the workload's default",
        read: |spec, text| {
            for name in text.split(',') {
                spec.consistency.push(consistency(name)?.name().to_owned());
            }
            Ok(())
        },
        write: |spec| list(&spec.consistency),
    },
    RunOption {
        name: "nemesis",
        short: None,
        takes: Takes::List("FAULT[:NODES]"),
        help: "Faults to inject, comma-separated, such as partition,kill,pause. To choose the \
               affected nodes, add them after a colon: kill:leader, pause:n1+n3, partition:n1>n2. \
               `all` picks a random mix for each seed. See `faultbench list` for all faults",
        read: |spec, text| {
            spec.nemesis.extend(text.split(',').map(str::to_owned));
            Ok(())
        },
        write: |spec| list(&spec.nemesis),
    },
    RunOption {
        name: "schedule",
        short: None,
        takes: Takes::One("FAULTS"),
        help: "Inject faults at fixed times or on events, such as \"partition:halves 5s every \
               10s; kill on leader at 12s; power on n1 when sync:*.wal #30 hold 5ms\"",
        read: |spec, text| set(&mut spec.schedule, text.parse().map(Schedule::Text)),
        write: |spec| one(spec.schedule.as_ref()),
    },
    RunOption {
        name: "network",
        short: None,
        takes: Takes::One("CONDITIONS"),
        help: "Network conditions between nodes for the whole run: lan, wan, cross-region, \
               flaky-wifi, or a list such as delay=20ms±5ms,loss=1%",
        read: |spec, text| set(&mut spec.network, text.parse()),
        write: |spec| one(spec.network.as_ref()),
    },
    RunOption {
        name: "overlap",
        short: None,
        takes: Takes::Nothing,
        help: "Let different kinds of fault overlap, instead of injecting them one at a time",
        read: |spec, _| {
            spec.overlap = true;
            Ok(())
        },
        write: |spec| switch(spec.overlap),
    },
    RunOption {
        name: "allow-skips",
        short: None,
        takes: Takes::Nothing,
        help: "Let a run pass if only some of its faults took effect, as with `--nemesis all`",
        read: |spec, _| {
            spec.allow_skips = true;
            Ok(())
        },
        write: |spec| switch(spec.allow_skips),
    },
    RunOption {
        name: "sequel",
        short: None,
        takes: Takes::Nothing,
        help: "Look for hidden damage after recovery: write, run maintenance, restart and read \
               again. A single node gets this after every crash",
        read: |spec, _| {
            spec.sequel = true;
            Ok(())
        },
        write: |spec| switch(spec.sequel),
    },
    RunOption {
        name: "final-restart",
        short: None,
        takes: Takes::Nothing,
        help: "Restart all nodes at the end and read everything again, even if no fault has \
               restarted one",
        read: |spec, _| {
            spec.final_restart = true;
            Ok(())
        },
        write: |spec| switch(spec.final_restart),
    },
    RunOption {
        name: "fault-duration",
        short: None,
        takes: Takes::One("TIME"),
        help: "Mean duration of a fault [default: 3s, or twice the target's failover time]",
        read: |spec, text| set(&mut spec.fault_duration, duration::parse(text)),
        write: |spec| one(spec.fault_duration.map(duration::exact)),
    },
    RunOption {
        name: "fault-gap",
        short: None,
        takes: Takes::One("TIME"),
        help: "Mean time between faults [default: 1500ms, or the target's failover time]",
        read: |spec, text| set(&mut spec.fault_gap, duration::parse(text)),
        write: |spec| one(spec.fault_gap.map(duration::exact)),
    },
    RunOption {
        name: "time-limit",
        short: None,
        takes: Takes::One("TIME"),
        help: "How long clients send operations [default: 30s, or longer if a slow target needs \
               more time for one fault of each kind]",
        read: |spec, text| set(&mut spec.time_limit, duration::parse(text)),
        write: |spec| one(spec.time_limit.map(duration::exact)),
    },
    RunOption {
        name: "concurrency",
        short: Some('c'),
        takes: Takes::One("N"),
        help: "Number of concurrent clients, such as 10, or 2n for two per node [default: 2n; 4 \
               for test commands]",
        read: |spec, text| set(&mut spec.concurrency, parse_concurrency(text)),
        write: |spec| one(spec.concurrency.as_ref()),
    },
    RunOption {
        name: "rate",
        short: Some('r'),
        takes: Takes::One("HZ"),
        help: "Operations per second across all clients [default: set by the workload, usually \
               400; at most 100 with --virtual]",
        read: |spec, text| set(&mut spec.rate, text.parse()),
        write: |spec| one(spec.rate.as_ref()),
    },
    RunOption {
        name: "burst",
        short: None,
        takes: Takes::List("COUNT@TIME"),
        help: "Make this many more updates at once, as in 5000@2s. The schedule waits for them, so a \
               node that is cut off at that time misses them all",
        read: |spec, text| {
            for burst in text.split(',') {
                spec.bursts.push(burst.parse()?);
            }
            Ok(())
        },
        write: |spec| list(&Vec::from_iter(spec.bursts.iter().map(ToString::to_string))),
    },
    RunOption {
        name: "skip-ops",
        short: None,
        takes: Takes::List("NAME"),
        help: "Do not draw these operations of the workload's grammar; comma-separated",
        read: |spec, text| {
            spec.skipped_ops.extend(text.split(',').map(str::to_owned));
            Ok(())
        },
        write: |spec| list(&spec.skipped_ops),
    },
    RunOption {
        name: "virtual",
        short: None,
        takes: Takes::Nothing,
        help: "Run in virtual time, inside a user-mode Linux. The same seed then gives the same \
               history, byte for byte",
        read: |spec, _| {
            spec.virtual_time.get_or_insert_default();
            Ok(())
        },
        write: |spec| switch(spec.virtual_time.is_some()),
    },
    RunOption {
        name: "kernel-seed",
        short: None,
        takes: Takes::One("N"),
        help: "Seed for scheduling and random numbers in virtual time; implies --virtual \
               [default: the run's seed]",
        read: |spec, text| {
            let virtual_time = spec.virtual_time.get_or_insert_default();
            set(&mut virtual_time.kernel_seed, text.parse())
        },
        write: |spec| one(spec.virtual_time.as_ref().and_then(|it| it.kernel_seed)),
    },
    RunOption {
        name: "plan",
        short: None,
        takes: Takes::One("FILE"),
        help: "Run this plan file, such as the output of `shrink`, instead of generating a plan. \
               --seed still controls random network behavior",
        read: |spec, text| set(&mut spec.file, text.parse()),
        write: |spec| one(spec.file.as_ref().map(|it| it.display())),
    },
];
