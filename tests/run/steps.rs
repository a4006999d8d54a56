//! A step that fails keeps a run from passing, and a host that fails is not taken for the store.

use std::fs;
use std::process::Command;

use crate::blame::{expect, with_disks};
use crate::lab::{Ended, Lab, until_covered};
use crate::real;
use crate::trials::{Outcome, Skipped, Test, skip, tests};

pub const TESTS: &[Test] = tests![
    [slow]
    a_late_wait_fails_the_run_of_a_test_that_goes_on,
    a_stop_command_that_fails_is_reported_and_still_runs_on_every_node,
    a_probe_warns_of_a_stop_command_that_fails,
    maintenance_that_has_stopped_working_is_tried_again,
    a_time_limit_ends_the_crash_states_of_a_gate_without_a_pass,
    a_disk_is_full_only_if_the_host_says_so,
    a_full_disk_below_a_virtual_one_is_the_hosts,
    a_kill_is_the_hosts_only_if_its_kernel_has_counted_it,
    a_refused_namespace_is_the_hosts,
    a_library_may_warm_up_on_a_crash_state_but_not_forget,
];

/// Writes `t.toml`, whose single node runs a script.
fn target(lab: &Lab, script: &str, more: &str) {
    let text = format!(
        "nodes = 1\nclient = 'resp'\nport = 7000\nworkloads = ['set']\n[[process]]\n\
         command = ['sh', '-ec', '{script}']\n{more}\nready = {{ command = ['test', '-e', '{{dir}}/ready'] }}"
    );
    fs::write(lab.path("t.toml"), text).unwrap();
}

fn a_late_wait_fails_the_run_of_a_test_that_goes_on() -> Outcome {
    let lab = Lab::new()?;
    target(&lab, "touch {dir}/ready; exec sleep 600", "");
    let options = "run t.toml --seed=1 --recovery-deadline=5s --without=disk,clock,relay -- sh -c";
    let script = "rm ready; faultbench fault wait; touch ready";
    let run = lab.faultbench(&Vec::from_iter(options.split(' ').chain([script])));
    // A starved store misses no deadline.
    let code = if run.results()["verdict"]["doubt"] == "overload" { 2 } else { 3 };
    expect(
        &run,
        code,
        "the test waited, but the cluster has not recovered",
    );
    expect(
        &lab.faultbench(&["check", "store/latest"]),
        4,
        "wait 1 of the test failed",
    );
    Ok(())
}

fn a_stop_command_that_fails_is_reported_and_still_runs_on_every_node() -> Outcome {
    let lab = Lab::new()?;
    target(&lab, "touch {dir}/ready; exec sleep 600", "");
    let text = fs::read_to_string(lab.path("t.toml")).unwrap();
    let options = "run t.toml --seed=1 --without=disk,clock,relay -- sh -ec";
    let run_test = |script| lab.faultbench(&Vec::from_iter(options.split(' ').chain([script])));
    for (code, state) in [(0, "done"), (7, "inconclusive")] {
        let stop = format!("nodes = 2\nstop = ['sh', '-c', 'echo >>{{dir}}/{state}; exit {code}']");
        fs::write(lab.path("t.toml"), text.replace("nodes = 1", &stop)).unwrap();
        let run = run_test("faultbench fault start kill:n1; faultbench fault end");
        expect(
            &run,
            0,
            if code == 0 { "valid" } else { "the stop command failed" },
        );
        let results = run.results();
        let mut steps = results["steps"].as_array().unwrap().iter();
        let step = steps.find(|it| it["step"]["kind"] == "stop-command");
        assert_eq!(step.unwrap()["outcome"]["state"], state);
        assert_eq!(fs::read_to_string(lab.path(state)).unwrap(), "\n\n");
    }
    let failed = run_test("false");
    expect(&failed, 1, "the stop command failed");
    Ok(())
}

