//! Tests each link condition with real packets.

use std::collections::BTreeMap;
use std::io::{ErrorKind, Read, Write};
use std::net::{TcpStream, UdpSocket};
use std::ops::RangeInclusive;
use std::time::{Duration, Instant};

use faultbench::host::fabric::{Backend, Fabric, FabricChoice};
use faultbench::link::conditions::Conditions;
use faultbench::link::counters::LinkCounters;

use super::{
    DELIVERED_MAX, LOST, N1, N1_TO_N2, N2, N2_TO_N1, PORT, SEED, arrives, listen, udp, within,
};
use crate::harness::{self, As, Scenario};
use crate::leftovers::eventually;
use crate::trials::{Test, tests};

pub const TESTS: &[Test] = tests![
    keeps_conditions_over_tun => harness::succeeds("conditions-tun", As::Oneself),
    keeps_conditions_over_packet_sockets =>
        harness::succeeds("conditions-packet-socket", As::Oneself),
    keeps_conditions_in_the_kernel => harness::succeeds("conditions-kernel", As::Oneself),
];

pub const SCENARIOS: &[Scenario] = &[
    ("conditions-tun", || on(Backend::Tun)),
    ("conditions-packet-socket", || on(Backend::PacketSocket)),
    ("conditions-kernel", in_the_kernel),
];

/// This many datagrams fit in a receive buffer.
const BATCH: u8 = 100;

/// Marks the end of a batch.
const END: &[u8] = b"end";

fn on(backend: Backend) -> i32 {
    harness::enter();
    let host = FabricChoice::of_host();
    if backend == Backend::Tun && host.backend != Backend::Tun {
        eprint!("{}", host.why);
        return harness::EXIT_REFUSED;
    }
    let build = |seed| {
        Ends::of(harness::built(Fabric::build_on(
            2,
            seed,
            FabricChoice::wanted(backend),
        )))
    };
    let ends = build(SEED);
    loss_depends_on_the_seed([&ends, &build(SEED), &build(SEED + 1)]);
    ends.repeats_and_reorders();
    ends.drops_oversized_packets();
    ends.flips_bits();
    ends.delays();
    ends.limits_the_rate();
    ends.holds_and_lets_go_in_order();
    ends.changes_streams();
    ends.resets_both_ends();
    ends.captures_what_was_sent_and_received();
    0
}

fn in_the_kernel() -> i32 {
    harness::enter();
    let kernel = FabricChoice::wanted(Backend::Kernel);
    let ends = Ends::of(harness::built(Fabric::build_on(2, SEED, kernel)));
    ends.loses("loss=10%", 160..=240);
    ends.loses("loss=100%", 2_000..=2_000);
    ends.loses_in_a_row();
    ends.drops_oversized_packets();
    ends.limits_the_rate();
    ends.cut_drops_queued_packets();
    ends.cuts_streams_into_packets();
    for impossible in ["hold", "delay=1ms", "reset=1%,cut"] {
        let refused = ends.fabric.impose(&[N1_TO_N2], &conditions(impossible));
        assert!(refused.unwrap_err().contains("--network-mode user"));
        assert!(!ends.fabric.is_cut(N1_TO_N2));
    }
    0
}

fn loss_depends_on_the_seed(ends: [&Ends; 3]) {
    let [one, same, other] = ends.map(|ends| ends.loses("loss=10%", 160..=240));
    assert!(one == same, "the same seed lost different packets");
    assert!(one != other, "another seed lost the same packets");
}

/// Two nodes with a socket each.
struct Ends {
    fabric: Fabric,
    one: UdpSocket,
    two: UdpSocket,
}

impl Ends {
    fn of(fabric: Fabric) -> Ends {
        let (one, two) = (udp(&fabric, N1), udp(&fabric, N2));
        one.connect((fabric.address(N2), PORT)).unwrap();
        two.set_read_timeout(Some(DELIVERED_MAX)).unwrap();
        Ends { fabric, one, two }
    }

    fn receive(&self) -> Vec<u8> {
        let mut datagram = vec![0; 2048];
        let bytes = self.two.recv(&mut datagram).unwrap();
        datagram.truncate(bytes);
        datagram
    }

    /// Sends a batch of numbered datagrams under the conditions in `text`. Returns the received
    /// datagrams and the link's counters.
    fn under(&self, text: &str, bytes: usize) -> (Vec<Vec<u8>>, LinkCounters) {
        let before = self.fabric.counters(N1_TO_N2);
        let counted = || self.fabric.counters(N1_TO_N2).since(&before);
        let imposed = self.fabric.impose(&[N1_TO_N2], &conditions(text)).unwrap();
        for number in 0..BATCH {
            self.one.send(&vec![number; bytes]).unwrap();
        }
        eventually("all packets are counted", || {
            counted().packets == u64::from(BATCH)
        });
        self.fabric.lift(imposed);
        self.one.send(END).unwrap();
        let arrived = std::iter::from_fn(|| Some(self.receive()).filter(|got| got != END));
        (arrived.collect(), counted())
    }

