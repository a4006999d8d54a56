//! Reads a compose file as `docker compose` does, and turns its services into the `role` tables of
//! a target file. See `docs/reference/compose.md`.
//!
//! The file is parsed ([`yaml`]), interpolated ([`variables`]), read service by service
//! ([`service`]), and grouped into [`roles`].

mod fields;
mod keys;
mod mounts;
mod networks;
mod project;
mod roles;
mod selection;
mod service;
mod variables;
mod words;
pub(super) mod yaml;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::Deserialize;
use toml::{Table, Value};

use crate::text::{names, shell, typed};
use fields::{Field, Notes};
use project::{Project, read_text};
use variables::{Values, Variables};

/// The names under which Compose looks for its file, in its order.
pub const FILE_NAMES: [&str; 4] = [
    "compose.yaml",
    "compose.yml",
    "docker-compose.yml",
    "docker-compose.yaml",
];

/// Entrypoints initialize their data at the first start, so containers get longer than other nodes.
const RECOVERY_DEADLINE_MIN: Duration = Duration::from_secs(60);
const RECOVERY_DEADLINE_MAX: Duration = Duration::from_secs(300);

/// `compose = "FILE"` in a target file, or a table.
#[derive(Debug, Clone, Default, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Source {
    /// The compose file, relative to the target file.
    pub file: PathBuf,
    /// The profiles to enable. Defaults to the variable `COMPOSE_PROFILES`.
    #[serde(default, deserialize_with = "typed::list")]
    #[cfg_attr(feature = "schemas", schemars(with = "typed::OneOrMore"))]
    pub profiles: Vec<String>,
    /// The services to leave out.
    #[serde(default, deserialize_with = "typed::list")]
    #[cfg_attr(feature = "schemas", schemars(with = "typed::OneOrMore"))]
    pub without: Vec<String>,
    /// Values for interpolation. They override the environment and `.env`.
    #[serde(default)]
    pub variables: BTreeMap<String, String>,
}

/// A compose file that was read.
#[derive(Debug, Clone)]
pub struct Compose {
    pub file: PathBuf,
    /// The project's name.
    pub name: String,
    /// The `role` tables.
    pub roles: Table,
    /// What faultbench did not take from the file.
    pub warnings: Vec<String>,
    /// The environment variables that the reading depends on.
    pub environment: BTreeMap<String, String>,
    /// For each image that Compose builds, the command that builds it.
    pub builds: BTreeMap<String, String>,
    /// How long the slowest health check may take to pass.
    pub recovery_deadline: Duration,
}

pub fn is_compose_file(path: &Path) -> bool {
    let extension = path.extension().unwrap_or_default();
    extension.eq_ignore_ascii_case("yaml") || extension.eq_ignore_ascii_case("yml")
}

impl Compose {
    /// Reads the file with this process's environment. `dir` is the target file's directory.
    pub fn read(source: &Source, dir: &Path) -> Result<Compose, String> {
        let text = |(name, value): (std::ffi::OsString, std::ffi::OsString)| {
            name.into_string().ok().zip(value.into_string().ok())
        };
        Compose::read_with(source, dir, std::env::vars_os().filter_map(text).collect())
    }

    fn read_with(source: &Source, dir: &Path, shell: Values) -> Result<Compose, String> {
        let file = dir.join(&source.file);
        let mut root = yaml::parse(&read_text(&file)?)?;
        let dir = file.parent().unwrap_or(dir).canonicalize();
        let dir = dir.map_err(|error| error.to_string())?;
        let file = dir.join(file.file_name().unwrap_or_default());
        let mut variables = Variables {
            fixed: source.variables.clone(),
            shell,
            ..Variables::default()
        };
        let dot_env = dir.join(".env");
        if dot_env.is_file() {
            let read = read_text(&dot_env);
            let read = read.and_then(|text| variables.parse_file(&text, &Values::new()));
            variables.defaults = read.map_err(|error| format!("{}: {error}", dot_env.display()))?;
        }
        let name = project_name(&root, &dir, &mut variables)?;
        variables.fixed.insert(PROJECT_NAME.into(), name.clone());
        variables.fill(&mut root)?;
        let mut top = Field::root(&root).fields()?;
        let mut project = Project {
            name,
            dir,
            variables,
            declared: BTreeMap::new(),
            notes: Notes::default(),
        };
        for key in ["networks", "volumes", "secrets", "configs"] {
            project.declared.insert(key, top.named(key)?);
        }
        // Compose itself ignores `version`.
        let (listed, _, _) = (top.named("services")?, top.get("name"), top.get("version"));
        top.finish(&keys::TOP, &mut project.notes)?;
        let services = selection::services(&listed, source, &mut project)?;
        let build = |service: &service::Service| {
            let file = shell::quote(&file.to_string_lossy());
            let command = format!("docker compose -f {file} build {}", service.name);
            service.is_built.then(|| (service.image.clone(), command))
        };
        let patience = services.iter().map(|it| it.health.patience).max();
        Ok(Compose {
            roles: roles::of(&services)?,
            builds: services.iter().filter_map(build).collect(),
            recovery_deadline: (patience.unwrap_or_default())
                .clamp(RECOVERY_DEADLINE_MIN, RECOVERY_DEADLINE_MAX),
            warnings: warnings(&file, &project),
            name: project.name,
            environment: project.variables.from_shell,
            file,
        })
    }

