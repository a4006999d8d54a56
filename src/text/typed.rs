//! Lenient deserializers. A number may be quoted, and a list may be a comma-separated string.

use serde::de::Error;
use serde::{Deserialize, Deserializer};

use crate::text::names;

/// A whole number: `3`, `3.0` or `"3"`.
#[derive(Debug, Clone, Copy, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(try_from = "Number")]
pub struct Whole(pub u64);

#[derive(Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(untagged, expecting = "expected a whole number")]
enum Number {
    Whole(u64),
    Float(f64),
    Text(String),
}

impl TryFrom<Number> for Whole {
    type Error = String;

    fn try_from(number: Number) -> Result<Whole, String> {
        let text = match number {
            Number::Whole(number) => return Ok(Whole(number)),
            Number::Float(number) => number.to_string(),
            Number::Text(text) => text,
        };
        let number = text.trim().parse().map(Whole);
        number.map_err(|_| format!("expected a whole number, not {text:?}"))
    }
}

/// Deserializes a [`Whole`] into any integer type that can hold it.
pub fn whole<'de, D: Deserializer<'de>, N: TryFrom<u64>>(from: D) -> Result<N, D::Error> {
    let Whole(number) = Whole::deserialize(from)?;
    N::try_from(number).map_err(|_| D::Error::custom(format!("{number} is too large")))
}

/// Deserializes a list of names or a comma-separated string.
pub fn list<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<String>, D::Error> {
    Ok(match OneOrMore::deserialize(from)? {
        OneOrMore::Text(text) => names::list(&text).map(str::to_owned).collect(),
        OneOrMore::List(list) => list,
    })
}

#[derive(Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(untagged, expecting = "expected a string or a list of strings")]
pub enum OneOrMore {
    Text(String),
    List(Vec<String>),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Deserialize)]
    struct File {
        #[serde(deserialize_with = "whole")]
        port: u16,
        #[serde(deserialize_with = "list")]
        workloads: Vec<String>,
    }

    #[test]
    fn numbers_and_lists_are_read_however_they_are_typed() {
        for text in [
            "port = 7000\nworkloads = ['set', 'bank']",
            "port = ' 7000'\nworkloads = 'set, bank,'",
            "port = 7000.0\nworkloads = ['set', 'bank',]",
        ] {
            let file: File = toml::from_str(text).unwrap();
            assert_eq!(
                (file.port, file.workloads.join(" ")),
                (7000, "set bank".to_owned())
            );
        }
        for (wrong, expected) in [
            ("port = 70000", "70000 is too large"),
            ("port = 'many'", "not \"many\""),
            ("port = 7000.5", "not \"7000.5\""),
            ("port = -1", "whole number"),
            ("port = []", "whole number"),
        ] {
            let text = format!("{wrong}\nworkloads = []");
            let error = toml::from_str::<File>(&text).err().unwrap().to_string();
            assert!(
                error.contains(expected) && error.contains("line 1"),
                "{error}"
            );
        }
    }
}
