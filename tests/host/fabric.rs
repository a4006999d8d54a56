//! The fabric, with real sockets in its namespaces.

pub mod conditions;

use std::fs;
use std::io::{ErrorKind, Read, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream, UdpSocket};
use std::os::fd::BorrowedFd;
use std::os::unix::fs::MetadataExt;
use std::time::Duration;

use faultbench::host::fabric::{Backend, FABRIC_NODES_MAX, Fabric, FabricChoice, Port};
use faultbench::host::process::Spawn;
use faultbench::link::Link;
use faultbench::link::conditions::Conditions;
use faultbench::link::counters::LinkCounters;
use faultbench::node::NodeId;
use nix::sched::{CloneFlags, setns};

use crate::harness::{self, As, Scenario};
use crate::trials::{Test, tests};

pub const TESTS: &[Test] = tests![
    carries_and_cuts_over_tun => harness::succeeds("tun", As::Oneself),
    carries_and_cuts_over_packet_sockets => harness::succeeds("packet-socket", As::Oneself),
    carries_and_cuts_in_the_kernel => harness::succeeds("kernel", As::Oneself),
    carries_and_cuts_for_plain_users => harness::succeeds("any", As::PlainUser),
    carries_and_cuts_in_the_kernel_for_plain_users => harness::succeeds("kernel", As::PlainUser),
    enforces_the_node_limit => harness::succeeds("sizes", As::Oneself),
    leaves_no_descriptor_or_thread => harness::succeeds("drop", As::Oneself),
    processes_are_in_their_nodes => harness::succeeds("process", As::Oneself),
];

pub const SCENARIOS: &[Scenario] = &[
    ("tun", || on(Some(Backend::Tun))),
    ("packet-socket", || on(Some(Backend::PacketSocket))),
    ("kernel", || on(Some(Backend::Kernel))),
    ("any", || on(None)),
    ("sizes", sizes),
    ("drop", dropped),
    ("process", process),
];

const N1: NodeId = NodeId(0);
const N2: NodeId = NodeId(1);
const N1_TO_N2: Link = Link { from: N1, to: N2 };
const N2_TO_N1: Link = Link { from: N2, to: N1 };
const PORT: u16 = 7000;
const SEED: u64 = 7;

/// How long to wait for a packet that should be lost, and for a packet that should arrive.
const LOST: Duration = Duration::from_millis(100);
const DELIVERED_MAX: Duration = Duration::from_secs(20);

fn on(backend: Option<Backend>) -> i32 {
    harness::enter();
    let host = FabricChoice::of_host();
    if backend == Some(Backend::Tun) && host.backend != Backend::Tun {
        eprint!("{}", host.why);
        return harness::EXIT_REFUSED;
    }
    let choice = backend.map_or(host, FabricChoice::wanted);
    let fabric = harness::built(Fabric::build_on(3, SEED, choice));
    datagrams_are_cut_one_way(&fabric);
    streams_survive_a_cut(&fabric);
    clients_reach_nodes_from_the_hub(&fabric);
    if !counts_bad_links_only(&fabric) {
        strays_are_counted(&fabric);
    }
    0
}

/// The kernel fabric counts packets only on links with conditions.
fn counts_bad_links_only(fabric: &Fabric) -> bool {
    fabric.backend().backend == Backend::Kernel
}

/// Runs `job` on a new thread in the namespace. Sockets that it creates stay in that namespace.
fn within<T: Send>(namespace: Option<BorrowedFd<'_>>, job: impl FnOnce() -> T + Send) -> T {
    std::thread::scope(|scope| {
        let thread = scope.spawn(|| {
            setns(namespace.unwrap(), CloneFlags::CLONE_NEWNET).unwrap();
            job()
        });
        thread.join().unwrap()
    })
}

fn udp(fabric: &Fabric, node: NodeId) -> UdpSocket {
    within(fabric.namespace(node), || {
        UdpSocket::bind((Ipv4Addr::UNSPECIFIED, PORT)).unwrap()
    })
}

