//! Tests a connection with frames that a library does not send on demand.

use proptest::collection::vec;
use proptest::prelude::*;

use super::super::super::tests::{arm, tap};
use super::super::connection::Connection;
use super::super::frame::*;
use super::super::stream::Peer::{self, Callee, Caller};
use crate::faults::request_fault::RequestFault;

/// `POST /`, from the static table.
const POST: &[u8] = &[0x83, 0x84];

fn send(to: &mut Connection, from: Peer, (kind, flags, stream): (u8, u8, u32), payload: &[u8]) {
    let mut writer = Writer::default();
    writer.frame(kind, flags, stream, payload);
    for piece in writer.output.chunks(2) {
        to.read(from, piece);
    }
}

/// The kind and the stream of each frame, and the last byte of its payload.
fn got(from: &mut Connection, peer: Peer) -> Vec<(u8, u32, u8)> {
    let mut reader = Reader::default();
    from.write(peer, &mut reader.input);
    let frames = std::iter::from_fn(|| reader.frame().unwrap());
    frames
        .map(|it| (it.kind, it.stream, *it.payload.last().unwrap_or(&0)))
        .collect()
}

fn begun(mut connection: Connection) -> Connection {
    connection.read(Caller, PREFACE);
    connection.write(Callee, &mut Default::default());
    connection
}

#[test]
fn padding_is_refunded_after_the_settings_and_only_the_callee_answers_a_ping() {
    let it = &mut begun(Connection::new(tap(), &[]).unwrap());
    send(
        it,
        Caller,
        (HEADERS, PADDED | PRIORITY, 1),
        &[1, 0, 0, 0, 0, 9, POST[0], 0],
    );
    send(it, Caller, (CONTINUATION, END_HEADERS, 1), &POST[1..]);
    send(it, Caller, (DATA, PADDED, 1), &[2, 7, 0, 0]);
    send(it, Caller, (PING, 0, 0), &[8; 8]);
    assert_eq!(
        got(it, Callee),
        [(HEADERS, 1, b'/'), (DATA, 1, 7), (PING, 0, 8)]
    );
    assert_eq!(got(it, Caller), []);
    send(it, Callee, (SETTINGS, 0, 0), &[]);
    assert_eq!(
        got(it, Caller),
        [
            (SETTINGS, 0, 0),
            (WINDOW_UPDATE, 1, 3),
            (WINDOW_UPDATE, 0, 3)
        ]
    );
    send(it, Caller, (RST_STREAM, 0, 1), &[0, 0, 0, 8]);
    assert_eq!(got(it, Callee), [(RST_STREAM, 1, 8)]);
    assert!(it.streams.is_empty());
}

#[tokio::test]
async fn a_goaway_refuses_just_the_requests_that_the_callee_has_not_taken() {
    let tap = tap();
    let _armed = arm(&tap.wires, RequestFault::Late, "POST:*", 1);
    let it = &mut begun(Connection::new(tap, &[0, 0, 0, SETTINGS, 0, 0, 0, 0, 0]).unwrap());
    let head = |id| (HEADERS, END_HEADERS | END_STREAM, id);
    send(it, Caller, head(1), POST);
    send(it, Caller, head(3), POST);
    it.streams.get_mut(&1).unwrap().stream.from[Caller].is_held = false;
    it.advance(1);
    send(it, Caller, head(5), POST);
    assert_eq!(got(it, Callee), [3, 5, 7].map(|id| (HEADERS, id, b'/')));
    send(it, Callee, (GOAWAY, 0, 0), &[0, 0, 0, 5, 0, 0, 0, 0]);
    send(it, Callee, head(5), &[0x88]);
    assert_eq!(
        got(it, Caller),
        [(GOAWAY, 0, 0), (RST_STREAM, 5, 7), (HEADERS, 1, b'0')]
    );
}

#[tokio::test]
async fn a_callee_gets_no_ping_for_a_call_that_it_does_not_have() {
    for event in ["before POST:*", "after POST:*"] {
        let tap = tap();
        let _armed = arm(&tap.wires, RequestFault::Late, event, 1);
        let greeting = [0, 0, 0, SETTINGS, 0, 0, 0, 0, 0];
        let connection = &mut begun(Connection::new(tap, &greeting).unwrap());
        let head = (HEADERS, END_HEADERS | END_STREAM, 1);
        send(connection, Caller, (SETTINGS, 0, 0), &[]);
        send(connection, Caller, head, POST);
        if got(connection, Callee).contains(&(HEADERS, 1, b'/')) {
            send(connection, Callee, head, &[0x88]);
        }
        send(connection, Caller, (PING, 0, 0), &[8; 8]);
        assert_eq!(got(connection, Callee), [(SETTINGS, 0, 0)], "{event}");
        // The ping's answer still depends on the callee.
        for answer in [(SETTINGS, 0, 0), (PING, 0, 8)] {
            assert_eq!(got(connection, Caller), [], "{event}");
            send(connection, Callee, (SETTINGS, ACK, 0), &[]);
            assert_eq!(got(connection, Caller), [answer], "{event}");
        }
    }
}

proptest! {
    #[test]
    fn any_frames_give_whole_frames_or_end_the_connection(
        frames in vec((
            any::<bool>(),
            (0..10_u8, prop_oneof![Just(4), Just(5), any::<u8>()], 0..4_u32),
            prop_oneof![Just(POST.repeat(2)), vec(any::<u8>(), 0..13)],
        ), 0..12),
    ) {
        let it = &mut begun(Connection::new(tap(), &[]).unwrap());
        for (is_up, head, payload) in frames {
            send(it, if is_up { Caller } else { Callee }, head, &payload);
        }
        for peer in [Caller, Callee] {
            let mut reader = Reader::default();
            it.write(peer, &mut reader.input);
            while reader.frame().unwrap().is_some() {}
            prop_assert!(reader.input.is_empty());
        }
    }
}
