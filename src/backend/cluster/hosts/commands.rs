//! Runs the commands of a target file on the hosts.

use std::path::Path;
use std::time::Duration;

use super::host::{ANSWER_WITHIN, Host, on_each};
use super::shell::Output;
use super::{Hosts, lock};
use crate::backend::cluster::command::COMMAND_TIMEOUT;
use crate::backend::cluster::nodes::Nodes;
use crate::faults::testbed::FaultStep;
use crate::targets::template::Template;
use crate::targets::version;
use crate::text::shell::quote;
use crate::topology::node::NodeId;

/// The command that ends a fault. The host runs it on a timer, unless [`Host::end`] runs it first.
#[derive(Debug, Clone)]
pub struct PendingEnd {
    timer: String,
    command: String,
}

impl Host {
    /// Runs a shell command as root. If the command exceeds the timeout `within`, the host kills it
    /// and reports status 137. Fails only if the host does not answer.
    pub fn run_limited(&self, command: &str, within: Duration) -> Result<Output, String> {
        self.run(&limited(command, within), within + ANSWER_WITHIN)
    }

    /// Schedules `end` to run after `lifetime`, then runs `begin`. The host runs `end` even if
    /// `begin` fails or the controller dies.
    pub fn begin(
        &self,
        begin: &str,
        end: &str,
        lifetime: Duration,
        within: Duration,
    ) -> Result<(Output, PendingEnd), String> {
        let timer = format!("end{:08x}", rand::random::<u32>());
        let seconds = (lifetime + within).as_secs();
        let arm = format!(
            "fb_arm {timer} {seconds} {}",
            quote(&format!("exec sh -c {}", quote(end)))
        );
        let script = format!("{arm}; {}", limited(begin, within));
        let output = self.run(&script, within + ANSWER_WITHIN)?;
        let command = end.to_owned();
        Ok((output, PendingEnd { timer, command }))
    }

    /// Runs a scheduled command early. If that attempt fails, the host still runs the command at
    /// the scheduled time. Returns exit status 1 if the host's timer has already run the command.
    pub fn end(&self, end: &PendingEnd, within: Duration) -> Result<Output, String> {
        let PendingEnd { timer, command } = end;
        let script = format!(
            "fb_is_armed {timer} || fb_fail the host has already ended the fault; {} && fb_disarm {timer}",
            limited(command, within)
        );
        self.run(&script, within + ANSWER_WITHIN)
    }
}

impl Hosts {
    pub(super) fn render(&self, node: NodeId, text: &Template) -> String {
        let place = self.target.place(node, &self.addresses, Path::new("/"));
        self.target.render(text, &place)
    }

    /// Expands and quotes a command. Its environment includes the target's `env` and `more_env`.
    pub fn command_line(
        &self,
        node: NodeId,
        argv: &[Template],
        more_env: &[(&str, &str)],
    ) -> String {
        let env = self.target.description.env_of(node).into_iter();
        let env = env.map(|(name, value)| format!("{name}={}", self.render(node, value)));
        let env = env.chain(
            more_env
                .iter()
                .map(|(name, value)| format!("{name}={value}")),
        );
        let words = env.chain(argv.iter().map(|word| self.render(node, word)));
        words.fold("env".to_owned(), |line, word| line + " " + &quote(&word))
    }

    pub fn host(&self, node: NodeId) -> &Host {
        &self.hosts[node.0]
    }

    /// Runs one command of a custom fault. Running `begin` also schedules `end` on the host.
    pub(super) async fn guarded_fault_step(
        &self,
        name: &str,
        step: FaultStep,
        node: NodeId,
    ) -> Result<String, String> {
        let fault = self.target.description.fault.get(name);
        let Some(fault) =
            fault.filter(|fault| !fault.end.is_empty() && step != FaultStep::Evidence)
        else {
            return self.fault_step(name, step, node).await;
        };
        let within = fault.timeout.unwrap_or(COMMAND_TIMEOUT);
        if step == FaultStep::Begin {
            let [begin, end] =
                [&fault.begin, &fault.end].map(|argv| self.command_line(node, argv, &[]));
            let (output, pending) = self.host(node).begin(&begin, &end, self.lifetime, within)?;
            lock(&self.pending_ends).push((name.to_owned(), node, pending));
            return output.success(&self.host(node).node_name);
        }
        let pending = lock(&self.pending_ends)
            .iter()
            .rfind(|(fault, on, _)| fault == name && *on == node)
            .cloned();
        let (.., pending) = pending.ok_or("has no `begin` to undo")?;
        let printed = self
            .host(node)
            .end(&pending, within)?
            .success(&self.host(node).node_name)?;
        lock(&self.pending_ends).retain(|(.., end)| end.timer != pending.timer);
        Ok(printed)
    }

    /// Runs a command that must succeed, and returns its stdout.
    pub(super) fn output_of(
        &self,
        node: NodeId,
        argv: &[Template],
        env: &[(&str, &str)],
    ) -> Result<String, String> {
        let output = self
            .host(node)
            .run_limited(&self.command_line(node, argv, env), COMMAND_TIMEOUT)?;
        self.hosts[node.0].stdout_of(output)
    }

    /// Runs the command on every host that serves clients. Does nothing if `argv` is empty.
    pub(super) fn run_everywhere(&self, argv: &[Template]) -> Result<(), String> {
        if argv.is_empty() {
            return Ok(());
        }
        let servers = self.target.description.role_of(NodeId(0), self.hosts.len());
        on_each(&self.hosts[servers], |host| {
            self.output_of(host.node, argv, &[])
        })
        .map(drop)
    }

    /// The store's version on the first host.
    pub fn version(&self) -> Option<String> {
        let command = Some(&self.target.description.version).filter(|argv| !argv.is_empty())?;
        version::first_line(&self.output_of(NodeId(0), command, &[]).ok()?)
    }
}

fn limited(command: &str, within: Duration) -> String {
    format!(
        "timeout -s KILL {} sh -c {}",
        within.as_secs().max(1),
        quote(command)
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::targets::NodeCommand;

    #[test]
    fn an_end_command_runs_once_with_or_without_the_controller() {
        let dir = tempfile::tempdir().unwrap();
        let env = vec![("LOG".into(), dir.path().join("log").into())];
        let shell = NodeCommand {
            program: "sh".into(),
            args: Vec::new(),
            env,
        };
        let host = Host::new(NodeId(0), "here", shell, "r0", 1);
        let (short, long) = (Duration::from_secs(1), Duration::from_secs(60));
        let end = r#"echo "it's over" >>"$LOG""#;

        let (output, pending) = host.begin("echo began; exit 3", end, long, long).unwrap();
        assert_eq!((output.status, &*output.stdout), (3, "began\n"));
        assert_eq!(host.end(&pending, long).unwrap().status, 0);
        assert_eq!(host.end(&pending, long).unwrap().status, 1);

        let (output, pending) = host.begin("sleep 60", end, short, short).unwrap();
        assert_eq!(output.status, 137);
        host.disconnect();
        let wait = r#"twice() { [ $(wc -l <"$LOG") = 2 ]; }; fb_wait 50 twice; cat "$LOG""#;
        assert_eq!(
            host.run(wait, long).unwrap().stdout,
            "it's over\n".repeat(2)
        );
        assert_eq!(host.end(&pending, long).unwrap().status, 1);
    }
}
