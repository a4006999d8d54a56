//! Tests the client against answers that a real server gives only at rare moments.

use faultbench_workloads::Failure;

use super::*;
use crate::targets::mock_server::{Answer, fixed, location};

/// Builds a reply whose header line is `{verb} SUBJECT 1 {lengths}`.
fn reply(verb: &'static str, lengths: &'static str, bytes: &'static str) -> Answer {
    Box::new(move |request| {
        let address = request.split(' ').nth(2).unwrap_or_default();
        format!("{verb} {address} 1 {lengths}\r\n{bytes}\r\n").into_bytes()
    })
}

async fn dequeued(answers: Vec<Answer>) -> Outcome {
    let hello = fixed("INFO {}\r\nPONG\r\n");
    let all = [hello].into_iter().chain(answers).collect();
    let mut client = Nats::default().connect(location(vec![all]).await);
    client.call(&Call::Dequeue).await
}

#[test]
fn only_the_replica_that_lags_has_not_caught_up() {
    let stream = json!({ "cluster": { "leader": "n1", "replicas": [
            { "name": "n2", "current": true },
            { "name": "n3", "current": true, "lag": 4 },
            { "name": "n4", "current": false },
        ] } });
    let current = ["n1", "n2", "n3", "n4"].map(|it| is_current(&stream, it));
    assert_eq!(current, [true, true, false, false]);
}

fn message() -> Answer {
    reply("MSG", "$JS.ACK.0 1", "7")
}

#[tokio::test]
async fn a_pull_that_is_refused_took_nothing() {
    let refused = |status| reply("HMSG", "16 16", status);
    for status in ["NATS/1.0 503\r\n\r\n", "NATS/1.0 409\r\n\r\n"] {
        let outcome = dequeued(vec![refused(status)]).await;
        assert!(
            matches!(outcome, Outcome::Fail(Failure::Unavailable(_))),
            "{status}: {outcome:?}"
        );
        // No server received the acknowledgement, so the message will be redelivered.
        let outcome = dequeued(vec![message(), refused(status)]).await;
        assert!(matches!(outcome, Outcome::Fail(_)), "{status}: {outcome:?}");
    }
    let empty = dequeued(vec![refused("NATS/1.0 404\r\n\r\n")]).await;
    assert_eq!(empty, Outcome::Ok(Some(Value::Nil)));
    let taken = dequeued(vec![message(), reply("MSG", "0", "")]).await;
    assert_eq!(taken, Outcome::Ok(Some(Value::Int(7))));
    // The acknowledgement was sent but not confirmed.
    let in_doubt = dequeued(vec![message()]).await;
    assert!(matches!(in_doubt, Outcome::Info(_)), "{in_doubt:?}");
}

#[test]
fn timestamps_keep_their_order_as_numbers() {
    let moments = [
        "2026-12-19T17:52:36Z",
        "2026-12-19T17:52:36.04Z",
        "2026-12-19T17:52:36.438256795Z",
        "2026-12-19T17:52:37.1Z",
    ];
    assert!(moments.map(milliseconds).is_sorted());
    assert_eq!(milliseconds(moments[2]), 20_261_219_175_236_438);
    assert_eq!(milliseconds("never"), 0);
}

fn json(body: Json) -> Answer {
    Box::new(move |request| {
        let (address, body) = (
            request.split(' ').nth(2).unwrap_or_default(),
            body.to_string(),
        );
        format!("MSG {address} 1 {}\r\n{body}\r\n", body.len()).into_bytes()
    })
}

#[tokio::test]
async fn a_drain_goes_on_until_the_consumer_has_reached_the_streams_last_message() {
    let last = || json(json!({ "message": { "seq": 4 } }));
    let error = |code: u64| json(json!({ "error": { "err_code": code, "description": "no" } }));
    let empty = || reply("HMSG", "16 16", "NATS/1.0 404\r\n\r\n");
    let at = |seq: u64| json(json!({ "num_ack_pending": 0, "delivered": { "stream_seq": seq } }));
    for (answers, expected) in [
        (
            vec![
                last(),
                empty(),
                at(3),
                message(),
                reply("MSG", "0", ""),
                empty(),
                at(4),
            ],
            Some(vec![7]),
        ),
        (vec![last(), empty(), at(3)], None),
        (vec![error(NO_MESSAGE_FOUND), empty(), at(0)], Some(vec![])),
        (vec![error(10008), empty(), at(0)], None),
    ] {
        let all = [fixed("INFO {}\r\nPONG\r\n")].into_iter().chain(answers);
        let (location, drained) = (location(vec![all.collect()]).await, Drained::default());
        let mut wire = Wire::open(&location, location.server()).await.unwrap();
        let found = drain(&mut wire, &drained)
            .await
            .ok()
            .map(|()| drained.take_all());
        assert_eq!(found, expected.map(|it| faultbench_workloads::ints(&it)));
    }
}
