//! Tells what the name of a field says about it as a key.

use crate::formats::lexicon;
use crate::formats::unused::names_version;

#[derive(Debug, Default)]
pub(super) struct Name {
    /// Whether a name that is usually incidental may name the object, as an array's index or a
    /// shard's region does.
    pub is_place: bool,
    /// The same for a flag such as `is_meta`.
    pub is_kind: bool,
    /// Whether its name begins with `is` or `has`, so that 1 and 0 are flags too.
    pub names_flag: bool,
    /// Whether its name is like `redirected`. Such a flag tells what has happened to a call.
    pub is_participle: bool,
    /// Whether its name says that it holds keys, as a tenant does.
    pub is_scope: bool,
    /// Whether its name says that it is something else than a key.
    pub has_other_meaning: bool,
    /// The same in a completion, which may also have a version.
    pub has_other_meaning_in_answers: bool,
}

/// Whether a word names something that holds keys, or that is one.
pub(in crate::formats::unused) fn is_scope(word: &str) -> bool {
    const SCOPES: &str = "tenant namespace ns account acct user bucket table collection index db \
                          database keyspace schema key pk org organization organisation \
                          workspace project customer team";
    SCOPES.split(' ').any(|scope| scope == word)
}

/// Whether a field is named like a tenant, a database or a table.
pub(in crate::formats) fn names_tenant(name: &str) -> bool {
    Name::of(name, false).is_tenant()
}

impl Name {
    pub fn of(name: &str, is_incidental: bool) -> Name {
        const PLACES: &str = "index idx i addr address line region zone";
        let names_place = |word: &str| PLACES.split(' ').any(|place| place == word);
        let is_place = names_place(&lexicon::plain(name));
        let words = lexicon::words(name);
        let names_flag =
            matches!(words.as_slice(), [first, _, ..] if first == "is" || first == "has");
        let noun = words
            .iter()
            .rfind(|word| !["id", "name"].contains(&word.as_str()));
        Name {
            is_place,
            is_kind: (words.last()).is_some_and(|last| last == "meta" || names_place(last)),
            names_flag,
            is_participle: !names_flag && words.last().is_some_and(|last| last.ends_with("ed")),
            is_scope: noun.is_some_and(|noun| is_scope(noun)),
            has_other_meaning: is_incidental && !is_place,
            has_other_meaning_in_answers: is_incidental || names_version(name),
        }
    }

    pub fn is_tenant(&self) -> bool {
        self.is_scope && !self.is_place && !self.is_kind
    }
}
