//! Drafts a target file from the commands that start a store: a Procfile, or a part of a README.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::path::Path;

use faultbench_checkers::history::sorting::sort_few;
use toml::Value;

use crate::targets::description::command_line::{CommandLine, Word};
use crate::targets::description::named_ports::{addresses_in, client_ports};

/// Parts of the requests that form a cluster.
const OF_SETUP: [&str; 5] = ["init", "join", "member", "learner", "bootstrap"];
/// Programs that prepare or try a store, but are no node of it.
const TOOLS: [&str; 12] = [
    "cd", "curl", "echo", "git", "make", "mkdir", "pip", "rm", "set", "sleep", "source", "wait",
];

const CLIENT: &str = r#"workloads = ["register"]
# Reads with GET and writes with PUT. For other protocols, see the manual's "Built-in clients".
client.http = "http://{ip}:{port}/kv/{key}"
"#;

pub(super) struct Draft {
    pub text: String,
    pub warnings: Vec<String>,
}

struct Command {
    line: String,
    words: Vec<Word>,
}

impl Command {
    fn texts(&self) -> Vec<String> {
        self.words.iter().map(|word| word.text.clone()).collect()
    }

    /// Its last program and that one's arguments, as in `sleep 1 && ID=2 kv`.
    fn argv(&self) -> impl Iterator<Item = &Word> {
        let ends_command = |word: &Word| word.typed == "&&" || word.typed.ends_with(';');
        let last = self
            .words
            .rsplit(ends_command)
            .find(|words| !words.is_empty());
        last.unwrap_or_default()
            .iter()
            .skip_while(|word| word.is_assignment())
    }

    fn program(&self) -> &str {
        self.argv().next().map_or("", |word| &word.text)
    }

    fn is_tool(&self) -> bool {
        let subcommand = self.argv().nth(1).map_or("", |word| &word.text);
        TOOLS.contains(&self.program()) || ["build", "install"].contains(&subcommand)
    }

    /// Each option with this part in its name, with the address that follows it.
    fn options(&self, part: &str) -> Vec<String> {
        let with_value = |(at, word): (usize, &Word)| {
            let name = word.text.split('=').next()?;
            if !name.starts_with('-') || !name.contains(part) {
                return None;
            }
            let is_value = |next: &&Word| {
                let is_address =
                    addresses_in(&next.text).next().is_some() || next.text.parse::<u16>().is_ok();
                name == word.text && is_address && !next.text.starts_with('-')
            };
            Some(match self.words.get(at + 1).filter(is_value) {
                Some(value) => format!("{} {}", word.typed, value.typed),
                None => word.typed.clone(),
            })
        };
        self.words
            .iter()
            .enumerate()
            .filter_map(with_value)
            .collect()
    }
}

/// Leaves out comments, prompts, Markdown's fences and the names of a Procfile.
fn commands_in(text: &str) -> Result<Vec<Command>, String> {
    let mut commands = Vec::new();
    for line in text
        .replace("\r\n", "\n")
        .replace('\r', "\n")
        // A web page may have spaces that do not break.
        .replace('\u{a0}', " ")
        .replace("\\\n", " ")
        .lines()
        .map(str::trim)
    {
        let is_name = |name: &str| {
            name.chars()
                .all(|c| c.is_alphanumeric() || "-_".contains(c))
        };
        let named = line.split_once(": ").filter(|(name, _)| is_name(name));
        let line = named.map_or(line, |(_, command)| command);
        let line = line.trim_start_matches("$ ").trim_start_matches("export ");
        if line.starts_with("```") {
            continue;
        }
        let words = CommandLine::Line(line.to_owned()).words();
        let words = words.map_err(|problem| format!("cannot read {line:?}: {problem}"))?;
        if !words.is_empty() {
            let line = Vec::from_iter(words.iter().map(|word| &*word.typed)).join(" ");
            commands.push(Command { line, words });
        }
    }
    Ok(commands)
}

