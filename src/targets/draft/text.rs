//! A grammar with comments, and its text in a target file.

use std::collections::BTreeMap;
use std::fmt::Write;

use crate::text::clip::escaped;

/// The key that most operations use, and that `first` creates. With its group's name it has eight
/// letters and digits, so it is also valid base64.
pub const MAIN_KEY: &str = "{group}a";
pub const OTHER_KEY: &str = "{group}b";

const QUEUED_WRITES_SETTLE_MS: u32 = 200;

#[derive(Default)]
pub struct Draft {
    /// An example of the client that can send the requests.
    pub client: String,
    pub(super) first: Vec<Entry>,
    pub(super) ops: Vec<Entry>,
    pub(super) dump: Vec<Entry>,
    pub(super) ignore: Vec<Entry>,
    pub(super) per_group: Vec<Entry>,
    /// The rule and the pointer for each name.
    pub(super) remember: BTreeMap<String, (String, String)>,
    pub(super) has_queued_writes: bool,
    rules: BTreeMap<String, Vec<Entry>>,
    /// The alternatives of rules that are switched off. `None` if `probe` has nothing to correct.
    off: Option<BTreeMap<String, Vec<Entry>>>,
}

/// An element of a list in the grammar.
#[derive(Clone, Default, PartialEq)]
pub struct Entry {
    fields: Vec<(&'static str, toml::Value)>,
    guess: Option<String>,
    /// Why it is commented out.
    off: Option<String>,
}

impl Entry {
    pub fn new(text: impl Into<String>) -> Entry {
        Entry::default().with("text", text.into())
    }

    pub fn with(mut self, field: &'static str, value: impl Into<toml::Value>) -> Entry {
        self.fields.push((field, value.into()));
        self
    }

    pub fn guessing(self, guess: &str) -> Entry {
        let guess = Some(guess.to_owned()).filter(|it| !it.is_empty());
        Entry { guess, ..self }
    }

    pub fn off(self, why: Option<impl Into<String>>) -> Entry {
        let off = why.map(Into::into);
        Entry { off, ..self }
    }

    fn value(&self) -> String {
        match &self.fields[..] {
            [("text", text)] => text.to_string(),
            all => {
                let all = Vec::from_iter(all.iter().map(|(name, it)| format!("{name} = {it}")));
                format!("{{ {} }}", all.join(", "))
            }
        }
    }
}

/// Those that are commented out come last, by their reason.
fn list(name: &str, entries: &[Entry]) -> String {
    const LINE_BYTES_MAX: usize = 100;
    let short = format!(
        "{name} = [{}]\n",
        Vec::from_iter(entries.iter().map(Entry::value)).join(", ")
    );
    if short.len() <= LINE_BYTES_MAX
        && entries
            .iter()
            .all(|it| it.guess.is_none() && it.off.is_none())
    {
        return short;
    }
    let (mut out, mut off, mut last) = (format!("{name} = [\n"), BTreeMap::new(), None);
    for entry in entries {
        if let Some(why) = &entry.off {
            let lines = off
                .entry(why)
                .or_insert_with(|| format!("\n    # Off: {}.\n", escaped(why)));
            let _ = writeln!(lines, "    # {},", escaped(&entry.value()));
            continue;
        }
        if let Some(guess) = entry.guess.as_ref().filter(|it| last != Some(*it)) {
            let _ = writeln!(out, "    # Guess: {}.", escaped(guess));
        }
        last = entry.guess.as_ref();
        let _ = writeln!(out, "    {},", entry.value());
    }
    out + &String::from_iter(off.into_values()) + "]\n"
}

/// A name for a rule, which must begin with a letter and differ from the built-in placeholders.
pub fn rule_name(wish: &str) -> String {
    let name = super::guesses::words(wish).join("-");
    let is_free =
        name.starts_with(char::is_alphabetic) && !["group", "letters", "unique"].contains(&&*name);
    if is_free { name } else { format!("the-{name}") }
}

impl Draft {
    /// A draft that `probe --update` is to correct.
    pub(super) fn for_probe() -> Draft {
        Draft {
            off: Some(BTreeMap::new()),
            ..Draft::default()
        }
    }

    /// Adds a rule unless the draft already has it, and returns its name.
    pub(super) fn rule(&mut self, wish: &str, alternatives: Vec<Entry>) -> String {
        if let Some((name, _)) = self.rules.iter().find(|it| *it.1 == alternatives) {
            return name.clone();
        }
        self.new_rule(wish, alternatives)
    }