fn a_probe_warns_of_a_stop_command_that_fails() -> Outcome {
    let lab = real::lab(&["python3"])?;
    fs::write(lab.path("counters.py"), COUNTERS).unwrap();
    let target = "client = 'stdio'\nworkloads = ['monotonic']\nstop = ['false']\n\
                  [[process]]\ncommand = ['python3', '{dir}/counters.py', 'keeps']";
    fs::write(lab.path("t.toml"), target).unwrap();
    let probed = lab.faultbench(&["probe", "t.toml"]);
    assert!(
        probed.stdout.contains("the stop command failed"),
        "{probed}"
    );
    Ok(())
}

/// Runs `t.toml` in namespaces of its own, which `prepare` changes. Lists the run's files after it.
fn on_host(lab: &Lab, prepare: &str, options: &[&str]) -> Result<Ended, Skipped> {
    fs::create_dir_all(lab.store()).unwrap();
    let tried = Command::new("unshare")
        .args(["-rm", "sh", "-ec", prepare])
        .current_dir(lab.path("."))
        .output();
    if !tried.is_ok_and(|it| it.status.success()) {
        return skip(format!("a user namespace does not allow `{prepare}`"));
    }
    let wrapper =
        format!("unshare -rm sh -c '{prepare}; \"$@\"; code=$?; ls store/latest/; exit $code' sh");
    Ok(lab.wrapped(
        &wrapper,
        &[&["run", "t.toml", "--seed=1", "--time-limit=2s"], options].concat(),
    ))
}

fn disk(options: &str) -> String {
    format!("mount -t tmpfs -o {options} disk store")
}

#[track_caller]
fn expect_host(run: &Ended, remedy: &str) {
    expect(run, 255, remedy);
    assert!(!run.stdout.contains("issue.md"), "{run}");
}

fn a_disk_is_full_only_if_the_host_says_so() -> Outcome {
    let lab = real::lab(&["fallocate"])?;
    let makes_files = "seq 900 | LC_ALL=C xargs touch || rm [0-9]*; false";
    for (options, script, left) in [
        ("size=8m", "LC_ALL=C fallocate -l 64M log", "MiB are free"),
        ("size=4g,nr_inodes=800", makes_files, "inodes are free"),
    ] {
        target(&lab, script, "");
        expect_host(&on_host(&lab, &disk(options), &[])?, left);
    }
    for (options, script) in [
        ("size=4g", "echo No space left on device; false"),
        ("size=8m", "echo bad checksum; false"),
    ] {
        target(&lab, script, "");
        expect(&on_host(&lab, &disk(options), &[])?, 3, "issue.md");
    }
    Ok(())
}

fn a_full_disk_below_a_virtual_one_is_the_hosts() -> Outcome {
    let lab = with_disks()?;
    target(&lab, "head -c 16M /dev/zero >log || rm log; false", "");
    let run = on_host(
        &lab,
        &disk("size=8m"),
        &["--schedule=power at 1s for 100ms"],
    )?;
    expect_host(&run, "--results-dir");
    Ok(())
}

/// Only root could set a real limit, so the node plays the kernel's part.
fn a_kill_is_the_hosts_only_if_its_kernel_has_counted_it() -> Outcome {
    let lab = Lab::new()?;
    let count = |kills| {
        format!(
            "echo oom_kill {kills} | tee /sys/fs/cgroup/memory.events >/sys/fs/cgroup/memory/memory.oom_control"
        )
    };
    let prepare = format!(
        "mount -t tmpfs groups /sys/fs/cgroup || exit; mkdir /sys/fs/cgroup/memory; {}",
        count(1)
    );
    target(&lab, &format!("{}; kill -9 $$", count(2)), "");
    expect_host(&on_host(&lab, &prepare, &[])?, "memory limit");
    target(&lab, "echo out of memory; kill -9 $$", "");
    expect(&on_host(&lab, &prepare, &[])?, 3, "issue.md");
    Ok(())
}

/// A process with a `user` needs a user namespace. Each namespace has its own limit for those in it.
fn a_refused_namespace_is_the_hosts() -> Outcome {
    let lab = Lab::new()?;
    target(&lab, "touch {dir}/ready; exec sleep 600", "user = 'nobody'");
    let run = on_host(&lab, "echo 0 >/proc/sys/user/max_user_namespaces", &[])?;
    expect_host(&run, "user.max_user_namespaces");
    Ok(())
}

