//! Tests parsing and expansion of gate files.

use super::*;

fn cases(text: &str) -> Vec<Case> {
    parse(text).unwrap().cases
}

fn names(cases: &[Case]) -> Vec<&str> {
    cases.iter().map(|case| &*case.name).collect()
}

fn refusal(text: &str) -> String {
    parse(text).expect_err(text).to_string()
}

#[test]
fn lists_expand_to_all_combinations() {
    let cases = cases(
        r#"
        [run]
        time-limit = "5s"
        nodes = 3
        overlap = true
        [[case]]
        workload = ["bank", "set"]
        nemesis = ["kill", "partition,pause"]
        nodes = 5
        seeds = "3-5"
        "#,
    );
    let expected = [
        "bank kill",
        "set kill",
        "bank partition,pause",
        "set partition,pause",
    ];
    let mut sorted = names(&cases);
    sorted.sort_unstable();
    let mut expected: Vec<&str> = expected.to_vec();
    expected.sort_unstable();
    assert_eq!(sorted, expected);
    let one = cases.iter().find(|case| case.name == "bank kill").unwrap();
    assert_eq!(one.seeds, Seeds::These(vec![3, 4, 5]));
    let mut args = one.args.clone();
    args.sort_unstable();
    let expected = [
        "--nemesis=kill",
        "--nodes=5",
        "--overlap",
        "--time-limit=5s",
        "--workload=bank",
    ];
    assert_eq!(args, expected);
    assert_eq!(one.expectation.text(), "valid");
}

#[test]
fn at_least_defaults_to_all_seeds() {
    let gate = |extra: &str| {
        let text = format!("[[case]]\nseeds = [4, 9]\nexpect = 'lost'\n{extra}");
        cases(&text).remove(0).expectation
    };
    assert_eq!(gate("").shown_min, 2);
    assert_eq!(gate("at-least = 1").shown_min, 1);
    let minimum = Minimum {
        ok: 7,
        failovers: 1,
        ..Minimum::default()
    };
    assert_eq!(gate("minimum = { ok = 7, failovers = 1 }").minimum, minimum);
}

#[test]
fn named_cases_append_only_varying_options() {
    let text = "[[case]]\nname = 'pairs'\nworkload = ['bank', 'set']\nnodes = [3, 5]\nrate = 9";
    let cases = cases(text);
    let mut found = names(&cases);
    found.sort_unstable();
    let expected = ["pairs bank 3", "pairs bank 5", "pairs set 3", "pairs set 5"];
    assert_eq!(found, expected);
}

#[test]
fn a_table_is_an_option_given_several_times() {
    let cases = cases("[[case]]\nwith = { wait = 1, reads = 'local' }");
    assert_eq!(cases[0].args, ["--with=reads=local", "--with=wait=1"]);
    assert_eq!(cases[0].name, "reads=local wait=1");
}

#[test]
fn errors_name_the_problem_and_its_location() {
    for (text, part) in [
        ("", "no [[case]]"),
        ("[[case]]\nnodes = ", "line 2"),
        ("[[cases]]\n", "unknown field `cases`"),
        ("[[case]]\nseeds = []", "there are no seeds"),
        ("[[case]]\nseeds = '5-3'", "there are no seeds"),
        ("[[case]]\nseeds = [1, 1]", "given twice"),
        ("[[case]]\nseeds = 'many'", "a range such as"),
        ("[[case]]\nseeds = -1", "expected seeds such as"),
        ("[[case]]\nseeds = '0-18446744073709551615'", "100000 runs"),
        ("[[case]]\nexpect = ['valid', 'lost']", "not both"),
        ("[[case]]\nat-least = 1", "names no anomalies"),
        ("[[case]]\nexpect = 'lost'\nat-least = 2", "and at most 1"),
        ("[[case]]\nminimum = { okay = 1 }", "unknown field `okay`"),
        ("[[case]]\nnode = 3", "did you mean \"nodes\""),
        ("[[case]]\nnodes = 'few'", "--nodes=few: invalid digit"),
        ("[[case]]\nnodes = true", "expected a value"),
        ("[[case]]\noverlap = 'no'", "expected true or false"),
        ("[[case]]\nfault-gap = 1\nfault_gap = 2", "given twice"),
        (
            "[[case]]\nnemesis = 'kill'\nschedule = 'kill'",
            "remove --nemesis",
        ),
        ("[[case]]\nplan = 'p.json'\nrate = 1", "remove --rate=1"),
        ("[[case]]\nnodes = []", "empty list"),
        ("[[case]]\nnodes = { a = [[1]] }", "nodes.a has type array"),
        ("[[case]]\nnodes = [[1]]", "nodes has type array"),
        ("[[case]]\n[[case]]\n", "another case has the same name"),
    ] {
        let refusal = refusal(text);
        assert!(refusal.contains(part), "{text}: {refusal}");
    }
}

#[test]
fn oversized_matrix_is_rejected_before_expansion() {
    let list = |option: char| {
        let values: Vec<String> = (0..200).map(|n| n.to_string()).collect();
        format!("{option} = [{}]\n", values.join(","))
    };
    let text: String = ('a'..='z').map(list).collect();
    assert!(refusal(&format!("[[case]]\n{text}")).contains("100000 runs"));
}

#[test]
fn lists_in_a_table_expand_and_paths_can_start_at_the_file() {
    let text = "[[case]]\nwith = { a = [1, 2], b = '{dir}/x' }";
    let gate = parse(&located(text, Path::new("it's")).unwrap()).unwrap();
    let names = Vec::from_iter(gate.cases.iter().map(|it| &it.name));
    assert_eq!(names, ["a=1 b=it's/x", "a=2 b=it's/x"]);
}

#[test]
fn both_names_of_an_option_give_the_same_case() {
    let args = |text: &str| cases(text).remove(0).args;
    assert_eq!(args("[[case]]\npost-recovery-check = true"), ["--sequel"]);
    assert_eq!(args("[[case]]\nsequel = true"), ["--sequel"]);
    assert!(args("[run]\nsequel = true\n[[case]]\npost-recovery-check = false").is_empty());
}
