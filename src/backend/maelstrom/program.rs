//! A node's process, with non-blocking pipes to its stdin and stdout.

use std::collections::VecDeque;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};

use nix::fcntl::{FcntlArg, OFlag, fcntl};

use super::options::Options;
use crate::backend::cluster::log::is_panic;
use crate::host::process::{Process, Spawn};
use crate::text::clip::clipped;

/// The size limit for one line of a node's output, and for the node's unread input.
pub const BUFFER_BYTES_MAX: usize = 64 << 20;
/// The maximum size of one read, so that one node cannot starve the others.
const READ_BYTES_MAX: u64 = 1 << 20;

/// Limits on the excerpt of standard error that an error message quotes.
const TAIL_BYTES: u64 = 64 << 10;
const TAIL_LINES: usize = 12;
const TAIL_LINE_CHARS: usize = 200;

/// The shell waits for an empty line, so that a tracer can attach before the program starts.
const LAUNCHER: &str = r#"read -r _ && exec "$0" "$@""#;

pub struct Program {
    pub process: Process,
    stdin: File,
    pub stdout: File,
    /// Input that has not been written yet.
    pub input: VecDeque<u8>,
    /// Output after the last complete line.
    pub partial_line: Vec<u8>,
    pub has_closed_stdout: bool,
    /// The node's log file. The read position is just after the last line that was printed.
    stderr: BufReader<File>,
}

impl Program {
    /// Starts a shell in `dir/data`. The shell runs the program after the first [`Program::flush`].
    pub fn start(options: &Options, dir: &Path) -> io::Result<Program> {
        let data = dir.join("data");
        fs::create_dir_all(&data)?;
        let args = ["-c", LAUNCHER, &options.bin]
            .into_iter()
            .chain(options.args.iter().map(String::as_str));
        let spawn = Spawn {
            args: args.map(Into::into).collect(),
            cwd: Some(data),
            stderr: Some(log(dir)),
            ..Spawn::new("/bin/sh")
        };
        let (process, stdin, stdout) = spawn.start_piped().map_err(io::Error::other)?;
        for pipe in [&stdin, &stdout] {
            fcntl(pipe, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
        }
        let mut stderr = BufReader::new(File::open(log(dir))?);
        stderr.seek(SeekFrom::End(0))?;
        Ok(Program {
            process,
            stdin: stdin.into(),
            stdout: stdout.into(),
            input: VecDeque::from(*b"\n"),
            partial_line: Vec::new(),
            has_closed_stdout: false,
            stderr,
        })
    }

    /// Writes as much input as the pipe accepts. Returns whether anything was written.
    pub fn flush(&mut self) -> bool {
        if self.input.is_empty() {
            return false;
        }
        // We ignore write errors, which mean that the pipe is full or closed. If the program has
        // exited, we will see EOF on its stdout.
        let written = self.stdin.write(self.input.make_contiguous()).unwrap_or(0);
        self.input.drain(..written);
        written > 0
    }

    /// Takes the complete lines that the program has written.
    pub fn read_lines(&mut self) -> String {
        let before = self.partial_line.len();
        let read = (&self.stdout)
            .take(READ_BYTES_MAX)
            .read_to_end(&mut self.partial_line);
        self.has_closed_stdout = read.is_ok_and(|bytes| (bytes as u64) < READ_BYTES_MAX);
        let Some(last) = self.partial_line[before..]
            .iter()
            .rposition(|byte| *byte == b'\n')
        else {
            return String::new();
        };
        String::from_utf8_lossy(self.partial_line.drain(..=before + last).as_slice()).into_owned()
    }

    /// The lines of standard error since the previous call.
    pub fn new_log_lines(&mut self) -> impl Iterator<Item = String> {
        let lines = (&mut self.stderr).split(b'\n').map_while(Result::ok);
        lines.map(|line| String::from_utf8_lossy(&line).into_owned())
    }
}

fn log(dir: &Path) -> PathBuf {
    dir.join("stderr.log")
}

/// The end of a node's standard error, for appending to an error message. Go and Rust print the
/// cause of a crash before a long backtrace, so the excerpt starts at that cause if there is one.
pub fn stderr_lines(dir: &Path) -> Vec<String> {
    let mut tail = Vec::new();
    // Without a readable log, the message simply has no excerpt.
    let _ = File::open(log(dir)).and_then(|mut file| {
        file.seek(SeekFrom::Start(
            file.metadata()?.len().saturating_sub(TAIL_BYTES),
        ))?;
        file.take(TAIL_BYTES).read_to_end(&mut tail)
    });
    let tail = String::from_utf8_lossy(&tail).replace('\t', "    ");
    let lines: Vec<&str> = tail
        .lines()
        .filter(|line| !line.trim().is_empty())
        .collect();
    let first = lines
        .iter()
        .position(|line| is_panic(line))
        .unwrap_or(lines.len().saturating_sub(TAIL_LINES));
    let shown = lines[first..].iter().take(TAIL_LINES);
    shown.map(ToString::to_string).collect()
}

/// Quotes a node's [`stderr_lines`].
pub fn stderr_excerpt(dir: &Path, lines: &[String]) -> String {
    if lines.is_empty() {
        return String::new();
    }
    let shown: String = lines
        .iter()
        .map(|line| format!("\n    | {}", clipped(line, TAIL_LINE_CHARS)))
        .collect();
    format!("{shown}\n    The full log is {}", log(dir).display())
}
