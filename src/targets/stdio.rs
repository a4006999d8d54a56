//! Runs an external program as a client. The program reads requests from stdin and writes responses
//! to stdout as JSON lines. `docs/reference/clients.md` describes the protocol.
//!
//! A program runs one operation at a time. In a history, a process must stop after an operation
//! with an unknown outcome. The program is therefore killed and replaced after such an operation,
//! unless its node has refused it.

use futures_util::future::BoxFuture;
use std::io;
use std::sync::{Arc, Once};
use std::time::Duration;

use faultbench_workloads::{Call, Failure, Outcome};
use serde::{Deserialize, Deserializer};
use serde_json::{Value as Json, json};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};

use super::encoding::Encoding;
use super::json_calls::plain;
use super::location::{ClientLocation, Pipes};
use super::outcomes::{declined, in_doubt, unavailable};
use super::reading::Rules;
use super::reading::response::{Ending, Response};
use super::session::NodeClient;
use super::{ANSWER_BYTES_MAX, NodeCommand, json};
use crate::runner::client::{Client, Silence};
use crate::topology::node::NodeId;

pub struct Program {
    location: ClientLocation,
    command: NodeCommand,
    rules: Arc<Rules>,
    running: Option<Running>,
    /// The node named in the last answer.
    contacted: Option<NodeId>,
    /// Present if the last answer was `not-leader`.
    refusal: Option<Response>,
    /// The id of the next call.
    next: u64,
}

pub(super) struct Running {
    input: Box<dyn tokio::io::AsyncWrite + Send + Unpin>,
    output: BufReader<Box<dyn tokio::io::AsyncRead + Send + Unpin>>,
    /// Whether the program reported a lost lock during an operation.
    has_lost_lock: bool,
    /// Kills the program when dropped.
    _life: Box<dyn Send>,
}

#[derive(Deserialize)]
struct Answer {
    id: u64,
    #[serde(rename = "type")]
    kind: Kind,
    /// `None` if the field is absent. An explicit null becomes `Some(Json::Null)`.
    #[serde(default, deserialize_with = "given")]
    value: Option<Json>,
    #[serde(default)]
    error: String,
    /// The name or address of the node that received the call.
    #[serde(default)]
    node: Json,
    /// In a refusal, the name or address of the node that leads.
    #[serde(default)]
    leader: Json,
}

/// What an answer says about nodes.
#[derive(Debug, Default)]
pub(super) struct Nodes {
    contacted: Json,
    /// Present if the node does not lead. It is empty if the answer names no leader.
    leader: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Kind {
    Ok,
    Fail,
    Info,
    NotLeader,
}

fn given<'de, D: Deserializer<'de>>(json: D) -> Result<Option<Json>, D::Error> {
    Json::deserialize(json).map(Some)
}

/// How long a program may take to flush its output after stdin is closed.
const FLUSHED_WITHIN: Duration = Duration::from_millis(300);

/// How the error for an unknown function starts. The second form is that of earlier skeletons.
const UNSUPPORTED: [&str; 2] = ["unsupported", "the client has no operation"];

/// The type of a refusal, and the start of its error.
const NOT_LEADER: &str = "not-leader";

/// The capacity of a pipe on Linux.
const PIPE_BYTES: usize = 64 << 10;

/// The maximum length of program output quoted in an error.
const QUOTED_CHARS_MAX: usize = 200;

impl Program {
    pub fn new(location: ClientLocation, command: NodeCommand, rules: Arc<Rules>) -> Program {
        Program {
            rules,
            location,
            command,
            running: None,
            contacted: None,
            refusal: None,
            next: 0,
        }
    }

    fn start(&self) -> Result<Running, String> {
        let network = &self.location.network;
        network
            .spawn(self.location.node, self.command.clone())
            .map(Running::on)
    }

