//! Changes to a file that must not change its verdict. These need no oracle.

use faultbench::verdict::analysis::Source;
use faultbench_checkers::check::report::Validity;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use super::history::{self, History, Random};
use super::layout::{self, Layout};
use super::{decided, request, seeds, source};

/// A history, and a way to write it down.
#[derive(Clone)]
struct Drawn {
    seed: u64,
    history: History,
    layout: Layout,
    random: Random,
    has_file_per_client: bool,
}

impl Drawn {
    fn of(seed: u64) -> Drawn {
        let mut random = Random::seed_from_u64(seed);
        let layout = Layout::draw(&mut random);
        let mut history = history::draw(&mut random, layout.outcomes());
        // These clients go on after an unknown outcome.
        history.calls.iter_mut().for_each(|call| call.client %= 3);
        Drawn {
            seed,
            history,
            layout,
            random,
            has_file_per_client: false,
        }
    }

    fn coarsen(&mut self) {
        let tick = *[500, 1000, 3000, 8000].choose(&mut self.random).unwrap();
        for call in &mut self.history.calls {
            for time in [&mut call.start, &mut call.end] {
                *time = (*time / tick + 1) * tick;
            }
        }
    }

    fn verdict(mut self) -> Validity {
        let records = self.layout.records(&self.history, &mut self.random);
        let map = self.layout.entries(&records).join(",");
        let files = if self.has_file_per_client {
            self.layout.split(&records)
        } else {
            vec![records]
        };
        let syntax = Random::seed_from_u64(self.random.random());
        let texts = Vec::from_iter(
            files
                .iter()
                .map(|it| layout::written(it, &mut syntax.clone())),
        );
        let mut parts = ["a", "b", "c"]
            .iter()
            .zip(&texts)
            .map(|(name, text)| source(name, text));
        let source = match self.has_file_per_client {
            true => Source::joined("drawn", parts.collect()),
            false => parts.next().unwrap(),
        };
        match decided(&source, &request(None, &map).unwrap()) {
            Ok(analysis) => analysis.report.validity,
            Err(refusal) => panic!("seed {}: {refusal}\n{map}\n{}", self.seed, texts.join("\n")),
        }
    }
}

/// Asserts that `change` keeps each of the `kept` verdicts, and that each is drawn.
fn keeps(kept: &[Validity], draw: fn(u64) -> Drawn, change: fn(&mut Drawn)) {
    let mut missing = kept.to_vec();
    for seed in seeds(3) {
        let mut drawn = draw(seed);
        let before = drawn.clone().verdict();
        if kept.contains(&before) {
            change(&mut drawn);
            assert_eq!(drawn.verdict(), before, "seed {seed}");
            missing.retain(|verdict| *verdict != before);
        }
    }
    assert_eq!(missing, []);
}

const BOTH: [Validity; 2] = [Validity::Valid, Validity::Invalid];

#[test]
fn a_coarser_clock_creates_no_violation() {
    keeps(&[Validity::Valid], Drawn::of, Drawn::coarsen);
}

#[test]
fn a_coarser_clock_hides_no_violation_within_one_client() {
    let with_a_client_per_key = |seed| {
        let mut drawn = Drawn::of(seed);
        let first = drawn.history.calls[0].key.clone();
        for call in &mut drawn.history.calls {
            call.client = usize::from(call.key == first);
            call.end = call.start + 375;
        }
        drawn
    };
    keeps(&BOTH, with_a_client_per_key, Drawn::coarsen);
}

/// A text for the nth value or key. Many of these would be equal as numbers.
fn renamed(value: &Value) -> Value {
    let n: usize = match value.as_str() {
        _ if value.is_null() => return Value::Null,
        Some("x") => 1,
        Some("y") => 2,
        _ => value.to_string().trim_matches(['"', 'v']).parse().unwrap(),
    };
    json!(format!(
        "{}{}",
        n / 4 + 1,
        [".1", ".10", ".100", ".1e0"][n % 4]
    ))
}

#[test]
fn renaming_values_and_keys_changes_no_verdict() {
    keeps(&BOTH, Drawn::of, |drawn| {
        for call in &mut drawn.history.calls {
            call.key = renamed(&call.key);
            if drawn.history.model != "counter" {
                for value in [&mut call.old, &mut call.value, &mut call.result] {
                    *value = renamed(value);
                }
            }
        }
    });
}

#[test]
fn splitting_a_file_by_client_changes_no_verdict() {
    let coarse = |seed| {
        let mut drawn = Drawn::of(seed);
        if seed % 2 == 0 {
            drawn.coarsen();
        }
        drawn
    };
    keeps(&BOTH, coarse, |drawn| drawn.has_file_per_client = true);
}
