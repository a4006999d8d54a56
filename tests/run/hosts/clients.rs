//! Clients use their own keys in each run, verify TLS certificates, and keep passwords secret.

use super::site::{ETCD, NSENTER, RUN, Site};
use crate::grpc_client::{self, STORE_DIR};
use crate::trials::{Outcome, Test, skip, tests};

pub const TESTS: &[Test] = tests![
    [slow]
    mariadb,
    postgres,
    etcd,
    nats,
    redis,
    https,
    grpc,
    a_client_that_ignores_the_run_is_caught,
];

const PASSWORD: &str = "p@ss/w0rd";
const SET: &str = "workloads = ['set']";

/// Deploys one server that requires TLS and a login, then probes it with right and wrong settings.
fn secured(programs: &str, server: &str, setup: &str, client: &[&str]) -> Outcome {
    if !cfg!(feature = "databases") {
        return skip("TLS needs --features databases");
    }
    let deploy = format!(
        "export SECRET={PASSWORD}; host 1; certificates; deploy 7000 1 <<'END'\n{server}\nEND\n{setup}"
    );
    let site = Site::new(&format!("openssl {programs}"), &deploy)?;
    let target = |tls: &str| {
        let tls = format!("tls = {{ cert = 'client.pem', key = 'client.key', {tls} }}");
        let login = "login = { user-env = 'NAME', password-env = 'SECRET' }";
        site.target(&[&["nodes = ['db1']", NSENTER, login, &tls], client].concat());
    };
    let probe = |password: &str| {
        format!("NAME=root SECRET={password} faultbench probe site.toml -vv --op-timeout 10s")
    };
    target("ca = 'ca.pem', name = '{host}.test'");
    site.sh(&format!(
        "for _ in 1 2; do {} 2>>output; done",
        probe(PASSWORD)
    ));
    if client[0].contains("sql://{ip}") {
        // The URL's host name is resolved, and the certificate is checked against that name.
        target("ca = 'ca.pem'");
        site.sh("echo 10.1.0.1 db1.test >hosts; sed -i 's,//{ip},//{host}.test,' site.toml");
        let probe = probe(PASSWORD);
        site.sh(&format!(
            "unshare --mount sh -ec 'mount --bind hosts /etc/hosts; {probe}'"
        ));
    }
    site.refuses(254, &probe(""), "environment variable SECRET");
    let fails = |password: &str| format!("! {} --recovery-deadline 1s 2>>output", probe(password));
    assert!(!site.sh(&fails(&format!("{PASSWORD}2"))).contains(PASSWORD));
    for wrong in ["name = '{host}.test'", "ca = 'ca.pem', name = 'other.test'"] {
        target(wrong);
        site.refuses(0, &fails(PASSWORD), "invalid peer certificate");
        site.refuses(0, &fails(PASSWORD), "set `tls.verify = false`");
        target(&format!("{wrong}, verify = false"));
        site.sh(&probe(PASSWORD));
    }
    site.expect(1, &format!("grep -rF {PASSWORD} store output"));
    Ok(())
}

fn redis() -> Outcome {
    let server = "redis-server --port 0 --tls-port 7000 --tls-cert-file db1.pem --tls-key-file db1.key \
                  --tls-ca-cert-file ca.pem --requirepass unused --user root on \">$SECRET\" '~*' +@all";
    secured(
        "redis-server",
        server,
        "",
        &["client = { redis = 'rediss://{ip}:{port}' }", SET],
    )
}

fn etcd() -> Outcome {
    let server = "etcd --data-dir /run/etcd --cert-file db1.pem --key-file db1.key --bcrypt-cost 4 \
                  --listen-client-urls https://10.1.0.1:7000,http://127.0.0.1:7001 \
                  --advertise-client-urls https://10.1.0.1:7000";
    let setup = r#"auth() { retry on db1 curl -fsS --noproxy '*' "http://127.0.0.1:7001/v3/auth/$1" -d "$2"; }
        auth user/add '{"name": "root", "password": "'$SECRET'"}'
        auth user/grant '{"user": "root", "role": "root"}'
        auth enable '{}'"#;
    secured("etcd curl", server, setup, &[ETCD, SET])
}

fn nats() -> Outcome {
    let server = "nats-server -p 7000 -n first -js -sd /run/nats --user root --pass $SECRET \
                  --tlsverify --tlscert db1.pem --tlskey db1.key --tlscacert ca.pem";
    secured(
        "nats-server",
        server,
        "",
        &["client = { built-in = 'nats' }", SET],
    )
}

