//! Which problem a crash state is reported with.

use super::*;

fn ending(has_crashed: bool, output: &[&str]) -> Ending {
    Ending {
        crashes: Vec::from_iter(has_crashed.then(|| "n1 exited".to_owned())),
        noticed: Vec::new(),
        failure_output: FailureOutput::of(output.iter().map(ToString::to_string).collect()),
        damage: None,
        stop_command: None,
    }
}

fn refused(why: &str) -> Problem {
    Unserved::Refused {
        f: "read",
        why: why.to_owned(),
    }
    .into()
}

#[test]
fn a_crash_explains_a_refusal_but_no_wrong_answer() {
    let log = &["bad page"][..];
    for (ending, problem, expected) in [
        (ending(false, log), None, None),
        (ending(true, log), None, Some("crash: bad page")),
        (
            ending(true, log),
            Some(refused("closed")),
            Some("crash: bad page"),
        ),
        (
            ending(false, log),
            Some(refused("closed")),
            Some("no start: bad page"),
        ),
        (
            ending(false, &[]),
            Some(refused("closed")),
            Some("no start: closed"),
        ),
        (
            ending(true, log),
            Some(Problem::Malformed(String::new())),
            Some("malformed reply"),
        ),
    ] {
        let symptom = in_light_of(ending, problem)
            .map(|it| it.symptoms(&Report::new("set", ""))[0].to_string());
        assert_eq!(symptom.as_deref(), expected);
    }
    let both = in_light_of(ending(true, log), Some(Problem::Violation));
    assert!(matches!(both, Some(Problem::Violation)));
}

#[test]
fn a_lack_of_space_explains_no_wrong_answer() {
    let words = "write: No space left on device";
    assert!(refused(words).blames_space(""));
    assert!(Problem::Crash(ending(true, &[words])).blames_space(""));
    assert!(!refused("bad page").blames_space("bad page"));
    assert!(!Problem::Violation.blames_space(words));
}
