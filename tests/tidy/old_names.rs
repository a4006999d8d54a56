//! The Rust paths and names of released versions. Most of this file only has to compile.

#![expect(deprecated, unused_imports)]

use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use faultbench::cluster::hosts::Hosts;
use faultbench::cluster::{Cluster, Deployment, Ending};
use faultbench::execute::{Options, ProgressOf, guest, virtual_time::kernel};
use faultbench::faults::testbed::{ClockSeen, Contents, FaultStep, PowerCut, Testbed};
use faultbench::faults::whom::{NodeSelector, Struck, Whom};
use faultbench::faults::{Strikes, choice::Choice, testbed::Manner};
use faultbench::gate::campaign::symptoms;
use faultbench::gate::conduct::{Conduct, Ended, GateEvent, Ran};
use faultbench::gate::record::{Record, command, quote};
use faultbench::gate::{campaign, journal::Journal, records::Records, service::Service};
use faultbench::host::{fabric, sandbox::KeptBy};
use faultbench::link::impositions::Impositions;
use faultbench::maelstrom::{adopt_names, run};
use faultbench::outcome::keep;
use faultbench::plan::Plan;
use faultbench::plan::{origin::Maker, schedule::Rhythm, seed::Seed};
use faultbench::report::html::Story;
use faultbench::report::markup::{escape, fill};
use faultbench::report::text::{says, sentence, tally};
use faultbench::report::{progress::Silent, reruns::Searching, shrunk::section, shrunk::text};
use faultbench::runner::{Parts, Scene};
use faultbench::shrink::violation::{Violation, liveness_failure};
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
const _: fn(&Plan, &Path) -> Result<String, String> = maelstrom::show_smallest;
const _: fn() = node::number_from_zero;
const _: fn(&[PathBuf; 2], [u64; 2]) -> Option<String> = faultbench::cluster::log::panic_excerpt;
const _: fn(&faultbench::plan::Setting) -> bool = faultbench::plan::Setting::has_client;
const _: &str = faultbench::plan::HEALTH;

async fn _testbed(it: &dyn Testbed, node: node::NodeId, skew: skew::Skew) -> Result<(), String> {
    let _: usize = it.nodes();
    let _: String = it.unsupported("disk faults");
    let _: Option<node::NodeId> = it.leader().await;
    let _: Option<Duration> = it.tells_leaders_every();
    let _: bool = it.leads(node).await;
    let _: Option<String> = it.kill(node)?.or(it.stop(node)?);
    let _: Vec<String> = it.commands(node)?;
    let _: PathBuf = it.data(node)?;
    let _: Contents = it.empty_disk(node)?;
    let _: Option<PowerCut> = it.cut_power(node, Some(1))?;
    let _: u64 = it.trouble_disk(node, Some(Trouble::Full))? + it.refuse_memory(node, true)?;
    let _: String = it.replace_member(node).await? + &it.remove_member(node).await?;
    let _: String = it.run_fault_step("flag", FaultStep::Begin, node).await?;
    let _: bool = it.membership_lock().is_some();
    let _: Duration = it.cpu_time(node)?;
    let _: Vec<i64> = it.clocks_ahead();
    let _: ClockSeen = it.read_clock(node)?;
    it.set_clock(node, skew)?;
    it.hold_back(node, true)?;
    it.start_as(node, Manner::Usual)?;
    it.until_serves(node).await
}

#[test]
fn the_pool_hands_over_results_in_order_until_a_break() {
    let seeds = Vec::from_iter(0..501);
    for wanted in [7, usize::MAX] {
        let mut taken = Vec::new();
        let take = |result| {
            taken.push(result);
            if taken.len() == wanted {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        };
        faultbench::simulation::pool::in_order(&seeds, |seed| seed + 1, take);
        assert_eq!(taken, Vec::from_iter((1..=501).take(wanted)));
    }
}

#[test]
fn a_disk_is_good_only_without_any_fault() {
    let _: fn(_, _) -> std::io::Result<faultbench::host::disk::Forgotten> =
        faultbench::host::disk::Disk::cut_power;
    let health = faultbench::host::disk::Health::default();
    assert!(health.is_good());
    health.set(Some(Trouble::LyingSync));
    assert!(!health.is_good());
}

#[test]
fn the_earlier_parts_of_shrinking_keep_their_paths() {
    use faultbench::gate::regression::{MISSED_MAX, REPEATS_MAX, Rate};
    use faultbench::series::shrink::odds::{ERROR, OFTEN, Odds, SELDOM};
    use faultbench::series::shrink::reruns::{Reproduction, Reruns, StopReason, Wanted, Watch};
    use faultbench::series::shrink::{Trial, reliable::Variation, search::Goal};

    let _ = (Rate::measure, <Reruns as Trial>::still_fails);
    let mut odds = Odds::default();
    assert_eq!((odds.answer(), odds.runs_left()), (None, 4));
    odds.note(false);
    assert_eq!(odds.answer(), Some(false));
}

#[test]
fn reruns_with_settings_reproduce_a_violation() {
    let spec = faultbench::series::spec::RunSpec {
        workload: Some("unique-ids".into()),
        bug: Some("lost-on-restart".into()),
        nodes: Some(1),
        rate: Some(10),
        time_limit: Some(Duration::from_secs(4)),
        simulated: true,
        nemesis: vec!["kill:all".parse().unwrap()],
        ..Default::default()
    };
    let plan = spec.plan(1).unwrap();
    let judged = Judged::of(plan.clone(), Limits::default()).unwrap();
    let report = judged.results.report.unwrap();
    let violation = Violation::of(&report).unwrap();
    assert!(violation.is_in(&report));
    assert!(violation.is_among(report.checker, ["lost", "duplicated"].into_iter()));
    assert!(!violation.is_among(report.checker, ["lost"].into_iter()));

    let dir = tempfile::tempdir().unwrap();
    let watch = Searching::begin(true);
    let shown = |violation: &Violation| {
        let settings = reruns::Settings {
            at_once: 1,
            args: vec!["--fabric=user".into()],
            scratch: dir.path().join("shrinking"),
        };
        let until = Instant::now() + Duration::from_secs(3600);
        let mut reruns = reruns::Reruns::new(violation, settings, &watch, until).unwrap();
        reruns.measure(&plan, 1, |_| false).shown
    };
    assert_eq!(shown(&violation), 1);
    assert_eq!(shown(&Violation::not_live()), 0);
}
