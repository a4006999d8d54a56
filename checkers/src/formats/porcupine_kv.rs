//! Porcupine's key-value log: one EDN map per line, with a separate `:key`.
//! `{:process 0, :type :invoke, :f :get, :key "1", :value nil}`.
//!
//! `f` is `get`, `put` or `append`. Keys and values are strings. This module only detects the
//! format and leaves parsing to the general EDN grammar.
//!
//! Source: the `c*-ok` and `c*-bad` files in Porcupine's tests.

use crate::history::Op;

use super::Format;
use super::edn::{self, Edn};
use super::fields::Context;
use super::scratch::Scratch;

pub(super) static PORCUPINE_KV: Format = Format {
    name: "porcupine-kv",
    about: "Porcupine's key-value log: `{:process 0, :type :invoke, :f :get, :key \"1\", …}`",
    sessions_only: false,
    promise: None,
    detect,
    grammar: edn::history,
    writer: None,
};

const FUNCTIONS: [&str; 3] = ["get", "put", "append"];

fn detect(text: &str) -> bool {
    let context = Context {
        position: 0,
        at_end: true,
        packs: false,
        lenient: false,
    };
    let line = text.lines().next().unwrap_or_default();
    let mut op = Op::default();
    line.starts_with("{:process")
        && Edn::new(line, &mut Scratch::default())
            .op(context, &mut op)
            .is_ok_and(|()| fits(&op))
}

fn fits(op: &Op) -> bool {
    FUNCTIONS.contains(&&*op.f) && op.key.as_ref().is_some_and(|key| key.as_name().is_some())
}
