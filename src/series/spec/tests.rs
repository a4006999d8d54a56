//! Tests that printing a spec and parsing it again changes nothing.

use std::collections::BTreeSet;

use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;

use super::*;
use crate::faults::FAMILIES;
use crate::faults::choice::CHOICES;
use crate::faults::places::Places;
use crate::faults::request::Request;
use crate::faults::trigger::Trigger;
use crate::plan::script::Entry;
use crate::seed::Seed;
use crate::topology::node::NodeId;

struct Dice(ChaCha8Rng);

impl Dice {
    fn coin(&mut self) -> bool {
        self.0.random()
    }

    fn maybe<T: Clone>(&mut self, values: &[T]) -> Option<T> {
        values.choose(&mut self.0).cloned().filter(|_| self.coin())
    }

    fn word(&mut self, words: &[&str]) -> Option<String> {
        self.maybe(words).map(str::to_owned)
    }

    fn words(&mut self, words: &[&str]) -> Vec<String> {
        (0..3).filter_map(|_| self.word(words)).collect()
    }

    fn pairs<T: From<String>>(&mut self) -> BTreeMap<String, T> {
        let values = self.words(&["-1", "./a b", "/x=y,z"]).into_iter();
        self.words(&["reads", "db:1"])
            .into_iter()
            .zip(values.map(T::from))
            .collect()
    }

    fn ms(&mut self) -> u64 {
        self.0.random_range(1..20) * self.maybe(&[1_000]).unwrap_or(137)
    }

    fn time(&mut self) -> Option<Duration> {
        let time = Duration::from_millis(self.ms());
        self.maybe(&[time, time * 60, time / 7])
    }

    fn entry(&mut self) -> Entry {
        let family = *FAMILIES.choose(&mut self.0).unwrap();
        let mut request = Request::of(family);
        if let Some(mode) = self.maybe(&Vec::from_iter(family.modes)) {
            request = request.in_mode(mode);
        }
        let choices = CHOICES.iter().filter(|it| it.suits(family.strikes));
        let places = choices
            .map(Places::from)
            .chain([Places::Named("n1+n3".into())]);
        if let Some(places) = self.maybe(&Vec::from_iter(places)) {
            request = request.on(places);
        }
        let event = self.maybe(&["leader", "after sync:'a b/*'", "log:\"can't; go, on\""]);
        let trigger = event.map(|event| Trigger {
            of: Vec::from_iter(self.maybe(&[NodeId(1)])),
            nth: self.0.random_range(1..4),
            hold_ms: self.0.random_range(0..3),
            at_start_up: self.0.random_bool(0.2),
            optional: false,
            ..Trigger::new(event.parse().unwrap(), self.ms())
        });
        let entry = match trigger {
            Some(it) if it.at_start_up => return Entry::triggered(request, it),
            Some(it) if self.coin() => return Entry::triggered(request, it).at_ms(self.ms()),
            Some(it) => Entry::triggered(request, it).within_ms(self.ms()),
            None => Entry::new(request).for_ms(self.ms()),
        };
        Entry {
            at: self.time().unwrap_or_default(),
            every: self.time(),
            ..entry
        }
    }

