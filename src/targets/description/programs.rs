//! The commands and programs that a target file names.

use super::{Argv, Description, Probe};
use crate::targets::template::Template;

impl Description {
    /// The commands defined outside the `[[process]]` tables.
    pub(super) fn helpers(&self) -> impl Iterator<Item = &Argv> {
        let own = [
            &self.version,
            &self.stop,
            &self.wipe,
            &self.leader,
            &self.replace,
            &self.remove,
        ];
        let hooks = self.hook.iter().map(|hook| &hook.command);
        let leaders = self.role.values().flat_map(|role| &role.leader);
        let own = own.into_iter().chain(leaders);
        own.chain(hooks).chain(self.custom_commands())
    }

    /// Every program that the target runs on this machine, with its package if known.
    pub fn programs(&self) -> impl Iterator<Item = (&Template, Option<&str>)> {
        let client = self.client.program().and_then(|argv| argv.first());
        // Assume that helper programs are in the server's package.
        let package = self
            .process
            .first()
            .and_then(|process| process.package.as_deref());
        let helpers = self
            .helpers()
            .filter(|_| !self.has_containers())
            .filter_map(|argv| argv.first())
            .map(move |program| (program, package));
        let client = client.map(|program| (program, None));
        let processes = self.all_processes();
        let processes = processes.filter(|(node, _)| self.container(*node).is_none());
        let processes = processes.flat_map(|(_, process)| {
            let setup = process.setup.iter().map(|step| &step.command);
            let probe = match &process.ready {
                Some(Probe::Command(argv)) => Some(argv),
                _ => None,
            };
            let own = [&process.command, &process.init].into_iter();
            let argvs = own.chain(setup).chain(probe);
            argvs
                .filter_map(|argv| argv.first())
                .map(|program| (program, process.package.as_deref()))
        });
        // With existing hosts, the nodes' programs need not be installed on this machine.
        let on_nodes = processes.chain(helpers).filter(|_| !self.has_hosts());
        on_nodes.chain(client)
    }
}
