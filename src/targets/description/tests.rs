//! Tests of target file parsing and its error messages.

use super::*;
use crate::targets::{TARGETS, describe};

const SMALLEST: &str = r#"
nodes = 3
workloads = ["register"]
client = "resp"
[[process]]
command = ["store", "--listen", "{ip}:{port}"]
"#;

fn parse(text: &str) -> Result<Description, String> {
    Description::parse(text, "mystore", PathBuf::from("/"))
}

/// Replaces `text` with `by` in `SMALLEST` and returns the resulting parse error.
fn problem(text: &str, by: &str) -> String {
    assert!(SMALLEST.contains(text), "{text}");
    parse(&SMALLEST.replace(text, by)).expect_err(by)
}

#[test]
fn the_smallest_file_is_enough() {
    let description = parse(SMALLEST).unwrap();
    assert_eq!(description.name, "mystore");
    assert_eq!(description.nodes.default, 3);
    assert_eq!(description.clients, ClientPlacement::Outside);
    assert!(description.process[0].ready.is_none());
}

#[test]
fn the_failover_time_keeps_its_older_name() {
    for name in ["failover-time", "notices"] {
        let description = parse(&format!("{name} = '7s'\n{SMALLEST}")).unwrap();
        assert_eq!(description.notices.map(|it| it.as_secs()), Some(7));
    }
}

#[test]
fn a_list_can_leave_out_the_node_itself() {
    let text = "lists.rest = { each = '{node}', others = true }\n\
                role.a = { nodes = 3, command = ['a'] }\nrole.b = { nodes = 2, command = ['b'] }";
    let place = crate::targets::place::Place {
        node: crate::topology::node::NodeId(1),
        addresses: &[std::net::Ipv4Addr::LOCALHOST; 5],
        removed: &[],
        data: Path::new(""),
        description: &parse(text).unwrap(),
        options: &Default::default(),
        run: "",
    };
    let lists = place.render(&Template::of("{rest} {a.rest} {b.rest}"));
    assert_eq!(lists, "a-1,a-3 a-1,a-3 b-1,b-2");
}

#[test]
fn a_program_that_gets_only_a_list_of_nodes_chooses_among_them() {
    for (arguments, chooses) in [("{peers}", true), ("{ip} {peers}", false), ("", false)] {
        let client = format!("client.command = ['client', '{arguments}']");
        let description = parse(&SMALLEST.replace("client = \"resp\"", &client)).unwrap();
        assert_eq!(description.program_chooses_node(), chooses, "{arguments}");
    }
}

#[test]
fn every_built_in_description_is_sound() {
    for kind in TARGETS {
        let description = describe(kind.name).unwrap();
        assert_eq!(description.name, kind.name);
        assert!(!description.workloads.is_empty(), "{}", kind.name);
    }
}

#[test]
fn invalid_fields_are_reported() {
    assert!(problem("nodes = 3", "nodes = 3\nlists.all.each = '{all}'").contains("nested"));
    assert!(problem("nodes = 3", "nodes = 3\nlists.ip.each = '{n}'").contains("unused name"));
    assert!(problem("{port}", "{prot}").contains("no placeholder {prot}"));
    assert!(problem("[\"register\"]", "[\"regster\"]").contains("no workload \"regster\""));
    assert!(problem("nodes = 3", "nodes = 0").contains("needs `nodes`"));
    assert!(problem("nodes = 3", "nodes = 3\nname = \"../up\"").contains("../up"));
    assert!(problem("nodes = 3", "nodes = 3\nready = 1").contains("unknown field `ready`"));
    assert!(problem("[\"store\", \"--listen\", \"{ip}:{port}\"]", "[]").contains("[[process]]"));
    let option = "[options.mode]\ndefault = \"c\"\nchoices = [\"a\", \"b\"]\n[[process]]";
    assert!(problem("[[process]]", option).contains("\"c\" is not in `choices`"));
    let option = option.replace("\"c\"", "\"a\"\nmeans = { d = \"x\" }");
    assert!(problem("[[process]]", &option).contains("\"d\" is in `means` but not"));
    let late = "nodes = 3\nrecovery-deadline = \"soon\"";
    assert!(problem("nodes = 3", late).contains("recovery-deadline"));
    let beside = "{ mysql = \"mysql://me@{ip}/db\" }\nclients = \"beside\"";
    assert!(problem("\"resp\"", beside).contains("cannot run `beside`"));
    assert!(problem("\"resp\"", "{ mysql = { uri = \"x\" } }").contains("unknown field `uri`"));
}

#[test]
fn promises_must_name_a_workload_and_a_checkable_model() {
    let promising = |promises: &str| {
        let text = format!("promises = {promises}\n[[process]]");
        parse(&SMALLEST.replace("[[process]]", &text))
    };
    let some = promising("{ register = [\"causal\"] }").unwrap();
    assert_eq!(some.promised("register"), Some(&["causal".to_owned()][..]));
    assert_eq!(some.promised("set"), None);
    let problem = |promises| promising(promises).expect_err(promises);
    assert!(problem("{ set = [] }").contains("not in `workloads`"));
    assert!(problem("{ register = [\"casual\"] }").contains("\"casual\""));
    assert!(problem("{ register = [\"serializable\"] }").contains("cannot be checked"));
}

#[test]
fn every_kind_of_probe_and_client_is_read() {
    let probe = |text| {
        let mut target = parse(&format!("{SMALLEST}ready.{text}")).unwrap();
        target.process.remove(0).ready.unwrap()
    };
    let of = crate::targets::template::Template::of;
    assert!(matches!(probe("tcp = '{ip}:1'"), Probe::Tcp(it) if it == of("{ip}:1")));
    assert!(matches!(probe("http = 'http://{ip}/'"), Probe::Http(it) if it == of("http://{ip}/")));
    assert!(matches!(probe("command = ['check']"), Probe::Command(it) if it == [of("check")]));
    assert!(matches!(probe("log = 'ready'"), Probe::Log(it) if it == of("ready")));

    let client = |text| parse(&SMALLEST.replace("\"resp\"", text)).unwrap().client;
    assert_eq!(client("'resp'"), ClientKind::Resp);
    assert_eq!(
        client("{ command = ['client'] }"),
        ClientKind::Command(vec![of("client")])
    );
    assert!(matches!(
        client("{ http = 'http://{ip}/' }"),
        ClientKind::Http(_)
    ));
    assert!(matches!(
        client("{ postgres = 'postgresql://me@{ip}/db' }"),
        ClientKind::Postgres(_)
    ));
    let mysql = client("{ mysql = { url = 'mysql://me@{ip}/db', row-locks = 'share' } }");
    assert!(matches!(mysql, ClientKind::Mysql(_)));
    assert_ne!(mysql, client("{ mysql = 'mysql://me@{ip}/db' }"));
}