fn list(key: &str, entries: impl IntoIterator<Item = String>) -> String {
    match Vec::from_iter(entries) {
        entries if entries.is_empty() => String::new(),
        entries => format!("{key} = {}\n", Value::from(entries)),
    }
}

fn lines(key: &str, commands: &[Command]) -> String {
    let line = |command: &Command| format!("    {},\n", Value::from(&*command.line));
    match commands {
        [] => String::new(),
        [only] => list(key, [only.line.clone()]),
        _ => format!(
            "{key} = [\n{}]\n",
            String::from_iter(commands.iter().map(line))
        ),
    }
}

/// What only the first node has to found the cluster, and what only the others have to join it.
fn first_start(nodes: &[Command]) -> BTreeSet<String> {
    let of_others = |part| BTreeSet::from_iter(nodes[1..].iter().flat_map(|n| n.options(part)));
    let mut options = BTreeSet::new();
    if nodes[0].options("join").is_empty() {
        options.extend(of_others("join"));
    }
    if of_others("bootstrap").is_empty() {
        options.extend(nodes[0].options("bootstrap"));
    }
    options
}

/// The absolute paths that are no input. A path with an extension is taken for a file.
fn data_paths(nodes: &[Command]) -> BTreeSet<String> {
    let data_path = |word: &Word| {
        let path = Path::new(word.option_and_value().1);
        let is_other = word.text.contains([':', '$']) || word.text.starts_with("PYTHONPATH=");
        if !path.is_absolute() || path.is_file() || is_other || path.starts_with("/dev") {
            return None;
        }
        let dir = if path.extension().is_some() { path.parent()? } else { path };
        Some(dir.display().to_string())
    };
    let of_node = |node: &Command| {
        let arguments = node.words.iter().filter(|word| word.text != node.program());
        Vec::from_iter(arguments.filter_map(data_path))
    };
    nodes.iter().flat_map(of_node).collect()
}

/// The hosts in the addresses of these words, other than this machine.
fn hosts(words: &[String]) -> Vec<String> {
    let is_other = |host: &&str| {
        let is_local = host
            .parse()
            .is_ok_and(|ip: Ipv4Addr| ip.is_loopback() || ip.is_unspecified());
        let is_name = host
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c));
        is_name && !is_local && *host != "localhost" && !host.chars().all(|c| c.is_ascii_digit())
    };
    let all = words.iter().flat_map(|word| addresses_in(word));
    let all = BTreeSet::from_iter(all.map(|(host, _)| host).filter(is_other));
    let mut hosts = Vec::from_iter(all.into_iter().map(str::to_owned));
    // `kv10` comes after `kv9`.
    sort_few(&mut hosts, String::len);
    hosts
}

fn ports(nodes: &[Command]) -> String {
    let named = client_ports(&Vec::from_iter(nodes.iter().map(Command::texts)));
    match named.into_iter().collect::<Option<Vec<u16>>>() {
        None => "# The commands name no client ports. `faultbench probe` finds them.\n".to_owned(),
        Some(ports) if ports.iter().all(|port| *port == ports[0]) => {
            format!("port = {}\n", ports[0])
        }
        Some(ports) => format!("ports = {ports:?}\n"),
    }
}