/// Counters in a log. It refuses the first read and the first update after each start.
const COUNTERS: &str = r#"
import json, os, sys
for request in map(json.loads, sys.stdin):
    f, answer = request["f"], {"id": request["id"], "type": "ok"}
    if f == "start":
        log, cold = open(request["value"] + "/log", "a+b", buffering=0), {"inc", "read"}
        os.fsync(os.open(request["value"], os.O_RDONLY))
        begin = log.tell() if sys.argv[1] == "forgets" else 0
    elif f == "stop":
        log.close()
    elif f in cold:
        cold.remove(f)
        answer.update(type="fail", error="unavailable: warming up")
    elif f == "inc":
        log.write(b"<%d>" % request["key"])
        os.fsync(log.fileno())
    else:
        log.seek(begin)
        answer["value"] = log.read().count(b"<%d>" % request["key"])
    print(json.dumps(answer), flush=True)
"#;

fn a_library_may_warm_up_on_a_crash_state_but_not_forget() -> Outcome {
    with_disks()?;
    let lab = real::lab(&["python3"])?;
    fs::write(lab.path("counters.py"), COUNTERS).unwrap();
    for (kind, code, text) in [("keeps", 0, "; 0 failed"), ("forgets", 1, "lost-write")] {
        let command = format!("['python3', '{{dir}}/counters.py', '{kind}']");
        let file = format!(
            "client = 'stdio'\nworkloads = ['monotonic']\n[[process]]\ncommand = {command}"
        );
        fs::write(lab.path("t.toml"), file).unwrap();
        let run = until_covered(|factor| {
            lab.run(&[
                "t.toml",
                "--schedule=crash-states=6",
                &format!("--time-limit={factor}s"),
            ])
        });
        expect(&run, code, text);
    }
    Ok(())
}

fn maintenance_that_has_stopped_working_is_tried_again() -> Outcome {
    let lab = real::lab(&["python3"])?;
    fs::write(lab.path("counters.py"), COUNTERS).unwrap();
    // The command counts its tries in a file. The second one fails in both cases.
    for (succeeds, state) in [("-ne 2", "done"), ("-eq 1", "failed")] {
        let count = lab.path(state).display().to_string();
        let file = format!(
            "client = 'stdio'\nworkloads = ['monotonic']\n\
             maintenance.compact.command = ['sh', '-c', 'echo >>$0; test $(wc -l <$0) {succeeds}', '{count}']\n\
             [[process]]\ncommand = ['python3', '{{dir}}/counters.py', 'keeps']"
        );
        fs::write(lab.path("t.toml"), file).unwrap();
        let run = lab.run(&[
            "t.toml",
            "--schedule=compact at 100ms; compact at 2s",
            "--time-limit=3s",
            "--rate=50",
            "--recovery-deadline=5s",
        ]);
        let results = run.results();
        let mut steps = results["steps"].as_array().unwrap().iter();
        let step = steps.find(|it| it["step"]["kind"] == "maintenance");
        assert!(
            step.is_some_and(|it| it["outcome"]["state"] == state),
            "{run}"
        );
    }
    Ok(())
}

fn a_time_limit_ends_the_crash_states_of_a_gate_without_a_pass() -> Outcome {
    with_disks()?;
    let lab = real::lab(&["python3"])?;
    let slow = COUNTERS.replace("log.close()", "log.close(); os.system('sleep 1')");
    let target = "client = 'stdio'\nworkloads = ['monotonic']\n\
                  [[process]]\ncommand = ['python3', '{dir}/counters.py', 'keeps']";
    let gate = "[[case]]\ntarget = 't.toml'\nschedule = 'crash-states=9999'\n\
                time-limit = '3s'\nrate = 50\nseeds = 1";
    for (name, text) in [
        ("counters.py", &*slow),
        ("t.toml", target),
        ("gate.toml", gate),
    ] {
        fs::write(lab.path(name), text).unwrap();
    }
    let run = lab.faultbench(&["gate", "gate.toml", "--time-limit=8s"]);
    expect(&run, 4, "stopped with 1 left");
    assert_eq!(
        lab.latest_results()["crash_states"]["ran_out_of_time"],
        true,
        "{run}"
    );
    Ok(())
}
