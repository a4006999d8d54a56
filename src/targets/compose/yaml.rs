//! A YAML document as a tree with line numbers. Aliases and merge keys are expanded.
//!
//! Unlike in Compose, an unquoted date stays as it is written.

use std::collections::{BTreeMap, BTreeSet};

use granit_parser::{Event, Parser, ScalarStyle, Tag};

/// The size limit of a document after its aliases are expanded. Each node counts as [`NODE_BYTES`]
/// plus its text.
pub const EXPANDED_BYTES_MAX: usize = 32 << 20;
const NODE_BYTES: usize = 64;
const DEPTH_LEVELS_MAX: usize = 32;

#[derive(Debug, Clone)]
pub struct Node {
    pub line: usize,
    pub value: Value,
}

#[derive(Debug, Clone)]
pub enum Value {
    Null,
    /// Numbers and booleans are spelled as Compose passes them on: `0x10` is `16`.
    Text(String),
    List(Vec<Node>),
    Map(Vec<Entry>),
}

#[derive(Debug, Clone)]
pub struct Entry {
    pub key: String,
    /// The line of the key.
    pub line: usize,
    pub node: Node,
}

/// Parses a file that holds one document.
pub fn parse(text: &str) -> Result<Node, String> {
    let mut tree = Tree::default();
    for next in Parser::new_from_str(text) {
        let (event, span) = next.map_err(|error| format!("not valid YAML: {error}"))?;
        let line = span.start.line();
        let taken = tree.take(event, line);
        taken.map_err(|problem| format!("line {line}: {problem}"))?;
    }
    tree.root.ok_or_else(|| "the file is empty".to_owned())
}

#[derive(Default)]
struct Tree {
    open: Vec<Open>,
    anchors: BTreeMap<usize, Node>,
    bytes: usize,
    root: Option<Node>,
}

/// A list or mapping whose end is still to come. A mapping's keys and values alternate.
struct Open {
    is_map: bool,
    anchor: usize,
    line: usize,
    items: Vec<Node>,
}

impl Tree {
    fn take(&mut self, event: Event<'_>, line: usize) -> Result<(), String> {
        check_tag(event.tag())?;
        match event {
            Event::Scalar {
                value,
                style,
                anchor_id,
                tag,
                ..
            } => {
                let open = self.open.last();
                let is_key = open.is_some_and(|it| it.is_map && it.items.len().is_multiple_of(2));
                let is_string = tag.is_some_and(|tag| tag.is_yaml_core_schema_tag("str"));
                let value = match style {
                    ScalarStyle::Plain { .. } if !is_key && !is_string => plain(&value),
                    _ => Value::Text(value.into_owned()),
                };
                let node = Node { line, value };
                self.spend(&node)?;
                self.add(node, anchor_id)
            }
            Event::Alias { anchor_id, .. } => {
                let node = self.anchors.get(&anchor_id).cloned();
                let node = node.ok_or("an alias cannot stand inside its own anchor")?;
                self.spend(&node)?;
                self.add(node, 0)
            }
            Event::SequenceStart { anchor_id, .. } => self.begin(false, anchor_id, line),
            Event::MappingStart { anchor_id, .. } => self.begin(true, anchor_id, line),
            Event::SequenceEnd { .. } | Event::MappingEnd { .. } => {
                let open = self.open.pop().ok_or("nothing ends here")?;
                let value = if open.is_map { map(open.items)? } else { Value::List(open.items) };
                let line = open.line;
                self.add(Node { line, value }, open.anchor)
            }
            _ => Ok(()),
        }
    }

    fn begin(&mut self, is_map: bool, anchor: usize, line: usize) -> Result<(), String> {
        let value = Value::Null;
        self.spend(&Node { line, value })?;
        self.open.push(Open {
            is_map,
            anchor,
            line,
            items: Vec::new(),
        });
        Ok(())
    }

    fn add(&mut self, node: Node, anchor: usize) -> Result<(), String> {
        if anchor != 0 {
            self.spend(&node)?;
            self.anchors.insert(anchor, node.clone());
        }
        match (self.open.last_mut(), &self.root) {
            (Some(open), _) => open.items.push(node),
            (None, _) if matches!(node.value, Value::Null) => {}
            (None, None) => self.root = Some(node),
            (None, Some(_)) => {
                return Err("the file has several documents; merge them with \
                            `docker compose config`"
                    .into());
            }
        }
        Ok(())
    }

