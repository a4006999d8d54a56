//! The laws of routing, on a model of a cluster whose nodes change their behavior.

use faultbench_checkers::Value;
use faultbench_workloads::grammar::{Dump, GrammarCall, Group};
use proptest::prelude::*;

use super::*;

const NODES: usize = 4;
const READ: Call = Call::Read { key: 0 };

#[derive(Debug, Clone, Copy, PartialEq)]
enum Role {
    Leads,
    /// It answers reads itself.
    Replica,
    Refuses(Option<usize>),
    Down,
}

#[derive(Default)]
struct Model {
    roles: Vec<Role>,
    received: Vec<(usize, Call)>,
}

struct Node(usize, Arc<Mutex<Model>>);

impl Client for Node {
    fn call<'a>(&'a mut self, call: &'a Call) -> BoxFuture<'a, Outcome> {
        let model = &mut *self.1.lock();
        model.received.push((self.0, call.clone()));
        let outcome = match model.roles[self.0] {
            Role::Leads | Role::Replica if call.is_read() => Outcome::Ok(Some(Value::Nil)),
            Role::Leads => Outcome::Ok(None),
            Role::Replica | Role::Refuses(None) => Outcome::Info("follower".to_owned()),
            Role::Refuses(Some(hint)) => Outcome::Info(format!("follower of {}", NodeId(hint))),
            Role::Down => unavailable("connection refused"),
        };
        Box::pin(async { outcome })
    }
}

impl NodeClient for Node {}

struct Cluster {
    model: Arc<Mutex<Model>>,
    routes: Arc<Routes>,
}

impl Cluster {
    fn new() -> Cluster {
        let names = NodeId::all(NODES).map(|node| vec![node.to_string()]);
        Cluster {
            model: Arc::default(),
            routes: Arc::new(Routes::new(names.collect())),
        }
    }

    /// Makes a call with a new client. Also returns the nodes that have received it.
    async fn call(&self, own: usize, call: &Call) -> (Outcome, Vec<usize>) {
        let node = |node| Box::new(Node(node, Arc::clone(&self.model))) as Box<dyn NodeClient>;
        let mut rules = Rules::default();
        rules.given = toml::from_str("not-leader.text = 'follower'").unwrap();
        let clients = (0..NODES).map(node).collect();
        let mut client = Routed::new(NodeId(own), clients, Arc::clone(&self.routes), rules.into());
        let outcome = client.call(call).await;
        let received = std::mem::take(&mut self.model.lock().received);
        let nodes = Vec::from_iter(received.into_iter().map(|(node, _)| node));
        assert_eq!(
            client.contacted().map_or(own, |node| node.0),
            nodes[nodes.len() - 1]
        );
        (outcome, nodes)
    }
}

fn write(value: usize) -> Call {
    let value = value as i64;
    Call::Write { key: 0, value }
}

fn roles() -> impl Strategy<Value = Vec<Role>> {
    let refuses = prop::option::of(0..NODES).prop_map(Role::Refuses);
    let role = prop_oneof![
        Just(Role::Leads),
        Just(Role::Replica),
        Just(Role::Down),
        refuses
    ];
    prop::collection::vec(role, NODES)
}

fn run(future: impl Future<Output = ()>) {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime
        .enable_time()
        .start_paused(true)
        .build()
        .unwrap()
        .block_on(future);
}

