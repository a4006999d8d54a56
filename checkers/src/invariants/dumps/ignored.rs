//! The kinds of differences, and the entries that declare some to be harmless.

use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::json;

/// A difference that does no harm. In both patterns, `*` matches any text.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Ignore {
    pub request: String,
    /// The end of a path of field names. The default is the whole response.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub field: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub only: Option<Only>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Only {
    Order,
    Reference,
    Replicas,
}

/// Where two responses come from. What may vary in one scope may vary in all later ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Scope {
    OneNode,
    Nodes,
    Instances,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    /// Something is missing, or has another type.
    Structure,
    /// Two maps have equally many fields, but with other names.
    Names,
    /// Two numbers, texts or booleans differ.
    Value,
    Order,
}

pub(super) fn matches(pattern: &str, text: &str) -> bool {
    let Some((first, others)) = pattern.split_once('*') else {
        return pattern == text;
    };
    let (middle, last) = others.rsplit_once('*').unwrap_or(("", others));
    let rest = text
        .strip_prefix(first)
        .and_then(|it| it.strip_suffix(last));
    rest.and_then(|it| {
        middle
            .split('*')
            .try_fold(it, |rest, part| Some(rest.split_once(part)?.1))
    })
    .is_some()
}

/// The paths from the whole response down to this field.
pub(super) fn with_ancestors(path: &str) -> impl Iterator<Item = &str> {
    let ancestors = path.match_indices('/').map(|(at, _)| &path[..at]);
    ancestors.chain([path])
}

impl Ignore {
    pub(super) fn is_for(&self, request: &str, scope: Scope) -> bool {
        let least = match self.only {
            None | Some(Only::Order) => Scope::OneNode,
            Some(Only::Replicas) => Scope::Nodes,
            Some(Only::Reference) => Scope::Instances,
        };
        scope >= least && matches(&self.request, request)
    }

    /// A path has a slash before each name.
    pub(super) fn is_at(&self, path: &str) -> bool {
        let mut ends = path.match_indices('/').map(|(at, _)| &path[at + 1..]);
        self.field
            .as_ref()
            .map_or(path.is_empty(), |field| ends.any(|it| matches(field, it)))
    }
}

/// As an entry of a target file.
impl fmt::Display for Ignore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{{ request = {}", json!(self.request))?;
        self.field
            .iter()
            .try_for_each(|it| write!(f, ", field = {}", json!(it)))?;
        self.only
            .iter()
            .try_for_each(|it| write!(f, ", only = {}", json!(it)))?;
        f.write_str(" }")
    }
}