    pub fn dir(&self) -> &Path {
        self.file.parent().unwrap_or(&self.file)
    }

    /// The roles, overridden by a target file's own `role` tables.
    pub fn under(&self, own: Table) -> Result<Table, String> {
        let mut roles = self.roles.clone();
        for (name, own) in own {
            if let (Some(Value::Table(role)), Some(own)) = (roles.get_mut(&name), own.as_table()) {
                roles::override_with(role, own);
            } else if ["image", "command", "process"]
                .iter()
                .any(|key| own.get(key).is_some())
            {
                roles.insert(name, own);
            } else {
                let has_it = |role: &Value| role.get("node").and_then(|it| it.get(&name)).is_some();
                let missing = names::missing("role", &name, self.roles.keys().map(String::as_str));
                return Err(match roles.iter().find(|(_, role)| has_it(role)) {
                    Some((role, _)) => format!("[role.{name}]: write [role.{role}.node.{name}]"),
                    None => format!("[role.{name}]: in the compose file, {missing}"),
                });
            }
        }
        Ok(roles)
    }
}

const PROJECT_NAME: &str = "COMPOSE_PROJECT_NAME";

/// The name that Compose puts before the names of images and containers.
fn project_name(
    root: &yaml::Node,
    dir: &Path,
    variables: &mut Variables,
) -> Result<String, String> {
    let mut name = variables.get(PROJECT_NAME).filter(|name| !name.is_empty());
    if let (None, Some(field)) = (&name, Field::root(root).fields()?.get("name")) {
        let filled = variables.expand(field.text()?, &Values::new(), 0);
        name = Some(filled.map_err(|problem| field.error(problem))?);
    }
    let of_dir = || dir.file_name().unwrap_or_default().to_string_lossy().into();
    let name = name.filter(|name| !name.is_empty()).unwrap_or_else(of_dir);
    let name = name.to_lowercase();
    let name = name.replace(
        |c: char| !c.is_ascii_alphanumeric() && !"-_".contains(c),
        "",
    );
    Ok(match name.trim_start_matches(['-', '_']) {
        "" => "compose".to_owned(),
        name => name.to_owned(),
    })
}

fn warnings(file: &Path, project: &Project) -> Vec<String> {
    let listed = |what: &str, names: &std::collections::BTreeSet<String>| {
        let names = Vec::from_iter(names.iter().map(String::as_str));
        (!names.is_empty()).then(|| format!("{what}: {}", names.join(", ")))
    };
    let (limits, ignored) = project
        .notes
        .ignored
        .iter()
        .cloned()
        .partition(|it| keys::is_limit(it));
    let ignored = listed("these keys have no effect here", &ignored);
    let limits = listed(
        "these limits are not enforced, so a service that exceeds them goes on",
        &limits,
    );
    let unset = &project.variables.unset;
    let unset = listed("these variables are not set, and count as empty", unset);
    let overrides = ["override.yaml", "override.yml"].map(|end| file.with_extension(end));
    let overrides = overrides.iter().filter(|it| it.is_file()).map(|path| {
        format!(
            "{} is not read; to include it, use the output of `docker compose config`",
            path.display()
        )
    });
    let others = project.notes.warnings.iter().cloned().chain(overrides);
    ignored
        .into_iter()
        .chain(limits)
        .chain(unset)
        .chain(others)
        .collect()
}

#[cfg(test)]
mod tests;
