//! Tests the relay between a client and a server of the crate `h2`, which end a connection at any
//! mistake in its ids, windows or header tables.

mod frames;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use h2::client::SendRequest;
use h2::server::SendResponse;
use h2::{Reason, RecvStream};
use hyper::{HeaderMap, Request, Response};
use parking_lot::Mutex;
use tokio::task::JoinHandle;

use super::super::tests::{arm, observed, relayed};
use super::super::tripwires::Tripwires;
use crate::faults::request_fault::RequestFault::{self, Cut, Drop, Late, Orphan, Reset};

const ERROR: RequestFault = RequestFault::UNAVAILABLE;
const GRPC: &str = "application/grpc+proto";
/// Several times the window of a connection.
const LARGE_BYTES: usize = 200_000;

/// The paths of the requests that the server has read to their end.
type Applied = Arc<Mutex<Vec<String>>>;

struct Bench {
    client: SendRequest<Bytes>,
    connection: JoinHandle<Result<(), h2::Error>>,
    server: JoinHandle<()>,
    wires: Arc<Tripwires>,
    applied: Applied,
    content_type: &'static str,
}

fn message(bytes: usize) -> Bytes {
    [&[0][..], &(bytes as u32).to_be_bytes(), &vec![7; bytes]]
        .concat()
        .into()
}

async fn body(from: &mut RecvStream) -> Result<Vec<u8>, h2::Error> {
    let mut all = Vec::new();
    while let Some(piece) = from.data().await.transpose()? {
        from.flow_control().release_capacity(piece.len())?;
        all.extend_from_slice(&piece);
    }
    Ok(all)
}

/// Echoes headers and body. `Watch` sends its head at once, and `Fail` has an error in its trailers.
async fn answer(
    mut request: Request<RecvStream>,
    mut to: SendResponse<Bytes>,
    applied: Applied,
) -> Result<(), h2::Error> {
    let path = request.uri().path().to_owned();
    let mut head = Response::new(());
    head.headers_mut().clone_from(request.headers());
    let early = path
        .ends_with("Watch")
        .then(|| to.send_response(head.clone(), false));
    let sent = body(request.body_mut()).await?;
    let fails = path.ends_with("Fail");
    applied.lock().push(path);
    let mut stream = early.unwrap_or_else(|| to.send_response(head, false))?;
    if !fails {
        stream.send_data(sent.into(), false)?;
    }
    let mut trailers = HeaderMap::new();
    trailers.insert("grpc-status", if fails { 5 } else { 0 }.into());
    stream.send_trailers(trailers)
}

impl Bench {
    /// The server speaks first, as most do, and the connection has been used.
    async fn new(content_type: &'static str, streams_max: u32) -> Bench {
        let ([caller, callee], wires) = relayed().await;
        let applied = Applied::default();
        let shared = Arc::clone(&applied);
        let server = tokio::spawn(async move {
            let mut server = h2::server::Builder::new();
            server
                .max_concurrent_streams(streams_max)
                .initial_window_size(100_000);
            let mut server = server.handshake(callee).await.unwrap();
            while let Some(Ok((request, to))) = server.accept().await {
                tokio::spawn(answer(request, to, Arc::clone(&shared)));
            }
        });
        caller.peek(&mut [0]).await.unwrap();
        let (client, connection) = h2::client::handshake(caller).await.unwrap();
        let it = Bench {
            client,
            connection: tokio::spawn(connection),
            server,
            wires,
            applied,
            content_type,
        };
        it.succeeds("First", 1).await;
        it
    }

    fn request(&self, method: &str) -> Request<()> {
        let note = method.repeat(if method == "Long" { 8_000 } else { 1 });
        let request = Request::post(format!("http://n2/kv.Store/{method}"));
        request
            .header("content-type", self.content_type)
            .header("note", note)
            .body(())
            .unwrap()
    }

    /// Gives the gRPC status, or else the HTTP status, or `reset`.
    fn call(&self, method: &str, bytes: usize) -> JoinHandle<String> {
        let (client, request) = (self.client.clone(), self.request(method));
        let call = async move {
            let mut client = client.ready().await?;
            let (answer, mut stream) = client.send_request(request.clone(), false)?;
            stream.send_data(message(bytes), true)?;
            let (head, mut rest) = answer.await?.into_parts();
            let echo = body(&mut rest).await?;
            let trailers = rest.trailers().await?.unwrap_or(head.headers.clone());
            let status = trailers.get("grpc-status").map(|it| it.to_str().unwrap());
            assert!(
                status != Some("0") || echo == message(bytes) && head.headers == *request.headers()
            );
            Ok(status.unwrap_or(head.status.as_str()).to_owned())
        };
        tokio::spawn(async {
            let ended = tokio::time::timeout(Duration::from_secs(60), call).await;
            ended.unwrap().unwrap_or_else(|error: h2::Error| {
                assert!(error.is_reset() && error.is_remote(), "{error}");
                assert_eq!(error.reason(), Some(Reason::INTERNAL_ERROR));
                "reset".to_owned()
            })
        })
    }

    async fn succeeds(&self, method: &str, bytes: usize) {
        assert_eq!(self.call(method, bytes).await.unwrap(), "0");
    }

    fn puts(&self) -> usize {
        self.applied
            .lock()
            .iter()
            .filter(|it| it.ends_with("Put"))
            .count()
    }
}

