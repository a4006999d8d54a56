//! The end-to-end tests have real servers. These need replies that a real one does not give on
//! demand.

mod files;
mod types;

use faultbench_checkers::Value;
use faultbench_workloads::Failure;
use hyper::header::HeaderName;
use hyper::{HeaderMap, Response};
use proptest::prelude::*;
use serde_json::json;

use super::*;
use crate::targets::mock_server;
use crate::targets::reading::Rules;
use crate::targets::responses::text;

const PROTO: &str = r#"syntax = "proto3";
package a.b;
import "absent/options.proto";
import "google/protobuf/any.proto";
import "google/protobuf/struct.proto";
import "google/protobuf/wrappers.proto";
option (absent.fast) = true;
service Store {
  rpc Echo(Row) returns (Row) { option (absent.http) = { post: "/" }; }
  rpc Many(stream Row) returns (stream Row);
}
service Other { rpc Many(Row) returns (Row); }
message Row {
  bytes row_key = 1 [(absent.nullable) = false];
  string value = 2;
  bool found = 3;
  repeated Row rows = 4;
  map<string, google.protobuf.BytesValue> tags = 5;
  int64 number = 6;
  enum Code { UNSET = 0; CODE_OK = 1; BUSY = 2; }
  Code code = 7;
  float single = 8;
  google.protobuf.DoubleValue real = 9;
  google.protobuf.Value dynamic = 10;
  google.protobuf.Any packed = 11;
}"#;
const READ: Call = Call::Read { key: 7 };
const WRITE: Call = Call::Write { key: 7, value: 2 };

fn schema() -> Schema {
    Schema::link(vec![schema::parse("a.proto", PROTO).unwrap()]).unwrap()
}

/// A server echoes the request, and ends with the status in the metadata `end`.
async fn made(op: &str, end: &str, call: &Call) -> Outcome {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let location = mock_server::location_of(listener.local_addr().unwrap());
    tokio::spawn(async move {
        let mut open = h2::server::handshake(listener.accept().await.unwrap().0)
            .await
            .unwrap();
        let (mut request, mut respond) = open.accept().await.unwrap().unwrap();
        tokio::spawn(async move { open.accept().await });
        let body = request.body_mut().data().await.unwrap().unwrap();
        let end = request.headers()["end"].clone();
        if let Some(reason) = end.to_str().unwrap().strip_prefix("reset ") {
            return respond.send_reset(reason.parse::<u32>().unwrap().into());
        }
        if let Some(status) = end.to_str().unwrap().strip_prefix("http ") {
            let head = Response::builder().status(status).body(()).unwrap();
            return drop(respond.send_response(head, true));
        }
        let mut stream = respond.send_response(Response::new(()), false).unwrap();
        stream.send_data(body, false).unwrap();
        let trailers = HeaderMap::from_iter([(HeaderName::from_static("grpc-status"), end)]);
        stream.send_trailers(trailers).unwrap();
    });
    let f = call.f();
    let api =
        format!("url = '127.0.0.1:1'\nmetadata.end = '{end}'\n[ops.{f}]\nmethod = 'Echo'\n{op}");
    let (api, schema) = (toml::from_str(&api).unwrap(), Arc::new(schema().into()));
    let rules = Rules::of_client(&ClientKind::Grpc(GrpcApi::clone(&api)));
    let (session, render) = (Session::new(rules.into(), 1), |text: &Template| {
        text.render(|_| None)
    });
    let mut client = GrpcClient::new(location, &api, schema, session, render).unwrap();
    client.call(call).await
}

