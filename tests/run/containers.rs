//! Roles that run as containers. The images are made from BusyBox, and each test has its own cache.

pub mod compose;
pub mod image;
pub mod sources;

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};

use nix::sys::signal::Signal;
use serde_json::json;

use crate::lab::{self, Ended, Lab};
use crate::trials::{Outcome, Skipped, Test, skip, tests};

pub const TESTS: &[Test] = tests![
    [slow]
    raft_survives_all_faults => raft_is_valid(new_lab()?),
    a_virtual_run_repeats,
    power_finds_a_missing_sync_in_a_volume => missing_sync_is_found("volumes = ['/data']"),
    power_finds_a_missing_sync_without_a_volume => missing_sync_is_found(""),
    a_store_that_syncs_survives_power_cuts,
    faults_reach_a_container_of_another_user,
    an_entrypoint_switches_users => entrypoint_serves(&new_lab()?, &[], None),
    an_entrypoint_serves_a_plain_user => entrypoint_serves(&new_lab()?.into_nobodys()?, &[], None),
    an_entrypoint_switches_users_in_a_range,
    a_container_sees_what_docker_would_show,
    a_command_enters_a_kept_container,
    a_killed_run_leaves_nothing_and_changes_nothing,
    [nightly]
    raft_survives_all_faults_of_a_plain_user => raft_is_valid(new_lab()?.into_nobodys()?),
    power_finds_a_missing_sync_beside_a_volume => missing_sync_is_found("volumes = ['/logs']"),
    power_finds_a_missing_sync_in_a_nested_bind => missing_sync_is_found(IN_ANOTHERS_BIND),
    power_finds_a_missing_sync_with_a_reader => missing_sync_is_found(WITH_A_READER),
];

const RUN: [&str; 2] = ["--target=./t.toml", "--image=box=box.tar"];

/// A role `db` that serves the image's key-value store.
const KEYS: &str = "workloads = ['register']
serves = 'db'
port = 80
client.http.url = 'http://{ip}:{port}/cgi-bin/keys?{key}'
client.http.ops.write = { method = 'POST' }
[role.db]
image = 'box'
command = ['httpd', '-f', '-h', '/www']
ready = { command = ['wget', '-qO-', '--post-data=1', 'http://db/cgi-bin/keys?ready'] }
stop-signal = 'KILL'
";

const WITH_A_READER: &str = "volumes = ['keys:/data']
[role.backup]
image = 'box'
entrypoint = ['sleep', '1d']
volumes = ['keys:/keys:ro']
workdir = '/keys'
after = 'db'
ready = { command = ['test', '-f', 'seed'] }";

const IN_ANOTHERS_BIND: &str = "volumes = ['./all/db:/data']
[role.app]
image = 'box'
entrypoint = ['sleep', '1d']
volumes = ['./all:/all']
ready = { command = ['test', '-f', '/all/db/key-ready'] }";

/// Writes the target and its image, whose entrypoint switches to the user `store`.
fn set_up(lab: &Lab, target: &str) -> Outcome {
    fs::write(lab.path("t.toml"), target).unwrap();
    let config =
        json!({ "Entrypoint": ["/entrypoint"], "WorkingDir": "/data", "Env": ["SYNC=sync"] });
    image::save(lab, "box", &config, &[])
}

fn run(lab: &Lab, args: &[&str]) -> Ended {
    lab.run(&[&RUN, args].concat())
}

/// One client, because the store is slow.
fn run_keys(lab: &Lab, args: &[&str]) -> Ended {
    let load = ["-w=register", "-c=1", "--rate=20", "--op-timeout=20s"];
    run(lab, &[&load, args].concat())
}

fn new_lab() -> Result<Lab, Skipped> {
    Lab::new().map(Lab::with_own_cache)
}

fn with_disks() -> Result<Lab, Skipped> {
    let lab = new_lab()?;
    crate::faults::needs(&lab, "fuse-device").map(|()| lab)
}

fn log(lab: &Lab, node: &str) -> String {
    let file = lab.latest().join("nodes").join(node).join("stdout.log");
    fs::read_to_string(file).unwrap()
}

