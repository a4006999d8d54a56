//! A model that is an external program. `docs/reference/extending.md` describes the protocol.

use std::io::{BufRead, BufReader, Read, Write};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::sync::{Arc, OnceLock};
use std::thread;
use std::time::{Duration, Instant};

use faultbench_checkers::linearizable::custom::{Operation, Specification};
use faultbench_checkers::registry::{CUSTOM, MODELS, model_named};
use serde::Deserialize;
use serde_json::{Value as Json, json};

use crate::text::names;

pub const ANSWER_WITHIN: Duration = Duration::from_secs(10);
pub const ANSWER_BYTES_MAX: u64 = 16 << 20;
/// A grace period after the time budget, during which the model program may still be called.
/// Normally, the search stops by itself before this period ends.
const OVERTIME: Duration = Duration::from_secs(5);

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Answer {
    State(Json),
    States(Vec<Json>),
    Refuse(Json),
}

/// Parses `--model`: returns the name of a built-in model, or the absolute path of a program.
pub fn resolve(typed: &str) -> Result<String, String> {
    let known = || MODELS.iter().map(|model| model.name);
    if let Some(model) = model_named(names::find(typed, known()).unwrap_or(typed)) {
        return Ok(model.name.to_owned());
    }
    // The `CUSTOM` model accepts every operation. Only the checks recorded in the history can fail.
    if typed == CUSTOM.name {
        return Ok(typed.to_owned());
    }
    if !typed.contains(['/', '.']) {
        let missing = names::missing("model", typed, known());
        return Err(format!(
            "{missing} (for your own model, give its path, such as ./model.py)"
        ));
    }
    let path = Path::new(typed).canonicalize();
    let path = path.map_err(|error| format!("cannot find the model {typed}: {error}"))?;
    Ok(path.display().to_string())
}

pub struct ModelProgram {
    name: String,
    child: Child,
    group: Option<Group>,
    requests: Sender<String>,
    answers: Receiver<String>,
    deadline: Option<Instant>,
    /// The error message if the program misbehaved. Running out of time does not set this field.
    pub failure: Arc<OnceLock<String>>,
}

impl ModelProgram {
    /// Starts the program, which shares our standard error. `budget` limits its lifetime.
    pub fn start(path: &Path, budget: Duration) -> Result<ModelProgram, String> {
        let name = path.display().to_string();
        let mut command = Command::new(path);
        let group = Group::around(&mut command);
        let child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        let mut child = child.map_err(|error| {
            format!(
                "cannot start the model {name}: {error}; a script needs `chmod +x` and a #! line"
            )
        })?;
        let mut input = child.stdin.take().expect("stdin is piped");
        let mut output = BufReader::new(child.stdout.take().expect("stdout is piped"));
        let ((requests, requested), (answered, answers)) =
            (mpsc::channel::<String>(), mpsc::channel());
        // Pipe I/O cannot time out. Do it on another thread, so that `ask` can wait with a timeout.
        thread::spawn(move || {
            requested.iter().try_for_each(|request| {
                input.write_all(request.as_bytes()).ok()?;
                let mut line = Vec::new();
                let read = output
                    .by_ref()
                    .take(ANSWER_BYTES_MAX)
                    .read_until(b'\n', &mut line);
                read.ok().filter(|bytes| *bytes > 0)?;
                answered
                    .send(String::from_utf8_lossy(&line).into_owned())
                    .ok()
            })
        });
        Ok(ModelProgram {
            name,
            child,
            group,
            requests,
            answers,
            deadline: Instant::now().checked_add(budget.saturating_add(OVERTIME)),
            failure: Arc::default(),
        })
    }

    fn ask(&self, request: &str) -> Result<Vec<Json>, String> {
        // Ignore a send error. It means that the program has exited, which is reported below.
        let _ = self.requests.send(format!("{request}\n"));
        let line = self.answers.recv_timeout(ANSWER_WITHIN).map_err(|error| match error {
            RecvTimeoutError::Disconnected => format!("exited without answering {request:.300}"),
            RecvTimeoutError::Timeout => format!(
                "did not answer {request:.300} within {ANSWER_WITHIN:?}; flush the output after every line"
            ),
        })?;
        match serde_json::from_str(&line) {
            Ok(Answer::State(state)) => Ok(vec![state]),
            Ok(Answer::States(states)) => Ok(states),
            Ok(Answer::Refuse(Json::Bool(true) | Json::String(_))) => Ok(Vec::new()),
            _ => Err(format!(
                r#"answered {request:.300} with `{:.200}`; expected {{"state": …}}, {{"states": […]}} or {{"refuse": true}}"#,
                line.trim_end()
            )),
        }
    }
}

impl Specification for ModelProgram {
    fn step(&mut self, state: &Json, op: &Operation) -> Result<Vec<Json>, String> {
        if self
            .deadline
            .is_some_and(|deadline| Instant::now() > deadline)
        {
            return Err("the time for checking ran out; raise --budget".to_owned());
        }
        let mut request = json!(op);
        request["state"] = state.clone();
        self.ask(&request.to_string()).map_err(|problem| {
            self.failure
                .get_or_init(|| format!("the model {} {problem}", self.name))
                .clone()
        })
    }
}

impl Drop for ModelProgram {
    fn drop(&mut self) {
        // These calls fail only if the program is already gone.
        let _ = self.child.kill();
        let _ = self.child.wait();
        self.group.take();
    }
}

/// A process group that ends when this value is dropped or faultbench dies, even by SIGKILL. Its
/// leader is a shell that kills the group once its standard input is closed.
struct Group(Child);

impl Group {
    /// Makes `command` start in a new group. Returns `None` on a system without a shell.
    #[cfg(unix)]
    fn around(command: &mut Command) -> Option<Group> {
        use std::os::unix::process::CommandExt;
        let leader = Command::new("/bin/sh")
            .args(["-c", "read -r line; kill -s KILL 0"])
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .process_group(0)
            .spawn();
        let group = Group(leader.ok()?);
        command.process_group(group.0.id().cast_signed());
        Some(group)
    }

    #[cfg(not(unix))]
    fn around(_: &mut Command) -> Option<Group> {
        None
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        // Waiting closes the leader's standard input first.
        let _ = self.0.wait();
    }
}