    fn new_rule(&mut self, wish: &str, alternatives: Vec<Entry>) -> String {
        let wish = rule_name(wish);
        let mut names = (1..).map(|n| if n == 1 { wish.clone() } else { format!("{wish}-{n}") });
        let is_free =
            |name: &String| !self.remember.contains_key(name) && !self.rules.contains_key(name);
        let name = names
            .find(is_free)
            .expect("there are more numbers than rules");
        self.rules.insert(name.clone(), alternatives);
        name
    }

    /// A placeholder for one of the texts. `how` follows the rule's name, as `?` does.
    pub(super) fn one_of(&mut self, wish: &str, texts: &[impl AsRef<str>], how: &str) -> String {
        match texts {
            [] => String::new(),
            [only] if how.is_empty() => only.as_ref().to_owned(),
            [only]
                if self
                    .rules
                    .keys()
                    .any(|it| only.as_ref() == format!("{{{it}}}")) =>
            {
                only.as_ref().replace('}', &format!("{how}}}"))
            }
            _ => {
                let name = self.rule(
                    wish,
                    texts.iter().map(|it| Entry::new(it.as_ref())).collect(),
                );
                format!("{{{name}{how}}}")
            }
        }
    }

    /// A placeholder that stands for nothing, until one of the texts is switched on.
    pub(super) fn options(&mut self, wish: &str, texts: &[String]) -> String {
        if texts.is_empty() {
            return String::new();
        }
        let name = self.new_rule(wish, vec![Entry::new("")]);
        let placeholder = format!("{{{name}}}");
        self.off
            .get_or_insert_default()
            .insert(name, texts.iter().map(Entry::new).collect());
        placeholder
    }

    pub(super) fn key(&mut self) -> String {
        let main = Entry::new(MAIN_KEY)
            .with("weight", 3)
            .guessing("a key may be any short word");
        format!(
            "{{{}}}",
            self.rule("key", vec![main, Entry::new(OTHER_KEY)])
        )
    }

    pub(super) fn add_ignored(&mut self, entry: Entry) {
        if !self.ignore.contains(&entry) {
            self.ignore.push(entry);
        }
    }

    /// What the user must add before the draft can run.
    pub fn lacks(&self) -> Option<&'static str> {
        let is_empty = |all: &[Entry]| all.iter().all(|it| it.off.is_some());
        match (is_empty(&self.ops), is_empty(&self.dump)) {
            (true, _) => Some("all operations are commented out; see the reasons under `ops`"),
            (_, true) => Some("no request seems to read a key; add such reads under `dump`"),
            _ => None,
        }
    }

    pub fn text(&self, workload: &str) -> String {
        let mut out = format!(
            "# A draft: review each guess. {{group}} names the keys that one client has to itself.\n\
             # The target needs a client such as this: {}\n\
             [workload.{workload}.grammar]\n",
            escaped(&self.client)
        );
        for (name, entries, about) in [
            (
                "first",
                &self.first,
                "Each group begins with these operations.",
            ),
            (
                "dump",
                &self.dump,
                "These reads must show all that a group has stored.",
            ),
            ("ignore", &self.ignore, "These differences do no harm."),
            (
                "per-group",
                &self.per_group,
                "A group keeps to one alternative of these rules.",
            ),
            (
                "ops",
                &self.ops,
                "Each operation must keep to the keys of its group.",
            ),
        ] {
            if !entries.is_empty() || ["dump", "ops"].contains(&name) {
                let _ = write!(out, "# {about}\n{}", list(name, entries));
            }
        }
        for (name, (rule, pointer)) in &self.remember {
            let source = Entry::default()
                .with("from", &**rule)
                .with("pointer", &**pointer);
            let _ = writeln!(out, "# Guess: the server chooses this id.");
            let _ = writeln!(out, "remember.{name} = {}", source.value());
        }
        if self.has_queued_writes {
            let _ = writeln!(
                out,
                "# Guess: writes that answer 202 take this long to show."
            );
            let _ = writeln!(out, "settle-ms = {QUEUED_WRITES_SETTLE_MS}");
        }
        let _ = writeln!(out, "\n[workload.{workload}.grammar.rules]");
        out.extend(self.rules.iter().map(|(name, entries)| list(name, entries)));
        if let Some(off) = &self.off {
            let about =
                "These are switched off. `faultbench probe --update` switches on those that work.";
            let _ = writeln!(out, "\n# {about}\n[workload.{workload}.grammar.off]");
            out.extend(off.iter().map(|(name, entries)| list(name, entries)));
        }
        out
    }
}
