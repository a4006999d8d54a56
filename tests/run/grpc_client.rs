//! The gRPC client, on servers made with Go's and Python's libraries.

use std::fs;
use std::process::Command;

use crate::blame::expect;
use crate::lab::{Lab, until_covered};
use crate::real;
use crate::trials::{Outcome, Skipped, Test, skip, tests};

pub const ETCD: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/grpc/etcd.toml");
pub const STORE_DIR: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/run/grpc_client");

pub const TESTS: &[Test] = tests![
    [slow]
    reflection_describes_a_store_unless_it_has_none,
    [nightly]
    a_probe_finds_mistakes_in_the_target_file,
    etcd_is_linearizable,
    keys_expire_in_time,
    the_serializable_reads_of_etcd_are_stale,
];

/// A lab with the Python store's files.
pub fn store() -> Result<Lab, Skipped> {
    let lab = real::lab(&["python3"])?;
    let found = Command::new("python3")
        .args(["-c", "import grpc_reflection, grpc_tools"])
        .output();
    if !found.is_ok_and(|it| it.status.success()) {
        return skip("needs the Python packages grpcio-reflection and grpcio-tools");
    }
    for name in ["store.py", "store.proto", "store.toml"] {
        fs::copy(format!("{STORE_DIR}/{name}"), lab.path(name)).unwrap();
    }
    Ok(lab)
}

fn reflection_describes_a_store_unless_it_has_none() -> Outcome {
    let lab = store()?;
    let probe = |more: &[&str]| {
        lab.faultbench(&[&["probe", "store.toml", "--op-timeout=30s"], more].concat())
    };
    expect(&probe(&[]), 0, "scan");
    expect(
        &probe(&["--with=mode=none", "--workload=set"]),
        255,
        "List your .proto files",
    );
    Ok(())
}

fn a_probe_finds_mistakes_in_the_target_file() -> Outcome {
    let lab = real::lab(&["etcd"])?;
    fs::copy(ETCD.replace(".toml", ".proto"), lab.path("etcd.proto")).unwrap();
    for (right, wrong, code, text) in [
        ("", "", 0, "declined"),
        ("ops.delete", "ops.delte", 254, "did you mean \"delete\""),
        ("range_end", "range_edn", 254, "did you mean \"range_end\""),
        ("pointer = \"/succeeded\",", "", 4, "field = \"/succeeded\""),
    ] {
        fs::write(
            lab.path("etcd.toml"),
            fs::read_to_string(ETCD).unwrap().replace(right, wrong),
        )
        .unwrap();
        expect(
            &lab.faultbench(&["probe", "etcd.toml", "--op-timeout=30s"]),
            code,
            text,
        );
    }
    Ok(())
}

fn keys_expire_in_time() -> Outcome {
    let lab = store()?;
    let run = |factor| {
        lab.run(&[
            "store.toml",
            "--workload=key-value",
            &format!("--time-limit={}s", 8 * factor),
        ])
    };
    expect(&until_covered(run), 0, "valid");
    Ok(())
}

fn partitioned(lab: &Lab, seconds: u32, option: &str) -> crate::lab::Ended {
    let schedule = format!("--schedule=partition:n3 at 1s for {seconds}s");
    lab.run(&[
        ETCD,
        "--workload=register",
        option,
        &schedule,
        "--rate=100",
        &format!("--time-limit={}s", seconds + 1),
    ])
}

fn etcd_is_linearizable() -> Outcome {
    let lab = real::lab(&["etcd"])?;
    expect(
        &until_covered(|it| partitioned(&lab, 6 * it, "--with=serializable=false")),
        0,
        "valid",
    );
    Ok(())
}

fn the_serializable_reads_of_etcd_are_stale() -> Outcome {
    let lab = real::lab(&["etcd"])?;
    let run = |seconds| partitioned(&lab, seconds, "--with=serializable=true");
    let failed = [6, 18].into_iter().map(run).find(|it| it.code == Some(1));
    expect(&failed.unwrap_or_else(|| run(54)), 1, "linearizable");
    Ok(())
}
