//! `faultbench new target`: writes a commented target file.

use std::fs::File;
use std::io::{self, IsTerminal, Read, Write};
use std::path::{Path, PathBuf};

use clap::Args;
use toml::{Table, Value};

use super::images::{Known, known};
use crate::cli::{CommandResult, Failure};
use crate::plan::portable::{dir_of, relative};
use crate::targets::compose::{Compose, FILE_NAMES, Source};
use crate::targets::description::{Description, FILE_BYTES_MAX};
use crate::text::shell;
use crate::verdict::Exit;

#[derive(Args)]
pub struct TargetArgs {
    /// The file to write, or `-` to print it
    #[arg(default_value = "target.toml")]
    file: PathBuf,

    /// The compose file [default: the one in the directory of FILE, if any]
    #[arg(long, value_name = "FILE")]
    compose: Option<PathBuf>,

    /// A Procfile, or a file with the command of each node as in a README; `-` reads pasted lines
    /// [default: the Procfile in the directory of FILE, if there is no compose file]
    #[arg(long, value_name = "FILE", conflicts_with_all = ["compose", "expand", "replicated"])]
    commands: Option<PathBuf>,

    /// Write the services out as roles instead of referring to the compose file. This includes the
    /// values of their variables
    #[arg(long)]
    expand: bool,

    /// Write the form for a replicated store, whose nodes are all alike
    #[arg(long, conflicts_with_all = ["compose", "expand"])]
    replicated: bool,
}

const REPLICATED: &str = include_str!("replicated.toml");

const WITHOUT_COMPOSE: &str = r#"# A system under test. Replace the commands, and then try it with `faultbench probe FILE`.
# For a replicated store, see `faultbench new target --commands -` and `--replicated`.

# The role that clients call, and what they ask of it. See `faultbench list workloads`.
serves = "app"
workloads = ["register"]
# Reads a number with GET and writes it with PUT. For other protocols, see `faultbench new client`.
client.http = "http://{ip}:{port}/kv/{key}"
# A campaign tries every fault. Beyond partitions, crashes and clocks, only these can fail it.
survives = ["power"]

# A role is a group of nodes that do the same job. Each node has its own address, {ip}, and runs in
# its own directory, {data}.
[role.db]
port = 6379
command = ["redis-server", "--bind", "{ip}", "--protected-mode", "no", "--appendonly", "yes",
    "--appendfsync", "always"]
# To run a container instead of this machine's program:
# image = "redis:7"

[role.app]
nodes = 2
port = 8080
after = "db"
# {dir} is the directory of this file, and {db} is the address of that role's first node.
command = ["{dir}/app", "--listen", "{ip}:{port}", "--db", "{db}:{db.port}"]
# By default, a node is ready when its port is open.
# ready.http = "http://{ip}:{port}/health"
"#;

const WITHOUT_CLIENT: &str = r#"# Without a client, a run checks only that no service crashes and that health checks recover.
# To check data too, name the role that clients call and say how to call it:
# serves = ROLE
# port = 8080
# workloads = ["register"]
# client.http = "http://{ip}:{port}/kv/{key}"
# For other protocols, see `faultbench new client`.
"#;

pub fn main(args: &TargetArgs) -> CommandResult {
    let dir = dir_of(&args.file);
    let named = |path: &Path, error: String| Failure::usage(format!("{}: {error}", path.display()));
    let dir = dir
        .canonicalize()
        .map_err(|it| named(dir, it.to_string()))?;
    let mut nearby = FILE_NAMES.iter().map(|name| dir.join(name));
    let compose = args.compose.clone().or(nearby.find(|path| path.is_file()));
    let procfile = dir.join("Procfile");
    let of_file = |file: &Path| of_commands(file, &dir).map_err(|error| named(file, error));
    let text = match (&args.commands, compose) {
        _ if args.replicated => REPLICATED.to_owned(),
        (Some(file), _) => of_file(file)?,
        (None, None) if args.expand => {
            return Err(Failure::usage("--expand needs --compose FILE"));
        }
        (None, None) if procfile.is_file() => of_file(&procfile)?,
        (None, None) => WITHOUT_COMPOSE.to_owned(),
        (None, Some(file)) => {
            let source = Source {
                file,
                ..Source::default()
            };
            let compose = Compose::read(&source, Path::new("."));
            let compose = compose.map_err(|error| named(&source.file, error))?;
            for warning in &compose.warnings {
                errln!("warning: {warning}");
            }
            of_compose(&compose, &dir, args.expand)
        }
    };
    if let Err(problem) = Description::parse(&text, "target", dir) {
        errln!("warning: the target needs a change before it can run: {problem}");
    }
    if args.file == Path::new("-") {
        out!("{text}");
        return Ok(Exit::Valid);
    }
    let written = File::create_new(&args.file).and_then(|mut it| it.write_all(text.as_bytes()));
    written.map_err(|error| named(&args.file, format!("{error}; give another file")))?;
    let file = shell::quote(&args.file.to_string_lossy());
    outln!("wrote {file}\nReview it, and then run `faultbench probe {file}`.");
    Ok(Exit::Valid)
}

