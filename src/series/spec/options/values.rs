//! Reads and writes the values of options.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::ffi::OsStr;
use std::fmt::Display;
use std::path::PathBuf;

use clap::builder::{PossibleValue, TypedValueParser};
use clap::{Arg, Command, ValueEnum};
use faultbench_checkers::consistency::{MODELS, Model, ModelKind};
use faultbench_checkers::registry;
use faultbench_workloads::WORKLOADS;

use crate::plan::images::Ids;
use crate::series::spec::Concurrency;
use crate::text::names;

/// The workload of the built-in targets that have a grammar.
const API: &str = "api";

/// Offers built-in names in help and completions, but lets `parse` accept other values too.
#[derive(Clone)]
pub struct OpenList<P> {
    pub names: Vec<PossibleValue>,
    pub parse: P,
}

impl<P: TypedValueParser> TypedValueParser for OpenList<P> {
    type Value = P::Value;

    fn parse_ref(
        &self,
        command: &Command,
        arg: Option<&Arg>,
        value: &OsStr,
    ) -> Result<P::Value, clap::Error> {
        self.parse.parse_ref(command, arg, value)
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        (!self.names.is_empty()).then(|| Box::new(self.names.iter().cloned()) as _)
    }
}

/// Gives `known` names their usual spelling, and removes stray spaces and commas from a list.
pub fn tidied(typed: &str, known: &[PossibleValue], is_list: bool) -> String {
    let meant =
        |typed| names::find(typed, known.iter().map(|value| value.get_name())).unwrap_or(typed);
    if !is_list {
        return meant(typed).to_owned();
    }
    let list: Vec<&str> = names::list(typed).map(meant).collect();
    if list.is_empty() { typed.to_owned() } else { list.join(",") }
}

pub fn workloads() -> Vec<PossibleValue> {
    let built_in = WORKLOADS.iter().map(|it| it.name);
    [API].into_iter().chain(built_in).map(Into::into).collect()
}

pub fn models() -> Vec<PossibleValue> {
    registry::MODELS.iter().map(|it| it.name.into()).collect()
}

pub fn ids() -> Vec<PossibleValue> {
    let all = Ids::value_variants().iter();
    all.filter_map(Ids::to_possible_value).collect()
}

pub fn parse_ids(text: &str) -> Result<Ids, String> {
    let missing = |_| names::missing("kind of ids", text, ids().iter().map(|it| it.get_name()));
    Ids::from_str(text, false).map_err(missing)
}

pub fn parse_bug(text: &str) -> Result<String, Infallible> {
    #[cfg(feature = "run")]
    return crate::targets::typed_bug(text);
    #[cfg(not(feature = "run"))]
    text.parse()
}

/// Looks up a consistency model by name or alias.
pub fn consistency(typed: &str) -> Result<Model, String> {
    let names = |row: &'static ModelKind| row.aliases.iter().copied().chain([row.name]);
    let mut models = MODELS.iter();
    let found = models.find(|row| names::find(typed, names(row)).is_some());
    found.map(|row| row.model).ok_or_else(|| {
        let known = MODELS.iter().map(|row| row.name);
        names::missing("consistency model", typed, known)
    })
}

pub fn parse_concurrency(text: &str) -> Result<Concurrency, String> {
    let text = text.trim();
    let (digits, make): (_, fn(usize) -> Concurrency) = match text.strip_suffix(['n', 'N']) {
        Some(digits) => (digits.trim_end(), Concurrency::PerNode),
        None => (text, Concurrency::Clients),
    };
    digits
        .parse()
        .map(make)
        .map_err(|_| "expected a number such as 10, or a number per node such as 2n".into())
}

pub fn set<T>(field: &mut Option<T>, value: Result<T, impl Display>) -> Result<(), String> {
    *field = Some(value.map_err(|error| error.to_string())?);
    Ok(())
}

pub fn pair(text: &str) -> Result<(&str, &str), String> {
    let (name, value) = text.split_once('=').ok_or("expected NAME=VALUE")?;
    Ok((name.trim(), value.trim()))
}

pub fn add_path(paths: &mut BTreeMap<String, PathBuf>, text: &str) -> Result<(), String> {
    let (name, path) = pair(text)?;
    if path.is_empty() {
        return Err("expected a path after `=`".to_owned());
    }
    paths.insert(name.to_owned(), path.into());
    Ok(())
}

pub fn switch(is_on: bool) -> Vec<Option<String>> {
    Vec::from_iter(is_on.then_some(None))
}

pub fn one(value: Option<impl Display>) -> Vec<Option<String>> {
    Vec::from_iter(value.map(|it| Some(it.to_string())))
}

pub fn list(values: &[String]) -> Vec<Option<String>> {
    one((!values.is_empty()).then(|| values.join(",")))
}

pub fn pairs(all: impl Iterator<Item = (impl Display, impl Display)>) -> Vec<Option<String>> {
    all.map(|(name, value)| Some(format!("{name}={value}")))
        .collect()
}

pub fn paths(all: &BTreeMap<String, PathBuf>) -> Vec<Option<String>> {
    pairs(all.iter().map(|(name, path)| (name, path.display())))
}
