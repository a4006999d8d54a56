//! Tests of request parsing and fault generation.

use std::collections::BTreeSet;

use super::*;
use crate::faults::FAMILIES;
use crate::faults::selector::NodeSelector;
use crate::seed::Seed;
use crate::topology::Role;
use crate::topology::Topology;
use crate::topology::node::NodeId;

fn faults(request: &str, nodes: usize, count: usize) -> Vec<Fault> {
    let request: Request = request.parse().unwrap();
    let mut next = request.faults(members(nodes), rng()).unwrap();
    let nothing = InPlace::nothing(&Topology::of(nodes));
    (0..count).map(|_| next(&nothing).unwrap()).collect()
}

fn members(nodes: usize) -> Members<'static> {
    Members {
        nodes: Box::leak(Box::new(Topology::of(nodes))),
        leaderless: false,
    }
}

fn rng() -> ChaCha8Rng {
    Seed(1).stream("test", 0)
}

#[test]
fn requests_print_as_they_parse() {
    for text in [
        "partition",
        "kill:all",
        "pause:leader",
        "partition:n1>n2+n3>n1",
        "kill:n1+n3",
    ] {
        assert_eq!(text.parse::<Request>().unwrap().to_string(), text);
    }
}

#[test]
fn on_is_equivalent_to_a_colon() {
    let request = |text: &str| text.parse::<Request>();
    assert_eq!(request("kill on leader"), request("kill:leader"));
    assert!(request("kill:leader on n1").unwrap_err().contains("twice"));
    assert!(request("kill=3").unwrap_err().contains("takes no strength"));
}

#[test]
fn unknown_names_list_the_known_ones() {
    let no_family = "earthquake".parse::<Request>().unwrap_err();
    assert!(no_family.contains("partition, kill, pause"), "{no_family}");
    let no_variant = "kill:some".parse::<Request>().unwrap_err();
    assert!(
        no_variant.contains("one, minority, halves, majority, all, leader, followers"),
        "{no_variant}"
    );
    assert!("partition:n1>n1".parse::<Request>().is_err());
}

#[test]
fn a_family_goes_through_all_its_variants() {
    let selected = faults("partition", 5, 6);
    let selected: BTreeSet<String> = selected
        .iter()
        .map(|f| f.on.links(&Topology::of(5)).len().to_string())
        .collect();
    // The variants are halves, one, leader (no links until resolved), ring, bridge and one-way.
    assert!(selected.len() >= 4, "{selected:?}");
    let whole = faults("partition", 5, 6);
    assert_eq!(
        whole
            .iter()
            .filter(|fault| fault.on == NodeSelector::Leader)
            .count(),
        1
    );
}

#[test]
fn a_family_plans_nothing_that_needs_another_fault() {
    for fault in faults("kill", 5, 30) {
        assert!(!fault.to_string().contains("side"), "{fault}");
    }
}

#[test]
fn every_partition_cuts_something_and_fits_the_cluster() {
    for nodes in 2..8 {
        for fault in faults("partition", nodes, 60) {
            let links = match &fault.on {
                NodeSelector::Leader => {
                    NodeSelector::Nodes(vec![NodeId(0)]).links(&Topology::of(nodes))
                }
                on => on.links(&Topology::of(nodes)),
            };
            assert!(!links.is_empty(), "{nodes} nodes: {fault}");
            assert!(
                links
                    .iter()
                    .all(|l| l.from.0 < nodes && l.to.0 < nodes && l.from != l.to)
            );
        }
    }
}

#[test]
fn choices_select_the_expected_number_of_nodes() {
    for (request, count) in [("one", 1), ("minority", 2), ("majority", 3), ("all", 5)] {
        for fault in faults(&format!("kill:{request}"), 5, 10) {
            assert_eq!(fault.nodes().len(), count);
        }
    }
}

#[test]
fn rejects_requests_that_need_more_nodes() {
    let ring: Request = "partition:majority-ring".parse().unwrap();
    let error = ring.faults(members(3), rng()).err().unwrap();
    assert!(error.contains("at least 4 nodes"), "{error}");
    let grudge: Request = "partition:n1>n9".parse().unwrap();
    assert!(grudge.faults(members(5), rng()).is_err());
}

/// Generates a fault for five nodes; `None` if every variant conflicts with the active faults.
fn beside(in_place: &InPlace, request: &str) -> Option<Fault> {
    let request: Request = request.parse().unwrap();
    let mut next = request.faults(members(5), rng()).unwrap();
    next(in_place)
}

