//! A test program starts and ends faults, and so does a user in a kept cluster.

use std::collections::BTreeSet;
use std::fs;

use nix::sys::signal::Signal;

use crate::blame::expect;
use crate::faults::needs;
use crate::lab::{self, Ended, Lab};
use crate::trials::{Outcome, Test, skip, tests};
use crate::{real, suites};

pub const TESTS: &[Test] = tests![
    a_program_that_dies_in_a_fault_fails_the_run_and_leaves_nothing,
    [slow]
    a_test_ends_no_fault_of_a_parallel_test,
    a_mistake_in_a_test_command_is_neither_a_pass_nor_a_violation,
    a_program_starts_and_ends_faults,
    a_wait_outlasts_a_failover_that_has_begun,
    a_trigger_is_armed_and_fires,
    a_fault_without_effect_is_no_pass,
    a_refused_fault_is_neither_a_pass_nor_a_violation,
    own_probes_do_not_take_a_request_fault,
    the_probes_of_each_client_do_not_take_a_request_fault,
    a_second_disk_fault_is_refused,
    a_join_that_fails_is_made_again_after_the_faults,
    a_targets_own_fault_is_in_effect_or_an_error,
    a_crash_fails_the_run_of_a_program_that_passes,
    a_program_that_outlasts_its_limit_is_no_pass,
    an_interrupt_ends_the_program_and_its_fault,
    each_of_parallel_runs_has_its_own_faults,
    a_kept_cluster_takes_faults,
    [nightly]
    a_join_that_times_out_is_not_live_unless_its_command_was_starved,
];

pub fn script(lab: &Lab, options: &[&str], script: &str) -> Ended {
    let program = ["--", "sh", "-ec", script];
    lab.faultbench(&[&["run", "--nodes=3", "--seed=1"], options, &program].concat())
}

pub const PLAIN: &str = "--without=disk,clock,relay";

fn a_test_ends_no_fault_of_a_parallel_test() -> Outcome {
    let lab = Lab::new()?;
    let workers = "PYTEST_XDIST_WORKER=gw0 faultbench fault start pause:n2
        PYTEST_XDIST_WORKER=gw1 faultbench fault end --json > other
        PYTEST_XDIST_WORKER=gw0 faultbench fault end --json > own";
    expect(&script(&lab, &[PLAIN], workers), 0, "1 observed fault");
    let ended = |file| {
        let answer: serde_json::Value =
            fs::read_to_string(lab.path(file)).unwrap().parse().unwrap();
        answer["faults"].as_array().unwrap().len()
    };
    assert_eq!([ended("other"), ended("own")], [0, 1]);

    let here = format!("set -e; cd '{}'", lab.path("").display());
    let owner = format!(
        "{here}; $FAULTBENCH_BINARY fault start pause:n1; touch paused
        until [ -e asked ]; do sleep 0.05; done; $FAULTBENCH_BINARY fault end --json > owner"
    );
    let beside = format!(
        "{here}; [ -e paused ] && mkdir once || exit 0
        $FAULTBENCH_BINARY fault end --json > beside; touch asked"
    );
    let commands = [
        ("singleton_driver_a", &*owner),
        ("anytime_a", &beside),
        ("finally_a", "true"),
    ];
    suites::write(&lab, suites::FOLDER, &commands);
    let run = lab.run(&["--target=./t.toml", "--rate=10", "--time-limit=4s"]);
    assert_eq!([ended("beside"), ended("owner")], [0, 1], "{run}");
    Ok(())
}

fn a_mistake_in_a_test_command_is_neither_a_pass_nor_a_violation() -> Outcome {
    for (name, exit) in [("first_b", 255), ("anytime_b", 4), ("finally_b", 4)] {
        let lab = Lab::new()?;
        let commands = [("parallel_driver_a", "true"), (name, "./no-such-program")];
        suites::write(&lab, suites::FOLDER, &commands);
        let run = lab.run(&["--target=./t.toml", "--rate=20", "--time-limit=1s"]);
        expect(&run, exit, &format!("{name} could not start a program"));
    }
    let lab = Lab::new()?;
    let commands = [("parallel_driver_a", "true"), ("first_b", "")];
    suites::write(&lab, suites::FOLDER, &commands);
    fs::write(lab.path("tests/first_b"), "#!/no/such/shell\n").unwrap();
    expect(&lab.run(&["--target=./t.toml"]), 255, "a #! line");
    Ok(())
}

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
        faultbench fault end "$fault" --json > ended
        faultbench fault wait"#,
    );
    expect(&run, 0, "under 1 observed fault");
    let read = |name| fs::read_to_string(lab.path(name)).unwrap();
    assert_eq!(read("addresses").split([' ', '=']).count(), 6);
    assert!(read("refused").contains("end it first"));
    let ended: serde_json::Value = read("ended").parse().unwrap();
    assert_eq!(ended["faults"][0]["observed"], true);
    expect(&lab.faultbench(&["logs"]), 0, "begins: pause");
    expect(&lab.faultbench(&["replay"]), 0, "under 1 observed fault");
    Ok(())
}