proptest! {
    #[test]
    fn no_write_is_sent_twice_and_every_read_asks_its_own_node(
        phases in prop::collection::vec(roles(), 1..5),
        own in 0..NODES,
    ) {
        run(async {
            let cluster = Cluster::new();
            for roles in phases {
                cluster.model.lock().roles.clone_from(&roles);
                for value in 0..6 {
                    let (outcome, nodes) = cluster.call(own, &write(value)).await;
                    assert_eq!(nodes.len(), 1);
                    let is_refused = matches!(roles[nodes[0]], Role::Replica | Role::Refuses(_));
                    assert_eq!(matches!(outcome, Outcome::Info(_)), is_refused);
                    let (outcome, nodes) = cluster.call(own, &READ).await;
                    assert_eq!(nodes[0], own);
                    if !matches!(roles[own], Role::Refuses(_)) {
                        assert_eq!(nodes, [own]);
                        assert_eq!(matches!(outcome, Outcome::Ok(_)), roles[own] != Role::Down);
                    }
                }
            }
        });
    }

    #[test]
    fn refusals_become_rare_and_a_second_leader_is_still_found(
        past in roles(),
        hint in prop::option::of(0..NODES),
        own in 1..NODES,
    ) {
        run(async {
            let cluster = Cluster::new();
            cluster.model.lock().roles = past;
            cluster.call(own, &write(0)).await;
            let mut roles = vec![Role::Refuses(hint); NODES];
            roles[0] = Role::Leads;
            cluster.model.lock().roles = roles;
            let mut refused = 0;
            for value in 0..200 {
                tokio::time::advance(Duration::from_millis(50)).await;
                refused += usize::from(cluster.call(own, &write(value)).await.0 != Outcome::Ok(None));
            }
            assert!(refused <= 2 * NODES + 200 / UPDATES_AWAY_MIN as usize, "{refused}");
            assert_eq!(cluster.call(own, &READ).await.0, Outcome::Ok(Some(Value::Nil)));
            cluster.model.lock().roles[own] = Role::Leads;
            let mut last = Vec::new();
            for value in 0..=UPDATES_AWAY_MIN as usize {
                tokio::time::advance(Duration::from_millis(50)).await;
                last = cluster.call(own, &write(value)).await.1;
            }
            assert_eq!(last, [own]);
        });
    }

    #[test]
    fn a_node_that_refused_only_during_an_election_gets_its_updates_again(
        elections in prop::collection::vec((1..NODES, 1..8_usize), 1..4),
    ) {
        run(async {
            let cluster = Cluster::new();
            for (leader, refusals) in elections {
                cluster.model.lock().roles = vec![Role::Refuses(None); NODES];
                for value in 0..refusals {
                    cluster.call(0, &write(value)).await;
                }
                // Node 0 is now a follower that forwards writes, or drops them.
                for node in [0, leader] {
                    cluster.model.lock().roles[node] = Role::Leads;
                }
                let mut served = Vec::new();
                while served.len() < 3 {
                    if let (Outcome::Ok(_), nodes) = cluster.call(0, &write(0)).await {
                        served.extend(nodes);
                    }
                }
                assert_eq!(served[1..], [0, 0]);
            }
        });
    }
}

#[test]
fn a_lock_is_released_where_it_was_acquired() {
    let cluster = Cluster::new();
    cluster.model.lock().roles = vec![Role::Refuses(Some(1)), Role::Leads];
    let (acquire, release) = (Call::Acquire { lock: 0 }, Call::Release { lock: 0 });
    run(async {
        for (call, node) in [(&acquire, 0), (&acquire, 1), (&release, 1), (&acquire, 0)] {
            assert_eq!(cluster.call(0, call).await.1, [node]);
        }
    });
}

#[test]
fn the_leader_changes_only_once_it_has_refused_or_failed() {
    let routes = Cluster::new().routes;
    for (node, reply, expected) in [
        (1, Reply::Served, Some(1)),
        (2, Reply::Served, Some(1)),
        (1, Reply::Failed, Some(1)),
        (2, Reply::Served, Some(2)),
        (1, Reply::Refused(None), Some(2)),
        (2, Reply::Refused(None), None),
    ] {
        routes.note_update(NodeId(node), reply);
        assert_eq!(routes.leader(), expected.map(NodeId));
    }
}

#[test]
fn a_follower_that_refuses_reads_has_no_copy_to_show() {
    let cluster = Cluster::new();
    cluster.model.lock().roles = vec![Role::Leads, Role::Refuses(Some(0)), Role::Down];
    let dump = Call::from(GrammarCall::Dump(Dump {
        group: Group(1),
        reads: Vec::new(),
        is_local: true,
        is_retry: false,
    }));
    run(async {
        for own in 0..3 {
            let (outcome, nodes) = cluster.call(own, &dump).await;
            let is_declined = matches!(outcome, Outcome::Fail(Failure::Declined(_)));
            assert_eq!((is_declined, nodes), (own == 1, vec![own]));
        }
    });
}
