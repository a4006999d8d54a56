//! The fields that let a store start as its authors start it: a command, a port and a host name for
//! each node, a shared `localhost`, and fixed data paths.

use std::collections::BTreeSet;

use serde::{Deserialize, Deserializer};

use super::command_line::{CommandLine, Word, argv};
use super::process::SetupStep;
use super::{ClientKind, Description, Nodes, On, Probe, ProcessKind, Start};
use crate::targets::template::Template;
use crate::text::names::counted;
use crate::text::typed::OneOrMore;
use crate::topology::node::NodeId;

/// The placeholders by which a command names the nodes' own addresses.
const ADDRESSES: [&str; 5] = ["ip", "host", "peers", "others", "first"];
const HOST_NAME_BYTES_MAX: usize = 64;

/// Deserializes a list, or one string as a list of one. Commas mean nothing.
pub(super) fn strings<'de, D: Deserializer<'de>, T: From<String>>(
    from: D,
) -> Result<Vec<T>, D::Error> {
    Ok(match OneOrMore::deserialize(from)? {
        OneOrMore::Text(text) => vec![text.into()],
        OneOrMore::List(list) => list.into_iter().map(T::from).collect(),
    })
}

/// Removes each run of words that reads like `part`.
fn remove(words: &mut Vec<Word>, part: &[Word]) -> bool {
    let is_part = |run: &[Word]| run.iter().zip(part).all(|(a, b)| a.text == b.text);
    let before = words.len();
    while let Some(at) = words.windows(part.len()).position(is_part) {
        words.drain(at..at + part.len());
    }
    words.len() < before
}

fn words_of(line: &CommandLine, field: &str) -> Result<Vec<Word>, String> {
    let shown = match line {
        CommandLine::Line(line) => format!("{line:?}"),
        CommandLine::Words(words) => format!("{words:?}"),
    };
    match line.words() {
        Ok(words) if words.is_empty() => Err(format!("`{field}` has the empty entry {shown}")),
        read => read.map_err(|problem| format!("`{field}`: cannot read {shown}: {problem}")),
    }
}

impl Description {
    /// Makes one process of each of `commands`, and fills in `nodes` and `port`.
    pub(super) fn expand_commands(&mut self) -> Result<(), String> {
        self.port = self.ports.first().copied().unwrap_or(self.port);
        if self.commands.is_empty() {
            if self.first_start.is_empty() && self.setup.is_empty() {
                return Ok(());
            }
            return Err("`first-start` and `setup` need `commands`".to_owned());
        }
        if !self.role.is_empty() || self.has_hosts() {
            return Err("`commands` cannot be combined with roles or existing hosts".to_owned());
        }
        let mut shared = match &self.process[..] {
            [] => ProcessKind::default(),
            [only] if only.command.is_empty() => only.clone(),
            _ => {
                return Err(
                    "with `commands`, there can be one [[process]], without a `command`".to_owned(),
                );
            }
        };
        if self.nodes.max == 0 {
            let count = self.commands.len().max(self.ports.len());
            let [default, min, max] = [count.max(self.host_names.len()); 3];
            self.nodes = Nodes {
                default,
                min,
                max,
                hosts: Vec::new(),
            };
        }
        if (self.port != 0 || self.client_needs_port()) && !self.is_library() {
            let listens = Probe::Tcp(Template::of("{ip}:{port}"));
            shared.ready.get_or_insert(listens);
        }
        for line in &self.setup {
            let words = words_of(&CommandLine::Line(line.clone()), "setup")?;
            let (command, on) = (argv(&words, &self.dir), On::First);
            shared.setup.push(SetupStep { command, on });
        }
        self.process = self.processes_like(shared)?;
        self.find_python_modules();
        Ok(())
    }

