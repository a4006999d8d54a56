//! Parses a grammar's rules, and shows that each of them can end.

use std::collections::BTreeSet;

use faultbench_checkers::dumps;

use super::template::{self, BUILT_IN, Part, Use};
use super::written::{Alternative, Grammar, GrammarError};
use crate::call::grammar::Source;
use crate::name::{Name, intern};

pub(super) const OPERATION_BYTES_MAX: usize = 1 << 20;
const LEVELS_MAX: u32 = 64;

pub(super) struct Rules {
    names: Vec<String>,
    pub all: Vec<Rule>,
}

#[derive(Default)]
pub(super) struct Rule {
    /// Where the grammar has it, such as `rules.key`.
    pub field: String,
    pub alternatives: Vec<Parsed>,
    pub is_per_group: bool,
    pub needs_clock: bool,
    /// Their pointers lead into one response.
    pub sources: Vec<Source>,
}

pub(super) struct Parsed {
    pub text: String,
    pub parts: Vec<Part>,
    pub weight: u32,
    /// The name of an operation that begins with it.
    pub name: Option<Name>,
    /// Of its shallowest expansion; `None` if it never ends.
    pub least: Option<Size>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Size {
    levels: u32,
    bytes: usize,
}

impl Rule {
    pub fn weights(&self) -> Vec<u32> {
        self.alternatives.iter().map(|it| it.weight).collect()
    }

    pub fn least(&self) -> Option<Size> {
        self.alternatives
            .iter()
            .filter(|it| it.weight > 0)
            .filter_map(|it| it.least)
            .min()
    }
}

impl Rules {
    pub fn of(grammar: &Grammar) -> Result<Rules, GrammarError> {
        let names = Vec::from_iter(grammar.rules.keys().chain(grammar.remember.keys()).cloned());
        for (at, name) in names.iter().enumerate() {
            if !template::is_name(name) || BUILT_IN.contains(&&**name) || names[..at].contains(name)
            {
                let table = if at < grammar.rules.len() { "rules" } else { "remember" };
                let problem = "this name is taken or not valid; choose one such as `my-rule`";
                return Err(GrammarError::at(&[table, name], None, problem));
            }
        }
        let mut rules = Rules {
            names,
            all: Vec::new(),
        };
        for (name, alternatives) in &grammar.rules {
            rules.all.push(rules.parse(&["rules", name], alternatives)?);
        }
        for name in grammar.remember.keys() {
            let parts = vec![Part::Remembered(name.clone())];
            let alternatives = vec![Parsed {
                text: format!("{{{name}}}"),
                parts,
                weight: 1,
                name: None,
                least: None,
            }];
            rules.all.push(Rule {
                field: format!("remember.{name}"),
                alternatives,
                ..Rule::default()
            });
        }
        rules.mark(grammar)?;
        for _ in 0..LEVELS_MAX {
            if (0..rules.all.len()).filter(|at| rules.measure(*at)).count() == 0 {
                break;
            }
        }
        // The first to report is a rule that is itself endless, not one that uses it.
        let mut order = Vec::from_iter(0..grammar.rules.len());
        order.sort_by_key(|at| rules.all[*at].least().is_some());
        for at in order {
            rules.check(&["rules", &rules.names[at]], at)?;
        }
        Ok(rules)
    }

    /// Adds a rule that no placeholder can name, and returns its position.
    pub fn add(
        &mut self,
        keys: &[&str],
        alternatives: &[Alternative],
    ) -> Result<usize, GrammarError> {
        let at = self.all.len();
        self.all.push(self.parse(keys, alternatives)?);
        self.measure(at);
        self.check(keys, at).map(|()| at)
    }

    /// These rules, and all whose alternatives can begin one of their requests.
    pub fn of_requests(&self, mut open: Vec<usize>) -> BTreeSet<usize> {
        let mut found = BTreeSet::new();
        while let Some(rule) = open.pop() {
            if !found.insert(rule) {
                continue;
            }
            for alternative in &self.all[rule].alternatives {
                let mut begins_line = true;
                for part in &alternative.parts {
                    if begins_line && let Part::Rule(inner, _) = part {
                        open.push(*inner);
                    }
                    begins_line = matches!(part, Part::Text(text) if text.ends_with('\n'));
                }
            }
        }
        found
    }

    fn names(&self) -> Vec<&str> {
        self.names.iter().map(String::as_str).collect()
    }

