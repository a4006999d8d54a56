//! Asks a system under test for its version.

use std::net::Ipv4Addr;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use tokio::process::Command;
use tokio::time::timeout;

use super::Target;
use crate::topology::node::NodeId;

const VERSION_CHARS_MAX: usize = 200;
/// Long enough to start a JVM or an Erlang VM. A limit is needed because a program that ignores the
/// version flag may start serving and never exit.
const VERSION_TIMEOUT: Duration = Duration::from_secs(10);

/// The first non-empty line that the version command prints. `None` if the target has no such
/// command, or the command prints nothing or times out.
pub async fn detect(target: &Target) -> Option<String> {
    let nowhere = [Ipv4Addr::LOCALHOST];
    let place = target.place(NodeId(0), &nowhere, Path::new("/"));
    if target.description.version.is_empty() {
        return None;
    }
    let command = target.command(&target.description.version, &place).ok()?;
    let running = Command::new(&command.program)
        .args(command.args)
        .envs(command.env)
        .stdin(Stdio::null())
        .kill_on_drop(true)
        .output();
    let Ok(output) = timeout(VERSION_TIMEOUT, running).await else {
        let program = command.program.display();
        tracing::warn!("{program} did not print its version within {VERSION_TIMEOUT:?}");
        return None;
    };
    first_line(&String::from_utf8_lossy(&output.ok()?.stdout))
}

/// Extracts the version from the output of a version command.
pub fn first_line(text: &str) -> Option<String> {
    let line = text.lines().map(str::trim).find(|line| !line.is_empty())?;
    Some(line.chars().take(VERSION_CHARS_MAX).collect())
}

/// Extracts the version number, such as `7.0.15` from `Redis server v=7.0.15 sha=…`.
pub fn number(version: &str) -> &str {
    let is_part = |c: char| c.is_ascii_alphanumeric() || ".-+".contains(c);
    let words = version.split(|c| !is_part(c));
    let mut words = words.map(|word| word.strip_prefix('v').unwrap_or(word));
    let number = |word: &&str| word.contains('.') && word.starts_with(|c: char| c.is_ascii_digit());
    words.find(number).unwrap_or(version)
}

/// The numeric parts of a version, for ordering. Empty if the text has no version number.
pub fn parts(version: &str) -> Vec<u64> {
    let parts = number(version).split(['.', '-', '+']);
    parts.map_while(|part| part.parse().ok()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_number_of_a_version_is_found() {
        assert_eq!(number("Redis server v=7.0.15 sha=00000000:0"), "7.0.15");
        assert_eq!(number("etcd Version: 3.4.23"), "3.4.23");
        assert_eq!(number("Consul v1.7.3"), "1.7.3");
        assert_eq!(number("unknown"), "unknown");
    }
}