    async fn exchange(&mut self, call: &Call) -> Outcome {
        (self.contacted, self.refusal) = (None, None);
        let running = match self.running.take() {
            Some(running) => running,
            None => match self.start() {
                Ok(running) => running,
                Err(error) => {
                    return Outcome::ClientBroken(format!("the client did not start: {error}"));
                }
            },
        };
        let id = self.next;
        self.next += 1;
        let running = self.running.insert(running);
        let (outcome, nodes) = running.ask(id, call, &self.rules.encoding).await;
        self.contacted = self.node_named(&nodes.contacted);
        self.refusal = nodes.leader.map(|leader| Response {
            redirect: Some(leader),
            ..Response::new(Ending::Error, NOT_LEADER)
        });
        if !matches!(outcome, Outcome::Ok(_) | Outcome::Fail(_)) && self.refusal.is_none() {
            self.running = None;
        }
        outcome
    }

    /// Resolves the `node` field of an answer. Warns once if its value is not a known node.
    fn node_named(&self, node: &Json) -> Option<NodeId> {
        static WARNING: Once = Once::new();
        let found = node.as_str().and_then(|named| {
            let mut nodes = NodeId::all(self.location.addresses.len());
            let by_address = self.location.node_at(named.split(':').next()?);
            by_address.or_else(|| nodes.find(|node| node.to_string() == named))
        });
        if found.is_none() && !node.is_null() {
            WARNING.call_once(|| {
                tracing::warn!(
                    "the client answered with \"node\": {node}, which is not a node's name or \
                     address, so findings name the client's own node. Use a name such as \"n2\""
                );
            });
        }
        found
    }
}

impl Client for Program {
    fn contacted(&self) -> Option<NodeId> {
        self.contacted
    }

    fn call<'a>(&'a mut self, call: &'a Call) -> BoxFuture<'a, Outcome> {
        Box::pin(self.exchange(call))
    }

    fn until_lock_lost(&mut self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            match &mut self.running {
                Some(running) => running.until_lock_lost().await,
                None => std::future::pending().await,
            }
        })
    }

    fn is_started(&self) -> bool {
        self.running.is_some()
    }

    /// Detects a program that forgets to flush. Its output appears only after stdin is closed.
    fn silence(&mut self, grace: Duration) -> BoxFuture<'_, Silence> {
        Box::pin(async move {
            let Some(Running {
                input,
                mut output,
                _life,
                ..
            }) = self.running.take()
            else {
                return Silence::Lasting;
            };
            match tokio::time::timeout(grace, output.fill_buf()).await {
                Ok(Ok([_, ..])) => return Silence::Late,
                Ok(_) => return Silence::Lasting,
                Err(_) => {}
            }
            drop(input);
            match tokio::time::timeout(FLUSHED_WITHIN, output.fill_buf()).await {
                Ok(Ok([_, ..])) => Silence::HeldBack,
                _ => Silence::Lasting,
            }
        })
    }
}

impl NodeClient for Program {
    fn take_response(&mut self) -> Option<Response> {
        self.refusal.take()
    }
}

impl Running {
    pub(super) fn on(pipes: Pipes) -> Running {
        Running {
            input: pipes.input,
            output: BufReader::with_capacity(PIPE_BYTES, pipes.output),
            has_lost_lock: false,
            _life: pipes.life,
        }
    }

    /// Returns the outcome, and the nodes that the answer names.
    pub(super) async fn ask(
        &mut self,
        id: u64,
        call: &Call,
        encoding: &Encoding,
    ) -> (Outcome, Nodes) {
        let request = request(id, call);
        if let Err(error) = self.send(&request).await {
            let how = format!("cannot write to the client's stdin: {error}");
            return (Outcome::ClientEnded(how), Nodes::default());
        }
        let mut line = Vec::new();
        let mut read = self.read_line(&mut line).await;
        while says_lost(&line) {
            self.has_lost_lock = true;
            line.clear();
            read = self.read_line(&mut line).await;
        }
        if line.len() > ANSWER_BYTES_MAX {
            let how = format!(
                "the client answered {request} with more than {ANSWER_BYTES_MAX} bytes; end each \
                 answer with a newline"
            );
            return (Outcome::ClientBroken(how), Nodes::default());
        }
        // The program may exit in the middle of a line.
        if read.is_err() || !line.ends_with(b"\n") {
            let how = format!("the client ended without an answer to {request}");
            return (Outcome::ClientEnded(how), Nodes::default());
        }
        // Checking is much faster than the lossy conversion.
        let line =
            str::from_utf8(&line).map_or_else(|_| String::from_utf8_lossy(&line), Into::into);
        parse_answer(id, call, &line, encoding).unwrap_or_else(|problem| {
            let [request, line] = [&request.to_string(), line.trim_end()]
                .map(|it| String::from_iter(it.chars().take(QUOTED_CHARS_MAX)));
            let how = format!("the client answered {request} with {line}: {problem}");
            (Outcome::ClientBroken(how), Nodes::default())
        })
    }

