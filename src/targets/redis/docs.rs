//! Asks a server to describe its commands, with `COMMAND DOCS` and `COMMAND`.

use std::collections::BTreeMap;

use percent_encoding::percent_decode_str;
use tokio::net::TcpStream;

use super::wire::{Reply, Wire};
use crate::targets::access::Login;
use crate::text::shell::excerpt;

const DEFAULT_PORT: u16 = 6379;

#[derive(Debug, Default)]
pub struct Command {
    /// In capitals. A subcommand follows its command after a space.
    pub name: String,
    pub summary: String,
    /// Its data type or area, such as `list` or `server`.
    pub group: String,
    /// Its flags, ACL categories and tips, such as `readonly`, `@dangerous` and
    /// `nondeterministic_output`.
    pub flags: Vec<String>,
    pub arguments: Vec<Argument>,
}

#[derive(Debug, Default)]
pub struct Argument {
    pub name: String,
    /// Such as `key`, `integer`, `oneof` or `block`.
    pub kind: String,
    /// The word that comes before the value.
    pub token: String,
    pub is_optional: bool,
    pub is_multiple: bool,
    pub repeats_token: bool,
    pub arguments: Vec<Argument>,
}

/// No error has the whole URL, which may contain a password.
async fn connect(url: &str) -> Result<Wire, String> {
    let rest = url
        .strip_prefix("redis://")
        .ok_or("expected a file, or a URL of the form redis://[USER:PASSWORD@]HOST[:PORT]")?;
    let (login, host) = rest.rsplit_once('@').unwrap_or(("", rest));
    let host = host.split(['/', '?']).next().unwrap_or_default();
    let port = if host.contains(':') { String::new() } else { format!(":{DEFAULT_PORT}") };
    let failed = |it| format!("cannot connect to {host}{port}: {it}; start the server first");
    let stream = TcpStream::connect(format!("{host}{port}"))
        .await
        .map_err(failed)?;
    let mut wire = Wire::over(stream.peer_addr().map_err(failed)?, Box::new(stream), "");
    if !login.is_empty() {
        let decoded = |it| percent_decode_str(it).decode_utf8_lossy().into_owned();
        let (user, password) = login.split_once(':').unwrap_or(("", login));
        let login = Login {
            user: Some(decoded(user)).filter(|it| !it.is_empty()),
            password: decoded(password),
            tokens: Default::default(),
        };
        wire.log_in(&login).await?;
    }
    Ok(wire)
}

/// The commands, by name.
pub async fn commands(url: &str) -> Result<Vec<Command>, String> {
    let lacking = |why: &str| {
        format!(
            "the reply to COMMAND DOCS was {why}. If the server lacks that command, write \
             `workload.api.grammar.include = \"redis\"` in the target file"
        )
    };
    let mut wire = connect(url).await?;
    let docs = wire.ask(&[&"COMMAND", &"DOCS"]).await;
    let docs = docs.map_err(|it| lacking(&excerpt(&it.reason())))?;
    let mut all = BTreeMap::new();
    add_commands(&docs, &mut all);
    // Without flags, a draft can still tell the commands that have no key.
    if let Ok(infos) = wire.ask(&[&"COMMAND"]).await {
        add_flags(&infos, &mut all);
    }
    match all.is_empty() {
        true => Err(lacking("empty")),
        false => Ok(all.into_values().collect()),
    }
}

fn items(reply: &Reply) -> &[Reply] {
    if let Reply::List(items) = reply { items } else { &[] }
}

/// RESP2 has a map as a list of names and values.
fn field<'a>(map: &'a Reply, name: &str) -> &'a Reply {
    let found = items(map)
        .as_chunks::<2>()
        .0
        .iter()
        .find(|it| it[0].text() == Some(name));
    found.map_or(&Reply::Nil, |it| &it[1])
}

fn text(reply: &Reply) -> String {
    reply.text().unwrap_or_default().to_owned()
}

fn command_name(reply: &Reply) -> String {
    text(reply).to_uppercase().replace('|', " ")
}

fn add_commands(docs: &Reply, all: &mut BTreeMap<String, Command>) {
    for pair in items(docs).as_chunks::<2>().0 {
        let (name, subcommands) = (command_name(&pair[0]), field(&pair[1], "subcommands"));
        add_commands(subcommands, all);
        if items(subcommands).is_empty() {
            let module = field(&pair[1], "module").text().map(str::to_owned);
            let command = Command {
                name: name.clone(),
                summary: text(field(&pair[1], "summary")),
                group: module.unwrap_or_else(|| text(field(&pair[1], "group"))),
                flags: items(field(&pair[1], "doc_flags"))
                    .iter()
                    .map(text)
                    .collect(),
                arguments: arguments(&pair[1]),
            };
            all.insert(name, command);
        }
    }
}

fn arguments(of: &Reply) -> Vec<Argument> {
    let argument = |it| {
        let has = |flag| {
            items(field(it, "flags"))
                .iter()
                .any(|it| it.text() == Some(flag))
        };
        Argument {
            name: text(field(it, "name")),
            kind: text(field(it, "type")),
            token: text(field(it, "token")),
            is_optional: has("optional"),
            is_multiple: has("multiple"),
            repeats_token: has("multiple_token"),
            arguments: arguments(it),
        }
    };
    items(field(of, "arguments")).iter().map(argument).collect()
}

fn add_flags(infos: &Reply, all: &mut BTreeMap<String, Command>) {
    for info in items(infos) {
        let [name, flags, categories, tips, subcommands] =
            [0, 2, 6, 7, 9].map(|at| items(info).get(at).unwrap_or(&Reply::Nil));
        add_flags(subcommands, all);
        if let Some(command) = all.get_mut(&command_name(name)) {
            command.flags.extend(
                [flags, categories, tips]
                    .into_iter()
                    .flat_map(items)
                    .map(text),
            );
        }
    }
}
