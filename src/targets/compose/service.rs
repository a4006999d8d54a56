//! One service of a compose file.

use std::collections::BTreeMap;
use std::time::Duration;

use super::fields::{Field, Fields, Notes};
use super::mounts::Mounts;
use super::networks::Attachment;
use super::project::{Project, read_text};
use super::variables::Values;
use super::{keys, words};
use crate::targets::description::container::{HealthTimes, Launch, Privileges};
use crate::targets::description::restart::Restart;

/// Docker's default.
const HEALTH_RETRIES: u32 = 3;
const EXEMPT: &str = "com.antithesis.exclude_from_faults";

#[derive(Debug, Clone, Default)]
pub struct Service {
    pub name: String,
    pub image: String,
    /// Whether Compose builds the image.
    pub is_built: bool,
    pub replicas: u16,
    pub command: Option<Vec<String>>,
    pub entrypoint: Option<Vec<String>>,
    pub env: Values,
    pub user: Option<String>,
    pub workdir: Option<String>,
    pub hostname: Option<String>,
    pub restart: Restart,
    pub launch: Launch,
    pub capabilities: Vec<String>,
    pub forbids_new_privileges: bool,
    /// A label excludes it from faults.
    pub is_exempt: bool,
    pub is_read_only: bool,
    pub stop_signal: Option<String>,
    pub stop_timeout: Option<Duration>,
    /// Soft and hard limits.
    pub ulimits: BTreeMap<String, [i64; 2]>,
    pub health: Health,
    /// From `post_start`.
    pub setup: Vec<Vec<String>>,
    pub after: Vec<Dependency>,
    /// From `links`: another service, and the name under which this one calls it.
    pub links: Vec<(String, String)>,
    pub mounts: Mounts,
    pub attachment: Attachment,
}

#[derive(Debug, Clone, Default)]
pub struct Health {
    /// `None` uses the image's check. An empty command turns that off.
    pub command: Option<Vec<String>>,
    /// How long Docker would wait before it calls the service unhealthy.
    pub patience: Duration,
    pub times: Option<HealthTimes>,
}

#[derive(Debug, Clone)]
pub struct Dependency {
    pub service: String,
    /// As `after` spells it: `started`, `ready` or `finished`.
    pub condition: &'static str,
    pub is_required: bool,
}

impl Service {
    pub fn read(name: &str, mut fields: Fields, project: &mut Project) -> Result<Service, String> {
        // Only the user's own tool reads what is below `build`.
        let is_built = fields.get("build").is_some();
        let image = fields.text("image")?.map(str::to_owned);
        let image = image.or_else(|| is_built.then(|| format!("{}-{name}", project.name)));
        let notes = &mut project.notes;
        let mut command = |key| fields.get(key).map(|it| argv(&it, notes)).transpose();
        let (command, entrypoint) = (command("command")?, command("entrypoint")?);
        let mut service = Service {
            name: name.to_owned(),
            is_built,
            command,
            entrypoint,
            user: fields.text("user")?.map(str::to_owned),
            workdir: fields.text("working_dir")?.map(str::to_owned),
            hostname: fields.text("hostname")?.map(str::to_owned),
            is_read_only: fields.flag("read_only")?.unwrap_or(false),
            launch: Launch {
                has_init: fields.flag("init")?.unwrap_or(false),
                has_terminal: fields.flag("tty")?.unwrap_or(false),
                keeps_input: fields.flag("stdin_open")?.unwrap_or(false),
            },
            capabilities: capabilities(&mut fields, notes)?,
            stop_signal: fields.text("stop_signal")?.map(str::to_owned),
            stop_timeout: fields.time("stop_grace_period")?,
            ulimits: ulimits(&mut fields, notes)?,
            is_exempt: is_exempt(&mut fields, notes)?,
            health: health(&mut fields, notes)?,
            env: environment(&mut fields, project)?,
            mounts: Mounts::read(&mut fields, project)?,
            attachment: Attachment::read(&mut fields, project)?,
            ..Service::default()
        };
        let container = fields.text("container_name")?.map(str::to_owned);
        service.read_deployment(&mut fields, &mut project.notes)?;
        service.attachment.aliases.insert(match service.replicas {
            1 => container.unwrap_or_else(|| format!("{}-{name}-1", project.name)),
            _ => format!("{}-{name}-{{n}}", project.name),
        });
        service.read_dependencies(&mut fields, &mut project.notes)?;
        service.read_privileges(&mut fields, &mut project.notes)?;
        let lacks_image = fields.field().error("it needs `image` or `build`");
        fields.finish(&keys::SERVICE, &mut project.notes)?;
        service.image = image.ok_or(lacks_image)?;
        Ok(service)
    }

