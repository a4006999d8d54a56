//! Runs a suite's test commands: in the container that has them, or else like a client program.

use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::time::Duration;

use anstream::adapter::strip_str;
use faultbench_checkers::check::suite::FAILED_BY_ITSELF;
use faultbench_workloads::suite::Suite;
use faultbench_workloads::{Failure, Outcome};
use futures_util::future::BoxFuture;
use nix::sys::signal::Signal;
use tokio::time::{Instant, sleep};

use super::bring_up::Deadline;
use super::command::NodeTask;
use super::command::NotReady;
use super::{Cluster, mistakes};
use crate::runner::client::{Mistake, TestRun};
use crate::targets::template::Template;
use crate::text::clip::clipped;
use crate::topology::node::NodeId;
use crate::verdict::run_dir::RUN_VARIABLE;

const LOG: &str = "tests.log";
/// The placeholders that a command of this machine finds in its environment.
const EXPORTED: [&str; 4] = ["node", "ip", "port", "peers"];
/// How much of a failed command's output a finding quotes.
const LINES_QUOTED: usize = 3;
const LINE_CHARS_MAX: usize = 200;
/// How long after its commands a container may end.
const CONTAINER_ENDS_WITHIN: Duration = Duration::from_secs(3);
const END_POLL: Duration = Duration::from_millis(10);

impl Cluster {
    pub(super) fn suite_in_containers(&self) -> Option<&Suite> {
        self.target
            .suite
            .as_ref()
            .filter(|it| it.is_in_containers())
    }

    pub(super) async fn until_set_up(&self, deadline: Deadline) -> Result<(), String> {
        if self.suite_in_containers().is_none() {
            return Ok(());
        }
        self.show_awaited("a service to call setup_complete".to_owned());
        while !self.sdk.inbox.is_set_up() {
            self.check_no_exits()?;
            let how = r#"call it through an SDK, or append {"antithesis_setup": {"status": "complete"}} to $ANTITHESIS_OUTPUT_DIR/sdk.jsonl"#;
            let what = "no service called setup_complete";
            deadline.wait(what, NotReady::yet(how.to_owned())).await?;
            self.sdk.catch_up();
        }
        Ok(())
    }

    pub(super) async fn test(
        &self,
        run: TestRun<'_>,
        kill: BoxFuture<'_, ()>,
    ) -> Result<Outcome, Mistake> {
        let (node, is_inside) = (run.node, self.suite_in_containers().is_some());
        let state = || self.members[node.0].lock();
        let before = state().first_pid();
        // A container that has finished is created anew for each command.
        let has_finished = state().has_finished();
        let is_away = state().check_running().err();
        if let Some(why) = is_away.filter(|_| is_inside && !has_finished) {
            return Ok(Outcome::Fail(Failure::Unavailable(why.to_owned())));
        }
        let ended = async {
            let mut task = self.test_task(&run, is_inside)?;
            let owner = if is_inside { node } else { NodeId::CLIENTS };
            let has_sdk = !self.target.description.is_embedded_store();
            let seeded = has_sdk
                .then(|| self.sdk.seeded(owner, run.seed))
                .transpose()?;
            for (name, value) in seeded.iter().flat_map(|(_, variables)| variables) {
                task.set_env(name, value);
            }
            task.run_until(kill).await
        };
        let ended = ended.await;
        self.sdk.catch_up();
        let status = ended.as_ref().ok().and_then(|(status, _)| *status);
        let is_hit = is_inside && !has_finished && self.has_ended(node, before, status).await;
        let ended = ended.map(|(status, output)| (status, strip_str(&output).to_string()));
        Ok(match ended {
            Ok((Some(status), output)) if status.success() => {
                if let Some(mistake) = mistakes::find_in_success(&output) {
                    return Err(Mistake(mistake.to_owned()));
                }
                Outcome::Ok(None)
            }
            Ok((Some(status), output)) if !is_hit => {
                let argv = self
                    .target
                    .program
                    .as_ref()
                    .map_or(&[][..], |program| &program.argv);
                let how = failure(status, &output);
                if let Some(mistake) = status
                    .code()
                    .and_then(|code| mistakes::find(argv, code, &output))
                {
                    return Err(Mistake(format!("{mistake}: it {how}")));
                }
                let is_own = mistakes::has_assertion_beside_fault(&output);
                let how = if is_own { format!("{how}; {FAILED_BY_ITSELF}") } else { how };
                Outcome::Fail(Failure::Declined(how))
            }
            Ok(_) => Outcome::Info("it was killed".to_owned()),
            Err(why) if is_hit => Outcome::Fail(Failure::Unavailable(why)),
            Err(why) => Outcome::ClientBroken(format!(
                "{why}; a test command must be a program, or a script with a #! line and Unix \
                 line ends"
            )),
        })
    }