    fn spec(&mut self) -> RunSpec {
        let virtual_time = self.maybe(&[None, Some(0), Some(u64::MAX)]);
        let virtual_time = virtual_time.map(|kernel_seed| VirtualTime {
            kernel_seed,
            ..VirtualTime::default()
        });
        if self.0.random_bool(0.05) {
            return RunSpec {
                file: Some("my plan.json".into()),
                virtual_time,
                ..RunSpec::default()
            };
        }
        let entries = Vec::from_iter((0..self.0.random_range(0..4)).map(|_| self.entry()));
        let mut nemesis = self.words(&["all", "kill:leader", "delay=20ms:n1>n2"]);
        nemesis.retain(|_| entries.is_empty());
        RunSpec {
            target: self.word(&["raft", "etcd"]),
            workload: self.word(&["set", "register"]),
            options: self.pairs(),
            binaries: self.pairs(),
            upgrades: self.pairs(),
            references: self.pairs(),
            skipped_ops: self.words(&["PUT", "ALTER TABLE"]),
            images: self.pairs(),
            ids: self.maybe(&[Ids::Real, Ids::Range, Ids::Single]),
            bug: self.word(&["stale-reads"]),
            nodes: self.maybe(&[3, 5]),
            op_timeout: self.time(),
            recovery_deadline: self.time(),
            model: self.word(&["set", "bank"]),
            consistency: self.words(&["linearizable", "serializable"]),
            nemesis,
            overlap: entries.is_empty() && self.coin(),
            schedule: (!entries.is_empty()).then_some(Schedule::Entries(Script { entries })),
            network: self
                .maybe(&["none", "wan", "flaky-wifi"])
                .map(|it| it.parse().unwrap()),
            allow_skips: self.coin(),
            sequel: self.coin(),
            final_restart: self.coin(),
            bursts: Vec::from_iter(self.maybe(&["400@1500ms".parse().unwrap()])),
            fault_duration: self.time(),
            fault_gap: self.time(),
            time_limit: self.time(),
            concurrency: self.maybe(&[Concurrency::Clients(7), Concurrency::PerNode(3)]),
            rate: self.maybe(&[1, 400]),
            virtual_time,
            file: None,
            program: Vec::new(),
            without: Vec::new(),
            simulated: false,
            notices: None,
            excluded: Vec::new(),
            asked: Vec::new(),
        }
    }
}

fn drawn(seed: u64) -> RunSpec {
    Dice(Seed(seed).stream("spec", 0)).spec().spelled()
}

#[test]
fn a_printed_spec_is_parsed_to_the_same_spec() {
    let mut unprinted = BTreeSet::from_iter(options::OPTIONS.iter().map(|it| it.name));
    for seed in 0..500 {
        let spec = drawn(seed);
        let mut parsed = RunSpec::parse(&spec.args()).unwrap();
        let script = parsed.script(&spec.description().unwrap()).unwrap();
        parsed.schedule = script.map(Schedule::Entries);
        assert_eq!(parsed, spec, "seed {seed}");
        unprinted.retain(|name| spec.asked.iter().all(|it| it.name != *name));
    }
    assert_eq!(unprinted, ["reads"].into(), "that is short for --with");
}

#[test]
fn options_that_are_set_override_and_the_others_are_inherited() {
    for seed in 0..100 {
        let spec = drawn(seed);
        assert_eq!(RunSpec::default().over(spec.clone()), spec);
        let merged = spec.clone().over(drawn(seed + 1));
        assert!(
            spec.asked.iter().all(|it| merged.asked.contains(it)),
            "seed {seed}"
        );
    }
}

#[test]
fn recorded_options_keep_their_spelling_and_reproduce_the_plan() {
    let given = "--time-limit|20|--compose|quorum|-w|Set|--with|r=1|--with|n=3|--overlap|\
                 --nemesis|kill, pause:one,|--consistency=causal";
    let spec = RunSpec::parse(&Vec::from_iter(given.split('|'))).unwrap();
    let plan = spec.outline(7).unwrap();
    assert_eq!(
        plan.setting.asked.join(" "),
        "--workload=set --target=quorum --with=r=1 --with=n=3 --consistency=causal \
         --nemesis=kill,pause:one --overlap --time-limit=20"
    );
    let again = RunSpec::parse(&plan.setting.asked).unwrap();
    assert_eq!(again.outline(7).unwrap(), plan);
}

#[test]
fn a_target_file_sets_the_timeout_unless_a_flag_does() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("slow.toml");
    let text = "nodes = 1\nworkloads = 'set'\nclient = 'resp'\nop-timeout = '7s'\n\
                process = [{ command = ['store'] }]";
    std::fs::write(&file, text).unwrap();
    for (flag, expected_ms) in [("--nodes=1", 7_000), ("--op-timeout=2s", 2_000)] {
        let spec = RunSpec::parse(&["--target", file.to_str().unwrap(), flag]).unwrap();
        assert_eq!(spec.outline(1).unwrap().setting.op_timeout_ms, expected_ms);
    }
}
