//! Tests the relay between real sockets on loopback.

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::*;
use crate::faults::evidence::{Evidence, Injected};
use crate::faults::request_fault::RequestFault;
use crate::faults::trigger::{Event, Protocol, Side};

const LINK: Link = Link {
    from: NodeId(0),
    to: NodeId(1),
};
const PUT: &str = "PUT /b/7 HTTP/1.1\r\nContent-Length: 2\r\n\r\nhi";
const GET: &str = "GET /b/7 HTTP/1.1\r\n\r\n";
const OK: &str = "HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\ndone";

struct Bench {
    caller: TcpStream,
    callee: TcpStream,
    wires: Arc<Tripwires>,
    fault: tokio::task::JoinHandle<Box<dyn Injected>>,
}

async fn pair() -> [TcpStream; 2] {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let near = TcpStream::connect(listener.local_addr().unwrap())
        .await
        .unwrap();
    near.set_nodelay(true).unwrap();
    [near, listener.accept().await.unwrap().0]
}

pub fn tap() -> Tap {
    Tap {
        wires: Arc::default(),
        link: LINK,
        port: 80,
    }
}

/// The caller's and the callee's end of a connection through the relay.
pub async fn relayed() -> ([TcpStream; 2], Arc<Tripwires>) {
    let [caller, front] = pair().await;
    let [callee, back] = pair().await;
    let tap = tap();
    tokio::spawn(carry(Sockets { front, back }, tap.clone()));
    ([caller, callee], tap.wires)
}

pub fn arm(
    wires: &Tripwires,
    fault: RequestFault,
    event: &str,
    nth: u32,
) -> tokio::task::JoinHandle<Box<dyn Injected>> {
    let event = event.parse::<Event>().unwrap().request().unwrap().clone();
    let held = wires.arm(vec![LINK], event, nth);
    tokio::spawn(async move { fault.strike(held.await).unwrap() })
}

async fn armed(fault: RequestFault, event: &str, nth: u32) -> Bench {
    let ([caller, callee], wires) = relayed().await;
    let fault = arm(&wires, fault, event, nth);
    Bench {
        caller,
        callee,
        wires,
        fault,
    }
}

async fn expect(from: &mut TcpStream, bytes: &[u8]) {
    let mut read = vec![0; bytes.len()];
    timeout(Duration::from_secs(60), from.read_exact(&mut read))
        .await
        .unwrap()
        .unwrap();
    assert!(read == bytes, "{}", read.escape_ascii());
}

async fn passes(from: &mut TcpStream, to: &mut TcpStream, mut bytes: &[u8], sizes: &[usize]) {
    let read = expect(to, bytes);
    let written = async {
        for size in sizes.iter().chain([&usize::MAX]) {
            let piece = bytes.split_off(..bytes.len().min(*size)).unwrap();
            from.write_all(piece).await.unwrap();
            tokio::task::yield_now().await;
        }
    };
    tokio::join!(read, written);
}

/// All that is left to read, with a `!` if it ends in a reset.
async fn rest(from: &mut TcpStream) -> String {
    let mut bytes = Vec::new();
    let end = if from.read_to_end(&mut bytes).await.is_ok() { "" } else { "!" };
    String::from_utf8(bytes).unwrap() + end
}

