//! Tests the tools for trying out a new database: a generated client, a campaign, watches and
//! liveness failures.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use crate::lab::{Ended, Lab};
use crate::real::lab;
use crate::trials::{Outcome, Test, tests};

pub const TESTS: &[Test] = tests![
    a_missing_target_names_its_install_command,
    [slow]
    a_campaign_reports_what_is_not_promised_without_failing,
    a_campaign_stops_when_the_harness_keeps_failing,
    a_crash_on_restart_is_shrunk,
    [nightly]
    a_campaign_goes_around_a_crash_and_shows_its_requests,
    a_campaign_skips_a_broken_setting_and_resumes,
    watches_of_etcd_resume_and_reveal_data_loss,
];

fn faultbench(lab: &Lab, args: &str) -> Ended {
    lab.faultbench(&args.split(' ').collect::<Vec<_>>())
}

/// Two independent servers. The history is linearizable only if all clients use the first server.
const UNREPLICATED: &str = r#"
nodes = 2
port = 6379
workloads = ["register"]
lists.all = { each = "{ip}", separator = " " }
client.command = ["sh", "-c", "set -- {all}; exec python3 {dir}/client.py {server} {port}"]
options.server = { default = "first", choices = ["first", "own"], means = { first = "$1", own = "{ip}" } }
[[process]]
command = ["redis-server", "--bind", "{ip}", "--protected-mode", "no"]
ready.tcp = "{ip}:{port}"
"#;

fn a_campaign_skips_a_broken_setting_and_resumes() -> Outcome {
    let lab = lab(&["redis-server", "python3"])?;
    assert_eq!(faultbench(&lab, "new client --full").code, Some(0));
    assert_eq!(
        faultbench(&lab, "new client").code,
        Some(254),
        "no file is overwritten"
    );
    fs::write(lab.path("two.toml"), UNREPLICATED).unwrap();
    let args = "campaign two.toml --nemesis=kill:n2 --no-shrink --json --resume";
    let first = faultbench(&lab, &format!("{args} --seeds=1"));
    assert_eq!(first.code, Some(1), "{first}");
    let second = faultbench(&lab, &format!("{args} --seeds=1-2"));
    let (before, after) = (
        &first.json()["combinations"],
        &second.json()["combinations"],
    );
    let runs = |at: usize| after[at]["runs"].as_array().unwrap();
    assert_eq!((runs(0).len(), runs(1).len()), (2, 1), "{second}");
    assert_eq!(runs(0)[0]["dir"], before[0]["runs"][0]["dir"]);
    assert_eq!(runs(1)[0]["anomalies"][0], "nonlinearizable");

    let folder = lab.path("store/gate/campaign-two");
    let page = fs::read_to_string(folder.join("report.html")).unwrap();
    let (_, row) = page.split_once("<td>server=own</td>").unwrap();
    let (_, link) = row.split_once("href=\"").unwrap();
    assert!(folder.join(link.split('"').next().unwrap()).is_file());
    Ok(())
}

fn a_campaign_stops_when_the_harness_keeps_failing() -> Outcome {
    let lab = lab(&["redis-server"])?;
    let script = "#!/bin/sh\nrm $0\nexec redis-server --bind $1 --protected-mode no\n";
    fs::write(lab.path("once"), script).unwrap();
    fs::set_permissions(lab.path("once"), fs::Permissions::from_mode(0o755)).unwrap();
    let file = "nodes = 1\nport = 6379\nworkloads = ['set']\nclient = 'resp'\n\
                [[process]]\ncommand = ['{dir}/once', '{ip}']\nready.tcp = '{ip}:{port}'";
    fs::write(lab.path("once.toml"), file).unwrap();
    let args = "campaign once.toml --nemesis=pause:n1 --seeds=1-50 --jobs=1 --json";
    let campaign = faultbench(&lab, args);
    assert_eq!(campaign.code, Some(255), "{campaign}");
    let runs = &campaign.json()["combinations"][0]["runs"];
    assert_eq!(runs.as_array().unwrap().len(), 11, "{campaign}");
    Ok(())
}

/// The first start leaves a lock behind, which makes the next start fail.
const STALE_LOCK: &str = r#"
nodes = 1
port = 6379
workloads = ["set"]
client = "resp"
[[process]]
command = ["sh", "-c", "mkdir lock || { rmdir lock; exit 1; }; exec redis-server --bind {ip} --protected-mode no --appendonly yes --appendfsync always"]
ready.tcp = "{ip}:{port}"
"#;

fn a_crash_on_restart_is_shrunk() -> Outcome {
    let lab = lab(&["redis-server"])?;
    fs::write(lab.path("locked.toml"), STALE_LOCK).unwrap();
    let schedule = "--schedule=kill:all at 1s for 200ms";
    let run = lab.run(&[
        "--target=locked.toml",
        "--workload=set",
        schedule,
        "--time-limit=2s",
        "--rate=50",
    ]);
    assert_eq!(run.code, Some(3), "{run}");
    let shrink = faultbench(&lab, "shrink latest --within=30s --json");
    let shrunk = shrink.json();
    assert_eq!(shrunk["violation"]["anomaly"], "not-live", "{shrink}");
    assert_eq!(shrunk["faults"], 1, "{shrink}");
    assert!(
        shrunk["calls"].as_u64() < shrunk["calls_before"].as_u64(),
        "{shrink}"
    );
    Ok(())
}

