//! A new fault family needs its declaration, and no edit anywhere else.

use super::night::{Night, Process};
use super::{expect, loss};
use crate::faults::effects::Milder;
use crate::faults::effects::tests::{ADDED, REBOOT};
use crate::series::spec::RunSpec;
use crate::series::tests::model::Store;
use crate::verdict::Exit;

#[test]
fn a_new_family_gets_its_class_its_checks_its_rerun_and_its_counts() {
    ADDED.set(Some(&REBOOT));
    let mut night = Night::new(1, &["reboot"]);
    let plan = |fault| {
        let args = ["-t", night.selection.given.target(), "--nemesis", fault];
        RunSpec::parse(&args).unwrap().outline(1).unwrap()
    };
    for (fault, is_checked) in [("reboot", true), ("pause", false)] {
        assert_eq!(plan(fault).setting.sequel, is_checked);
        assert_eq!(plan(fault).needs().disks, is_checked);
    }
    let asked = [
        "-t",
        night.selection.given.target(),
        "--post-recovery-check",
    ];
    assert!(
        RunSpec::parse(&asked)
            .unwrap()
            .outline(1)
            .unwrap()
            .setting
            .sequel
    );

    let store = Store::new(vec![loss(&["reboot"])], 0.0, 1);
    let campaign = night.search(&store, Process::default());
    expect(
        &campaign,
        Exit::Safety,
        &["reboot:hard promised", "Lost write under the fault reboot"],
    );
    assert!(campaign.findings.0[0].is_confirmed);
    let rerun = campaign.runs().find(|it| it.contrast.is_some()).unwrap();
    assert_eq!(
        rerun.contrast.as_ref().unwrap().without[0].leaves,
        Some(Milder::Kill)
    );
    assert!(rerun.faults.contains("kill") && !rerun.faults.contains("reboot"));

    let mut night = Night::new(1, &[]);
    night.selection.faults = vec!["reboot".to_owned()];
    let correct = Store::new(Vec::new(), 0.0, 1);
    let exercised = night.search(&correct, Process::default()).exercised;
    assert_eq!(exercised.restarts, exercised.faults["reboot"]);
}
