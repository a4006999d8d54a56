//! Faults take effect on the hosts, and verdicts are right.

use std::fs;
use std::path::{Path, PathBuf};

use super::site::{ALL_FAULTS, ETCD, NSENTER, REDIS, START, Site, observed};
use crate::trials::{Outcome, Test, skip, tests};

pub const TESTS: &[Test] = tests![
    [slow]
    every_fault_is_observed_and_undone,
    ssh_survives_a_partition_of_its_jump_host,
    outside_interference_is_reported,
    [nightly]
    systemd_does_not_restart_a_killed_store_early,
    serializable_etcd_is_caught_twice => etcd_twice("serializable", 1),
    a_gate_runs_in_network_namespaces_of_containers,
    linearizable_etcd_is_valid_twice => etcd_twice("linearizable", 0),
];

/// The members talk on the second network, so a partition must block every address of a host.
fn etcd_twice(reads: &str, code: i32) -> Outcome {
    let site = Site::new("etcd", "hosts; etcd_cluster")?;
    site.target(&[ETCD, NSENTER, "allow = ['partition']"]);
    let before = site.sh("state");
    // With `--allow-skips`, the verdict does not depend on how soon etcd fails over.
    let fault = "--schedule 'partition on leader 9s at 1s' --allow-skips";
    let args = format!("--with reads={reads} -c 18 --time-limit 12s {fault}");
    let dropped = ["packets dropped, on 4 of 4 links"];
    observed(&site.run(code, &args), &dropped);
    site.expect(code, "faultbench replay store/latest");
    observed(&site.evidence(), &dropped);
    assert_eq!(site.sh("state"), before);
    Ok(())
}

fn every_fault_is_observed_and_undone() -> Outcome {
    let site = Site::new("etcd", "hosts; etcd_cluster")?;
    let hook = "hook = [{ when = 'end', fault = 'kill', on = 'first', command = ['sh', '-c', \
                'echo {host} $FAULTBENCH_STRUCK $(ip -br -4 address show eth1) >{dir}/hook'] }]";
    site.target(&[
        ETCD,
        NSENTER,
        ALL_FAULTS,
        START,
        hook,
        "version = ['etcd', '--version']",
    ]);
    let before = site.sh("state");
    let schedule = "loss=30% on n1 3s at 1s; loss=30%x3 on n2 3s at 2s; pause on n1 2s at 6s; \
                    kill on n2 2s at 9s; restart on n3 2s at 14s; rolling-restart 2s at 20s";
    let evidence = site.run(0, &format!("--time-limit 24s --schedule '{schedule}'"));
    observed(
        &evidence,
        &[
            "lost",
            "lost",
            "every thread of n1",
            "n2 exited after SIGKILL",
            "n3 exited",
            "SIGTERM",
        ],
    );
    assert_eq!(site.sh("state"), before);
    site.sh("grep '^db1 n2 .* 10.1.0.1/' hook; grep 'fb_down KILL' store/latest/run.log; ls store/latest/*.html");
    assert!(
        site.results()["target_version"]
            .as_str()
            .unwrap()
            .starts_with("etcd")
    );
    Ok(())
}

fn ssh_survives_a_partition_of_its_jump_host() -> Outcome {
    // These servers do not talk to each other, and a partition needs packets.
    let setup = "hosts; redis_servers; ssh_servers
        on db1 sh -c 'while sleep 0.2; do redis-cli -h 10.1.0.2 -p 7000 ping; done' >/dev/null 2>&1 &";
    let site = Site::new("redis-server redis-cli ssh sshd", setup)?;
    site.target(&[REDIS, "allow = ['partition', 'pause']"]);
    let evidence = site.run(
        0,
        "--time-limit 6s --schedule 'partition on n1 4s at 1s; pause on n2 1s at 2s'",
    );
    observed(&evidence, &["dropped", "every thread of n2"]);
    site.target(&[REDIS, "nodes = ['db1', 'locked']"]);
    for message in [
        "cannot open a root shell on locked (n2)",
        "Permission denied",
    ] {
        site.refuses(255, "faultbench probe site.toml", message);
    }
    Ok(())
}

