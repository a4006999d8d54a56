//! Compact forms of etcd requests and responses:
//!
//! | function | request | response |
//! |---|---|---|
//! | `etcd/txn` | `[guards then else]` | `[revision failed? results]` |
//! | `etcd/range` | `[range revision]`, 0 for the newest | `[revision false [result]]` |
//! | others | the id of a lease, or a revision | `[revision]` |
//!
//! A guard is `[key revision version]`. An action is `[:put key value lease]`, `[:delete key]` or
//! `[:range begin end limit]`. A range action may have `:keys-only` as an extra element. A result
//! is either `[count [key value revision version] …]` or the number of deleted keys. Older reports
//! have no versions.

use std::borrow::Cow;

use crate::formats::error::{ParseError, Parsed};
use crate::formats::json::Json;
use crate::history::{OpType, Value};

pub(super) fn int(json: &mut Json<'_>) -> Parsed<i64> {
    let at = json.cursor.at;
    let int = json.value()?.as_int();
    int.ok_or_else(|| ParseError::bad(at, "an integer"))
}

/// Drops spare capacity, because the whole report stays in memory until it is sorted.
pub(super) fn list(mut items: Vec<Value>) -> Value {
    items.shrink_to_fit();
    Value::List(items)
}

/// Parses an object and returns one value for each field name in `names`.
pub(super) fn values<const N: usize>(json: &mut Json<'_>, names: [&str; N]) -> Parsed<[Value; N]> {
    let mut values = [const { Value::Nil }; N];
    json.members(|key, json| {
        let place = names.iter().position(|name| *name == key);
        if let Some(place) = place {
            values[place] = match key {
                "Value" => stored(json)?,
                _ => json.value()?,
            };
        }
        Ok(place.is_some())
    })?;
    Ok(values)
}

/// Parses a stored value. etcd's reports contain only the hash of a long value, not its text.
pub(super) fn stored(json: &mut Json<'_>) -> Parsed<Value> {
    if json.cursor.peek() != Some(b'{') {
        return json.value();
    }
    let [text, hash] = {
        let mut parts = [Value::Nil, Value::Nil];
        json.members(|key, json| {
            let place = match key {
                "Value" => 0,
                "Hash" => 1,
                _ => return Ok(false),
            };
            parts[place] = json.value()?;
            Ok(true)
        })?;
        parts
    };
    Ok(match hash {
        Value::Nil | Value::Int(0) => text,
        hash => hash,
    })
}

pub(super) struct Request {
    pub f: Cow<'static, str>,
    pub argument: Value,
    /// Whether it has a field for compactions, if only an empty one.
    pub knows_compactions: bool,
}

pub(super) fn request(json: &mut Json<'_>) -> Parsed<Request> {
    let mut kind = Value::Nil;
    let mut argument = Value::Nil;
    let mut knows_compactions = false;
    json.members(|key, json| {
        knows_compactions |= key == "Compact";
        let is_asked = json.cursor.peek() == Some(b'{');
        match key {
            "Type" => kind = json.value()?,
            "Txn" if is_asked => argument = transaction(json)?,
            "Range" if is_asked => argument = range_at(json)?,
            "LeaseGrant" | "LeaseRevoke" if is_asked => {
                [argument] = values(json, ["LeaseID"])?;
            }
            "Compact" if is_asked => [argument] = values(json, ["Revision"])?,
            _ => return Ok(false),
        }
        Ok(true)
    })?;
    let f = match kind.as_name().unwrap_or_default() {
        "txn" => "etcd/txn",
        "range" => "etcd/range",
        "leaseGrant" => "etcd/lease-grant",
        "leaseRevoke" => "etcd/lease-revoke",
        "defragment" => "etcd/defragment",
        "compact" => "etcd/compact",
        _ => {
            const KINDS: &str = "a request of type txn, range, leaseGrant, leaseRevoke, defragment \
                                 or compact";
            return Err(ParseError::bad(0, KINDS));
        }
    };
    Ok(Request {
        f: Cow::Borrowed(f),
        argument,
        knows_compactions,
    })
}

fn range_at(json: &mut Json<'_>) -> Parsed<Value> {
    let [begin, end, limit, keys_only, revision] =
        values(json, ["Start", "End", "Limit", "KeysOnly", "Revision"])?;
    let range = range([begin, end, limit, keys_only]);
    Ok(Value::List(vec![range, revision]))
}

/// Builds `[:range begin end limit]`, with `:keys-only` if requested.
fn range([begin, end, limit, keys_only]: [Value; 4]) -> Value {
    let keys_only = (keys_only == Value::Bool(true)).then(|| Value::keyword("keys-only"));
    let range = [Value::keyword("range"), begin, end, limit].into_iter();
    Value::List(range.chain(keys_only).collect())
}

