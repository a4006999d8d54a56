//! The saboteur as programs: a server with its client, and a Maelstrom node. The test binary runs
//! them when given [`FLAG`].

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::Mutex;

use faultbench_stores::store::{Clock, SystemClock};
use serde_json::{Value as Json, json};

use super::objects::{is_read, items};
use super::store::{Answer, Node};

pub const FLAG: &str = "--saboteur";
/// What a node prints once it has struck.
pub const STRUCK: &str = "the saboteur has struck";

pub fn main(args: &[String]) -> ! {
    match &Vec::from_iter(args.iter().map(String::as_str))[..] {
        ["server", log, way, workload, n, address] => {
            let node = Program::start(log, n.parse::<usize>().unwrap() - 1, way, workload);
            server(&Mutex::new(node), address);
        }
        ["proxy", address, to] => proxy(address, to),
        ["client", address] => client(address),
        ["maelstrom", log, way, workload] => maelstrom(|n| Program::start(log, n, way, workload)),
        other => panic!("unknown arguments {other:?}"),
    }
    std::process::exit(0)
}

/// A node whose log is a file.
struct Program {
    node: Node,
    log: Log,
}

struct Log {
    file: File,
    entries: Vec<Json>,
}

impl Log {
    fn locked<T>(&mut self, work: impl FnOnce(&mut Vec<Json>) -> T) -> T {
        self.file.lock().unwrap();
        let mut new = String::new();
        self.file.read_to_string(&mut new).unwrap();
        let new = new.lines().map(|line| line.parse::<Json>().unwrap());
        self.entries.extend(new);
        let known = self.entries.len();
        let result = work(&mut self.entries);
        for entry in &self.entries[known..] {
            self.file
                .write_all(format!("{entry}\n").as_bytes())
                .unwrap();
        }
        self.file.unlock().unwrap();
        result
    }
}

impl Program {
    fn start(log: &str, number: usize, way: &str, workload: &str) -> Program {
        let file = File::options()
            .create(true)
            .read(true)
            .append(true)
            .open(log);
        let mut log = Log {
            file: file.unwrap(),
            entries: Vec::new(),
        };
        let node = log.locked(|log| Node::start(number, way, workload, log));
        Program { node, log }
    }

    fn serve(&mut self, mut request: Json) -> Answer {
        let had_struck = self.node.has_struck;
        let answer = self.log.locked(|log| {
            request["now_ms"] = (SystemClock.wall_ns() / 1_000_000).into();
            self.node.serve(request, log)
        });
        if self.node.has_struck && !had_struck {
            eprintln!("{STRUCK}");
        }
        if answer == Answer::Crash {
            eprintln!("panic: planted");
            std::process::exit(2);
        }
        answer
    }
}

fn server(node: &Mutex<Program>, address: &str) {
    let listener = TcpListener::bind(address).unwrap();
    let talk = |mut stream: &TcpStream| {
        for line in BufReader::new(stream).lines().map_while(Result::ok) {
            let answer = match node.lock().unwrap().serve(line.parse().unwrap()) {
                Answer::Ok(value) => json!({"type": "ok", "value": value}),
                Answer::Declined => json!({"type": "fail", "error": "no"}),
                Answer::Unavailable => json!({"type": "fail", "error": "unavailable"}),
                Answer::Hang | Answer::Crash => continue,
            };
            // The client may have given up.
            let _ = stream.write_all(format!("{answer}\n").as_bytes());
        }
    };
    std::thread::scope(|scope| {
        for stream in listener.incoming().flatten() {
            scope.spawn(move || talk(&stream));
        }
    });
}

/// Forwards each connection to a server.
fn proxy(address: &str, to: &str) {
    for client in TcpListener::bind(address).unwrap().incoming().flatten() {
        let Ok(server) = TcpStream::connect(to) else {
            continue;
        };
        for (from, to) in [(&client, &server), (&server, &client)] {
            let [mut from, mut to] = [from, to].map(|end| end.try_clone().unwrap());
            std::thread::spawn(move || {
                let _ = std::io::copy(&mut from, &mut to);
                let _ = to.shutdown(Shutdown::Both);
            });
        }
    }
}

fn client(address: &str) {
    let mut open: Option<BufReader<TcpStream>> = None;
    let mut revisions: BTreeMap<String, usize> = BTreeMap::new();
    for line in std::io::stdin().lines() {
        let mut request: Json = line.unwrap().parse().unwrap();
        // This store counts revisions per key, and has only the required functions of `watch`.
        if ["delete", "rewind", "revision"]
            .iter()
            .any(|f| request["f"] == *f)
            && !request["key"].is_string()
        {
            println!(
                "{}",
                json!({"id": request["id"], "type": "fail", "error": "unsupported"})
            );
            continue;
        }
        let next = revisions.entry(request["key"].to_string()).or_default();
        request["next"] = (*next).into();
        request["client"] = std::process::id().into();
        open = open.or_else(|| TcpStream::connect(address).ok().map(BufReader::new));
        let is_definite = open.is_none() || is_read(&request);
        let answer = open.as_mut().and_then(|node| {
            let mut line = format!("{request}\n");
            node.get_mut().write_all(line.as_bytes()).ok()?;
            line.clear();
            node.read_line(&mut line).ok()?;
            line.parse::<Json>().ok()
        });
        let mut answer = answer.unwrap_or_else(|| {
            open = None;
            json!({"type": if is_definite { "fail" } else { "info" }, "error": "unavailable"})
        });
        *next += items(&answer["value"]).len();
        answer["id"] = request["id"].clone();
        println!("{answer}");
    }
}

fn maelstrom(start: impl Fn(usize) -> Program) {
    let mut node = None;
    for line in std::io::stdin().lines() {
        let message: Json = line.unwrap().parse().unwrap();
        let (body, me) = (&message["body"], message["dest"].as_str().unwrap());
        let f = body["type"].as_str().unwrap();
        let node = node.get_or_insert_with(|| start(me[1..].parse().unwrap()));
        let fields = [
            "value", "message", "element", "delta", "txn", "echo", "msg", "offsets",
        ];
        let value = fields.iter().find_map(|name| body.get(name).cloned());
        let value = value.unwrap_or_else(|| json!([body["from"], body["to"]]));
        let answer = match f {
            "init" | "topology" | "commit_offsets" => Answer::Ok(Json::Null),
            "list_committed_offsets" => Answer::Ok(json!({})),
            _ => node.serve(json!({"f": f, "key": body["key"], "value": value})),
        };
        let fields = [
            "value", "messages", "id", "txn", "echo", "offset", "msgs", "offsets",
        ];
        let mut reply = match answer {
            Answer::Ok(result) => fields.iter().map(|name| (*name, result.clone())).collect(),
            Answer::Declined => json!({"type": "error", "code": 22}),
            Answer::Unavailable => json!({"type": "error", "code": 11}),
            Answer::Hang | Answer::Crash => continue,
        };
        if reply["type"].is_null() {
            reply["type"] = format!("{f}_ok").into();
        }
        reply["in_reply_to"] = body["msg_id"].clone();
        println!(
            "{}",
            json!({"src": me, "dest": message["src"], "body": reply})
        );
    }
}
