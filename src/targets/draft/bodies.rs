//! Writes the requests of an operation, with placeholders for their values.

use std::collections::BTreeSet;

use serde_json::Value as Json;

use super::guesses::{self, Purpose, purpose};
use super::text::{Draft, Entry, MAIN_KEY};

/// A source leaves out what is nested more deeply, or comes after so many values of one request.
pub const LEVELS_MAX: usize = 8;
pub const VALUES_MAX: usize = 2000;
pub const TEXT_CHARS_MAX: i64 = 2000;

/// The type of a JSON value.
#[derive(Debug, Clone)]
pub enum Shape {
    Text {
        length_min: i64,
        length_max: i64,
    },
    Base64,
    Integer {
        least: i64,
        most: i64,
    },
    Boolean,
    Constants(Vec<Json>),
    List(Box<Shape>),
    /// Each group of fields gives at most one of them.
    Object(Vec<Vec<Field>>),
    Either(Vec<Shape>),
}

#[derive(Debug, Clone)]
pub struct Field {
    pub name: String,
    pub shape: Shape,
    /// `None` if the description does not say.
    pub is_required: Option<bool>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Form {
    /// For `ops`.
    Varied,
    /// Only the keys vary, because a dump sends every form of a read.
    Read,
    /// Nothing varies.
    First,
}

/// Writes one request, and notes what it has guessed.
pub struct Writer<'a> {
    pub draft: &'a mut Draft,
    form: Form,
    /// The fields that name the group in every form of the request.
    pub keys: BTreeSet<String>,
    left_out: BTreeSet<String>,
    /// Of the texts that it has written.
    purposes: Vec<Purpose>,
}

impl Shape {
    pub const TEXT: Shape = Shape::Text {
        length_min: 0,
        length_max: TEXT_CHARS_MAX,
    };

    /// A map with one of two keys, which fit both strings and numbers.
    pub fn map(value: Shape) -> Shape {
        let entry = |name: &str| Field {
            name: name.to_owned(),
            shape: value.clone(),
            is_required: Some(true),
        };
        Shape::Object(vec![vec![entry("1"), entry("2")]])
    }

    pub fn fields(&self) -> impl Iterator<Item = &Field> {
        let groups = if let Shape::Object(groups) = self { &groups[..] } else { &[] };
        groups.iter().flatten()
    }

    fn is_text(&self) -> bool {
        matches!(self, Shape::Text { .. } | Shape::Base64)
            || matches!(self, Shape::List(it) if it.is_text())
    }
}

impl Field {
    /// Whether every request has it. `has_keys` says that an earlier part names the group.
    fn is_usual(&self, form: Form, has_keys: bool) -> bool {
        let is_flag = matches!(self.shape, Shape::Boolean | Shape::Constants(_));
        let is_number = matches!(self.shape, Shape::Integer { .. });
        match purpose(&self.name) {
            _ if self.is_required == Some(true) => true,
            Purpose::Limit | Purpose::Wait => true,
            _ if is_flag => false,
            Purpose::Key if self.is_required == Some(false) && has_keys => false,
            Purpose::Value => form != Form::Read,
            Purpose::Other => self.is_required.is_none() && !is_number && form == Form::Varied,
            _ => self.shape.is_text() || self.is_required.is_none(),
        }
    }

    fn is_left_out(&self) -> bool {
        let is_nested =
            matches!(self.shape, Shape::Object(_) | Shape::List(_)) && !self.shape.is_text();
        self.is_required != Some(true)
            && match purpose(&self.name) {
                Purpose::Address | Purpose::Lifetime => true,
                Purpose::Unrepeatable => !is_nested,
                Purpose::Wait => !matches!(self.shape, Shape::Boolean),
                _ => guesses::danger(&self.name).is_some(),
            }
    }
}

/// JSON in which no brace begins a placeholder. The value must not be an object.
fn literal(json: &Json) -> String {
    json.to_string().replace('{', "\\u007b")
}

impl<'a> Writer<'a> {
    pub fn new(draft: &'a mut Draft, form: Form) -> Writer<'a> {
        Writer {
            draft,
            form,
            keys: BTreeSet::new(),
            left_out: BTreeSet::new(),
            purposes: Vec::new(),
        }
    }

    /// Why the request cannot be sent as it is.
    pub fn obstacle(&self) -> Option<&'static str> {
        let has = |purpose| self.purposes.contains(purpose);
        let is_bounded = [Purpose::RangeEnd, Purpose::Prefix, Purpose::Container]
            .iter()
            .any(has);
        if has(&Purpose::Address) {
            Some("these need a host or a file")
        } else if has(&Purpose::RangeStart) && !is_bounded {
            Some("these ranges have no end, so they reach other groups")
        } else {
            self.keys.is_empty().then_some(guesses::HAS_NO_KEY)
        }
    }

