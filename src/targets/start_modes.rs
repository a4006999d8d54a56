//! Starts nodes with a different program or extra arguments, as required by the `upgrade`,
//! `config-drift` and `replace` faults.

use std::ffi::OsString;
use std::net::Ipv4Addr;
use std::path::Path;

use super::description::{ClientKind, Description, ProcessKind};
use super::place::Place;
use super::{NodeCommand, Target};
use crate::faults::effects::{Effects, Members};
use crate::faults::testbed::StartMode;
use crate::plan::Setting;
use crate::topology::node::NodeId;

/// Fails if a requested fault needs a start mode that is not configured.
pub fn check(description: &Description, setting: &Setting) -> Result<(), String> {
    if description.shares_localhost() && setting.virtual_time.is_some() {
        return Err(
            "in virtual time, the nodes cannot share localhost; write {ip} and {peers} into their \
             commands, and set `localhost = false`"
                .to_owned(),
        );
    }
    let asks = |has: fn(Effects) -> bool| setting.nemesis.iter().any(|it| has(it.effects()));
    if asks(Effects::is_upgrade) && setting.upgrades.is_empty() {
        return Err("the upgrade fault needs --upgrade-to PROGRAM=PATH".to_owned());
    }
    if let Some(path) = setting.upgrades.values().find(|path| !path.is_file()) {
        let path = path.display();
        return Err(format!("--upgrade-to: there is no program {path}"));
    }
    let has_driver = matches!(
        description.client,
        ClientKind::Embedded | ClientKind::BuiltIn(_)
    );
    if asks(|it| matches!(it.members, Members::Added | Members::Removed))
        && !has_driver
        && (description.remove.is_empty() || description.replace.is_empty())
    {
        return Err(
            "the grow and shrink faults need the commands `remove` and `replace` in the target file"
                .to_owned(),
        );
    }
    let has = |is_given: fn(&ProcessKind) -> bool| {
        let mut processes = description.all_processes();
        processes.any(|(_, process)| is_given(process))
    };
    let missing = match () {
        () if asks(|it| it.restart == Some(StartMode::Drifted))
            && !has(|it| !it.drift.is_empty()) =>
        {
            "drift"
        }
        () if asks(|it| it.restart == Some(StartMode::Joining))
            && !has(|it| it.join.is_some() || it.first_command.is_some()) =>
        {
            "join"
        }
        () => return Ok(()),
    };
    Err(format!(
        "target {} defines no start arguments for this fault: give one of its [[process]] tables \
         `{missing} = [\"--argument\", …]`",
        description.name
    ))
}

impl Target {
    /// The command that starts a process in the given mode. Fails if its program is not installed.
    pub fn start_command(
        &self,
        process: &ProcessKind,
        place: &Place<'_>,
        mode: StartMode,
        is_first: bool,
    ) -> Result<NodeCommand, String> {
        let argv = match &process.first_command {
            Some(first) if is_first => first,
            _ => &process.command,
        };
        let mut command = self.command_on_node(argv, place)?;
        let render = |word| OsString::from(self.render(word, place));
        match mode {
            StartMode::Usual | StartMode::Removed => {}
            StartMode::Drifted => command.args.extend(process.drift.iter().map(render)),
            StartMode::Joining => command
                .args
                .extend(process.join.iter().flatten().map(render)),
            StartMode::Upgraded => {
                let program = self.render(&process.command[0], place);
                let newer = self
                    .upgrades
                    .iter()
                    .find(|(name, _)| self.is_called(&program, name));
                command.program = newer.map_or(command.program, |(_, path)| path.clone());
            }
        }
        Ok(command)
    }

    /// Whether `name` is the path or the file name of `program`.
    fn is_called(&self, program: &str, name: &str) -> bool {
        let is_this = Path::new(program) == self.faultbench && name == "faultbench";
        is_this || program == name || Path::new(program).file_name() == Some(name.as_ref())
    }

    /// Fails if `--reference` would change nothing.
    pub(super) fn check_references(&self, setting: &Setting) -> Result<(), String> {
        for (name, path) in &setting.references {
            let programs = Vec::from_iter(self.programs().into_iter().map(|it| it.0));
            let problem = if !self
                .description
                .workloads
                .iter()
                .any(|it| self.description.has_grammar(it))
            {
                "the target has no workload with a grammar".to_owned()
            } else if !path.is_file() {
                format!("there is no program {}", path.display())
            } else if !programs.iter().any(|it| self.is_called(it, name)) {
                format!(
                    "the target does not run this program, but {}",
                    programs.join(", ")
                )
            } else {
                continue;
            };
            return Err(format!("--reference {name}: {problem}"));
        }
        Ok(())
    }

    /// Fails if `--upgrade-to` names a program that no node runs.
    pub(super) fn check_upgrades(&self) -> Result<(), String> {
        let nowhere = [Ipv4Addr::LOCALHOST];
        let place = self.place(NodeId(0), &nowhere, Path::new("/"));
        let started = self.description.all_processes();
        let started = started.filter(|(node, _)| self.description.container(*node).is_none());
        let started: Vec<String> = started
            .filter_map(|(_, process)| Some(self.render(process.command.first()?, &place)))
            .collect();
        let is_there = |name: &&String| started.iter().any(|s| self.is_called(s, name));
        match self.upgrades.keys().find(|name| !is_there(name)) {
            None => Ok(()),
            Some(name) => Err(format!(
                "--upgrade-to {name}: no node runs this program; the nodes run {}",
                started.join(", ")
            )),
        }
    }
}
