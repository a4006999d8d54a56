//! Typed access to a YAML tree that accounts for every key: it is read, ignored with a warning, or
//! refused.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::time::Duration;

use super::keys::Keys;
use super::yaml::{Entry, Node, Value};
use crate::text::{duration, names};

/// What the user should know about a reading.
#[derive(Debug, Clone, Default)]
pub struct Notes {
    /// The keys that have no effect.
    pub ignored: BTreeSet<String>,
    pub warnings: Vec<String>,
}

/// A value and its place in the file.
#[derive(Clone)]
pub struct Field<'a> {
    node: &'a Node,
    line: usize,
    /// Such as `service db`. Empty at the top level.
    owner: String,
    /// The keys below the owner, such as `healthcheck.test`.
    path: String,
}

/// A mapping, and the keys that were asked for.
pub struct Fields<'a> {
    field: Field<'a>,
    entries: &'a [Entry],
    asked: Vec<&'static str>,
}

impl<'a> Field<'a> {
    pub fn root(node: &'a Node) -> Field<'a> {
        Field {
            node,
            line: node.line,
            owner: String::new(),
            path: String::new(),
        }
    }

    /// Makes this the owner that messages name.
    pub fn owned_by(self, kind: &str, name: &str) -> Field<'a> {
        Field {
            owner: format!("{kind} {name}"),
            path: String::new(),
            ..self
        }
    }

    /// Prefixes a problem with this field's place.
    pub fn error(&self, problem: impl Display) -> String {
        let mut place = format!("line {}: ", self.line);
        if !self.owner.is_empty() {
            place += &format!("{}: ", self.owner);
        }
        if !self.path.is_empty() {
            place += &format!("`{}`: ", self.path);
        }
        format!("{place}{problem}")
    }

    pub fn unsupported(&self, why: &str) -> String {
        self.error(format_args!("not supported; {why}"))
    }

    pub fn ignore(&self, notes: &mut Notes) {
        notes.ignored.insert(match self.owner.split_once(' ') {
            Some((kind, _)) if kind != "service" => format!("{kind}s.{}", self.path),
            _ => self.path.clone(),
        });
    }

    pub fn is_map(&self) -> bool {
        matches!(self.node.value, Value::Map(_))
    }

    pub fn is_list(&self) -> bool {
        matches!(self.node.value, Value::List(_))
    }

    pub fn is_null(&self) -> bool {
        matches!(self.node.value, Value::Null)
    }

    /// Whether the value asks for nothing, as `privileged: false` and `dns: []` do.
    fn is_off(&self) -> bool {
        match &self.node.value {
            Value::Null => true,
            Value::Text(text) => text.is_empty() || text == "false",
            Value::List(items) => items.is_empty(),
            Value::Map(entries) => entries.is_empty(),
        }
    }

    pub fn text(&self) -> Result<&'a str, String> {
        match &self.node.value {
            Value::Text(text) if text.contains('\0') => Err(self.error("it has a NUL character")),
            Value::Text(text) => Ok(text),
            _ => Err(self.error("expected a string")),
        }
    }

    pub fn flag(&self) -> Result<bool, String> {
        match self.text().unwrap_or_default().to_lowercase().as_str() {
            "true" | "yes" | "y" | "on" => Ok(true),
            "false" | "no" | "n" | "off" => Ok(false),
            other => Err(self.error(format_args!("expected true or false, not {other:?}"))),
        }
    }

    pub fn number<N: std::str::FromStr>(&self) -> Result<N, String> {
        let text = self.text().unwrap_or_default();
        let wrong = |_| self.error(format_args!("expected a whole number, not {text:?}"));
        text.parse().map_err(wrong)
    }

    pub fn time(&self) -> Result<Duration, String> {
        let wrong = |error| self.error(format_args!("{error}; expected a time such as 1m30s"));
        duration::parse(self.text()?).map_err(wrong)
    }

    /// A size such as `256m` or `1.5GB`. As in Docker, all units are powers of 1024.
    pub fn bytes(&self) -> Result<u64, String> {
        let text = self.text()?.to_lowercase();
        let size = text.trim_end_matches('b').trim_end_matches('i');
        let unit = "kmgt".find(|unit| size.ends_with(unit));
        let number = size[..size.len() - usize::from(unit.is_some())]
            .trim()
            .parse::<f64>();
        let number = number.ok().filter(|it| it.is_finite() && *it >= 0.0);
        let wrong = || self.error(format_args!("expected a size such as 256m, not {text:?}"));
        Ok((number.ok_or_else(wrong)? * 1024_f64.powi(unit.map_or(0, |it| it as i32 + 1))) as u64)
    }

    /// The items of a list. Any other value is a list of one.
    pub fn items(&self) -> Vec<Field<'a>> {
        let item = |node: &'a Node| Field {
            node,
            line: node.line,
            ..self.clone()
        };
        match &self.node.value {
            Value::Null => Vec::new(),
            Value::List(items) => items.iter().map(item).collect(),
            _ => vec![self.clone()],
        }
    }

    pub fn texts(&self) -> Result<Vec<String>, String> {
        let text = |item: &Field| item.text().map(str::to_owned);
        self.items().iter().map(text).collect()
    }

    /// The entries of a mapping whose keys the user chose. A list of names has null values.
    pub fn named(&self) -> Result<Vec<(&'a str, Field<'a>)>, String> {
        const NULL: &Node = &Node {
            line: 0,
            value: Value::Null,
        };
        let Value::Map(entries) = &self.node.value else {
            let bare = |item: Field<'a>| Ok((item.text()?, Field { node: NULL, ..item }));
            return self.items().into_iter().map(bare).collect();
        };
        let entry = |entry: &'a Entry| {
            let field = Field {
                node: &entry.node,
                line: entry.line,
                ..self.clone()
            };
            (entry.key.as_str(), field)
        };
        Ok(entries.iter().map(entry).collect())
    }

    /// A mapping whose keys Compose defines. Null counts as an empty one.
    pub fn fields(&self) -> Result<Fields<'a>, String> {
        let entries = match &self.node.value {
            Value::Map(entries) => &entries[..],
            Value::Null => &[],
            _ => return Err(self.error("expected a mapping")),
        };
        Ok(Fields {
            field: self.clone(),
            entries,
            asked: Vec::new(),
        })
    }
}