    /// Reads at most one byte more than an answer may have.
    async fn read_line(&mut self, line: &mut Vec<u8>) -> io::Result<usize> {
        let mut limited = (&mut self.output).take(ANSWER_BYTES_MAX as u64 + 1);
        limited.read_until(b'\n', line).await
    }

    /// Waits until the program reports that it has lost its lock.
    async fn until_lock_lost(&mut self) {
        if std::mem::take(&mut self.has_lost_lock) {
            return;
        }
        // Consume only a complete line, because this future may be cancelled at any time.
        if let Ok(output) = self.output.fill_buf().await
            && let Some(end) = output.iter().position(|byte| *byte == b'\n')
            && says_lost(&output[..end])
        {
            return self.output.consume(end + 1);
        }
        std::future::pending().await
    }

    async fn send(&mut self, request: &Json) -> io::Result<()> {
        self.input
            .write_all(format!("{request}\n").as_bytes())
            .await?;
        self.input.flush().await
    }
}

pub(super) fn request(id: u64, call: &Call) -> Json {
    let mut request = json!({ "id": id, "f": call.f(), "value": json::of(&call.value()) });
    if let Call::Storage { call } = call {
        request["value"] = call.argument();
    } else if let Some(key) = call.key() {
        request["key"] = json::of(&key);
    }
    if let Call::KeyValue { call } = call {
        request["value"] = call.argument();
    }
    if let Call::Grammar { call } = call {
        (request["f"], request["value"]) = ("requests".into(), call.requests().into());
    }
    request
}

/// Whether a line is a lost-lock notification.
fn says_lost(line: &[u8]) -> bool {
    // A long line is an answer, which need not be parsed twice.
    line.len() < PIPE_BYTES / 4
        && serde_json::from_slice::<Json>(line).is_ok_and(|output| output["type"] == "lost")
}

fn parse_answer(
    id: u64,
    call: &Call,
    line: &str,
    encoding: &Encoding,
) -> Result<(Outcome, Nodes), String> {
    let mut answer: Answer = serde_json::from_str(line).map_err(|error| {
        format!(
            "a valid response looks like {{\"id\":{id},\"type\":\"ok\"}} (parse error: {error})"
        )
    })?;
    if answer.id != id {
        return Err(format!("its id must be {id}, as in the request"));
    }
    let mut leader = None;
    let outcome = match answer.kind {
        Kind::Ok => {
            answer
                .value
                .iter_mut()
                .for_each(|value| encoding.decode(call, value));
            let value = answer.value.as_ref().map(json::value);
            let returned = match value {
                Some(None) => Err("a number that fits in 64 bits"),
                value => call.returned(value.flatten().as_ref()),
            };
            Outcome::Ok(returned.map_err(|needed| format!("its value must be {needed}"))?)
        }
        // As in histories, an error that starts with `unavailable` means that the store was
        // unavailable. Any other error means that the store declined the operation.
        Kind::Fail if answer.error.starts_with("unavailable") => unavailable(answer.error),
        Kind::Fail if UNSUPPORTED.iter().any(|it| answer.error.starts_with(it)) => {
            Outcome::Fail(Failure::Unsupported(answer.error))
        }
        Kind::Fail => declined(answer.error),
        Kind::Info => Outcome::Info(answer.error),
        Kind::NotLeader => {
            let hint = leader.insert(plain(&answer.leader).into_owned());
            in_doubt(
                call,
                format!("{NOT_LEADER} {hint} {}", answer.error).trim_end(),
            )
        }
    };
    let contacted = answer.node;
    Ok((outcome, Nodes { contacted, leader }))
}

