//! Adds lines to a target file, and keeps its comments and its layout.

use std::fs;
use std::path::Path;

use toml_edit::{DocumentMut, Item, Table, TableLike, Value};

use crate::series::probe::learning::Line;
use crate::targets::description::Description;
use crate::targets::{self, compose};
use crate::text::file::replace;

const BYTE_ORDER_MARK: &str = "\u{feff}";

pub(super) fn check_editable(target: &str) -> Result<(), String> {
    if targets::is_built_in(target) || compose::is_compose_file(Path::new(target)) {
        return Err(format!(
            "--update edits a target file, but {target} is none; remove the option, or write one \
             with `faultbench new target`"
        ));
    }
    Ok(())
}

pub(super) fn add(file: &Path, lines: &[Line]) -> Result<(), String> {
    edit(file, |document| add_lines(document, lines))
}

/// Leaves the file as it is unless the result is a valid target file.
pub(super) fn edit(
    file: &Path,
    change: impl FnOnce(&mut DocumentMut) -> Result<(), String>,
) -> Result<(), String> {
    let failed = |problem: String| format!("cannot update {}: {problem}", file.display());
    let before = fs::read_to_string(file).map_err(|error| failed(error.to_string()))?;
    let after = edited(&before, change).map_err(failed)?;
    let target = Description::from_file(file)?;
    Description::parse(&after, &target.name, target.dir).map_err(failed)?;
    replace(file, after).map_err(|error| failed(error.to_string()))
}

fn add_lines(document: &mut DocumentMut, lines: &[Line]) -> Result<(), String> {
    for line in lines {
        let value: Value = line.value.parse().map_err(|error| format!("{error}"))?;
        let path = Vec::from_iter(line.key.split('.'));
        let before = document.to_string();
        let no_place = || format!("`{}` has no place in it", line.key);
        set(document.as_table_mut(), &path, value).ok_or_else(no_place)?;
        let lost = lost_comments(&before, &document.to_string());
        if let Some((name, tables)) = path.split_last()
            && !lost.is_empty()
        {
            let table = tables
                .iter()
                .fold(document.as_item_mut(), |item, name| &mut item[name]);
            let key = table
                .as_table_like_mut()
                .and_then(|table| table.key_mut(name));
            let mut key = key.ok_or_else(no_place)?;
            let above = key.leaf_decor().prefix().and_then(|text| text.as_str());
            let above = [above.unwrap_or_default(), &lost].concat();
            key.leaf_decor_mut().set_prefix(above);
        }
    }
    Ok(())
}

fn edited(
    text: &str,
    change: impl FnOnce(&mut DocumentMut) -> Result<(), String>,
) -> Result<String, String> {
    let mut document: DocumentMut = text.parse().map_err(|error| format!("{error}"))?;
    change(&mut document)?;
    let mut edited = document.to_string();
    if text.contains("\r\n") {
        edited = edited.replace("\r\n", "\n").replace('\n', "\r\n");
    }
    if text.starts_with(BYTE_ORDER_MARK) && !edited.starts_with(BYTE_ORDER_MARK) {
        edited.insert_str(0, BYTE_ORDER_MARK);
    }
    Ok(edited)
}

/// The comments within a value that has been replaced, one on each line.
fn lost_comments(before: &str, after: &str) -> String {
    let comments = before
        .lines()
        .filter_map(|line| Some(&line[line.find('#')?..]));
    let lost = comments.filter(|comment| !after.contains(comment));
    String::from_iter(lost.map(|comment| format!("{comment}\n")))
}

fn set(table: &mut dyn TableLike, path: &[&str], mut value: Value) -> Option<()> {
    let (name, rest) = path.split_first()?;
    if !rest.is_empty() {
        let mut dotted = Table::new();
        dotted.set_dotted(true);
        let inner = table.entry(name).or_insert(Item::Table(dotted));
        return set(inner.as_table_like_mut()?, rest, value);
    }
    match table.get_mut(name) {
        Some(Item::Value(old)) => {
            *value.decor_mut() = old.decor().clone();
            *old = value;
        }
        _ => drop(table.insert(name, Item::Value(value))),
    }
    Some(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn updated(text: &str) -> String {
        let line = Line::new("responses.value", &"/v", String::new());
        edited(text, |document| add_lines(document, &[line])).unwrap()
    }

    #[test]
    fn a_line_goes_above_the_tables_and_every_comment_stays() {
        for (before, after) in [
            (
                "# Mine.\nport = 1 # one\n\n# The server.\n[[process]]\n",
                "# Mine.\nport = 1 # one\nresponses.value = \"/v\"\n\n# The server.\n[[process]]\n",
            ),
            (
                "[responses] # Mine.\nok.status = 200\n",
                "[responses] # Mine.\nok.status = 200\nvalue = \"/v\"\n",
            ),
            (
                "# Why.\nresponses.value = '/w' # Hm.\n",
                "# Why.\nresponses.value = \"/v\" # Hm.\n",
            ),
            (
                "[responses]\n[[responses.value]] # Old.\n# Why.\nfield = '/w'\n",
                "[responses]\n# Old.\n# Why.\nvalue = \"/v\"\n",
            ),
            (
                "\u{feff}port = 1\r\n",
                "\u{feff}port = 1\r\nresponses.value = \"/v\"\r\n",
            ),
        ] {
            assert_eq!(updated(before), after);
        }
    }
}
