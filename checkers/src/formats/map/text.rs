//! Parses and prints a map.

use std::fmt;
use std::str::FromStr;

use super::{CREATED, Dates, EXACT, Map, ROUNDED, Ties};
use crate::formats::lexicon::{Meaning, Role};
use crate::formats::times;

/// The entries that are not named after a role.
const OTHERS: [&str; 11] = [
    "records", "void", "current", "flag", "nil", "finals", "unit", "dates", "order", "ties",
    "layout",
];

impl Map {
    fn add_entry(&mut self, name: &str, word: Option<&str>, value: &str) -> Result<(), String> {
        let one_of = |names: &[&str]| format!("expected one of {}", names.join(", "));
        let is_filler = matches!(value, "zero" | "nil");
        match (name, word, value) {
            (.., "") => return Err("expected something after the `=`".to_owned()),
            // `value` says that a result is just what it is.
            ("result", Some(word), "value" | CREATED) | ("result", Some(word @ ""), "zero") => {
                self.add(&Map::of_word(name, word, value));
            }
            ("result" | "error", Some(_), _) if Meaning::from_name(value).is_none() => {
                return Err(one_of(&Meaning::NAMES.map(|(_, name)| name)));
            }
            ("value" | "old", Some(""), _) if !is_filler && Meaning::from_name(value).is_none() => {
                return Err(one_of(&["zero", "nil"]));
            }
            ("duration", Some(""), _) if ![EXACT, ROUNDED].contains(&value) => {
                return Err(one_of(&[EXACT, ROUNDED]));
            }
            (field, Some(word), _) => self.add(&Map::of_word(field, word, value)),
            ("records", ..) => self.records.push(value.to_owned()),
            ("void", ..) => self.void.push(value.to_lowercase()),
            ("current", ..) => self.current.push(value.to_lowercase()),
            ("flag", ..) => self.flags.push(value.to_lowercase()),
            ("nil", ..) => self.nil.push(value.to_owned()),
            ("finals", _, "last" | "none") => self.finals = Some(value == "last"),
            ("finals", ..) => return Err(one_of(&["last", "none"])),
            ("dates", ..) => {
                let dates = Dates::ALL.into_iter().find(|it| it.name() == value);
                self.dates = Some(dates.ok_or_else(|| one_of(&Dates::ALL.map(Dates::name)))?);
            }
            ("order", _, "time" | "file") => self.by_time = Some(value == "time"),
            ("order", ..) => return Err(one_of(&["time", "file"])),
            ("ties", _, "overlap") => self.ties = Some(Ties::Overlap),
            ("ties", _, "ordered") => self.ties = Some(Ties::Ordered),
            ("ties", ..) => return Err(one_of(&["overlap", "ordered"])),
            ("layout", _, "whole") => self.is_whole = true,
            ("layout", ..) => return Err("expected layout=whole".to_owned()),
            ("unit", ..) => {
                let unit = times::UNITS.into_iter().find(|(name, _)| *name == value);
                self.unit = Some(unit.ok_or_else(|| one_of(&times::UNITS.map(|unit| unit.0)))?);
            }
            _ => {
                let role = Role::all()
                    .find(|role| role.name() == name)
                    .ok_or_else(|| {
                        let names: Vec<&str> = Role::all().map(Role::name).chain(OTHERS).collect();
                        format!("before the `=`, {}, or FIELD:WORD", one_of(&names))
                    })?;
                self.fields.push((role, value.to_owned()));
            }
        }
        Ok(())
    }
}

/// Splits at the first `mark` that no backslash escapes.
fn split(text: &str, mark: char) -> (&str, Option<&str>) {
    let mut is_escaped = false;
    for (at, c) in text.char_indices() {
        if c == mark && !is_escaped {
            return (&text[..at], Some(&text[at + 1..]));
        }
        is_escaped = c == '\\' && !is_escaped;
    }
    (text, None)
}