/// An etcd that loses its data when it restarts, and therefore reuses revisions.
const FORGETFUL: &str = r#"
nodes = 1
port = 2379
workloads = ["watch"]
client.built-in = "etcd"
[[process]]
command = ["sh", "-c", "rm -rf default.etcd; exec etcd --listen-client-urls=http://{ip}:2379 --advertise-client-urls=http://{ip}:2379"]
ready.http = "http://{ip}:2379/health"
"#;

fn watches_of_etcd_resume_and_reveal_data_loss() -> Outcome {
    let lab = lab(&["etcd"])?;
    let schedule = "--schedule=kill:n1 at 2s for 4s";
    let run = lab.run(&[
        "--target=etcd",
        "--workload=watch",
        schedule,
        "--time-limit=9s",
        "--rate=40",
    ]);
    let results = run.results();
    assert_eq!(results["verdict"]["safety"], "valid", "{run}");
    assert!(results["report"]["figures"]["events"].as_u64() > Some(0));

    fs::write(lab.path("forgetful.toml"), FORGETFUL).unwrap();
    let schedule = "--schedule=kill:n1 at 1s for 200ms";
    let run = lab.run(&[
        "--target=forgetful.toml",
        "--workload=watch",
        schedule,
        "--time-limit=8s",
        "--rate=40",
    ]);
    assert_eq!(run.code, Some(1), "{run}");
    let reused = run.results()["report"]["figures"]["old-revision"].as_u64();
    assert!(reused > Some(0), "{run}");
    Ok(())
}

fn a_missing_target_names_its_install_command() -> Outcome {
    let lab = Lab::anywhere();
    let file = STALE_LOCK.replace("\"sh\"", "\"no-such-store\"");
    fs::write(
        lab.path("mine.toml"),
        format!("install = 'make store'{file}"),
    )
    .unwrap();
    let campaign = faultbench(&lab, "campaign mine.toml");
    assert_eq!(campaign.code, Some(254), "{campaign}");
    assert!(campaign.stderr.contains("`make store`"), "{campaign}");
    Ok(())
}

/// A store that never syncs, and that promises nothing about power cuts.
fn a_campaign_reports_what_is_not_promised_without_failing() -> Outcome {
    crate::blame::with_disks()?;
    let lab = lab(&["python3"])?;
    let target = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/crashes/journal.toml");
    let campaign = |more: &[&str]| {
        let fixed = "--with=habit=never-syncs -w set --only=swarm --seeds=1 --no-shrink --jobs=6";
        let words = ["campaign", target].into_iter().chain(fixed.split(' '));
        lab.faultbench(&Vec::from_iter(words.chain(more.iter().copied())))
    };
    let row = |ended: &Ended, title: &str| {
        let line = ended.stdout.lines().find(|it| it.trim().starts_with(title));
        Vec::from_iter(line.unwrap_or_default().split_whitespace()).join(" ")
    };
    let lenient = campaign(&["-v"]);
    assert_eq!(lenient.code, Some(0), "{lenient}");
    let power = row(&lenient, "power cut of all nodes");
    assert!(power.contains("not promised LOSES"), "{lenient}");
    assert!(
        row(&lenient, "kills").contains("promised holds"),
        "{lenient}"
    );
    assert!(
        row(&lenient, "Cannot apply").contains("upgrade (pass --upgrade-to)"),
        "{lenient}"
    );
    assert!(
        row(&lenient, "valid").contains("(not promised"),
        "{lenient}"
    );

    let strict = campaign(&[
        "--survives=power",
        "--resume",
        "--until-fails",
        "--time-limit=1s",
    ]);
    assert_eq!(strict.code, Some(1), "{strict}");
    Ok(())
}

fn a_campaign_goes_around_a_crash_and_shows_its_requests() -> Outcome {
    let lab = lab(&["python3"])?;
    let args = "--with=bug=crashes --nemesis=kill,pause,restart --seeds=1 --jobs=1 --json -- \
                --time-limit=1s --rate=50 --burst=400@0s -c1 --skip-ops=RENAME";
    let args = ["campaign", crate::shrink::NOTES]
        .into_iter()
        .chain(args.split(' '));
    let campaign = lab.faultbench(&Vec::from_iter(args));
    assert_eq!(campaign.code, Some(3), "{campaign}");
    let report = campaign.json();
    let [finding] = &report["findings"].as_array().unwrap()[..] else {
        panic!("{campaign}");
    };
    let operations = &finding["runs"][0]["requests"]["operations"];
    assert_eq!(
        *operations,
        serde_json::json!(["PUT", "TAG", "LOCK"]),
        "{campaign}"
    );
    let later = &report["combinations"][1]["runs"][0];
    assert!(
        later["args"].to_string().contains("--skip-ops=RENAME,LOCK"),
        "{later}"
    );
    assert!(later["symptoms"].is_null(), "{later}");
    Ok(())
}