#[test]
fn conflicting_faults_are_deferred() {
    let mut in_place = InPlace::nothing(&Topology::of(5));
    in_place.put(beside(&in_place, "kill:minority").unwrap(), 1000);
    let possible = [
        "pause:one",
        "pause:majority",
        "pause:leader",
        "partition:leader",
    ];
    for request in possible {
        assert!(beside(&in_place, request).is_some(), "{request}");
    }
    assert_eq!(beside(&in_place, "pause:all"), None);
    // The family's other variants remain available.
    assert!(beside(&in_place, "pause").is_some());
    in_place.put(beside(&in_place, "pause:one").unwrap(), 1000);
    for request in ["pause:leader", "partition:leader"] {
        assert_eq!(beside(&in_place, request), None, "{request}");
    }
}

#[test]
fn majority_side_requires_a_partition() {
    let mut in_place = InPlace::nothing(&Topology::of(5));
    assert_eq!(beside(&in_place, "kill:majority-side"), None);
    in_place.put(beside(&in_place, "partition:leader").unwrap(), 1000);
    let fault = beside(&in_place, "kill:majority-side").unwrap();
    assert_eq!(fault.to_string(), "kill the larger side of a partition");
}

/// The first faults that a request gives in a cluster with roles.
fn among_roles(text: &str) -> Result<BTreeSet<String>, String> {
    let nodes = &Topology::with_roles(&Role::examples());
    let request = Request::parse_in(text, &[], nodes)?;
    let stored = serde_json::to_string(&request).unwrap();
    assert_eq!(serde_json::from_str::<Request>(&stored).unwrap(), request);
    let leaderless = false;
    let mut next = request.faults(Members { nodes, leaderless }, Seed(1).stream("test", 0))?;
    let faults = (0..300).filter_map(|_| next(&InPlace::nothing(nodes)));
    Ok(faults.map(|fault| fault.on.in_words(nodes)).collect())
}

#[test]
fn roles_select_nodes_and_links() {
    for (text, expected) in [
        ("kill:cache", &["cache"][..]),
        ("pause:db-2+app", &["db-2 app-1 app-2"]),
        ("kill:leader", &["the leader of db"]),
        ("power:minority@db", &["db-1", "db-2", "db-3"]),
        ("kill:minority", &["db-1", "db-2", "db-3"]),
        ("kill:all", &["app-1 app-2 cache db-1 db-2 db-3"]),
        ("partition:app/cache", &["between app-1 app-2 and cache"]),
        ("partition:one@cache", &["cache"]),
        (
            "partition:one@app",
            &["between app-1 and app-2", "between app-2 and app-1"],
        ),
        ("delay=50ms:app>db-1", &["app-1>db-1 app-2>db-1"]),
        ("reset:clients/app-1", &["between clients and app-1"]),
    ] {
        assert_eq!(
            Vec::from_iter(among_roles(text).unwrap()),
            expected,
            "{text}"
        );
    }
}

#[test]
fn the_defaults_reach_every_role_and_the_links_between_roles() {
    let kills = among_roles("kill").unwrap();
    for expected in ["app-2", "cache", "db-1 db-3", "the leader of db"] {
        assert!(kills.contains(expected), "{expected}: {kills:?}");
    }
    let cuts = among_roles("partition").unwrap();
    for expected in [
        "cache",
        "between app-1 app-2 and db-1 db-2 db-3",
        "the leader of db",
    ] {
        assert!(cuts.contains(expected), "{expected}: {cuts:?}");
    }
    assert!(kills.union(&cuts).all(|it| !it.contains("migrate")));
}

#[test]
fn places_that_a_cluster_lacks_are_refused() {
    for (text, expected) in [
        ("kill:cash", "use a role (app, cache, db)"),
        ("kill:one@cash", "use a role"),
        ("kill:migrate", "has finished"),
        ("kill:n7", "has finished"),
        ("kill:n8", "last node"),
        ("kill:leader@app", "`leader` command"),
        ("kill:minority@app", "at least 3 nodes"),
        ("kill:app/db", "no mode, selector or role"),
        ("kill:clients", "only the links"),
        ("partition:db/db-1", "in common"),
        ("partition:cache>cache", "not a link"),
    ] {
        let problem = among_roles(text).expect_err(text);
        assert!(problem.contains(expected), "{text}: {problem}");
    }
}

#[test]
fn a_plan_tells_an_own_fault_from_the_built_in_one_of_its_name() {
    let stored = |action| {
        let fault = Fault {
            action,
            on: NodeSelector::Leader,
        };
        serde_json::from_value::<Fault>(serde_json::to_value(fault).unwrap()).unwrap()
    };
    for family in FAMILIES.iter().filter(|it| yields(it.name)) {
        let own = Request::custom(family.name, None, None).unwrap();
        let own = stored(
            Request::parse(family.name, &[own])
                .unwrap()
                .only_action()
                .unwrap(),
        );
        assert!(own.hides_built_in(), "{own}");
        assert!(crate::faults::Needs::of([&own].into_iter()).are_none());
        for mode in family.modes {
            let built_in = stored(mode.draw(family, &mut rng()));
            assert!(!built_in.hides_built_in(), "{built_in}");
        }
    }
}
