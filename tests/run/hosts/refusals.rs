//! Unsafe runs are refused before a host is changed.

use super::site::{ALL_FAULTS, NSENTER, REDIS, RUN, START, Site};
use crate::trials::{Outcome, Test, tests};

pub const TESTS: &[Test] = tests![
    [slow]
    a_forbidden_fault_reaches_no_host,
    [nightly]
    probe_names_the_host_and_the_remedy,
];

fn a_forbidden_fault_reaches_no_host() -> Outcome {
    let site = Site::new("touch", "true")?;
    let shell = "shell = ['touch', 'contacted']";
    let plan = "faultbench plan --target site.toml --workload register --rate 1 --nemesis";
    site.target(&[REDIS, shell, "allow = ['pause']"]);
    site.refuses(
        254,
        &format!("faultbench {RUN} --nemesis kill"),
        "add \"kill\" to `allow`",
    );
    site.refuses(
        254,
        &format!("faultbench {RUN} --schedule 'kill at 1s'"),
        "add \"kill\" to `allow`",
    );
    site.refuses(
        254,
        &format!("faultbench {RUN} --nemesis clock"),
        "existing hosts",
    );
    let mixed = site.sh(&format!("{plan} all"));
    site.write(
        "edited.json",
        &mixed.replace("\"fault\":\"pause\"", "\"fault\":\"kill\""),
    );
    site.refuses(
        254,
        "faultbench replay edited.json",
        "add \"kill\" to `allow`",
    );
    site.sh("test ! -e contacted");
    site.sh(&format!(
        "faultbench {RUN} --nemesis pause || test -e contacted"
    ));
    Ok(())
}

fn probe_names_the_host_and_the_remedy() -> Outcome {
    let site = Site::new("redis-server setpriv", "hosts; redis_servers")?;
    let before = site.sh("state");
    let probe = "faultbench probe site.toml";
    site.sh(
        "echo 'mount -t tmpfs tmpfs $(dirname $(command -v nft)) && exec sh' | program hide-nft",
    );
    site.sh("echo 'exec 3<&0; on $1 unshare --pid --fork sh <&3 & wait' | program session");
    for (line, message) in [
        (
            "shell = ['on', '{host}', 'unshare', '--mount', 'hide-nft']",
            "db1 (n1): `nft` is missing; install the package nftables",
        ),
        (
            "shell = ['on', '{host}', 'setpriv', '--reuid=65534', 'sh']",
            "db2 (n2): the shell does not run as root; log in",
        ),
        (
            "port = 7009",
            "db3 (n3): no process listens on port 7009; start",
        ),
        ("shell = ['on', 'db1', 'sh']", "must be a separate host"),
        (
            "process = []",
            "db1 (n1): faultbench would be unable to restart the store",
        ),
        (
            "process = [{ command = ['/opt/typo'] }]",
            "/opt/typo is not a program on this host",
        ),
    ] {
        site.target(&[REDIS, NSENTER, ALL_FAULTS, START, line]);
        site.refuses(255, probe, message);
    }
    site.target(&[REDIS, NSENTER, ALL_FAULTS, START]);
    site.refuses(
        255,
        &format!("nsenter -t $(cat db2.pid) -n {probe}"),
        "db2 (n2): faultbench itself runs on this host",
    );
    assert!(
        site.sh(probe)
            .contains("db3 (n3): redis-server at 10.1.0.3:7000")
    );
    // This shell's descendants end with the shell, as under logind's KillUserProcesses.
    site.target(&[REDIS, "shell = ['session', '{host}']", "allow = ['pause']"]);
    site.refuses(255, probe, "do not survive a logout");
    assert_eq!(site.sh("state"), before);
    site.sh("on db2 nft 'table inet faultbench { set other { type nf_proto; flags timeout; elements = { ipv4 timeout 1h }; }; }'");
    site.refuses(
        255,
        probe,
        "db2 (n2): another faultbench run has a fault in place; wait",
    );
    Ok(())
}
