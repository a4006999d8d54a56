//! Tests of the roles in target files.

use std::path::Path;

use super::*;
use crate::targets::Options;
use crate::targets::place::Place;

const FILE: &str = "
    serves = 'web'
    workloads = ['set']
    client = 'resp'
    options.size = { default = '1' }
    [role.db]
    nodes = 2
    port = 5432
    command = ['db']
    [role.migrate]
    once = true
    after = 'db'
    command = ['migrate']
    [role.web]
    port = 80
    after = { migrate = 'finished' }
    command = ['web', '{db.peers}']
    node.web10.env.A = 'b'
    node.web9.networks = ['front']
";

fn parse(text: &str) -> Result<Description, String> {
    Description::parse(text, "stack", "/".into())
}

#[test]
fn the_serving_role_comes_first_and_one_shots_last() {
    let description = parse(FILE).unwrap();
    let topology = description.topology(0);
    let all = Vec::from_iter(NodeId::all(description.nodes.default));
    assert_eq!(topology.names(&all), "web9 web10 db-1 db-2 migrate");
    assert_eq!((topology.size(), topology.servers().count()), (4, 2));
    assert_eq!(topology.roles()[0].calls, ["db"]);
    assert_eq!(description.port, 80);
    assert_eq!(description.missing_links().len(), 8);
}

#[test]
fn placeholders_refer_to_the_own_role_or_to_a_named_one() {
    let addresses = Vec::from_iter((1..=5).map(|n| Ipv4Addr::new(10, 0, 0, n)));
    let place = Place {
        node: NodeId(3),
        addresses: &addresses,
        removed: &[],
        data: Path::new("/"),
        description: &parse(FILE).unwrap(),
        options: &Options::new(),
        run: "",
    };
    for (text, expected) in [
        ("{node} {n}/{nodes} {quorum}", "db-2 2/2 2"),
        ("{first} {others}", "10.0.0.3 10.0.0.3:5432"),
        ("{web} {web10} {web.port}", "10.0.0.1 10.0.0.2 80"),
        ("{web.peers}", "10.0.0.1:80,10.0.0.2:80"),
        ("{self.x} {{self.x}} {{web}}", "{self.x} {{self.x}} {web}"),
    ] {
        assert_eq!(place.render(&Template::of(text)), expected);
    }
}

#[test]
fn without_a_client_every_running_node_is_asked_for_its_health() {
    let roles = &FILE[FILE.find("[role").unwrap()..];
    let description = parse(roles).unwrap();
    assert_eq!(description.workloads, ["health"]);
    assert_eq!(description.topology(0).servers().count(), 4);
}

#[test]
fn mistakes_are_reported() {
    for (text, by, expected) in [
        ("serves = 'web'", "", "set `serves`"),
        ("serves = 'web'", "serves = 'wep'", "db, migrate, web"),
        ("serves = 'web'", "serves = 'migrate'", "keeps running"),
        ("serves = 'web'", "serves = 'web'\nnodes = 3", "into a role"),
        ("serves = 'web'", "serves = 'web'\nport = 81", "remove one"),
        ("client = 'resp'", "", "needs a `client`"),
        ("nodes = 2", "nodes = 0", "from 1 to 32"),
        ("nodes = 2", "nodes = 30", "33 nodes"),
        ("nodes = 2", "nodes = ['a']", "list its hosts"),
        ("nodes = 2", "after = 'web'", "cycle"),
        ("nodes = 2", "volumes = ['/x']", "needs an `image`"),
        ("nodes = 2", "process = []", "move `command`"),
        ("command = ['db']", "", "needs a `command`"),
        ("after = 'db'", "after = 'bd'", "no role \"bd\""),
        ("after = 'db'", "after.db = 'finished'", "never finishes"),
        ("web10.env.A = 'b'", "web10.port = 1", "belongs to the role"),
        ("web10.env.A = 'b'", "web10.once = true", "only some"),
        ("node.web10", "node.db-1", "rename one"),
        ("node.web10", "node.db", "rename one"),
        ("node.web10", "node.n2", "node number 1"),
        ("node.web10", "node.'../up'", "starts with a letter"),
        ("role.migrate", "role.clients", "another name"),
        ("{db.peers}", "{db.pears}", "{db.peers}"),
        ("{db.peers}", "{migrate.port}", "needs a `port`"),
        ("{db.peers}", "{dc}", "db-2"),
        (
            "options.size",
            "peers = '{db.peers}'\noptions.size",
            "cannot use",
        ),
        ("options.size", "env.A = '{db}'\noptions.db", "could mean"),
    ] {
        let problem = parse(&FILE.replace(text, by)).expect_err(by);
        assert!(problem.contains(expected), "{by}: {problem}");
    }
}