#[track_caller]
fn expect_safe(ended: &Ended) {
    let verdict = &ended.results()["verdict"];
    // A busy machine may get through too few operations for coverage.
    assert!(matches!(ended.code, Some(0 | 4)), "{ended}");
    assert_eq!(verdict["safety"], "valid", "{ended}");
}

fn raft_is_valid(lab: Lab) -> Outcome {
    let target = r#"workloads = ['register']
client = { built-in = 'raft' }
[role.raft]
image = 'box'
entrypoint = ['/entrypoint', '{faultbench}', 'node', 'raft']
command = ['''{"id": {n}, "listen": "{ip}:{port}", "dir": "/data",
    "peers": {"1": "{raft0}:7400", "2": "{raft1}:7400", "3": "{raft2}:7400"}}''']
node = { raft0 = {}, raft1 = {}, raft2.address = '172.28.0.5' }"#;
    fs::write(lab.path("t.toml"), target).unwrap();
    let (config, program) = (
        json!({ "Volumes": { "/data": {} } }),
        env!("CARGO_BIN_EXE_faultbench"),
    );
    image::save(&lab, "box", &config, &[program])?;
    let ended = run(&lab, &["-w=register", "--nemesis=all", "--time-limit=6s"]);
    expect_safe(&ended);
    assert!(ended.stderr.contains("fault end: kill"), "{ended}");
    Ok(())
}

fn a_virtual_run_repeats() -> Outcome {
    faultbench::execute::virtual_time::kernel().or_else(skip)?;
    let lab = new_lab()?;
    set_up(&lab, &format!("{KEYS}{WITH_A_READER}"))?;
    let schedule = "--schedule=clock:jump=5s:db at 200ms for 300ms; power:db at 600ms for 200ms";
    let ended = run_keys(
        &lab,
        &["--virtual", "--twice", "--time-limit=1500ms", schedule],
    );
    expect_safe(&ended);
    assert_eq!(
        ended.results()["virtual_time"]["repeatable"],
        true,
        "{ended}"
    );
    Ok(())
}

const POWER_CUT: [&str; 2] = [
    "--schedule=power:clean:db at 1500ms for 200ms",
    "--time-limit=2500ms",
];

fn missing_sync_is_found(storage: &str) -> Outcome {
    let lab = with_disks()?;
    set_up(&lab, &format!("{KEYS}env.SYNC = 'true'\n{storage}"))?;
    let ended = run_keys(&lab, &POWER_CUT);
    assert_eq!(ended.code, Some(1), "{ended}");
    assert!(ended.stdout.contains("read nil"), "{ended}");
    Ok(())
}

fn a_store_that_syncs_survives_power_cuts() -> Outcome {
    let lab = with_disks()?;
    set_up(&lab, KEYS)?;
    expect_safe(&run_keys(&lab, &POWER_CUT));
    Ok(())
}

/// The service logs its starts, and what it finds on its disk.
fn faults_reach_a_container_of_another_user() -> Outcome {
    let lab = new_lab()?;
    crate::faults::needs(&lab, "clock")?;
    let target = r#"[role.db]
image = 'box'
stop-signal = 'SIGUSR1'
ready = { log = 'started' }
command = ['sh', '-c', '''trap 'echo asked to stop; exit' USR1; echo $(cat seed) after $(cat starts)
    printf x >>starts; echo started; sleep 1d & wait''']"#;
    set_up(&lab, target)?;
    let faults = [
        "pause",
        "cpu=50%",
        "memory",
        "clock:jump=1h",
        "restart",
        "corrupt-file=1",
        "kill",
        "lose-disk",
    ];
    let timed = |(n, fault)| format!("{fault}:db at {}ms for 500ms", 300 + 1500 * n);
    let schedule = Vec::from_iter(faults.iter().enumerate().map(timed)).join(";");
    let ended = run(&lab, &["--schedule", &schedule, "--time-limit=12s"]);
    let results = ended.results();
    let evidence = results["faults"].as_array().unwrap().iter();
    let evidence = Vec::from_iter(evidence.map(|fault| fault["evidence"].to_string()));
    assert_eq!(evidence.len(), faults.len(), "{ended}");
    assert!(!evidence.concat().contains("skipped"), "{evidence:?}");
    // `seed` comes from the image, so only `starts` may be corrupted.
    let flips = evidence[5].matches("rootfs/data/starts").count();
    assert_eq!(flips, 4, "{evidence:?}");
    let log = log(&lab, "db");
    assert!(log.contains("asked to stop"), "{log}");
    assert_eq!(log.matches("from the image after\n").count(), 2, "{log}");
    Ok(())
}

