//! A long-lived shell that reads commands from a pipe. After each command, the shell prints a
//! marker on both stdout and stderr, which separates the outputs of consecutive commands.

use std::io::{BufRead, BufReader, Read, Write};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel, sync_channel};
use std::thread;
use std::time::{Duration, Instant};

use crate::targets::NodeCommand;
pub use crate::text::shell::Output;
use crate::text::shell::quote;

/// A command fails if it prints more than this to either stream.
const OUTPUT_BYTES_MAX: usize = 16 << 20;
/// How long to wait for the error output of a shell that has failed.
const STDERR_WITHIN: Duration = Duration::from_millis(300);

pub struct Shell {
    child: Child,
    marker: String,
    input: Sender<String>,
    stdout: Receiver<Frame>,
    stderr: Receiver<Frame>,
}

/// One command's output on one stream.
struct Frame {
    text: String,
    /// `None` if the stream ended before the marker.
    status: Option<i32>,
}

impl Shell {
    /// Starts a shell and evaluates `definitions` in it.
    pub fn open(
        command: &NodeCommand,
        definitions: &str,
        within: Duration,
    ) -> Result<Shell, String> {
        let mut child = Command::new(&command.program)
            .args(&command.args)
            .envs(command.env.iter().cloned())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            // Ctrl-C must not reach the shell, which is still needed to heal the host.
            .process_group(0)
            .spawn()
            .map_err(|error| format!("cannot start {}: {error}", command.program.display()))?;
        let marker = format!("faultbench-{:016x}", rand::random::<u64>());
        let mut stdin = child.stdin.take().expect("stdin is piped");
        let (input, lines) = channel::<String>();
        // A write blocks if the host is unreachable, so writes have their own thread.
        thread::spawn(move || {
            lines
                .iter()
                .try_for_each(|line| stdin.write_all(line.as_bytes()))
        });
        let mut shell = Shell {
            stdout: frames(
                child.stdout.take().expect("stdout is piped"),
                marker.clone(),
            ),
            stderr: frames(
                child.stderr.take().expect("stderr is piped"),
                marker.clone(),
            ),
            child,
            marker,
            input,
        };
        shell.exchange(&format!("eval {}", quote(definitions)), within)?;
        Ok(shell)
    }

    /// Runs a script in a subshell. After an error, the script may or may not have run, and the
    /// shell must not be used again.
    pub fn run(&mut self, script: &str, within: Duration) -> Result<Output, String> {
        // If a broken connection truncates the command, a syntax error keeps it from running.
        self.exchange(&format!("(eval {}) </dev/null", quote(script)), within)
    }

    pub fn is_open(&mut self) -> bool {
        matches!(self.child.try_wait(), Ok(None))
    }

    fn exchange(&mut self, line: &str, within: Duration) -> Result<Output, String> {
        let deadline = Instant::now() + within;
        let mark = format!("printf '\\n{} %s\\n' $?", self.marker);
        // Ignore a send error: the shell has then exited, and we report its output below.
        let _ = self.input.send(format!("{line}; {mark}; {mark} >&2\n"));
        let receive = |stream: &Receiver<Frame>| match stream
            .recv_timeout(deadline.saturating_duration_since(Instant::now()))
        {
            Ok(Frame {
                text,
                status: Some(status),
            }) => Ok((text, status)),
            Ok(Frame { text, .. }) if text.len() >= OUTPUT_BYTES_MAX => Err(format!(
                "a command printed more than {OUTPUT_BYTES_MAX} bytes"
            )),
            Err(RecvTimeoutError::Timeout) => Err(format!("no answer within {within:?}")),
            _ => Err("the shell exited".to_owned()),
        };
        let output = receive(&self.stdout).and_then(|(stdout, status)| {
            let (stderr, _) = receive(&self.stderr)?;
            Ok(Output {
                status,
                stdout,
                stderr,
            })
        });
        output.map_err(|problem| match self.stderr.recv_timeout(STDERR_WITHIN) {
            Ok(frame) => problem + &crate::backend::cluster::log::excerpt(&[frame.text]),
            Err(_) => problem,
        })
    }
}

impl Drop for Shell {
    fn drop(&mut self) {
        // A shell under sudo cannot be killed. It exits when its input closes.
        if self.child.kill().is_ok() {
            let _ = self.child.wait();
        }
    }
}

/// Spawns a thread that splits `stream` at each `marker`. The thread exits when the stream ends.
fn frames(stream: impl Read + Send + 'static, marker: String) -> Receiver<Frame> {
    let (sender, receiver) = sync_channel(1);
    thread::spawn(move || {
        let mut stream = BufReader::new(stream);
        loop {
            let frame = read_frame((&mut stream).take(OUTPUT_BYTES_MAX as u64), &marker);
            let is_last = frame.status.is_none();
            if sender.send(frame).is_err() || is_last {
                return;
            }
        }
    });
    receiver
}

fn read_frame(stream: impl BufRead, marker: &str) -> Frame {
    let mut text = String::new();
    for line in stream.split(b'\n').map_while(Result::ok) {
        let line = String::from_utf8_lossy(&line);
        if let Some(status) = line.strip_prefix(marker) {
            // Remove the newline that was printed before the marker.
            text.pop();
            return Frame {
                text,
                status: status.trim().parse().ok(),
            };
        }
        text.extend([&line, "\n"]);
    }
    Frame { text, status: None }
}

#[cfg(test)]
mod tests {
    use super::*;

    const AMPLE: Duration = Duration::from_secs(60);

    fn open(script: &str) -> Result<Shell, String> {
        let command = NodeCommand {
            program: "sh".into(),
            args: vec!["-c".into(), script.into()],
            env: Vec::new(),
        };
        Shell::open(&command, "greet() { printf \"it's $1\"; }", AMPLE)
    }

    #[test]
    fn commands_cannot_disturb_each_other() {
        let mut shell = open("echo banner; echo warning >&2; exec sh").unwrap();
        let output = shell
            .run("cat; greet me; echo no >&2; exit 3", AMPLE)
            .unwrap();
        assert_eq!(
            (output.status, &*output.stdout, &*output.stderr),
            (3, "it's me", "no\n")
        );
        assert_ne!(shell.run("echo 'unbalanced", AMPLE).unwrap().status, 0);
        assert_eq!(shell.run("echo next", AMPLE).unwrap().stdout, "next\n");
    }

    #[test]
    fn failures_are_explained() {
        let refused = open("echo Permission denied >&2; exec 2>&-; sleep 1")
            .err()
            .unwrap();
        assert!(refused.contains("Permission denied"), "{refused}");
        let silent = open("exec sh")
            .unwrap()
            .run("sleep 5", Duration::from_millis(10));
        assert_eq!(silent.unwrap_err(), "no answer within 10ms");
        let flood = open("exec sh")
            .unwrap()
            .run("cat /dev/zero", AMPLE)
            .unwrap_err();
        assert!(flood.contains("printed more than"), "{flood}");
    }
}