    fn read_deployment(&mut self, fields: &mut Fields, notes: &mut Notes) -> Result<(), String> {
        let restart = |it: &Field| it.text()?.parse::<Restart>().map_err(|why| it.error(why));
        let mut replicas = fields.get("scale");
        if let Some(policy) = fields.get("restart") {
            self.restart = restart(&policy)?;
        }
        if let Some(deploy) = fields.get("deploy") {
            let mut deploy = deploy.fields()?;
            replicas = deploy.get("replicas").or(replicas);
            if let Some(policy) = deploy.get("restart_policy") {
                let mut policy = policy.fields()?;
                self.restart = policy
                    .get("condition")
                    .as_ref()
                    .map_or(Ok(Restart::Always), restart)?;
                if let Some(times) = policy.get("max_attempts")
                    && let Restart::OnFailure { times_max } = &mut self.restart
                {
                    *times_max = times.number()?;
                }
                policy.finish(&keys::RESTART_POLICY, notes)?;
            }
            deploy.finish(&keys::DEPLOY, notes)?;
        }
        self.replicas = replicas.map_or(Ok(1), |count| count.number())?;
        Ok(())
    }

    fn read_dependencies(&mut self, fields: &mut Fields, notes: &mut Notes) -> Result<(), String> {
        for (service, field) in fields.named("depends_on")? {
            let mut options = field.fields()?;
            let condition = match options.text("condition")? {
                None | Some("service_started") => "started",
                Some("service_healthy") => "ready",
                Some("service_completed_successfully") => "finished",
                Some(other) => {
                    return Err(field.error(format_args!(
                        "expected service_started, service_healthy or \
                         service_completed_successfully, not {other:?}"
                    )));
                }
            };
            self.after.push(Dependency {
                service: service.to_owned(),
                condition,
                is_required: options.flag("required")?.unwrap_or(true),
            });
            options.finish(&keys::DEPENDENCY, notes)?;
        }
        for link in fields.texts("links")? {
            let (service, alias) = link.split_once(':').unwrap_or((&link, &link));
            self.links.push((service.to_owned(), alias.to_owned()));
            if self.after.iter().all(|it| it.service != service) {
                self.after.push(Dependency {
                    service: service.to_owned(),
                    condition: "started",
                    is_required: true,
                });
            }
        }
        Ok(())
    }

    /// Reads the keys that are accepted only if they ask for no more than the service has anyway.
    fn read_privileges(&mut self, fields: &mut Fields, notes: &mut Notes) -> Result<(), String> {
        let is_root = |user: &str| matches!(user.split(':').next(), Some("root" | "0"));
        for item in fields.items("security_opt") {
            match item
                .text()?
                .split_once([':', '='])
                .unwrap_or((item.text()?, "true"))
            {
                ("no-new-privileges", flag) => self.forbids_new_privileges = flag != "false",
                ("seccomp" | "apparmor", "unconfined") | ("label", "disable") => {}
                _ => item.ignore(notes),
            }
        }
        for item in fields.items("group_add") {
            if !self.user.as_deref().is_some_and(is_root) {
                return Err(item.unsupported("name one group in `user`, as USER:GROUP"));
            }
            item.ignore(notes);
        }
        for item in fields.items("post_start") {
            let mut hook = item.fields()?;
            if let Some(user) = hook.get("user") {
                match self.user.as_deref() {
                    Some(own) if own == user.text()? => {}
                    // Most images run as root. In any other, a command that needs root fails.
                    None if is_root(user.text()?) => user.ignore(notes),
                    _ => return Err(user.unsupported("the command runs as the service's user")),
                }
            }
            let command = hook.get("command");
            let command = command.ok_or_else(|| item.error("it needs `command`"))?;
            self.setup.push(argv(&command, notes)?);
            hook.finish(&keys::HOOK, notes)?;
        }
        Ok(())
    }
}

/// As in Docker, `cap_add` wins over `cap_drop`.
fn capabilities(service: &mut Fields, notes: &mut Notes) -> Result<Vec<String>, String> {
    let name = |text: &str| text.to_uppercase().trim_start_matches("CAP_").to_owned();
    let mut all = Privileges::usual();
    for dropped in service.texts("cap_drop")?.iter().map(|it| name(it)) {
        all.retain(|it| dropped != *it && dropped != "ALL");
    }
    for item in service.items("cap_add") {
        let added = name(item.text()?);
        if keys::HARMLESS_CAPABILITIES.split(' ').any(|it| it == added) {
            item.ignore(notes);
        } else if Privileges::possible().all(|it| it != added) {
            return Err(item.unsupported(&format!("containers cannot get {added}")));
        } else if !all.contains(&added) {
            all.push(added);
        }
    }
    Ok(all)
}

/// Other labels are ignored.
fn is_exempt(service: &mut Fields, notes: &mut Notes) -> Result<bool, String> {
    let Some(labels) = service.get("labels") else {
        return Ok(false);
    };
    let all = labels.named()?;
    let is_it = |(entry, _): &(&str, Field)| entry.split('=').next() == Some(EXEMPT);
    if !all.iter().all(is_it) {
        labels.ignore(notes);
    }
    Ok(all.iter().any(is_it))
}

fn argv(field: &Field, notes: &mut Notes) -> Result<Vec<String>, String> {
    if field.is_list() {
        return field.texts();
    }
    let (words, dropped) = words::split(field.text()?).map_err(|problem| field.error(problem))?;
    if !dropped.is_empty() {
        notes.warnings.push(field.error(format_args!(
            "{:?} is dropped, as in Compose, because no shell runs the command",
            dropped.trim()
        )));
    }
    Ok(words)
}