/// A control group below the test's own.
struct Cgroup(PathBuf);

impl Cgroup {
    fn new() -> Option<Cgroup> {
        let mounts = fs::read_to_string("/proc/mounts").ok()?;
        let root = mounts
            .lines()
            .find(|line| line.contains(" cgroup2 "))?
            .split(' ')
            .nth(1)?;
        let own = fs::read_to_string("/proc/self/cgroup").ok()?;
        let own = own.lines().find_map(|line| line.strip_prefix("0::"))?;
        let path = format!("{root}{own}/faultbench-test-{}", std::process::id());
        fs::create_dir(&path).ok().map(|()| Cgroup(path.into()))
    }
}

impl Drop for Cgroup {
    fn drop(&mut self) {
        fn remove(group: &Path) {
            fs::read_dir(group)
                .into_iter()
                .flatten()
                .flatten()
                .for_each(|child| remove(&child.path()));
            let _ = fs::remove_dir(group);
        }
        remove(&self.0);
    }
}

fn systemd_does_not_restart_a_killed_store_early() -> Outcome {
    let Some(cgroup) = Cgroup::new() else {
        return skip("systemd needs a writable control group");
    };
    let setup = format!("systemd_host 1 {}", cgroup.0.display());
    let site = Site::new("redis-server /lib/systemd/systemd setpriv", &setup)?;
    site.target(&["nodes = ['db1']", "client = 'resp'", NSENTER, ALL_FAULTS]);
    let before = site.sh("state");
    // The faults count as observed only if no client gets an answer while the store should be down.
    let evidence = site.run(
        0,
        "--time-limit 12s --schedule 'kill on n1 3s at 1s; restart on n1 2s at 7s'",
    );
    observed(&evidence, &["store.service stopped", "SIGTERM"]);
    site.sh("retry on db1 systemctl is-active app.service");
    site.start("--time-limit 9s --schedule 'kill on n1 4s at 1s'");
    site.sh("retry grep 'begin: kill' output; kill -KILL $(cat controller)");
    site.until(|state| state == before);
    site.sh("retry on db1 systemctl is-active app.service");
    Ok(())
}

/// As in the recipe for Docker, the `shell` enters only each host's network namespace.
fn a_gate_runs_in_network_namespaces_of_containers() -> Outcome {
    let site = Site::new("redis-server", "hosts; redis_servers")?;
    let shell = "shell = ['sh', '-c', 'exec nsenter -t $(cat {host}.pid) -n sh']";
    site.target(&[REDIS, shell, "allow = ['partition', 'pause']"]);
    let before = site.sh("state");
    let case = "[[case]]\ntarget = 'site.toml'\nworkload = 'register'\nrate = 40\ntime-limit = '6s'\n\
                schedule = 'partition on n3 4s at 500ms; pause on n2 4s at 500ms'\nseeds = '1-2'\nminimum = { faults = 2 }\n";
    // The local cluster needs a sandbox, which must not keep `nsenter` from the hosts.
    let local = "[[case]]\nnodes = 1\nrate = 100\ntime-limit = '3s'";
    site.write("gate.toml", &format!("{case}{local}"));
    site.refuses(0, "faultbench gate gate.toml", "3 runs, all as expected");
    assert_eq!(site.sh("state"), before);
    Ok(())
}

fn outside_interference_is_reported() -> Outcome {
    let site = Site::new("redis-server redis-cli", "hosts; redis_servers")?;
    let hook = "hook = [{ when = 'begin', on = 'others', command = ['sh', '-c', \
                'nft delete table inet faultbench; redis-cli -p 7000 shutdown'] }]";
    site.target(&[REDIS, NSENTER, ALL_FAULTS, START, hook]);
    let evidence = site.run(255, "--time-limit 4s --schedule 'partition on n1 2s at 1s'");
    assert_eq!(evidence[0]["state"], "indeterminate");
    let results = site.results().to_string();
    for message in [
        "were removed during the fault",
        "db2 (n2) exited unexpectedly",
        "db3 (n3): the store is down: run",
    ] {
        assert!(results.contains(message), "{results}");
    }
    Ok(())
}