#[tokio::test]
async fn a_write_has_failed_only_if_the_server_has_rejected_it() {
    let definite = ["3", "5", "6", "7", "9", "10", "12", "16", "reset 7"];
    let others = ["none", "http 404", "reset 0", "reset 7", "reset 8"].map(str::to_owned);
    for end in (1..=17).map(|it| it.to_string()).chain(others) {
        match made("", &end, &WRITE).await {
            Outcome::Fail(Failure::Unavailable(_)) if definite.contains(&&*end) => {}
            Outcome::Info(_) if !definite.contains(&&*end) => {}
            other => panic!("{end}: {other:?}"),
        }
    }
    assert_eq!(made("", "0", &WRITE).await, Outcome::Ok(None));
    let own = "unavailable = ['UNAVAILABLE']\ndeclined = ['ALREADY_EXISTS']";
    assert!(matches!(made(own, "14", &WRITE).await, Outcome::Fail(_)));
    assert_eq!(
        made(own, "10", &WRITE).await,
        Outcome::Info("ABORTED".into())
    );
    assert_eq!(made(own, "6", &WRITE).await, declined("ALREADY_EXISTS"));
}

#[tokio::test]
async fn a_missing_key_is_told_from_a_value_and_from_a_wrong_pointer() {
    let (none, some) = (Value::Nil, Value::Int);
    for (body, pointers, expected) in [
        (r#"{"rowKey": {key}}"#, "'/row_key'", some(7)),
        (
            r#"{"rows": [{"value": "1{key}"}]}"#,
            "'/rows/0/value'",
            some(17),
        ),
        ("{}", "'/rows/0/value'", none.clone()),
        ("{}", "'/value'", none.clone()),
        ("{}", "'/number'\nfound = '/found'", none.clone()),
        (r#"{"found": true}"#, "'/number'\nfound = '/found'", some(0)),
    ] {
        let op = format!("body = '{body}'\npointer = {pointers}");
        assert_eq!(
            made(&op, "0", &READ).await,
            Outcome::Ok(Some(expected)),
            "{op}"
        );
    }
    assert_eq!(made("", "5", &READ).await, Outcome::Ok(Some(none)));
    for op in ["pointer = '/rows/0/valeu'", r#"body = '{"valeu": 1}'"#] {
        let outcome = made(op, "0", &READ).await;
        assert!(matches!(outcome, Outcome::ClientBroken(it) if it.contains("mean \"value\"")));
    }
}

#[tokio::test]
async fn an_enum_or_a_count_can_say_whether_a_write_took_effect() {
    for (code, is_ok) in [("CODE_OK", true), ("BUSY", false), ("UNSET", false)] {
        let op = format!("error = '/code'\nbody = '{}'", json!({ "code": code }));
        assert_eq!(
            made(&op, "0", &WRITE).await == Outcome::Ok(None),
            is_ok,
            "{code}"
        );
    }
    let cas = Call::Cas {
        key: 0,
        old: 1,
        new: 2,
    };
    assert_eq!(
        made("pointer = '/number'", "0", &cas).await,
        declined("the store answered 0")
    );
}

#[tokio::test]
async fn a_real_number_holds_a_whole_one_unless_it_would_round_it() {
    for (field, too_large) in [("single", 1 << 24), ("real", 1 << 53), ("dynamic", 1 << 53)] {
        let op = |value| format!("body = '{{\"{field}\": {value}}}'\npointer = '/{field}'");
        let read = made(&op("{key}"), "0", &READ).await;
        assert_eq!(read, Outcome::Ok(Some(Value::Int(7))), "{field}");
        for wrong in ["7.5", r#""NaN""#] {
            let read = made(&op(wrong), "0", &READ).await;
            assert!(matches!(read, Outcome::Malformed(_)), "{field}: {read:?}");
        }
        let value = too_large + 1;
        let written = made(&op("{value}"), "0", &Call::Write { key: 7, value }).await;
        assert!(
            matches!(&written, Outcome::ClientBroken(why) if why.contains("to be exact")),
            "{field}: {written:?}"
        );
    }
}

#[tokio::test]
async fn an_any_may_hold_the_value() {
    let body = r#"{"packed": {"@type": "x/a.b.Row", "row_key": {key}}}"#;
    let op = format!("body = '{body}'\npointer = '/packed/row_key'");
    assert_eq!(made(&op, "0", &READ).await, Outcome::Ok(Some(7.into())));
}

#[test]
fn binary_metadata_is_base64() {
    let sent = |name, value| {
        let metadata = Metadata::new(name, Template::of(value))?;
        metadata.value(|_| Some("a/b".into()))
    };
    assert_eq!(sent("row", "{key}").unwrap(), "a%2Fb");
    assert_eq!(sent("Row-Bin", r"\xff{key}").unwrap(), "/2EvYg");
    assert_eq!(sent("row-bin", "AAE=").unwrap(), "AAE=");
    let error = sent("row-bin", "a b").unwrap_err();
    assert!(error.contains("`metadata.row-bin`") && error.contains("base64"));
}

/// A channel to a server that ends each call at once, with the HTTP and the gRPC status for its path.
async fn ending(statuses: impl Fn(&str) -> (u16, Option<u16>) + Send + 'static) -> Channel {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let server = listener.local_addr().unwrap();
    tokio::spawn(async move {
        let socket = listener.accept().await.unwrap().0;
        let mut open = h2::server::handshake(socket).await.unwrap();
        while let Some(Ok((request, mut respond))) = open.accept().await {
            let (http, grpc) = statuses(request.uri().path());
            let mut head = Response::builder().status(http).body(()).unwrap();
            let name = HeaderName::from_static("grpc-status");
            head.headers_mut()
                .extend(grpc.map(|code| (name, code.into())));
            respond.send_response(head, true).unwrap();
        }
    });
    Channel::new(mock_server::location_of(server), server)
}

#[tokio::test]
async fn reflection_tries_the_older_version_after_any_refusal() {
    const OK: (u16, Option<u16>) = (200, Some(0));
    for (newer, older, expected) in [
        ((404, None), OK, "Ok"),
        ((200, Some(7)), OK, "Ok"),
        ((404, None), (404, None), "Err(Invalid"),
        ((503, None), (200, Some(12)), "Err(NoEffect"),
    ] {
        let mut channel =
            ending(move |path| if path.contains("alpha") { older } else { newer }).await;
        let found = format!("{:?}", reflection::schema(&mut channel).await.map(drop));
        assert!(found.starts_with(expected), "{newer:?}: {found}");
    }
}

#[tokio::test]
async fn an_aborted_stream_may_have_had_an_effect() {
    let (mut channel, schema) = (ending(|_| (200, Some(10))).await, schema());
    let (op, why) = (GrpcOp::default(), "ABORTED".to_owned());
    for (request, expected) in [
        ("Store/Many [{}]", NoResponse::NoEffect(why.clone())),
        ("Store/Many [{}, {}]", NoResponse::InDoubt(why)),
    ] {
        let asked = requests::ask(&mut channel, &schema, &op, &[request], |_| Ok(())).await;
        assert_eq!(asked, Err(expected));
    }
}

#[test]
fn a_method_needs_only_as_much_of_its_name_as_tells_it_from_others() {
    for name in ["Echo", "Store/Echo", "/a.b.Store/Echo", "a.b.Store.Echo"] {
        assert_eq!(schema().method(name).unwrap().name(), "Echo");
    }
    assert!(
        schema()
            .method("Many")
            .unwrap_err()
            .contains("a.b.Other/Many")
    );
    assert!(schema().method("ore/Echo").is_err());
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]
    #[test]
    fn the_bytes_of_a_response_can_be_sent_again(
        bytes in prop::collection::vec(prop::sample::select(&b"\\x0n\n'\"\xff\0"[..]), 0..8),
    ) {
        let (method, key) = (schema().method("Store/Many").unwrap(), text(&bytes));
        let body = json!([{ "row_key": key }, { "tags": { "a": key } }]);
        let sent = messages::encode(&method, &body.to_string(), &[]).unwrap();
        prop_assert_eq!(sent[0].get(2..).unwrap_or_default(), &bytes[..]);
        let back = shown::decode(&method, sent.into_iter().map(Into::into).collect()).unwrap();
        prop_assert!(back[0]["row_key"] == *key && back[1]["tags"]["a"] == *key);
    }
}