#[tokio::test]
async fn each_fault_hits_one_call_and_spares_the_others() {
    for (content_type, bytes, error, orphaned) in [
        (GRPC, 9, "14", "14"),
        (GRPC, LARGE_BYTES, "14", "14"),
        ("text/plain", LARGE_BYTES, "503", "reset"),
    ] {
        let it = Bench::new(content_type, 100).await;
        for (fault, side, expected, applied) in [
            (ERROR, "before", error, 0),
            (Reset, "before", "reset", 0),
            (Drop, "before", "reset", 0),
            (Late, "before", "0", 1),
            (Orphan, "before", orphaned, 1),
            (ERROR, "after", error, 1),
            (Reset, "after", "reset", 1),
            (Drop, "after", "reset", 1),
            (Cut, "after", "reset", 1),
            (Late, "after", "0", 1),
        ] {
            it.applied.lock().clear();
            let armed = arm(&it.wires, fault, &format!("{side} request:Put"), 1);
            let call = it.call("Put", bytes);
            let active = armed.await.unwrap();
            it.succeeds("Get", LARGE_BYTES).await;
            assert_eq!(it.puts(), usize::from(side == "after"), "{fault} {side}");
            let (got, beside);
            if [Drop, Late].contains(&fault) {
                assert!(!call.is_finished(), "{fault} {side}");
                beside = it.call("Get", LARGE_BYTES);
                observed(active).await;
                got = call.await.unwrap();
            } else {
                got = call.await.unwrap();
                beside = it.call("Get", LARGE_BYTES);
                observed(active).await;
            }
            assert_eq!(beside.await.unwrap(), "0");
            assert_eq!((&*got, it.puts()), (expected, applied), "{fault} {side}");
        }
        assert!(it.wires.counts().iter().all(|it| !it.is_streaming));
    }
}

#[tokio::test]
async fn a_failed_call_has_no_after_and_long_headers_pass() {
    let it = Bench::new(GRPC, 100).await;
    let _armed = arm(&it.wires, Reset, "after request:Store/*", 2);
    assert_eq!(it.call("Fail", 1).await.unwrap(), "5");
    it.succeeds("Long", 1).await;
    assert_eq!(it.call("Put", 1).await.unwrap(), "reset");
}

#[tokio::test]
async fn a_late_call_outlives_its_stream_and_its_connection() {
    for closes in [false, true] {
        let it = Bench::new(GRPC, 100).await;
        let armed = arm(&it.wires, Late, "request:Put", 1);
        let call = it.call("Put", 1);
        let active = armed.await.unwrap();
        it.succeeds("Get", 1).await;
        call.abort();
        it.succeeds("Get", 1).await;
        if closes {
            it.connection.abort();
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        assert!(observed(active).await.ends_with("had given up, and got OK"));
        assert_eq!(it.puts(), 1);
    }
}

#[tokio::test]
async fn a_late_answer_outlives_its_server() {
    let it = Bench::new(GRPC, 100).await;
    let armed = arm(&it.wires, Late, "after request:Put", 1);
    let call = it.call("Put", 1);
    let active = armed.await.unwrap();
    it.succeeds("Get", 1).await;
    it.server.abort();
    tokio::time::sleep(Duration::from_millis(20)).await;
    observed(active).await;
    assert_eq!(call.await.unwrap(), "0");
}

#[tokio::test]
async fn an_orphan_keeps_to_the_limit_on_streams() {
    let it = Bench::new(GRPC, 1).await;
    let armed = arm(&it.wires, Orphan, "request:Put", 1);
    assert_eq!(it.call("Put", LARGE_BYTES).await.unwrap(), "14");
    tokio::join!(
        it.succeeds("Put", LARGE_BYTES),
        observed(armed.await.unwrap())
    );
    assert_eq!(it.puts(), 2);
}

#[tokio::test]
async fn a_copy_arrives_at_the_end_of_the_fault_without_a_second_answer() {
    let it = Bench::new(GRPC, 1).await;
    let armed = arm(&it.wires, RequestFault::Duplicate, "request:Put", 1);
    it.succeeds("Put", LARGE_BYTES).await;
    it.succeeds("Get", 1).await;
    assert_eq!(it.puts(), 1);
    assert!(observed(armed.await.unwrap()).await.ends_with("got OK"));
    it.succeeds("Get", LARGE_BYTES).await;
    assert_eq!(it.puts(), 2);
}

#[tokio::test]
async fn a_streaming_call_gets_its_head_and_is_named() {
    let mut it = Bench::new(GRPC, 100).await;
    let _armed = arm(&it.wires, ERROR, "after request:Watch", 1);
    let request = it.request("Watch");
    let (answer, mut stream) = it.client.send_request(request, false).unwrap();
    let mut answer = answer.await.unwrap().into_body();
    stream.send_data(message(1), false).unwrap();
    stream.send_data(message(1), true).unwrap();
    assert!(body(&mut answer).await.unwrap().is_empty());
    assert_eq!(
        answer.trailers().await.unwrap().unwrap()["grpc-status"],
        "14"
    );
    let cover = it.wires.counts().iter().find_map(|it| it.hidden_by());
    assert_eq!(cover.unwrap(), "the streaming call /kv.Store/Watch");
}

#[tokio::test]
async fn a_message_still_stands_for_the_whole_connection() {
    let it = Bench::new(GRPC, 100).await;
    for event in ["before message", "after message"] {
        let armed = arm(&it.wires, Late, event, 1);
        let call = it.call("Put", LARGE_BYTES);
        observed(armed.await.unwrap()).await;
        assert_eq!(call.await.unwrap(), "0");
    }
    let _armed = arm(&it.wires, Reset, "after message", 1);
    let _call = it.client.clone().send_request(it.request("Put"), true);
    assert!(it.connection.await.unwrap().unwrap_err().is_io());
}
