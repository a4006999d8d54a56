//! Tests plan determinism, validation, and round trips through a file.

use super::*;

pub(crate) fn setting() -> Setting {
    Setting {
        version: PLAN_VERSION,
        seed: 7,
        target: "raft".into(),
        bug: None,
        options: BTreeMap::new(),
        binaries: BTreeMap::new(),
        images: BTreeMap::new(),
        ids: None,
        upgrades: BTreeMap::new(),
        references: BTreeMap::new(),
        roles: Vec::new(),
        nodes: 5,
        leaderless: false,
        workload: "bank".into(),
        consistency: Vec::new(),
        promised: None,
        custom_workload: None,
        suite: None,
        program: None,
        model: None,
        network: Conditions::default(),
        nemesis: ["partition", "kill:leader", "pause"]
            .iter()
            .map(|text| text.parse().unwrap())
            .collect(),
        mixed: false,
        simulated: false,
        whole_disk: false,
        disk_model: Default::default(),
        sequel: false,
        skips_restarts: false,
        final_restart: None,
        lists_changed_files: false,
        bursts: Vec::new(),
        virtual_time: None,
        concurrency: 10,
        rate_per_s: 100,
        time_limit_ms: 20_000,
        op_timeout_ms: 1000,
        recovery_deadline_ms: 10_000,
        asked: Vec::new(),
        origin: None,
    }
}

pub(crate) fn draw(setting: Setting) -> Result<Plan, PlanError> {
    let rhythm = FaultTiming {
        fault: Duration::from_secs(2),
        calm: Duration::from_secs(1),
        overlap: false,
        mixed: false,
    };
    Plan::draw(setting, &Timing::Drawn(rhythm))
}

fn bytes(plan: &Plan) -> Vec<u8> {
    let mut bytes = Vec::new();
    plan.write(&mut bytes).unwrap();
    bytes
}

#[test]
fn the_same_setting_gives_the_same_bytes() {
    for kind in faultbench_workloads::WORKLOADS {
        let setting = Setting {
            workload: kind.name.into(),
            ..setting()
        };
        let drawn = bytes(&draw(setting.clone()).unwrap());
        assert_eq!(drawn, bytes(&draw(setting.clone()).unwrap()));
        let other = Setting { seed: 8, ..setting };
        assert_ne!(drawn, bytes(&draw(other).unwrap()));
    }
}

#[test]
fn plan_files_round_trip() {
    let plan = draw(setting()).unwrap();
    assert_eq!(plan.ops.len(), 2000);
    assert!(plan.faults.len() >= 3);
    assert_eq!(Plan::read(&bytes(&plan)[..]).unwrap(), plan);
    let with_mark = ["\u{feff}".as_bytes(), &bytes(&plan)].concat();
    assert_eq!(Plan::read(&with_mark[..]).unwrap(), plan);
    // Delete the last line of each list, which leaves a trailing comma.
    let text = String::from_utf8(bytes(&plan)).unwrap();
    let cut: Vec<&str> = text.lines().collect();
    let is_last = |n: usize| cut.get(n + 1) == Some(&"],") || cut.get(n + 1) == Some(&"]");
    let kept = cut
        .iter()
        .enumerate()
        .filter(|(n, line)| !(line.starts_with("{\"") && is_last(*n)));
    let kept: Vec<&str> = kept.map(|(_, line)| *line).collect();
    let shorter = Plan::read(kept.join("\n").as_bytes()).unwrap();
    assert_eq!(shorter.ops, plan.ops[..plan.ops.len() - 1]);
    assert_eq!(shorter.faults, plan.faults[..plan.faults.len() - 1]);
}

#[test]
fn a_longer_run_begins_with_the_same_operations() {
    let longer = Setting {
        time_limit_ms: 40_000,
        ..setting()
    };
    let (short, long) = (draw(setting()).unwrap(), draw(longer).unwrap());
    assert_eq!(short.ops[..], long.ops[..short.ops.len()]);
}

#[test]
fn invalid_settings_are_rejected() {
    let refused = |change: fn(&mut Setting)| {
        let mut setting = setting();
        change(&mut setting);
        draw(setting).unwrap_err().to_string()
    };
    assert!(refused(|s| s.nodes = 0).contains("--nodes is 0"));
    assert!(refused(|s| s.rate_per_s = 0).contains("--rate"));
    assert!(refused(|s| s.workload = "quux".into()).contains("queue, register, rw-range"));
    let long = refused(|s| {
        s.rate_per_s = 1_000_000;
        s.time_limit_ms = 3_600_000;
    });
    assert!(long.contains("lower --rate"), "{long}");
}

#[test]
fn hostile_plan_files_are_refused() {
    let text = String::from_utf8(bytes(&draw(setting()).unwrap())).unwrap();
    let refused = |from: &str, to: &str| {
        let changed = text.replacen(from, to, 1);
        assert!(changed != text, "{from}");
        Plan::read(changed.as_bytes()).unwrap_err().to_string()
    };
    assert!(refused("\"nodes\": 5", "\"nodes\": 0").contains("--nodes"));
    assert!(refused("\"nodes\": 5", "\"nodes\": 1").contains("names n"));
    let version = format!("\"version\": {PLAN_VERSION},");
    assert!(refused(&version, "\"version\": 9,").contains("version 9"));
    assert!(refused(&version, "").contains("version"));
    let unknown = refused("\"fault\":\"partition\"", "\"fault\":\"delay=fast\"");
    assert!(
        unknown.contains("invalid plan (format version 2)"),
        "{unknown}"
    );
    // A misspelled fault parses, because it could be a custom fault. Only the target rejects it.
    let misspelled = text.replacen("\"fault\":\"partition\"", "\"fault\":\"partitoin\"", 1);
    let plan = Plan::read(misspelled.as_bytes()).unwrap();
    let checked = crate::targets::describe("raft").unwrap().check_plan(&plan);
    assert!(checked.unwrap_err().contains("partitoin"));
    for cut in 0..text.len().min(3000) {
        assert!(Plan::read(&text.as_bytes()[..cut]).is_err());
    }
}

#[test]
fn consistency_model_must_fit_the_workload() {
    let claiming = |workload: &str, name: &str| {
        draw(Setting {
            workload: workload.into(),
            consistency: vec![name.into()],
            ..setting()
        })
    };
    assert!(claiming("register", "causal").is_ok());
    let unknown = claiming("register", "casual").unwrap_err().to_string();
    assert!(unknown.contains("\"casual\""), "{unknown}");
    let misfit = claiming("bank", "causal").unwrap_err().to_string();
    assert!(
        misfit.contains("causal cannot be checked for model bank"),
        "{misfit}"
    );
}
