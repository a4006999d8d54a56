//! A law: a store that drops any one acknowledged update, which no later update hides, is never
//! valid. `PROPTEST_RNG_SEED` chooses the updates, and `FAULTBENCH_FULL_MATRIX` tries more of them.

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::store::{DROPS_ONE, HONEST};
use super::{Cell, embedded, simulated};
use crate::trials::Outcome;

/// The workloads that store data, each with its options.
fn variants() -> Vec<(&'static str, &'static str)> {
    let option_of = |workload| match workload {
        // Only a store that orders its writes must keep the later of two clients' writes.
        "sessions" => "--target=primary-replica",
        // It moves on to new keys only after 1,200 calls.
        "register" => "--burst=1300@200ms",
        _ => "--target=raft",
    };
    let mut all = Vec::from_iter(embedded().into_iter().map(|it| (it, option_of(it))));
    all.retain(|(workload, _)| *workload != "unique-ids");
    all.extend(["register", "key-value"].map(|it| (it, "--model=eventual-register")));
    all
}

pub fn none_passes() -> Outcome {
    let seed = std::env::var("PROPTEST_RNG_SEED").map_or(1, |it| it.parse().unwrap());
    let is_full = std::env::var_os("FAULTBENCH_FULL_MATRIX").is_some();
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut passed = Vec::new();
    for (workload, option) in variants() {
        let run = |way: String| {
            let cell = Cell {
                way: way.leak(),
                workload,
                seconds: 1,
            };
            let options =
                "--nodes=2 --concurrency=4 --rate=200 --time-limit=1s --recovery-deadline=2s";
            let own = ["--workload", workload, option];
            simulated::run(cell, &Vec::from_iter(options.split(' ').chain(own)), seed)
        };
        let (honest, node) = run(HONEST.to_owned());
        assert_eq!(honest.code, 0, "{workload} {option}: {}", honest.output);
        // The last update is one of the ending's own. Of the others, most are hidden in some workloads.
        let drawn = std::iter::repeat_with(|| rng.random_range(0..node.changes));
        let mut lasting = 0;
        for number in [node.changes - 1]
            .into_iter()
            .chain(drawn)
            .take(if is_full { 100 } else { 4 })
        {
            let (ran, node) = run(format!("{DROPS_ONE}:{number}"));
            lasting += usize::from(node.has_lost_data());
            if node.has_lost_data() && ran.code == 0 {
                passed.push(format!(
                    "{workload} {option}, update {number}: {}",
                    ran.output
                ));
            }
        }
        assert!(
            lasting > 0 || workload == "key-value",
            "{workload}: every loss was hidden"
        );
    }
    assert!(passed.is_empty(), "seed {seed}:\n{}", passed.join("\n"));
    Ok(())
}