/// Until a replica is promoted, all sentinels and servers still agree on the old primary.
fn a_wait_outlasts_a_failover_that_has_begun() -> Outcome {
    let run = script(
        &real::lab(&["redis-server", "redis-sentinel", "redis-cli"])?,
        &["redis-sentinel", "--with=down-after=10000", PLAIN],
        r#"eval "$FAULTBENCH_ADDRESSES"
        until redis-cli -h "$n2" -p 26379 sentinel failover faultbench | grep OK; do sleep 1; done
        faultbench fault wait
        redis-cli -h "$n1" role | grep -x slave"#,
    );
    expect(&run, 0, "passed its tests");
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

fn a_refused_fault_is_neither_a_pass_nor_a_violation() -> Outcome {
    let lab = Lab::new()?;
    for (text, said) in [
        ("faultbench fault start power || true", "remove --without"),
        ("faultbench fault end 7", "perhaps on this error"),
    ] {
        let run = script(&lab, &[PLAIN], text);
        expect(&run, 4, said);
        assert!(!lab.latest().join("issue.md").exists());
    }
    Ok(())
}

/// `faults` of them wait for the clients' requests, while only faultbench asks the nodes.
fn only_probes_are_sent(lab: &Lab, target: &str, faults: usize) {
    let text = r#"for node in $FAULTBENCH_ADDRESSES; do
            faultbench fault start "request:reset on clients>${node%=*}"
        done
        case $FAULTBENCH_ADDRESSES in *" "*) faultbench fault leader ;; esac
        faultbench fault wait
        faultbench fault end > ended"#;
    let nodes = format!("--nodes={faults}");
    let options = ["run", target, &nodes, "--without=disk,clock"];
    let run = lab.faultbench(&[&options[..], &["--", "sh", "-ec", text]].concat());
    expect(&run, 4, "request");
    let ended = fs::read_to_string(lab.path("ended")).unwrap();
    assert_eq!(ended.matches("was not observed").count(), faults, "{ended}");
}

fn own_probes_do_not_take_a_request_fault() -> Outcome {
    only_probes_are_sent(&Lab::new()?, "raft", 3);
    Ok(())
}

fn the_probes_of_each_client_do_not_take_a_request_fault() -> Outcome {
    if !cfg!(feature = "databases") {
        return skip("SQL clients need --features databases");
    }
    let programs = ["etcd", "mariadbd", "nats-server", "pg_ctlcluster", "java"];
    let lab = real::lab(&programs)?;
    for target in ["mariadb", "postgres"] {
        only_probes_are_sent(&lab, target, 1);
    }
    for target in ["etcd", "nats", "zookeeper"] {
        only_probes_are_sent(&lab, target, 3);
    }
    Ok(())
}

fn an_interrupt_ends_the_program_and_its_fault() -> Outcome {
    let lab = Lab::new()?;
    let text = "faultbench fault start pause:n2; touch begun; sleep 600";
    let mut run = lab.in_background(&["run", "--nodes=3", PLAIN, "--", "sh", "-ec", text]);
    lab::wait("the fault", || lab.path("begun").exists());
    lab::signal(&run, Signal::SIGINT);
    assert_eq!(lab::ended(&mut run).code(), Some(4));
    lab.wait_until_no_process_is_left();
    Ok(())
}

fn each_of_parallel_runs_has_its_own_faults() -> Outcome {
    let lab = Lab::new()?;
    let text =
        r#"test "$(faultbench fault start kill:n2)" = 1; echo "$FAULTBENCH_RUN_DIR" >> runs"#;
    let run = script(&lab, &[PLAIN, "--runs=2", "--jobs=2"], text);
    assert_eq!(run.code, Some(0), "{run}");
    let runs = fs::read_to_string(lab.path("runs")).unwrap();
    assert_eq!(BTreeSet::from_iter(runs.lines()).len(), 2, "{runs}");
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

/// A probe that fails is slow, so the exit is collected while it runs.
fn a_join_that_fails_is_made_again_after_the_faults() -> Outcome {
    let once = "if mkdir {dir}/tried; then exit 1; fi";
    let until_over = "[ -e {dir}/over ]";
    for (replace, join, exit, said) in [
        ("true", once, 4, "n3 exited"),
        (
            until_over,
            &*format!("{until_over} || exit 1"),
            4,
            "cannot replace n3",
        ),
        ("true", "exit 1", 3, "n3 exited"),
    ] {
        let lab = Lab::new()?;
        let target = format!(
            "nodes = 3\nreplace = ['sh', '-c', '{replace}']\n[[process]]\njoin = ['join']\n\
             command = ['sh', '-c', 'if [ $0 = join ]; then {join}; fi; touch {{data}}/up; exec sleep 600']\n\
             ready.command = ['sh', '-c', '[ -e {{data}}/up ] || ! sleep 0.6']"
        );
        fs::write(lab.path("t.toml"), target).unwrap();
        let options = [PLAIN, "--target=t.toml", "--recovery-deadline=4s"];
        let text = "faultbench fault start replace:n3; faultbench fault end; touch over";
        expect(&script(&lab, &options, text), exit, said);
    }
    Ok(())
}

/// Eight loops that share one core starve each other, however idle the machine is.
fn a_join_that_times_out_is_not_live_unless_its_command_was_starved() -> Outcome {
    let spin = "core=$(awk '/^Cpus_allowed_list/ { print $2 + 0 }' /proc/self/status)
        for _ in 1 2 3 4 5 6 7 8; do taskset -c $core sh -c 'while :; do :; done' & done; wait";
    for (hang, exit, said) in [
        ("sleep 600", 3, "cannot replace n3"),
        (spin, 2, "the commands that timed out ran for"),
    ] {
        let lab = Lab::new()?;
        let replace = format!("cd $1; test -e over && mkdir tried || exit 1; {hang}; exit 1");
        fs::write(lab.path("replace.sh"), replace).unwrap();
        let target = "nodes = 3\nreplace = ['sh', '{dir}/replace.sh', '{dir}']\n[[process]]\n\
                      join = ['1']\ncommand = ['sleep', '600']\nready.command = ['true']";
        fs::write(lab.path("t.toml"), target).unwrap();
        let options = [PLAIN, "--target=t.toml", "--recovery-deadline=4s"];
        let text = "faultbench fault start replace:n3; faultbench fault end; touch over";
        expect(&script(&lab, &options, text), exit, said);
    }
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