fn arrives(socket: &UdpSocket, wait: Duration) -> bool {
    socket.set_read_timeout(Some(wait)).unwrap();
    match socket.recv(&mut [0; 2048]) {
        Ok(_) => true,
        Err(error) if error.kind() == ErrorKind::WouldBlock => false,
        Err(error) => panic!("{error}"),
    }
}

fn datagrams_are_cut_one_way(fabric: &Fabric) {
    let (one, two) = (udp(fabric, N1), udp(fabric, N2));
    let to_one = (fabric.address(N1), PORT);
    let to_two = (fabric.address(N2), PORT);
    // The largest payload that fits the MTU: 1500 bytes minus the IP and UDP headers.
    let datagram = [7; 1472];
    one.send_to(&datagram, to_two).unwrap();
    assert!(arrives(&two, DELIVERED_MAX));
    let packets = u64::from(!counts_bad_links_only(fabric));
    let counted = LinkCounters {
        packets,
        bytes: 1500 * packets,
        ..LinkCounters::default()
    };
    assert_eq!(fabric.counters(N1_TO_N2), counted);

    let cut = fabric.impose(&[N1_TO_N2], &Conditions::cut()).unwrap();
    assert!(fabric.is_cut(N1_TO_N2) && !fabric.is_cut(N2_TO_N1));
    for _ in 0..10 {
        one.send_to(&datagram, to_two).unwrap();
    }
    assert!(!arrives(&two, LOST));
    two.send_to(&datagram, to_one).unwrap();
    assert!(arrives(&one, DELIVERED_MAX));
    assert_eq!(fabric.counters(N1_TO_N2).cut_packets, 10);
    assert_eq!(fabric.counters(N2_TO_N1).cut_packets, 0);

    fabric.lift(cut);
    one.send_to(&datagram, to_two).unwrap();
    assert!(arrives(&two, DELIVERED_MAX));
    assert_eq!(fabric.counters(N1_TO_N2).cut_packets, 10);
}

fn listen(fabric: &Fabric, node: NodeId) -> TcpListener {
    within(fabric.namespace(node), || {
        TcpListener::bind((fabric.address(node), PORT)).unwrap()
    })
}

fn streams_survive_a_cut(fabric: &Fabric) {
    let listener = listen(fabric, N2);
    let address = listener.local_addr().unwrap();
    let mut client = within(fabric.namespace(N1), || {
        TcpStream::connect(address).unwrap()
    });
    let (mut server, peer) = listener.accept().unwrap();
    assert_eq!(peer.ip(), fabric.address(N1));
    for stream in [&client, &server] {
        stream.set_read_timeout(Some(DELIVERED_MAX)).unwrap();
    }
    let mut echoed = [0; 5];
    client.write_all(b"hello").unwrap();
    server.read_exact(&mut echoed).unwrap();
    // More than the socket and fabric buffers can hold.
    let sent: Vec<u8> = (0..8_000_000_u32).map(|i| (i % 251) as u8).collect();
    let received = std::thread::scope(|scope| {
        let reader = scope.spawn(|| {
            let mut received = vec![0; sent.len()];
            server.read_exact(&mut received).map(|()| received)
        });
        let (first, rest) = sent.split_at(4_000_000);
        client.write_all(first).unwrap();
        fabric.impose(&[N2_TO_N1], &Conditions::cut()).unwrap();
        std::thread::sleep(LOST);
        fabric.heal_all().unwrap();
        client.write_all(rest).unwrap();
        reader.join().unwrap().unwrap()
    });
    assert!(received == sent, "the stream was modified in transit");
    assert!(!fabric.is_cut(N2_TO_N1));
}

fn clients_reach_nodes_from_the_hub(fabric: &Fabric) {
    let listener = listen(fabric, NodeId(2));
    let address = listener.local_addr().unwrap();
    std::thread::scope(|scope| {
        scope.spawn(|| {
            fabric.enter_hub().unwrap();
            let stream = TcpStream::connect(address).unwrap();
            assert_eq!(stream.local_addr().unwrap().ip(), fabric.hub_address());
        });
    });
    let (_, peer) = listener.accept().unwrap();
    assert_eq!(peer.ip(), fabric.hub_address());
    let counters = fabric.counters_between(Port::Hub, Port::Node(NodeId(2)));
    assert!(
        counters.packets >= 2 || counts_bad_links_only(fabric),
        "{counters:?}"
    );
}