/// `wrapper` is a shell command that ends by running faultbench.
fn entrypoint_serves(lab: &Lab, args: &[&str], wrapper: Option<&str>) -> Outcome {
    set_up(lab, &format!("{KEYS}volumes = ['/data']"))?;
    let usual = [
        "run",
        "--seed=1",
        "-w=register",
        "-c=1",
        "--op-timeout=20s",
        "--time-limit=500ms",
        "--keep-data",
    ];
    let args = [&usual[..], &RUN, args].concat();
    let ended = wrapper.map_or_else(|| lab.faultbench(&args), |it| lab.wrapped(it, &args));
    expect_safe(&ended);
    assert_eq!(log(lab, "db"), "serving as 999, process 1, data of 999\n");
    let owner = fs::metadata(lab.path("store")).unwrap().uid();
    let files = tree(&lab.latest().join("nodes"));
    assert!(files.keys().any(|path| path.ends_with("data/key-ready")));
    for (path, (uid, mode, _)) in files {
        let is_open = !path.is_dir() || mode & 0o700 == 0o700;
        assert!(
            uid == owner && is_open,
            "{} cannot be deleted",
            path.display()
        );
    }
    Ok(())
}

/// Gives `nobody` a range in a private mount namespace, so the machine's own files do not change.
fn an_entrypoint_switches_users_in_a_range() -> Outcome {
    let lab = new_lab()?.into_nobodys()?;
    let needed = ["/usr/bin/newuidmap", "/etc/subuid", "/etc/subgid"];
    if !needed.iter().all(|path| Path::new(path).exists()) {
        return skip("the package uidmap is not installed");
    }
    fs::write(lab.path("range"), "65534:300000:65536\n").unwrap();
    let wrapper = r#"unshare -m sh -ec 'mount --bind range /etc/subuid; mount --bind range /etc/subgid
        exec setpriv --reuid 65534 --regid 65534 --clear-groups "$@"' -"#;
    entrypoint_serves(&lab, &["--ids=range"], Some(wrapper))?;
    let plan = fs::read_to_string(lab.latest().join("plan.json")).unwrap();
    assert!(plan.contains(r#""range""#));
    Ok(())
}

fn a_container_sees_what_docker_would_show() -> Outcome {
    let lab = new_lab()?;
    let target = r#"[role.web]
image = 'box'
nodes = 2
aliases = ['front']
[role.far]
image = 'box'
networks = ['other']
[role.look]
image = 'box'
once = true
after = 'web'
hostname = 'eye'
address = '192.168.7.255'
user = 'store'
workdir = '/new'
read-only = true
tmpfs = ['/tmp']
ulimits = { nofile = [100, 200] }
env.B = 'role'
hosts.extra = '10.1.2.3'
volumes = ['./look:/look:ro', 'fresh:/data']
command = ['sh', '/look']"#;
    let look = r#"echo $(hostname) $(hostname -i) $(id -u) $(pwd) $(ulimit -n) $(cat /data/seed)
xargs -0 -n1 </proc/1/environ | grep -v -e ^ANTITHESIS_ -e ^FAULTBENCH_SDK_ | sort | xargs
for file in /x /tmp/x /dev/shm/x /data/x /look; do touch $file && echo $file; done
for name in web-2 front far; do nc $name 80 </dev/null && echo $name; done 2>&1
grep extra /etc/hosts; ls /sys/class/net | grep eth
nslookup -type=a web | grep -c 10.77.0"#;
    fs::write(lab.path("t.toml"), target).unwrap();
    fs::write(lab.path("look"), look).unwrap();
    let config = json!({
        "Cmd": ["httpd", "-f"],
        "Env": ["A={ip}", "B=image", "PATH=/bin"],
        "Healthcheck": { "Test": ["CMD-SHELL", "nc $HOSTNAME 80 </dev/null && echo {healthy}"] },
    });
    image::save(&lab, "box", &config, &[])?;
    let ended = run(&lab, &["--time-limit=200ms"]);
    expect_safe(&ended);
    let expected = "eye 192.168.7.255 999 /new 100 from the image
A={ip} B=role HOME=/data HOSTNAME=eye PATH=/bin\n/tmp/x\n/dev/shm/x\n/data/x
web-2\nfront\nnc: bad address 'far'\n10.1.2.3\textra\neth0\n2\n";
    assert_eq!(log(&lab, "look"), expected);
    let probes = fs::read_to_string(lab.latest().join("nodes/web-1/commands.log"));
    assert!(probes.unwrap().contains("{healthy}"));
    Ok(())
}

fn a_command_enters_a_kept_container() -> Outcome {
    let lab = new_lab()?;
    let target = "[role.db]\nimage = 'box'\nentrypoint = ['sleep', '1d']\nuser = 'store'
ready = { command = ['false'] }";
    set_up(&lab, target)?;
    let args = ["--recovery-deadline=10ms", "--keep-running"];
    let mut run = lab.start(&[RUN, args].concat());
    lab::wait("the socket", || lab.latest().join("exec.sock").exists());
    let script = "echo $(hostname) $(id -u) $(pwd) $(cat /proc/{pid}/comm)";
    let inside = lab.faultbench(&["exec", "db", "--", "sh", "-c", script]);
    let outside = lab.faultbench(&["exec", "db", "--outside", "--", "sh", "-c", script]);
    lab::signal(&run, Signal::SIGINT);
    assert_eq!(lab::ended(&mut run).code(), Some(3));
    assert_eq!(inside.stdout, "db 999 /data sleep\n", "{inside}");
    assert!(
        outside.stdout.ends_with("/nodes/db/data sleep\n"),
        "{outside}"
    );
    Ok(())
}

/// The owner, mode and contents of everything below `dir`.
fn tree(dir: &Path) -> BTreeMap<PathBuf, (u32, u32, Vec<u8>)> {
    let mut all = BTreeMap::new();
    for path in fs::read_dir(dir).unwrap().map(|it| it.unwrap().path()) {
        let found = fs::symlink_metadata(&path).unwrap();
        if found.is_dir() {
            all.extend(tree(&path));
        }
        let bytes = if found.is_file() { fs::read(&path).unwrap() } else { Vec::new() };
        all.insert(path, (found.uid(), found.mode(), bytes));
    }
    all
}

fn a_killed_run_leaves_nothing_and_changes_nothing() -> Outcome {
    let lab = new_lab()?;
    let target = r#"[role.db]
image = 'box'
user = 'root'
volumes = ['./mine:/mine', './mine/file:/file', './missing:/missing', '/mine/inner']
ready = { log = 'done' }
entrypoint = ['sh', '-ec', '''cat /mine/file; rm /mine/file /data/seed; chmod 700 /www; chown 5 /entrypoint
    echo new | tee /file /etc/passwd /missing/new; echo done; sleep 1d; : {dir}''']"#;
    set_up(&lab, target)?;
    fs::create_dir(lab.path("mine")).unwrap();
    fs::write(lab.path("mine/file"), "mine\n").unwrap();
    let store = faultbench::host::image::Store::at(lab.path("cache/faultbench/images"));
    let mut private = fs::DirBuilder::new();
    private
        .mode(0o700)
        .recursive(true)
        .create(store.dir())
        .unwrap();
    store.import(&lab.path("box.tar"), "box").unwrap();
    let state = || (tree(store.dir()), tree(&lab.path("mine")), lab::mounts());
    let before = state();
    let mut child = lab.start(&[&RUN[..], &["--time-limit=1h", "--rate=1"]].concat());
    lab.wait_for_history();
    lab::signal(&child, Signal::SIGKILL);
    lab::ended(&mut child);
    lab.wait_until_no_process_is_left();
    assert_eq!(log(&lab, "db"), "mine\nnew\ndone\n");
    assert!(before == state() && !lab.path("missing").exists());
    Ok(())
}