/// `dir` is the directory of the target file.
pub(super) fn draft(text: &str, dir: &Path) -> Result<Draft, String> {
    let (variables, commands): (Vec<_>, Vec<_>) =
        (commands_in(text)?.into_iter()).partition(|command| command.program().is_empty());
    let servers = Vec::from_iter(commands.iter().filter(|command| !command.is_tool()));
    let count = |program: &&str| servers.iter().filter(|c| c.program() == *program).count();
    let programs = servers.iter().rev().map(|command| command.program());
    let program = programs.max_by_key(count).map(str::to_owned);
    let program = program.ok_or("it has no command that starts a node; give one on each line")?;
    let (nodes, others): (Vec<_>, Vec<_>) =
        (commands.into_iter()).partition(|c| c.program() == program && !c.is_tool());
    let (setup, left_out): (Vec<_>, Vec<_>) = others.into_iter().partition(|command| {
        command.program() == "curl" && OF_SETUP.iter().any(|part| command.line.contains(part))
    });
    let left_out = left_out
        .iter()
        .map(|other| format!("left out `{}`", other.line));
    let mut warnings = Vec::from_iter(left_out);
    if ["go", "cargo", "mvn", "gradle", "./gradlew", "npm", "docker"].contains(&&*program) {
        warnings.push(format!(
            "each node starts in its own data directory, where `{program}` does not find the \
             project; build the program first, and name it in `commands`"
        ));
    }
    let mut env = BTreeMap::new();
    for word in variables.iter().flat_map(|command| &command.words) {
        let (name, value) = word.option_and_value();
        if value.contains('$') {
            warnings.push(format!(
                "`env` expands no variables; write out {}",
                word.text
            ));
        }
        let is_project =
            name.ends_with("PATH=") && !value.starts_with('/') && dir.join(value).exists();
        let value = if is_project { format!("{{dir}}/{value}") } else { value.to_owned() };
        env.insert(name.trim_end_matches('='), value);
    }
    let words = nodes
        .iter()
        .flat_map(Command::texts)
        .chain(env.values().cloned());
    let mut hosts = hosts(&Vec::from_iter(words));
    let has_ip = hosts.iter().any(|host| host.parse::<Ipv4Addr>().is_ok());
    if !hosts.is_empty() && (has_ip || hosts.len() != nodes.len()) {
        warnings.push(format!(
            "the commands name {}; write {{ip}} and {{peers}} instead, or set `host-names`",
            hosts.join(", ")
        ));
        hosts.clear();
    }
    let mut text = lines("commands", &nodes) + &ports(&nodes);
    text += &list("host-names", hosts);
    text += &list("first-start", first_start(&nodes));
    text += &list("data-paths", data_paths(&nodes));
    text += &lines("setup", &setup);
    for (name, value) in env {
        text += &format!("env.{name} = {}\n", Value::from(value));
    }
    text += CLIENT;
    Ok(Draft { text, warnings })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::targets::description::Description;

    fn drafted(text: &str) -> Draft {
        let draft = draft(text, Path::new("/nowhere")).unwrap();
        Description::parse(&draft.text, "kv", "/nowhere".into()).unwrap();
        draft
    }

    #[test]
    fn a_readme_gives_ports_paths_and_the_first_start() {
        let Draft { text, warnings } = drafted(
            "```sh\n$ go build\nexport LEVEL=info\n# The first node:\n\
             $ ./kv -bootstrap /no/kv0 &\n\
             $ ./kv -http :7001 -raft :8001 \\\n -join :7000 /no/kv1 > log &\n\
             $ ./kv -http :7002 -raft :8002 -join :7000 /no/kv2/kv.db\n\
             $ curl localhost:7000/init\n$ curl localhost:7000/key\n```",
        );
        for line in [
            r#"    "./kv -http :7001 -raft :8001 -join :7000 /no/kv1","#,
            "ports = [7000, 7001, 7002]",
            r#"first-start = ["-bootstrap", "-join :7000"]"#,
            r#"data-paths = ["/no/kv0", "/no/kv1", "/no/kv2"]"#,
            r#"setup = ["curl localhost:7000/init"]"#,
            r#"env.LEVEL = "info""#,
        ] {
            assert!(text.lines().any(|own| own == line), "{line} in {text}");
        }
        assert_eq!(
            warnings,
            ["left out `go build`", "left out `curl localhost:7000/key`"]
        );
    }

    #[test]
    fn a_procfile_gives_host_names() {
        let text = "a: kv --port\u{a0}7000 --peers kv2:8000\rb: sleep 1 && kv --port 7000 --peers kv1:8000";
        let Draft { text, .. } = drafted(text);
        assert!(
            text.contains("port = 7000\nhost-names = [\"kv1\", \"kv2\"]\n"),
            "{text}"
        );
    }

    #[test]
    fn text_without_a_node_is_refused() {
        assert!(draft("# Start it\nmake\n", Path::new("/")).is_err());
    }
}