fn transaction(json: &mut Json<'_>) -> Parsed<Value> {
    let mut parts = [const { Vec::new() }; 3];
    json.members(|key, json| {
        match key {
            "Conditions" => json.items(|json| {
                let guard = values(json, ["Key", "ExpectedRevision", "ExpectedVersion"])?;
                parts[0].push(Value::List(guard.into()));
                Ok(())
            })?,
            "OperationsOnSuccess" => json.items(|json| {
                parts[1].push(action(json)?);
                Ok(())
            })?,
            "OperationsOnFailure" => json.items(|json| {
                parts[2].push(action(json)?);
                Ok(())
            })?,
            _ => return Ok(false),
        }
        Ok(true)
    })?;
    Ok(Value::List(parts.map(list).into()))
}

/// Parses one action of a transaction. The arguments may be in a nested object or beside `Type`.
fn action(json: &mut Json<'_>) -> Parsed<Value> {
    let at = json.cursor.at;
    let mut kind = Value::Nil;
    let mut put = [const { Value::Nil }; 3];
    let mut asked = [const { Value::Nil }; 4];
    let mut deleted = Value::Nil;
    let mut is_prefix = false;
    json.members(|key, json| {
        match key {
            "Type" => kind = json.value()?,
            "Put" => put = values(json, ["Key", "Value", "LeaseID"])?,
            "Range" => asked = values(json, ["Start", "End", "Limit", "KeysOnly"])?,
            "Delete" => [deleted] = values(json, ["Key"])?,
            "Key" => {
                let key = json.value()?;
                (put[0], asked[0], deleted) = (key.clone(), key.clone(), key);
            }
            "Value" => put[1] = stored(json)?,
            "LeaseID" => put[2] = json.value()?,
            "Limit" => asked[2] = json.value()?,
            "WithPrefix" => is_prefix = json.value()? == Value::Bool(true),
            _ => return Ok(false),
        }
        Ok(true)
    })?;
    if is_prefix {
        asked[1] = after_prefix(asked[0].as_name().unwrap_or_default());
    }
    let micro_op = |name: &str, arguments: &[Value]| {
        let name = [Value::keyword(name)];
        Value::List([&name, arguments].concat())
    };
    let kind = kind.as_name().unwrap_or_default();
    Ok(match kind.strip_suffix("-operation").unwrap_or(kind) {
        "put" => micro_op("put", &put),
        "range" => range(asked),
        "delete" => micro_op("delete", &[deleted]),
        _ => return Err(ParseError::bad(at, "a put, a delete or a range")),
    })
}

/// Returns the exclusive upper bound for keys with this prefix. In etcd, `\0` means unbounded.
fn after_prefix(prefix: &str) -> Value {
    let mut bytes = prefix.as_bytes().to_vec();
    while let Some(last) = bytes.pop() {
        if last < 0x7f {
            bytes.push(last + 1);
            return Value::str(&String::from_utf8_lossy(&bytes));
        }
    }
    Value::str("\0")
}

#[derive(Default)]
pub(super) struct Response {
    pub error: Option<Value>,
    pub value: Value,
}

impl Response {
    /// After an error, the client cannot know whether the request was applied.
    pub fn kind(&self) -> OpType {
        match self.error {
            Some(_) => OpType::Info,
            None => OpType::Ok,
        }
    }
}

pub(super) fn response(json: &mut Json<'_>) -> Parsed<Response> {
    let mut response = Response::default();
    let (mut revision, mut is_partial) = (Value::Nil, false);
    let (mut failed, mut results) = (Value::Bool(false), Vec::new());
    json.members(|key, json| {
        let is_object = json.cursor.peek() == Some(b'{');
        match key {
            "Revision" => revision = json.value()?,
            "PartialResponse" => is_partial = json.value()? == Value::Bool(true),
            "Error" | "ClientError" => {
                let error = json.value()?;
                if error.as_name().is_some_and(|error| !error.is_empty()) {
                    response.error = Some(error);
                }
            }
            "Txn" if is_object => json.members(|key, json| {
                match key {
                    "Failure" => failed = json.value()?,
                    "Results" => json.items(|json| {
                        results.push(result(json)?);
                        Ok(())
                    })?,
                    _ => return Ok(false),
                }
                Ok(true)
            })?,
            "Range" if is_object => results.push(result(json)?),
            _ => return Ok(false),
        }
        Ok(true)
    })?;
    response.value = Value::List(if is_partial {
        vec![revision]
    } else {
        vec![revision, failed, list(results)]
    });
    Ok(response)
}

fn result(json: &mut Json<'_>) -> Parsed<Value> {
    let (mut count, mut deleted, mut shown) = (Value::Int(0), Value::Int(0), Vec::new());
    json.members(|key, json| {
        match key {
            "KVs" => json.items(|json| {
                let mut row = Vec::from(values(json, ["Key", "Value", "ModRevision", "Version"])?);
                row.pop_if(|version| version.is_nil());
                shown.push(list(row));
                Ok(())
            })?,
            "Count" => count = json.value()?,
            "Deleted" => deleted = json.value()?,
            _ => return Ok(false),
        }
        Ok(true)
    })?;
    if shown.is_empty() && count == Value::Int(0) {
        return Ok(deleted);
    }
    shown.insert(0, count);
    Ok(list(shown))
}
