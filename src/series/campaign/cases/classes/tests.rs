//! Tests which classes exist, and which of them are promised.

use super::*;
use crate::series::campaign::Space;
use crate::series::spec::RunSpec;

/// The titles of the classes that a store promises to survive, beyond those that every store must.
fn promised(fields: &str, pinned: &[&str]) -> Vec<String> {
    let text = format!(
        "nodes = 3\nport = 1\nworkloads = ['set']\nclient = 'resp'\n{fields}\n\
         [[process]]\ncommand = ['store']"
    );
    let target = Description::parse(&text, "store", ".".into()).unwrap();
    let space = Space::new(
        target,
        RunSpec::parse(pinned).unwrap(),
        &Survives::default(),
    );
    let beyond = space
        .classes
        .iter()
        .filter(|it| it.is_promised && it.effects.can_harm_data() && it.name != known::UPGRADE);
    beyond.map(|it| it.title.clone()).collect()
}

#[test]
fn a_promise_covers_what_it_names_and_no_more() {
    let minority = "power cut of a minority";
    for (survives, expected) in [
        ("[]", &[][..]),
        ("'power'", &[minority, "power cut of all nodes"]),
        ("'power:minority'", &[minority]),
        ("'power:n2'", &["power:n2"]),
        ("'disk:errors'", &["one failed write", "many I/O errors"]),
        ("'disk:fail-once'", &["one failed write", "one failed sync"]),
        ("'upgrade:rolling'", &[]),
        ("'upgrade'", &["rollback of an upgrade"]),
        ("'lose-disk:one'", &["lost disk on one node"]),
    ] {
        assert_eq!(promised(&format!("survives = {survives}"), &[]), expected);
    }
}

#[test]
fn a_promise_can_depend_on_an_option() {
    let option = "options.sync = { default = '2m', survives.always = ['power:one'] }";
    assert_eq!(
        promised(option, &[]),
        ["power cut of a minority, with sync=always"]
    );
    assert_eq!(
        promised(option, &["--with=sync=always"]),
        ["power cut of a minority"]
    );
    assert_eq!(promised(option, &["--with=sync=2m"]), [""; 0]);
}

#[test]
fn a_caveat_on_answers_holds_until_the_user_names_the_class() {
    let caveats = |words: &[&str]| {
        let classes = Space::of_options(&["--target=redis-sentinel"], words).classes;
        ["load", "maintenance", "partition", "kill"].map(|name| {
            let class = &classes[classes.named(name)];
            assert!(class.is_promised, "{name}");
            class.caveat.is_some()
        })
    };
    assert_eq!(caveats(&[]), [false, false, true, true]);
    assert_eq!(caveats(&["partition"]), [false, false, false, true]);
    assert_eq!(caveats(&["all"]), [false; 4]);
    let with_caveat = |word: &str| {
        let classes = Space::of_options(&["--target=redis-sentinel"], &[word]).classes;
        ["kill", "pause"].map(|it| classes[classes.of_family(it)].caveat.is_some())
    };
    assert_eq!(with_caveat("kill"), [false, false]);
    assert_eq!(with_caveat("pause"), [true, false]);
}

#[test]
fn a_promise_for_one_node_does_not_cover_the_others() {
    let classes = Space::of_options(&["--target=redis-sentinel"], &["power:n2"]).classes;
    let is_promised = |nodes: &[usize]| {
        let hit = Hit {
            what: &"power:clean",
            nodes: &Vec::from_iter(nodes.iter().map(|it| NodeId(*it))),
            topology: &Topology::of(3),
        };
        classes[classes.of_hit(&hit, &BTreeMap::new()).unwrap()].is_promised
    };
    assert_eq!(
        [&[1][..], &[0], &[0, 1, 2]].map(is_promised),
        [true, false, false]
    );
}

#[test]
fn a_promise_for_one_mode_does_not_cover_the_others() {
    let words = ["power:clean", "corrupt-file:flip-bit"];
    let classes = Space::of_options(&["--target=redis-sentinel"], &words).classes;
    for (what, nodes, expected) in [
        ("power:clean", 1, true),
        ("power:clean", 3, true),
        ("power:torn=1", 1, false),
        ("power:torn=1", 3, false),
        ("corrupt-file:flip-bit=*#1", 1, true),
        ("corrupt-file:cut-tail=*#1", 1, false),
        ("corrupt-file=1", 1, false),
    ] {
        let hit = Hit {
            what: &what,
            nodes: &Vec::from_iter(NodeId::all(nodes)),
            topology: &Topology::of(3),
        };
        let class = classes.of_hit(&hit, &BTreeMap::new()).unwrap();
        assert_eq!(classes[class].is_promised, expected, "{what} on {nodes}");
    }
}

#[test]
fn every_fault_has_a_class() {
    let classes = Space::of_built_in("etcd").classes;
    let topology = &Topology::of(3);
    let name = |what: &dyn Display, nodes: &[NodeId]| {
        let hit = Hit {
            what,
            nodes,
            topology,
        };
        Some(classes[classes.of_hit(&hit, &BTreeMap::new())?].name)
    };
    for family in families().filter(|it| !Request::of(it).effects().is_after_the_run()) {
        for mode in family.modes {
            let members = crate::faults::in_place::Members {
                nodes: topology,
                leaderless: false,
            };
            let rng = crate::seed::Seed(1).stream("fault", 0);
            let mut faults = Request::of(family)
                .in_mode(mode)
                .faults(members, rng)
                .unwrap();
            let fault = faults(&crate::faults::in_place::InPlace::nothing(topology)).unwrap();
            assert!(name(&fault.action, &[NodeId(0)]).is_some(), "{fault}");
        }
    }
    assert_eq!(name(&"power:torn=3", &[NodeId(0)]), Some("power:minority"));
    assert_eq!(
        name(&"power:torn=3", &[NodeId(0), NodeId(1)]),
        Some("power")
    );
    assert_eq!(name(&"loss=3%", &[]), Some(known::PARTITION));
    assert_eq!(name(&"defragment", &[]), Some(known::MAINTENANCE));
}