    fn parse(&self, keys: &[&str], alternatives: &[Alternative]) -> Result<Rule, GrammarError> {
        let (mut rule, names) = (Rule::default(), self.names());
        rule.field = keys.join(".");
        for (entry, alternative) in alternatives.iter().enumerate() {
            let parts = template::parse(alternative.text(), &names)
                .map_err(|problem| GrammarError::at(keys, Some(entry), problem))?;
            let (weight, name) = match alternative {
                Alternative::Text(_) => (None, None),
                Alternative::Table { weight, name, .. } => (*weight, name.clone()),
            };
            rule.alternatives.push(Parsed {
                text: alternative.text().to_owned(),
                name: name.or_else(|| first_words(&parts)).map(|it| function(&it)),
                weight: weight.unwrap_or(1).into(),
                least: None,
                parts,
            });
        }
        if rule.alternatives.iter().all(|it| it.weight == 0) {
            let problem = "expected at least one alternative, with a weight above 0";
            return Err(GrammarError::at(keys, None, problem));
        }
        Ok(rule)
    }

    fn named(
        &mut self,
        name: &str,
        keys: &[&str],
        entry: Option<usize>,
    ) -> Result<&mut Rule, GrammarError> {
        let at = template::position(name, &self.names());
        Ok(&mut self.all[at.map_err(|problem| GrammarError::at(keys, entry, problem))?])
    }

    fn mark(&mut self, grammar: &Grammar) -> Result<(), GrammarError> {
        for (entry, name) in grammar.per_group.iter().enumerate() {
            self.named(name, &["per-group"], Some(entry))?.is_per_group = true;
        }
        for (entry, name) in grammar.needs_clock.iter().enumerate() {
            self.named(name, &["needs-clock"], Some(entry))?.needs_clock = true;
        }
        for (name, remember) in &grammar.remember {
            let (keys, pointer) = (["remember", name], remember.pointer.clone());
            if !pointer.is_empty() && !pointer.starts_with('/') {
                let problem = format!("a JSON pointer begins with a slash; write \"/{pointer}\"");
                return Err(GrammarError::at(&keys, None, problem));
            }
            let source = Source {
                name: name.clone(),
                pointer,
            };
            self.named(&remember.from, &keys, None)?
                .sources
                .push(source);
        }
        Ok(())
    }

    /// Updates the sizes of a rule's alternatives, and returns whether any has changed.
    fn measure(&mut self, rule: usize) -> bool {
        let mut has_changed = false;
        for at in 0..self.all[rule].alternatives.len() {
            let least = self.least_of(&self.all[rule].alternatives[at].parts);
            let known = &mut self.all[rule].alternatives[at].least;
            has_changed |= std::mem::replace(known, least) != least;
        }
        has_changed
    }

    fn least_of(&self, parts: &[Part]) -> Option<Size> {
        let mut size = Size {
            levels: 1,
            bytes: 0,
        };
        for part in parts {
            let inner = match part.needed_rule() {
                Some(rule) => self.all[rule].least()?,
                None => Size {
                    levels: 0,
                    bytes: 0,
                },
            };
            size.levels = size.levels.max(inner.levels + 1);
            size.bytes = size.bytes.saturating_add(match part {
                Part::Text(text) => text.len(),
                Part::Letters(lengths) => *lengths.start(),
                Part::Rule(_, Use::Repeated { counts, separator }) => inner
                    .bytes
                    .saturating_add(separator.len())
                    .saturating_mul(*counts.start()),
                Part::Rule(..) => inner.bytes,
                Part::Number(_) | Part::Unique | Part::Remembered(_) => 1,
            });
        }
        (size.levels <= LEVELS_MAX).then_some(size)
    }

    fn check(&self, keys: &[&str], rule: usize) -> Result<(), GrammarError> {
        for (entry, alternative) in self.all[rule].alternatives.iter().enumerate() {
            let problem = match alternative.least {
                None => format!(
                    "this rule does not end within {LEVELS_MAX} levels; give it, or the rule that \
                     it uses, an alternative that does not lead back to itself"
                ),
                Some(size) if size.bytes > OPERATION_BYTES_MAX => format!(
                    "this alternative has {} bytes or more, but the limit for an operation is \
                     {OPERATION_BYTES_MAX}; lower its counts",
                    size.bytes
                ),
                Some(_) => continue,
            };
            return Err(GrammarError::at(keys, Some(entry), problem));
        }
        Ok(())
    }
}

/// `None` if the alternative leaves its first word to another rule.
fn first_words(parts: &[Part]) -> Option<String> {
    let texts = parts
        .iter()
        .map(|it| if let Part::Text(text) = it { text.as_str() } else { " " });
    let words = dumps::first_words(&String::from_iter(texts));
    (matches!(parts.first()?, Part::Text(_)) && !words.is_empty()).then_some(words)
}

/// In a history, a single lowercase word such as `read` or `txn` has a fixed meaning.
pub(super) fn function(name: &str) -> Name {
    let is_reserved = !name.contains(|c: char| c == ' ' || c.is_uppercase());
    if is_reserved { intern(&name.to_uppercase()) } else { intern(name) }
}
