//! A test program starts and ends faults, and so does a user in a kept cluster.

use std::fs;

use nix::sys::signal::Signal;

use crate::blame::expect;
use crate::faults::needs;
use crate::lab::{self, Ended, Lab};
use crate::trials::{Outcome, Test, tests};

pub const TESTS: &[Test] = tests![
    a_program_that_dies_in_a_fault_fails_the_run_and_leaves_nothing,
    [slow]
    a_program_starts_and_ends_faults,
    a_trigger_is_armed_and_fires,
    a_fault_without_effect_is_no_pass,
    a_second_disk_fault_is_refused,
    a_targets_own_fault_is_in_effect_or_an_error,
    a_crash_fails_the_run_of_a_program_that_passes,
    a_program_that_outlasts_its_limit_is_no_pass,
    a_kept_cluster_takes_faults,
];

fn script(lab: &Lab, options: &[&str], script: &str) -> Ended {
    let program = ["--", "sh", "-ec", script];
    lab.faultbench(&[&["run", "--nodes=3", "--seed=1"], options, &program].concat())
}

const PLAIN: &str = "--without=disk,clock,relay";

fn a_program_starts_and_ends_faults() -> Outcome {
    let lab = Lab::new()?;
    let run = script(
        &lab,
        &[PLAIN],
        r#"echo "$FAULTBENCH_ADDRESSES" > addresses
        old=$(faultbench fault leader)
        fault=$(faultbench fault start "pause on $old")
        test "$(faultbench fault leader --not "$old")" != "$old"
        faultbench fault wait --json > refused || test $? = 254
        faultbench fault start power --json > lacking || test $? = 254
        faultbench fault end "$fault" --json > ended
        faultbench fault wait"#,
    );
    expect(&run, 0, "under 1 observed fault");
    let read = |name| fs::read_to_string(lab.path(name)).unwrap();
    assert_eq!(read("addresses").split([' ', '=']).count(), 6);
    assert!(read("refused").contains("end it first"));
    assert!(read("lacking").contains("remove --without"));
    let ended: serde_json::Value = read("ended").parse().unwrap();
    assert_eq!(ended["faults"][0]["observed"], true);
    expect(&lab.faultbench(&["logs"]), 0, "begins: pause");
    expect(&lab.faultbench(&["replay"]), 0, "under 1 observed fault");
    Ok(())
}

fn a_trigger_is_armed_and_fires() -> Outcome {
    let lab = Lab::new()?;
    needs(&lab, "fuse-device")?;
    let run = script(
        &lab,
        &["--without=clock"],
        r#"faultbench fault start "kill on n2"
        faultbench fault start "kill on n2 when sync:* for 100ms" --json | grep armed
        faultbench fault end 1
        faultbench fault fired 2 --json | grep n2"#,
    );
    expect(&run, 0, "under 2 observed faults");
    Ok(())
}

fn a_fault_without_effect_is_no_pass() -> Outcome {
    let run = script(
        &Lab::new()?,
        &[PLAIN],
        r#"faultbench fault start "kill on n1 when log:never-said"
        faultbench fault fired 1 --within 100ms || test $? = 4
        faultbench fault end"#,
    );
    expect(&run, 4, "never-said");
    Ok(())
}

fn a_second_disk_fault_is_refused() -> Outcome {
    let lab = Lab::new()?;
    needs(&lab, "fuse-device")?;
    let both = "faultbench fault start disk:full:n1; ! faultbench fault start disk:slow=1ms:n1";
    let run = script(&lab, &["--without=clock"], both);
    assert_eq!(run.code, Some(4), "{run}");
    assert!(run.stderr.contains("n1 has another disk fault"), "{run}");
    Ok(())
}

fn a_targets_own_fault_is_in_effect_or_an_error() -> Outcome {
    let lab = Lab::new()?;
    let fault = |name, begin| {
        format!(
            "[fault.{name}]\nbegin = ['sh', '-c', '{begin}']\nend = ['rm', '-f', '{{dir}}/flags/up']\n\
             evidence = ['ls', '-a', '{{dir}}/flags']\n"
        )
    };
    let target = "nodes = 3\n[[process]]\ncommand = ['sleep', '600']\nready.command = ['true']\n";
    let faults = fault("slow", "sleep 0.5; touch {dir}/flags/up") + &fault("broken", "false");
    fs::write(lab.path("t.toml"), target.to_owned() + &faults).unwrap();
    fs::create_dir(lab.path("flags")).unwrap();
    let run = script(
        &lab,
        &[PLAIN, "--target=t.toml"],
        "faultbench fault start slow; test -e flags/up; faultbench fault end
         faultbench fault start broken || echo $? > codes
         faultbench fault start upgrade || echo $? >> codes",
    );
    expect(&run, 4, "`begin`");
    assert_eq!(fs::read_to_string(lab.path("codes")).unwrap(), "4\n254\n");
    Ok(())
}

fn a_program_that_dies_in_a_fault_fails_the_run_and_leaves_nothing() -> Outcome {
    let lab = Lab::new()?;
    let run = script(
        &lab,
        &[PLAIN],
        "faultbench fault start pause:n2; kill -9 $$",
    );
    expect(&run, 1, "the test program");
    let results = run.results();
    assert!(results["faults"][0]["end_ns"].is_number(), "{run}");
    assert_eq!(
        results["verdict"]["liveness"]["problems"],
        serde_json::json!([])
    );
    assert!(!lab.latest().join("exec.sock").exists());
    lab.wait_until_no_process_is_left();
    Ok(())
}

fn a_crash_fails_the_run_of_a_program_that_passes() -> Outcome {
    let lab = Lab::new()?;
    let target = "nodes = 3\n[[process]]\n\
                  command = ['sh', '-c', 'until [ -e {dir}/{node} ]; do sleep 0.05; done; rm {dir}/{node}; exit 7']\n\
                  ready.command = ['true']";
    fs::write(lab.path("t.toml"), target).unwrap();
    let crash = "touch n2; while [ -e n2 ]; do sleep 0.05; done; sleep 1";
    expect(
        &script(&lab, &[PLAIN, "--target=t.toml"], crash),
        3,
        "n2 exited unexpectedly",
    );
    Ok(())
}

fn a_program_that_outlasts_its_limit_is_no_pass() -> Outcome {
    let run = script(&Lab::new()?, &[PLAIN, "--time-limit=1s"], "sleep 600");
    expect(&run, 4, "the test program");
    Ok(())
}

fn a_kept_cluster_takes_faults() -> Outcome {
    let lab = Lab::new()?;
    let mut run = lab.in_background(&["run", "--nodes=3", PLAIN, "--keep-running", "--", "false"]);
    let ask = |args: &[&str]| lab.faultbench(&[&["fault"], args].concat());
    lab::wait("the kept cluster", || {
        lab.latest().join("report.html").exists() && ask(&["leader"]).code == Some(0)
    });
    let old = ask(&["leader"]).stdout;
    expect(&ask(&["start", &format!("kill on {}", old.trim())]), 0, "1");
    assert_ne!(ask(&["leader"]).stdout, old);
    expect(&ask(&["end"]), 0, "has ended");
    expect(&ask(&["wait"]), 0, "recovered");
    expect(&ask(&["start", "pause:all"]), 0, "2");
    lab::signal(&run, Signal::SIGINT);
    assert_eq!(lab::ended(&mut run).code(), Some(1));
    lab.wait_until_no_process_is_left();
    Ok(())
}
