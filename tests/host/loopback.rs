//! Tests that the loopback fabric redirects the connections of real programs.

use std::io::{ErrorKind, Read, Write};
use std::net::{IpAddr, SocketAddr, TcpListener, TcpStream};
use std::time::Duration;

use faultbench::host::fabric::{Backend, Fabric, FabricChoice};
use faultbench::host::process::{Process, Spawn};
use faultbench::host::sandbox::{Options, ProcessTracking};
use faultbench::link::Link;
use faultbench::link::conditions::Conditions;
use faultbench::node::NodeId;

use crate::harness::{self, As, Scenario};
use crate::leftovers::eventually;
use crate::trials::{Test, tests};

pub const TESTS: &[Test] = tests![
    redirects_connections => harness::succeeds("redirected", As::Oneself),
    redirects_connections_without_root => harness::succeeds("redirected", As::PlainUser),
];

pub const SCENARIOS: &[Scenario] = &[("redirected", redirected), ("dial", dial)];

const N1: NodeId = NodeId(0);
const N2: NodeId = NodeId(1);
const LINK: Link = Link { from: N1, to: N2 };
const BACK: Link = Link { from: N2, to: N1 };

/// `dial` reads its address from the variable `TO`, and exits with the code below on ECONNREFUSED.
const TO: &str = "FAULTBENCH_TEST_TO";
const EXIT_CONNECTION_REFUSED: i32 = 3;

/// How long to wait for a connection that should not arrive.
const LOST: Duration = Duration::from_millis(100);

/// A node program that sends a word and expects it to be echoed.
fn dial() -> i32 {
    let to: SocketAddr = std::env::var(TO).unwrap().parse().unwrap();
    let mut stream = match TcpStream::connect(to) {
        Err(error) if error.kind() == ErrorKind::ConnectionRefused => {
            return EXIT_CONNECTION_REFUSED;
        }
        stream => stream.unwrap(),
    };
    stream.write_all(b"word").unwrap();
    let mut heard = [0; 4];
    stream.read_exact(&mut heard).unwrap();
    i32::from(heard != *b"word")
}

fn dialler(fabric: &Fabric, to: SocketAddr) -> Process {
    let program = Spawn {
        args: vec!["--scenario".into(), "dial".into()],
        env: vec![(TO.into(), to.to_string().into())],
        diversion: fabric.diversion(N1),
        ..Spawn::new(std::env::current_exe().unwrap())
    };
    program.start().unwrap()
}

fn ends(mut process: Process) -> Option<i32> {
    let mut status = None;
    eventually("the program ends", || {
        status = process.try_exit_status().unwrap();
        status.is_some()
    });
    status.unwrap().code()
}

fn echo(fabric: &Fabric, server: &TcpListener) {
    let mut accepted = None;
    eventually("a connection arrives", || {
        accepted = server.accept().ok();
        accepted.is_some()
    });
    let (mut stream, peer) = accepted.unwrap();
    assert_eq!(peer.ip(), IpAddr::V4(fabric.address(N1)));
    stream.set_nonblocking(false).unwrap();
    let mut word = [0; 4];
    stream.read_exact(&mut word).unwrap();
    stream.write_all(&word).unwrap();
}

fn redirected() -> i32 {
    harness::enter_with(Options {
        kept_by: ProcessTracking::Mark,
        ..Options::default()
    });
    let loopback = FabricChoice::wanted(Backend::Loopback);
    let fabric = harness::built(Fabric::build_on(2, 7, loopback));
    let server = TcpListener::bind((fabric.address(N2), 0)).unwrap();
    server.set_nonblocking(true).unwrap();
    let to = server.local_addr().unwrap();
    // Runtimes that prefer IPv6 use IPv4-mapped addresses.
    let mapped = SocketAddr::from((fabric.address(N2).to_ipv6_mapped(), to.port()));
    for to in [to, mapped] {
        let client = dialler(&fabric, to);
        echo(&fabric, &server);
        assert_eq!(ends(client), Some(0));
    }
    let [there, back] = [LINK, BACK].map(|link| fabric.counters(link));
    assert_eq!((there.bytes, back.bytes), (8, 8), "{there:?} {back:?}");

    // The handshake needs both directions, so cutting either blocks the connection.
    for link in [LINK, BACK] {
        let cut = fabric.impose(&[link], &Conditions::cut()).unwrap();
        let client = dialler(&fabric, to);
        eventually("the link holds the attempt", || {
            fabric.counters(link).cut_packets > 0
        });
        std::thread::sleep(LOST);
        let arrived = server.accept().map_err(|error| error.kind());
        assert_eq!(arrived.err(), Some(ErrorKind::WouldBlock));
        fabric.lift(cut);
        echo(&fabric, &server);
        assert_eq!(ends(client), Some(0));
    }

    drop(server);
    let refused = ends(dialler(&fabric, to));
    assert_eq!(refused, Some(EXIT_CONNECTION_REFUSED));
    for impossible in [
        "loss=1%",
        "duplicate=1%",
        "reorder=1%",
        "corrupt=1%",
        "mtu=500",
    ] {
        let refused = fabric.impose(&[LINK], &impossible.parse().unwrap());
        assert!(refused.is_err(), "{impossible}");
    }
    0
}