pub async fn observed(fault: Box<dyn Injected>) -> String {
    match fault.heal().await {
        Evidence::Installed { observed } => observed,
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn the_nth_applied_request_loses_its_answer() {
    let error =
        "HTTP/1.1 503 Service Unavailable\r\nContent-Length: 0\r\nConnection: close\r\n\r\n";
    let refusal = "HTTP/1.1 412 No\r\nContent-Length: 0\r\n\r\n";
    for (fault, event, nth, expected) in [
        (RequestFault::UNAVAILABLE, "after PUT:*", 2, error),
        (RequestFault::Cut, "after PUT:*", 2, &OK[..OK.len() - 2]),
        (RequestFault::Drop, "after PUT:*", 2, "!"),
        (RequestFault::Late, "after PUT:*", 2, OK),
        (RequestFault::Reset, "after message:80", 4, "!"),
    ] {
        let mut it = armed(fault, event, nth).await;
        for (request, answer) in [(PUT, OK), (GET, OK), (PUT, refusal), (PUT, "")] {
            passes(&mut it.caller, &mut it.callee, request.as_bytes(), &[9]).await;
            passes(&mut it.callee, &mut it.caller, answer.as_bytes(), &[9]).await;
        }
        it.callee.write_all(OK.as_bytes()).await.unwrap();
        drop(it.callee);
        observed(it.fault.await.unwrap()).await;
        assert_eq!(rest(&mut it.caller).await, expected, "{fault}");
    }
}

#[tokio::test]
async fn the_callee_learns_during_a_fault_that_its_caller_has_given_up() {
    for (fault, event) in [
        (RequestFault::Drop, "before PUT:*"),
        (RequestFault::Drop, "after PUT:*"),
        (RequestFault::Late, "after PUT:*"),
    ] {
        for resets in [false, true] {
            let mut bench = armed(fault, event, 1).await;
            bench.caller.write_all(PUT.as_bytes()).await.unwrap();
            if event.starts_with("after") {
                expect(&mut bench.callee, PUT.as_bytes()).await;
                bench.callee.write_all(OK.as_bytes()).await.unwrap();
            }
            let injected = bench.fault.await.unwrap();
            if resets {
                flow::reset(bench.caller)
            } else {
                drop(bench.caller)
            }
            let closed = timeout(Duration::from_secs(60), rest(&mut bench.callee));
            assert_eq!(closed.await.unwrap(), "", "{fault} {event}");
            observed(injected).await;
        }
    }
}

#[tokio::test]
async fn an_error_before_a_request_follows_the_earlier_answers() {
    let mut it = armed(RequestFault::Error { status: 429 }, "PUT:*", 1).await;
    it.caller
        .write_all([GET, PUT].concat().as_bytes())
        .await
        .unwrap();
    expect(&mut it.callee, GET.as_bytes()).await;
    passes(&mut it.callee, &mut it.caller, OK.as_bytes(), &[20]).await;
    assert!(rest(&mut it.caller).await.starts_with("HTTP/1.1 429 "));
    assert_eq!(rest(&mut it.callee).await, "!");
}

#[tokio::test]
async fn a_request_outlives_its_sender() {
    for fault in [RequestFault::Late, RequestFault::Orphan] {
        let mut it = armed(fault, "PUT:*", 1).await;
        it.caller.write_all(PUT.as_bytes()).await.unwrap();
        it.caller.shutdown().await.unwrap();
        let active = it.fault.await.unwrap();
        assert!(
            timeout(Duration::from_millis(20), it.callee.peek(&mut [0]))
                .await
                .is_err()
        );
        let evidence = tokio::spawn(observed(active));
        expect(&mut it.callee, PUT.as_bytes()).await;
        it.callee.write_all(OK.as_bytes()).await.unwrap();
        assert!(
            evidence
                .await
                .unwrap()
                .ends_with("had given up, and got 200")
        );
        drop(it.callee);
        assert_eq!(
            rest(&mut it.caller).await,
            if fault == RequestFault::Late { OK } else { "!" }
        );
    }
}

#[tokio::test]
async fn an_orphan_is_asked_for_its_body() {
    const HEAD: &str = "PUT /a HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n";
    let mut it = armed(RequestFault::Orphan, "PUT:*", 1).await;
    it.caller.write_all(HEAD.as_bytes()).await.unwrap();
    let active = it.fault.await.unwrap();
    expect(&mut it.caller, b"HTTP/1.1 100 Continue\r\n\r\n").await;
    it.caller.write_all(b"ab").await.unwrap();
    assert_eq!(rest(&mut it.caller).await, "!");
    let evidence = tokio::spawn(observed(active));
    expect(&mut it.callee, format!("{HEAD}ab").as_bytes()).await;
    let answers = format!("HTTP/1.1 100 Continue\r\n\r\n{OK}");
    it.callee.write_all(answers.as_bytes()).await.unwrap();
    assert!(evidence.await.unwrap().ends_with("and got 200"));
}

#[tokio::test]
async fn other_protocols_are_named_and_a_reset_stays_one() {
    for (first, protocol) in [
        ("\x16\x03\x01", Protocol::Tls),
        ("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", Protocol::Http2),
        ("ruok", Protocol::Other),
    ] {
        let mut it = armed(RequestFault::Reset, "request:*", 1).await;
        passes(&mut it.caller, &mut it.callee, first.as_bytes(), &[]).await;
        let settings = b"\0\0\0\x04\0\0\0\0\0";
        let answer: &[u8] = if protocol == Protocol::Http2 { settings } else { b"H" };
        passes(&mut it.callee, &mut it.caller, answer, &[]).await;
        assert_eq!(it.wires.counts()[0].protocol, protocol);
        flow::reset(it.callee);
        assert_eq!(rest(&mut it.caller).await, "!");
    }
}

#[tokio::test]
async fn a_receiver_that_does_not_read_stops_the_sender() {
    let mut it = armed(RequestFault::Reset, "GET:*", 1).await;
    it.caller
        .write_all(b"PUT / HTTP/1.1\r\nEndless: ")
        .await
        .unwrap();
    let mebibyte = vec![b'a'; 1 << 20];
    let mut sent = 0;
    while timeout(Duration::from_millis(200), it.caller.write_all(&mebibyte))
        .await
        .is_ok()
    {
        sent += 1;
        assert!(sent < 256);
    }
}

#[tokio::test]
async fn a_reset_reaches_a_callee_that_does_not_read() {
    for has_closed in [false, true] {
        let ([mut caller, mut callee], _wires) = relayed().await;
        if has_closed {
            caller.shutdown().await.unwrap();
            assert_eq!(rest(&mut callee).await, "");
        } else {
            let mebibyte = vec![0; 1 << 20];
            let patience = Duration::from_millis(200);
            while timeout(patience, caller.write_all(&mebibyte)).await.is_ok() {}
        }
        flow::reset(caller);
        let failed = callee.ready(tokio::io::Interest::ERROR);
        let failed = timeout(Duration::from_secs(60), failed).await;
        assert!(failed.unwrap().unwrap().is_error());
    }
}

#[derive(Debug, Clone)]
struct Body {
    header: String,
    bytes: Vec<u8>,
}

fn bodies() -> impl Strategy<Value = Body> {
    let part = prop_oneof![
        8 => vec(any::<u8>(), 1..40),
        4 => Just([GET, OK, "0\r\n\r\n"].concat().into_bytes()),
        1 => Just(vec![b'x'; 200_000]),
    ];
    (
        vec(part, 0..4),
        any::<bool>(),
        "(;sig=1f)?",
        "(Sum: 1\r\n)?",
    )
        .prop_map(|(parts, is_chunked, extension, trailer)| {
            if !is_chunked {
                let bytes = parts.concat();
                return Body {
                    header: format!("content-LENGTH:  {}", bytes.len()),
                    bytes,
                };
            }
            let chunk = |it: &Vec<u8>| {
                [
                    format!("{:X}{extension}\r\n", it.len()).as_bytes(),
                    it,
                    b"\r\n",
                ]
                .concat()
            };
            let last = format!("0\r\n{trailer}\r\n").into_bytes();
            Body {
                header: "Transfer-Encoding: gzip, Chunked".to_owned(),
                bytes: parts.iter().flat_map(chunk).chain(last).collect(),
            }
        })
}

/// What the caller and the callee send in turns for one request.
fn exchanges() -> impl Strategy<Value = Vec<Vec<u8>>> {
    (
        "PUT|POST|HEAD",
        "200|304",
        bodies(),
        bodies(),
        any::<bool>(),
    )
        .prop_map(|(method, status, up, down, waits)| {
            let request = format!(
                "{method} /a%2f/7?b=c HTTP/1.1\r\naUTHorization: x \r\n{}\r\n\r\n",
                up.header
            );
            let mut answer =
                format!("HTTP/1.1 {status} Fine\r\n{}\r\n\r\n", down.header).into_bytes();
            if method != "HEAD" && status == "200" {
                answer.extend(down.bytes);
            }
            match waits {
                true => vec![
                    request.into(),
                    b"HTTP/1.1 100 Continue\r\n\r\n".into(),
                    up.bytes,
                    answer,
                ],
                false => vec![[request.into(), up.bytes].concat(), answer],
            }
        })
}

/// Returns the number of HTTP requests whose answer the relay has seen.
async fn talk(turns: &[Vec<u8>], sizes: &[usize]) -> u32 {
    let mut it = armed(RequestFault::Reset, "after request:*", 1000).await;
    for turn in turns.as_chunks::<2>().0 {
        passes(&mut it.caller, &mut it.callee, &turn[0], sizes).await;
        passes(&mut it.callee, &mut it.caller, &turn[1], sizes).await;
    }
    it.caller.shutdown().await.unwrap();
    assert_eq!(rest(&mut it.callee).await, "");
    it.callee.write_all(b"HTTP/1").await.unwrap();
    drop(it.callee);
    assert_eq!(rest(&mut it.caller).await, "HTTP/1");
    let is_answer = |it: &Event| {
        it.request()
            .is_some_and(|it| it.side == Side::After && it.pattern.is_http())
    };
    it.wires
        .counts()
        .iter()
        .filter(|it| is_answer(&it.event))
        .map(|it| it.count)
        .sum()
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn traffic_in_any_pieces_passes_an_armed_link_unchanged(
        exchanges in vec(exchanges(), 0..5),
        upgrades: bool,
        noise in vec(vec(any::<u8>(), 0..50), 0..5),
        sizes in vec(1..30_usize, 0..16),
    ) {
        let upgrade = [GET, "HTTP/1.1 101 Go\r\n\r\n", GET, OK].map(Vec::from);
        let upgrade = if upgrades { upgrade.to_vec() } else { Vec::new() };
        let turns = [exchanges.concat(), upgrade, noise].concat();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let seen = runtime.block_on(talk(&turns, &sizes));
        prop_assert_eq!(seen as usize, exchanges.len() + usize::from(upgrades));
    }
}
