//! The text of `--schedule`. What is read must be readable again once printed, and is then planned.
#![no_main]

use std::time::Duration;

use faultbench::faults::in_place::Members;
use faultbench::plan::script::Script;
use faultbench::seed::Seed;
use faultbench::topology::Topology;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    if let Ok(script) = String::from_utf8_lossy(bytes).parse::<Script>() {
        let printed = script.to_string();
        printed.parse::<Script>().expect(&printed);
        let members = Members {
            nodes: &Topology::of(5),
            leaderless: false,
        };
        // A schedule may not fit the cluster.
        let _ = script.faults(members, Duration::from_secs(3), Seed(1));
    }
});
