//! Command lines that a user can paste into a shell, and the output of commands.

use std::fmt::Display;

use super::secret::echoes::masked;

/// The options of a run that were renamed, each with its older name first. Plans and journals keep
/// that name, because it is part of their hashes and identities.
const RENAMED: [(&str, &str); 1] = [("sequel", "post-recovery-check")];

/// The name that people see for an option of a run.
pub(crate) fn shown_option(name: &str) -> &str {
    RENAMED
        .iter()
        .find(|it| it.0 == name)
        .map_or(name, |it| it.1)
}

/// The name that files store for an option of a run, if it differs.
pub(crate) fn stored_option(name: &str) -> Option<&'static str> {
    RENAMED
        .iter()
        .find(|it| super::names::same(name, it.1))
        .map(|it| it.0)
}

/// Formats a `faultbench run` command line.
pub fn command(args: &[String]) -> String {
    let quoted = args.iter().map(|arg| match arg.strip_prefix("--") {
        Some(name) => quote(&format!("--{}", shown_option(name))),
        None => quote(arg),
    });
    let args: Vec<String> = quoted.collect();
    format!("faultbench run {}", args.join(" "))
}

/// Quotes an argument for the shell, if necessary.
pub fn quote(arg: &str) -> String {
    let plain = |c: char| c.is_ascii_alphanumeric() || "-_=.,:/+".contains(c);
    if !arg.is_empty() && arg.chars().all(plain) {
        arg.to_owned()
    } else {
        format!("'{}'", arg.replace('\'', r"'\''"))
    }
}

/// A path as a user would type it: quoted, and relative if it is below the working directory.
pub fn typed_path(path: impl AsRef<std::path::Path>) -> String {
    quote(&relative(path))
}

/// A path without the working directory, if it is below that.
pub(crate) fn relative(path: impl AsRef<std::path::Path>) -> String {
    let path = path.as_ref();
    let here = std::env::current_dir().unwrap_or_default();
    path.strip_prefix(here)
        .unwrap_or(path)
        .display()
        .to_string()
}

/// The output limit for a check or custom fault command that runs on a local node.
pub const OUTPUT_BYTES_MAX: u64 = 16 << 20;
const EXCERPT_CHARS_MAX: usize = 300;

/// The exit status and output of a finished command.
#[derive(Debug, Clone, Default)]
pub struct Output {
    pub status: i32,
    pub stdout: String,
    pub stderr: String,
}

impl Output {
    /// The status of a command that was killed, normally because of its timeout.
    pub const KILLED: i32 = 137;

    /// Returns the trimmed standard output if the command succeeded.
    pub fn success(&self, node: impl Display) -> Result<String, String> {
        if self.status == 0 {
            Ok(self.stdout.trim().to_owned())
        } else {
            Err(self.failure(node))
        }
    }

    /// For example: `exited with 1 on n2 and printed "no such table"`.
    pub fn failure(&self, node: impl Display) -> String {
        let printed = excerpt(&format!("{}{}", self.stdout, self.stderr));
        match self.status {
            Output::KILLED => format!("timed out on {node} and printed {printed}"),
            status => format!("exited with {status} on {node} and printed {printed}"),
        }
    }
}

/// Quotes a command's output on one line. Keeps the start and the end of long output.
pub fn excerpt(output: &str) -> String {
    let line = masked(output)
        .split_whitespace()
        .collect::<Vec<_>>()
        .join(" ");
    let mut chars: Vec<char> = line.chars().filter(|c| !c.is_control()).collect();
    if chars.len() > EXCERPT_CHARS_MAX {
        chars.splice(
            EXCERPT_CHARS_MAX / 2..chars.len() - EXCERPT_CHARS_MAX / 2,
            ['…'],
        );
    }
    if chars.is_empty() {
        "nothing".to_owned()
    } else {
        format!("\"{}\"", String::from_iter(chars))
    }
}