    /// Whether the container whose first process was `pid` has ended under a command. Linux kills
    /// the command before it reports the end of that process.
    async fn has_ended(&self, node: NodeId, pid: Option<i32>, command: Option<ExitStatus>) -> bool {
        let is_killed = command.and_then(|it| it.signal()) == Some(Signal::SIGKILL as i32);
        let until = Instant::now() + if is_killed { CONTAINER_ENDS_WITHIN } else { Duration::ZERO };
        loop {
            self.watch();
            let has_ended = !self.members[node.0].lock().keeps_running(pid);
            if has_ended || Instant::now() >= until {
                return has_ended;
            }
            sleep(END_POLL).await;
        }
    }

    fn test_task(&self, run: &TestRun<'_>, is_inside: bool) -> Result<NodeTask, String> {
        let suite = self.target.suite.as_ref().ok_or("the plan has no suite")?;
        let argv = [Template::literal(&format!("{}/{}", suite.dir, run.name))];
        let log = self.members[run.node.0].dir().join(LOG);
        if is_inside {
            return Ok(self.task(run.node, &argv)?.logging_to(log));
        }
        let mut task = match self.target.test_program().zip(self.target.program.as_ref()) {
            Some((command, program)) => {
                let mut task = self.task_of(run.node, command?, None);
                task.is_attended = true;
                task.into_client(program.dir.clone().into())
            }
            None => {
                let dir = self.sdk.scratch().ok_or("the clients have no directory")?;
                self.task_on_host(run.node, &argv)?.into_client(dir)
            }
        };
        self.export_cluster(&mut task);
        for (name, value) in self.sdk.env(NodeId::CLIENTS, false) {
            task.set_env(&name.to_string_lossy(), &value.to_string_lossy());
        }
        let place = self.place(run.node);
        for name in EXPORTED {
            let variable = format!("FAULTBENCH_{}", name.to_uppercase());
            task.set_env(&variable, &place.value(name).unwrap_or_default());
        }
        Ok(task.logging_to(log))
    }

    /// Tells a command of this machine how to reach each node, and how to ask for faults.
    fn export_cluster(&self, task: &mut NodeTask) {
        let nodes = self.topology.nodes();
        let addresses =
            nodes.map(|it| format!("{}={}", self.topology.name(it), self.addresses[it.0]));
        task.set_env("FAULTBENCH_ADDRESSES", &Vec::from_iter(addresses).join(" "));
        if let Some(run) = self.members[0].dir().ancestors().nth(2) {
            task.set_env(RUN_VARIABLE, &run.to_string_lossy());
        }
        if let Ok(own) = std::env::current_exe() {
            task.set_env("FAULTBENCH_BINARY", &own.to_string_lossy());
        }
    }
}

/// Continues a sentence about the command.
fn failure(status: ExitStatus, output: &str) -> String {
    let how = match status.code() {
        Some(code) => format!("exited with {code}"),
        None => format!("ended with {status}"),
    };
    let lines = output.lines().map(str::trim).filter(|it| !it.is_empty());
    let mut last = Vec::from_iter(lines.rev().take(LINES_QUOTED));
    last.reverse();
    let last = Vec::from_iter(last.iter().map(|it| clipped(it, LINE_CHARS_MAX)));
    match last.is_empty() {
        true => format!("{how} and printed nothing"),
        false => format!("{how} after printing \"{}\"", last.join(" / ")),
    }
}
