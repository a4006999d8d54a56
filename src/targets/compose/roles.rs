//! Groups services into roles, and writes them as the tables of a target file.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use toml::{Table, Value};

use super::service::Service;
use crate::targets::description::container::{HealthTimes, Privileges};
use crate::targets::description::restart::Restart;
use crate::targets::template::Template;

/// The tables whose entries are overridden one by one.
const MERGED: [&str; 5] = ["env", "health", "after", "hosts", "ulimits"];

/// Numbered services with one image, such as `etcd0` to `etcd2`, become the nodes of one role.
pub fn of(services: &[Service]) -> Result<Table, String> {
    let dependencies = services.iter().flat_map(|service| &service.after);
    let awaited = dependencies.filter(|it| it.condition == "finished");
    let once: BTreeSet<&str> = awaited.map(|it| it.service.as_str()).collect();
    let mut groups: BTreeMap<_, BTreeMap<_, &Service>> = BTreeMap::new();
    for service in services {
        let name = service.name.as_str();
        let (stem, number) = numbered(name).filter(|_| service.replicas == 1).unzip();
        // Compose names an image that it builds after the service.
        let image = service
            .image
            .strip_suffix(name)
            .filter(|_| service.is_built);
        let image = image.unwrap_or(&service.image);
        let kind = (
            stem.unwrap_or(name),
            stem.is_some(),
            image,
            once.contains(name),
            service.is_exempt,
        );
        groups
            .entry(kind)
            .or_default()
            .insert((number, name), service);
    }
    let mut roles = Table::new();
    for ((stem, _, _, is_once, _), members) in groups {
        let mut tables = Vec::from_iter(members.values().map(|it| (&it.name, node(it, is_once))));
        if let [(name, table)] = &mut tables[..] {
            roles.insert((*name).clone(), std::mem::take(table).into());
            continue;
        }
        let mut role = tables[0].1.clone();
        role.retain(|key, value| tables.iter().all(|(_, it)| it.get(key) == Some(value)));
        let own = tables.into_iter().map(|(name, mut table)| {
            table.retain(|key, _| !role.contains_key(key));
            (name.clone(), Value::from(table))
        });
        let nodes = Table::from_iter(own);
        role.insert("node".into(), nodes.into());
        let mut name = stem.to_owned();
        while roles.contains_key(&name) || services.iter().any(|it| it.name == name) {
            name += "-nodes";
        }
        roles.insert(name, role.into());
    }
    services.iter().try_for_each(|it| check_texts(it, &roles))?;
    Ok(roles)
}

/// Placeholders such as `{db.port}` have no escape, so a service's own text must not look like one.
fn check_texts(service: &Service, roles: &Table) -> Result<(), String> {
    let commands = [
        &service.command,
        &service.entrypoint,
        &service.health.command,
    ];
    let words = commands
        .into_iter()
        .flatten()
        .chain(&service.setup)
        .flatten();
    for text in words.chain(service.env.values()) {
        let template = Template::of(&literal(text));
        let is_of_role = |name: &&str| {
            name.split('.')
                .next()
                .is_some_and(|it| roles.contains_key(it))
        };
        if let Some(name) = template.placeholders().find(is_of_role) {
            return Err(format!(
                "service {}: {{{name}}} would be taken for a placeholder; move the setting into a \
                 file, or rename the service to which it refers",
                service.name
            ));
        }
    }
    Ok(())
}

/// Splits `db-2` into `db` and 2.
fn numbered(name: &str) -> Option<(&str, u64)> {
    let stem = name.trim_end_matches(|c: char| c.is_ascii_digit());
    let number = name[stem.len()..].parse().ok()?;
    let stem = stem.trim_end_matches(['-', '_', '.']);
    (!stem.is_empty()).then_some((stem, number))
}