fn unescaped(text: &str) -> String {
    let (mut out, mut chars) = (String::new(), text.trim().chars());
    while let Some(c) = chars.next() {
        out.push(match c {
            '\\' => match chars.next() {
                Some('n') => '\n',
                Some('s') => ' ',
                other => other.unwrap_or(c),
            },
            c => c,
        });
    }
    out
}

fn escaped(text: &str) -> String {
    let mut out = String::new();
    for (at, c) in text.char_indices() {
        match c {
            '\n' => out.push_str("\\n"),
            ' ' if at == 0 || at + 1 == text.len() => out.push_str("\\s"),
            '\\' | ',' | ':' | '=' | '#' => out.extend(['\\', c]),
            c if c.is_control() => out.extend(c.escape_default()),
            c => out.push(c),
        }
    }
    out
}

impl FromStr for Map {
    type Err = String;

    fn from_str(text: &str) -> Result<Map, String> {
        let mut map = Map::default();
        for line in text.trim_start_matches('\u{feff}').lines() {
            let mut rest = Some(split(line, '#').0);
            while let Some((entry, after)) = rest.map(|rest| split(rest, ',')) {
                rest = after;
                let added = match split(entry, '=') {
                    (blank, None) if blank.trim().is_empty() => Ok(()),
                    (_, None) => Err("expected ROLE=FIELD or FIELD:WORD=MEANING".to_owned()),
                    (left, Some(value)) => {
                        let (name, word) = split(left, ':');
                        let word = word.map(unescaped);
                        map.add_entry(&unescaped(name), word.as_deref(), &unescaped(value))
                    }
                };
                added.map_err(|problem| format!("in the entry `{}`: {problem}", entry.trim()))?;
            }
        }
        Ok(map)
    }
}

impl fmt::Display for Map {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let entry = |name: &str, value: &str| format!("{name}={}", escaped(value));
        let mut entries: Vec<String> = self.records.iter().map(|at| entry("records", at)).collect();
        let fields = self.fields.iter();
        entries.extend(fields.map(|(role, field)| entry(role.name(), field)));
        entries.extend(self.words.iter().map(|said| {
            let name = format!("{}:{}", escaped(&said.field), escaped(&said.word));
            entry(&name, &said.meaning)
        }));
        entries.extend(self.void.iter().map(|f| entry("void", f)));
        entries.extend(self.current.iter().map(|f| entry("current", f)));
        entries.extend(self.flags.iter().map(|f| entry("flag", f)));
        entries.extend(self.nil.iter().map(|word| entry("nil", word)));
        let finals = |are_last| entry("finals", if are_last { "last" } else { "none" });
        entries.extend(self.finals.map(finals));
        entries.extend(self.dates.map(|dates| entry("dates", dates.name())));
        entries.extend(self.unit.map(|(unit, _)| entry("unit", unit)));
        let order = |by_time| entry("order", if by_time { "time" } else { "file" });
        entries.extend(self.by_time.map(order));
        entries.extend(self.ties.map(|ties| entry("ties", ties.name())));
        entries.extend(self.is_whole.then(|| entry("layout", "whole")));
        f.write_str(&entries.join(","))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_map_survives_being_printed() {
        let text = "# a comment\nprocess = who, f=In.Op\nErr:a\\, b\\: c\\s=info # why\n\
                    status=Err,void=put,unit=ms,order=time,ties=overlap,records=ops,Err:=ok,\
                    current=cas,flag=del,nil=0,finals=last,dates=day-first";
        let map: Map = text.parse().unwrap();
        assert_eq!(map.meaning("Err", "a, b: c "), Some("info"));
        assert_eq!(map.meaning("Err", ""), Some("ok"));
        assert_eq!(map.to_string().parse(), Ok(map));
    }

    #[test]
    fn a_wrong_entry_is_named() {
        for (text, expected) in [
            ("key", "`key`: expected ROLE=FIELD"),
            ("f=op,who=client", "`who=client`: before the `=`, expected"),
            ("value:=0", "expected one of zero, nil"),
            ("unit=h", "expected one of s, ms, us, ns"),
            ("result:x=nothing", "expected one of ok, no, fail"),
        ] {
            let error = text.parse::<Map>().unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }
}
