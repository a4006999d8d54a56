//! A driver for redb. Replace the calls of `db` with those of your engine.

use std::error::Error;
use std::io::{Write, stdin, stdout};
use std::path::PathBuf;

use redb::{CompactionMode, Database, ReadableDatabase, ReadableTable, TableDefinition};
use serde_json::{Value, from_value, json};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

const TABLE: TableDefinition<&str, &str> = TableDefinition::new("kv");

fn batch(db: &Database, writes: &[(String, Option<String>)]) -> Result<()> {
    let txn = db.begin_write()?;
    let mut table = txn.open_table(TABLE)?;
    for (key, value) in writes {
        match value {
            Some(value) => table.insert(key.as_str(), value.as_str())?,
            None => table.remove(key.as_str())?,
        };
    }
    drop(table);
    Ok(txn.commit()?)
}

/// Returns `None` if the function is not supported.
fn call(engine: &mut Option<Database>, f: &str, value: Value) -> Result<Option<Value>> {
    match (f, engine.as_mut()) {
        ("start", _) => {
            let db = Database::create(from_value::<PathBuf>(value)?.join("db"))?;
            // This creates the table.
            batch(&db, &[])?;
            *engine = Some(db);
        }
        ("stop", _) => *engine = None,
        ("batch", Some(db)) => batch(db, &from_value::<Vec<_>>(value)?)?,
        // A durable commit makes the earlier ones durable too.
        ("flush", Some(db)) => batch(db, &[])?,
        ("get", Some(db)) => {
            let table = db.begin_read()?.open_table(TABLE)?;
            let found = table.get(from_value::<String>(value)?.as_str())?;
            return Ok(Some(json!(found.as_ref().map(|it| it.value()))));
        }
        ("scan", Some(db)) => {
            let [from, to]: [String; 2] = from_value(value)?;
            let table = db.begin_read()?.open_table(TABLE)?;
            let mut rows = Vec::new();
            for row in table.range(from.as_str()..to.as_str())? {
                rows.push(row.map(|(key, value)| json!([key.value(), value.value()]))?);
            }
            return Ok(Some(rows.into()));
        }
        ("maintain", Some(db)) => db.compact(CompactionMode::Balanced).map(drop)?,
        // Each request of the workload `api` names another function, as in `get "a"`.
        ("requests", _) => {
            let mut responses = Vec::new();
            for request in from_value::<Vec<String>>(value)? {
                let (f, value) = request.split_once(' ').unwrap_or((&request, "null"));
                let response = call(engine, f, serde_json::from_str(value)?)?;
                responses.push(response.unwrap_or(json!({ "error": "unsupported" })));
            }
            return Ok(Some(responses.into()));
        }
        _ => return Ok(None),
    }
    Ok(Some(Value::Null))
}

fn main() -> Result<()> {
    let mut engine = None;
    for line in stdin().lines() {
        let mut request: Value = serde_json::from_str(&line?)?;
        let value = request["value"].take();
        let mut answer = match call(
            &mut engine,
            request["f"].as_str().unwrap_or_default(),
            value,
        ) {
            Ok(Some(value)) => json!({ "type": "ok", "value": value }),
            Ok(None) => json!({ "type": "fail", "error": "unsupported" }),
            // A batch may take effect in spite of an error.
            Err(error) => json!({ "type": "info", "error": error.to_string() }),
        };
        answer["id"] = request["id"].take();
        stdout().write_all(format!("{answer}\n").as_bytes())?;
    }
    Ok(())
}
