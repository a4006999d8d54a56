//! Targets whose roles come from a compose file.

use std::path::{Path, PathBuf};

use serde::de::value::MapAccessDeserializer;
use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use toml::{Table, Value};

use super::Description;
use crate::targets::compose::{Compose, Source};

impl Description {
    /// A target that has nothing but a compose file.
    pub(super) fn of_compose_file(path: &Path) -> Result<Description, String> {
        let source = Source {
            file: path.to_owned(),
            ..Source::default()
        };
        let compose = Compose::read(&source, Path::new("."))?;
        let mut description: Description = toml::from_str("").map_err(|it| it.to_string())?;
        let (name, dir) = (compose.name.clone(), compose.dir().to_owned());
        description.take_roles(compose, Table::new())?;
        description.completed(&name, dir)
    }

    /// Reads the compose file that the target file `text` names, if any.
    pub(super) fn expand_compose(&mut self, text: &str, dir: &Path) -> Result<(), String> {
        let Some(source) = &self.compose else {
            return Ok(());
        };
        let compose = Compose::read(source, dir);
        let compose = compose.map_err(|error| format!("{}: {error}", source.file.display()))?;
        let mut file = text.parse::<Table>().map_err(|error| error.to_string())?;
        match file.remove("role") {
            Some(Value::Table(own)) => self.take_roles(compose, own),
            _ => self.take_roles(compose, Table::new()),
        }
    }

    fn take_roles(&mut self, compose: Compose, own: Table) -> Result<(), String> {
        let roles = compose.under(own)?.try_into();
        self.role = roles.map_err(|error: toml::de::Error| error.to_string())?;
        self.recovery_deadline = self.recovery_deadline.or(Some(compose.recovery_deadline));
        self.composed = Some(compose);
        Ok(())
    }
}

/// Accepts a table or a bare path. An untagged enum would lose the detailed errors.
pub(super) fn path_or_table<'de, D: Deserializer<'de>>(
    from: D,
) -> Result<Option<Source>, D::Error> {
    from.deserialize_any(PathOrTable).map(Some)
}

#[cfg(feature = "schemas")]
#[derive(schemars::JsonSchema)]
#[schemars(untagged)]
#[expect(dead_code, reason = "it only describes what `path_or_table` accepts")]
pub(super) enum ComposeForm {
    Path(String),
    Table(Source),
}

struct PathOrTable;

impl<'de> Visitor<'de> for PathOrTable {
    type Value = Source;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("the path of a compose file, or a table with a `file` field")
    }

    fn visit_str<E: serde::de::Error>(self, path: &str) -> Result<Source, E> {
        Ok(Source {
            file: PathBuf::from(path),
            ..Source::default()
        })
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Source, A::Error> {
        Source::deserialize(MapAccessDeserializer::new(map))
    }
}