fn health(service: &mut Fields, notes: &mut Notes) -> Result<Health, String> {
    let Some(field) = service.get("healthcheck") else {
        return Ok(Health::default());
    };
    let mut fields = field.fields()?;
    let shell = |words: &[String]| [&["/bin/sh".to_owned(), "-c".to_owned()], words].concat();
    let command = match fields.get("test") {
        None => None,
        Some(test) if !test.is_list() => Some(shell(&test.texts()?)),
        Some(test) => match test.texts()?.split_first() {
            None => None,
            Some((kind, _)) if kind == "NONE" => Some(Vec::new()),
            Some((kind, words @ [_, ..])) if kind == "CMD" => Some(words.to_vec()),
            Some((kind, words @ [_, ..])) if kind == "CMD-SHELL" => Some(shell(words)),
            Some(_) => return Err(test.error("expected CMD or CMD-SHELL and a command, or NONE")),
        },
    };
    let is_disabled = fields.flag("disable")?.unwrap_or(false);
    let retries = fields.get("retries").map(|it| it.number()).transpose()?;
    let times = HealthTimes {
        interval: fields.time("interval")?,
        timeout: fields.time("timeout")?,
        start_period: fields.time("start_period")?,
        start_interval: fields.time("start_interval")?,
    };
    let interval = times.interval.unwrap_or(HealthTimes::INTERVAL);
    let checking = interval.saturating_mul(retries.unwrap_or(HEALTH_RETRIES));
    let health = Health {
        command: if is_disabled { Some(Vec::new()) } else { command },
        patience: checking.saturating_add(times.start_period.unwrap_or_default()),
        times: (!is_disabled).then_some(times),
    };
    fields.finish(&keys::NONE, notes)?;
    Ok(health)
}

/// `environment` overrides the files in `env_file`, and later files override earlier ones.
fn environment(service: &mut Fields, project: &mut Project) -> Result<Values, String> {
    let mut own = BTreeMap::new();
    let listed = service.get("environment");
    let is_list = listed.as_ref().is_some_and(Field::is_list);
    for (entry, field) in listed.map_or(Ok(Vec::new()), |it| it.named())? {
        let (name, value) = match entry.split_once('=').filter(|_| is_list) {
            Some((name, value)) => (name, Some(value.to_owned())),
            None if field.is_null() => (entry, project.variables.get(entry)),
            None => (entry, Some(field.text()?.to_owned())),
        };
        if name.is_empty() || name.contains('=') {
            return Err(field.error(format_args!("{name:?} cannot be the name of a variable")));
        }
        own.insert(name.to_owned(), value);
    }
    let set = |(name, value): (&String, &Option<String>)| Some((name.clone(), value.clone()?));
    let mut env = Values::new();
    for item in service.items("env_file") {
        let known = env.clone().into_iter().chain(own.iter().filter_map(set));
        env.extend(env_file(&item, &known.collect(), project)?);
    }
    env.retain(|name, _| !own.contains_key(name));
    env.extend(own.iter().filter_map(set));
    Ok(env)
}

fn env_file(item: &Field, known: &Values, project: &mut Project) -> Result<Values, String> {
    let (path, is_required, format) = if item.is_map() {
        let mut fields = item.fields()?;
        let path = fields.required("path")?;
        let all = (path, fields.flag("required")?, fields.text("format")?);
        fields.finish(&keys::NONE, &mut project.notes)?;
        all
    } else {
        (item.text()?, None, None)
    };
    let path = project.path(path);
    if is_required == Some(false) && !path.exists() {
        return Ok(Values::new());
    }
    let values = read_text(&path).and_then(|text| match format {
        None => project.variables.parse_file(&text, known),
        Some("raw") => {
            let lines = text.lines().map(str::trim_start);
            let pair = |line: &str| match line.split_once('=') {
                _ if line.starts_with('#') => None,
                Some((name, value)) => Some((name.to_owned(), value.to_owned())),
                None => Some((line.to_owned(), project.variables.get(line)?)),
            };
            Ok(lines.filter_map(pair).collect())
        }
        Some(other) => Err(format!("the only `format` is raw, not {other:?}")),
    });
    values.map_err(|problem| item.error(format_args!("{}: {problem}", path.display())))
}

fn ulimits(service: &mut Fields, notes: &mut Notes) -> Result<BTreeMap<String, [i64; 2]>, String> {
    let mut limits = BTreeMap::new();
    for (name, field) in service.named("ulimits")? {
        let both = if field.is_map() {
            let mut fields = field.fields()?;
            let mut limit = |key| {
                let missing = || field.error(format_args!("{name} needs `{key}`"));
                fields.get(key).ok_or_else(missing)?.number()
            };
            let both = [limit("soft")?, limit("hard")?];
            fields.finish(&keys::NONE, notes)?;
            both
        } else {
            [field.number()?; 2]
        };
        limits.insert(name.to_owned(), both);
    }
    Ok(limits)
}
