//! Reads JSON into types, always from bytes.
//!
//! serde compiles the code of a type, and of all types in it, once for each kind of input.
//! Use these functions for plans, results and journals, whose types are large.

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Result, Value};

pub(crate) fn from_str<'a, T: Deserialize<'a>>(text: &'a str) -> Result<T> {
    serde_json::from_slice(text.as_bytes())
}

pub(crate) fn from_value<T: DeserializeOwned>(value: &Value) -> Result<T> {
    serde_json::from_slice(&serde_json::to_vec(value)?)
}