    /// Sends 2000 datagrams, checks the number lost, and returns the received datagrams.
    fn loses(&self, text: &str, expected: RangeInclusive<u64>) -> Vec<Vec<u8>> {
        let batches = (0..20).map(|_| self.under(text, 1));
        let (arrived, counted): (Vec<_>, Vec<_>) = batches.unzip();
        let arrived: Vec<_> = arrived.into_iter().flatten().collect();
        let lost = counted.into_iter().sum::<LinkCounters>().lost_packets;
        assert_eq!(lost + arrived.len() as u64, 2_000);
        assert!(expected.contains(&lost), "{lost} of 2000 were lost");
        arrived
    }

    fn loses_in_a_row(&self) {
        // The kernel fabric imitates bursts by dropping whole groups of 4 packets.
        let arrived = self.loses("loss=30%x6", 400..=800);
        let follows = |two: &[Vec<u8>]| two[1][0] == (two[0][0] + 1) % BATCH;
        let rows = arrived.windows(2).filter(|two| !follows(two)).count();
        let lost = 2_000 - arrived.len();
        assert!(lost >= 4 * rows, "{lost} were lost in {rows} bursts");
    }

    fn repeats_and_reorders(&self) {
        let (arrived, counted) = self.under("duplicate=100%,reorder=100%", 1);
        // Packet 0 is held back until packet 1 has arrived twice. The pattern then repeats.
        let order: Vec<u8> = arrived.iter().map(|datagram| datagram[0]).collect();
        assert_eq!(order[..6], [1, 1, 0, 3, 3, 2]);
        assert_eq!(
            (counted.duplicated_packets, counted.reordered_packets),
            (50, 50)
        );
    }

    fn drops_oversized_packets(&self) {
        // The IP and UDP headers add 28 bytes.
        let (arrived, counted) = self.under("mtu=576", 549);
        assert_eq!((arrived.len(), counted.too_big_packets), (0, 100));
        let (arrived, _) = self.under("mtu=576", 548);
        assert_eq!(arrived.len(), 100);
    }

    fn flips_bits(&self) {
        let (arrived, counted) = self.under("corrupt=100%", 500);
        assert_eq!((arrived.len(), counted.corrupted_packets), (0, 100));
        let (arrived, counted) = self.under("tamper=100%", 500);
        assert_eq!((arrived.len(), counted.tampered_packets), (100, 100));
        for (number, datagram) in arrived.iter().enumerate() {
            let flipped = datagram
                .iter()
                .map(|byte| (byte ^ number as u8).count_ones());
            assert_eq!(flipped.sum::<u32>(), 1, "{datagram:?}");
        }
    }

    fn delays(&self) {
        let before = self.fabric.counters(N1_TO_N2);
        self.fabric.always(&conditions("delay=20ms")).unwrap();
        let start = Instant::now();
        for _ in 0..5 {
            self.one.send(b"?").unwrap();
            self.receive();
        }
        assert!(start.elapsed() >= Duration::from_millis(100));
        let counted = self.fabric.counters(N1_TO_N2).since(&before);
        assert_eq!(counted.delayed_packets, 5);
        assert!(counted.mean_delay_us() >= 20_000, "{counted:?}");
        self.fabric.heal_all().unwrap();
        assert_eq!(self.fabric.conditions(N1_TO_N2).to_string(), "delay=20ms");
        self.fabric.always(&Conditions::default()).unwrap();
    }

    fn limits_the_rate(&self) {
        let imposed = self
            .fabric
            .impose(&[N1_TO_N2], &conditions("rate=1mbit"))
            .unwrap();
        let before = self.fabric.counters(N1_TO_N2);
        let start = Instant::now();
        for _ in 0..11 {
            self.one.send(&[0; 1_222]).unwrap();
        }
        for _ in 0..11 {
            self.receive();
        }
        // At 1 Mbit/s, a 1250-byte packet delays the next by 10 ms, and 11 packets have 10 gaps.
        assert!(start.elapsed() >= Duration::from_millis(100));
        self.fabric.lift(imposed);
        let counted = self.fabric.counters(N1_TO_N2).since(&before);
        assert_eq!(
            counted.delayed_packets + counted.busy_packets,
            11,
            "{counted:?}"
        );
    }

    fn cut_drops_queued_packets(&self) {
        // At this rate, each 1250-byte packet takes 40 ms to send.
        let slow = self
            .fabric
            .impose(&[N1_TO_N2], &conditions("rate=250kbit"))
            .unwrap();
        for _ in 0..5 {
            self.one.send(&[0; 1_222]).unwrap();
        }
        self.receive();
        let cut = self.fabric.impose(&[N1_TO_N2], &Conditions::cut()).unwrap();
        // One packet may already have been transmitted.
        arrives(&self.two, LOST);
        assert!(!arrives(&self.two, 2 * LOST));
        self.two.set_read_timeout(Some(DELIVERED_MAX)).unwrap();
        self.fabric.lift(cut);
        self.fabric.lift(slow);
        self.one.send(END).unwrap();
        assert_eq!(self.receive(), END);
    }