    pub fn entry(&self, text: String) -> Entry {
        let listed = |all: &BTreeSet<String>| {
            Vec::from_iter(all.iter().map(|it| format!("`{it}`"))).join(", ")
        };
        let mut guess = match self.form {
            Form::Varied => String::new(),
            Form::Read => "this only reads; ".to_owned(),
            Form::First => "other operations need this; ".to_owned(),
        };
        guess += &format!("the keys are in {}", listed(&self.keys));
        if !self.left_out.is_empty() && self.form == Form::Varied {
            guess += &format!("; it works without {}", listed(&self.left_out));
        }
        Entry::new(text).guessing(&guess)
    }

    fn one_of(&mut self, name: &str, texts: &[impl AsRef<str>]) -> String {
        let count = if self.form == Form::Varied { texts.len() } else { texts.len().min(1) };
        self.draft.one_of(name, &texts[..count], "")
    }

    /// Writes each alternative. The group is named only if all of them name it.
    fn each<T>(&mut self, all: &[T], write: impl Fn(&mut Self, &T) -> String) -> Vec<String> {
        let mut before = std::mem::take(&mut self.keys);
        let written = all
            .iter()
            .map(|it| (write(self, it), std::mem::take(&mut self.keys)));
        let mut written = Vec::from_iter(written);
        if before.is_empty() && written.iter().any(|it| !it.1.is_empty()) {
            written.retain(|it| !it.1.is_empty());
        }
        before.extend(written.iter().flat_map(|it| it.1.clone()));
        self.keys = before;
        written.into_iter().map(|it| it.0).collect()
    }

    /// A value without quotes. `constant` spells a value that the description gives.
    pub fn scalar(
        &mut self,
        name: &str,
        purpose: Purpose,
        shape: &Shape,
        constant: fn(&Json) -> String,
    ) -> String {
        let is_varied = self.form == Form::Varied;
        match (shape, purpose) {
            (Shape::Boolean, Purpose::Wait) => "true".to_owned(),
            (Shape::Boolean, _) => self.one_of("boolean", &["false", "true"]),
            (Shape::Constants(all), _) => {
                self.one_of(name, &Vec::from_iter(all.iter().map(constant)))
            }
            (&Shape::Integer { least, most }, _) => {
                let near = |wish: i64| wish.min(most).max(least);
                match purpose {
                    Purpose::Lifetime => near(2_000_000_000).to_string(),
                    Purpose::Limit | Purpose::RangeEnd if !is_varied => near(100).to_string(),
                    Purpose::Key if self.form != Form::First => {
                        format!("{{{}..{}}}", near(1), near(3))
                    }
                    _ if is_varied => {
                        format!("{{{}..{}}}", near(0), near(near(0).saturating_add(5)))
                    }
                    _ => near(i64::from(purpose != Purpose::RangeStart)).to_string(),
                }
            }
            (Shape::List(item), _) => self.scalar(name, purpose, item, constant),
            (Shape::Either(all), _) => self.scalar(name, purpose, &all[0], constant),
            _ => self.text(name, purpose, shape),
        }
    }

    fn text(&mut self, name: &str, purpose: Purpose, shape: &Shape) -> String {
        self.purposes.push(purpose);
        let key = match (purpose, self.form, shape) {
            (Purpose::Key, Form::Read, _)
            | (Purpose::Key | Purpose::RangeStart, Form::Varied, _) => self.draft.key(),
            (Purpose::Prefix, _, Shape::Text { .. }) => "{group}".to_owned(),
            (Purpose::Key | Purpose::Container | Purpose::RangeStart | Purpose::Prefix, ..) => {
                MAIN_KEY.to_owned()
            }
            (Purpose::RangeEnd, ..) => return self.one_of("range-end", &["{group}z", "{group}b"]),
            (Purpose::Unrepeatable, Form::Varied, _) => return "{group}-{unique}".to_owned(),
            (
                ..,
                &Shape::Text {
                    length_min,
                    length_max,
                },
            ) => {
                let digits = "1".repeat(length_min.max(1) as usize - 1);
                let letters = format!("{{letters:{length_min}..{length_max}}}");
                return self.one_of("text", &[format!("{digits}1"), digits + "{0..3}", letters]);
            }
            _ => return self.one_of("base64", &["MQ==", "Mg==", "{letters:2000}"]),
        };
        self.keys.insert(name.to_owned());
        key
    }