#[cfg(test)]
mod tests {
    use faultbench_checkers::Value;

    use super::*;

    fn outcome(call: &Call, line: &str) -> Outcome {
        parse_answer(1, call, line, &Encoding::default()).unwrap().0
    }

    #[test]
    fn answers_are_outcomes() {
        let read = Call::Read { key: 1 };
        let seven = outcome(&read, r#"{"id":1,"type":"ok","value":7}"#);
        assert_eq!(seven, Outcome::Ok(Some(Value::Int(7))));
        let nothing = outcome(&read, r#"{"id":1,"type":"ok","value":null}"#);
        assert_eq!(nothing, Outcome::Ok(Some(Value::Nil)));
        let write = Call::Write { key: 1, value: 2 };
        assert_eq!(
            outcome(&write, r#"{"id":1,"type":"ok"}"#),
            Outcome::Ok(None)
        );
        let refused = outcome(&write, r#"{"id":1,"type":"fail","error":"unavailable: x"}"#);
        assert_eq!(refused, unavailable("unavailable: x"));
        let unknown = outcome(&write, r#"{"id":1,"type":"info","error":"timeout"}"#);
        assert_eq!(unknown, Outcome::Info("timeout".into()));
    }

    #[test]
    fn an_unknown_function_is_not_declined() {
        let line = r#"{"id":1,"type":"fail","error":"unsupported: cas"}"#;
        let outcome = outcome(&Call::ReadSet, line);
        assert!(matches!(outcome, Outcome::Fail(Failure::Unsupported(_))));
    }

    #[tokio::test]
    async fn an_endless_answer_is_cut_off() {
        let mut program = Running {
            input: Box::new(tokio::io::sink()),
            output: BufReader::new(Box::new(tokio::io::repeat(b'x'))),
            has_lost_lock: false,
            _life: Box::new(()),
        };
        let (answer, _) = program.ask(1, &Call::ReadSet, &Encoding::default()).await;
        assert!(matches!(answer, Outcome::ClientBroken(how) if how.contains("more than")));
    }

    #[tokio::test]
    async fn a_program_says_when_it_has_lost_its_lock() {
        let (input, mut output) = (tokio::io::sink(), tokio::io::duplex(1 << 10));
        let mut program = Running {
            input: Box::new(input),
            output: BufReader::new(Box::new(output.0)),
            has_lost_lock: false,
            _life: Box::new(()),
        };
        let lost = b"{\"type\": \"lost\"}\n";
        output.1.write_all(lost).await.unwrap();
        program.until_lock_lost().await;
        // The notification may also arrive during an operation.
        output.1.write_all(lost).await.unwrap();
        let declined = b"{\"id\":1,\"type\":\"fail\",\"error\":\"not held\"}\n";
        output.1.write_all(declined).await.unwrap();
        let (answer, _) = program
            .ask(1, &Call::Release { lock: 1 }, &Encoding::default())
            .await;
        assert_eq!(answer, super::declined("not held"));
        program.until_lock_lost().await;
    }

    #[test]
    fn an_invalid_answer_is_reported_with_the_expected_form() {
        for (line, expected) in [
            ("hello", r#"looks like {"id":1,"type":"ok"}"#),
            (r#"{"id":1,"type":"OK"}"#, "expected one of `ok`"),
            (r#"{"id":2,"type":"ok","value":[]}"#, "its id must be 1"),
            (r#"{"id":1,"type":"ok"}"#, "a list of whole numbers"),
            (
                r#"{"id":1,"type":"ok","value":[18446744073709551615]}"#,
                "64 bits",
            ),
        ] {
            let problem = parse_answer(1, &Call::ReadSet, line, &Encoding::default()).unwrap_err();
            assert!(problem.contains(expected), "{line}: {problem}");
        }
    }
}
