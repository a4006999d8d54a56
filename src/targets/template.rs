//! Text with placeholders such as `{ip}`. `{{ip}}` produces a literal `{ip}`. Braces are special
//! only around a name, so JSON can be written as is. A name with a dot, such as `{db.peers}`, is
//! literal unless it begins with a role.

use serde::Deserialize;
use serde_json::Value as Json;

/// The placeholders available to every target, with their descriptions.
pub const PLACEHOLDERS: &[(&str, &str)] = &[
    ("node", "the node's name, such as n2 or db-2"),
    ("n", "the node's number, starting at 1"),
    ("ip", "the node's address"),
    (
        "host",
        "the node's host if `nodes` lists hosts; otherwise the same as `ip`",
    ),
    ("port", "the port of the target"),
    (
        "peers",
        "all nodes, each formatted with the `peers` template, separated by commas",
    ),
    ("others", "like `peers`, but without this node"),
    ("first", "the address of n1"),
    ("nodes", "the number of nodes"),
    ("quorum", "the size of a majority"),
    ("data", "the node's data directory, which survives a kill"),
    ("workload", "the name of the run's workload"),
    (
        "run",
        "letters and digits that are unique to the run, for use in keys",
    ),
    ("dir", "the directory of the target file"),
    ("faultbench", "the path of the faultbench executable"),
];

/// A string split into literal text and placeholders.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(from = "String")]
#[cfg_attr(feature = "schemas", schemars(with = "String"))]
pub struct Template(Vec<Piece>);

#[derive(Debug, Clone, PartialEq, Eq)]
enum Piece {
    Text(String),
    Placeholder(String),
}

impl Template {
    /// Text in which braces mean nothing.
    pub fn literal(text: &str) -> Template {
        Template(vec![Piece::Text(text.to_owned())])
    }

    pub fn of(text: &str) -> Template {
        let mut pieces = Vec::new();
        let mut plain = String::new();
        let mut rest = text;
        while let Some(at) = rest.find('{') {
            plain += &rest[..at];
            rest = &rest[at..];
            if let Some((name, after)) = braced(rest, "{{", "}}").filter(|it| !it.0.contains('.')) {
                plain += &format!("{{{name}}}");
                rest = after;
            } else if let Some((name, after)) = braced(rest, "{", "}") {
                pieces.push(Piece::Text(std::mem::take(&mut plain)));
                pieces.push(Piece::Placeholder(name.to_owned()));
                rest = after;
            } else {
                plain.push('{');
                rest = &rest[1..];
            }
        }
        plain += rest;
        pieces.push(Piece::Text(plain));
        Template(pieces)
    }

    /// Checks that every placeholder is listed in [`PLACEHOLDERS`] or in `more`.
    pub fn check(&self, more: &[&str]) -> Result<(), String> {
        let known: Vec<&str> = PLACEHOLDERS.iter().map(|(name, _)| *name).collect();
        let unknown = self.0.iter().find_map(|piece| match piece {
            Piece::Placeholder(name) => {
                let is_known = [&known[..], more].concat().contains(&name.as_str());
                (!is_known && !name.contains('.')).then_some(name)
            }
            Piece::Text(_) => None,
        });
        match unknown {
            None => Ok(()),
            Some(name) => Err(format!(
                "there is no placeholder {{{name}}}; choose from {}; for literal braces write \
                 {{{{{name}}}}}",
                [&known[..], more].concat().join(", ")
            )),
        }
    }

    /// Whether the template uses any of these placeholders.
    pub fn names(&self, placeholders: &[&str]) -> bool {
        self.placeholders().any(|name| placeholders.contains(&name))
    }

    pub fn placeholders(&self) -> impl Iterator<Item = &str> {
        self.0.iter().filter_map(|piece| match piece {
            Piece::Placeholder(name) => Some(name.as_str()),
            Piece::Text(_) => None,
        })
    }

    /// Expands the placeholders. Placeholders without a value are left unchanged.
    pub fn render(&self, value: impl Fn(&str) -> Option<String>) -> String {
        let piece = |piece: &Piece| match piece {
            Piece::Text(text) => text.clone(),
            Piece::Placeholder(name) => value(name).unwrap_or_else(|| format!("{{{name}}}")),
        };
        self.0.iter().map(piece).collect()
    }

    /// Expands the placeholders of a JSON text. Within a string, a value becomes a part of it.
    pub(super) fn render_json(&self, value: impl Fn(&str) -> Option<Json>) -> String {
        let mut is_in_string = false;
        let piece = |piece: &Piece| match piece {
            Piece::Text(text) => {
                let unescaped = text.replace(r"\\", "").replace("\\\"", "");
                is_in_string ^= unescaped.matches('"').count() % 2 == 1;
                text.clone()
            }
            Piece::Placeholder(name) => match value(name) {
                Some(json) if is_in_string => {
                    let text = if json.is_string() { json } else { json.to_string().into() };
                    let quoted = text.to_string();
                    quoted[1..quoted.len() - 1].to_owned()
                }
                Some(json) => json.to_string(),
                None => format!("{{{name}}}"),
            },
        };
        self.0.iter().map(piece).collect()
    }
}

/// Parses a leading name enclosed in `open` and `close`. Returns the name and the remaining text.
fn braced<'a>(text: &'a str, open: &str, close: &str) -> Option<(&'a str, &'a str)> {
    let (name, after) = text.strip_prefix(open)?.split_once(close)?;
    let plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || "-.".contains(c);
    let is_name = name.starts_with(|c: char| c.is_ascii_lowercase()) && name.chars().all(plain);
    is_name.then_some((name, after))
}

impl From<String> for Template {
    fn from(text: String) -> Template {
        Template::of(&text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rendered(text: &str) -> String {
        Template::of(text).render(|name| (name == "ip").then(|| "10.77.0.1".to_owned()))
    }

    #[test]
    fn a_value_cannot_change_the_structure_of_json() {
        let text = Template::of(r#"["\"{a}\\", {a}]"#).render_json(|_| Some("\",".into()));
        assert_eq!(text, r#"["\"\",\\", "\","]"#);
    }

    #[test]
    fn placeholders_are_replaced_and_braces_kept() {
        assert_eq!(
            rendered("http://{ip}:1/{ip}"),
            "http://10.77.0.1:1/10.77.0.1"
        );
        assert_eq!(rendered(r#"{"a":{"b":1}}"#), r#"{"a":{"b":1}}"#);
        assert_eq!(rendered("${HOME} {{ip}} {"), "${HOME} {ip} {");
    }

    #[test]
    fn an_unknown_placeholder_is_reported_with_the_known_names() {
        let problem = Template::of("{ipp}").check(&["reads"]).unwrap_err();
        assert!(
            problem.contains("{ipp}") && problem.contains("reads"),
            "{problem}"
        );
        assert!(Template::of("{ip} {reads}").check(&["reads"]).is_ok());
    }
}