    /// Counts a new copy of `node` against the limits.
    fn spend(&mut self, node: &Node) -> Result<(), String> {
        let (bytes, depth) = measure(node);
        self.bytes += bytes;
        if self.open.len() + depth > DEPTH_LEVELS_MAX {
            return Err(format!("more than {DEPTH_LEVELS_MAX} levels are nested"));
        }
        if self.bytes > EXPANDED_BYTES_MAX {
            return Err(format!(
                "with its aliases expanded, the file exceeds {EXPANDED_BYTES_MAX} bytes"
            ));
        }
        Ok(())
    }
}

/// The size in bytes, and the depth.
fn measure(node: &Node) -> (usize, usize) {
    let add = |(bytes, depth): (usize, usize), (key, child): (usize, &Node)| {
        let (more, below) = measure(child);
        (bytes + key + more, depth.max(below + 1))
    };
    let own = (NODE_BYTES, 1);
    match &node.value {
        Value::Null => own,
        Value::Text(text) => (NODE_BYTES + text.len(), 1),
        Value::List(items) => items.iter().map(|item| (0, item)).fold(own, add),
        Value::Map(all) => all.iter().map(|it| (it.key.len(), &it.node)).fold(own, add),
    }
}

fn check_tag(tag: Option<&Tag>) -> Result<(), String> {
    let is_known = |tag: &&Tag| tag.core_suffix().is_some_and(|suffix| suffix != "binary");
    match tag.filter(|tag| !is_known(tag)) {
        Some(tag) => Err(format!(
            "the tag {} is not supported; use the output of `docker compose config`",
            tag.original()
        )),
        None => Ok(()),
    }
}

/// Pairs keys with values. A mapping's own keys override merged ones, and earlier merges override
/// later ones.
fn map(items: Vec<Node>) -> Result<Value, String> {
    let (mut entries, mut merged) = (Vec::new(), Vec::new());
    let mut keys = BTreeSet::new();
    let mut items = items.into_iter();
    while let (Some(Node { line, value }), Some(node)) = (items.next(), items.next()) {
        let Value::Text(key) = value else {
            return Err(format!("the key in line {line} is not a string"));
        };
        if !keys.insert(key.clone()) {
            return Err(format!("the key `{key}` in line {line} appears twice"));
        }
        match node.value {
            _ if key != "<<" => entries.push(Entry { key, line, node }),
            Value::List(sources) => merged = sources,
            _ => merged = vec![node],
        }
    }
    for source in merged {
        let Value::Map(more) = source.value else {
            let line = source.line;
            return Err(format!("`<<` needs a mapping, but line {line} has none"));
        };
        entries.extend(more.into_iter().filter(|it| keys.insert(it.key.clone())));
    }
    Ok(Value::Map(entries))
}

/// An unquoted scalar.
fn plain(text: &str) -> Value {
    Value::Text(match text {
        "" | "~" | "null" | "Null" | "NULL" => return Value::Null,
        "True" | "TRUE" | "False" | "FALSE" => text.to_lowercase(),
        _ => number(text).unwrap_or_else(|| text.to_owned()),
    })
}

/// Reads and prints a number as Go does.
fn number(text: &str) -> Option<String> {
    let digits = text.strip_prefix(['+', '-']).unwrap_or(text);
    if !digits.starts_with(|c: char| c.is_ascii_digit() || c == '.') {
        return None;
    }
    let digits = digits.replace('_', "").to_lowercase();
    let sign: i8 = if text.starts_with('-') { -1 } else { 1 };
    let prefixes = [("0x", 16), ("0o", 8), ("0b", 2), ("0", 8), ("", 10)];
    let whole = prefixes.into_iter().find_map(|(prefix, radix)| {
        let digits = digits.strip_prefix(prefix).filter(|it| !it.contains('+'))?;
        u64::from_str_radix(digits, radix).ok()
    });
    if let Some(whole) = whole {
        return Some((i128::from(sign) * i128::from(whole)).to_string());
    }
    let float = digits.parse::<f64>().ok().filter(|it| it.is_finite())? * f64::from(sign);
    let scientific = format!("{float:e}");
    let (mantissa, exponent) = scientific.split_once('e')?;
    Some(match exponent.parse::<i32>().ok()? {
        -4..6 => float.to_string(),
        exponent => format!("{mantissa}e{exponent:+03}"),
    })
}