    pub fn json(&mut self, name: &str, shape: &Shape) -> String {
        match shape {
            Shape::Text { .. } | Shape::Base64 => {
                format!("\"{}\"", self.text(name, purpose(name), shape))
            }
            Shape::List(item) if self.form == Form::Varied => {
                let item = [self.json(name, item)];
                format!(
                    "[{}]",
                    self.draft.one_of(&format!("{name}-item"), &item, "*1..2,")
                )
            }
            Shape::List(item) => format!("[{}]", self.json(name, item)),
            Shape::Either(all) => {
                let all = self.each(all, |writer, it| writer.json(name, it));
                self.one_of(name, &all)
            }
            Shape::Object(groups) => {
                let fields = self.fields(name, groups, ", ", |writer, it| {
                    format!(
                        "{}: {}",
                        literal(&it.name.as_str().into()),
                        writer.json(&it.name, &it.shape)
                    )
                });
                format!("{{{fields}}}")
            }
            _ => self.scalar(name, purpose(name), shape, literal),
        }
    }

    /// Writes the usual fields, and sometimes one of the others.
    pub fn fields(
        &mut self,
        name: &str,
        groups: &[Vec<Field>],
        separator: &str,
        write: fn(&mut Writer<'_>, &Field) -> String,
    ) -> String {
        let (mut usual, mut others) = (Vec::new(), Vec::new());
        let has_keys = !self.keys.is_empty();
        for group in groups {
            let (left_out, kept): (Vec<_>, Vec<_>) = group.iter().partition(|it| it.is_left_out());
            self.left_out
                .extend(left_out.iter().map(|it| it.name.clone()));
            if kept.iter().any(|it| it.is_usual(self.form, has_keys)) {
                let all = self.each(&kept, |writer, it| write(writer, it));
                usual.push(self.one_of(&format!("{name}-field"), &all));
            } else if self.form == Form::Varied {
                others.extend(kept);
            }
        }
        let (lead, keys) = (
            if usual.is_empty() { "" } else { separator },
            self.keys.clone(),
        );
        let others = Vec::from_iter(others.iter().map(|it| format!("{lead}{}", write(self, it))));
        self.keys = keys;
        usual.join(separator) + &self.draft.one_of(&format!("{name}-option"), &others, "?")
    }
}

/// An operation of an API.
pub struct Operation<'a> {
    pub name: String,
    pub danger: Option<&'static str>,
    pub is_read: bool,
    pub is_first: bool,
    /// It removes what `first` has created.
    pub is_rare: bool,
    pub response: Option<Shape>,
    pub write: &'a dyn Fn(&mut Writer<'_>) -> String,
}

impl Operation<'_> {
    /// Adds the operation to all lists but `ops`. Returns its entry for that, as an error if it
    /// starts commented out.
    pub fn add_to(&self, draft: &mut Draft) -> Result<Entry, Entry> {
        let written = |draft: &mut Draft, form| {
            let mut writer = Writer::new(draft, form);
            let text = (self.write)(&mut writer);
            (writer.entry(text), writer.obstacle())
        };
        if let Some(why) = self
            .danger
            .or(written(&mut Draft::default(), Form::Varied).1)
        {
            return Err(written(draft, Form::First).0.off(Some(why)));
        }
        if self.is_read
            && let (read, None) = written(draft, Form::Read)
        {
            draft.dump.push(read);
        }
        if self.is_first
            && let (first, None) = written(draft, Form::First)
        {
            draft.first.push(first.with("name", &*self.name));
        }
        for field in self.response.iter().flat_map(Shape::fields) {
            if guesses::describes_server(&field.name) {
                let entry = Entry::default()
                    .with("request", "*")
                    .with("field", &*field.name);
                draft.add_ignored(entry.guessing("this describes the server, not the data"));
            }
        }
        let entry = written(draft, Form::Varied).0.with("name", &*self.name);
        Ok(if self.is_read || self.is_rare { entry } else { entry.with("weight", 4) })
    }
}
