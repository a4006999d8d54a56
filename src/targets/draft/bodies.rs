//! Writes the requests of an operation, with placeholders for their values.

use std::collections::BTreeSet;

use serde_json::Value as Json;

use super::guesses::{self, Purpose, purpose};
use super::shapes::{Field, Keys, Shape};
use super::text::{Draft, Entry, MAIN_KEY};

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
    known: &'a Keys,
    /// The request would store nothing unless the next object has a field with a value.
    needs_value: bool,
    /// An optional field has only its own usual fields.
    is_in_option: bool,
    /// The fields that name the group in every form of the request.
    pub keys: BTreeSet<String>,
    /// Of the texts that every form has.
    purposes: Vec<Purpose>,
}

/// JSON in which no brace begins a placeholder. The value must not be an object.
fn literal(json: &Json) -> String {
    json.to_string().replace('{', "\\u007b")
}

impl Writer<'_> {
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
        let lead = match self.form {
            Form::Varied => "",
            Form::Read => "this only reads; ",
            Form::First => "other operations need this; ",
        };
        let keys = Vec::from_iter(self.keys.iter().map(|key| format!("`{key}`"))).join(", ");
        Entry::new(text).guessing(&format!("{lead}the keys are in {keys}"))
    }

    pub fn purpose(&self, field: &str) -> Purpose {
        match purpose(field) {
            Purpose::Other if self.known.has(field) => Purpose::Key,
            purpose => purpose,
        }
    }

    fn addresses_group(&self, field: &str) -> bool {
        match self.purpose(field) {
            Purpose::Key | Purpose::Container => self.known.has(field),
            Purpose::Prefix | Purpose::RangeStart | Purpose::RangeEnd => self.known.has("key"),
            _ => false,
        }
    }

    /// Whether every request has it. `has_keys` says that an earlier part names the group.
    fn is_usual(&self, field: &Field, has_keys: bool) -> bool {
        let is_address = |text: &&Field| self.addresses_group(&text.name);
        let has_key = field.shape.is_text() && is_address(&field)
            || field.shape.texts(true).iter().any(is_address);
        match (field.is_required, self.purpose(&field.name)) {
            (Some(true), _) => true,
            (_, Purpose::Limit) => self.form == Form::Read,
            (Some(false), purpose) => has_key && (!has_keys || purpose == Purpose::RangeEnd),
            (None, purpose) => {
                let is_flag = matches!(field.shape, Shape::Boolean);
                has_key || purpose == Purpose::Value && self.form != Form::Read && !is_flag
            }
        }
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
        match shape {
            Shape::Boolean => self.one_of("boolean", &["false", "true"]),
            Shape::Constants(all) => self.one_of(name, &Vec::from_iter(all.iter().map(constant))),
            &Shape::Integer { least, most } => {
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
            Shape::Example(example, inner) => {
                let own = self.scalar(name, purpose, inner, constant);
                self.with_example(name, purpose, constant(example), own)
            }
            Shape::List { item, .. } => self.scalar(name, purpose, item, constant),
            Shape::Either(all) => self.scalar(name, purpose, &all[0], constant),
            _ => self.text(name, purpose, shape),
        }
    }

    /// An example works more often, but only other values show which write a read has seen.
    fn with_example(
        &mut self,
        name: &str,
        purpose: Purpose,
        example: String,
        own: String,
    ) -> String {
        match purpose {
            Purpose::Value | Purpose::Other => self.one_of(name, &[example, own]),
            _ => own,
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
            (
                ..,
                &Shape::Text {
                    length_min,
                    length_max,
                },
            ) => {
                let [short, long] = [4, 8].map(|wish| wish.clamp(length_min, length_max));
                let lengths = [(short, long), (length_min, length_max)];
                let texts = lengths.map(|(least, most)| format!("{{letters:{least}..{most}}}"));
                let digits = "1".repeat(length_min.max(1) as usize - 1) + "{0..3}";
                return match self.form {
                    Form::Varied => self.one_of("text", &[&texts[0], &digits, &texts[1]]),
                    _ => "v".repeat(short as usize),
                };
            }
            _ => return self.one_of("base64", &["MQ==", "{letters:8}", "{letters:2000}"]),
        };
        if self.addresses_group(name) {
            self.keys.insert(name.to_owned());
        }
        key
    }

    pub fn json(&mut self, name: &str, shape: &Shape) -> String {
        let purpose = self.purpose(name);
        match shape {
            Shape::Text { .. } | Shape::Base64 => {
                format!("\"{}\"", self.text(name, purpose, shape))
            }
            Shape::Example(example, inner) => {
                let own = self.json(name, inner);
                self.with_example(name, purpose, literal(example), own)
            }
            Shape::List {
                item,
                length_min: 1,
            } if self.form == Form::Varied => {
                let item = [self.json(name, item)];
                format!(
                    "[{}]",
                    self.draft.one_of(&format!("{name}-item"), &item, "*1..2,")
                )
            }
            Shape::List { item, length_min } => {
                format!("[{}]", vec![self.json(name, item); *length_min].join(", "))
            }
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
            _ => self.scalar(name, purpose, shape, literal),
        }
    }

    /// The body of a request that is meant to store something.
    pub fn json_with_value(&mut self, name: &str, shape: &Shape) -> String {
        self.needs_value = true;
        self.json(name, shape)
    }

    /// Writes the usual fields. The others become a rule whose alternatives are switched off.
    pub fn fields(
        &mut self,
        name: &str,
        groups: &[Vec<Field>],
        separator: &str,
        write: fn(&mut Writer<'_>, &Field) -> String,
    ) -> String {
        let has_keys = !self.keys.is_empty();
        let is_usable = |field: &&Field| {
            field.is_required == Some(true) || purpose(&field.name) != Purpose::Revision
        };
        let groups = Vec::from_iter(
            groups
                .iter()
                .map(|group| Vec::from_iter(group.iter().filter(is_usable).cloned())),
        );
        let (mut usual, mut optional): (Vec<&Vec<Field>>, Vec<_>) = groups
            .iter()
            .partition(|group| group.iter().any(|field| self.is_usual(field, has_keys)));
        let is_key = |field: &Field| field.shape.is_text() && self.addresses_group(&field.name);
        let may_be_value = |field: &Field| {
            field.shape.is_text()
                && matches!(self.purpose(&field.name), Purpose::Value | Purpose::Other)
        };
        if self.needs_value
            && usual.iter().copied().flatten().all(is_key)
            && let Some(at) = optional
                .iter()
                .position(|group| group.iter().any(may_be_value))
        {
            usual.push(optional.remove(at));
        }
        self.needs_value = false;
        let mut written = Vec::new();
        for group in usual {
            let all = self.each(group, |writer, field| write(writer, field));
            written.push(self.one_of(&format!("{name}-field"), &all));
        }
        let lead = if written.is_empty() { "" } else { separator };
        let (mut options, has_options) =
            (Vec::new(), self.form == Form::Varied && !self.is_in_option);
        for field in optional.into_iter().flatten().filter(|_| has_options) {
            let (keys, purposes) = (self.keys.clone(), std::mem::take(&mut self.purposes));
            self.is_in_option = true;
            let option = format!("{lead}{}", write(self, field));
            self.is_in_option = false;
            // No text is known to be a long lifetime.
            let is_harmful =
                |purpose: &Purpose| matches!(purpose, Purpose::Address | Purpose::Lifetime);
            options.extend((!self.purposes.iter().any(is_harmful)).then_some(option));
            (self.keys, self.purposes) = (keys, purposes);
        }
        written.join(separator) + &self.draft.options(&format!("{name}-option"), &options)
    }
}

/// An operation of an API.
pub struct Operation<'a> {
    pub name: String,
    /// Why it starts commented out, whatever its keys are.
    pub obstacle: Option<String>,
    pub keys: Keys,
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
            let mut writer = Writer {
                draft,
                form,
                known: &self.keys,
                needs_value: false,
                is_in_option: false,
                keys: BTreeSet::new(),
                purposes: Vec::new(),
            };
            let text = (self.write)(&mut writer);
            (writer.entry(text), writer.obstacle())
        };
        if let Some(why) = self
            .obstacle
            .as_deref()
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
