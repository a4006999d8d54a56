//! The Rust paths and names of released versions. This file only has to compile.

#![expect(deprecated, unused_imports)]

use faultbench::cluster::hosts::Hosts;
use faultbench::cluster::{Cluster, Deployment, Ending};
use faultbench::execute::{Options, ProgressOf, guest, virtual_time::kernel};
use faultbench::faults::whom::{NodeSelector, Struck, Whom};
use faultbench::faults::{Strikes, choice::Choice, testbed::Manner};
use faultbench::gate::conduct::{Conduct, Ended, GateEvent, Ran};
use faultbench::gate::record::{Record, command, quote};
use faultbench::gate::{campaign, journal::Journal, records::Records, service::Service};
use faultbench::host::{fabric, sandbox::KeptBy};
use faultbench::link::impositions::Impositions;
use faultbench::maelstrom::{adopt_names, run};
use faultbench::outcome::keep;
use faultbench::plan::{origin::Maker, schedule::Rhythm, seed::Seed};
use faultbench::report::html::Story;
use faultbench::report::markup::{escape, fill};
use faultbench::report::text::{says, sentence, tally};
use faultbench::report::{progress::Silent, reruns::Searching, shrunk::section, shrunk::text};
use faultbench::runner::{Parts, Scene};
use faultbench::shrink::{progress, report, reruns, smaller};
use faultbench::simulation::{CANNOT, judged::Judged, simulate, simulate_store};
use faultbench::targets::{description::Seating, seat::Seat};
use faultbench::verdict::coverage::problems;
use faultbench::{
    analysis::Limits, compare, explanation, fixture, glossary, log, maelstrom, node, outcome,
    probe, results, seed, serve, shell, skew, store, trouble::Trouble, verdict::Findings, version,
};

const _: Option<(fabric::Choice, outcome::Ran, reruns::Ended)> = None;
const _: fn(Judged, &std::path::Path) -> Result<results::Results, String> = Judged::keep;
const _: fn(faultbench::plan::Plan, &Options) -> Result<results::Results, String> =
    faultbench::execute::execute;
const _: fn(&faultbench::plan::Setting) -> bool = faultbench::plan::Setting::is_deterministic;
