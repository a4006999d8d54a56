//! Hosts heal themselves when the controller is gone.

use std::time::Duration;

use super::site::{ALL_FAULTS, NSENTER, REDIS, START, Site};
use crate::trials::{Outcome, Test, tests};

pub const TESTS: &[Test] = tests![
    [slow]
    faults_end_after_the_controller_is_killed,
    a_kill_at_any_moment_leaves_nothing,
    an_interrupt_heals_at_once,
    a_custom_fault_needs_permission_and_ends_by_itself,
    [nightly]
    faults_end_after_the_cables_are_pulled,
];

/// Starts three simultaneous faults, then runs `mishap`. Returns the hosts' original state.
fn during_faults(site: &Site, mishap: &str) -> String {
    let before = site.sh("state");
    let faults = ["partition on n1", "pause on n2", "kill on n3"];
    let schedule = faults.map(|fault| format!("{fault} 20s at 1s")).join("; ");
    site.start(&format!("--time-limit 22s --schedule '{schedule}'"));
    let wait = r#"for fault in partition pause kill; do retry grep "begin: $fault" output; done"#;
    site.sh(&format!("{wait}; {mishap}"));
    before
}

#[track_caller]
fn assert_faulty(site: &Site) {
    let state = site.sh("state");
    for sign in ["table inet faultbench", "stopped", "closed"] {
        assert!(state.contains(sign), "{state}{}", site.read("output"));
    }
}

fn faults_end_after_the_controller_is_killed() -> Outcome {
    let site = Site::new("redis-server", "hosts; redis_servers")?;
    site.target(&[REDIS, NSENTER, ALL_FAULTS, START]);
    let before = during_faults(&site, "kill -KILL $(cat controller)");
    assert_faulty(&site);
    // The kernel must end the partition even without the timer that removes the table.
    site.sh("on db1 sh -c 'kill -KILL $(grep -las [f]aultbench-timer /proc/[0-9]*/cmdline | cut -d/ -f3)'");
    let connect = "on db3 timeout 1 redis-cli -h 10.2.0.1 -p 7000 ping";
    site.expect(124, connect);
    site.sh(&format!(
        "retry {connect}; on db1 nft delete table inet faultbench"
    ));
    site.until(|state| state == before);
    Ok(())
}

fn faults_end_after_the_cables_are_pulled() -> Outcome {
    let site = Site::new("redis-server ssh sshd", "hosts; redis_servers; ssh_servers")?;
    site.target(&[REDIS, ALL_FAULTS, START]);
    let before = during_faults(&site, "for n in 1 2 3; do ip link set db$n-1 down; done");
    assert_faulty(&site);
    site.until(|state| state == before);
    site.sh("for n in 1 2 3; do ip link set db$n-1 up; done");
    let evidence = site.evidence();
    assert!(
        evidence
            .iter()
            .map(|evidence| &evidence["state"])
            .eq(["indeterminate"; 3]),
        "{evidence:?}"
    );
    Ok(())
}

fn an_interrupt_heals_at_once() -> Outcome {
    let site = Site::new("redis-server", "hosts; redis_servers")?;
    site.target(&[REDIS, NSENTER, ALL_FAULTS, START]);
    let before = during_faults(&site, "kill -TERM $(cat controller)");
    assert_eq!(site.results()["interrupted"], true);
    assert_eq!(site.sh("state"), before);
    Ok(())
}

/// `FAULTBENCH_KILLS` sets the number of runs. Each run is killed at a different moment.
fn a_kill_at_any_moment_leaves_nothing() -> Outcome {
    let runs = std::env::var("FAULTBENCH_KILLS").map_or(1, |runs| runs.parse().unwrap());
    let site = Site::new("redis-server ssh sshd", "hosts; redis_servers; ssh_servers")?;
    site.target(&[REDIS, ALL_FAULTS, START]);
    let before = site.sh("state");
    for run in 1..=runs {
        site.start("--nemesis partition,loss,pause:one,kill:one,restart:one --overlap --fault-duration 1s --fault-gap 500ms");
        let after = Duration::from_millis(run * 3_819 % 10_000);
        std::thread::sleep(after);
        // Sleep so that in-flight commands can take effect.
        let state = site.sh("kill -KILL $(cat controller); sleep 1; state");
        let signs = ["faultbench {", "stopped", "closed"].map(|sign| state.matches(sign).count());
        eprintln!("killed after {after:?}; tables, paused stores and closed ports: {signs:?}");
        site.until(|state| state == before);
    }
    Ok(())
}

fn a_custom_fault_needs_permission_and_ends_by_itself() -> Outcome {
    let site = Site::new("redis-server", "hosts; redis_servers")?;
    let fault = "fault.mark = { timeout = '5s', begin = ['touch', '{dir}/mark'], end = ['rm', '{dir}/mark'], \
                 evidence = ['find', '{dir}', '-maxdepth', '1', '-name', 'mark'] }";
    let check = "check = [{ name = 'unmarked', command = ['test', '!', '-e', '{dir}/mark'] }]";
    let args = "--time-limit 5s --schedule 'mark at 1s for 3s'";
    site.target(&[REDIS, NSENTER, fault]);
    site.refuses(
        254,
        &format!("faultbench {} {args}", super::site::RUN),
        "does not allow the fault mark",
    );
    site.target(&[REDIS, NSENTER, fault, check, "allow = ['mark']"]);
    super::site::observed(&site.run(0, args), &["changed from nothing"]);
    site.start(args);
    site.sh("retry test -e mark; kill -KILL $(cat controller); test -e mark; retry test ! -e mark");
    Ok(())
}