fn of_commands(file: &Path, dir: &Path) -> Result<String, String> {
    let mut text = String::new();
    let read = if file == Path::new("-") {
        if io::stdin().is_terminal() {
            errln!("Paste the command of each node, and then press Ctrl-D.");
        }
        io::stdin()
            .take(FILE_BYTES_MAX + 1)
            .read_to_string(&mut text)
    } else {
        File::open(file).and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_string(&mut text))
    };
    if read.map_err(|error| format!("cannot read it: {error}"))? as u64 > FILE_BYTES_MAX {
        return Err(format!(
            "it is longer than {FILE_BYTES_MAX} bytes; give only the commands"
        ));
    }
    let draft = super::commands::draft(&text, dir)?;
    for warning in &draft.warnings {
        errln!("warning: {warning}");
    }
    Ok(draft.text)
}

/// A role of the compose file.
struct Role<'a> {
    name: &'a str,
    table: &'a Value,
    nodes: usize,
}

impl<'a> Role<'a> {
    fn of((name, table): (&'a String, &'a Value)) -> Role<'a> {
        let named = table.get("node").and_then(Value::as_table).map(Table::len);
        let replicas = table.get("nodes").and_then(Value::as_integer);
        let nodes = named.or(replicas.map(|count| count as usize)).unwrap_or(1);
        Role { name, table, nodes }
    }

    /// A setting of the role's first node.
    fn get(&self, key: &str) -> Option<&'a Value> {
        let nodes = self.table.get("node").and_then(Value::as_table);
        let first = nodes.and_then(|nodes| nodes.values().next()?.get(key));
        first.or(self.table.get(key))
    }

    fn image(&self) -> &'a str {
        self.get("image")
            .and_then(Value::as_str)
            .unwrap_or_default()
    }

    /// The name of an image that Compose builds begins with the project, which says nothing.
    fn store(&self, project: &str) -> Option<&'static Known> {
        let own = self.image().strip_prefix(&format!("{project}-"));
        let own = own.filter(|own| own.starts_with(self.name));
        known(own.unwrap_or(self.image())).filter(|_| self.get("once").is_none())
    }
}

fn of_compose(compose: &Compose, dir: &Path, is_expanded: bool) -> String {
    let roles = Vec::from_iter(compose.roles.iter().map(Role::of));
    let mut text = format!("name = \"{}\"\n", compose.name);
    if is_expanded {
        let seconds = compose.recovery_deadline.as_secs();
        text += &format!("recovery-deadline = \"{seconds}s\"\n");
    } else {
        text += "# The services form these roles, which faults can name, as in `kill:ROLE`:\n";
        for role in &roles {
            text += &format!(
                "#   {}: {} × {}\n",
                role.name,
                role.nodes,
                role.image().escape_debug()
            );
        }
        let path = relative(&compose.file, dir).display().to_string();
        text += &format!("compose = {}\n", Value::from(path));
    }
    // The largest cluster is most likely the one to test.
    let stores = roles
        .iter()
        .filter_map(|role| Some((role, role.store(&compose.name)?)));
    let chosen = stores.rev().max_by_key(|(role, _)| role.nodes);
    text += "\n";
    text += &match chosen {
        Some((role, store)) => proposal(role, store),
        None => WITHOUT_CLIENT.replace("ROLE", &format!("{:?}", roles[0].name)),
    };
    if is_expanded {
        let roles = Table::from_iter([("role".to_owned(), compose.roles.clone().into())]);
        return format!("{text}\n{roles}");
    }
    text + "\n# A role's table overrides the compose file. For example, a service that is meant to \
            exit needs:\n# [role.NAME]\n# once = true\n"
}

fn proposal(role: &Role, store: &Known) -> String {
    let Known { title, port, .. } = store;
    let workloads = Value::from(Vec::from_iter(store.workloads.split(' ')));
    let mut text = format!(
        "# The role that clients call. Its image looks like {title}.\nserves = {}\nport = {port}\n\
         # See `faultbench list workloads`.\nworkloads = {workloads}\n",
        Value::from(role.name)
    );
    text += "# A campaign tries every fault. Beyond partitions, crashes and clocks, only these can fail it.\n\
             survives = [\"power\"]\n";
    if !store.remark.is_empty() {
        text += &format!("# {}\n", store.remark);
    }
    text + &store.client_lines(|name| role.get("env")?.get(name))
}
