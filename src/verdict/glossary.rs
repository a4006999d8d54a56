//! Definitions of the manual's terms, and of all anomalies and consistency models.
//!
//! The entries are read from the tables in `docs/reference/glossary.md`, so they always match the
//! manual.

use faultbench_checkers::consistency::Model;

use crate::text::names;

const PAGE: &str = include_str!("../../docs/reference/glossary.md");

/// How to read an example.
pub const NOTATION: &str = "Capital letters are clients, and keys initially hold 0. Steps joined \
    by commas form one transaction. \"then\" means that everything above has finished.";

#[derive(Debug, Clone, Copy)]
pub struct Entry {
    pub name: &'static str,
    /// The anomaly's common name, such as "Stale read". For a model, this names the anomaly that
    /// its example shows.
    pub title: &'static str,
    pub definition: &'static str,
    example: &'static str,
}

impl Entry {
    /// A three-line example of the anomaly. For a model, the example shows a forbidden anomaly.
    pub fn example(&self) -> impl Iterator<Item = &'static str> + use<> {
        self.example.split("<br>")
    }
}

/// Each term of the manual, with its meaning.
pub fn terms() -> impl Iterator<Item = [&'static str; 2]> {
    rows("term")
}

/// Each name that JSON, stored files or an alias still use, with the manual's term for it.
pub fn older_names() -> impl Iterator<Item = [&'static str; 2]> {
    rows("older name").flat_map(|[names, term]| names.split("`, `").map(move |name| [name, term]))
}

/// Every anomaly that a checker can report.
pub fn anomalies() -> impl Iterator<Item = Entry> {
    rows("anomaly").flat_map(|[names, title, definition, example]| {
        names.split(", ").map(move |name| Entry {
            name: name.trim_matches('`'),
            title,
            definition,
            example,
        })
    })
}

pub fn anomaly(name: &str) -> Option<Entry> {
    anomalies().find(|entry| entry.name == name)
}

/// Resolves user input to an anomaly's canonical name. The error suggests alternatives.
pub fn anomaly_name(typed: &str) -> Result<String, String> {
    let known = || anomalies().map(|entry| entry.name);
    let found = names::find(typed, known()).map(str::to_owned);
    found.ok_or_else(|| names::missing("anomaly", typed, known()))
}

/// The usual cause of a finding, given its title and its circumstance. Few findings have one.
pub fn usual_cause(title: &str) -> Option<&'static str> {
    let matches = |titles: &str| titles.split("`, `").any(|it| it == title);
    rows("finding").find_map(|[titles, cause]| matches(titles).then_some(cause))
}

pub fn model(model: Model) -> Entry {
    let [name, definition, forbidden, _] = model_row(model);
    Entry {
        name,
        definition,
        ..anomaly(forbidden).expect("the glossary lists each model's example")
    }
}

fn model_row(model: Model) -> [&'static str; 4] {
    rows::<4>("model")
        .find(|[name, ..]| *name == model.name())
        .expect("the glossary has every model")
}

/// The rows of all tables whose first column has this heading.
fn rows<const N: usize>(heading: &'static str) -> impl Iterator<Item = [&'static str; N]> {
    let mut table = None;
    PAGE.lines().filter_map(move |line| {
        if !line.starts_with('|') {
            table = None;
        }
        let cells = line.strip_prefix("| ")?.split_terminator('|');
        let cells: Vec<&str> = cells.map(|cell| cell.trim_matches([' ', '`'])).collect();
        if table.is_none() {
            table = Some(cells[0]);
            return None;
        }
        cells.try_into().ok().filter(|_| table == Some(heading))
    })
}

#[cfg(test)]
mod tests;