    /// Conditions must apply to MTU-sized packets, not to large offloaded segments.
    fn cuts_streams_into_packets(&self) {
        let (mut client, mut server) = self.connection();
        let before = self.fabric.counters(N1_TO_N2);
        let imposed = self
            .fabric
            .impose(&[N1_TO_N2], &conditions("rate=1gbit"))
            .unwrap();
        let sent = vec![7; 1_000_000];
        std::thread::scope(|scope| {
            scope.spawn(|| client.write_all(&sent).unwrap());
            server.read_exact(&mut vec![0; sent.len()]).unwrap();
        });
        let counted = self.fabric.counters(N1_TO_N2).since(&before);
        assert!(counted.bytes / counted.packets <= 1_500, "{counted:?}");
        self.fabric.lift(imposed);
    }

    fn holds_and_lets_go_in_order(&self) {
        let imposed = self
            .fabric
            .impose(&[N1_TO_N2], &conditions("hold"))
            .unwrap();
        let before = self.fabric.counters(N1_TO_N2);
        for number in 0..BATCH {
            self.one.send(&[number]).unwrap();
        }
        assert!(!arrives(&self.two, LOST));
        self.two.set_read_timeout(Some(DELIVERED_MAX)).unwrap();
        self.fabric.lift(imposed);
        for number in 0..BATCH {
            assert_eq!(self.receive(), [number]);
        }
        let counted = self.fabric.counters(N1_TO_N2).since(&before);
        assert_eq!(counted.held_packets, u64::from(BATCH));
    }

    /// A connection from the first node to the second.
    fn connection(&self) -> (TcpStream, TcpStream) {
        let listener = listen(&self.fabric, N2);
        let address = listener.local_addr().unwrap();
        let connect = || TcpStream::connect(address).unwrap();
        let client = within(self.fabric.namespace(N1), connect);
        let (server, _) = listener.accept().unwrap();
        for stream in [&client, &server] {
            stream.set_read_timeout(Some(DELIVERED_MAX)).unwrap();
        }
        (client, server)
    }

    fn changes_streams(&self) {
        let (mut client, mut server) = self.connection();
        let imposed = self
            .fabric
            .impose(&[N1_TO_N2], &conditions("tamper=100%"))
            .unwrap();
        client.write_all(b"hello").unwrap();
        let mut received = [0; 5];
        server.read_exact(&mut received).unwrap();
        assert_ne!(&received, b"hello");
        self.fabric.lift(imposed);
    }

    fn resets_both_ends(&self) {
        let (mut client, mut server) = self.connection();
        let imposed = self
            .fabric
            .impose(&[N1_TO_N2], &conditions("reset=100%"))
            .unwrap();
        client.write_all(b"hello").unwrap();
        for end in [&mut server, &mut client] {
            let error = end.read(&mut [0; 5]).unwrap_err();
            assert_eq!(error.kind(), ErrorKind::ConnectionReset);
        }
        self.fabric.lift(imposed);
        assert_eq!(self.fabric.counters(N1_TO_N2).reset_packets, 1);
    }

    fn captures_what_was_sent_and_received(&self) {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("once.pcapng");
        let mode = |from_load, arrivals| faultbench::host::fabric::CaptureMode {
            from_load,
            arrivals,
        };
        self.fabric.capture_in(&path, mode(true, false)).unwrap();
        self.one.send(b"early").unwrap();
        self.receive();
        self.fabric.load_begins();
        self.captures_a_lost_and_a_passed_packet(&path, [(0, 1), (1, 1)]);
        let path = dir.path().join("twice.pcapng");
        self.fabric.capture_in(&path, mode(false, true)).unwrap();
        self.captures_a_lost_and_a_passed_packet(&path, [(0, 1), (1, 2)]);
    }

    /// `expected` has the number of records at n1 and at n2.
    fn captures_a_lost_and_a_passed_packet(
        &self,
        path: &std::path::Path,
        expected: [(u32, usize); 2],
    ) {
        let lost = self.fabric.counters(N2_TO_N1).cut_packets;
        let cut = self.fabric.impose(&[N2_TO_N1], &Conditions::cut()).unwrap();
        self.two
            .send_to(b"lost", (self.fabric.address(N1), PORT))
            .unwrap();
        eventually("the packet is dropped", || {
            self.fabric.counters(N2_TO_N1).cut_packets > lost
        });
        self.fabric.lift(cut);
        self.one.send(b"passed").unwrap();
        self.receive();
        let found = || packets_by_port(&std::fs::read(path).unwrap());
        eventually("the capture is written", || found() == expected.into());
    }
}

/// Counts the packets of each interface in a pcapng file.
fn packets_by_port(mut file: &[u8]) -> BTreeMap<u32, usize> {
    let word = |bytes: &[u8], at: usize| u32::from_ne_bytes(*bytes[at..].first_chunk().unwrap());
    let mut packets = BTreeMap::new();
    while !file.is_empty() {
        let bytes = word(file, 4) as usize;
        assert_eq!(word(file, bytes - 4) as usize, bytes, "a torn block");
        if word(file, 0) == 6 {
            *packets.entry(word(file, 8)).or_default() += 1;
        }
        file = &file[bytes..];
    }
    packets
}

fn conditions(text: &str) -> Conditions {
    text.parse().unwrap()
}