fn node(service: &Service, is_once: bool) -> Table {
    let mut table = Table::new();
    let mut set = |key: &str, value: Option<Value>| {
        table.extend(value.map(|value| (key.to_owned(), value)));
    };
    let (attachment, health) = (&service.attachment, &service.health);
    let flag = |is_on: bool| is_on.then_some(Value::Boolean(true));
    let text = |text: &Option<String>| text.clone().map(Value::from);
    set("image", Some(service.image.clone().into()));
    set("command", service.command.as_deref().map(argv));
    set("entrypoint", service.entrypoint.as_deref().map(argv));
    set("env", map(service.env.iter().map(|(k, v)| (k, literal(v)))));
    set("user", text(&service.user));
    set("workdir", text(&service.workdir));
    set("hostname", text(&service.hostname));
    set("once", flag(is_once));
    set("exempt", flag(service.is_exempt));
    set("restart", restart(service.restart));
    set("init-process", flag(service.launch.has_init));
    set("tty", flag(service.launch.has_terminal));
    set("stdin-open", flag(service.launch.keeps_input));
    set("no-new-privileges", flag(service.forbids_new_privileges));
    let own = Some(service.capabilities.clone()).filter(|it| *it != Privileges::usual());
    set("capabilities", own.map(Value::from));
    let ports = Vec::from_iter(attachment.ports.iter().copied().map(i64::from));
    set("expose", list(&ports));
    set("health", health.times.map(health_times));
    set("read-only", flag(service.is_read_only));
    set("stop-signal", text(&service.stop_signal));
    set("stop-timeout", service.stop_timeout.map(time));
    let limits = service.ulimits.iter();
    set("ulimits", map(limits.map(|(k, both)| (k, both.to_vec()))));
    let after = service.after.iter();
    set("after", map(after.map(|it| (&it.service, it.condition))));
    set("volumes", list(&service.mounts.volumes));
    set("tmpfs", list(&service.mounts.tmpfs));
    set("networks", list(&attachment.networks));
    set(
        "address",
        text(&attachment.address.map(|it| it.to_string())),
    );
    set("aliases", list(&attachment.aliases));
    set(
        "hosts",
        map(attachment.hosts.iter().map(|(k, v)| (k, &**v))),
    );
    let command = |words: &[String]| Table::from_iter([("command".to_owned(), argv(words))]);
    let probe = |words: &[String]| match words {
        [] => Value::from("none"),
        words => command(words).into(),
    };
    set("ready", health.command.as_deref().map(probe));
    let setup = Vec::from_iter(service.setup.iter().map(|words| command(words)));
    set("setup", list(&setup));
    let replicas = Some(service.replicas).filter(|count| *count > 1);
    set("nodes", replicas.map(|count| i64::from(count).into()));
    table
}

fn time(time: Duration) -> Value {
    humantime::format_duration(time).to_string().into()
}

fn restart(policy: Restart) -> Option<Value> {
    match policy {
        Restart::Never => None,
        Restart::Always => Some(true.into()),
        Restart::OnFailure { .. } => Some(policy.to_string().into()),
    }
}

fn health_times(times: HealthTimes) -> Value {
    let all = [
        ("interval", times.interval),
        ("timeout", times.timeout),
        ("start-period", times.start_period),
        ("start-interval", times.start_interval),
    ];
    let given = all
        .into_iter()
        .filter_map(|(key, it)| Some((key.to_owned(), time(it?))));
    Value::Table(given.collect())
}

fn list<'a, T: Clone + Into<Value> + 'a>(items: impl IntoIterator<Item = &'a T>) -> Option<Value> {
    let items = Vec::from_iter(items.into_iter().cloned().map(T::into));
    (!items.is_empty()).then_some(Value::Array(items))
}

fn map<'a>(entries: impl Iterator<Item = (&'a String, impl Into<Value>)>) -> Option<Value> {
    let table = Table::from_iter(entries.map(|(key, value)| (key.clone(), value.into())));
    (!table.is_empty()).then_some(Value::Table(table))
}

fn argv(words: &[String]) -> Value {
    Value::Array(words.iter().map(|word| literal(word).into()).collect())
}

/// Escapes what a target file would take for a placeholder.
pub fn literal(text: &str) -> String {
    let mut parts = text.split('{');
    let mut out = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let is_placeholder = |(name, _): &(&str, &str)| {
            let template = Template::of(&format!("{{{name}}}"));
            !name.contains('.') && template.placeholders().next().is_some()
        };
        out += &match part.split_once('}').filter(is_placeholder) {
            Some((name, rest)) => format!("{{{{{name}}}}}{rest}"),
            None => format!("{{{part}"),
        };
    }
    out
}

/// Applies a target file's `[role.NAME]`. Its keys also override those of single services.
pub fn override_with(role: &mut Table, own: &Table) {
    for (key, value) in own.iter().filter(|(key, _)| *key != "node") {
        let nodes = role.get_mut("node").and_then(Value::as_table_mut);
        let nodes = nodes.into_iter().flat_map(|nodes| nodes.iter_mut());
        for node in nodes.filter_map(|(_, node)| node.as_table_mut()) {
            if node.contains_key(key) {
                set(node, key, value);
            }
        }
        set(role, key, value);
    }
    match (role.get_mut("node"), own.get("node")) {
        (Some(Value::Table(nodes)), Some(Value::Table(own))) => {
            for (name, own) in own {
                match (nodes.get_mut(name), own) {
                    (Some(Value::Table(node)), Value::Table(own)) => override_with(node, own),
                    _ => drop(nodes.insert(name.clone(), own.clone())),
                }
            }
        }
        (_, own) => role.extend(own.map(|own| ("node".to_owned(), own.clone()))),
    }
}

fn set(table: &mut Table, key: &str, value: &Value) {
    match (table.get_mut(key), value) {
        (Some(Value::Table(old)), Value::Table(new)) if MERGED.contains(&key) => {
            old.extend(new.clone());
        }
        _ => drop(table.insert(key.to_owned(), value.clone())),
    }
}