    fn processes_like(&self, mut shared: ProcessKind) -> Result<Vec<ProcessKind>, String> {
        let commands = self.commands.iter().map(|line| words_of(line, "commands"));
        let commands = commands.collect::<Result<Vec<_>, _>>()?;
        let mut restarts = commands.clone();
        for text in &self.first_start {
            let part = words_of(&CommandLine::Line(text.clone()), "first-start")?;
            let changed = restarts.iter_mut().map(|words| remove(words, &part));
            if changed.filter(|is_changed| *is_changed).count() == 0 {
                return Err(format!(
                    "`first-start` has {text:?}, but none of `commands` has these words; write \
                     each command as it is at the first start"
                ));
            }
        }
        if restarts.iter().any(Vec::is_empty) {
            return Err("`first-start` leaves nothing of a command".to_owned());
        }
        let is_join = |word: &Word| word.text.starts_with('-') && word.text.contains("join");
        let joins = |words: &Vec<Word>| words.iter().any(is_join);
        let has_founder = !joins(&commands[0]) && commands.iter().any(joins);
        if has_founder || commands[1..] != restarts[1..] && commands[0] == restarts[0] {
            shared.start = Start::InOrder;
            shared.joins_first = true;
        }
        let process = |(first, later): (&Vec<Word>, &Vec<Word>)| {
            let mut process = shared.clone();
            process.command = argv(later, &self.dir);
            if first != later {
                process.first_command = Some(argv(first, &self.dir));
            }
            process
        };
        Ok(commands.iter().zip(&restarts).map(process).collect())
    }

    /// `python -m` looks in the working directory, which for the authors is that of their project.
    fn find_python_modules(&mut self) {
        let runs_module = |words: Vec<Word>| {
            let is_python = |word: &Word| word.text.contains("python");
            words.iter().any(is_python) && words.iter().any(|word| word.text == "-m")
        };
        if self
            .commands
            .iter()
            .flat_map(CommandLine::words)
            .any(runs_module)
        {
            let variable = self.env.entry("PYTHONPATH".to_owned());
            variable.or_insert_with(|| Template::of("{dir}"));
        }
    }

    pub(super) fn check_commands(&self) -> Result<(), String> {
        let commands = if self.commands.len() == 1 { 0 } else { self.commands.len() };
        for (field, count) in [
            ("commands", commands),
            ("ports", self.ports.len()),
            ("host-names", self.host_names.len()),
        ] {
            if count > 0 && (count != self.nodes.max || !self.role.is_empty()) {
                return Err(format!(
                    "`{field}` needs one entry for each node of a target without roles; it has \
                     {count}, but the target has {}",
                    counted(self.nodes.max, "node")
                ));
            }
        }
        if self.ports.contains(&0) {
            return Err("`ports` needs numbers from 1 to 65535".to_owned());
        }
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
        let mut seen = BTreeSet::from(["localhost"]);
        for name in &self.host_names {
            let fits = (1..=HOST_NAME_BYTES_MAX).contains(&name.len());
            if !(fits && name.chars().all(is_plain) && seen.insert(name)) {
                return Err(format!(
                    "`host-names` has {name:?}; each node needs a name of its own, other than \
                     localhost, with up to {HOST_NAME_BYTES_MAX} letters, digits and any of `-_.`"
                ));
            }
        }
        let options = self.options.keys().chain(self.lists.keys());
        let known = Vec::from_iter(options.map(String::as_str));
        self.data_paths
            .iter()
            .try_for_each(|path| path.check(&known))?;
        match self.field_for_namespaces() {
            Some(field) if self.has_hosts() || self.has_containers() => Err(format!(
                "`{field}` is for programs of this machine, not for containers or existing hosts"
            )),
            _ => Ok(()),
        }
    }

    pub(crate) fn client_needs_port(&self) -> bool {
        let mut templates = self.client.templates().into_iter();
        matches!(self.client, ClientKind::Resp | ClientKind::BuiltIn(_))
            || templates.any(|text| text.names(&["port"]))
    }

