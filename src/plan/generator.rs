//! Runs the program that prints the calls of a custom workload.

use std::io::{self, BufRead, BufReader};
use std::process::{Command, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use faultbench_checkers::history::json;
use faultbench_workloads::{Call, CustomCall};

const LINE_WITHIN: Duration = Duration::from_secs(10);
const EXPECTED: &str = r#"expected {"f": …, "key": …, "value": …}"#;
const LINES_AHEAD: usize = 1024;

/// Runs `program SEED COUNT` and reads `count` calls. The program may print calls forever.
pub fn calls(program: &str, seed: u64, count: u64) -> Result<Vec<Call>, String> {
    let mut command = Command::new(program);
    command.args([seed, count].map(|number| number.to_string()));
    let mut child = command.stdin(Stdio::null()).stdout(Stdio::piped()).spawn().map_err(|error| {
        format!("cannot start the generator {program}: {error}; a script needs `chmod +x` and a #! line")
    })?;
    let output = BufReader::new(child.stdout.take().expect("stdout is piped"));
    let (sender, lines) = mpsc::sync_channel(LINES_AHEAD);
    let reader = thread::spawn(move || {
        let mut lines = output.lines();
        let _ = lines
            .by_ref()
            .take(count as usize)
            .try_for_each(|line| sender.send(line));
        // Keep the pipe open until the program is killed, to avoid a broken-pipe error.
        lines
    });
    let call = |n: u64| match lines.recv_timeout(LINE_WITHIN) {
        Ok(line) => parse(line)
            .map_err(|problem| format!("printed an invalid line {}: {problem}; {EXPECTED}", n + 1)),
        Err(RecvTimeoutError::Timeout) => Err(format!("printed nothing for {LINE_WITHIN:?}")),
        Err(RecvTimeoutError::Disconnected) => Err(format!("exited after {n} of {count} calls")),
    };
    let calls: Result<Vec<Call>, String> = (0..count).map(call).collect();
    // Join the reader thread, because only a single-threaded process can enter the sandbox.
    let _pipe = calls.is_ok().then(|| reader.join());
    // These calls fail only if the program is already gone.
    let _ = child.kill();
    let _ = child.wait();
    calls.map_err(|problem| format!("the generator {program} {problem}"))
}

fn parse(line: io::Result<String>) -> Result<Call, String> {
    let line = line.map_err(|error| error.to_string())?;
    let call: CustomCall = serde_json::from_str(&line).map_err(|error| error.to_string())?;
    if call
        .key
        .iter()
        .chain([&call.value])
        .any(|value| json::value(value).is_none())
    {
        return Err("a number does not fit in a signed 64-bit integer".to_owned());
    }
    Ok(call.into())
}