fn postgres() -> Outcome {
    let server = "mkdir /run/pg; cp db1.pem db1.key /run/pg; cd /run/pg; echo $SECRET >secret; chown -R postgres .
        as=\"setpriv --reuid=postgres $(ls -d /usr/lib/postgresql/*/bin | tail -n 1)\"
        $as/initdb --no-sync -U root --pwfile secret db
        echo hostssl all all all scram-sha-256 >db/pg_hba.conf
        $as/postgres -D db -h 0.0.0.0 -p 7000 -k '' --ssl=on --ssl_cert_file=../db1.pem \
            --ssl_key_file=../db1.key --dynamic_shared_memory_type=sysv";
    let client = "client = { postgres = 'postgresql://{ip}:{port}/postgres?sslmode=verify-full' }";
    secured("pg_createcluster setpriv", server, "", &[client, SET])
}

fn mariadb() -> Outcome {
    let server = "options='--no-defaults --user=root --datadir=/run/db --innodb-log-file-size=4M --skip-name-resolve'
        mariadb-install-db $options --force
        echo \"GRANT ALL ON *.* TO root@'%' IDENTIFIED BY '$SECRET' REQUIRE X509;\" >init.sql
        mariadbd $options --port=7000 --socket=/run/db.sock --init-file=$PWD/init.sql \
            --ssl-ca=$PWD/ca.pem --ssl-cert=$PWD/db1.pem --ssl-key=$PWD/db1.key";
    secured(
        "mariadbd",
        server,
        "",
        &["client = { mysql = 'mysql://{ip}:{port}/test' }", SET],
    )
}

fn https() -> Outcome {
    let server = r#"python3 -c '
import base64, http.server, os, ssl
login = "Basic " + base64.b64encode(b"root:" + os.environb[b"SECRET"]).decode()
documents = {}
class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    def do_GET(self):
        body = documents.get(self.path, b"null")
        self.send_response(200 if self.headers["Authorization"] == login else 401)
        self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body)
    def do_PUT(self):
        documents[self.path] = self.rfile.read(int(self.headers["Content-Length"]))
        self.do_GET()
server = http.server.ThreadingHTTPServer(("10.1.0.1", 7000), Handler)
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain("db1.pem", "db1.key")
server.socket = tls.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
server.serve_forever()'"#;
    secured(
        "python3",
        server,
        "",
        &["client = { http = 'https://{ip}:{port}/{run}/' }"],
    )
}

fn grpc() -> Outcome {
    grpc_client::store()?;
    let server = format!(
        r#"python3 {STORE_DIR}/store.py 10.1.0.1:7000 "Basic $(printf root:$SECRET | base64)" tls reflection"#
    );
    let client = r#"[client.grpc]
url = "https://{ip}:{port}"
ops.read = { method = "Get", body = '{"key": "{run}/{key}"}', pointer = "/value" }
ops.write = { method = "Put", body = '{"key": "{run}/{key}", "value": {value}}' }"#;
    secured("python3", &server, "", &[client])
}

/// A client for the `set` workload. Its arguments are the server and the key.
const CLIENT: &str = r#"
import json, subprocess, sys
for call in map(json.loads, sys.stdin):
    command = ["smembers", sys.argv[2]] if call["f"] == "read" else ["sadd", sys.argv[2], str(call["value"])]
    found = subprocess.check_output(["redis-cli", "-u", sys.argv[1], *command]).split()
    value = list(map(int, found)) if call["f"] == "read" else call["value"]
    print(json.dumps({"id": call["id"], "type": "ok", "value": value}), flush=True)
"#;

fn a_client_that_ignores_the_run_is_caught() -> Outcome {
    let site = Site::new("redis-server redis-cli python3", "hosts; redis_servers")?;
    site.write("client.py", CLIENT);
    let probe_with = |key: &str| {
        let client = format!(
            "client.command = ['python3', 'client.py', 'redis://{{ip}}:{{port}}', '{key}']"
        );
        site.target(&["nodes = ['db1']", NSENTER, SET, &client]);
        site.sh("faultbench probe site.toml --op-timeout 10s");
    };
    ["{run}", "{run}", "fixed"].into_iter().for_each(probe_with);
    site.refuses(
        255,
        &format!("faultbench {}", RUN.replace("register", "set")),
        "pass {run} to the client",
    );
    assert!(!site.read("store/latest/history.jsonl").contains("invoke"));
    Ok(())
}