impl<'a> Fields<'a> {
    pub fn field(&self) -> &Field<'a> {
        &self.field
    }

    fn child(&self, entry: &'a Entry) -> Field<'a> {
        let dot = if self.field.path.is_empty() { "" } else { "." };
        Field {
            node: &entry.node,
            line: entry.line,
            owner: self.field.owner.clone(),
            path: format!("{}{dot}{}", self.field.path, entry.key),
        }
    }

    /// The value of `key`, unless it is absent or null.
    pub fn get(&mut self, key: &'static str) -> Option<Field<'a>> {
        self.asked.push(key);
        let entry = self.entries.iter().find(|entry| entry.key == key)?;
        Some(self.child(entry)).filter(|field| !field.is_null())
    }

    /// The value of `key`, unless it is absent or empty.
    pub fn text(&mut self, key: &'static str) -> Result<Option<&'a str>, String> {
        let text = self.get(key).map(|field| field.text()).transpose()?;
        Ok(text.filter(|text| !text.is_empty()))
    }

    pub fn required(&mut self, key: &'static str) -> Result<&'a str, String> {
        let text = self.text(key)?;
        text.ok_or_else(|| self.field.error(format_args!("it needs `{key}`")))
    }

    pub fn flag(&mut self, key: &'static str) -> Result<Option<bool>, String> {
        self.get(key).map(|field| field.flag()).transpose()
    }

    pub fn time(&mut self, key: &'static str) -> Result<Option<Duration>, String> {
        self.get(key).map(|field| field.time()).transpose()
    }

    pub fn items(&mut self, key: &'static str) -> Vec<Field<'a>> {
        self.get(key).map(|it| it.items()).unwrap_or_default()
    }

    pub fn texts(&mut self, key: &'static str) -> Result<Vec<String>, String> {
        self.get(key).map_or(Ok(Vec::new()), |field| field.texts())
    }

    pub fn named(&mut self, key: &'static str) -> Result<Vec<(&'a str, Field<'a>)>, String> {
        self.get(key).map_or(Ok(Vec::new()), |field| field.named())
    }

    /// Notes or refuses each key that nobody asked for. Keys that start with `x-` are the user's.
    pub fn finish(self, keys: &Keys, notes: &mut Notes) -> Result<(), String> {
        for entry in self.entries {
            let (key, field) = (entry.key.as_str(), self.child(entry));
            let mut refused = keys.refused.iter();
            let refused = refused.find(|(names, _)| names.split(' ').any(|name| name == key));
            let is_ignored = keys.ignored.split(' ').any(|name| name == key);
            match refused {
                _ if self.asked.contains(&key) || key.starts_with("x-") => {}
                _ if (is_ignored || refused.is_some()) && field.is_off() => {}
                Some((_, why)) => return Err(field.unsupported(why)),
                None if is_ignored => field.ignore(notes),
                None => {
                    let ignored = keys.ignored.split_whitespace();
                    let known = self.asked.iter().copied().chain(ignored);
                    let place = Field {
                        line: entry.line,
                        ..self.field
                    };
                    return Err(place.error(names::missing("key", key, known)));
                }
            }
        }
        Ok(())
    }
}