    /// The name of a field that cannot be followed without namespaces.
    pub(crate) fn field_for_namespaces(&self) -> Option<&'static str> {
        if self.shares_localhost() {
            Some("localhost")
        } else if !self.host_names.is_empty() {
            Some("host-names")
        } else if !self.data_paths.is_empty() {
            Some("data-paths")
        } else {
            None
        }
    }

    /// Whether the nodes and their clients reach each other at 127.0.0.1.
    pub(crate) fn shares_localhost(&self) -> bool {
        let words = self.process.iter().flat_map(|process| &process.command);
        let files = self
            .process
            .iter()
            .flat_map(|process| process.files.values());
        let mut words = words.chain(files).chain(self.env.values());
        let has_addresses = |word: &Template| word.names(&ADDRESSES) || self.lists_nodes(word);
        self.localhost.unwrap_or_else(|| {
            !(self.commands.is_empty() || self.is_library())
                && self.host_names.is_empty()
                && !words.any(has_addresses)
        })
    }

    /// The host names that lead to the node. `localhost` leads to each node at its own port.
    pub(crate) fn host_names_of(&self, node: NodeId) -> Vec<String> {
        let mut names = vec![self.name_of(node)];
        names.extend(self.host_names.get(node.0).cloned());
        if let Some(kind) = self.layout.get(node.0) {
            names.extend(kind.aliases.iter().cloned());
            names.extend(kind.container.iter().flat_map(|own| own.hostname.clone()));
        }
        if self.shares_localhost() {
            names.extend(["localhost", "127.0.0.1"].map(str::to_owned));
        }
        names
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(text: &str) -> Result<Description, String> {
        let text = format!("workloads = 'set'\nclient = 'resp'\n{text}");
        Description::parse(&text, "kv", "/nowhere".into())
    }

    fn shown(argv: &[Template]) -> String {
        Vec::from_iter(argv.iter().map(|word| word.render(|_| None))).join(" ")
    }

    #[test]
    fn each_node_has_its_own_command_and_port() {
        let text = "commands = ['kv -p 1 a', ['kv', '-p', '2', '-join', ':1', 'b']]
            ports = [1, 2]\nfirst-start = '-join :1'";
        let target = parsed(text).unwrap();
        assert_eq!((target.nodes.default, target.port_of(NodeId(1))), (2, 2));
        let [first, second] = [0, 1].map(|node| &target.processes(NodeId(node))[0]);
        assert!(first.first_command.is_none() && second.start == Start::InOrder);
        assert_eq!(shown(&second.command), "kv -p 2 b");
        assert_eq!(
            shown(second.first_command.as_ref().unwrap()),
            "kv -p 2 -join :1 b"
        );
        assert!(target.shares_localhost() && second.ready.is_some());
    }

    #[test]
    fn one_command_serves_every_node() {
        let target = parsed("nodes = 3\nport = 1\ncommands = ['kv {ip}']").unwrap();
        assert_eq!(shown(&target.processes(NodeId(2))[0].command), "kv {ip}");
        assert!(!target.shares_localhost());
    }

    #[test]
    fn lines_of_setup_run_in_order_on_the_first_node() {
        let text = "commands = ['kv 1', 'kv 2']\nports = [1, 2]\nsetup = ['ctl init', 'ctl add 2']";
        let target = parsed(text).unwrap();
        let steps = &target.processes(NodeId(0))[0].setup;
        let lines = Vec::from_iter(steps.iter().map(|step| shown(&step.command)));
        assert_eq!(lines, ["ctl init", "ctl add 2"]);
        assert!(steps.iter().all(|step| matches!(step.on, On::First)));
    }

    #[test]
    fn mistakes_are_named() {
        for (text, expected) in [
            (
                "commands = ['a', 'b']\nnodes = 3",
                "it has 2, but the target has 3",
            ),
            (
                "commands = ['a', 'b']\nports = [1]",
                "`ports` needs one entry",
            ),
            ("commands = ['a', ' ']", "empty entry"),
            ("commands = ['a', 'b {nope}']", "no placeholder {nope}"),
            (
                "commands = ['a']\ndata-paths = '/{nope}'",
                "no placeholder {nope}",
            ),
            (
                "commands = ['a -join']\nfirst-start = '-jion'",
                "none of `commands`",
            ),
            ("commands = ['a']\nfirst-start = 'a'", "leaves nothing"),
            (
                "commands = ['a']\nhost-names = ['x', 'x']",
                "a name of its own",
            ),
            (
                "commands = ['a']\n[[process]]\ncommand = ['b']",
                "without a `command`",
            ),
            ("nodes = 1\nfirst-start = 'x'", "need `commands`"),
        ] {
            let problem = parsed(text).unwrap_err();
            assert!(problem.contains(expected), "{text}: {problem}");
        }
    }
}
