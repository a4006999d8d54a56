//! A draft from each source reaches a verdict on a real server, without an edit.

use std::fs;
use std::net::{TcpListener, TcpStream};
use std::process::{Command, Stdio};

use crate::blame::expect;
use crate::lab::{Lab, until_covered, wait};
use crate::trials::{Outcome, Test, tests};
use crate::{grpc_client, real};

pub const TESTS: &[Test] = tests![
    [slow]
    of_a_proto_file,
    [nightly]
    of_an_openapi_file,
    of_command_docs,
];

const REDIS: &str = r#"
nodes = 1
port = 6379
client = "resp"
[[process]]
command = ["redis-server", "--bind", "{ip}", "--protected-mode", "no"]
ready.tcp = "{ip}:{port}"
"#;

/// A part of etcd's JSON gateway.
const OPENAPI: &str = "
swagger: '2.0'
basePath: /v3/kv
paths:
  /put:
    post:
      parameters: [{ in: body, schema: { properties: { key: &bytes { format: byte }, value: *bytes } } }]
      responses: { 200: { schema: { properties: { header: { type: object } } } } }
  /range: &range
    post: { parameters: [{ in: body, schema: { properties: { key: *bytes, range_end: *bytes } } }] }
  /deleterange: *range
";

fn draft(lab: &Lab, source: &str) -> crate::lab::Ended {
    lab.faultbench(&["new", "workload", source, "--append-to=store.toml"])
}

fn is_valid(lab: &Lab) -> Outcome {
    let run = |it| {
        lab.run(&[
            "store.toml",
            "--workload=api",
            "--rate=200",
            &format!("--time-limit={it}s"),
        ])
    };
    expect(&until_covered(run), 0, "the same data and responses");
    Ok(())
}

fn of_command_docs() -> Outcome {
    let lab = real::lab(&["redis-server"])?;
    fs::write(lab.path("store.toml"), REDIS).unwrap();
    // No other test uses this address, so the port stays free.
    let address = TcpListener::bind("127.0.63.79:0")
        .unwrap()
        .local_addr()
        .unwrap();
    let mut server = Command::new("redis-server")
        .args([
            "--bind",
            &address.ip().to_string(),
            "--port",
            &address.port().to_string(),
        ])
        .args(["--requirepass", "p@ss", "--save", ""])
        .current_dir(lab.path(""))
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    wait("Redis to listen", || TcpStream::connect(address).is_ok());
    let [refused, drafted] =
        ["", ":p%40ss@"].map(|it| draft(&lab, &format!("redis://{it}{address}")));
    server.kill().unwrap();
    server.wait().unwrap();
    expect(&refused, 254, "NOAUTH");
    expect(&drafted, 0, "added the workload api");
    assert!(
        fs::read_to_string(lab.path("store.toml"))
            .unwrap()
            .contains("# \"SHUTDOWN\"")
    );
    is_valid(&lab)
}

fn of_a_proto_file() -> Outcome {
    let lab = grpc_client::store()?;
    expect(&draft(&lab, "store.proto"), 0, "added the workload api");
    expect(&draft(&lab, "store.proto"), 254, "--name");
    let probe = [
        "probe",
        "store.toml",
        "--workload=api",
        "--update",
        "--op-timeout=30s",
    ];
    expect(&lab.faultbench(&probe), 0, "alternatives under `off`");
    is_valid(&lab)
}

fn of_an_openapi_file() -> Outcome {
    let lab = real::lab(&["etcd"])?;
    let mut target: toml::Table = fs::read_to_string(grpc_client::ETCD)
        .unwrap()
        .parse()
        .unwrap();
    target["client"] = toml::toml!(http = "http://{ip}:{port}").into();
    fs::write(lab.path("store.toml"), target.to_string()).unwrap();
    fs::write(lab.path("api.yaml"), OPENAPI).unwrap();
    expect(&draft(&lab, "api.yaml"), 0, "added the workload api");
    is_valid(&lab)
}