fn strays_are_counted(fabric: &Fabric) {
    let before = fabric.strays();
    let lost = within(fabric.namespace(N1), || {
        UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).unwrap()
    });
    lost.set_broadcast(true).unwrap();
    for address in [[10, 77, 0, 99], [10, 77, 0, 255]] {
        lost.send_to(b"?", (Ipv4Addr::from(address), PORT)).unwrap();
    }
    // A node's packets stay in order, so once this last packet arrives, all strays are counted.
    let two = udp(fabric, N2);
    lost.send_to(b"!", (fabric.address(N2), PORT)).unwrap();
    assert!(arrives(&two, DELIVERED_MAX));
    let strays = fabric.strays();
    assert_eq!(
        strays.no_destination,
        before.no_destination + 2,
        "{strays:?}"
    );
    assert_eq!(
        (strays.short, strays.not_ipv4, strays.foreign_source),
        (0, 0, 0)
    );
}

/// The namespace-based backends that this host supports.
fn backends() -> [Backend; 3] {
    let host = FabricChoice::of_host().backend;
    [host, Backend::PacketSocket, Backend::Kernel]
}

fn sizes() -> i32 {
    harness::enter();
    for nodes in [0, FABRIC_NODES_MAX + 1] {
        let error = Fabric::build(nodes, SEED).err().unwrap();
        assert_eq!(
            error.to_string(),
            format!("the network supports 1 to 64 nodes, not {nodes}")
        );
    }
    for backend in backends() {
        let fabric = harness::built(Fabric::build_on(
            FABRIC_NODES_MAX,
            SEED,
            FabricChoice::wanted(backend),
        ));
        let (first, last) = (N1, NodeId(FABRIC_NODES_MAX - 1));
        let (one, two) = (udp(&fabric, first), udp(&fabric, last));
        // This applies to all 4032 links.
        fabric.always(&"mtu=1000".parse().unwrap()).unwrap();
        for datagram in [&[0; 1_000][..], b"!"] {
            one.send_to(datagram, (fabric.address(last), PORT)).unwrap();
        }
        assert!(arrives(&two, DELIVERED_MAX));
        let link = Link {
            from: first,
            to: last,
        };
        assert_eq!(fabric.counters(link).too_big_packets, 1);
    }
    0
}

fn dropped() -> i32 {
    harness::enter();
    let count = |what| fs::read_dir(format!("/proc/self/{what}")).unwrap().count();
    let before = (count("fd"), count("task"));
    for backend in backends() {
        drop(harness::built(Fabric::build_on(
            5,
            SEED,
            FabricChoice::wanted(backend),
        )));
        // A joined thread stays in /proc until the kernel has cleaned it up.
        crate::leftovers::eventually("all descriptors and threads are gone", || {
            (count("fd"), count("task")) == before
        });
    }
    0
}

fn process() -> i32 {
    harness::enter();
    let fabric = harness::built(Fabric::build(2, SEED));
    let mut spawn = Spawn::new("/bin/sleep");
    spawn.args = vec!["1000".into()];
    spawn.namespace = fabric.namespace(N2);
    let mut process = spawn.start().unwrap();
    let inode = |path: &str| fs::metadata(path).unwrap().ino();
    let of_process = inode(&format!("/proc/{}/ns/net", process.pid()));
    let of_node = fabric.namespace(N2).unwrap().try_clone_to_owned();
    let of_node = fs::File::from(of_node.unwrap());
    assert_eq!(of_process, of_node.metadata().unwrap().ino());
    assert_ne!(of_process, inode("/proc/self/ns/net"));
    process.pause().unwrap();
    process.resume().unwrap();
    process.kill().unwrap();
    0
}
