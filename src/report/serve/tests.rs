//! Tests which requests the server accepts.

use std::fs;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::Instant;

use super::files::{Found, find};
use super::*;

#[test]
fn a_path_never_leads_out_of_the_store() {
    let dir = tempfile::tempdir().unwrap();
    let root = dir.path().canonicalize().unwrap();
    let store = root.join("store");
    let run = store.join("raft-bank/run 1");
    fs::create_dir_all(&run).unwrap();
    fs::write(root.join("secret"), "x").unwrap();
    for file in ["plan.json", "report.html", "run.log"] {
        fs::write(run.join(file), "x").unwrap();
    }
    std::os::unix::fs::symlink(root.join("secret"), run.join("out")).unwrap();
    std::os::unix::fs::symlink(&run, store.join("latest")).unwrap();
    for bad in [
        "/../secret",
        "/%2e%2e/secret",
        "/raft-bank/..%2F..%2Fsecret",
        "/raft-bank/run%201/out",
        "/raft-bank//run%201/run.log",
        "/raft-bank/run%201/missing",
        "/raft-bank/run%201/run.log%00",
        "/raft-bank/run%2",
        "/raft-bank/none.tar.gz",
    ] {
        assert!(find(&store, bad).is_err(), "{bad}");
    }
    let at = |path: &str| find(&store, path).unwrap();
    assert_eq!(
        at("/raft-bank/run%201/report.html"),
        Found::Page(run.join("report.html"))
    );
    assert_eq!(
        at("/raft-bank/run%201/run.log"),
        Found::File(run.join("run.log"))
    );
    assert_eq!(at("/raft-bank/run%201.tar.gz"), Found::Archive(run.clone()));
    assert_eq!(at("/latest/"), Found::Folder(run));
}

#[test]
fn only_loopback_hosts_are_accepted() {
    for own in [
        "localhost:8080",
        "127.0.0.1:8080",
        "[::1]:80",
        "LOCALHOST",
        "127.0.0.1",
        "[::1]",
    ] {
        assert!(is_this_machine(own), "{own}");
    }
    for foreign in [
        "evil.example:8080",
        "localhost.evil.example",
        "10.0.0.1:8080",
        "",
    ] {
        assert!(!is_this_machine(foreign), "{foreign}");
    }
}

/// With paused time, tokio skips ahead to the timeout.
#[tokio::test(start_paused = true)]
async fn incomplete_request_times_out() {
    let store = tempfile::tempdir().unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let path = store.path().to_owned();
    tokio::spawn(async move { serve(&path, listener).await });
    let mut client = TcpStream::connect(address).await.unwrap();
    let begun = Instant::now();
    client.write_all(b"GET / HTTP/1.1\r\nHost:").await.unwrap();
    let mut answer = Vec::new();
    client.read_to_end(&mut answer).await.unwrap();
    assert!(begun.elapsed() >= REQUEST_WITHIN, "{:?}", begun.elapsed());
}
